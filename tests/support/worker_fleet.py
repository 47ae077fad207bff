"""Several simulated workers, their load balancer, and what `status` says about them."""

from unittest.mock import Mock

from deployment_scenario import OTHER, SHOP, Scenario
from simulated_worker import SimulatedWorker

from aether_infra.applications.core_reports import CoreReports
from aether_infra.applications.desired import SharedState
from aether_infra.applications.repository import checksum
from aether_infra.operations.health_result import ClusterHealth
from aether_infra.operations.worker_health import check_workers
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.member_list import read_membership

TRAFFIC, TURNS = "every worker with traffic runs the applications", "at most one worker is away"


class Fleet:
    """Workers that serve, as pods. The simulation watches `TRAFFIC` and `TURNS`."""

    def __init__(self, scenario: Scenario, size: int) -> None:
        self.scenario, self.simulation = scenario, scenario.simulation
        self.workers = self.simulation.workers
        for number in range(size):
            SimulatedWorker(self.simulation, f"worker-{number + 1}")
        self.simulation.sleep(14)
        assert all(each.has("serving") for each in self.workers)
        self.access = Mock(cluster=Mock(is_on_vms=False), nodes=Mock(find=self._list_pods))
        self.simulation.watched |= {
            TRAFFIC: lambda: all(self._responds(each) for each in self.workers if each.gets_traffic),
            TURNS: lambda: sum(not each.has("serving") for each in self.workers) <= 1,
        }

    def check(self, *, is_deploy: bool = False) -> ClusterHealth:
        """The workers' part of the health check."""
        api = self.simulation.connect("node-1")
        nodes = read_membership(api)
        core = CoreReports.read(api, SharedState.read(api), nodes.connected_core)
        healthy = ClusterHealth([], "", [])
        return check_workers(
            healthy, core, nodes, self.access, api=api, can_write=True, allow_overload=is_deploy
        )

    def runs_record(self, worker: SimulatedWorker) -> bool:
        """Whether it runs exactly the recorded JARs."""
        versions = self.simulation.record.current.values()
        recorded = {name: {each.sha1} for version in versions for name, each in version.slices.items()}
        return recorded == {name: {*map(checksum, worker.node.serving(name))} for name in worker.artifacts}

    def list_unnoticed(self) -> list[str]:
        """The workers in the load balancer that do not run the record, and for which `status` does not fail."""
        problems = " ".join(self.check().problems)
        wrong = (each.name for each in self.workers if each.has("serving") and not self.runs_record(each))
        return [name for name in wrong if name not in problems]

    def has_settled(self) -> bool:
        are_current = all(each.has("serving") and self.runs_record(each) for each in self.workers)
        return are_current and not self.check().problems

    def await_settled(self, seconds: float) -> None:
        deadline = self.simulation.cluster.now + seconds
        while not self.has_settled():
            assert self.simulation.cluster.now < deadline, self.check()
            self.simulation.sleep(5)

    def _responds(self, worker: SimulatedWorker) -> bool:
        running = " ".join(worker.node.list_running(worker.name))
        return all(name in running for name in (SHOP, OTHER) if name in self.simulation.record.current)

    def _list_pods(self, _role: str) -> list[PlatformNode]:
        return [PlatformNode("worker", each.name, "uid", each.has("serving")) for each in self.workers]
