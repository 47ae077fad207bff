"""The Google Cloud stacks: the infrastructure, and the GKE-specific parts of the workload."""

import json
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import role_permissions
from stack_json import name_of, resources
from stack_order import find_dependencies

from aether_infra.clouds import load_config_text
from aether_infra.errors import ConfigError
from aether_infra.gcp.config import GcpConfig
from aether_infra.gcp.constructs.encryption import AGENTS
from aether_infra.gcp.constructs.load_balancer import PROXY_CIDRS
from aether_infra.gcp.machine_types import disk_type
from aether_infra.review.predict import predict_plans
from aether_infra.synth import render_stacks
from aether_infra.terraform.replacement import UNIQUE_SUFFIX
from configs import CONFIGS, with_workers

ROOT = Path(__file__).parents[2]
type Synthesize = Callable[[str | Path], dict[str, Any]]
GKE = 'cloud.gcp = { project = "my-project" }'
VM = """
[cloud]
image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
[cloud.gcp]
compute = "vm"
project = "my-project"
management_cidrs = ["10.50.0.0/16"]
"""


@pytest.mark.further
def test_the_firewall_allows_only_nodes_and_the_listed_ranges(synthesize: Synthesize) -> None:
    stack = synthesize(with_workers(VM))["gcp"]
    rules = {
        rule["name"].removeprefix("aether-from-"): rule
        for rule in resources(stack, "google_compute_firewall")
    }
    ports = {
        name: {each["protocol"]: each["ports"] for each in rule["allow"]} for name, rule in rules.items()
    }
    assert ports == {
        "health-checks": {"tcp": ["1000", "8071"]},
        "load-balancer": {"tcp": ["8070"]},
        "nodes": {"tcp": ["8080", "8090"], "udp": ["8090", "8190"]},
        "operators": {"tcp": ["8080"]},
        "scrapers": {"tcp": ["8071"]},
        "tunnels": {"tcp": ["22", "8080", "8070"]},
    }
    assert rules["scrapers"]["source_ranges"] == ["10.0.0.0/20"]
    assert rules["tunnels"]["source_ranges"] == ["35.235.240.0/20"]  # gcloud compute ssh --tunnel-through-iap
    assert rules["operators"]["source_ranges"] == ["10.50.0.0/16"]
    assert rules["nodes"]["source_service_accounts"] == rules["nodes"]["target_service_accounts"]
    (template, _) = resources(stack, "google_compute_instance_template")
    assert template["network_interface"][0].keys() == {"subnetwork"}  # no public address


@pytest.mark.further
def test_googles_proxies_cannot_reach_the_management_port_of_a_pod(synthesize: Synthesize) -> None:
    stacks = synthesize(CONFIGS["gcp"])
    firewall = {
        port
        for rule in resources(stacks["gcp"], "google_compute_firewall")
        if set(PROXY_CIDRS) & set(rule.get("source_ranges", ()))
        for allowed in rule["allow"]
        for port in allowed["ports"]
    }
    policies = {
        str(allowed["port"])
        for policy in resources(stacks["gcp-workload"], "kubernetes_network_policy_v1")
        for rule in policy["spec"].get("ingress", ())
        if any(cidr in json.dumps(rule) for cidr in PROXY_CIDRS)
        for allowed in rule["ports"]
    }
    assert "8071" in firewall
    assert "8080" not in firewall
    assert policies == {"8070", "8071"}


@pytest.mark.further
def test_private_ranges_get_an_internal_load_balancer(synthesize: Synthesize) -> None:
    stack = synthesize(f'{VM}allowed_cidrs = ["10.0.0.0/8"]')["gcp"]
    rules = resources(stack, "google_compute_forwarding_rule")
    assert {rule["load_balancing_scheme"] for rule in rules} == {"INTERNAL"}
    assert all(rule["allow_global_access"] for rule in rules)  # a VPN may terminate in another region
    assert not resources(stack, "google_compute_global_forwarding_rule")


