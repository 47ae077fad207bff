"""`public_routes` and `cors_origins` reach every node, or are rejected with a remedy that works."""

import json
from hashlib import shake_128
from typing import Any

import pytest
import tomli_w
from cdktf import App, Testing
from edits import COMPUTE_TYPES, MANAGER, Example
from team_stacks import CLASSES, IMAGE, TeamStack

from aether_infra import AetherCluster
from aether_infra.bundle.selection import node_environment
from aether_infra.clouds import load_config_text
from aether_infra.cluster.access_lists import ACCESS_VARIABLES
from aether_infra.errors import ConfigError
from aether_infra.kubernetes import AetherWorkload

LISTS: dict[str, Any] = {
    "public_routes": ["get /items/{id:Long}/", "/hooks/*"],
    "cors_origins": ["https://Shop.example.com/"],
}
KEYS = {f"cloud.{name}": entries for name, entries in LISTS.items()}
VARIABLES = {
    "AETHER_INFRA_PUBLIC_ROUTES": "* /hooks/*,GET /items/{id}",
    "AETHER_INFRA_CORS_ORIGINS": "https://shop.example.com",
}


def add_workload(**arguments: Any) -> Any:
    return TeamStack(App(), "shop", "kubernetes", "AetherWorkload").add_cluster("orders", **arguments)


def read_variables(cluster: AetherCluster) -> dict[str, str]:
    return {name: value for name, value in node_environment(cluster, "").items() if name in ACCESS_VARIABLES}


def list_warnings(construct: Any) -> str:
    return "\n".join(each.data for each in construct.node.metadata if each.type == "@cdktf/warn")


def test_adds_no_variable_by_default() -> None:
    assert not read_variables(AetherCluster(name="shop"))
    assert not read_variables(add_workload(public_routes=[], cors_origins=[]).cluster)


@pytest.mark.further
@pytest.mark.parametrize(("cloud", "class_name"), CLASSES)
def test_every_cluster_takes_the_arguments(cloud: str, class_name: str) -> None:
    stack = TeamStack(App(), "shop", cloud, class_name)
    assert read_variables(stack.add_cluster("orders", **LISTS, **stack.add_parts()).cluster) == VARIABLES


@pytest.mark.emulated
@pytest.mark.parametrize("has_manager", [False, pytest.param(True, marks=pytest.mark.weekly)])
@pytest.mark.parametrize("name", COMPUTE_TYPES)
def test_the_keys_reach_whatever_gets_the_environment(name: str, *, has_manager: bool) -> None:
    """That includes the templates from which the runtime manager creates workers."""
    values = {"cloud.environment": {"WITNESS": "seen-by-nodes"}, "cloud.worker_mode": "standalone", **KEYS}
    stacks = Example(name).render(values | (MANAGER if has_manager else {}))
    text = json.dumps([{**stack, "output": stack["output"].get("runtime")} for stack in stacks.values()])
    assert text.count("seen-by-nodes")
    for value in VARIABLES.values():
        assert text.count(value) >= text.count("seen-by-nodes"), value


@pytest.mark.further
def test_an_argument_replaces_the_list_of_a_given_cluster() -> None:
    cluster = AetherCluster(name="orders", max_nodes=5, **LISTS)
    assert add_workload(cluster=cluster).cluster is cluster
    replaced = add_workload(cluster=cluster, public_routes=["/status"], cors_origins=[]).cluster
    assert read_variables(replaced) == {"AETHER_INFRA_PUBLIC_ROUTES": "* /status"}


def test_one_error_lists_every_invalid_entry() -> None:
    lists: dict[str, Any] = {
        "public_routes": ["/a", "items", "/" + "a" * 256],
        "cors_origins": ["*", "a.com"],
    }
    expected = (
        r"public_routes\[1] must be a route; got 'items': write an optional method.*\n"
        r"public_routes\[2] .*: use at most 256 characters\n"
        r"cors_origins\[1] must be an origin; got 'a.com': start it with .*\n"
        r'cors_origins has "\*" beside other entries'
    )
    with pytest.raises(ValueError, match=expected):
        add_workload(**lists)
    with pytest.raises(ValueError, match=expected):
        AetherCluster(name="shop", **lists)


