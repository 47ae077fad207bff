"""Free-form tags. The oci provider has no default tags."""

from collections.abc import Mapping
from typing import Any, Final

from cdktf import TerraformResource, Token
from constructs import Construct

from aether_infra.cluster.tags import CLUSTER, MANAGER
from aether_infra.cluster.tokens import as_reference, is_unknown
from aether_infra.oracle.config import MAX_TAGS
from aether_infra.terraform.tags import merge_tags
from aether_infra.terraform.unknown_maps import split_map

CREATED: Final = {
    "oci_containerengine_cluster": ("options.persistent_volume_config", "options.service_lb_config"),
    "oci_containerengine_node_pool": ("node_config_details",),
    "oci_core_instance_configuration": ("instance_details.launch_details",),
}
"""The blocks that tag what a resource creates at run time: volumes, load balancers and instances. Source:
https://docs.oracle.com/en-us/iaas/tools/python/latest/api/container_engine/models/oci.container_engine.models.PersistentVolumeConfigDetails.html
(as of 2026-12).
"""


def add_tags(scope: Construct, tags: Mapping[str, str]) -> None:
    """Add tags to every taggable resource in a scope. Call it after adding them all. Existing tags take precedence."""
    for construct in scope.node.find_all():
        if isinstance(construct, TerraformResource) and hasattr(type(construct), "freeform_tags"):
            _tag(construct, tags)


def _tag(resource: Any, tags: Mapping[str, str]) -> None:
    own = resource.freeform_tags_input or {}
    # An instance with the cluster tag counts as a node, so the manager must not have it.
    added = {name: value for name, value in tags.items() if not (MANAGER in own and name == CLUSTER)}
    known, _ = split_map({**added, **own})
    if len(known) > MAX_TAGS:
        raise ValueError(
            f"{resource.node.path} would have {len(known)} free-form tags, but Oracle Cloud allows {MAX_TAGS}: "
            "pass fewer tags"
        )
    resource.freeform_tags = merge_tags(added, own)
    for block in CREATED.get(resource.terraform_resource_type, ()):
        resource.add_override(f"{block}.freeform_tags", _block_tags(resource, block, tags))


def _block_tags(resource: TerraformResource, block: str, tags: Mapping[str, str]) -> dict[str, str] | str:
    """Merge tags into those of a nested block. A second override of the block would otherwise replace the first."""
    [arguments] = resource.to_terraform()["resource"][resource.terraform_resource_type].values()
    for name in (*block.split("."), "freeform_tags"):
        arguments = arguments.get(name) or {}
    own = arguments if isinstance(arguments, dict) else Token.as_string_map(Token.as_any(arguments))
    merged = merge_tags(tags, own)
    return as_reference(merged) if is_unknown(merged) else merged
