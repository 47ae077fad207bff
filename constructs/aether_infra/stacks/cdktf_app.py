"""Builds the cdktf app from configurations, and synthesizes fleets in parallel."""

from __future__ import annotations  # `inspect.signature` would evaluate names that only type checkers import.

import json
import os
import pickle
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, cast

from aether_infra.clouds import CLOUDS
from aether_infra.cluster.markers import NEXT_STEPS_OUTPUT
from aether_infra.config.aether_config import AetherConfig
from aether_infra.errors import MissingExtraError, OutputError
from aether_infra.output.directory import write_manifest
from aether_infra.toolkit.selection import find_extra, uses_terrain

if TYPE_CHECKING:
    from cdktf import App, TerraformOutput

    from aether_infra.terraform.stack import ClusterStack

type Part = Sequence[tuple[Path, AetherConfig]]
"""The clusters that one process synthesizes, each with its output directory."""

MIN_CLUSTERS: Final = 4
"""The minimum number of clusters per process. With fewer, startup takes longer than synthesis."""
MAX_PROCESSES: Final = 8
"""Each process needs about 300 MB of memory."""
WRITE_PART: Final = (
    f"import pickle, sys; from {__name__} import write_part; write_part(*pickle.load(sys.stdin.buffer))"
)


def build_app(
    configs: Sequence[AetherConfig],
    folder: str | Path,
    clouds: Collection[str] = CLOUDS,
    *,
    in_fleet: bool = False,
) -> App:
    """Create one app with the stacks of all configurations. Call its `synth` method to write them.

    A stack is named after its cloud. The stack that runs the nodes on Kubernetes has the suffix `-workload`.

    Args:
        configs: the configurations.
        folder: the output directory.
        clouds: the names of the clouds to include.
        in_fleet: prefix stack names with the cluster name even if there is only one configuration.

    Raises:
        MissingExtraError: an extra of this package is not installed.
    """
    try:
        from cdktf import App  # noqa: PLC0415 - slow to import
    except ModuleNotFoundError as error:
        extras = sorted({find_extra(CLOUDS[name].extra) for config in configs for name in config.sections})
        raise MissingExtraError(",".join(extras), error.name or "cdktf") from error
    app = App(outdir=str(Path(folder).resolve()))
    for config in configs:
        for cloud in (CLOUDS[name] for name in config.sections if name in clouds):
            id_ = f"{config.cluster.name}-{cloud.name}" if in_fleet or len(configs) > 1 else cloud.name
            extra = find_extra(cloud.extra)
            stacks = [cloud.load_class("stack", extra)(app, id_, config)] if cloud.has_infrastructure else []
            if config.section(cloud.name).in_kubernetes:
                stacks.append(cloud.load_class("workload", extra)(app, f"{id_}-workload", config, *stacks))
            _repeat_url(*stacks)
            for stack in stacks:
                _add_next_steps(stack)
    return app


def _repeat_url(first: ClusterStack[Any], *workloads: ClusterStack[Any]) -> None:
    """End a deployment with the URL. Outputs are printed in alphabetical order."""
    description = "The same as application_url"
    output = cast("TerraformOutput", first.node.find_child("output-application_url"))
    first.add_output("url", description, output.value)
    for stack in workloads:  # The infrastructure's state has no outputs after an interrupted destroy.
        url = f"data.terraform_remote_state.{first.backend.name}.outputs.application_url"
        stack.add_output("url", description, f'${{try({url}, "")}}')


def _add_next_steps(stack: ClusterStack[Any]) -> None:
    """End the deployment of a cluster that admits nobody with the commands that reach its applications."""
    section = stack.section
    if section.is_closed_by_default:
        steps = (
            "The URL admits nobody, because it has no HTTPS. To call an application through a tunnel:",
            "  aether-infra app deploy FILES",
            "  aether-infra tunnel",
            f'  curl -H "X-API-Key: $(aether-infra key)" http://127.0.0.1:{stack.cluster.ports.application}/PATH',
            f"To open the URL, {section.https_advice}.",
        )
        stack.add_output(NEXT_STEPS_OUTPUT, "How to reach the applications", "\n".join(steps))


