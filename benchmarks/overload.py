"""Measures floods and healthy loads, side by side with a release that has no protection. See README.md."""

import argparse
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from itertools import zip_longest
from statistics import median
from typing import Any

from attrs import asdict
from host_speed import print_host_speed
from rig.cluster import Setup
from rig.launch import Call, create_parser, launch, print_header, print_row
from rig.overload_loads import FLOODS, HEALTHY, INLINE, NEED_CAPACITY, POOL, POOL_CAPACITY, PROMISE

# isort: split
from released_stack import RELEASE

OURS, CONTROL = "ours", "control"
PARTS = ("cold", "loads", "trivial", "changes", "control-floods")
WARM_UP_SECONDS = 120
PAIRS = 8
SAMPLE_SECONDS = 5
CHANGE_FACTOR = 8
COLUMNS = ("load", "when", "ours", "control")


def parse_options() -> argparse.Namespace:
    """Read the command line."""
    parser = create_parser(__doc__, vcpus=0.3)
    add = parser.add_argument
    add("--parts", nargs="+", choices=PARTS, default=PARTS, help="default: all")
    add("--runs", type=int, default=3, help="of the part `loads` (default: %(default)s)")
    return parser.parse_args()


def describe_flood(result: Mapping[str, Any], capacity: float) -> str:
    """The cell of a flood."""
    return (
        f"{result['served'] / capacity:.0%} of {capacity:.1f}/s, recovery {result['recovery']:.1f} s, "
        f"other application {result['others']:.0%}, {result['failed_writes']} failed writes, "
        f"{result['removed']} removed, {result['restarts']} restarts"
    )


class Benchmark:
    """Prints the rows. Both clusters get a healthy load at the same time."""

    def __init__(self, clusters: Mapping[str, Call]) -> None:
        self.clusters = clusters
        self.capacities: dict[str, float] = {POOL: POOL_CAPACITY}

    def call_both(self, method: str, **arguments: Any) -> list[Any]:
        """Call a method of both clusters at the same time."""
        with ThreadPoolExecutor() as pool:
            return list(pool.map(lambda call: call(method, **arguments), self.clusters.values()))

    def measure_capacity(self, work: str) -> float:
        """Only one cluster computes, as in a flood."""
        self.capacities[work] = self.clusters[OURS]("measure_capacity", work=work)
        return self.capacities[work]

    def find_capacity(self, work: str) -> float:
        """The last measurement, if there is one."""
        return self.capacities.get(work) or self.measure_capacity(work)

    def send(self, title: str, when: str) -> None:
        """Print the row of a healthy load."""
        load = HEALTHY[title](self.find_capacity(PROMISE) if title in NEED_CAPACITY else 0)
        cells = [
            f"lost {each['failures'] or 0} of {len(load.work)}, p99 {each['p99']:.2f} s"
            for each in self.call_both("send", **asdict(load))
        ]
        print_row(title, when, *cells)

    def flood(self, name: str, work: str, factor: int) -> str:
        """Flood one cluster, and return the cell."""
        capacity = self.find_capacity(work)
        return describe_flood(self.clusters[name]("flood", work=work, rate=factor * capacity), capacity)

    def run_cold(self) -> None:
        """The healthy loads are the first requests of the JVMs."""
        for title in HEALTHY:
            self.send(title, "cold")

    def run_loads(self, runs: int) -> None:
        """Each flood is followed at once by a healthy load, and by another one in the next run."""
        titles = list(HEALTHY)
        for run in range(1, runs + 1):
            for work in (PROMISE, INLINE):
                self.measure_capacity(work)
            for flood, title in zip_longest(FLOODS, titles):
                if flood:
                    print_row("{}, {} times".format(*flood), f"run {run}", self.flood(OURS, *flood), "")
                self.send(title, f"run {run}, after the flood" if flood else f"run {run}")
            titles = titles[len(FLOODS) :] + titles[: len(FLOODS)]

    def run_trivial(self) -> None:
        """Saturate both clusters at the same time, because the host's speed changes from one sample to the next."""
        self.call_both("saturate", seconds=WARM_UP_SECONDS)
        pairs = [self.call_both("saturate", seconds=SAMPLE_SECONDS) for _ in range(PAIRS)]
        ours, control = map(median, zip(*pairs, strict=True))
        shares = [first / second for first, second in pairs]
        share = f"{median(shares):.0%} of the control ({min(shares):.0%} to {max(shares):.0%})"
        print_row("a trivial route", "saturated", f"{ours:,.0f}/s, {share}", f"{control:,.0f}/s")

    def run_changes(self) -> None:
        """Release a version, and replace all nodes, each during a flood."""
        capacity = self.find_capacity(PROMISE)
        for change in ("release", "update"):
            result = self.clusters[OURS](change, work=PROMISE, rate=CHANGE_FACTOR * capacity)
            cell = (
                f"{result['seconds']:.0f} s, {result['served'] / capacity:.0%} of {capacity:.1f}/s, "
                f"statuses {result['statuses']}, {result['restarts']} restarts"
            )
            print_row(f"{PROMISE}, {CHANGE_FACTOR} times", change, cell, "")

    def run_control_floods(self) -> None:
        """The smaller floods come first, because the control may not recover from the others."""
        for work, factor in sorted(FLOODS, key=lambda flood: flood[1]):
            print_row(f"{work}, {factor} times", "once", "", self.flood(CONTROL, work, factor))


def main() -> None:
    """Print the table. The exit code is 1 if a cluster fails, or a change does not complete."""
    options = parse_options()
    print_host_speed()
    # The stack of a release always has workers, but none is started.
    setups = {
        name: Setup("ours", options.vcpus, has_workers=True, released=RELEASE if name == CONTROL else "")
        for name in (OURS, CONTROL)
    }
    with ExitStack() as stack:
        benchmark = Benchmark(
            {
                name: stack.enter_context(launch("overload_cluster", options, setup))
                for name, setup in setups.items()
            }
        )
        benchmark.call_both("start_balancer")
        print_header(*COLUMNS)
        parts: dict[str, Callable[[], None]] = {
            "cold": benchmark.run_cold,
            "loads": lambda: benchmark.run_loads(options.runs),
            "trivial": benchmark.run_trivial,
            "changes": benchmark.run_changes,
            "control-floods": benchmark.run_control_floods,
        }
        for name in options.parts:
            parts[name]()


if __name__ == "__main__":
    main()
