"""The verified target of `deploy` and `destroy`: one cluster, its states, and the place where it lives.

Names do not identify a cluster, because staging and production can share them all. So the place that the stack's own
provider reaches is compared with the identifiers in the state: before anything happens, then for each plan, and once
more before a plan is applied, because credentials and contexts can change while a prompt is waiting.
"""

import shlex
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, Literal

from attrs import define, evolve, frozen

from aether_infra.clouds import CLOUDS
from aether_infra.config.section import CloudSection
from aether_infra.errors import AetherInfraError
from aether_infra.kubernetes.remote.preflight import NAMESPACE_UID, find_core_objects, find_workload
from aether_infra.messages.progress import report
from aether_infra.provisioning import refusals
from aether_infra.provisioning.deployed import combine, read_states
from aether_infra.provisioning.initialization import Initialization
from aether_infra.provisioning.provider_queries import read_data_sources, read_while_planning
from aether_infra.provisioning.state_reader import find_copies
from aether_infra.provisioning.terraform import command_line
from aether_infra.provisioning.terraform_runner import TerraformStack, open_stacks
from aether_infra.remote.deployment import DeployedCluster, WrongClusterError, read_uid
from aether_infra.remote.executables import AccessError
from aether_infra.remote.preflight import Location, Preflight, Resource
from aether_infra.review.plan import Plan, find_attribute, list_changes

type Command = Literal["deploy", "destroy"]


@frozen
class Place:
    """Where a cluster's first stack acts. A workload reaches the Kubernetes cluster in that stack's state."""

    preflight: Preflight[Any]
    stack: TerraformStack
    deployed: DeployedCluster
    location: Location
    command: Command
    """The command that is running, which a remedy repeats."""

    @staticmethod
    def find(
        preflight: Preflight[Any],
        stack: TerraformStack,
        deployed: DeployedCluster,
        command: Command,
        *,
        while_planning: bool = False,
    ) -> Place:
        """Query the stack's provider, on its own or as a part of a plan that is only reviewed."""
        read = read_while_planning if while_planning else read_data_sources
        try:
            location = preflight.locate(partial(read, stack), deployed)
        except AccessError as error:
            Initialization(stack.directory).invalidate()
            message = f"cannot check the credentials of {stack.name}:\n{error}"
            if stack.is_workload and deployed.resources:
                raise refusals.cluster_unreachable(preflight.section, message) from None
            raise AccessError(message) from None
        return Place(preflight, stack, deployed, location, command)

    def verify(self, expected: Location, subject: str) -> None:
        """Raise `WrongClusterError` if a value that is known on both sides differs."""
        section = self.preflight.section
        for name, value in expected.items():
            if not value or self.location[name] in {"", value}:
                continue
            message = (
                f"{subject} has the {name} {value}, but this command would act in {self}, which has the {name} "
                f"{self.location[name]}"
            )
            if name == NAMESPACE_UID:
                raise refusals.cluster_not_found(
                    section, message, self.command, rebind=self._list_rebind_steps()
                )
            if name == "region":
                raise refusals.wrong_setting(section, message, section.path(self.preflight.region_key), value)
            raise refusals.wrong_account(section, message, f"{name} {value}", self.command)

    def _list_rebind_steps(self) -> list[str]:
        """Return the commands that make the state accept objects with new UIDs. They change nothing but the state."""
        terraform = command_line(self.stack.directory)
        state = self.stack.read_state()
        pins = [address for address in state if find_attribute(state[address], ["input", "value", "uid"])]
        return [
            *(f"{terraform} state rm {shlex.quote(pin)}" for pin in pins),
            f"{terraform} apply -refresh-only",
        ]

    def lacks(self, expected: Location) -> bool:
        """Check whether something that identifies the expected place does not exist here."""
        return any(value and not self.location.get(name) for name, value in expected.items())

    def verify_unchanged(self) -> None:
        """Verify that the provider still reaches this place."""
        now = self.find(self.preflight, self.stack, self.deployed, self.command)
        if any(value and now.location.get(name) != value for name, value in self.location.items()):
            raise self.refuse_change(str(now))

    def refuse_change(self, now: str) -> WrongClusterError:
        """Return the error for a provider that no longer reaches this place."""
        return refusals.place_changed(self.preflight.section, str(self), now, self.command)

    def refuse_missing(self, message: str) -> WrongClusterError:
        """Return the error for a Kubernetes cluster that lacks the state's objects."""
        return refusals.cluster_not_found(self.preflight.section, message, self.command)

    def __str__(self) -> str:
        return ", ".join(f"{name} {value}" for name, value in self.location.items() if "UID" not in name)


