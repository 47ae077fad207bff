"""Every route and field of Aether's management API that the CLI, the manager or the supervisor uses.

Each test runs against the fake, and against three real nodes. They share one cluster, which the last test destroys:

    AETHER_NODE_JAR=aether-node.jar AETHER_NODE_RELEASE=1.0.0-rc4 pytest -m real tests/runtime/test_contract.py
"""

import re
import time
from contextlib import ExitStack, suppress
from datetime import UTC, datetime, timedelta
from functools import cache, partial

import bare_nodes
import pytest
import runtime_cluster
from aether_server import serve_on_loopback
from attrs import define, evolve
from runtime_jars import write_application
from servers import TIMEOUT_SECONDS

from aether_infra.applications import repository, responses
from aether_infra.applications.attempt import send_blueprint
from aether_infra.applications.desired import SharedState, delete_key, write_key
from aether_infra.applications.instances import read_instances
from aether_infra.applications.jars import read_files
from aether_infra.applications.maven import list_repositories
from aether_infra.cluster.dialects import ALPHA
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.member_list import read_status, read_statuses
from aether_infra.runtime.responses import parse_events, parse_failure, parse_process_id, slot_of
from aether_infra.runtime.routes import BLUEPRINT_STATUS, DIALECT, LIVENESS

KEYS = {"admin": "ADMIN", "operator": "OPERATOR", "viewer": "VIEWER"}
SLOTS = ["node-1", "node-2", "node-3"]
APPLICATION = "com.example:ping:1.0.0"
SLICE = "com.example:ping-ping:1.0.0"


@define
class Nodes:
    apis: dict
    """The API of each running process, with an ADMIN key."""
    kill_process: object
    build: object

    @property
    def api(self):
        """The API of the last process."""
        return [*self.apis.values()][-1]

    def kill(self, process):
        self.kill_process(process)
        del self.apis[process]


