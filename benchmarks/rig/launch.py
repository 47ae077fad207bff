"""Starts a benchmark's cluster as a process with its own namespaces, and exchanges calls and results with it."""

import argparse
import json
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from attrs import asdict
from cluster_scenarios import write_stack
from released_stack import write_released_stack

from aether_infra import HealthCheck
from aether_infra.aws import FargateCluster
from aether_infra.cluster.aether_versions import RC4_RELEASE
from rig import ROOT
from rig.cluster import Setup
from rig.cpu import CpuGroup, temporary_groups

RC4_IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-rc4"

type Call = Callable[..., Any]
"""Calls the cluster's method of a name, with keyword arguments."""


class ClusterError(Exception):
    """The cluster's process has exited."""


def create_parser(description: str | None, vcpus: float) -> argparse.ArgumentParser:
    """The arguments that all of these benchmarks have."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("jar", type=Path, help="the aether-node.jar of the release that README.md names")
    parser.add_argument(
        "--vcpus", type=float, default=vcpus, help="CPU quota of each container (default: %(default)s)"
    )
    parser.add_argument(
        "--check-seconds",
        type=int,
        default=HealthCheck().interval_seconds,
        help="the setting cloud.health.interval_seconds (default: %(default)s)",
    )
    parser.add_argument(
        "--logs",
        type=Path,
        default=Path(tempfile.gettempdir(), "aether-benchmarks"),
        help="gets a directory for each cluster (default: %(default)s)",
    )
    return parser


@contextmanager
def launch(module: str, options: argparse.Namespace, setup: Setup, jar: Path | None = None) -> Iterator[Call]:
    """Run the cluster class of a module in this package. The first call waits until its application serves."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    options.logs.mkdir(parents=True, exist_ok=True)
    logs = Path(tempfile.mkdtemp(prefix=f"{setup.kind}-", dir=options.logs)).resolve()
    timeline = logs / "timeline.log"
    print(f"Starting a cluster: see {timeline}", file=sys.stderr)
    timeout_seconds = min(HealthCheck().timeout_seconds, options.check_seconds - 1)
    health = {"interval_seconds": options.check_seconds, "timeout_seconds": timeout_seconds}
    settings = {"max_concurrent_requests": setup.limit}
    if setup.has_workers:
        settings |= {"worker_mode": "standalone", "max_nodes": 10}
    stack = logs / "stack.json"
    settings |= setup.cluster
    if setup.is_rc4:
        settings |= {"image": RC4_IMAGE, "release": RC4_RELEASE}
    if setup.released:
        write_released_stack(stack, release=setup.released, health=health, **settings)
    else:
        write_stack(FargateCluster, stack, health=HealthCheck(**health), **settings)
    (logs / "setup.json").write_text(json.dumps(asdict(setup)), "utf-8")

    def call(method: str, **arguments: Any) -> Any:
        if process.poll() is None:
            print(json.dumps([method, arguments]), file=process.stdin, flush=True)
        if line := process.stdout.readline():
            return json.loads(line)
        raise ClusterError(f"the cluster has failed: see {timeline}")

    with temporary_groups() as prefix, timeline.open("ab") as errors:
        command = [*CpuGroup(prefix).wrapper, "setpriv", "--pdeathsig=KILL"]
        command += ["env", f"PYTHONPATH={ROOT}/benchmarks:{ROOT}/constructs", sys.executable]
        command += ["-m", f"rig.{module}", stack, f"serve={prefix}"]
        command += ["--jar", (jar or options.jar).resolve(), "--logs", logs]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=errors, text=True) as process:
            try:
                yield call
            finally:
                process.kill()


def print_row(*cells: object) -> None:
    """Print a row of a Markdown table."""
    print(f"| {' | '.join(map(str, cells))} |", flush=True)


def print_header(*titles: str) -> None:
    """Print the start of a Markdown table."""
    print_row(*titles)
    print_row(*["---"] * len(titles))
