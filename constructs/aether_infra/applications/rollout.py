"""Make Aether start and stop the instances of an application.

Aether 1.0.0-alpha can lose or repeat a write, so a node may list an instance that is long gone, an instance may never
report that it is active, and the leader may ignore a blueprint. Requests are therefore repeated, no wait for a single
instance is longer than a few seconds, and nothing that serves is stopped. The supervisors repair single instances.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from http import HTTPStatus
from math import inf
from typing import Final

from attrs import frozen

from aether_infra.applications import observed, package
from aether_infra.applications.desired import Version
from aether_infra.applications.instances import read_instances
from aether_infra.applications.jars import Blueprint, base_of
from aether_infra.applications.lock import Lock
from aether_infra.applications.observed import Membership, RunningSlice
from aether_infra.applications.package import Package
from aether_infra.errors import CommandError
from aether_infra.progress import report
from aether_infra.remote.management_api import ApiError, ManagementApi

POLL_SECONDS: Final = 0.25
REPEAT_SECONDS: Final = 3
"""The time after which a request without a response or an effect is repeated."""
LAG_SECONDS: Final = 3
"""How long the last instances of a slice may delay the stop, and again the start, while the application is down."""
SETTLE_SECONDS: Final = 10
"""The same once the application serves."""
STOP_SECONDS: Final = 12
"""How long a slice may keep running on most nodes after its blueprint was deleted, if another one has stopped."""
LEADER_SECONDS: Final = 60
"""The same while the whole application serves. A dead leader stays listed for about 20 s."""
RETRY_SECONDS: Final = 5
"""How long Aether may retry an instance that has failed with a possibly transient error."""
PROGRESS_SECONDS: Final = 5
DEPLOY_SECONDS: Final = 30
"""A node reads every JAR of a blueprint before it responds."""
MAX_REJECTIONS: Final = 3
SERVER_ERROR: Final = HTTPStatus.INTERNAL_SERVER_ERROR


@frozen
class Step:
    """An uploaded blueprint that adds some slices to those of the previous step."""

    id: str
    coordinates: str
    slices: Mapping[str, int]
    """Instance counts by artifact."""
    added: Sequence[str]
    datasources: Collection[str]
    """The datasources that it migrates."""


class Rollout:
    """Starts and stops applications under a lock, until the API's deadline."""

    def __init__(self, api: ManagementApi, lock: Lock, timeout_seconds: float) -> None:
        self._api, self._lock, self._timeout_seconds = api, lock, timeout_seconds
        self._leader, self._leader_since = "", -inf

    def prepare(self, version: Package, *, migrates: bool, is_staged: bool = True) -> list[Step]:
        """Upload the blueprints that start a version, one for each stage. Only the first has the migrations.

        Aether stops a whole blueprint when an instance fails, unless every slice has started an instance since the
        blueprint was applied. So the earlier stages leave one instance of each slice to the last.
        """
        slices, blueprint = version.version.slices, version.blueprint
        if not self._api.dialect.drops_routes:
            counts = {name: entry.instances for name, entry in slices.items()}
            return [Step(blueprint.id, blueprint.id, counts, [*slices], blueprint.datasources)]
        core_nodes = len(observed.read_membership(self._api).core)
        stages = {name: entry.stage if is_staged else 0 for name, entry in slices.items()}
        steps: list[Step] = []
        for stage in sorted({*stages.values()}):
            # Aether activates no slice while any migration is pending, even one that has been applied before.
            copy = blueprint if migrates and not steps else blueprint.without_migrations()
            instances = core_nodes if stage == max(stages.values()) else core_nodes - 1
            copy = copy.with_slices({name: 1 for name in slices if stages[name] <= stage}, instances)
            added = [name for name in slices if stages[name] == stage]
            coordinates = package.upload(self._api, copy.jar)
            steps.append(Step(copy.id, coordinates, copy.instances, added, copy.datasources))
        return steps

    def migrate(self, blueprint: Blueprint, running: Version) -> None:
        """Run the migrations of a blueprint on behalf of the version that serves."""
        report("Running the migrations")
        borrowed = Package(running, blueprint.with_id(running.id), {})
        self._apply(self.prepare(borrowed, migrates=True, is_staged=False)[0], inf)

    def start(self, steps: Sequence[Step], patience: float) -> None:
        """Return once every slice serves. Raises a CommandError if one fails, or the start exceeds `patience`.

        A late step still gets half of that time, because going back takes about as long as going on.
        """
        started_at, has_lagged = time.monotonic(), False
        for step in steps:
            report(f"Starting {', '.join(step.added)}")
            self._apply(step, patience, min(self._seconds_led(started_at), patience / 2))
            if step is not steps[-1] and not has_lagged:
                added = {name: step.slices[name] for name in step.added}
                has_lagged = bool(self._wait_for_all(added, (), LAG_SECONDS))

    def settle(self, last: Step, stopped: Collection[str]) -> None:
        """Give the remaining instances of a serving version a moment, and warn about those that miss it."""
        with suppress(ApiError):
            if late := self._wait_for_all(last.slices, {*stopped} - {*last.slices}, SETTLE_SECONDS):
                report(f"warning: {late}. The nodes repair this: see aether-infra status")

    def stop(self, version: Version) -> None:
        """Delete the blueprints of an application. Raises a CommandError if a slice keeps running on most nodes."""
        report(f"Stopping {version.id}")
        name, bases = base_of(version.id), {*map(base_of, version.slices)}
        started_at, sent_at, down_since = time.monotonic(), -inf, inf
        for now, nodes in self._watch(f"{name} did not stop"):
            targets = [each for each in observed.read_targets(self._api) if base_of(each) in bases]
            instances = self._read_instances(nodes)
            left = [RunningSlice(each, 0, instances.get(each, {})) for each in {*version.slices, *targets}]
            # Without a target, a few active rows are stale.
            orphans = [each.artifact for each in left if each.active and each.artifact in targets]
            running = {*orphans, *(each.artifact for each in left if len(each.active) >= nodes.quorum)}
            down_since = inf if running or sent_at == -inf else min(down_since, now)
            if down_since < inf and (now - down_since > LAG_SECONDS or not any(x.instances for x in left)):
                return
            limit = LEADER_SECONDS if {*orphans} >= version.slices.keys() else STOP_SECONDS
            if self._seconds_led(started_at) > limit and running:
                raise CommandError(f"Aether did not stop {', '.join(sorted(running))}")
            if now - sent_at > REPEAT_SECONDS:
                # Aether's slice scaler and a change of leader can detach a slice from its blueprint.
                self._delete(version.id, orphans if sent_at > -inf else [], len(nodes.core))
                sent_at = time.monotonic()

    def remove_others(self, version: Version) -> None:
        """Delete the blueprints of an application's other versions, which stops the slices that only they have."""
        for id_ in self._find_blueprints(version.id):
            if id_ != version.id:
                self._api.write("DELETE", self._api.routes.blueprint.format(id_))

    def scale(self, version: Version, before: Version) -> None:
        """Apply changed instance counts. A blueprint leaves the count of a running slice to the autoscaler."""
        counts = {base_of(name): entry.instances for name, entry in before.slices.items()}
        for name, entry in version.slices.items():
            if counts.get(base_of(name), entry.instances) != entry.instances:
                body = {"artifact": name, "instances": entry.instances}
                self._api.write("POST", self._api.routes.scale, body)

    def poll(self, problem: str = "") -> Iterator[float]:
        """Yield the time until the deadline. Then raise a CommandError, if there is a `problem` to name."""
        while time.monotonic() < self._api.deadline - POLL_SECONDS:
            self._lock.check()
            yield time.monotonic()
            time.sleep(POLL_SECONDS)
        if problem:
            raise CommandError(f"timed out after {self._timeout_seconds:.0f} s: {problem}")

    def _watch(self, problem: str = "") -> Iterator[tuple[float, Membership]]:
        """Like `poll`, but only while there is a leader: nothing starts or stops without one."""
        for now in self.poll(problem):
            nodes = observed.read_membership(self._api)
            leader = nodes.leader if nodes.leader in nodes.connected else ""
            if leader != self._leader:
                if not leader:
                    report("Waiting: the cluster has no leader")
                self._leader, self._leader_since = leader, now
            if leader:
                yield now, nodes

    def _seconds_led(self, since: float) -> float:
        """The time that the current leader has had."""
        return time.monotonic() - max(since, self._leader_since)

    def _read_instances(self, nodes: Membership) -> dict[str, dict[str, str]]:
        return {
            artifact: {node: state for node, state in states.items() if node in nodes.connected}
            for artifact, states in read_instances(self._api).items()
        }

    def _read_slices(self, counts: Mapping[str, int], nodes: Membership) -> list[RunningSlice]:
        instances, limit = self._read_instances(nodes), len(nodes.connected_core)
        targets = {} if self._api.dialect.drops_routes else observed.read_targets(self._api)
        return [
            RunningSlice(name, min(count, limit, targets.get(name, count)), instances.get(name, {}))
            for name, count in counts.items()
        ]

    def _find_blueprints(self, id_: str) -> list[str]:
        return [each for each in observed.read_blueprint_ids(self._api) if base_of(each) == base_of(id_)]

    def _delete(self, id_: str, orphans: Collection[str], core_nodes: int) -> None:
        """Try once to delete all versions of a blueprint, after attaching some slices to it."""
        with suppress(ApiError):
            if orphans and not self._find_blueprints(id_):
                owner = Blueprint(id_, {}, {}).with_slices(dict.fromkeys(orphans, 1), core_nodes)
                self._send(package.upload(self._api.within(REPEAT_SECONDS), owner.jar), REPEAT_SECONDS)
            for each in self._find_blueprints(id_):
                self._api.within(REPEAT_SECONDS).send("DELETE", self._api.routes.blueprint.format(each))

    def _send(self, coordinates: str, seconds: float) -> None:
        path = self._api.routes.deploy_blueprint
        self._api.within(seconds).fetch(path, "POST", {"artifact": coordinates})

    def _apply(self, step: Step, patience: float, spent: float = 0) -> None:
        attempt = _Attempt(self._api, step)
        started_at = shown_at = time.monotonic()
        problem = shown = "no instance has started"
        for now, nodes in self._watch():
            if attempt.is_due(now):
                with attempt.sending():
                    self._send(step.coordinates, DEPLOY_SECONDS if patience == inf else REPEAT_SECONDS)
            slices = self._read_slices(step.slices, nodes)
            if migrating := observed.check_migrations(self._api, step.datasources):
                started_at = now
            if attempt.serves(slices, nodes) and not migrating:
                return
            waiting = "; ".join(each.progress for each in slices if not each.complete)
            problem = migrating or attempt.error or waiting or f"Aether has not accepted {step.id}"
            if self._seconds_led(started_at) > patience - spent:
                raise CommandError(f"not serving after {patience:.0f} s: {problem}. See --start-timeout")
            if now - shown_at > PROGRESS_SECONDS and problem != shown:
                shown, shown_at = problem, now
                report(f"Waiting: {problem}")
        raise CommandError(f"timed out after {self._timeout_seconds:.0f} s: {problem}")

    def _wait_for_all(self, counts: Mapping[str, int], stopped: Collection[str], seconds: float) -> str:
        """Wait for the last instances to start and stop, and describe those that have not."""
        until, late = time.monotonic() + seconds, []
        for now in self.poll():
            nodes = observed.read_membership(self._api)
            late = [each.progress for each in self._read_slices(counts, nodes) if not each.complete]
            for each in self._read_slices(dict.fromkeys(stopped, 0), nodes) if stopped else ():
                late += [f"{each.artifact} may still serve on {node}" for node in sorted(each.instances)]
            if not late or now > until:
                break
        return "; ".join(late)


