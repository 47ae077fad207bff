"""The settings of the proxy that limits a node's concurrent requests: see `tools/node-image/haproxy.cfg`."""

from __future__ import annotations

from typing import Final

from attrs import frozen

MAX_LIMIT: Final = 5000
"""With its queue, the limit must stay below the number of connections that the proxy accepts."""
NEEDS_PROXY: Final = "needs HAProxy, which Aether's own image lacks"
BUILD_IMAGE: Final = "build the patched image: see `aether-infra docs image`"
VARIABLES: Final = {
    "AETHER_INFRA_MAX_CONCURRENT_REQUESTS": "limit",
    "AETHER_INFRA_PROXY_PORT": "port",
    "AETHER_INFRA_PROXY_NODE_PORT": "node_port",
    "AETHER_INFRA_PROXY_CONTROL_PORT": "control_port",
    "AETHER_INFRA_PROXY_TIMEOUT_SECONDS": "timeout_seconds",
}
"""The field of `Proxy` that each environment variable holds."""


@frozen(kw_only=True)
class Proxy:
    """HAProxy in a node's container. No firewall opens its two further ports."""

    limit: int
    port: int
    """The application port."""
    node_port: int
    """Where Aether serves the applications instead."""
    control_port: int
    """Where the supervisor reaches the proxy, on the loopback interface."""
    timeout_seconds: int
    """How long the proxy waits for a response."""

    @property
    def environment(self) -> dict[str, str]:
        """The variables that the proxy and the supervisor read."""
        return {variable: str(getattr(self, name)) for variable, name in VARIABLES.items()}
