"""Which keys enable workers, what that changes on each compute type, and how long a node waits for a request."""

import json
import re
import tomllib
from pathlib import Path
from typing import Any

import pytest
import tomli_w
from cdktf import App
from edits import COMPUTE_TYPES, DIRECTORY
from node_blocks import list_blocks, list_nodes
from stack_json import render_app, resources
from stack_order import find_dependencies
from team_stacks import TeamStack, load

from aether_infra.clouds import load_config_text
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.config.problems import walk
from aether_infra.review.changes import review_change

STANDALONE = 'worker_mode = "standalone"'
MANAGER = 'manager = { enabled = true, image = "example.com/manager:1" }'
SIZES = {
    "aws_appautoscaling_target": "max_capacity",
    "aws_autoscaling_group": "max_size",
    "azurerm_monitor_autoscale_setting": "maximum",
    "digitalocean_droplet_autoscale": "max_instances|target_number_instances",
    "google_compute_region_autoscaler": "max_replicas",
    "google_compute_region_instance_group_manager": "target_size",
    "kubernetes_deployment_v1": "replicas",
    "kubernetes_horizontal_pod_autoscaler_v2": "max_replicas",
    "oci_autoscaling_auto_scaling_configuration": "max",
    "oci_core_instance_pool": "size",
}
"""The arguments that set or limit the number of workers, by resource type."""
every_compute_type = pytest.mark.parametrize("name", COMPUTE_TYPES)
GROUPS = re.compile(
    r"(aws_ecs_service|aws_autoscaling_group|azurerm_linux_virtual_machine_scale_set|digitalocean_droplet_autoscale|"
    r"google_compute_region_instance_group_manager|kubernetes_deployment_v1|oci_core_instance_pool)\..*worker"
)
CORE_NODES = re.compile(
    r"(aws_ecs_service|aws_ssm_association|azurerm_virtual_machine_run_command|digitalocean_droplet|"
    r"google_compute_instance_group_manager|oci_core_instance)\..*node-\d|kubernetes_stateful_set_v1\."
)
DESIGN_CARD = """
[cloud]
provider = "aws"
[cloud.aws]
region = "us-west-2"
vpc_cidr = "10.0.0.0/16"
instance_type = "m6i.large"
min_nodes = 3
max_nodes = 10
ecr_repository = "aether-node"
certificate_arn = "arn:aws:acm:us-west-2:123456789012:certificate/12345678-1234-1234-1234-123456789012"
[cloud.gcp]
project = "my-project"
region = "us-central1"
zone = "us-central1-a"
machine_type = "e2-standard-4"
[cloud.azure]
subscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"
resource_group = "aether-rg"
location = "westus2"
vm_size = "Standard_D4s_v3"
"""


def example(name: str, *keys: str) -> str:
    """An example with more keys in `[cloud]`."""
    text = (DIRECTORY / f"{name}.toml").read_text("utf-8")
    return text.replace("[cloud]\n", "\n".join(["[cloud]", *keys, ""]))


def find_block(stacks: dict[str, Any], prefix: str) -> Any:
    [block] = (block for address, block in list_blocks(stacks).items() if address.startswith(prefix))
    return block


def assert_only_workers_are_standalone(stacks: dict[str, Any]) -> None:
    roles = set()
    for address, text in list_nodes(stacks).items():
        role = "worker" if re.search("worker|launch", address) else "core"
        assert set(re.findall(r"/supervisor/start\.sh (\w+)", text)) == {role}, address
        roles.add(role)
    assert roles == {"core", "worker"}


def list_resources(stacks: dict[str, Any]) -> dict[str, Any]:
    return {
        f"{type_}.{id_}": block
        for stack in stacks.values()
        for type_, ids in stack["resource"].items()
        for id_, block in ids.items()
    }


def most_workers(stacks: dict[str, Any]) -> int:
    sizes = []
    for address, block in list_resources(stacks).items():
        arguments = SIZES.get(address.partition(".")[0])
        if arguments and "worker" in json.dumps(block):
            found = (size for path, size in walk(block, "") if re.search(rf"\b({arguments})$", path))
            sizes += [int(size) * block.get("count", 1) for size in found]
    return max(sizes, default=0)


