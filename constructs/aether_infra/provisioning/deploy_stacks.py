"""Plans, reviews and applies the stacks of a verified target."""

from collections.abc import Callable, Collection, Sequence
from contextlib import ExitStack, suppress

from attrs import frozen

from aether_infra.cluster.names import OVERRIDE_VARIABLE
from aether_infra.cluster.resource_types import has_role
from aether_infra.config.section import CloudSection
from aether_infra.errors import AetherInfraError, BlockedError, CommandError
from aether_infra.messages.progress import report
from aether_infra.operations.connection import open_access
from aether_infra.operations.restart_lock import UNLOCKED_WARNING, OperationLock, hold_lock
from aether_infra.provisioning import refusals
from aether_infra.provisioning.adoption import adopt_leftovers
from aether_infra.provisioning.apply_progress import describe_resource
from aether_infra.provisioning.degraded import review_degraded
from aether_infra.provisioning.large_jars import check_large_jars
from aether_infra.provisioning.node_watch import watch_nodes
from aether_infra.provisioning.requirement_gate import check_requirements
from aether_infra.provisioning.shared_listener import check_host_name
from aether_infra.provisioning.target import VerifiedStack, VerifiedTarget
from aether_infra.provisioning.template_metadata import keep_foreign_metadata
from aether_infra.provisioning.terraform import command_line
from aether_infra.provisioning.terraform_runner import TerraformStack
from aether_infra.provisioning.validation_records import keep_validation_records
from aether_infra.remote.executables import AccessError
from aether_infra.review.changes import Review
from aether_infra.review.database_changes import was_restored
from aether_infra.review.dns_changes import list_deleted_validation_records
from aether_infra.review.losses import review_plan
from aether_infra.review.plan import PROTECTED, Plan, list_changes


