"""Records in the state what a stack needs from existing roles and security groups, so that a plan shows what is new.

Each requirement is an instance of a resource that stores the time of its first plan, so a plan can tell which instances
are new. An output would be enough for the change review, but a plan cannot read an output's previous value.
"""

from collections.abc import Mapping
from typing import Any, Final

from cdktf import TerraformStack
from constructs import Construct

from aether_infra.aws.constructs.requirement_documents import list_requirements
from aether_infra.cluster.markers import PLAN_TIME, STORED_PLAN_TIME
from aether_infra.cluster.requirement_format import FIRST, RECORD, REQUIREMENT
from aether_infra.terraform.builtin import ListCheck
from aether_infra.terraform.component import is_own_stack
from aether_infra.terraform.tree import once_per_construct, stack_of

INSTANCES: Final = f"terraform_data.{RECORD}"
IS_NEW: Final = f'each.input.since == {PLAN_TIME} && {INSTANCES}["{FIRST}"].input.since != {PLAN_TIME}'
NEW_REQUIREMENTS: Final = (
    f"[for each in {INSTANCES} : each.input.{REQUIREMENT} if nonsensitive(sensitive({IS_NEW}))]"
)
WARNING: Final = (
    "This change has new requirements for existing roles or security groups, which Terraform does not apply. "
    "Unless those already allow the following, have it added before you apply:"
)


def record_requirements(stack: TerraformStack, names: Mapping[str, str]) -> None:
    """Add the record to a stack built from `aether.toml`. `names` maps the path of each role and group to its key."""
    _record_of(stack).names = names


def record_in_team_stack(scope: Construct) -> None:
    """Add the record to a team's own stack. It is left out unless the stack ends up with a requirement."""
    if not is_own_stack(stack_of(scope)):
        _record_of(stack_of(scope))


@once_per_construct
def _record_of(stack: TerraformStack) -> _Record:
    return _Record(stack)


class _Record(ListCheck):
    """The record's instances, and the check that warns of new ones. They are rendered last, after every `grant`."""

    def __init__(self, stack: TerraformStack) -> None:
        super().__init__(stack, RECORD, NEW_REQUIREMENTS, WARNING)
        self.names: Mapping[str, str] = {}

    def to_terraform(self) -> Any:
        """The blocks in Terraform JSON."""
        instances = {each.key: each.encode() for each in list_requirements(stack_of(self), self.names)}
        if not instances:
            return {}
        block = {
            "for_each": {FIRST: "", **instances},
            "input": {REQUIREMENT: "${each.value}", "since": STORED_PLAN_TIME},
            "lifecycle": {"ignore_changes": ["input"]},
        }
        return {**super().to_terraform(), "resource": {"terraform_data": {RECORD: block}}}