@every_compute_type
def test_each_key_enables_workers(name: str) -> None:
    cloud = name.partition("-")[0]

    def count_workers(*shared: str, **keys: Any) -> int:
        tables = tomllib.loads(example(name, *shared))
        tables["cloud"][cloud] |= keys
        config = load_config_text(tomli_w.dumps(tables))
        return config.aether_cluster(config.sections[cloud]).max_workers

    assert count_workers() == 0
    assert count_workers(STANDALONE) == count_workers(MANAGER) == 7
    assert count_workers("scaling.cpu_target_percent = 60") == 7
    assert count_workers(min_nodes=4) == count_workers(max_nodes=10) == 7
    if cloud not in {"digitalocean", "kubernetes"}:
        assert count_workers(spot=True) == 7


@pytest.mark.further
@every_compute_type
def test_only_a_file_with_workers_has_resources_for_them(synthesize: Any, name: str) -> None:
    for text, workers in ((example(name), 0), (example(name, STANDALONE), 7)):
        stacks = synthesize(text)
        assert most_workers(stacks) == workers
        assert len([*filter(GROUPS.match, list_resources(stacks))]) == bool(workers)
        for stack in stacks.values():
            runtime = stack["output"]["runtime"]["value"]
            assert (runtime["release"], runtime["max_nodes"]) == ("1.0-alpha", 3 + workers)
    remaining = [each for each in list_resources(synthesize(example(name))) if "worker" in each]
    # The guard against deleting a spot node pool must outlive the workers.
    assert all(each.startswith("terraform_data.nodes_worker-machines") for each in remaining), remaining


@pytest.mark.further
@every_compute_type
def test_adding_or_removing_workers_restarts_no_core_node(synthesize: Any, name: str) -> None:
    without, with_workers = synthesize(example(name)), synthesize(example(name, STANDALONE))
    for old, new in ((without, with_workers), (with_workers, without)):
        findings = [each for review in review_change(old, new).values() for each in review.findings]
        assert not [each for each in findings if each.is_destructive or each.effect == "restart"]
    before, after = list_resources(with_workers), list_resources(without)
    for address in filter(re.compile(r"\w+_(node_pool|node_group|addon)\.").match, before):
        assert after[address] == before[address], "other pods use the node pools too"


@pytest.mark.further
@every_compute_type
def test_the_workers_are_updated_after_every_core_node(synthesize: Any, name: str) -> None:
    graph = {
        address: before
        for stack in synthesize(example(name, STANDALONE)).values()
        for address, before in find_dependencies(stack).items()
    }
    [group] = filter(GROUPS.match, graph)
    core_nodes = set(filter(CORE_NODES.match, graph))
    assert core_nodes
    assert core_nodes <= graph[group]


@pytest.mark.further
def test_the_design_card_scales_from_three_to_ten_nodes(synthesize: Any) -> None:
    stack = synthesize(DESIGN_CARD)["aws"]
    [target] = resources(stack, "aws_appautoscaling_target")
    assert (target["min_capacity"], target["max_capacity"]) == (0, 7)
    [policy] = resources(stack, "aws_appautoscaling_policy")
    tracking = policy["target_tracking_scaling_policy_configuration"]
    *inputs, demand = tracking["customized_metric_specification"]["metrics"]
    for node in ("node_1", "node_2", "node_3"):
        assert node in {each["id"] for each in inputs}
        assert node in demand["expression"]
    assert_only_workers_are_standalone({"aws": stack})


@pytest.mark.further
@pytest.mark.parametrize("name", ["aws", "aws-ec2", "azure-vm", "oracle-vm"])
def test_busy_core_nodes_add_workers(synthesize: Any, name: str) -> None:
    """The autoscalers of the other compute types can measure only their own group."""
    is_policy = re.compile(r"\w+(scaling_policy|autoscale_setting|scaling_configuration)\.").match
    found = list_resources(synthesize(example(name, STANDALONE)))
    [address] = filter(is_policy, found)
    assert re.search(r"node-[1*]", json.dumps(found[address]))


@every_compute_type
def test_more_core_nodes_enable_no_workers(name: str) -> None:
    text = re.sub(r"(?m)^nodes = 3", "nodes = 5", example(name))
    [section] = load_config_text(text).sections.values()
    assert (section.core_nodes, section.max_nodes) == (5, 5)


@pytest.mark.weekly(except_first=True)
@pytest.mark.emulated
@pytest.mark.parametrize("name", COMPUTE_TYPES)
def test_one_line_adds_workers_that_start_in_their_own_role(synthesize: Any, name: str) -> None:
    text = example(name, STANDALONE)
    config = load_config_text(text)
    assert [section.max_nodes for section in config.sections.values()] == [10]
    assert not [each for each in config.warnings if "worker" in str(each)]
    assert_only_workers_are_standalone(synthesize(text))


