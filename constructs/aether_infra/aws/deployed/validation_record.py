"""The Lambda function that creates the DNS record with which ACM validates and renews a certificate."""

from __future__ import annotations

import time
from typing import Final, TypedDict

import boto3  # type: ignore[import-untyped]
from botocore.exceptions import ClientError  # type: ignore[import-untyped]

TTL_SECONDS: Final = 60
RETRY_SECONDS: Final = 120
PAUSE_SECONDS: Final = 5
TEMPORARY_ERRORS: Final = ("AccessDenied", "PriorRequestNotComplete", "Throttling")
"""The starts of the error codes to retry. A new IAM policy takes a while to apply."""


class Record(TypedDict):
    """A CNAME record in a hosted zone."""

    zone_id: str
    name: str
    value: str


def handler(event: Record, _context: object) -> None:
    """Create the record, unless another certificate of the account has already done so."""
    route53 = boto3.client("route53")
    record = {
        "Name": event["name"],
        "Type": "CNAME",
        "TTL": TTL_SECONDS,
        "ResourceRecords": [{"Value": event["value"]}],
    }
    batch = {"Changes": [{"Action": "CREATE", "ResourceRecordSet": record}]}
    deadline = time.monotonic() + RETRY_SECONDS
    while True:
        try:
            route53.change_resource_record_sets(HostedZoneId=event["zone_id"], ChangeBatch=batch)
        except ClientError as error:
            code = error.response["Error"]["Code"]
            if code == "InvalidChangeBatch" and "but it already exists" in str(error):
                return
            if not code.startswith(TEMPORARY_ERRORS) or time.monotonic() > deadline:
                raise
            time.sleep(PAUSE_SECONDS)
        else:
            return
