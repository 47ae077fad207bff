"""The paths and variables that a node reserves, and the `aether.toml` that it reads when it starts."""

from collections.abc import Mapping
from typing import Any, Final

import tomli_w

from aether_infra.cluster.access_lists import ACCESS_VARIABLES
from aether_infra.cluster.aether_versions import Release
from aether_infra.cluster.api_keys import KEY_VARIABLES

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
    "AETHER_CLUSTER_NAME", "AETHER_INFRA_APPLICATION_PORT", "AETHER_ROLE", "CLUSTER_PEERS", "CLUSTER_PORT", "CORE_MAX",
    "DRAIN_SECONDS", "HEALTH_PORT", "INTERVAL_SECONDS", "JAVA_OPTS", "JDK_JAVA_OPTIONS", "LIVENESS_PATH",
    "MANAGEMENT_PORT", "NODE_ID", "NODE_SETTINGS", "PEERS", "READINESS_PATH", "REJOIN_SECONDS", "START_SECONDS",
    "DOCKER_CONFIG", "ENGINE", "ETC", "IFS", "IMAGE", "PATH", "REGISTRY_AUTH_FILE",
})  # fmt: skip
"""Environment variables that Aether Infra sets on a node and, in the last line, those that start a VM's container."""
RESERVED_SECRETS: Final = RESERVED_VARIABLES - KEY_VARIABLES
"""The names that a secret must not have. Users may provide their own keys."""


def render_settings_file(
    settings: Mapping[str, Any], release: Release, *, nodes: int, port: int, idle_timeout_seconds: int
) -> str:
    """The node's own `aether.toml`: our defaults, then the user's tables, then the values that must not change."""
    defaults: dict[str, Mapping[str, Any]] = {
        "cluster": {"tls": False},
        # The JARs that were uploaded to the cluster, and the supervisor's copies of them.
        "slice": {"repositories": ["builtin", "local"]},
    }
    # The node prefers `forward_timeout`, so ours would hide a user's `forward_timeout_ms`.
    has_own_timeout = "forward_timeout_ms" in settings.get("app-http", {})
    if release.has_forward_timeout and not has_own_timeout:
        seconds = idle_timeout_seconds + FORWARD_MARGIN_SECONDS
        defaults["app-http"] = {"forward_timeout": f"{seconds}s"}
    fixed: dict[str, Mapping[str, Any]] = {
        "cluster": {"nodes": nodes},
        "app-http": {"enabled": True, "port": port},
    }
    # The table `[cloud]` would make the node provision VMs itself.
    tables = merge_settings(defaults, {name: settings[name] for name in settings if name != "cloud"}, fixed)
    if "database" in tables:
        tables["database"] = move_certificates(tables["database"])
    return tomli_w.dumps(tables)


def merge_settings(*layers: Mapping[str, Mapping[str, Any]]) -> dict[str, dict[str, Any]]:
    """Merge the tables of a node's `aether.toml` key by key. A later layer takes precedence."""
    names = sorted({name for layer in layers for name in layer})  # so that reordering a file restarts no node
    return {
        name: {key: value for layer in layers for key, value in layer.get(name, {}).items()} for name in names
    }


def move_certificates(datasource: Mapping[str, Any]) -> dict[str, Any]:
    """Put the CA of each datasource among its `properties`, because Aether drops a key that it does not know."""
    table = {
        name: move_certificates(value) if isinstance(value, Mapping) and name != "properties" else value
        for name, value in datasource.items()
    }
    properties = table.get("properties", {})
    if CA_KEY in table and isinstance(properties, Mapping):
        table["properties"] = {**properties, CA_KEY: table.pop(CA_KEY)}
    return table
