"""The output of a cloud CLI becomes typed objects, or one error that reveals no value."""

from contextlib import suppress
from typing import Any

import pytest
from attrs import field, frozen
from hypothesis import given
from hypothesis import strategies as st

from aether_infra.remote.cli_output import parse
from aether_infra.remote.executables import AccessError


@frozen
class Task:
    task_arn: str
    exit_code: int = 0
    tags: dict[str, str] = field(factory=dict)


@pytest.mark.parametrize("key", ["taskArn", "TaskArn", "task-arn", "__TASK_ARN"])
def test_a_field_reads_the_key_of_any_cli(key: str) -> None:
    document = {"data": {"items": [{key: "t1", "tags": {"Cost-Center": "7"}, "exitCode": None, "other": 1}]}}
    assert parse(list[Task], document, "cli", at="data.items") == [Task("t1", 0, {"Cost-Center": "7"})]


@pytest.mark.parametrize("document", [{}, None])
def test_no_output_is_an_empty_list(document: Any) -> None:
    assert parse(list[Task], document, "cli", at="data") == []


@pytest.mark.parametrize(
    ("document", "place"),
    [
        ({"tasks": [{"exitCode": 1}]}, "$.tasks[0].task_arn"),
        ({"tasks": [{"taskArn": "t", "exitCode": "s3cret"}]}, "$.tasks[0].exit_code"),
        ({"tasks": ["s3cret"]}, "$.tasks[0]"),
        ({"other": "s3cret"}, "tasks is missing"),
    ],
)
def test_an_error_names_the_field_but_not_its_value(document: Any, place: str) -> None:
    with pytest.raises(AccessError, match="unexpected response from aws ecs") as raised:
        parse(list[Task], document, "aws ecs", at="tasks")
    assert place in str(raised.value)
    assert "s3cret" not in str(raised.value)


def test_null_is_not_a_string() -> None:
    with pytest.raises(AccessError, match="value is missing"):
        parse(str, {"value": None}, "az", at="value")


KEYS = st.sampled_from(["tasks", "taskArn", "exitCode", "tags"])
VALUES = st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=3)


@pytest.mark.further
@given(st.recursive(VALUES, lambda inner: st.lists(inner) | st.dictionaries(KEYS, inner), max_leaves=8))
def test_any_document_gives_objects_or_an_access_error(document: Any) -> None:
    with suppress(AccessError):
        assert all(isinstance(each.task_arn, str) for each in parse(list[Task], document, "cli", at="tasks"))
