"""Deletes what the states of a verified target own, in dependency order, and verifies that nothing still runs."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import deepcopy

from attrs import define, field

from aether_infra.cluster.names import DESTROY_GUARD
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.load import set_attribute
from aether_infra.config.section import CloudSection
from aether_infra.errors import AetherInfraError, CommandError
from aether_infra.kubernetes.remote.preflight import find_core_objects
from aether_infra.messages.progress import report
from aether_infra.operations.connection import open_access
from aether_infra.output.directory import lock_directory, output_directory
from aether_infra.provisioning import refusals
from aether_infra.provisioning.adoption import delete_leftovers
from aether_infra.provisioning.environment import check_environment
from aether_infra.provisioning.target import VerifiedStack, VerifiedTarget, open_target
from aether_infra.provisioning.terraform import check_states_saved
from aether_infra.provisioning.unprotect import disable_protection
from aether_infra.provisioning.validation_records import keep_validation_records
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError, handle_signals
from aether_infra.remote.preflight import Resource
from aether_infra.review.synthesized_stack import Stack
from aether_infra.stored.outputs import read_scaling
from aether_infra.synth import synthesize

SEARCH_SECONDS = 90
"""How long a cloud may still list a deleted resource."""
SEARCH_PAUSE_SECONDS = 15


@define
class Remains:
    """The volumes and snapshots that outlive a cluster."""

    resources: list[Resource] = field(factory=list)
    is_complete: bool = True
    """False if the caller may not list the volumes of the Kubernetes cluster."""


@contextmanager
def open_unprotected(section: CloudSection) -> Iterator[VerifiedTarget]:
    """Lock the output directory, and yield the target with stacks that have no deletion protection."""
    config = AetherConfig.of(section)
    check_environment(section, destroying=True)
    unprotected = deepcopy(config)
    set_attribute(unprotected.cloud, "protect", False)  # noqa: FBT003 - the value
    with lock_directory(output_directory()):
        check_states_saved()
        names = synthesize([unprotected], output_directory(), [section.cloud])
        try:
            with open_target(section, names, destroying=True) as target:
                yield target
        finally:  # An unprotected stack must not stay in the output directory, even after a second Ctrl-C.
            if config.cloud.protect:
                with handle_signals(lambda _: None, "SIGINT", "SIGTERM", "SIGHUP"):
                    synthesize([config], output_directory(), [section.cloud])


def destroy(target: VerifiedTarget, *, force: bool) -> Remains:
    """Delete protection, workers, volumes, workload and infrastructure, in this order.

    Args:
        target: the cluster.
        force: continue if a step cannot reach the cluster.

    Raises:
        CommandError: a step failed, or a part of the cluster still runs.
    """
    stacks = [each for each in target.stacks if each.deployed.resources]
    infrastructure = next((each for each in stacks if not each.is_workload), None)
    workload = next((each for each in stacks if each.is_workload), None)
    remains = Remains()
    if workload:
        remains = _destroy_with_workload(target, workload, infrastructure, force=force)
    elif infrastructure:
        _destroy_without_workload(target, infrastructure, force=force)
    elif target.stacks[0].is_workload:
        remains = _find_retained_volumes(target)
    for stack in stacks:
        _check_empty(stack)
    remains.resources += _find_remaining(target, wait=bool(stacks))
    return remains


def _destroy_without_workload(target: VerifiedTarget, infrastructure: VerifiedStack, *, force: bool) -> None:
    _check_bastions(infrastructure)
    _unprotect(infrastructure)
    if not target.section.in_kubernetes:
        _delete_workers(target, force=force)
    _delete_infrastructure(target, infrastructure, force=force)


def _destroy_with_workload(
    target: VerifiedTarget, workload: VerifiedStack, infrastructure: VerifiedStack | None, *, force: bool
) -> Remains:
    # The plan shows whether the objects are those of the state, so it comes before any change.
    is_reachable = _plan_workload(target, workload, force=force)
    if infrastructure:
        _unprotect(infrastructure)
    remains = Remains()
    if is_reachable:
        _delete_workload(target, workload, force=force)
        remains = _find_retained_volumes(target)
    if infrastructure:
        _check_bastions(infrastructure)  # Only now, because deleting the workload may need the Bastion.
        _delete_infrastructure(target, infrastructure, force=force)
    if not is_reachable:  # Its objects were in the Kubernetes cluster that no longer exists.
        workload.forget(*workload.read_state())
    return remains


def _unprotect(stack: VerifiedStack) -> None:
    state = stack.read_state()
    disable_protection(stack, state, stack.place.preflight.switches)
    if (guard := f"terraform_data.{DESTROY_GUARD}") in state:  # It would insist on a complete apply.
        stack.forget(guard)


def _delete_workers(target: VerifiedTarget, *, force: bool) -> None:
    """Delete the workers that a manager has created, also if the configuration no longer enables it."""
    if target.section.has_manager or read_scaling(target.deployed.outputs.get("runtime", {})):
        _run_step(
            target,
            "deleting the manager's workers",
            lambda access: access.manager_workers.terminate_all(),
            force=force,
        )


def _delete_workload(target: VerifiedTarget, workload: VerifiedStack, *, force: bool) -> None:
    if find_core_objects(workload.deployed):  # Otherwise, nothing proves that the pods are this state's.
        _delete_workers(target, force=force)
        _run_step(target, "deleting the core nodes and their volumes", _delete_data, force=force)
    workload.apply()


def _find_retained_volumes(target: VerifiedTarget) -> Remains:
    if getattr(target.section, "namespace_only", False):  # Volumes are cluster-scoped.
        return Remains(is_complete=False)
    try:
        with open_access(target.deployed, verify=False) as access:
            access.identity.verify_account()
            return Remains([Resource("PersistentVolume", name) for name in access.volumes.list_retained()])
    except AccessError as error:
        report(f"warning: cannot list the persistent volumes: {error}")
        return Remains(is_complete=False)


def _check_empty(stack: VerifiedStack) -> None:
    if left := stack.read_state():
        raise CommandError(f"the state of {stack.name} still has {', '.join(left)}. Run the command again")


def _plan_workload(target: VerifiedTarget, workload: VerifiedStack, *, force: bool) -> bool:
    """Plan to delete the workload. Returns False if it can only be deleted along with its Kubernetes cluster."""
    first = target.stacks[0]
    if not first.deployed.resources:  # Nothing identifies the account, so the search would prove nothing.
        raise refusals.infrastructure_state_lost(target.section, first.name, workload.name)
    try:
        workload.plan("-destroy")
    except CommandError as error:
        if workload is first:
            raise
        _continue_if_forced(target, str(error), force=force)
        return False
    return True


def _delete_infrastructure(target: VerifiedTarget, stack: VerifiedStack, *, force: bool) -> None:
    state = stack.read_state()
    # A plan to destroy ignores `removed` blocks, so it would delete what an earlier version shared with other clusters.
    if shared := sorted(Stack(stack.document).forgotten & state.keys()):
        stack.forget(*shared)
        report(f"note: kept {', '.join(shared)}, which other clusters may need")
    keep_validation_records(stack, state)
    for address, reason in stack.place.preflight.find_undeletable(state).items():
        stack.forget(address)
        report(reason)
    stack.plan("-destroy")
    _delete_obstacles(target, stack, force=force)
    try:
        stack.apply()
    except CommandError:
        has_waited = stack.place.preflight.await_deletions(stack.read_state())
        # A service can add its resources again for as long as nodes run.
        if not (has_waited or _delete_obstacles(target, stack, force=force)):
            raise
        stack.plan("-destroy")
        stack.apply()


def _delete_obstacles(target: VerifiedTarget, stack: VerifiedStack, *, force: bool) -> bool:
    """Delete what the cloud's services have added to the stack's network. Returns whether anything was deleted."""
    try:
        obstacles = list(stack.place.preflight.find_obstacles(stack.deployed))
    except WrongClusterError:
        raise
    except AccessError as error:  # Most networks have none, and Terraform fails if this one has.
        report(f"warning: cannot check whether a service of the cloud blocks the network's deletion: {error}")
        return False
    for obstacle in obstacles:
        report(f"deleting {obstacle.name}")
        try:
            obstacle.delete()
        except AccessError as error:
            _continue_if_forced(target, f"deleting {obstacle.name} failed: {error}", force=force)
            return False
    return bool(obstacles)


def _check_bastions(stack: VerifiedStack) -> None:
    try:
        commands = list(stack.place.preflight.find_bastions(stack.read_state()))
    except AccessError as error:  # Most networks have none, and the caller may not be allowed to list them.
        report(f"warning: if the cluster's network has a Bastion, delete it yourself: {error}")
        return
    if commands:
        raise refusals.bastion_in_network(stack.place.preflight.section, commands)


def _delete_data(access: ClusterAccess) -> None:
    access.volumes.delete()
    delete_leftovers(access)


def _run_step(
    target: VerifiedTarget, description: str, step: Callable[[ClusterAccess], None], *, force: bool
) -> None:
    """Run a step through the cloud's CLI, whose credentials can differ from those of the provider."""
    report(description)
    target.place.verify_unchanged()
    try:
        with open_access(target.deployed, verify=False) as access:
            access.identity.verify_account()
            step(access)
    except WrongClusterError:
        raise
    except AetherInfraError as error:
        _continue_if_forced(target, f"{description} failed: {error}", force=force)


def _continue_if_forced(target: VerifiedTarget, failure: str, *, force: bool) -> None:
    if not force:
        raise refusals.step_failed(target.section, failure)
    report(f"warning: {failure}")


def _find_remaining(target: VerifiedTarget, *, wait: bool) -> list[Resource]:
    """Search for the cluster until nothing but storage is left."""
    report("searching for remaining resources")
    deadline = time.monotonic() + SEARCH_SECONDS
    while True:
        try:
            found = target.stacks[0].find_resources()
        except AccessError as error:
            raise CommandError(f"cannot verify that nothing of the cluster remains: {error}") from None
        running = ", ".join(str(each) for each in found if not each.is_storage)
        if not running:
            return found
        if not wait:
            raise target.stacks[0].refuse_without_state(running, destroying=True)
        if time.monotonic() >= deadline:
            raise CommandError(
                f"the cluster's state is destroyed, but these resources have its name and were not in it: {running}"
            )
        report(f"waiting for the deletion of {running}")
        time.sleep(SEARCH_PAUSE_SECONDS)
