"""What the supervisors of a cluster do together, in the situations that real nodes have shown."""

from contextlib import closing

import pytest
from supervised_cluster import CORE, Node, SupervisedCluster

from aether_infra.applications.repository import checksum

pytestmark = pytest.mark.emulated
JAR = "g/web/1/web-1.jar"
DESIRED = "aether-infra.desired"


@pytest.fixture
def cluster(tmp_path):
    with closing(SupervisedCluster(tmp_path)) as cluster:
        yield cluster
        print(*cluster.log, sep="\n")  # noqa: T201


def form(cluster: SupervisedCluster) -> list[Node]:
    nodes = [cluster.nodes.get(node_id) or cluster.add(node_id) for node_id in CORE]
    assert cluster.run(120, until=lambda: all(node.has_flag("serving") for node in nodes))
    return nodes


def split(cluster: SupervisedCluster, *, is_healed: bool = False) -> None:
    """Cut off node-1, which stays its own leader. Aether does not reconnect when the network has healed."""

    def update_views() -> None:
        for side in (CORE[1:], CORE[:1]):
            for node in map(cluster.nodes.get, side):
                node.leader, node.members = side[0], side
                node.unreachable = () if is_healed else cluster.nodes.keys() - side

    cluster.update_views = update_views


def test_a_minority_leaves_the_load_balancer_and_only_it_restarts(cluster):
    first, *majority = form(cluster)
    split(cluster)
    cluster.run(20)
    assert not first.has_flag("serving")
    assert not first.has_flag("member")
    split(cluster, is_healed=True)
    cluster.run(50)
    assert first.stops == 1
    assert all(node.has_flag("serving") and not node.stops for node in majority)


@pytest.mark.parametrize("stuck", [pytest.param("node-1", marks=pytest.mark.weekly), "node-2"])
def test_every_node_of_a_new_cluster_without_a_leader_gets_its_restart(cluster, stuck):
    nodes = list(map(cluster.add, CORE))
    cluster.update_views = lambda: cluster.connect_all(
        "node-1" if cluster.nodes[stuck].starts > 1 else "none"
    )
    assert cluster.run(450, until=lambda: all(node.has_flag("serving") for node in nodes))
    assert max(node.stops for node in nodes) == 1
    assert any(line.endswith("not ready: the core nodes have no leader") for line in cluster.log)


def test_a_survivor_restarts_if_it_keeps_a_dead_connection_to_a_node_that_has_returned(cluster):
    survivor, _, returned = nodes = form(cluster)

    def update_views() -> None:
        cluster.connect_all()
        if not survivor.stops:
            returned.members = CORE[1:]

    cluster.update_views = update_views
    cluster.run(45)
    assert [node.stops for node in nodes] == [1, 0, 0]


@pytest.mark.parametrize(
    ("members", "can_write", "stops"),
    [(CORE[:2], False, 1), (CORE[:2], True, 0), (CORE[:1], False, 1), ((*CORE[:2], "worker"), False, 0)],
    ids=["dead connection", "live connection", "no connection", "forwarding worker of 0.14.0"],
)
def test_a_survivor_restarts_once_the_quorum_is_lost_unless_a_worker_hides_that(
    cluster, members, can_write, stops
):
    survivor, *_ = form(cluster)
    cluster.update_views = lambda: None
    survivor.unreachable, survivor.members, survivor.can_write = CORE[1:], members, can_write
    cluster.run(35)
    assert survivor.stops == stops


def test_a_node_with_a_dead_connection_to_the_leader_makes_no_voter_restart(cluster):
    first, isolated, last = nodes = form(cluster)

    def update_views() -> None:
        first.members = last.members = [first.id, last.id]
        isolated.members = [first.id, isolated.id]

    cluster.update_views = update_views
    cluster.run(45)
    assert [node.stops for node in nodes] == [0, 1, 0]


