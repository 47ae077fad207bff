"""The function that creates validation records. `test_shared_zone.py` runs it with the real provider."""

from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from botocore.exceptions import ClientError

from aether_infra.aws.deployed import validation_record

EVENT = validation_record.Record(zone_id="Z1", name="_a.shop.example.com.", value="_b.acm-validations.aws.")
EXISTS = (
    "Tried to create resource record set [name='_a.shop.example.com.', type='CNAME'] but it already exists"
)


def fail(code: str, message: str = "") -> ClientError:
    return ClientError({"Error": {"Code": code, "Message": message}}, "ChangeResourceRecordSets")


@pytest.fixture
def change(monkeypatch: pytest.MonkeyPatch) -> Mock:
    """Route 53's only operation that the function calls. Time is virtual."""
    route53, slept = Mock(), list[float]()
    monkeypatch.setattr(validation_record, "boto3", SimpleNamespace(client=lambda _: route53))
    monkeypatch.setattr(
        validation_record, "time", SimpleNamespace(monotonic=lambda: sum(slept), sleep=slept.append)
    )
    operation: Mock = route53.change_resource_record_sets
    return operation


@pytest.mark.parametrize("last", [{}, fail("InvalidChangeBatch", EXISTS)], ids=["new", "existing"])
def test_it_waits_for_its_policy_and_never_overwrites_a_record(last: object, change: Mock) -> None:
    change.side_effect = [fail("AccessDenied"), fail("PriorRequestNotComplete"), last]
    validation_record.handler(EVENT, None)
    actions = [each.kwargs["ChangeBatch"]["Changes"][0]["Action"] for each in change.call_args_list]
    assert actions == ["CREATE"] * 3


@pytest.mark.parametrize(("code", "attempts"), [("AccessDenied", 26), ("InvalidChangeBatch", 1)])
def test_any_other_failure_fails_the_apply(code: str, attempts: int, change: Mock) -> None:
    change.side_effect = fail(code, "is not permitted in zone example.org.")
    with pytest.raises(ClientError, match=code):
        validation_record.handler(EVENT, None)
    assert change.call_count == attempts
