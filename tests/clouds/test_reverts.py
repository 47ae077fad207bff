"""After a failed update, a revert must not collide with an object that Terraform has yet to delete.

With `create_before_destroy`, the old object outlives a failed update. If its name is a function of the settings, the
revert creates another object of that name, and fails every time. Dependencies inherit the flag.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from real_terraform import read_unprotected
from synthesis import synthesized_stacks

from aether_infra.review.synthesized_stack import Stack
from configs import ROOT

DIGEST = re.compile(r"(?:md5|sha\d+)\(|-(?=[a-f]*\d)[0-9a-f]{6,}$")
"""A name with a digest of the settings, computed by Terraform or at synthesis."""
DIGEST_OF_ID = re.compile(r"sha256\(\w+\.[\w-]+\.id\)")
"""Such a name changes only with the resource that contains the object."""
REPLACED_BY_SETTINGS = {
    "aws_lb",
    "digitalocean_certificate",
    "digitalocean_kubernetes_node_pool",
    "google_compute_managed_ssl_certificate",
    "google_compute_region_instance_group_manager",
}
"""Types that an ordinary edit replaces. They need a random name: a revert also reuses one that contains a setting."""


def find_reused_names(document: dict[str, Any]) -> Iterator[str]:
    """Yield the resources whose name a revert would reuse, except those that `protect` never lets Terraform replace."""
    stack = Stack(document)
    protected = stack.blocks.get("terraform_data.protected", {}).get("for_each", {})
    for address in sorted(stack.created_before_deletion & stack.blocks.keys() - protected.keys()):
        name = str(stack.blocks[address].get("name", ""))
        name = re.sub(r"\$\{local\.([\w-]+)}", lambda found: str(document["locals"][found[1]]), name)
        has_digest = DIGEST.search(DIGEST_OF_ID.sub("", name)) and not address.startswith("data.")
        if has_digest or (address.partition(".")[0] in REPLACED_BY_SETTINGS and "uuid()" not in name):
            yield address


@pytest.mark.emulated
@pytest.mark.parametrize("example", sorted(ROOT.glob("apps/examples/*.toml")), ids=lambda path: path.stem)
def test_no_resource_is_created_first_under_a_name_that_a_revert_reuses(example: Path) -> None:
    assert [each for stack in synthesized_stacks(example).values() for each in find_reused_names(stack)] == []


@pytest.mark.emulated
@pytest.mark.parametrize(
    "example", ["aws-production", "azure-production", "gcp-production", "oracle-production"]
)
def test_nor_is_one_that_only_protection_kept_from_being_replaced(example: str) -> None:
    stacks = synthesized_stacks(read_unprotected(example))
    assert [each for stack in stacks.values() for each in find_reused_names(stack)] == []


@pytest.mark.parametrize("name", ["a-${substr(sha256(local.data), 0, 8)}", "a-0f3c9a"])
def test_an_inherited_flag_is_found(name: str) -> None:
    user = {"document": "${aws_ssm_document.a.name}", "lifecycle": {"create_before_destroy": True}}
    resources = {"aws_ssm_document": {"a": {"name": name}}, "aws_launch_template": {"b": user}}
    assert list(find_reused_names({"resource": resources})) == ["aws_ssm_document.a"]
