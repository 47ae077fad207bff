"""The order of operations in `deploy` and `destroy`, with a fake Terraform and fake cloud CLIs."""

import json
import signal
import socket
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import cli_locks
import cloud_cli
import pytest
import terraform_cli
from deployed_cluster import CASES, LABELS, READY, Deployment
from servers import reserve_port

from aether_infra.cli.deploy import print_outcome
from aether_infra.cli.main import run
from aether_infra.cli.options import load_preflight
from aether_infra.clouds import load_config
from aether_infra.cluster.markers import IRREVERSIBLE, OUTDATED_NODES, WHOLE_RESTART
from aether_infra.config.aether_config import AetherConfig
from aether_infra.errors import CommandError
from aether_infra.operations.restart_lock import LockRecord
from aether_infra.output.directory import EXTENSION
from aether_infra.provisioning.deploy_stacks import Deployment as Run
from aether_infra.provisioning.deployed import read_cluster
from aether_infra.provisioning.outcome import wait_until_healthy
from aether_infra.provisioning.terraform_runner import SavedPlan, TerraformStack
from aether_infra.remote.management_api import TIMEOUT_SECONDS
from aether_infra.review.plan import parse_plan

INFRASTRUCTURE, WORKLOAD = "digitalocean", "digitalocean-workload"
IDENTITY_CHANGE = "Unexpected Identity Change: During the read operation, …\n\nNew Identity: cty.ObjectVal(…)"
PODS = [
    {"metadata": {"name": f"aether-node-{number}", "uid": f"p{number}", "labels": LABELS}, "status": READY}
    for number in range(3)
]
MANAGER = {"name": "manager", "uid": "m", "labels": LABELS | {"app.kubernetes.io/name": "aether-manager"}}
ANSWERS = {
    "doctl compute droplet list": [],
    "doctl compute load-balancer list": [],
    "doctl compute volume list": [{"id": "v1", "name": "pvc-1", "tags": ["aether-cluster:shop"]}],
    "doctl kubernetes cluster list": [{"id": "k1", "name": "billing"}],
    "kubectl get pods": {"items": [*PODS, {"metadata": MANAGER, "status": READY}]},
    "kubectl get persistentvolumeclaims": {
        "items": [{"metadata": {"labels": LABELS}, "spec": spec} for spec in ({"volumeName": "pv-1"}, {})]
    },
    "kubectl get persistentvolumes": {"items": []},
    "kubectl get services,deployments": {"items": []},
    "kubectl label *": "",
    "kubectl delete statefulset *": "",
    "kubectl delete persistentvolumeclaims": "",
}
DATA = {
    "digitalocean_project": [{"owner_uuid": "1"}],
    "kubernetes_namespace_v1": [{"metadata": [{"uid": "n1"}]}],
}


def write_stacks(configs: Sequence[AetherConfig], directory: Path, _clouds: object) -> list[str]:
    """Replace the synthesis with the few resources that the commands look at."""
    [config] = configs
    workload = {
        "kubernetes_service_v1": {"headless": {"metadata": [{"name": "aether-headless", "uid": "u1"}]}},
        "kubernetes_namespace_v1": {"own": {"metadata": [{"name": "aether", "uid": "n1"}]}},
        "kubernetes_deployment_v1": {"manager": {"replicas": 1}},
    }
    infrastructure = {
        "digitalocean_kubernetes_cluster": {
            "nodes": {"id": "k1", "destroy_all_associated_resources": not config.cloud.protect}
        },
        "digitalocean_project": {"own": {"owner_uuid": "1"}},
        "digitalocean_vpc": {"network": {"id": "v1", "default": True}},
    }
    stacks = {INFRASTRUCTURE: infrastructure} if "digitalocean" in config.clouds else {}
    stacks[f"{config.cloud.provider}-workload"] = workload
    for name, resources in stacks.items():
        backend = {"backend": {"local": {"path": f"../../../{state_file(name)}"}}}
        document = {
            "terraform": backend,
            "resource": resources,
            "output": {"cluster_name": {"value": "shop"}},
        }
        (directory / "stacks" / name).mkdir(parents=True, exist_ok=True)
        (directory / "stacks" / name / "cdk.tf.json").write_text(json.dumps(document), "utf-8")
    return list(stacks)


