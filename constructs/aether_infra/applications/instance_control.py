"""Make Aether start and stop the instances of an application.

Aether 1.0.0-alpha can lose or repeat a write, so a node may list an instance that is long gone, an instance may never
report that it is active, and the leader may ignore a blueprint. Requests are therefore repeated, no wait for a single
instance is longer than a few seconds, and nothing that serves is stopped. The supervisors repair single instances.
"""

import time
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from typing import Final

from attrs import frozen

from aether_infra.applications import repository, responses
from aether_infra.applications.attempt import REPEAT_SECONDS, Attempt, BeforeRepeat, Step, send_blueprint
from aether_infra.applications.desired import Version
from aether_infra.applications.instances import read_instances
from aether_infra.applications.jars import Blueprint, base_of
from aether_infra.applications.observed import RunningSlice
from aether_infra.applications.session import Patience, Session
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.protocol import strip_builds
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.member_list import read_membership

LAG_SECONDS: Final = 3
"""How long to wait for a slice's last instances to stop, and again to start, while the application is down."""
SETTLE_SECONDS: Final = 10
"""How long to wait for the last instances once the application serves."""
STOP_SECONDS: Final = 12
"""How long a slice may keep running on most nodes after its blueprint was deleted, once another slice has stopped."""
LEADER_SECONDS: Final = 60
"""How long the leader may take to stop a slice while the whole application still serves."""
ASSIGN_SECONDS: Final = 25
"""How long the leader may take to assign a slice to a node. A dead leader stays listed for about 20 s."""
PROGRESS_SECONDS: Final = 5
DEPLOY_SECONDS: Final = 30
"""The timeout of a request to deploy a blueprint. A node reads all its JARs before it responds."""


@frozen
class _Remains:
    """What is left of an application that is being stopped."""

    targeted: Collection[str]
    """The serving slices that Aether still maintains."""
    running: Collection[str]
    """The `targeted` slices, and those active on a quorum. Without a target, fewer active instances are stale."""
    is_listed: bool


