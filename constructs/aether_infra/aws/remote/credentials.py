"""Where the AWS provider and Terraform's S3 backend find credentials.

Source: https://docs.aws.amazon.com/sdkref/latest/guide/standardized-credentials.html (as of 2027-01).
"""

import os
from collections.abc import Mapping
from configparser import Error, RawConfigParser
from contextlib import suppress
from typing import Final

from attrs import frozen

from aether_infra.config.home import expand_home
from aether_infra.remote.preflight import Credentials

KEY_VARIABLES: Final = ("AWS_ACCESS_KEY_ID", "AWS_WEB_IDENTITY_TOKEN_FILE")
"""These take precedence over a profile, unless a setting names the profile."""
OTHER_VARIABLES: Final = (
    "AWS_PROFILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
)
LOGIN: Final = "login_session"
"""The setting that `aws login` writes into a profile."""
SOURCES: Final = frozenset(
    {"aws_access_key_id", "credential_process", "role_arn", "sso_session", "sso_start_url", LOGIN}
)
"""The settings with which a profile gets credentials."""


@frozen
class AwsCredentials(Credentials):
    """The environment and the shared files of AWS."""

    variables: tuple[str, ...] = KEY_VARIABLES + OTHER_VARIABLES
    profile: str = ""
    """The profile that a setting names. Default: `AWS_PROFILE`, or the default profile."""

    def exist(self) -> bool:
        """Check whether a variable or the profile provides credentials."""
        return super().exist() or not SOURCES.isdisjoint(self._read_profile())

    def come_from_login(self) -> bool:
        """Check whether the session of `aws login` is the only source."""
        if not self.profile and any(map(os.environ.get, KEY_VARIABLES)):
            return False
        return SOURCES.intersection(self._read_profile()) == {LOGIN}

    def _read_profile(self) -> dict[str, str]:
        name = self.profile or os.environ.get("AWS_PROFILE") or "default"
        config = os.environ.get("AWS_CONFIG_FILE") or "~/.aws/config"
        keys = os.environ.get("AWS_SHARED_CREDENTIALS_FILE") or "~/.aws/credentials"
        heading = name if name == "default" else f"profile {name}"
        return {**_read_section(config, heading), **_read_section(keys, name)}


def _read_section(path: str, heading: str) -> Mapping[str, str]:
    parser = RawConfigParser(strict=False)
    with suppress(Error, UnicodeError):  # The tools that use a damaged file report it.
        parser.read(expand_home(path), "utf-8")
    return parser[heading] if parser.has_section(heading) else {}
