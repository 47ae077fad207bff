"""How the shipped web repairs select a route. `tests/integration/web/` runs them on real nodes."""

from __future__ import annotations

import itertools
import subprocess
from pathlib import Path

import pytest
from compile_java import find_jdk, write_declarations
from random_routes import METHODS, POLICIES, generate_paths, generate_routes, select

from aether_infra.applications.declared_routes import DeclaredRoute, split_path
from aether_infra.bundle.archive import REPAIRS_JAR
from aether_infra.cluster.public_routes import VARIABLE, parse_entries

pytestmark = [pytest.mark.further, pytest.mark.skipif(not find_jdk(), reason="needs JDK 25")]
ENTRIES = "* /s1/*,GET /s2/{x},GET /s3/b/*,DELETE /s4/*,* /s5/{x}/*,GET /s6,GET /s7/{x}/{y},GET /s8/m"


@pytest.fixture(scope="module")
def ask(tmp_path_factory):
    directory, declarations = tmp_path_factory.mktemp("classes"), tmp_path_factory.mktemp("declarations")
    write_declarations(declarations, "web")

    def run(tool, *arguments, **options):
        command = [find_jdk() / "bin" / tool, "-cp", f".:{REPAIRS_JAR}", *arguments]
        return subprocess.check_output(command, cwd=directory, text=True, timeout=300, **options)

    program = Path(__file__).with_name("web_repairs") / "PrintSelections.java"
    run("javac", "-d", ".", program, *declarations.rglob("*.java"))
    return lambda lines, entries="": run(
        "java", "repairs.web.PrintSelections", input="\n".join(lines), env={VARIABLE: entries}
    ).splitlines()


def publish(route):
    strength = POLICIES.index(route.policy)
    # Aether itself knows only the template up to its first parameter, with a final slash.
    prefix = "/" + "".join(f"{each}/" for each in split_path(route.template.partition("{")[0]))
    return f"route {route.method} {prefix} {route.template} {strength} {route.handler}"


@pytest.mark.parametrize("seed", range(3))
def test_the_node_agrees_with_a_plain_router_and_with_the_cli_about_open_routes(ask, seed):
    routes = generate_routes(seed)
    requests = list(itertools.product(METHODS, (each for each in generate_paths(seed) if "%" not in each)))
    answers = ask(
        [*map(publish, routes), *(f"request {method} {path}" for method, path in requests)], ENTRIES
    )
    entries = parse_entries(ENTRIES)
    for (method, path), answer in zip(requests, answers, strict=True):
        selected = select([each for each in routes if path.startswith(f"/{each.segments[0]}")], method, path)
        if not selected:
            assert answer == "none", path
            continue
        is_listed = any(entry.covers(method, selected[-1].template) for entry in entries)
        assert answer == f"{selected[-1].handler} {str(is_listed).lower()}", path


def test_the_stricter_of_two_versions_wins_and_otherwise_the_newer(ask):
    versions = {"old": "role:admin", "copy": "public", "new": "public"}
    lines = [publish(DeclaredRoute("GET", "/a/{id}", policy, "", name)) for name, policy in versions.items()]
    for name in ("old", "new", "copy"):
        lines += ["request GET /a/1", f"stop {name}"]
    assert ask([*lines, "request GET /a/1"]) == ["old false", "new false", "copy false", "none"]


@pytest.mark.parametrize("entries", ["", ",", "/*", "get /a", "GET a", "GET  /a", "* *", "GET /a b"])
def test_an_entry_that_the_node_cannot_read_opens_nothing(ask, entries):
    assert ask([publish(DeclaredRoute("GET", "/a", "public", "", "a")), "request GET /a"], entries) == [
        "a false"
    ]
