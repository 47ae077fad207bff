"""Simulates a Fargate task's download of its bundle, with the permissions of its task role.

Source: https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html (as of 2027-01).
"""

import json
from hashlib import sha256
from typing import Any
from urllib.parse import parse_qs, urlsplit

from moto.iam.models import iam_backends
from moto.s3.exceptions import S3ClientError
from moto.s3.models import s3_backends

from fake_aws.simulator import applies


def find_failure(account: str, definition: Any) -> str:
    """Why a task definition's node cannot get its bundle; empty if it can, or if it needs none."""
    node = definition.container_definitions[0]
    variables = {each["name"]: each["value"] for each in node.get("environment", ())}
    if "AETHER_INFRA_BUNDLE_URL" not in variables:
        return ""
    url = urlsplit(variables["AETHER_INFRA_BUNDLE_URL"])
    bucket, [version] = url.netloc.partition(".")[0], parse_qs(url.query)["versionId"]
    partition = definition.task_role_arn.split(":")[1]
    role = iam_backends[account][partition].get_role_by_arn(definition.task_role_arn)
    statements = [each for text in [*role.policies.values()] for each in json.loads(text)["Statement"]]
    resource = f"arn:{partition}:s3:::{bucket}{url.path}"
    if {each["Effect"] for each in statements if applies(each, "s3:GetObjectVersion", resource, {})} != {
        "Allow"
    }:
        return "cannot download its bundle: AccessDenied"
    try:
        found = s3_backends[account][partition].get_object(bucket, url.path[1:], version)
    except S3ClientError:
        found = None
    if not found:
        return "cannot download its bundle: NoSuchVersion"
    return "" if sha256(found.value).hexdigest() in node["command"][1] else "its bundle is missing or damaged"