@pytest.mark.parametrize(
    ("origins", "message"),
    [
        ("*", "Put it in a list"),
        ([f"http://localhost:{port}" for port in range(1, 52)], "at most 50 entries"),
    ],
)
def test_rejects_a_string_and_a_long_list(origins: Any, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        AetherCluster(name="shop", cors_origins=origins)


@pytest.mark.parametrize("variable", ACCESS_VARIABLES)
@pytest.mark.parametrize("argument", ["environment", "secrets"])
def test_no_other_argument_can_set_the_variables(argument: str, variable: str) -> None:
    with pytest.raises(ValueError, match=f"{argument} must not set {variable}"):
        add_workload(**{argument: {variable: "shop/list"}})


@pytest.mark.further
@pytest.mark.parametrize("name", LISTS)
@pytest.mark.parametrize("image", [IMAGE, IMAGE.replace("alpha", "rc4")], ids=["alpha", "rc4"])
def test_needs_the_repairs(name: str, image: str) -> None:
    arguments = {name: LISTS[name], "max_nodes": None, "image": image, "repairs": False}
    with pytest.raises(ValueError, match=f"{name} needs the repairs.*which `repairs` turns off: remove one"):
        add_workload(**arguments)
    assert read_variables(add_workload(**arguments | {"repairs": None}).cluster)
    assert not read_variables(add_workload(**arguments | {name: None}).cluster)


@pytest.mark.further
def test_a_kubernetes_cluster_passes_the_lists_to_its_workload() -> None:
    stack = TeamStack(Testing.app(), "shop", "digitalocean", "DoksCluster")
    doks = stack.add_cluster("orders", **LISTS)
    Testing.synth(stack, run_validations=False)
    assert "public_routes, cors_origins" in list_warnings(doks)
    workload = AetherWorkload(stack, "workload", image=IMAGE, cluster=doks.cluster)
    assert read_variables(workload.cluster) == VARIABLES


@pytest.mark.further
def test_references_are_joined_and_checked_by_terraform() -> None:
    stack = TeamStack(Testing.app(), "shop", "kubernetes", "AetherWorkload")
    routes = stack.add_variable("routes", "list(string)").list_value
    origins = [f"https://{stack.add_variable('domain').string_value}", "http://localhost:80"]
    stack.add_cluster("orders", public_routes=routes, cors_origins=origins)
    document = json.loads(Testing.synth(stack))
    [settings] = (
        each for id_, each in document["resource"]["kubernetes_config_map_v1"].items() if "bundle" not in id_
    )
    assert settings["data"]["AETHER_INFRA_CORS_ORIGINS"] == "http://localhost,https://${var.domain}"
    assert "var.routes" in settings["data"]["AETHER_INFRA_PUBLIC_ROUTES"]
    for name in LISTS:
        assert f"a reference in {name} is not" in json.dumps(document["resource"]["terraform_data"])


@pytest.mark.parametrize(
    ("compute", "limit"), [("fargate", "a Fargate task definition"), ("ec2", "the limit on EC2")]
)
def test_validate_counts_the_lists_towards_the_size_of_the_settings(compute: str, limit: str) -> None:
    routes = [f"/{shake_128(bytes([number])).hexdigest(120)}" for number in range(200)]
    cloud = {"environment": {"PADDING": "a" * 20_000}, "aws": {"compute": compute}}
    load_config_text(tomli_w.dumps({"cloud": cloud}))
    with pytest.raises(ConfigError, match=limit):
        load_config_text(tomli_w.dumps({"cloud": cloud | {"public_routes": routes}}))
