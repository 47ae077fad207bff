"""Downloads what our Dockerfiles install, because a guest has no route to a package registry."""

import os
import re
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Callable, Iterator
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory

from filelock import FileLock
from servers import TIMEOUT_SECONDS

from configs import ROOT

CACHE = ROOT / ".environments/downloads"
PYPROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))


def download_wheels(extra: str, python_version: str) -> Path:
    """Return a directory with the pinned wheels that installing the package with an extra needs."""
    constraints = ROOT / "constraints.txt"
    requirements = [
        *PYPROJECT["build-system"]["requires"],
        *PYPROJECT["project"]["dependencies"],
        *_expand(extra),
    ]

    def download(directory: Path) -> None:
        with TemporaryDirectory() as environment:  # that of the tests has no pip
            _run(sys.executable, "-m", "venv", environment)
            options = [
                f"--python-version={python_version}",
                "--only-binary=:all:",
                f"--constraint={constraints}",
            ]
            _run(
                f"{environment}/bin/pip",
                "download",
                "--quiet",
                f"--dest={directory}",
                *options,
                *requirements,
            )

    return _cache(f"{python_version} {requirements} {constraints.read_text()}", download)


def download_python(version: str) -> Path:
    """Return conda-forge's build of Python, which runs from any directory. Debian 13 has only Python 3.13."""
    create = ("micromamba", "create", "--quiet", "--yes", "--channel=conda-forge", f"python={version}")
    return _cache(f"python {version}", lambda directory: _run(*create, f"--prefix={directory}"))


def download_libraries(node_jar: str) -> Path:
    """Return a Maven repository with what the node's recipe needs."""
    recipe = ROOT / "images/node-image"

    def download(directory: Path) -> None:
        options = f"MAVEN_OPTS={os.environ.get('MAVEN_OPTS', '')} -Dmaven.repo.local={directory}"
        with TemporaryDirectory() as output:
            _run("env", options, "sh", recipe / "patch-netty.sh", node_jar, f"{output}/node.jar")
            _run("env", options, "sh", recipe / "add-jdbc-driver.sh", f"{output}/node.jar")
        # A local repository adds the name of the remote one to these files.
        for path in list(directory.rglob("maven-metadata-*.xml*")):
            path.rename(path.with_name(re.sub(r"metadata-.*\.xml", "metadata.xml", path.name)))

    return _cache("".join(path.read_text() for path in sorted(recipe.glob("*.*"))), download)


def _expand(extra: str) -> Iterator[str]:
    for requirement in PYPROJECT["project"]["optional-dependencies"][extra]:
        if own := re.fullmatch(r"aether-infra\[([\w-]+)]", requirement):
            yield from _expand(own[1])
        else:
            yield requirement


def _cache(key: str, download: Callable[[Path], None]) -> Path:
    directory = CACHE / sha256(key.encode()).hexdigest()[:16]
    with FileLock(directory.with_suffix(".lock")):
        if not directory.exists():
            partial = directory.with_suffix(".partial")
            shutil.rmtree(partial, ignore_errors=True)
            download(partial)
            partial.rename(directory)
    return directory


def _run(*command: str | Path) -> None:
    subprocess.run(command, check=True, timeout=5 * TIMEOUT_SECONDS)
