"""On every cloud, the identifiers in the state are compared with the place that the provider reaches."""

import json
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import cloud_cli
import pytest
from deployed_cluster import DROPLET, SERVICE, Deployment

from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.clouds import load_config
from aether_infra.errors import CommandError, KeyEdit
from aether_infra.kubernetes.remote.pods import ManagerPods
from aether_infra.operations.connection import open_access
from aether_infra.output.directory import stack_directory
from aether_infra.provisioning.destroy_stacks import destroy
from aether_infra.provisioning.target import VerifiedStack, VerifiedTarget, open_target
from aether_infra.provisioning.terraform_runner import TerraformStack
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError
from aether_infra.review.plan import Change, Plan, ResourceChange

OWN, OTHER = "111111111111", "222222222222"
SECOND_ADDRESS = {"v4": [{"type": "public", "ip_address": "192.0.2.2"}]}


def kubernetes_object(name: str, uid: str) -> dict[str, Any]:
    return {"metadata": [{"name": name, "uid": uid}]}


def describe(case: str, account: str) -> tuple[tuple[str, Any], dict[str, Any]]:
    """A resource in an account's state, and the data source that the account's credentials read."""
    return {
        "aws": (
            ("aws_vpc", {"arn": f"arn:aws:ec2:us-west-2:{account}:vpc/v"}),
            {"aws_caller_identity": {"account_id": account}},
        ),
        "gke": (
            ("google_service_account", {"project": account}),
            {"google_client_config": {"project": account}},
        ),
        "aks": (
            (
                "azurerm_virtual_network",
                {"id": f"/subscriptions/{account}/resourceGroups/r", "location": "l"},
            ),
            {"azurerm_client_config": {"subscription_id": account}},
        ),
        "doks": (
            ("digitalocean_project", {"owner_uuid": account}),
            {"digitalocean_project": {"owner_uuid": account}},
        ),
        "oke": (
            ("oci_artifacts_container_repository", {"namespace": account}),
            {"oci_objectstorage_namespace": {"namespace": account}},
        ),
        "kubernetes": (
            ("kubernetes_namespace_v1", kubernetes_object("aether", account)),
            {"kubernetes_namespace_v1": kubernetes_object("aether", account)},
        ),
    }[case]


