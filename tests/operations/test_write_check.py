"""The test write of `status` does not meet a core node that is starting."""

import json

import pytest
from aether_server import listen

from aether_infra.cluster.membership import Membership
from aether_infra.operations import write_check
from aether_infra.remote import polling
from aether_infra.remote.management_api import ManagementApi


@pytest.mark.parametrize(
    ("connected", "on_duty", "seconds", "expected"),
    [
        pytest.param("abc", ["abc"], 60, "GET POST", id="all have synced"),
        pytest.param("ab", [], 60, "", id="one may connect at any moment"),
        pytest.param("abc", ["ab", "ab", "abc"], 60, "GET GET GET POST", id="one is syncing"),
        pytest.param("abc", ["ab"], 0, "GET POST", id="one never reports for duty"),
        pytest.param("abc", [], 60, "GET POST", id="the states cannot be read"),
    ],
)
def test_the_write_waits(monkeypatch, connected, on_duty, seconds, expected):
    monkeypatch.setattr(polling, "POLL_SECONDS", 0)
    monkeypatch.setattr(write_check, "SYNC_SECONDS", seconds)
    methods = []
    lists = iter(on_duty)

    def respond(method, *_):
        methods.append(method)
        states = [{"nodeId": each, "state": "ON_DUTY"} for each in next(lists, "")]
        return 200 if states or method == "POST" else 500, json.dumps(states).encode()

    with listen(("127.0.0.1", 0), respond) as node:
        api = ManagementApi(f"http://127.0.0.1:{node.server_port}", "key")
        problems = list(write_check.find_write_problems(api, Membership("a", "a", "abc", connected, 3)))
        node.shutdown()
    assert (problems, methods) == ([], expected.split())
