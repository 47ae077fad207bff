"""Decodes the user data of VMs, and runs their shell scripts with fake executables."""

import email
import gzip
import os
import subprocess
from pathlib import Path

from prerequisites import require_linux


def decode_droplet_user_data(user_data: str) -> str:
    """Extract the cloud-config as `convert_string` and `UserDataProcessor` of cloud-init do."""
    assert user_data.isascii()
    assert "mime-version:" in user_data[:4096].lower()
    message = email.message_from_string(user_data)
    if message.is_multipart():
        message = message.get_payload(0)
    payload = message.get_payload(decode=True)
    assert message.get_content_type() == "application/gzip"
    assert isinstance(payload, bytes)
    return gzip.decompress(payload).decode()


def run_script(
    script: str, directory: Path, *, stdin: str = "", **fakes: str
) -> subprocess.CompletedProcess[str]:
    """Run a script with `sh -eu`. Each of `fakes` is the body of an executable that goes first on the PATH."""
    require_linux()
    for name, body in fakes.items():
        (directory / name).write_text(f"#!/bin/sh\n{body}\n", encoding="utf-8")
        (directory / name).chmod(0o755)
    environment = {"PATH": f"{directory}{os.pathsep}{os.defpath}{os.pathsep}{os.environ['PATH']}"}
    return subprocess.run(
        ["sh", "-eu", "-c", script],
        input=stdin,
        env=environment,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
