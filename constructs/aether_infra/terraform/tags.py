"""Merges tags on the clouds whose providers have no default tags."""

from collections.abc import Mapping

from aether_infra.cluster.tokens import is_unknown
from aether_infra.terraform.strings import to_expression
from aether_infra.terraform.unknown_maps import UnknownMap, map_argument


def merge_tags(added: Mapping[str, str], own: Mapping[str, str]) -> dict[str, str]:
    """Add tags to those of a resource. Its own take precedence, also if they are a reference to a whole map."""
    if is_unknown(own):
        return UnknownMap(f"merge({to_expression(added)}, {to_expression(own)})").as_dict()
    return map_argument({**added, **own})
