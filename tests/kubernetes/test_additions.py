"""What a team adds to the Kubernetes constructs keeps our defaults, and we keep theirs."""

import json
import re
from collections.abc import Callable
from typing import Any

import jsii
import pytest
from cdktf import App, Aspects, IAspect, TerraformStack, Testing

from aether_infra.kubernetes import AetherWorkload, KubernetesResource
from aether_infra.kubernetes.constructs.blocks import merge_blocks
from aether_infra.kubernetes.constructs.manager import Manager
from aether_infra.kubernetes.constructs.placement import ZONE, Placement
from aether_infra.kubernetes.shared_names import NODE_CONTAINER
from aether_infra.review.synthesized_stack import Stack

PREFERRED = "preferred_during_scheduling_ignored_during_execution"
REQUIRED = "required_during_scheduling_ignored_during_execution"


def create(**arguments: Any) -> AetherWorkload:
    return AetherWorkload(TerraformStack(App(), "team"), "orders", image="node:1.0.0-alpha", **arguments)


def synthesize(workload: AetherWorkload) -> Any:
    return json.loads(Testing.synth(TerraformStack.of(workload)))


def find_block(document: Any, resource: KubernetesResource) -> Any:
    return document["resource"][resource.terraform_resource_type][resource.friendly_unique_id]


@pytest.mark.parametrize(
    ("name", "default", "given", "merged"),
    [
        ("block", {"a": 1, "b": 1}, {"b": 2, "c": 2}, {"a": 1, "b": 2, "c": 2}),
        ("block", {"a": 1}, [{"b": 2}], {"a": 1, "b": 2}),
        ("block", {"a": 1}, None, None),
        ("blocks", [{"a": 1}], ({"a": 1}, {"a": 2}), [{"a": 1}, {"a": 2}]),
        ("blocks", [{"a": 1}], [], []),
        ("block", {"a": 1}, {}, {}),
        ("volume", [{"a": 1}], [], [{"a": 1}]),
        ("args", ["a"], ["b"], ["b"]),
        (
            "env",
            [{"name": "A", "value_from": {}}],
            {"name": "A", "value": "1"},
            [{"name": "A", "value": "1"}],
        ),
        ("container", [{"name": "a", "b": 1}], [{"name": "a", "c": 2}], [{"name": "a", "b": 1, "c": 2}]),
        ("dynamic", {"env": 1}, {"env": 2}, [{"env": 1}, {"env": 2}]),
    ],
)
def test_how_blocks_are_merged(name: str, default: Any, given: Any, merged: Any) -> None:
    before = repr(default)
    assert merge_blocks({name: default}, {name: given}) == {name: merged}
    assert repr(default) == before


@pytest.mark.further
def test_pod_arguments_keep_the_placement_and_the_security_of_every_pod() -> None:
    term = {"match_expressions": [{"key": "pool", "operator": "Exists"}]}
    pod = {
        "affinity": {"node_affinity": {REQUIRED: {"node_selector_term": [term]}}},
        "security_context": {"fs_group": "2000"},
        "volume": [{"name": "cache", "empty_dir": {}}],
    }
    workload = create(pod=pod, max_nodes=5, autoscaler=False)
    manager = Manager(
        TerraformStack.of(workload), "manager", workload=workload, image="manager:1", runtime={}, pod=pod
    )
    document = synthesize(workload)
    owners = (workload.stateful_set, workload.deployment, manager.deployment)
    core, _, managing = pods = [find_block(document, each)["spec"]["template"]["spec"] for each in owners]
    for each in pods:
        assert REQUIRED in each["affinity"]["node_affinity"]
        assert each["security_context"].items() >= {"fs_group": "2000", "run_as_non_root": True}.items()
        assert {"cache", "tmp"} < {volume["name"] for volume in each["volume"]}
    assert REQUIRED in core["affinity"]["pod_anti_affinity"]
    assert PREFERRED in managing["affinity"]["node_affinity"]


CORE = {"topology_key": "kubernetes.io/hostname", "label_selector": {"match_labels": {"aether-role": "core"}}}
SOFT = {PREFERRED: [{"weight": 100, "pod_affinity_term": CORE}]}
OTHER = CORE | {"label_selector": {"match_labels": {"app": "database"}}}


def avoid(rules: Any) -> dict[str, Any]:
    return {"affinity": {"pod_anti_affinity": rules}}


