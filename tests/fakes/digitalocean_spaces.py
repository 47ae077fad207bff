"""The part of DigitalOcean's fake that is Spaces, which has the API of S3.

Source: https://docs.digitalocean.com/reference/api/spaces/, and `digitalocean/spaces` in the provider.
"""

import re
from collections.abc import Mapping
from hashlib import md5
from typing import Any
from uuid import uuid4

DOMAIN = "spaces.test"
"""A bucket's host is `BUCKET.REGION.spaces.test`, so clients use the fake as their HTTP proxy."""
REGIONS = ("ams3", "atl1", "blr1", "fra1", "lon1", "nyc3", "sfo2", "sfo3", "sgp1", "syd1", "tor1")
type Document = dict[str, Any]
type Response = tuple[int, bytes, dict[str, str]]


def respond(
    buckets: dict[str, Document],
    request: tuple[str, str],
    query: Mapping[str, str],
    headers: Any,
    content: bytes,
) -> Response:
    """Handle a request, given as its method and the object's key."""
    method, key = request
    name, _, region = headers["Host"].removesuffix(f".{DOMAIN}").rpartition(".")
    if not name:  # The provider's SDK puts the bucket into the path when it asks for its location.
        name, _, key = key.partition("/")
    if region not in REGIONS:
        return _error(400, "InvalidLocationConstraint")
    if not headers.get("Authorization") and not (key and method in {"GET", "HEAD"}):
        return _error(403, "AccessDenied")
    if (method, key) == ("PUT", "") and not query:
        return _create_bucket(buckets, name)
    if name not in buckets:
        return _error(404, "NoSuchBucket")
    if key:
        return _serve_object(buckets[name], request, query.get("versionId"), headers, content)
    return _serve_bucket(buckets, name, method, query, content)


def _create_bucket(buckets: dict[str, Document], name: str) -> Response:
    if not re.fullmatch("[a-z0-9][a-z0-9-]{2,62}", name):
        return _error(400, "InvalidBucketName")
    if name in buckets:
        return _error(409, "BucketAlreadyExists")
    buckets[name] = {"name": name, "is_versioned": False, "versions": []}
    return 200, b"", {}


def _serve_bucket(
    buckets: dict[str, Document], name: str, method: str, query: Mapping[str, str], content: bytes
) -> Response:
    bucket, result = buckets[name], ""
    if "lifecycle" in query:
        return _error(404, "NoSuchLifecycleConfiguration")
    if "location" in query:
        result = "<LocationConstraint/>"
    elif "versioning" in query:
        bucket["is_versioned"] = b"Enabled" in content if method == "PUT" else bucket["is_versioned"]
        status = "<Status>Enabled</Status>" * bucket["is_versioned"]
        result = f"<VersioningConfiguration>{status}</VersioningConfiguration>"
    elif "versions" in query:
        versions = "".join(
            f"<Version><Key>{each['key']}</Key><VersionId>{each['id']}</VersionId></Version>"
            for each in bucket["versions"]
            if each["key"].startswith(query.get("prefix", ""))
        )
        result = f"<ListVersionsResult>{versions}</ListVersionsResult>"
    elif method == "DELETE":
        if bucket["versions"]:
            return _error(409, "BucketNotEmpty")
        del buckets[name]
    return 200, result.encode(), {}


def _serve_object(
    bucket: Document, request: tuple[str, str], version_id: str | None, headers: Any, content: bytes
) -> Response:
    method, key = request
    found = [each for each in bucket["versions"] if each["key"] == key and version_id in {None, each["id"]}]
    if method == "DELETE" and bucket["is_versioned"] and not version_id:
        return _error(501, "NotImplemented")  # this fake has no delete markers, and the provider creates none
    if method == "DELETE" or (method == "PUT" and not bucket["is_versioned"]):
        bucket["versions"] = [each for each in bucket["versions"] if each not in found]
    if method == "PUT":
        id_ = uuid4().hex if bucket["is_versioned"] else "null"
        given = {"acl": headers.get("x-amz-acl"), "type": headers.get("Content-Type", "binary/octet-stream")}
        bucket["versions"].append({"key": key, "id": id_, "content": content, **given})
    if method in {"DELETE", "PUT"}:
        return 200, b"", {}
    if not found:
        return _error(404, "NoSuchKey")
    version = found[-1]
    if version["acl"] != "public-read" and not headers.get("Authorization"):
        return _error(403, "AccessDenied")
    etag = f'"{md5(version["content"], usedforsecurity=False).hexdigest()}"'
    described = {"Content-Type": version["type"], "ETag": etag, "x-amz-version-id": version["id"]}
    return 200, version["content"], described


def _error(status: int, code: str) -> Response:
    return status, f"<Error><Code>{code}</Code></Error>".encode(), {}
