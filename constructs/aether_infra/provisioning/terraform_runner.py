"""Runs Terraform or OpenTofu in the directory of one synthesized stack."""

import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from attrs import define, evolve, field, frozen

from aether_infra.cluster.markers import IRREVERSIBLE, OUTDATED_NODES, WHOLE_RESTART
from aether_infra.errors import CommandError
from aether_infra.messages.progress import report
from aether_infra.output.directory import (
    EXTENSION,
    check_saved,
    read_stack,
    stack_directory,
)
from aether_infra.provisioning import refusals
from aether_infra.provisioning.apply_progress import ApplyProgress
from aether_infra.provisioning.initialization import Initialization
from aether_infra.provisioning.state_copy import StateCopy, keep_copy
from aether_infra.provisioning.state_reader import (
    fetch_state,
    find_initialized_file,
    local_state,
    overrides_backend,
    parse_state,
)
from aether_infra.provisioning.terraform import (
    command_line,
    find_json,
    finish_terraform,
    run_terraform,
    stream_terraform,
)
from aether_infra.provisioning.terraform_events import parse_event
from aether_infra.remote.executables import exit_on_termination
from aether_infra.review.plan import Plan, find_attribute, parse_plan
from aether_infra.review.synthesized_stack import Stack

type AttributesByAddress = Mapping[str, Mapping[str, Any]]
"""The attributes of each managed resource, by address."""
IDENTITY_BUG: Final = re.compile(r"(?ms)Unexpected Identity Change.*^kubernetes_\w+\.")
"""After an apply has timed out, the Kubernetes provider rejects its own state. From any other provider, this error
means that the resource is in another account."""
IDENTITY_ISSUE: Final = "https://github.com/hashicorp/terraform-provider-kubernetes/issues/2779"
GATE_DENIED: Final = re.compile(r'\b(?:endpoints|pods) "[^"]+" is forbidden')
REVERT_FIRST: Final = (
    "warning: the update of the core nodes is unfinished. If the change is broken, revert it and deploy before you do "
    "anything else: until then, every pod that is replaced gets it too"
)
LOCK_ID: Final = re.compile(r"(?s)Error acquiring the state lock.*?\bID(?:=|: +)(\S+)")
QUERY: Final = "query"
"""The name of the data sources that a command adds to a stack."""


@frozen
class SavedPlan:
    """The result of one run of `terraform plan`. A plan that has failed can still be saved."""

    succeeded: bool
    notices: Sequence[str]
    """The errors and warnings."""
    document: str = field(default="", repr=False)
    """The output of `terraform show -json`; empty if nothing was saved."""

    def parse(self) -> Plan:
        """Return the planned changes."""
        return parse_plan(self.document) if self.document else Plan([])

    def read_queries(self) -> dict[str, list[Any]]:
        """Return the attributes of each instance of the added data sources, by type."""
        path = ["prior_state", "values", "root_module", "resources"]
        found: dict[str, list[Any]] = {}
        for each in find_attribute(json.loads(self.document or "{}"), path) or ():
            if (each["mode"], each["name"]) == ("data", QUERY):
                found.setdefault(each["type"], []).append(each["values"])
        return found


def has_only_error(notices: Sequence[str], *texts: str) -> bool:
    """Check whether Terraform has reported errors, and each of them contains one of some texts."""
    errors = [each for each in notices if each.startswith("Error")]
    return bool(errors) and all(any(text in each for text in texts) for each in errors)


def query_blocks(sources: Mapping[str, Any]) -> dict[str, Any]:
    """Return the blocks of data sources, given the arguments of each by type."""
    return {"data": {type_: {QUERY: arguments} for type_, arguments in sources.items()}}


def save_plan(directory: Path, file: Path, *options: str) -> SavedPlan:
    """Plan a stack, and save the plan in a file."""
    file.unlink(missing_ok=True)
    lines: list[str] = []
    arguments = ["plan", "-input=false", "-json", f"-out={file}", *options]
    succeeded = stream_terraform(directory, *arguments, on_line=lines.append)
    notices = [notice for line in lines if (notice := parse_event(line).notice)]
    if not file.exists():
        return SavedPlan(succeeded, notices)
    return SavedPlan(succeeded, notices, find_json(run_terraform(directory, "show", "-json", str(file))))


