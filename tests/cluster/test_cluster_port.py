"""When the cluster port admits nodes without the cluster's secret: `guard-port.sh`, on the node `b` of three."""

import pytest

PEERS = """
has_flag() {
    look_up flags "$1" || return 4
    case " $found " in *" $2 "*) ;; *) return "$HTTP_ERROR" ;; esac
}
send_node_key() {
    if has_flag "$1" secret; then return; fi
    has_flag "$1" live && echo '  HTTP/1.1 403 Forbidden'
    return "$HTTP_ERROR"
}
get_all() { echo "{${until:+\\"$KEY_ADMIT\\":\\"$until\\"}}"; }
delete_resource() { echo "deletes ${1##*.}"; }
post_to_peer() { echo "asks $1 until $3"; }
is_any_node_starting() { false; }
log() { case $1 in 'the node cannot start'*) echo refuses ;; esac; }
show() { ls "$TMP/health"; }
CLOSED='live serving closed secret' OPEN='live serving secret' OLD='live serving' OTHER='live serving closed'
flags_own=$OPEN flags_a=$OPEN flags_c=$OPEN clock=100
close_port
"""
JOINED = "create connected joined-once"
OPENED = f"{JOINED}; open_port test"
STARTS = {
    "a new cluster": ("flags_a=closed flags_c=closed", "closed"),
    "no peer responds": ("down a c", "closed"),
    "the peers have the secret": ("flags_a=$CLOSED flags_c=$CLOSED", "closed"),
    "the peers run 0.14.0": ("flags_a=$OLD flags_c=$OLD", "open-port"),
    "a peer is open for one that is down": ("down c", "open-port"),
    "a cluster of both versions starts": ("flags_a=closed flags_c=live", "open-port"),
    "a stranger has the address of a core node": ("flags_a=$CLOSED flags_c=$OLD", "closed"),
    "the peers have another secret": ("flags_a=$OTHER flags_c=$OTHER", "refuses"),
    "one peer has yet to open its port": ("flags_a=$OLD flags_c=$OTHER", "refuses"),
    "a peer with another secret has no quorum": ("flags_a=closed flags_c='live closed'", "closed"),
}
ROUNDS = {
    "a stranger opens no port of a member": (f"{JOINED}; flags_a=$OLD flags_c=$OLD", "closed"),
    "a starting node notices an old peer": ("flags_a=$OLD; down c", "open-port"),
    "the change is complete": (OPENED, "closed"),
    "a peer lacks the secret": (f"{OPENED}; flags_c=$OLD", "open-port"),
    "a peer is down": (f"{OPENED}; down c", "open-port"),
    "a peer does not serve yet": (f"{OPENED}; flags_c='live secret'", "open-port"),
    "a peer lists a forwarding worker": (f"{OPENED}; view_c='a a b c worker'", "open-port"),
    "a request": (f"{JOINED}; until=101", "open-port"),
    "a request has expired": (f"{OPENED}; until=100", "closed"),
    "a request is malformed": (f"{JOINED}; until=always", "closed"),
    "a request has been used": (f"{OPENED}; until=101 flags_c=$OLD", "deletes admit open-port"),
    "a peer has not seen the request": (f"{OPENED}; until=101 flags_a=$CLOSED flags_c=$OLD", "open-port"),
}


@pytest.mark.parametrize(("situation", "outcome"), STARTS.values(), ids=STARTS)
def test_a_starting_node_opens_its_port_only_for_a_cluster_that_needs_it(supervisor, situation, outcome):
    assert supervisor(f"{PEERS}{situation}; require_admission; show", repairs="on") == outcome


@pytest.mark.parametrize(("situation", "outcome"), ROUNDS.values(), ids=ROUNDS)
def test_a_port_stays_open_only_during_a_change(supervisor, situation, outcome):
    assert supervisor(f"{PEERS}{situation}; guard_port; show", repairs="on") == outcome


@pytest.mark.parametrize(
    ("repairs", "peers", "outcome"),
    [("off", "$CLOSED", "asks a until 1900"), ("off", "$OLD", ""), ("on", "$OTHER", "")],
)
def test_only_a_node_without_the_repairs_asks_for_its_own_admission(supervisor, repairs, peers, outcome):
    assert (
        supervisor(f"{PEERS}flags_a={peers} flags_c={peers}; ask_for_admission", repairs=repairs) == outcome
    )
