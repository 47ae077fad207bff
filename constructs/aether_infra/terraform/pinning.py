"""Pins values that cannot change on a running cluster, so that Terraform rejects the change at plan time."""

from cdktf import Postcondition, TerraformResourceLifecycle, Token
from constructs import Construct

from aether_infra.cluster.markers import ACCOUNT
from aether_infra.cluster.ports import Ports
from aether_infra.terraform.addresses import Port
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.protection import Protection, add_protection
from aether_infra.terraform.strings import to_expression, to_token


def pin_value(scope: Construct, id_: str, value: str, message: str, *, key: str = "value") -> DataResource:
    """Record a value at the first apply, and reject any later plan that has a different one.

    Args:
        scope: the parent of the `terraform_data` resource that stores the value.
        id_: the construct id of that resource. Replacing the resource resets the pin.
        value: the value. It may contain tokens.
        message: the error message, which should say what to do. `${self.output.value}` is the recorded value.
        key: the name of the value in the state, and in place of `value` in the message.
    """
    return DataResource(scope, id_, input={key: value}, lifecycle=_pin_lifecycle(key, value, message))


def keep_value(key: str, value: str, message: str) -> Postcondition:
    """The check that a value in a pin's input equals the recorded one. The pin must ignore changes to its input."""
    condition = f'${{self.output.{key} == "{value}"}}'
    if Token.is_unresolved(value):
        condition = to_token(f"self.output.{key} == {to_expression(value)}")
    return Postcondition(condition=condition, error_message=message)


def _pin_lifecycle(key: str, value: str, message: str) -> TerraformResourceLifecycle:
    return TerraformResourceLifecycle(
        ignore_changes=["input"], postcondition=[keep_value(key, value, message)]
    )


def pin_account(scope: Construct, kind: str, account: str) -> None:
    """Pin the account that the provider reaches, whatever `protect` is. In another one, it would create a duplicate.

    Args:
        scope: the cluster.
        kind: the cloud's term for an account, such as `Azure subscription`.
        account: a token for the account that the provider reaches now.
    """
    pin = DataResource(scope, "account-pin", input={ACCOUNT: account})
    message = (
        f"This cluster is in the {kind} ${{self.output.{ACCOUNT}}}, but Terraform would now act in {account}. "
        "Correct the credentials or the provider's settings. To move the cluster, destroy it first. Only if nothing "
        f"of it exists there, run this in the stack's directory: terraform state rm {resource_address(pin)}"
    )
    pin.lifecycle = _pin_lifecycle(ACCOUNT, account, message)
    Protection.of(scope).prerequisites.append(resource_address(pin))


def pin_protected_value(scope: Construct, id_: str, value: str, message: str, *, protect: bool) -> None:
    """Pin a value as `pin_value` does, and also block removing the pin. Without `protect`, there is no pin."""
    add_protection(pin_value(scope, id_, value, message), protect=protect)
    if not protect:  # only its address is needed, to unprotect it while other resources stay protected
        scope.node.try_remove_child(id_)


def pin_ports(scope: Construct, ports: Ports) -> None:
    """Pin the nodes' ports. During a rolling update, some nodes would be unreachable on the expected ports."""
    text = f"{ports.application} (applications), {ports.management} (management), {ports.cluster} (cluster)"
    message = (
        f"The nodes have the ports ${{self.output.value}}. Changing them to {text} would disconnect the nodes "
        "from each other and from the load balancer. Revert the change, create another cluster, or set protect = false "
        "to accept an outage."
    )
    pin_value(scope, "ports", text, message)


def pin_address_type(scope: Construct, port: Port, kind: str, *, protect: bool) -> None:
    """Pin the type of address that serves a port. `kind` describes it, such as `a public address`."""
    settings = "allowed_cidrs = [] and protect = false" if port == "application" else "management_cidrs = []"
    message = (
        f"The {port} port has ${{self.output.value}}. With {kind}, its clients would lose access. Revert the change "
        f"to the CIDR ranges, or accept the new address: first deploy with {settings}."
    )
    if port == "application":  # on Kubernetes, no other resource in this stack represents a private address
        pin_protected_value(scope, f"{port}-address-kind", kind, message, protect=protect)
    elif protect:
        pin_value(scope, f"{port}-address-kind", kind, message)


def pin_dns_zone(scope: Construct, *, existing_zone: bool) -> None:
    """Block moving a record from an existing DNS zone to a new one, which would not be delegated yet."""
    message = (
        "The record would move to a new DNS zone that is not delegated yet. Create and delegate the zone "
        "first and set dns_zone_id, or set protect = false to accept that the name stops resolving."
    )
    zone = pin_value(scope, "zone-kind", "existing" if existing_zone else "new", message)
    if existing_zone:
        zone.lifecycle = None


def pin_network(scope: Construct, *ids: str | None) -> None:
    """Pin the VMs' network and subnet ids (None for new ones), because a provider would move all VMs at once."""
    message = (
        "The VMs are in ${self.output.value} and cannot move to another network. Revert the change, or create "
        "another cluster."
    )
    pin_value(scope, "network-ids", ", ".join(filter(None, ids)) or "a network of their own", message)
