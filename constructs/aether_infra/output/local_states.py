"""Gives `cdktf` and `aether-infra` the same local state.

A local state's path is relative to its stack's directory. `cdktf` writes the stacks to the `output` of `cdktf.json`,
and `aether-infra` writes them to `cdktf.out`, so one path can name two files.
"""

import json
import os
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from aether_infra.errors import Remedy, UsageError
from aether_infra.output.directory import DEFAULT_OUTPUT

CDKTF_CONFIG: Final = "cdktf.json"
CONFIGURED_PATHS: Final = "configured_state_paths"
"""In a stack's comment: for each path that `redirect_states` has written, the path that the configuration gives."""


class TwoStatesError(UsageError):
    """A stack has two local states, and only the operator knows which one is right."""

    def __init__(self, first: Sequence[Path], second: Sequence[Path]) -> None:
        remedies = [
            Remedy(f"If {kept[0]} is the right one", [_set_aside(each) for each in others])
            for kept, others in ((second, first), (first, second))
        ]
        super().__init__(f"the cluster has two states: {first[0]} and {second[0]}", remedies=remedies)


def _set_aside(state: Path) -> str:
    return shlex.join(["mv", str(state), f"{state}.unused"])


def list_outputs(output: Path) -> list[Path]:
    """List the output directories that share their states with one, including itself. That of `cdktf` is first.

    A directory that only an option or `CDKTF_OUTDIR` names has its own states: it may be another stage's.
    """
    for project in (output.parent, Path()):
        both = {each.resolve(): each for each in (_read_cdktf_output(project), project / DEFAULT_OUTPUT)}
        if len(both) > 1 and output.resolve() in both:
            return list(both.values())
    return [output]


def _read_cdktf_output(project: Path) -> Path:
    with suppress(OSError, ValueError):  # cdktf reports an invalid file.
        match json.loads((project / CDKTF_CONFIG).read_bytes()):
            case {"output": str(output)} if output:
                return project / output
    return project / DEFAULT_OUTPUT


def find_state(stack: Path, path: str) -> Path:
    """Return the file of a stack's local state: the one that exists, or else the one that the path names.

    Args:
        stack: the stack's directory. It need not exist.
        path: the backend's `path`, as the configuration gives it.

    Raises:
        TwoStatesError: both files have resources.
    """
    paths = (each / "stacks" / stack.name / path for each in list_outputs(stack.parent.parent))
    files = list({each.resolve(): Path(os.path.normpath(each)) for each in paths}.values())
    if len(files) == 1:
        return files[0]
    existing = [each for each in files if each.exists()]
    used = [each for each in existing if not _has_no_resources(each)]
    if len(used) > 1:
        raise TwoStatesError(used[:1], used[1:])
    return (used or existing or [Path(os.path.normpath(stack / path))])[0]


def _has_no_resources(state: Path) -> bool:
    """Whether a state is known to be empty, as after `destroy`. One that cannot be read may have resources."""
    with suppress(OSError, ValueError):
        match json.loads(state.read_bytes()):
            case {"resources": []}:
                return True
    return False


def find_state_path(stack: Path, path: str, *, owner: Path | None = None) -> str:
    """Return the `path` by which Terraform finds a state from a stack's directory. `owner` is the state's stack."""
    state = find_state(owner or stack, path)
    if state == Path(os.path.normpath(stack / path)) or state.resolve() == (stack / path).resolve():
        return path
    return Path(os.path.relpath(state.resolve(), stack.resolve())).as_posix()


def redirect_states(document: dict[str, Any], stack: Path) -> bool:
    """Make a stack's Terraform JSON name the local states that `find_state` finds. Returns whether it has changed."""
    infrastructure = stack.with_name(stack.name.removesuffix("-workload"))
    configured = {}
    for settings, is_own in _list_local_states(document):
        path = find_state_path(stack, settings["path"], owner=stack if is_own else infrastructure)
        if path != settings["path"]:
            configured[path] = settings["path"]
            settings["path"] = path
    if configured:
        document.setdefault("//", {})[CONFIGURED_PATHS] = configured
    return bool(configured)


def restore_paths(document: dict[str, Any]) -> dict[str, Any]:
    """Undo `redirect_states`, so that stacks from different output directories can be compared."""
    comment = document.get("//")
    configured = comment.pop(CONFIGURED_PATHS, {}) if isinstance(comment, dict) else {}
    for settings, _ in _list_local_states(document) if configured else ():
        settings["path"] = configured.get(settings["path"], settings["path"])
    return document


def _list_local_states(document: dict[str, Any]) -> Iterator[tuple[dict[str, Any], bool]]:
    """Yield the settings of each local state that a stack uses, and whether that is its own state."""
    if own := document["terraform"].get("backend", {}).get("local"):
        yield own, True
    for source in document.get("data", {}).get("terraform_remote_state", {}).values():
        if source["backend"] == "local":
            yield source["config"], False
