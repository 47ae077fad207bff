"""What a team adds to our resources later: tags from an Aspect, and imports."""

from typing import Any

import jsii
import pytest
from cdktf import Aspects, IAspect
from cdktf_cdktf_provider_aws.provider import AwsProviderDefaultTags

from aether_infra import aws
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE


@jsii.implements(IAspect)
class CostCenter:
    def visit(self, node: Any) -> None:
        if hasattr(node, "tags_input"):
            node.tags = {**(node.tags_input or {}), "cost-center": "4711"}


def add_network(stack: Any) -> aws.ExistingNetwork:
    return aws.ExistingNetwork(stack, "network", vpc_id="vpc-1", private_subnet_ids=["a", "b", "c"])


@pytest.mark.further
@pytest.mark.parametrize("follows_remedy", [False, True])
def test_tags_that_miss_instances_and_volumes_are_reported(follows_remedy: bool, build: Any) -> None:  # noqa: FBT001
    def add(stack: Any) -> None:
        small: Any = {"network": add_network(stack), "allowed_cidrs": [], "alarms": False}
        aws.Ec2Cluster(stack, "orders", image=DEFAULT_IMAGE, worker_mode="standalone", **small)
        Aspects.of(stack).add(CostCenter())
        if follows_remedy:
            stack.all_providers()[0].default_tags = [AwsProviderDefaultTags(tags={"cost-center": "4711"})]

    stack = build(add)
    warnings = [each for each in stack.warnings if each.startswith("tags: AWS does not pass cost-center on")]
    assert len(warnings) == (0 if follows_remedy else 2)
    specifications = stack.only("launch_template")["tag_specifications"]
    assert all("aws_default_tags" in each["tags"] for each in specifications)


@pytest.mark.parametrize(
    ("is_imported", "protect", "expected"), [(True, True, True), (True, False, None), (False, True, None)]
)
@pytest.mark.needs("terraform")  # cdktf checks its version for an import
def test_a_protected_resource_cannot_be_replaced_by_the_plan_that_imports_it(
    *, is_imported: bool, protect: bool, expected: bool | None, build: Any
) -> None:
    def add(stack: Any) -> None:
        data = aws.FileSystem(stack, "data", name="data", network=add_network(stack), protect=protect)
        if is_imported:
            data.file_system.import_from("fs-0123456789abcdef0")

    assert build(add).only("efs_file_system").get("lifecycle", {}).get("prevent_destroy") is expected
