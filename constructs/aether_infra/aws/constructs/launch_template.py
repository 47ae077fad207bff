"""The launch template of EC2 workers and EKS node groups."""

from collections.abc import Mapping
from typing import Any, Literal

from cdktf import Fn, Token
from cdktf_cdktf_provider_aws.data_aws_default_tags import DataAwsDefaultTags
from cdktf_cdktf_provider_aws.launch_template import (
    LaunchTemplate,
    LaunchTemplateBlockDeviceMappings,
    LaunchTemplateNetworkInterfaces,
    LaunchTemplateTagSpecifications,
)
from constructs import Construct

from aether_infra.aws.constructs.lost_tags import warn_of_lost_tags


def default_tags(scope: Construct) -> Any:
    """The provider's default tags, as a map that is unknown until Terraform runs."""
    source: Any = scope.node.try_find_child("default-tags") or DataAwsDefaultTags(scope, "default-tags")
    return source.tags


def add_launch_template(
    scope: Construct,
    *,
    name: str,
    instance_type: str,
    security_group_id: str,
    disks_gib: Mapping[str, int | None],
    kms_key_arn: str | None,
    tags: Mapping[str, str],
    metadata_tags: Literal["enabled", "disabled"] = "disabled",
    **settings: Any,
) -> LaunchTemplate:
    """Add a launch template for instances without a public address.

    Only containers on the host network can use the instance role: nodes on EC2 can, but pods on EKS cannot.
    `disks_gib` maps device names to volume sizes, where None is the size in the AMI. With `metadata_tags`, instances
    can read their tags, whose keys must then not contain spaces or slashes.
    """
    # The provider's default tags do not apply to resources that a launch template creates.
    all_tags = Token.as_string_map(Fn.merge([default_tags(scope), {**tags, "Name": name}]))
    template = LaunchTemplate(
        scope,
        "launch-template",
        name_prefix=f"{name}-",
        instance_type=instance_type,
        network_interfaces=[
            LaunchTemplateNetworkInterfaces(
                associate_public_ip_address="false", security_groups=[security_group_id]
            )
        ],
        block_device_mappings=[
            LaunchTemplateBlockDeviceMappings(
                device_name=device,
                ebs={
                    "encrypted": "true",
                    "kms_key_id": kms_key_arn,
                    "volume_type": "gp3",
                    "volume_size": size_gib,
                },
            )
            for device, size_gib in disks_gib.items()
        ],
        monitoring={"enabled": True},
        update_default_version=True,
        tag_specifications=[
            LaunchTemplateTagSpecifications(resource_type=type_, tags=all_tags)
            for type_ in ("instance", "network-interface", "volume")
        ],
        metadata_options={
            "http_tokens": "required",
            "http_put_response_hop_limit": 1,
            "instance_metadata_tags": metadata_tags,
        },
        **settings,
    )
    warn_of_lost_tags(template, "tag_specifications", "the instances that it launches, or their volumes")
    return template
