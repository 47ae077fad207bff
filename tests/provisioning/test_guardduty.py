"""`destroy` deletes what GuardDuty has added to the cluster's own VPC, and nothing else.

The fake account follows the EC2 API reference (as of 2027-01): `DeleteVpcEndpoints` lists its failures in a successful
response, and `DeleteSecurityGroup` fails with `DependencyViolation` while a network interface uses the group.
"""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cloud_cli
import pytest
import terraform_cli
from deployed_cluster import Deployment
from pipeline_policies import find_denied

from aether_infra.cli.main import run
from aether_infra.errors import CommandError
from aether_infra.provisioning.terraform_runner import TerraformStack

ACCOUNT = "123456789012"
VPC = {"id": "vpc-1", "arn": f"arn:aws:ec2:us-west-2:{ACCOUNT}:vpc/vpc-1"}
STATE = Path("terraform.shop-aws.tfstate")
ENDPOINTS, GROUPS = "aws ec2 describe-vpc-endpoints", "aws ec2 describe-security-groups"
DELETE_ENDPOINT, DELETE_GROUP = "aws ec2 delete-vpc-endpoints", "aws ec2 delete-security-group"
TAGS = [{"Key": "GuardDutyManaged", "Value": "true"}]
ENDPOINT = {
    "VpcEndpointId": "vpce-1",
    "VpcId": "vpc-1",
    "ServiceName": "com.amazonaws.us-west-2.guardduty-data",
    "State": "Available",
    "Tags": TAGS,
}
GROUP = {
    "GroupId": "sg-1",
    "VpcId": "vpc-1",
    "GroupName": "GuardDutyManagedSecurityGroup-vpc-1",
    "Tags": TAGS,
}
ADDED = {
    ENDPOINTS: {
        "VpcEndpoints": [
            ENDPOINT,
            ENDPOINT | {"VpcEndpointId": "vpce-2", "Tags": []},
            ENDPOINT | {"VpcEndpointId": "vpce-3", "ServiceName": "com.amazonaws.us-west-2.logs"},
            ENDPOINT | {"VpcEndpointId": "vpce-4", "VpcId": "vpc-2"},
            ENDPOINT | {"VpcEndpointId": "vpce-5", "State": "Deleting"},
        ]
    },
    GROUPS: {
        "SecurityGroups": [
            GROUP,
            GROUP | {"GroupId": "sg-2", "Tags": []},
            GROUP | {"GroupId": "sg-3", "GroupName": "database"},
            GROUP | {"GroupId": "sg-4", "VpcId": "vpc-2"},
        ]
    },
}
NOTHING = {ENDPOINTS: {"VpcEndpoints": []}, GROUPS: {"SecurityGroups": []}}
ANSWERS = ADDED | {
    "aws sts get-caller-identity": {"Account": ACCOUNT},
    DELETE_ENDPOINT: {"Unsuccessful": []},
    DELETE_GROUP: {},
}
type Destroy = Callable[..., int]


def write_stack(_configs: object, directory: Path, _clouds: object) -> list[str]:
    document = {"terraform": {"backend": {"local": {"path": f"../../../{STATE}"}}}, "resource": {}}
    (directory / "stacks/aws").mkdir(parents=True, exist_ok=True)
    (directory / "stacks/aws/cdk.tf.json").write_text(json.dumps(document), "utf-8")
    return ["aws"]


