"""The JARs that we build have the same checksum on every system, and in every release.

Otherwise an unchanged application would count as a new version, and replace the one that a rollback restores.
"""

import sys
from types import SimpleNamespace

import pytest

from aether_infra.applications.jars import Blueprint
from aether_infra.applications.repository import checksum

SLICE = "org.example:cart:1.0.0"


@pytest.fixture(autouse=True, params=["linux", "win32"])
def _platform(request, monkeypatch):
    monkeypatch.setattr("zipfile.sys", SimpleNamespace(**vars(sys) | {"platform": request.param}))


def test_a_blueprint():
    blueprint = Blueprint("org.example:till:1.0.0", {}, {"schema/V1__é.sql": b"select 1;\n"})
    assert checksum(blueprint.with_slices({SLICE: 3}, 3).jar) == "459ca8239992b5fe360027e7e28fc4050f3be26d"