@pytest.mark.further
@pytest.mark.parametrize(
    ("pod", "required", "risks"),
    [
        (avoid(SOFT) | {"topology_spread_constraint": []}, 0, ["host", "zone"]),
        ({"affinity": {}}, 0, ["host"]),
        (avoid(SOFT | {REQUIRED: [CORE]}) | {"topology_spread_constraint": {"topology_key": ZONE}}, 1, []),
        (avoid({REQUIRED: [OTHER]}), 2, []),
    ],
)
def test_own_placement_replaces_ours_and_warns_if_it_is_weaker(
    pod: Any, required: int, risks: list[str]
) -> None:
    workload = create(pod=pod, zones=3)
    spec = find_block(synthesize(workload), workload.stateful_set)["spec"]["template"]["spec"]
    assert len(spec.get("affinity", {}).get("pod_anti_affinity", {}).get(REQUIRED, [])) == required
    assert (
        re.findall(r"loss of one (\w+) can cost", str([each.data for each in workload.node.metadata]))
        == risks
    )


def select(operator: str, *values: str) -> dict[str, Any]:
    return {
        "label_selector": [
            {"match_expressions": [{"key": "aether-role", "operator": operator, "values": values}]}
        ]
    }


@pytest.mark.parametrize(
    ("term", "is_ours"),
    [
        (select("In", "core"), True),
        (select("In", "worker"), False),
        (select("NotIn", "core"), False),
        (select("Exists"), True),
        (select("DoesNotExist"), False),
        (CORE | {"namespaces": ["orders"]}, True),
        (CORE | {"namespaces": ["billing"]}, False),
        ({"label_selector": {"match_labels": "${var.labels}"}}, False),
        ({"label_selector": {}}, True),
        ({}, False),
    ],
)
def test_which_anti_affinity_is_about_the_core_nodes(term: Any, *, is_ours: bool) -> None:
    assert (
        Placement(avoid({REQUIRED: [term]}), {"aether-role": "core"}, "orders").has_anti_affinity == is_ours
    )


@pytest.mark.further
def test_a_security_setting_removes_only_the_defaults_that_conflict_with_it() -> None:
    workload = create(worker_pod={"security_context": {"run_as_user": "0"}}, max_nodes=5)
    workload.add_sidecar("profiler", image="a:1", security_context={"privileged": True})
    workload.add_sidecar("root", image="a:1", security_context={"run_as_user": 0})
    document = synthesize(workload)
    core, worker = (
        find_block(document, each)["spec"]["template"]["spec"]
        for each in (workload.stateful_set, workload.deployment)
    )
    node, profiler, root = (each["security_context"] for each in core["container"])
    assert node.keys() - profiler.keys() == {"allow_privilege_escalation"}
    assert node["run_as_non_root"]
    assert root == node | {"run_as_user": 0, "run_as_non_root": False}
    assert not any(each["security_context"]["run_as_non_root"] for each in (worker, *worker["container"]))


@pytest.mark.further
def test_container_arguments_keep_the_memory_and_the_secrets_of_a_sidecar() -> None:
    workload = create()
    more = {"env": [{"name": "A", "value": "1"}], "resources": {"limits": {"cpu": "1"}}}
    workload.add_sidecar("otel", image="otel:1", memory_mib=64, secrets={"KEY": "otel/key"}, **more)
    _, sidecar = find_block(synthesize(workload), workload.stateful_set)["spec"]["template"]["spec"][
        "container"
    ]
    assert sidecar["resources"]["limits"] == {"cpu": "1", "memory": "64Mi"}
    assert [each["name"] for each in sidecar["env"]] == ["KEY", "A"]


@pytest.mark.further
def test_a_deployment_that_restarts_on_new_keys_keeps_its_lifecycle() -> None:
    workload = create()
    lifecycle = {"prevent_destroy": True, "ignore_changes": ["spec[0].replicas"]}
    own = KubernetesResource(
        TerraformStack.of(workload), "own", "deployment_v1", name="own", lifecycle=lifecycle
    )
    workload.restart_on_new_keys(own)
    merged = find_block(synthesize(workload), own)["lifecycle"]
    assert (merged["prevent_destroy"], merged["ignore_changes"][0]) == (True, "spec[0].replicas")
    assert len(merged["replace_triggered_by"]) == 1


@jsii.implements(IAspect)
class Edit:
    def __init__(self, function: Callable[[KubernetesResource], object]) -> None:
        self._function = function

    def visit(self, node: object) -> None:
        if isinstance(node, AetherWorkload):
            self._function(node.stateful_set)


