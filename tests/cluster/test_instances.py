"""The CLI and the supervisor find out which instances run, and only a node that lacks one restarts.

Real nodes of Aether 1.0.0-alpha list running instances as starting, and unloaded ones as active.
"""

import json

import pytest

from aether_infra.applications.instances import read_instances
from aether_infra.remote.management_api import ManagementApi

SLICE = "g:x:1.0"
EVENTS = {"S": "STARTED", "C": "COMPLETED", "F": "FAILED"}
NODE = """
    get() {
        case $2 in
        /api/slices) echo "$api_slices" ;; /api/node/slices) echo "$api_node_slices" ;;
        /api/events) echo "$api_events" ;; /api/config/overrides) echo "$api_config_overrides" ;;
        esac
    }
    write_override() { echo "${1#*.}=$2"; }
    has_flag() { false; }
    read_overrides
"""


def responses(states, events="- - -", reports=(), *, is_loaded=True, version="1.0"):
    """What node a responds. `states` and `events` have a word for each of the nodes a, b and c, or `-`."""
    rows = [{"nodeId": node, "state": x} for node, x in zip("abc", states.split(), strict=True) if x != "-"]
    history = [
        {"type": f"DEPLOYMENT_{EVENTS[letter]}", "details": {"artifact": SLICE, "nodeId": node}}
        for node, letters in zip("abc", events.split(), strict=True)
        for letter in letters.strip("-")
    ]
    found = {
        "api_slices": {
            "slices": [{"artifact": SLICE, "version": version, "targetInstances": 3, "instances": rows}]
        },
        "api_events": [
            {"type": "QUORUM_ESTABLISHED"},
            *history,
            {"type": "SCALE_UP", "details": {"artifact": SLICE}},
        ],
        "api_node_slices": {"slices": [SLICE]} if is_loaded else {},
        "api_config_overrides": {
            f"aether-infra.inactive.{node}": each for node, each in dict(reports).items()
        },
    }
    return {name: json.dumps(document) for name, document in found.items()}


STATES = {
    "repeated write": (responses("ACTIVE LOADING ACTIVATING", "SC SC SC"), "ACTIVE ACTIVE ACTIVE"),
    "repeated on every node": (responses("LOADED LOADING ACTIVATING", "SC SC SC"), "ACTIVE ACTIVE ACTIVE"),
    "starting again, and failed": (
        responses("ACTIVE LOADING ACTIVATING", "SC SCS SCF", {"b": "-"}),
        "ACTIVE LOADING ACTIVATING",
    ),
    "late event of the stopped version": (
        responses("LOADING LOADING LOADING", "S SC S"),
        "LOADING LOADING LOADING",
    ),
    "unloading": (responses("ACTIVE UNLOADING ACTIVE", "SC SCC SC"), "ACTIVE UNLOADING ACTIVE"),
    "events are gone, and only b reports": (
        responses("ACTIVE LOADING LOADING", reports={"b": "-"}),
        "ACTIVE ACTIVE LOADING",
    ),
    "reported as inactive": (
        responses("ACTIVE ACTIVE LOADING", "SC SC SC", {"b": f"g:y:1 {SLICE}", "c": SLICE}),
        "ACTIVE LOST LOADING",
    ),
    "report of another version": (
        responses("ACTIVE ACTIVE ACTIVE", reports={"b": f"{SLICE}.1"}),
        "ACTIVE ACTIVE ACTIVE",
    ),
}


@pytest.mark.parametrize(("node", "expected"), STATES.values(), ids=STATES)
def test_cli_and_supervisor_correct_the_listed_states_alike(shell, monkeypatch, node, expected):
    monkeypatch.setattr(
        ManagementApi, "send", lambda _api, _method, path, *_: node[path[1:].replace("/", "_")].encode()
    )
    assert [*read_instances(ManagementApi("http://a", "key"))[SLICE].values()] == expected.split()
    _, _, active, *_, own = shell(f"{NODE} observe_slices", **node).splitlines()[0].split()
    assert (int(active), own) == (expected.count("ACTIVE"), expected.split()[0])


REPAIRS = {
    "healthy": (responses("ACTIVE ACTIVE ACTIVE"), False),
    "runs, but is listed as starting": (responses("ACTIVATING ACTIVE ACTIVE", "SC SC SC"), False),
    "has caught up": (responses("LOADING ACTIVE ACTIVE", "SC SC SC", {"a": SLICE}), False),
    "starts everywhere": (responses("LOADING LOADING LOADING", "S S S"), False),
    "another node is stuck": (responses("ACTIVE LOADED ACTIVE", "SC S SC"), False),
    "stale row of a stopped version": (
        responses("UNLOADING ACTIVE ACTIVE", version="", is_loaded=False),
        False,
    ),
    "stuck": (responses("LOADED ACTIVE ACTIVE", "S SC SC"), True),
    "stuck while unloading": (responses("UNLOADING ACTIVE ACTIVE", is_loaded=False), True),
    "listed as active, but unloaded": (responses("ACTIVE ACTIVE ACTIVE", is_loaded=False), True),
    "missing": (responses("- ACTIVE ACTIVE", is_loaded=False), True),
}


