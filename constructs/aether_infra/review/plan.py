"""A Terraform plan, real or predicted.

Source: https://developer.hashicorp.com/terraform/internals/json-format (as of 2026-12).
"""

import json
import re
from collections.abc import Iterable, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any, Final

from attrs import Factory, evolve, field, frozen
from cattrs import BaseValidationError, structure

from aether_infra.cluster.markers import MANAGEMENT, MANAGER, ROLES_OUTPUT
from aether_infra.cluster.resource_types import provider_arguments
from aether_infra.config.problems import walk
from aether_infra.config.summary import SUMMARY_OUTPUT, Summary
from aether_infra.errors import ConfigError, Problem
from aether_infra.review.documents import Block
from aether_infra.review.stored_roles import infer_role
from aether_infra.stored.review import convert_summary

UNKNOWN: Final = "(known after apply)"
PROTECTED: Final = 'terraform_data.protected["'
"""Prefix of the addresses that `protection.py` creates."""
ONE_OF: Final = "one of "
"""Prefix of a predicted value that has several possibilities."""


@frozen(kw_only=True)
class Change:
    """The `change` object of a resource in a plan."""

    actions: tuple[str, ...]
    """`no-op`, `create`, `read`, `update` or `delete`; a replacement has two, in the order of execution."""
    before: Any = None
    """The current attributes; None if the resource does not exist."""
    after: Any = None
    """The planned attributes; None if the resource is deleted."""
    after_unknown: Any = None
    """Mirrors `after`, with true for each attribute that is unknown until apply."""
    before_sensitive: Any = None
    after_sensitive: Any = None
    """Mirrors `after`, with true for each attribute that must not be printed."""
    replace_paths: tuple[Any, ...] = ()
    """The paths of the attributes that force a replacement."""

    @property
    def planned(self) -> Any:
        """`after`, with `UNKNOWN` for each value that is unknown until apply."""
        return _fill_unknown(self.after, self.after_unknown)

    def is_sensitive(self, name: str) -> bool:
        """Whether any part of an attribute is sensitive."""
        marks = (self.before_sensitive, self.after_sensitive)
        return any(
            mark is True
            for each in marks
            for _, mark in walk(each.get(name) if isinstance(each, dict) else each, "")
        )


def _fill_unknown(value: Any, unknown: Any) -> Any:
    if isinstance(unknown, dict) and isinstance(value, dict):
        return {name: _fill_unknown(value.get(name), unknown.get(name)) for name in {**value, **unknown}}
    if isinstance(unknown, list) and isinstance(value, list) and len(unknown) == len(value):
        return list(map(_fill_unknown, value, unknown, strict=True))
    return UNKNOWN if unknown is True else value


@frozen(kw_only=True)
class ResourceChange:
    """The planned change to one resource."""

    address: str
    type: str
    change: Change
    action_reason: str = ""
    """Terraform's reason for the action, such as `replace_because_tainted`."""
    prevent_destroy: bool = False
    """Whether Terraform rejects its deletion."""
    ignored: Mapping[str, Any] = field(factory=dict)
    """New values that `ignore_changes` suppresses. Only set in a predicted plan."""
    kept: frozenset[str] = frozenset()
    """Removed arguments whose value the provider keeps. Only set in a predicted plan."""
    deleted_after: frozenset[str] | None = None
    """The resources that Terraform always creates or updates before deleting this one. None in a real plan."""
    is_certain: bool = True
    """False if the resource is replaced only when a data source returns a new value."""
    role: str = Factory(lambda self: infer_role(self.address), takes_self=True)
    """The id of a core node, `MANAGER`, `MANAGEMENT`, or empty."""
    old_block: Block = field(factory=Block, repr=False)
    new_block: Block = field(factory=Block, repr=False)
    """The arguments as they are written; empty if the plan has the actual values."""

    @property
    def node_id(self) -> str | None:
        """The core node that the resource belongs to."""
        return None if self.role in {"", MANAGER, MANAGEMENT} else self.role

    @property
    def belongs_to_manager(self) -> bool:
        """Whether the resource is part of the runtime manager."""
        return self.role == MANAGER

    @property
    def serves_management(self) -> bool:
        """Whether only clients of the management API need the resource."""
        return self.role == MANAGEMENT

    @property
    def is_new(self) -> bool:
        """Whether the resource is created without replacing an existing one."""
        return self.change.actions == ("create",)

    @property
    def deletes(self) -> bool:
        """Whether the existing resource is deleted."""
        return "delete" in self.change.actions

    @property
    def creates(self) -> bool:
        """Whether a new resource is created."""
        return "create" in self.change.actions

    @property
    def differences(self) -> dict[str, tuple[Any, Any]]:
        """The attributes that change, each with its value before and after."""
        before = self.change.before or {}
        after = self.change.after or {}
        after = after | {
            name: UNKNOWN for name, unknown in (self.change.after_unknown or {}).items() if unknown is True
        }
        pairs = {name: (before.get(name), after.get(name)) for name in sorted({*before, *after})}
        return {name: (old, new) for name, (old, new) in pairs.items() if old != new}

    def read_differences(self) -> dict[str, tuple[Any, Any]]:
        """The attributes that change or whose change is ignored, each in the most readable form that is known."""
        before = self.change.before or {}
        after = self.change.planned or {}
        pairs = {}
        for name in sorted({*self.differences, *self.ignored}):
            old = self.old_block.read(name)
            new = self.new_block.read(name)
            pairs[name] = (old, new) if old != new else (before.get(name), after.get(name))
        return pairs


