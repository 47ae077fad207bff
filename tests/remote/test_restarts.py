"""The cloud CLI calls that restart nodes."""

import subprocess
from pathlib import Path
from typing import Any

import pytest
from deployed_cluster import LABELS, READY, TASKS, Deployment, task
from prerequisites import require_linux

from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.operations.connection import open_access
from aether_infra.operations.rolling_restart import RollingRestart
from aether_infra.remote.restarts import DONE


def tasks(*listed: dict[str, Any]) -> dict[str, Any]:
    return {"aws ecs describe-tasks": {"tasks": listed}}


def test_a_fargate_restart_waits_until_the_new_task_is_healthy(deployed: Deployment) -> None:
    stages = [
        TASKS,
        TASKS[:2],
        [*TASKS[:2], task("node-1", 4, healthStatus="UNKNOWN")],
        [*TASKS[:2], task("node-1", 4)],
    ]
    then = [
        ["aws ecs update-service", {}],
        *(["aws ecs describe-tasks", tasks(*stage)] for stage in stages[1:]),
    ]
    deployed.create("aws", {"aws ecs update-service": {}, "then": then})
    assert run(["restart", "node-1"]) == 0
    assert deployed.values("aws ecs update-service", "--service") == ["shop-node-1"]
    commands = [
        call["command"] for call in deployed.calls("aws ecs update-service", "aws ecs describe-tasks")
    ]
    assert commands[commands.index("aws ecs update-service") + 1 :][: len(stages)] == [
        "aws ecs describe-tasks"
    ] * len(stages)


def test_a_fargate_worker_is_stopped(deployed: Deployment) -> None:
    worker, then = task("workers", 9), [["aws ecs stop-task", tasks(*TASKS)]]
    deployed.create(
        "aws",
        tasks(*TASKS, worker) | {"aws ecs stop-task": {}, "aws ecs wait tasks-stopped": "", "then": then},
    )
    assert run(["restart", "t9"]) == 0
    assert deployed.values("aws ecs stop-task", "--task") == [worker["taskArn"]]


def test_the_manager_replaces_its_own_workers(deployed: Deployment) -> None:
    manager, then = task("manager", 8), [["aws ssm start-session", tasks(*TASKS, task("manager", 8))]]
    deployed.create("aws", tasks(*TASKS, manager, task("workers", 9)) | {"then": then})
    deployed.servers.workers = ["t7", "t9"]
    assert run(["restart", "t9"]) == 0
    assert deployed.servers.workers == ["t7", "successor-of-t9"]


