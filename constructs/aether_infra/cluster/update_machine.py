# ruff: noqa: S603, S607, T201 - it runs system commands, and its output is the log
"""Install a node on a VM, or apply new settings to it. The cloud's agent runs this script on the VM.

If files of the cloud-config are new or have changed, it downloads the bundle, writes them, and starts or restarts the
node. Then it waits until the node has joined its cluster. It needs only Python 3.9.
"""

from __future__ import annotations

import base64
import gzip
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

TIMEOUT_SECONDS = 900
DOWNLOAD_SECONDS = 120
"""How long a failing download is repeated, because a new permission takes effect late."""
FAILED_STARTS = 3
"""How often the container may report that the node cannot start. A single failure can be transient."""


def update(
    cloud_config: str,
    joined_command: list[str],
    must_wait: Callable[[], bool] = lambda: False,
) -> None:
    """Update the VM.

    Args:
        cloud_config: the VM's user data: a JSON cloud-config, gzipped and base64-encoded.
        joined_command: command that succeeds in the node's container once the node has joined its cluster.
        must_wait: called before every restart; the update is skipped if it returns True. See `update_guard.py`.
    """
    subprocess.run(["cloud-init", "status", "--wait"], check=False)  # the first boot may still be in progress
    document = decode(cloud_config)
    changed = [file for file in document["write_files"] if is_outdated(file)]
    # An earlier attempt may have failed after it wrote the files.
    pending = Path(document["write_files"][0]["path"]).with_name("restart-pending")
    is_installed = not subprocess.run(
        ["systemctl", "is-enabled", "--quiet", "aether.service"], check=False
    ).returncode
    if changed or pending.exists():
        if is_installed:  # a new VM has no node to protect, and its service retries for longer
            download_bundle(document["write_files"])
        if must_wait():
            return
        replace_files(changed, pending)
    if not is_installed:
        for command in document["runcmd"]:
            subprocess.run(command, check=True)
    elif pending.exists():
        print("restarting the node with new settings", flush=True)
        subprocess.run(["systemctl", "daemon-reload"], check=True)
        subprocess.run(["systemctl", "restart", "aether.service"], check=True)
    pending.unlink(missing_ok=True)
    wait_until_joined(joined_command)


def decode(cloud_config: str) -> Any:
    """The document in a cloud-config."""
    return json.loads(gzip.decompress(base64.b64decode(cloud_config)).decode().partition("\n")[2])


def is_outdated(file: dict[str, str]) -> bool:
    """Whether a file of the cloud-config is missing on the VM, or has other content."""
    path = Path(file["path"])
    return not path.exists() or path.read_bytes() != file["content"].encode()


def download_bundle(files: list[dict[str, str]]) -> None:
    """Download the new bundle while the old node still runs, or exit without a change."""
    script = next(file["content"] for file in files if file["path"].endswith("/download.sh"))
    deadline = time.monotonic() + DOWNLOAD_SECONDS
    while True:
        result = subprocess.run(["/bin/sh", "-euc", script], check=False, capture_output=True, text=True)
        if not result.returncode:
            return
        if time.monotonic() > deadline:
            sys.exit(f"The node was not restarted, and keeps its settings:\n{result.stderr.strip()}")
        time.sleep(5)


def replace_files(files: list[dict[str, str]], pending: Path) -> None:
    """Replace files of the cloud-config once all of them are on the disk, and record that a restart is pending."""
    drafts = {Path(file["path"] + ".part"): file for file in files}
    try:
        for draft, file in drafts.items():
            draft.parent.mkdir(parents=True, exist_ok=True)
            draft.touch(mode=int(file["permissions"], 8))
            with draft.open("wb") as stream:
                stream.write(file["content"].encode())
                stream.flush()
                os.fsync(stream)
        pending.touch()
    except OSError as error:
        for draft in drafts:
            draft.unlink(missing_ok=True)
        sys.exit(f"The node keeps its settings: {error}. Free space on its boot disk, and apply again.")
    for draft, file in drafts.items():
        draft.replace(file["path"])
    subprocess.run(["sync", *{draft.parent for draft in drafts}, pending], check=True)


def wait_until_joined(joined_command: list[str]) -> None:
    """Wait until the node has joined its cluster. Exit at the deadline, or once it keeps failing to start."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    since = f"--since=@{int(time.time())}"
    check = ["timeout", "60", "docker", "exec", "aether", *joined_command]
    while subprocess.run(check, check=False, capture_output=True).returncode:
        causes = re.findall("the container ended .*?(the node cannot start: .*)", read_journal(since))
        # A new VM's permission to read its bundle can take minutes to arrive.
        if len(causes) >= FAILED_STARTS and "its bundle is missing" not in causes[-1]:
            sys.exit(f"aether-infra: {causes[-1]}")
        if time.monotonic() > deadline:
            lines = dict.fromkeys(
                read_journal("--lines=20").splitlines()
            )  # each attempt repeats the same lines
            log = "\n".join(lines)
            sys.exit(f"The node has not joined its cluster. See its log and `journalctl -u aether`:\n{log}")
        time.sleep(5)


def read_journal(option: str) -> str:
    """What the service's own scripts have logged."""
    command = ["journalctl", "--unit=aether", "--identifier=sh", "--output=cat", "--all", option]
    return subprocess.run(command, check=False, capture_output=True).stdout.decode(errors="replace")
