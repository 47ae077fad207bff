"""Compares the plans that `diff` predicts with Terraform's real plans."""

import re
from typing import Any

from aether_infra.review.predict import predict_plans

DELETION = re.compile(r"(?m)^  # (\S.*?) (?:will be destroyed|must be replaced|will be replaced due to .*)$")


def assert_predicted(old: dict[str, Any], new: dict[str, Any], output: str) -> None:
    """Assert that Terraform deleted or replaced exactly the predicted resources.

    Args:
        old: the previous stack.
        new: the stack that was just applied.
        output: the output of `terraform apply`.
    """
    changes = predict_plans({"stack": old}, {"stack": new})["stack"].resource_changes
    deleted = set(DELETION.findall(output))
    unexpected = deleted - {each.address for each in changes if each.deletes}
    spurious = {each.address for each in changes if each.deletes and each.is_certain} - deleted
    assert not unexpected | spurious, f"not predicted: {sorted(unexpected)}; not deleted: {sorted(spurious)}"
