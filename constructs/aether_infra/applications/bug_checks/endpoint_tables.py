"""Check whether a blueprint's `resources.toml` has tables `[endpoints.*]`, which workers do not get.

A core node merges these tables into the settings of its `aether.toml`, so a slice can read them from either file.
Source: DynamicConfigManager.java and AetherNode.java in https://github.com/pragmaticalabs/pragmatica (1.0.0-alpha).
"""

import re
import tomllib
from collections.abc import Iterator
from typing import Final

from aether_infra.applications.desired import SharedState
from aether_infra.applications.jars import RESOURCES, Blueprint
from aether_infra.cluster.dialects import ALPHA
from aether_infra.errors import Problem
from aether_infra.messages.progress import report
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

HEADER: Final = re.compile(r"(?m)^[ \t]*\[[ \t]*endpoints\.([^]\n]+?)[ \t]*]")
REMEDY: Final = "move these tables to aether.toml, deploy the cluster, and build the JAR again"


def check_endpoint_tables(
    api: ManagementApi, cluster: DeployedCluster | None, blueprint: Blueprint
) -> Iterator[Problem]:
    """Yield a problem if the cluster can have workers. With `--url`, `cluster` is None, so this may only warn."""
    names = _list_endpoints(blueprint)
    if not names or api.dialect != ALPHA:
        return
    tables = ", ".join(f"[endpoints.{name}]" for name in names)
    problem = Problem(blueprint.name, f"has {tables} in its resources.toml, which workers do not get", REMEDY)
    if (cluster and cluster.has_workers) or SharedState.read(api).workers:
        yield problem
    elif not cluster and not read_membership(api).is_local:
        report(f"warning: {problem.path} {problem.message}. If the cluster can have workers, {REMEDY}")


def _list_endpoints(blueprint: Blueprint) -> list[str]:
    text = blueprint.files.get(RESOURCES, b"").decode("utf-8-sig", "replace")
    try:
        endpoints = tomllib.loads(text).get("endpoints")
    except RecursionError, ValueError:  # Aether has its own parser, which may accept the file.
        return list(dict.fromkeys(HEADER.findall(text)))
    if not isinstance(endpoints, dict):
        return []
    return [name for name, table in endpoints.items() if isinstance(table, dict)]
