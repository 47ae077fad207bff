"""Log groups."""

from typing import Unpack

from cdktf_cdktf_provider_aws.cloudwatch_log_group import CloudwatchLogGroup
from constructs import Construct

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.constructs.identity import Condition, Statement
from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.terraform.argument_checks import check_argument
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.signature import validated


class Logs(Component):
    """A CloudWatch log group.

    Args:
        name: name of the log group, such as `/aether/orders`.
        retention_days: how long to keep log events.
        kms_key_arn: KMS key for the log events; its policy must allow CloudWatch Logs. Default: an AWS owned key.
        meta: `provider` and `depends_on`: see `Component`.

    Raises:
        ValueError: CloudWatch does not allow `retention_days`.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        retention_days: int = SHARED_DEFAULTS.cloud.log_retention_days,
        kms_key_arn: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        check_argument("retention_days", retention_days, AwsConfig.log_retention)
        super().__init__(scope, id_, **meta)
        self.claim_name("log group", name)
        self._kms_key_arn = kms_key_arn
        self.name = name
        self.log_group = CloudwatchLogGroup(
            self, "Resource", name=name, retention_in_days=retention_days, kms_key_id=kms_key_arn
        )

    @property
    def write_statement(self) -> Statement:
        """IAM statement that allows a role to write to this log group."""
        return Statement(
            "WriteLogs", ["logs:CreateLogStream", "logs:PutLogEvents"], [f"{self.log_group.arn}:*"]
        )

    @property
    def describe_statements(self) -> list[Statement]:
        """IAM statements that VPC Flow Logs and ECS Exec need to find this log group and its streams."""
        return [
            Statement("ListLogGroups", ["logs:DescribeLogGroups"], ["*"]),
            Statement("ListStreams", ["logs:DescribeLogStreams"], [f"{self.log_group.arn}:*"]),
        ]

    @property
    def write_statements(self) -> list[Statement]:
        """`write_statement`, plus the KMS permissions that an encrypted log group requires.

        Source: https://docs.aws.amazon.com/aws-managed-policy/latest/reference/CloudWatchLogsAPIKeyAccess.html
        (as of 2026-12).
        """
        if not self._kms_key_arn:
            return [self.write_statement]
        actions = ["kms:Decrypt", "kms:DescribeKey", "kms:Encrypt", "kms:GenerateDataKey"]
        through_logs = Condition("StringLike", "kms:ViaService", ["logs.*"])
        return [self.write_statement, Statement("EncryptLogs", actions, [self._kms_key_arn], [through_logs])]
