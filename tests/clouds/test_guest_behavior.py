"""On Google Cloud, Azure, Oracle Cloud and DigitalOcean, constructs respect a team's code and the cloud's limits."""

import json
from typing import Any

import jsii
import pytest
from cdktf import Aspects, Fn, IAspect, TerraformProvider, TerraformResource, TerraformStack, Testing, Token
from cdktf_cdktf_provider_azurerm.dns_zone import DnsZone
from cdktf_cdktf_provider_azurerm.provider import AzurermProvider
from cdktf_cdktf_provider_digitalocean.firewall import FirewallInboundRule
from cdktf_cdktf_provider_google.project_service import ProjectService
from stack_json import assert_references_resolved, resources
from team_stacks import TeamStack

from aether_infra import azure, digitalocean, gcp, oracle
from aether_infra.azure.lifecycle import PROVIDER_VERSION
from aether_infra.oracle.bindings.provider import OciProvider
from aether_infra.terraform.provider_version import pin_provider_version

COMPARTMENT = {"compartment_id": "ocid1.compartment.oc1..a", "tenancy_id": "ocid1.tenancy.oc1..a"}


def new_stack(cloud: str, class_name: str = "VmCluster") -> TeamStack:
    return TeamStack(Testing.app(), "shop", cloud, class_name)


def render(stack: TerraformStack) -> dict[str, Any]:
    return json.loads(Testing.synth(stack, run_validations=True))


def read_warnings(stack: TerraformStack) -> str:
    entries = (entry for each in stack.node.find_all() for entry in each.node.metadata)
    return "\n".join(entry.data for entry in entries if entry.type == "@cdktf/warn")


def list_ranges(count: int) -> list[str]:
    """Ranges that cannot be combined."""
    return [f"10.{index // 256}.{index % 256}.1/32" for index in range(count)]


def list_secrets(count: int) -> list[str]:
    return [f"ocid1.vaultsecret.oc1..s{index}" for index in range(count)]


class GeneratedProvider(TerraformProvider):
    """Like the bindings from `cdktf get`, it shares only cdktf's base class with ours."""

    def __init__(self, stack: TerraformStack, source: str, version: str, **settings: str) -> None:
        name = source.partition("/")[2]
        super().__init__(
            stack,
            name,
            terraform_resource_type=name,
            terraform_provider_source=source,
            terraform_generator_metadata={"provider_name": name, "provider_version": version},
        )
        self._settings = settings

    def _synthesize_attributes(self) -> dict[str, str]:
        return self._settings


@pytest.mark.parametrize("is_passed", [False, True])
def test_oracle_s_home_region_gets_the_team_s_credentials_and_version(*, is_passed: bool) -> None:
    stack = TerraformStack(Testing.app(), "shop")
    own = GeneratedProvider(
        stack, "oracle/oci", "8.99.0", region="eu-frankfurt-1", config_file_profile="SHOP"
    )
    provider = own if is_passed else None
    oracle.Compartment(stack, "compartment", home_region="us-ashburn-1", provider=provider, **COMPARTMENT)
    document = render(stack)
    home = {"alias": "home", "region": "us-ashburn-1", "config_file_profile": "SHOP"}
    assert document["provider"]["oci"][1] == home
    assert document["terraform"]["required_providers"]["oci"]["version"] == "8.99.0"
    assert not read_warnings(stack)


def test_oracle_s_home_provider_gives_up_its_alias() -> None:
    stack = new_stack("oracle")
    compartment = stack.add_parts()["compartment"]
    compartment.add_instance_group(compartment, "group", name="shop")
    OciProvider(stack, "home", alias="home", region="us-ashburn-1")
    document = render(stack)
    assert [each.get("alias") for each in document["provider"]["oci"]] == [None, "other", "home-2", "home"]
    assert resources(document, "oci_identity_dynamic_group")[0]["provider"] == "oci.home-2"


def test_a_compartment_in_another_region_than_its_provider_is_reported() -> None:
    stack = new_stack("oracle")
    oracle.Compartment(stack, "compartment", region="uk-london-1", **COMPARTMENT)
    render(stack)
    assert "pass region='eu-frankfurt-1'" in read_warnings(stack)