@frozen(kw_only=True)
class Deployment:
    """One run of `deploy` for one cluster."""

    target: VerifiedTarget
    show: Callable[[VerifiedStack, Review], None]
    """Shows a plan and its findings to the operator."""
    confirm: Callable[[str], object]
    """Asks a question, and raises an exception unless the operator agrees."""
    allow_destructive: bool = False
    allow_host_takeover: bool = False
    allow_new_requirements: bool = False
    ignore_existing: bool = False
    plan_only: bool = False

    def plan(self) -> dict[str, Plan]:
        """Plan and review all stacks, except a workload that has to wait for its infrastructure."""
        first, *workloads = self.target.stacks
        self._check_not_deployed(first)
        plan = self._plan(first)
        plans = {first.name: plan}
        exists = any(each.change.before is not None for each in plan.resource_changes)
        for stack in workloads:
            try:
                if exists and not plan.errored:
                    self._check_not_deployed(stack)
                    plans[stack.name] = self._plan(stack)
            except CommandError:
                if not (list_changes(plan) or plan.changes_outputs):
                    raise
            if stack.name not in plans:
                report(f"note: {stack.name} is planned and reviewed after {first.name} is applied")
        self._review(plans)
        if not self.allow_new_requirements:
            check_requirements(first.place.preflight, plan, plan_only=self.plan_only, accepted=self._accepted)
        self._check_host_name(plans)
        return plans

    @property
    def _accepted(self) -> list[str]:
        """The confirmations that were given. A remedy without them would lead back to an earlier refusal."""
        flags = {
            "--allow-destructive": self.allow_destructive,
            refusals.ALLOW_HOST_TAKEOVER: self.allow_host_takeover,
            "--allow-new-requirements": self.allow_new_requirements,
        }
        return [flag for flag, is_given in flags.items() if is_given]

    def apply(self, plans: dict[str, Plan]) -> None:
        """Ask for confirmation, and apply the plans while no other command restarts nodes."""
        has_changes = any(map(list_changes, plans.values()))
        if has_changes:
            self.confirm(f"Apply these changes to {self.target}?")
        may_change = has_changes or len(plans) < len(self.target.stacks)
        with ExitStack() as held:
            lock = None
            if may_change and all(stack.deployed.resources for stack in self.target.stacks):
                lock = self._lock(held)
            self._check_nodes_again(plans)
            self._check_jars(plans)  # An application can have been released while the prompt was open.
            self._check_host_name(plans)  # Another service can have added a rule.
            self._apply_in_order(plans, lock)

    def _check_nodes_again(self, plans: dict[str, Plan]) -> None:
        """A core node can have failed while the prompt was open, or another command can have restarted one."""
        stack = self.target.stacks[0]
        plan = plans[stack.name]
        if not self.allow_destructive and (findings := tuple(review_degraded(self.target.section, plan))):
            review = Review(plan, findings)
            self.show(stack, review)
            check_reviews(
                self.target.section, [(stack, review)], allow_destructive=False, accepted=self._accepted
            )

    def _check_jars(self, plans: dict[str, Plan]) -> None:
        for plan in plans.values():
            check_large_jars(
                self.target.section, plan, allow_unknown=self.allow_destructive or self.plan_only
            )

    def _check_host_name(self, plans: dict[str, Plan]) -> None:
        stack = self.target.stacks[0]
        if not self.allow_host_takeover:
            check_host_name(
                stack.place.preflight, plans[stack.name], plan_only=self.plan_only, accepted=self._accepted
            )

    def _lock(self, held: ExitStack) -> OperationLock | None:
        """Take the lock of `restart` and `key` if it is reachable, because a deployment needs no access to nodes."""
        try:
            access = held.enter_context(open_access(self.target.deployed, verify=False))
            access.identity.verify()
            return held.enter_context(hold_lock(access, force=True))
        except (AccessError, LookupError) as error:  # An interrupted deployment leaves an incomplete state.
            report(f"{UNLOCKED_WARNING}: {error}")
            return None

    def _apply_in_order(self, plans: dict[str, Plan], lock: OperationLock | None) -> None:
        """A workload is planned again, because it reads the infrastructure's outputs."""
        first, *workloads = self.target.stacks
        self._keep_validation_records(first, plans[first.name])
        self._apply(first, plans[first.name])
        for stack in workloads:
            if stack.name not in plans:
                self._check_not_deployed(stack)
            plan = self._plan(stack)
            if (
                plan.errored
                or stack.name not in plans
                or _list_actions(plan) != _list_actions(plans[stack.name])
            ):
                self._review({stack.name: plan})
                if any(each.change.before and each.differences for each in plan.resource_changes):
                    self.confirm("Apply these changes too?")
            if lock:
                with suppress(AccessError):  # The lock warns by itself if it stays unreachable.
                    lock.renew()
            self._apply(stack, plan)

    def _keep_validation_records(self, stack: VerifiedStack, confirmed: Plan) -> None:
        """This changes the state, so it waits for the confirmation, and then needs a new plan."""
        records = {each.address: each.change.before for each in list_deleted_validation_records(confirmed)}
        if keep_validation_records(stack, records):
            self._plan_again(stack, confirmed, ignored=records)

    def _plan_again(self, stack: VerifiedStack, confirmed: Plan, ignored: Collection[str] = ()) -> None:
        """Save a new plan. Ask for confirmation if it has unconfirmed changes, except at the ignored addresses."""
        plan = self._plan(stack)
        unconfirmed = [
            each for each in _list_actions(plan) - _list_actions(confirmed) if each[0] not in ignored
        ]
        if plan.errored or unconfirmed:
            self._review({stack.name: plan})
            self.confirm("The plan has changed. Apply these changes?")

    def _apply(self, stack: VerifiedStack, plan: Plan) -> None:
        """Apply the saved plan, and continue after a deletion that the provider has wrongly reported as failed."""
        with watch_nodes(self.target.section) as watch:
            try:
                stack.apply(watch.refresh)
            except CommandError:
                deleted = {each.address: each.change.before for each in plan.resource_changes if each.deletes}
                if not stack.place.preflight.await_deletions(deleted):
                    raise
                self._plan_again(stack, plan)
                stack.apply(watch.refresh)

    def _plan(self, stack: VerifiedStack) -> Plan:
        """Plan a stack, with what an interrupted deployment has left. Its own checks get `--allow-destructive`."""
        options = []
        if self.allow_destructive and OVERRIDE_VARIABLE in stack.document.get("variable", {}):
            options.append(f"-var={OVERRIDE_VARIABLE}=true")
        plan = stack.plan(*options)
        if not self.plan_only and _keep_interrupted_databases(stack, plan):
            plan = stack.plan(*options)
        plan = keep_foreign_metadata(stack, plan, options)
        if self.ignore_existing and not stack.deployed.resources:
            return plan
        return adopt_leftovers(stack, plan, options)

    def _review(self, plans: dict[str, Plan]) -> None:
        """Show plans with their findings, and block destructive changes."""
        reviews = {
            name: Review(
                plan,
                (*review_plan(plan), *review_degraded(self.target.section, plan, plan_only=self.plan_only)),
            )
            for name, plan in plans.items()
        }
        reviewed = [(stack, reviews[stack.name]) for stack in self.target.stacks if stack.name in reviews]
        for stack, review in reviewed:
            self.show(stack, review)
        self._check_jars(plans)
        check_reviews(
            self.target.section, reviewed, allow_destructive=self.allow_destructive, accepted=self._accepted
        )

    def _check_not_deployed(self, stack: VerifiedStack) -> None:
        """Block a deployment from an empty state if what the stack creates already exists."""
        if self.ignore_existing or stack.deployed.resources:
            return
        report(f"{stack.name}: the state is empty, so searching for an existing cluster")
        try:
            found = [each for each in stack.find_resources() if not each.is_storage]
        except AetherInfraError as error:
            # A failed apply of a workload would leave a state that owns a part of the running cluster.
            if stack.is_workload or not stack.place.preflight.rejects_duplicates:
                raise refusals.search_failed(self.target.section, str(error)) from None
            report(f"warning: cannot check whether the cluster already exists: {error}")
            return
        if found:
            raise stack.refuse_without_state(", ".join(map(str, found[:3])), destroying=False)


