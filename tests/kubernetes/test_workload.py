"""The nodes in a Kubernetes cluster."""

import json
import re
from functools import cache
from typing import Any

import kubernetes_validate
import pytest
from cdktf import App, TerraformStack, TerraformVariable, Testing
from edited_supervisor import change_bundle
from manifests import manifests, rejected_arguments

from aether_infra.bundle.start_command import start_command
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.kubernetes import AetherWorkload, StoredSecrets
from aether_infra.kubernetes.constructs.metrics_server import MetricsServer
from aether_infra.kubernetes.pools import SPOT_POOL, on_pool
from aether_infra.review.predict import predict_plans

type Document = dict[str, Any]
OLDEST_KUBERNETES = "1.32"
"""The oldest version that the managed clouds still run (as of 2026-11)."""


# The library would parse several megabytes of schemas for each manifest.
kubernetes_validate.utils.schema_contents = cache(kubernetes_validate.utils.schema_contents)


def declare(**arguments: Any) -> Document:
    """Synthesize a team's own stack with a metrics server and a cluster that exposes both ports."""
    stack = TerraformStack(App(), "team")
    workload = AetherWorkload(
        stack, "orders", image="example.com/node@sha256:0", plain_http=True, **arguments
    )
    workload.expose("application", ["0.0.0.0/0"], annotations={"example.com/kind": "nlb"}, service_port=443)
    workload.expose("management", ["10.0.0.0/8"], type="NodePort", node_port=30080)
    MetricsServer(stack, "metrics-server", pod=on_pool("system"))
    document: Document = json.loads(Testing.synth(stack))
    return document


@pytest.fixture(scope="module")
def everything() -> Document:
    """A cluster that uses every argument that the clouds pass."""
    return declare(
        max_nodes=9,
        zones=3,
        pod=on_pool("jvm") | {"image_pull_secrets": [{"name": "registry"}]},
        worker_pod=on_pool(SPOT_POOL),
        pod_labels={"example.com/identity": "true"},
        service_account_annotations={"example.com/role": "orders"},
        secrets={"DB_PASSWORD": "database/password"},
        stored_secrets=StoredSecrets(
            provider="aws", parameters={"objects": "[]"}, objects={"TOKEN": "token"}
        ),
        storage_class="fast",
        tags={"team": "orders"},
    )


def find(document: Document, type_: str, name: str) -> Any:
    """The object with this name."""
    objects = document["resource"][f"kubernetes_{type_}"].values()
    (found,) = [item for item in objects if item["metadata"]["name"] == name]
    return found


def core_pod(document: Document) -> Any:
    """The `spec` of the core nodes' pods."""
    return find(document, "stateful_set_v1", "aether-node")["spec"]["template"]["spec"]


def assert_valid(document: Document) -> None:
    """Validate a stack against the schemas of the provider, and of the oldest and newest Kubernetes."""
    assert rejected_arguments(document) == []
    for version in (OLDEST_KUBERNETES, kubernetes_validate.latest_version()):
        for manifest in manifests(document):
            kubernetes_validate.validate(manifest, version, strict=True)


@pytest.mark.further
def test_every_configuration_matches_the_schemas(document: Document) -> None:
    assert_valid(document)


@pytest.mark.further
def test_every_argument_matches_the_schemas(everything: Document) -> None:
    assert_valid(everything)


@pytest.mark.further
def test_the_peer_list_uses_the_pod_names(everything: Document) -> None:
    core = find(everything, "stateful_set_v1", "aether-node")["spec"]
    settings = find(everything, "config_map_v1", "aether-settings")["data"]
    peers = [peer.split(":") for peer in settings["CLUSTER_PEERS"].split(",")]
    assert len(peers) == int(core["replicas"]) == 3
    for number, (node_id, host, _) in enumerate(peers):
        assert node_id == f"aether-node-{number}"
        assert host == f"{node_id}.{core['service_name']}.aether.svc"
    headless = find(everything, "service_v1", core["service_name"])["spec"]
    assert headless["publish_not_ready_addresses"] is True
    (node_id, *_) = core["template"]["spec"]["container"][0]["env"]
    assert node_id == {"name": "NODE_ID", "value_from": {"field_ref": {"field_path": "metadata.name"}}}


