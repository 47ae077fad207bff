"""Compares the throughput and the idle cost of our nodes with plain Aether, side by side. See README.md."""

import argparse
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from statistics import median

from host_speed import print_host_speed
from rig.cluster import Setup
from rig.launch import Call, create_parser, launch, print_header, print_row
from rig.throughput_cluster import ROLES

SAMPLE_SECONDS = 5


def parse_options() -> argparse.Namespace:
    """Read the command line."""
    parser = create_parser(__doc__, vcpus=1)
    add = parser.add_argument
    for kind in ("ours", "control"):
        text = f"add a variant with further Java options, as in --{kind}=-Xmx1g; repeatable"
        add(f"--{kind}", action="append", default=[""], metavar="OPTIONS", help=text)
    add("--role", choices=ROLES, default="leader", help="of the measured node (default: %(default)s)")
    add("--warm-up-seconds", type=int, default=60, help="for each cluster (default: %(default)s)")
    add("--samples", type=int, default=8, help="for each cluster; 0 for none (default: %(default)s)")
    add("--idle-seconds", type=int, default=60, help="0 skips the idle cost (default: %(default)s)")
    return parser.parse_args()


def compare_throughput(clusters: Mapping[str, Call], options: argparse.Namespace) -> None:
    """Saturate one cluster at a time, in alternating order, and print a table."""
    for call in clusters.values():
        call("saturate", role=options.role, seconds=options.warm_up_seconds)
    samples: dict[str, list[dict[str, float]]] = {name: [] for name in clusters}
    for number in range(options.samples):
        for name in reversed(clusters) if number % 2 else clusters:
            samples[name].append(clusters[name]("saturate", role=options.role, seconds=SAMPLE_SECONDS))
    print_header("cluster", "requests/s", "% of control", "requests per CPU second", "% of control")
    for name, own in samples.items():
        cells = []
        for key in ("per_second", "per_cpu_second"):
            pairs = zip(own, samples["control"], strict=True)
            cells.append(describe([sample[key] for sample in own]))
            cells.append(describe([100 * sample[key] / control[key] for sample, control in pairs]))
        print_row(name, *cells)
    print()


def describe(values: Sequence[float]) -> str:
    """The median and the range."""
    return f"{median(values):,.0f} ({min(values):,.0f} to {max(values):,.0f})"


def compare_idle_cost(clusters: Mapping[str, Call], seconds: int) -> None:
    """Watch all clusters at the same time, and print a table."""
    with ThreadPoolExecutor(len(clusters)) as pool:
        results = list(pool.map(lambda call: call("idle", seconds=seconds), clusters.values()))
    print_header("cluster", "role", "Aether, millicores", "supervisor, millicores", "forks/s")
    for name, roles in zip(clusters, results, strict=True):
        for role, cost in roles.items():
            print_row(name, role, *(f"{cost[key]:.1f}" for key in ("aether", "supervisor", "forks")))


def main() -> None:
    """Start all clusters together, and compare them."""
    options = parse_options()
    print_host_speed()
    setups = {
        f"{kind} {java_options}".strip(): Setup(kind, options.vcpus, java_options)
        for kind, variants in (("control", options.control), ("ours", options.ours))
        for java_options in variants
    }
    with ExitStack() as stack:
        clusters = {
            name: stack.enter_context(launch("throughput_cluster", options, setup))
            for name, setup in setups.items()
        }
        for call in clusters.values():
            call("check_authentication")
        if options.samples:
            compare_throughput(clusters, options)
        if options.idle_seconds:
            compare_idle_cost(clusters, options.idle_seconds)


if __name__ == "__main__":
    main()