@pytest.mark.further
@pytest.mark.parametrize(
    "edit",
    [
        lambda each: each.add_override("spec.update_strategy.rolling_update.partition", 2),
        lambda each: each.add_override("spec", {"update_strategy": {"rolling_update": {"partition": 2}}}),
        lambda each: each.arguments["spec"]["update_strategy"]["rolling_update"].update(partition=2),
    ],
)
def test_an_own_update_strategy_wins_with_a_warning(edit: Callable[[KubernetesResource], object]) -> None:
    workload = create()
    Aspects.of(workload).add(Edit(edit))
    strategy = find_block(synthesize(workload), workload.stateful_set)["spec"]["update_strategy"]
    assert strategy == {"type": "RollingUpdate", "rolling_update": {"partition": 2}}
    [warning] = (each.data for each in workload.stateful_set.node.metadata if "warn" in each.type)
    assert "does not pause an update" in warning


@pytest.mark.further
def test_the_revision_includes_what_an_aspect_changes() -> None:
    workload = create()
    Aspects.of(workload).add(Edit(lambda each: each.add_override("spec.template.spec.host_pid", value=False)))
    [final] = (each for name, each in synthesize(workload)["locals"].items() if "_final_" in name)
    assert final["template"]["spec"]["host_pid"] is False


def list_warnings(construct: Any) -> str:
    return "\n".join(each.data for each in construct.node.metadata if each.type == "@cdktf/warn")


@pytest.mark.further
@pytest.mark.parametrize("empty", [{}, [], [{}]])
def test_an_empty_security_context_keeps_what_a_pod_needs_to_start(empty: Any) -> None:
    workload = create(pod={"security_context": empty})
    workload.add_sidecar("writable", image="a:1", security_context=empty)
    workload.add_sidecar("same", image="a:1", security_context={"capabilities": empty})
    spec = find_block(synthesize(workload), workload.stateful_set)["spec"]["template"]["spec"]
    node, writable, same = (each["security_context"] for each in spec["container"])
    assert spec["security_context"] == workload.security_context
    assert node.keys() - writable.keys() == {"read_only_root_filesystem"}
    assert same == node
    assert "pass run_as_user=None" in list_warnings(workload)


def test_the_dependencies_of_a_cluster_keep_their_order_of_replacement() -> None:
    assert not Stack(synthesize(create())).created_before_deletion


def edit_mounts(mounts: Any) -> dict[str, Any]:
    return {"container": [{"name": NODE_CONTAINER, "volume_mount": mounts}]}


@pytest.mark.parametrize("argument", ["pod", "worker_pod"])
@pytest.mark.parametrize(
    ("removal", "remedy"),
    [
        ({"volume": None}, {}),
        ({"container": None}, {}),
        ({"volume": [{"name": "aether-bundle"}]}, {"volume": [{"name": "bundle"}]}),
        (edit_mounts(None), edit_mounts([])),
        (edit_mounts([{"mount_path": "/bundle"}]), edit_mounts([{"mount_path": "/certificates"}])),
    ],
)
def test_removing_the_bundle_is_rejected(argument: str, removal: Any, remedy: Any) -> None:
    with pytest.raises(ValueError, match=f"^{argument} removes or replaces .* without which no node starts"):
        create(max_nodes=5, **{argument: removal})
    create(max_nodes=5, **{argument: remedy})


def test_removing_a_default_that_the_pods_depend_on_warns() -> None:
    node = {"name": NODE_CONTAINER, "readiness_probe": {}, "lifecycle": None, "resources": {"limits": {}}}
    workload = create(pod={"container": [node]}, worker_pod={"security_context": None}, max_nodes=5)
    assert re.findall(r"(\w+) removes ([\w.]+)", list_warnings(workload)) == [
        ("pod", "readiness_probe"),
        ("pod", "lifecycle.pre_stop"),
        ("pod", "resources.limits"),
        ("worker_pod", "security_context.run_as_user"),
        ("worker_pod", "security_context.seccomp_profile"),
    ]
    pod = {"container": {"name": "manager", "readiness_probe": []}}
    manager = Manager(
        TerraformStack.of(workload), "manager", workload=workload, image="a:1", runtime={}, pod=pod
    )
    assert "pod removes readiness_probe" in list_warnings(manager)
