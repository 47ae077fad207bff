"""Runs three real nodes with the CPU quota and the memory of the staging example. See README.md."""

from collections import Counter

from attrs import asdict
from host_speed import print_host_speed
from releases import describe_failures, plan_changes
from rig.cluster import Setup
from rig.launch import create_parser, launch, print_header, print_row
from rig.releases_cluster import SETTINGS
from rig.staging_cluster import EXAMPLE


def create_setup(vcpus: float) -> Setup:
    """The example's nodes. Java touches its whole heap at once, so that the peak is that of a full heap."""
    example = EXAMPLE.aether_cluster(EXAMPLE.section("aws"))
    cluster = {
        "settings": SETTINGS,
        "heap_mib": example.heap_mib,
        "garbage_collector": example.garbage_collector,
    }
    java_options = f"-Xms{example.heap_mib}m -XX:+AlwaysPreTouch"
    return Setup("ours", vcpus, java_options, cluster=cluster, is_rc4=True)


def main() -> None:
    """Print a row for each step. The exit code is 1 if a release fails, or a step does not end."""
    parser = create_parser(__doc__, vcpus=EXAMPLE.section("aws").cpu / 1024)
    parser.add_argument("--rate", type=float, default=5, help="requests per second (default: %(default)s)")
    options = parser.parse_args()
    first, *changes = plan_changes(["update"] * 3, options.logs.resolve() / "shop")
    print_host_speed()
    before: Counter[str] = Counter()
    with launch("staging_cluster", options, create_setup(options.vcpus)) as call:

        def report(step: str, seconds: float, stopped_nodes: int = 0) -> None:
            totals = call("count_so_far")
            added = Counter(totals) - before
            before.update(added)
            restarts = added["restarts"] - stopped_nodes
            print_row(step, round(seconds), describe_failures(added), restarts, totals["peak_mib"])

        print_header("step", "seconds", "failed requests", "unplanned restarts", "peak memory so far, MiB")
        start_seconds = call("measure_start")
        call("begin", first=asdict(first), workers=0, rate=options.rate)
        report("cold start", start_seconds)
        for change in changes:
            seconds, surprise = call("change", **asdict(change))
            report("release", sum(seconds.values()))
            if surprise:
                raise SystemExit(f"The release has failed: {surprise}")
        for position in range(3):
            report(f"update of node-{position + 1}", call("update_node", position=position), 1)
        report("all nodes are killed", call("restart_all"), 3)


if __name__ == "__main__":
    main()