@contextmanager
def translate_node_errors() -> Iterator[None]:
    """Convert a file system error in the Node.js process, such as a full disk, to an `OutputError`."""
    try:
        yield
    except RuntimeError as error:
        if found := re.search(r"\bE[A-Z]{3,}: ([^\n]+)", str(error)):  # such as ENOSPC
            raise OutputError(f"cannot write the stacks: {found[1]}") from None
        raise


@translate_node_errors()
def write_stacks(configs: Sequence[AetherConfig], directory: Path, clouds: Collection[str]) -> list[str]:
    """Synthesize all stacks into an empty directory, and return their names in deployment order."""
    if len(configs) == 1:
        return synthesize_app(build_app(configs, directory, clouds))
    apps = {directory / f"app-{number}": config for number, config in enumerate(configs)}
    count = max(min(count_processors(), MAX_PROCESSES, len(apps) // MIN_CLUSTERS), 1)
    own, *others = (list(apps.items())[number::count] for number in range(count))
    with ExitStack() as running:
        processes = [running.enter_context(_start_writer(part, clouds)) for part in others]
        write_part(own, clouds)
        for part, process in zip(others, processes, strict=True):
            if process.wait():
                write_part(part, clouds)  # retry here, to raise the error in this process
    stacks = _merge_apps(apps, directory)
    names = [f"{config.cluster.name}-{name}" for config in configs for name in config.stack_names]
    return [name for name in names if name in stacks]


def count_processors() -> int:
    """The number of CPUs available to this process."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


def write_part(part: Part, clouds: Collection[str]) -> None:
    """Synthesize some clusters of a fleet.

    Each gets its own app, because cdktf searches for references between all stacks of an app.
    """
    for directory, config in part:
        shutil.rmtree(directory, ignore_errors=True)
        synthesize_app(build_app([config], directory, clouds, in_fleet=True))


def synthesize_app(app: App) -> list[str]:
    """Synthesize an unmodified result of `build_app`, and return the names of its stacks."""
    stacks: list[Any] = app.node.children
    if len(stacks) == 1:
        stacks[0]._is_only_stack = True  # noqa: SLF001 - only this module knows that the app is complete
    app.synth()
    _use_forward_slashes(Path(app.outdir, "manifest.json"))
    _remove_stack_traces(Path(app.outdir, "manifest.json"))
    return [stack.node.id for stack in stacks]


def _use_forward_slashes(path: Path) -> None:
    """On Windows, cdktf writes the stacks' paths with backslashes, which no other system can follow."""
    content = re.sub(rb'"stacks\\[^"]*', lambda found: found[0].replace(rb"\\", b"/"), path.read_bytes())
    path.write_bytes(content)


def _remove_stack_traces(path: Path) -> None:
    """The stack trace of a warning has paths of this computer, so the manifest would not be reproducible."""
    manifest = json.loads(path.read_bytes())
    annotations = [each for stack in manifest["stacks"].values() for each in stack["annotations"]]
    for annotation in annotations:
        annotation["stacktrace"] = []
    if annotations:
        write_manifest(path.parent, manifest)


@contextmanager
def _start_writer(part: Part, clouds: Collection[str]) -> Iterator[subprocess.Popen[bytes]]:
    """Run `write_part` in a subprocess with the same toolkit, and terminate it when the block exits.

    `multiprocessing` would either run the user's main module again or share this process's Node.js kernel.
    """
    toolkit = "cdktn" if uses_terrain() else "cdktf"
    with tempfile.TemporaryFile() as arguments:
        pickle.dump((part, list(clouds)), arguments)
        arguments.seek(0)
        process = subprocess.Popen(  # noqa: S603 - runs this package
            [sys.executable, "-P", "-c", f"import aether_infra, {toolkit}; {WRITE_PART}"],
            env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},
            stdin=arguments,
            stderr=subprocess.DEVNULL,
        )
    with process:
        try:
            yield process
        finally:
            process.terminate()


def _merge_apps(sources: Collection[Path], directory: Path) -> Collection[str]:
    """Move the stacks of several apps into one directory with one manifest, and return their names."""
    (directory / "stacks").mkdir()
    merged: dict[str, Any] = {"stacks": {}}
    for source in sources:
        manifest = json.loads((source / "manifest.json").read_text("utf-8"))
        merged = manifest | {"stacks": merged["stacks"] | manifest["stacks"]}
        for name in manifest["stacks"]:
            (source / "stacks" / name).replace(directory / "stacks" / name)
    write_manifest(directory, merged)
    return set(merged["stacks"])
