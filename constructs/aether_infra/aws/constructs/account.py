"""The AWS account and region that a stack is deployed to. The values are unknown until apply."""

from cdktf_cdktf_provider_aws.data_aws_caller_identity import DataAwsCallerIdentity
from cdktf_cdktf_provider_aws.data_aws_partition import DataAwsPartition
from cdktf_cdktf_provider_aws.data_aws_region import DataAwsRegion
from constructs import Construct

from aether_infra.terraform.component import shared_data_source


def account_id(scope: Construct) -> str:
    """The account id."""
    return str(shared_data_source(scope, "aws-account", DataAwsCallerIdentity).account_id)


def partition(scope: Construct) -> str:
    """The partition in ARNs, such as `aws`."""
    return str(shared_data_source(scope, "aws-partition", DataAwsPartition).partition)


def region(scope: Construct) -> str:
    """The region's name, such as `eu-west-1`."""
    return str(shared_data_source(scope, "aws-region", DataAwsRegion).id)


def dns_suffix(scope: Construct) -> str:
    """The domain of the partition's endpoints, such as `amazonaws.com`."""
    return str(shared_data_source(scope, "aws-partition", DataAwsPartition).dns_suffix)


def service_prefix(scope: Construct) -> str:
    """The prefix of VPC endpoint service names, such as `com.amazonaws`, without the `cn.` that some have in China."""
    data = shared_data_source(scope, "aws-partition", DataAwsPartition)
    return f'${{trimprefix({data.reverse_dns_prefix}, "cn.")}}'
