"""Makes Terraform reject a plan that moves a running cluster to or from Aether 1.0.0-rc4, because that cannot roll.

Two resources record the time of the plan that created them. Every protected cluster has the first, and one on
1.0.0-rc4 also has the second. A plan that creates only the second therefore changes the release. The second is also
protected against deletion, which stops the way back even for an earlier version of Aether Infra.
"""

from typing import Final

from cdktf import Postcondition, TerraformResourceLifecycle
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.markers import (
    PLAN_TIME,
    PROTECTED_SINCE,
    RELEASE_SINCE,
    STORED_PLAN_TIME,
    WHOLE_RESTART,
)
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.override import HOW_TO_OVERRIDE, allows_destructive
from aether_infra.terraform.protection import add_protection

GUARD_ID: Final = "release-since"


def guard_release(scope: Construct, cluster: AetherCluster, *, protect: bool, runs_nodes: bool) -> None:
    """Add the guard to a protected cluster. `runs_nodes` is false for the Kubernetes cluster below a workload."""
    if not protect:
        # Only the address is needed, to unprotect the guard while other clusters of the stack stay protected.
        add_protection(DataResource(scope, GUARD_ID), protect=False)
        scope.node.try_remove_child(GUARD_ID)
        return
    first_apply = DataResource(
        scope,
        "protected-since",
        input={PROTECTED_SINCE: STORED_PLAN_TIME},
        lifecycle=TerraformResourceLifecycle(ignore_changes=["input"]),
    )
    if cluster.release.dialect == ALPHA or not runs_nodes:
        return
    since = f"{resource_address(first_apply)}.input.{PROTECTED_SINCE}"
    is_harmless = f"self.input.{RELEASE_SINCE} != {PLAN_TIME} || {since} == {PLAN_TIME}"
    accepted = Postcondition(
        condition=f"${{{is_harmless} || {allows_destructive(scope)}}}",
        error_message=(
            f"{WHOLE_RESTART} {cluster.name}, because nodes of Aether {cluster.release.name} cannot join those that "
            "run now. The applications would be down until you deploy them again: see `aether-infra docs rc4`. "
            f"Revert the change. To accept the outage, {HOW_TO_OVERRIDE}."
        ),
    )
    guard = DataResource(
        scope,
        GUARD_ID,
        input={RELEASE_SINCE: STORED_PLAN_TIME},
        lifecycle=TerraformResourceLifecycle(ignore_changes=["input"], postcondition=[accepted]),
    )
    add_protection(guard)
