"""What a node reads when it starts: its environment variables, its JVM options and its own `aether.toml`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

import tomli_w

from aether_infra.cluster.access_lists import ACCESS_LISTS, ACCESS_VARIABLES, AccessList
from aether_infra.cluster.api_keys import KEY_VARIABLES
from aether_infra.cluster.ports import HealthCheck
from aether_infra.cluster.request_limit import LIMIT_VARIABLE, TIMEOUT_VARIABLE

if TYPE_CHECKING:
    from aether_infra.cluster.cluster import AetherCluster

DATA_PATH: Final = "/data"
"""The node's data directory."""
APPLICATIONS_PATH: Final = f"{DATA_PATH}/applications"
"""The local Maven repository that holds the JARs of deployed applications."""
BUNDLE_PATH: Final = "/bundle/bundle.tar"
"""Where a VM or a pod mounts the bundle into the node's container."""
USER_ID: Final = 1000
"""Id of the image's user and group."""
FORWARD_MARGIN_SECONDS: Final = 5
"""How much longer than the load balancer a node waits for a response."""
CA_KEY: Final = "ca_certificates"
"""Our key of a datasource: the certificates, in PEM format, against which the repairs verify its server."""
RESERVED_VARIABLES: Final = frozenset({
    *KEY_VARIABLES, *ACCESS_VARIABLES,
    "AETHER_CLUSTER_NAME", "AETHER_ROLE", "CLUSTER_PEERS", "CLUSTER_PORT", "CORE_MAX", "DRAIN_SECONDS",
    "GENESIS_VOTERS", "HEALTH_PORT", "INTERVAL_SECONDS", "JAVA_OPTS", "JDK_JAVA_OPTIONS", "LIVENESS_PATH",
    "MANAGEMENT_PORT", "NODE_ID", "NODE_SETTINGS", "PEERS", "READINESS_PATH", "REJOIN_SECONDS",
    "SLOT_VARIABLES", "START_SECONDS",
    "DOCKER_CONFIG", "ENGINE", "ETC", "IFS", "IMAGE", "PATH", "REGISTRY_AUTH_FILE",
})  # fmt: skip
"""Environment variables that Aether Infra sets on a node and, in the last line, those that start a VM's container."""
RESERVED_SECRETS: Final = RESERVED_VARIABLES - KEY_VARIABLES
"""The names that a secret must not have. Users may provide their own keys."""


def render_environment(cluster: AetherCluster, peers: str, node_id: str | None) -> dict[str, str]:
    """The environment variables of a node, sorted by name: see `AetherCluster.environment`."""
    variables = {
        # read by the node
        "AETHER_CLUSTER_NAME": cluster.name,  # 1.0.0-rc1 requires it, and an image may be newer than its tag
        "CLUSTER_PEERS": peers,
        "CLUSTER_PORT": str(cluster.ports.cluster),
        "CORE_MAX": str(cluster.staying_nodes),
        "MANAGEMENT_PORT": str(cluster.ports.management),
        "NODE_ID": node_id,
        # read by the image's own start command, which another `command` may still call
        "PEERS": peers,
        **cluster.release.environment,
        # read by the supervisor
        "DRAIN_SECONDS": "0",  # for platforms that deregister a node before they stop it
        "HEALTH_PORT": str(cluster.ports.health),
        "INTERVAL_SECONDS": str(cluster.health.interval_seconds),
        "JAVA_OPTS": _render_java_options(cluster),
        "LIVENESS_PATH": cluster.release.liveness_path,
        "NODE_SETTINGS": cluster.settings_file,
        "READINESS_PATH": cluster.release.readiness_path,
        "REJOIN_SECONDS": str(cluster.release.rejoin_seconds),
        "START_SECONDS": str(cluster.health.start_seconds),
    }
    if cluster.health.unhealthy_threshold > HealthCheck().unhealthy_threshold:
        variables["AETHER_INFRA_DRAIN_CHECKS"] = str(cluster.health.unhealthy_threshold + 1)
    if cluster.max_concurrent_requests:
        variables[LIMIT_VARIABLE] = str(cluster.max_concurrent_requests)
        variables[TIMEOUT_VARIABLE] = str(cluster.idle_timeout_seconds + FORWARD_MARGIN_SECONDS)
    configured = configured_variables(cluster)
    variables |= cluster.release.restart_policy.environment([*variables, *configured])
    own = {name: value for name, value in variables.items() if value}
    return dict(sorted({**own, **configured}.items()))


