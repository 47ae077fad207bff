"""The cluster converges to the desired state soon after the last failure, whatever failed and for how long.

Each seed generates a scenario in virtual time. Cloud API calls fail or lose their response, listings are incomplete,
nodes become unreachable, instances vanish and the manager is killed. Meanwhile an operator drains, terminates and
activates nodes, and changes the number of workers.
"""

import asyncio
import os
import random
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from math import inf
from pathlib import Path
from typing import Any, ClassVar

import pytest
from attrs import define, field
from demo_cluster import DemoCluster, create_demo_cluster
from fake_node_apis import PROVIDERS, open_deployment
from fake_node_apis.server import STATUS_OF_FAILURE, FakeDeployment
from virtual_time import run

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.errors import AetherInfraError
from aether_infra.manager.cloud_interface import CloudError, NoCapacityError, Node, NodeProvider
from aether_infra.manager.controller import Scaling
from aether_infra.manager.demo import DemoCloud, Instance
from aether_infra.manager.journal import Operation, Scale
from aether_infra.manager.operations import Timeouts, find_desired_state

CLUSTER = AetherCluster(name="orders", core_nodes=3, min_nodes=4, max_nodes=8)
SLOWDOWN = 5
"""Stretches the manager's intervals, so that a scenario needs fewer iterations."""
ROUND_SECONDS = SLOWDOWN * Scaling().interval_seconds
SETTLED_SECONDS = 2000
"""Enough time for instances to boot, join, drain and terminate one at a time."""
CHECK_SECONDS = 100
CALLS = ("create_node", "terminate_node", "list_nodes", "register_target", "deregister_target")


@define
class FaultyProvider:
    """Wraps a node provider and injects failures into its calls."""

    cloud: NodeProvider
    rng: random.Random
    broken: dict[str, str] = field(factory=dict, init=False)
    """The current failure of each method, by name."""

    frequencies: ClassVar = [8, 8, 16, 8, 3, 1]
    """Relative frequencies of outages of 1 s, 10 s, 1 min, 5 min, 15 min and 1 h."""

    def __getattr__(self, name: str) -> Any:
        call = getattr(self.cloud, name)
        return partial(self._fail, self.broken[name], call) if name in self.broken else call

    def _fail(self, kind: str, call: Callable[..., Any], *arguments: Any) -> Any:
        if kind == "sometimes" and self.rng.random() < 0.5:
            return call(*arguments)
        if kind == "gaps":
            return [node for node in call() if self.rng.random() < 0.7]
        if kind == "lost response":
            call(*arguments)
        if kind == "credentials":
            raise CloudError("no credentials")
        if kind == "no capacity":
            raise NoCapacityError("no zone has capacity")
        if kind == "unexpected":
            raise KeyError("droplet")
        raise CloudError("unavailable", temporary=True)

    def restore(self) -> None:
        """End all failures."""
        self.broken.clear()

    def fail(self) -> None:
        """Break one call, or all."""
        names = CALLS if self.rng.random() < 0.3 else [self.rng.choice(CALLS)]
        for name in names:
            kinds = ["unavailable", "credentials", "sometimes", "unexpected"]
            kinds += ["lost response"] if name != "list_nodes" else ["gaps", "gaps", "gaps"]
            kinds += ["no capacity"] if name == "create_node" else []
            self.broken[name] = self.rng.choice(kinds)


