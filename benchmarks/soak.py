"""Runs a cluster for hours under traffic, with a seeded fault or release every few minutes. See README.md."""

import argparse
import random
import time
from collections.abc import Iterator
from itertools import count

from attrs import asdict
from host_speed import print_host_speed
from releases import describe_failures, finish
from rig.cluster import Setup
from rig.launch import Call, create_parser, launch, print_header, print_row
from rig.releases_cluster import KILLS, SETTINGS, Change
from rig.shop import build_release, version_of

CHANGES = ("update", "update", "rollback", "broken update", *KILLS)
FAULTS_OF_ONE_NODE = {
    "the leader's container is killed": ("kill", "leader", 0),
    "the leader's Aether is killed": ("kill", "leader", 1),
    "a follower's container is killed": ("kill", "follower", 0),
    "a follower's Aether is killed": ("kill", "follower", 3),
    "the worker's container is killed": ("kill_worker", 0),
    "the worker's Aether is killed": ("kill_worker", 1),
    "the leader freezes": ("freeze",),
    "a follower loses its volume": ("empty",),
    "the leader is cut off": ("partition", "leader"),
    "a follower is cut off": ("partition", "follower"),
}
FAULTS_OF_ALL_NODES = {
    "a rolling update": ("roll",),
    "DNS fails": ("lose_dns",),
    "all core nodes are cut off": ("partition", "all"),
    "two core nodes are killed": ("lose_quorum",),
    "all core nodes are killed": ("restart",),
    "the database crashes": ("crash_database",),
}
FAULTS = FAULTS_OF_ONE_NODE | FAULTS_OF_ALL_NODES
MAX_OUTAGE_SECONDS = 10
"""Unless all nodes fail, some request must succeed within this time."""


class Releases:
    """Builds each change when it is due, because an interrupted one decides what a rollback restores."""

    def __init__(self, options: argparse.Namespace) -> None:
        self._cache = options.logs.resolve() / "shop"
        self._numbers = count()
        self._versions: list[str] = []

    def plan(self, kind: str) -> Change:
        """The next change. Without an earlier version, a rollback becomes an update."""
        if kind == "rollback" and len(self._versions) > 1:
            return Change(kind, ["rollback", "shop"], self._versions[-2])
        number, is_broken = next(self._numbers), kind == "broken update"
        jars = build_release(number, "1.0.0-rc4", self._cache, is_broken=is_broken)
        version = self._versions[-1] if is_broken else version_of(number)
        return Change("update" if kind == "rollback" else kind, ["deploy", *map(str, jars)], version)

    def observe(self, version: str) -> bool:
        """Remember the version that serves, and return whether it has changed."""
        has_changed = self._versions[-1:] != [version]
        if has_changed:
            self._versions.append(version)
        return has_changed


def draw_steps(seed: int) -> Iterator[str]:
    """Every step once in a random order, again and again."""
    generator = random.Random(seed)  # noqa: S311 - a seeded run
    steps = [*CHANGES, *FAULTS]
    while True:
        yield from generator.sample(steps, len(steps))


def run_step(call: Call, releases: Releases, step: str) -> bool:
    """Print the row of a step, and return whether it has ended as it should."""
    started_at = time.monotonic()
    if step in FAULTS:
        fault, *arguments = FAULTS[step]
        surprise = call("disturb", fault=fault, arguments=arguments)
    else:
        _, surprise = call("change", **asdict(releases.plan(step)))
    found = call("examine")
    if releases.observe(found["version"]) and step in FAULTS:
        surprise = f"{found['version']} serves"
    if found["outage_seconds"] > MAX_OUTAGE_SECONDS and step not in FAULTS_OF_ALL_NODES:
        surprise = "an outage"
    seconds = round(time.monotonic() - started_at)
    print_row(
        step, seconds, describe_failures(found), round(found["outage_seconds"]), surprise or "as expected"
    )
    return not surprise


def main() -> None:
    """Print a row for each step. The exit code is 1 after an unexpected outcome, or if the database is wrong."""
    parser = create_parser(__doc__, vcpus=1)
    add = parser.add_argument
    add("--minutes", type=float, default=120, help="default: %(default)s")
    add("--step-seconds", type=float, default=180, help="from one step to the next (default: %(default)s)")
    add("--rate", type=float, default=5, help="requests per second (default: %(default)s)")
    add("--seed", type=int, default=0, help="default: %(default)s")
    options = parser.parse_args()
    print_host_speed()
    releases = Releases(options)
    first = releases.plan("update")
    releases.observe(first.version)
    cluster = {"settings": SETTINGS, "garbage_collector": "g1", "heap_mib": 512}
    # All nodes share one host, and the optimizing compiler would take most of its CPU after each restart.
    setup = Setup(
        "ours", options.vcpus, "-XX:TieredStopAtLevel=1", has_workers=True, cluster=cluster, is_rc4=True
    )
    with launch("soak_cluster", options, setup) as call:
        call("begin", first=asdict(first), workers=1, rate=options.rate)
        print_header("step", "seconds until healthy", "failed requests", "longest outage, s", "outcome")
        due = time.monotonic()
        ends_at = due + 60 * options.minutes
        is_right = True
        for step in draw_steps(options.seed):
            due = max(due, time.monotonic()) + options.step_seconds
            is_right &= run_step(call, releases, step)
            time.sleep(max(0, min(due, ends_at) - time.monotonic()))
            if time.monotonic() >= ends_at:
                break
        if not (finish(call) and is_right):
            raise SystemExit("The cluster has not kept its guarantees: see benchmarks/README.md")


if __name__ == "__main__":
    main()
