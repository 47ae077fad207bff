"""References are replaced with their values."""

from __future__ import annotations

from aether_infra.review.references import resolve
from aether_infra.template import LONG_TEXT

LONG, OTHER = "a" * (LONG_TEXT + 1), "b" * (LONG_TEXT + 1)


def resolve_locals(expression: str, **values: str) -> str:
    return resolve(f"${{{expression}}}", lambda reference: values[reference.names[0]])


def test_an_expression_has_a_long_local_value_only_once() -> None:
    resolved = resolve_locals("[local.a, local.a, local.b, local.b]", a=LONG, b="short")
    assert (resolved.count(LONG), resolved.count("short")) == (1, 2)


def test_repeated_values_decide_equality_and_their_names_do_not() -> None:
    def compare(first: str, second: str) -> bool:
        one, other = (
            resolve_locals(f"[local.{each}, local.a, local.b]", a=LONG, b=OTHER, renamed=LONG)
            for each in (first, second)
        )
        return one == other

    assert compare("a", "renamed")
    assert not compare("a", "b")