@pytest.mark.parametrize(
    "state", ["LOADING", pytest.param(None, marks=pytest.mark.weekly)], ids=["stuck", "never assigned"]
)
def test_two_nodes_that_return_without_an_instance_restart_one_at_a_time(cluster, state):
    survivor, *returned = nodes = list(map(cluster.add, CORE))

    def update_views() -> None:
        cluster.connect_all()
        states = {node.id: "ACTIVE" if node is survivor or node.starts > 1 else state for node in nodes}
        instances = [{"nodeId": id_, "state": each} for id_, each in states.items() if each]
        listed = {"artifact": "g:web:1", "version": "1", "targetInstances": 3, "instances": instances}
        for node in nodes:
            loaded = ["g:web:1"] if states[node.id] == "ACTIVE" else []
            node.responses = {"/api/slices": {"slices": [listed]}, "/api/node/slices": {"slices": loaded}}
        assert not all(node.stops and not node.is_running for node in returned), "the quorum is lost"

    cluster.update_views = update_views
    assert cluster.run(330, until=lambda: all(node.starts > 1 for node in returned))


def test_a_joining_node_gets_its_full_time_for_an_application_that_is_restored_late(cluster):
    *others, slow = nodes = list(map(cluster.add, CORE))

    def run(seconds: int, state_of_others: str, state_of_slow: str) -> None:
        states = dict.fromkeys((node.id for node in others), state_of_others) | {slow.id: state_of_slow}
        instances = [{"nodeId": id_, "state": each} for id_, each in states.items()]
        listed = {"artifact": "g:web:1", "version": "1", "targetInstances": 3, "instances": instances}
        for node in nodes:
            loaded = ["g:web:1"] if states[node.id] == "ACTIVE" else []
            node.responses = {"/api/slices": {"slices": [listed]}, "/api/node/slices": {"slices": loaded}}
        cluster.run(seconds)

    cluster.update_views = cluster.connect_all
    run(0, "LOADING", "LOADING")
    assert cluster.run(120, until=lambda: slow.starts)
    run(45, "LOADING", "LOADING")
    run(90, "ACTIVE", "LOADING")
    assert not slow.stops
    assert cluster.run(30, until=lambda: slow.stops)
    assert not any(line.endswith(f"{slow.id}: the node has joined its cluster") for line in cluster.log)


def stays_in(cluster: SupervisedCluster, seconds: int) -> bool:
    return not cluster.run(
        seconds,
        until=lambda: any(node.stops or not node.has_flag("serving") for node in cluster.nodes.values()),
    )


def test_nodes_that_cannot_query_each_other_serve_as_long_as_they_commit_writes(cluster):
    nodes = form(cluster)
    for node in nodes:
        node.unreachable = {*CORE} - {node.id}
    assert stays_in(cluster, 60)
    nodes[0].can_write = False
    assert cluster.run(10, until=lambda: not nodes[0].has_flag("serving"))


def test_nodes_that_are_too_busy_for_their_api_keep_serving_but_a_frozen_one_does_not(cluster):
    nodes = form(cluster)
    for node in nodes:
        node.has_api = node.can_write = False
    assert stays_in(cluster, 200)
    nodes[2].is_working = False
    assert cluster.run(10, until=lambda: not nodes[2].has_flag("serving"))
    cluster.run(35)
    assert [node.stops for node in nodes] == [0, 0, 1]


def test_peers_that_only_respond_are_no_quorum_and_all_nodes_form_a_new_one(cluster):
    nodes = form(cluster)

    def update_views() -> None:
        new = [node.id for node in cluster.running if node.stops]
        for node in nodes:
            node.members = new if node.stops else [node.id]
            node.can_write = len(node.members) > 1
            node.leader = CORE[0] if node.can_write else "none"

    cluster.update_views = update_views
    assert cluster.run(10, until=lambda: not any(node.has_flag("serving") for node in nodes))
    assert cluster.run(110, until=lambda: all(node.has_flag("serving") for node in nodes))
    assert [node.stops for node in nodes] == [1, 1, 1]


