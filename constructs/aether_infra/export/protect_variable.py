"""Connects the variable `protect` of an exported module to the protections of its stack.

Terraform allows no variable in `prevent_destroy`. So the guards stay in the module, and one of them records the applied
value. `functions.sh` reads it from the state, and lifts the guards with an override file while it is false.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from aether_infra.cluster.names import DESTROY_GUARD
from aether_infra.export.hcl import Expression, Writer
from aether_infra.export.module_tags import IS_ROOT_MODULE

GUARD_TYPE: Final = "terraform_data"
STATIC_ARGUMENTS: Final = frozenset({"//", "depends_on", "lifecycle"})
REMEDY: Final = "Then use destroy.sh. README.md covers child modules and `terraform state rm`."
"""Terraform's error quotes the first line of the destroy guard, with this comment."""
CHECK_STATE: Final = '${self.input.protected ? "echo The cluster is protected. && exit 1" : "exit 0"}'


def follow_protect(
    stack: dict[str, Any], protected: Mapping[str, Any], unprotected: Mapping[str, Any], writer: Writer
) -> None:
    """Make a module's stack follow the variable `protect`, given the stacks for both values of `cloud.protect`."""
    for kind in stack.keys() & {"provider", "resource"}:
        stack[kind] = _switch_values(stack[kind], protected[kind], unprotected.get(kind), writer)
    helpers = _find_helpers(stack)
    for name in helpers.keys() - _find_helpers(unprotected).keys():
        # Resetting a pin that is itself protected would block the apply. No variable affects such a pin.
        if f"{GUARD_TYPE}.{name}" not in helpers["protected"]["for_each"]:
            _switch_conditions(helpers[name])
    _record_protect(stack)


def override_blocks(stack: Mapping[str, Any], writer: Writer) -> Iterator[str]:
    """Yield the blocks of the override file that lifts the guards."""
    yield "# apply.sh and destroy.sh use these overrides once protect = false has been applied."
    for name, block in _find_helpers(stack).items():
        if block.get("lifecycle", {}).get("prevent_destroy"):
            arguments: dict[str, Any] = {"lifecycle": {"prevent_destroy": False}}
            if name == DESTROY_GUARD:  # Another apply can protect the cluster before Terraform has the lock.
                arguments["provisioner"] = [{"local-exec": {"when": "destroy", "command": CHECK_STATE}}]
            yield writer.block(f'resource "{GUARD_TYPE}" "{name}"', ("resource", GUARD_TYPE), arguments)


def add_module_id(stack: dict[str, Any]) -> None:
    """Add the output with which a caller guards its `module` block. A root module keeps the outputs of the stack."""
    if "state-owner" in _find_helpers(stack):
        stack.setdefault("output", {})["module_id"] = {
            "description": "Changes if Terraform would create this child module anew",
            "value": Expression(f"{IS_ROOT_MODULE} ? null : {GUARD_TYPE}.state-owner.id"),
        }


def _find_helpers(stack: Mapping[str, Any]) -> dict[str, Any]:
    return dict(stack.get("resource", {}).get(GUARD_TYPE, {}))


def _switch_values(value: Any, protected: Any, unprotected: Any, writer: Writer) -> Any:
    """Make each argument conditional that differs without protection, such as a cloud's own deletion protection."""
    if protected == unprotected or unprotected is None:
        return value
    if isinstance(value, dict):
        return value | {
            name: _switch_values(value[name], protected.get(name), unprotected.get(name), writer)
            for name in value.keys() - STATIC_ARGUMENTS
        }
    if isinstance(value, list) and any(isinstance(each, dict) for each in value):
        blocks = zip(value, protected, unprotected, strict=True)
        return [_switch_values(*each, writer) for each in blocks] if len(value) == len(unprotected) else value
    if isinstance(value, bool):
        return Expression("var.protect" if value else "!var.protect")
    return Expression(f"var.protect ? {writer.value(value)} : {writer.value(unprotected)}")


def _switch_conditions(block: dict[str, Any]) -> None:
    """Disable a check that only a protected stack has. A `count` would change its address."""
    for each in block.get("lifecycle", {}).get("postcondition", ()):
        condition = each["condition"][2:-1]
        each["condition"] = f"${{!var.protect || ({condition})}}"
    if "value" in block.get("input", {}):  # A pin records its value anew when the protection returns.
        # A conditional would give the null a type, which differs from the state and would reset the pin.
        block["triggers_replace"] = Expression('[null, "unprotected"][var.protect ? 0 : 1]')


def _record_protect(stack: dict[str, Any]) -> None:
    """Make the destroy guard record `protect`. An apply updates it last, and a destroy deletes it first."""
    if guard := _find_helpers(stack).get(DESTROY_GUARD):
        resources = stack["resource"]
        guard["input"] = {"protected": Expression("var.protect")}
        guard["depends_on"] = [
            f"{type_}.{name}" for type_, named in resources.items() for name in named if name != DESTROY_GUARD
        ]
