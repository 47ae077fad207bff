"""The DNS zone of `cloud.domain` is found among the account's zones."""

import json
import re
from importlib import import_module
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable, Testing


def declare_domain(cloud: str) -> Any:
    """A team's stack with a domain that is unknown until apply."""
    stack = TerraformStack(App(), "team")
    parent = TerraformVariable(stack, "parent", type="string").string_value
    import_module(f"aether_infra.{cloud}").Domain(stack, "domain", name=f"shop.{parent}")
    return json.loads(Testing.synth(stack))


@pytest.mark.parametrize(
    ("zones", "found"),
    [
        (["example.com", "example.org"], "example.com"),
        (["example.com", "eu.example.com"], "eu.example.com"),
        (["example.com", "u.example.com"], "example.com"),
    ],
)
@pytest.mark.parametrize("cloud", ["aws", "digitalocean"])
@pytest.mark.parametrize("known", [True, False])
def test_the_most_specific_parent_zone_is_selected(
    cloud: str,
    zones: list[str],
    found: str,
    known: bool,  # noqa: FBT001
    synthesize: Any,
    run_terraform: Any,
) -> None:
    if known:
        stack = synthesize(f'cloud.domain = "shop.eu.example.com"\n[cloud.{cloud}]')[cloud]
    else:
        stack = declare_domain(cloud)
    if cloud == "aws":
        (name,) = (each["name"] for each in stack["data"]["aws_route53_zone"].values() if "name" in each)
        every = {f"Z{index}": {"name": f"{zone}.", "private_zone": False} for index, zone in enumerate(zones)}
        every["private"] = {"name": "shop.eu.example.com.", "private_zone": True}
    else:
        (name,) = (each["name"] for each in stack["data"]["digitalocean_domain"].values())
        every = {"domains": [{"name": zone} for zone in zones]}
    values = {
        f"local.{local}": f"({value[2:-1]})" if str(value).startswith("${") else json.dumps(value)
        for local, value in stack["locals"].items()
    }
    while "local." in name:  # locals can reference each other
        name = re.sub(r"local\.[\w-]+", lambda match: values[match[0]], name)
    name = name.replace("${var.parent}", "eu.example.com")
    expression = re.sub(r"data\.\w+\.[\w-]+", lambda _: json.dumps(every), name)
    printed = run_terraform("console", text=expression.removeprefix("${").removesuffix("}"))
    assert json.loads(printed) == found
