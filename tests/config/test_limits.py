"""Cloud limits on the number of CIDR ranges."""

import json
import re

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.errors import ConfigError, Problem

RULES = 60
"""Default quota of rules in an AWS security group."""
GROUP_LIMIT = 1000
"""The most to which that quota can be raised."""
AZURE = 'cloud.azure.subscription_id = "00000000-0000-0000-0000-000000000000"'
EKS = 'cloud.aws.compute = "eks"\ncloud.aws'
GCP = 'cloud.gcp.project = "my-project"\ncloud.gcp'
ORACLE = """
cloud.oracle.compartment_id = "ocid1.compartment.oc1..aaaa"
cloud.oracle.tenancy_id = "ocid1.tenancy.oc1..aaaa"
cloud.oracle"""


@pytest.mark.parametrize(
    ("maximum", "network", "key"),
    [
        (40, "203.0.{}.{}/32", f"{EKS}.endpoint_public = true\ncloud.aws.authorized_cidrs"),
        (GROUP_LIMIT - 10, "203.0.{}.{}/32", "cloud.aws.egress_cidrs"),
        (199, "203.0.{}.{}/32", f"{AZURE}\ncloud.azure.endpoint_public = true\ncloud.azure.authorized_cidrs"),
        (100, "10.9.{}.{}/32", f"{GCP}.authorized_cidrs"),
        (110, "10.9.{}.{}/32", f"{ORACLE}.authorized_cidrs"),
    ],
)
def test_rejects_one_cidr_range_more_than_the_limit(maximum: int, network: str, key: str) -> None:
    load(key, network, maximum)
    with pytest.raises(ConfigError) as error:
        load(key, network, maximum + 1)
    (problem,) = error.value.problems
    assert key.endswith(problem.path)
    assert {maximum, GROUP_LIMIT} & set(map(int, re.findall(r"\d+", problem.message)))


@pytest.mark.parametrize(
    ("maximum", "network", "key"),
    [
        (RULES, "203.0.{}.{}/32", "cloud.aws.plain_http = true\ncloud.aws.allowed_cidrs"),
        (
            RULES // 2,
            "203.0.{}.{}/32",
            'cloud.domain = "a.example.com"\ncloud.aws.allowed_cidrs',
        ),  # HTTP and HTTPS
        (50, "203.0.{}.{}/32", "cloud.aws.egress_cidrs"),
        (50, "10.9.{}.{}/32", "cloud.aws.region = 'eu-west-1'\ncloud.manager.allowed_cidrs"),
        (50, "10.9.{}.{}/32", f"{EKS}.authorized_cidrs"),
    ],
)
def test_warns_of_one_cidr_range_more_than_the_quota(maximum: int, network: str, key: str) -> None:
    (problem,) = load(key, network, maximum + 1) - load(key, network, maximum)
    assert key.endswith(problem.path)
    assert f"the default quota is {RULES}" in problem.message
    assert "quota" not in str(load(key, network, maximum))


def load(key: str, network: str, count: int) -> set[Problem]:
    """Load a file with this many CIDR ranges in a key, and return its warnings."""
    networks = [network.format(*divmod(number, 256)) for number in range(count)]
    return set(load_config_text(f"{key} = {json.dumps(networks)}").warnings)
