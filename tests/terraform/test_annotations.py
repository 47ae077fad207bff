"""Constructs report the warnings of `validate` as annotations."""

import json
from pathlib import Path
from typing import Any

import pytest
import tomli_w
from cdktf import App, Testing, Token
from team_stacks import CLASSES, IMAGE, TeamStack

from aether_infra import AetherCluster
from aether_infra.clouds import load_config_text
from aether_infra.kubernetes import AetherWorkload

OFFICIAL = IMAGE.partition(":")[0]
SECRET = "arn:aws:secretsmanager:eu-west-1:999999999999:secret:shop-AbCdEf"  # noqa: S105 - a reference


def list_warnings(construct: Any) -> list[str]:
    return [each.data for each in construct.node.metadata if each.type == "@cdktf/warn"]


def add_fargate(**arguments: Any) -> Any:
    return TeamStack(App(), "shop", "aws", "FargateCluster").add_cluster(
        "orders", max_nodes=None, **arguments
    )


def load_warnings(
    image: str = IMAGE, settings: Any = None, secrets: Any = None, *, repairs: bool = True, **aws: Any
) -> set[Any]:
    cloud = {"image": image, "secrets": secrets or {}, "aws": aws} | ({} if repairs else {"repairs": False})
    return set(load_config_text(tomli_w.dumps({**(settings or {}), "cloud": cloud})).warnings)


@pytest.mark.further
@pytest.mark.parametrize(
    ("arguments", "names"),
    [
        ({"image": f"{OFFICIAL}:latest"}, "image image"),
        ({"plain_http": True, "allowed_cidrs": ["10.0.0.0/8"]}, "plain_http"),
        (
            {"secrets": {"AETHER_DATABASE_URL": SECRET}, "repairs": False},
            "repairs secrets.AETHER_DATABASE_URL",
        ),
        ({"settings": {"app-http": {"issuer": "https://login.acme.io"}}}, "settings.app-http.issuer"),
        ({"settings": {"database": {"hots": "db"}}}, "settings.database.hots"),
    ],
)
def test_a_construct_warns_as_validate_does(arguments: dict[str, Any], names: str) -> None:
    problems = sorted(load_warnings(**arguments) - load_warnings())
    pairs = zip(problems, names.split(), strict=True)
    expected = [str(each).replace(each.path, name, 1) for each, name in pairs]
    assert list_warnings(add_fargate(**arguments)) == expected


@pytest.mark.further
@pytest.mark.parametrize(
    ("argument", "path"),
    [
        ("environment", "environment.QUEUE"),
        ("settings", "settings.shop.queue"),
        ("java_options", "java_options"),
    ],
)
def test_a_terraform_expression_stays_text_with_a_warning(argument: str, path: str) -> None:
    def add(text: str) -> Any:
        values = {
            "environment": {"QUEUE": text},
            "settings": {"shop": {"queue": text}},
            "java_options": f"-Dq={text}",
        }
        return add_fargate(**{argument: values[argument]})

    [warning] = list_warnings(add("orders-${terraform.workspace}"))
    assert warning.startswith(f"{path}: contains ${{terraform.workspace}}, which stays text")
    assert 'Token.as_string(Token.as_any("${terraform.workspace}"))' in warning
    cluster = add(f"orders-{Token.as_string(Token.as_any('${terraform.workspace}'))}")
    assert list_warnings(cluster) == []
    assert "orders-${terraform.workspace}" in Testing.synth(cluster.node.scope)


@pytest.mark.further
def test_a_placeholder_for_another_program_causes_no_warning() -> None:
    assert list_warnings(add_fargate(environment={"LOG": "${HOME}/${data.dir}/${path.logs}"})) == []


@pytest.mark.further
def test_the_defaults_and_references_cause_no_warning() -> None:
    stack = TeamStack(App(), "shop", "kubernetes", "AetherWorkload")
    image = f"{OFFICIAL}:{stack.add_variable('tag').string_value}"
    workload = stack.add_cluster("orders", image=image, max_nodes=None, cluster=AetherCluster(name="orders"))
    workload.expose("management", stack.add_variable("cidrs", "list(string)").list_value)
    assert list_warnings(workload) == list_warnings(stack.add_cluster("billing", max_nodes=None)) == []