def render_settings_file(cluster: AetherCluster) -> str:
    """The node's own `aether.toml`: our defaults, then the user's tables, then the values that must not change."""
    defaults: dict[str, Mapping[str, Any]] = {
        "cluster": {"tls": False},
        # The JARs that were uploaded to the cluster, and the supervisor's copies of them.
        "slice": {"repositories": ["builtin", "local"]},
    }
    # The node prefers `forward_timeout`, so ours would hide a user's `forward_timeout_ms`.
    has_own_timeout = "forward_timeout_ms" in cluster.settings.get("app-http", {})
    if cluster.release.has_forward_timeout and not has_own_timeout:
        seconds = cluster.idle_timeout_seconds + FORWARD_MARGIN_SECONDS
        defaults["app-http"] = {"forward_timeout": f"{seconds}s"}
    fixed: dict[str, Mapping[str, Any]] = {
        "cluster": {"nodes": cluster.staying_nodes, **cluster.release.restart_policy.cluster_settings},
        "app-http": {"enabled": True, "port": cluster.ports.application},
    }
    names = sorted({*cluster.settings, *defaults, *fixed})  # so that reordering a file restarts no node
    tables = {
        name: {**defaults.get(name, {}), **cluster.settings.get(name, {}), **fixed.get(name, {})}
        for name in names
        if name != "cloud"  # that table would make the node provision VMs itself
    }
    if "database" in tables:
        tables["database"] = _move_certificates(tables["database"])
    return tomli_w.dumps(tables)


def _move_certificates(datasource: Mapping[str, Any]) -> dict[str, Any]:
    """Put the CA of each datasource among its `properties`, because Aether drops a key that it does not know."""
    table = {
        name: _move_certificates(value) if isinstance(value, Mapping) and name != "properties" else value
        for name, value in datasource.items()
    }
    properties = table.get("properties", {})
    if CA_KEY in table and isinstance(properties, Mapping):
        table["properties"] = {**properties, CA_KEY: table.pop(CA_KEY)}
    return table


def read_access_lists(cluster: AetherCluster) -> dict[AccessList, Sequence[str]]:
    """The entries of `public_routes` and of `cors_origins`, for each of the two that has any."""
    return {each: entries for each in ACCESS_LISTS if (entries := getattr(cluster, each.name))}


def configured_variables(cluster: AetherCluster) -> dict[str, str]:
    """The environment variables whose values come from the user, and so can be large or contain references."""
    lists = {each.variable: each.join(entries) for each, entries in read_access_lists(cluster).items()}
    return {**cluster.variables, **lists}


def _render_java_options(cluster: AetherCluster) -> str:
    options = [
        f"-Xmx{cluster.heap_mib}m",
        {"zgc": "-XX:+UseZGC", "g1": "-XX:+UseG1GC"}[cluster.garbage_collector],
        "-XX:+ExitOnOutOfMemoryError",
        # Mitigates CVE-2026-114938, which the JDK of Aether's images has (https://calif.io/java4shell/, 2026-11).
        "-XX:-UseBASE64Intrinsics",
        "-Djava.net.preferIPv4Stack=true",
        # Without the repairs, the failure detector shares these threads. With few, overload costs the quorum.
        "-Djdk.virtualThreadScheduler.parallelism=256",
        f"-Dsun.net.inetaddr.ttl={cluster.dns_ttl_seconds}",
        f"-Dmaven.repo.local={APPLICATIONS_PATH}",
        "-Duser.home=/tmp",  # where the supervisor writes the password of a Maven repository
        cluster.java_options,
    ]
    return " ".join(option for option in options if option)