@pytest.mark.further
def test_no_service_sends_management_requests_to_a_worker(synthesize: Any) -> None:
    stacks = synthesize(f'[cloud]\n{STANDALONE}\n[cloud.kubernetes]\nmanagement_cidrs = ["10.0.0.0/8"]')
    pod = find_block(stacks, "kubernetes_deployment_v1")["spec"]["template"]
    named = {each["name"]: each["container_port"] for each in pod["spec"]["container"][0]["port"]}
    targets = [
        port.get("target_port", port["port"])
        for service in stacks["kubernetes-workload"]["resource"]["kubernetes_service_v1"].values()
        if service["spec"]["selector"].items() <= pod["metadata"]["labels"].items()
        for port in service["spec"]["port"]
    ]
    assert {named.get(each) if isinstance(each, str) else each for each in targets} == {8070, None}


@pytest.mark.emulated
def test_a_worker_in_our_node_pool_gets_its_own_vm_and_time_to_warm_up(synthesize: Any) -> None:
    stacks = synthesize(example("gcp", STANDALONE))
    pod = find_block(stacks, "kubernetes_deployment_v1")["spec"]["template"]["spec"]
    [[rule]] = pod["affinity"]["pod_anti_affinity"].values()
    assert rule["label_selector"] == {"match_labels": {"aether-cluster": "aether"}}
    behavior = find_block(stacks, "kubernetes_horizontal_pod_autoscaler")["spec"]["behavior"]
    assert behavior["scale_up"]["stabilization_window_seconds"] == 60


@pytest.mark.emulated
@pytest.mark.parametrize(
    ("name", "rules"), [("aws", "aws_vpc_security_group_egress"), ("kubernetes", "kubernetes_network_policy")]
)
def test_the_manager_reaches_the_health_port(synthesize: Any, name: str, rules: str) -> None:
    """The other clouds do not restrict its egress in the network, to which that port is open."""
    blocks = list_blocks(synthesize(example(name, STANDALONE, MANAGER)))
    assert any("8071" in str(blocks[each]) for each in blocks if re.match(rf"{rules}.*manager", each))


@pytest.mark.emulated
def test_no_cloud_replaces_a_worker_whose_management_api_is_busy(synthesize: Any) -> None:
    template = find_block(
        synthesize(example("gcp-vm", STANDALONE)), "google_compute_instance_template.nodes_w"
    )
    assert "--to-ports 8071" in template["metadata"]["user-data"]
    scale_set = find_block(synthesize(example("azure-vm", STANDALONE)), "azurerm_linux_virtual_machine_scale")
    assert "8071" in scale_set["extension"][0]["settings"]


@pytest.mark.emulated
@pytest.mark.parametrize(("nodes", "step"), [(3, 2), (7, 3)])
def test_azure_watches_the_core_nodes_with_at_most_ten_rules(synthesize: Any, nodes: int, step: int) -> None:
    text = example("azure-vm", STANDALONE).replace("\nnodes = 3", f"\nnodes = {nodes}")
    [profile] = find_block(synthesize(text), "azurerm_monitor_autoscale_setting")["profile"]
    actions = [
        (each["scale_action"]["direction"], each["scale_action"]["cooldown"]) for each in profile["rule"]
    ]
    assert actions == [("Increase", "PT5M")] * 6 + [("Decrease", "PT5M")] * 4
    surges = [each["scale_action"] for each in profile["rule"] if each["metric_trigger"]["threshold"] == 80]
    assert {each["type"]: each["value"] for each in surges} == {"PercentChangeCount": 67, "ChangeCount": step}
    assert profile["capacity"]["minimum"] == 1


@pytest.mark.emulated
def test_oracle_removes_a_worker_only_if_every_node_is_idle(synthesize: Any) -> None:
    [policy] = find_block(synthesize(example("oracle-vm", STANDALONE)), "oci_autoscaling")["policies"]
    grow, shrink = (each["metric"]["query"] for each in policy["rules"])
    assert re.search(r"node-\*.*mean\(\) > 60$", grow)
    assert re.search(r"node-\*.*max\(\) < 30$", shrink)


