"""A node that can still start can still get its bundle from S3, with the real provider."""

import json
import re
from collections.abc import Callable, Iterator
from hashlib import sha256
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import boto3
import pytest
from attrs import frozen
from cdktf import App, TerraformStack
from cdktf_cdktf_provider_aws.provider import AwsProvider
from emulators import run_emulator
from fake_aws.simulator import applies
from real_terraform import assert_unchanged, terraform, write_for_emulator
from released_stack import NEEDS_RELEASE, synthesize_with_release
from synthesis import synthesized_directories

from aether_infra.aws import ServiceRole
from aether_infra.aws.constructs.bundle import StoredBundle
from aether_infra.bundle.archive import digest_bundle, pack_bundle
from aether_infra.cluster.cluster import AetherCluster

pytestmark = [pytest.mark.timeout(1800), pytest.mark.parametrize("cli", ["newest"])]
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
UNATTENDED = ("-input=false", "-auto-approve", "-parallelism=64")
REGION = "us-west-2"
SERVICES = ["node-1", "node-2", "node-3", "workers"]
CONFIG = """
cluster.name = "shop"
app-http.enabled = false
[cloud]
image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
worker_mode = "standalone"
protect = false
aws = { availability_zones = 2, nat = "single", max_nodes = 4, data = "ephemeral", flow_logs = false }
"""


@frozen
class Account:
    """An account on the emulator, and a working directory."""

    url: str
    mirror: str
    directory: Path
    session: Any

    def client(self, service: str) -> Any:
        return self.session.client(service, endpoint_url=self.url)

    def apply(self, stack: Path, *, suffix: bytes = b"", is_damaged: bool = False) -> None:
        """Apply a stack. `suffix` makes another bundle, whose digest the nodes expect unless it is damaged."""
        write_for_emulator(stack, self.directory, url=self.url, mirror=self.mirror)
        for file in self.directory.glob("assets/*/*/bundle.tar"):
            file.write_bytes(pack_bundle() + suffix + b"damage" * is_damaged)
        main = self.directory / "main.tf.json"
        digest = sha256(pack_bundle() + suffix).hexdigest()
        main.write_text(main.read_text("utf-8").replace(digest_bundle(), digest), "utf-8")
        if not (self.directory / ".terraform").exists():
            terraform(self.directory, "init", "-input=false", f"-plugin-dir={self.mirror}")
        terraform(self.directory, "apply", *UNATTENDED)

    def assert_can_start(self, earlier: set[str]) -> set[str]:
        """Check some earlier revisions and each service's current one, and return them all."""
        ecs = self.client("ecs")
        services = ecs.describe_services(cluster="aether-shop", services=SERVICES)["services"]
        revisions = earlier | {each["taskDefinition"] for each in services}
        for arn in revisions:
            self._read_programs(ecs.describe_task_definition(taskDefinition=arn)["taskDefinition"])
        return revisions

    def _read_programs(self, definition: Any) -> None:
        [node] = definition["containerDefinitions"]
        if urls := [each["value"] for each in node["environment"] if each["name"].endswith("BUNDLE_URL")]:
            url = urlsplit(urls[0])
            bucket, [version] = url.netloc.partition(".")[0], parse_qs(url.query)["versionId"]
            found = self.client("s3").get_object(Bucket=bucket, Key=url.path[1:], VersionId=version)
            assert sha256(found["Body"].read()).hexdigest() in node["command"][1]
            self._require(
                definition["taskRoleArn"], "s3:GetObjectVersion", f"arn:aws:s3:::{bucket}{url.path}"
            )
            return
        references = [each["valueFrom"] for each in node["secrets"] if ".supervisor-" in each["valueFrom"]]
        assert references, "0.14.0 has programs in a secret"
        for secret, label in (each.removesuffix(":").split("::") for each in references):
            self.client("secretsmanager").get_secret_value(SecretId=secret, VersionStage=label)
            self._require(definition["executionRoleArn"], "secretsmanager:GetSecretValue", secret)

    def _require(self, role: str, action: str, resource: str) -> None:
        iam, name = self.client("iam"), role.rpartition("/")[2]
        names = iam.list_role_policies(RoleName=name)["PolicyNames"]
        policies = (iam.get_role_policy(RoleName=name, PolicyName=each)["PolicyDocument"] for each in names)
        assert any(applies(each, action, resource, {}) for policy in policies for each in policy["Statement"])


