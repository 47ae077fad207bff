"""A load balancer that its clients cannot reach gets a warning, in files and constructs, and its remedies work."""

from typing import Any

import pytest
import tomli_w
from cdktf import App
from team_stacks import IMAGE, TeamStack

from aether_infra import aws, azure, gcp
from aether_infra.cli.doctor import list_executables
from aether_infra.cli.options import load_preflight
from aether_infra.clouds import load_config_text
from aether_infra.cluster import networks
from aether_infra.errors import ConfigError

PRIVATE = ["10.8.0.0/16"]
PUBLIC = ["203.0.113.0/24"]
NOBODY = "so nobody can reach"
COMPUTE_TYPES = [
    ("aws", "FargateCluster"),
    ("azure", "VmCluster"),
    ("gcp", "VmCluster"),
    ("oracle", "VmCluster"),
    ("aws", "EksCluster"),
    ("azure", "AksCluster"),
    ("gcp", "GkeCluster"),
    ("oracle", "OkeCluster"),
]


def load(cloud: str = "aws", domain: str = "shop.example.com", **keys: Any) -> Any:
    table = {"image": IMAGE, cloud: keys, **({"domain": domain} if domain else {})}
    return load_config_text(tomli_w.dumps({"cloud": table}))


def range_warnings(config: Any) -> list[str]:
    return [
        str(each) for each in config.warnings if each.path.endswith(("allowed_cidrs", "management_cidrs"))
    ]


def find_warnings(cluster: Any) -> list[str]:
    return [
        each.data for each in cluster.node.metadata if each.type == "@cdktf/warn" and " reach " in each.data
    ]


@pytest.mark.parametrize(
    ("keys", "warning", "remedies"),
    [
        pytest.param(
            {"management_cidrs": PRIVATE},
            "management_cidrs: lists only private ranges",
            {
                "list your public addresses": {"management_cidrs": PUBLIC},
                "remove it, so that the CLI uses a tunnel": {"management_cidrs": []},
            },
            id="a VPN manages a public service",
        ),
        pytest.param(
            {"allowed_cidrs": PRIVATE, "management_cidrs": PUBLIC},
            "allowed_cidrs: lists only private ranges",
            {
                "list your clients' public addresses": {"allowed_cidrs": PUBLIC},
                "remove the public ranges from management_cidrs": {"management_cidrs": []},
            },
            id="a public address manages an internal service",
        ),
    ],
)
def test_the_remedies_for_a_file_work(keys: dict[str, Any], warning: str, remedies: dict[str, Any]) -> None:
    config = load(**keys)
    [found] = range_warnings(config)
    assert found.startswith(f"cloud.aws.{warning}")
    assert NOBODY in found
    assert config.section("aws").is_internet_facing  # as deployed, so nothing is replaced
    for advice, change in remedies.items():
        assert advice in found
        assert range_warnings(load(**keys | change)) == []


def test_advice_against_plain_http_does_not_lock_the_cli_out() -> None:
    with pytest.raises(ConfigError, match="set domain in") as shared:
        load(domain="", management_cidrs=PUBLIC)
    assert "private" not in str(shared.value)
    assert range_warnings(load(management_cidrs=PUBLIC)) == []
    with pytest.raises(ConfigError, match="list only private ranges"):
        load(domain="", allowed_cidrs=[], management_cidrs=PUBLIC)
    assert range_warnings(load(domain="", allowed_cidrs=[], management_cidrs=PRIVATE)) == []


def test_advice_for_a_public_range_names_what_else_it_needs() -> None:
    public_address = {"management_cidrs": [networks.NOBODY]}
    [found] = range_warnings(load(domain="", allowed_cidrs=PRIVATE, **public_address))
    assert "set domain in" in found
    assert "plain_http = true" in found
    for remedy in ({}, {"domain": "", "plain_http": True}):
        assert range_warnings(load(allowed_cidrs=PUBLIC, **public_address, **remedy)) == []
        assert "HTTPS" not in str(range_warnings(load(allowed_cidrs=PRIVATE, **public_address, **remedy)))


