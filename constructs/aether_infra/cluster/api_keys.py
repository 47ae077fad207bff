"""API keys for a cluster's management API and applications: their format, generation and rotation.

A node accepts the keys in `AETHER_API_KEYS`: `key:name:roles:ROLE;…`. `roles` applies to the applications, and
`ROLE` to the management API.
Source: https://github.com/pragmaticalabs/pragmatica, aether/aether-config, ConfigLoader.java (1.0.0-alpha).
"""

import re
import secrets
from collections.abc import Collection
from enum import IntEnum
from typing import Final

from attrs import field, frozen

from aether_infra.errors import AetherInfraError

API_KEYS: Final = "AETHER_API_KEYS"
"""Variable with the list of keys."""
API_KEY: Final = "AETHER_API_KEY"
"""Variable with the key of the runtime manager. Workers report with it, and supervisors fall back to it."""
CLIENT_KEY: Final = "AETHER_CLIENT_KEY"
"""Variable with the key for clients of the applications. It is separate from the list, so that adding it to a running
cluster does not regenerate the other keys."""
MANAGER_KEYS: Final = "AETHER_MANAGER_API_KEYS"
"""Name of the secret with the runtime manager's own list of keys, if it has one."""
CLUSTER_SECRET: Final = "AETHER_CLUSTER_SECRET"  # noqa: S105 - the name of a variable
"""Variable with the secret that all nodes share. It admits them to the cluster, and gives their supervisors a key."""
KEY_VARIABLES: Final = frozenset({API_KEYS, API_KEY, CLIENT_KEY, CLUSTER_SECRET})


class Permission(IntEnum):
    """The role of a key in the management API. Each role includes the permissions of the previous ones."""

    VIEWER = 1
    """Read the health and the metrics. On a node without the repairs, also read the settings and the JARs."""
    OPERATOR = 2
    """Read everything, manage and scale workers, change settings, and deploy code."""
    ADMIN = 3
    """Manage core nodes, DNS records and applications."""


OPERATOR_NAME = "operator"
SERVICE_NAME = "aether-infra"
CLIENT_NAME = "client"
ROLES: Final = {
    OPERATOR_NAME: Permission.ADMIN,  # for the people who run the cluster
    SERVICE_NAME: Permission.OPERATOR,  # for the runtime manager
    CLIENT_NAME: Permission.VIEWER,
}
"""The role of each generated key, by name."""


def format_api_key(key: str, name: str, role: Permission) -> str:
    """Format an entry of `AETHER_API_KEYS`."""
    return f"{key}:{name}:service:{role.name}"


def _format_generated(key: str, name: str, suffix: str = "") -> str:
    return format_api_key(key, name + suffix, ROLES[name])


def missing_variables(given: Collection[str]) -> frozenset[str]:
    """The key variables that must be generated. An operator who provides the list also provides the client keys."""
    missing = KEY_VARIABLES.difference(given)
    return missing - {CLIENT_KEY} if API_KEYS in given else missing


def generated_values(*, operator_key: str, service_key: str, cluster_key: str) -> dict[str, str]:
    """Build the values of the variables that are generated together. The client key is generated separately."""
    return {
        API_KEY: service_key,
        API_KEYS: list_keys(operator_key, service_key),
        CLUSTER_SECRET: cluster_key,
    }


def insert_key_list(script: str) -> str:
    """Expand the placeholder in a script that generates keys on a VM, where this package is not installed.

    `<API keys of A and B>` becomes the value of `AETHER_API_KEYS`, with the admin key A and the operator key B.
    """
    return re.sub(r"<API keys of (\S+) and (\S+)>", lambda found: list_keys(found[1], found[2]), script)


def list_keys(operator_key: str, service_key: str) -> str:
    """Build the generated value of `AETHER_API_KEYS`."""
    return f"{_format_generated(operator_key, OPERATOR_NAME)};{_format_generated(service_key, SERVICE_NAME)}"


class ApiKeyError(AetherInfraError):
    """An invalid API key or key list. The message never contains a key."""


@frozen
class ApiKey:
    """An entry of `AETHER_API_KEYS`."""

    key: str = field(repr=False)
    name: str
    role: Permission


def parse_api_key(text: str) -> str:
    """Validate a key, and strip the whitespace that pasting may have added.

    Raises:
        ApiKeyError: the key cannot be sent in an HTTP header.
    """
    key = text.strip()
    if not re.fullmatch(r"[!-~]+", key):
        raise ApiKeyError("an API key must be one word of ASCII characters")
    return key


def parse_api_keys(text: str) -> list[ApiKey]:
    """Parse `AETHER_API_KEYS` as a supervisor does: see `complete-keys.awk`. A key without a role is a VIEWER.

    Raises:
        ApiKeyError: the list is empty, or has an invalid key or an unknown role.
    """
    keys = []
    for number, item in enumerate(filter(None, map(str.strip, text.split(";"))), 1):
        key, name, _, role = [*map(str.strip, item.split(":", 3)), "", "", ""][:4]
        if role and role.upper() not in Permission.__members__:
            raise ApiKeyError(f"key {number} of {API_KEYS} must end with VIEWER, OPERATOR or ADMIN")
        try:
            key = parse_api_key(key)
        except ApiKeyError as error:
            raise ApiKeyError(f"key {number} of {API_KEYS}: {error}") from None
        keys.append(ApiKey(key=key, name=name or f"key-{number}", role=Permission[role.upper() or "VIEWER"]))
    if not keys:
        raise ApiKeyError(f"{API_KEYS} has no key")
    return keys


NEXT: Final = "-next"
"""Name suffix of a new key that is still being rolled out to the nodes."""
PREVIOUS: Final = "-previous"
"""Name suffix of an old key that works until it is retired."""


def _name_of(entry: str) -> str:
    return entry.partition(":")[2].partition(":")[0]


@frozen
class KeyList:
    """A generated `AETHER_API_KEYS`. The names of its entries record the progress of a rotation."""

    entries: tuple[str, ...] = field(repr=False)

    @classmethod
    def parse(cls, text: str) -> KeyList:
        """Split a list. Manually added entries are preserved."""
        return cls(tuple(filter(None, map(str.strip, text.split(";")))))

    def __str__(self) -> str:
        return ";".join(self.entries)

    def key(self, name: str) -> str:
        """The key with a name; empty if there is none."""
        return next((entry.partition(":")[0] for entry in self.entries if _name_of(entry) == name), "")

    def without(self, *names: str) -> KeyList:
        """The list without the entries of these names."""
        return KeyList(tuple(entry for entry in self.entries if _name_of(entry) not in names))

    def staged(self, client_key: str) -> KeyList:
        """Append new keys, where no command selects them yet, and the current client key, which will be replaced."""
        new = [_format_generated(secrets.token_hex(24), name, NEXT) for name in ROLES]
        return KeyList((*self.entries, *new, _format_generated(client_key, CLIENT_NAME, PREVIOUS)))

    def promoted(self) -> KeyList:
        """Put the new keys first, and mark the old ones. The new client key moves to its own variable."""
        names = (OPERATOR_NAME, SERVICE_NAME)
        new = [_format_generated(self.key(name + NEXT), name) for name in names]
        old = [_format_generated(self.key(name), name, PREVIOUS) for name in names if self.key(name)]
        others = self.without(*names, *(name + NEXT for name in ROLES))
        return KeyList((*new, *old, *others.entries))