@pytest.mark.parametrize(
    ("zones", "rule"), [(1, "ScheduleAnyway"), (2, "ScheduleAnyway"), (3, "DoNotSchedule")]
)
def test_losing_one_host_or_zone_keeps_the_quorum(zones: int, rule: str) -> None:
    document = declare(zones=zones)
    pod = core_pod(document)
    (apart,) = pod["affinity"]["pod_anti_affinity"]["required_during_scheduling_ignored_during_execution"]
    assert apart["topology_key"] == "kubernetes.io/hostname"
    by_zone = pod["topology_spread_constraint"][0]
    assert (by_zone["topology_key"], by_zone["max_skew"]) == ("topology.kubernetes.io/zone", 1)
    assert by_zone["when_unsatisfiable"] == rule
    assert find(document, "pod_disruption_budget_v1", "aether-pdb")["spec"]["max_unavailable"] == "1"


def test_no_change_replaces_the_stateful_set() -> None:
    before, after = (
        find(document, "stateful_set_v1", "aether-node")
        for document in (
            declare(tags={"team": "a"}, data_volume_gib=20),
            declare(tags={"team": "b"}, data_volume_gib=50, storage_class="fast", heap_mib=4096, max_nodes=5),
        )
    )
    for name in ("service_name", "selector", "pod_management_policy"):
        assert before["spec"][name] == after["spec"][name]
    assert before["metadata"]["name"] == after["metadata"]["name"]
    assert "spec[0].volume_claim_template" in before["lifecycle"]["ignore_changes"]


@pytest.mark.further
def test_variable_expansion_does_not_alter_the_command(everything: Document) -> None:
    (container,) = core_pod(everything)["container"]
    assert container["command"] == start_command(AetherCluster(name="orders"), "core")
    # Kubernetes replaces $$ by $, and $(NAME) if the container has that variable.
    assert not re.search(r"\$[$(]", container["command"][2])


def test_a_new_bundle_replaces_all_pods_and_deletes_nothing() -> None:
    old = declare(max_nodes=5)
    with change_bundle():
        new = declare(max_nodes=5)
    for type_, name in (("stateful_set_v1", "aether-node"), ("deployment_v1", "aether-worker")):
        before, after = (find(each, type_, name)["spec"]["template"] for each in (old, new))
        assert before["spec"]["volume"] != after["spec"]["volume"]
        # The runtime manager finds its outdated workers by this annotation.
        assert (
            len({each["metadata"]["annotations"]["aether-infra/settings"] for each in (before, after)}) == 2
        )
    (revision,) = (name for name in old["locals"] if "_final_" in name)
    assert old["locals"][revision] != new["locals"][revision]
    changes = predict_plans({"team": old}, {"team": new})["team"].resource_changes
    assert not [each.address for each in changes if each.deletes]


def test_readiness_probes_query_the_supervisor(everything: Document) -> None:
    workers = find(everything, "deployment_v1", "aether-worker")["spec"]["template"]["spec"]
    for pod in (core_pod(everything), workers):
        assert pod["container"][0]["readiness_probe"]["http_get"] == {"path": "/ready", "port": 8071}


def test_workers_are_updated_after_the_core_nodes(everything: Document) -> None:
    (core,) = everything["resource"]["kubernetes_stateful_set_v1"]
    workers = find(everything, "deployment_v1", "aether-worker")
    (gate,) = (name for name in everything["resource"]["terraform_data"] if "rollout-gate_result" in name)
    assert workers["depends_on"] == [f"kubernetes_stateful_set_v1.{core}", f"terraform_data.{gate}"]