@pytest.fixture
def account(
    cli: str,  # noqa: ARG001 - `connect` reads it
    connect: Callable[[str], str],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> Iterator[Account]:
    monkeypatch.setenv("FAKE_AWS_START_SECONDS", "0.5")
    monkeypatch.setenv("FAKE_AWS_FUNCTION_SPEED", "50")
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        yield Account(
            url, connect(url), tmp_path / "stack", boto3.Session("test", "test", region_name=REGION)
        )


@NEEDS_RELEASE
def test_upgrade_update_revert_and_return(account: Account, tmp_path: Path) -> None:
    (tmp_path / "aether.toml").write_text(CONFIG, "utf-8")
    released, current = synthesize_with_release(tmp_path), synthesized_directories(CONFIG)["aws"]

    def apply_damaged(suffix: bytes) -> None:
        quote = r"node-1.*the node cannot start: its bundle is missing or damaged".replace(" ", r"\s+")
        with pytest.raises(AssertionError, match=f"(?s){quote}"):
            account.apply(current, suffix=suffix, is_damaged=True)

    account.apply(released)
    apply_damaged(b"")
    account.assert_can_start(set())

    account.apply(current)
    revisions = account.assert_can_start(set())
    account.apply(current, suffix=b"update")
    revisions = account.assert_can_start(revisions)
    assert len(revisions) == 2 * len(SERVICES)
    apply_damaged(b"broken update")
    assert account.assert_can_start(revisions) == revisions
    account.apply(current, suffix=b"update")
    account.assert_can_start(revisions)

    account.apply(released)
    account.assert_can_start(set())
    terraform(account.directory, "destroy", *UNATTENDED, "-refresh=false")
    assert account.client("s3").list_buckets()["Buckets"] == []


def test_an_existing_bucket_must_be_versioned_and_keeps_its_objects(account: Account, tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path / "out"))
    stack = TerraformStack(app, "team")
    AwsProvider(stack, "aws", region=REGION, default_tags=[{"tags": dict.fromkeys("abcdefghijk", "any")}])
    role = ServiceRole(stack, "role", name="shop", service="ecs-tasks.amazonaws.com")
    StoredBundle(stack, "bundle", cluster=AetherCluster(name="shop"), bucket="acme", reader=role)
    app.synth()
    synthesized, s3 = tmp_path / "out/stacks/team", account.client("s3")
    s3.create_bucket(Bucket="acme", CreateBucketConfiguration={"LocationConstraint": REGION})
    s3.put_object(Bucket="acme", Key="aether-bundles/shop/notes", Body=b"of the team")

    with pytest.raises(AssertionError, match=r"is\s+not\s+versioned") as error:
        account.apply(synthesized)
    [key] = set(re.findall(r"s3://acme/([\w/.-]+)", str(error.value)))
    s3.delete_object(Bucket="acme", Key=key)
    s3.put_bucket_versioning(Bucket="acme", VersioningConfiguration={"Status": "Enabled"})
    account.apply(synthesized)
    assert_unchanged(account.directory)

    # Terraform also replaces an object whose creation has failed halfway.
    resources = json.loads((account.directory / "terraform.tfstate").read_bytes())["resources"]
    [name] = (each["name"] for each in resources if each["type"] == "aws_s3_object")
    terraform(account.directory, "apply", *UNATTENDED, f"-replace=aws_s3_object.{name}")
    [key] = (each["Key"] for each in s3.list_objects_v2(Bucket="acme")["Contents"] if ".tar" in each["Key"])
    assert s3.get_object_tagging(Bucket="acme", Key=key)["TagSet"] == [], "an object can have only ten"

    terraform(account.directory, "destroy", *UNATTENDED)
    versions = s3.list_object_versions(Bucket="acme")["Versions"]
    assert [each["Key"] for each in versions] == ["aether-bundles/shop/notes"]
