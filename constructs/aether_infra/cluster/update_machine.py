# ruff: noqa: S603, S607, T201 - it runs system commands, and its output is the log
"""Install a node on a VM, or apply new settings to it. The cloud's agent runs this script on the VM.

It writes the cloud-config files that are new or have changed, starts or restarts the node if there were any, and waits
until the node has joined its cluster. It needs only Python 3.9.
"""

from __future__ import annotations

import base64
import gzip
import json
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

TIMEOUT_SECONDS = 900


def update(
    cloud_config: str, joined_command: list[str], must_wait: Callable[[], bool] = lambda: False
) -> None:
    """Update the VM.

    Args:
        cloud_config: the VM's user data: a JSON cloud-config, gzipped and base64-encoded.
        joined_command: command that succeeds in the node's container once the node has joined its cluster.
        must_wait: called before every restart; the update is skipped if it returns True. See `update_guard.py`.
    """
    subprocess.run(["cloud-init", "status", "--wait"], check=False)  # the first boot may still be in progress
    document = json.loads(gzip.decompress(base64.b64decode(cloud_config)).decode().partition("\n")[2])
    changed = [file for file in document["write_files"] if is_outdated(file)]
    # An earlier attempt may have failed after it wrote the files.
    pending = Path(document["write_files"][0]["path"]).with_name("restart-pending")
    if changed or pending.exists():
        if must_wait():
            return
        pending.parent.mkdir(exist_ok=True)
        pending.touch()
    for file in changed:
        write_file(file)
    if subprocess.run(["systemctl", "is-enabled", "--quiet", "aether.service"], check=False).returncode:
        for command in document["runcmd"]:
            subprocess.run(command, check=True)
    elif pending.exists():
        print("restarting the node with new settings", flush=True)
        subprocess.run(["systemctl", "daemon-reload"], check=True)
        subprocess.run(["systemctl", "restart", "aether.service"], check=True)
    pending.unlink(missing_ok=True)
    wait_until_joined(joined_command)


def is_outdated(file: dict[str, str]) -> bool:
    """Whether a file of the cloud-config is missing on the VM, or has other content."""
    path = Path(file["path"])
    return not path.exists() or path.read_bytes() != file["content"].encode()


def write_file(file: dict[str, str]) -> None:
    """Write a file of the cloud-config."""
    path = Path(file["path"])
    path.parent.mkdir(parents=True, exist_ok=True)
    path.touch(mode=int(file["permissions"], 8))
    path.write_text(file["content"], encoding="utf-8")


def wait_until_joined(joined_command: list[str]) -> None:
    """Wait until the node has joined its cluster, or exit."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    check = ["timeout", "60", "docker", "exec", "aether", *joined_command]
    while subprocess.run(check, check=False, capture_output=True).returncode:
        if time.monotonic() > deadline:
            log = subprocess.getoutput("journalctl -u aether -t sh -n 3 -o cat")  # noqa: S605
            sys.exit(f"The node has not joined its cluster. See its log and `journalctl -u aether`:\n{log}")
        time.sleep(5)
