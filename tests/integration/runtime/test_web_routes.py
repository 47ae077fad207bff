"""Seeded random routes on a real node of Aether 1.0.0-rc4: no path runs another route, or skips a policy."""

import http.client
import itertools
import json
import random
from contextlib import closing
from urllib.parse import unquote

import pytest
from bare_nodes import NEEDS_RC4
from shop import CALLERS, build_project, run_shop
from shop_requests import Row

from aether_infra.applications.declared_routes import PARAMETER, DeclaredRoute

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
SEED = 1
SETS = 24
OPEN_SETS = [f"s{number}" for number in range(0, SETS, 2)]
LITERALS = ("b", "m")
VALUES = (*LITERALS, "z", "a")
"""A parameter's value can sort before or after a literal."""
SUFFIXES = ("/", "//", "/z/z", "%2Fb", "%20", "%3F", "/.", "/..")
POLICIES = ("public", "authenticated", "role:admin")
RECORDS = ("Zero()", "One(String p0)", "Two(String p0, String p1)", "Three(String p0, String p1, String p2)")


def generate_routes(chance):
    """Each set has a prefix of its own, and its routes are in one slice or in two."""
    routes = {}
    for number in range(SETS):
        slices = chance.sample(("First", "Second", "Third"), chance.randint(1, 2))
        for _ in range(chance.randint(2, 8)):
            names = (f"{{p{index}}}" for index in itertools.count())
            segments = chance.choices([*LITERALS, "", ""], k=chance.randint(0, 3))
            template = "/".join([f"/s{number}", *(each or next(names) for each in segments)])
            handler = f"{chance.choice('abcdef')}{len(routes)}"
            route = DeclaredRoute("GET", template, chance.choice(POLICIES), chance.choice(slices), handler)
            # Aether's build rejects two routes that differ only in the positions of their later literals.
            prefix = template.partition("{")[0]
            routes.setdefault((prefix, len(segments), *filter(None, segments)), route)
    return list(routes.values())


def generate_paths(chance):
    for number, depth in itertools.product(range(SETS), range(4)):
        for segments in itertools.product(VALUES if depth < 3 else VALUES[:3], repeat=depth):
            path = "/".join([f"/s{number}", *segments])
            yield path
            if chance.random() < 0.4:
                yield chance.choice([*(path + each for each in SUFFIXES), path.replace("b", "%62")])


def render_sources(routes):
    """Each handler responds with its name and its parameters."""
    records = "".join(f"record {each} {{}}\n" for each in (*RECORDS, "Handled(String text)"))
    files = {
        "src/main/java/routes/shared/Types.java": f"package routes.shared; public interface Types {{ {records} }}"
    }
    for name in {route.slice for route in routes}:
        table, declarations, bodies = "[routes]\n", "", ""
        for route in (each for each in routes if each.slice == name):
            count = route.segments.count(PARAMETER)
            table += f'{route.handler} = ["{route}", "{route.policy}"]\n'
            signature = (
                f"Promise<Types.Handled> {route.handler}(Types.{RECORDS[count].partition('(')[0]} request)"
            )
            text = "".join(f' + "," + request.p{index}()' for index in range(count))
            declarations += f"{signature};\n"
            bodies += f'public {signature} {{ return Promise.success(new Types.Handled("{route.handler}"{text})); }}\n'
        files[f"src/main/resources/routes/{name.lower()}/routes.toml"] = table
        files[f"src/main/java/routes/{name.lower()}/{name}.java"] = f"""package routes.{name.lower()};
            import org.pragmatica.lang.Promise;
            import routes.shared.Types;
            @org.pragmatica.aether.slice.annotation.Slice public interface {name} {{
                {declarations}
                static {name} {name.lower()}() {{ return new {name}() {{ {bodies} }}; }}
            }}"""
    return files


def select(routes, segments):
    """The routes that may run: those that match whole, among the ones with the longest literal prefix of the path."""
    if {"", ".", ".."} & {*segments}:
        return []
    prefixes = {route: [*itertools.takewhile(PARAMETER.__ne__, route.segments)] for route in routes}
    lengths = {route: len(prefix) for route, prefix in prefixes.items() if segments[: len(prefix)] == prefix}
    longest = [route for route, length in lengths.items() if length == max(lengths.values())]
    matching = [
        route
        for route in longest
        if len(route.segments) == len(segments)
        and all(part in {PARAMETER, value} for part, value in zip(route.segments, segments, strict=True))
    ]
    return [route for route in matching if has_later_literal(route)] or matching


def has_later_literal(route):
    return any(each != PARAMETER for each in itertools.dropwhile(PARAMETER.__ne__, route.segments))


def expect(route, segments, caller):
    if caller == "nobody" and not (route and route.policy == "public" and segments[0] in OPEN_SETS):
        return 401, ""
    if not route:
        return 404, ""
    if route.role and caller != "admin":
        return 403, ""
    values = [value for part, value in zip(route.segments, segments, strict=True) if part == PARAMETER]
    return 200, ",".join([route.handler, *values])


def test_each_path_runs_its_route_with_that_routes_policy(tmp_path):
    chance = random.Random(SEED)  # noqa: S311 - test data
    routes = generate_routes(chance)
    jars = build_project(tmp_path / "build", "routes", render_sources(routes))
    wrong, served = [], 0
    with (
        run_shop(tmp_path / "node", jars, [f"GET /{each}/*" for each in OPEN_SETS]) as node,
        closing(http.client.HTTPConnection("127.0.0.1", node.application_port, timeout=60)) as connection,
    ):
        for path in generate_paths(chance):
            segments = [unquote(each) for each in path.removesuffix("/").split("/")[1:]]
            got = []
            for caller in ("nobody", "client", "admin"):
                response, text = Row(f"GET {path}", 0, caller=caller).send(connection, CALLERS)
                got.append((response.status, json.loads(text)["text"] if response.status == 200 else ""))
            right = [
                [expect(route, segments, caller) for caller in ("nobody", "client", "admin")]
                for route in select(routes, segments) or [None]
            ]
            served += got[-1][0] == 200
            if got not in right:
                wrong.append((path, got, right))
    assert wrong[:10] == []
    assert served > len(routes)
