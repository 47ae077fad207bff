"""Send one blueprint to Aether, and follow what Aether does with it."""

import time
from collections.abc import Callable, Collection, Mapping, Sequence
from http import HTTPStatus
from typing import Final

from attrs import frozen

from aether_infra.applications import responses
from aether_infra.applications.observed import RunningSlice
from aether_infra.cluster.membership import Membership
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.member_list import read_membership

REPEAT_SECONDS: Final = 3
"""The time after which a request without a response or an effect is repeated."""
RETRY_SECONDS: Final = 5
"""How long Aether may retry an instance that has failed with a possibly transient error."""
PENDING_SECONDS: Final = 30
"""How long the leader may take to begin a migration."""
MAX_REJECTIONS: Final = 3

type BeforeRepeat = Callable[[], None] | None
"""Restores what the leader needs to accept a blueprint, before the blueprint is sent again."""


@frozen
class Step:
    """An uploaded blueprint that adds some slices to those of the previous step."""

    id: str
    coordinates: str
    slices: Mapping[str, int]
    """Instance counts by artifact."""
    added: Sequence[str]
    datasources: Collection[str]
    """The datasources that this blueprint migrates."""


def send_blueprint(api: ManagementApi, coordinates: str) -> None:
    """Ask Aether to deploy an uploaded blueprint."""
    api.fetch(api.routes.deploy_blueprint, "POST", {"artifact": coordinates})


class Attempt:
    """One attempt to make the slices of a step serve. The caller polls `send_if_due` and `serves`."""

    def __init__(self, api: ManagementApi, step: Step, before_repeat: BeforeRepeat = None) -> None:
        self._api = api
        self._step = step
        self._before_repeat = before_repeat
        self._failures = _NewFailures(api, step.slices)
        self.request_error = ""
        """The reason why the last request failed."""
        self.unanswered = 0
        """The number of requests that got no response."""
        self._sent_at: float | None = None
        self._failed_at: float | None = None
        self._is_acknowledged = False
        self._is_present = False
        self._has_effect = False
        self._rejections = 0
        self._removals = 0

    def send_if_due(self, now: float, timeout_seconds: float) -> None:
        """Send the blueprint, or repeat the request when due. A request that times out may still take effect."""
        if not self._is_due(now):
            return
        if self._before_repeat and self._sent_at is not None:
            self._before_repeat()
        self._sent_at = time.monotonic()
        try:
            send_blueprint(self._api.within(timeout_seconds), self._step.coordinates)
        except ApiError as error:
            self.request_error = str(error)
            if error.status:
                self._rejections += 1
            else:
                self.unanswered += 1
            is_final = HTTPStatus.BAD_REQUEST <= error.status < HTTPStatus.INTERNAL_SERVER_ERROR
            if is_final or self._rejections == MAX_REJECTIONS:
                raise
        else:
            self.request_error = ""
            self._is_acknowledged = True
            self._sent_at = time.monotonic()

    def serves(self, slices: Sequence[RunningSlice], nodes: Membership) -> bool:
        """Whether every slice has an active instance. Raises a CommandError if the blueprint has failed."""
        self._observe_blueprint(slices)
        # Without a response, the status of the migrations may still be that of an earlier deployment.
        is_accepted = self._is_present and (self._is_acknowledged or not self._step.datasources)
        if is_accepted and all(each.complete for each in slices):
            return True
        failures = self._failures.read(nodes)
        if failures:
            return self._outlives(failures, slices, is_accepted=is_accepted)
        self._failed_at = None
        if is_accepted and all(each.active for each in slices):
            return True
        self._check_removal()
        return False

    def _is_due(self, now: float) -> bool:
        is_answered = (self._is_acknowledged and self._has_effect) or self._failed_at is not None
        return not is_answered and self._was_sent_before(now - REPEAT_SECONDS) and not self._is_migrating(now)

    def _is_migrating(self, now: float) -> bool:
        """Whether a migration is under way. Repeating the request could run it twice (`SchemaOrchestratorService`)."""
        if self._sent_at is None or not self._step.datasources:
            return False
        migrations = responses.read_migrations(self._api)
        statuses = {each.status for name, each in migrations.items() if name in self._step.datasources}
        is_about_to_begin = "PENDING" in statuses and not self._was_sent_before(now - PENDING_SECONDS)
        return is_about_to_begin or "MIGRATING" in statuses

    def _was_sent_before(self, moment: float) -> bool:
        return self._sent_at is None or self._sent_at < moment

    def _observe_blueprint(self, slices: Sequence[RunningSlice]) -> None:
        deployed = responses.read_blueprint_slices(self._api, self._step.id)
        is_present = deployed.keys() >= self._step.slices.keys()
        if self._is_present and not is_present:
            self._removals += 1
        self._is_present = is_present
        # The leader can store a blueprint, and then ignore it.
        self._has_effect = is_present and all(each.instances for each in slices)

    def _outlives(self, failures: str, slices: Sequence[RunningSlice], *, is_accepted: bool) -> bool:
        """Whether most instances of every slice serve despite failures. Raises a CommandError if they never will."""
        now = time.monotonic()
        if self._failed_at is None:
            self._failed_at = now
        if is_accepted and all(2 * len(each.active) > each.wanted for each in slices):
            return True
        # Aether removes a blueprint whose slice has failed permanently.
        if not self._is_present or now - self._failed_at > RETRY_SECONDS:
            raise CommandError(failures)
        self._check_removal()
        return False

    def _check_removal(self) -> None:
        """Raise a CommandError if Aether has removed the blueprint."""
        if self._removals > 1:  # The first removal may be Aether repeating an earlier deletion.
            raise CommandError(f"Aether has removed {self._step.id}. The cause is in aether-infra logs")


class _NewFailures:
    """The failures of some slices since this object was created."""

    def __init__(self, api: ManagementApi, artifacts: Collection[str]) -> None:
        self._api = api
        self._artifacts = artifacts
        self._observer = read_membership(api).observer
        self._known = set(responses.read_failures(api))

    def read(self, nodes: Membership) -> str:
        """Return one line for the latest new failure of each slice."""
        failures = responses.read_failures(self._api)
        if nodes.observer != self._observer:  # each node has its own list of events
            self._observer = nodes.observer
            self._known = set(failures)
        latest = {each.artifact: each for each in failures if each not in self._known}
        return "\n".join(str(each) for each in latest.values() if each.artifact in self._artifacts)
