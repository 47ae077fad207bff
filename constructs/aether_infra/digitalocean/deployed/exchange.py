"""A gossip service that shares the core nodes' addresses and the cluster's keys. It runs on every Droplet.

DigitalOcean has no private DNS and no secret store, and assigns private addresses itself. Terraform gives each core
Droplet the addresses of the existing ones. From then on, Droplets exchange entries, and the highest version wins:

    name               version       value
    node-2             Droplet id    private address
    AETHER_API_KEYS    timestamp     the keys

There is no authentication: the firewall admits only the cluster's Droplets. The script needs only Python 3.9.

Commands:
    serve      exchange entries continuously, and write the files for the node's container
    new-keys   replace the keys; nodes use them after their next restart
    leave      wait until this core node may stop, before its Droplet shuts down
"""

from __future__ import annotations

import hashlib
import json
import os
import secrets
import sys
import threading
import time
import urllib.request
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any

from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP, blocking_nodes

SETTINGS = "/etc/aether/exchange.json"
KNOWN = "/var/lib/aether/exchange.json"
HOSTS = "/run/aether-hosts"
KEYS = "/run/aether-keys"
PORT = 1000
METADATA = "http://169.254.169.254/metadata/v1/"
PROTECTED = "aether-protected"
INTERVAL_SECONDS = 5
LEAVE_SECONDS = 900


