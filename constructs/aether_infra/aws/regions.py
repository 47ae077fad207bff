"""The partitions, regions and availability zones of AWS."""

import re
from collections.abc import Mapping
from typing import Final

THREE_ZONES: Final = """
af-south-1 ap-east-1 ap-east-2 ap-northeast-3 ap-south-1 ap-south-2 ap-southeast-1 ap-southeast-2 ap-southeast-3
ap-southeast-4 ap-southeast-5 ap-southeast-6 ap-southeast-7 ca-west-1 cn-northwest-1 eu-central-1 eu-central-2
eu-north-1 eu-south-1 eu-south-2 eu-west-1 eu-west-3 il-central-1 me-central-1 me-south-1 mx-central-1 sa-east-1
us-east-2 us-gov-east-1 us-gov-west-1
"""
REGIONS: Final[Mapping[str, str]] = dict.fromkeys(THREE_ZONES.split(), "123") | {
    "ap-northeast-1": "124",
    "ap-northeast-2": "1234",
    "ca-central-1": "124",
    "cn-north-1": "124",
    "eu-west-2": "1234",
    "us-east-1": "12456",
    "us-west-1": "13",
    "us-west-2": "1234",
}
"""The numbers in the zone IDs of each region, for the zones that every account can use. Source:
https://docs.aws.amazon.com/global-infrastructure/latest/regions/aws-availability-zones.html (as of 2026-11)."""
RESTRICTED_ZONES: Final = ("apne1-az3", "cac1-az3", "use1-az3", "usw1-az2")
"""Zones that are closed to new accounts and do not support EKS. Sources: the one above, and
https://docs.aws.amazon.com/eks/latest/userguide/network-reqs.html (as of 2026-11)."""
CONTAINERLESS_ZONES: Final = (*RESTRICTED_ZONES, "cnn1-az4")
"""Zones without Fargate or EKS. Sources: https://docs.aws.amazon.com/AmazonECS/latest/developerguide/AWS_Fargate.html
and the ones above."""
REGION_PATTERN: Final = r"[a-z]{2,4}(?:-[a-z]{2,5})?-[a-z]+-\d{1,2}"
ZONE_ID_PATTERN: Final = r"[a-z]+\d+-az[1-8]"

PARTITIONS: Final = {
    "cn-": "aws-cn",
    "us-gov-": "aws-us-gov",
    "eusc-": "aws-eusc",
    "us-iso-": "aws-iso",
    "us-isob-": "aws-iso-b",
    "eu-isoe-": "aws-iso-e",
    "us-isof-": "aws-iso-f",
}
"""Partitions by region prefix. All other regions are in `aws`. Source: the AWS SDK's
https://github.com/boto/botocore/blob/develop/botocore/data/partitions.json (as of 2026-11)."""
PARTITION_PATTERN: Final = rf"(?:aws|{'|'.join(PARTITIONS.values())})"
ECR_REGION: Final = r"sed -nE 's/^[0-9]+\.dkr[.-]ecr(-fips)?\.([a-z0-9-]+)\..*/\2/p'"
"""Shell command that extracts the region from an ECR host name, including the FIPS and dual-stack forms.
Source: https://docs.aws.amazon.com/AmazonECR/latest/userguide/ecr-requests.html
(as of 2026-11)."""


def ecr_host_pattern(region: str = REGION_PATTERN) -> str:
    """Regular expression for the host names of ECR in a region; default: in any."""
    return rf"\d{{12}}\.dkr\.ecr(?:-fips)?\.{region}\.[a-z.]+"


def partition(region: str) -> str:
    """The partition of a region, as it appears in ARNs."""
    return next((name for start, name in PARTITIONS.items() if region.startswith(start)), "aws")


def zone_ids(region: str) -> list[str]:
    """IDs of a region's zones, such as `usw2-az1`; empty for an unknown region."""
    start, *directions, number_ = region.split("-")
    words = re.findall(r"gov|north|south|east|west|central", "".join(directions))
    short = "".join(word[0] for word in words)
    return [f"{start}{short}{number_}-az{zone}" for zone in REGIONS.get(region, "")]