class Cloud:
    """Replaces Terraform with one resource in the account of the current credentials."""

    def __init__(self, case: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> None:
        self.case, self.account, self.apply = case, OWN, Mock()
        deployed.create(case)
        [self.section] = load_config("aether.toml").sections.values()
        self.names = [f"{self.section.cloud}{part}" for part in self.section.stack_suffixes]
        deployed.write_state(self.names[0], {}, [describe(case, OWN)[0]])
        for name in self.names:
            backend = {"local": {"path": f"../../../terraform.shop-{name}.tfstate"}}
            stack_directory(name).mkdir(parents=True)
            (stack_directory(name) / "cdk.tf.json").write_text(
                json.dumps({"terraform": {"backend": backend}}), "utf-8"
            )
        monkeypatch.setattr(TerraformStack, "init", Mock())
        monkeypatch.setattr(TerraformStack, "apply", self.apply)
        monkeypatch.setattr(TerraformStack, "plan", lambda *_: self.plan())
        monkeypatch.setattr("aether_infra.provisioning.target.read_data_sources", self.read)

    def plan(self) -> Plan:
        type_, attributes = describe(self.case, self.account)[0]
        change = Change(actions=("delete",), before=attributes)
        return Plan([ResourceChange(address=f"{type_}.a", type=type_, change=change)] if self.account else [])

    def read(self, _: object, sources: dict[str, Any]) -> dict[str, list[Any]]:
        return {type_: [describe(self.case, self.account)[1][type_]] for type_ in sources}

    @contextmanager
    def open(self, *, destroying: bool = True) -> Iterator[VerifiedTarget]:
        with open_target(self.section, self.names, destroying=destroying) as target:
            yield target


@pytest.mark.parametrize("case", ["aws", "gke", "aks", "doks", "oke", "kubernetes"])
def test_another_account_is_noticed_at_the_start_in_a_plan_and_before_an_apply(
    case: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = Cloud(case, deployed, monkeypatch)
    with cloud.open() as target:
        stack = target.stacks[0]
        assert ("prod" if case == "kubernetes" else OWN) in str(target)
        stack.plan()
        cloud.account = OTHER
        with pytest.raises(WrongClusterError, match="have changed"):
            stack.apply()
        with pytest.raises(WrongClusterError, match=f"the plan has the .* {OTHER}"):
            stack.plan()
        cloud.apply.assert_not_called()
        cloud.account = OWN
        stack.apply()
        cloud.apply.assert_called_once()
    cloud.account = OTHER
    with pytest.raises(WrongClusterError, match=f"the state has the .* {OWN}") as refusal, cloud.open():
        pass
    if case != "kubernetes":
        [remedy] = refusal.value.remedies
        assert OWN in remedy.purpose
        assert remedy.steps == ["aether-infra destroy"]


def test_a_kubernetes_cluster_without_the_namespace_is_not_the_target(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = Cloud("kubernetes", deployed, monkeypatch)
    cloud.account = ""
    with (
        pytest.raises(WrongClusterError, match="does not exist in context prod"),
        cloud.open(destroying=False),
    ):
        pass
    with cloud.open() as target, pytest.raises(WrongClusterError, match="none of the objects in the state"):
        target.stacks[0].plan("-destroy")


def test_a_missing_kubeconfig_is_named_instead_of_localhost(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "missing"))
    cloud = Cloud("kubernetes", deployed, monkeypatch)
    refused = Mock(side_effect=AccessError("dial tcp 127.0.0.1:80: connection refused"))
    monkeypatch.setattr("aether_infra.provisioning.target.read_data_sources", refused)
    with pytest.raises(AccessError, match=r"there is no kubeconfig at .*missing"), cloud.open():
        pass


def test_a_state_without_a_namespace_is_verified_by_its_other_objects(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = Cloud("kubernetes", deployed, monkeypatch)
    service = ("kubernetes_service_v1", kubernetes_object("aether-headless", OWN))
    deployed.write_state("kubernetes-workload", {}, [service])
    with cloud.open() as target:
        target.stacks[0].plan()
    cloud.account = OTHER
    with cloud.open() as target, pytest.raises(WrongClusterError, match="other objects with the same names"):
        target.stacks[0].plan()


@pytest.mark.parametrize("case", ["doks", "kubernetes"])
def test_destroy_rejects_another_namespace_than_the_states(
    case: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = Cloud(case, deployed, monkeypatch)
    service = {"metadata": [{"name": "aether-headless", "namespace": "staging", "uid": "u1"}]}
    deployed.write_state(cloud.names[-1], {}, [("kubernetes_service_v1", service)])
    with pytest.raises(WrongClusterError, match=r"namespace staging .* says aether"), cloud.open():
        pass
    with cloud.open(destroying=False):  # The review of the plan decides whether a cluster may move.
        pass


@pytest.mark.parametrize(
    ("key", "owns_nodes"), [("scaling", True), ("scaling", False), ("standalone_scaling", True)]
)
def test_destroy_stops_the_manager_only_if_the_state_has_the_core_nodes(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, key: str, *, owns_nodes: bool
) -> None:
    cloud = Cloud("kubernetes", deployed, monkeypatch)
    resources = [describe("kubernetes", OWN)[0], *[SERVICE] * owns_nodes]
    deployed.write_state(cloud.names[0], {"runtime": {key: {"cpu_target": 0.6}}}, resources)
    monkeypatch.setattr(TerraformStack, "read_state", lambda _: {})
    monkeypatch.setattr(VerifiedStack, "find_resources", lambda _: [])
    monkeypatch.setattr(ManagerPods, "terminate_all", terminate_workers := Mock())
    monkeypatch.setattr("aether_infra.provisioning.destroy_stacks._delete_data", Mock())
    with cloud.open() as target:
        destroy(target, force=False)
    assert terminate_workers.called == owns_nodes
    cloud.apply.assert_called_once()


def test_destroy_keeps_the_workloads_state_if_that_of_its_infrastructure_is_lost(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = Cloud("doks", deployed, monkeypatch)
    cloud.account = OTHER
    Path("terraform.shop-digitalocean.tfstate").unlink()
    deployed.write_state("digitalocean-workload", {}, [SERVICE])
    monkeypatch.setattr(TerraformStack, "read_state", lambda _: {})
    monkeypatch.setattr(TerraformStack, "forget", forget := Mock())
    monkeypatch.setattr(VerifiedStack, "find_resources", lambda _: [])
    with cloud.open() as target, pytest.raises(CommandError, match="Restore the state") as refusal:
        destroy(target, force=True)
    forget.assert_not_called()

    monkeypatch.setattr("aether_infra.provisioning.state_archive.synthesize", lambda *_: cloud.names)
    [[command]] = (each.steps for each in refusal.value.remedies)
    assert run([*str(command).split()[1:], "--confirm", "shop"]) == 0
    assert len(list(Path().glob("terraform.shop-digitalocean-workload.tfstate.*.archived"))) == 1
    with cloud.open() as target:
        assert not destroy(target, force=False).resources


@pytest.mark.parametrize(
    ("case", "resource", "argument"),
    [
        ("doks", ("digitalocean_project_resources", {"project": "recorded"}), "id"),
        ("oke", ("oci_core_vcn", {"id": "v", "compartment_id": "recorded"}), "compartment_id"),
    ],
)
def test_a_state_that_does_not_name_its_account_is_verified_by_its_project_or_compartment(
    case: str, resource: tuple[str, Any], argument: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = Cloud(case, deployed, monkeypatch)
    deployed.write_state(cloud.names[0], {}, [resource])

    def read_in_another_account(stack: object, sources: dict[str, Any]) -> dict[str, list[Any]]:
        if any(each.get(argument) == "recorded" for each in sources.values()):
            raise AccessError("404")
        return cloud.read(stack, sources)

    monkeypatch.setattr("aether_infra.provisioning.target.read_data_sources", read_in_another_account)
    with pytest.raises(AccessError, match="404"), cloud.open():
        pass


@pytest.mark.parametrize(("key", "region"), [("uk-london-1", "uk-london-1"), ("iad", "us-ashburn-1")])
def test_an_oracle_state_without_outputs_still_has_its_region(
    key: str, region: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    """An interrupted `destroy` has removed the outputs."""
    cloud = Cloud("oke", deployed, monkeypatch)
    deployed.write_state("oracle", {}, [("oci_core_vcn", {"id": f"ocid1.vcn.oc1.{key}.a"})])
    with (
        pytest.raises(WrongClusterError, match=f"the state has the region {region}") as refusal,
        cloud.open(),
    ):
        pass
    assert refusal.value.remedies[0].steps == [KeyEdit("aether.toml", "cloud.oracle.region", region)]


@pytest.mark.parametrize(
    ("droplets", "problem"),
    [
        ([DROPLET | {"id": 7}], "belongs to the cluster's team"),
        ([DROPLET, DROPLET | {"id": 7, "name": "billing", "networks": SECOND_ADDRESS}], "belongs to billing"),
        ([DROPLET, DROPLET | {"id": 2, "networks": SECOND_ADDRESS}], ""),
        ([DROPLET], ""),  # one node was deleted
        (None, ""),  # doctl fails
    ],
)
def test_ssh_is_not_used_for_droplets_that_are_not_the_states(
    droplets: list[Any] | None, problem: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    second = ("digitalocean_droplet", {"id": "2", "name": "shop-node-2", "ipv4_address": "192.0.2.2"})
    deployed.create("droplets", {"doctl compute droplet list": droplets}, resources=[second])
    assert run(["key"]) == (1 if problem else 0)
    assert problem in capsys.readouterr().err
    assert bool(deployed.calls("ssh")) != bool(problem)


def test_a_state_without_vms_does_not_stop_a_manager_of_the_same_name(deployed: Deployment) -> None:
    manager = {"name": "shop-manager", "zone": "zones/europe-west4-a", "status": "RUNNING"}
    deployed.create(
        "gcp-vm", {"gcloud compute instances list": [manager], "gcloud compute instances stop *": ""}
    )
    deployed.write_state("gcp", {}, [("google_project_service", {"project": "shop-prod"})])
    with open_access(Target().find()) as access:
        access.manager_workers.terminate_all()
    assert deployed.calls("gcloud compute instances stop") == []


@pytest.mark.parametrize(
    "project",
    [
        ("digitalocean_project", {"owner_uuid": OWN}),
        ("digitalocean_project_resources", {"project": f"p{OWN}"}),
    ],
    ids=["own project", "existing project"],
)
@pytest.mark.parametrize("team", [OWN, OTHER])
def test_the_team_is_recognized_after_all_droplets_were_deleted_by_hand(
    project: tuple[str, Any], team: str, deployed: Deployment
) -> None:
    answers = {
        "doctl compute droplet list": [],
        "doctl projects list": [{"id": f"p{team}", "owner_uuid": team}],
    }
    manager = ("digitalocean_droplet", {"id": "9", "name": "shop-manager", "ipv4_address": "192.0.2.9"})
    deployed.create("droplets", answers, resources=[project, manager])
    outcome = nullcontext() if team == OWN else pytest.raises(WrongClusterError, match="the cluster's team")
    with open_access(Target().find(), verify=False) as access, outcome:
        access.manager_workers.terminate_all()


def azure_bastions() -> dict[str, Any]:
    """The Azure CLI's answers: two Bastions in the network `own`, and one in a network with a similar name."""
    places = {
        "standard": {
            "ipConfigurations": [{"properties": {"subnet": {"id": "/OWN/subnets/AzureBastionSubnet"}}}]
        },
        "foreign": {
            "ipConfigurations": [{"properties": {"subnet": {"id": "/own-2/subnets/AzureBastionSubnet"}}}]
        },
        "developer": {"virtualNetwork": {"id": "/own"}},
    }
    listed = [{"id": name, "name": name, "type": "Microsoft.Network/bastionHosts"} for name in places]
    shown = {f"az resource show {name}": {"properties": each} for name, each in places.items()}
    return {"az resource list": listed, **shown}


def oracle_bastions() -> dict[str, Any]:
    places = [("old", "/own", "DELETED"), ("standard", "/own", "ACTIVE"), ("foreign", "/own-2", "ACTIVE")]
    listed = [
        {"id": name, "name": name, "target-subnet-id": subnet, "lifecycle-state": state}
        for name, subnet, state in places
    ]
    return {"oci bastion bastion list": {"data": listed}}


@pytest.mark.parametrize(
    ("case", "network", "answers", "blocking"),
    [
        ("aks", "azurerm_virtual_network", azure_bastions(), ["standard", "developer"]),
        ("aks", "azurerm_lb", azure_bastions(), []),  # the network is not the state's
        ("oke", "oci_core_subnet", oracle_bastions(), ["standard"]),
        ("oke", "oci_core_subnet", {"fail": {"oci bastion bastion list": "NotAuthorizedOrNotFound"}}, []),
    ],
)
def test_destroy_stops_at_the_bastions_in_a_network_that_the_state_owns(
    case: str,
    network: str,
    answers: dict[str, Any],
    blocking: list[str],
    *,
    deployed: Deployment,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cloud = Cloud(case, deployed, monkeypatch)
    cloud_cli.install(deployed.bin, answers)
    state = {f"{network}.a": {"id": "/own", "compartment_id": "c1"}}
    cloud.apply.side_effect = lambda *_: state.clear()
    monkeypatch.setattr(TerraformStack, "read_state", lambda stack: {} if stack.is_workload else state)
    monkeypatch.setattr(VerifiedStack, "find_resources", lambda _: [])
    commands = []
    with cloud.open() as target:
        try:
            destroy(target, force=False)
        except CommandError as error:
            [remedy] = error.remedies
            *commands, last = map(str, remedy.steps)
            assert last == "aether-infra destroy"
    assert [each.split()[-1] for each in commands] == blocking
    assert cloud.apply.called != bool(blocking)
