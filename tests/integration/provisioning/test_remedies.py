"""Each refusal of `deploy` and `destroy` prints a remedy, which leads to a healthy or a fully deleted cluster.

The scenarios share one API server and one initialized project, and most of them one cluster.
"""

import json
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import chdir
from pathlib import Path
from unittest.mock import patch

import pytest
from attrs import frozen
from control_plane import wait_until
from remedy_rig import REFUSALS, STACK, STATE, Operator, open_operator
from servers import reserve_port

from aether_infra.output.directory import read_stack
from configs import ROOT

pytestmark = pytest.mark.timeout(1800)
type Steps = Callable[[Operator], None]
NEED_A_CLOUD = {
    "bastion_in_network",
    "host_name_taken",
    "infrastructure_state_lost",
    "listener_rules_unknown",
    "requirements_unmet",
    "wrong_account",
}
"""No Kubernetes cluster gives these. The tests in `tests/provisioning/` follow their remedies with fakes."""
IN_CI = {"obstacles_to_destroy"}
"""The other scenarios run weekly."""
UNSCHEDULABLE = "cloud.kubernetes.node_selector.pool"


@frozen
class Scenario:
    """What an operator does, and the refusals that they meet."""

    steps: Steps
    refusals: set[str]
    needs_cluster: bool
    """Whether it starts with a healthy cluster, or with none."""


SCENARIOS: list[Scenario] = []


def reaches(*refusals: str, needs_cluster: bool = True) -> Callable[[Steps], None]:
    """Register a scenario."""
    return lambda steps: SCENARIOS.append(Scenario(steps, set(refusals), needs_cluster))


@reaches("unsupported_options", "workspace_with_local_state")
def leftover_variables(operator: Operator) -> None:
    os.environ |= {
        "TF_CLI_ARGS_plan": "-target=a.b -parallelism=4",
        "TF_CLI_ARGS": "-state=x",
        "TF_WORKSPACE": "blue",
    }
    operator.is_refused("deploy", "unsupported_options")
    operator.follow()
    assert "-parallelism=4" in os.environ.values()
    operator.is_refused("deploy", "workspace_with_local_state")
    operator.follow()
    operator.deploy()


@reaches("state_damaged", "cluster_without_state", "state_of_another_cluster", "two_states")
def mixed_up_state_files(operator: Operator) -> None:
    content = STATE.read_bytes()
    Path(f"{STATE}.backup").write_bytes(content)
    for line, left, refusal in (
        ("deploy", content[:99], "state_damaged"),
        ("deploy", b"", "cluster_without_state"),
        ("destroy", b"", "cluster_without_state"),
    ):
        STATE.write_bytes(left)
        operator.is_refused(line, refusal)
        operator.follow("To restore")
        assert STATE.read_bytes() == content

    shutil.copy(STATE, STATE.name.replace("shop", "billing"))
    operator.configure({"cluster.name": "billing"})
    operator.is_refused("deploy", "state_of_another_cluster")
    operator.follow()

    Path("application").mkdir(exist_ok=True)
    with chdir("application"):
        STATE.write_text("{}", "utf-8")
        operator.is_refused("deploy", "two_states")
        operator.follow(f"../{STATE}")
        operator.deploy()
        assert not Path("cdktf.out").exists()


@reaches("protected_resource_deleted", "place_changed")
def deleted_stateful_set(operator: Operator) -> None:
    operator.shell("kubectl --namespace shop delete statefulset aether-node")
    operator.is_refused("deploy", "protected_resource_deleted")
    operator.shell("kubectl config set-context other --cluster=test --user=admin")
    operator.at_prompt = lambda: operator.shell("kubectl config use-context other")
    operator.follow(code=1)
    assert operator.refused == ["place_changed"]
    operator.at_prompt = lambda: None
    operator.shell("kubectl config use-context production")
    operator.follow()
    operator.assert_healthy()


@reaches("destructive_plan", "protected_plan")
def destructive_changes(operator: Operator) -> None:
    operator.configure({"cloud.protect": False})
    operator.is_refused("deploy", "destructive_plan")
    operator.follow()
    operator.configure({"cloud.protect": True})
    operator.deploy()
    operator.configure({"cluster.ports.cluster": 8091})
    operator.is_refused("deploy", "protected_plan")
    operator.follow()
    operator.assert_healthy()
    assert operator.config["cloud.protect"]


@reaches("repairs_needed", "jar_sizes_unknown")
def large_jar_without_the_repairs(operator: Operator) -> None:
    aether = operator.aether
    demo = ROOT / "apps/demo"
    with patch.object(aether, "storage", "ok"):
        assert operator.cli(f"app deploy {demo}/blueprint.toml {demo}/demo-hello-1.0.0.jar") == 0
        aether.jars["com.example:demo-hello:1.0.0"] = bytes(7 * 2**20)
        operator.configure({"cloud.repairs": False})
        operator.is_refused("deploy --allow-destructive", "repairs_needed")
        operator.follow()
        operator.assert_healthy()

    aether.config.clear()  # as just after a restart of all core nodes
    operator.configure({"cloud.repairs": None})
    operator.deploy()
    operator.configure({"cloud.repairs": False})
    operator.is_refused("deploy", "jar_sizes_unknown")
    operator.follow()
    operator.assert_healthy()


