"""Decides whether the CLI may send an API key to an address that it has found itself."""

import socket
from ipaddress import ip_address
from urllib.parse import urlsplit

from aether_infra.cluster.networks import is_private


def keeps_keys_private(url: str) -> bool:
    """Whether a URL is encrypted, or leads only to private addresses. A name that does not resolve does neither."""
    parts = urlsplit(url)
    if parts.scheme == "https":
        return True
    try:
        found = socket.getaddrinfo(parts.hostname, None, type=socket.SOCK_STREAM)
    except OSError:
        return False
    addresses = [ip_address(each[4][0]) for each in found]
    return all(each.is_loopback or (each.version == 4 and is_private(f"{each}/32")) for each in addresses)  # noqa: PLR2004
