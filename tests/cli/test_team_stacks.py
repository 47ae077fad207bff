"""The day-two commands find a cluster through the output that its construct adds to a team's own stack."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from deployed_cluster import CASES, LABELS, READY, SCOPES, TASKS, Deployment, task
from servers import reserve_port
from team_stacks import IMAGE, TeamStack, list_blocks, load, render

from aether_infra.cli import tunnel
from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.remote.restarts import DONE

pytestmark = pytest.mark.emulated

CLASSES = {
    "aws": ("aws", "FargateCluster"),
    "aws-ec2": ("aws", "Ec2Cluster"),
    "aws-eks": ("aws", "EksCluster"),
    "azure-vm": ("azure", "VmCluster"),
    "aks": ("azure", "AksCluster"),
    "droplets": ("digitalocean", "VmCluster"),
    "doks": ("digitalocean", "DoksCluster"),
    "gcp-vm": ("gcp", "VmCluster"),
    "gke": ("gcp", "GkeCluster"),
    "oracle-vm": ("oracle", "VmCluster"),
    "oke": ("oracle", "OkeCluster"),
    "kubernetes": ("kubernetes", "AetherWorkload"),
}
RULE = {"destinations": [{"log_analytics": [{"workspace_resource_id": "w"}]}]}
RESOURCES = [
    ("aws_eks_cluster", {"arn": "arn:aws:eks:us-west-2:123456789012:cluster/shop"}),
    ("azurerm_monitor_data_collection_rule", RULE),
    ("azurerm_user_assigned_identity", {"id": f"/subscriptions/{SCOPES['azure']['--subscription']}/x"}),
    ("oci_core_network_security_group", {"id": "ocid1.networksecuritygroup.oc1.eu-frankfurt-1.a"}),
]
"""What a configuration would say about the place, or what only `logs` needs."""
NEW_POD = {"metadata": {"name": "aether-node-1", "uid": "p2", "labels": LABELS}, "status": READY}
HEALTHY = {f"{each}-state-backend-names": [] for each in ("critical", "unknown", "warning")}
ANSWERS = {
    "aws ecs update-service": {},
    "aws logs filter-log-events": {"events": []},
    "aws ssm send-command": {"Command": {"CommandId": "c"}},
    "aws ssm list-command-invocations": {
        "CommandInvocations": [{"Status": "Success", "CommandPlugins": [{"Output": DONE}]}]
    },
    "az monitor log-analytics workspace show": {"customerId": "c"},
    "az monitor log-analytics query": [],
    "az vm get-instance-view": {"statuses": [{"code": "PowerState/running"}]},
    "az vm run-command invoke": {"value": [{"message": DONE}]},
    "gcloud compute ssh *": DONE,
    "gcloud logging read *": [],
    "kubectl delete pod *": "",
    "kubectl logs *": "",
    "oci compute instance action": {},
    "oci compute instance get": {"data": {"lifecycle-state": "RUNNING"}},
    "oci lb backend-set-health get": {"data": HEALTHY},
}
REPLACED = {
    "aws ecs update-service": {"aws ecs describe-tasks": {"tasks": [*TASKS[:2], task("node-1", 4)]}},
    "kubectl delete pod": {"kubectl get pods": {"items": [NEW_POD]}},
}


def one_cluster(stack: TeamStack, _: TeamStack) -> None:
    arguments = {"namespace": "aether"} if stack.cloud == "kubernetes" else stack.add_parts()
    stack.cluster_class(stack, "shop", image=IMAGE, **arguments)


def shared_logs_and_a_manager(stack: TeamStack, base: TeamStack) -> None:
    logs = load("aether_infra.aws.Logs")(base, "logs", name="/platform/services")
    nodes = stack.cluster_class(stack, "shop", image=IMAGE, logs=logs, min_nodes=4, max_nodes=5, scaling=None)
    load("aether_infra.aws.Manager")(stack, "manager", nodes=nodes, image=IMAGE, runtime={}, port=9001)


def resolve(value: Any) -> Any:
    """Replace what is unknown until apply with a fixed string."""
    if isinstance(value, dict):
        return {key: resolve(each) for key, each in value.items()}
    return "known after apply" if isinstance(value, str) and "${" in value else value


def assign_addresses(document: dict[str, Any], resources: list[Any]) -> Iterator[dict[str, Any]]:
    """Give each fake resource the address of one that the stack really creates. Without one, it does not exist."""
    addresses = {address.partition(".")[0]: address for address, _ in list_blocks(document)}
    for type_, attributes in resources:
        if type_ in addresses:
            name = addresses[type_].partition(".")[2]
            yield {"mode": "managed", "type": type_, "name": name, "instances": [{"attributes": attributes}]}


def deploy(request: pytest.FixtureRequest, case: str, scenario: Any, answers: dict[str, Any]) -> Deployment:
    """Synthesize a team's stack, and leave the files that `cdktf deploy` would."""
    document = render(*CLASSES[case], scenario)["shop"]
    deployed: Deployment = request.getfixturevalue("deployed")  # only now: it removes Node.js from the PATH
    deployed.create(case, answers)
    for path in (Path("aether.toml"), *Path().glob("*.tfstate")):
        path.unlink()
    directory = Path("cdktf.out/stacks/platform")
    (directory / ".terraform").mkdir(parents=True)
    (directory / "cdk.tf.json").write_text(json.dumps(document), "utf-8")
    resources = list(assign_addresses(document, [*CASES[case][2], *RESOURCES]))
    state = json.dumps({"outputs": resolve(document["output"]), "resources": resources})
    (deployed.bin / "terraform.state").write_text(state, "utf-8")
    (deployed.bin / "terraform").write_text('#!/bin/sh\nexec /bin/cat "$0.state"\n', "utf-8")
    (deployed.bin / "terraform").chmod(0o700)
    return deployed


