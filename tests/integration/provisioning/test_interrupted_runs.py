"""No interrupt loses a state or leaves its lock. Terraform and cdktf are real, and the backend is slow to save."""

import json
import random
import shlex
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from interrupted_stack import CDKTF, COMMANDS, WAYS, Chain, http_backend, write_project
from state_server import States, serve_states

pytestmark = [pytest.mark.needs("terraform"), pytest.mark.timeout(2400)]
WAITING = "waiting until Terraform has saved and unlocked the state"
IN_CI = {("cdktf deploy", "Ctrl-C"), ("apply.sh", "closed terminal")}
STEPS_PER_RUN = 3


@pytest.fixture
def states() -> Iterator[States]:
    with serve_states() as server:
        yield server


def prepare(directory: Path, states: States, program: str, length: int) -> Chain:
    chain = Chain(directory, states, length, is_destroyed="destroy" in program)
    chain.write()
    if chain.is_destroyed:
        assert chain.start(COMMANDS["apply.sh"]).finish() == 0
    states.save_seconds = 3
    return chain


def assert_nothing_is_lost(chain: Chain) -> None:
    """A step has finished if the next one has started."""
    assert chain.states.locks == {}
    assert chain.saved >= set(range(max(chain.started, default=0)))


def assert_next_run_finishes(chain: Chain, program: str) -> None:
    chain.allow(chain.length)
    chain.states.save_seconds = 0
    terminal = chain.start(COMMANDS[program])
    assert terminal.finish() == 0, terminal.output
    assert chain.saved == set(range(chain.length))
    assert chain.started == sorted(chain.started), "a finished step must not run again"


@pytest.mark.parametrize(
    ("program", "way", "interrupts"),
    [
        *((program, way, 1) for program, way in sorted(IN_CI)),
        *(pytest.param(program, way, 10, marks=pytest.mark.weekly) for program in COMMANDS for way in WAYS),
    ],
)
def test_interrupts_at_seeded_moments_lose_nothing(
    program: str, way: str, interrupts: int, states: States, tmp_path: Path
) -> None:
    moments = random.Random(f"{program} {way}")  # noqa: S311
    chain = prepare(tmp_path, states, program, interrupts * STEPS_PER_RUN + 2)
    for run in range(1, interrupts + 1):
        chain.allow(run * STEPS_PER_RUN)
        # With no step to wait for, the interrupt meets the start of the program, `init` or the plan.
        steps = moments.randint(0 if run > 1 else 2, STEPS_PER_RUN)
        awaited = len(chain.started) + steps
        terminal = chain.start(COMMANDS[program])
        terminal.wait_for(lambda count=awaited: len(chain.started) >= count)
        time.sleep(moments.uniform(0, 0.3 if steps else 4))
        WAYS[way](terminal.child)
        assert terminal.finish() != 0, terminal.output
        assert_nothing_is_lost(chain)
        if steps and way != "closed terminal":
            assert WAITING in terminal.output
    assert_next_run_finishes(chain, program)


@pytest.mark.weekly
@pytest.mark.parametrize("program", ["cdktf deploy", "aether-infra deploy", "apply.sh"])
def test_further_interrupts_do_not_stop_the_save(program: str, states: States, tmp_path: Path) -> None:
    chain = prepare(tmp_path, states, program, 3)
    chain.allow(2)
    terminal = chain.start(COMMANDS[program])
    terminal.wait_for(lambda: 2 in chain.started)
    terminal.child.sendintr()
    terminal.wait_for(lambda: states.is_saving)
    for way in ("Ctrl-C", "SIGTERM", "Ctrl-C", "closed terminal"):
        time.sleep(0.4)
        WAYS[way](terminal.child)
    assert terminal.finish() != 0
    assert_nothing_is_lost(chain)


@pytest.mark.weekly
@pytest.mark.parametrize("program", ["cdktf deploy", "aether-infra deploy", "apply.sh"])
def test_ctrl_c_also_ends_the_reader_of_the_output(program: str, states: States, tmp_path: Path) -> None:
    chain = prepare(tmp_path, states, program, 3)
    chain.allow(2)
    terminal = chain.start(["bash", "-c", f"{shlex.join(COMMANDS[program])} 2>&1 | tee log"])
    terminal.wait_for(lambda: 2 in chain.started)
    terminal.child.sendintr()
    terminal.finish()
    assert_nothing_is_lost(chain)


@pytest.mark.weekly
@pytest.mark.parametrize("program", ["cdktf deploy", "cdktf destroy", "apply.sh"])
def test_the_prompt_can_be_interrupted_and_answered(program: str, states: States, tmp_path: Path) -> None:
    chain = prepare(tmp_path, states, program, 1)
    chain.allow(1)
    prompt, answer = ("Enter a value", "yes\r") if program == "apply.sh" else ("Approve", "\r")
    for keys, code, steps in (("\x03", 130, set()), (answer, 0, {0})):
        terminal = chain.start(COMMANDS[program][:-1])
        terminal.wait_for(lambda terminal=terminal: prompt in terminal.output)
        time.sleep(2)  # cdktf shows its prompt before it reads keys.
        assert states.locks
        terminal.child.send(keys)
        assert terminal.finish() == code, terminal.output
        assert (states.locks, chain.saved) == ({}, steps)


@pytest.mark.weekly
def test_an_interrupted_destroy_leaves_the_next_stack_alone(states: States, tmp_path: Path) -> None:
    chain = Chain(tmp_path, states, 2, is_destroyed=True)
    chain.write()
    network = {"terraform": http_backend(states, "network"), "resource": {"terraform_data": {"vpc": {}}}}
    write_project(tmp_path, {"network": network, "shop": chain.describe()}, {"shop": ["network"]})
    options = ["*", "--skip-synth", "--auto-approve"]
    assert chain.start([str(CDKTF), "deploy", *options]).finish() == 0
    chain.allow(1)
    terminal = chain.start([str(CDKTF), "destroy", *options])
    terminal.wait_for(lambda: 1 in chain.started)
    terminal.child.sendintr()
    assert terminal.finish() == 130
    assert_nothing_is_lost(chain)
    assert json.loads(states.stored["/network"])["resources"]
