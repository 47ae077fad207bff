"""What a Fargate task downloads its bundle from: the credentials of its role, and S3.

Both listen only in the network namespace of `local_cluster.py`, which has no route to any other network. Sources:

- https://docs.aws.amazon.com/sdkref/latest/guide/feature-container-credentials.html
- https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
- https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
"""

import json
import re
import threading
from collections.abc import Mapping
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Literal

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from edited_supervisor import damage_bundle

from aether_infra.bundle.archive import pack_bundle

CREDENTIALS_ADDRESS = "169.254.170.2"
S3_ADDRESS = "10.77.255.253"
REGION = "eu-west-1"
OBJECT = "/aether-bundles/test/bundle.tar?versionId=null"
CREDENTIALS_PATH = "/v2/credentials/task"
ROLE = {"AccessKeyId": "ASIATASK", "SecretAccessKey": "task/secret+key", "Token": "task/token=="}
TASK_VARIABLES = {
    "AETHER_INFRA_BUNDLE_URL": f"http://{S3_ADDRESS}{OBJECT}",
    "AETHER_INFRA_BUNDLE_REGION": REGION,
}
"""The values that Terraform computes, but without TLS."""
AGENT_VARIABLES = {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": CREDENTIALS_PATH}
"""What ECS adds to the containers of a task with a role."""


class BundleStore:
    def __init__(self) -> None:
        self.fault: Literal["", "damaged", "denied"] = ""
        self.bundle = pack_bundle()
        store = self

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                is_s3 = self.server.server_address[0] == S3_ADDRESS
                status, body = store.get_object(self.path, self.headers) if is_s3 else get_role(self.path)
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_: object) -> None:
                pass

        for address in (CREDENTIALS_ADDRESS, S3_ADDRESS):
            server = Server((address, 80), Handler)
            threading.Thread(target=server.serve_forever, daemon=True).start()

    def get_object(self, path: str, headers: Mapping[str, str]) -> tuple[int, bytes]:
        if not is_signed_by_role(path, headers):
            return describe_error(HTTPStatus.FORBIDDEN, "SignatureDoesNotMatch")
        if self.fault == "denied" or path != OBJECT:
            return describe_error(HTTPStatus.FORBIDDEN, "AccessDenied")
        return HTTPStatus.OK, damage_bundle(self.bundle) if self.fault == "damaged" else self.bundle


class Server(ThreadingHTTPServer):
    def server_bind(self) -> None:
        """Unlike the base class, do not look up the host's name, which this namespace cannot."""
        self.socket.bind(self.server_address)


def get_role(path: str) -> tuple[int, bytes]:
    return (
        (HTTPStatus.OK, json.dumps(ROLE).encode())
        if path == CREDENTIALS_PATH
        else (HTTPStatus.NOT_FOUND, b"")
    )


def describe_error(status: int, code: str) -> tuple[int, bytes]:
    return status, f"<Error><Code>{code}</Code></Error>".encode()


def is_signed_by_role(path: str, headers: Mapping[str, str]) -> bool:
    authorization = headers.get("Authorization", "")
    names = re.search(r"SignedHeaders=([\w;-]+)", authorization)
    if not names or headers.get("x-amz-security-token") != ROLE["Token"]:
        return False
    signed = {name: headers.get(name, "") for name in names[1].split(";")}
    request = AWSRequest("GET", f"http://{S3_ADDRESS}{path}", signed)
    request.context["timestamp"] = headers.get("x-amz-date", "")
    signer = S3SigV4Auth(Credentials(*ROLE.values()), "s3", REGION)
    signature = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
    fields = f"Credential={signer.scope(request)}, SignedHeaders={names[1]}, Signature={signature}"
    return authorization == f"AWS4-HMAC-SHA256 {fields}"
