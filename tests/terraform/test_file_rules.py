"""Cluster constructs warn about what a file rejects. Each case breaks several rules, to build few clusters."""

from typing import Any

import pytest
from cdktf import App
from team_stacks import IMAGE, TeamStack, load

from aether_infra import AetherCluster
from aether_infra.cluster.ports import HealthCheck, Ports
from aether_infra.config.cloud import ShutdownConfig
from aether_infra.terraform.file_rules import FileRules

AZURE_ZONES = "/subscriptions/s/resourceGroups/dns/providers/Microsoft.Network/dnsZones"
RC4_IMAGE = IMAGE.replace("alpha", "rc4")
CASES: dict[str, tuple[dict[str, Any], dict[str, Any], list[str]]] = {
    "kubernetes.AetherWorkload": (
        {},
        {
            "application_port": 8080,
            "settings": {"cluster": {"tls": True}},
            "drain_seconds": 100,
            "pod_labels": {"aether-role": "x", "team": "a b"},
            "resources": {
                "requests": {"cpu": "2", "memory": "2Gi"},
                "limits": {"cpu": "1", "memory": "1600Mi"},
            },
        },
        [
            "application_port: conflicts with a port in cluster.ports",
            "drain_seconds: must not exceed stop_seconds (90)",
            "heap_mib: is too large for the 1600 MiB of memory that a node has on kubernetes (use at most 1088)",
            "pod_labels.aether-role: is reserved",
            "pod_labels.team: must be a label value",
            "resources.requests.cpu: must not exceed",
            "resources.requests.memory: must not exceed",
            "settings.cluster.tls: is not supported",
        ],
    ),
    "gcp.VmCluster": (
        {"nat": False},
        {
            "zones": ["asia-southeast3-a", "asia-southeast3-a", "us-east1-b"],
            "settings": {"database": {"async_url": "postgresql://localhost/shop"}},
            "shutdown": ShutdownConfig(stop_timeout_seconds=20),
        },
        [
            "image: cannot be pulled with nat=False",
            "machine_type: is not available in asia-southeast3",
            "settings.database.async_url: points to localhost",
            "shutdown.deregistration_delay_seconds: must not exceed shutdown.stop_timeout_seconds",
            'zones: lists "asia-southeast3-a" 2 times',
            "zones[2]: is not in asia-southeast3",
        ],
    ),
    "gcp.GkeCluster": (
        {"pod_cidr": "10.4.0.0/21"},
        {
            "core_nodes": 7,
            "master_cidr": "10.0.0.0/28",
            "zones": ["us-east1-b"],
            "kms_key": "projects/p/locations/us-west1/keyRings/r/cryptoKeys/k",
        },
        [
            "kms_key: must be in us-east1",
            "master_cidr: overlaps network.cidr",
            "network.pod_cidr: has addresses for only 8 nodes",
        ],
    ),
    "azure.VmCluster": (
        {},
        {
            "cluster": AetherCluster(name="login"),
            "admin_username": "admin",
            "vm_image": "RedHat:RHEL:9:latest",
            "idle_timeout_seconds": 60,
        },
        [
            "admin_username: is not allowed",
            "idle_timeout_seconds: must be an integer from 240",
            "name: is reserved by Azure",
            "vm_image: does not provide the docker.io package",
        ],
    ),
    "azure.AksCluster": (
        {"cidr": "172.20.0.0/16"},
        {
            "upgrade_channel": "node-image",
            "node_os_upgrade_channel": "None",
            "system_vm_size": "Standard_B2s",
        },
        [
            'node_os_upgrade_channel: must be "NodeImage"',
            "service_cidr: overlaps network.cidr",
            "system_vm_size: may be too small",
        ],
    ),
    "oracle.VmCluster": (
        {"nat": False},
        {"zones": 3, "ocpus": 1, "memory_gib": 100, "data_volume_gib": 20},
        [
            "data_volume_gib: must be an integer from 50",
            "image: cannot be pulled with nat=False",
            "memory_gib: must be from 1 to 64",
        ],
    ),
    "oracle.OkeCluster": (
        {},
        {
            "image": "acme/node:1",
            "cluster": AetherCluster(name="orders"),
            "endpoint_public": True,
            "service_cidr": "10.0.0.0/16",
        },
        [
            "authorized_cidrs: must include a public CIDR range",
            "image: has no registry host",
            "service_cidr: overlaps network.cidr",
        ],
    ),
    "digitalocean.VmCluster": (
        {"cidr": "10.244.0.0/20"},
        {"droplet_size": "s-1vcpu-2gb", "heap_mib": 1200, "ssh_key_ids": ["3b:16:bf"]},
        ["heap_mib: leaves too little", "network.cidr: overlaps the reserved range"],
    ),
    "digitalocean.DoksCluster": ({"region": "nyc2"}, {}, ["network.region: does not offer Kubernetes"]),
}
"""For each class, the arguments of its network, its own arguments, and the start of each warning."""


