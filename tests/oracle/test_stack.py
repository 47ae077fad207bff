"""The Oracle Cloud stacks: the infrastructure, and the OKE-specific parts of the workload."""

import re
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
from role_permissions import required_permissions
from stack_json import name_of, policy_statements, resources
from stack_order import find_dependencies

from aether_infra.clouds import load_config_text
from aether_infra.errors import ConfigError
from aether_infra.review.changes import review_change
from configs import ROOT, with_workers

type Synthesize = Callable[[str | Path], dict[str, Any]]
OKE = """\
cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
[cloud.oracle]
compartment_id = "ocid1.compartment.oc1..example"
tenancy_id = "ocid1.tenancy.oc1..example"
"""
VM = f'{OKE}compute = "vm"\n'
CUSTOM_VM = f'{VM}region = "us-chicago-1"\nidle_timeout_seconds = 3600\n'
MANAGER = ROOT / "tests/configs/oracle-vm-manager.toml"
MANAGED = f'{VM}[cloud.manager]\nenabled = true\nimage = "ghcr.io/a/manager:1"\n'
PROTOCOLS = {"6": "tcp", "17": "udp"}


def open_ports(stack: dict[str, Any], group: str) -> dict[tuple[str, str], set[int]]:
    """Map each protocol and source to the ports that a security group allows from it."""
    names = {
        name: each["display_name"]
        for name, each in stack["resource"]["oci_core_network_security_group"].items()
    }
    found: dict[tuple[str, str], set[int]] = {}
    for rule in resources(stack, "core_network_security_group_security_rule"):
        if (
            rule["direction"] == "EGRESS"
            or rule["protocol"] == "1"
            or names[name_of(rule["network_security_group_id"])] != group
        ):
            continue
        source = rule["source"]
        if rule["source_type"] == "NETWORK_SECURITY_GROUP":
            source = names[name_of(source)]
        everything = {"destination_port_range": {"min": 1, "max": 65535}}
        for number, protocol in PROTOCOLS.items():
            if rule["protocol"] in {number, "all"}:
                range_ = rule.get(f"{protocol}_options", everything)["destination_port_range"]
                ports = range(range_["min"], range_["max"] + 1)
                assert ports, rule
                found.setdefault((protocol, source), set()).update(ports)
    return found


@pytest.mark.further
def test_instances_allow_only_nodes_and_the_load_balancer(synthesize: Synthesize) -> None:
    keys = f'management_cidrs = ["198.51.100.0/24"]\n{CERTIFICATE}'
    stack = synthesize(f"{VM}{keys}")["oracle"]
    every_port = set(range(1, 65536))
    assert open_ports(stack, "aether-nodes") == {
        ("tcp", "aether-nodes"): every_port,
        ("udp", "aether-nodes"): every_port,
        ("tcp", "aether-load-balancer"): {8070, 8071, 8080},
        ("tcp", "10.0.128.0/17"): {8070, 8080},  # Oracle's Bastion has an address in the nodes' subnet
        ("tcp", "10.0.0.0/16"): {8071},  # metrics
    }
    assert open_ports(stack, "aether-load-balancer") == {
        ("tcp", "0.0.0.0/0"): {80, 443},
        ("tcp", "198.51.100.0/24"): {8080},
    }
    listeners = {each["port"]: each for each in resources(stack, "load_balancer_listener")}
    assert listeners.pop(80)["rule_set_names"], "it redirects"
    assert all("ssl_configuration" in each for each in listeners.values())


@pytest.mark.parametrize(
    ("config", "named", "remedy"),
    [
        (VM, "Bastion.*certificate_id", 'certificate_id = "ocid1.certificate.oc1..a"'),
        (OKE, "tls_secret", 'tls_secret = "a"'),
    ],
    ids=["vm", "oke"],
)
def test_only_a_certificate_allows_public_ranges(config: str, named: str, remedy: str) -> None:
    config = f'cloud.domain = "a.example.com"\n{config}'
    assert load_config_text(config).section("oracle").is_closed_by_default
    config += 'allowed_cidrs = ["0.0.0.0/0"]\nmanagement_cidrs = ["8.8.8.0/24"]\n'
    with pytest.raises(ConfigError, match=f"(?s)allowed_cidrs: admits.*management_cidrs: admits.*{named}"):
        load_config_text(config)
    assert load_config_text(config + remedy).section("oracle").exposure.is_public


@pytest.mark.further
def test_https_closes_port_80_on_oke(synthesize: Synthesize) -> None:
    stack = synthesize(f'{OKE}tls_secret = "a"')["oracle"]
    assert open_ports(stack, "aether-load-balancer") == {("tcp", "0.0.0.0/0"): {443}}


