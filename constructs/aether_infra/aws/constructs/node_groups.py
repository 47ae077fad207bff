"""The node groups of an EKS cluster."""

import json
from collections.abc import Mapping, Sequence
from typing import Final

from cdktf import ITerraformDependable, Postcondition, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_aws.autoscaling_attachment import AutoscalingAttachment
from cdktf_cdktf_provider_aws.eks_cluster import EksCluster
from cdktf_cdktf_provider_aws.eks_node_group import EksNodeGroup, EksNodeGroupTaint
from constructs import Construct

from aether_infra.aws.constructs.launch_template import add_launch_template
from aether_infra.aws.constructs.network import AnyNetwork
from aether_infra.aws.constructs.node_access import NodeAccess
from aether_infra.aws.sizes import is_arm
from aether_infra.aws.table import NodeOs
from aether_infra.cluster.markers import PINNED_LIST
from aether_infra.kubernetes.constructs.managed import PoolSpec
from aether_infra.kubernetes.pools import NODE_POOL, POOL_LABEL, SPOT_POOL

DISK_GIB: Final = 30
"""Size of the disk for images, logs and ephemeral data."""
UPDATE_MINUTES: Final = 15
"""Time allowed for updating one instance. Source:
https://docs.aws.amazon.com/eks/latest/userguide/managed-node-update-behavior.html (as of 2026-11)."""
MIN_SIZES: Final = {NODE_POOL: 3, SPOT_POOL: 0}
"""EKS rejects a minimum above the current size, which only the autoscaler knows. The minimum is therefore constant, and
the autoscaler keeps as many instances as the pods need."""
DISKS_GIB: Final[Mapping[str, Mapping[str, int | None]]] = {
    "al2023": {"/dev/xvda": DISK_GIB},
    "bottlerocket": {"/dev/xvda": None, "/dev/xvdb": DISK_GIB},
}
"""The disks of each operating system. Bottlerocket keeps images and data on a second disk."""
AMI_TYPES: Final = {
    ("al2023", False): "AL2023_x86_64_STANDARD",
    ("al2023", True): "AL2023_ARM_64_STANDARD",
    ("bottlerocket", False): "BOTTLEROCKET_x86_64",
    ("bottlerocket", True): "BOTTLEROCKET_ARM_64",
}
"""Keyed by operating system and by whether the CPU architecture is ARM. Source:
https://docs.aws.amazon.com/eks/latest/APIReference/API_Nodegroup.html (as of 2026-11)."""


