"""Find a Java that can run the node."""

import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Final

from aether_infra.errors import UsageError

JAVA_VERSION: Final = 25
JAVA_VARIABLES: Final = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
"""The variables from which every JVM takes options."""
TIMEOUT_SECONDS: Final = 60


def find_java() -> Path:
    """Return the executable of `$JAVA_HOME`, or else that on PATH. Raises a UsageError if neither is new enough."""
    candidates = {"PATH": shutil.which("java")}
    if home := os.environ.get("JAVA_HOME"):
        candidates = {"JAVA_HOME": shutil.which("java", path=Path(home, "bin")), **candidates}
    findings = []
    for source, executable in candidates.items():
        properties = _read_properties(executable) if executable else {}
        version = properties.get("java.specification.version", "")
        if version.isdecimal() and int(version) >= JAVA_VERSION:
            # The shim of a version manager would not work in the node's own directory and environment.
            return Path(properties["java.home"], "bin", "java")
        findings.append(f"{source} has Java {version}" if version else f"{source} has no working java")
    raise UsageError(
        f"the node needs JDK {JAVA_VERSION}, but {' and '.join(findings)}. "
        "Install it, for example from https://adoptium.net, and set JAVA_HOME to its directory"
    )


def _read_properties(executable: str) -> dict[str, str]:
    """The system properties of a JVM; empty if it does not start."""
    environment = {name: value for name, value in os.environ.items() if name not in JAVA_VARIABLES}
    command = [executable, "-XshowSettings:properties", "-version"]
    try:
        done = subprocess.run(  # noqa: S603 - the user's own Java
            command, env=environment, capture_output=True, timeout=TIMEOUT_SECONDS, check=True
        )
    except OSError, subprocess.SubprocessError:
        return {}
    return dict(re.findall(r"(?m)^ +([\w.]+) = (.*?)\r?$", os.fsdecode(done.stderr)))
