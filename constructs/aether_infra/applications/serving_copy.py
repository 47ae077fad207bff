"""Move an application's requests to a temporary copy, and back.

A node cannot forward requests after any stop (`Bug.DROPS_ROUTES`). So each node must serve one of the two before the
other stops, or else leave the load balancer.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Mapping, Sequence
from typing import Final

from aether_infra.applications import repository, responses
from aether_infra.applications.attempt import Step
from aether_infra.applications.desired import SharedState, Version
from aether_infra.applications.failover import NoCoreNodeError
from aether_infra.applications.instances import read_instances
from aether_infra.applications.jars import base_of, original_of
from aether_infra.applications.lock import LockLostError
from aether_infra.applications.packaging.package import Package
from aether_infra.applications.rollout import SliceRollout
from aether_infra.applications.session import Patience, Session
from aether_infra.applications.temporary_copy import build_placeholder, copy_id_of
from aether_infra.cluster.protocol import COPY_ID_PREFIX, PUBLISH_SECONDS
from aether_infra.errors import AetherInfraError, CommandError
from aether_infra.progress import report
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.membership import read_membership

EVERYWHERE_SECONDS: Final = 40
"""How long the last node may make no progress with the copy. Aether repeats an unanswered write after 30 s."""
RETURN_SECONDS: Final = 5
"""The same for the real version, after which the leader takes over the wait."""


class ServingCopy:
    """The temporary copy of one update."""

    def __init__(self, session: Session, copy: Package, old: Version) -> None:
        self.copy = copy.version
        self._session = session
        self._routes = copy.routes or ()
        self._used_artifacts = {*old.slices, *(name for name, _ in responses.read_activations(session.api))}

    def start(self, steps: Sequence[Step], start_seconds: float, drain_seconds: float = 0) -> None:
        """Start the copy, until every node in the load balancer serves it. Raises a CommandError if it fails."""
        try:
            SliceRollout(self._session).start(steps, start_seconds)
        except (LockLostError, NoCoreNodeError):
            raise
        except AetherInfraError as error:
            raise CommandError(f"the temporary copy of the new version did not start: {error}") from None
        late = self._wait_until_served(self.copy.slices, EVERYWHERE_SECONDS, is_patient=True)
        if late:
            self._check_capacity()
        # This also covers a node that joins during the switch.
        self._session.lock.require_copy(base_of(self.copy.id).partition(":")[2])
        if late and drain_seconds:
            report(f"Waiting for {', '.join(late)} to serve the copy, or to leave the load balancer")
            late = self._drain(drain_seconds)
        if late:
            report(f"warning: the copy does not serve on {', '.join(late)}, where some requests may fail")

    def is_served_by(self, version: Version) -> bool:
        """Whether a version that has been started soon serves on every node."""
        return not self._wait_until_served(version.slices, RETURN_SECONDS, is_patient=False)

    def find_unload_risk(self, version: Version) -> str:
        """Say why Aether may yet unload an instance that serves; empty if it will not.

        It repeats the writes of an earlier stop of the same coordinates for a minute. And after five minutes, it resets
        a running instance that it still lists as starting.
        """
        listed = [
            each for each in responses.read_slices(self._session.api) if each.artifact in version.slices
        ]
        misreported = {node for each in listed for node, state in each.states.items() if state != "ACTIVE"}
        if misreported:
            return f"Aether has missed the start on {', '.join(sorted(misreported))}, and may repeat it"
        if not self._used_artifacts.isdisjoint(version.slices):
            return "Aether may unload a slice whose version number has run before"
        return ""

    def _wait_until_served(self, slices: Collection[str], seconds: float, *, is_patient: bool) -> list[str]:
        """Return the nodes that do not serve some slices in time. If `is_patient`, progress extends that time."""
        started_at = lacked_at = time.monotonic()
        clock = Patience(self._session)
        # A slow node must not make the update time out.
        limit = (self._session.api.deadline - started_at) / 2
        if not is_patient:
            limit = min(limit, seconds + self._session.load_seconds)
        late = ["any node"]
        for now, nodes in self._session.poll_with_leader():
            states = self._read_states(slices, nodes.connected_core)
            clock.observe(states.items())
            late = sorted(_find_inactive(states) | self._find_unrouted(nodes.connected_core))
            if not late and now - lacked_at >= PUBLISH_SECONDS:
                break
            if late:
                lacked_at = now
                if self._session.seconds_led(started_at) > limit or clock.has_waited(seconds):
                    break
        return late

    def _check_capacity(self) -> None:
        """Raise a CommandError if most nodes would have to leave the load balancer."""
        nodes = read_membership(self._session.api).connected_core
        lacking = _find_inactive(self._read_states(self.copy.slices, nodes))
        if 2 * len(lacking) > len(nodes):
            raise CommandError(
                f"the temporary copy of the new version did not start on {', '.join(sorted(lacking))}. "
                "Run the command again once aether-infra status passes"
            )

    def _drain(self, seconds: float) -> list[str]:
        """Return the nodes that lack the copy, and may still get traffic.

        A node confirms that it fails its health check by reporting the copy as inactive: see `assess-instances.awk`.
        """
        self._session.extend_deadline(2 * seconds)
        clock = Patience(self._session)
        gives_up_at = self._session.api.deadline - self._session.timeout_seconds / 2
        left_at: dict[str, float] = {}
        late = {"any node"}
        for now, nodes in self._session.poll_with_leader():
            core = nodes.connected_core
            late = _find_inactive(self._read_states(self.copy.slices, core)) | self._find_unrouted(core)
            reports = SharedState.read(self._session.api).inactive
            leaving = [node for node in late if self.copy.slices.keys() & reports.get(node, ())]
            left_at = {node: left_at.get(node, now) for node in leaving}
            late -= {node for node, moment in left_at.items() if now - moment >= seconds}
            if not late or now > gives_up_at or (late.isdisjoint(leaving) and clock.has_waited(seconds)):
                break
        return sorted(late)

    def _read_states(self, slices: Collection[str], nodes: Sequence[str]) -> dict[tuple[str, str], str]:
        instances = read_instances(self._session.api)
        return {(node, each): instances.get(each, {}).get(node, "") for node in nodes for each in slices}

    def _find_unrouted(self, nodes: Sequence[str]) -> set[str]:
        """A stop removes its node from all routes, so a node that a route lists has published it since."""
        unrouted: set[str] = set()
        for published, owners in responses.read_route_nodes(self._session.api).items():
            if any(published.covers(route) for route in self._routes):
                unrouted |= {*nodes} - {*owners}
        return unrouted


def _find_inactive(states: Mapping[tuple[str, str], str]) -> set[str]:
    return {node for (node, _), state in states.items() if state != "ACTIVE"}


def serves_any_build(api: ManagementApi, *versions: Version) -> bool:
    """Whether any build or copy of some versions' slices serves, as one can after an interrupted command."""
    names = {base_of(artifact) for each in versions for artifact in each.slices}
    active = (artifact for artifact, states in read_instances(api).items() if "ACTIVE" in states.values())
    return any(base_of(original_of(artifact)) in names for artifact in active)


def stop_copies(session: Session, version: Version, *, keep: Version | None = None) -> None:
    """Stop every copy that shares a slice with a version, including those that earlier commands have left."""
    names = {base_of(artifact) for artifact in version.slices}
    for id_, slices in _find_copies(session.api).items():
        if (keep and id_ == keep.id) or names.isdisjoint(base_of(original_of(each)) for each in slices):
            continue
        # A slice that has lost its blueprint needs a new one to stop, and restarts may have lost its JAR.
        for artifact in slices:
            repository.upload(session.api, build_placeholder(artifact), artifact)
        SliceRollout(session).stop(Version.adopt(id_, slices))


def _find_copies(api: ManagementApi) -> dict[str, dict[str, int]]:
    """The instance counts of each copy's slices, by its id. Its blueprint may be gone."""
    ids = [id_ for id_ in responses.read_blueprint_ids(api) if id_.startswith(COPY_ID_PREFIX)]
    copies = {id_: responses.read_blueprint_slices(api, id_) for id_ in ids}
    for artifact, count in responses.read_targets(api).items():
        if original_of(artifact) != artifact:
            copies.setdefault(copy_id_of(artifact), {})[artifact] = count
    return copies
