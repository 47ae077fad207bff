"""`aether-infra tunnel --database`: forward a local port to the cluster's database, for `psql`."""

import re
import shlex
import socket
import struct
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from time import sleep
from typing import Final

import click

from aether_infra.messages.progress import report
from aether_infra.remote.database import DatabaseAccess
from aether_infra.remote.executables import AccessError, private_file
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.local_ports import LOOPBACK
from aether_infra.remote.tunnels import PROBE_SECONDS

CHECK_SECONDS = 30.0
"""RDS logs each probe as a failed handshake, so they are rarer than those of a node."""
SSL_REQUEST: Final = struct.pack("!II", 8, 80877103)
"""Source: https://www.postgresql.org/docs/current/protocol-message-formats.html."""


@contextmanager
def prepare_psql(database: DatabaseAccess, port: int) -> Iterator[str]:
    """Yield the command that connects to the tunnel. Its files of the password and the CA last for the block.

    `host` is the name that the certificate must have, and `hostaddr` is where `psql` connects. Another program that
    takes the port therefore gets no password.
    """
    fields = (database.host, port, "*", database.user, database.password)
    entry = ":".join(re.sub(r"[:\\]", r"\\\g<0>", str(each)) for each in fields)
    with private_file(f"{entry}\n") as password_file, private_file(database.ca_certificates) as ca_file:
        settings = {
            "host": database.host,
            "hostaddr": LOOPBACK,
            "port": port,
            "dbname": database.name,
            "user": database.user,
            "sslmode": "verify-full",
            "sslrootcert": ca_file,
            "passfile": password_file,
        }
        yield shlex.join(["psql", " ".join(f"{name}={_quote(str(each))}" for name, each in settings.items())])


def _quote(value: str) -> str:
    """Escape a value of a connection string, such as a path on Windows."""
    return re.sub(r"[\s'\\]", r"\\\g<0>", value)


def forward_database(
    database: DatabaseAccess,
    find_nodes: Callable[[], Sequence[PlatformNode]],
    port: int,
    lines: Sequence[str],
) -> None:
    """Forward the port through the first node that reaches the database, until that stops working.

    Raises:
        AccessError: no node reaches the database.
    """
    failures = []
    for node in sorted((each for each in find_nodes() if each.target), key=lambda each: not each.ready):
        try:
            with database.forward(node, port) as is_open:
                if not responds(port):
                    failures.append(f"{node.name}: the database {database.identifier} does not respond")
                    continue
                click.echo(
                    f"{LOOPBACK}:{port} leads to the database {database.identifier}, through {node.name}"
                )
                click.echo("\n".join(lines))
                while is_open() and responds(port):  # The probes also keep an idle session open.
                    sleep(CHECK_SECONDS)
        except AccessError as error:
            failures.append(f"{node.name}: {error.message}")
        else:
            report(f"The database stopped responding through {node.name}. Reconnecting")
            return
    raise AccessError("\n  ".join(failures) or "the cluster has no running node to connect through")


def responds(port: int) -> bool:
    """Ask the server behind a local port whether it offers TLS. A tunnel accepts connections even without a server."""
    try:
        with socket.create_connection((LOOPBACK, port), PROBE_SECONDS) as connection:
            connection.sendall(SSL_REQUEST)
            return connection.recv(1) == b"S"
    except OSError:
        return False