class NodePool(Construct):
    """A node pool: managed node groups of one instance type, which EKS updates one instance at a time.

    It starts at its minimum size. An autoscaled pool with core nodes has one group per zone; any other pool has a
    single group that spans all zones.
    """

    def __init__(
        self,
        scope: Construct,
        spec: PoolSpec,
        *,
        eks_cluster: EksCluster,
        network: AnyNetwork,
        access: NodeAccess,
        kms_key_arn: str | None,
        autoscaled: bool,
        role_arn: str,
        instance_type: str,
        operating_system: NodeOs,
        dependencies: Sequence[ITerraformDependable],
    ) -> None:
        super().__init__(scope, spec.name)
        name = f"{spec.cluster_name}-{spec.name}"
        subnet_ids = network.private_subnet_ids
        launch_template = add_launch_template(
            self,
            name=name,
            instance_type=instance_type,
            security_group_id=access.security_group.id,
            disks_gib=DISKS_GIB[operating_system],
            kms_key_arn=kms_key_arn,
            tags=spec.labels,
        )
        # The autoscaler cannot choose a zone within a group, but a core node must run in the zone of its volume.
        # Source: https://docs.aws.amazon.com/eks/latest/userguide/managed-node-groups.html (as of 2026-11).
        zonal = autoscaled and spec.has_core_nodes
        placements = [[each] for each in subnet_ids] if zonal else [list(subnet_ids)]
        self.node_groups: list[EksNodeGroup] = []
        zones = _check_zones(spec, subnet_ids)
        for index, subnets in enumerate(placements):
            # Groups are keyed by position. Each keeps its original subnets, even if the zones are reordered.
            parent = Construct(self, f"zone-{index + 1}") if index else self
            node_group = EksNodeGroup(
                parent,
                "Resource",
                cluster_name=eks_cluster.name,
                node_group_name_prefix=f"{name}-",
                node_role_arn=role_arn,
                subnet_ids=subnets,
                version=eks_cluster.version,
                ami_type=AMI_TYPES[operating_system, is_arm(instance_type)],
                capacity_type="SPOT" if spec.is_spot else "ON_DEMAND",
                launch_template={
                    "id": launch_template.id,
                    "version": Token.as_string(launch_template.latest_version),
                },
                scaling_config=self._scaling_config(spec, index, len(placements), zonal=zonal),
                update_config={"max_unavailable": 1},
                node_repair_config={"enabled": True},
                labels=spec.labels,
                taint=[EksNodeGroupTaint(key=POOL_LABEL, value=spec.name, effect="NO_SCHEDULE")]
                if spec.is_spot
                else None,
                lifecycle=TerraformResourceLifecycle(
                    create_before_destroy=True,
                    # The autoscaler owns the size, and changing the subnets would replace all instances at once.
                    ignore_changes=["scaling_config[0].desired_size", "subnet_ids"],
                    postcondition=[zones, _check_size(spec, autoscaled=autoscaled)],
                ),
                timeouts={"update": f"{max(60, UPDATE_MINUTES * spec.max_size)}m"},
                depends_on=[*dependencies, *network.private_routes, *access.security_group.rules],
            )
            pin = {"argument": "subnet_ids", "allowed": list(subnet_ids), "message": zones.error_message}
            node_group.add_override(f"//.{PINNED_LIST}", pin)  # The review cannot evaluate the postcondition.
            if not spec.is_system:
                _attach(parent, node_group, access)
            self.node_groups.append(node_group)
        self.node_group = self.node_groups[0]

    def _scaling_config(self, spec: PoolSpec, index: int, groups: int, *, zonal: bool) -> dict[str, float]:
        """Give one of the pool's groups its share of the minimum size."""
        share = len(range(index, spec.min_size, groups))
        if not index:
            minimum = 1 if zonal else MIN_SIZES.get(spec.name, spec.min_size)
            return {"min_size": minimum, "max_size": spec.max_size, "desired_size": share}
        # If the first group spans several zones, it already has all the instances.
        size = Token.as_number(f"${{length({self.node_groups[0].fqn}.subnet_ids) > 1 ? 0 : {share}}}")
        return {"min_size": 0, "max_size": spec.max_size, "desired_size": size}


def _attach(scope: Construct, node_group: EksNodeGroup, access: NodeAccess) -> None:
    """Register a node group's instances with the load balancer."""
    group = node_group.resources.get(0).autoscaling_groups.get(0).name
    for target_group in access.core_targets.values():
        AutoscalingAttachment(
            scope,
            f"{target_group.node.id}-attachment",
            autoscaling_group_name=group,
            lb_target_group_arn=target_group.arn,
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )


def _check_zones(spec: PoolSpec, subnet_ids: Sequence[str]) -> Postcondition:
    listed = ", ".join(each if Token.is_unresolved(each) else json.dumps(each) for each in subnet_ids)
    return Postcondition(
        condition=f"${{length(setsubtract(self.subnet_ids, [{listed}])) == 0}}",
        error_message=f"Node pool {spec.name} has instances in a zone that is no longer listed, "
        "and EKS cannot move them. Add the zone back.",
    )


def _check_size(spec: PoolSpec, *, autoscaled: bool) -> Postcondition:
    """Block resizing through Terraform: EKS would terminate arbitrary instances, including those of core nodes."""
    size = "self.scaling_config[0].desired_size"
    advice = "Deploy the workload first, and wait until the autoscaler has removed the empty instances"
    if not autoscaled:
        advice = "There is no autoscaler to resize it: see `aether-infra docs clouds/aws`"
    return Postcondition(
        condition=f"${{{size} {'<=' if autoscaled else '=='} {spec.max_size}}}",
        error_message=f"Node pool {spec.name} has ${{{size}}} instances, not {spec.max_size}. {advice}.",
    )
