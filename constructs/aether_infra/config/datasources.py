"""Reads the datasources in the nodes' settings: `[database]`, and each `[database.NAME]`.

Source: DatabaseConnectorConfig.java in https://github.com/pragmaticalabs/pragmatica at 1.0.0-alpha.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import frozen

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.tokens import TOKEN
from aether_infra.config.problems import join_path

HINT: Final = "see `aether-infra docs database`"
URL_KEYS: Final = ("async_url", "jdbc_url", "r2dbc_url")
LOOPBACK: Final = re.compile(
    r"(?:[\w:]+://(?:[^/@]*@)?)?(?:localhost|127(?:\.\d+){3}|\[::1]|::1$)(?:[:/?;].*)?", re.IGNORECASE
)
"""Matches a host or a URL that names the node itself."""
UNKNOWN: Final = "\0"
"""Stands for a part of a value that comes from a secret, or is unknown until apply."""


@frozen
class Datasource:
    """One table, and the nodes' variables to which it can refer."""

    path: str
    table: Mapping[str, Any]
    variables: Mapping[str, str]

    def read(self, name: str) -> str:
        """A value as the nodes get it, with `UNKNOWN` for each part that only they know; empty if it is not set."""
        text = str(self.table.get(name, ""))
        text = re.sub(r"\$\{env:([^}]*)}", lambda found: str(self.variables.get(found[1], UNKNOWN)), text)
        return TOKEN.sub(UNKNOWN, text)

    def read_parameters(self, name: str) -> dict[str, str]:
        """The parameters of a URL."""
        query = re.sub("//[^/]*@", "//", self.read(name), count=1).partition("?")[2]
        return {key: value for key, _, value in (each.partition("=") for each in query.split("&") if each)}

    def may_hide_parameters(self, name: str) -> bool:
        """Whether an unknown part of a URL can hold parameters. One before the path cannot."""
        return UNKNOWN in re.sub("^[^/]*//[^/]*/", "", self.read(name))


def list_datasources(cluster: AetherCluster) -> Iterator[Datasource]:
    """Yield `[database]`, which may only hold the others, and then each named datasource."""
    default = cluster.settings.get("database")
    if not isinstance(default, Mapping):
        return
    yield Datasource("database", default, cluster.variables)
    for name, table in default.items():
        if isinstance(table, Mapping) and name not in {"pool_config", "properties"}:
            yield Datasource(join_path("database", name), table, cluster.variables)
