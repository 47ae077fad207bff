"""What the proxy costs: one node gets the same requests through it, and on Aether's own port."""

from __future__ import annotations

import re
import time
from contextlib import closing
from http import HTTPStatus
from http.client import HTTPConnection
from pathlib import Path
from statistics import median

from faults import find_process
from local_cluster import OPERATOR_KEY, Node

from rig.application import LIGHT_PATH
from rig.load import TIMEOUT_SECONDS, closed_loop

ROUNDS = 7
PACED_REQUESTS = 100
PAUSE_SECONDS = 0.02
CONNECTIONS = 8
SAMPLE_SECONDS = 4


def measure_latency(node: Node, port: int) -> float:
    """The median duration of light requests to an otherwise idle node, in milliseconds."""
    durations = []
    with closing(HTTPConnection(node.address, port, timeout=TIMEOUT_SECONDS)) as connection:
        for _ in range(PACED_REQUESTS):
            started_at = time.monotonic()
            connection.request("GET", LIGHT_PATH, headers={"X-API-Key": OPERATOR_KEY})
            response = connection.getresponse()
            response.read()
            durations.append(time.monotonic() - started_at)
            if response.status != HTTPStatus.OK:
                raise SystemExit(f"port {port} responded with {response.status}")
            time.sleep(PAUSE_SECONDS)
    return 1000 * median(durations)


def compare_ports(node: Node) -> list[list[str]]:
    """Rows with a title, the median without the proxy, and the median with it."""

    def saturate(port: int, path: str) -> float:
        return closed_loop(f"http://{node.address}:{port}{path}", CONNECTIONS, SAMPLE_SECONDS)

    measurements = {
        "latency of a light request, ms": lambda port: measure_latency(node, port),
        "capacity for inline work, requests/s": lambda port: saturate(port, "/hello/inline"),
        "capacity for light requests, requests/s": lambda port: saturate(port, LIGHT_PATH),
    }
    rows = []
    for title, measure in measurements.items():
        pairs = [(measure(node.aether_port), measure(node.application_port)) for _ in range(ROUNDS)]
        rows.append([title, *(f"{median(values):,.2f}" for values in zip(*pairs, strict=True))])
    status = Path(f"/proc/{find_process(node, 'proxy')}/status").read_text("utf-8")
    peak_kib = int(re.findall(r"VmHWM:\s+(\d+)", status)[0])
    return [*rows, ["peak memory of the proxy, MiB", "", str(peak_kib // 1024)]]
