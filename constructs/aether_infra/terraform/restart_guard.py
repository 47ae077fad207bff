"""Makes Terraform reject a plan that restarts a core node, on Aether versions where that restarts the whole cluster.

A pinned value would not do: what a node runs can be unknown until apply, and it can drift. Instead, one resource is
replaced whenever the plan changes an argument that restarts a core node, and records the time of that plan. Its
postcondition rejects the current plan's time, unless that is also the time of the cluster's first apply.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from cdktf import Postcondition, TerraformResource, TerraformResourceLifecycle
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.markers import (
    PLAN_TIME,
    PROTECTED_SINCE,
    RESTARTED_AT,
    STORED_PLAN_TIME,
    WHOLE_RESTART,
)
from aether_infra.cluster.resource_types import argument_has_role, core_node_types, has_role
from aether_infra.cluster.tags import SPOT_POOL, SYSTEM_POOL, find_pool_label
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.override import HOW_TO_OVERRIDE, allows_destructive
from aether_infra.terraform.roles import find_roles


def guard_restarts(scope: Construct, cluster: AetherCluster) -> None:
    """Block the changes that restart a whole cluster. Call it once `scope` has all of the cluster's resources."""
    # Every stack records this, so that a change to an Aether version with the guard is not taken for a first apply.
    first_apply = DataResource(
        scope,
        "protected-since",
        input={PROTECTED_SINCE: STORED_PLAN_TIME},
        lifecycle=TerraformResourceLifecycle(ignore_changes=["input"]),
    )
    if cluster.release.restart_policy.is_rolling:
        return
    triggers = dict(_find_triggers(scope, cluster))
    first_apply.depends_on = list(triggers) or None  # A first deployment that fails can be corrected.
    since = f"{resource_address(first_apply)}.input.{PROTECTED_SINCE}"
    is_harmless = f"self.input.{RESTARTED_AT} != {PLAN_TIME} || {since} == {PLAN_TIME}"
    accepted = Postcondition(
        condition=f"${{{is_harmless} || {allows_destructive(scope)}}}",
        error_message=(
            f"{WHOLE_RESTART} {cluster.name}, because a core node of Aether {cluster.release.name} cannot rejoin. "
            "The applications would be down for several minutes, and stream records and entity state would be lost. "
            f"Revert the change. To accept the loss, or to finish an update that you accepted, {HOW_TO_OVERRIDE}."
        ),
    )
    references = [f"{address}.{path}" for address, paths in triggers.items() for path in paths]
    DataResource(
        scope,
        "restart-guard",
        input={RESTARTED_AT: STORED_PLAN_TIME},
        lifecycle=TerraformResourceLifecycle(
            ignore_changes=["input"], replace_triggered_by=references or None, postcondition=[accepted]
        ),
    )


def _find_triggers(scope: Construct, cluster: AetherCluster) -> Iterator[tuple[str, list[str]]]:
    """Yield the address of each resource that can restart a core node, with the attributes whose change does so."""
    roles = find_roles(scope)
    for resource in scope.node.find_all():
        if isinstance(resource, TerraformResource):
            address = resource_address(resource)
            if paths := _list_attributes(resource, is_core_node=roles.get(address) in cluster.node_ids):
                yield address, paths


def _list_attributes(resource: TerraformResource, *, is_core_node: bool) -> list[str]:
    """The attributes whose change restarts a core node. `id` changes when the resource is replaced."""
    type_ = resource.terraform_resource_type
    if has_role(type_, "stateful_set"):
        return ["spec[0].template"]
    if has_role(type_, "node_pool"):
        return _list_pool_attributes(resource.to_terraform()["resource"][type_][resource.friendly_unique_id])
    if is_core_node and has_role(type_, "settings_delivery"):
        return ["id"]
    return core_node_types().get(type_, []) if is_core_node else []


def _list_pool_attributes(arguments: Mapping[str, Any]) -> list[str]:
    if find_pool_label(arguments) in {SPOT_POOL, SYSTEM_POOL}:
        return []
    return ["id", *sorted(name for name in arguments if argument_has_role(name, "node_pool_template"))]
