"""A signal ends Terraform promptly, and never costs a local state. `test_remedies.py` does this with the real one."""

import json
import os
import signal
from pathlib import Path

import pytest
from python_executable import write_python_executable

from aether_infra.errors import CommandError
from aether_infra.provisioning.state_copy import StateCopy, keep_copy
from aether_infra.provisioning.state_reader import read_state_file
from aether_infra.provisioning.terraform import stream_terraform
from aether_infra.provisioning.terraform_runner import REVERT_FIRST, TerraformStack
from aether_infra.review.plan import Change, Plan, ResourceChange

OLD, NEW = '{"serial": 1}', '{"serial": 2}'
WAITS_FOR_ITS_PROVIDER = """
import signal, subprocess, sys, time
interrupts = []
signal.signal(signal.SIGINT, lambda *_: interrupts.append(1))
provider = subprocess.Popen([sys.executable, "-ISc", "import time; time.sleep(60)", "terraform-provider-slow_v1"])
print("started", flush=True)
while not interrupts:
    time.sleep(0.01)
for _ in range(30):
    print("waiting", flush=True)
    time.sleep(0.01)
code = provider.wait()
open("saved", "w").write(f"{len(interrupts)} interrupt, provider {code}")
"""


@pytest.fixture
def state(tmp_path: Path) -> Path:
    path = tmp_path / "terraform.shop.tfstate"
    path.write_text(OLD, "utf-8")
    return path


@pytest.mark.parametrize("written", range(len(NEW)))
def test_a_half_written_state_is_replaced_by_the_last_complete_one(written: int, state: Path) -> None:
    with keep_copy(state) as copy:
        state.write_text(NEW, "utf-8")
        copy.update()
        state.write_text(OLD[:written], "utf-8")
        copy.update()
    assert state.read_text("utf-8") == NEW
    assert list(state.parent.iterdir()) == [state]


def test_the_copy_of_a_killed_command_is_read_and_then_restored(state: Path) -> None:
    StateCopy(state).update()
    state.write_text("", "utf-8")
    assert read_state_file(state) == OLD
    assert StateCopy(state).path.stat().st_mode & 0o077 == 0
    StateCopy(state).recover()
    assert state.read_text("utf-8") == OLD


@pytest.mark.parametrize("content", [NEW, None])
def test_a_copy_never_replaces_a_newer_or_a_removed_state(content: str | None, state: Path) -> None:
    StateCopy(state).update()
    state.unlink()
    if content:
        state.write_text(content, "utf-8")
    StateCopy(state).recover()
    assert read_state_file(state) == (content or "")
    assert not StateCopy(state).path.exists()


@pytest.fixture
def terraform(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A Terraform whose provider ignores the request to stop."""
    monkeypatch.chdir(tmp_path)
    executable = tmp_path / "terraform"
    write_python_executable(executable, WAITS_FOR_ITS_PROVIDER)
    monkeypatch.setenv("TERRAFORM_BINARY_NAME", str(executable))
    monkeypatch.setattr("aether_infra.provisioning.terraform.GRACE_SECONDS", 0.05)


@pytest.mark.usefixtures("terraform")
@pytest.mark.parametrize("at_risk", [[], ["load balancer shop"]])
def test_terraform_gets_one_interrupt_and_outlives_its_provider(
    at_risk: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    lines: list[str] = []

    def press_ctrl_c(line: str) -> None:
        lines.append(line)
        if len(lines) == 1 or (at_risk and len(lines) == 31):
            os.kill(os.getpid(), signal.SIGINT)

    with pytest.raises(KeyboardInterrupt):
        stream_terraform(Path(), "apply", on_line=press_ctrl_c, list_at_risk=lambda: at_risk)
    assert Path("saved").read_text("utf-8") == f"1 interrupt, provider {-signal.SIGKILL}"
    if at_risk:
        assert len(lines) == 31, "only the second Ctrl-C may abort the creation"
        assert "if load balancer shop was created, it is not in the state" in capsys.readouterr().err


@pytest.mark.further
@pytest.mark.usefixtures("terraform")
def test_an_update_whose_pod_cannot_start_is_stopped_without_a_signal(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    pods = ResourceChange(
        address="pods", type="kubernetes_stateful_set_v1", change=Change(actions=("update",))
    )
    hook = {"resource": {"addr": "pods"}, "action": "update", "elapsed_seconds": 10}
    event = json.dumps({"type": "apply_progress", "@message": "", "hook": hook})
    executable = Path("terraform")
    executable.write_text(
        executable.read_text("utf-8").replace('"started"', repr(event)) + "sys.exit(1)", "utf-8"
    )
    monkeypatch.setattr(TerraformStack, "state_file", None)
    stack = TerraformStack("kubernetes-workload", Path())
    monkeypatch.setattr(stack, "_saved_plan", Plan([pods]))
    with pytest.raises(CommandError, match="was stopped, because a pod cannot start"):
        stack.apply(lambda: "a pod cannot start")
    assert Path("saved").read_text("utf-8").startswith("1 interrupt")
    assert REVERT_FIRST in capsys.readouterr().err