def check_reviews(
    section: CloudSection,
    reviews: Sequence[tuple[TerraformStack, Review]],
    *,
    allow_destructive: bool,
    accepted: Sequence[str] = (),
) -> None:
    """Block plans that Terraform rejects, and destructive ones unless they are allowed.

    `accepted` has the options with which the operator has confirmed something.
    """
    for stack, review in reviews:
        if review.plan.errored:
            raise _refuse_protected(section, stack, review.plan)
    kinds = {each.kind for _, review in reviews for each in review.findings if each.is_destructive}
    if kinds and not allow_destructive:
        raise refusals.destructive_plan(section, kinds, accepted)


def _refuse_protected(section: CloudSection, stack: TerraformStack, plan: Plan) -> BlockedError:
    """Tell a plan that deletes a protected resource from one that finds it deleted."""
    created = {each.address: each for each in plan.resource_changes if each.is_new}
    guards = [each.address for each in plan.resource_changes if each.prevent_destroy and each.deletes]
    # A guard's key is the address of its resource, and can be followed by a part of it in brackets.
    guarded = dict.fromkeys(
        each.removeprefix(PROTECTED).removesuffix('"]').partition("[")[0] for each in guards
    )
    if not guarded or guarded.keys() - created.keys():
        return refusals.protected_plan(section)
    deleted = ", ".join(describe_resource(created[address]) for address in guarded)
    return refusals.protected_resource_deleted(section, deleted, command_line(stack.directory), guards)


def _keep_interrupted_databases(stack: VerifiedStack, plan: Plan) -> bool:
    """Keep each database whose creation was interrupted. Returns whether there was one.

    The cloud finishes such a database by itself. Terraform would replace it, which its deletion protection rejects.
    A restore must start again instead, because the provider sets its password last.
    """
    tainted = (each for each in plan.resource_changes if each.action_reason == "replace_because_tainted")
    addresses = [
        each.address for each in tainted if has_role(each.type, "database") and not was_restored(each)
    ]
    for address in addresses:
        report(f"note: keeping {address}, whose creation was interrupted")
        stack.untaint(address)
    return bool(addresses)


def _list_actions(plan: Plan) -> set[tuple[str, ...]]:
    return {(each.address, *each.change.actions, *each.differences) for each in list_changes(plan)}
