"""The entries of `public_routes`, and the routes that they match."""

import random
import re
from itertools import product

import pytest

from aether_infra.cluster.access_lists import PUBLIC_ROUTES
from aether_infra.cluster.public_routes import NORMALIZED, parse_entries, parse_entry


@pytest.mark.parametrize(
    ("text", "normalized"),
    [
        ("GET /items/{id}", "GET /items/{id}"),
        ("/status", "* /status"),
        ("* /*", "* /*"),
        (" post \t /hooks//stripe/ ", "POST /hooks/stripe"),
        ("GET /items/{id:Long}", "GET /items/{id}"),
        ("GET /", "GET /"),
        ("POST /v1/Items:search", "POST /v1/Items:search"),
        ("/.well-known/security.txt", "* /.well-known/security.txt"),
    ],
)
def test_normalizes_an_entry(text: str, normalized: str) -> None:
    assert str(parse_entry(text)) == normalized


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("", 'starts with "/"'),
        ("*", '"/\\*" matches every route'),
        ("GET items", 'starts with "/"'),
        ("GET,POST /items", "without commas"),
        ("/items,* /*", "without commas"),
        ("ANY /items", "omit the method"),
        ("GET https://example.com/items", "only the path"),
        ("GET /items?visible=true", "remove the query"),
        ("/items/*/tags", "only be the last segment"),
        ("/items/**", "whole last segment"),
        ("/items*", "whole last segment"),
        ("/items/:id", "in braces"),
        ("/items/<int:id>", "in braces"),
        ("/items/{id}.json", "in braces"),
        ("/items/${id}", "in braces"),
        ("/items/../admin", "as the route declares it"),
        ("/caf\u00e9", "only ASCII"),
        ("/a%20b", "only ASCII"),
        ("/a\n/b", "only ASCII"),
    ],
)
def test_says_how_to_correct_an_entry(text: str, hint: str) -> None:
    with pytest.raises(ValueError, match=hint):
        parse_entry(text)


@pytest.mark.parametrize(
    ("entry", "route", "is_covered"),
    [
        ("GET /items", "GET /items/", True),
        ("GET /items", "POST /items", False),
        ("GET /items", "GET /Items", False),
        ("GET /items", "GET /items/{id}", False),
        ("/items", "DELETE /items", True),
        ("GET /items/{id}", "GET /items/{key:Long}", True),
        ("GET /items/{id}", "GET /items/secret", False),
        ("GET /items/7", "GET /items/{id}", False),
        ("GET /items/{id}", "GET /items/v{version}", True),
        ("GET /items/*", "GET /items", True),
        ("GET /items/*", "GET /items/{id}/tags", True),
        ("GET /items/*", "GET /items-admin", False),
        ("GET /items/{id}/*", "GET /items", False),
        ("/*", "PUT /", True),
    ],
)
def test_matches_templates(entry: str, route: str, *, is_covered: bool) -> None:
    assert parse_entry(entry).covers(*route.split()) is is_covered


def list_paths(segments: list[str], depth: int) -> list[str]:
    return ["/" + "/".join(each) for length in range(depth + 1) for each in product(segments, repeat=length)]


def test_an_entry_includes_another_exactly_if_it_covers_all_its_routes() -> None:
    routes = list(product(["GET", "POST", "PUT"], list_paths(["a", "b", "c", "{id}"], 3)))
    texts = product(["GET ", "POST ", ""], list_paths(["a", "b", "{x}"], 2), ["", "/*"])
    entries = [parse_entry("".join(each)) for each in texts]
    covered = {entry: {route for route in routes if entry.covers(*route)} for entry in entries}
    for wide, narrow in product(entries, repeat=2):
        assert wide.includes(narrow) == (covered[narrow] <= covered[wide]), (wide, narrow)


def test_any_text_is_rejected_or_survives_the_variable() -> None:
    chance = random.Random(96)  # noqa: S311 - a reproducible test
    pieces = [*"////ab*,{}: .?$\n'\u00e9", "{id}", "{id:Long}"]
    accepted = 0
    for _ in range(3000):
        text = chance.choice(["/", "get /", ""]) + "".join(chance.choices(pieces, k=chance.randrange(6)))
        try:
            entry = parse_entry(text)
        except ValueError:
            continue
        accepted += 1
        assert parse_entries(PUBLIC_ROUTES.join([text, text])) == [entry]
        assert re.fullmatch(NORMALIZED, str(entry))
    assert accepted > 300


def test_the_order_of_entries_does_not_change_the_variable() -> None:
    assert PUBLIC_ROUTES.join(["GET /b", "/a"]) == PUBLIC_ROUTES.join(["/a/", "get /b"]) == "* /a,GET /b"