class Exchange:
    """This Droplet's copy of the entries. Creating one writes nothing, so any process can read them.

    Args:
        root: prefix of all paths, for tests.
    """

    def __init__(self, root: str = "") -> None:
        settings = json.loads(Path(root + SETTINGS).read_bytes())
        self.node_id: str = settings["node_id"]
        """Empty on workers and the manager, which only poll."""
        self.node_ids: list[str] = settings["node_ids"]
        self.readiness: str = settings["readiness"]
        """The ports and paths that show whether a node votes, serves and runs."""
        self.lock = threading.Lock()
        self.hosts, self.keys, self.state_file = (Path(root + path) for path in (HOSTS, KEYS, KNOWN))
        pairs = [pair.split("=") for pair in settings["addresses"].split(",") if pair]
        self.known: dict[str, list[Any]] = {node_id: [0, address] for node_id, address in pairs}
        self.load()

    def load(self) -> None:
        """Read the saved entries."""
        with suppress(FileNotFoundError, ValueError):  # the other Droplets replace a damaged file's entries
            self.known.update(json.loads(self.state_file.read_bytes()))

    def learn(self, entries: dict[str, list[Any]]) -> None:
        """Merge entries, keeping the highest version of each."""
        with self.lock:
            entries = {**client_key({**self.known, **entries}), **entries}
            newer = {name: entry for name, entry in entries.items() if entry > self.known.get(name, [-1])}
            if newer:
                self.known = {**self.known, **newer}
                self.write_files()

    def write_files(self) -> None:
        """Write the files for the container, and save the entries for the next boot."""
        addresses = {node_id: self.known[node_id][1] for node_id in self.node_ids if node_id in self.known}
        self.hosts.touch()
        self.hosts.chmod(0o644)
        with self.hosts.open("r+") as file:  # in place, because the file is bind-mounted into the container
            file.write("127.0.0.1 localhost\n")
            file.writelines(f"{address} {node_id}\n" for node_id, address in addresses.items())
            file.truncate()
        replace_file(self.state_file, json.dumps(self.known))
        keys = [f"{name}={value}\n" for name, (_, value) in sorted(self.known.items()) if name.isupper()]
        replace_file(self.keys, "".join(keys))

    def others(self) -> list[str]:
        """Addresses of the other core nodes."""
        return [self.known[name][1] for name in self.node_ids if name in self.known and name != self.node_id]

    def ask(self, address: str) -> None:
        """Exchange all entries with another Droplet."""
        body = json.dumps(self.known).encode()
        with urllib.request.urlopen(f"http://{address}:{PORT}/", body, timeout=3) as response:
            self.learn(json.load(response))

    def start_server(self) -> ThreadingHTTPServer:
        """Serve other Droplets on the private address."""
        exchange = self

        class Handler(BaseHTTPRequestHandler):
            timeout = 10

            def do_POST(self) -> None:
                exchange.learn(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
                self.send_response(200)
                self.end_headers()
                self.wfile.write(json.dumps(exchange.known).encode())

            def log_message(self, *_: Any) -> None:
                pass  # Droplets poll every few seconds

        server = ThreadingHTTPServer((self.known[self.node_id][1], PORT), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return server


def replace_file(path: Path, text: str) -> None:
    """Write a private file, so that it has either its old or its new content after a crash."""
    with NamedTemporaryFile("w", dir=path.parent, delete=False) as file:
        file.write(text)
        file.flush()
        os.fsync(file)
    Path(file.name).replace(path)


def read_metadata(path: str) -> str:
    """Read a value from the Droplet's metadata."""
    with urllib.request.urlopen(METADATA + path, timeout=5) as response:  # noqa: S310
        return bytes(response.read()).decode()


def new_keys() -> dict[str, list[Any]]:
    """Generate the keys of the management API and the secret of the cluster."""
    operator, own, client, cluster = (secrets.token_hex(24) for _ in range(4))
    keys = {
        "AETHER_API_KEY": own,
        "AETHER_API_KEYS": f"<API keys of {operator} and {own}>",
        "AETHER_CLIENT_KEY": client,
        "AETHER_CLUSTER_SECRET": cluster,
    }
    return {name: [int(time.time()), value] for name, value in keys.items()}


def client_key(known: dict[str, list[Any]]) -> dict[str, list[Any]]:
    """Derive the client key of a cluster that was created without one. All Droplets derive the same key."""
    if "AETHER_CLIENT_KEY" in known or "AETHER_CLUSTER_SECRET" not in known:
        return {}
    created, secret = known["AETHER_CLUSTER_SECRET"]
    return {"AETHER_CLIENT_KEY": [created, hashlib.sha256(f"client {secret}".encode()).hexdigest()]}


def probe(exchange: Exchange, node_id: str, path: str) -> object:
    """Return the status of a node's response, or the class of the error."""
    try:
        with urllib.request.urlopen(f"http://{exchange.known[node_id][1]}{path}", timeout=3):
            return 200
    except urllib.error.HTTPError as error:
        return error.code
    except (KeyError, OSError) as error:
        return type(getattr(error, "reason", error))


def observe(exchange: Exchange, node_id: str) -> str:
    """Ask a core node's supervisor whether the node votes. During an election, it only serves."""
    found = [probe(exchange, node_id, path) for path in exchange.readiness.split()]
    if 200 in found[:2]:  # noqa: PLR2004
        return UP
    return DOWN if found[:2] == [404, 404] or found[2] is ConnectionRefusedError else UNKNOWN


def join(exchange: Exchange, droplet_id: int, address: str) -> None:
    """Publish a core node's address. The first Droplet of a new cluster generates the keys."""
    keys = {} if exchange.others() or exchange.state_file.exists() else new_keys()
    exchange.learn({exchange.node_id: [droplet_id, address], **keys})


def serve(exchange: Exchange) -> None:
    """Exchange entries until the process is stopped."""
    exchange.state_file.parent.mkdir(exist_ok=True)
    if exchange.state_file.exists():  # a reboot has emptied /run
        exchange.write_files()
    if exchange.node_id:
        join(exchange, int(read_metadata("id")), read_metadata("interfaces/private/0/ipv4/address"))
        exchange.start_server()
    while True:
        for address in exchange.others():
            with suppress(OSError, ValueError):  # that Droplet is down
                exchange.ask(address)
        time.sleep(INTERVAL_SECONDS)


def leave(exchange: Exchange) -> None:
    """Wait until this core node may stop, unless its Droplet is known to be unprotected."""
    deadline = time.monotonic() + LEAVE_SECONDS
    while time.monotonic() < deadline:
        with suppress(OSError):
            if PROTECTED not in read_metadata("tags/").split():
                return
        exchange.load()  # a replaced Droplet has a new address
        states = {node_id: observe(exchange, node_id) for node_id in exchange.node_ids}
        if not blocking_nodes(exchange.node_id, states):
            return
        time.sleep(INTERVAL_SECONDS)


def main(command: str) -> None:
    """Run a command."""
    exchange = Exchange()
    if command == "new-keys":
        exchange.known.update(new_keys())
        exchange.ask(exchange.known[exchange.node_id][1])
    else:
        {"serve": serve, "leave": leave}[command](exchange)


if __name__ == "__main__":
    main(sys.argv[1])
