"""A caller who has only the permissions and states in `command-needs.toml` can still run each command.

A command may ask for more, but must work without it.
"""

import json
import tomllib
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
from deployed_cluster import CASES, LABELS, READY, TASKS, Deployment, deployed, task  # noqa: F401 - a fixture

from aether_infra.cli.main import run

pytestmark = pytest.mark.emulated
NEEDS = tomllib.loads(Path(__file__).with_name("command-needs.toml").read_text("utf-8"))
DONE = "aether-infra: done"
JOURNAL = json.dumps({"__REALTIME_TIMESTAMP": int(datetime.now(UTC).timestamp() * 1e6), "MESSAGE": "started"})
LOG_RULE = {"destinations": [{"log_analytics": [{"workspace_resource_id": "w"}]}]}
NEW_TASKS = {"aws ecs describe-tasks": {"tasks": [*TASKS[:2], task("node-1", 4)]}}
NEW_POD = {"metadata": {"name": "aether-node-1", "uid": "new", "labels": LABELS}, "status": READY}
HEALTHY = {f"{state}-state-backend-names": [] for state in ("critical", "unknown", "warning")}
ANSWERS: dict[str, dict[str, Any]] = {
    "logs": {
        "aws logs filter-log-events": {"events": []},
        "az monitor log-analytics workspace show": {"customerId": "c"},
        "az monitor log-analytics query": [],
        "gcloud logging read *": [],
        "kubectl logs *": "",
        "ssh root@192.0.2.1": JOURNAL,
    },
    "restart": {
        "aws ecs update-service": {},
        "aws ssm send-command": {"Command": {"CommandId": "c"}},
        "aws ssm list-command-invocations": {
            "CommandInvocations": [{"Status": "Success", "CommandPlugins": [{"Output": DONE}]}]
        },
        "az vm run-command invoke": {"value": [{"message": DONE}]},
        "gcloud compute ssh shop-node-1": DONE,
        "kubectl delete pod *": "",
        "oci compute instance action": {},
        "oci compute instance get": {"data": {"lifecycle-state": "STOPPING"}},
        "oci lb backend-set-health get": {"data": HEALTHY},
        "ssh root@192.0.2.1": DONE,
    },
}
"""The responses that a command needs in addition to those of `CASES`."""
RESTARTS = {
    "aws": ("aws ecs update-service", NEW_TASKS),
    "kubernetes": ("kubectl delete pod", {"kubectl get pods": {"items": [NEW_POD]}}),
    "oracle-vm": (
        "oci compute instance get",
        {"oci compute instance get": {"data": {"lifecycle-state": "RUNNING"}}},
    ),
}
"""The call that restarts a node, and the responses after it."""


def list_arguments(case: str, command: str) -> list[str]:
    node = "aether-node-1" if case == "kubernetes" else "node-1"
    return {"logs": ["logs", "--node", node], "restart": ["restart", node, "--force"]}.get(
        command, command.split()
    )


def hide_other_states(readable: list[str]) -> None:
    cloud = next(iter(tomllib.loads(Path("aether.toml").read_text("utf-8"))["cloud"].keys() - {"image"}))
    for stack in {cloud, f"{cloud}-workload"} - set(readable):
        state = Path(f"terraform.shop-{stack}.tfstate")
        state.unlink(missing_ok=True)
        state.mkdir()  # Not even root can read that.


def test_every_compute_type_is_recorded() -> None:
    assert NEEDS.keys() == CASES.keys()


@pytest.mark.parametrize(
    ("case", "command"), [(case, command) for case in NEEDS for command in NEEDS[case]["calls"]]
)
def test_a_command_needs_only_what_is_listed(
    case: str,
    command: str,
    deployed: Deployment,  # noqa: F811 - the fixture
    capsys: pytest.CaptureFixture[str],
) -> None:
    answers = ANSWERS.get(command, {}) | {"permitted": NEEDS[case]["always"] + NEEDS[case]["calls"][command]}
    if command == "restart" and case in RESTARTS:
        answers["then"] = [RESTARTS[case]]
    deployed.create(case, answers, resources=[("azurerm_monitor_data_collection_rule", LOG_RULE)])
    hide_other_states(NEEDS[case]["states"])
    assert run(list_arguments(case, command)) == 0, capsys.readouterr().err
