"""Outside AWS, `grant` and `allow_to` reject a block with `for_each` or `count`, on which a plan would fail."""

import json
from typing import Any

import pytest
from cdktf import App, Fn, TerraformIterator, TerraformResource, Testing, Token
from team_stacks import TeamStack


def add_cluster(cloud: str, class_name: str) -> tuple[TeamStack, Any]:
    stack = TeamStack(App(), "shop", cloud, class_name)
    return stack, stack.add_cluster("orders", **stack.add_parts())


def repeat(stack: TeamStack, type_: str) -> list[TerraformResource]:
    tenants = TerraformIterator.from_list(["north", "south"])
    return [
        TerraformResource(stack, "tenants", terraform_resource_type=type_, for_each=tenants),
        TerraformResource(stack, "copies", terraform_resource_type=type_, count=2),
    ]


@pytest.mark.further
@pytest.mark.parametrize(
    ("cloud", "type_", "role"),
    [
        ("gcp", "google_storage_bucket", "roles/storage.objectViewer"),
        ("azure", "azurerm_storage_account", "Storage Blob Data Reader"),
    ],
)
def test_grant_says_what_to_pass_instead(cloud: str, type_: str, role: str) -> None:
    stack, cluster = add_cluster(cloud, "VmCluster")
    tenants, copies = repeat(stack, type_)
    for resource in (tenants, copies):
        with pytest.raises(ValueError, match=r"resource has for_each or count.*Fn\.lookup_nested"):
            cluster.grant(role, resource)
    for resource, key in ((tenants, "north"), (tenants, "south"), (copies, "0")):
        cluster.grant(role, Token.as_string(Fn.lookup_nested(resource.fqn, [key, "id"])))
    blocks = [
        each for named in json.loads(Testing.synth(stack))["resource"].values() for each in named.values()
    ]
    granted = {each.get("bucket") or each["scope"] for each in blocks if role in each.values()}
    assert {each for each in granted if "_bundle_" not in each} == {
        f"${{{type_}.{each}.id}}" for each in ("tenants.north", "tenants.south", 'copies["0"]')
    }


@pytest.mark.further
@pytest.mark.parametrize(
    ("cloud", "class_name", "type_"),
    [
        ("gcp", "VmCluster", "google_sql_database_instance"),
        ("azure", "VmCluster", "azurerm_network_security_group"),
        ("digitalocean", "VmCluster", "digitalocean_database_cluster"),
        ("oracle", "VmCluster", "oci_core_network_security_group"),
    ],
)
def test_allow_to_rejects_several_targets(cloud: str, class_name: str, type_: str) -> None:
    stack, cluster = add_cluster(cloud, class_name)
    for target in repeat(stack, type_):
        with pytest.raises(ValueError, match="target has for_each or count"):
            cluster.allow_to(target, 5432)
