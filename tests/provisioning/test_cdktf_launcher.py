"""The launcher of `cdktf` and its Terraform, with fakes. `test_interrupted_runs.py` uses the real programs."""

import json
import os
import signal
import sys
from pathlib import Path

import pytest
from python_executable import write_python_executable

from aether_infra.cli.doctor import check_clis
from aether_infra.cli.install_cdktf import WRAPPER, write_launcher
from aether_infra.provisioning import cdktf_terraform
from aether_infra.provisioning.cdktf_launcher import launch
from aether_infra.provisioning.cdktf_session import SESSION_VARIABLE
from aether_infra.provisioning.terraform import WAITING, SignalCounter, finish_terraform

pytestmark = pytest.mark.linux
TERRAFORM = """
import os, signal, sys, time
if "init" in sys.argv:
    sys.exit(0 if "-reconfigure" in sys.argv else os.environ["INIT_ERROR"])
if "destroy" in sys.argv and "DESTROY_ERRORS" in os.environ:
    with open("calls", "a+") as calls:
        print(*sys.argv[1:], file=calls)
        calls.seek(0)
        sys.exit(os.environ["DESTROY_ERRORS"].split(";")[len(calls.readlines()) - 1] or 0)
if "untaint" in sys.argv:
    os.kill(os.getppid(), signal.SIGTERM)
else:
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGINT])
    print("started", flush=True)
    signal.sigwait([signal.SIGINT])
time.sleep(0.3)
print("saving", flush=True)
open("saved", "a").write(f"{len(signal.sigpending())} further interrupts")
"""
CDKTF = """
import os, signal, subprocess, sys, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
command = [os.environ["TERRAFORM_BINARY_NAME"], "destroy"]
terraform = subprocess.Popen(command, stdout=subprocess.PIPE)
terraform.stdout.readline()
if sys.argv[1] == "interrupted":
    os.kill(os.getppid(), signal.SIGINT)
    signal.sigwait([signal.SIGTERM])
    terraform.send_signal(signal.SIGINT)
    subprocess.run(command)
"""
"""Like the real one, it does not wait for Terraform, goes on with the next stack, and reports a success."""


@pytest.fixture(autouse=True)
def stack(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    directory = tmp_path / "cdktf.out/stacks/aws"
    directory.mkdir(parents=True)
    monkeypatch.chdir(directory)
    write_python_executable(tmp_path / "terraform", TERRAFORM)
    monkeypatch.setenv("TERRAFORM_BINARY_NAME", str(tmp_path / "terraform"))
    write_launcher(tmp_path / "bin/cdktf", node=Path("node"), packages=tmp_path)
    return directory


@pytest.mark.parametrize("ending", ["interrupted", pytest.param("exits", marks=pytest.mark.further)])
def test_the_launcher_outlives_terraform_and_fails(ending: str, tmp_path: Path, capfd) -> None:
    assert launch(str(tmp_path / WRAPPER), [sys.executable, "-c", CDKTF, ending]) == 130
    assert Path("saved").read_text("utf-8") == "0 further interrupts"
    lines = [WAITING, "saving", "error: interrupted. To continue, run the command again"]
    assert capfd.readouterr().err.splitlines() == lines


@pytest.mark.parametrize(("program", "code"), [("pass", 0), ("exit(7)", 7), ("import os; os.abort()", 134)])
def test_the_exit_code_is_that_of_cdktf(program: str, code: int) -> None:
    assert launch("unused", [sys.executable, "-c", program]) == code


def test_another_backend_is_used_if_it_has_a_state(tmp_path: Path, monkeypatch, capfd) -> None:
    monkeypatch.setenv(SESSION_VARIABLE, str(tmp_path))
    monkeypatch.setenv("CDKTF_OUTDIR", "")
    monkeypatch.setenv("INIT_ERROR", "Failed to query available provider packages")
    assert cdktf_terraform.main(["init"]) == 1
    assert "Failed to query" in capfd.readouterr().err

    monkeypatch.setenv("INIT_ERROR", 'Backend configuration changed. Use "terraform init -migrate-state".')
    Path("cdk.tf.json").write_text(
        json.dumps({"terraform": {"backend": {"local": {"path": "prod"}}}}), "utf-8"
    )
    assert cdktf_terraform.main(["init"]) == 1
    error = capfd.readouterr().err
    assert ("init -reconfigure" in error, "migrat" in error) == (True, False)
    resource = {"mode": "managed", "type": "terraform_data", "instances": [{"attributes": {"id": "1"}}]}
    Path("prod").write_text(json.dumps({"resources": [resource]}), "utf-8")
    assert cdktf_terraform.main(["init"]) == 0


@pytest.mark.parametrize(
    ("errors", "code", "repetitions"),
    [
        ("unexpected state 'deleting';unexpected state 'deleting';", 0, 2),
        ("unexpected state 'deleting';the VPC has members", 1, 1),
        ("unexpected state 'deleting';" * 4, 1, 3),
        ("Instance cannot be destroyed: digitalocean_droplet_autoscale", 1, 0),
    ],
    ids=["deleted", "another error follows", "stuck", "not approved"],
)
def test_destroy_continues_while_the_droplets_pool_is_being_deleted(
    errors: str, code: int, repetitions: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(SESSION_VARIABLE, str(tmp_path))
    monkeypatch.setenv("DESTROY_ERRORS", errors)
    monkeypatch.setattr(cdktf_terraform, "POOL_PAUSE_SECONDS", 0)
    monkeypatch.setattr(cdktf_terraform, "POOL_ATTEMPTS", 3)
    assert cdktf_terraform.main(["destroy"]) == code
    assert Path("calls").read_text("utf-8").splitlines() == [
        "destroy",
        *["destroy -auto-approve"] * repetitions,
    ]


def test_an_edit_of_the_state_ends_before_the_command_does(stack: Path) -> None:
    with pytest.raises(KeyboardInterrupt):
        finish_terraform(stack, "untaint")
    assert Path("saved").exists()


def test_a_forwarded_signal_and_further_hangups_count_once(monkeypatch: pytest.MonkeyPatch) -> None:
    signals = SignalCounter()
    arrivals = [(5, signal.SIGINT), (5.01, signal.SIGINT), (7, signal.SIGHUP), (9, signal.SIGTERM)]
    counts = []
    for second, number in arrivals:
        with monkeypatch.context() as patch:
            patch.setattr("time.monotonic", lambda second=second: second)
            signals.receive(number)
        counts.append(signals.count)
    assert counts == [1, 1, 1, 2]


def test_doctor_names_the_risks_of_another_cli(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("cdktf", "cdktn"):
        write_python_executable(tmp_path / name, "")
    monkeypatch.setenv("PATH", str(tmp_path))
    assert [("an interrupt can lose" in each.fix, each.needed) for each in check_clis()] == [
        (True, False)
    ] * 2
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
    assert [bool(each.fix) for each in check_clis()] == [False, True]
