"""A list of CIDR ranges is judged by its union."""

import json
from ipaddress import IPv4Network

import pytest
from cdktf import App, TerraformStack

from aether_infra import ConfigError, digitalocean
from aether_infra.clouds import load_config_text
from aether_infra.cluster.networks import ANYWHERE, covers_internet

HALVES = ["0.0.0.0/1", "128.0.0.0/1"]
DROPLETS = '[cloud.digitalocean]\ncompute = "vm"\nssh_key_ids = ["512189"]\nmanagement_cidrs = %s'


def all_except(cidr: str) -> list[str]:
    return list(map(str, IPv4Network(ANYWHERE).address_exclude(IPv4Network(cidr))))


@pytest.mark.parametrize(
    ("cidrs", "expected"),
    [
        ([ANYWHERE], True),
        (HALVES, True),
        (["${var.office}", "128.0.0.0/2", "192.0.0.0/3", "0.0.0.0/1", "1.2.3.4/32"], True),
        (all_except("10.0.0.0/8"), True),
        (all_except("8.8.8.8/32"), False),
        (["0.0.0.0/1", "${var.office}"], False),
        ([], False),
    ],
)
def test_ranges_cover_the_internet_together(cidrs: list[str], *, expected: bool) -> None:
    assert covers_internet(cidrs) == expected


def judge(text: str) -> list[str]:
    try:
        return [each.message for each in load_config_text(text).warnings]
    except ConfigError as error:
        return [each.message for each in error.problems]


@pytest.mark.parametrize(
    ("template", "message"),
    [
        ('cloud.domain = "a.acme.io"\n[cloud.aws]\nmanagement_cidrs = %s', "exposes the management API"),
        (
            '[cloud.aws]\ncompute = "eks"\nendpoint_public = true\nauthorized_cidrs = %s',
            "exposes the Kubernetes API",
        ),
        ("[cloud.digitalocean]\nauthorized_cidrs = %s", "exposes the Kubernetes API"),
        (
            '[cloud.aws]\nplain_http = true\nallowed_prefix_list_ids = ["pl-82a045eb"]\nallowed_cidrs = %s',
            "has no effect while allowed_cidrs admits everyone",
        ),
    ],
)
def test_two_halves_are_judged_like_the_whole(template: str, message: str) -> None:
    found = judge(template % json.dumps([*HALVES, "10.1.0.0/16"]))
    assert found == judge(template % json.dumps([ANYWHERE, "10.1.0.0/16"]))
    assert message in " ".join(found)


def test_droplets_never_open_ssh_to_the_internet() -> None:
    with pytest.raises(ConfigError, match="together open SSH to the internet"):
        load_config_text(DROPLETS % json.dumps(HALVES))
    load_config_text(DROPLETS % json.dumps(HALVES), safeguards=False)  # A deployed cluster stays operable.
    load_config_text(DROPLETS % json.dumps(["198.51.100.0/24"]))
    with pytest.raises(ValueError, match="together open SSH to the internet"):
        digitalocean.VmCluster(
            TerraformStack(App(), "shop"),
            "nodes",
            name="shop",
            image="node:1",
            ssh_key_ids=["512189"],
            management_cidrs=HALVES,
        )
