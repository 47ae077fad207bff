"""`[cloud.state]`: where Terraform stores its state.

Source: https://developer.hashicorp.com/terraform/language/backend and the page of each backend (as of 2026-11).
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any, ClassVar, Final

from attrs import field, frozen

from aether_infra.config.checks import Check, choice, string, table_of
from aether_infra.config.keys import Table, key, rule, safeguard
from aether_infra.config.problems import CLOSE_MATCH, find_secrets, join_path, join_words, show, suggest, walk
from aether_infra.config.secret_detection import is_secret
from aether_infra.errors import Problem

LOCATION: Final = frozenset({"address", "key", "path", "prefix", "schema_name", "workspaces"})
"""Settings that name a state within a backend. Without them, each stack gets a generated name."""
LOCKS: Final = frozenset({"lock_address", "unlock_address"})
WORKSPACES: Final = Check(
    description='a table, such as { name = "shop" }',
    accepts=lambda value: isinstance(value, dict),
    json_schema={"type": "object"},
)
STACK_SETTINGS: Final = Check(
    description="a table of backend settings",
    accepts=lambda value: isinstance(value, dict),
    json_schema={"type": "object"},
)
STORE: Final = frozenset({"bucket", "container_name", "hostname", "organization", "storage_account_name"})
"""Settings that name the bucket or service that stores the states."""


@frozen
class Backend:
    """A Terraform state backend."""

    required: tuple[str, ...] = ()
    """Settings that the backend requires and cannot read from the environment."""
    credentials: str = ""
    """How to provide credentials, as a hint for messages."""
    workspaces: tuple[str, ...] = ()
    """The arguments of its `workspaces` block. The first two exclude each other."""


STORAGE_ACCOUNT: Final = "cloud.state.storage_account_name"
_HCP: Final = "run terraform login, or set TF_TOKEN_app_terraform_io"
BACKENDS: Final[Mapping[str, Backend]] = {
    "local": Backend(),
    "s3": Backend(("bucket",), "run aws login, or set AWS_PROFILE or AWS_ACCESS_KEY_ID"),
    "gcs": Backend(("bucket",), "set GOOGLE_APPLICATION_CREDENTIALS, or GOOGLE_ENCRYPTION_KEY"),
    "azurerm": Backend(
        ("storage_account_name", "container_name"),
        "set ARM_ACCESS_KEY, ARM_SAS_TOKEN or ARM_CLIENT_SECRET, or run az login",
    ),
    "http": Backend(("address",), "set TF_HTTP_USERNAME and TF_HTTP_PASSWORD"),
    "remote": Backend(("organization", "workspaces"), _HCP, ("name", "prefix")),
    "cloud": Backend(("workspaces",), _HCP, ("name", "tags", "project")),
    "pg": Backend((), "set PG_CONN_STR or PGPASSWORD"),
    "consul": Backend(("path",), "set CONSUL_HTTP_TOKEN"),
    "cos": Backend(("bucket", "region"), "set TENCENTCLOUD_SECRET_ID and TENCENTCLOUD_SECRET_KEY"),
    "oss": Backend(("bucket",), "set ALICLOUD_ACCESS_KEY and ALICLOUD_SECRET_KEY"),
}


@frozen(kw_only=True)
class StateConfig(Table):
    """Where Terraform stores its state. All keys except `backend` and `stacks` are passed to the backend."""

    other_keys: ClassVar = "settings"

    backend: str = key("local", choice(*BACKENDS))
    """Terraform state backend. `local` stores the state in a file next to the output directory."""
    stacks: Mapping[str, Mapping[str, Any]] = key({}, table_of(STACK_SETTINGS))
    """Backend settings for individual stacks, such as `[cloud.state.stacks.aws-workload]`. They are passed on
    unchanged."""
    settings: Mapping[str, Any] = field(factory=dict)
    """The settings of the backend."""

    def _find_missing(self) -> Iterator[Problem]:
        for name in BACKENDS[self.backend].required:
            if name not in self.settings:
                similar = next((each for each in self.settings if suggest(each, [name], CLOSE_MATCH)), "")
                hint = f"is {show(similar)} a typo?" if similar else ""
                yield Problem(f"cloud.state.{name}", f"is required for the {self.backend} backend", hint)

    @safeguard
    def _check_storage_account(self) -> Iterator[Problem]:
        """A deployed cluster may get it from `-backend-config`, so its commands must work without it."""
        return (each for each in self._find_missing() if each.path == STORAGE_ACCOUNT)

    @rule
    def _check_settings(self) -> Iterator[Problem]:
        backend = BACKENDS[self.backend]
        yield from (each for each in self._find_missing() if each.path != STORAGE_ACCOUNT)
        if isinstance(workspace := self.settings.get("workspaces"), str):
            yield from WORKSPACES.problems(workspace, "cloud.state.workspaces")
        tables = {join_path("cloud.state.stacks", name): each for name, each in self.stacks.items()}
        for path, settings in {"cloud.state": self.settings, **tables}.items():
            doubtful = {name: value for name, value in settings.items() if not _is_public(name, value)}
            yield from find_secrets(doubtful, path, backend.credentials)
            yield from self._check_workspaces(settings.get("workspaces"), f"{path}.workspaces")
        for path, item in walk({**self.settings, "stacks": self.stacks}, "cloud.state"):
            if not isinstance(item, str | bool | int | list | dict):
                yield Problem(path, f"must be a string, an integer or a boolean, got {show(item)}")

    def _check_workspaces(self, workspaces: Any, path: str) -> Iterator[Problem]:
        known = BACKENDS[self.backend].workspaces
        if not known or not isinstance(workspaces, dict):
            return
        for name in workspaces.keys() - known:
            message = f"is not an argument of the {self.backend} backend"
            yield Problem(join_path(path, name), message, f"use {join_words(known)}")
        if workspaces.keys() >= set(known[:2]):
            yield Problem(path, f"cannot have both {join_words(known[:2], 'and')}", "remove one of them")
        elif self.backend == "remote" and not workspaces:
            yield Problem(path, f"must have {join_words(known)}")

    def check_location(self) -> Iterator[Problem]:
        """Yield the settings that prevent deriving state names for additional stacks."""
        for name in self.settings.keys() & (LOCATION | LOCKS):
            check = WORKSPACES if name == "workspaces" else string()
            yield from check.problems(self.settings[name], f"cloud.state.{name}")
        if isinstance(workspaces := self.settings.get("workspaces"), dict):
            for name in workspaces.keys() & {"name", "prefix"}:
                yield from string().problems(workspaces[name], f"cloud.state.workspaces.{name}")
        for name in self.settings.keys() & LOCKS if self.backend != "http" else ():
            yield Problem(f"cloud.state.{name}", 'applies only to backend = "http"', "remove it")


def without_locks(backend: Mapping[str, Any] | None) -> Mapping[str, Any] | None:
    """A stack's `backend` block without the addresses of the locks, which do not affect where the state is."""
    if not backend or not isinstance(backend.get("http"), dict):
        return backend
    return {"http": {name: value for name, value in backend["http"].items() if name not in LOCKS}}


def _is_public(name: str, value: Any) -> bool:
    """Whether a setting that can be a secret has its other documented form, which is not one."""
    if not isinstance(value, str) or is_secret(value):
        return False
    if name == "credentials":  # The path of a key file, instead of the key.
        return value.endswith(".json") or ("/" in value and "{" not in value)
    return name == "conn_str" and not re.search(r"(?i)password|://[^/]*:.*@", value)
