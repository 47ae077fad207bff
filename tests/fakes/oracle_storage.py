"""The part of Oracle's fake that is Object Storage.

Source: https://docs.oracle.com/en-us/iaas/Content/Object/Tasks/usingversioning.htm, and the SDK's `delete_bucket`.
"""

import re
from base64 import b64encode
from hashlib import md5
from typing import Any
from uuid import uuid4

from cloud_proxy import Document, Response, require

TIME = "2026-01-01T00:00:00Z"
MISSING: Response = (404, {"code": "ObjectNotFound", "message": "not found"}, {})


def respond(
    resources: dict[str, Document], method: str, path: str, query: dict[str, str], body: Any
) -> Response:
    """Handle a request below `/n/NAMESPACE/b`. A bucket is a resource, with all `versions` of its objects."""
    _, _, namespace, _, *parts = path.split("/")
    if not parts:
        return _create_bucket(resources, path, body | {"namespace": namespace})
    name, *rest = parts
    key = f"/n/{namespace}/b/{name}"
    if key not in resources:
        return 404, None if method == "HEAD" else {"code": "BucketNotFound", "message": "not found"}, {}
    bucket = resources[key]
    if rest[:1] == ["o"]:
        return _serve_object(bucket, method, "/".join(rest[1:]), query.get("versionId"), body)
    if rest:
        versions = bucket["versions"] if rest == ["objectversions"] else []
        found = [each for each in versions if each["name"].startswith(query.get("prefix", ""))]
        return 200, {"items": [each | {"content": None} for each in found]}, {}
    if method == "DELETE":
        require(
            not bucket["versions"], "BucketNotEmpty: delete all objects and their previous versions first"
        )
        del resources[key]
        return 204, None, {}
    bucket |= body
    return 200, bucket | {"versions": None}, {}


def _create_bucket(resources: dict[str, Document], path: str, body: Document) -> Response:
    """Source: `name` of the model `CreateBucketDetails`."""
    key = f"{path}/{body['name']}"
    require(re.fullmatch(r"[\w.-]{1,256}", body["name"]), "InvalidBucketName")
    require(key not in resources, "BucketAlreadyExists")
    defaults = {"storageTier": "Standard", "versioning": "Disabled", "definedTags": {}, "timeCreated": TIME}
    generated = {"id": f"ocid1.bucket.oc1..{uuid4().hex}", "etag": "1", "createdBy": "user", "versions": []}
    resources[key] = defaults | {"objectEventsEnabled": False, "metadata": {}} | body | generated
    return 200, resources[key], {}


def _serve_object(bucket: Document, method: str, name: str, version_id: str | None, body: Any) -> Response:
    versions = bucket["versions"]
    found = [each for each in versions if each["name"] == name and version_id in {None, each["versionId"]}]
    is_missing = not found or found[-1]["isDeleteMarker"]
    if method in {"GET", "HEAD"}:
        if is_missing:
            return MISSING if method == "GET" else (404, None, {})
        content = found[-1]["content"].encode()
        digest = b64encode(md5(content, usedforsecurity=False).digest()).decode()
        headers = {"version-id": found[-1]["versionId"], "Content-MD5": digest, "storage-tier": "Standard"}
        return (
            200,
            content if method == "GET" else None,
            headers | {"Content-Type": "application/octet-stream"},
        )
    if method == "DELETE" and (not found if version_id else is_missing):
        return MISSING
    is_permanent = bool(version_id) or bucket["versioning"] != "Enabled"
    if is_permanent:
        bucket["versions"] = versions = [each for each in versions if each not in found]
    if method == "PUT" or not is_permanent:
        content = body.decode() if method == "PUT" else None
        new = {"name": name, "versionId": str(uuid4()), "timeModified": TIME, "content": content}
        versions.append(new | {"isDeleteMarker": content is None})
    return 200 if method == "PUT" else 204, None, {}