@pytest.fixture
def destroy(deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> Destroy:
    """Run the command for a cluster whose state has only its VPC."""
    deployed.create("aws")
    terraform_cli.install(deployed.bin)
    terraform_cli.write_state(STATE, {"aws_vpc.own": VPC})
    monkeypatch.setenv("FAKE_TERRAFORM_DATA", json.dumps({"aws_caller_identity": [{"account_id": ACCOUNT}]}))
    monkeypatch.setattr("aether_infra.provisioning.destroy_stacks.synthesize", write_stack)

    def run_with(answers: dict[str, Any], *options: str) -> int:
        cloud_cli.install(deployed.bin, ANSWERS | answers)
        return run(["destroy", "--confirm", "shop", *options])

    return run_with


def list_changes(deployed: Deployment) -> list[str]:
    calls = deployed.calls(DELETE_ENDPOINT, DELETE_GROUP, "terraform apply")
    return [each["arguments"][3] if "options" in each else "apply" for each in calls]


def test_the_endpoint_and_then_its_group_are_deleted_before_the_vpc(
    destroy: Destroy, deployed: Deployment
) -> None:
    in_use = {
        "fail": {DELETE_GROUP: "An error occurred (DependencyViolation)"},
        "then": [[DELETE_GROUP, {"fail": {}}]],
    }
    assert destroy(in_use) == 0
    assert list_changes(deployed) == ["vpce-1", "sg-1", "sg-1", "apply"]
    operations = [cloud_cli.aws_operation(each).name for each in (*ADDED, DELETE_ENDPOINT, DELETE_GROUP)]
    assert find_denied("deploy", [f"ec2:{each}" for each in operations]) == set()


def test_an_existing_vpc_keeps_its_monitoring(destroy: Destroy, deployed: Deployment) -> None:
    terraform_cli.write_state(
        STATE, {"aws_vpc.existing": VPC, "aws_security_group.nodes": {"vpc_id": "vpc-1"}}
    )
    state = json.loads(STATE.read_bytes())
    state["resources"][0]["mode"] = "data"
    STATE.write_text(json.dumps(state), "utf-8")
    assert destroy({}) == 0
    assert list_changes(deployed) == ["apply"]


def test_nothing_is_deleted_with_the_credentials_of_another_account(
    destroy: Destroy, deployed: Deployment
) -> None:
    assert destroy({"aws sts get-caller-identity": {"Account": "210987654321"}}, "--force") == 1
    assert list_changes(deployed) == []


def test_nothing_is_deleted_unless_the_plan_succeeds(
    destroy: Destroy, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("FAKE_TERRAFORM_ERROR", json.dumps(["plan", "", "denied", ""]))
    assert destroy({}) == 1
    assert list_changes(deployed) == []


@pytest.mark.parametrize(("added", "code"), [(ADDED, 0), (NOTHING, 1)], ids=["added", "another cause"])
def test_a_failed_apply_is_repeated_if_guardduty_has_added_them_meanwhile(
    added: dict[str, Any], code: int, destroy: Destroy, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    apply = TerraformStack.apply

    def fail_once(*_: object) -> None:
        monkeypatch.setattr(TerraformStack, "apply", apply)
        cloud_cli.install(deployed.bin, ANSWERS | added)
        raise CommandError("DependencyViolation")

    monkeypatch.setattr(TerraformStack, "apply", fail_once)
    assert destroy(NOTHING) == code
    assert list_changes(deployed) == ([] if code else ["vpce-1", "sg-1", "apply"])


@pytest.mark.parametrize(
    "answers",
    [
        {DELETE_ENDPOINT: {"Unsuccessful": [{"Error": {"Code": "UnauthorizedOperation", "Message": "no"}}]}},
        {"fail": {DELETE_GROUP: "An error occurred (UnauthorizedOperation)"}},
    ],
    ids=["endpoint", "group"],
)
def test_a_failed_deletion_stops_at_once_unless_it_is_forced(
    answers: dict[str, Any], destroy: Destroy, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    assert destroy(answers) == 1
    errors = capsys.readouterr().err
    assert "UnauthorizedOperation" in errors
    assert "aether-infra destroy --force" in errors
    assert "apply" not in list_changes(deployed)
    destroy(answers, "--force")
    assert "apply" in list_changes(deployed)


def test_destroy_needs_no_permission_to_search(destroy: Destroy, capsys: pytest.CaptureFixture[str]) -> None:
    assert destroy({"permitted": []}) == 0
    assert "warning: cannot check whether" in capsys.readouterr().err
