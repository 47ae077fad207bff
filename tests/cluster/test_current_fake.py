"""The strict fake rejects what upstream's documentation says that a node rejects, and serves the table of dialects."""

import pytest
from current_aether import Api

from aether_infra.cluster.dialects import ALPHA, RC4, identify

JAR = "/repository/org/example/a/1.0.0/a-1.0.0.jar"


@pytest.fixture
def api() -> Api:
    """A follower."""
    return Api("b", ["a", "b", "c"], {"admin": "ADMIN", "viewer": "VIEWER"})


def test_it_is_identified_without_a_leader(api: Api) -> None:
    api.leader = ""
    assert identify(lambda path: api.handle("GET", path, "viewer", b"")[0] == 200) == RC4
    assert api.handle("GET", RC4.routes.status, "viewer", b"")[0] == 503


def test_no_route_of_the_alpha_exists(api: Api) -> None:
    paths = ALPHA.routes.by_purpose().values()
    assert {api.handle("GET", path.format("a"), "admin", b"")[0] for path in paths} == {404}


def test_only_the_status_of_the_cluster_is_forwarded(api: Api) -> None:
    api.forward = lambda *_: (200, "from the leader")
    assert api.handle("GET", RC4.routes.status, "viewer", b"") == (200, "from the leader")
    assert api.handle("GET", RC4.routes.node_status.format("b"), "viewer", b"")[1]["nodeId"] == "b"


def test_the_repository_is_write_once(api: Api) -> None:
    requests = [
        (JAR, "viewer", b"1"),
        (JAR, "admin", b"1"),
        (JAR, "admin", b"1"),
        (JAR, "admin", b"2"),
        (JAR.replace("1.0.0", "1.0.0-SNAPSHOT"), "admin", b"1"),
    ]
    assert [api.handle("PUT", *request)[0] for request in requests] == [403, 200, 200, 409, 400]
