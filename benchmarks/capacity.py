"""Measures how the capacity of a real cluster grows with the number and size of its core nodes. See README.md."""

import argparse
import json
import os
import shutil
import subprocess
import sys
from collections import Counter
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from attrs import frozen
from host_speed import print_host_speed

from aether_infra.aws import FargateCluster

ROOT = Path(__file__).resolve().parents[1]
sys.path += [str(ROOT / "tests/support"), str(ROOT / "tests/fakes")]
from cluster_scenarios import write_stack  # noqa: E402

TIMEOUT_SECONDS = 1800


@frozen
class Layout:
    """The nodes of a cluster. `size` multiplies each node's CPU quota."""

    name: str
    core_nodes: int = 3
    size: int = 1

    @property
    def quotas(self) -> int:
        """The CPU that the cluster is billed for, in basic quotas."""
        return self.core_nodes * self.size


LAYOUTS = (
    Layout("3 core nodes"),
    Layout("5 core nodes", core_nodes=5),
    Layout("7 core nodes", core_nodes=7),
    Layout("3 core nodes of twice the size", size=2),
)
"""The first is the baseline."""


@frozen
class Result:
    """The successful requests per second of each sample, and all requests by the node that ran them."""

    rates: list[float]
    requests: Counter[str]


def build_slice(directory: Path) -> Path:
    """Build the CPU-heavy slice with the demo's Maven project."""
    shutil.copytree(ROOT / "benchmarks/capacity-slice", directory / "src")
    shutil.copy(ROOT / "apps/demo/pom.xml", directory)
    command = ["mvn", "--batch-mode", "--quiet", "package"]
    subprocess.run(command, cwd=directory, stdout=sys.stderr, timeout=TIMEOUT_SECONDS, check=True)
    return directory / "target/demo-busy-1.0.0.jar"


def measure(layout: Layout, options: argparse.Namespace, application: Path, directory: Path) -> Result:
    """Run the containers of a Fargate stack, and saturate them."""
    directory.mkdir()
    stack = write_stack(FargateCluster, directory / "stack.json", core_nodes=layout.core_nodes)
    steps = ["start", "deploy", f"measure={options.vcpus * layout.size}"]
    command = [sys.executable, ROOT / "benchmarks/capacity_cluster.py", stack, *steps]
    command += ["--jar", options.jar.resolve(), "--application", application, "--logs", directory]
    subprocess.run(command, stdout=sys.stderr, timeout=TIMEOUT_SECONDS, check=True)
    measured = json.loads((directory / "capacity.json").read_bytes())
    samples = [Counter(sample) for sample in measured["samples"]]
    rates = [(sample.total() - sample["failed"]) / measured["seconds"] for sample in samples]
    return Result(rates, sum(samples, Counter()))


def format_row(layout: Layout, result: Result, baseline: Result) -> str:
    """A row of the Markdown table."""
    growth = median(result.rates) / median(baseline.rates)
    linear_growth = layout.quotas / LAYOUTS[0].quotas
    cells = (
        layout.name,
        f"{median(result.rates):.1f} ({min(result.rates):.1f} to {max(result.rates):.1f})",
        f"{growth:.2f}",
        f"{100 * growth / linear_growth:.0f} %",
        ", ".join(sorted(result.requests.keys() - {"failed"})),
        f"{result.requests['failed']} of {result.requests.total()}",
    )
    return f"| {' | '.join(cells)} |"


def main() -> None:
    """Measure one cluster at a time, and print a table. Progress goes to standard error."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("jar", type=Path, help="the aether-node.jar of the default release")
    parser.add_argument(
        "--vcpus",
        type=float,
        default=len(os.sched_getaffinity(0)) / 10,
        help="the basic CPU quota of a node (default: a tenth of this machine, %(default)s)",
    )
    options = parser.parse_args()
    print_host_speed()
    with TemporaryDirectory() as name:
        application = build_slice(Path(name, "slice"))
        print("| cluster | requests/s | relative | of linear growth | nodes that ran requests | failed |")
        print("| --- " * 6 + "|")
        results = []
        for number, layout in enumerate(LAYOUTS):
            results.append(measure(layout, options, application, Path(name, str(number))))
            print(format_row(layout, results[-1], results[0]), flush=True)


if __name__ == "__main__":
    main()
