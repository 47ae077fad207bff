"""The AWS emulator runs a request only once, even if the SDK repeats it."""

import pytest
from fake_aws.retries import Replay
from werkzeug.test import Client
from werkzeug.wrappers import Request, Response


@pytest.mark.parametrize(
    ("first_status", "invocations", "bodies"),
    [
        pytest.param(200, ["a", "a"], ["first", "first"], id="lost response"),
        pytest.param(500, ["a", "a"], ["first", "second"], id="failed attempt"),
        pytest.param(200, ["a", "b"], ["first", "second"], id="another call"),
        pytest.param(200, ["", ""], ["first", "second"], id="no SDK"),
    ],
)
def test_only_the_retry_of_a_successful_request_is_replayed(first_status, invocations, bodies):
    responses = iter([Response("first", first_status), Response("second")])
    client = Client(Replay(Request.application(lambda _: next(responses))))
    assert [client.post(headers={"Amz-Sdk-Invocation-Id": each}).text for each in invocations] == bodies
