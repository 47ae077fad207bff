"""The names and values that constructs write into a stack, and that the change review reads. States contain them."""

from __future__ import annotations

from typing import Final

ROLES_OUTPUT: Final = "aether_roles"
"""The Terraform output that maps addresses to roles."""
MANAGER: Final = "manager"
"""The role of a resource that belongs to the runtime manager."""
MANAGEMENT: Final = "management"
"""The role of a resource that only clients of the management API need."""
RETIRING: Final = "retiring-nodes"
"""Name of the `terraform_data` resource that records which core nodes no longer count toward the quorum."""
SLOTS: Final = {"restarts": "whole cluster"}
"""Input of the `terraform_data` resource that marks a cluster whose core nodes cannot restart individually."""
RETAINED_POLICY: Final = "previous-nodes"
"""The name of the IAM policy that keeps the nodes' previous permissions until a rollout has finished."""
ACCOUNT: Final = "account"
"""Key in the input of the `terraform_data` resource that pins the cluster's account."""
PINNED_LIST: Final = "pinned_list"
"""Key in the comment `//` of a resource that ignores changes to a list, but fails if an item is no longer allowed."""
PROTECTED_SINCE: Final = "protected_since"
"""Key in the input of the `terraform_data` resource that records a protected cluster's first apply."""
RESTARTED_AT: Final = "restarted_at"
"""Key in the input of the `terraform_data` resource that is replaced whenever the whole cluster restarts."""
WHOLE_RESTART: Final = "This plan restarts the whole cluster"
"""The start of Terraform's error for such a restart."""
PLAN_TIME: Final = "plantimestamp()"
"""The expression that identifies a plan. A resource that stores it and ignores changes knows which plan created it."""
STORED_PLAN_TIME: Final = f"${{sensitive({PLAN_TIME})}}"
"""The argument that stores it. Plans do not print the value, so two plans of one change have the same text."""