def eventually(read):
    """Return the first true result. Real nodes need time for a change, and fail requests meanwhile."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        with suppress(ApiError):
            if result := read():
                return result
        time.sleep(0.5)
    return read() or pytest.fail("the nodes did not reach the expected state")


def rejection(request, *arguments):
    with pytest.raises(ApiError) as raised:
        request(*arguments)
    return raised.value


def list_components(api):
    return {each["status"] for each in api.fetch("/health/ready")["components"]}


@pytest.fixture(
    scope="module",
    params=["fake", pytest.param("real", marks=[pytest.mark.real, pytest.mark.weekly, bare_nodes.NEEDS_RC4])],
)
def nodes(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp("contract")
    with ExitStack() as stack:
        if request.param == "real":
            real = bare_nodes.BareNodes(directory, KEYS)
            urls, kill, build = real.urls, real.kill, cache(partial(bare_nodes.build_application, directory))
            for version in ("1.0.0", "0.0.0"):  # Maven would take the CPU from the nodes.
                build("ping", version)
            stack.enter_context(real.run())
        else:
            ids = [f"{slot}-r00000000000{slot[-1]}" for slot in SLOTS]
            fake = runtime_cluster.RuntimeCluster(ids, KEYS)
            urls = {id_: stack.enter_context(serve_on_loopback(partial(fake.handle, id_))) for id_ in ids}
            kill, build = fake.state.remove, partial(write_application, directory)
        apis = {id_: ManagementApi(url, "admin", DIALECT) for id_, url in urls.items()}
        for api in apis.values():
            eventually(lambda api=api: list_components(api) == {"UP"} and api.fetch("/api/v1/cluster/config"))
        yield Nodes(apis, kill, build)


@pytest.fixture
def api(nodes):
    return nodes.api


def upload(nodes, version):
    blueprint, [jar] = read_files(nodes.build("ping", version))
    repository.upload(nodes.api, jar.content, jar.artifact)
    repository.upload(nodes.api, blueprint.with_slices(blueprint.instances, 3).jar, blueprint.id)


def wait_for_instances(api, slots):
    eventually(lambda: read_instances(api).get(SLICE, {}) == dict.fromkeys(slots, "ACTIVE"))


def test_a_node_is_identified(api):
    assert ManagementApi.connect(api.url, "viewer").dialect is DIALECT


def test_the_routes_of_other_releases_do_not_exist(api):
    paths = [*filter(None, ALPHA.routes.by_purpose().values()), "/api/whoami", "/api/v1/warnings"]
    assert {rejection(api.fetch, path.format("a")).status for path in paths} == {404}


def test_the_health_checks_name_the_process_and_need_no_key(nodes):
    for process, api in nodes.apis.items():
        for path in (LIVENESS, "/health/ready"):
            document = eventually(partial(evolve(api, key="").fetch, path))
            assert (parse_process_id(document), document["status"]) == (process, "UP")


@pytest.mark.parametrize(("key", "status"), [("", 401), ("unknown", 403)])
def test_other_routes_need_a_key(api, key, status):
    assert rejection(evolve(api, key=key).fetch, DIALECT.probe).status == status


@pytest.mark.parametrize(
    "route", [each for each in runtime_cluster.ROUTES if each[2] != "VIEWER"], ids=lambda each: each[4]
)
def test_a_change_needs_its_role(api, route):
    method, pattern, role, *_ = route
    path = pattern.replace("([^/]+)", APPLICATION).replace("(.+)", "com/example/a/1.0.0/a-1.0.0.jar")
    weaker = evolve(api, key="operator" if role == "ADMIN" else "viewer")
    error = rejection(weaker.send, method, path, b"{}")
    assert error.status == 403
    assert f"--role {role.lower()} prints a key that can" in str(error)


def test_the_status_names_the_voters_and_the_leader(nodes, api):
    status = eventually(lambda: read_status(api))
    assert {*status.processes.values()} == {*nodes.apis}
    assert (status.members.core, status.members.connected_core, status.members.size) == (SLOTS, SLOTS, 3)
    assert status.members.observer == status.members.leader
    assert status.uptime_seconds > 0
    document = api.fetch(api.routes.status)
    assert document["isLeader"]
    assert (document["leader"], document["voterReconfiguration"]["stage"]) == (document["nodeId"], "STABLE")


def test_any_node_forwards_the_status_of_another(api):
    eventually(lambda: sorted(each.members.observer for each in read_statuses(api, 10)) == SLOTS)
    assert rejection(api.fetch, api.routes.node_status.format("node-9")).status == 503


def test_the_load_and_the_lifecycle_are_reported_by_process(nodes, api):
    eventually(lambda: api.fetch(api.routes.metrics)["load"].keys() == nodes.apis.keys())
    assert all(each["cpu.usage"] >= 0 for each in api.fetch(api.routes.metrics)["load"].values())
    eventually(lambda: {each["state"] for each in api.fetch(api.routes.lifecycles)} == {DIALECT.active_state})
    assert {each["nodeId"] for each in api.fetch(api.routes.lifecycles)} <= nodes.apis.keys()
    assert re.search(rb"(?m)^aether_cluster_nodes 3\.0$", api.send("GET", "/api/v1/metrics/prometheus"))


def test_empty_lists_are_omitted(api):
    routes = api.routes
    for path in (routes.slices, routes.routes, routes.blueprints, routes.schema_status):
        assert api.fetch(path) == {}


def test_the_settings_include_the_repositories(api):
    assert list_repositories(responses.read_settings(api)) == ["builtin"]


def test_a_key_is_written_read_and_deleted_through_any_node(nodes):
    first, *_, last = nodes.apis.values()
    write_key(first, "restarts.node-1", 'a "b";c')
    assert SharedState.read(last).restarts == {"node-1": 'a "b";c'}
    assert rejection(write_key, first, "empty", "").status == 400
    for _ in range(2):
        delete_key(last, "restarts.node-1")
    assert first.fetch(first.routes.config_overrides) == {}


def test_a_write_counts_as_a_decision(api):
    def read_progress():
        return api.fetch("/api/v1/metrics/comprehensive")["consensus"]

    before = read_progress()["decisionsCount"]
    write_key(api, "checked", "0")
    eventually(lambda: read_progress()["decisionsCount"] > before)
    eventually(lambda: read_progress()["oldestPendingBatchAgeMs"] == 0)


def test_a_write_is_an_event_with_its_time(api):
    write_key(api, "checked", "1")
    summary = "Config set: aether-infra.checked (cluster)"
    [event, *_] = eventually(
        lambda: [each for each in parse_events(api.fetch(api.routes.events)) if each.summary == summary]
    )
    assert (event.type, event.severity, event.details["key"]) == (
        "CONFIG_CHANGED",
        "INFO",
        "aether-infra.checked",
    )
    assert abs(datetime.now(UTC) - event.time) < timedelta(seconds=2 * TIMEOUT_SECONDS)


def test_coordinates_are_written_once(api):
    name = "com.example:once:1.0.0"
    assert (repository.download(api, name), repository.read_size(api, name)) == (None, 0)
    for _ in range(2):
        repository.upload(api, b"first", name)
    with pytest.raises(CommandError, match="already exists with different content"):
        repository.upload(api, b"second", name)
    assert repository.download(api, name) == b"first"
    assert api.fetch("/repository/info/com/example/once/1.0.0")["size"] == len(b"first")
    assert repository.read_checksum(api, f"{name}-SNAPSHOT") is None
    repository.upload(api, b"second", f"{name}-SNAPSHOT")
    assert repository.read_checksum(api, f"{name}-SNAPSHOT") == repository.checksum(b"second")


def test_a_blueprint_needs_its_jars_and_three_instances(api):
    blueprint = 'id = "com.example:a:1.0.0"\n[[slices]]\nartifact = "com.example:b:1.0.0"\ninstances = {}\n'
    for instances, status in ((2, 400), (3, 500)):
        assert (
            rejection(api.send, "POST", api.routes.blueprints, blueprint.format(instances).encode()).status
            == status
        )
    assert rejection(send_blueprint, api, "com.example:a:1.0.0").status == 500
    assert rejection(send_blueprint, api, repository.upload(api, b"not a blueprint")).status == 400


def test_a_slice_that_cannot_start_fails_its_blueprint(nodes, api):
    id_ = "com.example:ping:0.0.0"
    cause = "java.lang.IllegalStateException: this version cannot start"
    upload(nodes, "0.0.0")
    send_blueprint(api, id_)
    assert (
        responses.root_cause(eventually(lambda: parse_failure(api.fetch(BLUEPRINT_STATUS.format(id_)))))
        == cause
    )
    assert responses.read_blueprint_ids(api) == [id_]
    api.write("DELETE", api.routes.blueprint.format(id_))
    eventually(lambda: not responses.read_blueprint_ids(api) and not read_instances(api))
    failure, *_ = eventually(lambda: responses.read_failures(api))
    assert (failure.artifact, failure.node in SLOTS, failure.cause) == (
        "com.example:ping-ping:0.0.0",
        True,
        cause,
    )


def test_a_blueprint_starts_scales_and_stops_its_slices(nodes, api):
    scale = partial(api.fetch, "/api/v1/scale", "POST")
    upload(nodes, "1.0.0")
    assert rejection(scale, {"artifact": SLICE, "instances": 3}).status == 409
    send_blueprint(api, APPLICATION)
    wait_for_instances(api, SLOTS)
    assert parse_failure(api.fetch(BLUEPRINT_STATUS.format(APPLICATION))) == ""
    assert responses.read_blueprint_ids(api) == [APPLICATION]
    assert responses.read_blueprint_slices(api, APPLICATION) == responses.read_targets(api) == {SLICE: 3}
    assert responses.read_routes(api) == [("GET", "/ping/")]
    eventually(lambda: any(responses.read_activations(api).get((SLICE, slot)) for slot in SLOTS))

    assert rejection(scale, {"artifact": SLICE, "instances": 2}).status == 400
    scale({"artifact": SLICE, "instances": 5})
    assert responses.read_targets(api) == {SLICE: 5}
    wait_for_instances(api, SLOTS)

    for _ in range(2):
        api.write("DELETE", api.routes.blueprint.format(APPLICATION))
    eventually(lambda: not read_instances(api) and not responses.read_routes(api))
    assert responses.read_blueprint_slices(api, APPLICATION) == {}
    assert api.find(BLUEPRINT_STATUS.format(APPLICATION)) is None


def test_a_blueprint_without_a_jar_sets_the_lowest_scale(nodes, api):
    upload(nodes, "1.0.0")
    blueprint = f'id = "{APPLICATION}"\n[[slices]]\nartifact = "{SLICE}"\ninstances = 5\nminAvailable = 5\n'
    api.send("POST", api.routes.blueprints, blueprint.encode())
    wait_for_instances(api, SLOTS)
    assert rejection(api.fetch, "/api/v1/scale", "POST", {"artifact": SLICE, "instances": 3}).status == 400


def test_the_seats_change_only_from_their_current_version_and_within_the_maximum(api):
    def resize(count, version):
        api.fetch(
            "/api/v1/cluster/scale", "POST", {"role": "core", "count": count, "expectedVersion": version}
        )

    before = api.fetch("/api/v1/cluster/config")
    version = before["configVersion"]
    assert [before[name] for name in ("clusterName", "coreCount", "coreMin", "coreMax")] == [
        "contract",
        3,
        3,
        15,
    ]
    requests = [(4, version), (17, version), (3, version + 1)]
    assert [rejection(resize, *each).status for each in requests] == [400, 400, 409]
    resize(3, version)
    assert api.fetch("/api/v1/cluster/config")["configVersion"] == version + 1


def test_a_description_of_the_cluster_replaces_the_limits_of_its_seats(api):
    description = (
        'config_version = "1.0.0"\n[cluster]\nname = "contract"\nversion = "1.0.0"\n[cluster.core]\nmin = 3\nmax = 7\n'
        '[source.slots]\ntype = "forge"\n[source.slots.core]\ncount = 3\n'
    )
    version = api.fetch("/api/v1/cluster/config")["configVersion"]
    api.fetch("/api/v1/cluster/config", "POST", {"tomlContent": description, "expectedVersion": version})
    after = api.fetch("/api/v1/cluster/config")
    assert [after[name] for name in ("coreCount", "coreMin", "coreMax", "configVersion")] == [
        3,
        3,
        7,
        version + 1,
    ]


def test_a_dead_voter_keeps_its_seat_and_a_lost_quorum_leaves_only_local_routes(nodes):
    leader = eventually(lambda: read_status(nodes.api).members.leader)
    first, second = (each for each in nodes.apis if slot_of(each) != leader)
    nodes.kill(first)
    survivors = [each for each in SLOTS if each != slot_of(first)]
    eventually(lambda: read_status(nodes.api).members.connected_core == survivors)
    assert read_status(nodes.api).members.core == SLOTS
    assert all(slot_of(first) not in states for states in read_instances(nodes.api).values())

    nodes.kill(second)
    api = nodes.api
    eventually(lambda: "DOWN" in list_components(api) and read_status(api).members.connected_core == [leader])
    eventually(lambda: not read_status(api).members.leader)
    assert api.fetch("/health/ready")["status"] == "UP"
    assert ManagementApi.connect(api.url, "viewer").dialect is DIALECT
    for path in (api.routes.status, api.routes.config_overrides):
        assert rejection(api.fetch, path).status == 503
    assert rejection(write_key, api, "checked", "2").status in {500, 503}
