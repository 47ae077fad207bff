"""Tells the user how to add an extra to the environment that runs this package.

The command names the extra's requirements, and never this package. No index has it, so its name could resolve to
somebody else's, and installing it from its source again could change its version.
"""

import os
import re
import shlex
import sys
from collections.abc import Collection
from importlib.metadata import Distribution, PackageNotFoundError, distribution
from importlib.util import find_spec
from pathlib import Path
from typing import Final

_REQUIREMENT: Final = re.compile(r"(?P<requirement>[^;]+); extra == ['\"](?P<extra>[\w-]+)['\"]")
"""A `Requires-Dist` of our metadata. Hatchling has already expanded the extras that include other extras."""


def advise_installing(extra: str) -> str:
    """Return a sentence that ends with the command that installs an extra, or several that are separated by commas."""
    try:
        package = distribution("aether-infra")
    except PackageNotFoundError:  # The sources are on PYTHONPATH.
        return f"To add the extra {extra}, run in the checkout: {_find_pip()} {_join([f'.[{extra}]'])}"
    requirements = _list_requirements(package, extra.split(","))
    return f"To add the extra {extra}, run: {_find_installer(package)} {_join(requirements)}"


def _find_installer(package: Distribution) -> str:
    """The start of a command that installs into this environment. Those of pipx and uv have no pip of their own."""
    environment = Path(sys.prefix)
    if (environment / "pipx_metadata.json").exists():
        return _join(["pipx", "runpip", environment.name, "install"])
    if (package.read_text("INSTALLER") or "").strip() == "uv":
        return _join(["uv", "pip", "install", "--python", sys.executable])
    return _find_pip()


def _find_pip() -> str:
    """The start of a command that installs with pip. Some tools, such as PDM, create environments without it."""
    python = _join([sys.executable])
    install = f"{python} -m pip install"
    return install if find_spec("pip") else f"{python} -m ensurepip && {install}"


def _list_requirements(package: Distribution, extras: Collection[str]) -> list[str]:
    """All requirements of some extras. The installed ones are included, so that they stay within their bounds."""
    matches = map(_REQUIREMENT.fullmatch, package.requires or ())
    return sorted({match["requirement"] for match in matches if match and match["extra"] in extras})


def _join(command: list[str]) -> str:
    if os.name == "nt":  # cmd.exe has no single quotes.
        return " ".join(f'"{word}"' if re.search(r"[ <>,]", word) else word for word in command)
    return shlex.join(command)
