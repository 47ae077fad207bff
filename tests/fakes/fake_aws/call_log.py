"""Logs what IAM would authorize for each request, as `call: ACTION ARN`.

The ARN is `*` unless this module knows it, so a policy that restricts such an action does not match it. Source of the
ARNs: https://docs.aws.amazon.com/service-authorization/latest/reference/ (as of 2027-01).
"""

import re
import sys
from collections.abc import Iterator
from typing import Any
from urllib.parse import unquote

from moto.core.utils import get_service_model
from moto.iam.models import iam_backends
from werkzeug.wrappers import Request

from fake_aws.rules import FUNCTION_HEADER, read_parameters

NAMED = {
    "ecr": {"repositoryName": "repository/{}"},
    "rds": {
        "DBInstanceIdentifier": "db:{}",
        "DBSubnetGroupName": "subgrp:{}",
        "DBSnapshotIdentifier": "snapshot:{}",
        "FinalDBSnapshotIdentifier": "snapshot:{}",
        "SourceDBInstanceIdentifier": "db:{}",
        "TargetDBInstanceIdentifier": "db:{}",
    },
    "secretsmanager": {"Name": "secret:{}-AbCdEf"},
    "ssm": {"Name": "parameter{}"},
}
"""By service, the parameters that name a resource, each with the end of that resource's ARN."""
ARN_PARAMETERS = ("ListenerArn", "ResourceName", "RuleArn", "SecretId")
PASSED_ROLES = ("DeliverLogsPermissionArn", "executionRoleArn", "Role", "RoleARN", "taskRoleArn")
BUCKET_ACTIONS = {
    "DELETE ": "DeleteBucket",
    "DELETE lifecycle": "PutLifecycleConfiguration",
    "DELETE publicAccessBlock": "PutBucketPublicAccessBlock",
    "GET ": "ListBucket",
    "GET accelerate": "GetAccelerateConfiguration",
    "GET cors": "GetBucketCORS",
    "GET encryption": "GetEncryptionConfiguration",
    "GET lifecycle": "GetLifecycleConfiguration",
    "GET list-type": "ListBucket",
    "GET object-lock": "GetBucketObjectLockConfiguration",
    "GET replication": "GetReplicationConfiguration",
    "GET versions": "ListBucketVersions",
    "HEAD ": "ListBucket",
    "PUT ": "CreateBucket",
    "PUT lifecycle": "PutLifecycleConfiguration",
}
"""The permissions of S3 requests by method and subresource, unless they are named like `GetBucketAcl`. Source:
https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html (as of 2026-12)."""
S3_CONTROL = "/v20180820/"


def _write(action: str, arn: str) -> None:
    sys.stderr.write(f"call: {action} {arn}\n")


def log_call(response: Any, request: Any) -> None:
    """Log a request to any service but S3, unless it comes from a Lambda function, which has its own role."""
    name = response._get_action()  # noqa: SLF001
    if not name or FUNCTION_HEADER in request.headers:
        return
    service = get_service_model(response.boto3_service_name).signing_name
    _, _, given = read_parameters(response, request)
    place = f"{response.region}:{response.current_account}"
    for arn in [*_list_arns(service, given, unquote(request.path), place)] or ["*"]:
        _write(f"{service}:{name}", arn)
    for role in filter(None, map(given.get, PASSED_ROLES)):
        _write("iam:PassRole", role)


def _list_arns(service: str, given: dict[str, Any], path: str, place: str) -> Iterator[str]:
    for name, end in NAMED.get(service, {}).items():
        if name in given:
            yield f"arn:aws:{service}:{place}:{end.format(given[name])}"
    for each in (given, *given.get("RulePriorities", ())):
        yield from filter(None, map(each.get, ARN_PARAMETERS))
    if service == "iam" and "RoleName" in given:
        yield _find_role(given, place.partition(":")[2])
    if service == "route53" and (found := re.match(r"/2013-04-01/((?:hostedzone|change)/\w+)", path)):
        yield f"arn:aws:route53:::{found[1]}"
    if path.startswith(f"{S3_CONTROL}tags/"):
        yield path.removeprefix(f"{S3_CONTROL}tags/")


def _find_role(given: dict[str, Any], account: str) -> str:
    """A role's ARN contains its path, which only CreateRole passes."""
    roles = [
        each for each in [*iam_backends[account]["aws"].roles.values()] if each.name == given["RoleName"]
    ]
    path = roles[0].path if roles else given.get("Path", "/")
    return f"arn:aws:iam::{account}:role{path}{given['RoleName']}"


def with_s3_log(application: Any) -> Any:
    """Wrap a WSGI application, to log the requests to S3, which moto dispatches differently."""

    def call(environ: dict[str, Any], start_response: Any) -> Any:
        request = Request(environ, populate_request=False)
        is_s3 = "/s3/aws4_request" in request.headers.get("Authorization", "")
        if is_s3 and not request.path.startswith(S3_CONTROL):
            _write(*_describe_s3_request(request))
        return application(environ, start_response)

    return call


def _describe_s3_request(request: Request) -> tuple[str, str]:
    bucket, _, key = request.path.removeprefix("/").partition("/")
    method, names = request.method, list(request.args)
    if key:
        parts = [part for name, part in (("versionId", "Version"), ("tagging", "Tagging")) if name in names]
        return (
            f"s3:{method.replace('HEAD', 'GET').title()}Object{''.join(parts)}",
            f"arn:aws:s3:::{bucket}/{key}",
        )
    if "delete" in names:  # The keys are in the body.
        return "s3:DeleteObject", f"arn:aws:s3:::{bucket}/*"
    part = next((each for each in ("versions", "list-type", *names) if each in names), "")
    regular = f"{method.title()}Bucket{part[:1].upper()}{part[1:]}"
    return f"s3:{BUCKET_ACTIONS.get(f'{method} {part}', regular)}", f"arn:aws:s3:::{bucket}"
