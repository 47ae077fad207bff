"""Disables the deletion protection of a cluster that is being destroyed.

An ordinary apply would first finish a failed deployment. So would a targeted one, because a target brings its
dependencies, and each core node depends on the rollout of the previous one. Each protected resource therefore gets a
temporary block that is built from the state, refers to nothing, and changes one argument.
"""

from collections.abc import Mapping
from typing import Any

from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.provisioning.terraform_runner import AttributesByAddress, TerraformStack
from aether_infra.remote.preflight import Switch
from aether_infra.review.plan import Plan


def disable_protection(
    stack: TerraformStack, state: AttributesByAddress, switches: Mapping[str, Switch]
) -> None:
    """Disable the cloud's own deletion protection, without creating or replacing anything."""
    blocks = {
        address: block for address in state if (block := unprotected_block(address, state[address], switches))
    }
    plan = _plan(stack, blocks)
    for change in plan.resource_changes:
        if change.action_reason == "replace_because_tainted":  # its creation failed
            stack.untaint(change.address)
        elif change.is_new:  # something else has deleted it
            blocks.pop(change.address, None)
    if any(each.creates for each in plan.resource_changes):
        plan = _plan(stack, blocks)
    if created := ", ".join(each.address for each in plan.resource_changes if each.creates):
        raise CommandError(f"disabling deletion protection would create {created}, so it is still enabled")
    if blocks:
        report(
            "disabling deletion protection. If this command does not finish, the remaining data stays unprotected "
            "until you run `aether-infra destroy` again, or `aether-infra deploy` to keep it"
        )
        stack.apply()


def unprotected_block(
    address: str, attributes: Mapping[str, Any], switches: Mapping[str, Switch]
) -> dict[str, Any] | None:
    """A block that only disables the protection of a resource in the state; None if it is not protected."""
    switch = switches.get(address.partition(".")[0])
    if switch is None:
        return None
    value = switch.unprotect(attributes.get(switch.argument))
    if value == attributes.get(switch.argument):
        return None
    ignored = {name for name, each in attributes.items() if each is not None} - {"id", switch.argument}
    block = {switch.argument: value, "lifecycle": {"ignore_changes": sorted(ignored)}}
    for name, _, nested in (path.partition(".") for path in switch.required):
        if not nested:
            block[name] = attributes.get(name)
        elif attributes.get(name):
            block.setdefault(name, {})[nested] = attributes[name][0][nested]
    return block


def _plan(stack: TerraformStack, blocks: Mapping[str, Any]) -> Plan:
    if not blocks:
        return Plan([])
    document = stack.document
    document.pop("moved", None)  # the blocks have the state's addresses
    for address, block in blocks.items():
        type_, name = address.split(".")
        document["resource"].setdefault(type_, {})[name] = block
    with stack.replaced_by(document):
        return stack.plan(*(f"-target={address}" for address in blocks))
