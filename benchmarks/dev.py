"""Times the start of `aether-infra dev` and its reloads, in turn with those of the previous version. See README.md."""

import argparse
import compileall
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from pathlib import Path
from statistics import median
from zipfile import ZipFile

import httpx
from host_speed import print_host_speed
from rig import ROOT

# isort: split
from previous_release import PREVIOUS, extract_release

from aether_infra.applications.packing import pack_jar
from aether_infra.cli.bundled import DEMO_APPLICATION, RC4_DEMO
from aether_infra.remote.local_ports import free_port

KEY = "benchmark"
TIMEOUT_SECONDS = 300
POLL_SECONDS = 0.02


def write_build(demo: Path, target: Path, word: str) -> None:
    """Write the demo with another greeting of five letters, under the same version, as Maven would."""
    jar, blueprint = DEMO_APPLICATION
    with ZipFile(demo / jar) as archive:
        files = {name: archive.read(name) for name in archive.namelist()}
    files["demo/Hello.class"] = files["demo/Hello.class"].replace(b"Hello, ", f"{word}, ".encode())
    (target / jar).write_bytes(pack_jar(files))
    shutil.copyfile(demo / blueprint, target / blueprint)


def wait_for_line(dev: subprocess.Popen[str], beginning: str) -> None:
    """Read the command's output up to a line."""
    if not any(line.startswith(beginning) for line in dev.stdout or ()):
        raise SystemExit(f"dev has ended before it printed {beginning!r}")


def wait_for_greeting(client: httpx.Client, word: str) -> None:
    """Send requests until a build responds."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while word not in client.get("/hello/you").text:
        if time.monotonic() > deadline:
            raise SystemExit(f"the build {word!r} does not respond")
        time.sleep(POLL_SECONDS)


def measure(tree: Path, node_jar: Path, demo: Path, target: Path, reloads: int) -> dict[str, float]:
    """The seconds of one start, and the medians of its reloads."""
    port = free_port()
    write_build(demo, target, "Hello")
    command = [sys.executable, "-m", "aether_infra.cli", "dev", ".", f"--port={port}", f"--client-key={KEY}"]
    environment = os.environ | {
        "AETHER_NODE_JAR": str(node_jar.resolve()),
        "PYTHONPATH": str(tree / "constructs"),
    }
    client = httpx.Client(base_url=f"http://127.0.0.1:{port}", headers={"X-API-Key": KEY}, trust_env=False)
    seconds = defaultdict(list)
    started = time.monotonic()
    with (
        client,
        subprocess.Popen(
            ["timeout", str(TIMEOUT_SECONDS), *command],
            cwd=target,
            env=environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            text=True,
        ) as dev,
    ):
        try:
            wait_for_line(dev, "Ready")
            wait_for_greeting(client, "Hello")
            seconds["from the start to the first response"].append(time.monotonic() - started)
            for number in range(reloads):
                word = f"Hi{number:03}"
                write_build(demo, target, word)
                started = time.monotonic()
                wait_for_greeting(client, word)
                seconds["from a build to its first response"].append(time.monotonic() - started)
                wait_for_line(dev, "curl")
                seconds["from a build to the end of its release"].append(time.monotonic() - started)
        finally:
            dev.terminate()
    return {name: median(values) for name, values in seconds.items()}


def main() -> None:
    """Print a table with the median and the range of the runs."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("alpha", type=Path, help="aether-node.jar of 1.0.0-alpha")
    parser.add_argument("rc4", type=Path, help="aether-node.jar of 1.0.0-rc4")
    parser.add_argument("--pairs", type=int, default=5, help="starts of each release")
    parser.add_argument("--reloads", type=int, default=5, help="builds after each start")
    options = parser.parse_args()
    print_host_speed()
    runs = defaultdict(lambda: defaultdict(list))
    with tempfile.TemporaryDirectory() as directory:
        previous = Path(directory)
        extract_release(PREVIOUS, previous, "constructs", "apps")
        compileall.compile_dir(previous / "constructs", quiet=1)
        releases = {
            f"{PREVIOUS} on 1.0.0-alpha": (previous, options.alpha, previous / "apps/demo"),
            "This version on 1.0.0-rc4": (ROOT, options.rc4, RC4_DEMO),
        }
        for release in [*releases] * options.pairs:
            with tempfile.TemporaryDirectory() as target:
                for name, seconds in measure(*releases[release], Path(target), options.reloads).items():
                    runs[name][release].append(seconds)
    print(f"| Median seconds (range) | {' | '.join(releases)} |\n| --- | --- | --- |")
    for name, by_release in runs.items():
        cells = (f"{median(each):.2f} ({min(each):.2f} to {max(each):.2f})" for each in by_release.values())
        print(f"| {name} | {' | '.join(cells)} |")


if __name__ == "__main__":
    main()
