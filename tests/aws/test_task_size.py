"""A Fargate task definition leaves room for values that are unknown until apply."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Callable
from hashlib import sha1
from typing import Any

import pytest
from aether_infra.cluster.repairs import AGENT, SERVICE, WEB, Archive
from cdktf import App, TerraformStack, TerraformVariable, Token
from stack_order import find_dependencies

from aether_infra.aws.constructs.fargate import FargateCluster
from aether_infra.aws.constructs.identity import Statement
from aether_infra.aws.constructs.task_supervisor import SUPERVISOR_VARIABLE, run_stored_supervisor
from aether_infra.cluster.releases import DEFAULT_IMAGE
from aether_infra.config.summary import describe_omission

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


@pytest.mark.further
@pytest.mark.parametrize("arguments", REFERENCES.values(), ids=REFERENCES)
def test_referenced_values_have_room(arguments: Arguments) -> None:
    assert all(SUPERVISOR_VARIABLE in each for each in container_definitions(arguments))


@pytest.mark.further
def test_small_settings_need_no_stored_supervisor() -> None:
    definitions = container_definitions(
        lambda value: {"environment": {"REGION": "eu"}, "secrets": {"PASSWORD": value.string_value}}
    )
    assert [each for each in definitions if SUPERVISOR_VARIABLE in each] == []


@pytest.mark.parametrize(("edit", "expected"), [("", (0, "start-node a b unset\n")), (" edited", (1, ""))])
@pytest.mark.linux
def test_a_stored_supervisor_runs_only_with_its_digest(edit: str, expected: tuple[int, str]) -> None:
    stored = f'echo "$0" "$@" "${{{SUPERVISOR_VARIABLE}-unset}}"'
    script = run_stored_supervisor(sha1(stored.encode(), usedforsecurity=False).hexdigest())
    result = subprocess.run(
        ["sh", "-c", script, "start-node", "a b"],
        env={"PATH": os.environ["PATH"], SUPERVISOR_VARIABLE: stored + edit},
        capture_output=True,
        text=True,
        check=False,
        timeout=60,
    )
    assert (result.returncode, result.stdout) == expected


@pytest.mark.further
@pytest.mark.parametrize("owner", ["node", "sidecar"])
def test_tasks_pin_their_supervisor_and_start_once_they_may_read_it(owner: str) -> None:
    stack = TerraformStack(App(), "test")
    environments = {owner: {"BUNDLE": "x" * 50_000}}
    cluster = FargateCluster(stack, "shop", image=DEFAULT_IMAGE, environment=environments.get("node"))
    cluster.add_sidecar("otel", image="otel:1", environment=environments.get("sidecar"))
    document = stack.to_terraform()
    resources = document["resource"]
    (version,) = (name for name in resources["aws_secretsmanager_secret_version"] if "supervisor" in name)
    for each in resources["aws_ecs_task_definition"].values():
        assert f"aws_secretsmanager_secret_version.{version}" in each["container_definitions"]
        assert '"restartAttemptPeriod":60' in each["container_definitions"]
    dependencies = find_dependencies(document)
    for name in resources["aws_ecs_service"]:
        assert any("start-tasks" in each for each in dependencies[f"aws_ecs_service.{name}"])
    assert list_optional_statements(document) == ["PullGuardDuty", "ReadSupervisor"]


def list_optional_statements(document: dict[str, Any]) -> list[str]:
    policies = str(document["data"]["aws_iam_policy_document"])
    return [sid for sid in ("PullGuardDuty", "ReadSupervisor") if sid in policies]


@pytest.mark.further
@pytest.mark.parametrize(
    ("settings_bytes", "policy_bytes", "kept"),
    [
        (30_000, 9900, []),
        (10, 9900, []),
        (30_000, 8850, ["ReadSupervisor"]),
        (50_000, 9500, ["ReadSupervisor"]),
    ],
)
def test_optional_statements_yield_to_later_policies(
    settings_bytes: int, policy_bytes: int, kept: list[str]
) -> None:
    stack = TerraformStack(App(), "test")
    cluster = FargateCluster(stack, "shop", image=DEFAULT_IMAGE, environment={"BUNDLE": "x" * settings_bytes})
    objects = "arn:aws:s3:::".ljust(policy_bytes - 500, "x")
    cluster.execution_role.add_policy("own", [Statement("Read", ["s3:GetObject"], [objects])])
    document = stack.to_terraform()
    assert list_optional_statements(document) == kept
    assert ("shop_supervisor" in str([document["resource"], document["data"]])) == bool(kept)


def list_secrets(number: int) -> dict[str, str]:
    return {f"S{each}": f"arn:aws:ssm:eu-west-1:123456789012:parameter/{each}" for each in range(number)}


@pytest.mark.further
@pytest.mark.parametrize(
    ("size", "secrets", "omitted", "stored"),
    [
        pytest.param(1, 0, None, {"repairs", "web-repairs"}, id="no settings"),
        pytest.param(1, 20, None, {"repairs", "web-repairs"}, id="many secrets"),
        pytest.param(19_000, 0, None, {"repairs", "supervisor"}, id="large settings"),
        pytest.param(24_000, 2, SERVICE, {"repairs", "supervisor"}, id="and secrets"),
        pytest.param(48_000, 0, WEB, {"repairs", "supervisor"}, id="larger settings"),
        pytest.param(57_000, 0, AGENT, {"supervisor"}, id="the largest"),
    ],
)
def test_repairs_yield_to_the_users_variables(
    size: int, secrets: int, omitted: Archive | None, stored: set[str]
) -> None:
    arguments = {"environment": {"A": "x" * size}, "secrets": list_secrets(secrets)}
    stack = TerraformStack(App(), "test")
    cluster = FargateCluster(stack, "shop", image=DEFAULT_IMAGE, **arguments)
    warnings = [
        str(each.data).partition(". ")[0] for each in cluster.node.metadata if "no room" in str(each.data)
    ]
    assert warnings == ([describe_omission(omitted)] if omitted else [])
    ids = (each.node.id for each in cluster.node.children)
    names = {each.removesuffix("-value").removesuffix("-head") for each in ids if each.endswith("-value")}
    assert names - {SERVICE.id} == stored


@pytest.mark.further
def test_public_routes_never_lose_the_web_repairs() -> None:
    stack = TerraformStack(App(), "test")
    routes = ["GET /items"]

    def arguments(size: int) -> dict[str, Any]:
        settings = {"environment": {"A": "x" * size}, "secrets": list_secrets(20)}
        return {"image": DEFAULT_IMAGE, "public_routes": routes, **settings}

    environment = {"A": TerraformVariable(stack, "value").string_value}
    FargateCluster(stack, "shop", image=DEFAULT_IMAGE, public_routes=routes, environment=environment)
    document = stack.to_terraform()
    assert ["service-repairs" in each for each in document["check"]] == [True]
    for each in document["resource"]["aws_ecs_task_definition"].values():
        assert "local.shop_web-repairs" in each["container_definitions"]
    with pytest.raises(ValueError, match="fewer secrets"):
        FargateCluster(stack, "other", **arguments(30_000))
    crowded = FargateCluster(stack, "third", **arguments(22_000))
    assert describe_omission(SERVICE) in str([each.data for each in crowded.node.metadata])
