"""Every reason for which `deploy` or `destroy` refuses to go on, each with its remedies.

A test reaches each function of this module, and follows the remedies that it prints: see `test_remedies.py`.
"""

import shlex
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Final

from aether_infra.cluster.names import second_cluster_name
from aether_infra.config.section import CloudSection
from aether_infra.errors import (
    BlockedError,
    CommandError,
    KeyEdit,
    Problem,
    Remedy,
    UsageError,
    list_problems,
)
from aether_infra.output.local_states import TwoStatesError
from aether_infra.remote.cluster_options import section_options
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError

ALLOW_HOST_TAKEOVER: Final = "--allow-host-takeover"

# The environment


def unsupported_options(problems: Sequence[Problem], accepted: Mapping[str, str]) -> UsageError:
    """Terraform's variables would change what a command acts on. `accepted` is the rest of each one's value."""
    steps = [
        f"export {name}={shlex.quote(value)}" if value else f"unset {name}"
        for name, value in accepted.items()
    ]
    return UsageError(
        list_problems("Terraform's environment variables", problems),
        remedies=[Remedy("To remove these options, before you run the command again", steps)],
    )


def workspace_with_local_state(name: str, misplaced: Path, state: Path, selection: Path) -> UsageError:
    """A workspace would keep a local state among the generated files."""
    steps = ["unset TF_WORKSPACE"]
    if selection.exists():
        steps.append(_join("rm", selection))
    if misplaced.exists() and not state.exists():
        steps.append(_join("mv", misplaced, state))
    return UsageError(
        f"the workspace {name} would keep the local state in {misplaced.parent}, among the generated files. Give "
        "each stage its own cluster.name instead",
        remedies=[Remedy("To use the default workspace, before you run the command again", steps)],
    )


def two_states(current: Sequence[Path], beside_file: Sequence[Path]) -> UsageError:
    """Both the current directory and that of the configuration have states of the cluster."""
    return TwoStatesError(current, beside_file)


# The state


def backend_changed(stack: str, terraform: str) -> CommandError:
    """The stack has another backend than at the last `init`, and that one is not known to have a state."""
    return CommandError(
        f"the state backend of {stack} has changed, and the new one is empty",
        remedies=[
            Remedy("To move this cluster's state there", [f"{terraform} init -migrate-state"]),
            Remedy("If this is a different cluster with the same name", [f"{terraform} init -reconfigure"]),
        ],
    )


def state_locked(stack: str, terraform: str, lock_id: str) -> CommandError:
    """Another Terraform has the lock of a remote state, or was killed while it had it."""
    unlock = f"{terraform} force-unlock -force {shlex.quote(lock_id)}"
    return CommandError(
        f"the state of {stack} is locked. If the command that has the lock still runs, wait for it",
        remedies=[Remedy("If it has ended, free its lock, and run your command again", [unlock])],
    )


def state_damaged(message: str, state: Path, copies: Sequence[Path]) -> AccessError:
    """A local state cannot be parsed."""
    return AccessError(message, remedies=_restore(state, copies))


def state_of_another_cluster(section: CloudSection, owner: str) -> WrongClusterError:
    """The configuration names the state of a cluster with another name."""
    return WrongClusterError(
        f"this state belongs to the cluster {owner}, not to {section.config.cluster.name}. A cluster cannot be "
        "renamed, and a second one needs its own location in [cloud.state]",
        remedies=[Remedy(f"To operate {owner}", [_edit(section, "cluster.name", owner)])],
    )


def cluster_without_state(
    section: CloudSection, found: str, state: Path | None, copies: Sequence[Path], *, destroying: bool
) -> BlockedError | CommandError:
    """The state is empty, but the cluster exists. `copies` are earlier versions of a local state, newest first."""
    name = section.config.cluster.name
    message = (
        f"the state is empty, but a cluster named {name} exists: {found}. Nothing was changed. Restore its state"
        f"{f' to {state}' if state else ''}, or correct [cloud.state] or the credentials"
    )
    remedies = _restore(state, copies) if state else []
    if destroying:
        return CommandError(message, remedies=remedies)
    edits = [_edit(section, "cluster.name", second_cluster_name(name))]
    if namespace := getattr(section, "namespace", ""):
        edits.append(_edit(section, section.path("namespace"), f"{namespace}-2"))
    remedies.append(Remedy("To create a second cluster", [*edits, _cli(section, "deploy")]))
    return BlockedError(message, remedies=remedies)


def search_failed(section: CloudSection, cause: str) -> CommandError:
    """The state is empty, and nothing shows that the cluster is new."""
    skip = _cli(section, "deploy", "--ignore-existing")
    return CommandError(
        f"cannot check whether the cluster already exists: {cause}\nFix that error, and run the command again",
        remedies=[Remedy("If only the search is not permitted, and the cluster is new", [skip])],
    )