def state_file(stack: str) -> Path:
    return Path(f"terraform.shop-{stack}.tfstate")


def seed_states() -> None:
    """Write the states as a successful deployment would have."""
    for name in write_stacks([load_config("aether.toml")], Path("cdktf.out"), None):
        blocks = json.loads(Path("cdktf.out/stacks", name, "cdk.tf.json").read_bytes())["resource"]
        state = {f"{type_}.{id_}": block for type_ in blocks for id_, block in blocks[type_].items()}
        terraform_cli.write_state(state_file(name), state)


def steps(project: Deployment, *commands: str) -> list[str]:
    return [f"{call['command']} {call.get('stack', '')}".strip() for call in project.calls(*commands)]


def answer_prompts(monkeypatch: pytest.MonkeyPatch, *answers: str) -> None:
    left = iter(answers)
    monkeypatch.setattr("sys.stdin.isatty", lambda: True, raising=False)
    monkeypatch.setattr("click.termui.visible_prompt_func", lambda _: next(left))


@pytest.fixture
def project(deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> Deployment:
    """A DOKS cluster with a manager, which has two stacks."""
    deployed.create("doks", ANSWERS, settings='[cloud.manager]\nenabled = true\nimage = "m:1"')
    terraform_cli.install(deployed.bin)
    state_file(INFRASTRUCTURE).unlink()
    monkeypatch.setenv("FAKE_TERRAFORM_DATA", json.dumps(DATA))
    for module in ("cli.deploy", "provisioning.destroy_stacks"):
        monkeypatch.setattr(f"aether_infra.{module}.synthesize", write_stacks)
    monkeypatch.setattr("aether_infra.provisioning.outcome.SETTLE_SECONDS", 0)
    monkeypatch.setattr("aether_infra.provisioning.outcome.CAPACITY_SECONDS", 0)
    monkeypatch.setattr("aether_infra.provisioning.destroy_stacks.SEARCH_SECONDS", 0)
    return deployed


@pytest.mark.further
def test_a_new_workload_is_planned_after_its_infrastructure_is_applied(
    project: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    answer_prompts(monkeypatch, "y")
    assert run(["deploy"]) == 0
    expected = [
        f"terraform {step} {stack}" for stack in (INFRASTRUCTURE, WORKLOAD) for step in ("plan", "apply")
    ]
    assert steps(project, "terraform plan", "terraform apply") == expected
    assert "Cluster is healthy" in capsys.readouterr().out


@pytest.mark.parametrize(("options", "code"), [([], 1), (["--plan-only"], 0)])
def test_both_stacks_of_a_running_cluster_are_planned_before_the_prompt(
    options: list[str],
    code: int,
    project: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    seed_states()
    state_file(WORKLOAD).unlink()
    answer_prompts(monkeypatch, "n")
    assert run(["deploy", *options]) == code
    assert "error" not in capsys.readouterr().err
    assert steps(project, "terraform plan", "terraform apply") == [
        f"terraform plan {INFRASTRUCTURE}",
        f"terraform plan {WORKLOAD}",
    ]


@pytest.mark.parametrize("action", ["create", "no-op"])
def test_a_workload_that_cannot_be_planned_waits_for_a_new_output(action: str) -> None:
    unchanged = {"address": "a.b", "type": "a", "change": {"actions": ["no-op"], "before": {}, "after": {}}}
    before = None if action == "create" else "url"
    document = {
        "configuration": {"root_module": {}},
        "resource_changes": [unchanged],
        "output_changes": {"endpoint": {"actions": [action], "before": before, "after": "url"}},
    }
    infrastructure = Mock(plan=lambda: parse_plan(json.dumps(document)))
    workload = Mock(plan=Mock(side_effect=CommandError("Unsupported attribute")))
    deployment = Run(target=Mock(stacks=[infrastructure, workload]), show=Mock(), confirm=Mock())
    if action == "no-op":
        with pytest.raises(CommandError):
            deployment.plan()
    else:
        assert list(deployment.plan()) == [infrastructure.name]


def test_health_is_unknown_behind_a_firewall_but_a_refusal_is_a_failure(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("aether_infra.provisioning.outcome.SETTLE_SECONDS", 0)
    instances = [{"id": f"i{n}", "display-name": f"shop-node-{n}", "freeform-tags": {}} for n in (1, 2, 3)]
    running = {
        "oci compute instance list": {"data": [each | {"lifecycle-state": "RUNNING"} for each in instances]}
    }
    others = [("oci_core_instance", {"id": f"i{n}", "display_name": f"shop-node-{n}"}) for n in (2, 3)]
    no_tunnel = {"oci bastion bastion list": {"data": []}}
    deployed.create("oracle-vm", running | no_tunnel, settings='management_cidrs = ["10.0.0.0/8"]')
    section = load_config("aether.toml").section("oracle")
    monkeypatch.setenv("AETHER_API_KEY", "wrong")
    with pytest.raises(CommandError, match="the plan was applied, but"):
        wait_until_healthy(read_cluster(section))
    port = reserve_port()
    outputs = {"runtime": {"management_url": f"http://127.0.0.1:{port}"}}
    deployed.write_state("oracle", outputs, [*CASES["oracle-vm"][2], *others])
    with pytest.raises(CommandError, match="the plan was applied, but"):
        wait_until_healthy(read_cluster(section))
    monkeypatch.setitem(TIMEOUT_SECONDS, "GET", 0.1)
    with socket.create_server(("127.0.0.1", port)):  # never responds
        wait_until_healthy(read_cluster(section))
    last = capsys.readouterr().err.partition("health is unknown")[2]
    assert "management_cidrs includes your address" in last


@pytest.mark.parametrize("command", ["deploy", "destroy"])
def test_without_a_terminal_confirmation_must_be_an_option(command: str, project: Deployment) -> None:
    assert run([command]) == 2
    assert project.calls() == []


def test_an_empty_state_is_blocked_if_the_cluster_exists(project: Deployment) -> None:
    project.create("doks", ANSWERS | {"doctl kubernetes cluster list": [{"id": "k1", "name": "shop"}]})
    state_file(INFRASTRUCTURE).unlink()
    assert run(["destroy", "--confirm", "shop", "--force"]) == 1
    assert run(["deploy", "--yes"]) == 3
    assert project.calls("terraform plan") == []
    assert run(["deploy", "--plan-only", "--ignore-existing"]) == 0


@pytest.mark.parametrize(
    "number",
    [
        signal.SIGTERM,
        *(pytest.param(each, marks=pytest.mark.emulated) for each in (signal.SIGINT, signal.SIGHUP)),
    ],
)
def test_a_signal_lets_terraform_save_its_state_and_stops_the_deployment(
    number: signal.Signals, project: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FAKE_TERRAFORM_SIGNAL", str(int(number)))
    original = signal.signal(number, lambda *_: pytest.fail("the signal was not forwarded"))
    try:
        assert run(["deploy", "--yes", "--ignore-existing"]) == 1
    finally:
        signal.signal(number, original)
    assert state_file(INFRASTRUCTURE).exists()
    assert steps(project, "terraform apply") == [f"terraform apply {INFRASTRUCTURE}"]


def test_closing_the_terminal_at_the_prompt_deletes_the_saved_plans(
    project: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    answer_prompts(monkeypatch)
    monkeypatch.setattr("click.termui.visible_prompt_func", lambda _: signal.raise_signal(signal.SIGHUP))
    original = signal.signal(signal.SIGHUP, lambda *_: pytest.fail("the signal was not handled"))
    try:
        with pytest.raises(SystemExit, match=str(128 + signal.SIGHUP)):
            run(["deploy", "--ignore-existing"])
    finally:
        signal.signal(signal.SIGHUP, original)
    [plan] = project.calls("terraform show")
    assert not Path(plan["arguments"][-1]).exists()


@pytest.mark.parametrize(
    ("error", "is_retried"),
    [
        (("plan", "-refresh=false", IDENTITY_CHANGE, "kubernetes_service_v1.headless"), True),
        (("plan", "-refresh=false", IDENTITY_CHANGE, "aws_cloudwatch_log_group.logs"), False),
        (("init", "-upgrade", "locked provider x", ""), True),
    ],
)
def test_only_known_bugs_are_worked_around(
    error: tuple[str, ...],
    is_retried: bool,  # noqa: FBT001 - a parameter
    project: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    seed_states()
    monkeypatch.setenv("FAKE_TERRAFORM_ERROR", json.dumps(error))
    assert run(["deploy", "--plan-only"]) == (0 if is_retried else 1)
    retries = [error[1] in call["arguments"] for call in project.calls(f"terraform {error[0]}")]
    assert retries[:2] == ([False, True] if is_retried else [False])
    assert ("Error" in capsys.readouterr().err) != is_retried


@pytest.mark.parametrize(
    ("error", "advice"), [(OUTDATED_NODES, "Replace them"), ("denied", "fix the reported error")]
)
def test_outdated_nodes_are_not_a_reason_to_repeat_the_apply(
    error: str,
    advice: str,
    project: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setenv("FAKE_TERRAFORM_ERROR", json.dumps(["apply", "", error, ""]))
    assert run(["deploy", "--yes"]) == 1
    assert advice in capsys.readouterr().err
    assert len(project.calls("terraform apply")) == 1


def test_missing_credentials_stop_a_deployment_before_its_plan(
    project: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("FAKE_TERRAFORM_ERROR", json.dumps(["query", "", "Unable to authenticate you", ""]))
    assert run(["deploy", "--yes"]) == 1
    assert project.calls("terraform plan") == []
    assert capsys.readouterr().err.endswith(
        "credentials of digitalocean:\nError: Unable to authenticate you\n"
    )


@pytest.mark.parametrize(("pods", "code"), [(PODS, 0), (PODS[:2], 1)])
def test_without_a_tunnel_the_platform_must_run_every_core_node(
    pods: list[Any], code: int, project: Deployment
) -> None:
    down = [each["metadata"]["name"] for each in PODS]
    project.create(
        "doks", ANSWERS | {"kubectl get pods": {"items": pods}, "down": [f"pod/{each}" for each in down]}
    )
    seed_states()
    assert run(["deploy", "--yes"]) == code


@pytest.mark.parametrize(
    "words", [["deploy", "--yes"], ["destroy", "--confirm", "shop"], ["restart", "--all"]]
)
def test_an_unsaved_state_stops_every_command_with_the_way_to_push_it(
    words: list[str], project: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    seed_states()
    Path("cdktf.out/stacks", WORKLOAD, "errored.tfstate").touch()
    monkeypatch.setenv("TERRAFORM_BINARY_NAME", "tofu")
    assert run(words) == 1
    assert (
        f"$ tofu -chdir=cdktf.out/stacks/{WORKLOAD} state push errored.tfstate &&" in capsys.readouterr().err
    )
    assert project.calls() == []


def test_a_lost_workload_state_is_blocked_if_the_nodes_exist(
    project: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    seed_states()
    state_file(WORKLOAD).unlink()
    service = {"metadata": [{"name": "aether-headless", "uid": "u1", "labels": LABELS}]}
    monkeypatch.setenv("FAKE_TERRAFORM_DATA", json.dumps(DATA | {"kubernetes_service_v1": [service]}))
    assert run(["deploy", "--yes"]) == 3
    assert project.calls("terraform apply") == []


def test_destroy_removes_protection_workers_volumes_workload_and_infrastructure_in_order(
    project: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    seed_states()
    changes = (
        "terraform apply",
        "kubectl label",
        "kubectl delete statefulset",
        "kubectl delete persistentvolumeclaims",
    )
    answer_prompts(monkeypatch, "billing", "shop")
    assert run(["destroy"]) == 2
    assert project.calls(*changes) == []
    assert "This deletes shop in DigitalOcean team 1, region ams3" in capsys.readouterr().err
    assert run(["destroy"]) == 0
    assert steps(project, *changes) == [
        f"terraform apply {INFRASTRUCTURE}",
        "kubectl label",
        "kubectl delete statefulset",
        "kubectl delete persistentvolumeclaims",
        f"terraform apply {WORKLOAD}",
        f"terraform apply {INFRASTRUCTURE}",
    ]
    assert "-target=digitalocean_kubernetes_cluster.nodes" in project.calls("terraform plan")[1]["arguments"]
    assert ["state", "rm", "digitalocean_vpc.network"] in [call["arguments"] for call in project.calls()]
    assert [terraform_cli.read_state(state_file(name)) for name in (INFRASTRUCTURE, WORKLOAD)] == [{}, {}]
    output = capsys.readouterr()
    assert output.out.endswith("may still cost money:\n  volume pvc-1\n")
    assert output.err.index("manager's workers") < output.err.index("core nodes and their volumes")
    assert '"destroy_all_associated_resources": false' in Path(
        "cdktf.out/stacks/digitalocean/cdk.tf.json"
    ).read_text("utf-8")


@pytest.mark.parametrize(
    "answers",
    [{"doctl compute droplet list": [{"id": 1, "name": "shop"}]}, {"doctl compute volume list": None}],
)
def test_destroy_fails_unless_the_search_shows_that_nothing_runs(
    answers: dict[str, Any], project: Deployment
) -> None:
    project.create("doks", ANSWERS | answers)
    seed_states()
    assert run(["destroy", "--confirm", "shop", "--force"]) == 1
    assert terraform_cli.read_state(state_file(INFRASTRUCTURE)) == {}


def test_destroy_needs_force_if_kubectl_cannot_reach_the_cluster(project: Deployment) -> None:
    project.create("kubernetes", {"kubectl config view": None})
    seed_states()
    assert run(["destroy", "--confirm", "shop"]) == 1
    assert project.calls("terraform apply") == []
    assert run(["destroy", "--confirm", "shop", "--force"]) == 0
    assert terraform_cli.read_state(state_file("kubernetes-workload")) == {}


def test_force_deletes_an_unreachable_workload_with_its_kubernetes_cluster(
    project: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    seed_states()
    plan = TerraformStack.plan

    def fail_for_workload(stack: TerraformStack, *options: str) -> Any:
        if stack.is_workload:
            raise CommandError("the Kubernetes API is unreachable")
        return plan(stack, *options)

    monkeypatch.setattr(TerraformStack, "plan", fail_for_workload)
    assert run(["destroy", "--confirm", "shop"]) == 1
    assert project.calls("terraform apply") == []
    assert run(["destroy", "--confirm", "shop", "--force"]) == 0
    assert [terraform_cli.read_state(state_file(name)) for name in (INFRASTRUCTURE, WORKLOAD)] == [{}, {}]


def test_destroy_never_touches_a_cluster_of_the_same_name_in_another_context(
    project: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    project.create("kubernetes", ANSWERS)
    seed_states()
    other = {"kubernetes_namespace_v1": [{"metadata": [{"uid": "production"}]}]}
    monkeypatch.setenv("FAKE_TERRAFORM_DATA", json.dumps(other))
    assert run(["destroy", "--confirm", "shop", "--force"]) == 1
    assert project.calls("kubectl label", "terraform apply") == []
    assert "--force" not in capsys.readouterr().err


def oracle_item(id_: str, state: str, compartment: str = "ocid1.compartment.oc1..a") -> dict[str, str]:
    return {
        "identifier": id_,
        "resource-type": "Vcn",
        "freeform-tags": {"aether-cluster": "shop"},
        "lifecycle-state": state,
        "compartment-id": compartment,
    }


INVENTORIES: dict[str, tuple[dict[str, Any], list[str]]] = {
    "aks": (
        {
            "az resource list": [
                {"type": "disk", "id": location, "location": location, "tags": {"aether-cluster": "shop"}}
                for location in ("westeurope", "westus2")
            ]
        },
        ["disk westeurope"],
    ),
    "gcp-vm": (
        {
            "gcloud services list": [
                {"config": {"name": "compute.googleapis.com"}}
            ],  # the GKE API is disabled
            "gcloud compute addresses list": [],
            "gcloud compute disks list": [
                {"name": name, "labels": {"aether-cluster": name}} for name in ("shop", "shop-eu")
            ],
        },
        ["disk shop"],
    ),
    "gke": (
        {
            "gcloud services list": [{"config": {"name": "container.googleapis.com"}}],
            "gcloud container clusters list": [
                {"name": "shop", "resourceLabels": {"aether-cluster": "shop"}}
            ],
        },
        ["GKE cluster shop"],
    ),
    "oke": (
        {
            "oci search resource structured-search": {
                "data": {
                    "items": [
                        oracle_item("a", "AVAILABLE"),
                        oracle_item("b", "TERMINATED"),
                        oracle_item("c", "AVAILABLE", "other"),
                    ]
                }
            }
        },
        ["Vcn a"],
    ),
}


@pytest.mark.parametrize("case", INVENTORIES)
def test_only_the_clusters_live_resources_are_found(case: str, deployed: Deployment) -> None:
    answers, expected = INVENTORIES[case]
    deployed.create(case, answers)
    [section] = load_config("aether.toml").sections.values()
    found = load_preflight(section).find_resources(Mock())
    assert list(map(str, found)) == expected


@pytest.mark.parametrize("command", ["deploy --yes --allow-destructive", "destroy --confirm shop"])
@pytest.mark.parametrize(("status", "code", "applies"), [("deleting", 0, 2), ("active", 1, 1)])
def test_a_command_continues_once_digitalocean_has_deleted_the_autoscale_pool(
    command, status, code, applies, project, monkeypatch
) -> None:
    monkeypatch.setattr("aether_infra.digitalocean.remote.preflight.POOL_PAUSE_SECONDS", 0)
    seed_states()
    state_file(WORKLOAD).unlink()
    path, pool = state_file(INFRASTRUCTURE), {"id": "a1", "status": "active"}
    terraform_cli.write_state(
        path, terraform_cli.read_state(path) | {"digitalocean_droplet_autoscale.a": pool}
    )
    answers = {
        "direct": {"a1": pool | {"status": status}},
        "then": [
            ["doctl compute droplet-autoscale get", {}],
            ["doctl compute droplet-autoscale get", {"direct": {}}],
        ],
    }
    if status == "active":
        del answers["then"]
    cloud_cli.install(project.bin, json.loads((project.bin / "answers.json").read_bytes()) | answers)
    assert run(command.split()) == code
    is_destroy = command.startswith("destroy")
    destroy_plans = [each for each in project.calls("terraform plan") if "-destroy" in each["arguments"]]
    assert len(destroy_plans) == (applies if is_destroy else 0)
    # The first apply of `destroy` only disables the deletion protection.
    expected = applies + 1 if is_destroy else applies
    assert steps(project, "terraform apply").count(f"terraform apply {INFRASTRUCTURE}") == expected
    left = terraform_cli.read_state(path)
    assert ("digitalocean_droplet_autoscale.a" in left) == bool(code)
    assert (not left) == (is_destroy and not code)


def test_destroy_deletes_the_managers_workers_without_a_quorum(project: Deployment) -> None:
    seed_states()
    labels, owners = LABELS | {"aether-role": "worker"}, [{"kind": "Deployment"}]
    worker = {"metadata": {"name": "worker-a", "uid": "w1", "labels": labels, "ownerReferences": owners}}
    answers = {
        "kubectl get pods": {"items": [worker]},  # no core node runs
        "kubectl get deployment aether-manager": {"metadata": {"name": "aether-manager"}},
        "kubectl scale *": "",
        "kubectl delete pod worker-a": "",
        "then": [["kubectl delete pod", {"kubectl get pods": {"items": []}}]],
    }
    cloud_cli.install(project.bin, json.loads((project.bin / "answers.json").read_bytes()) | answers)
    assert run(["destroy", "--confirm", "shop"]) == 0
    changes = ["kubectl scale", "kubectl delete pod", "kubectl delete statefulset"]
    assert steps(project, *changes, "kubectl port-forward") == changes


@pytest.mark.parametrize(("team", "code"), [("1", 0), ("2", 1)])
def test_a_plan_that_is_only_reviewed_verifies_the_account_in_the_same_run(
    team: str,
    code: int,
    project: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    seed_states()
    monkeypatch.setenv("FAKE_TERRAFORM_DATA", json.dumps({"digitalocean_project": [{"owner_uuid": team}]}))
    assert run(["deploy", "--plan-only"]) == code
    assert ("no changes" in capsys.readouterr().out) == (code == 0)
    assert steps(project, "terraform query", "terraform plan").count(f"terraform plan {INFRASTRUCTURE}") == 1
    assert project.calls("terraform query") == []
    assert not Path("cdktf.out/stacks", INFRASTRUCTURE, EXTENSION).exists()


def test_init_runs_again_only_if_something_that_it_reads_has_changed(
    project: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    seed_states()
    stack = TerraformStack(INFRASTRUCTURE, Path())

    def edit(block: str) -> None:
        document = stack.document
        document[block]["changed"] = {}
        (stack.directory / "cdk.tf.json").write_text(json.dumps(document), "utf-8")

    changes = [
        (lambda: None, True),
        (lambda: edit("resource"), False),
        (lambda: edit("terraform"), True),
        ((stack.directory / ".terraform.lock.hcl").touch, True),
        ((stack.directory / "own.tf").touch, True),
        (lambda: monkeypatch.setenv("TF_CLI_ARGS_init", "-backend-config=secrets.hcl"), True),
        (lambda: None, True),
    ]
    for change, is_needed in changes:
        before = len(project.calls("terraform init"))
        change()
        stack.init()
        assert len(project.calls("terraform init")) - before == is_needed


@pytest.mark.parametrize("message", [WHOLE_RESTART, IRREVERSIBLE])
def test_a_plan_that_needs_the_override_is_left_to_the_review(
    message: str, project: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    seed_states()
    stack = TerraformStack(INFRASTRUCTURE, project.bin)
    errors = [f"Error: Resource postcondition failed\n{message}."]
    monkeypatch.setattr(TerraformStack, "_save_plan", lambda *_: SavedPlan(succeeded=False, notices=errors))
    assert not stack.plan().errored
    assert message not in capsys.readouterr().err
    errors.append("Error: another one")
    with pytest.raises(CommandError, match="planning digitalocean failed"):
        stack.plan()


def test_init_shows_each_download(project: Deployment, capsys: pytest.CaptureFixture[str]) -> None:
    seed_states()
    (project.bin / "terraform").write_text("#!/bin/sh\necho '- Installing acme/cloud v1.0.0...'\n", "utf-8")
    TerraformStack(INFRASTRUCTURE, Path()).init()
    assert "  Installing acme/cloud v1.0.0...\n" in capsys.readouterr().err


def seed_outdated_states() -> None:
    seed_states()
    state = terraform_cli.read_state(state_file(WORKLOAD))
    terraform_cli.write_state(
        state_file(WORKLOAD), state | {"kubernetes_deployment_v1.manager": {"replicas": 2}}
    )


def test_deploy_and_restart_exclude_each_other(
    project: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    seed_outdated_states()
    cli_locks.write(project.bin, str(LockRecord(int(time.time()), "other", "ci@runner")), 1)
    assert run(["deploy", "--yes"]) == 1
    assert "ci@runner is restarting nodes of shop" in capsys.readouterr().err
    assert project.calls("terraform apply") == []

    cli_locks.write(project.bin, "", 2)
    monkeypatch.setattr(TerraformStack, "apply", lambda *_: run(["restart", "--all"]))
    assert run(["deploy", "--yes"]) == 0
    assert capsys.readouterr().err.count("is restarting nodes of shop, or deploying it") == 2
    assert cli_locks.read(project.bin)[0] == ""


def test_a_deployment_that_has_lost_its_lock_stops_before_the_next_stack(
    project: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    seed_outdated_states()
    other = str(LockRecord(int(time.time()), "other", "ci@runner"))
    apply = Mock(side_effect=lambda *_: cli_locks.write(project.bin, other, 9))
    with monkeypatch.context() as patch:
        patch.setattr(TerraformStack, "apply", apply)
        assert run(["deploy", "--yes"]) == 1
    assert "ci@runner is restarting nodes of shop" in capsys.readouterr().err
    assert (apply.call_count, cli_locks.read(project.bin)[0]) == (1, other)

    cli_locks.write(project.bin, "", 10)
    assert run(["deploy", "--yes"]) == 0


@pytest.mark.parametrize("command", ["kubectl create", "doctl kubernetes cluster kubeconfig show"])
def test_deploy_needs_no_access_to_the_lock(
    command: str, project: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    project.create("doks", ANSWERS | {"fail": {command: "no"}, "then": [["terraform apply", {"fail": {}}]]})
    seed_outdated_states()
    assert run(["deploy", "--yes"]) == 0
    assert "continuing without the lock" in capsys.readouterr().err.partition(": applying")[0]


@pytest.mark.parametrize(
    ("health", "is_new", "suggests"),
    [
        (Mock(has_applications=True), False, False),
        (Mock(has_applications=False), False, True),
        (None, False, False),
        (None, True, True),
    ],
)
def test_an_application_is_suggested_only_to_a_cluster_that_has_none(
    health: Any,
    deployed: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    *,
    is_new: bool,
    suggests: bool,
) -> None:
    deployed.create("aws")
    monkeypatch.setattr("aether_infra.cli.deploy.wait_until_healthy", lambda _: health)
    print_outcome(load_config("aether.toml").section("aws"), is_new=is_new)
    assert ("Next: aether-infra app deploy" in capsys.readouterr().out) == suggests


def test_an_unfinished_update_of_the_pods_says_to_revert_first(
    project: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    seed_states()
    address = "kubernetes_stateful_set_v1.core"
    terraform_cli.write_state(state_file(WORKLOAD), {address: {"id": "core"}})
    stack = TerraformStack(WORKLOAD, project.bin)
    stack.plan()
    start = {
        "@message": "",
        "type": "apply_start",
        "hook": {"action": "update", "resource": {"addr": address}},
    }
    (project.bin / "terraform").write_text(f"#!/bin/sh\necho '{json.dumps(start)}'\nexit 1\n", "utf-8")
    with pytest.raises(CommandError):
        stack.apply()
    assert "revert it and deploy" in capsys.readouterr().err
