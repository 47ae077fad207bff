"""The prediction of what Aether 1.0.0-alpha gets wrong, against a model of its three searches."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from itertools import permutations, product

import pytest

from aether_infra.applications.bug_checks.route_faults import (
    FaultKind,
    find_route_faults,
)
from aether_infra.applications.declared_routes import DeclaredRoute

ADMIN = "role:admin"
LITERALS = ("b", "m", ".w")
PATHS = [
    "/" + "/".join(segments) + end
    for length in range(4)
    for segments in product((*LITERALS, "a", "z"), repeat=length)
    for end in (("", "/", " ") if segments else ("",))
]


def declare(*lines: str) -> list[DeclaredRoute]:
    """Each line is `[SLICE.]HANDLER METHOD TEMPLATE [POLICY]`."""
    routes = []
    for line in lines:
        name, method, template, *policy = line.split()
        slice_, _, handler = name.rpartition(".")
        routes.append(DeclaredRoute(method, template, "".join(policy) or "authenticated", slice_, handler))
    return routes


def summarize(routes: Sequence[DeclaredRoute]) -> set[str]:
    faults = [each for each in find_route_faults(routes) if each.kind is not FaultKind.SURPLUS_SEGMENTS]
    return {f"{each.route.handler} {each.kind}" for each in faults}


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (["create POST /items/", f"purge POST /items/purge {ADMIN}"], {"purge skipped_role"}),
        (["create POST /items/", f"purge POST /admin/purge {ADMIN}"], set()),
        (["list GET /items/", f"purge POST /items/purge {ADMIN}"], set()),
        (["a POST /item", f"b POST /items {ADMIN}"], set()),
        ([f"create POST /items {ADMIN}", "search POST /items/search"], {"search wrong_role"}),
        (["get GET /items/{id}", "list GET /items/"], {"list wrong_handler"}),
        (["find GET /users/{name}", "me GET /users/me"], {"find not_found"}),
        (["home GET /", "keys GET /.well-known/keys"], {"home not_found"}),
        (["tag GET /items/{id}/tags/{tag}"], {"tag wrong_parameters"}),
        (["file GET /files/{name}.json"], {"file wrong_parameters"}),
        (["pair GET /pairs/{a}/{b}/sum"], set()),
        (["one.a GET /shop", "two.b GET /shop/cart"], {"b wrong_handler"}),
        # The handler with the role never runs, so nobody gains access to it.
        (["get GET /users/{id}", f"pay GET /users/{{id}}/pay {ADMIN}"], {"pay wrong_handler"}),
        # `POST /items/search%20` has the policy of `search`, and runs `wipe`.
        (
            ["search POST /items/search", f"wipe POST /items {ADMIN}"],
            {"wipe skipped_role", "search wrong_role"},
        ),
    ],
)
def test_faults_of_ordinary_routes(lines, expected):
    assert summarize(declare(*lines)) == expected


def test_two_versions_of_a_route_do_not_conflict():
    routes = [DeclaredRoute("GET", f"/items/{{{name}}}", ADMIN, "shop", name, version=name) for name in "ab"]
    assert summarize(routes) == set()


def test_routes_without_handler_names_may_come_in_any_order():
    routes = [DeclaredRoute("GET", path, "public", "shop") for path in ("/items", "/items/{id}")]
    assert {each.route for each in find_route_faults(routes) if each.cause} == {*routes}


def prefix_of(route: DeclaredRoute) -> str:
    return route.template.partition("{")[0].rstrip("/") + "/"


def select_right_routes(routes: Sequence[DeclaredRoute], path: str) -> list[DeclaredRoute]:
    segments = [each for each in path.split("/") if each]
    ranks = {}
    for route in routes:
        template = [each for each in route.template.split("/") if each]
        if len(template) == len(segments) and all(
            t in {s, "{p}"} for t, s in zip(template, segments, strict=True)
        ):
            ranks[route] = [each != "{p}" for each in template]
    return [route for route, rank in ranks.items() if rank == max(ranks.values())]


def run_searches(
    routes: Sequence[DeclaredRoute], path: str
) -> Iterator[tuple[DeclaredRoute, DeclaredRoute, DeclaredRoute | None]]:
    """Yield the routes of the local policy, of a forwarder's policy and of the handler, for each possible order."""
    normalized = path.strip().removesuffix("/") + "/"
    for order in permutations(sorted({route.slice for route in routes})):
        published = sorted(routes, key=lambda route: (order.index(route.slice), route.handler))
        matches = [route for route in published if normalized.startswith(prefix_of(route))]
        for key in {*map(prefix_of, matches)}:
            owner = next(route.slice for route in published if prefix_of(route) == key)
            tree = {prefix_of(route): route for route in reversed(published) if route.slice == owner}
            floor = max((each for each in tree if each <= f"{path}/"), default=None)
            handler = tree[floor] if floor and f"{path}/".startswith(floor) else None
            yield matches[0], min(matches, key=prefix_of), handler


def observe(routes: Sequence[DeclaredRoute]) -> set[tuple[DeclaredRoute, str]]:
    seen = set()
    for path in PATHS:
        right = select_right_routes(routes, path)
        for local, forwarder, handler in run_searches(routes, path):
            if handler and handler.role and {local.role, forwarder.role} != {handler.role}:
                seen.add((handler, "skipped_role"))
            if handler and not right:
                seen.add((handler, "surplus_segments"))
            # Whitespace at the end of a path is a way around a role, but no request that must work.
            for route in () if path.endswith(" ") else right:
                if handler != route:
                    seen.add((route, "wrong_handler" if handler else "not_found"))
                if {local.role, forwarder.role} - {"", route.role}:
                    seen.add((route, "wrong_role"))
    return seen


def draw_routes(seed: int, slices: str) -> list[DeclaredRoute]:
    rng = random.Random(seed)  # noqa: S311 - reproducible cases
    routes = []
    for handler in rng.sample("abcdef", rng.randint(2, 5)):
        template = "/" + "/".join(rng.choices((*LITERALS, "b", "{p}", "{p}"), k=rng.randint(0, 3)))
        policy = rng.choice(["public", "authenticated", ADMIN, "role:staff"])
        routes.append(DeclaredRoute("GET", template, policy, rng.choice(slices), handler))
    return routes


@pytest.mark.further
@pytest.mark.parametrize("slices", ["x", "xyz"])
def test_every_fault_of_the_model_is_predicted(slices):
    kinds = set()
    for seed in range(60):
        routes = draw_routes(seed, slices)
        predicted = {(each.route, str(each.kind)) for each in find_route_faults(routes)}
        seen = observe(routes)
        assert seen <= predicted, seed
        kinds |= {kind for _, kind in seen}
        if len(slices) == 1:  # One slice has only one order, so a rejection must always have a reason.
            assert {each for each in predicted if each[1] == "skipped_role"} <= seen, seed
    assert kinds == {*FaultKind} - {FaultKind.WRONG_PARAMETERS}
