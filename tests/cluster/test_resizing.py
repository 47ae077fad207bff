"""While the number of core nodes changes, no node starts or restarts with a size that endangers the quorum."""

import pytest

TOPOLOGY = 'read_topology() { look_up "$2" "$1" && echo "$found"; }'
"""A node reports `coreCount_HOST`, the length of its peer list, and `clusterSize_HOST`."""
SIZES = {
    "the last node that stays": ("c", 3, ":", "3"),
    "retiring nodes are no quorum": ("d", 3, ":", "5"),
    "the new nodes do not run yet": ("c", 5, "down d e", "3"),
    "one new node runs": ("c", 5, "down e", "5"),
    "a new node": ("d", 5, "down c e", "5"),
}


@pytest.mark.parametrize(("node", "wanted", "change", "size"), SIZES.values(), ids=SIZES)
def test_the_size_with_which_a_node_starts(supervisor, node, wanted, change, size):
    commands = f'{TOPOLOGY}; clusterSize_a=3; {change}; find_size; echo "$size"'
    assert supervisor(commands, node, hosts="abcde", CORE_MAX=str(wanted)) == size


STARTS = {
    "all list it": ("coreCount_a=5", "0"),
    "one never lists it": (":", "waits"),
    "one lists it later": ("at 10 coreCount_a=5", "10"),
    "an earlier node serves later": ("down d; at 10 coreCount_a=5; at 20 'up d'", "20"),
    "an earlier node never serves": ("down d; at 10 coreCount_a=5", "305"),
}


@pytest.mark.parametrize(("change", "starts_at"), STARTS.values(), ids=STARTS)
def test_an_added_node_starts_only_when_no_leader_could_demote_it(supervisor, change, starts_at):
    commands = f"{TOPOLOGY}; horizon=310 coreCount_a=3; {change}; wait_until_listed; now"
    assert supervisor(commands, "e", hosts="abcde") == starts_at


TURNS = {
    "the later node has the new size": (":", "5"),
    "the later node goes first": ("clusterSize_e=3", ""),
    "the later node does not say": ("clusterSize_e=''", ""),
    "a node does not serve": ("flags_a='live member'", ""),
    "it has the new size": ("size=5", ""),
    "a pod has the current list": ('size=5 coreCount_e=5; echo a,b,c,d,e >"$PEERS_FILE"', ""),
    "a pod has a shorter list": ('size=5 coreCount_e=7; echo a,b,c,d,e,f,g >"$PEERS_FILE"', "7"),
}


@pytest.mark.parametrize(("change", "next_size"), TURNS.values(), ids=TURNS)
def test_nodes_restart_for_a_new_size_one_at_a_time(supervisor, change, next_size):
    commands = f"""{TOPOLOGY}; PEERS_FILE=$TMP/peers size=3 clusterSize_e=5
        {change}; observe_resize; echo $next_size"""
    assert supervisor(commands, "d", hosts="abcde") == next_size