def test_an_unknown_tag_says_which_release_is_assumed() -> None:
    stack = TeamStack(App(), "shop", "kubernetes", "AetherWorkload")
    [warning] = list_warnings(
        stack.add_cluster("orders", image=stack.add_variable("image").string_value, max_nodes=None)
    )
    assert warning.startswith("image: has a tag that is unknown at synthesis")
    assert "cluster=AetherCluster" in warning


def test_a_tag_after_a_reference_is_checked() -> None:
    stack = TeamStack(App(), "shop", "kubernetes", "AetherWorkload")
    workload = stack.add_cluster("orders", image=f"{stack.add_variable('registry').string_value}:latest")
    assert 'mutable tag, so nodes may run different versions: "…:latest"' in str(list_warnings(workload))


@pytest.mark.further
def test_each_warning_reaches_the_manifest_once(tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    stack = TeamStack(app, "shop", "kubernetes", "AetherWorkload")
    workload = stack.add_cluster(
        "orders", image=f"{OFFICIAL}:1.0.0-rc1-candidate", max_nodes=None, plain_http=True
    )
    workload.expose("application", ["10.0.0.0/8", "203.0.113.0/24"], type="NodePort")
    workload.expose("management", ["10.0.0.0/8"])
    AetherWorkload(stack, "twin", image=workload.image, cluster=workload.cluster, namespace="twin")
    app.synth()
    annotations = json.loads((tmp_path / "manifest.json").read_text("utf-8"))["stacks"]["shop"]["annotations"]
    names = [each["message"].partition(":")[0] for each in annotations]
    assert names == ["image", "allowed_cidrs"]


@pytest.mark.emulated
@pytest.mark.parametrize(("cloud", "class_name"), [each for each in CLASSES if each[0] != "kubernetes"])
def test_every_cluster_warns_of_its_open_ranges(cloud: str, class_name: str) -> None:
    stack = TeamStack(App(), "shop", cloud, class_name)
    names = [name for name in ("management_cidrs", "authorized_cidrs") if name in stack.parameters]
    assert names
    ranges, parts = {name: ["0.0.0.0/0"] for name in names}, stack.add_parts()
    if (cloud, class_name) in {("gcp", "VmCluster"), ("digitalocean", "DoksCluster")}:
        # Here, the ranges decide whether the load balancer is public, and it has no TLS.
        with pytest.raises(ValueError, match=r"management_cidrs: admits 0\.0\.0\.0/0 over plain HTTP"):
            stack.add_cluster("rejected", **ranges, **parts)
        del ranges["management_cidrs"]
    warnings = list_warnings(stack.add_cluster("orders", **ranges, **parts))
    if (cloud, class_name) == ("digitalocean", "VmCluster"):  # A public range opens only SSH.
        assert "management_cidrs: has no effect" in str(warnings)
        del ranges["management_cidrs"]
    assert {each.partition(":")[0] for each in warnings if "API to the internet" in each} == ranges.keys()


@pytest.mark.emulated
@pytest.mark.parametrize(("cloud", "class_name"), [each for each in CLASSES if each[0] != "kubernetes"])
def test_every_cluster_warns_of_a_network_in_another_place(cloud: str, class_name: str) -> None:
    setting = {"azure": "subscription_id", "digitalocean": "token", "oracle": "tenancy_ocid"}.get(
        cloud, "region"
    )
    stack = TeamStack(App(), "shop", cloud, class_name)
    cluster = stack.add_cluster(
        "orders", provider=stack.aliased, max_nodes=None, **stack.add_parts("network")
    )
    cluster.node.validate()
    assert "same account" not in str(list_warnings(cluster))
    stack.aliased.add_override(setting, "elsewhere")
    cluster.node.validate()
    [warning] = [each for each in list_warnings(cluster) if each.startswith("shop/network must be")]
    assert f"differ in {setting} (" in warning
    assert "elsewhere" not in warning, "a setting can be a credential"
