"""Guards against changes that a cluster on Compute Engine cannot survive."""

from constructs import Construct

from aether_infra.terraform.pinning import pin_value


def pin_network_name(scope: Construct, network: str) -> None:
    """Block moving the VMs out of an existing network, given by name or path."""
    message = "The VMs are in the network ${self.output.value} and cannot move. Create a new cluster instead."
    pin_value(scope, "network-name", network.rpartition("/")[2], message)


def pin_service_account(scope: Construct, email: str | None) -> None:
    """Block changing the VMs' service account. `email` is None if the stack creates the account."""
    message = (
        "Firewall rules identify the VMs by the service account ${self.output.value}. With a different one, the nodes "
        "could not reach each other or the load balancer. Grant the roles to the current account, create a new "
        "cluster, or set protect = false to accept the outage."
    )
    pin_value(scope, "service-account", email or "of the stack", message)
