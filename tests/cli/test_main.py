"""Behaviour that all commands share."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from aether_infra.cli.main import COMMANDS, run
from aether_infra.output.directory import LOCK

HEAVY = {"boto3", "cdktf", "constructs", "fastapi", "jsii"}


@pytest.mark.further
def test_help_lists_every_command_without_heavy_imports() -> None:
    script = (
        "import sys\n"
        "from aether_infra.cli.main import COMMANDS, run\n"
        "codes = [run([*name, '--help']) for name in ([], *([each] for each in COMMANDS))]\n"
        "print(codes, *sys.modules)\n"
    )
    result = subprocess.run(
        [sys.executable, "-c", script], capture_output=True, text=True, check=True, timeout=300
    )
    *help_, last = result.stdout.splitlines()
    assert not any(map(int, last.partition("]")[0].strip("[").split(",")))
    assert not HEAVY & set(last.split())
    assert "\\b" not in "\n".join(help_)
    for name, summary in COMMANDS.items():
        assert any(line.split(maxsplit=1) == [name, summary] for line in help_)


def test_failure_to_write_is_one_message(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert run(["schema", "-o", "none/schema.json"]) == 1
    assert capsys.readouterr().err == "error: none/schema.json: No such file or directory\n"


@pytest.mark.parametrize(
    ("words", "expected"),
    [
        ("aether-infra val", "validate"),
        ("aether-infra synth --clo", "--cloud"),
        ("aether-infra synth --cloud az", "azure"),
    ],
)
@pytest.mark.emulated
def test_shell_completion(words: str, expected: str) -> None:
    variables = {
        "_AETHER_INFRA_COMPLETE": "bash_complete",
        "COMP_WORDS": words,
        "COMP_CWORD": str(len(words.split()) - 1),
    }
    script = "from aether_infra.cli.main import run; run([])"
    result = subprocess.run(
        [sys.executable, "-c", script],
        env=os.environ | variables,
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )
    assert result.stdout == f"plain,{expected}\n"


BASH_3 = """
enable -n compopt 2>/dev/null
complete() { case $* in *nosort*) echo "nosort: invalid option name" >&2; return 2 ;; esac; builtin complete "$@"; }
"""
"""Removes what bash 4.0 and 4.4 have added. Source: https://tiswww.case.edu/php/chet/bash/NEWS"""


@pytest.mark.parametrize("prelude", ["", BASH_3], ids=["installed", "3.2"])
def test_the_bash_script_completes(prelude: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["completion", "bash"]) == 0
    program = tmp_path / "aether-infra"
    program.write_text('#!/bin/sh\necho "plain,$_AETHER_INFRA_COMPLETE $COMP_CWORD"; echo dir,\n', "utf-8")
    program.chmod(0o700)
    press_tab = """
    COMP_WORDS=(aether-infra s) COMP_CWORD=1
    "$(builtin complete -p aether-infra | sed 's/.*-F \\([^ ]*\\).*/\\1/')" "$0"
    printf '%s\\n' "${COMPREPLY[@]}"
    """
    command = ["bash", "--norc", "-c", prelude + capsys.readouterr().out + press_tab, str(program)]
    result = subprocess.run(command, capture_output=True, text=True, check=True, timeout=300)
    assert (result.stdout, result.stderr) == ("bash_complete 1\n", "")


@pytest.mark.emulated
@pytest.mark.parametrize("command", ["synth", "doctor"])
def test_commands_work_without_a_home_directory(command: str, tmp_path: Path) -> None:
    """A container often runs as a user that has no entry in /etc/passwd."""
    (tmp_path / "aether.toml").write_text("[cloud.kubernetes]", "utf-8")
    script = f"import pwd; pwd.getpwuid = {{}}.__getitem__; from aether_infra.cli.main import run; run([{command!r}])"
    environment = {
        name: value for name, value in os.environ.items() if name not in {"HOME", "XDG_CACHE_HOME"}
    }
    result = subprocess.run(
        [sys.executable, "-c", script],
        cwd=tmp_path,
        env=environment,
        capture_output=True,
        text=True,
        check=True,
        timeout=300,
    )
    assert "kubernetes" in result.stdout
    assert {path.name for path in tmp_path.iterdir()} <= {"aether.toml", "cdktf.out"}


def test_subcommand_help_keeps_line_breaks_in_examples(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["app", "deploy", "--help"]) == 0
    assert "\n  aether-infra app deploy target/" in capsys.readouterr().out


@pytest.mark.further
def test_serve_accepts_utf_16_outputs_and_a_journal_url(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    outputs = json.loads((Path(__file__).parents[1] / "manager/runtime-9dde9ee.json").read_bytes())
    (tmp_path / "outputs.json").write_text(json.dumps(outputs["digitalocean"]), "utf-16")
    monkeypatch.setattr("aether_infra.digitalocean.nodes.connect", lambda _: None)
    monkeypatch.chdir(tmp_path)
    assert run(["serve", "--outputs", "outputs.json", "--journal", "sqlite:///missing/a.db"]) == 1
    assert "cannot open the journal missing/a.db" in capsys.readouterr().err


@pytest.mark.parametrize("line", ["synth", "export", "diff aether.toml"])
@pytest.mark.emulated
def test_a_full_disk_is_one_message(
    line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def write(_: object) -> None:
        raise RuntimeError("ENOSPC: no space left on device, write")  # as Node reports it

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("cdktf.App.synth", write)
    Path("aether.toml").write_text("[cloud.kubernetes]", "utf-8")
    assert run(line.split()) == 1
    assert capsys.readouterr().err == "error: cannot write the stacks: no space left on device, write\n"
    assert {path.name for path in tmp_path.rglob("*") if path.is_file()} - {LOCK} == {"aether.toml"}


@pytest.mark.emulated
def test_a_pipe_on_windows_gets_utf_8() -> None:
    result = subprocess.run(
        [sys.executable, "-m", "aether_infra.cli", "validate", "--show", "-"],
        input='cloud.tags.owner = "Łukasz"\n[cloud.aws]'.encode(),
        env=os.environ | {"PYTHONIOENCODING": "cp1252"},
        capture_output=True,
        check=True,
        timeout=300,
    )
    assert 'owner = "Łukasz"' in result.stdout.decode()


@pytest.mark.parametrize("name", ["synth", "doctor"])
@pytest.mark.emulated
def test_missing_node_js_is_reported(name: str, tmp_path: Path) -> None:
    (tmp_path / "aether.toml").write_text("[cloud.kubernetes]", "utf-8")
    command, variables = [sys.executable, "-m", "aether_infra.cli", name], os.environ | {"JSII_NODE": "none"}
    result = subprocess.run(
        command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False, timeout=300
    )
    assert (result.returncode, "Traceback" in result.stderr) == (1, False)
    assert "cannot start Node.js, none: No such file" in result.stdout + result.stderr
