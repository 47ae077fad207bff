"""The entries of `cors_origins` become what a browser sends in its header `Origin`."""

import random
import re

import pytest

from aether_infra.cluster.cors_origins import NORMALIZED, normalize_origin


@pytest.mark.parametrize(
    ("text", "origin"),
    [
        ("*", "*"),
        (" HTTPS://Shop.Example.com/ ", "https://shop.example.com"),
        ("https://example.com:443", "https://example.com"),
        ("http://example.com:080/", "http://example.com"),
        ("http://example.com:443", "http://example.com:443"),
        ("http://localhost:5173", "http://localhost:5173"),
        ("http://192.0.2.1:8080", "http://192.0.2.1:8080"),
        ("http://[2001:DB8:0:0::1]:3000", "http://[2001:db8::1]:3000"),
        ("https://xn--bcher-kva.example", "https://xn--bcher-kva.example"),
        ("capacitor://localhost", "capacitor://localhost"),
    ],
)
def test_normalizes_an_origin(text: str, origin: str) -> None:
    assert normalize_origin(text) == origin


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("", "start it with"),
        ("localhost:3000", "start it with"),
        ("htps://example.com", "start it with"),
        ("https://a.example,https://b.example", "without commas"),
        ("https://*.example.com", "in full"),
        ("http://localhost:*", "in full"),
        ("https://b\u00fccher.example", "xn--"),
        ("null", "serve the page over HTTP"),
        ("file:///index.html", "serve the page over HTTP"),
        ("https://example.com/shop", "remove everything after"),
        ("https://example.com?a", "remove everything after"),
        ("https://", "only a host name"),
        ("https://me@example.com", "only a host name"),
        ("https://example.com\r\nset-cookie: a", "only a host name"),
        ("https://example.com:0", "use a port"),
        ("https://example.com:65536", "use a port"),
        ("http://127.1", "usual form"),
        ("http://[1::2::3]", "usual form"),
    ],
)
def test_says_how_to_correct_an_origin(text: str, hint: str) -> None:
    with pytest.raises(ValueError, match=hint):
        normalize_origin(text)


def test_any_text_is_rejected_or_has_a_stable_form() -> None:
    chance = random.Random(96)  # noqa: S311
    pieces = [*"aaBB1..:/,@ \n'\u212a", ":443", ":80", "[::1]", "example.com"]
    accepted = 0
    for _ in range(3000):
        text = chance.choice(["http://", "HTTPS://"]) + "".join(chance.choices(pieces, k=chance.randrange(5)))
        try:
            origin = normalize_origin(text)
        except ValueError:
            continue
        accepted += 1
        assert re.fullmatch(NORMALIZED, origin)
        assert normalize_origin(origin) == origin
    assert accepted > 200
