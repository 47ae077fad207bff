"""Applies the rules of `aether.toml` to a cluster construct, by expressing its arguments as keys.

The problems become warnings, because an override may correct them, and an app that cannot be synthesized cannot be
destroyed either. What would leak a key is an error: see `config/safeguards.py`.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import fields

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.ports import HealthCheck
from aether_infra.cluster.tokens import contains_token, is_unknown_number
from aether_infra.config.cluster_facts import read_setting
from aether_infra.config.keys import set_value
from aether_infra.config.load import UNKNOWN, check_arguments
from aether_infra.config.section import CloudSection
from aether_infra.errors import Problem

SETTINGS: Final = ("cluster.tls",)
"""The nodes' settings that the rules read."""
CHECKED_VALUES: Final = re.compile(
    r"cloud\.\w+\.(admin_group_ids|data_volume_gib|idle_timeout_seconds|load_balancer_nodes|\w+_cidr|pod_labels)\b"
    r"|cloud\.aws\.(\w*instance_type|kms_key_arn|permissions_boundary_arn|waf_acl_arn)\b"
)
"""Matches the keys whose own check is a limit of the cloud. Other arguments accept more forms than their keys."""


class FileRules:
    """The keys that are equivalent to the arguments of one cluster.

    None selects a key's default. A rule does not run if it reads a reference, or a value that is `UNKNOWN`.
    """

    def __init__(self, cluster: AetherCluster, image: str) -> None:
        self._cluster = cluster
        self._section: type[CloudSection] | None = None
        self._values: dict[str, object] = {
            "app-http.port": cluster.ports.application,
            "cloud.environment": cluster.variables,
            "cloud.health": {each.name: getattr(cluster.health, each.name) for each in fields(HealthCheck)},
            "cloud.image": None if contains_token(image) else image,
            "cloud.repairs": None if cluster.repairs else False,
            "cluster.name": cluster.name,
            "cluster.nodes": cluster.core_nodes,
            "cluster.ports.cluster": cluster.ports.cluster,
            "cluster.ports.management": cluster.ports.management,
            "cluster.version": cluster.release.name,
            "node.heap": f"{cluster.heap_mib}m" if isinstance(cluster.heap_mib, int) else None,
            "node.resources": UNKNOWN,
        }

    def record(self, values: Mapping[str, object]) -> None:
        """Record keys by their full paths."""
        self._values |= values

    def record_section(self, section: type[CloudSection], **keys: object) -> None:
        """Record keys of the cloud's table. Without this call, only the rules of the other tables run."""
        self._section = section
        keys |= {"min_nodes": self._cluster.min_nodes, "max_nodes": self._cluster.node_limit}
        self.record({f"cloud.{section.cloud}.{name}": value for name, value in keys.items()})

    def record_shutdown(self, *, drain_seconds: int, stop_seconds: int) -> None:
        """Record the timeouts of a graceful shutdown."""
        table = {"deregistration_delay_seconds": drain_seconds, "stop_timeout_seconds": stop_seconds}
        self.record({"cloud.shutdown": table})

    def find_problems(self) -> Iterator[Problem]:
        """Yield what a file with these keys would be told."""
        values = {path: _hide_references(value) for path, value in self._values.items()}
        values |= {path: read_setting(self._cluster.settings, path) for path in SETTINGS}
        tables: dict[str, Any] = {}
        for path, value in values.items():
            if value is not None:
                set_value(tables, path, dict(value) if isinstance(value, Mapping) else value)
        invalid_values, broken_rules = check_arguments(tables, self._section)
        yield from (each for each in invalid_values if CHECKED_VALUES.match(each.path))
        yield from broken_rules


def _hide_references(value: object) -> object:
    """A value as TOML would have it, or `UNKNOWN`. A map keeps its known entries."""
    if isinstance(value, Mapping):
        entries = {name: _hide_references(item) for name, item in value.items() if not contains_token(name)}
        return {name: item for name, item in entries.items() if item is not None}
    if isinstance(value, float):
        return UNKNOWN if is_unknown_number(value) else int(value)
    text = str(value)
    return UNKNOWN if contains_token(text) or "${" in text else value