def test_a_restarted_manager_is_awaited_before_it_replaces_its_workers(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(RollingRestart, "_restart_core_one_at_a_time", lambda _: None)
    starting = tasks(task("manager", 9)) | {"silent": ["ecs:aether-shop_t9_t9-1"]}
    tunnels = [["aws ssm start-session", each] for each in ({}, {"silent": []})]
    then = [["aws ecs update-service", starting], *tunnels]
    deployed.create("aws", tasks(task("manager", 8)) | {"aws ecs update-service": {}, "then": then})
    deployed.servers.workers = ["w1"]
    assert run(["restart", "--all", "--force"]) == 0
    assert deployed.servers.workers == ["successor-of-w1"]


def test_no_node_restarts_if_the_manager_is_unreachable(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("aws", tasks(*TASKS, task("manager", 8)) | {"down": ["ecs:aether-shop_t8_t8-1"]})
    assert run(["restart", "--all"]) == 1
    assert "the manager: manager: aws could not open a tunnel" in capsys.readouterr().err
    assert deployed.calls("aws ecs update-service") == []


def pods(generation: str) -> dict[str, Any]:
    listed = ({"name": f"aether-node-{n}", "uid": f"{generation}-{n}", "labels": LABELS} for n in range(3))
    return {"kubectl get pods": {"items": [{"metadata": each, "status": READY} for each in listed]}}


def test_a_forced_restart_deletes_the_pod(deployed: Deployment) -> None:
    deployed.create("kubernetes", {"kubectl delete pod *": "", "then": [["kubectl delete pod", pods("new")]]})
    with open_access(Target().find()) as access:
        access.restarter.force_restart(access.nodes.find("core")[1])
    assert [call["words"] for call in deployed.calls("kubectl delete pod")] == [["aether-node-1"]]


def test_a_deletion_waits_for_the_old_pods_but_not_for_new_ones_of_their_name(deployed: Deployment) -> None:
    stages = [["kubectl delete pod", {}], ["kubectl get pods", {}], ["kubectl get pods", pods("new")]]
    deployed.create("kubernetes", pods("old") | {"kubectl delete pod *": "", "then": stages})
    with open_access(Target().find()) as access:
        access.nodes.delete(access.nodes.find("core"))
        assert [node.target for node in access.nodes.find("core")] == ["new-0", "new-1", "new-2"]
    [call] = deployed.calls("kubectl delete pod")
    assert call["options"]["--wait"] == "false"


@pytest.mark.parametrize(("output", "code"), [(DONE, 0), ("it has not rejoined", 1)])
@pytest.mark.parametrize("case", ["aws-ec2", "azure-vm", "gcp-vm", "droplets"])
def test_a_vm_restart_fails_unless_its_script_completes(
    case: str, output: str, code: int, deployed: Deployment
) -> None:
    finished = {"CommandInvocations": [{"Status": "Success", "CommandPlugins": [{"Output": output}]}]}
    answers = {
        "aws ssm send-command": {"Command": {"CommandId": "c"}},
        "aws ssm list-command-invocations": {"CommandInvocations": []},
        "then": [["aws ssm list-command-invocations", {"aws ssm list-command-invocations": finished}]],
        "az vm run-command invoke": {"value": [{"message": output}]},
        "gcloud compute ssh shop-node-1": output,
        "ssh root@192.0.2.1": output,
    }
    deployed.create(case, answers)
    assert run(["restart", "node-1", "--force"]) == code


VM_COMMANDS = """\
systemctl() { echo "systemctl $*" >>calls; [ ! -e broken ]; }
engine() { echo "engine $*" >>calls; [ "$(/bin/cat clock)" -ge JOINS_AT ]; }
date() { /bin/cat clock; }
sleep() { echo $(($(/bin/cat clock) + 300)) >clock.new; /bin/mv clock.new clock; }
"""


def run_on_fake_vm(script: str, joins_at: int) -> str:
    """Run a script in the current directory, which stands for the VM's configuration."""
    require_linux()
    script = VM_COMMANDS.replace("JOINS_AT", str(joins_at)) + script.replace("/etc/aether", ".")
    return subprocess.run(
        ["/bin/sh", "-s"], input=script, capture_output=True, text=True, check=False, timeout=60
    ).stdout


@pytest.mark.parametrize(
    ("joins_at", "broken", "probes", "passes"),
    [(600, False, 3, True), (9999, False, 4, False), (0, True, 0, False)],
)
def test_the_vm_gate_waits_until_the_node_has_joined(
    joins_at: int, probes: int, deployed: Deployment, *, broken: bool, passes: bool
) -> None:
    deployed.create("gcp-vm", {"gcloud compute ssh *": DONE})
    assert run(["restart", "node-1", "--force"]) == 0
    [call] = deployed.calls("gcloud compute ssh")
    for name, content in {
        "settings.sh": "ENGINE=engine",
        "clock": "0",
        "broken" if broken else "intact": "",
    }.items():
        Path(name).write_text(content, "utf-8")
    assert (DONE in run_on_fake_vm(call["stdin"], joins_at)) == passes
    expected = ["systemctl restart aether.service", *["engine exec aether test -e /tmp/joined"] * probes]
    assert Path("calls").read_text("utf-8").splitlines() == expected


def test_an_oracle_restart_waits_for_the_reboot_and_the_health_check(deployed: Deployment) -> None:
    def health(*critical: str) -> dict[str, Any]:
        names = {"critical": critical, "unknown": [], "warning": ["10.0.1.100:8070"]}
        return {
            "oci lb backend-set-health get": {
                "data": {f"{key}-state-backend-names": names[key] for key in names}
            }
        }

    def state(name: str) -> dict[str, Any]:
        return {"oci compute instance get": {"data": {"lifecycle-state": name}}}

    then = [["oci compute instance get", state("RUNNING")], ["oci lb backend-set-health get", health()]]
    deployed.create(
        "oracle-vm",
        state("STOPPING") | health("10.0.1.10:8070") | {"oci compute instance action": {}, "then": then},
    )
    assert run(["restart", "node-1", "--force"]) == 0
    assert deployed.values("oci compute instance action", "--action") == ["SOFTRESET"]
    assert (
        len(deployed.calls("oci compute instance get")),
        len(deployed.calls("oci lb backend-set-health get")),
    ) == (3, 2)


def test_a_preemptible_oracle_worker_is_terminated_instead_of_rebooted(deployed: Deployment) -> None:
    worker = {
        "display-name": "shop-worker-a",
        "lifecycle-state": "RUNNING",
        "preemptible-instance-config": {"a": 1},
    }
    instances = [
        worker | {"id": cluster, "freeform-tags": {"aether-cluster": cluster, "aether-role": "worker"}}
        for cluster in ("billing", "shop")
    ]
    then = [["oci compute instance terminate", {"oci compute instance list": ""}]]
    deployed.create(
        "oracle-vm",
        {
            "oci compute instance list": {"data": instances},
            "oci compute instance terminate": "",
            "then": then,
        },
    )
    assert run(["restart", "worker-a", "--force"]) == 0
    assert deployed.values("oci compute instance terminate", "--instance-id") == ["shop"]