def test_every_instance_has_the_tag_of_the_dynamic_group(synthesize: Synthesize) -> None:
    stack = synthesize(MANAGER)["oracle"]
    (template,) = resources(stack, "core_instance_configuration")
    for instance in (*resources(stack, "core_instance"), template["instance_details"]["launch_details"]):
        assert instance["defined_tags"] == {"aether-shop-eu-frankfurt-1.cluster": "shop"}
    rules = {each["name"]: each["matching_rule"] for each in resources(stack, "identity_dynamic_group")}
    assert "tag.aether-shop-eu-frankfurt-1.cluster.value = 'shop'" in rules["shop-eu-frankfurt-1"]
    (policy,) = (each for each in resources(stack, "identity_policy") if "-manager-" in each["name"])
    assert any("use tag-namespaces" in each for each in policy["statements"]), "it launches workers"


@pytest.mark.emulated
def test_a_private_port_gets_an_internal_load_balancer_when_the_other_is_public(
    synthesize: Synthesize,
) -> None:
    keys = 'management_cidrs = ["10.0.0.0/8"]'
    stack = synthesize(f"{VM}{keys}")["oracle"]
    balancers = {
        each["display_name"]: each["is_private"] for each in resources(stack, "load_balancer_load_balancer")
    }
    assert balancers == {"aether": False, "aether-internal": True}
    assert open_ports(stack, "aether-load-balancer") == {("tcp", "192.0.2.0/32"): {80}}  # nobody
    assert open_ports(stack, "aether-internal-load-balancer") == {("tcp", "10.0.0.0/8"): {8080}}
    assert "internal-load-balancer" in stack["output"]["runtime"]["value"]["management_url"]
    (address,) = resources(synthesize(f"{OKE}{keys}")["oracle"], "core_public_ip")
    assert address["display_name"] == "aether-application"


@pytest.mark.emulated
@pytest.mark.parametrize("port", [8090, 1, 65435])
def test_other_pods_cannot_reach_the_ports_between_nodes(synthesize: Synthesize, port: int) -> None:
    stack = synthesize(f"cluster.ports.cluster = {port}\n{OKE}")["oracle"]
    ports = open_ports(stack, "aether-nodes")
    every_port = set(range(1, 65536))
    for source in ("aether-pods", "aether-machines"):
        assert every_port - ports["tcp", source] == {port}
        assert every_port - ports["udp", source] == {port, port + 100}
    assert ports["tcp", "aether-nodes"] == ports["udp", "aether-nodes"] == every_port
    assert ports["tcp", "aether-load-balancer"] == {8070, 8080}


def test_every_allowed_connection_has_a_rule_at_both_ends(stacks: dict[str, Any]) -> None:
    ends: dict[str, set[Any]] = {"INGRESS": set(), "EGRESS": set()}
    for rule in resources(stacks["oracle"], "core_network_security_group_security_rule"):
        group, other = rule["network_security_group_id"], rule.get("source") or rule["destination"]
        if "oci_core_network_security_group" in other:
            pair = (group, other) if rule["direction"] == "EGRESS" else (other, group)
            ends[rule["direction"]].add((*pair, *re.findall(r"(?:tcp|udp|all).*", rule["description"])))
    assert ends["INGRESS"] == ends["EGRESS"]


@pytest.mark.parametrize(
    "key",
    [
        'shape = "VM.Standard.E4.Flex"',
        'shape = "BM.Standard3.64"',
        "ocpus = 4",
        "memory_gib = 32",
        "availability_zones = 1",
        'image_id = "ocid1.image.oc1..aaaa"',
        f'ssh_public_key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{"A" * 43}"',
        'kms_key_id = "ocid1.key.oc1..aaaa"',
        'cloud.java_opts = "-Xss2m"',
    ],
)
@pytest.mark.emulated
def test_no_setting_stops_several_core_nodes(synthesize: Synthesize, key: str) -> None:
    config = f"{key}\n{VM}" if key.startswith("cloud.") else f"{VM}{key}"
    (review,) = review_change(synthesize(with_workers(VM)), synthesize(with_workers(config))).values()
    assert any(each.change.actions != ("no-op",) for each in review.plan.resource_changes)
    assert not [
        each.address
        for each in review.plan.resource_changes
        if each.type == "oci_core_instance" and each.change.actions != ("no-op",)
    ]


