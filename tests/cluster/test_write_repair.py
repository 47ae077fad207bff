"""A core node notices failing writes, and restarts for them only if nothing is lost."""

import pytest

PROBE = """
    now() { echo "$clock"; }
    log() { :; }
    is_live() { :; }
    has_flag() { [ "$1 $2" = "$starting quiet" ]; }
    admin_request() { echo '{"aether-infra.applied": "1"}'; }
    get() { echo '{}'; }
    write_override() { printf "%s " "$clock"; $writes; }
    probe_at() { for clock; do probe_writes; done; }
    writes=true
"""
PROBES = {
    "healthy": ("probe_at 100 159 160", "100 160 ok"),
    "hang": ("writes=false; probe_at 100 115", "100 115 100"),
    "recovery": ("writes=false; probe_at 100; writes=true; probe_at 115 130", "100 115 ok"),
    "lost response": (
        """writes=false; get() { echo '{"aether-infra.probe.a": "100"}'; }; probe_at 100""",
        "100 ok",
    ),
    "a peer starts": ("probe_at 100; starting=c; probe_at 160; starting=''; probe_at 175", "100 175 ok"),
    "this node starts": ('mkdir "$TMP/health"; touch "$TMP/health/quiet"; probe_at 100', "ok"),
    "hang since an outage": (
        "writes=false starting=c; probe_at 100 115; starting=''; probe_at 130",
        "130 100",
    ),
    "hang after a peer's start": (
        "probe_at 100; writes=false starting=c; probe_at 160; starting=''; probe_at 250",
        "100 250 250",
    ),
    "new cluster": ("admin_request() { echo '{}'; }; probe_at 100", "ok"),
    "rejected admin key": ("admin_request() { false; }; probe_at 100", "ok"),
    "lost quorum": ("writes=false; probe_at 100; is_live() { [ $1 = 127.0.0.1 ]; }; probe_at 115", "100 ok"),
    "the quorum returns": (
        "probe_at 100; is_live() { false; }; probe_at 115; is_live() { :; }; probe_at 130",
        "100 130 ok",
    ),
}


@pytest.mark.parametrize(("commands", "expected"), PROBES.values(), ids=PROBES)
def test_probe(shell, commands, expected):
    """`expected` has the time of each write, and then since when writes fail."""
    assert shell(f'{PROBE}{commands}; cat "$TMP/writes-failing" 2>/dev/null || echo ok').strip() == expected


CLUSTER = """
    now() { echo "$clock"; }
    get() {
        case " $down " in *" $1 "*) return 1 ;; esac
        case $2 in
        /ready) [ "$1" != "$inactive_node" ] ;;
        /api/config/overrides)
            [ "$1" = "$stale" ] && generation=1 || generation=2
            echo "{\\"aether-infra.desired\\": \\"$generation\\", \\"${partial:-own}.$1\\": \\"value\\"}"
            ;;
        /api/node/slices) case " $running " in *" $1 "*) echo '{"slices": ["g:x:1"]}' ;; *) echo '{}' ;; esac ;;
        esac
    }
    has_flag() { case " $flags " in *" $1.$2 "*) ;; *) return 1 ;; esac; }
    observe_at() { for clock; do observe_repair; done; }
    echo 70 >"$TMP/writes-failing"
    mkdir "$TMP/health"
    READINESS_PATH=/ready can_write=no has_joined=yes state=connected
    running='127.0.0.1 a c' flags='a.serving c.serving'
"""
REPAIRS = {
    "the others have everything": (":", True),
    "writes have only just failed": ('echo 100 >"$TMP/writes-failing"', False),
    "a core node is down": ("down=c", False),
    "a core node has not synced": ("inactive_node=c", False),
    "a core node has an older state": ("stale=c", False),
    "the nodes have different locks": ("partial=aether-infra.lock", True),
    "the nodes have different test writes": ("partial=aether-infra.probe", True),
    "the nodes have different reports of workers": ("partial=aether-infra.worker", True),
    "the nodes have different keys for the workers": ("partial=aether-infra.overlap", False),
    "no node shows its state": ("cluster_keys() { :; }", False),
    "this node does not list its slices": ("loaded_slices() { false; }", False),
    "only this node runs a slice": ("running=127.0.0.1", False),
    "the other instances get no requests": ("flags=''", False),
    "this node runs nothing": ("running=a flags=''", True),
    "this node has never served": ("running=127.0.0.1 has_joined=no state=leaderless", True),
    "an earlier node is next": ('flags="$flags a.stuck"', False),
    "a later node is waiting": ('flags="$flags c.stuck"', True),
    "this node is overloaded": ('flags="$flags 127.0.0.1.overloaded"', False),
    "another node rejects requests": ('flags="$flags c.shedding"', False),
    "another node is blocked by requests": ('flags="$flags c.application-port"', False),
    "a deployment hangs too": ("locks=held", True),
    "it has just had its turn": ('seq 1 >"$TMP/write-repairs"', False),
    "the others still go first": ('seq 1 >"$TMP/write-repairs"; echo -19 >"$TMP/writes-failing"', False),
    "one restart has not helped": ('seq 1 >"$TMP/write-repairs"; echo -20 >"$TMP/writes-failing"', True),
    "two restarts have not helped": ('seq 2 >"$TMP/write-repairs"; echo -20 >"$TMP/writes-failing"', False),
    "a node has only just returned": ("observe_at 130; down=c; observe_at 130; down=''; start=145", False),
}


@pytest.mark.parametrize(("change", "restarts"), REPAIRS.values(), ids=REPAIRS)
def test_a_node_restarts_for_failing_writes_only_if_nothing_is_lost(shell, change, restarts):
    commands = f'{CLUSTER}start=130; {change}; observe_at "$start" 150; decide; echo "$action $reason"'
    printed = shell(
        commands,
        environment={"NODE_ID": "b"},
        INTERVAL_SECONDS=10,
        state_seconds=0,
        later_count=1,
        idle_seconds=30,
        uptime=0,
        START_SECONDS=0,
    )
    assert (printed == "repair writes are failing\n") == restarts


def test_a_successful_write_allows_repairs_again(shell):
    assert shell(f'{PROBE}seq 2 >"$TMP/write-repairs"; probe_at 100; ls "$TMP"') == "100 "