class MirroredCloud(DemoCloud):
    """Mirrors the instances of a fake cloud API, and simulates the nodes on them."""

    def __init__(self, api: FakeDeployment, clock: Callable[[], float]) -> None:
        self.api = api
        super().__init__(CLUSTER, clock, boot_seconds=20, stop_seconds=0)

    def __attrs_post_init__(self) -> None:
        self.read()
        for instance in self.instances.values():
            instance.starts_at = instance.joins_at = -inf

    def read(self) -> None:
        """Synchronize the instances and the load balancer's targets from the API."""
        with self.api.cloud.outage.pause():
            self.nodes = self.api.nodes.list_nodes()
            targets = self.api.targets()
        now = self.clock()
        nodes = {node.id: node for node in self.nodes if node.state != "stopping"}
        for node in nodes.values():
            if node.id not in self.instances:
                self.instances[node.id] = Instance(
                    id=node.id,
                    node_id=node.node_id,
                    role=node.role,
                    zone=node.zone,
                    address=node.address,
                    created_at=node.created_at or datetime.now(UTC),
                    starts_at=now + self.boot_seconds,
                    joins_at=now + 2 * self.boot_seconds,
                )
        for instance in self.instances.values():
            instance.registered = instance.role == "core" or bool({instance.id, instance.address} & targets)
            if instance.id not in nodes:
                instance.dies_at, instance.terminates_at = (
                    min(instance.dies_at, now),
                    min(instance.terminates_at, now),
                )

    def remove(self, instance: Instance) -> None:
        """Delete an instance behind the manager's back."""
        [node] = [node for node in self.list_nodes() if node.id == instance.id]
        with self.api.cloud.outage.pause():
            self.api.nodes.terminate_node(node)
        self.read()


class FaultyApiProvider(FaultyProvider):
    """Injects failures into single HTTP requests, so that a call can fail halfway."""

    frequencies: ClassVar = [8, 8, 16, 8, 0, 0]

    def __init__(self, mirror: MirroredCloud, rng: random.Random) -> None:
        super().__init__(mirror.api.nodes, rng)
        self._mirror = mirror
        mirror.api.cloud.outage.rng = rng

    def __getattr__(self, name: str) -> Any:
        call = super().__getattr__(name)
        if name != "list_nodes":
            return partial(self._change, call)
        known = not self.broken and not self._mirror.api.cloud.outage.failures
        return (lambda: list(self._mirror.nodes)) if known else call

    def _change(self, call: Callable[..., Any], *arguments: Any) -> None:
        try:
            call(*arguments)
        finally:
            self._mirror.read()

    def restore(self) -> None:
        super().restore()
        self._mirror.api.cloud.outage.failures = ()
        self._mirror.api.exhaust([])

    def fail(self) -> None:
        """Make requests fail, exhaust the capacity, or make listings incomplete."""
        kind, api = self.rng.random(), self._mirror.api
        if kind < 0.15:
            api.exhaust(list(api.zones))
        elif kind < 0.3:
            self.broken["list_nodes"] = "gaps"
        else:
            api.cloud.outage.failures = self.rng.choice(
                [[failure] for failure in STATUS_OF_FAILURE] + [list(STATUS_OF_FAILURE)]
            )
            api.cloud.outage.rate = self.rng.choice([1, 0.5, 0.2])


