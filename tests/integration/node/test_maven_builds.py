"""The remedies and the advice about Aether's build, on one real node. It needs Maven 3.10 and the SDK 1.0.0-alpha."""

import re
import shutil
import subprocess
from pathlib import Path

import httpx
import pytest
from cluster_scenarios import NEEDS_REAL_NODES, NODE_JAR
from compile_java import find_jdk
from doc_pages import ROOT
from repair_options import load_repairs
from single_node import KEY, run_node

from aether_infra.applications.bug_checks.own_classes import NODE_PACKAGES, list_classes
from aether_infra.applications.jars import Blueprint, read_slice
from aether_infra.cli.main import run

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
SHOP = ROOT / "tests/applications/shop"
SOURCES = "slices/src/main/java/com/example/shop"
MOVES = {
    "shared.text.Slug": "shared",
    **{f"stock.{name}": "stock.internal" for name in ("Furniture", "Line", "Scale", "Words")},
}
REORDERED = {
    "Membership(Long userId, Long teamId)": "Membership(Long teamId, Long userId)",
    "Option<String> role, Option<String> name": "Option<String> name, Option<String> role",
}
ERRORS = {
    "OrderNotFound": (404, "OrderNotFound"),
    "NameTaken": (409, "NameTaken"),
    "Broken": (500, "Internal Server Error"),
}
"""The errors of the slice `orders`, and what the client of its caller gets for each."""


def run_maven(project: Path, *phases: str) -> None:
    subprocess.run(["mvn", "--batch-mode", "--quiet", *phases], cwd=project, check=True, timeout=300)


def build(project: Path) -> list[str]:
    shutil.rmtree(project / "slices/target", ignore_errors=True)
    run_maven(project, "package")
    return list(map(str, project.glob("slices/target/*.jar")))


def move_class(project: Path, name: str, package: str) -> None:
    simple_name = name.rpartition(".")[2]
    source = project / SOURCES / f"{name.replace('.', '/')}.java"
    text = re.sub(r"^package .*", f"package com.example.shop.{package};", source.read_text("utf-8"))
    source.unlink()
    (project / SOURCES / package.replace(".", "/") / source.name).write_text(text, "utf-8")
    for user in (project / SOURCES / "stock").rglob("*.java"):
        text = user.read_text("utf-8").replace(f"import com.example.shop.{name};", "")
        user.write_text(text.replace(";", f"; import com.example.shop.{package}.{simple_name};", 1), "utf-8")


def edit(path: Path, replacements: dict[str, str]) -> None:
    text = path.read_text("utf-8")
    for old, new in replacements.items():
        text = text.replace(old, new)
    path.write_text(text, "utf-8")


def move_foreign_class(project: Path) -> None:
    labels = project / SOURCES / "labels"
    (project / "slices/src/main/java/util").rename(labels / "internal")
    edit(labels / "internal/Names.java", {"package util": "package com.example.shop.labels.internal"})
    edit(labels / "Labels.java", {"import util": "import com.example.shop.labels.internal"})


def add_errors(project: Path, routes: Path) -> None:
    """The caller's table comes first, and then that of the called slice."""
    types = "".join(
        f"record {name}(String message) implements org.pragmatica.lang.Cause {{}}" for name in ERRORS
    )
    cases = "".join(
        f'if (query.text().equals("{name}")) return new {name}("{name}").promise();' for name in ERRORS
    )
    handler = "describe(Query query) {"
    edit(
        project / SOURCES / "orders/Orders.java",
        {"record Query": f"{types} record Query", handler: handler + cases},
    )
    edit(routes, {"[routes]": '[errors]\nHTTP_409 = ["*Taken"]\nHTTP_410 = ["Order*"]\n[routes]'})
    edit(
        routes.parents[1] / "front/routes.toml", {"[routes]": '[errors]\nHTTP_404 = ["*NotFound*"]\n[routes]'}
    )


def list_unresolved(project: Path) -> tuple[str, ...]:
    caller = project / "slices/target/shop-front-1.0.0.jar"
    return read_slice(caller.read_bytes(), "com.example:shop-front:1.0.0").unresolved


