"""A team's own security rules work beside the cluster's, and synthesis reports a collision that remains."""

import json
from pathlib import Path
from typing import Any

import pytest
from attrs import frozen
from cdktf import App, TerraformStack
from cdktf_cdktf_provider_azurerm.network_security_group import NetworkSecurityGroup
from cdktf_cdktf_provider_azurerm.network_security_rule import NetworkSecurityRule
from cdktf_cdktf_provider_azurerm.resource_group import ResourceGroup
from compositions.azure import IMAGE, new_stack
from stack_json import render_app

from aether_infra.azure import VmCluster

OFFICE = ["10.9.0.0/24"]


@frozen
class Shop:
    """The synthesized stacks of an app."""

    stacks: dict[str, Any]
    manifest: dict[str, Any]

    def rules(self, stack: str) -> dict[str, Any]:
        """The rules by name."""
        found = self.stacks[stack]["resource"]["azurerm_network_security_rule"]
        named = {each["name"]: each | {"id": id_} for id_, each in found.items()}
        assert len(named) == len(found)
        return named

    def messages(self, stack: str) -> str:
        """What cdktf prints."""
        return "\n".join(each["message"] for each in self.manifest["stacks"][stack]["annotations"])


def add_cluster(app: App, name: str) -> tuple[TerraformStack, VmCluster]:
    stack = new_stack(app, name)
    group = ResourceGroup(stack, "group", name=name, location="westeurope")
    return stack, VmCluster(stack, "orders", image=IMAGE, resource_group=group)


def add_rule(stack: TerraformStack, cluster: VmCluster, name: str, priority: int, **changes: Any) -> None:
    arguments: dict[str, Any] = {
        "resource_group_name": cluster.resource_group.name,
        "network_security_group_name": cluster.security_group.group.name,
        "direction": "Inbound",
        "access": "Allow",
        "protocol": "Tcp",
    }
    NetworkSecurityRule(stack, name, name=name, priority=priority, **arguments | changes)


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Shop:
    """One cluster with rules that were valid in 0.6.0, and one with rules that were valid in 0.7.0."""
    app = App(outdir=str(tmp_path_factory.mktemp("shop")))
    stack, cluster = add_cluster(app, "older")
    cluster.security_group.allow("ssh", priority=170, cidrs=OFFICE, port=22)
    cluster.security_group.allow("bastion", priority=200, cidrs=OFFICE, port=8080)
    add_rule(stack, cluster, "from-scrapers", 171, network_security_group_name="orders-nodes")
    add_rule(new_stack(app, "security"), cluster, "audit", 161)

    stack, cluster = add_cluster(app, "newer")
    cluster.security_group.allow("ssh", priority=171, cidrs=OFFICE, port=22)
    add_rule(stack, cluster, "egress", 170, direction="Outbound")
    add_rule(stack, cluster, "unrelated", 161, network_security_group_name="another-group")
    add_rule(stack, cluster, "disabled", 110, count=0)
    app.synth()
    manifest = json.loads(Path(app.outdir, "manifest.json").read_bytes())
    paths = Path(app.outdir).glob("stacks/*/cdk.tf.json")
    return Shop({path.parent.name: json.loads(path.read_bytes()) for path in paths}, manifest)


@pytest.mark.further
def test_the_newer_rules_of_the_cluster_give_way(shop: Shop) -> None:
    rules = shop.rules("older") | shop.rules("security")
    assert {name: each["priority"] for name, each in rules.items() if 150 < each["priority"] < 1000} == {
        "audit": 161,
        "from-bastion-applications": 162,
        "from-ssh": 170,
        "from-scrapers": 171,
        "from-scrapers-aether": 172,
        "from-bastion": 200,
    }
    assert "uses the priority 172 instead of 170" in shop.messages("older")


@pytest.mark.further
def test_a_deployed_rule_moves_before_its_priority_is_reused(shop: Shop) -> None:
    rules = shop.rules("older")
    moved = f"azurerm_network_security_rule.{rules['from-scrapers-aether']['id']}"
    assert rules["from-ssh"]["depends_on"] == [moved]


@pytest.mark.further
def test_a_rule_with_the_same_source_replaces_that_of_the_cluster(shop: Shop) -> None:
    own, replaced = shop.rules("older")["from-bastion"], shop.rules("newer")["from-bastion"]
    assert own["source_address_prefixes"] == OFFICE
    assert own["id"] == replaced["id"]
    assert "your rule from-bastion replaces" in shop.messages("older")


@pytest.mark.further
def test_no_rule_moves_without_a_collision(shop: Shop) -> None:
    rules = shop.rules("newer")
    names = ("from-bastion", "from-bastion-applications", "from-scrapers", "from-ssh")
    assert [rules[name]["priority"] for name in names] == [160, 161, 170, 171]
    assert "make room" not in shop.messages("newer")


@pytest.mark.further
def test_synthesis_reports_every_other_collision(tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    stack, cluster = add_cluster(app, "shop")
    cluster.security_group.allow("ssh", priority=110, cidrs=OFFICE, port=22)
    database = NetworkSecurityGroup(stack, "db", name="db", resource_group_name="db", location="westeurope")
    cluster.allow_to(database, 5432, priority=300)
    add_rule(stack, cluster, "reports", 300, network_security_group_name=database.name)
    with pytest.raises(RuntimeError, match="pass another priority=") as caught:
        app.synth()
    assert "from-ssh both have the priority 110" in str(caught.value)
    assert "shop/reports both have the priority 300" in str(caught.value)

    for rule, priority in ((stack.node.find_child("reports"), 301), (cluster.security_group.rules[-1], 111)):
        assert isinstance(rule, NetworkSecurityRule)
        rule.priority = priority
    assert "shop" in render_app(app)