def test_core_nodes_are_created_one_at_a_time(synthesize: Synthesize) -> None:
    instances = synthesize(VM)["oracle"]["resource"]["oci_core_instance"]
    assert [each["display_name"] for each in instances.values()] == [f"aether-node-{n}" for n in (1, 2, 3)]
    for previous, instance in pairwise(instances):
        assert instances[instance]["depends_on"] == [f"oci_core_instance.{previous}"]


@pytest.mark.further
@pytest.mark.parametrize(("config", "seconds"), [(VM, "60"), (CUSTOM_VM, "3600")], ids=["default", "custom"])
def test_the_idle_timeout_is_configurable(synthesize: Synthesize, config: str, seconds: str) -> None:
    listeners = resources(synthesize(config)["oracle"], "load_balancer_listener")
    assert [each["connection_configuration"]["idle_timeout_in_seconds"] for each in listeners] == [seconds]


def test_https_listeners_wait_for_the_certificate_policy(stacks: dict[str, Any]) -> None:
    stack = stacks["oracle"]
    for listener in resources(stack, "load_balancer_listener"):
        if "ssl_configuration" in listener:
            policies = [
                stack["resource"]["oci_identity_policy"][name_of(each)] for each in listener["depends_on"]
            ]
            assert any(
                "read leaf-certificate" in text
                for policy in policies
                for text in policy_statements(stack, policy)
            )


