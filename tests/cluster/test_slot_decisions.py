"""The decisions of a slot, given the state that all slots publish."""

import subprocess

import pytest
from prerequisites import require_linux
from supervisor_files import read_source

SCRIPT = "".join(map(read_source, ("basics.sh", "slot-timeouts.sh", "slot-protocol.sh", "decide-slot.sh")))
A, B, C = (f"running {id_} same new a,b,c" for id_ in "abc")
WAITING = ["waiting a same new", "waiting b same new"]


def decide(call: str, lines: list[str], variables: str) -> str:
    """Run a decision of the first of three slots."""
    require_linux()
    defaults = "CORE_MAX=3 fingerprint=same is_retiring=no is_rolling=no"
    script = (
        f'START_SECONDS=180\n{SCRIPT}{defaults} api=supported {variables}\ncount_slots "$(echo "$1")"\n{call}'
    )
    command = ["sh", "-c", script, "slot", "\n".join(lines)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=30, check=True)
    assert not result.stderr
    return result.stdout.strip()


@pytest.mark.parametrize(
    ("lines", "seconds", "variables", "decision"),
    [
        ([*WAITING, "waiting c same new"], 0, "", "start"),
        ([*WAITING, "starting c same new a,b,c"], 0, "", "start"),
        ([*WAITING, "starting c same new a,old,c"], 0, "", "wait"),
        ([*WAITING, "stopping c same new a,b,c"], 0, "", "wait"),
        ([*WAITING, ""], 9999, "", "wait"),
        ([WAITING[0], "", "waiting c same new"], 9999, "", "wait"),
        ([*WAITING, "waiting c other survivor"], 599, "", "wait"),
        ([*WAITING, "waiting c other survivor"], 600, "", "start"),
        (["waiting fresh same new", B, C], 9999, "", "degraded"),
        (["waiting fresh other new", B, C], 9999, "fingerprint=other", "wait"),
        ([*WAITING, "waiting c same new"], 0, "is_retiring=yes", "wait"),
    ],
)
def test_decision_while_waiting(lines: list[str], seconds: int, variables: str, decision: str) -> None:
    assert decide(f"decide_waiting {seconds}", lines, variables) == decision


@pytest.mark.parametrize(
    ("lines", "seconds", "variables", "reason"),
    [
        ([A, B, C], 0, "", ""),
        ([A, B, "waiting fresh same new"], 0, "", ""),
        ([A, "", ""], 0, "", ""),  # unreachable is not gone
        ([A, "stopping b same new a,b,c", "waiting fresh same new"], 0, "", "lost its quorum"),
        (["starting a same new a,b,c", WAITING[1], ""], 0, "slot_state=starting", ""),
        (["starting a same new a,b,c", "waiting fresh same new", C], 0, "slot_state=starting", "had formed"),
        ([A, "waiting fresh same new", ""], 0, "", ""),  # the cluster had formed
        (
            [
                "starting a same new a,b,c,d,e",
                *(f"running {id_} same new a,b,c,d,e" for id_ in "bcd"),
                "waiting fresh same new",
            ],
            0,
            "slot_state=starting CORE_MAX=5 roster=a,b,c,d,e",
            "",
        ),
        ([A, B, "terminating c same survivor a,b,c"], 0, "is_rolling=yes", ""),
        ([A, B, "waiting fresh same new"], 0, "is_rolling=yes", "rollout"),
        ([A, B, "waiting fresh other new"], 0, "is_rolling=yes", ""),  # it must copy the applications first
        ([A, B, "stopping c same retry-0 a,b,c"], 0, "", "rollout"),
        ([A, B, "waiting c same retry-0"], 0, "", ""),  # it is about to join this roster
        ([A, B, "running c same retry-0 a,b,c"], 0, "", ""),
        ([A, B, "stopping c same survivor a,b,c"], 0, "", ""),
        ([A, B, C], 239, "", ""),
        ([A, B, C], 240, "", "not been healthy"),
        ([A, B, C], 9999, "api=unknown", ""),
    ],
)
def test_decision_while_running(lines: list[str], seconds: int, variables: str, reason: str) -> None:
    call = f"decide_running {seconds}"
    decided = decide(call, lines, f"roster=a,b,c slot_state=running {variables}")
    assert reason in decided if reason else not decided