@define(kw_only=True)
class VerifiedStack(TerraformStack):
    """A stack that verifies its place for every plan and every apply."""

    place: Place
    deployed: DeployedCluster
    """What the stack had deployed when the command started."""
    _has_changes: bool = True

    def plan(self, *options: str) -> Plan:
        """Create and save a plan, and verify that the resources that it found are those of the state."""
        plan = super().plan(*options)
        self._has_changes = bool(list_changes(plan))
        found = [(each.type, each.change.before) for each in plan.resource_changes if each.change.before]
        self.place.verify(
            self.place.preflight.read_location(evolve(self.deployed, resources=found)), "the plan"
        )
        # Terraform identifies Kubernetes objects by their names alone.
        known = {read_uid(each) for _, each in self.deployed.resources} - {""}
        live = {read_uid(each) for _, each in found} - {""}
        if known and known.isdisjoint(live) and (live or not self.is_verified):
            problem = "other objects with the same names" if live else "none of the objects in the state"
            raise self.place.refuse_missing(f"{self.place} has {problem}")
        return plan

    def apply(self, while_nodes_start: Callable[[], str] = str) -> None:
        """Apply the saved plan, unless the provider now reaches another place."""
        if self._has_changes:
            self.place.verify_unchanged()
        super().apply(while_nodes_start)

    def find_resources(self) -> list[Resource]:
        """Search for what the stack creates, without using its state."""
        read = partial(read_data_sources, self)
        if self.name == self.place.stack.name:
            return list(self.place.preflight.find_resources(read))
        return list(find_workload(read, self.deployed.name, self.deployed.namespace))

    def refuse_without_state(self, found: str, *, destroying: bool) -> AetherInfraError:
        """Return the error for a cluster that exists, but not in this stack's state."""
        state = self.state_file
        copies = find_copies(state) if state else []
        return refusals.cluster_without_state(
            self.place.preflight.section, found, state, copies, destroying=destroying
        )


@frozen
class VerifiedTarget:
    """A cluster whose state belongs to the place that its provider reaches."""

    section: CloudSection
    place: Place
    stacks: Sequence[VerifiedStack]
    """The stacks, in deployment order."""

    @property
    def deployed(self) -> DeployedCluster:
        """What all stacks had deployed when the command started."""
        return combine(stack.deployed for stack in self.stacks)

    def __str__(self) -> str:
        return f"{self.deployed.name} in {self.place}"


def _verify_namespace(section: CloudSection, deployed: DeployedCluster) -> None:
    """Terraform acts in the state's namespace, but kubectl would delete the volumes in the configured one."""
    recorded = [each["namespace"] for each in find_core_objects(deployed) if each.get("namespace")]
    if deployed.namespace and recorded and deployed.namespace not in recorded:
        message = (
            f"the cluster {deployed.name} is in namespace {recorded[0]} according to its Terraform state, but the "
            f"configuration says {deployed.namespace}"
        )
        key = section.path("namespace") if hasattr(section, "namespace") else "kubernetes.namespace"
        raise refusals.wrong_setting(section, message, key, recorded[0])


@contextmanager
def open_target(
    section: CloudSection, names: Sequence[str], *, destroying: bool, plan_only: bool = False
) -> Iterator[VerifiedTarget]:
    """Initialize a cluster's stacks and verify its place. The caller holds the lock of the output directory.

    Raises:
        WrongClusterError: the state belongs to another cluster, account, region or Kubernetes cluster.
        AccessError: the place cannot be reached, or there are no credentials.
    """
    preflight: Preflight[Any] = CLOUDS[section.cloud].load_class("preflight")(section)
    with open_stacks(names) as stacks:
        states = list(read_states(section).values())
        if destroying:
            _verify_namespace(section, states[-1])
        report("checking the credentials")
        command: Command = "destroy" if destroying else "deploy"
        # An empty state is planned only after the search for an existing cluster.
        while_planning = plan_only and bool(states[0].resources)
        place = Place.find(preflight, stacks[0], states[0], command, while_planning=while_planning)
        recorded = preflight.read_location(states[0])
        place.verify(recorded, "the state")
        # An interrupted destroy can leave objects outside the namespace, so its plan decides.
        if place.lacks(recorded) and not destroying:
            raise place.refuse_missing(f"the cluster {states[0].name} does not exist in {place}")
        is_proven = any(recorded.values()) and not place.lacks(recorded)
        verified = [
            VerifiedStack(
                each.name,
                each.plans,
                is_proven or each is not stacks[0],
                each.planned_ahead,
                place=place,
                deployed=state,
            )
            for each, state in zip(stacks, states, strict=True)
        ]
        yield VerifiedTarget(section, place, verified)