class _Attempt:
    """Follows what Aether does with one blueprint."""

    def __init__(self, api: ManagementApi, step: Step) -> None:
        self._api, self._step = api, step
        self.error = ""
        """The reason why the last request failed."""
        self._sent_at, self._failed_at = -inf, inf
        self._is_acknowledged = self._is_present = self._has_effect = False
        self._rejections = self._removals = 0
        self._observer = observed.read_membership(api).observer
        self._known_failures = observed.read_failures(api).keys()

    def is_due(self, now: float) -> bool:
        """Whether the blueprint must be sent, or sent again."""
        is_done = (self._is_acknowledged and self._has_effect) or self._failed_at < inf
        return not is_done and now - self._sent_at > REPEAT_SECONDS

    @contextmanager
    def sending(self) -> Iterator[None]:
        """Record the outcome of a request. A node that has not responded in time may still carry it out."""
        self._sent_at = time.monotonic()
        try:
            yield
        except ApiError as error:
            self.error = str(error)
            self._rejections += bool(error.status)
            if self._rejections == MAX_REJECTIONS or HTTPStatus.BAD_REQUEST <= error.status < SERVER_ERROR:
                raise
        else:
            self.error, self._is_acknowledged, self._sent_at = "", True, time.monotonic()

    def serves(self, slices: Sequence[RunningSlice], nodes: Membership) -> bool:
        """Whether every slice has an active instance. Raises a CommandError if the blueprint has failed."""
        deployed = observed.read_blueprint_slices(self._api, self._step.id) or {}
        was_present, self._is_present = self._is_present, deployed.keys() >= self._step.slices.keys()
        self._removals += was_present and not self._is_present
        is_placed = all(each.instances for each in slices) or not self._api.dialect.drops_routes
        self._has_effect = self._is_present and is_placed
        # Without a response, the status of the migrations may still be that of an earlier deployment.
        is_accepted = self._is_present and (self._is_acknowledged or not self._step.datasources)
        if is_accepted and all(each.complete for each in slices):
            return True
        failures, now = self._read_failures(nodes), time.monotonic()
        self._failed_at = min(self._failed_at, now) if failures else inf
        if is_accepted and all(2 * len(each.active) > (each.wanted if failures else 0) for each in slices):
            return True
        # Aether removes a blueprint whose slice has failed permanently.
        if failures and (not self._is_present or now - self._failed_at > RETRY_SECONDS):
            raise CommandError(failures)
        # Right after the request, the status may still describe an earlier attempt.
        is_removed = self._is_acknowledged and not self._is_present
        is_settled = now - self._sent_at > REPEAT_SECONDS / 2
        if is_removed and is_settled and (cause := observed.read_rollback_cause(self._api, self._step.id)):
            raise CommandError(cause)
        if self._removals > 1:  # the first may be a repeated write of an earlier deletion
            raise CommandError(f"Aether has removed {self._step.id}. The cause is in aether-infra logs")
        return False

    def _read_failures(self, nodes: Membership) -> str:
        events = observed.read_failures(self._api)
        if nodes.observer != self._observer:  # each node has its own events
            self._observer, self._known_failures = nodes.observer, events.keys()
        new = dict(failure for key, failure in events.items() if key not in self._known_failures)
        return "\n".join(text for artifact, text in new.items() if artifact in self._step.slices)
