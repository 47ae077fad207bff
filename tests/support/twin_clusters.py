"""Two places that each have a cluster named `shop`: the operator's own, and a bystander.

They are two accounts of the AWS emulator, or two real Kubernetes API servers. Each cluster is observed with the
platform's own client, and has a fake of Aether's management API that accepts the keys in its secret store.
"""

import base64
import json
import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from hashlib import sha256
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import boto3
import pytest
from attrs import frozen
from control_plane import connect, control_plane
from emulators import run_emulator
from kubernetes_nodes import Pool, fake_nodes
from provider_mirror import FAST_PLUGINS
from real_terraform import find_mirror

from aether_infra.aws.lifecycle import PROVIDER_VERSION
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from kubernetes import client

SHARED = f"""
cluster.name = "shop"
[cloud]
image = "{DEFAULT_IMAGE}"
environment.RELEASE = "${{env:RELEASE}}"
state.backend = "http"
state.address = "${{env:STATE}}"
"""


@frozen
class AwsAccount:
    """A Fargate cluster in one account."""

    environment: dict[str, str]
    stack = "aws"
    node_ids = ("node-1", "node-2", "node-3")
    config = f"""{SHARED}
[cloud.aws]
region = "${{env:REGION}}"
availability_zones = 2
nat = "single"
flow_logs = false
data = "ephemeral"
allowed_cidrs = []
max_nodes = 3
"""
    clients: dict[str, Any]

    @staticmethod
    def open(url: str, account: str) -> AwsAccount:
        sts = boto3.Session("test", "test", region_name="us-west-2").client("sts", endpoint_url=url)
        role = f"arn:aws:iam::{account}:role/operator"
        found = sts.assume_role(RoleArn=role, RoleSessionName="test", DurationSeconds=7200)["Credentials"]
        keys = [found[name] for name in ("AccessKeyId", "SecretAccessKey", "SessionToken")]
        session = boto3.Session(*keys, region_name="us-west-2")
        services = ("cloudwatch", "ec2", "ecs", "iam", "logs", "s3", "secretsmanager")
        names = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN")
        return AwsAccount(
            dict(zip(names, keys, strict=True)),
            {each: session.client(each, endpoint_url=url) for each in services},
        )

    def _tasks(self) -> list[Any]:
        ecs = self.clients["ecs"]
        listed = (
            (each, ecs.list_tasks(cluster=each)["taskArns"]) for each in ecs.list_clusters()["clusterArns"]
        )
        return [
            task
            for each, arns in listed
            if arns
            for task in ecs.describe_tasks(cluster=each, tasks=arns)["tasks"]
        ]

    def nodes(self) -> set[str]:
        return {each["taskArn"] for each in self._tasks()}

    def _definitions(self) -> list[Any]:
        describe = self.clients["ecs"].describe_task_definition
        return [
            describe(taskDefinition=each["taskDefinitionArn"])["taskDefinition"] for each in self._tasks()
        ]

    def settings(self) -> str:
        return str(self._definitions())

    def assert_programs_are_stored(self) -> None:
        """Each task could start again: the bundle that it refers to exists, with the digest that it expects."""
        nodes = [each["containerDefinitions"][0] for each in self._definitions()]
        assert len(nodes) >= len(self.node_ids)
        for node in nodes:
            [url] = (
                urlsplit(each["value"]) for each in node["environment"] if each["name"].endswith("BUNDLE_URL")
            )
            bucket, [version] = url.netloc.partition(".")[0], parse_qs(url.query)["versionId"]
            found = self.clients["s3"].get_object(Bucket=bucket, Key=url.path[1:], VersionId=version)
            assert sha256(found["Body"].read()).hexdigest() in node["command"][1]

    def keys(self) -> dict[str, str]:
        secrets, found = self.clients["secretsmanager"], {}
        for each in secrets.list_secrets()["SecretList"]:
            if "DeletedDate" not in each and ".supervisor-" not in each["Name"]:
                value = secrets.get_secret_value(SecretId=each["ARN"])["SecretString"]
                found |= json.loads(value) if value.startswith("{") else {"AETHER_CLIENT_KEY": value}
        return found

    def resources(self) -> set[str]:
        """The identifiers of long-lived resources, as the state has them. The last three types are found by name."""
        clients = self.clients
        return {
            *(each["VpcId"] for each in clients["ec2"].describe_vpcs()["Vpcs"] if not each["IsDefault"]),
            *(each["AlarmArn"] for each in clients["cloudwatch"].describe_alarms()["MetricAlarms"]),
            *(each["logGroupName"] for each in clients["logs"].describe_log_groups()["logGroups"]),
            *(
                each["RoleName"]
                for each in clients["iam"].list_roles()["Roles"]
                if "shop" in each["RoleName"]
            ),
        }


