"""Overloads real core nodes, and lets the runtime manager add and remove standalone workers. See README.md."""

from host_speed import print_host_speed
from rig.autoscaling_cluster import FLOOD
from rig.cluster import Setup
from rig.launch import create_parser, launch, print_header, print_row

LOW_LOAD = 0.1
"""In multiples of the core nodes' capacity."""
JAVA_OPTIONS = "-XX:TieredStopAtLevel=1"
"""Under a small quota, the optimizing compiler would stay busy for many minutes."""


def main() -> None:
    """Print a row for each phase. The exit code is 1 if a phase does not end, or if the last one fails a request."""
    parser = create_parser(__doc__, vcpus=0.25)
    add = parser.add_argument
    add("--overload", type=float, default=1.2, help="in multiples of the capacity (default: %(default)s)")
    add("--limit", type=int, default=16, help="max_concurrent_requests, or 0 (default: %(default)s)")
    options = parser.parse_args()
    print_host_speed()
    setup = Setup(
        "ours",
        options.vcpus,
        JAVA_OPTIONS,
        limit=options.limit or None,
        has_workers=True,
        cluster={"garbage_collector": "g1"},
    )
    with launch("autoscaling_cluster", options, setup) as call:
        capacity = call("measure_capacity", fault=FLOOD)
        print(f"The capacity of the core nodes is {capacity:.1f} requests/s.\n")
        call("start_manager")
        print_header("phase", "requests/s", "seconds", "failed requests", "workers in the load balancer")
        phases = {"low": LOW_LOAD, "rising": options.overload, "high": options.overload, "falling": LOW_LOAD}
        for phase, factor in phases.items():
            rate = factor * capacity
            result = call("run_phase", phase=phase, rate=rate)
            failed = f"{result['failed']} of {result['requests']}"
            print_row(phase, f"{rate:.1f}", result["seconds"], failed, ", ".join(result["workers"]))
        if result["failed"]:
            raise SystemExit("Requests have failed while the workers were removed.")


if __name__ == "__main__":
    main()
