"""Tags. A DigitalOcean tag is a single string, and the provider has no default tags."""

from collections.abc import Mapping, Sequence
from typing import Final

from cdktf import TerraformResource, Token
from constructs import Construct

from aether_infra.cluster.tags import CLUSTER, MANAGER
from aether_infra.cluster.tokens import is_unknown
from aether_infra.digitalocean.constructs.resource_arguments import change_argument
from aether_infra.terraform.strings import to_expression, to_token
from aether_infra.terraform.unknown_maps import split_map

TAGGED: Final = {
    "digitalocean_droplet": ["tags"],
    "digitalocean_droplet_autoscale": ["droplet_template.tags"],
    "digitalocean_kubernetes_cluster": ["tags", "node_pool.tags"],
    "digitalocean_kubernetes_node_pool": ["tags"],
    "digitalocean_volume": ["tags"],
}
"""The tag arguments of each resource type, including those for the Droplets that it creates."""


def tag_list(tags: Mapping[str, str]) -> list[str]:
    """Format tags as `name:value`, or as `name` if the value is empty."""
    return sorted(f"{name}:{value}" if value else name for name, value in tags.items())


def add_tags(scope: Construct, tags: Mapping[str, str]) -> None:
    """Add tags to every taggable resource in a scope. Call it after adding them all."""
    for construct in scope.node.find_all():
        if isinstance(construct, TerraformResource):  # A data source can have the same type name.
            for path in TAGGED.get(construct.terraform_resource_type, ()):
                change_argument(construct, path, lambda own: _merge(own, tags))


def _merge(own: Sequence[str] | None, tags: Mapping[str, str]) -> list[str]:
    """Merge new tags into a resource's own."""
    if is_unknown(own):
        both = f"distinct(concat(tolist({to_expression(own)}), {to_expression(_merge((), tags))}))"
        return Token.as_list(Token.as_any(to_token(both)))
    # The cluster tag selects nodes in firewall rules, so the manager must not have it.
    manager = any(tag.startswith(f"{MANAGER}:") for tag in own or ())
    known, unknown = split_map(tags)
    added = {name: value for name, value in known.items() if not (manager and name == CLUSTER)}
    # References come first and keep their order, because token numbers are not deterministic.
    merged = sorted(
        dict.fromkeys([*(own or ()), *tag_list(added)]),
        key=lambda tag: "" if Token.is_unresolved(tag) else tag,
    )
    if not unknown:
        return merged
    entries = unknown.each('v == "" ? k : "${k}:${v}"')
    return Token.as_list(Token.as_any(to_token(f"concat({to_expression(merged)}, {entries})")))
