"""Names that AWS restricts. The stacks use them, and so do the IAM policies that match them."""

from typing import Final

from aether_infra.cluster.names import resource_name

RESERVED_BUCKET_PREFIXES: Final = ("amzn-s3-demo-", "sthree-")
"""Source: https://docs.aws.amazon.com/AmazonS3/latest/userguide/bucketnamingrules.html (as of 2026-11)."""


def allowed_name(name: str, *reserved: str) -> str:
    """Prefix a name with `aether-` if it starts with a prefix that AWS reserves."""
    return f"aether-{name}" if name.startswith(reserved) else name


def bucket_stem(name: str, *, limit: int = 63) -> str:
    """The start of the names of a cluster's buckets. A `bucket_prefix` has at most 37 characters."""
    return resource_name(allowed_name(name, *RESERVED_BUCKET_PREFIXES), limit=limit)
