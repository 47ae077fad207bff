"""Times releases, and counts the requests and events that they lose. See README.md."""

import argparse
import time
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from itertools import count, repeat
from pathlib import Path
from statistics import median
from typing import Any

from attrs import asdict
from host_speed import print_host_speed
from rig.cluster import Setup
from rig.launch import Call, create_parser, launch, print_header, print_row
from rig.release_steps import FIRST_STEP, STEPS
from rig.releases_cluster import KILLS, SETTINGS, Change
from rig.shop import build_release, version_of

# isort: split
from previous_release import PREVIOUS

ROUND = ("update", "update", "rollback", "update", "broken update", "update")
WARM_UP_CHANGES = len(ROUND)
"""The first releases also have one-time costs of about 20 MB, such as the classes that Aether loads."""
MAX_FAILURES = 1 / 10_000
MAX_TIME_RATIO = 0.5
MARGIN_SECONDS = 2
"""In a comparison, a cluster gets traffic for this long before and after each of its updates."""
ERRORS = ("repeated requests", "lost writes", "lost events", "repeated events", "requests with two versions")
COLUMNS = (
    "change",
    "seconds",
    "outcome",
    "failed requests",
    "restarts",
    "live heaps, MB",
    "peak of `/tmp`, MiB",
)


def parse_options() -> argparse.Namespace:
    """Read the command line."""
    parser = create_parser(__doc__, vcpus=1)
    add = parser.add_argument
    add("--core-nodes", type=int, default=3, help="default: %(default)s")
    add("--workers", type=int, default=1, help="default: %(default)s")
    add("--changes", type=int, default=24, help=f"in turn: {', '.join(ROUND)} (default: %(default)s)")
    add("--rate", type=float, default=30, help="requests per second (default: %(default)s)")
    add("--after-seconds", type=int, default=0, help="traffic after the changes (default: %(default)s)")
    add("--kills", action="store_true", help="after the changes, kill the CLI and the leader during updates")
    add("--pairs", type=int, default=0, help=f"first alternate so many updates with those of {PREVIOUS}")
    add("--previous-jar", type=Path, help="the aether-node.jar of 1.0.0-alpha, for --pairs")
    add("--build-only", action="store_true", help="only fill the cache of builds, below --logs")
    options = parser.parse_args()
    if options.changes < 2:
        parser.error("--changes must be at least 2")
    if options.pairs < 0 or (options.pairs and not options.previous_jar):
        parser.error("--pairs must not be negative, and needs --previous-jar")
    return options


def plan_changes(kinds: Sequence[str], cache: Path, sdk: str = "1.0.0-rc4") -> list[Change]:
    """Build all releases, so that Maven does not disturb the measurement."""
    numbers = count()
    current = previous = ""
    changes = []
    for kind in kinds:
        if kind == "rollback":
            current, previous = previous, current
            changes.append(Change(kind, ["rollback", "shop"], current))
            continue
        number = next(numbers)
        jars = build_release(number, sdk, cache, is_broken=kind == "broken update")
        if kind != "broken update":
            current, previous = version_of(number), current
        changes.append(Change(kind, ["deploy", *map(str, jars)], current))
    return changes


def plan_previous(options: argparse.Namespace) -> list[Change]:
    """The first version and the updates of the pairs, for the Aether of the previous version."""
    return plan_changes(["update"] * (options.pairs + 1), options.logs.resolve() / "shop", "1.0.0-alpha")


def run_changes(call: Call, changes: Sequence[Change]) -> int:
    """Print a row after each change, and the growth of the heaps. Return the number of unexpected outcomes."""
    print_header(*COLUMNS)
    surprises = 0
    samples = {}
    updates = []
    for number, change in enumerate(changes, 1):
        seconds, surprise = call("change", **asdict(change))
        surprises += bool(surprise)
        if change.kind == "update" and not surprise:
            updates.append(seconds)
        heaps = ""
        if number in {1, len(changes)} or number % len(ROUND) == 0:
            samples[number] = call("measure_heaps")
            heaps = ", ".join(f"{node} {size}" for node, size in samples[number].items())
        totals = call("count_so_far")
        cells = (
            surprise or "as expected",
            describe_failures(totals),
            totals["restarts"],
            heaps,
            totals["tmp_mib"],
        )
        print_row(f"{number}. {change.kind}", round(sum(seconds.values())), *cells)
    if releases := sum(change.kind != "rollback" for change in changes[WARM_UP_CHANGES:]):
        warm, last = samples[WARM_UP_CHANGES], samples[len(changes)]
        growth = [f"{node} {(size - warm[node]) / releases:.1f}" for node, size in last.items()]
        print(f"\nMB of heap for each of the last {releases} releases: {', '.join(growth)}")
    if updates:
        print_medians({"this run": updates})
    return surprises


def run_kills(call: Call, changes: Sequence[Change]) -> int:
    """Print a row for each interrupted update, once one version is left. Return the number of unexpected outcomes."""
    print_header("change", "seconds until healthy", "outcome", "failed requests")
    surprises = 0
    for change in changes:
        before, started_at = call("count_so_far"), time.monotonic()
        _, surprise = call("change", **asdict(change))
        surprises += bool(surprise)
        seconds = round(time.monotonic() - started_at)
        added = {name: total - before[name] for name, total in call("count_so_far").items()}
        kept = "the new version stays" if call("settle") == change.version else "the old version stays"
        print_row(change.kind, seconds, surprise or kept, describe_failures(added))
    return surprises


