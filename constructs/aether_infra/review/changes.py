"""Reviews a configuration change offline, by comparing the synthesized stacks before and after it."""

from collections.abc import Iterator, Mapping
from typing import Any

from attrs import frozen

from aether_infra.cluster.resource_types import core_node_types, has_role, provider_arguments
from aether_infra.review.edit import name_outcome
from aether_infra.review.finding import Finding, destructive, note
from aether_infra.review.losses import review_plan
from aether_infra.review.pins import find_pinned_values
from aether_infra.review.plan import Plan
from aether_infra.review.predict import predict_plans
from aether_infra.review.provider_facts import has_facts
from aether_infra.review.synthesized_stack import Stack
from aether_infra.stored.review import convert_stacks


@frozen
class Review:
    """The plan and the findings for one stack."""

    plan: Plan
    findings: tuple[Finding, ...]


def review_change(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Review]:
    """Predict and review the plan of each stack. `old` and `new` map stack names to JSON, in deployment order."""
    old = _follow_renames(convert_stacks(old), new)
    reviews = {}
    for name, plan in predict_plans(old, new).items():
        stack = Stack(new.get(name, {}))
        findings = (
            *_compare_settings(Stack(old.get(name, {})), stack),
            *review_plan(plan),
            *_find_unknown_actions(plan),
            *find_pinned_values(plan, stack),
        )
        reviews[name] = Review(plan, findings)
    return reviews


def _follow_renames(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Any]:
    """The old stacks by their new names. A stack is renamed when its file joins or leaves a fleet."""
    by_state = {Stack(document).locate_state(name): name for name, document in new.items()}
    return {
        name if name in new else by_state.get(Stack(document).locate_state(name), name): document
        for name, document in old.items()
    }


def _find_unknown_actions(plan: Plan) -> Iterator[Finding]:
    """Yield the changes to resource types that `replacement.json` does not cover."""
    for each in plan.resource_changes:
        if each.change.actions == ("update",) and not has_facts(each.type):
            message = f"{each.address} may be updated or replaced: only a real plan can tell"
            yield note("unknown", message, each)


def _compare_settings(old: Stack, new: Stack) -> Iterator[Finding]:
    """Yield the backend and provider changes that make Terraform lose track of resources. No plan shows them."""
    if not old.document:
        return
    if not new.document:
        yield destructive("state", "the stack is removed, but its resources remain: destroy it first")
        return
    if old.state_settings != new.state_settings:
        message = "the state location changes: run `terraform init -migrate-state`, or Terraform recreates everything"
        yield destructive("state", message)
    for name in sorted(old.providers.keys() & new.providers.keys()):
        yield from _compare_targets(name, old, new)
    if old.default_tags != new.default_tags:
        yield note("", "the tags of all resources change")
    yield from _compare_modules(old, new)


def _compare_targets(configuration: str, old: Stack, new: Stack) -> Iterator[Finding]:
    """Yield the changes to the arguments that select where a provider configuration creates resources."""
    provider, _, alias = configuration.partition(".")
    for key in provider_arguments("target").get(provider, ()):
        before, after = (each.providers[configuration].get(key) or "(default)" for each in (old, new))
        if before == after:
            continue
        change = f"{key}{f' of {configuration}' if alias else ''} changes from {before} to {after}"
        if key in provider_arguments("nicknames").get(provider, ()):
            yield note("unknown", f"{change}: only a real plan can tell whether that is the same cluster")
        elif alias and not _creates_cluster(configuration, new):
            yield note("unknown", f"{change}: only a real plan can tell whether its resources are recreated")
        else:
            yield _describe_move(change, new)


def _creates_cluster(configuration: str, stack: Stack) -> bool:
    """Whether a provider configuration is that of the core nodes, or of the Kubernetes cluster that they run on."""
    types = (
        each.partition(".")[0]
        for each, block in stack.resources.items()
        if block.get("provider") == configuration
    )
    return any(each in core_node_types() or has_role(each, "cluster") for each in types)


def _describe_move(change: str, stack: Stack) -> Finding:
    message = f"{change}: all resources are recreated there"
    if stack.blocks.get("terraform_data.protected", {}).get("for_each"):
        return destructive("refused", f"{message}. Terraform rejects this because of cloud.protect")
    return destructive("cluster", message)


def _compare_modules(old: Stack, new: Stack) -> Iterator[Finding]:
    """Yield the changes to a team's Terraform modules, whose resources are not in the stack."""
    for name in sorted({*old.modules, *new.modules}):
        before, after = (each.modules.get(name) for each in (old, new))
        if before != after:
            message = f"module.{name} is {name_outcome(before, after)}: only a real plan shows its resources"
            yield note("unknown", message)
