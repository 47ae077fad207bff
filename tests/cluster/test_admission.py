"""What the shipped admission starts and rejects, on a simulated node with a controlled clock. Times are in seconds."""

import random
import subprocess
from pathlib import Path

import pytest
from attrs import frozen
from compile_java import find_jdk

from aether_infra.bundle.archive import REPAIRS_JAR

pytestmark = [pytest.mark.further, pytest.mark.skipif(not find_jdk(), reason="needs JDK 25")]
MIB = 2**20
WARM_UP_SECONDS = 30
CAPACITIES = {"cpu:80": 12.5, "pool:200": 20, "wait:100 cpu:20": 50, "pool:20": 200}
"""Requests per second."""


@frozen
class Request:
    at: float
    work: str
    route: str = "main"
    size: int = 0


@frozen
class Outcome:
    request: Request
    start: float
    end: float

    @property
    def is_rejected(self):
        return self.start < 0 <= self.end

    @property
    def wait(self):
        return (self.end if self.is_rejected else self.start) - self.request.at


@pytest.fixture(scope="module")
def simulate(tmp_path_factory):
    classes = tmp_path_factory.mktemp("admission")
    source = Path(__file__).with_name("admission") / "Simulation.java"
    command = [
        find_jdk() / "bin/javac",
        "-J-XX:TieredStopAtLevel=1",
        "-cp",
        REPAIRS_JAR,
        "-d",
        classes,
        source,
    ]
    subprocess.run(command, check=True, timeout=300)

    def run(requests, limit=0, memory=MIB, *, is_cold=False):
        warm_up = [] if is_cold else load("cpu:1", 20, 5, start=-WARM_UP_SECONDS)
        requests = warm_up + sorted(requests, key=lambda each: each.at)
        text = "".join(f"{each.at * 1000:.0f} {each.route} {each.size} {each.work}\n" for each in requests)
        command = [find_jdk() / "bin/java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]
        command += ["-cp", f"{classes}:{REPAIRS_JAR}", "repairs.overload.Simulation", str(limit), str(memory)]
        lines = subprocess.check_output(command, input=text, text=True, timeout=300).splitlines()
        times = ([int(word) / 1000 for word in line.split()] for line in lines)
        return [Outcome(request, *each) for request, each in zip(requests, times, strict=True)][
            len(warm_up) :
        ]

    return run


def load(work, rate, seconds, start=0, **fields):
    """Requests at random times. The work can be a function of the time and of a random generator."""
    generator = random.Random(1)  # noqa: S311 - no secret
    times = sorted(generator.uniform(0, seconds) for _ in range(round(rate * seconds)))
    return [Request(start + at, work(at, generator) if callable(work) else work, **fields) for at in times]


def slow_down(to_seconds):
    return lambda at, _: f"wait:{1000 * min(to_seconds, 0.05 + at / 2)}"


@pytest.mark.parametrize("factor", [2, 8])
@pytest.mark.parametrize("work", CAPACITIES)
def test_a_flood_is_served_at_capacity_and_harms_no_other_load(simulate, work, factor):
    capacity = CAPACITIES[work]
    flood = load(work, factor * capacity, 35)
    others = load("cpu:0.1 wait:50", 50, 35, route="other") + load("wait:3000", 30, 5, start=38)
    outcomes = simulate(flood + others)

    served = [each for each in outcomes if each.request.work == work and not each.is_rejected]
    in_time = sum(15 <= each.end < 35 and each.end - each.request.at < 5 for each in served)
    assert in_time >= 0.85 * capacity * 20
    assert max(each.end for each in served) < 38
    assert max(each.wait for each in outcomes if each.request.at > 15) < 0.3
    assert all(each.start >= 0 and each.wait < 0.01 for each in outcomes if each.request.work != work)


def test_a_short_stall_of_a_flooded_pool_does_not_end_its_limit(simulate):
    stalls = [Request(0.5, "pool:1500")] * 4
    outcomes = simulate(load("pool:200", 160, 25) + stalls)
    assert 25 < max(each.end for each in outcomes) < 28
    assert all(each.end >= 0 for each in outcomes)


UNDISTURBED = {
    "slow requests": load("wait:20000", 50, 30),
    "random waits": load(lambda _, choose: f"wait:{choose.uniform(0, 10_000)}", 30, 30),
    "long waits around a mean": load(lambda _, choose: f"wait:{choose.gauss(6000, 1500)}", 30, 30),
    "a dependency that slows gradually": load(slow_down(2), 30, 20),
    "a dependency that slows at once": load(lambda at, _: "wait:50" if at < 5 else "wait:8000", 30, 20),
    "a dependency that stalls": load(lambda at, _: f"wait:{max(50, 1000 * (10 - at) * (at > 3))}", 30, 20),
    "70 % CPU": load("cpu:20", 35, 30),
    "a pool at 85 %": load("pool:200", 17, 30),
    "a few long computations": load("cpu:2000", 5, 1) + load("cpu:1", 20, 10),
}


@pytest.mark.parametrize("name", UNDISTURBED)
def test_a_healthy_load_never_waits(simulate, name):
    assert all(each.start >= 0 and each.wait < 0.01 for each in simulate(UNDISTURBED[name]))


DELAYED = {
    "a burst of computations": load("cpu:20", 1000, 0.4) + load("cpu:20", 20, 20),
    "a burst on a pool": load("pool:200", 400, 0.4) + load("pool:200", 8, 20),
    "twice the capacity for four seconds": load("cpu:20", 100, 4),
    "a dependency that slows to 8 s": load(slow_down(8), 30, 40),
    "blocking in native code": load("native:500", 200, 10),
}


@pytest.mark.parametrize("name", DELAYED)
def test_an_unclear_load_may_wait_but_is_served_whole(simulate, name):
    assert all(0 <= each.start < each.end for each in simulate(DELAYED[name]))


@pytest.mark.parametrize("is_cold", [True, False])
def test_a_cold_node_may_fall_further_behind(simulate, is_cold):
    outcomes = simulate(load("cpu:20", 100, 10), is_cold=is_cold)
    assert any(each.is_rejected for each in outcomes) != is_cold


def test_the_fixed_limit_counts_all_routes_and_lets_a_request_wait_briefly(simulate):
    times = {"a": 0, "b": 0, "rejected": 0.5, "waits": 0.9, "later": 1.5}
    outcomes = simulate([Request(at, "wait:1000", route) for route, at in times.items()], limit=2)
    assert [each.is_rejected for each in outcomes] == [False, False, True, False, False]
    assert [each.wait for each in outcomes] == pytest.approx([0, 0, 0.25, 0.1, 0], abs=0.02)


def test_a_request_without_a_response_frees_its_place_after_the_timeout(simulate):
    _, before, after = simulate(
        [Request(0, "wait:999000"), Request(64, "cpu:1"), Request(66, "cpu:1")], limit=1
    )
    assert (before.is_rejected, after.is_rejected) == (True, False)


def test_no_request_starts_after_its_timeout(simulate):
    outcomes = simulate([Request(0, "cpu:5000")] * 20 + [Request(60, "cpu:1", "other")])
    assert max(each.wait for each in outcomes) == pytest.approx(65, abs=0.02)
    assert sum(each.is_rejected for each in outcomes) == 4


def test_a_flood_is_recognized_although_its_line_has_no_memory_to_grow(simulate):
    outcomes = simulate(load("cpu:100", 1000, 8, size=MIB // 100))
    assert max(each.wait for each in outcomes if each.request.at > 3.5) < 0.3


def test_waiting_requests_hold_bounded_memory_and_the_longest_line_pays(simulate):
    uploads = load("cpu:100", 1000, 0.1, size=MIB)
    others = load("cpu:10", 300, 0.1, start=0.1, route="other", size=MIB // 8)
    outcomes = simulate(uploads + others, memory=10 * MIB)
    assert sum(each.request.size for each in outcomes if each.start > 0.2) == pytest.approx(10 * MIB, abs=MIB)
    assert {each.request.route for each in outcomes if each.is_rejected} == {"main"}
