"""Compares the throughput of a node with 200 routes, with and without the web repairs, side by side. See README.md."""

import argparse
import os
import sys
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from unittest.mock import patch

from host_speed import print_host_speed
from rig.launch import print_header, print_row
from rig.load import closed_loop

from aether_infra.applications.declared_routes import DeclaredRoute
from aether_infra.cli.main import run

# isort: split
from random_routes import build_slices
from repair_options import load_repairs
from single_node import KEY, run_node

ROUTES = [
    DeclaredRoute("GET", f"/r{number:03}/{{p0}}", "authenticated", "Many", f"handle{number:03}")
    for number in range(200)
]
"""None overlaps another, so the control serves them too."""
PATHS = ("/r000/a", "/r100/a", "/r199/a")
"""Both search their routes in order, so the position matters."""
BLUEPRINT = (
    'id = "com.example:routes:1.0.0"\n[[slices]]\nartifact = "com.example:routes-many:1.0.0"\ninstances = 1\n'
)
CONNECTIONS = 32
OPTIMIZING_COMPILER = "-XX:TieredStopAtLevel=4"


@contextmanager
def serve(directory: Path, jars: Sequence[Path], *, has_web_repairs: bool) -> Iterator[str]:
    """Run a node with the routes, and yield its applications' URL."""
    directory.mkdir()
    agent = load_repairs(directory, without="" if has_web_repairs else "web,service")
    (directory / "blueprint.toml").write_text(BLUEPRINT, "utf-8")
    with run_node(directory, OPTIMIZING_COMPILER, agent) as node:
        with patch.dict(os.environ, AETHER_API_KEY=KEY):
            if run(["app", "deploy", *map(str, jars), str(directory / "blueprint.toml"), "--url", node.url]):
                sys.exit("The routes cannot be deployed.")
        yield f"http://127.0.0.1:{node.application_port}"


def main() -> None:
    """Saturate one node at a time, in alternating order, and print a table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--warm-up-seconds", type=int, default=15, help="for each node and path")
    parser.add_argument("--samples", type=int, default=5, help="of 3 s, for each node and path")
    options = parser.parse_args()
    print_host_speed()
    rates: dict[tuple[str, bool], list[float]] = defaultdict(list)
    with ExitStack() as stack:
        work = Path(stack.enter_context(TemporaryDirectory()))
        jars = build_slices(ROUTES, work / "slice")
        urls = {
            each: stack.enter_context(serve(work / str(each), jars, has_web_repairs=each))
            for each in (True, False)
        }
        for url in urls.values():
            for path in PATHS:
                closed_loop(url + path, CONNECTIONS, options.warm_up_seconds, key=KEY)
        for number in range(options.samples):
            for path in PATHS:
                for is_repaired in sorted(urls, reverse=number % 2 == 1):
                    rate = closed_loop(urls[is_repaired] + path, CONNECTIONS, 3, key=KEY)
                    rates[path, is_repaired].append(rate)
    print_header("path", "requests/s with the web repairs", "without", "% of control, median and range")
    for path in PATHS:
        repaired, control = rates[path, True], rates[path, False]
        shares = [100 * own / other for own, other in zip(repaired, control, strict=True)]
        summary = f"{median(shares):.0f} ({min(shares):.0f} to {max(shares):.0f})"
        print_row(path, f"{median(repaired):,.0f}", f"{median(control):,.0f}", summary)


if __name__ == "__main__":
    main()