def test_advice_against_mixed_ranges_does_not_lock_the_cli_out() -> None:
    [found] = range_warnings(load(management_cidrs=PRIVATE + PUBLIC))
    assert found.endswith("(remove 10.8.0.0/16)")


def test_doctor_does_not_count_a_management_url_that_admits_nobody() -> None:
    public, private = (
        load(management_cidrs=each, execute_command=False).section("aws") for each in (PUBLIC, PRIVATE)
    )
    assert not load_preflight(public).check_route().fix
    assert "execute_command" in load_preflight(private).check_route().fix
    section = load(management_cidrs=PRIVATE).section("aws")
    assert not load_preflight(section).check_route().fix
    assert "session-manager-plugin" in [each.name for each in list_executables(section)["status"]]


def test_a_cloud_with_a_load_balancer_for_each_port_needs_no_warning() -> None:
    assert range_warnings(load("digitalocean", management_cidrs=PRIVATE)) == []


@pytest.mark.further
@pytest.mark.parametrize(("cloud", "class_name"), COMPUTE_TYPES)
def test_constructs_compare_the_ranges_with_the_load_balancer(cloud: str, class_name: str) -> None:
    stack = TeamStack(App(), "shop", cloud, class_name)
    parts = stack.add_parts()

    def warn(name: str, **arguments: Any) -> list[str]:
        return find_warnings(stack.add_cluster(name, max_nodes=None, **parts, **arguments))

    [public] = warn("public", public=True, allowed_cidrs=PRIVATE)
    assert public.startswith("allowed_cidrs: lists only private ranges")
    [internal] = warn("internal", allowed_cidrs=PUBLIC)
    assert "the load balancer is internal, so the internet cannot reach the applications" in internal
    assert "plain_http=True" in public
    assert "plain_http=True" in internal
    assert warn("fixed", public=True, allowed_cidrs=PUBLIC, plain_http=True) == []


@pytest.mark.further
@pytest.mark.parametrize(("cloud", "class_name"), COMPUTE_TYPES[:3])
def test_a_teams_public_load_balancer_admits_only_the_network_by_default(cloud: str, class_name: str) -> None:
    def warn(**arguments: Any) -> list[str]:
        stack = TeamStack(App(), "shop", cloud, class_name)
        parts = stack.add_parts("network")
        shared = {"name": "edge", "public": True, **parts}
        if cloud == "azure":
            parts["address"] = azure.Address(stack, "edge", **shared)
        elif cloud == "gcp":
            parts["load_balancer"] = gcp.PassthroughLoadBalancer(stack, "edge", port=8070, **shared)
        else:
            parts["load_balancer"] = aws.LoadBalancer(stack, "edge", **shared)
        return find_warnings(stack.add_cluster("orders", max_nodes=None, **parts, **arguments))

    [warning] = warn()
    assert warning.startswith("allowed_cidrs: defaults to the cluster's own network")
    assert '["0.0.0.0/0"] to admit everyone' in warning
    assert "plain_http=True" in warning
    assert warn(allowed_cidrs=["0.0.0.0/0"], plain_http=True) == []


@pytest.mark.further
def test_private_management_of_a_public_construct_and_unknown_ranges() -> None:
    stack = TeamStack(App(), "shop", "aws", "FargateCluster")
    public = {"public": True, "plain_http": True}
    [warning] = find_warnings(stack.add_cluster("orders", **public, management_cidrs=PRIVATE))
    assert warning.endswith("(remove it, so that the CLI uses a tunnel, which needs execute_command=True)")
    [warning] = find_warnings(stack.add_cluster("internal", management_cidrs=PUBLIC))
    assert "private ranges, or remove it, so that the CLI uses a tunnel" in warning
    office = stack.add_variable("office").string_value
    assert find_warnings(stack.add_cluster("billing", **public, management_cidrs=[*PRIVATE, office])) == []
