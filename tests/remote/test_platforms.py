"""What each platform is asked: where the cluster lives, which nodes run, and the manager's workers."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve
from deployed_cluster import (
    DROPLET,
    ECS,
    INSTANCE,
    LABELS,
    READY,
    SUBSCRIPTION,
    TASKS,
    Deployment,
    task,
)
from stack_json import resources

from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.kubernetes.remote.access import create_access
from aether_infra.kubernetes.remote.volumes import DESTROYED, PROVISIONED_BY
from aether_infra.operations.connection import open_access
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import PlatformNode

EXAMPLES = Path(__file__).parents[2] / "apps/examples"
INSTANCE_ID = "ocid1.instance.oc1.eu-frankfurt-1.a"


@pytest.mark.parametrize(
    ("case", "old", "new"),
    [
        ("aws", "us-west-2", "us-east-2"),
        ("aws-eks", "us-west-2", "us-east-2"),
        ("azure-vm", SUBSCRIPTION, SUBSCRIPTION.replace("1", "2")),
        ("gcp-vm", "shop-prod", "shop-test"),
        ("gke", "europe-west4", "europe-west1"),
        ("oracle-vm", "eu-frankfurt-1", "uk-london-1"),
    ],
)
def test_a_configuration_that_points_elsewhere_than_its_state_is_rejected(
    case: str, old: str, new: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(case, resources=[("oci_core_volume", {"id": INSTANCE_ID})])
    Path("aether.toml").write_text(Path("aether.toml").read_text("utf-8").replace(old, new), "utf-8")
    assert run(["restart", "--all", "--force"]) == 1
    assert (
        f"{old} according to its Terraform state, but the configuration says {new}" in capsys.readouterr().err
    )
    assert deployed.calls() == []


@pytest.mark.parametrize(
    ("case", "elsewhere"),
    [
        ("droplets", {"doctl compute droplet list": [DROPLET | {"id": 2}]}),
        ("kubernetes", {"kubectl get service aether-headless": ""}),
    ],
)
def test_credentials_that_do_not_see_the_states_resources_are_rejected(
    case: str, elsewhere: dict[str, Any], deployed: Deployment
) -> None:
    deployed.create(case)
    with open_access(Target().find(), verify=False) as access:
        assert access.identity.verify()
        deployed.create(case, elsewhere)
        with pytest.raises(WrongClusterError):
            access.identity.verify()


@pytest.mark.parametrize("case", ["kubernetes", "gke"])
def test_status_says_what_a_deleted_namespace_has_cost(
    case: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(case, {"kubectl get service aether-headless": ""})
    assert run(["status"]) == 1
    assert "has new keys, and needs `aether-infra app restore`" in capsys.readouterr().err


@pytest.mark.further
def test_a_partial_state_identifies_the_api_server_by_its_namespace(deployed: Deployment) -> None:
    deployed.create("kubernetes", {"kubectl get namespace aether": {"metadata": {"uid": "n1"}}})
    for uid, problem in (("n1", "is not in the Terraform state"), ("n2", "none of the state's objects")):
        namespace = ("kubernetes_namespace_v1", {"metadata": [{"name": "aether", "uid": uid}]})
        with pytest.raises(WrongClusterError, match=problem):
            create_access(evolve(Target().find(), resources=[namespace])).identity.verify()


@pytest.mark.parametrize(
    "command", ["restart --all --force", "key rotate", "key retire", "app delete hello --yes", "node scale 0"]
)
def test_without_its_state_a_workload_is_not_changed(
    command: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("kubernetes")
    Path("terraform.shop-kubernetes-workload.tfstate").unlink()
    assert run(command.split()) == 1
    assert "Restore the state" in capsys.readouterr().err
    assert {call["command"] for call in deployed.calls()} == {"kubectl config view", "kubectl get service"}


def test_without_its_state_a_workload_can_still_be_read(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create("kubernetes")
    Path("terraform.shop-kubernetes-workload.tfstate").unlink()
    assert run(["key"]) == 0
    assert "it may be another one of that name" in capsys.readouterr().err


def test_the_verified_context_stays_in_use(deployed: Deployment) -> None:
    deployed.create("kubernetes")
    Path("aether.toml").write_text(
        Path("aether.toml").read_text("utf-8").replace('context = "prod"', ""), "utf-8"
    )
    assert run(["key"]) == 0
    assert deployed.values("kubectl get secret", "--context") == ["prod"]


STOPPED = {"desiredStatus": "STOPPED", "lastStatus": "STOPPED"}
OWN = {"aether-cluster": "shop", "aether-role": "worker", "aether-template": "1"}
WORKERS = {
    "own": (OWN, True),
    "same-name": (OWN, False),
    "other-cluster": (OWN | {"aether-cluster": "shop-eu"}, True),
    "scaling-group": ({"aether-cluster": "shop", "aether-role": "worker"}, True),
}
"""The tags of each worker, and whether it is attached to a resource of the state. Only the first may be terminated."""


def ec2_worker(name: str, tags: dict[str, str], attached: object) -> Any:
    groups, pairs = (
        [{"GroupId": "sg-1" if attached else "sg-2"}],
        [{"Key": k, "Value": v} for k, v in tags.items()],
    )
    return INSTANCE | {"InstanceId": name, "Tags": pairs, "SecurityGroups": groups}


def azure_worker(name: str, tags: dict[str, str], attached: object) -> Any:
    identities = {"userAssignedIdentities": {"/IDENTITY" if attached else "/other": {}}}
    return {"id": name, "name": name, "tags": tags, "identity": identities}


def google_worker(name: str, tags: dict[str, str], attached: object) -> Any:
    zone = "zones/europe-west4-a" if attached else "zones/us-east1-b"
    return {"name": f"shop-{name}", "zone": zone, "status": "RUNNING", "labels": tags}


def droplet_worker(name: str, tags: dict[str, str], attached: object) -> Any:
    listed = [f"{key}:{value}" for key, value in tags.items()]
    return DROPLET | {"id": name, "name": name, "tags": listed, "vpc_uuid": "v1" if attached else "v2"}


def oracle_worker(name: str, tags: dict[str, str], attached: object) -> Any:
    found = {"id": name, "display-name": name, "lifecycle-state": "RUNNING", "freeform-tags": tags}
    return found | {"compartment-id": "c1" if attached else "c2"}


MANAGER_SERVICE = ("aws_ecs_service", {"name": "shop-manager", "cluster": ECS})
GOOGLE_MANAGER = google_worker("manager", {}, attached=True)
TEARDOWN: dict[str, tuple[Callable[..., Any], Callable[[list[Any]], Any], list[Any], str, str]] = {
    "aws-ec2": (
        ec2_worker,
        lambda vms: {"aws ec2 describe-instances": {"Reservations": [{"Instances": vms}]}},
        [MANAGER_SERVICE],
        "aws ecs update-service",
        "aws ec2 terminate-instances",
    ),
    "azure-vm": (
        azure_worker,
        lambda vms: {
            "az vm list": vms,
            "az vm get-instance-view": {"statuses": [{"code": "PowerState/running"}]},
        },
        [("azurerm_user_assigned_identity", {"id": "/identity", "resource_group_name": "rg"})],
        "az vm deallocate",
        "az vm delete",
    ),
    "droplets": (
        droplet_worker,
        lambda vms: {"doctl compute droplet list": [DROPLET, DROPLET | {"id": 9}, *vms]},
        [("digitalocean_droplet", {"id": "9", "name": "shop-manager", "ipv4_address": "192.0.2.9"})],
        "doctl compute droplet-action power-off",
        "doctl compute droplet delete",
    ),
    "gcp-vm": (
        google_worker,
        lambda vms: {"gcloud compute instances list": [GOOGLE_MANAGER, *vms]},
        [],
        "gcloud compute instances stop",
        "gcloud compute instances delete",
    ),
    "oracle-vm": (
        oracle_worker,
        lambda vms: {
            "oci compute instance list": {"data": [oracle_worker("manager", {}, attached=True), *vms]},
            "oci compute instance list-vnics": {"data": [{"nsg-ids": ["nsg1"]}]},
        },
        [("oci_core_instance", {"id": "manager", "display_name": "shop-manager"})],
        "oci compute instance action",
        "oci compute instance terminate",
    ),
}
"""By compute type: a worker, the answers that list workers, more resources, and the calls that stop and terminate."""


@pytest.mark.emulated
@pytest.mark.parametrize("case", TEARDOWN)
def test_the_managers_workers_are_terminated_without_its_api(case: str, deployed: Deployment) -> None:
    describe, listing, more, stop, terminate = TEARDOWN[case]
    workers = [describe(name, *each) for name, each in WORKERS.items()]
    list_command = next(iter(listing([])))
    then = [[terminate, {}], [list_command, listing(workers[1:])]]  # it is listed once more
    answers = listing(workers) | {f"{stop} *": {}, f"{terminate} *": {}, "then": then}
    deployed.create(case, answers, resources=more)
    with open_access(Target().find()) as access:
        access.manager_workers.terminate_all()
    first, second = deployed.calls(stop, terminate)
    assert (first["command"], second["command"]) == (stop, terminate)
    assert [name for name in WORKERS if name in " ".join(second["arguments"])] == ["own"]
    commands = [call["command"] for call in deployed.calls(terminate, list_command)]
    assert commands[-3:] == [terminate, list_command, list_command]


@pytest.mark.further
def test_fargate_stops_the_managers_tasks_after_the_manager(deployed: Deployment) -> None:
    manager, worker, autoscaled = task("manager", 7), task("workers", 8, group="family:w"), task("workers", 9)
    stopping = {"desiredStatus": "STOPPED"}
    steps = {
        "aws ecs update-service": [manager | stopping, worker],
        "aws ecs describe-tasks": [manager | STOPPED, worker],
        "aws ecs stop-task": [worker | STOPPED],
    }
    then = [
        [name, {"aws ecs describe-tasks": {"tasks": [*TASKS, autoscaled, *left]}}]
        for name, left in steps.items()
    ]
    answers = dict.fromkeys(steps, "") | {
        "aws ecs describe-tasks": {"tasks": [manager, worker]},
        "then": then,
    }
    deployed.create(
        "aws", answers | {"aws ecs update-service": {}, "aws ecs stop-task": {}}, resources=[MANAGER_SERVICE]
    )
    with open_access(Target().find()) as access:
        access.manager_workers.terminate_all()
    assert deployed.values("aws ecs update-service", "--desired-count") == ["0"]
    assert deployed.values("aws ecs stop-task", "--task") == [worker["taskArn"]]


@pytest.mark.parametrize(
    ("case", "commands", "error"),
    [
        (
            "aws",
            ["aws ecs update-service", "aws ecs list-tasks"],
            "An error occurred (ClusterNotFoundException)",
        ),
        ("azure-vm", ["az vm get-instance-view", "az vm list"], "ERROR: (ResourceGroupNotFound)"),
    ],
)
def test_no_worker_is_left_once_the_cluster_was_deleted_by_hand(
    case: str, commands: list[str], error: str, deployed: Deployment
) -> None:
    more = TEARDOWN[case][2] if case in TEARDOWN else [MANAGER_SERVICE]
    deployed.create(case, {"fail": dict.fromkeys(commands, error)}, resources=more)
    with open_access(Target().find()) as access:
        access.manager_workers.terminate_all()
    assert {call["command"] for call in deployed.calls(*commands)} == set(commands)


def platform_of(stack: dict[str, Any]) -> tuple[dict[str, Any], list[Any]]:
    """Derive the CLIs' answers and a state from a synthesized stack, as if it had been applied."""
    templates = [
        (each["metadata"]["name"], each["spec"]["template"]["metadata"]["labels"])
        for type_ in ("stateful_set_v1", "deployment_v1")
        for each in resources(stack, type_)
    ]
    pods = [
        {"metadata": {"name": f"{name}-{number}", "uid": "p", "labels": labels}}
        for name, labels in templates
        for number in range(3)
    ]
    definitions = [
        f"arn:aws:ecs:::task-definition/{each['family']}:1"
        for each in resources(stack, "ecs_task_definition")
    ]
    instances = [
        ec2_worker(f"i-{n}", each["tags"], attached=True)
        for n, each in enumerate(resources(stack, "aws_instance"))
    ]
    answers = {
        "kubectl get pods": {"items": pods},
        "aws ecs describe-tasks": {
            "tasks": [task("", n, taskDefinitionArn=arn) for n, arn in enumerate(definitions)]
        },
        "aws ec2 describe-instances": {"Reservations": [{"Instances": instances}]},
        "gcloud compute instances list": [
            google_worker("", {}, attached=True) | {"name": each["name"]}
            for each in resources(stack, "google_compute_per_instance_config")
        ],
    }
    vms = ("azurerm_linux_virtual_machine", "digitalocean_droplet", "oci_core_instance")
    state = [
        (type_, each | {"id": "vm", "ipv4_address": "192.0.2.1"})
        for type_ in vms
        for each in resources(stack, type_)
    ]
    return answers, state