@pytest.mark.parametrize(
    ("bindings", "override", "expected"),
    [(None, None, PROVIDER_VERSION), ("4.100.0", None, "4.100.0"), (None, "4.70.0", "4.70.0")],
)
def test_azure_s_provider_is_only_ever_upgraded_by_default(bindings, override, expected) -> None:
    stack = TerraformStack(Testing.app(), "shop")
    if override:
        stack.add_override("terraform.required_providers.azurerm.version", override)
    pin_provider_version(stack, "azurerm", PROVIDER_VERSION)
    if bindings:
        GeneratedProvider(stack, "hashicorp/azurerm", bindings)
    else:
        AzurermProvider(stack, "azurerm", features=[{}])
    assert render(stack)["terraform"]["required_providers"]["azurerm"]["version"] == expected


def test_a_rule_from_other_bindings_counts_for_azure_s_priorities() -> None:
    stack = new_stack("azure")
    group = azure.SecurityGroup(stack, "nodes", name="nodes", **stack.add_parts())
    group.allow("scrapers", priority=170, cidrs=["10.0.0.0/8"], movable=True)
    rule = TerraformResource(stack, "own", terraform_resource_type="azurerm_network_security_rule")
    place = {"resource_group_name": "shop", "network_security_group_name": group.group.name}
    for name, value in {"name": "own", "direction": "Inbound", "priority": 170, **place}.items():
        rule.add_override(name, value)
    rules = resources(render(stack), "azurerm_network_security_rule")
    assert {each["name"]: each["priority"] for each in rules} == {
        "own": 170,
        "from-scrapers": 171,
        "all-else": 4096,
    }


def test_added_tags_never_displace_those_of_an_azure_dns_zone() -> None:
    stack = new_stack("azure")
    own = {f"own-{index}": "kept" for index in range(14)}
    DnsZone(stack, "zone", name="example.com", resource_group_name="dns", tags=own)
    azure.add_tags(stack, {"own-0": "lost", "first": "1", "second": "2"})
    assert resources(render(stack), "azurerm_dns_zone")[0]["tags"] == own | {"first": "1"}


def test_a_tagging_aspect_reaches_our_own_bindings() -> None:
    @jsii.implements(IAspect)
    class AddTags:
        def visit(self, node: Any) -> None:
            if hasattr(node, "freeform_tags_input"):
                node.freeform_tags = {"team": "shop", **(node.freeform_tags_input or {})}

    stack = new_stack("oracle")
    oracle.ExistingNetwork(stack, "network", vcn_id="ocid1.vcn.oc1..a", subnet_ids={})
    oracle.add_tags(stack.add_parts("registry")["registry"], {"stage": "test"})
    Aspects.of(stack).add(AddTags())
    [repository] = resources(render(stack), "oci_artifacts_container_repository")
    assert repository["freeform_tags"] == {"team": "shop", "stage": "test"}


@pytest.mark.further
def test_a_team_can_enable_a_google_api_under_our_id() -> None:
    stack = new_stack("gcp")
    ProjectService(stack, "compute-api", service="compute.googleapis.com")
    stack.add_parts("network")
    gcp.enable_apis(stack)
    assert {"compute-api", "aether-compute-api"} <= render(stack)["resource"]["google_project_service"].keys()


@pytest.mark.further
def test_oke_takes_text_as_text_and_a_reference_for_its_secrets() -> None:
    stack = new_stack("oracle", "OkeCluster")
    secret_ids = stack.add_variable("secrets", "list(string)").list_value
    key = "ssh-ed25519 AAAA ${user}%{host}"
    stack.add_cluster("orders", ssh_public_key=key, readable_secret_ids=secret_ids, **stack.add_parts())
    document = render(stack)
    assert_references_resolved(document)
    assert "var.secrets" in str(resources(document, "oci_identity_policy"))
    keys = {each["ssh_public_key"] for each in resources(document, "oci_containerengine_node_pool")}
    assert keys == {"ssh-ed25519 AAAA $${user}%%{host}"}


