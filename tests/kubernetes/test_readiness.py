"""When the supervisor reports a core node's pod as ready, which decides what Kubernetes stops."""

import pytest
from pod_supervisor import REVISION, SILENT, UNNAMED, run_supervisor
from quorum_cases import SIZES, distinct_cases

from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP

pytestmark = pytest.mark.linux

MEMBER = "live member serving"
UPDATED = f"{MEMBER} {REVISION}"
SERVING = "joined health/member health/serving"


@pytest.mark.parametrize("down", ["", "live"], ids=["refused", "no member"])
@pytest.mark.parametrize("size", SIZES)
def test_the_shell_passes_the_table_of_cases(size: int, down: str) -> None:
    """The pod that asks is none of the table's nodes, so that each of those can have any state."""
    for case in distinct_cases(size):
        peers = tuple({UP: MEMBER, DOWN: down, UNKNOWN: SILENT}[each] for each in case.states.values())
        assert (run_supervisor(f"may_stop pod{size - 1}", size, peers) is not None) == case.may_stop, case


@pytest.mark.parametrize(
    ("first", "second", "files", "is_ready"),
    [
        pytest.param(MEMBER, MEMBER, SERVING, True, id="all are up"),
        pytest.param("", MEMBER, SERVING, False, id="the quorum needs the next pod"),
        pytest.param("", "live serving", SERVING, False, id="the next pod is in an election"),
        pytest.param(MEMBER, "", SERVING, True, id="the next pod is down"),
        pytest.param("", UPDATED, SERVING, True, id="no working pod is outdated"),
        pytest.param("", MEMBER, f"{SERVING} health/ready", True, id="it was ready before"),
        pytest.param("", "", "joined", True, id="a cluster starts"),
        pytest.param(UNNAMED, UNNAMED, "joined", True, id="the others are not scheduled"),
        pytest.param(SILENT, f"live {REVISION}", "joined", False, id="the host of the first pod is lost"),
        pytest.param(f"live {REVISION}", f"live {REVISION}", "joined", False, id="no update waits for it"),
        pytest.param(UNNAMED, UNNAMED, "joined health/dns", False, id="it starts without DNS"),
        pytest.param(UPDATED, "", "joined", False, id="it has no applications, and another pod serves"),
        pytest.param(SILENT, SILENT, "joined", False, id="it starts while it is cut off"),
        pytest.param(MEMBER, MEMBER, "health/member health/ready", False, id="it lacks an application"),
        pytest.param("", MEMBER, "health/member health/ready", True, id="the same, but it is needed"),
    ],
)
def test_the_readiness_of_the_last_pod(first: str, second: str, files: str, *, is_ready: bool) -> None:
    command = f"has_joined={'yes' if 'member' in files else 'no'} state=alone is_cut_off=no; "
    command += "set_flag health/ready should_be_ready; [ -e health/ready ]"
    assert (run_supervisor(command, 2, (first, second, "live"), files) is not None) == is_ready


def test_a_pod_that_cannot_serve_is_ready_only_for_a_minute_after_a_node_has_started() -> None:
    command = f"""
        now() {{ echo "$clock"; }}
        at() {{ clock=$1; if should_be_ready; then echo "$1"; fi; }}
        has_joined=yes state=alone is_cut_off=no INTERVAL_SECONDS=10
        at 100; rm health/*; at 110
        pod1='live {REVISION}'; at 200; at 259; at 260; at 900"""
    assert run_supervisor(command, 2, ("", "", "live"), SERVING).split() == ["100", "200", "259"]


@pytest.mark.parametrize(("stopped", "is_ready"), [(REVISION, True), ("other", False)])
def test_only_a_revert_passes_a_pod_that_its_update_may_have_cut_off(stopped: str, *, is_ready: bool) -> None:
    command = f"echo {stopped} 2 >rollout; state=alone is_cut_off=yes; should_be_ready"
    assert (run_supervisor(command, 2, ("", "", "live")) is not None) == is_ready


LOSSES = {
    "an update has stopped it despite the loss": ("SLOT_REVISION=old; record_rollout", True),
    "it has only restarted": ("record_rollout", False),
    "it did not vote": ("SLOT_REVISION=old; rm health/member; record_rollout", False),
    "the loss came later": ("SLOT_REVISION=old pod0=member; record_rollout", False),
    "it has been ready since": (
        f"SLOT_REVISION=old; record_rollout; SLOT_REVISION={REVISION}; should_be_ready",
        False,
    ),
}


@pytest.mark.parametrize(("before", "is_ready"), LOSSES.values(), ids=LOSSES)
def test_an_update_continues_without_a_pod_only_if_the_user_has_accepted_that(
    before: str, *, is_ready: bool
) -> None:
    assert (
        run_supervisor(f"({before}; wait); should_be_ready && wait", 2, ("", MEMBER, "live"), SERVING)
        is not None
    ) == is_ready


OUTAGES = {
    "all others are down": (":", True),
    "this pod and two others are down": (f"pod0={SILENT} pod1={SILENT}", True),
    "a quorum may be running": (f"pod0={SILENT} pod1={SILENT} pod2={SILENT}", False),
    "the next pod may be running": (f"pod3={SILENT}", False),
    "a pod votes": ("pod0=member", False),
    "this pod's process is dead": ("state=dead", False),
    "this pod votes, but has not joined": ("state=connected; touch health/member", False),
    "the name server times out": (f'pod3={UNNAMED}; getent() {{ [ "$2" = pod4 ] || return 124; }}', False),
    "no name resolves": (f"pod3={UNNAMED} pod4={UNNAMED}", False),
}


@pytest.mark.parametrize(("change", "is_ready"), OUTAGES.values(), ids=OUTAGES)
def test_a_pod_that_cannot_serve_lets_an_update_pass_only_if_the_cluster_is_down(
    change: str, *, is_ready: bool
) -> None:
    command = f"has_joined=no state=alone is_cut_off=no; {change}; should_be_ready"
    assert (run_supervisor(command, 4, ("", "", "", "", "live")) is not None) == is_ready


@pytest.mark.parametrize(("files", "is_ready"), [("health/serving", True), ("", False)])
def test_a_worker_is_ready_exactly_while_it_serves(files: str, *, is_ready: bool) -> None:
    command = "SLOT_REVISION='' state=alone is_cut_off=no; should_be_ready"
    assert (run_supervisor(command, 3, ("", "", ""), files) is not None) == is_ready
