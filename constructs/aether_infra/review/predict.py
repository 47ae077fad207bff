"""Predicts a Terraform plan offline from a stack before and after a change."""

import json
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import cached_property
from typing import Any, Final

from attrs import define, evolve, field

from aether_infra.cluster.resource_types import provider_arguments, refers_to_default_tags
from aether_infra.config.summary import hide
from aether_infra.review.ignored_changes import apply_ignore_changes
from aether_infra.review.plan import (
    UNKNOWN,
    Change,
    Outputs,
    Plan,
    ResourceChange,
    apply_roles,
    describe_target,
    find_addresses,
    find_attribute,
    find_reachable,
)
from aether_infra.review.provider_facts import ArgumentChange, facts_of, find_removed
from aether_infra.review.references import Reference, move_instances, resolve
from aether_infra.review.synthesized_stack import Stack, list_arguments

INDIRECT_ARGUMENT: Final = re.compile(
    r'"\$\{local\.([\w-]+)\.exists \? local\.\1\.value : local\.\1\.value}"'
)
"""An argument that `read_despite_updates` has moved into a local value, in JSON."""


@define
class Prediction:
    """Predicts the plan for one stack."""

    old: Stack
    new: Stack
    remote_outputs: Outputs
    """Those of the stack whose state this one reads."""
    _changes: dict[str, ResourceChange] = field(factory=dict, init=False)
    _old_inputs: dict[str, Any] = field(factory=dict, init=False)
    _new_inputs: dict[str, Any] = field(factory=dict, init=False)
    """The value of each reference that is not to a resource. A rollout gate's locals use each other many times."""

    def plan(self) -> Plan:
        """Predict the change to every resource."""
        changes = [self._predict(address) for address in self.new.resources]
        changes += [
            self._predict_deletion(each) for each in self._old_resources if each not in self.new.resources
        ]
        outputs = Outputs(self._resolve_old(self.old.outputs), self._resolve_new(self.new.outputs))
        stack = self.new if self.new.document else self.old
        return Plan(
            apply_roles([self._add_blocks(each) for each in changes], outputs),
            self.old.dependencies | self.new.dependencies,
            outputs=outputs,
            target=describe_target(stack.outputs.get("cluster_name"), stack.providers),
            old_tags=self.old.default_tags or {},
            new_tags=self.new.default_tags or {},
        )

    def _add_blocks(self, change: ResourceChange) -> ResourceChange:
        return evolve(
            change,
            old_block=self.old.read_block(self._old_resources.get(change.address, {})),
            new_block=self.new.read_block(self.new.resources.get(change.address, {})),
        )

    @cached_property
    def _moved(self) -> dict[str, str]:
        """The new addresses of the resources that this change moves."""
        existing = {*self.old.resources, *self.old.blocks}
        moved = self.new.moved
        return {old: _follow_moves(moved, old) for old in moved if {old, old.partition("[")[0]} & existing}

    @cached_property
    def _old_resources(self) -> dict[str, dict[str, Any]]:
        """The old block of each resource, by its new address."""
        return {self._find_new_address(address): block for address, block in self.old.resources.items()}

    def _find_new_address(self, address: str) -> str:
        """The move of a whole resource also moves each of its instances."""
        resource, bracket, key = address.partition("[")
        return self._moved.get(address) or self._moved.get(resource, resource) + bracket + key

    def _predict(self, address: str) -> ResourceChange:
        """Predict the change to a resource of the new stack."""
        if address not in self._changes:
            unchanged = ResourceChange(
                address=address, type=_type_of(address), change=Change(actions=("no-op",))
            )
            self._changes[address] = unchanged  # This breaks reference cycles.
            arguments = self._resolve_new(list_arguments(self.new.resources[address]))
            if address in self._old_resources:
                self._changes[address] = self._predict_update(address, arguments)
            else:
                self._changes[address] = evolve(
                    unchanged, change=Change(actions=("create",), after=arguments)
                )
        return self._changes[address]

    def _predict_update(self, address: str, arguments: dict[str, Any]) -> ResourceChange:
        """Predict whether an existing resource is kept, updated or replaced."""
        facts = facts_of(_type_of(address))
        lifecycle = self.new.lifecycle_of(address)
        before = self._read_old_arguments(address)
        after = apply_ignore_changes(before, arguments, lifecycle.ignore_changes)
        differences = list(facts.compare(before, after))
        causes = list(filter(facts.forces_replacement, differences))
        is_triggered = any(map(self._triggers, lifecycle.replace_triggered_by))
        causes += self._find_replacing_tags(_type_of(address), before, after)
        if causes or is_triggered:
            return self._predict_replacement(address, before, arguments, causes, is_triggered=is_triggered)
        actions = ("update",) if differences else ("no-op",)
        return ResourceChange(
            address=address,
            type=_type_of(address),
            change=Change(actions=actions, before=before, after=_merge(before, after, differences)),
            prevent_destroy=lifecycle.prevent_destroy,
            ignored={name: arguments.get(name) for name in _top_level_names(facts.compare(after, arguments))},
            kept=facts.computed & {*find_removed(before, after)},
        )

    def _find_replacing_tags(
        self, type_: str, before: dict[str, Any], after: dict[str, Any]
    ) -> Iterator[ArgumentChange]:
        """Yield the change to a resource's own and default tags, if its provider cannot update them."""
        for arguments in provider_arguments("replaced_by_tags").values():
            if name := arguments.get(type_):
                old = [self.old.default_tags, before.get(name)]
                new = [self.new.default_tags, after.get(name)]
                if old != new:
                    yield ArgumentChange(name, old, new)

    def _predict_replacement(
        self,
        address: str,
        before: dict[str, Any],
        arguments: dict[str, Any],
        causes: list[ArgumentChange],
        *,
        is_triggered: bool,
    ) -> ResourceChange:
        """Describe a replacement. `ignore_changes` does not apply to the new resource."""
        is_created_first = address.partition("[")[0] in self.new.created_before_deletion
        change = Change(
            actions=("create", "delete") if is_created_first else ("delete", "create"),
            before=before,
            after=_merge(before, arguments, facts_of(_type_of(address)).compare(before, arguments)),
            replace_paths=tuple((name,) for name in sorted(_top_level_names(causes))),
        )
        return ResourceChange(
            address=address,
            type=_type_of(address),
            change=change,
            prevent_destroy=self.new.lifecycle_of(address).prevent_destroy,
            is_certain=is_triggered or not all(map(_may_be_equal, causes)),
        )

    def _predict_deletion(self, address: str) -> ResourceChange:
        action = "forget" if address.partition("[")[0] in self.new.forgotten else "delete"
        return ResourceChange(
            address=address,
            type=_type_of(address),
            change=Change(actions=(action,), before=self._read_old_arguments(address)),
            prevent_destroy=self.new.lifecycle_of(address).prevent_destroy,
            deleted_after=self._find_earlier_changes(address),
        )

    def _find_earlier_changes(self, address: str) -> frozenset[str]:
        """The resources that Terraform creates or updates before it deletes one that was removed from the stack.

        Terraform guarantees an order only with `create_before_destroy`. It then handles the resource's changed
        dependents, and their dependencies, first.
        """
        if address not in self.old.created_before_deletion:
            return frozenset()
        dependents = {user for user, needed in self._former_dependencies.items() if address in needed}
        return find_reachable(self.new.dependencies, dependents) | dependents

    @cached_property
    def _former_dependencies(self) -> dict[str, frozenset[str]]:
        """The old transitive dependencies of each resource that is updated or replaced."""
        origins = {new: old for old, new in self._moved.items()}
        changed = filter(self._is_changed, self.new.resources)
        return {each: find_reachable(self.old.dependencies, [origins.get(each, each)]) for each in changed}

    def _is_changed(self, address: str) -> bool:
        return address in self.new.resources and self._predict(address).change.actions != ("no-op",)

    def _triggers(self, trigger: str) -> bool:
        """Whether a resource or an attribute in `replace_triggered_by` changes."""
        (address,) = find_addresses(trigger) or ("",)
        if address not in self.new.resources:
            return False
        change = self._predict(address)
        names = re.findall(r"[\w-]+", trigger.removeprefix(address))
        if not names or change.deletes or change.is_new:
            return change.deletes or "update" in change.change.actions
        old, new = (find_attribute(each, names) for each in (change.change.before, change.change.after))
        return old != new or names[0] in facts_of(change.type).volatile

    def _read_old_arguments(self, address: str) -> dict[str, Any]:
        arguments: dict[str, Any] = self._resolve_old(list_arguments(self._old_resources[address]))
        return arguments

    def _resolve_old(self, value: Any) -> Any:
        return resolve(move_instances(value, self._moved), self._look_up_old)

    def _resolve_new(self, value: Any) -> Any:
        return resolve(value, self._look_up_new)

    def _look_up_old(self, reference: Reference) -> Any:
        if not _refers_to_resource(reference):
            if reference.text not in self._old_inputs:
                found = _look_up_input(reference, self.old, self.remote_outputs.old, self._resolve_old)
                self._old_inputs[reference.text] = found
            return self._old_inputs[reference.text]
        value = find_attribute(self.old.blocks.get(reference.address), reference.names)
        if value is not None:
            return self._resolve_old(value)
        return reference.text.replace(
            reference.address, self._moved.get(reference.address, reference.address), 1
        )

    def _look_up_new(self, reference: Reference) -> Any:
        if not _refers_to_resource(reference):
            if self._is_read_during_apply(reference):
                return UNKNOWN
            if reference.text not in self._new_inputs:
                found = _look_up_input(reference, self.new, self.remote_outputs.new, self._resolve_new)
                self._new_inputs[reference.text] = found
            return self._new_inputs[reference.text]
        if reference.address not in self.new.resources:  # The string only looks like a reference.
            return reference.text
        return _look_up_planned(reference, self._predict(reference.address))

    def _is_read_during_apply(self, reference: Reference) -> bool:
        """Whether a reference is to a data source that has to wait for a change."""
        if refers_to_default_tags(reference.text) or _refers_to_remote_state(reference):
            return False
        return any(map(self._is_changed, self.new.blocks.get(reference.address, {}).get("depends_on", ())))


