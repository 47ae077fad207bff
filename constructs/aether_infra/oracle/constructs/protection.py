"""Guards against changes that a cluster on Oracle Cloud cannot survive."""

from constructs import Construct

from aether_infra.oracle.config import attachment_type
from aether_infra.terraform.pinning import pin_value


def pin_compartment(scope: Construct, compartment_id: str, region: str) -> None:
    """Block changing the compartment or region. Existing workers would stay behind and lose their permissions.

    Source: `change_instance_pool_compartment` in Oracle's Python SDK.
    """
    message = "The instances are in ${self.output.value} and cannot move. Revert the change, or create a new cluster."
    pin_value(scope, "place", f"{compartment_id} in {region}", message)


def pin_attachment_type(scope: Construct, shape: str) -> None:
    """Block an OKE shape that cannot attach the existing volumes, whose attachment type is immutable.

    Source: `ControllerPublishVolume` in
    https://github.com/oracle/oci-cloud-controller-manager/blob/master/pkg/csi/driver/bv_controller.go (as of 2026-12).
    """
    message = (
        f"The core nodes' volumes use ${{self.output.value}} attachments, but {shape} needs {attachment_type(shape)}. "
        "To switch between VM and bare metal shapes, create a new cluster."
    )
    pin_value(scope, "attachment-type", attachment_type(shape), message)
