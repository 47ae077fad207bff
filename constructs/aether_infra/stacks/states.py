"""Connects a newly synthesized stack to the state that its directory has used so far."""

import json
import os
from contextlib import suppress
from copy import deepcopy
from pathlib import Path
from typing import Any, Final

from aether_infra.config.state import without_locks
from aether_infra.errors import OutputError
from aether_infra.output.directory import find_cluster_name, read_stack
from aether_infra.output.local_states import redirect_states, restore_paths
from aether_infra.output.stages import RECORD, switch_stage

STACK_FILE: Final = "cdk.tf.json"
BACKEND_RECORD: Final = f".terraform/{RECORD}"


def connect_state(new: Path, target: Path) -> None:
    """Prepare the stack in the directory `new` for its move to the directory `target`.

    Raises:
        TwoStatesError: the stack has two local states.
    """
    document = json.loads((new / STACK_FILE).read_bytes())
    if redirect_states(document, target):
        (new / STACK_FILE).write_bytes(json.dumps(document, indent=2, sort_keys=True).encode())
    with suppress(FileNotFoundError, LookupError, TypeError, ValueError):  # `init` reports a damaged record.
        _forget_outdated_backend(target, document)


def enter_stage(new: Path, target: Path) -> None:
    """Keep the stack in the directory `new` from finding the backend of another cluster in the directory `target`."""
    data = target / (os.environ.get("TF_DATA_DIR") or ".terraform")
    if not data.is_dir():
        return
    previous = ""
    with suppress(OutputError):  # The directory has no stack at present.
        previous = find_cluster_name(read_stack(target))
    switch_stage(data, find_cluster_name(read_stack(new)), previous=previous)


def _forget_outdated_backend(stack: Path, new: dict[str, Any]) -> None:
    """Have the effect of `init -reconfigure` if only the locks, or the file that `find_state` chooses, have changed.

    Terraform would ask for a migration, for which `cdktf` has no safe answer: there is nothing to copy.
    """
    record = json.loads((stack / BACKEND_RECORD).read_bytes())["backend"]
    old = json.loads((stack / STACK_FILE).read_bytes())
    before = old["terraform"]["backend"]
    if before == new["terraform"]["backend"] or _configured_backend(old) != _configured_backend(new):
        return
    # An override file or `-backend-config` may have selected another state.
    location = "path" if "local" in before else "address"
    if record["config"][location] == before[record["type"]][location]:
        (stack / BACKEND_RECORD).unlink()


def _configured_backend(document: dict[str, Any]) -> object:
    return without_locks(restore_paths(deepcopy(document))["terraform"]["backend"])
