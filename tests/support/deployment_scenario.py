"""Applications for `simulation.py`, and a cluster that runs them."""

import io
import zipfile
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from faulty_aether import Behavior, FaultyCluster
from simulation import Killed, Simulation

from aether_infra.applications import observed
from aether_infra.applications.desired import SharedState
from aether_infra.applications.jars import Blueprint, read_slice
from aether_infra.applications.renaming import original_jar
from aether_infra.applications.repository import checksum
from aether_infra.applications.transaction import Transaction, begin
from aether_infra.cluster.protocol import strip_builds
from aether_infra.errors import AetherInfraError

MAX_OUTAGE_SECONDS = 30
SHOP, OTHER = "org.example:shop", "org.example:other"
CLIENTS = "clients"
"""Watches whether all slices of any one version of the shop run."""
type Jars = dict[str, bytes]


def build(
    name: str, version: str, slices: int, behavior: Behavior = Behavior.WORKS, content: str = ""
) -> Jars:
    """The JARs of an application in which each slice calls the one before it. `behavior` is that of the last."""
    jars: Jars = {}
    for number in range(slices):
        artifact = f"{name}-{number}:{version}"
        class_ = (behavior if number == slices - 1 else Behavior.WORKS).value
        files = {
            "META-INF/MANIFEST.MF": f"Slice-Artifact: {artifact}\nSlice-Class: {class_}\n",
            f"META-INF/dependencies/{class_}": "\n".join(["[slices]", *[*jars][-1:]]),
            "META-INF/slice/Shop.manifest": content,
        }
        with zipfile.ZipFile(buffer := io.BytesIO(), "w") as jar:
            for path, text in files.items():
                jar.writestr(zipfile.ZipInfo(path), text)
        jars[artifact] = buffer.getvalue()
    return jars


def deploy(id_: str, jars: Jars) -> Callable[[Transaction], object]:
    blueprint = Blueprint(id_, {}, {}).with_slices(dict.fromkeys(jars, 3))
    return lambda transaction: transaction.deploy(
        blueprint, [read_slice(jar, name) for name, jar in jars.items()]
    )


def write_files(directory: Path, version: str, behavior: Behavior) -> list[str]:
    """Write the JAR and the blueprint of a version of the shop, and return their paths."""
    [(artifact, jar)] = build(SHOP, version, 1, behavior).items()
    blueprint = Blueprint(f"{SHOP}:{version}", {}, {}).with_slices({artifact: 3})
    files = {directory / "slice.jar": jar, directory / "blueprint.jar": blueprint.jar}
    for path, content in files.items():
        path.write_bytes(content)
    return list(map(str, files))


class Scenario:
    """A cluster that runs version 1.1.0 of the shop, after 1.0.0, and another application."""

    def __init__(self, simulation: Simulation, slices: int) -> None:
        self.simulation, self.cluster, self.slices = simulation, simulation.cluster, slices
        self.previous, self.current = build(SHOP, "1.0.0", slices), build(SHOP, "1.1.0", slices)
        self.versions, other = [self.previous, self.current], build(OTHER, "1.0.0", 1)
        for id_, jars in {
            f"{OTHER}:1.0.0": other,
            f"{SHOP}:1.0.0": self.previous,
            f"{SHOP}:1.1.0": self.current,
        }.items():
            assert self.run(deploy(id_, jars)) == "done"
        simulation.watched = {
            SHOP: lambda: any(map(self.serves, self.versions)),
            CLIENTS: lambda: self.responds(self.cluster, *self.cluster.alive),
            OTHER: lambda: self.serves(other),
        }
        simulation.log.clear()
        self.cluster.stops.clear()

    def serves(self, jars: Jars) -> bool:
        """Whether a build of each slice responds with exactly these JARs."""
        running = {artifact for artifact, _ in self.cluster.instances}
        builds = [(strip_builds(each), {*map(original_jar, self.cluster.serving(each))}) for each in running]
        return all((artifact, {jar}) in builds for artifact, jar in jars.items())

    def responds(self, cluster: FaultyCluster, *nodes: str) -> bool:
        """Whether some nodes together run all slices of one version of the shop."""
        running = {each for node in nodes for each in cluster.list_running(node) if SHOP in each}
        versions = Counter(each.rpartition(":")[2] for each in {*map(strip_builds, running)})
        return self.slices in versions.values()

    @property
    def stops(self) -> dict[str, int]:
        """How often each slice was stopped."""
        return dict(self.cluster.stops)

    def run(
        self,
        change: Callable[[Transaction], object],
        node: str = "node-1",
        timeout_seconds: float = 300,
        **options: bool,
    ) -> str:
        try:
            with begin(self.simulation.connect(node), timeout_seconds, **options) as transaction:
                change(transaction)
        except Killed:
            return "killed"
        except AetherInfraError as error:
            return f"failed: {error}"
        return "done"

    def interrupt(self, action: Callable[[], None], writes: int, reads: int) -> None:
        """Act once the CLI has sent some writes, and then some more requests."""

        def count(method: str, _: str) -> None:
            nonlocal writes, reads
            if writes > 0:
                writes -= method in {"POST", "DELETE"}
            elif (reads := reads - 1) == -1:
                action()

        self.simulation.before_request = count

    def update_with_another_tool(self) -> None:
        """As Aether Infra 0.5.0 does: new slices under the id of the running blueprint, without the lock."""
        self.current = build(SHOP, "1.5.0", self.slices)
        self.versions.append(self.current)
        self.cluster.jars |= self.current
        blueprint = Blueprint(f"{SHOP}:1.1.0", {}, {}).with_slices(dict.fromkeys(self.current, 3))
        self.cluster.publish(blueprint.files["META-INF/blueprint.toml"])

    def assert_converged_on(self, *versions: Jars, max_outage_seconds: float = MAX_OUTAGE_SECONDS) -> None:
        """One of the versions serves, the record lists it, the nodes have its JARs, and `status` agrees."""
        simulation = self.simulation
        simulation.before_request = lambda *_: None
        simulation.sleep(60)
        assert any(map(self.serves, versions))
        jars = next(filter(self.serves, versions))
        running = {artifact for artifact, _ in self.cluster.instances if SHOP in artifact}
        recorded = simulation.record.current[SHOP].slices
        assert running == recorded.keys()
        assert sorted(map(strip_builds, running)) == sorted(jars)
        for artifact, entry in recorded.items():
            assert entry.sha1 in {"-", checksum(simulation.saved_jars[entry.stored])}
            assert original_jar(simulation.saved_jars[entry.stored]) == jars[strip_builds(artifact)]
        assert simulation.outages[CLIENTS] <= max_outage_seconds
        assert simulation.outages[SHOP] <= max_outage_seconds
        assert not simulation.outages[OTHER]
        api = simulation.connect(self.cluster.alive[-1])
        state = SharedState.read(api)
        desired = observed.describe(api, observed.read_desired(api, state), len(self.cluster.alive))
        # Restarting the node of a stuck instance is outside of the simulation.
        is_stuck = any(each.active_at > self.cluster.now for each in self.cluster.instances.values())
        stuck = (f"ACTIVATING on {self.cluster.nodes[-1]}",) if is_stuck else ()
        assert not [each for each in observed.find_problems(api, state, desired) if not each.endswith(stuck)]
        assert not state.locks