@frozen
class Outputs:
    """The values of a stack's outputs before and after a change. None means that there is no such output."""

    old: Mapping[str, Any] = field(factory=dict)
    new: Mapping[str, Any] = field(factory=dict)

    @property
    def old_summaries(self) -> dict[str, Summary]:
        """What the user had configured for each cluster, by the name of the output that records it."""
        return {name: convert_summary(each) for name, each in _select_summaries(self.old).items()}

    @property
    def new_summaries(self) -> dict[str, Summary]:
        """The same after the change."""
        return _select_summaries(self.new)


def is_summary(output: str) -> bool:
    """Whether an output records what the user configured."""
    return output == SUMMARY_OUTPUT or output.startswith(f"{SUMMARY_OUTPUT}_")


def _select_summaries(outputs: Mapping[str, Any]) -> dict[str, Summary]:
    return {
        name: {subject: f"{value}" for subject, value in summary.items()}
        for name, summary in outputs.items()
        if is_summary(name) and isinstance(summary, dict)
    }


@frozen
class Plan:
    """The planned changes to one stack."""

    resource_changes: list[ResourceChange]
    dependencies: Mapping[str, frozenset[str]] = field(factory=dict)
    """The addresses that each resource, data source and local refers to."""
    errored: bool = False
    """Whether Terraform rejected the plan, which is then incomplete."""
    outputs: Outputs = field(factory=Outputs, repr=False)
    target: str = ""
    """The cluster and where it runs, as far as the stack says."""
    old_tags: Mapping[str, Any] = field(factory=dict)
    new_tags: Mapping[str, Any] = field(factory=dict)
    """The tags that the provider adds to every resource; empty if the resources' own attributes include them."""

    @property
    def changes_outputs(self) -> bool:
        """Whether an output is added, changed or removed. The summaries do not count, as no stack reads them."""
        names = (name for name in {*self.outputs.old, *self.outputs.new} if not is_summary(name))
        return any(self.outputs.old.get(name) != self.outputs.new.get(name) for name in names)

    @property
    def is_first(self) -> bool:
        """Whether no resource exists yet."""
        return all(each.change.before is None for each in self.resource_changes)

    def dependencies_of(self, address: str) -> frozenset[str]:
        """Everything that a resource depends on, directly or transitively."""
        return find_reachable(self.dependencies, [address])


def list_changes(plan: Plan) -> list[ResourceChange]:
    """The resources that a plan creates, updates or deletes."""
    return [
        each
        for each in plan.resource_changes
        if each.creates or each.deletes or "update" in each.change.actions
    ]


def describe_target(cluster: Any, providers: Mapping[str, Mapping[str, Any]]) -> str:
    """Name a cluster and where it runs, given the output `cluster_name` and the arguments of each provider."""
    parts = [f"cluster {cluster}"] if cluster else []
    for name, arguments in providers.items():
        values = ((key, arguments.get(key)) for key in provider_arguments("target").get(name, ()))
        parts += [f"{key} {value}" for key, value in values if value and "${" not in f"{value}"]
    return ", ".join(parts)


