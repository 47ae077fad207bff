"""How the CLI reaches the management API of a cluster on AWS."""

import pytest
from attrs import evolve

from aether_infra.aws.remote.access import create_access
from aether_infra.clouds import load_config_text
from aether_infra.remote.deployment import DeployedCluster


@pytest.mark.parametrize(
    ("has_waf", "has_exec", "url"),
    [
        (True, True, ""),
        (True, False, "http://lb.example.com:8080"),
        (False, True, "http://lb.example.com:8080"),
    ],
)
def test_the_cli_bypasses_a_waf_if_it_has_a_tunnel(*, has_waf: bool, has_exec: bool, url: str) -> None:
    """AWS's core rule set blocks request bodies over 8 KB, which includes every application upload."""
    section = load_config_text('[cloud.aws]\nallowed_cidrs = []\nmanagement_cidrs = ["10.9.0.0/24"]').section(
        "aws"
    )
    resources = [
        ("aws_lb", {"dns_name": "lb.example.com"}),
        ("aws_ecs_service", {"name": "shop-node-1", "cluster": "c", "enable_execute_command": has_exec}),
        *[("aws_wafv2_web_acl_association", {"id": "acl"})] * has_waf,
    ]
    cluster = evolve(DeployedCluster.of(section), resources=resources)
    assert create_access(cluster).management_url == url
