"""Support windows on AWS, and the version of its provider."""

from datetime import date
from typing import Final

from aether_infra.config.lifecycle import kubernetes_versions

PROVIDER_VERSION: Final = "6.46.0"
"""Version of hashicorp/aws to use instead of 6.25, which CDKTF's last bindings pin. 6.23 to 6.28 cannot create a bucket
in a partition that lacks S3's tagging API. Source: https://github.com/hashicorp/terraform-provider-aws/issues/45566."""

LIFECYCLE: Final = kubernetes_versions(
    [
        ("1.30", date(2025, 7, 23)),
        ("1.31", date(2025, 11, 26)),
        ("1.32", date(2026, 3, 23)),
        ("1.33", date(2026, 7, 29)),
        ("1.34", date(2026, 12, 2)),
        ("1.35", date(2027, 3, 27)),
        ("1.36", date(2027, 8, 2)),
    ],
    event="end of standard support",
    source="https://endoflife.date/amazon-eks",
)
"""After these dates EKS upgrades a cluster automatically, or charges for extended support."""