def _follow_moves(moved: Mapping[str, str], address: str) -> str:
    """The end of a chain of moves. Each is used once, so that a cycle ends too."""
    unused = dict(moved)
    while address in unused:
        address = unused.pop(address)
    return address


def _type_of(address: str) -> str:
    return address.partition(".")[0]


def _refers_to_resource(reference: Reference) -> bool:
    is_input = reference.address in {"local", "var"} or reference.address.startswith("data.")
    return not is_input and not refers_to_default_tags(reference.text)


def _refers_to_remote_state(reference: Reference) -> bool:
    return reference.address.startswith("data.terraform_remote_state.")


def _look_up_planned(reference: Reference, change: ResourceChange) -> Any:
    """The value of an attribute after a change, or the reference itself if the value stays whatever it is."""
    value = find_attribute(change.change.after, reference.names)
    if value is not None:
        return UNKNOWN if change.creates and "uuid()" in f"{value}" else value
    is_updated = change.change.actions == ("update",)
    is_unknown = reference.names[0] in facts_of(change.type).volatile if is_updated else change.creates
    return UNKNOWN if is_unknown else reference.text


def _look_up_input(
    reference: Reference, stack: Stack, remote_outputs: Mapping[str, Any], resolve_in: Callable[[Any], Any]
) -> Any:
    """Look up default tags, a local, a variable, an output of another stack, or an attribute of a data source."""
    if refers_to_default_tags(reference.text):
        return stack.default_tags
    if reference.address == "local":
        return resolve_in(stack.locals.get(reference.names[0]))
    if reference.address == "var":
        return _look_up_variable(reference, stack)
    if _refers_to_remote_state(reference):
        value = find_attribute(remote_outputs, reference.names[1:])
        return reference.text if value is None else value
    block = json.dumps(list_arguments(stack.blocks.get(reference.address, {})))
    block = INDIRECT_ARGUMENT.sub(lambda found: json.dumps(stack.locals[found[1]]["value"]), block)
    arguments = json.dumps(resolve_in(json.loads(block)))
    # The name of a data source does not affect its result.
    source = reference.text.replace(reference.address, reference.address.rpartition(".")[0], 1)
    return UNKNOWN if UNKNOWN in arguments else f"{source} of {arguments}"


