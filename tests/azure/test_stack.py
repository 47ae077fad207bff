"""The Azure stacks: the infrastructure, and the AKS-specific parts of the workload."""

import json
import re
from collections.abc import Callable
from datetime import date
from pathlib import Path
from typing import Any

import pytest
from stack_json import name_of, resources
from stack_order import find_dependencies

from aether_infra.clouds import load_config_text
from aether_infra.errors import ConfigError
from aether_infra.manager.cloud_interface import read_settings
from aether_infra.review.changes import review_change
from configs import ROOT, with_workers

type Synthesize = Callable[[str | Path], dict[str, Any]]
SUBSCRIPTION = 'subscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"'
IMAGE = 'cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"'
AKS = f"{IMAGE}\n[cloud.azure]\n{SUBSCRIPTION}\n"
NETWORK = (
    f"/subscriptions/{SUBSCRIPTION[-37:-1]}/resourceGroups/g/providers/Microsoft.Network/virtualNetworks/v"
)
SUBNET = f"{NETWORK}/subnets/s"
SECRET = "https://first.vault.azure.net/secrets/a"  # noqa: S105 - a reference
MANAGER = '[cloud.manager]\nenabled = true\nimage = "ghcr.io/a/manager:1"\n'
MANAGED_AKS = f'{AKS}{MANAGER}api_keys = "{SECRET}"'
VM = f'{AKS}compute = "vm"\nmanagement_cidrs = ["10.50.0.0/16"]\n'


def sources(stack: dict[str, Any]) -> dict[str, tuple[Any, str]]:
    """Map each allow rule to its source and destination port."""
    found = {}
    for rule in resources(stack, "network_security_rule"):
        who = (
            rule.get("source_address_prefix")
            or rule.get("source_address_prefixes")
            or rule["source_application_security_group_ids"]
        )
        if rule["access"] == "Allow":
            found[rule["name"]] = (who, rule["destination_port_range"])
        else:
            assert (who, rule["priority"]) == ("*", 4096)
    return found


