"""Further steps for a cluster with `max_concurrent_requests`, whose containers run real HAProxy."""

from __future__ import annotations

import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from http import HTTPStatus

import faults
from local_cluster import OPERATOR_KEY, Node, containers, log, main
from stressed_cluster import StressedCluster

UNUSUAL_REQUESTS = (
    *(f"GET /ping HTTP/1.1\r\nCookie: {'x' * size}" for size in range(8000, 8200, 10)),
    *(f"GET /ping?{'x' * size} HTTP/1.1" for size in (3990, 4090)),
    *(f"GET /ping HTTP/1.1\r\nTag: a{chr(code)}b" for code in (0, 1, 9, 11, 13, 127, 255)),
    *(f"GET /ping HTTP/{version}" for version in ("1.0", "1.2", "2.0")),
    *(f"{line} HTTP/1.1" for line in ("HEAD /ping", "OPTIONS *", "GET /%zz", "G!T /ping", "CONNECT shop:80")),
    *(f"POST /ping HTTP/1.1\r\nContent-Length: {length}" for length in ("0, 0", "00", "+0")),
    "POST /ping HTTP/1.1\r\nExpect: nothing",
    "GET /ping HTTP/1.1\r\nConnection: upgrade\r\nUpgrade: websocket",
)
"""The first lines of requests that are near the limits of Netty's decoder, or beyond them."""


def send_raw(node: Node, start: str) -> bytes:
    """Send a request as it is, and return the start of the response."""
    with socket.create_connection((node.address, node.application_port), 60) as client:
        client.sendall(f"{start}\r\nHost: shop:80\r\nX-API-Key: {OPERATOR_KEY}\r\n\r\n".encode("latin-1"))
        return client.recv(2**16)


def ping(node: Node) -> int:
    return node.get(node.options.application_path, port=node.application_port, timeout_seconds=60)[0]


class LimitedCluster(StressedCluster):
    """A cluster with an application. Only `shed` needs fake nodes."""

    def lose_nothing(self) -> None:
        """No request may have failed since `load`."""
        failed, sent = self.clients.count()
        log(f"{failed} of {sent} requests failed")
        assert sent
        assert not failed

    def send_unusual_requests(self) -> None:
        """None of them may harm the next client, who gets the same connection to Aether."""
        node = self.nodes[0]
        assert send_raw(node, f"GET /ping HTTP/1.1\r\nCookie: {'x' * 9216}").startswith(b"HTTP/1.1 431")
        assert ping(node) == HTTPStatus.OK
        for start in UNUSUAL_REQUESTS:
            with suppress(ConnectionResetError):
                log(f"{start[:60]!r}, {len(start)} bytes: {send_raw(node, start)[:12]!r}")
            assert [ping(node) for _ in range(4)] == [HTTPStatus.OK] * 4

    def shed(self) -> None:
        """Fill every node with requests that wait. Operators must see it, and the nodes must stay as they are."""
        requests = []
        with ThreadPoolExecutor(100) as clients, self.undisturbed(self.nodes):
            for node in self.nodes:
                node.get("/fake/block", change=b"{}")
            with faults.repeating(lambda: requests.extend(clients.submit(ping, n) for n in self.nodes), 0.1):
                self.wait_for_problem("shedding")
            for node in self.nodes:
                node.get("/fake/unblock", change=b"{}")
        statuses = [each.result() for each in requests]
        assert {HTTPStatus.OK, HTTPStatus.SERVICE_UNAVAILABLE} <= set(statuses)
        shed = statuses[:: len(self.nodes)].count(HTTPStatus.SERVICE_UNAVAILABLE)
        counter = f"aether_infra_requests_shed_total {shed}"
        self.wait_for(counter, lambda: counter in self.nodes[0].metrics())
        self.wait_for_recovery()

    def disturb_proxies(self) -> None:
        """Kill one proxy, and freeze another. Their nodes may leave the load balancer, but must not restart."""
        first, *others, last = self.nodes
        processes = list(map(Node.java, self.nodes))
        with (
            self.undisturbed(others),
            faults.signal_process(first, "proxy", signal.SIGKILL) as is_replaced,
            faults.signal_process(last, "proxy", signal.SIGSTOP) as is_thawed,
        ):
            self.wait_for("both proxies are replaced", lambda: is_replaced() and is_thawed())
            self.wait_for_recovery()
        assert processes == list(map(Node.java, self.nodes)), "a node has restarted"

    def drain(self) -> None:
        """A node must respond with 503 until it has joined, and keep serving while it drains as on a VM."""
        node = self.nodes[-1]
        starts = node.starts
        node.definition.containers[0]["environment"]["DRAIN_SECONDS"] = "3600"
        self.kill_containers({node: 5})
        self.wait_for("the new node responds with 503", lambda: ping(node) == HTTPStatus.SERVICE_UNAVAILABLE)
        self.wait_for_recovery()
        os.kill(containers.first_process(node.containers[0].process.pid), signal.SIGTERM)
        self.wait_for("the node drains", lambda: not node.serves(""))
        assert (ping(node), node.starts) == (HTTPStatus.OK, starts + 1)
        self.wait_for(
            "the proxy drains", lambda: send_raw(node, "GET /health/ HTTP/1.1").startswith(b"HTTP/1.1 503")
        )
        assert b"connection: close" in send_raw(node, "GET /ping HTTP/1.1")

    def close_idle_connection(self) -> None:
        """A node that is to restart must end a silent client's connection first, and keep its proxy working."""
        node = self.nodes[1]
        java = node.java()
        with socket.create_connection((node.address, node.application_port), 120) as client:
            client.sendall(b"GET /health HTTP/1.1\r\nHost: shop\r\n\r\n")
            assert b"connection: close" not in client.recv(2**16)
            node.get("/fake/lose", change=b"{}")
            while client.recv(2**16):
                pass
        self.wait_for("the node restarts", lambda: node.java() != java)
        self.wait_for_recovery()
        assert b"connection: close" not in send_raw(node, "GET /ping HTTP/1.1")


if __name__ == "__main__":
    main(LimitedCluster)
