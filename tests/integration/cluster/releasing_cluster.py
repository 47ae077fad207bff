"""Steps that release under traffic on real core nodes of Aether 1.0.0-rc4.

It takes the arguments of `rejoining_cluster.py`. In the directory of the step `sell`, `Till` of `feature_builds.py`
must have built all `VERSIONS`.
"""

import itertools
import os
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path

import local_cluster
from feature_builds import Till
from featured_cluster import FeaturedCluster, call, is_serving
from local_cluster import OPERATOR_KEY, WORK, Node, log
from rejoining_cluster import API, read_id
from till_traffic import TillTraffic

VERSIONS = ("1.0.0", "1.0.1", "1.1.0-SNAPSHOT")
NAMES = (f"b{number}" for number in itertools.count())
MAX_HEAP_GROWTH_MIB = 24


class ReleasingCluster(FeaturedCluster):
    till: Till
    traffic: TillTraffic
    spared: Sequence[Node] = ()
    """The nodes that get no requests, because they are about to be killed."""

    def worker(self) -> None:
        """Add a worker. It must precede `sell`."""
        self.create_worker().start()
        self.wait_for("the worker serves", lambda: all(map(is_serving, self.workers)))

    def list_serving(self) -> list[Node]:
        return [*self.list_voting(), *self.workers]

    def sell(self, directory: str) -> None:
        """Deploy the first version, and start the traffic."""
        self.till = Till(Path(directory))
        self.cli("app", "deploy", *self.till.build(VERSIONS[0], next(NAMES)))
        turns = itertools.count()

        def send(path: str) -> tuple[int, dict[str, str]]:
            nodes = [node for node in self.list_serving() if node not in self.spared]
            return call(nodes[next(turns) % len(nodes)], path)

        self.selling = ExitStack()
        self.traffic = self.selling.enter_context(TillTraffic(send))

    def close(self) -> None:
        """End the traffic, and check all its requests and events."""
        self.selling.close()
        log(
            f"{len(self.traffic.failures)} of {len(self.traffic.confirmed) + len(self.traffic.failures)} sales failed"
        )
        self.traffic.check("".join(node.log.read_text("utf-8", "replace") for node in self.list_serving()))

    def read_builds(self) -> set[str]:
        return {
            call(node, "/sell/0/probe")[1].get("builds", "").partition(" ")[0] for node in self.list_serving()
        }

    def runs_one_version(self) -> bool:
        node = self.list_voting()[0]
        blueprints = [
            each
            for each in (node.get(f"{API}/blueprints")[1] or {}).get("blueprints", ())
            if ":till:" in each["id"]
        ]
        slices = [
            each
            for each in (node.get(f"{API}/slices")[1] or {}).get("slices", ())
            if ":till-" in each["artifact"]
        ]
        is_complete = all(
            [one["state"] for one in each["instances"]] == ["ACTIVE"] * len(self.list_voting())
            for each in slices
        )
        return len(blueprints) == 1 and len(slices) == len(Till.SLICES) and is_complete

    def measure_heaps(self) -> list[int]:
        """The MiB that each node's heap has after a full collection."""
        jcmd = Path(self.nodes[0].options.java).resolve().with_name("jcmd")
        commands = ([jcmd, str(node.java()), "GC.class_histogram"] for node in self.list_serving())
        return [int(subprocess.check_output(each, timeout=120).split()[-1]) >> 20 for each in commands]

    def releases(self, count: str) -> None:
        """Every third change is a rollback. The others use new, reused and snapshot version numbers."""
        history, seconds, heaps = [*self.read_builds()], [], []
        for number in range(int(count)):
            if number == 3:
                heaps = self.measure_heaps()
            history.append(history[-2] if number % 3 == 2 else next(NAMES))
            jars = (
                [] if number % 3 == 2 else self.till.build(VERSIONS[number // 2 % len(VERSIONS)], history[-1])
            )
            began = time.monotonic()
            self.cli("app", *(("deploy", *jars) if jars else ("rollback", "till")))
            seconds.append(time.monotonic() - began)
            assert (self.read_builds(), self.runs_one_version()) == ({history[-1]}, True)
        after = self.measure_heaps()
        log(
            f"{count} changes took {statistics.median(seconds):.1f} s in the median; heaps from {heaps} to {after} MiB"
        )
        assert max(new - old for old, new in zip(heaps, after, strict=True)) < MAX_HEAP_GROWTH_MIB

    def start_release(self, name: str, **options: int) -> subprocess.Popen[str]:
        """Start `app deploy` through a follower."""
        node = self.find_follower()
        url = f"http://{node.address}:{node.settings['MANAGEMENT_PORT']}"
        command = [sys.executable, "-m", "aether_infra.cli", "app", "deploy", "--url", url]
        environment = os.environ | {"AETHER_API_KEY": OPERATOR_KEY, "no_proxy": "*"}
        jars = self.till.build(VERSIONS[1], name, **options)
        return subprocess.Popen(
            [*command, *jars], env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )

    def interrupt(self, line: str, fault: Callable[[subprocess.Popen[str]], None]) -> None:
        """Cause a fault just after a release has printed a line. A release that succeeds must serve."""
        old, new = self.read_builds(), next(NAMES)
        with self.start_release(new) as release:
            assert any(line in each for each in release.stdout)
            time.sleep(0.2)
            fault(release)
            log(release.communicate(timeout=900)[0])
        self.settle({new} if release.returncode == 0 else {new, *old})

    def settle(self, builds: set[str]) -> None:
        self.wait_for(
            "one version runs", lambda: all(map(is_serving, self.list_voting())) and self.runs_one_version()
        )
        [build] = self.read_builds()
        assert build in builds
        self.wait_for("status is healthy", self.has_healthy_status)

    def has_healthy_status(self) -> bool:
        try:
            self.cli("status")
        except AssertionError:
            return False
        return True

    def broken(self) -> None:
        old = self.read_builds()
        with self.start_release("broken") as release:
            assert "Nothing was stopped" in release.communicate(timeout=600)[0]
        self.settle(old)

    def large(self, mebibytes: str) -> None:
        name = next(NAMES)
        with self.start_release(name, mebibytes=int(mebibytes)) as release:
            output = release.communicate(timeout=900)[0]
        assert release.returncode == 0, output
        self.settle({name})

    def roll_back_on_new_nodes(self) -> None:
        """After a rolling update, only the volumes have the previous version. One of them is empty."""
        previous = self.read_builds()
        self.cli("app", "deploy", *self.till.build(VERSIONS[0], next(NAMES)))
        self.roll()
        self.empty()
        self.cli("app", "rollback", "till")
        self.settle(previous)

    def restore(self) -> None:
        """A backup must bring both versions to a cluster that has lost everything."""
        previous, name, file = self.read_builds(), next(NAMES), self.options.logs / "backup.tar.gz"
        self.cli("app", "deploy", *self.till.build(VERSIONS[2], name))
        self.cli("app", "backup", file)
        with self.stopped(*self.nodes):
            for node in self.nodes:
                shutil.rmtree(WORK / f"data-{node.id}")
        self.recover("all volumes emptied")
        self.cli("app", "restore", file, "--yes")
        self.settle({name})
        self.restart()
        self.cli("app", "rollback", "till")
        self.settle(previous)

    def wait_until_healthy(self, event: str, *_: object) -> None:
        self.wait_for(f"{event}: healthy", self.is_healthy)

    def kill_cli(self, line: str) -> None:
        self.interrupt(line, lambda release: release.kill())

    def miss_follower(self) -> None:
        """Without the repair `local-calls`, a killed node must fail requests on the others."""
        self.spared = [follower := self.find_follower()]
        time.sleep(1)
        os.kill(follower.java(), signal.SIGKILL)
        self.wait_for("a request has failed", lambda: self.traffic.failures)

    def kill_releasing_leader(self) -> None:
        self.spared = [leader := self.find_leader()]
        process = read_id(leader)
        self.interrupt("Starting", lambda _: os.kill(leader.java(), signal.SIGKILL))
        assert read_id(leader) != process
        self.spared = ()


if __name__ == "__main__":
    local_cluster.main(ReleasingCluster)
