"""Further steps for a cluster with `max_concurrent_requests`."""

import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor
from http import HTTPStatus

import faults
from local_cluster import OPERATOR_KEY, Node, containers, log, main
from stressed_cluster import StressedCluster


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
            "the check of a node port fails",
            lambda: send_raw(node, "GET /health/ HTTP/1.1").startswith(b"HTTP/1.1 503"),
        )
        assert b"connection: close" in send_raw(node, "GET /ping HTTP/1.1").lower()


if __name__ == "__main__":
    main(LimitedCluster)
