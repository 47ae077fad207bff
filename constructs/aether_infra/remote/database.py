"""The way to the database that a cluster's stack has created."""

from collections.abc import Callable

from attrs import field, frozen

from aether_infra.remote.executables import Tunnel
from aether_infra.remote.inventory import PlatformNode


@frozen(kw_only=True)
class DatabaseAccess:
    """What a client needs to connect to PostgreSQL through a node, and to verify the server."""

    identifier: str
    host: str
    port: int
    name: str
    user: str
    password: str = field(repr=False)
    ca_certificates: str = field(repr=False)
    forward: Callable[[PlatformNode, int], Tunnel]
    """Forwards a local port through a node to the database."""
