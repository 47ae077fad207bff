"""Reports in words what an apply is doing."""

import re
from collections.abc import Callable
from typing import Final

from attrs import define, field

from aether_infra.cluster.resource_types import has_role
from aether_infra.messages.progress import report
from aether_infra.provisioning.terraform_events import Event
from aether_infra.review.plan import Plan, ResourceChange, find_attribute

REPEAT_SECONDS: Final = 60
"""Interval between the lines for a slow resource."""
EVENT_SECONDS: Final = 10
"""Interval between Terraform's own reports."""
VERBS: Final = {
    "create": ("creating", "created"),
    "update": ("updating", "updated"),
    "delete": ("deleting", "deleted"),
}
ABBREVIATIONS: Final = re.compile(
    r"\b(?:acm|dns|ebs|ec2|ecr|ecs|efs|eip|eks|iam|ip|kms|nat|s3|sns|ssm|vcn|vpc)\b"
)
NAME_PATHS: Final = ("metadata.0.name", "name", "display_name", "function_name", "family", "tags.Name")
CORE_NODES: Final = "kubernetes_stateful_set_v1"


def describe_resource(change: ResourceChange) -> str:
    """Name a resource by its kind and by the name that it has in the cloud, such as `ECS service shop-node-1`."""
    if change.type == CORE_NODES:
        return "the core nodes"
    kind = re.sub(r"^[a-z]+_|_v\d+$", "", change.type).replace("_", " ")
    kind = re.sub(r"\blb\b", "load balancer", kind)
    kind = ABBREVIATIONS.sub(lambda found: found[0].upper(), kind)
    attributes = change.change.after or change.change.before
    for path in (each.split(".") for each in NAME_PATHS):
        if (name := find_attribute(attributes, path)) and not change.change.is_sensitive(path[0]):
            return f"{kind} {name}"
    return kind


@define
class ApplyProgress:
    """Follows the events of one apply."""

    plan: Plan
    while_nodes_start: Callable[[], str]
    """Called every few seconds while Terraform waits for a core node. Returns why that is pointless, if it is."""
    notices: list[str] = field(factory=list)
    """The errors and warnings so far."""
    is_updating_pods: bool = False
    """Whether an update of the core nodes' StatefulSet has started, and has not succeeded."""
    failure: str = ""
    """Why that update cannot finish. Kubernetes never gives up, so Terraform would wait until its timeout."""
    _creating: dict[str, ResourceChange] = field(factory=dict)

    def read(self, event: Event) -> None:
        """Report an event, if it is of interest."""
        if event.notice:
            self.notices.append(event.notice)
            report(event.notice)
            return
        change = next((each for each in self.plan.resource_changes if each.address == event.address), None)
        if change is None:
            return
        if event.type == "apply_start" and event.action == "create":
            self._creating[event.address] = change
        elif event.type in {"apply_complete", "apply_errored"}:
            self._creating.pop(event.address, None)
        if change.type == CORE_NODES and event.action == "update":
            self.is_updating_pods = event.type != "apply_complete"
        if text := _describe(event, change):
            report(f"  [{change.node_id}] {text}" if change.node_id else f"  {text}")
        if event.type == "apply_progress" and event.action != "delete" and _waits_for_nodes(change):
            failure = self.while_nodes_start()
            if failure and self.is_updating_pods:
                self.failure = failure

    def list_at_risk(self) -> list[str]:
        """Name the resources that are being created, except for those that a later `deploy` would adopt."""
        return [
            describe_resource(each)
            for each in self._creating.values()
            if not (each.type.startswith("kubernetes_") or has_role(each.type, "helper"))
        ]


def _waits_for_nodes(change: ResourceChange) -> bool:
    return bool(change.node_id) or change.type == CORE_NODES or has_role(change.type, "helper")


def _describe(event: Event, change: ResourceChange) -> str:
    if event.type == "provision_progress":
        return event.detail
    if event.action not in VERBS:
        return ""
    if has_role(change.type, "helper"):
        return _describe_helper(event, change)
    running, done = VERBS[event.action]
    resource = describe_resource(change)
    if event.type == "apply_start":
        return f"{running} {resource}"
    if event.type == "apply_complete" and event.elapsed_seconds >= EVENT_SECONDS:
        return f"{done} {resource} ({event.elapsed_seconds} s)"
    return f"still {running} {resource} ({event.elapsed_seconds} s)" if _is_due(event) else ""


def _describe_helper(event: Event, change: ResourceChange) -> str:
    """Most helpers only record a value. Those that take time are rollout gates."""
    if (
        has_role(change.type, "settings_delivery")
        and event.type == "apply_start"
        and event.action != "delete"
    ):
        return "applying the settings"
    return f"waiting for the cluster ({event.elapsed_seconds} s)" if _is_due(event) else ""


def _is_due(event: Event) -> bool:
    return event.type == "apply_progress" and event.elapsed_seconds % REPEAT_SECONDS < EVENT_SECONDS
