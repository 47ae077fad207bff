"""HAProxy with the health check of a target group. It neither retries nor fails open."""

import csv
import socket
import subprocess
import threading
import time
from collections.abc import Mapping, Sequence
from typing import Any

from local_cluster import GATEWAY, WORK, Node

from rig.load import TIMEOUT_SECONDS

SOCKET = WORK / "haproxy.sock"
CONFIGURATION = """
global
  nbthread 1
  stats socket {socket} level admin
listen nodes
  bind {address}:80
  mode http
  balance roundrobin
  retries 0
  http-reuse always
  timeout connect {timeout}s
  timeout check {timeout}s
  timeout client {request_seconds}s
  timeout server {request_seconds}s
  option httpchk GET {path}
  http-check expect status {matcher}
  # HAProxy would close an idle connection with a reset, for which Aether logs an error.
  default-server pool-purge-delay 1h
  default-server check port {port} inter {interval}s rise {healthy_threshold} fall {unhealthy_threshold}
"""


class Balancer:
    """A running load balancer, which ends with the cluster's namespaces. Its nodes may start later."""

    def __init__(self, nodes: Sequence[Node], check: Mapping[str, Any]) -> None:
        self.addresses = {node: node.address for node in nodes}
        text = CONFIGURATION.format(socket=SOCKET, address=GATEWAY, request_seconds=TIMEOUT_SECONDS, **check)
        for node in nodes:
            state = "" if node.address else " disabled"
            text += f"  server {node.id} {node.address or GATEWAY}:{node.application_port}{state}\n"
        file = WORK / "haproxy.cfg"
        file.write_text(text, "utf-8")
        subprocess.run(["haproxy", "-D", "-f", file], check=True, timeout=60)

    def register(self) -> None:
        """Do what ECS does: deregister a container before it stops, and register a new one as unhealthy."""
        for node, known in self.addresses.items():
            address = node.address if node.is_registered else ""
            if address == known:
                continue
            self.addresses[node] = address
            changes = [f"addr {address}", "state ready", "health down"] if address else ["state maint"]
            _execute(";".join(f"set server nodes/{node.id} {change}" for change in changes))

    def follow(self) -> None:
        """Call `register` in the background from now on."""

        def register_forever() -> None:
            while True:
                self.register()
                time.sleep(0.2)

        threading.Thread(target=register_forever, daemon=True).start()

    def targets(self) -> set[str]:
        """The ids of the nodes that get requests."""
        servers = csv.DictReader(_execute("show stat -1 4 -1"))
        return {server["svname"] for server in servers if server["status"].startswith("UP")}


def _execute(command: str) -> list[str]:
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(60)
        connection.connect(str(SOCKET))
        connection.sendall(f"{command}\n".encode())
        return connection.makefile().readlines()