def _look_up_variable(reference: Reference, stack: Stack) -> Any:
    """The default of a variable. A sensitive one becomes an expression that differs whenever the default does."""
    name, *path = reference.names
    variable = stack.variables.get(name)
    value = find_attribute(variable.default, path) if variable else None
    if variable is None or value is None:
        return reference.text
    return f"${{{hide(value)}}}" if variable.is_sensitive else value


def _merge(
    before: dict[str, Any], after: dict[str, Any], differences: Iterable[ArgumentChange]
) -> dict[str, Any]:
    """The planned arguments. One that the provider considers unchanged keeps its old form."""
    same = before.keys() - _top_level_names(differences)
    return {name: before[name] if name in same else after.get(name) for name in {**before, **after}}


def _top_level_names(differences: Iterable[ArgumentChange]) -> frozenset[str]:
    """The top-level arguments that contain these differences."""
    return frozenset(re.split(r"[.#]", each.path)[0] for each in differences)


def _may_be_equal(difference: ArgumentChange) -> bool:
    """Whether two values come from different data sources, or from two searches in the same one."""
    values = (difference.old, difference.new)
    sources = find_addresses(difference.old) ^ find_addresses(difference.new)
    are_searched = all(re.search(r"\[for .* if contains\(data\.", f"{each}") for each in values)
    # A lookup without arguments finds the provider's default, which the other one may have named.
    uses_default = len({" of {}" in f"{each}" for each in values}) > 1
    return (
        bool(sources or are_searched or uses_default)
        and all(each.startswith("data.") for each in sources)
        and UNKNOWN not in f"{difference.new}"
    )


def predict_plans(old: Mapping[str, Any], new: Mapping[str, Any]) -> dict[str, Plan]:
    """Predict the plan for each stack. `old` and `new` map stack names to JSON, in deployment order."""
    plans: dict[str, Plan] = {}
    for name in {**new, **old}:
        infrastructure = plans.get(name.removesuffix("-workload"), Plan([]))
        plans[name] = Prediction(
            Stack(old.get(name, {})), Stack(new.get(name, {})), infrastructure.outputs
        ).plan()
    return plans
