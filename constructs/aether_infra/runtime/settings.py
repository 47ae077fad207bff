"""The users' settings that a node would ignore or reject.

Source, in https://github.com/pragmaticalabs/pragmatica at v1.0.0-rc4: ConfigLoader.java and ConfigValidator.java.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.errors import Problem
from aether_infra.runtime.features import ACCEPTANCE

APP_HTTP_KEYS: Final = ("api_version_header", "api_versioning_detection")
"""The keys of `[app-http]` that `config/aether_keys.toml` lacks."""
NO_BACKUP: Final = (
    "would restore other applications than the supervisor does",
    "remove it, and save the applications with `aether-infra app backup`",
)
MOVED_TIMEOUT: Final = ("is ignored by this release of Aether", "use timeouts.forwarding.app_timeout")
SET_BY_SUPERVISOR: Final = ("is set by the supervisor", "remove it")
REJECTED_SETTINGS: Final = {
    ("app-http", "forward_timeout"): MOVED_TIMEOUT,
    ("app-http", "forward_timeout_ms"): MOVED_TIMEOUT,
    ("backup",): NO_BACKUP,
    ("cluster", "core_max"): SET_BY_SUPERVISOR,
    ("cluster", "genesis_voters"): SET_BY_SUPERVISOR,
    ("dht", "replication", "target_rf"): (
        "was removed from Aether, and the nodes would not start",
        "remove it",
    ),
    ("slice", "artifact_archive_retention"): (
        "has no effect, because the nodes remove the JARs of stopped slices by themselves",
        "remove it",
    ),
}
"""The message and the hint for each key or table."""
RESTRICTED_KEYS: Final = {
    "protocol": (
        ("h1", "http1", "http/1.1"),
        "must be HTTP/1.1, because the repairs check no request that arrives over HTTP/3",
    ),
    # HttpRoutePublisher.resolveLocal selects the policy among the routes of all versions, whatever the header says.
    "api_versioning_detection": (
        ("path", "url", "uri"),
        'must be "path", because with a header, a route can run with the policy of another version',
    ),
}
"""The safe values of some keys in `[app-http]`, and the message for any other."""
BACKUP_VARIABLE: Final = "AETHER_BACKUP_ENABLED"


def find_setting_errors(cluster: AetherCluster) -> Iterator[Problem]:
    """Yield the settings with which the nodes would not start, or would work against their supervisor."""
    for names, (message, hint) in REJECTED_SETTINGS.items():
        if _read_setting(cluster, names) is not None:
            yield Problem(".".join(names), message, hint)
    for key, (accepted, message) in RESTRICTED_KEYS.items():
        if str(cluster.settings.get("app-http", {}).get(key, accepted[0])).strip().lower() not in accepted:
            yield Problem(f"app-http.{key}", message, "remove it")
    if not isinstance(_read_setting(cluster, ACCEPTANCE), bool | None):
        yield Problem(".".join(ACCEPTANCE), "must be true or false")
    if BACKUP_VARIABLE in cluster.variables:
        yield Problem(f"cloud.environment.{BACKUP_VARIABLE}", *NO_BACKUP)


def _read_setting(cluster: AetherCluster, names: tuple[str, ...]) -> object:
    value: object = cluster.settings
    for name in names:
        value = value.get(name) if isinstance(value, Mapping) else None
    return value