def test_a_terminating_pod_drains_within_its_grace_period(everything: Document) -> None:
    pod = core_pod(everything)
    seconds = pod["container"][0]["lifecycle"]["pre_stop"]["exec"]["command"][-1].split()[-1]
    assert 0 < int(seconds) < pod["termination_grace_period_seconds"]


def test_keys_are_generated_and_never_stored_by_terraform(everything: Document) -> None:
    keys = find(everything, "secret_v1", "aether-keys")
    assert "data" not in keys
    variables = {item["name"]: item["value_from"] for item in core_pod(everything)["container"][0]["env"]}
    for name, value in keys["data_wo"].items():
        assert "${" in value
        assert variables[name] == {"secret_key_ref": {"name": "aether-keys", "key": name}}
    assert keys["data_wo"]["AETHER_API_KEY"] in keys["data_wo"]["AETHER_API_KEYS"]


@pytest.mark.further
@pytest.mark.parametrize("given", ["AETHER_API_KEYS", "AETHER_API_KEY"])
def test_configured_secrets_replace_only_themselves(given: str) -> None:
    """Without a list of keys, a node would accept unauthenticated requests."""
    document = declare(secrets={given: "own/key"})
    variables = {item["name"]: item["value_from"] for item in core_pod(document)["container"][0]["env"]}
    assert variables[given] == {"secret_key_ref": {"name": "own", "key": "key"}}
    (generated,) = {"AETHER_API_KEYS", "AETHER_API_KEY"} - {given}
    assert variables[generated] == {"secret_key_ref": {"name": "aether-keys", "key": generated}}


@pytest.mark.further
def test_only_a_trial_puts_core_nodes_on_one_host(workload: Any) -> None:
    usual, trial = (
        core_pod(workload(f"[cloud.kubernetes]\nsingle_host = {each}")) for each in ("false", "true")
    )
    assert usual["affinity"]["pod_anti_affinity"]
    assert "affinity" not in trial
    assert [pod["container"][0]["image_pull_policy"] for pod in (usual, trial)] == ["Always", "IfNotPresent"]


def test_the_headless_service_lists_the_tcp_ports_between_nodes(everything: Document) -> None:
    ports = find(everything, "service_v1", "aether-headless")["spec"]["port"]
    assert {each["port"] for each in ports} == {8071, 8080, 8090}


def test_network_policies_admit_only_the_intended_sources(everything: Document) -> None:
    nodes = {"match_labels": {"aether-cluster": "orders"}}
    policies = everything["resource"]["kubernetes_network_policy_v1"].values()
    assert all(policy["spec"]["pod_selector"] == nodes for policy in policies)
    clients = {"match_labels": {"aether-infra/management-client": "true"}}
    assert {policy["metadata"]["name"]: policy["spec"]["ingress"] for policy in policies} == {
        "aether-nodes": [
            {"from": [{"pod_selector": nodes}]},
            {"from": [{"pod_selector": {}}], "ports": [{"port": "8070"}]},
            {"from": [{"pod_selector": clients}], "ports": [{"port": "8080"}]},
            {"from": [{"namespace_selector": {}}], "ports": [{"port": "8071"}]},
        ],
        "aether-application": [{"from": [{"ip_block": {"cidr": "0.0.0.0/0"}}], "ports": [{"port": "8070"}]}],
        "aether-management": [{"from": [{"ip_block": {"cidr": "10.0.0.0/8"}}], "ports": [{"port": "8080"}]}],
    }


@pytest.mark.further
def test_the_load_balancer_admits_only_the_allowed_cidrs() -> None:
    stack = TerraformStack(App(), "team")
    workload = AetherWorkload(stack, "orders", image="node:1")
    workload.expose("management", ["10.0.0.0/8"])
    service = find(json.loads(Testing.synth(stack)), "service_v1", "aether-management")["spec"]
    assert (service["type"], service["load_balancer_source_ranges"]) == ("LoadBalancer", ["10.0.0.0/8"])