def test_a_build_works_once_the_remedies_are_followed(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("AETHER_API_KEY", KEY)
    project = shutil.copytree(SHOP, tmp_path / "shop")
    routes = project / "slices/src/main/resources/com/example/shop/orders/routes.toml"
    with (
        run_node(tmp_path, load_repairs(tmp_path)) as node,
        httpx.Client(
            base_url=f"http://127.0.0.1:{node.application_port}", headers={"X-API-Key": KEY}, timeout=60
        ) as client,
    ):
        assert run(["app", "deploy", *build(project), "--url", node.url]) == 2
        errors = capsys.readouterr().err
        assert re.findall(r"(?m)^  .*jar: lacks the class com.example.shop.([\w.]+)", errors) == list(MOVES)
        assert "Aether discards the parameters (id, notify, reason)" in errors
        assert "lacks the class util.Names" in errors
        assert "declare Membership(teamId, userId)" in errors
        assert "declare Search(team, name, role)" in errors

        move_foreign_class(project)
        edit(project / SOURCES / "teams/Teams.java", REORDERED)
        edit(
            routes.parents[1] / "teams/routes.toml", {"PUT /teams/{teamId:Long}/{userId:Long}": "PUT /teams"}
        )
        for name, package in MOVES.items():
            move_class(project, name, package)
        text = re.sub(r"update = .*", 'update = "PUT /"', routes.read_text("utf-8"))
        routes.write_text(text, "utf-8")
        add_errors(project, routes)
        assert run(["app", "deploy", *build(project), "--url", node.url]) == 0
        assert "discards" not in capsys.readouterr().err
        problems = [client.get(f"/front/{name}").json() for name in ERRORS]
        assert [(each["status"], each["detail"]) for each in problems] == list(ERRORS.values())

        delivery = {"name": "TEA", "size": 1, "lines": [{"name": "green"}]}
        assert client.post("/stock", json=delivery).json() == {"text": "tea: 2020"}
        assert client.put("/orders", json={"id": 7}).json() == {"text": "updated 7"}
        expected = {"price": "100.00 EUR", "resource": "Welcome", "service": "EUR", "default-loader": "none"}
        assert {name: client.get(f"/orders/größe/{name}").json()["text"] for name in expected} == expected
        assert client.get("/front/price").json() == {"text": "100.00 EUR"}
        assert client.get("/labels/tea").is_success
        assert client.delete("/teams/1/42").json() == {"text": "Membership[teamId=1, userId=42]"}
        assert "name=Some(ada), role=None" in client.get("/search/red?name=ada").text


def test_a_called_slice_is_resolved_once_the_remedy_is_followed(tmp_path):
    project = shutil.copytree(SHOP, tmp_path / "shop")
    listed = project / "slices/src/main/resources/slice-deps.properties"
    line = listed.read_text("utf-8")
    listed.unlink()
    build(project)
    assert list_unresolved(project)

    listed.write_text(line, "utf-8")
    run_maven(project, "clean", "package")
    assert not list_unresolved(project)


def test_the_rejected_builds_go_wrong_if_they_are_allowed(tmp_path, monkeypatch):
    monkeypatch.setenv("AETHER_API_KEY", KEY)
    instances = {f"com.example:shop-{name}:1.0.0": 1 for name in ("teams", "labels")}
    blueprint = tmp_path / "blueprint.jar"
    blueprint.write_bytes(Blueprint("com.example:shop:1.0.0", {}, {}).with_slices(instances).jar)
    jars = [str(SHOP / f"shop-{name}-1.0.0.jar") for name in ("teams", "labels")]
    with run_node(tmp_path, load_repairs(tmp_path)) as node, node.connect() as client:
        assert run(["app", "deploy", str(blueprint), *jars, "--url", node.url, "--allow-defects"]) == 0
        client.headers["X-API-Key"] = KEY
        assert client.delete("/teams/1/42").json() == {"text": "Membership[userId=1, teamId=42]"}
        assert "role=Some(ada), name=None" in client.get("/search/red?name=ada").text
        assert client.get("/seats/7/2").json() == {"text": "Seat[row=2, number=7, hall=main]"}
        assert client.get("/labels/tea").status_code == httpx.codes.INTERNAL_SERVER_ERROR


def test_the_list_of_the_nodes_packages_is_complete():
    modules = find_jdk() / "lib/modules"
    jdk = subprocess.check_output([find_jdk() / "bin/jimage", "list", modules], text=True, timeout=120)
    names = {each.replace("/", ".") for each in jdk.split() if each.endswith(".class")}
    names |= list_classes(Path(NODE_JAR).read_bytes())
    unlisted = {name for name in names if not name.startswith((*NODE_PACKAGES, "META-INF.", "module-info"))}
    assert names
    assert not unlisted
