"""The routes of Aether's management API.

Source: ManagementRoute.java in https://github.com/pragmaticalabs/pragmatica (1.0.0-rc4). The leader serves most routes.
Another node forwards them, and responds with status 503 while there is no leader.
"""

from typing import Final

from aether_infra.cluster.dialects import Bug, Dialect, Routes

PREFIX: Final = "/api/v1"
LIVENESS: Final = "/health/live"
"""Names the process that responds. It needs neither a key nor a leader."""
BLUEPRINT_STATUS: Final = PREFIX + "/blueprints/status/{}"

DIALECT: Final = Dialect(
    name="1.0-rc4",
    probe=f"{PREFIX}/whoami",
    routes=Routes(
        status="/nodes/status",
        node_status="/nodes/status/{}",
        metrics="/metrics",
        routes="/routes",
        lifecycles="/nodes/lifecycle",
        slices="/slices",
        events="/events",
        blueprints="/blueprints",
        blueprint="/blueprints/{}",
        deploy_blueprint="/blueprints/deploy",
        schema_status="/schema/status",
        config="/config",
        config_overrides="/config/overrides",
    ).below(PREFIX),
    active_state="READY",
    drained_states=("DRAINING",),
    error_field="detail",
    write_once=True,
    bugs=frozenset({Bug.BINDS_BY_POSITION, Bug.SHARES_ROUTES, Bug.MISRECORDS_MIGRATIONS}),
)
