"""Runs this package with conda-forge's Python for Windows, under Wine. It needs conda-forge and PyPI."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from attrs import frozen
from doc_pages import ROOT
from installation import CLEARED_PREFIXES, find_uv

PYTHON_VERSION = "3.14"
SECONDS = 1800
NO_SYMLINKS = """
require("node:fs").symlinkSync = () => {
  throw Object.assign(new Error("operation not permitted"), { code: "EPERM" });
};
"""
"""Symbolic links do not work under Wine. With this, they fail as for a Windows user who is no administrator."""
WITH_WINDOWS_PIPES = """
import subprocess, sys
done = subprocess.run([sys.executable, *sys.argv[1:]], input=sys.stdin.buffer.read(), capture_output=True)
sys.stdout.buffer.write(done.stdout)
sys.stderr.buffer.write(done.stderr)
sys.exit(done.returncode)
"""
"""Node.js cannot use the pipes that Wine inherits from Linux."""


def windows_path(path: Path) -> str:
    return "Z:" + str(path).replace("/", "\\")


@frozen
class Windows:
    """A computer with Python, and this package with all clouds."""

    python: Path
    environment: dict[str, str]

    def run_python(
        self, *arguments: str, cwd: Path, stdin: bytes = b"", **variables: str
    ) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run(
            ["wine", self.python, "-c", WITH_WINDOWS_PIPES, *arguments],
            input=stdin,
            cwd=cwd,
            env=self.environment | variables,
            capture_output=True,
            timeout=SECONDS,
            check=False,
        )


@contextmanager
def start_windows(directory: Path) -> Iterator[Windows]:
    home = directory / "python"
    _install(home)
    (directory / "no-symlinks.cjs").write_text(NO_SYMLINKS, "utf-8")
    environment = {name: value for name, value in os.environ.items() if not name.startswith(CLEARED_PREFIXES)}
    environment |= {
        "JSII_NODE": windows_path(home / "node.exe"),  # The included Node.js does not run under Wine.
        "LC_ALL": "C.UTF-8",  # for the names of files
        "NODE_OPTIONS": f'--require "Z:{directory}/no-symlinks.cjs"',
        "WINEDEBUG": "-all",
        "WINEDLLOVERRIDES": "mscoree,mshtml=",  # Wine would offer to download Mono and Gecko.
        "WINEPREFIX": str(directory / "wine"),
    }
    try:
        subprocess.run(["wine", "winecfg", "-v", "win10"], env=environment, check=True, timeout=SECONDS)
        yield Windows(home / "python.exe", environment)
    finally:  # This ends only the processes of our WINEPREFIX.
        subprocess.run(["wineserver", "--kill"], env=environment, check=False, timeout=SECONDS)


def _install(home: Path) -> None:
    create = ["micromamba", "create", "--quiet", "--yes", f"--prefix={home}", "--channel=conda-forge"]
    subprocess.run(
        [*create, "--platform=win-64", f"python={PYTHON_VERSION}", "nodejs=22"],
        env=os.environ | {"CONDA_OVERRIDE_WIN": "10"},
        check=True,
        timeout=SECONDS,
    )
    (home / "DLLs/_wmi.pyd").unlink()  # It fails under Wine, and the module `platform` can do without.
    install = [find_uv(), "pip", "install", "--quiet", f"--target={home}/Lib/site-packages"]
    platform = ["--python-platform=windows", f"--python-version={PYTHON_VERSION}"]
    package = ["--constraint=constraints.txt", "--reinstall-package=aether-infra", ".[all]"]
    subprocess.run([*install, *platform, *package], cwd=ROOT, check=True, timeout=SECONDS)
