"""Finds the secrets that nodes may no longer read although they still need them to start.

Stacks normally revoke access only after the rollout. This covers the states in which they cannot.
"""

from collections.abc import Iterator
from typing import Final

from aether_infra.cluster.markers import RETAINED_POLICY
from aether_infra.cluster.resource_types import argument_has_role, has_role
from aether_infra.config.summary import SECRET
from aether_infra.review.finding import Finding, destructive, note
from aether_infra.review.plan import PROTECTED, Plan, ResourceChange
from aether_infra.review.summaries import compare_summaries
from aether_infra.review.values import ValueDescriber

SECRET_READER: Final = "Key Vault Secrets User"  # noqa: S105 - the name of an Azure role
RISK: Final = "before they are updated, so they could not restart if the update failed"


def find_revoked_secrets(plan: Plan) -> Iterator[Finding]:
    """Yield a finding if the nodes lose a secret, or the permission to read it, before they are updated."""
    existing = [each for each in plan.resource_changes if each.change.before and not each.belongs_to_manager]
    yield from _review_policies(plan, [each for each in existing if each.change.after])
    yield from _review_deletions(existing)
    yield from _review_roles(existing)


def _review_policies(plan: Plan, changed: list[ResourceChange]) -> Iterator[Finding]:
    """The retained policy is missing in the state of an earlier version, and in a role that has no room for it."""
    policies = [each for each in changed if has_role(each.type, "early_policy") and each.differences]
    retained = [each for each in changed if each.change.before.get("name") == RETAINED_POLICY]
    # On Fargate, the task role has such a policy too, but the execution role reads the secrets.
    roles = {each.change.before.get("role") for each in policies if each not in retained}
    if not roles or any(each.change.before.get("role") in roles for each in retained):
        return
    if names := _list_previous_secrets(plan, changed):
        message = (
            f"the nodes lose access to the previous secret of {', '.join(sorted(names))} {RISK}. Deploy once with the "
            "previous secrets. If this finding remains, deploy the change on its own with --allow-destructive"
        )
        yield destructive("gap", message, *policies)


def _review_roles(existing: list[ResourceChange]) -> Iterator[Finding]:
    """An existing role takes the place of one that the stack has created, and now deletes."""
    deleted = [each for each in existing if has_role(each.type, "early_policy") and not each.change.after]
    definitions = [each for each in existing if has_role(each.type, "node_definition")]
    if deleted and any(
        argument_has_role(name, "node_role") for each in definitions for name in each.differences
    ):
        message = (
            "the running nodes may lose the permissions of their role until they are updated, and their applications' "
            "calls to the cloud would then fail. To avoid that, remove the role and its policies from the state first"
        )
        yield note("removal", message, *deleted)


def _list_previous_secrets(plan: Plan, changed: list[ResourceChange]) -> set[str]:
    """The names of the secrets that are removed or replaced, according to the summary or a task definition."""
    edits = [edit for each in compare_summaries(plan) for edit in each.list_edits()]
    for each in changed:
        if has_role(each.type, "node_definition"):
            edits += ValueDescriber().list_edits(each)
    return {
        edit.subject.removeprefix(SECRET)
        for edit in edits
        if edit.subject.startswith(SECRET) and edit.outcome != "added"
    }


def _review_deletions(existing: list[ResourceChange]) -> Iterator[Finding]:
    """On Azure, only a protected state has the `create_before_destroy` that defers these deletions."""
    is_rollout = any(
        each.deletes and each.creates for each in existing if has_role(each.type, "settings_delivery")
    )
    deleted = list(filter(_revokes_access, existing))
    if deleted and is_rollout and not any(each.address.startswith(PROTECTED) for each in existing):
        message = (
            f"the nodes lose access to a secret {RISK}. First deploy the previous secrets with cloud.protect = true, "
            "which keeps the access until the update has finished"
        )
        yield destructive("gap", message, *deleted)


def _revokes_access(change: ResourceChange) -> bool:
    """Whether a secret, or the permission to read one, is deleted for good."""
    if change.change.actions != ("delete",) or not has_role(change.type, "secret_access"):
        return False
    return bool(change.change.before.get("role_definition_name", SECRET_READER) == SECRET_READER)
