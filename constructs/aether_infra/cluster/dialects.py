"""What differs between the management APIs of Aether's releases, and the dialect of 1.0.0-alpha.

That dialect was recorded from running nodes. `runtime/routes.py` has the dialect of 1.0.0-rc4.
"""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Any, Final

from attrs import asdict, frozen


@frozen(kw_only=True)
class Routes:
    """Paths on the management port, by purpose. `{}` stands for an id. A path is empty if a dialect lacks it."""

    status: str
    """The leader and the connected nodes."""
    node_status: str
    """One node's own view of the status. Send the request to that node."""
    metrics: str
    prometheus_metrics: str = ""
    """One node's metrics in the text format of Prometheus."""
    topology: str = ""
    node_routes: str = ""
    """The application routes that one node knows. Send the request to that node."""
    routes: str = ""
    """The application routes of the cluster."""
    lifecycles: str = ""
    lifecycle: str = ""
    drain: str = ""
    activate: str = ""
    """Undoes a drain."""
    slices: str = ""
    loaded_slices: str = ""
    """The slices that one node has loaded. Set only where the states in `slices` must be verified."""
    events: str = ""
    blueprints: str = ""
    blueprint: str = ""
    """GET describes a blueprint, DELETE removes it."""
    apply_blueprint: str = ""
    """POST a blueprint as TOML."""
    deploy_blueprint: str = ""
    """POST the coordinates of a blueprint JAR."""
    scale: str = ""
    schema_status: str = ""
    config: str = ""
    config_overrides: str = ""

    def below(self, prefix: str) -> Routes:
        """The same routes with a prefix."""
        return Routes(**{name: path and prefix + path for name, path in self.by_purpose().items()})

    def by_purpose(self) -> dict[str, str]:
        """Every path by the name of its field."""
        return asdict(self)


class Bug(Enum):
    """A bug in Aether 1.0.0-alpha that the CLI or the supervisor works around. No setting of Aether turns one off.

    `docs/reference/aether-bugs.md` has the symptom, the workaround and the test of each. The comments name the cause in
    Aether's source.
    """

    DROPS_ROUTES = auto()  # HttpRouteRegistry.onNodeRoutesRemove
    RESTORES_REPLACED_VERSIONS = auto()  # ControlLoop
    LOADS_DEPENDENCIES_TWICE = auto()  # SliceRegistry
    IGNORES_BLUEPRINTS = auto()  # ClusterDeploymentManager
    MISREPORTS_INSTANCES = auto()  # RabiaEngine
    READS_ONE_REPOSITORY = auto()  # AetherNode.compositeRepository
    PINS_LIBRARY_VERSIONS = auto()  # SharedDependencyLoader
    LOSES_LARGE_JARS = auto()  # QuicClusterNetwork
    BLOCKS_ON_SCHEDULES = auto()  # ExecutionMode, which has no codec
    BLOCKS_ON_TAG_COLLISIONS = auto()  # SliceCodec
    LACKS_RESOURCES = auto()  # SpiResourceProvider
    KEEPS_METHOD_HISTORY = auto()  # MetricsCollector
    PROTECTS_PUBLIC_ROUTES = auto()  # AppHttpServer.resolveEffectivePolicy
    DISCARDS_PARAMETERS = auto()  # RouteSourceGenerator
    OMITS_CLASSES = auto()  # PackageSlicesMojo
    BINDS_BY_POSITION = auto()  # RouteSourceGenerator
    SHARES_ROUTES = auto()  # HttpRoutePublisher
    MISRECORDS_MIGRATIONS = auto()  # AetherSchemaManager
    SKIPS_SYNC_AFTER_WRITE = auto()  # RabiaEngine


@frozen(kw_only=True)
class Dialect:
    """The routes and rules of the management API in one release of Aether."""

    name: str
    probe: str
    """A path that a node serves itself, with or without a quorum, and that the other release lacks."""
    routes: Routes
    active_state: str = "ON_DUTY"
    """Lifecycle state of a node that runs applications."""
    drained_states: tuple[str, ...] = ("DRAINING", "DECOMMISSIONED", "SHUTTING_DOWN")
    """Lifecycle states of a node that runs no applications, or soon will not."""
    error_field: str = "error"
    """Field of an error response that holds the reason. `detail` belongs to a problem document (RFC 9457)."""
    write_once: bool = False
    """Whether the repository rejects different content for existing coordinates (409) and SNAPSHOT versions (400)."""
    bugs: frozenset[Bug] = frozenset()

    def has(self, bug: Bug) -> bool:
        """Whether the versions with this dialect have a bug."""
        return bug in self.bugs

    def error_reason(self, document: Any) -> str:
        """The first line of the reason in an error response; empty if it has none."""
        found = document if isinstance(document, Mapping) else {}
        # Some routes of every dialect use the other field, and a rejected drain uses `message`.
        reasons = (found.get(name) for name in (self.error_field, "error", "detail", "message"))
        return str(next(filter(None, reasons), "")).partition("\n")[0]


_ALPHA_ROUTES: Final = Routes(
    status="/status",
    node_status="/status",
    metrics="/metrics",
    prometheus_metrics="/metrics/prometheus",
    topology="/cluster/topology",
    node_routes="/node/routes",
    routes="/node/routes",
    lifecycles="/nodes/lifecycle",
    lifecycle="/node/lifecycle/{}",
    drain="/node/drain/{}",
    activate="/node/activate/{}",
    slices="/slices",
    loaded_slices="/node/slices",
    events="/events",
    blueprints="/blueprints",
    blueprint="/blueprint/{}",
    apply_blueprint="/blueprint",
    deploy_blueprint="/blueprint/deploy",
    scale="/scale",
    schema_status="/schema/status",
    config="/config",
    config_overrides="/config/overrides",
)

ALPHA: Final = Dialect(
    name="1.0-alpha",
    probe="/api/node/routes",
    routes=_ALPHA_ROUTES.below("/api"),
    bugs=frozenset(Bug),
)