@frozen
class KubernetesCluster:
    """A cluster on one API server."""

    environment: dict[str, str]
    core: client.CoreV1Api
    stack = "kubernetes-workload"
    node_ids = ("aether-node-0", "aether-node-1", "aether-node-2")
    config = f"""{SHARED}state.stacks.{stack}.address = "${{env:STATE}}"
[cloud.kubernetes]
max_nodes = 3
service_type = "ClusterIP"
"""

    def nodes(self) -> set[str]:
        return {each.metadata.uid for each in self.core.list_namespaced_pod("aether").items}

    def settings(self) -> str:
        return str([each.data for each in self.core.list_namespaced_config_map("aether").items])

    def keys(self) -> dict[str, str]:
        secrets = self.core.list_namespaced_secret("aether").items
        return {
            name: base64.b64decode(value).decode() for each in secrets for name, value in each.data.items()
        }

    def resources(self) -> set[str]:
        """The UIDs of long-lived objects, and the volumes, which no state has."""
        objects = [
            *self.core.list_namespaced_service("aether").items,
            *self.core.list_namespaced_secret("aether").items,
            *client.AppsV1Api(self.core.api_client).list_namespaced_stateful_set("aether").items,
        ]
        volumes = self.core.list_persistent_volume().items
        return {each.metadata.uid for each in objects} | {
            f"volume {each.metadata.name} {each.status.phase} {each.spec.persistent_volume_reclaim_policy}"
            for each in volumes
        }


@contextmanager
def aws_accounts(directory: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[list[AwsAccount]]:
    """Two accounts. With `$PINNED_TOOLS`, Terraform and the provider are new enough to check identities themselves."""
    if not shutil.which("aws"):
        pytest.skip("needs the AWS CLI")
    if pinned := os.environ.get("PINNED_TOOLS"):
        monkeypatch.setenv("TERRAFORM_BINARY_NAME", f"{pinned}/bin/terraform")
        mirror, version = f"{pinned}/plugins", PROVIDER_VERSION
    else:
        mirror, version = find_mirror("hashicorp/aws/5.100.0"), "5.100.0"
    monkeypatch.setenv("TF_CLI_ARGS_init", f"-plugin-dir={mirror}")
    # The mirror has only one version, and the stacks of earlier releases pin another.
    override = directory / "cdktf.out/stacks/aws/override.tf.json"
    override.parent.mkdir(parents=True)
    provider = {"aws": {"source": "hashicorp/aws", "version": version}}
    override.write_text(json.dumps({"terraform": {"required_providers": provider}}), "utf-8")
    (directory / "bin").mkdir()
    (directory / "bin/session-manager-plugin").touch(0o700)
    settings = {
        "PATH": f"{directory / 'bin'}{os.pathsep}{os.environ['PATH']}",
        "MOTO_IAM_LOAD_MANAGED_POLICIES": "true",
        "FAKE_AWS_FUNCTION_SPEED": "50",
        "FAKE_AWS_START_SECONDS": "0.1",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_EC2_METADATA_DISABLED": "true",
        "TF_LOG_PROVIDER_AWS": "off",  # By default, the provider formats a trace log that Terraform discards.
        **FAST_PLUGINS,
        "GOMEMLIMIT": "1GiB",
    }
    for name, value in settings.items():
        monkeypatch.setenv(name, value)
    with run_emulator(
        Path(__file__).parents[1] / "fakes/fake_aws/emulator.py", directory / "emulator.log"
    ) as url:
        monkeypatch.setenv("AWS_ENDPOINT_URL", url)
        # Version 6 of the provider reads the tags of a bucket from <account>.<endpoint>, which does not resolve.
        monkeypatch.setenv("HTTP_PROXY", url)
        monkeypatch.setenv("NO_PROXY", "127.0.0.1")
        yield [AwsAccount.open(url, digit * 12) for digit in "12"]


@contextmanager
def kubernetes_clusters(
    directory: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[list[KubernetesCluster]]:
    """Two API servers, whose contexts have the same name."""
    monkeypatch.setenv("TF_CLI_ARGS_init", f"-plugin-dir={find_mirror('hashicorp/kubernetes/2.38.0')}")
    monkeypatch.setenv("PATH", f"{os.environ.get('KUBERNETES_BIN', '')}{os.pathsep}{os.environ['PATH']}")
    with ExitStack() as running:
        clusters = []
        for name in ("own", "bystander"):
            (directory / name).mkdir()
            kubeconfig = running.enter_context(control_plane(directory / name))
            running.enter_context(fake_nodes(kubeconfig, [Pool(3)]))
            clusters.append(
                KubernetesCluster({"KUBECONFIG": str(kubeconfig)}, client.CoreV1Api(connect(kubeconfig)))
            )
        yield clusters
