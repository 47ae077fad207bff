"""The dialects of Aether's management API. No other module tests a version of Aether to choose a request.

The dialect 1.0-alpha was recorded from running nodes. The others come from these files in
https://github.com/pragmaticalabs/pragmatica, below `aether/` (as of 2026-12):

- 1.0-rc1: `ManagementRoute.java` before the `/api/v1` prefix
- 1.0-rc3 and 1.0-rc4: `docs/reference/management-routes.md` (83b95d34), `docs/reference/management-api.md` (007daa99),
  `docs/operators/artifact-repository.md` (04e83179)
"""

from collections.abc import Callable, Mapping
from enum import Enum, auto
from typing import Any, Final

from attrs import asdict, evolve, frozen


@frozen(kw_only=True)
class Routes:
    """Paths on the management port, by purpose. `{}` stands for an id. A path is empty if a dialect lacks it."""

    status: str
    """The leader and the connected nodes. From 1.0-rc1 on, the leader responds; without one, the status is 503."""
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
    blueprint_status: str = ""
    apply_blueprint: str = ""
    """POST a blueprint as TOML."""
    deploy_blueprint: str = ""
    """POST the coordinates of a blueprint JAR."""
    scale: str = ""
    schema_status: str = ""
    config: str = ""
    config_overrides: str = ""
    keys: str = ""
    """The API keys in the cluster's own store, as opposed to those in its environment."""
    revoke_key: str = ""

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
    """The routes and rules of the management API in one or more versions of Aether."""

    name: str
    """The first version of Aether that has this dialect."""
    probe: str
    """A path that a node serves itself, with or without a quorum, and that no older dialect has."""
    routes: Routes
    active_state: str = "ON_DUTY"
    """Lifecycle state of a node that runs applications."""
    drained_states: tuple[str, ...] = ("DRAINING", "DECOMMISSIONED", "SHUTTING_DOWN")
    """Lifecycle states of a node that runs no applications, or soon will not."""
    error_field: str = "error"
    """Field of an error response that holds the reason. `detail` belongs to a problem document (RFC 9457)."""
    write_once: bool = False
    """Whether the repository rejects different content for existing coordinates (409) and SNAPSHOT versions (400)."""
    min_instances: int = 1
    """Minimum number of instances of a slice."""
    reuses_ids: bool = False
    """Whether a core node can rejoin under its id after a restart."""
    bugs: frozenset[Bug] = frozenset()
    min_envelope: int = 1
    """The oldest `Envelope-Version` of a slice JAR that a node loads (`docs/contributors/envelope-versioning.md`)."""
    max_envelope: int | None = None
    """The newest `Envelope-Version` of a slice JAR that a node loads (`SliceManifest.java`); None if unknown."""
    failed_statuses: tuple[str, ...] = ()
    """Values of `overallStatus` with which `blueprint_status` reports a failure and its `cause`, after the cluster has
    removed the blueprint. If empty, only `events` has the cause."""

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
    blueprint_status="/blueprint/{}/status",
    apply_blueprint="/blueprint",
    deploy_blueprint="/blueprint/deploy",
    scale="/scale",
    schema_status="/schema/status",
    config="/config",
    config_overrides="/config/overrides",
)
_RC1_ROUTES: Final = evolve(
    _ALPHA_ROUTES,
    status="/nodes/status",
    node_status="/nodes/status/{}",
    node_routes="/nodes/routes/{}",
    routes="/routes",
    lifecycle="/nodes/lifecycle/{}",
    drain="/nodes/drain/{}",
    activate="",  # a drain terminates the process
    loaded_slices="",
    blueprint="/blueprints/{}",
    blueprint_status="/blueprints/status/{}",
    apply_blueprint="/blueprints",
    deploy_blueprint="/blueprints/deploy",
)

ALPHA: Final = Dialect(
    name="1.0-alpha",
    probe="/api/node/routes",
    routes=_ALPHA_ROUTES.below("/api"),
    reuses_ids=True,
    bugs=frozenset(Bug),
    max_envelope=7,
)
RC1: Final = Dialect(
    name="1.0-rc1",
    probe="/api/whoami",
    routes=_RC1_ROUTES.below("/api"),
    active_state="READY",
    drained_states=("DRAINING",),
    error_field="detail",
    min_envelope=1000,
)
RC3: Final = evolve(RC1, name="1.0-rc3", probe="/api/v1/whoami", routes=_RC1_ROUTES.below("/api/v1"))
RC4: Final = evolve(
    RC3,
    name="1.0-rc4",
    probe="/api/v1/warnings",
    routes=evolve(RC3.routes, keys="/api/v1/cluster/keys", revoke_key="/api/v1/cluster/keys/revoke/{}"),
    write_once=True,
    min_instances=3,
    failed_statuses=("FAILED", "ROLLED_BACK"),
)
DIALECTS: Final = (RC4, RC3, RC1, ALPHA)
"""Every dialect, in the order of probing: a node also serves the probes of some older dialects."""


def identify(serves: Callable[[str], bool]) -> Dialect | None:
    """Probe the dialect of a node; None if it is unknown. Its image tag proves nothing, because tags move.

    `serves` sends a GET request for a path to the node, and returns whether the status is 200.
    """
    return next((dialect for dialect in DIALECTS if serves(dialect.probe)), None)