@pytest.mark.further
@pytest.mark.parametrize(
    ("arguments", "minimum", "maximum"),
    [
        ({"max_nodes": 5}, 1, 2),
        ({"min_nodes": 5, "max_nodes": 9}, 2, 6),
        ({"core_nodes": 5, "max_nodes": 6}, 1, 1),
    ],
)
def test_the_number_of_workers_stays_between_its_limits(
    arguments: dict[str, int], minimum: int, maximum: int
) -> None:
    document = declare(**arguments)
    scaler = find(document, "horizontal_pod_autoscaler_v2", "aether-worker")["spec"]
    assert (scaler["min_replicas"], scaler["max_replicas"]) == (minimum, maximum)
    assert (
        "spec[0].replicas" in find(document, "deployment_v1", "aether-worker")["lifecycle"]["ignore_changes"]
    )


@pytest.mark.further
def test_a_fixed_number_of_core_nodes_has_no_workers() -> None:
    assert "kubernetes_horizontal_pod_autoscaler_v2" not in declare(core_nodes=5)["resource"]


def test_the_namespace_name_can_be_unknown_until_apply() -> None:
    stack = TerraformStack(App(), "team")
    team = TerraformVariable(stack, "team", type="string").string_value
    AetherWorkload(stack, "orders", image="node:1", namespace=f"shop-{team}")
    document = json.loads(Testing.synth(stack))
    namespace = find(document, "service_v1", "aether")["metadata"]["namespace"]
    (existing,) = re.findall(r" : local\.([\w-]+)}$", namespace)
    assert document["locals"][existing] == "shop-${var.team}"


def test_invalid_arguments_add_no_constructs() -> None:
    stack = TerraformStack(App(), "team")
    with pytest.raises(ValueError, match="core_nodes must be 3, 5 or 7; got 4"):
        AetherWorkload(stack, "orders", image="node:1", core_nodes=4)
    assert stack.node.children == []


def test_hcl_distinguishes_blocks_from_maps() -> None:
    stack = TerraformStack(App(), "team")
    AetherWorkload(stack, "orders", image="node:1")
    hcl = stack.to_hcl_terraform()["hcl"]
    for block, value in (("security_context", "seccomp_profile"), ("selector", "match_labels")):
        assert re.search(rf"^{block} {{$", hcl, re.MULTILINE)
        assert value in hcl
    assert re.search(r"^labels = {$", hcl, re.MULTILINE)


def test_a_change_of_settings_replaces_the_pods(everything: Document) -> None:
    template = find(everything, "stateful_set_v1", "aether-node")["spec"]["template"]
    (settings,) = (name for name in everything["resource"]["kubernetes_config_map_v1"] if "settings" in name)
    digest = template["metadata"]["annotations"]["aether-infra/settings"]
    assert digest.startswith(f"${{sha256(jsonencode([merge(kubernetes_config_map_v1.{settings}.data,")


@pytest.mark.further
def test_a_sidecar_runs_beside_every_node_with_its_values_intact() -> None:
    stack = TerraformStack(App(), "team")
    workload = AetherWorkload(stack, "orders", image="node:1", max_nodes=5)
    workload.add_sidecar("otel", image="otel:1", environment={"A": "$(B) ${c}"}, secrets={"KEY": "otel/key"})
    with pytest.raises(ValueError, match="another container"):
        workload.add_sidecar("node", image="otel:1")
    with pytest.raises(ValueError, match="command must be a list"):
        workload.add_sidecar("proxy", image="proxy:1", command="serve")
    document = json.loads(Testing.synth(stack))
    assert rejected_arguments(document) == []
    workers = find(document, "deployment_v1", "aether-worker")["spec"]["template"]["spec"]
    for pod in (core_pod(document), workers):
        assert [each["name"] for each in pod["container"]] == ["node", "otel"]
        assert pod["container"][1]["env"][0] == {"name": "A", "value": "$$(B) $${c}"}


