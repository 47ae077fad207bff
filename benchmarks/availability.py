"""Measures what clients and operators see during faults, with our supervisor and with plain Aether. See README.md."""

import argparse
import sys
from fnmatch import fnmatch

from host_speed import print_host_speed
from rig.availability_cluster import NO_FAULT, OVERLOADS
from rig.cluster import Setup
from rig.launch import Call, ClusterError, create_parser, launch, print_header, print_row
from rig.recording import COLUMNS

# isort: split
from faults import FAULTS, PART_FAULTS

NAMES = (NO_FAULT, *FAULTS, *OVERLOADS)


def match_faults(pattern: str) -> list[str]:
    """The faults that a name or a pattern selects."""
    if names := [name for name in NAMES if fnmatch(name, pattern)]:
        return names
    raise argparse.ArgumentTypeError(f"no fault matches {pattern!r}. The faults are: {', '.join(NAMES)}")


def parse_options() -> argparse.Namespace:
    """Read the command line."""
    parser = create_parser(__doc__, vcpus=0.35)
    add = parser.add_argument
    add("faults", nargs="*", type=match_faults, help=f"names or patterns (default: all): {', '.join(NAMES)}")
    add("--cluster", choices=("ours", "control", "both"), default="both", help="default: %(default)s")
    add("--seconds", type=int, default=180, help="longest duration of a fault (default: %(default)s)")
    add("--recovery-seconds", type=int, default=180, help="longest wait afterwards (default: %(default)s)")
    add("--runs", type=int, default=1, help="rows for each fault and cluster (default: %(default)s)")
    add("--overload", type=float, default=2, help="in multiples of the capacity (default: %(default)s)")
    add("--capacity", type=float, help="in requests/s (default: measured once for each kind of overload)")
    add("--limit", type=int, help="max_concurrent_requests of our nodes (default: none)")
    add("--java-options", default="", help="additional options of our nodes, as in --java-options=-Xmx1g")
    add("--control-java-options", default="", help="the same for the control")
    return parser.parse_intermixed_args()


class Benchmark:
    """Prints the rows. All clusters get the same overload."""

    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.capacities = dict.fromkeys(OVERLOADS, options.capacity)
        self.is_complete = True

    def run(self, setup: Setup, faults: list[str]) -> None:
        """Measure the faults, and replace the cluster whenever it has not recovered."""
        remaining = faults * self.options.runs
        while remaining:
            with launch("availability_cluster", self.options, setup) as call:
                is_reusable = True
                while remaining and is_reusable:
                    is_reusable = self.measure(call, setup, remaining.pop(0))

    def measure(self, call: Call, setup: Setup, fault: str) -> bool:
        """Print one row, and return whether the cluster can take the next fault."""
        try:
            rate = self.find_flood_rate(call, fault)
            result = call(
                "measure",
                fault=fault,
                seconds=self.options.seconds,
                recovery_seconds=self.options.recovery_seconds,
                flood_rate=rate,
            )
            title = f"{fault}, {rate:.0f}/s" if rate else fault
            if rate and setup.limit and result["is_reusable"]:
                # Java keeps compiling, so the earlier capacity alone would flatter the result.
                capacity = max(self.capacities[fault], call("measure_capacity", fault=fault))
                title += f", capacity {capacity:.1f}/s"
        except ClusterError as error:
            print_row(fault, setup.title, error)
            self.is_complete = False
            return False
        print_row(title, setup.title, *result["cells"])
        return result["is_reusable"]

    def find_flood_rate(self, call: Call, fault: str) -> float:
        """The requests per second of an overload; 0 for other faults."""
        if fault not in OVERLOADS:
            return 0
        if not self.capacities[fault]:
            self.capacities[fault] = call("measure_capacity", fault=fault)
        return self.options.overload * self.capacities[fault]


def main() -> None:
    """Print the table. The exit code is 1 if a row could not be measured."""
    options = parse_options()
    faults = [name for names in options.faults or [NAMES] for name in names]
    print_host_speed()
    benchmark = Benchmark(options)
    print_header("fault", "cluster", *COLUMNS)
    if options.cluster != "control":
        benchmark.run(Setup("ours", options.vcpus, options.java_options, options.limit), faults)
    if options.cluster != "ours":
        comparable = dict.fromkeys(NO_FAULT if name in PART_FAULTS else name for name in faults)
        benchmark.run(Setup("control", options.vcpus, options.control_java_options), list(comparable))
    sys.exit(0 if benchmark.is_complete else 1)


if __name__ == "__main__":
    main()
