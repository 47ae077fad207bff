"""The API keys of a local node: those that the user has chosen, and otherwise random ones."""

import re
import secrets
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final, Self

from attrs import frozen

from aether_infra.cluster.api_keys import CLIENT_NAME, OPERATOR_NAME, Permission, format_api_key
from aether_infra.errors import ConfigError, Problem

ADMIN_OPTION: Final = "--admin-key"
CLIENT_OPTION: Final = "--client-key"
ROLE_OPTION: Final = "--role"
ADMIN_VARIABLE: Final = "AETHER_DEV_ADMIN_KEY"
CLIENT_VARIABLE: Final = "AETHER_DEV_CLIENT_KEY"
"""These differ from the variables of other commands, which can hold the keys of a cluster."""
KEY: Final = re.compile(r"[\w.~+/=-]+", re.ASCII)
"""It has none of the separators of `AETHER_API_KEYS`."""
ROLE: Final = re.compile(r"[a-z0-9_.-]+")


@frozen(repr=False)
class LocalKeys:
    """Keys that work only until the node stops."""

    admin: str
    """For the management API."""
    client: str
    by_role: Mapping[str, str]
    """Further keys for clients, by their role in the applications."""
    chosen: Collection[str]
    """The keys that the user has given, which are never printed."""

    @classmethod
    def choose(cls, admin: str | None, client: str | None, roles: Sequence[str]) -> Self:
        """Generate the keys that are not given. Each role is `NAME` or `NAME=KEY`.

        Raises:
            ConfigError: a key or a role is invalid. The error quotes no key.
        """
        problems = []
        given = {ADMIN_OPTION: admin, CLIENT_OPTION: client}
        by_role: dict[str, str | None] = {}
        for number, role in enumerate(roles, 1):
            name, has_key, text = role.partition("=")
            key = text if has_key else None
            if not ROLE.fullmatch(name):
                hint = "use lower-case letters, digits, _, . and -"
                problems.append(Problem(f"role {number}", "has an invalid name", hint))
            elif by_role.setdefault(name, key) != key:
                problems.append(Problem(f"{ROLE_OPTION} {name}", "is given twice", "remove one"))
            else:
                given[f"{ROLE_OPTION} {name}"] = key
        chosen = {option: key for option, key in given.items() if key is not None}
        if problems := [*problems, *_check_keys(chosen)]:
            raise ConfigError(problems, "keys")
        return cls(
            admin=admin or _generate_key(),
            client=client or _generate_key(),
            by_role={name: key or _generate_key() for name, key in by_role.items()},
            chosen={*chosen.values()},
        )

    def find_key(self, role: str) -> str | None:
        """A key for a route that requires a role, or none. The client key has the role `service`, as in a cluster."""
        return self.client if role in {"", "service"} else self.by_role.get(role)

    def format_list(self) -> str:
        """The value of `AETHER_API_KEYS`."""
        entries = [
            format_api_key(self.admin, OPERATOR_NAME, Permission.ADMIN),
            format_api_key(self.client, CLIENT_NAME, Permission.VIEWER),
            *(f"{key}:{role}:{role}:{Permission.VIEWER.name}" for role, key in self.by_role.items()),
        ]
        return ";".join(entries)


def _check_keys(by_option: Mapping[str, str]) -> Iterator[Problem]:
    first: dict[str, str] = {}
    for option, key in by_option.items():
        if not KEY.fullmatch(key):
            yield Problem(option, "has an empty or invalid key", "use letters, digits and _ . ~ + / = -")
        elif first.setdefault(key, option) != option:
            yield Problem(option, f"has the same key as {first[key]}", "give each its own")


def _generate_key() -> str:
    return secrets.token_hex(16)
