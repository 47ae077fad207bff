"""Which addresses the CLI may move to."""

import pytest

from aether_infra.applications.failover import find_peers

ADDRESSES = {"node-1": "10.0.0.1", "node-2": "10.0.0.2", "node-3": "8.8.8.8", "node-4": "example.com/"}


def test_only_private_addresses_receive_the_key() -> None:
    assert find_peers("http://10.0.0.2:8080", ADDRESSES) == ["http://10.0.0.1:8080", "http://10.0.0.2:8080"]


@pytest.mark.parametrize("url", ["http://127.0.0.1:8080", "https://shop.example.com:8080"])
def test_a_tunnel_or_load_balancer_is_not_bypassed(url: str) -> None:
    assert not find_peers(url, ADDRESSES)
