"""Log buckets in Cloud Logging."""

from typing import Unpack

from cdktf_cdktf_provider_google.logging_project_bucket_config import LoggingProjectBucketConfig
from cdktf_cdktf_provider_google.logging_project_exclusion import LoggingProjectExclusion
from cdktf_cdktf_provider_google.logging_project_sink import LoggingProjectSink
from constructs import Construct

from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.gcp.config import GcpConfig
from aether_infra.terraform.argument_checks import check_argument
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.signature import validated


class Logs(Component):
    """A log bucket with its own retention period. Matching entries go here instead of to the default bucket.

    The name of a deleted bucket stays reserved for a week.

    Args:
        name: name of the bucket.
        project: ID of the project.
        location: region of the bucket.
        filter_: a logging query that selects the entries.
        retention_days: how long to keep them.

    Raises:
        ValueError: `retention_days` is out of range.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        project: str,
        location: str,
        filter_: str,
        retention_days: int = SHARED_DEFAULTS.cloud.log_retention_days,
        **meta: Unpack[MetaArguments],
    ) -> None:
        check_argument("retention_days", retention_days, GcpConfig.log_retention)
        super().__init__(scope, id_, **meta)
        self.claim_name("log bucket", name, project)
        self.bucket = LoggingProjectBucketConfig(
            self,
            "Resource",
            project=project,
            location=location,
            bucket_id=name,
            retention_days=retention_days,
        )
        sink = LoggingProjectSink(
            self, "sink", name=name, destination=f"logging.googleapis.com/{self.bucket.id}", filter=filter_
        )
        # Without the exclusion, the default bucket would also store the entries.
        LoggingProjectExclusion(self, "exclusion", name=name, filter=filter_, depends_on=[sink])
