"""When a blueprint that has had no effect is sent again."""

from __future__ import annotations

import time

import application_api
import pytest

from aether_infra.applications import repository
from aether_infra.applications.attempt import Attempt, Step
from aether_infra.applications.jars import Blueprint
from aether_infra.cli.bundled import DEMO
from aether_infra.remote.management_api import ManagementApi

SLICE = "com.example:demo-hello:1.0.0"


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("status", "seconds", "is_repeated"),
    [("MIGRATING", 600, False), ("PENDING", 5, False), ("PENDING", 600, True), ("COMPLETED", 5, True)],
)
def test_a_blueprint_is_not_repeated_while_its_migration_runs(status, seconds, is_repeated):
    fake = application_api.Cluster({"key": "ADMIN"})
    blueprint = Blueprint("com.example:demo:1.0.0", {}, {}).with_slices({SLICE: 3})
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
