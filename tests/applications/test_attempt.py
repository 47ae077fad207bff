"""When a blueprint is sent again, and when it counts as serving or as failed."""

import time
from unittest.mock import Mock

import application_api
import pytest

from aether_infra.applications import repository
from aether_infra.applications.attempt import MAX_REJECTIONS, REPEAT_SECONDS, RETRY_SECONDS, Attempt, Step
from aether_infra.applications.jars import Blueprint
from aether_infra.applications.observed import RunningSlice
from aether_infra.cli.bundled import DEMO
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ApiError, ManagementApi

ID = "com.example:demo:1.0.0"
SLICE = "com.example:demo-hello:1.0.0"


@pytest.mark.parametrize(
    ("status", "seconds", "is_repeated"),
    [("MIGRATING", 600, False), ("PENDING", 5, False), ("PENDING", 600, True), ("COMPLETED", 5, True)],
)
def test_a_blueprint_is_not_repeated_while_its_migration_runs(status, seconds, is_repeated):
    fake = application_api.Cluster({"key": "ADMIN"})
    blueprint = Blueprint(ID, {}, {}).with_slices({SLICE: 3})
    with application_api.serve(fake) as url:
        api = ManagementApi.connect(url, "key")
        repository.upload(api, (DEMO / "demo-hello-1.0.0.jar").read_bytes(), SLICE)
        step = Step(blueprint.id, repository.upload(api, blueprint.jar), {SLICE: 3}, [SLICE], {"database"})
        attempt = Attempt(api, step)
        fake.schemas["database"] = status
        attempt.send_if_due(time.monotonic(), 60)
        assert fake.blueprints.pop(blueprint.id)
        attempt.send_if_due(time.monotonic() + seconds, 60)
    assert bool(fake.blueprints) == is_repeated


class Deployment:
    """An attempt in virtual time. Its requests have no effect, so the test decides what Aether does."""

    def __init__(self, simulation, request, datasources=()):
        self.cluster = simulation.cluster
        self.request = request
        self.attempt = Attempt(simulation.connect("node-1"), Step(ID, ID, {SLICE: 3}, [SLICE], datasources))

    def poll(self, states="", *, after=0, has_blueprint=True, observer="node-1"):
        """Let some seconds pass, and return whether a slice with instances in these states serves."""
        self.cluster.advance(after)
        self.cluster.blueprints = {ID: {SLICE: 3}} if has_blueprint else {}
        self.attempt.send_if_due(self.cluster.now, 60)
        instances = {f"node-{number}": state for number, state in enumerate(states.split())}
        running = RunningSlice(SLICE, max(3, len(instances)), instances)
        return self.attempt.serves([running], Mock(observer=observer))


@pytest.fixture
def deployment(simulation, monkeypatch):
    request = Mock()
    monkeypatch.setattr("aether_infra.applications.attempt.send_blueprint", request)
    simulation.cluster.fail(SLICE, "an earlier deployment")
    return Deployment(simulation, request)


@pytest.mark.parametrize(
    ("states", "has_failure", "serves"),
    [
        ("LOADING LOADING LOADING", False, False),
        ("ACTIVE LOADING LOADING", False, True),
        ("ACTIVE LOADING LOADING", True, False),
        ("ACTIVE ACTIVE LOADING LOADING", True, False),
        ("ACTIVE ACTIVE LOADING", True, True),
        ("ACTIVE ACTIVE ACTIVE", True, True),
    ],
)
def test_after_a_failure_most_instances_must_be_active(deployment, states, has_failure, serves):
    deployment.cluster.fail(SLICE if has_failure else "com.example:other:1.0.0", "no database")
    assert deployment.poll(states) == serves


def test_instances_without_their_blueprint_do_not_count(deployment):
    assert not deployment.poll("ACTIVE ACTIVE ACTIVE", has_blueprint=False)
    deployment.cluster.fail(SLICE, "no database")
    with pytest.raises(CommandError, match="no database"):
        deployment.poll("ACTIVE ACTIVE ACTIVE", has_blueprint=False)


def test_only_a_blueprint_with_migrations_needs_a_response(deployment, simulation):
    migrating = Deployment(simulation, deployment.request, {"database"})
    deployment.request.side_effect = ApiError("timed out")
    assert deployment.poll("ACTIVE ACTIVE ACTIVE")
    assert not migrating.poll("ACTIVE ACTIVE ACTIVE")
    assert migrating.attempt.request_error == "timed out"
    deployment.request.side_effect = None
    assert migrating.poll("ACTIVE ACTIVE ACTIVE", after=REPEAT_SECONDS)
    assert migrating.attempt.request_error == ""


@pytest.mark.parametrize(
    ("error", "has_blueprint", "states", "requests"),
    [
        (None, True, "LOADING", 1),
        (None, True, "", 4),
        (None, False, "LOADING", 4),
        (ApiError("timed out"), True, "LOADING", 4),
    ],
    ids=["starting", "ignored", "lost", "no response"],
)
def test_a_request_is_repeated_until_it_has_a_response_and_an_effect(
    deployment, error, has_blueprint, states, requests
):
    deployment.request.side_effect = error
    for _ in range(8):
        deployment.poll(states, after=REPEAT_SECONDS / 2, has_blueprint=has_blueprint)
    assert deployment.request.call_count == requests


@pytest.mark.parametrize(("status", "requests"), [(400, 1), (403, 1), (500, MAX_REJECTIONS)])
def test_only_a_server_error_is_retried(deployment, status, requests):
    deployment.request.side_effect = ApiError("rejected", status)
    for _ in range(requests - 1):
        deployment.poll(after=REPEAT_SECONDS)
    with pytest.raises(ApiError):
        deployment.poll(after=REPEAT_SECONDS)


def test_aether_gets_a_few_seconds_to_retry_a_failed_instance(deployment):
    deployment.cluster.fail(SLICE, "no database")
    assert not deployment.poll()
    assert not deployment.poll(after=RETRY_SECONDS - 1)
    with pytest.raises(CommandError, match="no database"):
        deployment.poll(after=1)
    assert deployment.request.call_count == 1


def test_the_second_removal_of_a_blueprint_is_a_failure(deployment):
    for has_blueprint in (False, True, False, False, True):
        assert not deployment.poll(has_blueprint=has_blueprint)
    with pytest.raises(CommandError, match="Aether has removed"):
        deployment.poll(has_blueprint=False)


def test_after_a_failover_only_the_new_nodes_later_failures_count(deployment):
    deployment.cluster.fail(SLICE, "long ago")
    assert not deployment.poll(has_blueprint=False, observer="node-2")
    deployment.cluster.fail(SLICE, "no database")
    with pytest.raises(CommandError, match="no database"):
        deployment.poll(has_blueprint=False, observer="node-2")