@pytest.mark.parametrize(("node", "lacks"), REPAIRS.values(), ids=REPAIRS)
def test_a_node_reports_and_repairs_only_an_instance_that_it_lacks(shell, node, lacks):
    commands = f"""{NODE} observe_instances; echo again; observe_instances
        echo "$runs_all"; needs_repair && echo repairs"""
    printed = shell(commands, **node, can_repair="yes", state="connected").split()
    healthy = ["inactive.a=-", "again", "inactive.a=-", "yes"]
    assert printed == (["again", f"inactive.a={SLICE}", "no", "repairs"] if lacks else healthy)


@pytest.mark.parametrize(("node", "lacks"), REPAIRS.values(), ids=REPAIRS)
def test_a_node_that_lacks_an_instance_does_not_let_an_update_continue(shell, node, lacks):
    commands = f'{NODE} observe_instances >/dev/null; decide; echo "${{action:-wait}}"'
    waited = {
        "state": "connected",
        "has_joined": "no",
        "state_seconds": 9000,
        "observed_at": 9000,
        "uptime": 9000,
    }
    assert shell(
        commands, "", {"START_SECONDS": "180", "INTERVAL_SECONDS": "10"}, **node, **waited
    ).strip() == ("wait" if lacks else "join")


@pytest.mark.parametrize(
    ("change", "seconds"),
    [
        (":", 20),
        ("locks=held", 0),
        ("can_repair=no", 0),
        ('flags="a.member"', 0),
        ('flags="$flags a.stuck"', 0),
        ('flags="$flags c.stuck"', 20),
        ("others_instances=0", 0),
    ],
)
def test_one_node_is_repaired_at_a_time_and_not_one_that_a_slice_depends_on(shell, change, seconds):
    commands = f"""
        observe_slices() {{ echo run g:x:1 2 3 3 3 LOADED; echo run g:y:1 $((1 + others_instances)) 3 3 3 ACTIVE; }}
        get() {{ echo '{{"slices": ["g:y:1"]}}'; }}
        has_flag() {{ case $flags in *$1.$2*) ;; *) return 1 ;; esac; }}
        now() {{ echo "$clock"; }}; set_flag() {{ :; }}
        flags='a.member c.member' others_instances=2 can_repair=yes state=connected; {change}
        observe_instances; can_write=yes; for clock in 100 120; do observe_repair; done; echo "$stuck_seconds"
        """
    assert int(shell(commands, environment={"NODE_ID": "b"})) == seconds


@pytest.mark.parametrize(
    ("change", "waited"),
    [
        ('touch "$TMP/repair"; dropped_at=3', 3),
        ('touch "$TMP/repair"; dropped_at=3 drained_at=9', 9),
        ('touch "$TMP/repair"; dropped_at=99', 26),
        ("dropped_at=0", 25),
        ("down=c dropped_at=0", 0),
        ("down=c dropped_at=3", 25),
        ("down=c dropped_at=0 leader=none", 25),
        ("down=c; read_status() { members=''; false; }", 25),
    ],
)
def test_a_node_starts_once_the_others_have_dropped_it(shell, change, waited):
    commands = f"""
        is_live() {{ [ "$1" != "$down" ]; }}; pause() {{ clock=$((clock + $1)); }}
        read_status() {{ is_live "$1" || return; members=$1; [ "$clock" -ge "$dropped_at" ] || members=a; }}
        get() {{ [ "$clock" -lt "$drained_at" ] && echo '{{"state": "ON_DUTY"}}'; }}
        report_unready() {{ :; }}
        {change}; wait_for_turn; echo "$clock"
        """
    assert int(shell(commands, clock=0, drained_at=0, REJOIN_SECONDS=25)) == waited


RESTARTED = "create lacked-instance; reset_observations"
WAITS = {
    "its turn": (":", "20 stuck"),
    "not connected": ("state=leaderless", "0"),
    "no other node serves": ("create health/serving; flags_a=member flags_c=member", "0 serving stuck"),
    "one other node serves": ("create health/serving; flags_a=member", "20 serving stuck"),
    "a restart has not helped": (f"{RESTARTED}; lose_instance", "0"),
    "the restarted node has not seen its instances yet": (
        f"{RESTARTED}; has_joined=no inactive=''; observe_repair; has_joined=yes; lose_instance",
        "0",
    ),
    "a restarted node has not joined yet": (
        f"{RESTARTED}; lose_instance; has_joined=no state_seconds=239",
        "0",
    ),
    "it tries again later": (f"{RESTARTED}; lose_instance; has_joined=no state_seconds=240", "20 stuck"),
    "a restart has helped before": (f"{RESTARTED}; inactive=''; observe_repair; lose_instance", "20 stuck"),
}


@pytest.mark.parametrize(("change", "expected"), WAITS.values(), ids=WAITS)
def test_a_node_announces_a_repair_only_if_it_can_help(supervisor, change, expected):
    """`expected` has the seconds that count towards the restart, and the files on the health port."""
    commands = f"""
        lose_instance() {{ state=connected inactive=g:x:1 runs_all=no is_needed=no; }}
        create joined-once; reset_observations; lose_instance; state_seconds=0 has_lost_instance=no
        {change}; observe_repair; pause 20; observe_repair; echo "$stuck_seconds"; ls $TMP/health"""
    assert supervisor(commands) == expected
