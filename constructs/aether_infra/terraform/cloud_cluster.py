"""The base class of the clusters on every cloud."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from attrs import evolve
from cdktf import Annotations

from aether_infra.cluster.tags import CLUSTER
from aether_infra.config.checks import network as cidr_range
from aether_infra.config.cluster_facts import Listener
from aether_infra.terraform.addresses import Port
from aether_infra.terraform.argument_checks import find_item_problems
from aether_infra.terraform.cluster_construct import ClusterConstruct
from aether_infra.terraform.pinning import pin_ports
from aether_infra.terraform.release_guard import guard_release


class CloudCluster(ClusterConstruct):
    """Gives a cluster in your own stack the tag and guards that `aether.toml` gives it."""

    protect: bool

    def add_sidecar(self, *_: Any, **__: Any) -> None:
        """Reject a sidecar. Only `FargateCluster` and `AetherWorkload` support them.

        Raises:
            ValueError: always.
        """
        advice = (
            "runs no pods itself: call add_sidecar on its AetherWorkload"
            if self._COMPUTE_TYPE.on_kubernetes
            else "runs one container on each VM: add the program to the nodes' image, or use Fargate or Kubernetes"
        )
        raise ValueError(f"{type(self).__name__} does not support sidecars. It {advice}")

    def _claim_cluster_name(self, *where: object) -> None:
        """Reserve the cluster's name. `where` is the scope in which it must be unique, such as a resource group."""
        self.claim_name("cluster", self.cluster.name, self._COMPUTE_TYPE.cloud, *where)

    def _record_listener(
        self,
        port: Port,
        cidrs: Sequence[str],
        *,
        network_cidr: str,
        public: bool,
        has_prefix_lists: bool = False,
    ) -> None:
        """Record whom a port of a load balancer admits, for the warning about clients that cannot reach it."""
        is_default = port == "application" and list(cidrs) == [network_cidr] and not has_prefix_lists
        listener = Listener(
            key="allowed_cidrs" if port == "application" else "management_cidrs",
            cidrs=None if is_default and not self._exposure.allowed_cidrs else cidrs,
            is_public=public,
            has_prefix_lists=has_prefix_lists,
        )
        self._exposure = evolve(self._exposure, listeners=[*self._exposure.listeners, listener])

    def _add_tags(self, tags: Mapping[str, str]) -> None:
        """Tag every resource that the cluster created. Clusters on AWS rely on the provider's default tags."""

    def _pin_settings(self) -> None:
        """Block changes to the cloud-specific settings that a running cluster cannot survive."""

    def _pin_account(self) -> None:
        """Block a plan with the credentials of another account, by calling `pin_account`."""

    def _finish(self, *parts: object, network: object = None) -> None:
        """Also add the tag and the guards."""
        # A ClusterStack does this for the whole stack, at addresses that existing states already have.
        if not self._is_from_file:
            self._add_tags({CLUSTER: self.cluster.name})
            if self.protect:
                pin_ports(self, self.cluster.ports)
                self._pin_settings()
        self._pin_account()
        guard_release(self, self.cluster, protect=self.protect, runs_nodes=self._COMPUTE_TYPE.runs_nodes)
        super()._finish(*parts, network=network)
        if self._COMPUTE_TYPE.on_kubernetes and self._has_node_arguments:
            self._at_synthesis(self._warn_without_workload)

    def _warn_without_workload(self) -> None:
        """A Kubernetes cluster runs no nodes itself, so their settings only take effect through a workload."""
        clusters = (each for each in self.node.root.node.find_all() if isinstance(each, ClusterConstruct))
        if not any(each._given_cluster is self.cluster for each in clusters):  # noqa: SLF001
            Annotations.of(self).add_warning(
                "public_routes, cors_origins, repairs, max_concurrent_requests, environment, settings and java_options "
                "have no effect: pass cluster=<this>.cluster to AetherWorkload"
            )


def find_cidr_problems(**arguments: Sequence[str] | None) -> Iterator[str]:
    """Yield the invalid items of arguments that are lists of CIDR ranges."""
    for name, cidrs in arguments.items():
        yield from find_item_problems(name, cidrs, cidr_range())