class SliceRollout:
    """Starts and stops slices, until the session's deadline."""

    def __init__(self, session: Session) -> None:
        self._session = session

    @property
    def _api(self) -> ManagementApi:
        return self._session.api

    def start(
        self, steps: Sequence[Step], patience: float | None = None, before_repeat: BeforeRepeat = None
    ) -> None:
        """Return once every slice serves. Raises a CommandError if one fails, or the start exceeds `patience` seconds.

        While the application is down, all steps share `patience`. A late step still gets half of it, because a rollback
        takes about as long as finishing. While the application serves, the time counts from the last progress.
        """
        started_at = time.monotonic()
        has_lagged = False
        for step in steps:
            if step.added:
                report(strip_builds(f"Starting {', '.join(step.added)}"))
            spent = 0.0
            if patience and self._session.is_down:
                spent = min(self._session.seconds_led(started_at), patience / 2)
            self.apply(step, patience, spent, before_repeat)
            if step is not steps[-1] and not has_lagged:
                added = {name: step.slices[name] for name in step.added}
                has_lagged = bool(self._wait_for_all(added, (), LAG_SECONDS))

    def apply(
        self, step: Step, patience: float | None = None, spent: float = 0, before_repeat: BeforeRepeat = None
    ) -> None:
        """Deploy one blueprint, and wait for its migrations and slices. Migrations do not count against `patience`."""
        attempt = Attempt(self._api, step, before_repeat)
        clock = Patience(self._session)
        shown_at = time.monotonic()
        problem = shown = "no instance has started"
        for now, nodes in self._session.poll_with_leader():
            request_seconds = self._request_seconds(attempt) if patience else DEPLOY_SECONDS
            attempt.send_if_due(now, request_seconds + self._session.load_seconds)
            slices = self._read_slices(step.slices, nodes)
            if migrating := responses.check_migrations(self._api, step.datasources):
                clock.restart()
            clock.observe((each.artifact, state) for each in slices for state in each.instances.items())
            if attempt.serves(slices, nodes) and not migrating:
                return
            problem = migrating or attempt.request_error or _describe_wait(step, slices)
            if patience and _is_overdue(slices, clock, patience - spent):
                raise CommandError(f"not serving after {patience:.0f} s: {problem}. See --start-timeout")
            if now - shown_at > PROGRESS_SECONDS and problem != shown:
                report(strip_builds(f"Waiting: {problem}"))
                shown = problem
                shown_at = now
        raise self._session.timed_out(problem)

    def settle(self, last: Step, stopped: Collection[str] = ()) -> None:
        """Wait briefly for the remaining instances of a serving version, and warn about those that are still late."""
        with suppress(ApiError):
            if late := self._wait_for_all(last.slices, {*stopped} - {*last.slices}, SETTLE_SECONDS):
                report(f"warning: {strip_builds(late)}. The nodes repair this: see aether-infra status")

    def stop(self, version: Version) -> None:
        """Delete the blueprints of an application. Raises a CommandError if a slice keeps running on most nodes."""
        report(f"Stopping {strip_builds(version.id)}")
        clock = Patience(self._session)
        sent_at: float | None = None
        down_since: float | None = None
        for now, nodes in self._session.poll_with_leader(f"{base_of(version.id)} did not stop"):
            remains = self._read_remains(version, nodes)
            if remains.running:
                down_since = None
                _check_stop_time(version, remains, clock)
            elif sent_at is not None:
                down_since = down_since or now
                if not remains.is_listed or now - down_since > LAG_SECONDS:
                    return
            if sent_at is None or now - sent_at > REPEAT_SECONDS:
                # Aether's slice scaler and a change of leader can detach a slice from its blueprint.
                orphans = () if sent_at is None else remains.targeted
                self._delete(version.id, orphans, len(nodes.core))
                sent_at = time.monotonic()

    def remove_others(self, version: Version) -> set[str]:
        """Delete the blueprints of an application's other versions. Returns their slices that `version` lacks."""
        slices: set[str] = set()
        for id_ in self._find_blueprints(version.id):
            if id_ != version.id:
                report(f"Stopping {strip_builds(id_)}")
                slices.update(responses.read_blueprint_slices(self._api, id_))
                self._api.write("DELETE", self._api.routes.blueprint.format(id_))
        return slices.difference(version.slices)

    def wait_for_stop(self, slices: Collection[str]) -> None:
        """Wait until slices without a blueprint stop. Raises a CommandError if one keeps running on most nodes."""
        if not slices:
            return
        clock = Patience(self._session)
        until = time.monotonic() + LAG_SECONDS
        for now, nodes in self._session.poll_with_leader(f"{', '.join(sorted(slices))} did not stop"):
            listed = self._read_slices(dict.fromkeys(slices, 0), nodes)
            running = sorted(each.artifact for each in listed if len(each.active) >= nodes.quorum)
            if not running and (now > until or not any(each.instances for each in listed)):
                return
            if running and clock.has_waited(LEADER_SECONDS):
                raise CommandError(f"Aether did not stop {', '.join(running)}")

    def check_capacity(self, last: Step) -> None:
        """Raise a CommandError unless every slice runs on at least half of the nodes. The rest forward requests."""
        for each in self._read_slices(last.slices, read_membership(self._api)):
            if 2 * len(each.active) < each.wanted:
                raise CommandError(f"{each.progress}. Run the command again once aether-infra status passes")

    def wait_for_migrations(self) -> None:
        """Wait until no migration of any application is in progress: until then, Aether activates no slice."""
        for _ in self._session.poll("another migration is in progress: see aether-infra status"):
            migrations = responses.read_migrations(self._api).values()
            if all(each.status in {"COMPLETED", "FAILED"} for each in migrations):
                return

    @property
    def _first_request_seconds(self) -> float:
        return max(REPEAT_SECONDS, self._session.api.endpoint.read_seconds)

    def _request_seconds(self, attempt: Attempt) -> float:
        """Return the timeout for the next request. It doubles, because each retry makes a slow node reread all JARs."""
        if self._session.is_down:
            return self._first_request_seconds
        return min(self._first_request_seconds * 2.0**attempt.unanswered, DEPLOY_SECONDS)

    def _read_remains(self, version: Version, nodes: Membership) -> _Remains:
        names = {*map(base_of, version.slices)}
        targets = [each for each in responses.read_targets(self._api) if base_of(each) in names]
        instances = self._read_instances(nodes)
        slices = [RunningSlice(each, 0, instances.get(each, {})) for each in {*version.slices, *targets}]
        targeted = [each.artifact for each in slices if each.active and each.artifact in targets]
        on_quorum = [each.artifact for each in slices if len(each.active) >= nodes.quorum]
        return _Remains(targeted, {*targeted, *on_quorum}, is_listed=any(each.instances for each in slices))

    def _read_instances(self, nodes: Membership) -> dict[str, dict[str, str]]:
        return {
            artifact: {node: state for node, state in states.items() if node in nodes.connected}
            for artifact, states in read_instances(self._api).items()
        }

    def _read_slices(self, counts: Mapping[str, int], nodes: Membership) -> list[RunningSlice]:
        instances = self._read_instances(nodes)
        limit = len(nodes.connected_core)
        return [
            RunningSlice(name, min(count, limit), instances.get(name, {})) for name, count in counts.items()
        ]

    def _find_blueprints(self, id_: str) -> list[str]:
        return [each for each in responses.read_blueprint_ids(self._api) if base_of(each) == base_of(id_)]

    def _delete(self, id_: str, orphans: Collection[str], core_nodes: int) -> None:
        """Try once to delete all versions of a blueprint. `orphans` are first attached to it, so that they stop too."""
        seconds = self._first_request_seconds
        with suppress(ApiError):
            if orphans and not self._find_blueprints(id_):
                owner = Blueprint(id_, {}, {}).with_slices(dict.fromkeys(orphans, 1), core_nodes)
                coordinates = repository.upload(self._api.within(seconds), owner.jar)
                send_blueprint(self._api.within(seconds), coordinates)
            for each in self._find_blueprints(id_):
                self._api.within(seconds).send("DELETE", self._api.routes.blueprint.format(each))

    def _wait_for_all(self, counts: Mapping[str, int], stopped: Collection[str], seconds: float) -> str:
        """Wait for the last instances to start and stop, and describe those that have not."""
        remaining_seconds = self._api.deadline - time.monotonic()
        until = time.monotonic() + min(seconds + self._session.load_seconds, remaining_seconds / 2)
        late: list[str] = []
        for now in self._session.poll():
            nodes = read_membership(self._api)
            late = [each.progress for each in self._read_slices(counts, nodes) if not each.complete]
            if stopped:
                for each in self._read_slices(dict.fromkeys(stopped, 0), nodes):
                    late += [f"{each.artifact} may still serve on {node}" for node in sorted(each.instances)]
            if not late or now > until:
                break
        return "; ".join(late)


def _is_overdue(slices: Sequence[RunningSlice], clock: Patience, seconds: float) -> bool:
    """Whether a start has taken too long. An unassigned slice gets longer: a rollback needs a live leader too."""
    is_assigned = all(each.instances for each in slices)
    return clock.has_waited(seconds if is_assigned else max(seconds, ASSIGN_SECONDS))


def _check_stop_time(version: Version, remains: _Remains, clock: Patience) -> None:
    is_whole = {*remains.targeted} >= version.slices.keys()
    clock.observe([len(remains.running)])
    if clock.has_waited(LEADER_SECONDS if is_whole else STOP_SECONDS):
        raise CommandError(f"Aether did not stop {', '.join(sorted(remains.running))}")


def _describe_wait(step: Step, slices: Sequence[RunningSlice]) -> str:
    incomplete = [each.progress for each in slices if not each.complete]
    return "; ".join(incomplete) or f"Aether has not accepted {step.id}"
