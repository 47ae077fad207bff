"""Access to clusters on AWS, through the AWS CLI and its Session Manager plugin."""

import json
import re
from collections.abc import Callable, Iterator, Mapping
from datetime import UTC, datetime
from functools import partial
from time import sleep
from typing import Final

from attrs import evolve, field, frozen

from aether_infra.aws.remote.cli import ARN_ACCOUNT, SESSION_PLUGIN, AwsCli
from aether_infra.aws.remote.database import find_database
from aether_infra.aws.remote.ec2_instances import InstanceRestarter, Instances, ManagerInstances, run_command
from aether_infra.aws.remote.ecs import ManagerTasks, TaskRestarter, Tasks
from aether_infra.aws.remote.hiding_rules import ListenerRouting
from aether_infra.aws.remote.log_drivers import describe_redirection
from aether_infra.cluster.api_keys import CLIENT_KEY
from aether_infra.kubernetes.remote import access as kubernetes
from aether_infra.kubernetes.remote.api_server import ManagedKubernetes
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.cluster_identity import Identity
from aether_infra.remote.deployment import DeployedCluster, WrongClusterError
from aether_infra.remote.executables import (
    AccessError,
    Executable,
    ExecutableError,
    Tunnel,
    private_file,
    waiting,
)
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.key_store import KeyStore
from aether_infra.remote.lock_store import LOCK, LockStore
from aether_infra.remote.node_logs import LogEntry, LogSource
from aether_infra.remote.restarts import Restarter, SystemdRestarter
from aether_infra.remote.teardown import ManagerWorkers
from aether_infra.remote.tunnels import Tunnels, application_host, find_management_url

ARN_PARTS: Final = 7
"""Number of fields in a secret's ARN."""
TERRAFORM_STAGE: Final = "aether-infra-initial"
RECREATE_SECONDS = 30
"""How long a deleted parameter must not be created again. Source:
https://docs.aws.amazon.com/systems-manager/latest/APIReference/API_DeleteParameter.html"""


def create_access(cluster: DeployedCluster) -> ClusterAccess:
    """Assemble the access for a cluster's compute type."""
    aws = AwsCli(cluster)
    if cluster.namespace:
        access = kubernetes.create_access(
            cluster, ManagedKubernetes(AwsAccount(aws), partial(_write_kubeconfig, aws))
        )
        access.routing = ListenerRouting(aws)
        return access
    tasks = Tasks(aws)
    if cluster.compute == "ec2":
        restarter = InstanceRestarter(SystemdRestarter(partial(run_command, aws)), TaskRestarter(aws, tasks))
        return _assemble(
            aws, Instances(aws, tasks), restarter, ManagerInstances(aws, ManagerTasks(aws, tasks))
        )
    return _assemble(aws, tasks, TaskRestarter(aws, tasks), ManagerTasks(aws, tasks))


def registry_cli(cluster: DeployedCluster) -> Executable:
    """Return the CLI that logs in to the registry. It has the cluster's role, but the login names the region."""
    return evolve(AwsCli(cluster).executable(), options=())


def _assemble(
    aws: AwsCli, nodes: Tasks | Instances, restarter: Restarter, workers: ManagerWorkers
) -> ClusterAccess:
    keys = SecretsManagerKeys(aws.cluster, aws)
    tunnels = SessionTunnels(aws.cluster, aws, nodes.session_target)
    return ClusterAccess(
        cluster=aws.cluster,
        identity=AwsAccount(aws),
        keys=keys,
        lock=ParameterLock(aws),
        nodes=nodes,
        restarter=restarter,
        logs=CloudWatchLogs(aws, nodes.stream_prefix),
        tunnels=tunnels,
        manager_workers=workers,
        routing=ListenerRouting(aws),
        find_database=partial(find_database, aws, keys, tunnels.forward),
        management_url=_find_management_url(aws.cluster),
    )


def _write_kubeconfig(aws: AwsCli, file: str) -> None:
    """Write a kubeconfig whose token command assumes the role."""
    role = ["--role-arn", aws.role] if aws.role else []
    aws.executable().run(f"eks update-kubeconfig --name {aws.cluster.name} --kubeconfig", file, *role)


