"""A node that is starting gets its turn, its time and its quiet."""

import pytest

STARTING = {
    "has_joined": "no", "is_ready": "no", "leader": "none", "can_write": "yes", "uptime": 0, "state_seconds": 0,
    "START_SECONDS": 180,
}  # fmt: skip


@pytest.mark.parametrize(
    ("changes", "seconds"),
    [
        (": links=1 links=2 is_ready=yes leader=b inactive=g:x:1 loaded_count=1 : :", "0 0 0 0 0 0 0 10 20"),
        ("links=2 links=1 links=2", "0 10 20"),
        ("has_joined=yes links=1", "0 10"),
    ],
    ids=["progress", "a link flaps", "it has joined"],
)
def test_only_progress_restarts_the_time(shell, changes, seconds):
    commands = """now() { echo "$clock"; }
        for change in $changes; do
            eval "$change"; clock=$((clock + 10))
            enter_state isolated; note_progress; echo "$state_seconds"
        done"""
    assert shell(commands, changes=changes, clock=0, started_at=0, **STARTING).split() == seconds.split()


@pytest.mark.parametrize(
    ("observed", "is_quiet"),
    [
        ({"state_seconds": 100, "can_write": "no"}, True),
        ({"uptime": 180}, False),
        ({"is_ready": "yes"}, True),
        ({"is_ready": "yes", "state_seconds": 30}, False),
        ({"is_ready": "yes", "can_write": "no"}, False),
        ({"has_joined": "yes"}, False),
    ],
)
def test_a_node_asks_for_quiet_but_not_forever(shell, observed, is_quiet):
    assert bool(shell("needs_quiet && echo yes", **STARTING | observed)) == is_quiet


def test_a_report_is_written_once_the_peer_has_started(shell):
    commands = """read_overrides() { :; }; set_override() { echo "$starts ${1#*.} $2"; }; has_flag() { $starts; }
        touch "$TMP/connected"
        for starts in true false; do write_reports; done"""
    assert shell(commands, problems="shedding") == "false problems.a shedding\n"


@pytest.mark.parametrize("java_seconds", [5, 8, 12, 16, 20, 25])
def test_a_new_node_is_live_between_two_dials_of_the_previous_one(shell, java_seconds):
    commands = """now() { echo "$clock"; }; supervise_for() { clock=$((clock + $1)); }
        has_flag() { :; }; is_live() { [ "$clock" -ge "$java_seconds" ]; }
        follow_previous_node 60; now"""
    assert 17 <= int(shell(commands, clock=0, java_seconds=java_seconds)) <= 25


@pytest.mark.parametrize(
    ("status", "is_drained"), [("members=a", True), ("members=b", False), ("false", False)]
)
def test_the_leader_drains_no_node_that_has_just_returned(shell, status, is_drained):
    commands = f"""read_status() {{ {status}; }}; is_on_duty() {{ :; }}; admin_request() {{ echo "$1" >&3; }}
        write_probe() {{ :; }}; relieve_dead_leader 3>&1"""
    assert ("drain/b" in shell(commands, leader="a", members="a\nc")) == is_drained


@pytest.mark.parametrize(
    ("write", "is_drained"),
    [(":", True), ("false", False), ("returned=b", False)],
    ids=["commits", "hangs", "commits when the node returns"],
)
def test_the_leader_sends_no_drain_that_would_commit_late(shell, write, is_drained):
    commands = f"""read_status() {{ members=$returned; }}; is_on_duty() {{ :; }}; admin_request() {{ echo "$1" >&3; }}
        write_probe() {{ {write}; }}; relieve_dead_leader 3>&1"""
    assert ("drain/b" in shell(commands, leader="a", members="a\nc")) == is_drained


@pytest.mark.parametrize(
    ("is_lost", "seconds", "is_lacking"), [("no", 79, False), ("no", 80, True), ("yes", 0, True)]
)
def test_only_an_instance_that_may_still_start_gets_time(shell, is_lost, seconds, is_lacking):
    commands = "state=connected inactive=g:x:1 can_repair=yes is_needed=no; lacks_instance && echo yes"
    assert (
        bool(shell(commands, has_joined="no", has_lost_instance=is_lost, state_seconds=seconds)) == is_lacking
    )


REFORM = "create reform; down a b c; flags_a=waiting flags_b=waiting flags_c=waiting"
TURNS = {
    "first of a new cluster": ("a", "down b c", 0),
    "follows the previous node": ("c", "down a b; at 1 'up a'; at 5 'up b'", 17),
    "no earlier node ever starts": ("c", "down a b", 132),
    "an earlier node may be waiting too": ("c", "down b", 37),
    "repair while an earlier node is down": ("c", "create repair; down b; view_a='a a'", 12),
    "first after a lost quorum": ("a", REFORM, 1),
    "an old process still runs": ("a", f"{REFORM}; flags_c=live; at 5 flags_c=waiting", 5),
    "second after a lost quorum": ("b", f"{REFORM}; at 5 flags_a=starting", 14),
    "a container is gone after a lost quorum": ("a", f"{REFORM}; down c", 0),
}


@pytest.mark.parametrize(("node", "change", "starts_at"), TURNS.values(), ids=TURNS)
def test_core_nodes_start_one_at_a_time(supervisor, node, change, starts_at):
    assert supervisor(f"horizon=200; {change}; wait_for_turn; now", node) == str(starts_at)


@pytest.mark.parametrize(
    ("works_until", "expected"),
    [
        (0, "180 it does not respond"),
        (300, "330 it does not respond"),
        (9999, "600 it lacks the CPU to start"),
    ],
    ids=["frozen", "freezes later", "slow"],
)
def test_a_silent_new_process_gets_more_time_while_it_works(supervisor, works_until, expected):
    commands = f"""size=3 START_SECONDS=180; down own; reset_observations
        is_working() {{ [ "$clock" -le {works_until} ]; }}
        while observe_round; decide; [ "$action" != restart ] && [ "$clock" -lt 900 ]; do clock=$((clock + 30)); done
        echo $clock $reason"""
    assert supervisor(commands) == expected