class Scenario:
    """One random sequence of failures and requests."""

    def __init__(self, seed: int, directory: Path, api: FakeDeployment | None = None) -> None:
        self.rng = random.Random(seed)  # noqa: S311 - reproducible
        self.journal = directory / f"{seed}.db"
        clock = asyncio.get_running_loop().time
        if api:
            self.cloud: DemoCloud = MirroredCloud(api, clock)
            self.provider: FaultyProvider = FaultyApiProvider(self.cloud, self.rng)
        else:
            self.cloud = DemoCloud(CLUSTER, clock, boot_seconds=20, stop_seconds=30)
            self.provider = FaultyProvider(self.cloud, self.rng)
        self.unreachable: set[str] = set()
        self.demo = self._open()

    def _open(self) -> DemoCluster:
        demo = create_demo_cluster(
            min_nodes=4,
            max_nodes=8,
            journal=self.journal,
            scaling={"interval_seconds": ROUND_SECONDS},
            timeouts=Timeouts(poll_seconds=SLOWDOWN * Timeouts().poll_seconds),
            cloud=self.cloud,
            provider=self.provider,  # type: ignore[arg-type]
        )
        demo.aether.unreachable = self.unreachable
        return demo

    async def restart(self) -> None:
        """Kill the manager, and start another one."""
        await self.demo.manager.__aexit__(None, None, None)
        self.demo = self._open()
        await self.demo.manager.__aenter__()

    async def fail(self) -> None:
        """Inject an outage that lasts between a second and an hour."""
        [seconds] = self.rng.choices([1, 10, 60, 300, 900, 3600], self.provider.frequencies)
        if self.rng.random() < 0.25:
            address = self.rng.choice(["*", *(node.address for node in self.cloud.list_nodes())])
            self.unreachable.add(address)
            await asyncio.sleep(seconds)
            self.unreachable.discard(address)
        else:
            self.provider.fail()
            await asyncio.sleep(seconds)
            self.provider.restore()

    async def act(self) -> None:
        """Submit a random request, or kill the manager or a worker."""
        manager, rng = self.demo.manager, self.rng
        kind: Any = rng.choice(
            ["create", "terminate", "drain", "activate", "scale", "cancel", "vanish", "die", "kill"]
        )
        workers = self.demo.workers
        if kind == "kill":
            await self.restart()
        elif kind == "scale":
            scale = Scale(workers=rng.randint(1, 5), automatic=False)
            manager.journal.set_scale(scale, actor="ann", reason="a test")
        elif kind == "cancel":
            for operation in manager.journal.unfinished():
                with suppress(AetherInfraError):
                    manager.operations.cancel(operation.id, "ann")
        elif kind in {"vanish", "die"} and workers:
            instance = rng.choice(workers)
            instance.dies_at = min(instance.dies_at, self.cloud.clock())
            if kind == "vanish" and isinstance(self.cloud, MirroredCloud):
                self.cloud.remove(instance)
            elif kind == "vanish":
                instance.terminates_at = instance.dies_at
        elif kind in {"create", "terminate", "drain", "activate"}:
            node = "" if kind == "create" or not workers else rng.choice(workers).id
            if kind == "create" or node:
                with suppress(AetherInfraError, KeyError):
                    await manager.operations.submit(Operation(id="", kind=kind, machine_id=node, actor="ann"))

    async def change_core_node(self) -> None:
        """Drain or activate a core node."""
        kind: Any = self.rng.choice(["drain", "activate"])
        request = Operation(id="", kind=kind, machine_id="node-2", options={"core": True}, actor="ann")
        with suppress(AetherInfraError):
            await self.demo.manager.operations.submit(request)

    def unaddressed(self) -> list[str]:
        """List the deviations that the manager has not started to correct."""
        manager, now, found = self.demo.manager, self.cloud.clock(), []
        states, scale = manager.journal.desired_states(), manager.journal.scale()
        nodes = [node for node in self.cloud.list_nodes() if node.role == "worker"]
        instances = self.cloud.instances
        wanted = {node.node_id for node in nodes if self._is_wanted(node, states)}
        wanted |= {each.node_id for each in manager.journal.unfinished() if each.kind == "create"}
        if scale and len(wanted) < scale.workers and "last launch failed" not in manager.controller.reason:
            found.append(f"{len(wanted)} of {scale.workers} workers exist or are being created")
        for node in nodes:
            instance, desired = instances[node.id], find_desired_state(states, node) or "serve"
            joined = instance.joins_at + ROUND_SECONDS < now < instance.dies_at
            if node.state != "stopping" and joined and instance.registered != (desired == "serve"):
                found.append(f"{node.node_id} should {desired}, registered: {instance.registered}")
        return found

    @staticmethod
    def _is_wanted(node: Node, states: Any) -> bool:
        return node.state != "stopping" and find_desired_state(states, node) in {"serve", None}

    def unsettled(self) -> list[str]:
        """List all remaining deviations from the desired state."""
        manager, found = self.demo.manager, self.unaddressed()
        states, scale = manager.journal.desired_states(), manager.journal.scale()
        assert scale
        found += [f"{each.kind} {each.node_id} is {each.state}" for each in manager.journal.unfinished()]
        now = self.cloud.clock()
        serving = [each for each in self.demo.workers if states.get(each.id) != "drain"]
        found += [f"{each.node_id} is dead" for each in serving if each.dies_at <= now]
        if len(serving) != scale.workers or not all(each.registered for each in serving):
            found.append(f"{[each.registered for each in serving]} instead of {scale.workers} workers")
        for instance in self.cloud.instances.values():
            if instance.registered and instance.terminates_at <= now:
                found.append(f"{instance.node_id} has terminated but is still registered")
            serves = states.get(instance.id) != "drain"
            state = instance.registered, instance.lifecycle == "ON_DUTY", instance.terminates_at > now
            if instance.role == "core" and state != (serves, serves, True):
                found.append(
                    f"{instance.node_id} should serve: {serves}; registered, on duty, running: {state}"
                )
        return found


