"""The tags by which a cluster's firewalls and load balancers select its Droplets.

Tags belong to the whole account. Creating one that exists succeeds, and deleting one removes it from every Droplet.
A second cluster of the same name would therefore adopt the first one's tags, and its cleanup would delete them.
"""

from typing import Final

from cdktf import Postcondition, TerraformDataSource, TerraformResourceLifecycle
from cdktf_cdktf_provider_digitalocean.tag import Tag
from constructs import Construct

from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.strings import to_token

IN_USE: Final = ":taken:"


def add_owned_tag(scope: Construct, id_: str, name: str) -> str:
    """Add a tag, and return a reference to its name. A plan to create it fails if Droplets already have it."""
    existing = TerraformDataSource(scope, f"{id_}-lookup", terraform_resource_type="digitalocean_tags")
    existing.add_override("filter", [{"key": "name", "values": [name]}])
    tags = f"data.digitalocean_tags.{existing.friendly_unique_id}.tags"
    # A condition cannot ask whether a resource is new, but `ignore_changes` applies only to one that is not. So only
    # a new tag gets this suffix, which the postcondition rejects during the plan.
    suffix = to_token(f'anytrue([for tag in {tags} : tag.droplets_count > 0]) ? "{IN_USE}" : ""')
    rename = DataResource(scope, f"{id_}-name", triggers_replace={"name": name})
    tag = Tag(scope, id_, name=name + suffix)
    is_free = Postcondition(
        condition=to_token(f'!endswith(self.name, "{IN_USE}")'),
        error_message=f"Droplets already have the tag {name}, so this account has another cluster of the same name. "
        "Give this cluster a different name. Only if the Droplets are this cluster's own, run: "
        f"terraform import {resource_address(tag)} {name}",
    )
    tag.lifecycle = TerraformResourceLifecycle(
        ignore_changes=["name"], replace_triggered_by=[resource_address(rename)], postcondition=[is_free]
    )
    return tag.name
