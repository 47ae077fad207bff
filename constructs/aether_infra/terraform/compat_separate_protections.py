"""Serves states of 0.1.0, which had one `terraform_data` per protected resource, instead of one per stack.

A move is the old and the new name of a `terraform_data`.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from cdktf import TerraformElement, TerraformResource

from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.tree import once_per_construct

NAMES: Final = (
    "data_protection_FB872814",
    "load-balancer_protection_A223A7E9",
    "nodes_access_application_protection_90173F9B",
    "nodes_access_management_protection_CC35B5D2",
    "nodes_load-balancer_protection_9EEF54DD",
    "nodes_node-1_data_protection_7AEC965B",
    "nodes_node-1_protection_068D2203",
    "nodes_node-4_data_protection_3173804A",
    "nodes_node-4_protection_945DF2E3",
    "nodes_node-6_data_protection_45C817BE",
    "nodes_node-6_protection_D1644FDB",
    "nodes_protection_5F659564",
    "registry_protection_A06DED06",
)
"""The protections in a cloud's stack. Core nodes are removed in pairs, so one node of each pair is listed."""


@once_per_construct  # clusters can share a resource
def separate_protection(resource: TerraformResource) -> TerraformElement:
    """An element that only has the name of a resource's protection. The first call must come before synthesis."""
    return TerraformElement(resource, "protection", "terraform_data")


def release_separate(resource: TerraformResource) -> tuple[str, str]:
    """The move that lets Terraform delete the protection of a resource."""
    return separate_protection(
        resource
    ).friendly_unique_id, f'unprotected["{resource_address(resource)}, 0.1.0"]'


def keep_orphans(moved: Collection[str], protection: str) -> list[tuple[str, str]]:
    """The moves that keep protecting resources that the stack no longer has, so that Terraform rejects their removal.

    Args:
        moved: the names that the stack moves already.
        protection: the name of the stack's protection.
    """
    return [(old, f'{protection}["{old.partition("_protection")[0]}"]') for old in NAMES if old not in moved]
