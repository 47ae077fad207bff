"""Shows the platform's view of the core nodes while Terraform waits for them."""

import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from threading import Event, Thread
from typing import Final

from attrs import define, field

from aether_infra.config.section import CloudSection
from aether_infra.errors import AetherInfraError
from aether_infra.messages.progress import report
from aether_infra.operations.connection import open_access
from aether_infra.operations.diagnosis import explain_nodes
from aether_infra.operations.merged_logs import CANNOT_START
from aether_infra.provisioning.deployed import read_cluster
from aether_infra.remote.inventory import PlatformNode

PAUSE_SECONDS: Final = 5
"""The least time between two queries, because each resource that waits asks for one."""
STOP_SECONDS: Final = 2
CRASH_SECONDS = 120
"""How long a new pod may keep crashing. Kubernetes restarts it about four times meanwhile."""
REVERT: Final = (
    "If your change is the cause, press Ctrl-C, revert the change, and deploy before you restart any node"
)


@define
class NodeWatch:
    """Reports each change of a core node. It only reads, and a failed query never affects the apply."""

    section: CloudSection
    _seen: dict[str, PlatformNode] = field(factory=dict)
    _first_targets: dict[str, str] = field(factory=dict)
    _crashing_since: dict[str, float] = field(factory=dict)
    _failure: str = ""
    _has_advised: bool = False
    _thread: Thread | None = None
    _next_query: float = 0
    _stopped: Event = field(factory=Event)

    def refresh(self) -> str:
        """Query the platform in the background, so that Terraform's output is not held up.

        Returns:
            Why waiting for the nodes is pointless, according to the last query; empty if they may still start.
        """
        if time.monotonic() >= self._next_query and not (self._thread and self._thread.is_alive()):
            self._thread = Thread(target=self.query, daemon=True)
            self._thread.start()
        return self._failure

    def stop(self) -> None:
        """Report nothing more, and give a running query a moment to delete its temporary files."""
        self._stopped.set()
        if self._thread:
            self._thread.join(STOP_SECONDS)

    def query(self) -> None:
        """Query the platform and the logs, and report what has changed."""
        # During a first deployment, the state may not have what a query needs yet.
        with (
            suppress(AetherInfraError, LookupError, OSError),
            open_access(read_cluster(self.section), verify=False) as access,
        ):
            access.identity.verify_account()
            nodes = access.nodes.inspect("core")
            self.show(explain_nodes(access, nodes))
            self._failure = "; ".join(filter(None, map(self._track_crashes, nodes)))
        self._next_query = time.monotonic() + PAUSE_SECONDS

    def _track_crashes(self, node: PlatformNode) -> str:
        """Describe a pod of this update whose Java keeps failing. A missing image or secret can still appear."""
        is_new = node.target != self._first_targets.setdefault(node.name, node.target)
        if not (is_new and node.cannot_start and CANNOT_START in node.reason):
            return ""
        since = self._crashing_since.setdefault(node.target, time.monotonic())
        if time.monotonic() - since < CRASH_SECONDS:
            return ""
        return f"{node.name} cannot start: {node.reason.partition(CANNOT_START)[2]}"

    def show(self, nodes: list[PlatformNode]) -> None:
        """Report the nodes that are not ready, once for each reason, and those that have become ready."""
        for node in nodes:
            before = self._seen.get(node.name)
            self._seen[node.name] = node
            if self._stopped.is_set():
                return
            if node.reason and (before is None or before.reason != node.reason):
                report(f"  [{node.name}] is {'starting' if node.is_starting else 'not ready'}: {node.reason}")
            elif not node.reason and before and (before.reason or before.target != node.target):
                report(f"  [{node.name}] is ready")
            if node.cannot_start and not self._has_advised:
                self._has_advised = True
                report(f"warning: {node.name} cannot start. {REVERT}")


@contextmanager
def watch_nodes(section: CloudSection) -> Iterator[NodeWatch]:
    """Yield a watch that stops when the block ends."""
    watch = NodeWatch(section)
    try:
        yield watch
    finally:
        watch.stop()