@pytest.mark.emulated
def test_a_new_oracle_autoscaler_starts_from_the_current_size(synthesize: Any) -> None:
    autoscaler = find_block(synthesize(example("oracle-vm", STANDALONE)), "oci_autoscaling")
    [policy] = autoscaler["policies"]
    assert re.search(
        r"min\(max\(data\.oci_core_instance_pool\.\S+\.size, 0\), 7\)}", policy["capacity"]["initial"]
    )
    assert autoscaler["lifecycle"]["ignore_changes"] == ["policies[0].capacity[0].initial"]
    assert [each["action"]["value"] for each in policy["rules"]] == [2, -1]


@pytest.mark.emulated
def test_ec2_waits_for_a_new_worker_and_replaces_none_that_leaves_the_load_balancer(synthesize: Any) -> None:
    stacks = synthesize(example("aws-ec2", STANDALONE))
    group = find_block(stacks, "aws_autoscaling_group")
    assert group["instance_refresh"]["preferences"]["instance_warmup"] == "900"
    assert group["health_check_type"] == "EC2"
    assert "set-instance-health" in find_block(stacks, "aws_launch_template")["user_data"]
    assert "autoscaling:SetInstanceHealth" in json.dumps(stacks)


def test_the_argument_alone_gives_a_cluster_that_scales(tmp_path: Path) -> None:
    stack = TeamStack(App(outdir=str(tmp_path)), "shop", "kubernetes", "AetherWorkload")
    cluster = stack.add_cluster("orders", worker_mode="standalone", max_nodes=None).cluster
    assert (cluster.has_workers, cluster.min_nodes, cluster.max_nodes) == (True, 3, 10)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"worker_mode": "alone"}, "worker_mode.*standalone"),
        ({"cluster": AetherCluster(name="orders")}, "contradicts cluster="),
    ],
)
def test_a_construct_rejects_the_mode(tmp_path: Path, arguments: dict[str, Any], message: str) -> None:
    stack = TeamStack(App(outdir=str(tmp_path)), "shop", "kubernetes", "AetherWorkload")
    with pytest.raises(ValueError, match=message):
        stack.add_cluster("orders", max_nodes=None, **{"worker_mode": "standalone", **arguments})


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("[cloud.kubernetes]", "65s"),
        ("cloud.aws.idle_timeout_seconds = 300", "305s"),
        (example("azure").replace("[cloud.azure]\n", "[cloud.azure]\nidle_timeout_seconds = 250\n"), "305s"),
        ('app-http.forward_timeout = "9s"\n[cloud.aws]', "9s"),
        ("app-http.forward_timeout_ms = 9000\n[cloud.aws]", None),
    ],
    ids=["default", "longer", "rounded", "explicit", "explicit in ms"],
)
def test_a_node_waits_longer_than_the_load_balancer(text: str, expected: str | None) -> None:
    config = load_config_text(text)
    [cluster] = map(config.aether_cluster, config.sections.values())
    assert tomllib.loads(cluster.settings_file)["app-http"].get("forward_timeout") == expected


@pytest.mark.further
@pytest.mark.parametrize(
    "path",
    ["aws.FargateCluster", "azure.VmCluster", "digitalocean.DoksCluster", "digitalocean.VmCluster", "gcp.GkeCluster",
     "gcp.VmCluster", "oracle.VmCluster"],
)  # fmt: skip
def test_a_construct_follows_its_load_balancer(path: str, tmp_path: Path) -> None:
    stack = TeamStack(App(outdir=str(tmp_path)), "shop", *path.split("."))
    assert 'forward_timeout = "305s"' in add_cluster(stack, 300).cluster.settings_file


@pytest.mark.further
def test_the_idle_timeout_can_be_a_reference(tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    stack = TeamStack(app, "shop", "aws", "FargateCluster")
    add_cluster(stack, stack.add_variable("idle", "number").number_value)
    text = json.dumps(render_app(app)["shop"])
    assert "e+289" not in text
    assert re.search(r"forward_timeout = \W+var\.idle\W+s", text)


def add_cluster(stack: TeamStack, idle_timeout_seconds: float) -> Any:
    arguments: dict[str, Any] = {"idle_timeout_seconds": idle_timeout_seconds}
    if "load_balancer" in stack.parameters:
        network = stack.add_parts("network") if stack.cloud == "aws" else {}
        class_ = load(f"aether_infra.{stack.cloud}.LoadBalancer")
        arguments = {"load_balancer": class_(stack, "lb", name="shop", **network, **arguments)}
        arguments["plain_http"] = stack.cloud == "gcp"  # Its load balancer is always public.
    return stack.add_cluster("orders", **arguments, **stack.add_parts())
