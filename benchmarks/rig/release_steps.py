"""Times the steps of `app deploy` by the lines that it prints, so that earlier releases can be measured too."""

import os
import re
import subprocess
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from pathlib import Path

from attrs import frozen
from local_cluster import OPERATOR_KEY, Node, log
from real_cluster import url_of

FIRST_STEP = "start the CLI, and check the JARs"
STEPS = {
    "upload the JARs": "Uploading ",
    "run the migrations": "Running the migrations",
    "start the new version": "Starting ",
    "save the record": "Saving generation ",
    "stop the old version": "Stopping ",
    "wait for the workers": r"Waiting for \d+ worker",
}
"""The line with which each step begins. It lasts until the next one begins."""
TIMEOUT_SECONDS = 700


@frozen
class Outcome:
    """What a command has done."""

    exit_code: int
    output: str
    seconds: dict[str, float]
    """The duration of each step."""


def run_timed(
    node: Node, command: Sequence[str | Path], on_line: Callable[[str, subprocess.Popen[str]], None]
) -> Outcome:
    """Run a command of the CLI against a node. `on_line` gets each line of its output, and its process."""
    step, since = FIRST_STEP, time.monotonic()
    seconds: dict[str, float] = defaultdict(float)
    lines = []
    with subprocess.Popen(
        [*command, "--url", url_of(node)],
        env=os.environ | {"AETHER_API_KEY": OPERATOR_KEY},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    ) as process:
        deadline = threading.Timer(TIMEOUT_SECONDS, process.kill)
        deadline.start()
        for line in process.stdout:
            log(line.rstrip())
            lines.append(line)
            now = time.monotonic()
            seconds[step] += now - since
            step, since = next((name for name, start in STEPS.items() if re.match(start, line)), step), now
            on_line(line, process)
        deadline.cancel()
    seconds[step] += time.monotonic() - since
    return Outcome(process.returncode, "".join(lines), dict(seconds))