def test_oracle_s_subnets_need_known_roles() -> None:
    stack = new_stack("oracle")
    subnets = Token.as_string_map(stack.add_variable("subnets", "map(string)").value)
    with pytest.raises(ValueError, match="the keys of subnet_ids must be known"):
        oracle.ExistingNetwork(stack, "network", vcn_id="ocid1.vcn.oc1..a", subnet_ids=subnets)
    roles = {"nodes": Fn.lookup(subnets, "nodes")}
    oracle.ExistingNetwork(stack, "network", vcn_id="ocid1.vcn.oc1..a", subnet_ids=roles)
    assert_references_resolved(render(stack))


@pytest.mark.further
@pytest.mark.parametrize(
    ("cloud", "class_name", "arguments", "message"),
    [
        (
            "gcp",
            "GkeCluster",
            {"authorized_cidrs": list_ranges(101)},
            "authorized_cidrs must have at most 100",
        ),
        pytest.param(
            "gcp",
            "VmCluster",
            {"allowed_cidrs": list_ranges(5001)},
            "allows 5000",
            marks=pytest.mark.emulated,
        ),
        pytest.param(
            "azure",
            "VmCluster",
            {"allowed_cidrs": list_ranges(6001)},
            "allows 6000",
            marks=pytest.mark.emulated,
        ),
        (
            "digitalocean",
            "VmCluster",
            {"management_cidrs": list_ranges(1001), "ssh_key_ids": ["1"]},
            "allows 1000",
        ),
        ("oracle", "OkeCluster", {"readable_secret_ids": list_secrets(501)}, "allows 500"),
    ],
)
def test_a_hard_limit_is_an_error(cloud: str, class_name: str, arguments: Any, message: str) -> None:
    stack = new_stack(cloud, class_name)
    with pytest.raises(ValueError, match=message):
        stack.add_cluster("orders", **arguments, **stack.add_parts())


def test_a_digitalocean_firewall_holds_50_rules() -> None:
    stack = new_stack("digitalocean")
    rules = [FirewallInboundRule(protocol="tcp", port_range=str(port)) for port in range(1, 49)]
    with pytest.raises(ValueError, match="at most 47 items; got 48"):
        digitalocean.Firewall(stack, "first", name="first", tag="shop", rules=rules)
    digitalocean.Firewall(stack, "first", name="first", tag="shop", rules=rules[:47])
    digitalocean.Firewall(stack, "second", name="second", tag="shop", rules=rules[47:])
    firewalls = resources(render(stack), "digitalocean_firewall")
    assert [len(each["inbound_rule"] + each["outbound_rule"]) for each in firewalls] == [50, 4]


def test_an_oracle_resource_holds_ten_tags() -> None:
    registry = new_stack("oracle").add_parts("registry")["registry"]
    oracle.add_tags(registry, dict.fromkeys("abcdefghij", "1"))
    with pytest.raises(ValueError, match="would have 11 free-form tags"):
        oracle.add_tags(registry, {"k": "1"})


@pytest.mark.further
def test_oracle_s_adjustable_limits_are_warnings() -> None:
    stack = new_stack("oracle")
    secrets = {f"SECRET_{index}": id_ for index, id_ in enumerate(list_secrets(50))}
    stack.add_cluster("orders", secrets=secrets, allowed_cidrs=list_ranges(120), **stack.add_parts())
    warnings = read_warnings(stack)
    assert "the default limit is 50" in warnings
    assert "the default limit of 120" in warnings


@pytest.mark.further
@pytest.mark.parametrize("certificate_name", [None, "bought"])
def test_a_domain_in_another_digitalocean_account_needs_a_certificate(certificate_name: str | None) -> None:
    stack = new_stack("digitalocean")
    stack.aliased.token = stack.add_variable("token").string_value
    domain = digitalocean.Domain(stack, "domain", name="shop.example.com", provider=stack.aliased)
    stack.add_cluster("orders", host_name=domain, certificate_name=certificate_name)
    [record] = resources(render(stack), "digitalocean_record")
    assert record["provider"] == "digitalocean.other"
    assert ("must be in the same account" in read_warnings(stack)) is not bool(certificate_name)
