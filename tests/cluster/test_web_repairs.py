"""How the shipped web repairs select a route, and check credentials. `tests/integration/` has real nodes."""

import itertools
import json
import subprocess
from functools import partial
from pathlib import Path

import pytest
from compile_java import find_jdk, write_declarations
from random_routes import METHODS, POLICIES, generate_paths, generate_routes, select
from role_claims import ROLE_CLAIMS

from aether_infra.applications.declared_routes import DeclaredRoute, split_path
from aether_infra.bundle.archive import REPAIRS_JAR
from aether_infra.cluster.public_routes import VARIABLE, parse_entries

pytestmark = [pytest.mark.further, pytest.mark.skipif(not find_jdk(), reason="needs JDK 25")]
ENTRIES = "* /s1/*,GET /s2/{x},GET /s3/b/*,DELETE /s4/*,* /s5/{x}/*,GET /s6,GET /s7/{x}/{y},GET /s8/m"
PROGRAMS = Path(__file__).with_name("web_repairs")
PRINT_ROLES = """
import java.util.*;
class PrintRoles {{
    @SuppressWarnings("unchecked")
    public static void main(String[] arguments) {{
        for (Object claims : {tokens}) {{
            Set<?> roles = repairs.web.Tokens.readRoles((Map<String, Object>) claims, "access.my.shop.roles");
            IO.println(String.join("|", roles.stream().map(Object::toString).sorted().toList()));
        }}
    }}
}}
"""
TOKENS = [
    *(({"access.my.shop.roles": claim}, roles) for claim, roles in ROLE_CLAIMS),
    *(({"access": {"my": {"shop": {"roles": claim}}}}, roles) for claim, roles in ROLE_CLAIMS),
    ({"access": {"my.shop": {"roles": ["admin"]}}}, {"admin"}),
    ({"access": {"my.shop.roles": ["admin"]}, "access.my.shop.roles": ["sales"]}, {"sales"}),
    ({"access": {"my.shop.roles": ["admin"]}, "access.my.shop.roles": []}, set()),
    ({"access": "admin", "roles": "admin"}, set()),
    ({"access": {"my": {"roles": ["admin"]}}}, set()),
]


def to_java(value):
    if isinstance(value, list):
        return f"Arrays.asList(new Object[] {{{', '.join(map(to_java, value))}}})"
    if isinstance(value, dict):
        entries = "".join(f"put({to_java(key)}, {to_java(inner)});" for key, inner in value.items())
        return f"new HashMap<String, Object>() {{{{ {entries} }}}}"
    return json.dumps(value)


@pytest.fixture(scope="module")
def java(tmp_path_factory):
    """Compiles the programs with the declarations, which they can replace."""
    directory = tmp_path_factory.mktemp("web")
    write_declarations(directory / "declarations", "web")

    def run(tool, *arguments, **options):
        command = [find_jdk() / "bin" / tool, "-cp", f"classes:{REPAIRS_JAR}", *arguments]
        return subprocess.check_output(command, cwd=directory, text=True, timeout=300, **options).splitlines()

    roles = directory / "PrintRoles.java"
    roles.write_text(PRINT_ROLES.format(tokens=to_java([claims for claims, _ in TOKENS])), "utf-8")
    sources = [roles, *PROGRAMS.glob("*.java")]
    replaced = {source.name for source in sources}
    declarations = [each for each in directory.glob("declarations/**/*.java") if each.name not in replaced]
    run("javac", "-d", "classes", *sources, *declarations)
    return partial(run, "java", "-XX:TieredStopAtLevel=1")


@pytest.fixture
def ask(java):
    return lambda lines, entries="": java(
        "repairs.web.PrintSelections", input="\n".join(lines), env={VARIABLE: entries}
    )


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


def test_no_request_waits_for_the_signing_keys(java):
    assert java("repairs.web.PrintKeys") == [
        "after the start: known=true next=false fetches=1",
        "during a refresh: known=true next=false fetches=2",
        "after it: known=false next=true fetches=2",
    ]


def test_each_entry_of_a_list_is_one_role_and_dots_select_nested_claims(java):
    assert java("PrintRoles") == [
        "|".join(sorted(f"Role[value={each}]" for each in roles)) for _, roles in TOKENS
    ]


def test_a_route_that_names_a_kind_of_credential_needs_any(java):
    assert java("PrintPolicies") == ["AUTHENTICATED", "AUTHENTICATED", "PUBLIC", "ROLE:admin"]