def print_medians(runs: Mapping[str, Sequence[Mapping[str, float]]]) -> None:
    """Print the median seconds of each step in each run. A step that an update has skipped counts as 0."""
    print()
    print_header("median seconds of an update", *runs)
    for step in (FIRST_STEP, *STEPS):
        print_row(step, *(f"{median(each.get(step, 0) for each in run):.1f}" for run in runs.values()))
    print_row("the whole command", *(f"{median_seconds(run):.1f}" for run in runs.values()))
    print()


def median_seconds(updates: Sequence[Mapping[str, float]]) -> float:
    """Those of the whole command."""
    return median(sum(each.values()) for each in updates)


def describe_failures(totals: Mapping[str, Any]) -> str:
    """Such as `1 of 20,000`."""
    return f"{totals['failed']} of {totals['requests']:,}"


def create_setup(options: argparse.Namespace, released: str = "") -> Setup:
    """The nodes of a cluster."""
    cluster = {"settings": SETTINGS, "core_nodes": options.core_nodes, "garbage_collector": "g1"}
    return Setup(
        "ours", options.vcpus, has_workers=True, cluster=cluster, released=released, is_rc4=not released
    )


def finish(call: Call) -> bool:
    """Print what the database shows. Return whether every request and event is correct."""
    totals = call("finish")
    print(f"Failed requests: {describe_failures(totals)}. Restarts: {totals['restarts']}")
    print(f"In the database: {', '.join(f'{totals[name]} {name}' for name in ERRORS)}")
    print(f"Database connections: {totals['connections']}")
    return not any(totals[name] for name in ERRORS)


def begin(call: Call, options: argparse.Namespace, first: Change) -> None:
    """Deploy the first version, and start the traffic."""
    call("begin", first=asdict(first), workers=options.workers, rate=options.rate)


def compare(ours: Call, options: argparse.Namespace, changes: Sequence[Change]) -> float:
    """Run each update on a cluster of the previous version, and then on ours. Return the ratio of the median times."""
    builds = [plan_previous(options), changes]
    with launch(
        "releases_cluster", options, create_setup(options, PREVIOUS), options.previous_jar
    ) as released:
        calls = {PREVIOUS: released, "this checkout": ours}
        firsts, *updates = zip(*builds, strict=True)
        with ThreadPoolExecutor() as pool:
            [*pool.map(begin, calls.values(), repeat(options), firsts)]
        for call in calls.values():
            call("stop_traffic")
        runs: dict[str, list[dict[str, float]]] = {name: [] for name in calls}
        print_header("update", *(f"{name}, seconds" for name in runs))
        for number, pair in enumerate(updates, 1):
            for (name, call), update in zip(calls.items(), pair, strict=True):
                runs[name].append(time_update(call, update, options.rate))
            print_row(number, *(f"{sum(run[-1].values()):.1f}" for run in runs.values()))
        print_medians(runs)
        before, now = map(median_seconds, runs.values())
        print(f"An update takes {now / before:.2f} of the time of {PREVIOUS}, which has these totals:")
        finish(released)
    print()
    ours("start_traffic", rate=options.rate)
    return now / before


def measure(options: argparse.Namespace, first: Change, changes: Sequence[Change]) -> bool:
    """Run the pairs, the other changes and the kills. Return whether they meet the aim."""
    with launch("releases_cluster", options, create_setup(options)) as call:
        is_fast = True
        if options.pairs:
            is_fast = compare(call, options, [first, *changes[: options.pairs]]) <= MAX_TIME_RATIO
        else:
            begin(call, options, first)
        surprises = run_changes(call, [each for each in changes[options.pairs :] if each.kind not in KILLS])
        time.sleep(options.after_seconds)
        call("settle")
        totals = call("count_so_far")  # A killed node fails requests, so the aim excludes the kills.
        is_reliable = totals["failed"] <= MAX_FAILURES * totals["requests"] and not totals["restarts"]
        if options.kills:
            surprises += run_kills(call, [each for each in changes if each.kind in KILLS])
        return finish(call) and is_fast and is_reliable and not surprises


def time_update(call: Call, change: Change, rate: float) -> dict[str, float]:
    """Return the seconds of each step of an update under traffic."""
    call("start_traffic", rate=rate)
    time.sleep(MARGIN_SECONDS)
    seconds, surprise = call("change", **asdict(change))
    if surprise:
        raise SystemExit(f"The update has failed: {surprise}")
    time.sleep(MARGIN_SECONDS)
    call("stop_traffic")
    return seconds


def main() -> None:
    """Print the measurements. The exit code is 1 if the releases miss the aim."""
    options = parse_options()
    kinds = ["update"] * options.pairs + [ROUND[number % len(ROUND)] for number in range(options.changes)]
    kinds += KILLS if options.kills else []
    first, *changes = plan_changes(["update", *kinds], options.logs.resolve() / "shop")
    if options.pairs:
        plan_previous(options)
    if options.build_only:
        return
    print_host_speed()
    if not measure(options, first, changes):
        raise SystemExit("The releases miss the aim: see benchmarks/README.md")


if __name__ == "__main__":
    main()
