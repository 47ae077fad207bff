"""The checks of one release that compare it with the applications that already run."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from aether_infra.applications.bug_checks.deployed_files import DeployedFiles
from aether_infra.applications.bug_checks.endpoint_tables import check_endpoint_tables
from aether_infra.applications.bug_checks.release_checks import Jars, check_release
from aether_infra.applications.bug_checks.route_access import AccessRules, read_access_rules
from aether_infra.applications.bug_checks.route_listing import ListedRoute, list_routes, report_access
from aether_infra.applications.bug_checks.route_review import RouteReview
from aether_infra.applications.bug_checks.routing_nodes import read_routing_nodes
from aether_infra.applications.desired import Record
from aether_infra.applications.jars import Blueprint, base_of
from aether_infra.applications.responses import Route
from aether_infra.errors import AetherInfraError, Problem
from aether_infra.progress import report
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ManagementApi


class ReleaseReview:
    """Reviews a new version before it starts, and describes its routes afterwards.

    Creating it reads the nodes' reports and settings. `cluster` is None if only the URL is known.
    """

    def __init__(
        self,
        api: ManagementApi,
        record: Record,
        cluster: DeployedCluster | None,
        *,
        stop_first: bool,
        allows_skips: bool,
        allows_defects: bool,
    ) -> None:
        nodes = read_routing_nodes(api)
        self._api = api
        self._cluster = cluster
        self._allows_defects = allows_defects
        self._deployed = DeployedFiles(api, record)
        self._routes = RouteReview(nodes, stop_first=stop_first, allows_skips=allows_skips)
        self._rules: AccessRules | None = None
        try:
            self._rules = read_access_rules(api, nodes)
        except AetherInfraError as error:
            report(f"note: cannot tell who can call the routes: {error}")

    @property
    def has_handwritten_router(self) -> bool:
        """Whether the checked version serves routes that its JARs do not list."""
        return bool(self._routes.handwritten)

    def check(self, blueprint: Blueprint, jars: Jars) -> Iterator[Problem]:
        """Print the warnings, and yield the reasons for a rejection."""
        yield from check_endpoint_tables(self._api, self._cluster, blueprint)
        yield from check_release(
            self._api, self._deployed, blueprint, jars, allows_defects=self._allows_defects
        )
        yield from self._routes.check(self._deployed, base_of(blueprint.id), jars)

    def describe_routes(self, served: Sequence[Route]) -> list[ListedRoute]:
        """Find out who can call each route of the checked version, and report what that list cannot show."""
        routes = list(list_routes(served, self._routes.routes, self._routes.faults, self._rules))
        if self._rules:
            report_access(routes, self._rules)
        for artifact in self._routes.handwritten:
            report(
                f"note: cannot list the routes of {artifact} or tell who can call them: its router is written by hand"
            )
        return routes
