"""The part of Google's fake that is Cloud Storage. Source: https://cloud.google.com/storage/docs/json_api/v1."""

import json
import re
from base64 import b64encode
from email import message_from_bytes
from hashlib import md5
from typing import Any

type Document = dict[str, Any]
type Response = tuple[int, Document]
NAME = r"(?!goog|.*g(?:oo|00)gle)[a-z0-9][a-z0-9_-]{1,61}[a-z0-9]"
"""Source: https://cloud.google.com/storage/docs/buckets#naming."""
TIME = "2026-01-01T00:00:00Z"
BUCKETS: dict[str, Document] = {}
POLICIES: dict[str, Document] = {}
OBJECTS: dict[str, dict[str, Document]] = {}
"""The objects of each bucket. Unlike Google, this fake returns the content with the metadata, as `text`."""


def parse_upload(content_type: str, content: bytes) -> Document:
    """The metadata and the content of a multipart upload."""
    message: Any = message_from_bytes(f"Content-Type: {content_type}\r\n\r\n".encode() + content)
    metadata, media = (part.get_payload(decode=True) for part in message.get_payload())
    digest = b64encode(md5(media, usedforsecurity=False).digest()).decode()
    return {**json.loads(metadata), "md5Hash": digest, "text": media.decode()}


def respond(command: str, path: str, body: Document) -> Response:
    """Execute a request for a path such as `b/BUCKET/o`."""
    if (command, path) == ("POST", "b"):
        return _create_bucket(body)
    _, name, *rest = path.split("/")
    if name not in BUCKETS:
        return _error(404, "The specified bucket does not exist.")
    if rest[:1] == ["o"]:
        return _serve_objects(command, name, "/".join(rest[1:]), body)
    if rest == ["iam"]:
        return _serve_policy(command, name, body)
    if rest:  # other collections, such as anywhereCaches, are empty
        return 200, {}
    return _serve_bucket(command, name, body)


def _create_bucket(body: Document) -> Response:
    name = body["name"]
    if not re.fullmatch(NAME, name):
        return _error(400, f"Invalid bucket name: {name}")
    if name in BUCKETS:
        return _error(409, "The requested bucket name is not available.")
    generated = {"id": name, "projectNumber": "123456789012", "timeCreated": TIME, "updated": TIME}
    BUCKETS[name] = {"storageClass": "STANDARD", **body, **generated, "location": body["location"].upper()}
    POLICIES[name], OBJECTS[name] = {"bindings": [], "etag": "CAE="}, {}
    return 200, BUCKETS[name]


def _serve_bucket(command: str, name: str, body: Document) -> Response:
    if command != "DELETE":
        BUCKETS[name] |= body
        return 200, BUCKETS[name]
    if OBJECTS[name]:
        return _error(409, "The bucket you tried to delete is not empty.")
    return 200, BUCKETS.pop(name)


def _serve_policy(command: str, name: str, body: Document) -> Response:
    """Source: https://cloud.google.com/storage/docs/public-access-prevention."""
    is_private = BUCKETS[name].get("iamConfiguration", {}).get("publicAccessPrevention") == "enforced"
    if is_private and re.search(r'"all(?:Authenticated)?Users"', json.dumps(body)):
        return _error(412, "Public access prevention is enforced.")
    if command == "PUT":
        POLICIES[name] = body
    return 200, POLICIES[name]


def _serve_objects(command: str, bucket: str, name: str, body: Document) -> Response:
    objects = OBJECTS[bucket]
    if command == "POST":
        generated = {"bucket": bucket, "generation": "1", "storageClass": "STANDARD"}
        objects[body["name"]] = body | generated
        return 200, objects[body["name"]]
    if not name:
        return 200, {"items": list(objects.values())}
    if name not in objects:
        return _error(404, f"No such object: {bucket}/{name}")
    return 200, objects.pop(name) if command == "DELETE" else objects[name]


def _error(status: int, message: str) -> Response:
    return status, {"error": {"code": status, "message": message}}