def apply_roles(changes: list[ResourceChange], outputs: Outputs) -> list[ResourceChange]:
    """Give each resource its role, from those that the stack records before and after the change."""
    old = outputs.old.get(ROLES_OUTPUT) or {}
    new = outputs.new.get(ROLES_OUTPUT) or {}
    existing = [each.address for each in changes if not each.is_new]

    def find(change: ResourceChange) -> str:
        address = change.address.partition("[")[0]
        recorded = old if old and not change.is_new else new
        # After an interrupted apply, the state can have resources that neither record lists.
        is_covered = recorded and change.change.actions != ("delete",)
        return recorded.get(address) or ("" if is_covered else infer_role(address, existing))

    return [evolve(each, role=find(each)) for each in changes]


def find_reachable(dependencies: Mapping[str, frozenset[str]], addresses: Iterable[str]) -> frozenset[str]:
    """The transitive dependencies of these addresses, given the direct dependencies of each."""
    found: set[str] = set()
    pending = [*addresses]
    while pending:
        new = dependencies.get(pending.pop(), frozenset()) - found
        found |= new
        pending += new
    return frozenset(found)


def find_addresses(value: Any) -> frozenset[str]:
    """Everything in a JSON value that looks like the address of a resource, data source or local."""
    return _find_addresses_in_text(json.dumps(value))


@lru_cache(maxsize=1024)  # Most blocks are the same before and after a change.
def _find_addresses_in_text(text: str) -> frozenset[str]:
    pattern = r"(?<![\w.-])(?:(?:data\.)?[a-z][a-z0-9]*_\w+|local)\.[A-Za-z_][\w-]*"
    return frozenset(re.findall(pattern, text))


def find_attribute(value: Any, names: Iterable[str]) -> Any:
    """The attribute at a path of names and indexes, or None."""
    for name in names:
        if isinstance(value, list) and name.isdigit():
            value = value[int(name)] if int(name) < len(value) else None
        elif isinstance(value, dict):
            value = value if name == "0" else value.get(name)  # A single block may be a list or a dict.
        else:
            return None
    return value


@frozen
class _Provider:
    expressions: dict[str, Any] = field(factory=dict)

    @property
    def constants(self) -> dict[str, Any]:
        """The value of each argument; None unless it is a constant."""
        return {name: find_attribute(each, ["constant_value"]) for name, each in self.expressions.items()}


@frozen
class _Module:
    resources: list[dict[str, Any]] = field(factory=list)


@frozen
class _Configuration:
    root_module: _Module
    provider_config: dict[str, _Provider] = field(factory=dict)


@frozen
class _PlanFile:
    """The parts of the output of `terraform show -json PLAN` that the review reads."""

    configuration: _Configuration
    resource_changes: list[ResourceChange] = field(factory=list)
    output_changes: dict[str, Change] = field(factory=dict)
    errored: bool = False

    def to_plan(self) -> Plan:
        outputs = Outputs(
            old={name: each.before for name, each in self.output_changes.items()},
            new={name: each.planned for name, each in self.output_changes.items()},
        )
        providers = {name: each.constants for name, each in self.configuration.provider_config.items()}
        # OpenTofu 1.11 also lists ephemeral resources, which change nothing.
        changes = (each for each in self.resource_changes if not each.address.startswith("ephemeral."))
        return Plan(
            apply_roles(list(map(self._mark_protected, changes)), outputs),
            {each["address"]: find_addresses(each) for each in self.configuration.root_module.resources},
            errored=self.errored,
            outputs=outputs,
            target=describe_target(outputs.new.get("cluster_name"), providers),
        )

    def _mark_protected(self, change: ResourceChange) -> ResourceChange:
        return evolve(change, prevent_destroy=True) if self.errored and _is_protected(change) else change


def parse_plan(text: str | bytes) -> Plan:
    """Parse the output of `terraform show -json PLAN`."""
    return structure(json.loads(text), _PlanFile).to_plan()


def _is_protected(change: ResourceChange) -> bool:
    """Whether `prevent_destroy` applies. Plans omit it, and it stops applying once the block is removed."""
    return (
        change.address.startswith(PROTECTED) and change.action_reason != "delete_because_no_resource_config"
    )


def read_plan(path: Path) -> Plan:
    """Read a file with the output of `terraform show -json PLAN`.

    Raises:
        ConfigError: the file does not contain a plan.
    """
    try:
        return parse_plan(path.read_bytes())  # Bytes, because PowerShell writes UTF-16.
    except ValueError, KeyError, TypeError, BaseValidationError:
        problem = Problem("", "is not a Terraform plan in JSON", "create it with `terraform show -json PLAN`")
        raise ConfigError([problem], str(path)) from None
