"""Plain `terraform apply` never stops a core node that the quorum needs, on Fargate and EC2."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from emulated_platform import run_platform
from real_terraform import assert_unchanged
from update_sequences import Operator, generate_steps

pytestmark = [pytest.mark.slow, pytest.mark.terraform, pytest.mark.timeout(3600)]
RETRY = {"fargate": ["broken", "crash node-3", "again"], "ec2": ["interrupt node-2", "crash node-3", "again"]}
"""The first apply passes its check. Then ECS rolls the node back, or Terraform ends before it changes the node."""
OVERRIDE = ["crash node-3", "override"]
DRIFT = ["drift node-1", "stop node-3", "again"]


@pytest.fixture(params=RETRY)
def operator(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Operator]:
    with run_platform(request.param, tmp_path) as platform:
        yield Operator(platform)


def test_a_retry_an_override_and_drift_keep_the_quorum(operator: Operator) -> None:
    platform = operator.platform
    platform.tag = "checkout"
    platform.fail("node-3", "crash-loop")
    assert platform.apply(operator.config) == "", "a degraded cluster does not block a new tag"
    assert platform.find_losses() == []
    platform.repair()

    for steps in (RETRY[platform.compute], OVERRIDE, DRIFT):
        operator.run(steps)

    platform.arguments = ("-var=aether_allow_destructive=true",)
    with pytest.raises(AssertionError, match="taken the quorum away"):
        operator.run(["crash node-3", "good"])
    assert_unchanged(platform.directory)


@pytest.mark.weekly
def test_seeded_sequences_keep_the_quorum(operator: Operator) -> None:
    operator.run(["cut-off node-2", "good"])
    operator.platform.request(fails_next="node-3")
    operator.run(["good"])
    for seed in range(4):
        operator.run(generate_steps(operator.platform, seed, 4))


@pytest.mark.weekly
def test_the_sequences_find_a_missing_trigger(operator: Operator) -> None:
    platform = operator.platform
    for trigger, steps in (("unfinished", RETRY[platform.compute]), ("arguments", OVERRIDE)):

        def remove_trigger(stack: dict[str, Any], trigger: str = trigger) -> None:
            for invocation in stack["resource"]["aws_lambda_invocation"].values():
                invocation["triggers"].pop(trigger, None)
            for tag in stack["resource"]["aws_ec2_tag"].values():
                del tag["lifecycle"]["postcondition"]

        platform.edit = remove_trigger
        platform.repair()
        platform.request(losses=[])
        operator.run(["good"])
        with pytest.raises(AssertionError, match="taken the quorum away"):
            operator.run(steps)