@reaches("cluster_not_found")
def deleted_namespace_and_restored_backup(operator: Operator) -> None:
    content = STATE.read_bytes()
    operator.shell("kubectl delete namespace shop")
    operator.is_refused("deploy", "cluster_not_found")
    operator.follow("was deleted")
    assert "adopting priority class" in operator.output
    operator.assert_healthy()
    [archive] = Path().glob("*.archived")
    assert archive.read_bytes() == content

    # The former state now meets objects with the same names and new UIDs, as after a restore.
    archive.replace(STATE)
    operator.is_refused("deploy", "cluster_not_found")
    operator.follow("restored from a backup")
    operator.deploy()


@reaches("backend_changed", "state_locked", "cluster_not_found")
def remote_state_and_recreated_kubernetes(operator: Operator) -> None:
    states = operator.states
    prefix = "cloud.state.stacks.kubernetes-workload"
    operator.configure({"cloud.state.backend": "http", "cloud.state.address": f"{states.url}/unused"})
    operator.configure({f"{prefix}.{each}address": f"{states.url}/shop" for each in ("", "lock_", "unlock_")})
    operator.is_refused("deploy", "backend_changed")
    operator.follow("To move")

    states.locks["/shop"] = json.dumps(
        {"ID": "left-by-a-killed-job", "Operation": "OperationTypeApply"}
    ).encode()
    operator.is_refused("deploy", "state_locked")
    assert "force-unlock -force left-by-a-killed-job" in operator.output
    operator.follow()

    operator.configure({"cloud.environment.RELEASE": "2"})
    with patch.object(states, "is_writable", new=False):
        assert operator.cli("deploy") == 1
    assert (STACK / "errored.tfstate").exists()
    operator.follow("save the state")
    operator.deploy()

    stored = json.loads(states.stored["/shop"])
    operator.recreate_kubernetes()
    operator.is_refused("destroy --force", "cluster_not_found")
    operator.follow()
    [archive] = Path().glob("*.archived")
    assert json.loads(archive.read_bytes())["resources"] == stored["resources"]
    assert json.loads(states.stored["/shop"])["resources"] == []
    operator.deploy()


@reaches("wrong_setting", "not_gone", "step_failed")
def obstacles_to_destroy(operator: Operator) -> None:
    operator.configure({"cloud.kubernetes.namespace": "other"})
    operator.is_refused("destroy", "wrong_setting")
    operator.follow()
    operator.is_refused("destroy --forget", "not_gone")
    broken = Path("broken/kubectl").resolve()
    broken.parent.mkdir(exist_ok=True)
    broken.write_text("#!/bin/sh\nexit 1\n", "utf-8")
    broken.chmod(0o700)
    with patch.dict(os.environ, PATH=f"{broken.parent}{os.pathsep}{os.environ['PATH']}"):
        operator.follow(code=1)
        assert operator.refused == ["step_failed"]
        operator.follow()
    assert "Retain may remain" in operator.output
    operator.assert_deleted()

    assert operator.cli("destroy") == 0
    volumes = operator.core.list_persistent_volume().items
    assert volumes
    assert all(f"PersistentVolume {each.metadata.name}" in operator.output for each in volumes)


@reaches("cluster_unreachable", "cluster_without_state")
def deleted_kubernetes_and_a_second_cluster(operator: Operator) -> None:
    operator.shell(f"kubectl config set-cluster deleted --server=https://127.0.0.1:{reserve_port()}")
    operator.shell("kubectl config set-context deleted --cluster=deleted --user=admin")
    operator.shell("kubectl config use-context deleted")
    operator.is_refused("destroy", "cluster_unreachable")
    operator.follow()
    assert not operator.read_state()

    operator.shell("kubectl config use-context production")
    operator.is_refused("deploy", "cluster_without_state")
    assert ".archived" in operator.output
    operator.follow("second cluster")
    operator.assert_healthy()


@reaches("stale_secrets")
def objects_that_the_state_lacks(operator: Operator) -> None:
    """A killed Terraform has not recorded what it was creating."""
    resources = [each for each in json.loads(STATE.read_bytes())["resources"] if each["mode"] == "managed"]
    lost = [
        f"{each['type']}.{each['name']}"
        for each in resources
        if each["type"] in {"kubernetes_stateful_set_v1", "kubernetes_network_policy_v1"}
        or "client-key" in each["name"]
        or each["name"] == "protected"
    ]
    operator.shell(f"terraform -chdir={STACK} state rm {' '.join(lost)}")
    operator.is_refused("deploy", "stale_secrets")
    operator.follow()
    assert "adopting the core nodes" in operator.output
    operator.assert_healthy()
    operator.shell(f"terraform -chdir={STACK} plan -detailed-exitcode")


