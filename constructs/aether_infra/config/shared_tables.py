"""The part of `aether.toml` that is the same for every cloud."""

import re
from collections.abc import Mapping
from typing import Any, ClassVar, Final

from attrs import evolve, field, frozen

from aether_infra.cluster.aether_versions import DEFAULT_RELEASE, Release, find_release, release_of_image
from aether_infra.config.cloud import CloudConfig
from aether_infra.config.keys import Table, defaults_of, key
from aether_infra.config.node_tables import AppHttpConfig, ClusterConfig, NodeConfig, NodeKubernetesConfig


@frozen(kw_only=True)
class SharedTables(Table):
    """All tables of `aether.toml` except those of the clouds, whose defaults and rules depend on these."""

    allows_other_keys: ClassVar = True

    cluster: ClusterConfig
    node: NodeConfig
    app_http: AppHttpConfig = key(name="app-http")
    kubernetes: NodeKubernetesConfig
    cloud: CloudConfig
    settings: Mapping[str, Any] = field(factory=dict)
    """The nodes' tables: all except `[cloud]`. `${env:NAME}` is unresolved in the keys that only Aether reads."""
    tables: Mapping[str, Any] = field(factory=dict, eq=False, repr=False)
    """The file as written."""
    resolved_tables: Mapping[str, Any] = field(factory=dict, eq=False, repr=False)
    """The file with `${env:NAME}` resolved in the keys that Aether Infra reads."""
    source: str = field(default="aether.toml", eq=False)
    """Name of the file."""

    def raw_value(self, path: str, *, resolved: bool = True) -> Any:
        """The value of a key or table in the file, such as `cloud.aws.nat`; None if it is not set.

        With `resolved=False`, `${env:NAME}` is left as written.
        """
        value: Any = self.resolved_tables if resolved else self.tables
        for name in path.split("."):
            value = value.get(name) if isinstance(value, dict) else None
        return value

    def has_key(self, path: str) -> bool:
        """Whether the file sets a key or table, such as `cloud.aws.nat`."""
        return self.raw_value(path) is not None

    @property
    def release(self) -> Release:
        """The version of Aether that the nodes run, with this file's overrides."""
        image = self.cloud.image or ""
        version = self.cluster.version or ""
        health = self.cloud.health
        release = release_of_image(image) or find_release(version) or DEFAULT_RELEASE
        for name in ("liveness_path", "readiness_path"):
            path = getattr(health, name)
            if path not in {None, "/health"}:  # No version serves /health.
                release = evolve(release, **{name: path})
        return release

    @property
    def security_mode(self) -> str:
        """`app-http.security_mode` normalized as the nodes do it. Java also trims control characters."""
        return re.sub(r"[\x00- ]", "", str(self.raw_value("app-http.security_mode") or "api-key")).lower()


SHARED_DEFAULTS: Final = defaults_of(SharedTables)
"""The defaults of these keys, for the arguments of constructs."""
