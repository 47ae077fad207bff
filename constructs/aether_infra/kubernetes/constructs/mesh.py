"""The service meshes that tunnel connections through one port, which the network policies must then admit.

A tunnel reaches every TCP port of a pod, so it is opened only for pods that declare their mesh.

Sources (as of 2026-12): https://istio.io/latest/docs/ambient/usage/networkpolicy and
https://github.com/linkerd/linkerd2/issues/15246.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import frozen


@frozen(kw_only=True)
class Mesh:
    """What a service mesh needs from network policies. Without a mesh, that is nothing."""

    tunnel_port: int | None = None
    probe_cidr: str = ""
    """The source that the mesh gives to the kubelet's probes."""
    control_plane_label: str = ""
    """A label of the pods to which a proxy in our pods connects."""

    def list_ports(self, port: int) -> list[dict[str, str]]:
        """Return the `ports` of a rule that lets pods connect to a port."""
        return [{"port": str(each)} for each in (port, self.tunnel_port) if each]

    def allow_probes(self, port: int) -> Iterator[dict[str, Any]]:
        """Yield the ingress rule for the kubelet's probes, if they need one."""
        if self.probe_cidr:
            yield {"from": [{"ip_block": {"cidr": self.probe_cidr}}], "ports": [{"port": str(port)}]}

    def allow_control_plane(self) -> Iterator[dict[str, Any]]:
        """Yield the egress rule for the pod's proxy, if it needs one."""
        if self.control_plane_label:
            pods = {"match_expressions": [{"key": self.control_plane_label, "operator": "Exists"}]}
            yield {"to": [{"namespace_selector": {}, "pod_selector": pods}]}


ISTIO_AMBIENT: Final = Mesh(tunnel_port=15008, probe_cidr="169.254.7.127/32")
LINKERD: Final = Mesh(tunnel_port=4143, control_plane_label="linkerd.io/control-plane-component")


def find_mesh(labels: Mapping[str, str], annotations: Mapping[str, str]) -> Mesh:
    """Return the mesh that pods with this metadata join."""
    if labels.get("istio.io/dataplane-mode") == "ambient":
        return ISTIO_AMBIENT
    if annotations.get("linkerd.io/inject") == "enabled":
        return LINKERD
    return Mesh()
