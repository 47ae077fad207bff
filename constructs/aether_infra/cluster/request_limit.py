"""How `max_concurrent_requests` reaches the nodes: see `bundle/supervisor/main/limit-requests.sh`."""

from typing import Final

MAX_LIMIT: Final = 5000
LIMIT_VARIABLE: Final = "AETHER_INFRA_MAX_CONCURRENT_REQUESTS"
TIMEOUT_VARIABLE: Final = "AETHER_INFRA_PROXY_TIMEOUT_SECONDS"
"""How long a node waits for a request, and for its response. Users set it to suit their own load balancer."""