@pytest.mark.parametrize(
    ("hears", "peer_hears", "serves"),
    [
        pytest.param(False, True, False, id="only the peer hears it"),
        pytest.param(True, True, True, id="both hear it"),
        pytest.param(False, False, True, id="it may have died"),
        pytest.param(False, None, True, id="the peer does not say"),
        pytest.param(None, True, True, id="the follower does not say"),
    ],
)
def test_a_follower_that_cannot_query_the_leader_leaves_only_if_it_alone_is_deaf(
    cluster, hears, peer_hears, serves
):
    leader, peer, follower = form(cluster)
    leader.unreachable, follower.unreachable = [follower.id], [leader.id]

    def update_views() -> None:
        for node, is_current in ((follower, hears), (peer, peer_hears)):
            load = {leader.id: {"heap.used": cluster.now if is_current else 1}}
            node.responses = {} if is_current is None else {"/api/metrics": {"load": load}}

    cluster.update_views = update_views
    cluster.run(50 if serves else 20)
    assert [node.has_flag("serving") for node in (leader, peer, follower)] == [True, True, serves]


def test_nodes_that_drop_each_other_for_lack_of_dns_keep_serving(cluster):
    """Each drops another peer, and keeps a dead connection to the third."""
    nodes = form(cluster)
    cluster.update_views = lambda: None
    for number, node in enumerate(nodes):
        (node.directory / "health/dns").touch()
        node.members, node.can_write = [node.id, CORE[number - 1]], False
    assert stays_in(cluster, 90)


def test_a_new_cluster_writes_nothing_while_its_last_node_starts_but_does_not_wait_forever(cluster):
    *quorum, last = map(cluster.add, CORE)
    last.has_api = False
    cluster.update_views = lambda: cluster.connect_all(CORE[0] if last.starts else "none")
    assert cluster.run(60, until=lambda: last.starts)
    assert not cluster.run(25, until=lambda: cluster.writes)
    assert cluster.run(45, until=lambda: all(node.has_flag("serving") for node in quorum))


def record_of(generation: int, content: str) -> str:
    return f"{generation};current g:app:1 g:web:1 3 0 {checksum(content.encode())} g:web:1"


def save(node: Node, generation: int, content: str) -> Node:
    jar = node.directory / "applications" / JAR
    jar.parent.mkdir(parents=True)
    jar.write_text(content)
    (node.directory / "applications/desired").write_text(record_of(generation, content) + "\n")
    return node


def has_new_jar(node: Node) -> bool:
    return (node.directory / "applications" / JAR).read_text() == "new"


@pytest.mark.parametrize("view", [{}, {DESIRED: record_of(1, "old")}], ids=["not synced", "missed the write"])
def test_a_returning_node_overwrites_neither_a_newer_record_nor_its_jar(cluster, view):
    for node_id in CORE[:2]:
        save(cluster.add(node_id), 2, "new")
    assert cluster.run(60, until=lambda: cluster.repository)
    returning = save(cluster.add("node-3"), 1, "old")

    def update_views() -> None:
        cluster.connect_all()
        returning.keys = view | returning.keys

    cluster.update_views = update_views
    assert cluster.run(120, until=lambda: has_new_jar(returning))
    assert not {"old", record_of(1, "old")} & {content for _, content in cluster.writes}


@pytest.mark.parametrize("stale", CORE[:2])
def test_no_old_jar_is_uploaded_after_a_restart_of_all_nodes(cluster, stale):
    nodes = [save(cluster.add(each), *((1, "old") if each == stale else (2, "new"))) for each in CORE]
    assert cluster.run(150, until=lambda: all(map(has_new_jar, nodes)))
    assert (f"/repository/{JAR}", "old") not in cluster.writes