def _find_management_url(cluster: DeployedCluster) -> str:
    """Prefer the tunnel behind a WAF, whose core rule set blocks uploads larger than 8 KB."""
    has_tunnel = cluster.compute != "fargate" or cluster.find("aws_ecs_service", enable_execute_command=True)
    if has_tunnel and cluster.find("aws_wafv2_web_acl_association"):
        return ""
    balancer = next((each.get("dns_name", "") for each in cluster.find("aws_lb")), "")
    return find_management_url(cluster, application_host(cluster) or balancer)


@frozen
class AwsAccount(Identity):
    """The account and the region."""

    aws: AwsCli

    def verify_account(self) -> str:
        """Verify the account, because names and tags could also match a cluster in another account."""
        cluster = self.aws.cluster
        deployed = cluster.id_part("arn", ARN_ACCOUNT)
        current = self.aws.read(str, "sts get-caller-identity", at="Account")
        if deployed not in {"", current}:
            raise WrongClusterError(
                f"the cluster {cluster.name} is in AWS account {deployed}, but your credentials are for {current}"
            )
        return f"AWS account {current}, region {self.aws.region}"


@frozen
class _Parameter:
    value: str
    version: int


@frozen
class ParameterLock(LockStore):
    """A parameter in Parameter Store, which exists only while a command runs or can be resumed."""

    aws: AwsCli

    @property
    def _name(self) -> str:
        return f"/{LOCK}/{self.aws.cluster.name}"

    def read(self) -> tuple[str, str]:
        """Read the parameter."""
        try:
            found = self.aws.read(_Parameter, "ssm get-parameter --name", self._name, at="Parameter")
        except ExecutableError as error:
            if "ParameterNotFound" not in error.output:
                raise
            return "", ""
        return found.value, str(found.version)

    def write(self, record: str, version: str) -> None:
        """Write the parameter. Creating it is atomic, and the new version reveals a concurrent update.

        Source: https://docs.aws.amazon.com/systems-manager/latest/APIReference/API_PutParameter.html
        """
        if not record:
            self.aws("ssm delete-parameter --name", self._name)
            return
        if not version:  # Nothing records when the last command, on any computer, has deleted it.
            with waiting(
                lambda: f"Parameter Store needs {RECREATE_SECONDS} s before the lock can be created"
            ):
                sleep(RECREATE_SECONDS)
        command = (
            f"ssm put-parameter --type String --name {self._name} {'--overwrite' if version else ''} --value"
        )
        if self.aws.read(int, command, record, at="Version") != int(version or 0) + 1:
            raise AccessError(f"another command changed the parameter {self._name}")


@frozen
class _SecretVersion:
    secret_string: str | None = field(default=None, repr=False)
    version_id: str = ""
    version_stages: list[str] = field(factory=list)


