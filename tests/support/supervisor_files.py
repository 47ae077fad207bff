"""The supervisor's files as nodes get them, and a copy whose `/tmp` and `/data` are a directory of the test."""

import atexit
import os
import re
import shlex
import shutil
import subprocess
from functools import cache
from pathlib import Path, PurePosixPath
from tempfile import mkdtemp
from typing import Literal

from prerequisites import require_linux

from aether_infra.bundle.archive import list_files
from aether_infra.cluster.dialects import ALPHA

type Variant = Literal["core", "worker"]
"""The supervisor of a core node or of a worker."""
VARIANTS: tuple[Variant, ...] = ("core", "worker")
RUN_MAIN_PROGRAM = '. "$SUPERVISOR/$MAIN_PROGRAM"\n'
OWN_DIRECTORY = "${0%/*}"
SKIP_WITHOUT_KEYS = '[ -n "$AETHER_API_KEY$AETHER_API_KEYS$AETHER_CLIENT_KEY" ] || return 0\n'
"""Merging the API keys would take a third of the time of a short run."""


@cache
def read_sources() -> dict[str, str]:
    """The text of each script and awk program, by its path in the supervisor's directory."""
    files = {name: content for name, content in list_files().items() if name.startswith("supervisor/")}
    return {name.partition("/")[2]: content.decode() for name, content in sorted(files.items())}


@cache
def read_source(name: str) -> str:
    """The text of the one file with that name, in any directory."""
    (text,) = (text for path, text in read_sources().items() if PurePosixPath(path).name == name)
    return text


def confine(script: str) -> str:
    """Move the files of a script to the directory `$SANDBOX`."""
    return re.sub("/(tmp|data)/", "${SANDBOX}/", script)


@cache
def write_confined_supervisor() -> Path:
    """Write the files once for all tests of this process, and return their directory."""
    parent = Path(mkdtemp(prefix="bundle-"))
    atexit.register(shutil.rmtree, parent, ignore_errors=True)
    for name, text in read_sources().items():
        path = parent / "supervisor" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        prefix = SKIP_WITHOUT_KEYS if name == "common/join-keys.sh" else ""
        code = confine(text).replace(OWN_DIRECTORY, f"{parent}/supervisor") if path.suffix == ".sh" else text
        path.write_text(prefix + code, "utf-8")
    return parent / "supervisor"


def load_functions(
    sandbox: Path | str,
    variant: Variant = "core",
    *,
    repairs: str = "off",
) -> str:
    """Shell code that does what `start.sh` does before it runs the main program. It keeps the script's arguments."""
    start = read_source("start.sh")
    assert start.endswith(RUN_MAIN_PROGRAM)
    lines = [
        f"SANDBOX={shlex.quote(str(sandbox))}",
        f'set -- {variant} {ALPHA.name} {repairs} "$@"',
        start.removesuffix(RUN_MAIN_PROGRAM).replace(OWN_DIRECTORY, str(write_confined_supervisor())),
    ]
    return "\n".join(lines)


@cache
def list_scripts(variant: Variant) -> tuple[str, ...]:
    """The paths of the scripts that a supervisor runs, in their order. The last one is its main program."""
    require_linux()
    script = load_functions("/nonexistent", variant) + "echo $LOADED_SCRIPTS $MAIN_PROGRAM"
    environment = {"PATH": os.environ["PATH"], "CORE_MAX": "1"}
    loaded = subprocess.check_output(["sh", "-c", script], env=environment, text=True, timeout=60).split()
    return ("start.sh", "common/environment.sh", "load.sh", *loaded)