@pytest.mark.further
def test_the_security_group_allows_only_nodes_and_the_listed_ranges(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["azure"]
    (group,) = stack["resource"]["azurerm_application_security_group"]
    assert sources(stack) == {
        "from-nodes": ([f"${{azurerm_application_security_group.{group}.id}}"], "*"),
        "from-health-checks": ("AzureLoadBalancer", "*"),
        "from-callers": (["192.0.2.0/32"], "8070"),  # nobody
        "from-operators": (["10.50.0.0/16"], "8080"),
        "from-bastion": (["10.0.255.192/26"], "8080"),  # reserved for Azure Bastion
        "from-bastion-applications": (["10.0.255.192/26"], "8070"),
        "from-scrapers": (["10.0.0.0/16"], "8071"),
    }
    for interface in resources(stack, "network_interface"):
        assert "public_ip_address_id" not in interface["ip_configuration"][0]
    guarded = {
        name_of(each["network_interface_id"])
        for each in resources(stack, "network_interface_security_group_association")
    }
    assert guarded == stack["resource"]["azurerm_network_interface"].keys()


@pytest.mark.parametrize(
    ("keys", "named", "remedy"),
    [
        ('allowed_cidrs = ["0.0.0.0/0"]', "Application Gateway", 'allowed_cidrs = ["10.30.0.0/24"]'),
        ('plain_http = true\nmanagement_cidrs = ["8.8.8.0/24"]', "Azure Bastion", "plain_http = true"),
    ],
)
def test_a_domain_allows_no_public_range(keys: str, named: str, remedy: str) -> None:
    config = f'cloud.domain = "a.example.com"\n{AKS}compute = "vm"\n'
    assert load_config_text(config).section("azure").is_closed_by_default
    with pytest.raises(ConfigError, match=named):
        load_config_text(config + keys)
    assert not load_config_text(config + remedy).section("azure").is_closed_by_default


@pytest.mark.further
def test_aks_nodes_allow_only_each_other_and_clients(synthesize: Synthesize) -> None:
    stack = synthesize(f'{AKS}plain_http = true\nallowed_cidrs = ["198.51.100.0/24", "198.51.100.0/25"]')[
        "azure"
    ]
    assert sources(stack) == {
        "from-nodes": (["10.0.0.0/18", "10.244.0.0/16"], "*"),
        "from-health-checks": ("AzureLoadBalancer", "*"),
        "from-callers": (["198.51.100.0/24"], "80"),  # Azure rejects overlapping ranges
    }


@pytest.mark.further
@pytest.mark.parametrize("config", [AKS, VM], ids=["aks", "vm"])
def test_private_ranges_get_an_internal_load_balancer(synthesize: Synthesize, config: str) -> None:
    stacks = synthesize(f'{config}allowed_cidrs = ["10.0.0.0/8"]\nload_balancer_ip = "10.0.60.1"')
    assert len(resources(stacks["azure"], "public_ip")) == 1  # of the NAT gateway
    assert stacks["azure"]["output"]["application_url"]["value"] == "http://10.0.60.1"
    if config == VM:
        (load_balancer,) = resources(stacks["azure"], "lb")
        assert load_balancer["frontend_ip_configuration"][0]["private_ip_address"] == "10.0.60.1"
    else:
        services = stacks["azure-workload"]["resource"]["kubernetes_service_v1"].values()
        (annotations,) = [each["metadata"]["annotations"] for each in services if each["spec"].get("type")]
        prefix = "service.beta.kubernetes.io/azure-load-balancer"
        assert annotations == {
            f"{prefix}-internal": "true",
            f"{prefix}-ipv4": "10.0.60.1",
            f"{prefix}-tcp-idle-timeout": "4",
        }


@pytest.mark.emulated
@pytest.mark.parametrize("config", [AKS, VM], ids=["aks", "vm"])
def test_an_internal_load_balancer_gets_an_address_of_an_existing_subnet(
    synthesize: Synthesize, config: str
) -> None:
    stacks = synthesize(f'{config}subnet_id = "{SUBNET}"\nallowed_cidrs = ["10.0.0.0/8"]')
    (subnet,) = (each for each in stacks["azure"]["data"]["azurerm_subnet"] if "bastion" not in each)
    address = f"${{cidrhost(element(data.azurerm_subnet.{subnet}.address_prefixes, 0), -2)}}"
    assert stacks["azure"]["output"]["application_url"]["value"] == f"http://{address}"
    for stack in stacks.values():
        # Terraform cannot parse an escaped expression that is nested in another.
        assert not re.search(r"\$\$\{\$|undefined", json.dumps(stack))


@pytest.mark.emulated
@pytest.mark.parametrize("config", [AKS, VM], ids=["aks", "vm"])
@pytest.mark.parametrize("internal", ["application", "management"])
def test_a_private_port_gets_an_internal_address_when_the_other_is_public(
    synthesize: Synthesize, config: str, internal: str
) -> None:
    networks = {
        "application": '["198.51.100.0/24"]',
        "management": '["192.0.2.0/32"]',  # the only public range that this port accepts
        internal: '["10.0.0.0/8"]',
    }
    config = config.replace('management_cidrs = ["10.50.0.0/16"]\n', "")
    keys = f"allowed_cidrs = {networks['application']}\nmanagement_cidrs = {networks['management']}\n"
    stacks = synthesize(f'{config}{keys}plain_http = true\nload_balancer_ip = "10.0.9.9"')
    stack = stacks["azure"]
    urls = {
        "application": stack["output"]["application_url"]["value"],
        "management": stack["output"]["runtime"]["value"]["management_url"].removesuffix(":8080"),
    }
    assert urls.pop(internal) == "http://10.0.9.9"
    (public,) = urls.values()
    assert "azurerm_public_ip.address_" in public
    if config.endswith('compute = "vm"\n'):
        balancers = {each["name"]: each["frontend_ip_configuration"][0] for each in resources(stack, "lb")}
        assert balancers["internal-aether"]["private_ip_address"] == "10.0.9.9"
        assert "public_ip_address_id" in balancers["aether"]
        rules = {rule["name"]: name_of(rule["loadbalancer_id"]) for rule in resources(stack, "lb_rule")}
        assert {port for port, name in rules.items() if "internal" in name} == {internal}
    else:
        services = stacks["azure-workload"]["resource"]["kubernetes_service_v1"]
        (service,) = (name for name, each in services.items() if "10.0.9.9" in str(each["metadata"]))
        assert internal in service


def test_core_nodes_are_updated_one_at_a_time(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["azure"]
    machines = stack["resource"]["azurerm_linux_virtual_machine"]
    commands = stack["resource"]["azurerm_virtual_machine_run_command"]
    checks = {name: each for name, each in commands.items() if "second-round" not in name}
    assert [machine["zone"] for machine in machines.values()] == ["1", "2", "3"]
    previous: set[str] = set()
    for (name, machine), (check, command) in zip(machines.items(), checks.items(), strict=True):
        assert {name_of(each) for each in machine["depends_on"]} & checks.keys() == previous
        assert {name_of(each) for each in command["depends_on"]} & checks.keys() == previous
        assert "custom_data" in machine["lifecycle"]["ignore_changes"]  # it forces replacement
        # After a failure, Terraform reruns the command only if it is a new resource.
        settings = stack["resource"]["terraform_data"][command["virtual_machine_id"].split(".")[1]]
        assert name_of(settings["input"]["machine"]) == name
        assert "'command'" in command["source"]["script"]
        assert "'error':" not in command["source"]["script"], "the first round skips a node"
        previous = {check}
    assert len(commands) == 2 * len(checks)
    for name in sorted(commands.keys() - checks.keys()):
        assert {name_of(each) for each in commands[name]["depends_on"]} == previous
        assert "'error':" in commands[name]["source"]["script"]
        previous = {name}


@pytest.mark.emulated
@pytest.mark.parametrize(
    "change",
    [
        "host_encryption = true",
        "data_volume_gib = 100",
        f'disk_encryption_set_id = "{NETWORK.partition("Microsoft.N")[0]}Microsoft.Compute/diskEncryptionSets/d"',
    ],
)
def test_azure_stops_one_core_node_at_a_time_to_change_its_disks(synthesize: Synthesize, change: str) -> None:
    commands = []
    for config in (VM, f"{VM}{change}\n"):
        document = synthesize(config)["azure"]
        stack = document["resource"]
        commands.append(
            {
                str(
                    [
                        document["locals"][local]
                        for local in re.findall(r"local\.([\w-]+)", each["input"]["revision"])
                    ]
                )
                for name, each in stack["terraform_data"].items()
                if "_settings_" in name and "second-round" not in name
            }
        )
        checks = [
            f"azurerm_virtual_machine_run_command.{name}"
            for name in stack["azurerm_virtual_machine_run_command"]
            if "second-round" not in name
        ]
        for previous, disk in enumerate([*stack["azurerm_managed_disk"].values()][1:]):
            assert checks[previous] in disk["depends_on"]
    # A new revision replaces the command, so Terraform waits for the node to rejoin.
    assert commands[0].isdisjoint(commands[1])


def test_the_health_probe_changes_only_after_all_nodes_are_updated(
    synthesize: Synthesize,
) -> None:
    """Azure serves no traffic if all VMs fail the probe."""
    stack = synthesize(with_workers(VM))["azure"]
    joined = {
        f"azurerm_virtual_machine_run_command.{name}"
        for name in stack["resource"]["azurerm_virtual_machine_run_command"]
    }
    checks = {}
    for name, probe in stack["resource"]["azurerm_lb_probe"].items():
        before = find_dependencies(stack)[f"azurerm_lb_probe.{name}"] & joined
        checks[probe["name"]] = (probe["protocol"], probe["port"], probe["request_path"], before)
    assert checks == {
        "application": ("Http", 8071, "/serving", joined),
        "management": ("Http", 8080, "/health/ready", set()),  # for debugging nodes that fail to join
    }
    for worker in stack["resource"]["azurerm_linux_virtual_machine_scale_set"]:
        assert joined <= find_dependencies(stack)[f"azurerm_linux_virtual_machine_scale_set.{worker}"]


@pytest.mark.further
@pytest.mark.parametrize("config", [AKS, VM], ids=["aks", "vm"])
def test_management_locks_protect_data_disks_and_the_registry(synthesize: Synthesize, config: str) -> None:
    stack = synthesize(config)["azure"]
    data = [
        *stack["resource"].get("azurerm_managed_disk", ()),
        *stack["resource"]["azurerm_container_registry"],
    ]
    assert sorted(name_of(lock["scope"]) for lock in resources(stack, "management_lock")) == sorted(data)


@pytest.mark.parametrize("name", ["azure-unpublished", "azure-vm-manager"])
def test_an_unprotected_cluster_has_no_management_locks(synthesize: Synthesize, name: str) -> None:
    assert not resources(synthesize(ROOT / f"tests/configs/{name}.toml")["azure"], "management_lock")


def test_api_keys_are_not_in_the_state_or_in_custom_data(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["azure"]
    secrets = resources(stack, "key_vault_secret")
    write_only = [secret for secret in secrets if "value" not in secret]
    assert sum("AETHER_API_KEYS=" in secret["value_wo"] for secret in write_only) == 1
    # Only the bundle is in the state.
    assert all(re.fullmatch(r"bundle-\d+", secret["name"]) for secret in secrets if "value" in secret)
    assert all("bundle.tar.bz2" in secret["value"] for secret in secrets if "value" in secret)
    # A comparison with `uuid()` only defers a value to the apply.
    text = json.dumps(stack).replace("joined-${uuid()}", "").replace("uuid() ==", "")
    assert text.count("uuid()") == json.dumps([write_only, stack["locals"]]).count("uuid()")


@pytest.mark.further
def test_the_registry_keeps_untagged_images(stacks: dict[str, Any]) -> None:
    for registry in resources(stacks["azure"], "container_registry"):
        assert registry.get("retention_policy_in_days", 0) == 0


@pytest.mark.further
@pytest.mark.parametrize(("seconds", "minutes"), [("", 4), ("idle_timeout_seconds = 3599", 60)])
def test_the_idle_timeout_is_configurable(synthesize: Synthesize, seconds: str, minutes: int) -> None:
    rules = resources(synthesize(f"{VM}{seconds}")["azure"], "lb_rule")
    assert {rule["idle_timeout_in_minutes"] for rule in rules} == {minutes}


SERVICES = {
    "container_registry": "Microsoft.ContainerRegistry",
    "key_vault": "Microsoft.KeyVault",
    "kubernetes": "Microsoft.ContainerService",
    "log_analytics": "Microsoft.OperationalInsights",
    "monitor": "microsoft.insights",
}
"""Maps a resource type prefix to its resource provider. The provider's `core` set covers all other types. Source:
https://registry.terraform.io/providers/hashicorp/azurerm/4.55.0/docs#resource-provider-registrations"""


def test_all_required_resource_providers_are_registered(stacks: dict[str, Any]) -> None:
    (provider, *_) = stacks["azure"]["provider"]["azurerm"]
    assert provider["resource_provider_registrations"] == "core"
    for start, service in SERVICES.items():
        if any(type_.startswith(f"azurerm_{start}") for type_ in stacks["azure"]["resource"]):
            assert service in provider["resource_providers_to_register"]


def test_every_resource_has_the_tags(stacks: dict[str, Any]) -> None:
    for type_ in ("container_registry", "kubernetes_cluster", "linux_virtual_machine", "public_ip"):
        for resource in resources(stacks["azure"], type_):
            assert resource["tags"]["managed-by"] == "aether-infra"
    for record in resources(stacks["azure"], "dns_a_record"):
        assert all(re.fullmatch(r"[A-Za-z][\w.-]*", name) for name in record["tags"])


@pytest.mark.further
def test_the_kubernetes_api_is_private_unless_networks_are_authorized(synthesize: Synthesize) -> None:
    (private,) = resources(synthesize(AKS)["azure"], "kubernetes_cluster")
    assert private["private_cluster_enabled"] is True
    networks = 'endpoint_public = true\nauthorized_cidrs = ["198.51.100.0/24"]'
    (public,) = resources(synthesize(AKS + networks)["azure"], "kubernetes_cluster")
    assert "private_cluster_enabled" not in public
    authorized, machines = public["api_server_access_profile"]["authorized_ip_ranges"]
    assert authorized == "198.51.100.0/24"
    assert "azurerm_public_ip" in machines


@pytest.mark.further
def test_a_private_cluster_may_link_its_dns_zone_to_an_existing_network(synthesize: Synthesize) -> None:
    scopes = [
        each["scope"]
        for each in resources(synthesize(f'{AKS}subnet_id = "{SUBNET}"')["azure"], "role_assignment")
    ]
    assert {SUBNET, NETWORK} <= set(scopes)


def test_unsupported_sizes_and_images_are_reported_before_deployment() -> None:
    small, large = (load_config_text(f'{AKS}system_vm_size = "Standard_D{n}s_v5"') for n in (2, 4))
    assert "system_vm_size" in str(small.warnings)
    assert "system_vm_size" not in str(large.warnings)
    with pytest.raises(ConfigError, match="does not provide the docker"):
        load_config_text(f'{VM}vm_image = "RedHat:RHEL:9-lvm-gen2:latest"')


def test_aks_reserves_one_of_its_200_authorized_ranges_for_the_nodes() -> None:
    networks = [f"198.51.{number}.0/24" for number in range(200)]
    config = f"{AKS}endpoint_public = true\nauthorized_cidrs = "
    assert load_config_text(config + json.dumps(networks[:199]))
    with pytest.raises(ConfigError, match="199"):
        load_config_text(config + json.dumps(networks))


@pytest.mark.further
def test_the_manager_creates_workers_like_the_scale_set(synthesize: Synthesize) -> None:
    from aether_infra.azure.nodes import AzureSettings  # Azure's SDK is slow to import.

    managed = VM.replace("[cloud.azure]", 'cloud.manager = { enabled = true, image = "m:1" }\n[cloud.azure]')
    stack = synthesize(managed)["azure"]
    assert [each["instances"] for each in resources(stack, "linux_virtual_machine_scale_set")] == [0]
    assert not resources(stack, "monitor_autoscale_setting")
    (scale_set,) = resources(synthesize(with_workers(VM))["azure"], "linux_virtual_machine_scale_set")
    runtime = stack["output"]["runtime"]["value"]
    settings = read_settings(AzureSettings, runtime)
    properties = settings.machine_template["properties"]
    assert properties["osProfile"]["customData"] == scale_set["custom_data"]
    assert properties["storageProfile"]["imageReference"] == scale_set["source_image_reference"]
    (interface,) = properties["networkProfile"]["networkInterfaceConfigurations"]
    (expected,) = scale_set["network_interface"]
    assert interface["properties"]["networkSecurityGroup"]["id"] == expected["network_security_group_id"]
    assert {**settings.tags, **settings.machine_template["tags"]} == scale_set["tags"]


PROVIDERS = NETWORK.partition("/Microsoft.Network")[0]
ENCRYPTION = f'disk_encryption_set_id = "{PROVIDERS}/Microsoft.Compute/diskEncryptionSets/d"'
ZONE = f'dns_zone_id = "{PROVIDERS}/Microsoft.Network/dnsZones/example.com"'
CHANGES = {
    "remove the encryption set": (VM, ENCRYPTION, "", "Disks cannot return"),
    "add an encryption set": (VM, "", ENCRYPTION, ""),
    "size without premium disks": (
        VM,
        'vm_size = "Standard_D4s_v5"',
        'vm_size = "Standard_D4_v5"',
        "premium disks",
    ),
    "size with premium disks": (VM, 'vm_size = "Standard_D4_v5"', 'vm_size = "Standard_D4s_v5"', ""),
    "Arm size removed": (VM, 'vm_size = "Standard_D4ps_v6"', "", "Set vm_size"),
    "AKS without premium disks": (AKS, "", 'vm_size = "Standard_D4_v5"', "premium disks"),
    "AKS with a custom storage class": (
        f'kubernetes.storage_class = "a"\n{AKS}',
        "",
        'vm_size = "Standard_D4_v5"',
        "",
    ),
    "new zone": (f'cloud.domain = "a.example.com"\n{AKS}', ZONE, "", "not delegated"),
    "public": (AKS, 'allowed_cidrs = ["10.0.0.0/8"]', "", "has a private address"),
    "another subnet": (AKS, f'subnet_id = "{SUBNET}"', "", "cannot move"),
    "no clients": (AKS, 'allowed_cidrs = ["10.0.0.0/8"]', "allowed_cidrs = []", "address-kind"),
    "no spot": (AKS, "spot = true", "", "workload stack first"),
    "plain HTTP": (VM, "", "plain_http = true", ""),
    "tier": (AKS, "", 'acr_sku = "Basic"', ""),
    "no management": (f'{AKS}compute = "vm"\n', 'management_cidrs = ["10.50.0.0/16"]', "", ""),
}


@pytest.mark.parametrize(("config", "old", "new", "reason"), CHANGES.values(), ids=CHANGES)
@pytest.mark.emulated
def test_destructive_changes_are_blocked(
    synthesize: Synthesize, config: str, old: str, new: str, reason: str
) -> None:
    review = review_change(synthesize(f"{config}{old}"), synthesize(f"{config}{new}"))["azure"]
    rejections = [each.message for each in review.findings if each.kind == "refused"]
    assert any(reason in each for each in rejections) if reason else not rejections, rejections


@pytest.mark.emulated
def test_new_workers_serve_before_the_old_ones_are_deleted(synthesize: Synthesize) -> None:
    stacks = synthesize(with_workers(f"{VM}spot = true"))
    changes = review_change(synthesize(with_workers(VM)), stacks)["azure"].plan.resource_changes
    machines = [
        each.change.actions for each in changes if "linux_virtual_machine" in each.type and each.deletes
    ]
    assert machines == [("create", "delete")]
    (workers,) = resources(stacks["azure"], "linux_virtual_machine_scale_set")
    (serving,) = (each for each in workers["extension"] if each["type"] == "CustomScript")
    (script,) = re.findall(r"local\.([\w-]+)", serving["protected_settings"])
    assert re.search("until curl .*:8071/serving", stacks["azure"]["locals"][script])


@pytest.mark.emulated
def test_running_workers_get_new_settings_through_an_extension(synthesize: Synthesize) -> None:
    """Azure rolls out a changed extension, but not changed custom data."""
    config = with_workers(VM)
    review = review_change(synthesize(config), synthesize(f'node.heap = "3g"\n{config}'))["azure"]
    (change,) = (each for each in review.plan.resource_changes if each.type.endswith("_scale_set"))
    assert change.change.actions == ("update",)
    assert "extension" in change.differences


@pytest.mark.emulated
@pytest.mark.parametrize("config", [AKS, VM], ids=["aks", "vm"])
def test_a_cluster_with_the_former_default_sizes_keeps_them(synthesize: Synthesize, config: str) -> None:
    former = 'vm_size = "Standard_D4s_v3"\n' + 'system_vm_size = "Standard_D2s_v3"' * (config == AKS)

    def sizes(old: str, new: str) -> set[str]:
        review = review_change(synthesize(old), synthesize(new))["azure"]
        assert not [each for each in review.findings if each.kind == "refused"]
        compute = [each for each in review.plan.resource_changes if re.search("linux|kubernetes", each.type)]
        assert not any(each.deletes for each in compute)
        return set(re.findall(r"Standard_D\w+", str([each.change.after for each in compute])))

    assert sizes(config, config) == {"Standard_D4s_v5"}
    assert sizes(config + former, config) == set(re.findall(r"Standard_\w+", former))
    assert "Standard_D8s_v5" in sizes(config, f'{config}vm_size = "Standard_D8s_v5"')


@pytest.mark.parametrize(
    ("setting", "expired"),
    [
        ("", False),
        ('kubernetes_version = "1.33"', True),
        ('kubernetes_version = "1.36"', False),
        *(
            (f'vm_size = "Standard_{size}"', True)
            for size in ("D4s_v3", "DS3_v2", "E8-4s_v3", "F8s_v2", "B4ms")
        ),
        *((f'vm_size = "Standard_{size}"', False) for size in ("D4s_v4", "B4s_v2", "L8s_v3", "F8as_v6")),
    ],
)
def test_expired_sizes_and_versions_get_a_warning(setting: str, *, expired: bool) -> None:
    assert bool(list(load_config_text(AKS + setting).expiry_warnings(date(2026, 12, 25)))) is expired


def test_the_provider_uses_a_key_vault_api_that_is_not_retiring(stacks: dict[str, Any]) -> None:
    version = stacks["azure"]["terraform"]["required_providers"]["azurerm"]["version"]
    assert tuple(map(int, version.split("."))) >= (4, 81)


@pytest.mark.emulated
def test_pools_stay_in_the_zones_of_their_volumes(synthesize: Synthesize) -> None:
    review = review_change(synthesize(AKS), synthesize(f"{AKS}availability_zones = 2"))["azure"]
    assert {each.change.actions for each in review.plan.resource_changes} == {("no-op",)}


@pytest.mark.emulated
def test_aks_keeps_the_add_on_that_the_workload_still_uses(synthesize: Synthesize) -> None:
    with_secret = synthesize(f'cloud.secrets.A = "{SECRET}"\n{AKS}')
    for old, new, actions in (
        (synthesize(AKS), with_secret, "update"),
        (with_secret, synthesize(AKS), "no-op"),
    ):
        changes = review_change(old, new)["azure"].plan.resource_changes
        assert [each.change.actions for each in changes if each.type == "azurerm_kubernetes_cluster"] == [
            (actions,)
        ]


@pytest.mark.further
def test_aks_can_read_the_keys_of_the_manager(synthesize: Synthesize) -> None:
    stack = synthesize(MANAGED_AKS)["azure"]
    assert "key_vault_secrets_provider" in resources(stack, "kubernetes_cluster")[0]
    roles = {each["scope"]: each["role_definition_name"] for each in resources(stack, "role_assignment")}
    assert roles["${each.key}/secrets/a"] == "Key Vault Secrets User"


def test_aks_reads_the_keys_of_the_manager_from_the_same_vault_as_other_secrets() -> None:
    config = f'cloud.secrets.A = "{SECRET}"\n{AKS}{MANAGER}api_keys = '
    load_config_text(f'{config}"{SECRET.replace("first", "FIRST")}"')
    with pytest.raises(ConfigError, match="in the same key vault"):
        load_config_text(f'{config}"{SECRET.replace("first", "second")}"')


@pytest.mark.emulated
@pytest.mark.parametrize(("name", "roles"), [("a", 2), ("b", 3)])
def test_the_manager_keys_can_share_a_vault_with_other_secrets(
    synthesize: Synthesize, name: str, roles: int
) -> None:
    stack = synthesize(f'cloud.secrets.A = "{SECRET}"\n{VM}{MANAGER}api_keys = "{SECRET[:-1]}{name}"')[
        "azure"
    ]
    assert sum("/secrets/" in each["scope"] for each in resources(stack, "role_assignment")) == roles


@pytest.mark.further
def test_the_manager_can_run_on_the_system_pool(synthesize: Synthesize) -> None:
    deployments = synthesize(MANAGED_AKS)["azure-workload"]["resource"]["kubernetes_deployment_v1"]
    (manager,) = (each for name, each in deployments.items() if name.startswith("manager"))
    assert [each["key"] for each in manager["spec"]["template"]["spec"]["toleration"]] == [
        "CriticalAddonsOnly"
    ]


@pytest.mark.further
@pytest.mark.parametrize("value", ["web", "a,b", "a|,b|"])
def test_aks_data_disks_get_the_tags(synthesize: Synthesize, value: str) -> None:
    workload = synthesize(f'cloud.tags.team = "{value}"\n{AKS}')["azure-workload"]
    (storage_class,) = resources(workload, "storage_class_v1")
    parameters = storage_class["parameters"]
    pairs = parameters["tags"].split(parameters.get("tagValueDelimiter", ","))
    assert pairs == ["aether-cluster=aether", "managed-by=aether-infra", f"team={value}"]


@pytest.mark.parametrize(
    ("config", "type_", "argument"),
    [
        (AKS, "kubernetes_cluster", "default_node_pool[0].vm_size"),
        (AKS, "kubernetes_cluster_node_pool", "vm_size"),
        (VM, "linux_virtual_machine", "size"),
    ],
    ids=["system pool", "user pool", "core nodes"],
)
def test_a_new_default_size_does_not_resize_running_vms(
    synthesize: Synthesize, config: str, type_: str, argument: str
) -> None:
    first, *_ = resources(synthesize(config)["azure"], type_)
    assert argument in first["lifecycle"]["ignore_changes"]


def test_workers_follow_the_size_of_the_running_core_nodes(synthesize: Synthesize) -> None:
    (scale_set,) = resources(synthesize(with_workers(VM))["azure"], "linux_virtual_machine_scale_set")
    assert re.fullmatch(r"\$\{azurerm_linux_virtual_machine\.[\w-]+\.size\}", scale_set["sku"])


def test_the_extension_of_the_workers_contains_their_custom_data(synthesize: Synthesize) -> None:
    stack = synthesize(with_workers(VM))["azure"]
    (scale_set,) = resources(stack, "linux_virtual_machine_scale_set")
    (extension,) = (each for each in scale_set["extension"] if each["type"] == "CustomScript")
    (script,) = re.findall(r"local\.([\w-]+)", extension["protected_settings"])
    (custom_data,) = re.findall(r"local\.[\w-]+", scale_set["custom_data"])
    assert custom_data in stack["locals"][script]
    assert script in extension["force_update_tag"]


@pytest.mark.further
@pytest.mark.parametrize("enabled", [False, True])
def test_the_managers_workers_name_host_encryption_only_if_they_use_it(
    synthesize: Synthesize, *, enabled: bool
) -> None:
    stack = synthesize(f"{VM}{'host_encryption = true' * enabled}\n{MANAGER}")["azure"]
    runtime = stack["output"]["runtime"]["value"]
    assert ("encryptionAtHost" in json.dumps(runtime["machine_template"])) == enabled
    assert "data_collection_rule" in runtime["log_rule_id"]


def test_a_node_records_the_hardware_of_the_node_whose_size_it_gets(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["azure"]
    pins = {
        name: each
        for name, each in stack["resource"]["terraform_data"].items()
        if re.search(r"node-\d_kind", name)
    }
    first, *others = pins
    assert [pins[name]["input"]["value"] for name in others] == [
        f"${{terraform_data.{first}.output.value}}"
    ] * 2


def test_a_resource_whose_creation_fails_stays_in_the_state(synthesize: Synthesize) -> None:
    (provider,) = synthesize(VM)["azure"]["provider"]["azurerm"]
    (features,) = provider["features"]
    assert features.keys() == {"persist_id_on_create_before_polling_for_completion", "resource_group"}
    assert features["persist_id_on_create_before_polling_for_completion"] is True


@pytest.mark.further
def test_a_bastion_in_an_existing_network_reaches_the_nodes(synthesize: Synthesize) -> None:
    stack = synthesize(ROOT / "tests/configs/azure-vm-existing.toml")["azure"]
    ((prefix,), port) = sources(stack)["from-bastion"]
    assert (stack["data"]["azurerm_subnet"][name_of(prefix)]["name"], port) == ("AzureBastionSubnet", "9080")


def test_other_hardware_replaces_the_scale_set(synthesize: Synthesize) -> None:
    stack = synthesize(with_workers(VM))["azure"]
    (workers,) = resources(stack, "linux_virtual_machine_scale_set")
    (trigger,) = workers["lifecycle"]["replace_triggered_by"]
    followed = stack["resource"]["terraform_data"][trigger.partition(".")[2]]["triggers_replace"]["kind"]
    assert re.search(r"node-1_kind\w*\.output\.value", followed)
