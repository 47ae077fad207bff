"""Plain `terraform apply` never stops a core node that the quorum needs, on Fargate and EC2."""

import re
from collections.abc import Iterator
from typing import Any

import pytest
from emulated_platform import run_platform
from real_terraform import assert_repeatable, assert_unchanged, terraform
from update_sequences import Operator, generate_steps

from configs import weekly_except

pytestmark = pytest.mark.timeout(3600)
RETRY = {"fargate": ["broken", "crash node-3", "again"], "ec2": ["interrupt node-2", "crash node-3", "again"]}
"""The first apply passes its check. Then ECS rolls the node back, or Terraform ends before it changes the node."""
OVERRIDE = ["crash node-3", "override"]
DRIFT = ["drift node-1", "stop node-3", "again"]


@pytest.fixture(scope="module", params=weekly_except(["fargate"], RETRY))
def deployed(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Operator]:
    with run_platform(request.param, tmp_path_factory.mktemp(request.param)) as platform:
        yield Operator(platform)


@pytest.fixture
def operator(deployed: Operator) -> Operator:
    deployed.platform.repair()
    deployed.platform.request(losses=[])
    if deployed.config.is_broken:
        deployed.run(["good"])
    return deployed


def test_a_retry_an_override_and_drift_keep_the_quorum(
    operator: Operator, monkeypatch: pytest.MonkeyPatch
) -> None:
    platform = operator.platform
    operator.run(RETRY[platform.compute])
    operator.run(OVERRIDE)
    if platform.compute == "fargate":  # For EC2, the tests below cover the rest.
        operator.run(DRIFT)
        check_accepted_outage(operator, monkeypatch)
    assert_unchanged(platform.directory)


def check_accepted_outage(operator: Operator, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(operator.platform, "arguments", ("-var=aether_allow_destructive=true",))
    with pytest.raises(AssertionError, match="taken the quorum away"):
        operator.run(["crash node-3", "good"])


def find_address(operator: Operator, pattern: str) -> str:
    return re.findall(pattern, terraform(operator.platform.directory, "state", "list"))[0]


@pytest.mark.weekly
def test_two_plans_of_an_update_are_equal(operator: Operator) -> None:
    revision = find_address(operator, r"terraform_data.*(?:rollout|check)-revision.*")
    assert_repeatable(operator.platform.directory, f"-replace={revision}")


@pytest.mark.weekly
def test_a_tainted_tag_does_not_block_a_retry(operator: Operator) -> None:
    """The provider taints a new tag if it cannot read it back: hashicorp/terraform-provider-aws#36444."""
    platform = operator.platform
    nodes = platform.request(denies_delete_tags=False)["nodes"]
    tag = find_address(operator, r"aws_ec2_tag.*")
    terraform(platform.directory, "apply", "-auto-approve", "-parallelism=64", f"-replace={tag}")
    assert platform.request(denies_delete_tags=True)["nodes"] == nodes


@pytest.mark.weekly
def test_a_new_tag_restarts_nothing_in_a_degraded_cluster(operator: Operator) -> None:
    operator.platform.tag = "checkout"
    operator.platform.fail("node-3", "crash")
    assert operator.platform.apply(operator.config) == ""
    assert (operator.platform.find_voters(), operator.platform.find_losses()) == ({"node-1", "node-2"}, [])


@pytest.mark.weekly
@pytest.mark.parametrize(
    "steps", [DRIFT, ["cut-off node-2", "good"], ["check-fails node-1", "crash node-2", "good"]], ids=str
)
def test_the_messages_lead_to_a_healthy_cluster(operator: Operator, steps: list[str]) -> None:
    operator.run(steps)


@pytest.mark.weekly
def test_a_node_can_fail_during_an_update(operator: Operator) -> None:
    operator.platform.request(fails_next="node-3")
    operator.run(["good"])


@pytest.mark.weekly
@pytest.mark.parametrize("seed", range(4))
def test_seeded_sequences_keep_the_quorum(operator: Operator, seed: int) -> None:
    operator.run(generate_steps(operator.platform, seed, 4))


@pytest.mark.weekly
def test_the_user_can_accept_an_outage(operator: Operator, monkeypatch: pytest.MonkeyPatch) -> None:
    check_accepted_outage(operator, monkeypatch)


@pytest.mark.weekly
@pytest.mark.parametrize("trigger", ["arguments", "unfinished"])
def test_the_sequences_find_a_missing_trigger(
    operator: Operator, trigger: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    def remove_trigger(stack: dict[str, Any]) -> None:
        for invocation in stack["resource"]["aws_lambda_invocation"].values():
            invocation["triggers"].pop(trigger, None)
        for name, record in stack["resource"]["terraform_data"].items():
            if "-revision_" in name:
                record["triggers_replace"].pop(trigger, None)
            if "_restart_" in name:
                del record["lifecycle"]["postcondition"]

    monkeypatch.setattr(operator.platform, "edit", remove_trigger)
    steps = ["again", *OVERRIDE] if trigger == "arguments" else RETRY[operator.platform.compute]
    with pytest.raises(AssertionError, match="taken the quorum away"):
        operator.run(steps)
