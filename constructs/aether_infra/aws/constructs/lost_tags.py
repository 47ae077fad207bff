"""Warns of tags that an Aspect sets on a resource, but that AWS does not pass on to what the resource creates.

This package does not copy such tags, because each new tag would change a launch template and replace its instances.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

from cdktf import TerraformResource

from aether_infra.config.problems import join_words
from aether_infra.terraform.builtin import read_block
from aether_infra.terraform.component import warn_in_team_stack
from aether_infra.terraform.strings import resolve
from aether_infra.terraform.tree import stack_of


def warn_of_lost_tags(resource: TerraformResource, argument: str, created: str) -> None:
    """Warn at synthesis of each tag that is added to the resource later, unless `argument` or the provider has it.

    Args:
        resource: a launch template or an instance.
        argument: the argument that holds the tags of the resources that it creates.
        created: a description of those resources, such as `its root volume`.
    """
    own = _read_tag_keys(resource)

    def find_warnings() -> Iterator[str]:
        if not (added := _read_tag_keys(resource) - own):
            return
        passed_on = json.dumps(
            [read_block(resource).get(argument), _read_default_tags(resource)], ensure_ascii=False
        )
        if lost := sorted(key for key in added if not re.search(rf'"{re.escape(key)}\\?"', passed_on)):
            yield (
                f"tags: AWS does not pass {join_words(lost, 'and')} on to {created} "
                "(also set such a tag in the provider's default_tags)"
            )

    warn_in_team_stack(resource, find_warnings)


def _read_tag_keys(resource: Any) -> set[str]:
    tags = resolve(resource, resource.tags_input)
    return set(tags) if isinstance(tags, dict) else set()


def _read_default_tags(resource: TerraformResource) -> list[object]:
    providers = stack_of(resource).all_providers()
    alias = resource.provider and resource.provider.alias
    used = (each for each in providers if each.terraform_resource_type == "aws" and each.alias == alias)
    return [resolve(resource, each.to_terraform())["provider"]["aws"][0].get("default_tags") for each in used]