@pytest.mark.further
def test_grant_binds_one_role_to_the_nodes_and_mounts_their_token(everything: Document) -> None:
    assert core_pod(everything)["automount_service_account_token"] is False
    stack = TerraformStack(App(), "team")
    workload = AetherWorkload(stack, "orders", image="node:1", max_nodes=5)
    workload.grant(["get", "watch"], ["configmaps"], names=["flags"])
    workload.grant(["create"], ["jobs"], api_group="batch")
    with pytest.raises(ValueError, match="verbs must be a list"):
        workload.grant("get", ["pods"])
    document = json.loads(Testing.synth(stack))
    assert_valid(document)
    assert find(document, "role_v1", "aether-node")["rule"] == [
        {
            "api_groups": [""],
            "resources": ["configmaps"],
            "verbs": ["get", "watch"],
            "resource_names": ["flags"],
        },
        {"api_groups": ["batch"], "resources": ["jobs"], "verbs": ["create"]},
    ]
    (subject,) = find(document, "role_binding_v1", "aether-node")["subject"]
    workers = find(document, "deployment_v1", "aether-worker")["spec"]["template"]["spec"]
    for pod in (core_pod(document), workers):
        assert (pod["service_account_name"], pod["automount_service_account_token"]) == (
            subject["name"],
            True,
        )


def test_two_clusters_cannot_share_a_namespace() -> None:
    stack = TerraformStack(App(), "team")
    AetherWorkload(stack, "orders", image="node:1")
    with pytest.raises(ValueError, match="pass another namespace="):
        AetherWorkload(stack, "billing", image="node:1")


@pytest.mark.further
def test_allowed_cidrs_and_namespaces_reach_a_cluster_ip_service(workload: Any) -> None:
    document = workload(
        '[cloud.kubernetes]\nallowed_cidrs = ["10.244.0.0/16"]\nallowed_namespaces = ["edge"]'
    )
    (by_address,) = find(document, "network_policy_v1", "aether-application")["spec"]["ingress"]
    assert by_address["from"] == [{"ip_block": {"cidr": "10.244.0.0/16"}}]
    assert find(document, "network_policy_v1", "aether-from-edge")


@pytest.mark.further
def test_the_cli_is_told_about_keys_from_the_secret_store() -> None:
    stored = StoredSecrets(provider="aws", parameters={}, objects={"AETHER_CLIENT_KEY": "client"})
    document = declare(secrets={"AETHER_API_KEY": "mine/key"}, stored_secrets=stored)
    assert document["output"]["aether_cluster_orders"]["value"]["secrets"] == {
        "AETHER_API_KEY": "mine/key",
        "AETHER_CLIENT_KEY": "aether-secrets/AETHER_CLIENT_KEY",
    }


def test_the_rollout_gate_can_pause_the_core_nodes(everything: Document) -> None:
    strategy = find(everything, "stateful_set_v1", "aether-node")["spec"]["update_strategy"]
    assert '"OnDelete"' in strategy["type"]


def test_the_rollout_gate_reads_the_pods_in_the_plan_and_before_and_after_an_update(
    everything: Document,
) -> None:
    [stateful_set] = everything["resource"]["kubernetes_stateful_set_v1"]

    def find_moment(source: Document) -> str:
        if f"kubernetes_stateful_set_v1.{stateful_set}" in source.get("depends_on", ()):
            return "after"
        return "before" if "timestamp()" in source["metadata"]["name"] else "plan"

    assert sorted(map(find_moment, everything["data"]["kubernetes_pod_v1"].values())) == [
        "after",
        "before",
        "plan",
    ]


def test_the_rollout_gate_reads_every_core_node_in_its_namespace(everything: Document) -> None:
    sources = everything["data"]["kubernetes_pod_v1"].values()
    [declared] = everything["resource"]["kubernetes_namespace_v1"].values()
    assert {(each["count"], each["metadata"]["namespace"]) for each in sources} == {
        (3, declared["metadata"]["name"])
    }
