"""A snapshot of the permissions to plan and to deploy. A new permission needs an upgrade step in the changelog."""

import json

import pytest
from syrupy.assertion import SnapshotAssertion

from aether_infra.clouds import CLOUDS
from configs import ROOT


@pytest.mark.parametrize("name", sorted(path.name for path in ROOT.glob("policies/aws-*-policy.json")))
def test_actions_of_an_aws_policy(name: str, snapshot: SnapshotAssertion) -> None:
    statements = json.loads((ROOT / "policies" / name).read_bytes())["Statement"]
    allowed = [each["Action"] for each in statements if each["Effect"] == "Allow"]
    actions = {action for each in allowed for action in ([each] if isinstance(each, str) else each)}
    assert "\n".join(sorted(actions)) == snapshot


def test_permissions_that_doctor_checks(snapshot: SnapshotAssertion) -> None:
    lines = [
        f"{name} {condition}: {permission}"
        for name, cloud in CLOUDS.items()
        for condition, words in cloud.load_class("preflight").permissions.items()
        for permission in words.split()
    ]
    assert "\n".join(sorted(lines)) == snapshot