def test_core_nodes_are_replaced_one_at_a_time(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["gcp"]
    groups = stack["resource"]["google_compute_instance_group_manager"]
    machines = stack["resource"]["google_compute_per_instance_config"]
    previous: set[str] = set()
    for name, group in groups.items():
        before = {name_of(each) for each in group["depends_on"]} & machines.keys()
        assert {name_of(machines[machine]["instance_group_manager"]) for machine in before} == previous
        assert (group["wait_for_instances"], group["wait_for_instances_status"]) == (True, "UPDATED")
        assert group["update_policy"]["max_surge_fixed"] == 0
        health_check = name_of(group["auto_healing_policies"]["health_check"])
        check = stack["resource"]["google_compute_health_check"][health_check]
        assert check["http_health_check"]["port"] == 1000  # open once the node has joined
        previous = {name}


@pytest.mark.further
@pytest.mark.parametrize("public", [True, False])
def test_the_health_check_changes_only_after_all_vms_are_updated(
    synthesize: Synthesize,
    public: bool,  # noqa: FBT001
) -> None:
    """Google serves no traffic if no VM is healthy."""
    config = VM if public else f'{VM}allowed_cidrs = ["10.0.0.0/8"]'
    stack = synthesize(with_workers(config))["gcp"]["resource"]
    checks = stack["google_compute_health_check"] | stack.get("google_compute_region_health_check", {})
    (check,) = (name for name, each in checks.items() if each["http_health_check"]["port"] == 8071)
    assert checks[check]["http_health_check"]["request_path"] == "/serving"
    graph = find_dependencies({"resource": stack})
    (before,) = (
        {name_of(each) for each in graph[address] if each.startswith("google_")}
        for address in graph
        if address.endswith(f".{check}")
    )
    workers = stack["google_compute_region_instance_group_manager"]
    groups = stack["google_compute_instance_group_manager"] | workers
    assert len(groups) == 4
    assert groups.keys() < before
    assert all(each["wait_for_instances_status"] == "UPDATED" for each in groups.values())
    services = (
        stack.get("google_compute_backend_service", {}) | stack["google_compute_region_backend_service"]
    )
    (service,) = (each for each in services.values() if name_of(each["health_checks"][0]) == check)
    assert len(service["backend"]) == 4


def test_service_account_emails_work_in_domain_scoped_projects(stacks: dict[str, Any]) -> None:
    # The provider plans wrong values for these attributes in a project such as `example.com:orders`.
    assert not re.search(r"google_service_account\.[\w-]+\.(email|member)\b", json.dumps(stacks["gcp"]))


def test_every_resource_waits_for_its_api(stacks: dict[str, Any]) -> None:
    apis = stacks["gcp"]["resource"]["google_project_service"]
    for type_, named in stacks["gcp"]["resource"].items():
        for resource in named.values() if type_ not in {"google_project_service", "terraform_data"} else ():
            assert {name_of(each) for each in resource["depends_on"]} & apis.keys(), type_


@pytest.mark.further
def test_a_kms_key_waits_for_the_service_agents_that_use_it(synthesize: Synthesize) -> None:
    """Google creates an agent shortly after its API is enabled, and rejects a role binding for a missing one."""
    stack = synthesize(ROOT / "apps/examples/gcp-production.toml")["gcp"]
    for member in resources(stack, "google_kms_crypto_key_iam_member"):
        (api,) = (api for api, agent in AGENTS.items() if f"@{agent}." in member["member"])
        before = {name_of(each) for each in member["depends_on"]}
        assert f"{api}-api" in before
        assert before & stack["resource"]["google_compute_router_nat"].keys()  # takes a minute


@pytest.mark.further
def test_a_custom_role_waits_for_the_api_that_creates_it(synthesize: Synthesize) -> None:
    stack = synthesize(ROOT / "tests/configs/gcp-vm-manager.toml")["gcp"]
    roles = resources(stack, "google_project_iam_custom_role")
    assert [role["depends_on"] for role in roles] == [["google_project_service.iam-api"]] * 2


@pytest.mark.further
def test_the_internal_gke_load_balancer_is_reachable_from_other_regions(synthesize: Synthesize) -> None:
    workload = synthesize(GKE.replace(" }", ', allowed_cidrs = ["10.0.0.0/8"] }'))["gcp-workload"]
    (service,) = (
        each for each in resources(workload, "service_v1") if each["spec"].get("type") == "LoadBalancer"
    )
    annotations = service["metadata"]["annotations"]
    assert annotations["networking.gke.io/load-balancer-type"] == "Internal"
    assert annotations["networking.gke.io/internal-load-balancer-allow-global-access"] == "true"


def protected(stacks: dict[str, Any]) -> set[str]:
    return set(stacks["gcp"]["resource"]["terraform_data"]["protected"]["for_each"])


@pytest.mark.emulated
@pytest.mark.parametrize(
    ("old", "new", "is_blocked"),
    [
        ("availability_zones = 3", "availability_zones = 4", False),
        ("availability_zones = 4", "availability_zones = 3", True),  # a core node's disk may be there
        ("spot = false", 'machine_type = "n2-standard-4"', False),
        ("spot = false", 'machine_type = "n4-standard-4"', True),  # it cannot attach the volumes
        ("spot = false", 'pod_cidr = "10.16.0.0/14"', True),
        ("spot = false", 'nat = "none"', True),
        ("spot = true", "availability_zones = 3", False),
    ],
)
def test_gke_blocks_only_changes_that_break_core_nodes(
    synthesize: Synthesize, *, old: str, new: str, is_blocked: bool
) -> None:
    text = f'cloud.image = "us-central1-docker.pkg.dev/my-project/images/node:1"\n{GKE}'  # needs no NAT
    before, after = (protected(synthesize(text.replace(" }", f", {line} }}"))) for line in (old, new))
    assert bool(before - after) is is_blocked


@pytest.mark.further
def test_retiring_nodes_are_not_protected(synthesize: Synthesize) -> None:
    retiring = VM.replace("[cloud]", "cluster.nodes = 5\n[cloud]\nretiring_nodes = 2")
    assert protected(synthesize(retiring)) == protected(synthesize(VM))


def test_the_registry_keeps_untagged_images(synthesize: Synthesize) -> None:
    (registry,) = resources(synthesize(VM)["gcp"], "google_artifact_registry_repository")
    assert "cleanup_policies" not in registry


@pytest.mark.further
def test_the_manager_gets_an_available_machine_type_in_a_region_without_e2(synthesize: Synthesize) -> None:
    text = f'{VM}region = "asia-southeast3"\n[cloud.manager]\nenabled = true\nimage = "ghcr.io/acme/manager:1.0.0"'
    templates = resources(synthesize(text)["gcp"], "google_compute_instance_template")
    assert [each["machine_type"] for each in templates] == ["n4-standard-2"] * 3


@pytest.mark.further
def test_the_manager_has_least_privilege(synthesize: Synthesize) -> None:
    stack = synthesize(ROOT / "tests/configs/gcp-vm-manager.toml")["gcp"]
    assert role_permissions.granted_permissions("gcp", stack) == role_permissions.required_permissions(
        "gcp", []
    )


@pytest.mark.further
def test_requests_use_the_configured_idle_timeout(synthesize: Synthesize) -> None:
    (default,) = resources(synthesize(VM)["gcp"], "google_compute_backend_service")
    (longer,) = resources(
        synthesize(f"{VM}idle_timeout_seconds = 3600")["gcp"], "google_compute_backend_service"
    )
    assert (default["timeout_sec"], longer["timeout_sec"]) == (60, 3600)


@pytest.mark.parametrize(
    ("machine_type", "disk"),
    [
        ("e2-standard-2", "pd-balanced"),
        ("c3d-standard-4", "pd-balanced"),
        ("n4-standard-2", "hyperdisk-balanced"),
        ("c4n-standard-4", "hyperdisk-balanced"),
        ("m4n-megamem-28", "hyperdisk-balanced"),
        ("x5-standard-4", "hyperdisk-balanced"),
        ("z4d-highlssd-4", "hyperdisk-balanced"),
        ("n6-standard-2", "hyperdisk-balanced"),  # a future generation
    ],
)
def test_the_disk_type_is_supported_by_the_machine_type(machine_type: str, disk: str) -> None:
    assert disk_type(machine_type) == disk


def test_defaults_exist_in_every_region() -> None:
    """Bangkok does not offer the E2 machine family."""
    config = 'cloud.gcp = { project = "my-project", region = "asia-southeast3" }'
    section = load_config_text(config).section(GcpConfig)
    assert section.zones == ("asia-southeast3-a", "asia-southeast3-b", "asia-southeast3-c")
    assert (section.machine_type, section.system_machine_type) == ("n4-standard-2", "n4-standard-2")
    with pytest.raises(ConfigError, match="is not available in asia-southeast3"):
        load_config_text(config.replace("region", 'machine_type = "e2-standard-4", region'))


def test_api_keys_are_not_in_the_state_or_in_vm_metadata(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["gcp"]
    versions = resources(stack, "google_secret_manager_secret_version")
    assert sum("AETHER_API_KEYS=" in version["secret_data_wo"] for version in versions) == 1
    assert not any("secret_data" in version for version in versions)
    without_names = json.dumps(stack).replace(UNIQUE_SUFFIX, "").replace("aether-bundle-${uuid()}", "")
    assert without_names.count("uuid()") == json.dumps([versions, stack["locals"]]).count("uuid()")


@pytest.mark.further
@pytest.mark.parametrize(
    ("cidrs", "private"), [("[]", True), ('["10.0.0.0/8"]', True), ('["198.51.100.0/24"]', False)]
)
def test_the_kubernetes_api_is_private_unless_a_public_network_is_authorized(
    synthesize: Synthesize,
    cidrs: str,
    private: bool,  # noqa: FBT001
) -> None:
    public = str(not private).lower()
    config = f"[cloud.gcp]\nproject = 'my-project'\nauthorized_cidrs = {cidrs}\nendpoint_public = {public}"
    (cluster,) = resources(synthesize(config)["gcp"], "google_container_cluster")
    assert cluster["private_cluster_config"].get("enable_private_endpoint", False) is private
    # Without a control plane range, several clusters can share a network.
    assert "master_ipv4_cidr_block" not in cluster["private_cluster_config"]
    assert "master_authorized_networks_config" in cluster


@pytest.mark.further
def test_the_default_node_pool_fits_the_ssd_quota_of_a_new_project(synthesize: Synthesize) -> None:
    """GKE creates one node in each of three zones before Terraform deletes the pool. Source:
    https://github.com/terraform-google-modules/terraform-google-kubernetes-engine/issues/1795 (as of 2026-11)."""
    (cluster,) = resources(synthesize(GKE)["gcp"], "google_container_cluster")
    assert 3 * cluster["node_config"]["disk_size_gb"] <= 250


@pytest.mark.further
def test_the_default_node_pool_is_shielded_only_if_its_machine_type_supports_it(
    synthesize: Synthesize,
) -> None:
    stack = synthesize(GKE.replace(" }", ', system_machine_type = "t2a-standard-2" }'))["gcp"]
    (cluster,) = resources(stack, "google_container_cluster")
    assert "shielded_instance_config" not in cluster["node_config"]


def test_the_default_machine_type_fits_a_node() -> None:
    section = load_config_text(GKE).section(GcpConfig)
    assert section.vm_memory_mib == 8192
    assert section.node_memory_mib == 2048


def test_warns_if_the_cluster_name_collides_with_the_default_network() -> None:
    default = load_config_text(f'cluster.name = "default"\n{GKE}')
    assert "cluster.name" in str(default.warnings)
    assert "cluster.name" not in str(load_config_text(GKE).warnings)


def test_empty_labels_are_rejected() -> None:
    with pytest.raises(ConfigError, match=r"cloud\.tags\.team"):
        load_config_text(f'cloud.tags = {{ team = "" }}\n{GKE}')


@pytest.mark.further
def test_the_name_of_a_new_zone_begins_with_a_letter(synthesize: Synthesize) -> None:
    """Source: `ManagedZone.name` in the discovery document of Cloud DNS."""
    stack = synthesize(f'cloud.domain = "24shop.example.com"\n{GKE}')["gcp"]
    assert [zone["name"] for zone in resources(stack, "google_dns_managed_zone")] == [
        "zone-24shop-example-com"
    ]


@pytest.mark.further
def test_the_page_names_the_address_of_the_management_api(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["gcp"]
    [name] = [
        each["name"] for each in resources(stack, "google_compute_address") if "management" in each["name"]
    ]
    assert f"`{name}`" in (ROOT / "docs/clouds/gcp.md").read_text("utf-8")


def test_gke_enforces_cpu_limits(synthesize: Synthesize) -> None:
    pools = resources(synthesize(GKE)["gcp"], "google_container_node_pool")
    assert [pool["node_config"]["kubelet_config"].get("cpu_cfs_quota") for pool in pools] == [True, True]


def test_terraform_waits_an_hour_for_each_node_of_a_pool(synthesize: Synthesize) -> None:
    for pool in resources(synthesize(GKE)["gcp"], "google_container_node_pool"):
        assert int(pool["timeouts"]["update"].removesuffix("h")) > pool["autoscaling"]["total_max_node_count"]


def test_monitoring_components_are_in_the_order_that_gke_returns(synthesize: Synthesize) -> None:
    """Source: https://github.com/GoogleCloudPlatform/cluster-toolkit/issues/6331 (as of 2026-12)."""
    returned = ["SYSTEM_COMPONENTS", "STORAGE", "HPA", "POD", "DAEMONSET", "DEPLOYMENT", "STATEFULSET"]
    (cluster,) = resources(synthesize(GKE)["gcp"], "google_container_cluster")
    components = cluster["monitoring_config"]["enable_components"]
    assert components == sorted(components, key=returned.index)


@pytest.mark.further
def test_authorized_networks_reach_the_private_endpoint_from_any_region(synthesize: Synthesize) -> None:
    stack = synthesize(ROOT / "apps/examples/gcp-production.toml")["gcp"]
    (cluster,) = resources(stack, "google_container_cluster")
    assert cluster["private_cluster_config"]["master_global_access_config"] == {"enabled": True}


@pytest.mark.further
def test_secret_sync_is_enabled_if_the_provider_supports_it(
    synthesize: Synthesize, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = f'cloud.secrets.DB = "projects/my-project/secrets/db/versions/1"\n{GKE}'
    (cluster,) = resources(synthesize(text)["gcp"], "google_container_cluster")
    assert "secret_sync_config" not in cluster
    monkeypatch.setattr(
        "aether_infra.gcp.constructs.gke.ContainerCluster.put_secret_sync_config", print, raising=False
    )
    (cluster,) = resources(render_stacks([load_config_text(text)])["gcp"], "google_container_cluster")
    assert cluster["secret_sync_config"] == {"enabled": True}


@pytest.mark.parametrize(
    ("lines", "key"),
    [
        ('allowed_cidrs = ["10.0.0.0/8"]\ncertificate = "bought"', "cloud.gcp.certificate"),
        ("max_nodes = 3\nspot = true", "cloud.gcp.spot"),
        ("[cloud.scaling]\nscale_out_cooldown_seconds = 10", "cloud.scaling.scale_out_cooldown_seconds"),
    ],
)
def test_warns_of_keys_without_effect(lines: str, key: str) -> None:
    assert key in {each.path for each in load_config_text(f"{VM}{lines}").warnings}


@pytest.mark.further
def test_a_binding_is_deleted_only_if_no_variable_reads_its_secret(synthesize: Synthesize) -> None:
    """Deleting a binding revokes the access, even if another binding has just granted it."""
    secret = '[cloud.secrets]\n{} = "projects/my-project/secrets/{}/versions/1"'.format

    def actions(variable: str, name: str) -> set[tuple[str, ...]]:
        plan = predict_plans(synthesize(VM + secret("OLD", "old")), synthesize(VM + secret(variable, name)))
        changes = plan["gcp"].resource_changes
        return {each.change.actions for each in changes if each.type.endswith("secret_iam_member")}

    assert actions("NEW", "old") == {("no-op",)}
    assert actions("OLD", "new") == {("no-op",), ("create",), ("delete",)}


@pytest.mark.further
def test_the_log_bucket_receives_the_logs_of_every_vm(synthesize: Synthesize) -> None:
    stack = synthesize(VM.replace("[cloud]\n", "[cloud]\nlog_retention_days = 90\n"))["gcp"]
    (sink,) = resources(stack, "logging_project_sink")
    (names,) = set(re.findall(r'=~"(.*?)"', sink["filter"]))
    vms = ["aether-node-1", "aether-worker-x7k2", "aether-manager", "aether-two-manager"]
    assert [name for name in vms if re.search(names, name)] == vms[:3]