@pytest.mark.emulated
@pytest.mark.parametrize(
    "case", ["aws", "aws-ec2", "azure-vm", "droplets", "gcp-vm", "kubernetes", "oracle-vm"]
)
def test_the_core_nodes_of_a_synthesized_stack_are_found(
    case: str, synthesize: Callable[[Path], dict[str, Any]], request: pytest.FixtureRequest
) -> None:
    [stack] = synthesize(EXAMPLES / f"{case.replace('droplets', 'digitalocean-vm')}.toml").values()
    answers, state = platform_of(stack)
    deployed: Deployment = request.getfixturevalue(
        "deployed"
    )  # only now, because it removes Node.js from the PATH
    deployed.create(case, answers)
    cluster = Target().find()
    cluster = evolve(
        cluster, name=stack["output"]["cluster_name"]["value"], resources=state or cluster.resources
    )
    with open_access(cluster, verify=False) as access:
        found = [node.name for node in access.nodes.find("core") if node.target]
    assert found == [f"aether-node-{n - 1}" if case == "kubernetes" else f"node-{n}" for n in (1, 2, 3)]


def test_a_ready_pod_restarts_only_within_its_disruption_budget(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("aether_infra.kubernetes.remote.pods.JOIN_SECONDS", 0)
    deployed.create("kubernetes", {"fail": {"kubectl create": "Error from server (TooManyRequests)"}})
    with pytest.raises(AccessError, match="disruption budget does not allow"):
        create_access(Target().find()).restarter.restart(PlatformNode("core", "aether-node-1", "p1"))
    assert deployed.values("kubectl create", "--raw")[0].endswith("/pods/aether-node-1/eviction")
    assert deployed.calls("kubectl delete pod") == []


def test_a_role_that_may_not_evict_a_pod_deletes_it(deployed: Deployment) -> None:
    new = {"metadata": {"name": "aether-node-1", "uid": "p2", "labels": LABELS}, "status": READY}
    answers = {
        "fail": {"kubectl create": "Error from server (Forbidden): cannot create resource pods/eviction"},
        "kubectl delete pod *": "",
        "then": [["kubectl delete pod", {"kubectl get pods": {"items": [new]}}]],
    }
    deployed.create("kubernetes", answers)
    create_access(Target().find()).restarter.restart(PlatformNode("core", "aether-node-1", "p1"))
    assert [call["words"] for call in deployed.calls("kubectl delete pod")] == [["aether-node-1"]]


@pytest.mark.further
def test_volumes_keep_their_reclaim_policy_until_their_claims_are_gone(deployed: Deployment) -> None:
    claim = {"metadata": {"labels": LABELS}, "spec": {"volumeName": "pv-1"}}
    volume = {
        "metadata": {
            "name": "pv-1",
            "labels": LABELS | {DESTROYED: "aether"},
            "annotations": {PROVISIONED_BY: "csi"},
        }
    }
    changes = ("label *", "patch *", "delete statefulset *", "delete persistentvolumeclaims")
    answers = {f"kubectl {each}": "" for each in changes} | {
        "kubectl get persistentvolumeclaims": {"items": [claim]},
        "kubectl get persistentvolumes": {"items": [volume]},
        "then": [["kubectl patch", {"kubectl get persistentvolumes": {"items": []}}]],
    }
    deployed.create("kubernetes", answers | {"fail": {"kubectl delete persistentvolumeclaims": "timed out"}})
    access = create_access(Target().find())
    with pytest.raises(AccessError, match="timed out"):
        access.volumes.delete()
    assert deployed.calls("kubectl patch") == []
    assert f"{DESTROYED}=aether" in deployed.calls("kubectl label")[0]["words"]

    # The claims are gone by the second attempt, which finds the volume by its label.
    deployed.create("kubernetes", answers | {"kubectl get persistentvolumeclaims": {"items": []}})
    access.volumes.delete()
    assert [call["words"] for call in deployed.calls("kubectl patch")] == [["persistentvolume/pv-1"]]
