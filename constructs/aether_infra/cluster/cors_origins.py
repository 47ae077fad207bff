"""The origins whose pages may read the responses of a cluster's applications.

Nodes compare the header `Origin` with each entry as a string, so an entry must be spelled as a browser
spells it. Source: https://html.spec.whatwg.org/multipage/browsers.html#ascii-serialisation-of-an-origin
"""

import re
from ipaddress import IPv4Address, IPv6Address
from typing import Final

VARIABLE: Final = "AETHER_INFRA_CORS_ORIGINS"
"""The environment variable from which a node reads the origins, separated by commas."""
ANY_ORIGIN: Final = "*"
DEFAULT_PORTS: Final = {"http": 80, "https": 443}
APP_SCHEMES: Final = ("app", "capacitor", "chrome-extension", "ionic", "moz-extension", "tauri")
"""The schemes of pages in desktop apps, mobile apps and browser extensions."""
PORTS: Final = range(1, 65536)
HOST: Final = r"[a-z0-9_-]+(?:\.[a-z0-9_-]+)*|\[[0-9a-f:]+\]"
URL: Final = re.compile(r"(?P<scheme>[^:/]+)://(?P<authority>[^/?#]*)(?P<rest>.*)", re.DOTALL)
AUTHORITY: Final = re.compile(rf"(?P<host>{HOST})(?::(?P<port>[0-9]{{1,5}}))?")
NORMALIZED: Final = rf"[a-z-]+://(?:{HOST})(?::[0-9]+)?"
"""Matches what `normalize_origin` returns, except for `ANY_ORIGIN`. Terraform can read this pattern."""


def normalize_origin(text: str) -> str:
    """An origin as a browser sends it: in lower case, and without a default port or a slash.

    Raises:
        ValueError: the origin is invalid. The message says how to correct it, and does not repeat the origin.
    """
    origin = text.strip()
    if origin == ANY_ORIGIN:
        return origin
    if "," in origin:
        raise ValueError("write each origin as an entry of its own, without commas")
    if ANY_ORIGIN in origin:
        raise ValueError('list each origin in full, or use only "*" to allow all of them')
    if not origin.isascii():
        raise ValueError('write an international host name in its ASCII form, which starts with "xn--"')
    if origin.lower() == "null" or origin.lower().startswith("file:"):
        raise ValueError(
            "local files share their origin with sandboxed pages of any site: serve the page over HTTP"
        )
    url = URL.fullmatch(origin.lower())
    if not url or url["scheme"] not in {*DEFAULT_PORTS, *APP_SCHEMES}:
        raise ValueError('start it with "https://" or "http://"')
    if url["rest"] not in {"", "/"}:
        raise ValueError(
            "remove everything after the host and the port: all pages of a site have the same origin"
        )
    return f"{url['scheme']}://{_normalize_authority(url['authority'], DEFAULT_PORTS.get(url['scheme']))}"


def includes_origin(wide: str, narrow: str) -> bool:
    """Whether one normalized entry allows every page that another allows."""
    return wide in {ANY_ORIGIN, narrow}


def _normalize_authority(text: str, default_port: int | None) -> str:
    authority = AUTHORITY.fullmatch(text)
    if not authority:
        raise ValueError("write only a host name or an IP address, and an optional port")
    host = _normalize_host(authority["host"])
    port = int(authority["port"]) if authority["port"] else default_port
    if port == default_port:
        return host
    if port not in PORTS:
        raise ValueError(f"use a port from {PORTS[0]} to {PORTS[-1]}")
    return f"{host}:{port}"


def _normalize_host(host: str) -> str:
    try:
        if host.startswith("["):
            return f"[{IPv6Address(host[1:-1])}]"
        # A browser reads a host that ends in a number as an IPv4 address, and rewrites forms such as `127.1`.
        return str(IPv4Address(host)) if host.rpartition(".")[2].isdigit() else host
    except ValueError:
        raise ValueError('write the IP address in its usual form, such as "127.0.0.1" or "[::1]"') from None