@define
class TerraformStack:
    """A stack in the output directory. The caller holds the directory's lock."""

    name: str
    plans: Path
    """A private directory for saved plans, which can contain secrets."""
    is_verified: bool = False
    """Whether the provider is known to reach the place that the state records."""
    planned_ahead: SavedPlan | None = None
    _saved_plan: Plan = field(init=False, factory=lambda: Plan([]))

    @property
    def directory(self) -> Path:
        """The directory in which Terraform runs."""
        return stack_directory(self.name)

    @property
    def document(self) -> dict[str, Any]:
        """The synthesized Terraform JSON."""
        return read_stack(self.directory)

    @property
    def is_workload(self) -> bool:
        """Whether the stack runs the nodes in a Kubernetes cluster."""
        return self.name.endswith("-workload")

    @property
    def backend(self) -> dict[str, Any]:
        """The part of the `terraform` block that names the state."""
        return {
            name: block for name, block in self.document["terraform"].items() if name in {"backend", "cloud"}
        }

    @property
    def _plan_file(self) -> Path:
        return self.plans / self.name

    @property
    def state_file(self) -> Path | None:
        """The file of a local state; None for any other backend."""
        if overrides_backend(self.directory):
            return find_initialized_file(self.directory)
        settings = self.backend.get("backend", {}).get("local")
        return local_state(self.directory, settings) if settings else None

    @contextmanager
    def _changing_state(self) -> Iterator[Callable[[], None]]:
        """Protect a local state from an interrupted write. Yields a function that updates its copy."""
        if self.state_file:
            with keep_copy(self.state_file) as copy:
                yield copy.update
        else:
            yield lambda: None

    def run(self, *arguments: str) -> str:
        """Run a short Terraform command that only reads, and return its output."""
        return run_terraform(self.directory, *arguments)

    def edit_state(self, *arguments: str) -> None:
        """Run a Terraform command that locks and writes the state. An interrupt waits until it has ended."""
        with self._changing_state():
            finish_terraform(self.directory, *arguments)

    def init(self) -> None:
        """Prepare the directory and a local state for Terraform."""
        initialization = Initialization(self.directory)
        initialization.leave_other_cluster()
        if self.state_file:
            StateCopy(self.state_file).recover()
        initialization.run(self.read_state)

    @contextmanager
    def replaced_by(self, document: Mapping[str, Any]) -> Iterator[None]:
        """Change the stack's file while a plan is made. The saved plan contains its own copy."""
        file = self.directory / "cdk.tf.json"
        original = file.read_bytes()
        try:
            file.write_text(json.dumps(document), "utf-8")
            yield
        finally:
            file.write_bytes(original)

    @contextmanager
    def extended(self, blocks: Mapping[str, Any]) -> Iterator[None]:
        """Add blocks to the stack while a plan is made. The saved plan contains its own copy."""
        file = self.directory / EXTENSION
        try:
            file.write_text(json.dumps(blocks), "utf-8")
            yield
        finally:
            file.unlink(missing_ok=True)

    def read_state(self) -> AttributesByAddress:
        """Return each managed resource's attributes. If it has several instances, the last one is used."""
        state = parse_state(fetch_state(self.directory, self.backend), self.name)
        return {each.address: each.attributes for each in state.resources}

    def forget(self, *addresses: str) -> None:
        """Remove resources from the state without deleting them."""
        self.edit_state("state", "rm", *addresses)

    def untaint(self, address: str) -> None:
        """Keep a resource whose creation has failed, instead of replacing it."""
        self.edit_state("untaint", address)

    def plan(self, *options: str) -> Plan:
        """Create and save a plan. If `cloud.protect` blocks it, it is returned with `errored` set.

        Raises:
            CommandError: Terraform failed for another reason.
        """
        saved = self._save_plan(options)
        # The review explains these changes, and blocks them too.
        needs_override = has_only_error(saved.notices, WHOLE_RESTART, IRREVERSIBLE)
        for notice in saved.notices:
            if not (needs_override and notice.startswith("Error")):
                report(notice)
        plan = evolve(saved.parse(), errored=False) if needs_override else saved.parse()
        is_protected = any(each.prevent_destroy and each.deletes for each in plan.resource_changes)
        if not (saved.succeeded or needs_override or is_protected):
            raise self._explain_failure(f"planning {self.name} failed{self._hint_at_hcp()}", saved.notices)
        # A plan omits the dependencies that pass through locals.
        self._saved_plan = evolve(plan, dependencies=Stack(self.document).dependencies)
        return self._saved_plan

    def plan_ahead(self, sources: Mapping[str, Any]) -> SavedPlan:
        """Make the plan that `plan()` returns next, and read data sources in the same run of Terraform.

        That plan must not be applied, because it would store them in the state, with any token that they have.
        """
        report(f"{self.name}: planning")
        with self.extended(query_blocks(sources)):
            self.planned_ahead = save_plan(self.directory, self._plan_file)
        return self.planned_ahead

    def _save_plan(self, options: Sequence[str]) -> SavedPlan:
        saved = self.planned_ahead
        self.planned_ahead = None
        if options or not saved:
            report(f"{self.name}: planning")
            saved = save_plan(self.directory, self._plan_file, *options)
        if (
            self.is_verified
            and "-refresh=false" not in options
            and any(map(IDENTITY_BUG.search, saved.notices))
        ):
            report(
                f"{self.name}: an earlier apply timed out. Skipping the refresh, to work around {IDENTITY_ISSUE}"
            )
            return save_plan(self.directory, self._plan_file, "-refresh=false", *options)
        return saved

    def _hint_at_hcp(self) -> str:
        if "cloud" in self.backend or "remote" in self.backend.get("backend", {}):
            return ". Check that the workspace's execution mode is local, not the default, remote"
        return ""

    def _explain_failure(self, message: str, notices: Sequence[str]) -> CommandError:
        """Return the error for a failed plan or apply."""
        lock = next(filter(None, map(LOCK_ID.search, notices)), None)
        if lock and not self.state_file:  # The lock of a local state ends with its process.
            return refusals.state_locked(self.name, command_line(self.directory), lock[1])
        if any(map(GATE_DENIED.search, notices)):
            message += (
                ". The rollout gate needs `get` on pods and endpoints. Grant that, or accept less protection with "
                "rollout_gate = false in [cloud.kubernetes]"
            )
        Initialization(self.directory).invalidate()  # The state may need a provider that is not installed.
        return CommandError(message)

    def show_plan(self) -> str:
        """Return the saved plan as Terraform prints it."""
        return self.run("show", "-no-color", str(self._plan_file))

    def apply(self, while_nodes_start: Callable[[], str] = str) -> None:
        """Apply exactly the saved plan, and call `while_nodes_start` every few seconds while it waits for nodes."""
        report(f"{self.name}: applying")
        progress = ApplyProgress(self._saved_plan, while_nodes_start)
        arguments = ["apply", "-input=false", "-json", str(self._plan_file)]
        try:
            with self._changing_state() as update_copy:

                def read(line: str) -> None:
                    update_copy()
                    progress.read(parse_event(line))

                succeeded = stream_terraform(
                    self.directory,
                    *arguments,
                    on_line=read,
                    list_at_risk=progress.list_at_risk,
                    should_stop=lambda: bool(progress.failure),
                )
        finally:
            if progress.is_updating_pods:
                report(REVERT_FIRST)
            check_saved(self.directory, command_line(self.directory))
        if progress.failure and not succeeded:
            raise CommandError(
                f"applying {self.name} was stopped, because {progress.failure}. Fix or revert your change, and deploy"
            )
        if has_only_error(progress.notices, OUTDATED_NODES):
            raise CommandError(
                f"{self.name} is applied, but the nodes above are outdated. Replace them with those commands, in "
                f"{self.directory}, and deploy again"
            )
        if not succeeded:
            message = f"applying {self.name} failed: fix the reported error and run the command again"
            raise self._explain_failure(message, progress.notices)


@contextmanager
def open_stacks(names: Sequence[str]) -> Iterator[list[TerraformStack]]:
    """Initialize stacks. Their saved plans are deleted when the block ends."""
    with exit_on_termination(), TemporaryDirectory() as plans:
        stacks = [TerraformStack(name, Path(plans)) for name in names]
        for stack in stacks:
            stack.init()
        yield stacks
