"""Restarts the nodes of a cluster without losing its quorum."""

import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from attrs import evolve, frozen

from aether_infra.cluster.quorum import DOWN
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.operations.manager_client import list_workers, open_manager, replace_worker
from aether_infra.operations.node_health import MembershipProbe, Verdicts
from aether_infra.operations.reach import BOOT_SECONDS, await_boot
from aether_infra.operations.restart_lock import OperationLock, Progress
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.polling import wait_until
from aether_infra.remote.restarts import JOIN_SECONDS
from aether_infra.remote.tunnels import NodesDownError

QUORUM_SECONDS = 120
"""How long to wait for the other core nodes before a restart is rejected."""
RESUME_SECONDS: Final = 3600
"""How long `restart --all` can be resumed. Later, it is more likely meant to load something new on every node."""
PLAIN: Final = "all"
"""The step of `restart --all`. The steps of a key rotation are digests of the keys that they load."""


@frozen
class RollingRestart:
    """Restarts the nodes of one cluster, and records its progress in the lock."""

    access: ClusterAccess
    lock: OperationLock
    probe: MembershipProbe | None
    """None for `--force`, which relies on the platform alone and never queries the nodes."""

    def restart_all(self, step: str = PLAIN) -> None:
        """Restart the core nodes, the manager and the workers, except those that have already done this step."""
        if self._can_resume(step):
            report("Resuming an interrupted restart. Nodes that it restarted are skipped if they are healthy")
        else:
            self.lock.record(Progress(step))
        self._restart_core_one_at_a_time()
        self._restart_all_managers()
        self._restart_all_workers()

    def require_healthy(self) -> None:
        """Raise a `CommandError` unless the core nodes and the manager run. A node may just be restarting."""
        if self.probe is None:
            return
        try:
            wait_until(self.probe.readiness_problem, QUORUM_SECONDS)
        except AccessError as error:
            remedy = self.access.cluster.remedy("Fix the cause, or restart the nodes", "restart --all")
            raise CommandError(f"nothing was changed, because {error}", remedies=[remedy]) from None

    def finish(self) -> None:
        """Forget the progress of `restart_all`, so that the next command starts from the beginning."""
        self.lock.record(Progress())

    def restart_one(self, node: PlatformNode) -> None:
        """Restart a node. The manager replaces its own workers, because only it can take them out of load balancing."""
        if node.role == "core":
            self._restart_core(node)
        elif node.role == "manager":
            self._restart_manager(node)
        else:
            if self.access.nodes.find("manager"):
                self._replace_worker(node)
            self._restart_worker(node)

    def _can_resume(self, step: str) -> bool:
        progress = self.lock.progress
        is_recent = time.time() - progress.time < RESUME_SECONDS
        return self.probe is not None and progress.step == step and (is_recent or step != PLAIN)

    def _is_done(self, part: str) -> bool:
        return part in self.lock.progress.done

    def _record_done(self, part: str) -> None:
        self.lock.record(evolve(self.lock.progress, done=self.lock.progress.done | {part}))

    def _record_worker(self, name: str) -> None:
        self.lock.record(evolve(self.lock.progress, last_worker=name))

    def _restart_core_one_at_a_time(self) -> None:
        nodes = self.access.nodes.find("core")
        healthy = {node.name for node in nodes if node.ready}
        leader = ""
        down = set()
        # If no node responds, the quorum check reports it.
        if self.probe and (core := self.probe.read_core()).healthy:
            healthy &= core.healthy
            leader = core.leader
            down = {name for name, state in core.states.items() if state == DOWN}
        # Nodes that are down restart first, and the leader last, so that there is only one election.
        for node in sorted(
            nodes, key=lambda node: (node.name not in down, node.name in healthy, node.name == leader)
        ):
            number = node.name.rpartition("-")[2]
            if not (self._is_done(number) and node.name in healthy):
                self._restart_core(node)
                self._record_done(number)
        if self.probe:
            wait_until(self.probe.missing_core_problem, QUORUM_SECONDS)

    def _restart_all_managers(self) -> None:
        for node in self.access.nodes.find("manager"):
            if not (self._is_done("manager") and node.ready):
                self._restart_manager(node)
                self._record_done("manager")

    def _restart_all_workers(self) -> None:
        workers = self.access.nodes.find("worker")
        if self.access.nodes.find("manager") and not self._is_done("replaced"):
            self._replace_all_workers()
            progress = self.lock.progress
            self.lock.record(evolve(progress, done=progress.done | {"replaced"}, last_worker=""))
        for node in workers:  # those that the manager has replaced no longer exist
            if node.name > self.lock.progress.last_worker:
                self._restart_worker(node)
                self._record_worker(node.name)

    def _replace_all_workers(self) -> None:
        wait_until(self._manager_problem, BOOT_SECONDS)
        with open_manager(self.access) as api:
            for worker in list_workers(api):
                if worker.node_id > self.lock.progress.last_worker:
                    self._require_core_nodes(worker.node_id)
                    self.lock.renew()
                    replace_worker(api, worker)
                    self._record_worker(worker.node_id)

    def _replace_worker(self, node: PlatformNode) -> None:
        wait_until(self._manager_problem, BOOT_SECONDS)
        with open_manager(self.access) as api:
            for worker in list_workers(api):
                if {node.name, node.target} & {worker.id, worker.node_id}:
                    self._require_core_nodes(node.name)
                    self.lock.renew()
                    replace_worker(api, worker)

    def _restart_core(self, node: PlatformNode) -> None:
        if self.probe is None:
            self._force_restart(node)
            return
        try:
            wait_until(partial(self.probe.quorum_problem, node, Verdicts()), QUORUM_SECONDS)
        except AccessError as error:
            cluster = self.access.cluster
            remedies = [
                cluster.remedy("To restart the nodes that are down first", "restart --all"),
                cluster.remedy("If the cluster has already lost its quorum", "restart --all --force"),
            ]
            raise CommandError(f"{node.name} was not restarted: {error}", remedies=remedies) from None
        self._restart(node, partial(self.probe.core_rejoin_problem, node))

    def _restart_worker(self, node: PlatformNode) -> None:
        await_boot(self.access, node)
        if self.probe is None:
            self._force_restart(node)
        else:
            self._require_core_nodes(node.name)
            others = {each.name for each in self.access.nodes.find("worker")} - {node.name}
            self._restart(node, partial(self.probe.worker_problem, others))

    def _require_core_nodes(self, worker: str) -> None:
        """A worker serves without the core nodes, but needs them to start."""
        probe = self.probe
        if probe is None:
            return
        try:
            wait_until(lambda: probe.read_core().problem, QUORUM_SECONDS)
        except AccessError as error:
            remedy = self.access.cluster.remedy("To restart the core nodes first", "restart --all --force")
            message = f"{worker} was not restarted, because it needs the core nodes to start: {error}"
            raise CommandError(message, remedies=[remedy]) from None

    def _restart_manager(self, node: PlatformNode) -> None:
        def problem() -> str:
            with suppress(AccessError):  # a restart of only the manager needs no tunnel
                return self._manager_problem()
            return ""

        if self.probe is None:
            self._force_restart(node)
        else:
            self._restart(node, problem)

    def _restart(self, node: PlatformNode, rejoin_problem: Callable[[], str]) -> None:
        """Restart a node, and wait until it has no problem."""

        def restart(current: PlatformNode) -> None:
            self.access.restarter.restart(current)
            wait_until(rejoin_problem, JOIN_SECONDS)

        self._run_on_current(node, restart)

    def _force_restart(self, node: PlatformNode) -> None:
        self._run_on_current(node, self.access.restarter.force_restart)

    def _run_on_current(self, node: PlatformNode, restart: Callable[[PlatformNode], None]) -> None:
        """The platform may have replaced or removed the task or pod since it was listed."""
        self.lock.renew()
        for current in self.access.nodes.find(node.role):
            if current.name == node.name or node.role == "manager":
                report(f"Restarting {node.name}")
                started = time.monotonic()
                restart(current)
                report(f"{node.name} is back after {time.monotonic() - started:.0f} s")
                return

    def _manager_problem(self) -> str:
        """Report a manager that is still starting. Its container runs before its API listens."""
        try:
            with open_manager(self.access):
                return ""
        except (CommandError, NodesDownError) as error:
            return str(error)
