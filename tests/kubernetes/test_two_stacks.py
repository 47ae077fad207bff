"""Configuration changes that affect both a cloud's stack and its workload stack, in either deployment order."""

import pytest
from edit_cost import compare, cost_of
from edits import ABSENT, Example

from aether_infra.review.changes import review_change

WITH_SPOT = ["aws-eks", "azure", "gcp", "oracle"]


@pytest.mark.parametrize("example", WITH_SPOT)
def test_disabling_spot_is_blocked_while_there_are_workers(example: str) -> None:
    cost = cost_of(Example(example).edit("spot", old=True, new=ABSENT))
    assert not cost.changed
    (finding,) = (each for each in cost.findings if each.is_destructive)
    assert f"-replace={finding.addresses[0]}" in finding.message


@pytest.mark.further
@pytest.mark.parametrize("example", WITH_SPOT)
def test_spot_can_be_enabled_and_can_be_disabled_without_workers_or_protection(example: str) -> None:
    render = Example(example).render
    on_demand, spot = render({"spot": ABSENT}), render({"spot": True})
    assert not compare(on_demand, spot).refused
    assert not compare(spot, render({"spot": True, "min_nodes": 3, "max_nodes": 3})).refused
    assert not compare(spot, render({"spot": ABSENT, "cloud.protect": False})).refused


@pytest.mark.parametrize("example", ["azure", "oracle"])
def test_each_stack_blocks_removing_a_private_address_once(example: str) -> None:
    """The cloud's stack would delete the firewall rule, and the workload stack the load balancer."""
    old, new = (Example(example).render({"allowed_cidrs": each}) for each in (["10.0.0.0/8"], []))
    guards = {
        name: sum(len(each.addresses) for each in review.findings if each.kind == "refused")
        for name, review in review_change(old, new).items()
    }
    assert guards == {example: 1, f"{example}-workload": 1}
