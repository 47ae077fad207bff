"""What a node is started with: the supervisor's arguments and variables, Aether's settings and the JVM's options."""

from typing import Final

import tomli_w

from aether_infra.cluster.cluster import AetherCluster, configured_variables
from aether_infra.cluster.node_settings import (
    APPLICATIONS_PATH,
    FORWARD_MARGIN_SECONDS,
    merge_settings,
    move_certificates,
)
from aether_infra.cluster.ports import HealthCheck
from aether_infra.cluster.request_limit import LIMIT_VARIABLE, TIMEOUT_VARIABLE
from aether_infra.cluster.tags import Role

SPLIT_TIMEOUT: Final = "90s"
"""How long a node keeps its state without a quorum. After that it exits, so this must outlast a short network cut."""
COPIED_PARTITIONS: Final = 10_000
"""How many partitions of streams a joining node may copy at once. Aether copies further ones without their history, and
later rejects those copies, so that the stream accepts no record after a rolling update."""


def list_arguments(cluster: AetherCluster, role: Role) -> list[str]:
    """The arguments of `node/start.sh` that precede the user's command."""
    repairs = "on" if cluster.repairs else "off"
    return [role, repairs] if role == "worker" else [repairs]


def render_environment(cluster: AetherCluster, peers: str, node_id: str | None = None) -> dict[str, str]:
    """The environment variables of a node, sorted by name.

    Args:
        cluster: the node's cluster.
        peers: the peer list; empty if the VM or pod sets `CLUSTER_PEERS` itself.
        node_id: the name of the node's slot; None if the VM or pod sets `NODE_ID` itself, or for a worker, which
            then draws one.
    """
    health = cluster.health
    ports = cluster.ports
    variables = {
        "AETHER_CLUSTER_NAME": cluster.name,
        "AETHER_INFRA_APPLICATION_PORT": str(ports.application),
        "CLUSTER_PEERS": peers,
        "CLUSTER_PORT": str(ports.cluster),
        "CORE_MAX": str(cluster.staying_nodes),
        "DRAIN_SECONDS": "0",  # for platforms that deregister a node before they stop it
        "HEALTH_PORT": str(ports.health),
        "INTERVAL_SECONDS": str(health.interval_seconds),
        "JAVA_OPTS": render_java_options(cluster),
        "MANAGEMENT_PORT": str(ports.management),
        "NODE_ID": node_id,
        "NODE_SETTINGS": render_settings(cluster),
        "START_SECONDS": str(health.start_seconds),
    }
    if health.unhealthy_threshold > HealthCheck().unhealthy_threshold:
        variables["AETHER_INFRA_DRAIN_CHECKS"] = str(health.unhealthy_threshold + 1)
    if cluster.max_concurrent_requests:
        variables[LIMIT_VARIABLE] = str(cluster.max_concurrent_requests)
        variables[TIMEOUT_VARIABLE] = str(cluster.idle_timeout_seconds + FORWARD_MARGIN_SECONDS)
    own = {name: value for name, value in variables.items() if value}
    return dict(sorted({**own, **configured_variables(cluster)}.items()))


def render_settings(cluster: AetherCluster) -> str:
    """The node's own `aether.toml`: our defaults, then the user's tables, then the values that must not change."""
    defaults: dict[str, dict[str, object]] = {
        "membership": {"split_timeout": SPLIT_TIMEOUT},
        # The JARs that were uploaded to the cluster, and the supervisor's copies of them.
        "slice": {"repositories": ["builtin", "local"]},
        "streaming": {"reshuffle_concurrency": COPIED_PARTITIONS},
    }
    fixed: dict[str, dict[str, object]] = {
        "cluster": {"nodes": cluster.staying_nodes, "tls": False},
        "app-http": {"enabled": True, "port": cluster.ports.application},
    }
    tables = merge_settings(defaults, cluster.settings, fixed)
    # This provider admits the slots' processes. Any other one would make the leader create VMs itself.
    tables["cloud"] = {"provider": "slots"}
    if "database" in tables:
        tables["database"] = move_certificates(tables["database"])
    return tomli_w.dumps(tables)


def render_java_options(cluster: AetherCluster) -> str:
    """The options of Aether's JVM. The supervisor adds the agent, the log's configuration and the data directories."""
    options = [
        f"-Xmx{cluster.heap_mib}m",
        {"zgc": "-XX:+UseZGC", "g1": "-XX:+UseG1GC"}[cluster.garbage_collector],
        "-XX:+ExitOnOutOfMemoryError",
        # Mitigates CVE-2026-114938, which the JDK of Aether's images has (https://calif.io/java4shell/, 2026-11).
        "-XX:-UseBASE64Intrinsics",
        "-Djava.net.preferIPv4Stack=true",
        "-Djdk.virtualThreadScheduler.parallelism=8",
        f"-Dsun.net.inetaddr.ttl={cluster.dns_ttl_seconds}",
        f"-Dmaven.repo.local={APPLICATIONS_PATH}",
        "-Duser.home=/tmp",  # where the supervisor writes the password of a Maven repository
        cluster.java_options,
    ]
    return " ".join(option for option in options if option)
