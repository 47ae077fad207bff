"""Terraform evaluates the expressions that make references work like values. These tests need no provider."""

import json
from pathlib import Path

import pytest
from cdktf import (
    App,
    Fn,
    TerraformDataSource,
    TerraformOutput,
    TerraformResourceLifecycle,
    TerraformStack,
    TerraformVariable,
    Testing,
    Token,
)
from real_terraform import terraform

from aether_infra.aws.constructs.secrets import read_statements
from aether_infra.terraform.argument_checks import one_per_zone, require_three
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.component import Component

SECRET = "arn:aws:secretsmanager:eu-west-1:123456789012:secret:shop/db"  # noqa: S105 - a reference


@pytest.fixture
def stack(tmp_path: Path) -> TerraformStack:
    return TerraformStack(App(outdir=str(tmp_path)), "shop")


def apply(stack: TerraformStack) -> str:
    directory = Path(App.of(stack).outdir)
    (directory / "main.tf.json").write_text(Testing.synth(stack), "utf-8")
    return terraform(directory, "apply", "-auto-approve")


def test_a_lookup_waits_for_a_creation_but_not_for_an_update(stack: TerraformStack, tmp_path: Path) -> None:
    path = tmp_path / "other.tfstate"
    path.write_text(
        json.dumps({"version": 4, "outputs": {"zone": {"value": "a", "type": "string"}}}), "utf-8"
    )
    network = DataResource(stack, "network", input={"name": str(path), "tag": "retail"})
    lookup = TerraformDataSource(
        Component(stack, "ours"), "lookup", terraform_resource_type="terraform_remote_state"
    )
    lookup.add_override("backend", "local")
    lookup.add_override("config.path", network.get_string_attribute("input.name"))
    DataResource(stack, "node", triggers_replace={"zone": lookup.get_string_attribute("outputs.zone")})
    assert "will be read during apply" in apply(stack)
    network.input = {"name": str(path), "tag": "payments"}
    assert "0 added, 1 changed, 0 destroyed" in apply(stack)


def test_a_secret_in_a_variable_gets_the_permissions_of_its_value(
    stack: TerraformStack, tmp_path: Path
) -> None:
    arns = [SECRET + end for end in ("", "-AbCdEf", "-secret", ":password::", "-AbCdEf:password:AWSCURRENT:")]
    for number, arn in enumerate(arns):
        variable = TerraformVariable(stack, f"arn-{number}", default=arn, sensitive=True)
        read = read_statements({"DB": variable.string_value}, scope=stack)[0]
        TerraformOutput(stack, f"allowed-{number}", value=read.resources, sensitive=True)
    apply(stack)
    outputs = json.loads(terraform(tmp_path, "output", "-json")).values()
    assert [set(each["value"]) for each in outputs] == [
        set(read_statements({"DB": arn})[0].resources) for arn in arns
    ]


def test_a_list_of_two_names_its_argument_and_a_remedy_that_works(stack: TerraformStack) -> None:
    def use(subnets: list[str]) -> str:
        stack.node.try_remove_child("user")
        lifecycle = TerraformResourceLifecycle(precondition=require_three("subnet_ids", subnets))
        DataResource(
            stack, "user", input={"subnets": Fn.join("+", one_per_zone(subnets))}, lifecycle=lifecycle
        )
        return apply(stack)

    items = TerraformVariable(stack, "subnets", default=["a", "b"]).list_value
    with pytest.raises(AssertionError, match=r"(?s)subnet_ids is a reference.*Fn\.element"):
        use(items)
    assert '"a+b"' in use([Token.as_string(Fn.element(items, index)) for index in range(2)])
