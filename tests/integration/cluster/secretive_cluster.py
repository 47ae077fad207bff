"""Steps that search real core nodes of Aether 1.0.0-rc4 for secrets. It takes the arguments of `rejoining_cluster.py`.

The stack must have `PASSWORD` in one of its settings.
"""

import json
import random
import re
import socket
import subprocess
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from http import HTTPStatus
from pathlib import Path

import local_cluster
import urllib3
from local_cluster import OPERATOR_KEY as ADMIN_KEY
from local_cluster import Node, log
from rejoining_cluster import API, RejoiningCluster, read_id
from stacks import SECRETS
from websocket import create_connection

PASSWORD = "planted-password"  # noqa: S105 - the test searches for it
KEYS = {"VIEWER": SECRETS["AETHER_CLIENT_KEY"], "OPERATOR": SECRETS["AETHER_API_KEY"]}
PLANTED = re.compile(
    "|".join([PASSWORD, ADMIN_KEY, *KEYS.values(), SECRETS["AETHER_CLUSTER_SECRET"], "META-INF/"])
)
"""The last one stands for the content of a JAR."""
SLICE = "com.example:ping-ping:1.0.0"
JAR = "/repository/com/example/ping-ping/1.0.0/ping-ping-1.0.0.jar"


def send(node: Node, method: str, path: str, key: str, port: str = "MANAGEMENT_PORT") -> tuple[int, str]:
    url = f"http://{node.address}:{node.settings[port]}{path}"
    body = None if method == "GET" else "{}"
    with suppress(urllib3.exceptions.HTTPError):
        response = urllib3.request(
            method, url, body=body, headers={"X-API-Key": key}, timeout=5, retries=False
        )
        return response.status, response.data.decode("latin-1")
    return 0, ""


def opens_websocket(node: Node, key: str) -> bool:
    url = f"ws://{node.address}:{node.settings['MANAGEMENT_PORT']}/ws/events"
    connection = create_connection(url, timeout=10, http_no_proxy=["*"])
    assert "AUTH_REQUIRED" in connection.recv()
    connection.send(json.dumps({"type": "AUTH", "apiKey": key}))
    is_open = "AUTH_SUCCESS" in connection.recv()
    connection.shutdown()
    return is_open


@contextmanager
def capturing(nodes: Sequence[Node]) -> Iterator[list[bytes]]:
    """Collect the IPv4 packets between the nodes, from the bridge in this test's own network namespace."""
    addresses = {socket.inet_aton(node.address) for node in nodes}
    packets: list[bytes] = []
    is_done = threading.Event()

    def collect(source: socket.socket) -> None:
        while not is_done.is_set():  # The nodes are never silent.
            packet = source.recv(2**16)
            if packet[12:16] in addresses and packet[16:20] in addresses:
                packets.append(packet)

    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(socket.ETH_P_ALL)) as source:
        collector = threading.Thread(target=collect, args=(source,), daemon=True)
        collector.start()
        yield packets
        is_done.set()
        collector.join(60)


class SecretiveCluster(RejoiningCluster):
    def list_requests(self) -> list[tuple[str, str]]:
        """Every route of this JAR. A read gets real values for its parameters, and a write one that names nothing."""
        options = self.nodes[0].options
        command = [options.java, "--class-path", options.jar, Path(__file__).with_name("ListRoutes.java")]
        routes = [
            line.split() for line in subprocess.check_output(command, text=True, timeout=300).splitlines()
        ]
        values = (SLICE, "com.example:ping:1.0.0", read_id(self.nodes[0]))
        reads = {
            ("GET", path.replace("PARAMETER", each))
            for method, path in routes
            for each in values
            if method == "GET"
        }
        reads |= {("GET", f"{API}/{trick}/config/overrides") for trick in ("", "metrics/..", "metrics%2f..")}
        writes = {(method, path) for method, path in routes if method != "GET"}
        return [*sorted(reads | {("GET", JAR)}), *sorted(writes)]

    def find_leaks(self, *, writes: bool) -> set[str]:
        """The roles and places that reveal a secret. Each request goes to a random node, which may forward it."""
        assert self.set_key(self.nodes[0], "test.url", f"postgresql://shop:{PASSWORD}@db/shop")
        chance, leaks = random.Random(0), set()  # noqa: S311 - a seeded test
        requests = [each for each in self.list_requests() if writes or each[0] == "GET"]
        for role, key in KEYS.items():
            if opens_websocket(self.nodes[0], key):
                leaks.add(f"{role} /ws/events")
            for method, path in requests:
                if PLANTED.search(send(chance.choice(self.nodes), method, path, key)[1]):
                    leaks.add(f"{role} {path}")
        for node in self.nodes:
            text = node.log.read_text("utf-8", errors="replace")
            text += "".join(
                send(node, "GET", path, "", "HEALTH_PORT")[1] for path in ("/", "/slot", "/metrics")
            )
            if found := PLANTED.search(text.replace("META-INF/", "")):
                leaks.add(f"log {found[0]}")
            for key in re.findall(r"aeth_[\w-]{20,}", text):
                if send(node, "GET", f"{API}/whoami", key)[0] == HTTPStatus.OK:
                    leaks.add("log bootstrap key")
        log(f"{len(requests)} requests with each role, and these leaks: {sorted(leaks)}")
        return leaks

    def keep_secrets(self) -> None:
        """This must be the last step, because the OPERATOR's writes change the cluster."""
        node = self.nodes[0]
        assert opens_websocket(node, ADMIN_KEY)
        assert PASSWORD in send(node, "GET", f"{API}/slices/config/{SLICE}", ADMIN_KEY)[1]
        for path in ("health", "metrics/prometheus", "nodes/status", f"nodes/status/{read_id(node)}"):
            assert send(node, "GET", f"{API}/{path}", KEYS["VIEWER"])[0] == HTTPStatus.OK, path
        with capturing(self.nodes) as packets:
            for each in self.nodes:  # The nodes forward these requests, and fetch the JAR from each other.
                assert send(each, "GET", JAR, ADMIN_KEY)[0] == HTTPStatus.OK
                assert PASSWORD in send(each, "GET", f"{API}/config", ADMIN_KEY)[1]
            assert not self.find_leaks(writes=True)
        traffic = b"".join(packets).decode("latin-1")
        log(f"{len(packets)} packets between the nodes")
        assert "GET /slot" in traffic, "the capture lacks the supervisors' plain requests"
        assert not PLANTED.findall(traffic)

    def leak_secrets(self) -> None:
        """The control, for nodes without the repairs `readers` and `bootstrap-key`."""
        places = (f"{API}/slices/config/{SLICE}", f"{API}/config/overrides", JAR, "/ws/events")
        assert self.find_leaks(writes=False) >= {"log bootstrap key", *(f"VIEWER {each}" for each in places)}


if __name__ == "__main__":
    local_cluster.main(SecretiveCluster)