def test_vault_generates_the_keys(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["oracle"]
    secrets = resources(stack, "vault_secret")
    assert {each["secret_name"] for each in secrets} == {
        "operator-key",
        "own-key",
        "cluster-secret",
        "client-key",
    }
    assert all(each["enable_auto_generation"] and "secret_content" not in each for each in secrets)
    (policy,) = resources(stack, "identity_policy")
    assert sum("read secret-bundles" in statement for statement in policy_statements(stack, policy)) == len(
        secrets
    )


def test_tags_apply_to_resources_created_at_run_time(stacks: dict[str, Any]) -> None:
    tagged: list[dict[str, str]] = []

    def find(item: Any) -> None:
        if isinstance(item, dict):
            tagged.extend(value for name, value in item.items() if name == "freeform_tags")
        for value in item.values() if isinstance(item, dict) else item if isinstance(item, list) else ():
            find(value)

    find(stacks["oracle"]["resource"])
    assert all("managed-by" in tags and len(tags) <= 10 for tags in tagged)
    for pool in resources(stacks["oracle"], "containerengine_node_pool"):
        assert pool["node_config_details"]["freeform_tags"]["managed-by"] == "aether-infra"
    for template in resources(stacks["oracle"], "core_instance_configuration"):
        tags = template["instance_details"]["launch_details"]["freeform_tags"]
        assert (tags["managed-by"], tags["aether-role"]) == ("aether-infra", "worker")


@pytest.mark.further
def test_the_manager_is_not_tagged_as_a_node_and_has_least_privilege(synthesize: Synthesize) -> None:
    stack = synthesize(MANAGER)["oracle"]
    (manager,) = (
        each for each in resources(stack, "core_instance") if each["display_name"].endswith("-manager")
    )
    assert "aether-cluster" not in manager["freeform_tags"]
    assert [each["size"] for each in resources(stack, "core_instance_pool")] == [0]
    assert not resources(stack, "autoscaling_auto_scaling_configuration")
    (policy,) = (each for each in resources(stack, "identity_policy") if "-manager-" in each["name"])
    assert all("where" in statement for statement in policy["statements"])
    # Beyond the permissions that Oracle lists for its requests, it may only read, or update what it can delete.
    granted = set(re.findall(r"request.permission = '(\w+)'", " ".join(policy["statements"])))
    further = granted - required_permissions("oracle", [])
    assert all(re.fullmatch(r"\w+_READ|INSTANCE_UPDATE|VNIC_\w+", each) for each in further), further


KEY = 'kms_key_id = "ocid1.key.oc1.iad.vault.first"'
CERTIFICATE = 'certificate_id = "ocid1.certificate.oc1.iad.first"'
METAL = 'shape = "BM.Standard.E5.192"'
PRIVATE = '_cidrs = ["10.0.0.0/8"]'
CHANGES = {
    "remove the key": (OKE, KEY, "", "kms-key"),
    "another key": (VM, KEY, KEY.replace("first", "second"), "Existing volumes need the key"),
    "add a key": (VM, "", KEY, ""),
    "public": (OKE, f"allowed{PRIVATE}", "", "has a private address"),
    "public management": (
        f'{OKE}tls_secret = "a"\n',
        f"management{PRIVATE}",
        'management_cidrs = ["8.8.8.0/24"]',
        "management_cidrs = []",
    ),
    "no management": (VM, f"management{PRIVATE}", "", ""),
    "no NAT": (VM.replace("ghcr.io", "fra.ocir.io"), "", 'nat = "none"', "nat-gateway"),
    "fewer zones": (OKE, "", "availability_zones = 2", "zone-3"),
    "more zones": (OKE, "availability_zones = 2", "", ""),
    "no spot": (OKE, "spot = true", "", "workload stack first"),
    "bare metal": (OKE, "", METAL, "iscsi"),
    "no bare metal": (OKE, METAL, "", "paravirtualized"),
    "remove the certificate": (VM, CERTIFICATE, "", "Remove the redirect first"),
    "add a certificate": (VM, "", CERTIFICATE, ""),
    "remove the TLS secret": (OKE, 'tls_secret = "a"', "plain_http = true", "workload stack first"),
    "add a TLS secret": (OKE, "plain_http = true", 'tls_secret = "a"', "not redirected"),
    "add a TLS secret to a closed cluster": (OKE, "", 'tls_secret = "a"', ""),
    "another TLS secret": (OKE, 'tls_secret = "a"', 'tls_secret = "b"', ""),
}


@pytest.mark.parametrize(("config", "old", "new", "reason"), CHANGES.values(), ids=CHANGES)
@pytest.mark.emulated
def test_destructive_changes_are_blocked(
    synthesize: Synthesize, config: str, old: str, new: str, reason: str
) -> None:
    review = review_change(synthesize(f"{config}{old}"), synthesize(f"{config}{new}"))["oracle"]
    rejections = [each.message for each in review.findings if each.kind == "refused"]
    assert any(reason in each for each in rejections) if reason else not rejections, rejections


@pytest.mark.further
def test_volumes_and_the_manager_can_use_a_vault_key(synthesize: Synthesize) -> None:
    stack = synthesize(f"{MANAGER.read_text('utf-8')}{KEY}")["oracle"]
    policies, before = stack["resource"]["oci_identity_policy"], find_dependencies(stack)
    (policy,) = (
        name
        for name, each in policies.items()
        if "blockstorage to use keys" in str(policy_statements(stack, each))
    )
    for volume in stack["resource"]["oci_core_volume"]:
        assert f"oci_identity_policy.{policy}" in before[f"oci_core_volume.{volume}"]
    assert any("use key-delegate in" in str(each) for name, each in policies.items() if "manager" in name)


def test_each_pool_is_sized_by_either_terraform_or_the_autoscaler(stacks: dict[str, Any]) -> None:
    addons = str(resources(stacks["oracle"], "containerengine_addon"))
    for name, pool in stacks["oracle"]["resource"].get("oci_containerengine_node_pool", {}).items():
        assert ("size" in str(pool.get("lifecycle"))) == (f"{name}.id" in addons), name


@pytest.mark.further
def test_the_autoscaler_gets_two_pools_in_one_value(synthesize: Synthesize) -> None:
    """Source: step 2 of "Working with the Cluster Autoscaler as a Cluster Add-on" in OKE's documentation."""
    addons = resources(synthesize(with_workers(OKE, spot=True))["oracle"], "containerengine_addon")
    (nodes,) = (
        each["value"] for addon in addons for each in addon["configurations"] if each["key"] == "nodes"
    )
    pool = r"\d+:\d+:\$\{oci_containerengine_node_pool\.[\w-]+\.id}"
    assert re.fullmatch(f"{pool}, {pool}", nodes)


@pytest.mark.further
def test_chicago_has_three_availability_domains(synthesize: Synthesize) -> None:
    volumes = resources(synthesize(CUSTOM_VM)["oracle"], "core_volume")
    assert len({each["availability_domain"] for each in volumes}) == 3


@pytest.mark.further
@pytest.mark.parametrize(("shape", "attachment"), [("", "paravirtualized"), (METAL, "iscsi")])
def test_the_volume_attachment_type_matches_the_shape(
    synthesize: Synthesize, shape: str, attachment: str
) -> None:
    (storage,) = synthesize(f"{OKE}{shape}")["oracle-workload"]["resource"][
        "kubernetes_storage_class_v1"
    ].values()
    assert storage["parameters"]["attachment-type"] == attachment


@pytest.mark.further
def test_the_manager_has_no_shape_config_for_a_fixed_shape(synthesize: Synthesize) -> None:
    instances = resources(synthesize(f'{MANAGED}machine_type = "VM.Standard2.1"')["oracle"], "core_instance")
    assert [each["shape"] for each in instances if "shape_config" not in each] == ["VM.Standard2.1"]


@pytest.mark.emulated
@pytest.mark.parametrize(("shape", "actions"), [("E4", ("update",)), ("A1", ("delete", "create"))])
def test_the_manager_is_replaced_only_if_its_cpu_architecture_changes(
    synthesize: Synthesize, shape: str, actions: tuple[str, ...]
) -> None:
    new = synthesize(f'{MANAGED}machine_type = "VM.Standard.{shape}.Flex"')
    changes = review_change(synthesize(MANAGED), new)["oracle"].plan.resource_changes
    assert [
        each.change.actions for each in changes if each.address.startswith("oci_core_instance.manager")
    ] == [actions]


def test_warns_that_a_private_oke_address_gets_no_dns_record() -> None:
    def warnings(config: str) -> list[str]:
        found = load_config_text(f'cloud.domain = "a.example.com"\n{config}').warnings
        return [each.path for each in found if "DNS record" in each.message]

    assert warnings(f"{OKE}allowed{PRIVATE}") == ["cloud.domain"]
    for config in (OKE, f"{VM}allowed{PRIVATE}", f"{OKE}manage_dns = false\nallowed{PRIVATE}"):
        assert not warnings(config)


@pytest.mark.further
@pytest.mark.parametrize(
    ("config", "is_arm"),
    [(ROOT / "tests/configs/oracle-private.toml", True), (f'{OKE}shape = "VM.GPU.A10.1"', False)],
    ids=["A1", "A10"],
)
def test_the_os_image_matches_the_cpu_architecture(
    synthesize: Synthesize, config: str | Path, *, is_arm: bool
) -> None:
    stack = synthesize(config)["oracle"]
    names = [
        each["node_source_details"]["image_id"].split(".")[1]
        for each in resources(stack, "containerengine_node_pool")
    ]
    assert {"aarch64" in stack["resource"]["terraform_data"][name]["input"]["id"] for name in names} == {
        is_arm
    }


@pytest.mark.emulated
def test_disabling_spot_replaces_only_the_instance_configuration(synthesize: Synthesize) -> None:
    changes = review_change(synthesize(f"{VM}spot = true"), synthesize(f"{VM}max_nodes = 10"))[
        "oracle"
    ].plan.resource_changes
    actions = {each.type: each.change.actions for each in changes}
    assert actions["oci_core_instance_configuration"] == ("create", "delete")
    assert actions["oci_core_instance_pool"] == ("update",)


@pytest.mark.emulated
def test_changing_the_compartment_is_blocked(synthesize: Synthesize) -> None:
    moved = synthesize(VM.replace("compartment.oc1..example", "compartment.oc1..other"))
    findings = review_change(synthesize(VM), moved)["oracle"].findings
    assert any("cannot move" in each.message for each in findings if each.kind == "refused")


def test_the_key_waits_until_the_host_name_of_the_vault_resolves(synthesize: Synthesize) -> None:
    stack = synthesize(VM)["oracle"]
    (key,) = resources(stack, "kms_key")
    (wait,) = (each.removeprefix("terraform_data.") for each in key["depends_on"])
    (provisioner,) = stack["resource"]["terraform_data"][wait]["provisioner"]
    assert key["management_endpoint"] in provisioner["local-exec"]["command"]


@pytest.mark.further
def test_the_generated_keys_remain_when_you_provide_your_own(synthesize: Synthesize) -> None:
    """Existing instances read them at every start."""
    own = f'{VM}\n[cloud.secrets]\nAETHER_API_KEYS = "ocid1.vaultsecret.oc1..keys"'
    before, after = (synthesize(each)["oracle"]["resource"]["oci_vault_secret"] for each in (VM, own))
    assert after == before


@pytest.mark.further
def test_the_worker_template_leaves_the_name_to_each_launch(synthesize: Synthesize) -> None:
    (template,) = resources(synthesize(MANAGER)["oracle"], "core_instance_configuration")
    assert "display_name" not in template["instance_details"]["launch_details"]


def test_the_nodes_policy_follows_the_instances_that_exist(synthesize: Synthesize) -> None:
    """It keeps its statements for outdated ones. `test_outdated_nodes.py` evaluates the expression with Terraform."""
    policies = resources(synthesize(VM)["oracle"], "identity_policy")
    (statements,) = (each["statements"] for each in policies if "policy-statements" in str(each))
    assert re.search(r"data\.oci_identity_policies\..*local\.nodes_existing-instances", statements)