def infrastructure_state_lost(section: CloudSection, infrastructure: str, workload: str) -> CommandError:
    """Only the workload has a state, so nothing identifies the account."""
    return CommandError(
        f"the state of {infrastructure} is empty, but that of {workload} is not. Nothing was deleted. Restore the "
        "state",
        remedies=[Remedy("If the Kubernetes cluster was deleted", [_cli(section, "destroy", "--forget")])],
    )


def not_gone(section: CloudSection, place: str) -> CommandError:
    """`destroy --forget` was run for a cluster that Terraform can still delete."""
    return CommandError(
        f"the state still matches {place}, so it was kept",
        remedies=[Remedy("To delete what is left of the cluster", [_cli(section, "destroy")])],
    )


# The target


def wrong_account(section: CloudSection, message: str, account: str, command: str) -> WrongClusterError:
    """The credentials belong to another account, project or subscription than the state."""
    return WrongClusterError(
        f"{message}. Check the credentials and [cloud.state]",
        remedies=[Remedy(f"Select the credentials of the {account}, and run", [_cli(section, command)])],
    )


def wrong_setting(section: CloudSection, message: str, key: str, recorded: str) -> WrongClusterError:
    """The configuration names another region or namespace than the state."""
    return WrongClusterError(
        f"{message}. A second cluster needs its own name or [cloud.state]",
        remedies=[Remedy("To operate the cluster in the state", [_edit(section, key, recorded)])],
    )


def cluster_not_found(
    section: CloudSection, message: str, command: str, *, rebind: Sequence[str] = ()
) -> WrongClusterError:
    """The Kubernetes cluster lacks the state's objects. `rebind` updates the state to objects with new UIDs."""
    forget = _cli(section, "destroy", "--forget")
    steps = [f"{forget} && {_cli(section, 'deploy')}" if command == "deploy" else forget]
    remedies = [Remedy("Only if the cluster was deleted, keep its state as a file and start over", steps)]
    if rebind:
        purpose = "Only if this very cluster was restored from a backup, record the new UIDs"
        remedies.append(Remedy(purpose, rebind))
    return WrongClusterError(
        f"{message}. Check [cloud.state] and the context: `kubectl config get-contexts` lists them",
        remedies=remedies,
    )


def cluster_unreachable(section: CloudSection, message: str) -> AccessError:
    """The Kubernetes cluster of a state does not respond, or its context no longer exists."""
    purpose = "Only if the Kubernetes cluster was deleted, keep the state as a file"
    return AccessError(message, remedies=[Remedy(purpose, [_cli(section, "destroy", "--forget")])])


def place_changed(section: CloudSection, before: str, now: str, command: str) -> WrongClusterError:
    """The credentials or the context have changed while the command ran."""
    return WrongClusterError(
        f"the credentials or the context have changed: this command started in {before}, but would now act in "
        f"{now}. It has stopped",
        remedies=[Remedy("Select the former ones again, and run", [_cli(section, command)])],
    )


# The plan


def destructive_plan(section: CloudSection, kinds: Iterable[str], accepted: Sequence[str]) -> BlockedError:
    """The plan loses the quorum, data, an address or protection."""
    return BlockedError(
        f"this plan is destructive ({', '.join(sorted(kinds))}), so it was not applied",
        remedies=[Remedy("To accept that", [_cli(section, "deploy", *accepted, "--allow-destructive")])],
    )


def protected_plan(section: CloudSection) -> BlockedError:
    """The plan deletes a protected resource."""
    steps: list[str | KeyEdit] = [
        KeyEdit(section.config.source, "cloud.protect", value=False),
        _cli(section, "deploy", "--allow-destructive"),
        KeyEdit(section.config.source, "cloud.protect", value=True),
        _cli(section, "deploy"),
    ]
    return BlockedError(
        "cloud.protect blocks this plan, so it was not applied",
        remedies=[Remedy("To accept the loss, and then protect the cluster again", steps)],
    )


def protected_resource_deleted(
    section: CloudSection, deleted: str, terraform: str, guards: Sequence[str]
) -> BlockedError:
    """A protected resource no longer exists, and its protection blocks the creation of a new one."""
    steps = [f"{terraform} state rm {shlex.join(guards)}", _cli(section, "deploy")]
    return BlockedError(
        f"cloud.protect blocks this plan, because something other than Terraform has deleted {deleted}",
        remedies=[Remedy("To create what is missing", steps)],
    )


