"""`deploy` keeps a certificate's validation record, and applies nothing that the operator has not confirmed."""

from typing import Any
from unittest.mock import MagicMock, Mock

import pytest

from aether_infra.provisioning.deploy_stacks import Deployment
from aether_infra.review.plan import Change, Plan, ResourceChange

VALIDATION = {"name": "_a.shop.example.com", "records": ["_b.acm-validations.aws."]}


def change(name: str, *actions: str, before: Any = None) -> ResourceChange:
    planned = Change(actions=actions, before=before, after={"name": "new"})
    return ResourceChange(address=f"aws_route53_record.{name}", type="aws_route53_record", change=planned)


@pytest.mark.parametrize("has_drifted", [False, True])
def test_the_record_is_forgotten_only_after_the_confirmation(
    *, has_drifted: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    alias = change("alias", "create", "delete", before={"name": "shop.example.com"})
    confirmed = Plan([alias, change("validation", "create", "delete", before=VALIDATION)])
    again = Plan(
        [alias, change("validation", "create"), *([change("other", "create")] if has_drifted else [])]
    )
    steps = Mock()
    stack = Mock(forget=steps.forget, deployed=Mock(resources=[]))
    stack.name = "aws"
    for name in ("_check_nodes_again", "_check_jars", "_review"):
        monkeypatch.setattr(Deployment, name, Mock())
    monkeypatch.setattr(Deployment, "_plan", Mock(return_value=again))
    monkeypatch.setattr(Deployment, "_apply", steps.apply)

    Deployment(target=MagicMock(stacks=[stack]), show=Mock(), confirm=steps.confirm).apply({"aws": confirmed})

    expected = ["confirm", "forget", *(["confirm"] if has_drifted else []), "apply"]
    assert [name for name, _, _ in steps.mock_calls] == expected
    steps.forget.assert_called_once_with("aws_route53_record.validation")