def list_warnings(construct: Any) -> list[str]:
    return sorted(each.data for each in construct.node.metadata if each.type == "@cdktf/warn")


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize("name", CASES)
def test_a_cluster_warns_in_the_terms_of_its_arguments(name: str) -> None:
    network, arguments, expected = CASES[name]
    stack = TeamStack(App(), "shop", *name.split("."))
    parts = stack.add_parts()
    if network:
        parts["network"] = load(f"aether_infra.{stack.cloud}.Network")(stack, "network", **parts, **network)
    warnings = list_warnings(stack.add_cluster("orders", max_nodes=None, **parts, **arguments))
    assert len(warnings) == len(expected), warnings
    assert [text[: len(start)] for text, start in zip(warnings, expected, strict=True)] == expected


@pytest.mark.further
def test_a_location_without_zones_needs_an_empty_list() -> None:
    stack = TeamStack(App(), "shop", "azure", "AksCluster")
    parts = stack.add_parts()
    parts["resource_group"].location = "West US"
    assert list_warnings(stack.add_cluster("orders", max_nodes=None, **parts)) == [
        "zones: must be empty: westus has no availability zones (pass zones=[])"
    ]
    assert list_warnings(stack.add_cluster("billing", max_nodes=None, zones=[], **parts)) == []


@pytest.mark.further
def test_a_manager_adds_its_warnings_to_the_cluster() -> None:
    stack = TeamStack(App(), "shop", "digitalocean", "VmCluster")
    nodes = stack.add_cluster("orders", scaling=None)
    before = set(list_warnings(nodes))
    manager = load("aether_infra.digitalocean.constructs.manager.Manager")
    manager(stack, "manager", nodes=nodes, image="manager", runtime={}, allowed_cidrs=["8.8.8.0/24"])
    names = {each.partition(":")[0] for each in set(list_warnings(nodes)) - before}
    assert names == {"management_cidrs", "manager.allowed_cidrs", "manager.image", "ssh_key_ids"}


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("name", "argument", "valid", "invalid"),
    [
        ("digitalocean.Domain", "zone", "example.com", "ample.com"),
        ("azure.Domain", "zone_id", f"{AZURE_ZONES}/example.com", f"{AZURE_ZONES}/example.org"),
        ("oracle.Logs", "retention_days", 60, 45),
    ],
)
def test_the_parts_of_a_cluster_warn_too(name: str, argument: str, valid: object, invalid: object) -> None:
    stack = TeamStack(App(), "shop", name.partition(".")[0], "VmCluster")
    shared = {"name": "shop.example.com", **stack.add_parts()}
    class_ = load(f"aether_infra.{name}")
    assert list_warnings(class_(stack, "valid", **shared, **{argument: valid})) == []
    [warning] = list_warnings(class_(stack, "invalid", **shared, **{argument: invalid}))
    assert warning.startswith(argument)


def test_the_rules_of_the_nodes_need_no_cloud() -> None:
    cluster = AetherCluster(
        name="orders",
        ports=Ports(management=8091),
        health=HealthCheck(timeout_seconds=10),
        settings={"cluster": {"tls": True}},
    )
    assert {each.path for each in FileRules(cluster, RC4_IMAGE).find_problems()} == {
        "cloud.health.timeout_seconds",
        "cluster.ports.management",
        "cluster.tls",
        "cluster.version",
    }


def test_a_reference_stops_only_the_rules_that_read_it() -> None:
    stack = TeamStack(App(), "shop", "kubernetes", "AetherWorkload")
    text = stack.add_variable("text").string_value
    workload = stack.add_cluster(
        "orders",
        image=RC4_IMAGE,
        max_nodes=None,
        environment={"DB_PASSWORD": text},
        settings={"app-http": {"security_mode": "jwt", "jwks_url": text, "issuer": text, "audience": text}},
        pod_labels={"team": text, "aether-role": "x"},
        resources={"requests": {"memory": "8Gi"}, "limits": {"memory": text}},
        stop_seconds=stack.add_variable("seconds", "number").number_value,
    )
    [reserved] = list_warnings(workload)
    assert reserved.startswith("pod_labels.aether-role: is reserved")
