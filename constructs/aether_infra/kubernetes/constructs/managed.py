"""Logic that the managed Kubernetes clusters of all clouds share: node pool layout and version pinning."""

from typing import Any

from attrs import frozen
from cdktf import Postcondition, TerraformDataSource, TerraformResourceLifecycle
from constructs import Construct

from aether_infra.cluster.tags import CLUSTER
from aether_infra.kubernetes.pools import NODE_POOL, POOL_LABEL, SPOT_POOL, SYSTEM_POOL
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.cluster_construct import ClusterConstruct


@frozen
class PoolSpec:
    """The name and size range of a node pool. Sizes are totals across all zones."""

    cluster_name: str
    name: str
    min_size: int
    max_size: int

    @property
    def labels(self) -> dict[str, str]:
        """Labels of the pool's Kubernetes nodes, and tags of its VMs."""
        return {CLUSTER: self.cluster_name, POOL_LABEL: self.name}

    @property
    def is_system(self) -> bool:
        """Whether the pool runs the Kubernetes add-ons rather than Aether."""
        return self.name == SYSTEM_POOL

    @property
    def is_spot(self) -> bool:
        """Whether the pool consists of spot VMs."""
        return self.name == SPOT_POOL

    @property
    def has_core_nodes(self) -> bool:
        """Whether the core nodes, and therefore their zonal volumes, are in this pool."""
        return self.name == NODE_POOL


def plan_node_pools(
    owner: ClusterConstruct, *, system_size: int, spot: bool, protect: bool
) -> list[PoolSpec]:
    """Lay out a cluster's node pools, with one Aether node per VM. The system pool comes first.

    With `protect`, this also adds the guard against removing the spot pool while workers run on it.
    """
    cluster = owner.cluster
    sizes = {SYSTEM_POOL: (system_size, system_size), NODE_POOL: (cluster.min_nodes, cluster.node_limit)}
    if spot and cluster.has_workers:
        # The on-demand pool keeps room for the workers, so that they can move between the two pools.
        sizes[NODE_POOL] = (cluster.core_nodes, cluster.node_limit)
        sizes[SPOT_POOL] = (cluster.min_workers, cluster.max_workers)
    if protect and cluster.pools_can_grow:
        _guard_spot_pool(owner, spot=spot)
    return [PoolSpec(cluster.name, name, *size) for name, size in sizes.items()]


def _guard_spot_pool(scope: Construct, *, spot: bool) -> None:
    """Block disabling `spot` until the operator confirms that the workers have moved.

    Terraform cannot check this itself, because the workers' node selector is in the state of another stack.
    """
    guard = DataResource(scope, "worker-machines", input={"value": "spot" if spot else "regular"})
    if not spot:
        moved = Postcondition(
            condition='${self.output.value == "regular"}',
            error_message="This would delete the spot node pool that the workers run on. Deploy the workload stack "
            "first, and wait until the workers have moved. Then apply this stack with "
            f"-replace=terraform_data.{guard.friendly_unique_id}",
        )
        guard.lifecycle = TerraformResourceLifecycle(ignore_changes=["input"], postcondition=[moved])


def look_up(scope: Construct, id_: str, type_: str, **arguments: Any) -> str:
    """Add a data source, and return its address for use in an expression."""
    source = TerraformDataSource(scope, id_, terraform_resource_type=type_)
    for name, value in arguments.items():
        source.add_override(name, value)
    return f"data.{type_}.{source.friendly_unique_id}"


def highest_version(pinned: str, running: str) -> str:
    """Return the higher of the pinned and the running Kubernetes version.

    Clouds upgrade a cluster when its version leaves support. Terraform would then plan a downgrade to the pinned
    version, which either fails or replaces the cluster.

    Args:
        pinned: expression for the configured version, such as `"1.35"` or `"v1.35.2"`.
        running: expression for a list with the cluster's current version; empty before the first deployment.
    """
    sort_key = 'join("", formatlist("%04d", regexall("[0-9]+", each)))'
    rows = f'[for each in concat([{pinned}], {running}) : format("%s %s", {sort_key}, each)]'
    return f'${{split(" ", reverse(sort({rows}))[0])[1]}}'
