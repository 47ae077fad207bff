"""The review tells node pools with core nodes from those without by their label."""

from typing import Any

import pytest

from aether_infra.review.losses import review_plan
from aether_infra.review.plan import Change, Plan, ResourceChange


@pytest.mark.parametrize(
    ("name", "labels", "kind"),
    [
        ("nodes_spot_C5F9ED8A", {"aether-pool": "spot"}, "note"),
        ("nodes_spot_C5F9ED8A", [{"key": "aether-pool", "value": "spot"}], "note"),
        ("spot_jvm_9B002C68", {"aether-pool": "jvm"}, "quorum"),
        ("system_unlabeled_9B002C68", {}, "quorum"),
    ],
)
def test_only_a_spot_node_pool_can_be_deleted_without_downtime(name: str, labels: Any, kind: str) -> None:
    type_, deletion = "aws_eks_node_group", Change(actions=("delete",), before={"labels": labels})
    change = ResourceChange(address=f"{type_}.{name}", type=type_, change=deletion)
    assert [each.kind for each in review_plan(Plan([change]))] == [kind]
