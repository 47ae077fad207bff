"""The checks of one release that compare it with the applications that already run."""

from collections.abc import Iterator, Sequence

from aether_infra.applications.bug_checks.deployed_files import DeployedFiles
from aether_infra.applications.bug_checks.endpoint_tables import check_endpoint_tables
from aether_infra.applications.bug_checks.release_checks import Jars, check_release
from aether_infra.applications.bug_checks.route_access import AccessRules, read_access_rules
from aether_infra.applications.bug_checks.route_listing import ListedRoute, list_routes, report_access
from aether_infra.applications.bug_checks.shared_state import check_shared_state
from aether_infra.applications.declared_routes import DeclaredRoute
from aether_infra.applications.desired import Record
from aether_infra.applications.jars import Blueprint, list_declared_routes
from aether_infra.applications.responses import Route
from aether_infra.errors import AetherInfraError, Problem
from aether_infra.messages.progress import report
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ManagementApi


class ReleaseReview:
    """Reviews a new version before it starts, and describes its routes afterwards.

    The constructor reads the node's settings. `cluster` is None if only the URL is known.
    """

    def __init__(
        self,
        api: ManagementApi,
        record: Record,
        cluster: DeployedCluster | None,
        *,
        allows_defects: bool,
    ) -> None:
        self._api = api
        self._cluster = cluster
        self._allows_defects = allows_defects
        self._deployed = DeployedFiles(api, record)
        self._routes: list[DeclaredRoute] = []
        self._handwritten: list[str] = []
        self._rules: AccessRules | None = None
        try:
            self._rules = read_access_rules(api)
        except AetherInfraError as error:
            report(f"note: cannot tell who can call the routes: {error}")

    @property
    def has_handwritten_router(self) -> bool:
        """Whether the checked version serves routes that its JARs do not list."""
        return bool(self._handwritten)

    def check(self, blueprint: Blueprint, jars: Jars) -> Iterator[Problem]:
        """Print the warnings, and yield the reasons for a rejection."""
        self._routes = list_declared_routes(jars)
        self._handwritten = [jar.artifact for jar in jars.values() if jar and jar.has_handwritten_router]
        yield from check_endpoint_tables(self._api, self._cluster, blueprint)
        yield from check_shared_state(self._api, self._cluster, jars.values())
        yield from check_release(
            self._api, self._deployed, blueprint, jars, allows_defects=self._allows_defects
        )

    def describe_routes(self, served: Sequence[Route]) -> list[ListedRoute]:
        """Find out who can call each route of the checked version, and print notes on what the result cannot show."""
        routes = list(list_routes(served, self._routes, self._rules))
        if self._rules:
            report_access(routes, self._rules)
        for artifact in self._handwritten:
            report(
                f"note: cannot list the routes of {artifact} or tell who can call them: its router is written by hand"
            )
        return routes
