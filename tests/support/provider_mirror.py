"""Makes the providers of a mirror cheap to verify and start.

Terraform computes the checksum of a provider's package in `init`, and again in every other command. With executables of
up to 1 GB, that is a third of a short command's CPU time. So the tests install scripts that run those executables.
"""

import os
import shlex
from pathlib import Path

EXECUTABLES = "*/*/*/*/*/terraform-provider-*"
"""A mirror has the directories `<host>/<namespace>/<type>/<version>/<os_arch>`."""
FAST_PLUGINS = {"TF_LOG_SDK": "off", "TF_DISABLE_PLUGIN_TLS": "1"}
"""By default, a provider formats a trace log that Terraform discards, and generates a certificate for its socket."""


def wrap_mirror(mirror: Path, copy: Path) -> None:
    """Write a mirror that has a script for each provider of another."""
    for executable in mirror.resolve().glob(EXECUTABLES):
        script = copy / executable.relative_to(mirror.resolve())
        script.parent.mkdir(parents=True, exist_ok=True)
        script.write_text(f'#!/bin/sh\nexec {shlex.quote(str(executable))} "$@"\n', "utf-8")
        script.chmod(0o755)


def use_wrapped_mirrors(directory: Path) -> None:
    """Point `TF_PLUGIN_MIRROR` and `PINNED_TOOLS` at wrapped copies in an empty directory."""
    if mirror := os.environ.get("TF_PLUGIN_MIRROR"):
        wrap_mirror(Path(mirror), directory / "mirror")
        os.environ["TF_PLUGIN_MIRROR"] = str(directory / "mirror")
    if tools := os.environ.get("PINNED_TOOLS"):
        (directory / "pinned").mkdir()
        (directory / "pinned/bin").symlink_to(Path(tools, "bin").resolve())
        wrap_mirror(Path(tools, "plugins"), directory / "pinned/plugins")
        os.environ["PINNED_TOOLS"] = str(directory / "pinned")
