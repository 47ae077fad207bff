"""What node b concludes from the views of its peers. `test_supervised_cluster.py` runs whole scenarios."""

import pytest

JOINED = "size=3; create joined-once health/serving; reset_observations"
SILENT = "down a c; writes=false"
DROPPED = "view_a='a a c' view_c='a a c'"
VIEWS = {
    "healthy": (":", "connected yes"),
    "one node is down": ("down c", "connected yes"),
    "the others have dropped it": (DROPPED, "isolated no"),
    "it has dropped the others": ("view_own='a b'", "isolated no"),
    "the others have another leader": ("view_own='b a b c'", "isolated yes"),
    "all are connected without a leader": ("down c; view_own='none a b' view_a='none a b'", "leaderless yes"),
    "no link to an earlier node": ("view_own='a b c' view_a='a a c'", "isolated yes"),
    "the same, but that node does not vote": (
        "view_own='a b c' view_a='a a c' flags_a=live",
        "connected yes",
    ),
    "no link to a later node": ("view_own='a a b' view_c='a a c'", "connected yes"),
    "a dead link to a later node": ("view_c='a a c'", "isolated yes"),
    "voters reject its key": ("view_a='' view_c='' writes=false; observe_node; pause 25", "connected yes"),
    "Aether may still drop silent peers": (f"{SILENT}; observe_node; pause 24", "connected yes"),
    "peers stay silent, and writes fail": (f"{SILENT}; observe_node; pause 25", "alone no"),
    "peers stay silent, but writes succeed": ("down a c; observe_node; pause 25", "connected yes"),
    "silent peers do not restore a quorum": (f"{SILENT} has_quorum=no", "alone no"),
    "a write beside a forwarding worker of 0.14.0 proves nothing": (
        "down a c; view_own='a a b worker'; observe_node; pause 25",
        "alone no",
    ),
    "forwarding workers of 0.14.0 are no quorum": ("down a c; view_own='b b worker-1 worker-2'", "alone no"),
    "a core node restarts beside them": (
        "down c; view_own='a a b worker-1 worker-2' view_a='a a b worker-1 worker-2'",
        "connected yes",
    ),
    "dropped for lack of DNS": (f"{DROPPED}; create health/dns", "leaderless yes"),
}


@pytest.mark.parametrize(("change", "expected"), VIEWS.values(), ids=VIEWS)
def test_the_state_and_whether_the_node_has_a_quorum(supervisor, change, expected):
    commands = f"""{JOINED}
        {change}; observe_node; classify_node; echo $has_quorum"""
    assert supervisor(commands) == expected


@pytest.mark.parametrize(("host", "lacks_first"), [("a", "yes"), ("c", "no")])
def test_a_node_notices_that_the_first_one_is_down(supervisor, host, lacks_first):
    assert supervisor(f"{JOINED}; down {host}; observe_node; echo $lacks_first") == lacks_first


LOSSES = {
    "lost": (":", True),
    "only just lost": ("idle_seconds=19", False),
    "no connection": ("is_ready=no idle_seconds=10", True),
    "only just disconnected": ("is_ready=no idle_seconds=9", False),
    "the others have a quorum": ("state=isolated", False),
    "it has never joined": ("has_joined=no", False),
    "a forwarding worker of 0.14.0 keeps the state": ("view_own='none b worker'", False),
    "only writes fail": ("has_quorum=yes writes=false", False),
    "suspended, and writes fail": ("has_quorum=yes is_suspended=yes writes=false", True),
    "suspended, but writes succeed": ("has_quorum=yes is_suspended=yes", False),
}


@pytest.mark.parametrize(("change", "is_lost"), LOSSES.values(), ids=LOSSES)
def test_a_node_gives_up_its_state_only_if_the_quorum_is_lost(supervisor, change, is_lost):
    commands = f"""{JOINED}; state=alone has_quorum=no idle_seconds=20
        {change}; read_status own; has_lost_quorum && echo lost"""
    assert bool(supervisor(commands)) == is_lost


HEARING = {
    "only the peer hears it": ("down a; at 1 load_c=2", True),
    "both hear it": ("down a; at 1 'load_c=2 load_own=2'", False),
    "it may have died": ("down a", False),
    "the peer does not say": ("down a; at 1 load_c=", False),
    "the leader responds": ("down c; load_a=1; at 1 load_a=2", False),
}


@pytest.mark.parametrize(("change", "is_deaf"), HEARING.values(), ids=HEARING)
def test_a_node_is_deaf_only_if_a_peer_hears_the_leader(supervisor, change, is_deaf):
    commands = f"""{JOINED}; read_leader_load() {{ look_up load "$1" && echo "$found"; }}
        load_own=1 load_c=1; {change}; observe_node; misses_leader && echo deaf"""
    assert bool(supervisor(commands)) == is_deaf


ROUNDS = """
    size=3
    get() { :; }
    observe_applications() { :; }
    rounds() { for clock; do observe_round; decide; act; publish_state; done; }
    show() {
        for name in joined health/member health/serving restart repair reform write-repairs; do
            if [ -e "$TMP/$name" ]; then echo "${name#*/}"; fi
        done
    }
    trap show EXIT
    reset_observations
"""
ALONE = "down a c; view_own='none b'"
ELECTION = "view_own='none a b c' view_a='none a b c' view_c='none a b c'"
HISTORIES = {
    "joins": ("rounds 0", "joined member serving"),
    "dropped": (f"rounds 0; {DROPPED}; rounds 100 119", "joined"),
    "stays dropped": (f"rounds 0; {DROPPED}; rounds 100 120", "joined restart repair"),
    "drains without a quorum": (f"rounds 0; {ALONE}; rounds 100 119", "joined"),
    "stays without a quorum": (
        f"rounds 0; {ALONE}; rounds 100 120",
        "joined restart repair reform write-repairs",
    ),
    "dies while writes fail": (
        "rounds 0; down own; is_working() { false; }; create writes-failing; rounds 200 230",
        "joined restart",
    ),
    "one long election": (f"rounds 0; {ELECTION}; rounds 10 100 130", "joined restart repair"),
    "two short elections": (
        f"{ELECTION}; rounds 0; up own a c; rounds 80; {ELECTION}; rounds 100 180",
        "joined serving",
    ),
    "first node of a new cluster": (f"{ALONE}; rounds 0", "joined"),
    "cut off by its update": (f"record_departure; {ALONE}; rounds 0", ""),
    "finds a cluster that runs without it": (f"create joined; {DROPPED}; rounds 0", ""),
    "the same while it repairs writes": (
        f'create joined; echo once >"$TMP/write-repairs"; {DROPPED}; rounds 0',
        "joined write-repairs",
    ),
}


@pytest.mark.parametrize(("history", "files"), HISTORIES.values(), ids=HISTORIES)
def test_the_files_that_a_new_process_has_published_after_some_rounds(supervisor, history, files):
    """The header of `watch-node.sh` describes the files."""
    assert supervisor(ROUNDS + history) == files


@pytest.mark.parametrize(
    ("other_votes", "expected"),
    [
        pytest.param("true", "restarts", id="all vote"),
        pytest.param("false", "member serving", id="one does not vote"),
        pytest.param('[ -e "$TMP/health/member" ]', "", id="one withdraws at the same moment"),
    ],
)
def test_two_voters_cannot_count_on_each_other(supervisor, other_votes, expected):
    commands = f"""{JOINED}; observe_node; create health/member
        is_member() {{ [ "$1" = a ] || {other_votes}; }}
        withdraw_vote && echo restarts; ls $TMP/health"""
    assert supervisor(commands) == expected
