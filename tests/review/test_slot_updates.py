"""`diff` reports a whole-cluster restart on the Aether releases whose core nodes cannot rejoin."""

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.review.losses import review_plan
from aether_infra.review.predict import predict_plans
from aether_infra.synth import render_stacks


@pytest.mark.further
@pytest.mark.parametrize(("tag", "is_outage"), [("1.0.0-alpha", False), ("1.0.0-rc5", True)])
def test_a_changed_setting_is_an_outage_only_with_slots(tag: str, *, is_outage: bool) -> None:
    text = f'cloud.image = "ghcr.io/pragmaticalabs/aether-node:{tag}"\nfeature.level = %d\n[cloud.aws]'
    before, after = (render_stacks([load_config_text(text % level)]) for level in (1, 2))
    (finding,) = review_plan(predict_plans(before, after)["aws"])
    assert finding.is_destructive == is_outage
    assert ("whole cluster must restart" in finding.message) == is_outage
