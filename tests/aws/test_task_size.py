"""A Fargate task definition leaves room for values that are unknown until apply."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable, Token

from aether_infra.aws.config import MAX_TASK_DEFINITION_BYTES
from aether_infra.aws.constructs.fargate import FargateCluster
from aether_infra.cluster.releases import DEFAULT_IMAGE

ROOM_BYTES = 30 * 1024
"""The room that Aether Infra 0.6.0 had."""
Arguments = Callable[[TerraformVariable], dict[str, Any]]
REFERENCES: dict[str, Arguments] = {
    "variable": lambda value: {"environment": {"CA_BUNDLE": value.string_value}},
    "map of variables": lambda value: {"environment": Token.as_string_map(value.value)},
    "map of secrets": lambda value: {"secrets": Token.as_string_map(value.value)},
    "setting": lambda value: {"settings": {"shop": {"bundle": value.string_value}}},
}


def container_definitions(arguments: Arguments) -> list[str]:
    stack = TerraformStack(App(), "test")
    FargateCluster(stack, "shop", image=DEFAULT_IMAGE, **arguments(TerraformVariable(stack, "value")))
    definitions = stack.to_terraform()["resource"]["aws_ecs_task_definition"]
    return [each["container_definitions"] for each in definitions.values()]


@pytest.mark.matrix
@pytest.mark.parametrize("arguments", REFERENCES.values(), ids=REFERENCES)
def test_referenced_values_have_room(arguments: Arguments) -> None:
    assert max(map(len, container_definitions(arguments))) <= MAX_TASK_DEFINITION_BYTES - ROOM_BYTES


def test_small_settings_need_no_gzip_in_the_image() -> None:
    definitions = container_definitions(
        lambda value: {"environment": {"REGION": "eu"}, "secrets": {"PASSWORD": value.string_value}}
    )
    assert [each for each in definitions if "gzip" in each] == []