@frozen
class SecretsManagerKeys(KeyStore):
    """Keys in Secrets Manager: one secret with the client key, and one JSON object with the others."""

    aws: AwsCli

    def read_reference(self, reference: str) -> str:
        """Read a parameter by its ARN, or a secret by `ARN[:JSON_KEY[:STAGE[:VERSION]]]`."""
        parts = reference.split(":")
        service, region = parts[2:4]
        if service == "ssm":
            command = "ssm get-parameter --with-decryption --name"
            return self.aws.read(str, command, reference, at="Parameter.Value", region=region)
        arn = ":".join(parts[:ARN_PARTS])
        key, stage, version, *_ = [*parts[ARN_PARTS:], "", "", ""]
        options = ["--version-stage", stage] if stage else []
        options += ["--version-id", version] if version else []
        text = self._read_version(arn, *options, region=region).secret_string
        if text is not None and not key:
            return text
        try:
            return str(json.loads(text or "")[key])
        except KeyError, TypeError, ValueError:
            expected = f"a JSON object with {key}" if key else "a string"
            raise AccessError(f"the secret {arn} is not {expected}") from None

    def read_generated(self, name: str) -> str:
        """Read a generated key."""
        if name == CLIENT_KEY:
            return self.read_reference(self._find_arn("client-key"))
        return self.read_reference(f"{self._find_arn('aether')}:{name}")

    def write(self, values: Mapping[str, str]) -> None:
        """Add a version to the secret that contains the keys."""
        arn = self._find_arn("client-key" if CLIENT_KEY in values else "aether")
        current = self._read_version(arn)
        self._keep_initial_version(arn, current)
        value = values.get(CLIENT_KEY) or json.dumps(json.loads(current.secret_string or "") | dict(values))
        with private_file(value) as file:
            self.aws("secretsmanager put-secret-value --secret-id", arn, "--secret-string", f"file://{file}")

    def _keep_initial_version(self, arn: str, current: _SecretVersion) -> None:
        """Secrets Manager may delete a version without a staging label, and Terraform would then generate new keys.

        Source: https://docs.aws.amazon.com/secretsmanager/latest/apireference/API_PutSecretValue.html
        """
        is_initial = self.cluster.find("aws_secretsmanager_secret_version", version_id=current.version_id)
        if is_initial and TERRAFORM_STAGE not in current.version_stages:
            label = ["--version-stage", TERRAFORM_STAGE, "--move-to-version-id", current.version_id]
            self.aws("secretsmanager update-secret-version-stage --secret-id", arn, *label)

    def _read_version(self, arn: str, *options: str, region: str = "") -> _SecretVersion:
        command = "secretsmanager get-secret-value --secret-id"
        return self.aws.read(_SecretVersion, command, arn, *options, region=region)

    def _find_arn(self, prefix: str) -> str:
        name_prefix = f"{prefix}-{self.cluster.name}-"
        return str(self.cluster.require("aws_secretsmanager_secret", name_prefix=name_prefix)["arn"])


@frozen
class _LogEvent:
    log_stream_name: str
    timestamp: float
    message: str

    @property
    def source(self) -> str:
        """Streams are named `node-1/…`, `workers/aether/<task>`, `<host>.…` or `<date>/<function>[…`."""
        name = re.sub(r"^workers/aether/|^\d{4}/.*?/(?=[a-z])", "", self.log_stream_name)
        return re.split(r"[/.\[]", name)[0]


@frozen
class CloudWatchLogs(LogSource):
    """The log group, which also has the logs of stopped tasks and of the rollout gate."""

    aws: AwsCli
    stream_prefix: Callable[[PlatformNode], str]

    def read(self, node: PlatformNode | None, since: datetime) -> Iterator[LogEntry]:
        """Read the group's events."""
        options = ["--log-group-name", self._find_group(), "--start-time", str(int(since.timestamp() * 1000))]
        if node:
            options += ["--log-stream-name-prefix", self.stream_prefix(node)]
        for event in self.aws.read(list[_LogEvent], "logs filter-log-events", *options, at="events"):
            time = datetime.fromtimestamp(event.timestamp / 1000, UTC)
            yield LogEntry(time, node.name if node else event.source, event.message)

    def describe_redirection(self) -> str:
        """Name the destination of another log driver."""
        return describe_redirection(self.aws.cluster)

    def _find_group(self) -> str:
        if recorded := self.aws.cluster.outputs.get("log_group"):
            return str(recorded)
        groups: list[str] = [each["name"] for each in self.aws.cluster.find("aws_cloudwatch_log_group")]
        default = f"/aether/{self.aws.cluster.name}"
        return default if default in groups or not groups else min(groups, key=len)


@frozen
class SessionTunnels(Tunnels):
    """Tunnels through Session Manager."""

    aws: AwsCli
    session_target: Callable[[PlatformNode], str]

    def forward(self, node: PlatformNode, remote_port: int, port: int, *, host: str = "") -> Tunnel:
        """Forward a port to a task or an instance, or through it to `host`.

        Source: https://docs.aws.amazon.com/systems-manager/latest/userguide/session-manager-working-with-sessions-start.html
        """
        SESSION_PLUGIN.find()
        target = self.session_target(node)
        document = "AWS-StartPortForwardingSession"
        parameters = {"portNumber": [str(remote_port)], "localPortNumber": [str(port)]}
        if host:
            document = "AWS-StartPortForwardingSessionToRemoteHost"
            parameters = {"host": [host], **parameters}
        command = f"ssm start-session --target {target} --document-name {document}"
        return self.aws.executable().listen(port, command, "--parameters", json.dumps(parameters))
