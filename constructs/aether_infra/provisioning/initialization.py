"""Runs `terraform init`, unless nothing that it depends on has changed."""

import json
import os
from collections.abc import Callable, Iterator
from hashlib import sha256
from pathlib import Path
from typing import Final

from attrs import frozen

from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.output.directory import LOCK_FILE, find_cluster_name, read_stack
from aether_infra.output.stages import BACKEND_FILES, claim_backend, switch_stage
from aether_infra.provisioning import refusals
from aether_infra.provisioning.environment import data_directory, is_enabled, read_options
from aether_infra.provisioning.state_reader import overrides_backend
from aether_infra.provisioning.terraform import command_line, stream_terraform, terraform

VARIABLES: Final = ("TF_CLI_ARGS", "TF_CLI_ARGS_init", "TF_CLI_CONFIG_FILE", "TF_WORKSPACE")
UNTRACKED_OPTIONS: Final = frozenset({"backend-config", "reconfigure", "upgrade"})
"""Options with which the result of `init` depends on more than the fingerprint covers."""


@frozen
class Initialization:
    """The initialization of one stack's directory."""

    directory: Path

    @property
    def _fingerprint_file(self) -> Path:
        return data_directory(self.directory) / "aether-init"

    def run(self, has_state: Callable[[], object]) -> None:
        """Install the providers and connect to the backend. `has_state` checks the backend that the stack names."""
        if self._is_current():
            return
        report(f"{self.directory.name}: initializing")
        self.invalidate()
        error = self._init()
        if "-migrate-state" in error:
            error = self._change_backend(has_state)
        if "locked provider" in error:  # The stack now pins a different provider version than the lock file.
            error = self._init("-reconfigure", "-upgrade")
        if error:
            raise CommandError(f"initializing {self.directory.name} failed:\n{error}")
        self._fingerprint_file.parent.mkdir(parents=True, exist_ok=True)
        self._fingerprint_file.write_text(self._fingerprint(), "utf-8")
        claim_backend(data_directory(self.directory), self._cluster)

    def invalidate(self) -> None:
        """Make the next command run `init`."""
        self._fingerprint_file.unlink(missing_ok=True)

    @property
    def _cluster(self) -> str:
        return find_cluster_name(read_stack(self.directory))

    def leave_other_cluster(self) -> None:
        """Set the backend and the workspace aside if another stage has used this directory."""
        switch_stage(data_directory(self.directory), self._cluster)

    def _is_current(self) -> bool:
        if any(name in UNTRACKED_OPTIONS for name, _ in read_options("TF_CLI_ARGS_init")):
            return False
        return (
            self._fingerprint_file.exists()
            and self._fingerprint_file.read_text("utf-8") == self._fingerprint()
        )

    def _fingerprint(self) -> str:
        """Hash what `init` reads and what it writes."""
        document = read_stack(self.directory)
        data = data_directory(self.directory)
        hand_written = [each for each in sorted(self.directory.iterdir()) if _is_hand_written(each)]
        files = [*hand_written, self.directory / LOCK_FILE, *(data / name for name in BACKEND_FILES)]
        facts = [
            self._cluster,
            [document.get(block) for block in ("terraform", "module")],
            [os.environ.get(name) for name in VARIABLES],
            [(each.name, sha256(each.read_bytes()).hexdigest()) for each in files if each.exists()],
            list(
                _describe_executables(Path(terraform().find()), *sorted(data.glob("providers/*/*/*/*/*/*")))
            ),
        ]
        return sha256(json.dumps(facts).encode()).hexdigest()

    def _change_backend(self, has_state: Callable[[], object]) -> str:
        """Switch to a new backend, and return the error of `init`."""
        if not overrides_backend(self.directory) and has_state():
            return self._init("-reconfigure")  # A migration would overwrite the state that is already there.
        if any(
            name == "force-copy" and is_enabled(value) for name, value in read_options("TF_CLI_ARGS_init")
        ):
            return self._init("-force-copy")
        raise refusals.backend_changed(self.directory.name, command_line(self.directory))

    def _init(self, *options: str) -> str:
        """Run `init`, print each download, and return the other output if it failed."""
        lines: list[str] = []

        def read(line: str) -> None:
            if line.startswith("- Installing"):
                report(f"  {line[2:]}")
            elif line and not line.startswith(("- ", "Initializing")):
                lines.append(line)

        if stream_terraform(self.directory, "init", "-input=false", "-no-color", *options, on_line=read):
            return ""
        return "\n".join(lines) or "no error message"


def _is_hand_written(file: Path) -> bool:
    return file.name != "cdk.tf.json" and file.name.removesuffix(".json").endswith((".tf", ".tofu"))


def _describe_executables(*files: Path) -> Iterator[tuple[str, int, int]]:
    """Identify executables without reading them, because a provider has hundreds of megabytes."""
    for file in filter(Path.exists, files):
        status = file.stat()
        yield str(file), status.st_size, status.st_mtime_ns