@pytest.mark.weekly(except_first=True)
@pytest.mark.parametrize("case", CLASSES)
def test_the_day_two_commands_work_without_a_configuration(
    case: str,
    request: pytest.FixtureRequest,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    trigger = "aws ecs update-service" if case == "aws" else "kubectl delete pod"
    answers = ANSWERS | {"then": [[trigger, REPLACED[trigger]]]}
    deployed = deploy(request, case, one_cluster, answers)
    monkeypatch.setattr(tunnel, "responds", Mock(side_effect=KeyboardInterrupt))
    node = "aether-node-1" if Target().find().namespace else "node-1"

    def check(line: str, code: int = 0) -> str:
        result = run(line.split())
        output = capsys.readouterr()
        assert result == code, f"{line}: {output.err}"
        return output.out + output.err

    assert check("key --role admin").startswith("admin-key\n")
    assert check("status --stack platform --cluster shop").startswith("Cluster is healthy")
    assert check("app list").startswith("APPLICATION")
    assert "serves the applications" in check(f"tunnel --port {reserve_port()} --app-port {reserve_port()}")
    if case == "droplets":
        deployed.create(
            case, {"ssh root@192.0.2.1": json.dumps({"__REALTIME_TIMESTAMP": 1, "MESSAGE": DONE})}
        )
        Path("aether.toml").unlink()
    check(f"logs --node {node}", code=int(case == "oracle-vm"))  # Oracle VMs only have a journal.
    restart = check(f"restart {node} --force")
    assert f"{node} is back" in restart
    assert "without the lock" not in restart


@pytest.mark.parametrize("case", ["aws", "aws-ec2"])
def test_the_output_has_what_the_state_does_not_reveal(
    case: str, request: pytest.FixtureRequest, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed = deploy(request, case, shared_logs_and_a_manager, ANSWERS)
    assert Target().find().manager_port == 9001
    assert run(["logs", "--node", "node-1"]) == 0
    assert deployed.values("aws logs filter-log-events", "--log-group-name") == ["/platform/services"]
    assert run(["status"]) == 1
    problems = capsys.readouterr().err
    assert "min_nodes asks for 1" in problems
    assert "the manager is not running" in problems


def test_a_remedy_selects_the_same_stack_and_cluster(request: pytest.FixtureRequest) -> None:
    deploy(request, "kubernetes", one_cluster, {})
    expected = "aether-infra restart --all --stack platform --cluster shop"
    assert Target(stack="platform").find().command("restart --all") == expected
