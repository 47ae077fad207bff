"""Start and stop an application on Aether 1.0.0-rc4, which orders the slices and their migrations by itself."""

import time
from collections.abc import Iterable, Sequence
from http import HTTPStatus
from math import inf
from typing import Final

from aether_infra.applications import responses
from aether_infra.applications.attempt import Step, send_blueprint
from aether_infra.applications.desired import Version
from aether_infra.applications.instances import read_instances
from aether_infra.applications.jars import base_of
from aether_infra.applications.observed import RunningSlice
from aether_infra.applications.session import Patience, Session
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.protocol import strip_builds
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ApiError
from aether_infra.runtime import routes
from aether_infra.runtime.responses import parse_failure

DEPLOY_SECONDS: Final = 30
"""The timeout of a request to deploy a blueprint. The leader reads all its JARs before it responds."""
DEPLOY_ATTEMPTS: Final = 3
PROGRESS_SECONDS: Final = 5


class BlueprintControl:
    """Deploys and deletes blueprints, until the session's deadline."""

    def __init__(self, session: Session) -> None:
        self._session = session

    def start(self, steps: Sequence[Step], start_seconds: float = inf) -> None:
        """Return once every connected core node runs every slice.

        Raises a CommandError if one cannot start, or makes no progress for `start_seconds` after the migrations.
        """
        [step] = steps
        report(strip_builds(f"Starting {', '.join(step.added)}"))
        self._deploy(step)
        problem = shown = "no instance has started"
        shown_at = time.monotonic()
        patience = Patience(self._session)
        for now, nodes in self._session.poll_with_leader():
            self._check_outcome(step)
            if migrating := responses.check_migrations(self._session.api, step.datasources):
                patience.restart()
            problem = migrating or "; ".join(self._list_obstacles(step, nodes))
            if not problem:
                return
            patience.observe([problem])
            if patience.has_waited(start_seconds):
                raise CommandError(f"{step.id} has not started within {start_seconds:.0f} s: {problem}")
            if now - shown_at > PROGRESS_SECONDS and problem != shown:
                report(strip_builds(f"Waiting: {problem}"))
                shown = problem
                shown_at = now
        raise self._session.timed_out(problem)

    def stop(self, version: Version) -> None:
        """Stop every version of an application."""
        self._stop_except(base_of(version.id), "", version.slices)

    def stop_others(self, version: Version) -> None:
        """Stop all versions of an application but one."""
        self._stop_except(base_of(version.id), version.id, ())

    def _stop_except(self, name: str, kept: str, known: Iterable[str]) -> None:
        """Delete blueprints, and wait until their slices have finished their requests on every connected core node."""
        api = self._session.api
        stopping = {*known}
        for _ in self._session.poll_with_leader(f"{name} did not stop"):
            # A request to deploy that has timed out can still take effect, so each poll looks for blueprints.
            ids = [each for each in responses.read_blueprint_ids(api) if base_of(each) == name]
            for id_ in (each for each in ids if each != kept):
                report(f"Stopping {strip_builds(id_)}")
                stopping.update(responses.read_blueprint_slices(api, id_))
                stopping.difference_update(responses.read_blueprint_slices(api, kept) if kept in ids else ())
                api.write("DELETE", api.routes.blueprint.format(id_))
            if {*ids} <= {kept} and not (stopping and any(map(read_instances(api).get, stopping))):
                return

    def _deploy(self, step: Step) -> None:
        timeout = DEPLOY_SECONDS + self._session.load_seconds
        for attempt in range(1, DEPLOY_ATTEMPTS + 1):
            self._session.lock.check()
            try:
                send_blueprint(self._session.api.at_most(timeout), step.coordinates)
            except ApiError as error:
                is_rejected = HTTPStatus.BAD_REQUEST <= error.status < HTTPStatus.INTERNAL_SERVER_ERROR
                if is_rejected or attempt == DEPLOY_ATTEMPTS:
                    raise
            else:
                return

    def _check_outcome(self, step: Step) -> None:
        """Aether also responds with status 200 to a blueprint that the leader then rejects or rolls back."""
        api = self._session.api
        with api.expecting("blueprint status"):
            status = api.find(routes.BLUEPRINT_STATUS.format(step.id))
            cause = parse_failure(status) if status else ""
        if cause:
            raise CommandError(f"{step.id} cannot start: {responses.root_cause(cause)}")

    def _list_obstacles(self, step: Step, nodes: Membership) -> list[str]:
        api = self._session.api
        instances = read_instances(api)
        slices = [
            RunningSlice(name, len(nodes.connected_core), instances.get(name, {})) for name in step.slices
        ]
        return [each.progress for each in slices if not each.complete]
