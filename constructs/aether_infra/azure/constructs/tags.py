"""Tags. The azurerm provider has no default tags."""

import re
from collections.abc import Mapping
from typing import Final

from cdktf import TerraformResource
from constructs import Construct

from aether_infra.terraform.tags import merge_tags
from aether_infra.terraform.unknown_maps import matches, split_map

PLAIN_NAME: Final = r"[A-Za-z][\w.-]*"
MAX_TAGS: Final = 15
"""The tag limit of DNS zones, DNS records and secrets. Their tag names cannot contain spaces or start with a digit.
Source: https://learn.microsoft.com/en-us/azure/azure-resource-manager/management/tag-resources#limitations (as of
2026-11).
"""


def add_tags(scope: Construct, tags: Mapping[str, str]) -> None:
    """Add tags to every taggable resource in a scope. Call it after adding them all. Existing tags take precedence."""
    for construct in scope.node.find_all():
        if not isinstance(construct, TerraformResource) or not hasattr(type(construct), "tags_input"):
            continue
        own = construct.tags_input or {}  # type: ignore[attr-defined]
        added = {name: value for name, value in tags.items() if name not in own}
        if construct.terraform_resource_type.startswith(("azurerm_dns_", "azurerm_key_vault_secret")):
            added = _restrict(added, max(0, MAX_TAGS - len(own)))
        construct.tags = merge_tags(added, own)  # type: ignore[attr-defined]
        if hasattr(type(construct), "default_node_pool"):
            pool = construct.default_node_pool  # type: ignore[attr-defined]
            pool.tags = merge_tags(tags, pool.tags_input or {})


def _restrict(tags: Mapping[str, str], room: int) -> dict[str, str]:
    """Keep the first `room` tags whose names DNS zones, DNS records and secrets accept."""
    known, unknown = split_map(tags)
    names = [name for name in known if re.fullmatch(PLAIN_NAME, name, re.ASCII)][:room]
    kept = {name: known[name] for name in names}
    if unknown:
        plain = unknown.where(matches("k", PLAIN_NAME))
        kept |= plain.where(f"index(keys({plain.expression}), k) < {room - len(kept)}").as_dict()
    return kept


def disk_tag_parameters(tags: Mapping[str, str]) -> dict[str, str]:
    """Build the storage class parameters that make AKS tag new data disks.

    The CSI driver splits the `name=value` pairs at `tagValueDelimiter`, which therefore must not occur in any tag.
    Source: `ParseDiskParameters` in https://github.com/kubernetes-sigs/azuredisk-csi-driver (as of 2026-12).
    """
    pairs = [f"{name}={value}" for name, value in sorted(tags.items()) if "=" not in name]
    delimiter = ","
    while any(delimiter in pair for pair in pairs):
        delimiter = f"|{delimiter}"
    return {"tags": delimiter.join(pairs), **({} if delimiter == "," else {"tagValueDelimiter": delimiter})}