def run_scenario(seed: int, directory: Path, api: FakeDeployment | None = None) -> None:
    async def main() -> None:
        scenario = Scenario(seed, directory, api)
        await scenario.demo.manager.__aenter__()
        try:
            await asyncio.sleep(scenario.rng.choice([5, 120]))
            for _ in range(scenario.rng.randint(1, 4)):
                failure = asyncio.create_task(scenario.fail())
                while not failure.done():
                    if not api and scenario.rng.random() < 0.2:
                        await scenario.change_core_node()
                    await scenario.act()
                    await asyncio.wait([failure], timeout=scenario.rng.choice([2, 20, 200, 2000]))
                failure.result()
            journal = scenario.demo.manager.journal
            workers = (journal.scale() or Scale(workers=2)).workers
            journal.set_scale(Scale(workers=workers, automatic=False), actor="ann", reason="the end")
            await asyncio.sleep(2 * ROUND_SECONDS)
            assert (seed, scenario.unaddressed()) == (seed, []), "two rounds after the last failure"
            for _ in range(SETTLED_SECONDS // CHECK_SECONDS):
                await asyncio.sleep(CHECK_SECONDS)
                if not scenario.unsettled():
                    break
            await asyncio.sleep(CHECK_SECONDS)
            assert (seed, scenario.unsettled()) == (seed, []), "the state must be stable"
        finally:
            await scenario.demo.manager.__aexit__(None, None, None)

    run(main)


@pytest.mark.parametrize("seed", [*range(20), 46, 245, 262])  # The last three have rare event orders.
def test_converges_after_the_last_failure(seed: int, tmp_path: Path) -> None:
    run_scenario(seed, tmp_path)


@pytest.mark.emulated
@pytest.mark.timeout(7200)
@pytest.mark.parametrize(
    "first", [0, *(pytest.param(first, marks=pytest.mark.weekly) for first in range(100, 1000, 100))]
)
def test_converges_in_1000_random_scenarios(first: int, tmp_path: Path) -> None:
    for seed in range(first, first + 100):
        run_scenario(seed, tmp_path)


@pytest.fixture(scope="module", params=PROVIDERS)
def api(request: pytest.FixtureRequest) -> Iterator[FakeDeployment]:
    with open_deployment(request.param) as opened:
        yield opened


@pytest.mark.emulated
@pytest.mark.timeout(7200)
@pytest.mark.parametrize("scenarios", [3, pytest.param(10, marks=pytest.mark.weekly)])
def test_converges_on_every_cloud(api: FakeDeployment, scenarios: int, tmp_path: Path) -> None:
    """Set `SCENARIOS=1000` for a longer run, which takes about five minutes per cloud."""
    for seed in range(int(os.environ.get("SCENARIOS") or scenarios)):
        run_scenario(seed, tmp_path, api)
        for node in api.nodes.list_nodes():
            if node.role == "worker" and node.state != "stopping":
                api.nodes.deregister_target(node)
                api.nodes.terminate_node(node)