def requirements_unmet(
    section: CloudSection, missing: str, failures: Sequence[str], accepted: Sequence[str]
) -> BlockedError:
    """The plan needs more from existing roles or security groups, and no read shows that they allow it."""
    lines = [
        "this plan needs more from existing roles or security groups, so it was not applied",
        missing,
        *(f"Not checked: {each}" for each in failures),
    ]
    again = _cli(section, "deploy", *accepted)
    return BlockedError(
        "\n".join(lines),
        remedies=[
            Remedy("Once the administrators have added that", [again]),
            Remedy("If it is in place, but this check cannot see it", [f"{again} --allow-new-requirements"]),
        ],
    )


def host_name_taken(section: CloudSection, conflict: str, accepted: Sequence[str]) -> BlockedError:
    """The cluster's rule on a shared listener would compete with another service's rule."""
    again = _cli(section, "deploy", *accepted)
    move = "Only to move that service's requests on purpose. The rule with the lower number gets them"
    return BlockedError(
        f"{conflict}, so this plan was not applied",
        remedies=[
            Remedy("Once cloud.domain is a host name of the cluster's own, or that rule is deleted", [again]),
            Remedy(move, [f"{again} {ALLOW_HOST_TAKEOVER}"]),
        ],
    )


def listener_rules_unknown(section: CloudSection, cause: str, accepted: Sequence[str]) -> BlockedError:
    """The plan adds or changes a rule on a shared listener, whose other rules cannot be read."""
    skip = _cli(section, "deploy", *accepted, ALLOW_HOST_TAKEOVER)
    return BlockedError(
        f"cannot check whether another listener rule serves the cluster's host name: {cause}\n"
        "This plan was not applied. Fix that error, and run the command again",
        remedies=[Remedy("If you know that no other service has that host name", [skip])],
    )


def repairs_needed(section: CloudSection, applications: Sequence[str], limit_mib: int) -> BlockedError:
    """The plan removes the repairs, without which the nodes cannot exchange the JARs of some applications."""
    options = section_options(section)
    deletions = [_join("aether-infra", "app", "delete", name, *options) for name in applications]
    purpose = "To delete instead, which stops the service until you deploy a smaller version"
    return BlockedError(
        f"this plan removes the repairs of Aether, so it was not applied. JARs of {limit_mib} MiB or more need them, "
        f"and the current or previous version of {', '.join(applications)} has one. Undo the change, or first "
        "release two smaller versions",
        remedies=[Remedy(purpose, [*deletions, _cli(section, "deploy")])],
    )


def jar_sizes_unknown(section: CloudSection, cause: str) -> BlockedError:
    """The plan removes the repairs, and the cluster cannot tell whether a JAR needs them."""
    skip = _cli(section, "deploy", "--allow-destructive")
    return BlockedError(
        f"this plan removes the repairs of Aether, which large JARs need, and their sizes cannot be read: {cause}\n"
        "Fix that, and run the command again",
        remedies=[Remedy("If no application has a large JAR", [skip])],
    )


def stale_secrets(section: CloudSection, names: Sequence[str], kubectl: Sequence[str]) -> CommandError:
    """An interrupted deployment has left Secrets. Importing them would copy their keys into the state."""
    steps = [shlex.join([*kubectl, "delete", "secret", *names]), _cli(section, "deploy")]
    return CommandError(
        f"an earlier deployment has left Secrets that are not in the state: {', '.join(names)}",
        remedies=[Remedy("To replace them with new keys", steps)],
    )


# The steps of `destroy`


def step_failed(section: CloudSection, failure: str) -> CommandError:
    """A step of `destroy` that uses the cloud's CLI has failed."""
    purpose = (
        "If that is impossible, skip this step. Workers, load balancers, disks or the network may remain"
    )
    return CommandError(
        f"{failure}\nFix that and run the command again",
        remedies=[Remedy(purpose, [_cli(section, "destroy", "--force")])],
    )


def bastion_in_network(section: CloudSection, deletions: Sequence[str]) -> CommandError:
    """A Bastion is the operator's, and can serve other networks, so it is never deleted for them."""
    return CommandError(
        "a Bastion blocks the deletion of the cluster's network",
        remedies=[Remedy("To delete it, and continue", [*deletions, _cli(section, "destroy")])],
    )


def _restore(state: Path, copies: Sequence[Path]) -> list[Remedy]:
    purpose = "To restore the newest copy that is here, before you run the command again"
    return [Remedy(purpose, [_join("cp", copy, state)]) for copy in copies[:1]]


def _edit(section: CloudSection, key: str, value: str) -> KeyEdit:
    return KeyEdit(section.config.source, key, value)


def _cli(section: CloudSection, command: str, *options: str) -> str:
    return shlex.join(["aether-infra", command, *section_options(section), *options])


def _join(*words: str | Path) -> str:
    return shlex.join(map(str, words))
