"""`destroy` disables deletion protection without applying anything else."""

import json
from pathlib import Path
from typing import Any

import pytest
from attrs import define, field
from edits import COMPUTE_TYPES
from real_terraform import read_unprotected
from schema_check import problems
from synthesis import synthesized_stacks

from aether_infra.clouds import CLOUDS
from aether_infra.errors import CommandError
from aether_infra.provisioning.terraform_runner import TerraformStack
from aether_infra.provisioning.unprotect import disable_protection, unprotected_block
from aether_infra.review.plan import Change, Plan, ResourceChange
from aether_infra.review.synthesized_stack import META_ARGUMENTS, Stack
from configs import ROOT

SWITCHES = {
    type_: each for cloud in CLOUDS.values() for type_, each in cloud.load_class("preflight").switches.items()
}
INSTANCE = {"id": "i-1", "ami": "ami-1", "instance_type": "m6i.large", "disable_api_termination": True}
STATE = {"aws_instance.node-1": INSTANCE, "aws_instance.node-2": INSTANCE, "aws_vpc.network": {"id": "vpc-1"}}
NODE = {"subnet_id": "${aws_subnet.a.id}", "depends_on": ["aws_lambda_invocation.gate"]}
DOCUMENT = {
    "resource": {"aws_instance": {"node-2": NODE}},
    "moved": [{"from": "aws_instance.node-1", "to": "aws_instance.first"}],
}


@define
class FakeStack:
    """Plans an update of each target, except for those in `actions`."""

    directory: Path
    actions: dict[str, tuple[str, ...]] = field(factory=dict)
    planned: dict[str, Any] = field(factory=dict)
    applied: dict[str, Any] | None = None

    @property
    def document(self) -> Any:
        return json.loads((self.directory / "cdk.tf.json").read_bytes())

    replaced_by = TerraformStack.replaced_by

    def plan(self, *options: str) -> Plan:
        assert "moved" not in self.document, "Terraform rejects a targeted plan that leaves out a move"
        targets = [each.removeprefix("-target=") for each in options]
        self.planned = {address: Stack(self.document).blocks[address] for address in targets}
        changes = [Change(actions=self.actions.get(address, ("update",))) for address in targets]
        return Plan([
            ResourceChange(
                address=address,
                type="aws_instance",
                change=change,
                action_reason="replace_because_tainted" if change.actions == ("delete", "create") else "",
            )
            for address, change in zip(targets, changes, strict=True)
        ])  # fmt: skip

    def untaint(self, address: str) -> None:
        del self.actions[address]

    def apply(self) -> None:
        self.applied = self.planned


@pytest.fixture
def stack(tmp_path: Path) -> Any:
    (tmp_path / "cdk.tf.json").write_text(json.dumps(DOCUMENT), "utf-8")
    return FakeStack(tmp_path)


def test_the_targets_come_from_the_state_and_have_no_dependencies(stack: Any) -> None:
    disable_protection(stack, STATE, SWITCHES)
    kept = {"ami": "ami-1", "instance_type": "m6i.large"}
    block = {**kept, "disable_api_termination": False, "lifecycle": {"ignore_changes": list(kept)}}
    assert stack.applied == {"aws_instance.node-1": block, "aws_instance.node-2": block}
    assert stack.document == DOCUMENT


def test_a_tainted_resource_is_updated_and_a_deleted_one_is_skipped(stack: Any) -> None:
    stack.actions = {"aws_instance.node-1": ("delete", "create"), "aws_instance.node-2": ("create",)}
    disable_protection(stack, STATE, SWITCHES)
    assert list(stack.applied) == ["aws_instance.node-1"]


def test_nothing_is_applied_if_the_plan_still_replaces_a_resource(stack: Any) -> None:
    stack.actions = {"aws_instance.node-1": ("create", "delete")}
    with pytest.raises(CommandError, match="still enabled"):
        disable_protection(stack, STATE, SWITCHES)
    assert stack.applied is None


def test_nothing_runs_without_protection(stack: Any) -> None:
    disable_protection(
        stack, {"aws_instance.node-1": INSTANCE | {"disable_api_termination": False}}, SWITCHES
    )
    assert not stack.planned


@pytest.mark.parametrize(
    ("address", "attributes"),
    [
        (
            "digitalocean_droplet.a",
            {"image": "a", "name": "a", "size": "a", "tags": ["a", "aether-protected"]},
        ),
        (
            "digitalocean_kubernetes_cluster.a",
            {
                "name": "a",
                "region": "a",
                "version": "a",
                "node_pool": [{"id": "a", "name": "a", "size": "a"}],
            },
        ),
        (
            "oci_containerengine_node_pool.a",
            dict.fromkeys(("cluster_id", "compartment_id", "name", "node_shape"), "a")
            | {"node_eviction_node_pool_settings": [{"is_force_delete_after_grace_duration": False}]},
        ),
    ],
)
def test_the_blocks_match_the_recorded_schemas(address: str, attributes: dict[str, Any]) -> None:
    type_, block = address.partition(".")[0], unprotected_block(address, attributes, SWITCHES)
    assert block
    assert "aether-protected" not in str(block)
    provider = type_.partition("_")[0]
    source = {"digitalocean": "digitalocean/digitalocean", "oci": "oracle/oci"}[provider]
    document = {
        "terraform": {"required_providers": {provider: {"source": source}}},
        "resource": {type_: {"a": block}},
    }
    schemas = sorted(ROOT.glob(f"tools/schemas/{provider}-*.json"))
    assert problems(document, *schemas) == []
    del block["name"]
    assert problems(document, *schemas)


@pytest.mark.emulated
@pytest.mark.parametrize("example", [name for name in COMPUTE_TYPES if not name.startswith("kubernetes")])
def test_every_argument_that_protect_sets_has_a_switch(example: str) -> None:
    configs = (ROOT / f"apps/examples/{example}.toml", read_unprotected(example))
    protected, unprotected = (Stack(next(iter(synthesized_stacks(each).values()))).blocks for each in configs)
    assert protected != unprotected
    changed = {
        (address.partition(".")[0], name)
        for address in protected.keys() & unprotected.keys()
        for name in protected[address].keys() - META_ARGUMENTS
        if protected[address][name] != unprotected[address].get(name)
        and not address.startswith("terraform_data")
        and name not in protected[address].get("lifecycle", {}).get("ignore_changes", ())
    }
    assert changed <= {(type_, switch.argument) for type_, switch in SWITCHES.items()}