@reaches("search_failed", needs_cluster=False)
def few_permissions_and_an_administrators_volumes(operator: Operator) -> None:
    kinds = (
        "services,secrets,configmaps,serviceaccounts,pods,endpoints,events,statefulsets,poddisruptionbudgets"
    )
    operator.shell(f"kubectl create clusterrole team '--verb=*' --resource={kinds},networkpolicies")
    operator.shell("kubectl create clusterrole namespaces --verb=get --resource=namespaces")
    for role in ("team", "namespaces"):
        operator.shell(f"kubectl create clusterrolebinding {role} --clusterrole={role} --user=team")
    for number in range(3):
        claim = {"namespace": "shop", "name": f"data-aether-node-{number}"}
        spec = {
            "capacity": {"storage": "1Ti"},
            "accessModes": ["ReadWriteOnce"],
            "hostPath": {"path": "/none"},
        }
        volume = {"metadata": {"name": f"static-{number}"}, "spec": spec | {"claimRef": claim}}
        operator.core.create_persistent_volume(volume)
    operator.shell("kubectl config set users.admin.act-as team")
    operator.is_refused("deploy", "search_failed")
    operator.follow(code=1)
    assert "namespaces is forbidden" in operator.output

    operator.core.create_namespace({"metadata": {"name": "shop"}})
    operator.configure({"cloud.kubernetes.namespace_only": True})
    operator.deploy()

    operator.shell("kubectl config unset users.admin.act-as")
    operator.configure({"cloud.kubernetes.namespace_only": None})
    assert operator.cli("destroy") == 0
    for number in range(3):
        volume = operator.core.read_persistent_volume(f"static-{number}")
        assert volume.spec.persistent_volume_reclaim_policy == "Retain"
        assert not volume.metadata.labels
        assert f"PersistentVolume static-{number}" in operator.output
    assert not operator.read_state()
    assert not operator.core.list_namespaced_persistent_volume_claim("shop").items


@pytest.fixture(scope="module")
def shared(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    with open_operator(tmp_path_factory.mktemp("remedies")) as operator:
        yield operator


@pytest.fixture
def operator(shared: Operator) -> Iterator[Operator]:
    """The operator, in a new shell."""
    shutil.copy(shared.kubeconfig, os.environ["KUBECONFIG"])
    shared.at_prompt = lambda: None
    with patch.dict(os.environ):
        yield shared


def test_every_refusal_has_a_scenario() -> None:
    assert NEED_A_CLOUD.union(*(each.refusals for each in SCENARIOS)) == REFUSALS


@pytest.mark.parametrize(
    "scenario",
    [
        pytest.param(each, marks=() if each.steps.__name__ in IN_CI else pytest.mark.weekly)
        for each in SCENARIOS
    ],
    ids=lambda each: each.steps.__name__,
)
def test_the_printed_remedy_works(scenario: Scenario, operator: Operator) -> None:
    if not (scenario.needs_cluster and operator.has_standard_cluster):
        operator.start_over()
        if scenario.needs_cluster:
            operator.deploy()
    operator.reached.clear()
    scenario.steps(operator)
    assert operator.reached == scenario.refusals


@pytest.mark.weekly
@pytest.mark.parametrize("presses", [1, 2])
def test_ctrl_c_at_each_stage_is_no_dead_end(presses: int, operator: Operator) -> None:
    operator.start_over()
    operator.configure({UNSCHEDULABLE: "missing"})
    stages = (
        "initializing",
        "checking the credentials",
        "planning",
        "applying",
        "is not ready: Pending: Unsched",
    )
    for stage in stages:
        operator.interrupt("deploy --yes", stage, presses)
    assert {
        "kubernetes_namespace_v1",
        "kubernetes_secret_v1",
        "kubernetes_service_v1",
    } <= operator.read_state()
    operator.configure({UNSCHEDULABLE: None})
    operator.deploy()

    operator.configure({UNSCHEDULABLE: "missing"})
    operator.interrupt("deploy --yes", "[aether-node-2] is not ready: Pending", presses)
    operator.configure({UNSCHEDULABLE: None})
    operator.deploy()

    for stage in ("planning", "deleting the core nodes", "deleting namespace"):
        operator.interrupt("destroy --confirm shop", stage, presses)
        assert "prevent_destroy" in str(read_stack(STACK)["resource"]["terraform_data"]["protected"])
    wait_until(lambda: all(each.status.phase == "Active" for each in operator.core.list_namespace().items))
    if operator.cli("destroy"):  # Kubernetes has deleted the last object, so nothing identifies it any more.
        assert operator.refused == ["cluster_not_found"]
        operator.follow()
        assert operator.cli("destroy") == 0
    operator.assert_deleted()
    assert "Found no remaining resources" in operator.output
    assert not operator.core.list_persistent_volume().items
