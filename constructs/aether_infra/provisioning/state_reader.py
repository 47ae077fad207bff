"""Reads a Terraform state without using the stack's directory, which another command may be changing.

A backend in an override file replaces the one of `[cloud.state]`.

Source: https://developer.hashicorp.com/terraform/language/files/override
"""

import glob
import json
import os
import re
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from attrs import field, frozen

from aether_infra.output.directory import output_directory
from aether_infra.provisioning.environment import check_local_workspace, data_directory
from aether_infra.provisioning.state_copy import StateCopy
from aether_infra.provisioning.terraform import find_json, run_terraform
from aether_infra.remote.executables import AccessError
from aether_infra.review.plan import find_attribute

OVERRIDE_FILE: Final = re.compile(r"(?:.*_)?override\.(?:tf|tofu)(?:\.json)?")
BACKEND_BLOCK: Final = re.compile(r'(?m)^\s*(?:backend\s+"?\w+"?|cloud)\s*\{')


class DamagedStateError(AccessError):
    """A state cannot be parsed."""


@frozen
class StateResource:
    """One instance of a managed resource."""

    type: str
    name: str
    """Its name in the stack, not in the cloud."""
    attributes: Mapping[str, Any] = field(repr=False)

    @property
    def address(self) -> str:
        """The address of the resource, which all its instances share."""
        return f"{self.type}.{self.name}"


@frozen
class State:
    """The contents of a Terraform state."""

    outputs: Mapping[str, Any]
    resources: Sequence[StateResource]

    @property
    def cluster_names(self) -> set[str]:
        """The clusters that the state claims to belong to. An interrupted `destroy` has removed the output."""
        markers = (each.attributes for each in self.resources if each.name == "state-owner")
        names = [find_attribute(each, ["input", "value", "cluster"]) for each in markers]
        return {name for name in (self.outputs.get("cluster_name"), *names) if name}


def parse_state(text: str, stack: str) -> State:
    """Parse the JSON of a stack's state. An empty string is an empty state."""
    try:
        document = json.loads(text or "{}")
        if "encrypted_data" in document:
            raise AccessError(
                f"the state of {stack} is encrypted: set TERRAFORM_BINARY_NAME=tofu and TF_ENCRYPTION"
            )
        outputs = {name: output["value"] for name, output in document.get("outputs", {}).items()}
        resources = [
            StateResource(resource["type"], resource.get("name", ""), instance["attributes"])
            for resource in document.get("resources", ())
            if resource["mode"] == "managed"
            for instance in resource["instances"]
            if instance.get("attributes")
        ]
    except AttributeError, KeyError, TypeError, ValueError:
        raise DamagedStateError(
            f"Terraform's state of {stack} is damaged: restore it from its backup"
        ) from None
    return State(outputs, resources)


def pull_state(run: Callable[..., str], *, initialize: bool = False) -> str:
    """Return the state of a directory, given a function that runs Terraform in it."""
    try:
        if initialize:
            run("init", "-input=false")
        return find_json(run("state", "pull"))
    except AccessError as error:
        # The start of the message names a temporary directory.
        reason = str(error).partition("Error: ")[2] or error
        raise AccessError(f"cannot read Terraform's state: {reason}") from None


@contextmanager
def naming_stack(stack: str) -> Iterator[None]:
    """Add the stack to an error, because each stack has its own state and permissions."""
    try:
        yield
    except AccessError as error:
        raise AccessError(f"stack {stack}: {error.message}", remedies=error.remedies) from None


def local_state(stack: Path, settings: Mapping[str, Any]) -> Path:
    """Return the file of a stack's local state."""
    path = Path(os.path.normpath(stack / settings["path"]))
    check_local_workspace(stack, path)
    return path


def read_state_file(path: Path) -> str:
    """Return the state in a file; empty if there is none. OpenTofu decrypts it if `TF_ENCRYPTION` is set."""
    text = StateCopy(path).read().decode("utf-8", "replace").strip()
    if '"encrypted_data"' not in text or not os.environ.get("TF_ENCRYPTION"):
        return text
    with private_directory() as directory:
        (directory / "terraform.tfstate").write_text(text, "utf-8")
        return pull_state(partial(run_terraform, directory, TF_DATA_DIR=".terraform", TF_WORKSPACE="default"))


def find_copies(state: Path) -> list[Path]:
    """List the backups and archives of a local state that have resources, newest first."""
    copies = []
    for file in state.parent.glob(f"{glob.escape(state.name)}.*"):
        with suppress(AccessError, OSError):
            if parse_state(read_state_file(file), file.name).resources:
                copies.append(file)
    return sorted(copies, key=lambda each: each.stat().st_mtime_ns, reverse=True)


def fetch_state(stack: Path, block: Mapping[str, Any]) -> str:
    """Return the state that a `terraform` block names, or an override file; empty if there is none.

    Args:
        stack: the stack's directory. It need not exist, and can belong to another cluster.
        block: the `backend` or `cloud` block, as Terraform JSON.
    """
    if overrides_backend(stack):  # Only Terraform can evaluate that file.
        return pull_state(partial(run_terraform, stack))
    if settings := block.get("backend", {}).get("local"):
        return read_state_file(local_state(stack, settings))
    with private_directory() as directory:
        run = partial(run_terraform, directory, TF_DATA_DIR=".terraform")
        (directory / "main.tf.json").write_text(json.dumps({"terraform": block}), "utf-8")
        # `init` would download the state's providers. Terraform accepts the copy only if it is for the same backend.
        with suppress(AccessError, FileNotFoundError):
            (directory / ".terraform").mkdir()
            shutil.copy(data_directory(stack) / "terraform.tfstate", directory / ".terraform")
            with suppress(FileNotFoundError):
                shutil.copy(data_directory(stack) / "environment", directory / ".terraform")
            return pull_state(run)
        shutil.rmtree(directory / ".terraform")
        return pull_state(run, initialize=True)


@contextmanager
def private_directory() -> Iterator[Path]:
    """Yield a temporary directory in which relative paths mean what they mean in a stack's directory."""
    output = output_directory()
    with TemporaryDirectory(prefix=".private-", dir=output if os.access(output, os.W_OK) else None) as parent:
        directory = Path(parent, "stack")
        directory.mkdir()
        yield directory


def overrides_backend(stack: Path) -> bool:
    """Check whether an override file in a stack's directory names a backend."""
    files = (each for each in stack.glob("*override.*") if OVERRIDE_FILE.fullmatch(each.name))
    return any(map(_names_backend, files))


def _names_backend(file: Path) -> bool:
    text = file.read_text("utf-8", "replace")
    if file.suffix != ".json":
        return BACKEND_BLOCK.search(text) is not None
    with suppress(ValueError, AttributeError):  # Terraform reports an invalid file.
        blocks = json.loads(text).get("terraform", [])
        blocks = blocks if isinstance(blocks, list) else [blocks]
        return any("backend" in each or "cloud" in each for each in blocks)
    return False


def find_initialized_file(stack: Path) -> Path | None:
    """Return the state file that `init` has recorded for a stack; None unless the backend is local."""
    with suppress(FileNotFoundError):
        match json.loads((data_directory(stack) / "terraform.tfstate").read_bytes()):
            case {"backend": {"type": "local", "config": {"path": path}}}:
                return stack / str(path or "terraform.tfstate")
    return None
