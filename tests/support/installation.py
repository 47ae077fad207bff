"""A new user's computer, on which tests run the manual's installation commands."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from doc_pages import ROOT, blocks

GUIDE = ROOT / "docs/how-to/install.md"
README = ROOT / "README.md"
SECONDS = 1800
UTILITIES = ("basename", "bash", "dirname", "git", "realpath", "sed", "sh", "uname")
"""All that the computer has, besides Python and one installer. It has neither Node.js nor a compiler."""
CLEARED_PREFIXES = ("AETHER_", "AWS_", "CDKTF_", "JSII_", "NODE_OPTIONS", "PYTHON", "TF_", "VIRTUAL_ENV")


def find_uv() -> str:
    return shutil.which("uv", path=f"{ROOT}/.uv/bin:{os.environ['PATH']}") or pytest.skip("needs uv")


def read_commands(page: Path, containing: str) -> str:
    """The commands of a page's first console block that contains a string."""
    block = next(each for each in blocks(page, "console") if containing in each)
    return "\n".join(re.findall(r"(?m)^\$ (.*)", block))


def create_repository(directory: Path) -> Path:
    """Create a Git repository with this project, including its uncommitted changes."""
    for name in ("apps", "constructs", "docs", "images", "policies", "tools"):
        shutil.copytree(ROOT / name, directory / name, ignore=shutil.ignore_patterns("__pycache__", "_build"))
    for name in (
        ".gitignore",
        "CHANGELOG.md",
        "LICENSE",
        "README.md",
        "package.json",
        "package-lock.json",
        "pyproject.toml",
    ):
        shutil.copy(ROOT / name, directory)
    author = ("-c", "user.name=Test", "-c", "user.email=test@example.com")
    for arguments in (["init", "--quiet"], ["add", "."], [*author, "commit", "--quiet", "--message=Test"]):
        subprocess.run(["git", *arguments], cwd=directory, check=True, timeout=SECONDS)
    return directory


class Computer:
    """A directory with its own PATH. It shares only the installers' settings and caches with this machine."""

    def __init__(self, directory: Path, installer: str, source: str) -> None:
        self.project = directory / "project"
        self.project.mkdir(parents=True)
        self.user_bin = directory / "local/bin"
        self._system_bin = directory / "bin"
        self._system_bin.mkdir()
        for name in UTILITIES:
            self.add_executable(name, shutil.which(name))
        self.add_executable("python3", Path(sys.executable).resolve())
        if installer == "uv":
            self.add_executable("uv", find_uv())
        if installer == "pipx":
            self.add_executable("pipx", Path(sys.executable).with_name("pipx"))

        repository = create_repository(directory / "repository")
        self._source = "git+$REPOSITORY"
        if source == "wheel":
            command = [find_uv(), "build", "--quiet", "--wheel", "--out-dir", directory, repository]
            subprocess.run(command, check=True, timeout=SECONDS)
            self._source = next(directory.glob("*.whl")).as_uri()

        inherited = {
            name: value for name, value in os.environ.items() if not name.startswith(CLEARED_PREFIXES)
        }
        self.environment = inherited | {
            "CHECKPOINT_DISABLE": "1",
            "CI": "true",  # cdktf draws no spinner.
            "PATH": f"{self.user_bin}:{self._system_bin}",
            "PIP_COMPILE": "0",  # Compiling the bindings of AWS takes minutes.
            "PIPX_BIN_DIR": str(self.user_bin),
            "PIPX_COMPLETION_DIR": str(directory / "local/share"),
            "PIPX_HOME": str(directory / "local/share/pipx"),
            "PIPX_MAN_DIR": str(directory / "local/share/man"),
            "REPOSITORY": f"file://localhost{repository}",
            "UV_TOOL_BIN_DIR": str(self.user_bin),
            "UV_TOOL_DIR": str(directory / "local/share/uv"),
        }

    def add_executable(self, name: str, target: str | Path) -> None:
        (self._system_bin / name).symlink_to(target)

    def run(self, commands: str, code: int = 0) -> str:
        """Run commands in the project, check the exit code, and return the output. A change of PATH lasts."""
        path = self.project.with_name("path")
        script = (
            f"""trap 'printf %s "$PATH" >"$0"' EXIT\n{commands.replace("git+$REPOSITORY", self._source)}"""
        )
        done = subprocess.run(
            ["bash", "-ec", script, path],
            cwd=self.project,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        print(f"$ {commands}\n{done.stdout[-3000:]}")  # noqa: T201 - pytest shows it after a failure
        assert done.returncode == code
        self.environment["PATH"] = path.read_text("utf-8")
        return done.stdout
