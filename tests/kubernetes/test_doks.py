"""The load balancer in front of the node ports of DOKS."""

from typing import Any

import pytest


@pytest.mark.further
def test_the_load_balancer_checks_the_traffic_port_with_the_path_that_drains(synthesize: Any) -> None:
    stack = synthesize("[cloud.digitalocean]")["digitalocean"]
    (balancer,) = stack["resource"]["digitalocean_loadbalancer"].values()
    assert balancer["healthcheck"].items() >= {"protocol": "http", "port": 30070, "path": "/health/"}.items()
