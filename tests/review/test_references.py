"""References are replaced with their values."""

from __future__ import annotations

from typing import Any

import pytest

from aether_infra.review.plan import Outputs
from aether_infra.review.predict import Prediction
from aether_infra.review.references import resolve
from aether_infra.review.stack import Stack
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


def store_program(name: str, label: str) -> dict[str, Any]:
    """A stack whose task reads a program by the label of its version, as on Fargate."""
    version = {"for_each": f'${{toset(["{label}"])}}'}
    task = {"container_definitions": f"secret::${{keys(aws_secretsmanager_secret_version.{name})[0]}}:"}
    return {
        "resource": {
            "aws_secretsmanager_secret_version": {name: version},
            "aws_ecs_task_definition": {"node": task},
        }
    }


@pytest.mark.parametrize(
    ("name", "label", "is_replaced"),
    [("before", "a", False), ("after", "a", False), ("before", "b", True), ("after", "b", True)],
)
def test_the_key_of_an_instance_decides_equality_and_its_address_does_not(
    name: str, label: str, *, is_replaced: bool
) -> None:
    new = store_program(name, label)
    if name == "after":
        old_address, new_address = (
            f"aws_secretsmanager_secret_version.{each}" for each in ("before", "after")
        )
        new["moved"] = [{"from": old_address, "to": new_address}]
    plan = Prediction(Stack(store_program("before", "a")), Stack(new), Outputs({}, {})).plan()
    (task,) = (each for each in plan.resource_changes if each.type == "aws_ecs_task_definition")
    assert task.deletes == is_replaced
