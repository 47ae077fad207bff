"""Child programs run without interactive preferences, and their failures and delays are explained."""

import queue
import shutil
import sys
from pathlib import Path
from unittest.mock import MagicMock

import pytest
from servers import reserve_port

from aether_infra.remote import executables, polling
from aether_infra.remote.executables import SSH, SSH_OPTIONS, Executable, ExecutableError
from aether_infra.remote.local_ports import is_listening

SHELL = Executable("sh")
LOG = "2026-12-01T10:00:00.123Z [DEBUG] using github.com/hashicorp/go-tfe\n  | a second line\n"
KLOG = 'E1227 10:00:00.123456   4242 memcache.go:265] "Unhandled Error" err="no API group list"\n'
TRACEBACK = "Traceback (most recent call last):\n" + '  File "cli.py", line 1, in main\n    run()\n' * 50


def test_interactive_preferences_are_overridden(monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("AWS_CLI_AUTO_PROMPT", "AWS_PAGER", "KUBERC", "OCI_CLI_AUTO_PROMPT"):
        monkeypatch.setenv(name, "on")
    script = 'echo "$AWS_CLI_AUTO_PROMPT,$AWS_PAGER,$KUBERC,${OCI_CLI_AUTO_PROMPT-unset}"'
    assert SHELL.run("-c", script) == "off,,off,unset\n"


@pytest.mark.skipif(not shutil.which("ssh"), reason="needs OpenSSH")
def test_ssh_shares_no_connection_that_would_outlive_the_command(tmp_path: Path) -> None:
    config = f"{tmp_path}/config"
    Path(config).write_text("ControlMaster auto\nControlPath /tmp/shared\nControlPersist 10m\n", "utf-8")
    assert "controlpath /tmp/shared" in SSH.run("-G -F", config, "localhost")  # -G only prints the settings
    assert "controlpath" not in SSH.run(f"{SSH_OPTIONS} -G -F", config, "localhost")


@pytest.mark.parametrize(
    ("output", "cause"),
    [
        (f"{LOG * 50}╷\n│ \x1b[31mError:\x1b[0m requires auth\n╵\n{LOG * 50}", "Error: requires auth"),
        (f"{TRACEBACK}TokenError: the session has expired\n", "TokenError: the session has expired"),
        ("a warning\n" * 200 + "the cause", "a warning " * 200 + "the cause"),
        (f"{KLOG * 5}The connection to the server was refused\n", "The connection to the server was refused"),
        (KLOG * 5, '"Unhandled Error" err="no API group list"'),
    ],
    ids=["TF_LOG", "traceback", "long", "kubectl", "only kubectl's log"],
)
def test_the_cause_of_a_failure_is_kept_wherever_it_is(output: str, cause: str) -> None:
    with pytest.raises(ExecutableError) as raised:
        SHELL.run("-c", "cat >&2; exit 1", stdin=output)
    assert str(raised.value).endswith(f"failed: {cause}")


def test_a_cause_on_standard_output_is_not_hidden_by_log_entries() -> None:
    with pytest.raises(ExecutableError, match=r"failed: denied$"):
        SHELL.run("-c", "cat >&2; echo denied; exit 1", stdin=LOG)


def test_a_long_wait_shows_what_it_is_waiting_for(monkeypatch: pytest.MonkeyPatch) -> None:
    reports: queue.Queue[str] = queue.Queue()
    monkeypatch.setattr(executables, "report", reports.put)
    monkeypatch.setattr(executables, "QUIET_SECONDS", 0)
    monkeypatch.setattr(executables, "REPORT_SECONDS", 0.01)
    monkeypatch.setattr(polling, "POLL_SECONDS", 0.01)
    polling.wait_until(lambda: "node-2 has not rejoined" if reports.empty() else "", 300)
    assert reports.get().endswith(" s): node-2 has not rejoined")


def test_a_slow_command_is_named_without_its_options(monkeypatch: pytest.MonkeyPatch) -> None:
    waiting = MagicMock()
    monkeypatch.setattr(executables, "waiting", waiting)
    Executable("echo").bind("--context=prod").run("get pods --selector a=b")
    [describe] = waiting.call_args.args
    assert describe() == "`echo get pods` has not finished"


def test_closing_a_tunnel_that_has_exited_is_no_error_on_macos(monkeypatch: pytest.MonkeyPatch) -> None:
    kill_group = MagicMock(side_effect=PermissionError)
    monkeypatch.setattr("os.killpg", kill_group)
    port = reserve_port()
    program = f"import socket; s = socket.create_server(('127.0.0.1', {port})); s.accept(); s.accept()"
    with Executable(sys.executable).listen(port, "-c", program) as is_running:
        assert is_listening(port)  # The second connection ends the program.
    assert kill_group.called
    assert not is_running()
