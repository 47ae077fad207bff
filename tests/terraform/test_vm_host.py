"""What a VM does with its disks and its container when something fails."""

import errno
import os
import shutil
from pathlib import Path
from random import Random
from subprocess import CompletedProcess
from unittest.mock import Mock

import pytest
from vm_scripts import run_script

from aether_infra.cluster.machine import CONFIG_DIRECTORY, Machine, cloud_config_document
from aether_infra.cluster.memory import SYSTEM_MEMORY_MIB, heap_for_memory
from aether_infra.cluster.update_machine import replace_files

NEEDS_EXT4 = pytest.mark.skipif(not shutil.which("mkfs.ext4"), reason="e2fsprogs is not installed")


def install(directory: Path, **settings: object) -> None:
    command = ["sh", "-c", "the start command"]
    machine = Machine(image="node", environment={"JAVA_OPTS": ""}, command=command, **settings)
    for file in cloud_config_document(machine)["write_files"]:
        text = (
            file["content"].replace(CONFIG_DIRECTORY, str(directory)).replace("/run/aether", str(directory))
        )
        (directory / Path(file["path"]).name).write_text(text, "utf-8")


def call(directory: Path, function: str, shell: str = "sh", **fakes: str) -> CompletedProcess[str]:
    install(directory, data_device=str(directory / "disk"))
    return run_script(f"{shell} {directory}/machine.sh {function}", directory, **fakes)


def create_disk(directory: Path, block: bytes) -> Path:
    """A sparse disk with `block` in the places of the superblock and its first backup."""
    with (directory / "disk").open("wb") as disk:
        disk.truncate(2**30)
        for offset in (0, 2**27):
            disk.seek(offset)
            disk.write(block)
    return directory / "disk"


@NEEDS_EXT4
@pytest.mark.parametrize("block", [b"", Random(1).randbytes(8192)], ids=["zeros", "encrypted"])  # noqa: S311
def test_a_new_disk_is_formatted_once(tmp_path: Path, block: bytes) -> None:
    create_disk(tmp_path, block)
    results = [call(tmp_path, "format_new_device") for _ in range(2)]
    assert [(each.returncode, "formatting" in each.stderr) for each in results] == [(0, True), (0, False)]


@NEEDS_EXT4
def test_a_damaged_disk_is_kept_and_the_advice_repairs_it(tmp_path: Path) -> None:
    disk = create_disk(tmp_path, b"")
    damage = f"dd if=/dev/zero of={disk} bs=4096 count=1 conv=notrunc"
    run_script(
        f"mkfs.ext4 -q {disk}; debugfs -w -R 'mkdir orders' {disk}; {damage}", tmp_path
    ).check_returncode()
    refused = call(tmp_path, "format_new_device")
    assert refused.returncode == 1
    run_script(refused.stderr.partition("run: ")[2], tmp_path)
    assert call(tmp_path, "format_new_device").returncode == 0
    assert "orders" in run_script(f"debugfs -R ls {disk}", tmp_path).stdout


@pytest.mark.parametrize("tool", ["blkid", "dd", "dumpe2fs"])
def test_a_disk_that_cannot_be_examined_is_not_formatted(tmp_path: Path, tool: str) -> None:
    create_disk(tmp_path, b"")
    result = call(tmp_path, "format_new_device", **{tool: "exit 127"})
    assert (result.returncode, "formatting" in result.stderr) == (1, False)


def test_a_timeout_of_the_engine_does_not_log_the_start_command(tmp_path: Path) -> None:
    log = call(tmp_path, "create_container", "bash", timeout="kill -9 $$").stderr
    assert "status 137" in log
    assert "the start command" not in log


@pytest.mark.parametrize("status", [0, 1])
def test_only_a_failed_login_is_logged(tmp_path: Path, status: int) -> None:
    install(tmp_path, login_script=f"echo WARNING >&2; exit {status}")
    log = run_script(f"sh {tmp_path}/machine.sh pull", tmp_path, docker="true").stderr
    assert log == ("aether: cannot log in to the registry: WARNING\n" if status else "")


@pytest.mark.parametrize("state", ["echo true", "echo false", "exit 1"])
def test_an_oom_kill_is_logged(tmp_path: Path, state: str) -> None:
    docker = f"case $* in *OOMKilled*) {state} ;; *Pid*) echo 0 ;; *wait*) echo 137 ;; esac"
    result = call(tmp_path, "wait_for_container", docker=docker)
    assert (result.returncode, "OOM-killed" in result.stderr) == (137, state == "echo true")


@pytest.mark.parametrize("memory", [400, 600, 1400, 2047, 2049, 7000])
def test_a_vm_chooses_the_same_heap_as_synthesis(tmp_path: Path, memory: int) -> None:
    result = call(tmp_path, "heap_mib", sed=f"echo {(memory + SYSTEM_MEMORY_MIB) * 1024}")
    assert int(result.stdout) == heap_for_memory(memory)


@pytest.mark.parametrize("later_lines", ["", "echo at Main.main"])
def test_the_journal_has_the_cause_of_a_failed_start(tmp_path: Path, later_lines: str) -> None:
    cause = "aether-infra: the node cannot start: no repairs"
    docker = (
        f"case $* in *Pid*) echo 0 ;; *wait*) echo 1 ;; *logs*) echo a; echo {cause}; {later_lines} ;; esac"
    )
    log = call(tmp_path, "wait_for_container", docker=docker).stderr
    assert log == f"aether: the container ended with status 1: {cause}\n"


@pytest.mark.linux
def test_an_update_on_a_full_disk_changes_nothing_until_it_is_retried(tmp_path: Path) -> None:
    def read_files() -> dict[str, str]:
        return {path.name: path.read_text("utf-8") for path in tmp_path.iterdir()}

    (tmp_path / "a").write_text("old", "utf-8")
    files = [{"path": str(tmp_path / name), "content": "new", "permissions": "0600"} for name in "ab"]
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "fsync", Mock(side_effect=[None, OSError(errno.ENOSPC, "No space left")]))
        with pytest.raises(SystemExit, match=r"No space left\. Free space"):
            replace_files(files, tmp_path / "pending")
    assert read_files() == {"a": "old"}
    replace_files(files, tmp_path / "pending")
    assert read_files() == {"a": "new", "b": "new", "pending": ""}
