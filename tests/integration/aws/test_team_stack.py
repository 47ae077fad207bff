"""A team's stack is applied, retagged, moved and destroyed with plain Terraform, and no node is replaced."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
from attrs import frozen
from aws_team_app import DNS_ROLE, REGION, synthesize
from emulators import run_emulator
from real_terraform import apply_and_check, find_mirror, terraform, write_for_emulator

pytestmark = pytest.mark.timeout(3600)
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
UNATTENDED = ("-input=false", "-auto-approve", "-parallelism=64")
CHECKS = {"aws_lambda_invocation", "terraform_data"}
"""Resources that only check or record something."""


@frozen
class Team:
    """The team's accounts and working directory. Each provider needs its own process, so `connect` does not fit."""

    url: str
    mirror: str
    directory: Path

    def client(self, service: str) -> Any:
        return boto3.Session("test", "test", region_name=REGION).client(service, endpoint_url=self.url)

    def central_dns(self) -> Any:
        keys = self.client("sts").assume_role(RoleArn=DNS_ROLE, RoleSessionName="test")["Credentials"]
        session = boto3.Session(keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"], REGION)
        return session.client("route53", endpoint_url=self.url)

    def run(self, *arguments: str) -> str:
        return terraform(self.directory, *arguments, AWS_ENDPOINT_URL=self.url)

    def apply(self, class_name: str, **settings: Any) -> None:
        stack = synthesize(self.directory / "out", class_name, **settings)
        write_for_emulator(stack, self.directory, url=self.url, mirror=self.mirror)
        if not (self.directory / ".terraform").exists():
            self.run("init", "-input=false", f"-plugin-dir={self.mirror}")
        apply_and_check(self.directory, *UNATTENDED, AWS_ENDPOINT_URL=self.url)

    def read_state(self) -> list[tuple[str, dict[str, Any]]]:
        resources = json.loads((self.directory / "terraform.tfstate").read_text("utf-8"))["resources"]
        managed = [each for each in resources if each["mode"] == "managed"]
        return [(each["type"], instance["attributes"]) for each in managed for instance in each["instances"]]

    def read(self, type_: str, attribute: str) -> list[Any]:
        return [attributes[attribute] for each, attributes in self.read_state() if each == type_]

    def list_identities(self) -> set[str]:
        """Strings that change if a resource is replaced, a task restarts or an instance gets new settings."""
        found = {
            f"{each['id']} {each.get('arn')}" for type_, each in self.read_state() if type_ not in CHECKS
        }
        for cluster in self.read("aws_ecs_cluster", "arn"):
            for name in self.read("aws_ecs_service", "name"):
                [task] = self.client("ecs").list_tasks(cluster=cluster, serviceName=name)["taskArns"]
                found.add(task)
        return found | set(self.read("aws_ssm_document", "content"))


@pytest.fixture
def team(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Team]:
    mirror = find_mirror("hashicorp/aws")
    monkeypatch.setenv("MOTO_ACM_VALIDATION_WAIT", "0")
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        yield Team(url, mirror, tmp_path)


@pytest.mark.parametrize(
    ("class_name", "node_type"),
    [
        ("FargateCluster", "aws_ecs_service"),
        pytest.param("Ec2Cluster", "aws_instance", marks=pytest.mark.weekly),
    ],
)
def test_no_node_is_replaced_on_the_way(class_name: str, node_type: str, team: Team) -> None:
    zone = team.central_dns().create_hosted_zone(Name="example.com", CallerReference="1")["HostedZone"]["Id"]
    secret = team.client("secretsmanager").create_secret(Name="db", SecretString='{"password": "1"}')["ARN"]
    for name, value in {
        "repository": "ghcr.io/pragmaticalabs/aether-node",
        "offices": "10.1.0.0/16,10.2.0.0/16",
        "password-reference": f"{secret}:password::",
    }.items():
        team.client("ssm").put_parameter(Name=f"/shop/{name}", Value=value, Type="String")

    team.apply(class_name, owner="retail")
    records = team.central_dns().list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
    assert {"A", "CNAME"} <= {each["Type"] for each in records}
    assert len(team.client("acm").list_certificates()["CertificateSummaryList"]) == 1
    assert f'"{secret}"' in "".join(team.read("aws_iam_role_policy", "policy"))
    assert "10.2.0.0/16" in team.read("aws_vpc_security_group_ingress_rule", "cidr_ipv4")
    identities = team.list_identities()

    team.apply(class_name, owner="payments")
    assert [tags["owner"] for tags in team.read(node_type, "tags")] == ["payments"] * 3
    assert team.list_identities() == identities

    team.apply(class_name, owner="payments", wrapped=True)
    assert team.list_identities() == identities
    with pytest.raises(AssertionError, match="cannot be destroyed"):
        team.run("destroy", *UNATTENDED, "-refresh=false")

    team.apply(class_name, owner="payments", wrapped=True, protect=False)
    assert team.list_identities() == identities
    team.run("destroy", *UNATTENDED, "-refresh=false")
    assert not team.read_state()
