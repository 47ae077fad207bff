"""The AWS CLI for a deployed cluster."""

import time
from typing import Any, Final

from attrs import field, frozen

from aether_infra.remote.cli_output import read
from aether_infra.remote.cluster_identity import match_scope
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import Executable

AWS: Final = Executable(
    "aws", "https://docs.aws.amazon.com/cli/latest/userguide/getting-started-install.html"
)
SESSION_PLUGIN: Final = Executable(
    "session-manager-plugin",
    "https://docs.aws.amazon.com/systems-manager/latest/userguide/session-manager-working-with-install-plugin.html",
)
ARN_ACCOUNT: Final = r"arn:(?:[^:]*:){3}(\d{12}):"
ARN_REGION: Final = r"arn:[^:]+:[^:]+:([^:]+):"
SESSION_SECONDS: Final = 1800
"""Age at which an assumed role's credentials are refreshed. They last an hour, and a restart can take longer."""


@frozen
class _Credentials:
    access_key_id: str
    secret_access_key: str = field(repr=False)
    session_token: str = field(repr=False)


class AwsCli:
    """The AWS CLI in a cluster's region, with the role that Terraform assumes."""

    def __init__(self, cluster: DeployedCluster) -> None:
        section = cluster.section
        self.cluster = cluster
        self.region = match_scope(cluster, "region", section.region if section else None, ARN_REGION)
        self.role: str | None = getattr(section, "assume_role", None)
        self._assumed_by: AwsCli | None = None
        self._executable = AWS
        self._refresh_at: float | None = None

    def assume(self, role: str) -> AwsCli:
        """Return the CLI with another role, which this one's principal assumes."""
        other = AwsCli(self.cluster)
        other.role = role
        other._assumed_by = self
        return other

    def __call__(self, command: str, *arguments: str, region: str = "") -> Any:
        """Run a command and return its JSON output."""
        return self.executable(region).query(command, *arguments)

    def read[T](self, type_: type[T], command: str, *arguments: str, at: str = "", region: str = "") -> T:
        """Run a command and parse its output, as `responses.read` does."""
        return read(self.executable(region), type_, command, *arguments, at=at)

    def executable(self, region: str = "") -> Executable:
        """Return the executable with current credentials."""
        if self.role and (self._refresh_at is None or time.monotonic() > self._refresh_at):
            command = f"sts assume-role --role-arn {self.role} --role-session-name aether-infra"
            caller = self._assumed_by.executable() if self._assumed_by else AWS.bind("--region", self.region)
            credentials = read(caller, _Credentials, command, at="Credentials")
            self._refresh_at = time.monotonic() + SESSION_SECONDS
            self._executable = AWS.bind(
                AWS_ACCESS_KEY_ID=credentials.access_key_id,
                AWS_SECRET_ACCESS_KEY=credentials.secret_access_key,
                AWS_SESSION_TOKEN=credentials.session_token,
            )
        return self._executable.bind("--region", region or self.region)
