"""Tells which reports of the core nodes are current, and which nodes have only just started.

A node's keys outlive its process, and a new process writes none until it has joined: see `report-node.sh`.
"""

import time
from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Final, Self

from attrs import frozen

from aether_infra.applications.desired import Record, SharedState
from aether_infra.cluster.dialects import ALPHA
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.member_list import read_statuses

START_SECONDS: Final = 180
"""The time after its start by which a node is in the load balancer or reports `not-serving`."""
REPORT_SECONDS: Final = 120
"""The age at which a report is outdated. A supervisor confirms its problems about once a minute, with a test write."""
STATUS_SECONDS: Final = 3
"""How long a node may take to tell its uptime."""


@frozen
class CoreReports:
    """What the supervisors of the connected core nodes have written."""

    state: SharedState
    nodes: Collection[str]
    on_duty_at: Mapping[str, float]
    """When each node's process went on duty, by the clock that dates its keys (`NodeDeploymentManager.java`)."""

    @classmethod
    def read(cls, api: ManagementApi, state: SharedState, nodes: Collection[str]) -> Self:
        """Read when the nodes have started. If that fails, no node counts as starting."""
        on_duty_at = {}
        if state.reports and api.dialect is not ALPHA:
            with suppress(ApiError):
                statuses = read_statuses(api, STATUS_SECONDS)
                on_duty_at = {each.members.observer: time.time() - each.uptime_seconds for each in statuses}
        elif state.reports:
            with suppress(ApiError), api.expecting("list of lifecycle states"):
                on_duty_at = {
                    each["nodeId"]: each["updatedAt"] // 1000 for each in api.fetch(api.routes.lifecycles)
                }
        return cls(state, nodes, on_duty_at)

    @property
    def starting(self) -> set[str]:
        """The nodes that have just started, and have not yet passed enough health checks for every load balancer."""
        now = time.time()
        new = (node for node in self.nodes if abs(now - self.on_duty_at.get(node, 0)) < START_SECONDS)
        return {
            node for node in new if not self.on_duty_at[node] <= self.state.serving_at.get(node, 0) <= now
        }

    @property
    def problems(self) -> dict[str, Collection[str]]:
        """The problems of each node, without those of its previous process."""
        silent = {node for node in self.starting if not self._has_written(node)}
        return {node: self.state.problems.get(node, ()) for node in self.nodes if node not in silent}

    @property
    def outdated(self) -> set[str]:
        """The nodes that have problems, and have not confirmed them recently."""
        now = time.time()
        troubled = (node for node, words in self.problems.items() if words)
        return {node for node in troubled if now - self.state.probed_at.get(node, now) > REPORT_SECONDS}

    def _has_written(self, node: str) -> bool:
        times = [each[node] for each in (self.state.probed_at, self.state.serving_at) if node in each]
        return not times or max(times) >= self.on_duty_at.get(node, 0)


NO_REPORTS: Final = CoreReports(
    SharedState(Record(), applied="", reports={}, locks={}, addresses={}, stalled={}, inactive={}), (), {}
)
"""The value to use if the keys cannot be read."""
