"""The output directory, `cdktf.out`, which cdktf writes and Terraform runs in.

Each stack has a subdirectory `stacks/<name>`. Besides the synthesized files, it contains Terraform's providers, lock
file, plans and possibly local state. Synthesis never touches those.
"""

import json
import os
import shlex
import shutil
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from aether_infra.errors import CommandError, OutputError, Remedy
from aether_infra.messages.progress import report

DEFAULT_OUTPUT: Final = "cdktf.out"
OUTPUT_VARIABLE: Final = "CDKTF_OUTDIR"
LOCK: Final = ".lock"
LOCK_FILE: Final = ".terraform.lock.hcl"
EXTENSION: Final = "aether-temporary.tf.json"
"""Blocks that a command adds to a stack for one plan. Synthesis removes the file if that command was killed."""
SYNTHESIZED: Final = ("assets", "cdk.tf", "cdk.tf.json", "metadata.json", "scan", EXTENSION)
"""The files and directories that synthesis owns in a stack's directory."""


def output_directory() -> Path:
    """Return the directory to which stacks are synthesized."""
    return Path(os.environ.get(OUTPUT_VARIABLE) or DEFAULT_OUTPUT)


def stack_directory(name: str) -> Path:
    """Return the directory in which Terraform runs for a stack."""
    return output_directory() / "stacks" / name


@contextmanager
def lock_directory(directory: Path) -> Iterator[None]:
    """Wait for exclusive use of an output directory. The lock is reentrant, and ends with its process.

    Raises:
        OutputError: the directory cannot be written.
    """
    from filelock import FileLock, Timeout  # noqa: PLC0415 - only needed by commands that write

    lock = FileLock(directory.resolve() / LOCK, is_singleton=True)
    try:
        directory.mkdir(parents=True, exist_ok=True)
        try:
            lock.acquire(timeout=0)
        except Timeout:
            report(f"waiting for another command that is using {directory}")
            lock.acquire()
    except OSError as error:
        raise OutputError(f"{directory}: cannot be written: {error.strerror or error}") from error
    try:
        yield
    finally:
        lock.release()


def check_saved(stack: Path, terraform: str = "") -> None:
    """Stop if Terraform could not write a stack's state. Another apply would create the missing resources again.

    Args:
        stack: the stack's directory.
        terraform: the start of a command that runs Terraform there.
    """
    if (file := stack / "errored.tfstate").exists():
        terraform = terraform or shlex.join(["terraform", f"-chdir={stack}"])
        steps = [f"{terraform} state push {file.name} && rm {shlex.quote(str(file))}"]
        raise CommandError(
            f"Terraform could not save its state, and left the only current copy in {file}",
            remedies=[Remedy("Make the backend writable, and then save the state", steps)],
        )


@contextmanager
def replace_stacks(directory: Path, clouds: Collection[str]) -> Iterator[Path]:
    """Replace the stacks in an output directory, but only after all new ones have been written.

    Yields a temporary directory for the new stacks. An old stack is replaced or removed if its cloud is in `clouds`.

    Raises:
        OutputError: the output directory cannot be written.
    """
    try:
        directory.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=directory, prefix=".new-") as new:
            yield Path(new)
            _replace(directory, Path(new), clouds)
    except OSError as error:
        raise OutputError(f"{directory}: cannot be written: {error.strerror or error}") from error


def _replace(directory: Path, new: Path, clouds: Collection[str]) -> None:
    manifest = _read_manifest(new)
    old = _read_manifest(directory)["stacks"]
    kept = {name: stack for name, stack in old.items() if find_cloud(name) not in clouds}
    for name in (old.keys() | manifest["stacks"]) - kept.keys():
        source = new / "stacks" / name
        target = directory / "stacks" / name
        target.mkdir(parents=True, exist_ok=True)
        for part in SYNTHESIZED:
            if (target / part).is_dir():
                shutil.rmtree(target / part)
            if (source / part).exists():
                (source / part).replace(target / part)
            else:
                (target / part).unlink(missing_ok=True)
        with suppress(OSError):  # not empty
            target.rmdir()
    if kept:
        manifest["stacks"] |= kept
        write_manifest(new, manifest)
    (new / "manifest.json").replace(directory / "manifest.json")


def write_manifest(directory: Path, manifest: Mapping[str, Any]) -> None:
    """Write the list of stacks, with the same line endings on every system."""
    (directory / "manifest.json").write_bytes(json.dumps(manifest, indent=2, sort_keys=True).encode())


def _read_manifest(directory: Path) -> dict[str, Any]:
    return _read_json(directory / "manifest.json", "stacks") or {"stacks": {}}


def _read_json(path: Path, required: str) -> dict[str, Any]:
    """Read a JSON object that has an object at the key `required`. A missing or corrupt file gives an empty dict."""
    with suppress(FileNotFoundError, ValueError):
        document = json.loads(path.read_bytes())
        if isinstance(document, dict) and isinstance(document.get(required), dict):
            return document
    return {}


def find_cloud(stack: str) -> str:
    """Extract the cloud from a stack name such as `orders-aws-workload`."""
    return stack.removesuffix("-workload").rpartition("-")[2]


def read_stack(directory: Path) -> dict[str, Any]:
    """Read a stack's Terraform JSON, or raise an `OutputError` if it is corrupt."""
    if stack := _read_json(directory / "cdk.tf.json", "terraform"):
        return stack
    raise OutputError(f"{directory / 'cdk.tf.json'} is damaged: run aether-infra synth")


def write_scan_copy(directory: Path) -> None:
    """Copy a stack to `scan/stack.tf.json` for security scanners.

    checkov 3.3 cannot parse `moved` blocks or `required_version` in JSON: it skips the whole file and exits with 0.
    It also skips a resource that has a dynamic block in a container. Ours hold only environment variables.
    Terraform does not read the copy, because it ignores subdirectories.
    """
    stack = read_stack(directory)
    stack.pop("moved", None)
    stack.pop("removed", None)
    stack.get("terraform", {}).pop("required_version", None)
    for resources in stack.get("resource", {}).values():
        for resource in resources.values():
            match resource:
                case {"spec": {"template": {"spec": {"container": list(containers)}}}}:
                    for container in containers:
                        container.pop("dynamic", None)
    (directory / "scan").mkdir()
    (directory / "scan/stack.tf.json").write_bytes(json.dumps(stack, indent=2).encode())


def find_cluster_name(stack: Mapping[str, Any]) -> str:
    """The value of a stack's `cluster_name` output, or an empty string."""
    return str(stack.get("output", {}).get("cluster_name", {}).get("value", ""))


def clusters_by_state(directory: Path) -> dict[str, str]:
    """Map each state backend that the stacks in an output directory use to the name of its cluster."""
    stacks = (_read_json(path, "terraform") for path in directory.glob("stacks/*/cdk.tf.json"))
    return {
        json.dumps([stack["terraform"].get(key) for key in ("backend", "cloud")]): cluster
        for stack in stacks
        if (cluster := find_cluster_name(stack))
    }
