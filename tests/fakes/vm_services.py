"""The services that the five clouds offer a VM, on the loopback interface of one guest.

It runs in the guest's directory, with the VM's name and address as arguments. While the file `SERVICE.down` exists, a
service responds with 503. A request that arrives while `SERVICE.hang` exists never gets a response. With
`SERVICE.denied`, it responds with 403. With `store.damaged`, the bundle's store loses the end of each object.

A request needs the header that the real service demands. Sources:
    https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/configuring-instance-metadata-service.html
    https://cloud.google.com/compute/docs/metadata/querying-metadata
    https://learn.microsoft.com/azure/virtual-machines/instance-metadata-service
    https://docs.oracle.com/iaas/Content/Compute/Tasks/gettingmetadata.htm
    https://docs.digitalocean.com/reference/api/metadata/
    https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-header-based-auth.html
"""

import hmac
import json
import re
import shutil
import socket
import ssl
import sys
import threading
from base64 import b64decode, b64encode
from concurrent.futures import ThreadPoolExecutor
from email.message import Message
from hashlib import sha256
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

HTTP_ADDRESS = "127.0.0.80"
HTTPS_ADDRESS = "127.0.0.81"
GRPC_ADDRESS = "127.0.0.82"
GATEWAY_ADDRESS = "10.0.64.1"
"""Where a container that has its own network reaches these services."""
IP_FREEBIND = 15
AWS_REGION = "us-west-2"
BUCKET = "shop-bundle"
S3_HOST = f"{BUCKET}.s3.{AWS_REGION}.amazonaws.com"
SPACES_HOST = f"{BUCKET}.nyc3.digitaloceanspaces.com"
TASK_CREDENTIALS = "/ecs/credentials"
REGISTRY_SOCKET = "registry.sock"
REGISTRIES = {
    "aws": f"123456789012.dkr.ecr.{AWS_REGION}.amazonaws.com",
    "azure": "shop.azurecr.io",
    "digitalocean": "public.test",
    "gcp": "europe-west4-docker.pkg.dev",
    "oracle": "fra.ocir.io",
}
"""The names of the one real registry. All but `public.test` need `TOKEN` as the password."""
HTTPS_HOSTS = {
    **dict.fromkeys(REGISTRIES.values(), HTTPS_ADDRESS),
    f"logs.{AWS_REGION}.amazonaws.com": HTTPS_ADDRESS,
    "secretmanager.googleapis.com": HTTPS_ADDRESS,
    "shop.vault.azure.net": HTTPS_ADDRESS,
    "storage.googleapis.com": HTTPS_ADDRESS,
    S3_HOST: HTTPS_ADDRESS,
    SPACES_HOST: HTTPS_ADDRESS,
    "logging.googleapis.com": GRPC_ADDRESS,
}
SERVICES = {
    "registry": "^/v2/|Registry|/oauth2/exchange|/docker/token",
    "logs": "^Logs",
    "store": "bundle",
    "secrets": "secret|SSM",
    "metadata": "",
}
"""A pattern of each service's paths, or on AWS of its operations."""
TOKEN = "guest-token"  # noqa: S105 - of this fake
ROLE = {"AccessKeyId": "ASIAGUEST", "SecretAccessKey": "guest/secret+key", "Token": TOKEN}
"""The credentials of an instance profile or a task role."""
REQUIRED_HEADERS = {
    "/latest/meta-data/": ("X-aws-ec2-metadata-token", TOKEN),
    "/computeMetadata/": ("Metadata-Flavor", "Google"),
    "/metadata/identity/": ("Metadata", "true"),
    "/metadata/instance/": ("Metadata", "true"),
    "/metadata/scheduledevents": ("Metadata", "true"),
    "/opc/v2/": ("Authorization", "Bearer Oracle"),
    "/v1/projects/": ("Authorization", f"Bearer {TOKEN}"),
    "/secrets/": ("Authorization", f"Bearer {TOKEN}"),
}
SECRETS = {"QUOTES": " p'a\"s$HOME `id` \\n #é= ", "PEM": "-----BEGIN\r\n'a' \"$b\" \\c\n\n-----END\n\n"}
"""The user's secrets. A reference contains the name in lowercase."""
KEYS = {
    "AETHER_API_KEY": "s" * 48,
    "AETHER_API_KEYS": f"{'o' * 48}:operator:service:ADMIN;{'s' * 48}:aether-infra:service:OPERATOR",
    "AETHER_CLIENT_KEY": "k" * 48,
    "AETHER_CLUSTER_SECRET": "c" * 48,
}
OCI_CLI = f"""\
#!/bin/sh
case "$OCI_CLI_AUTH $*" in
"instance_principal secrets secret-bundle get --secret-id $5 --secret-version-name "*) path=secret/$5/$7 ;;
"instance_principal secrets secret-bundle get --secret-id "*) path=secret/$5 ;;
"instance_principal raw-request "*/docker/token*) path=docker/token ;;
"instance_principal os object get --namespace $5 --bucket-name $7 --name $9 --version-id ${{11}} --file -")
    path="n/$5/b/$7/o/$9?versionId=${{11}}" ;;
*) exit 2 ;;
esac
exec curl -sSf -m 60 -H "Authorization: Bearer {TOKEN}" "http://{HTTP_ADDRESS}/oci/$path"
"""
"""A fake of Oracle's CLI, which Debian does not package."""


def redirect_metadata(script: str) -> str:
    """Replace the addresses of the real metadata services with that of this fake."""
    return re.sub(r"169\.254\.169\.254|metadata\.google\.internal", HTTP_ADDRESS, script)


def encode(text: str) -> str:
    return b64encode(text.encode()).decode()


def find_outage(service: str, request: str) -> str:
    """The kind of the service's outage, or an empty string. It does not return if the service hangs."""
    for outage in Path().glob(f"{service}.*"):
        with outage.open("r+") as file:
            file.write(f"{request}\n")
        if outage.suffix == ".hang":
            threading.Event().wait()
        return outage.suffix.removeprefix(".")
    return ""


def is_signed_for_s3(target: str, headers: Message) -> bool:
    """Whether a GET request with one query parameter has a valid Signature Version 4 of `ROLE`."""
    time = headers.get("X-Amz-Date", "")
    scope = f"{time[:8]}/{AWS_REGION}/s3/aws4_request"
    found = re.fullmatch(
        rf"AWS4-HMAC-SHA256 Credential={ROLE['AccessKeyId']}/{scope}, ?SignedHeaders=(\S+), ?Signature=(\w+)",
        headers.get("Authorization", ""),
    )
    if not found or headers["X-Amz-Security-Token"] != ROLE["Token"]:
        return False
    names, signature = found.groups()
    path, _, query = target.partition("?")
    signed = [f"{name}:{headers[name]}" for name in names.split(";")]
    request = "\n".join(["GET", path, query, *signed, "", names, headers.get("X-Amz-Content-SHA256", "")])
    text = "\n".join(["AWS4-HMAC-SHA256", time, scope, sha256(request.encode()).hexdigest()])
    key = f"AWS4{ROLE['SecretAccessKey']}".encode()
    for part in (*scope.split("/"), text):
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex() == signature


def may_read_store(target: str, headers: Message) -> bool:
    """Whether a request has the credential that its store demands. The object in Spaces is public."""
    if headers["Host"] == SPACES_HOST:
        return True
    if headers["Host"] in {"storage.googleapis.com", "shop.vault.azure.net"} or target.startswith("/oci/"):
        return headers["Authorization"] == f"Bearer {TOKEN}"
    return is_signed_for_s3(target, headers)


def read_object(host: str, target: str, *, is_damaged: bool) -> Any:
    """The response with one of the guest's `Seed.objects`."""
    if host.startswith(f"{BUCKET}."):
        target = f"/{BUCKET}{target}"
    objects = json.loads(Path("objects").read_text("utf-8"))
    if (encoded := objects.get(target.partition("?api-version=")[0])) is None:
        return None
    content = b64decode(encoded)[: -1024 if is_damaged else None]
    return {"value": content.decode()} if target.startswith("/secrets/") else content


def append_log(content: bytes) -> None:
    with Path("cloud.log").open("ab") as log:
        log.write(content)


def read_secret(reference: str, keys: str) -> str:
    """The value of a secret. `keys` is that of the secret with the generated keys."""
    known = {name.lower(): value for name, value in SECRETS.items()} | {"secrets_value": keys}
    other = sha256(reference.encode()).hexdigest()[:48]
    return next((value for name, value in known.items() if name in reference), other)


def read_document(reference: str) -> str | None:
    """One of the guest's `Seed.documents`."""
    documents = json.loads(Path("documents").read_text("utf-8"))
    return next((content for name, content in documents.items() if name in reference), None)


def call_aws(operation: str, request: dict[str, Any]) -> Any:
    match operation:
        case "GetAuthorizationToken":
            return {"authorizationData": [{"authorizationToken": encode(f"AWS:{TOKEN}")}]}
        case "GetDocument":
            return {"Content": read_document(request["Name"])}
        case "GetParameter":
            return {"Parameter": {"Value": read_secret(request["Name"], "")}}
        case "GetSecretValue":
            return {"SecretString": read_secret(request["SecretId"], json.dumps(KEYS))}
        case "CreateLogStream" | "PutLogEvents":
            append_log("".join(f"{each['message']}\n" for each in request.get("logEvents", [])).encode())
            return {}
    return None


def read_path(path: str) -> Any:
    name, address = sys.argv[1:]
    secret = read_secret(path, "".join(f"{variable}={key}\n" for variable, key in KEYS.items()))
    token = {"access_token": TOKEN, "token_type": "Bearer", "expires_in": 3600}
    role = {**ROLE, "Expiration": "2099-01-01T00:00:00Z"}
    responses = {
        "/latest/api/token": TOKEN,
        "/latest/meta-data/iam/security-credentials/": "node",
        "/latest/meta-data/iam/security-credentials/node": {**role, "Code": "Success"},
        TASK_CREDENTIALS: role,
        "/latest/meta-data/instance-id": "i-0123456789abcdef0",
        "/latest/meta-data/tags/instance/aether-node-id": name.partition("-")[2] if "node" in name else None,
        "/computeMetadata/v1/instance/name": name,
        "/computeMetadata/v1/instance/service-accounts/default/token": token,
        "/computeMetadata/v1/project/project-id": "shop",
        "/v1/projects/.+/versions/.+:access": {"payload": {"data": encode(secret)}},
        "/metadata/identity/oauth2/token": token,
        "/metadata/instance/compute/name": name,
        # https://learn.microsoft.com/en-us/azure/virtual-machines/linux/scheduled-events
        "/metadata/scheduledevents": {
            "Events": [{"EventType": "Terminate", "Resources": [name]}] if Path("scale-in").exists() else []
        },
        "/oauth2/exchange": {"refresh_token": TOKEN},
        "/secrets/.+": {"value": secret},
        "/opc/v2/instance/displayName": name,
        "/oci/docker/token": TOKEN,
        "/oci/secret/.+": encode(secret),
        "/metadata/v1/id": address.rpartition(".")[2],
        "/metadata/v1/interfaces/private/0/ipv4/address": address,
        "/metadata/v1/tags/": Path("tags").read_text("utf-8"),
    }
    return next((response for pattern, response in responses.items() if re.fullmatch(pattern, path)), None)


class Handler(BaseHTTPRequestHandler):
    def serve(self) -> None:
        body = self.read_body()
        target = self.headers.get("X-Amz-Target")
        request = target or self.path
        service = next(name for name, pattern in SERVICES.items() if re.search(pattern, request))
        required = [header for prefix, header in REQUIRED_HEADERS.items() if self.path.startswith(prefix)]
        outage = find_outage(service, request)
        if outage == "down":
            self.respond({}, 503)
        elif outage == "denied" or any(self.headers[name] != value for name, value in required):
            self.respond({}, 403)
        elif service == "store":
            self.serve_object(is_damaged=outage == "damaged")
        elif self.path.startswith("/v2/"):
            self.forward_to_registry(body)
        elif target:
            self.respond(call_aws(target.partition(".")[2], json.loads(body)))
        else:
            self.respond(read_path(self.path.partition("?")[0]))

    do_GET = do_HEAD = do_PATCH = do_POST = do_PUT = serve  # noqa: N815

    def serve_object(self, *, is_damaged: bool) -> None:
        if may_read_store(self.path, self.headers):
            self.respond(read_object(self.headers["Host"], self.path, is_damaged=is_damaged))
        else:
            self.respond("<Error><Code>AccessDenied</Code></Error>", 403)

    def read_body(self) -> bytes:
        chunks = [self.rfile.read(int(self.headers.get("Content-Length", 0)))]
        if "Transfer-Encoding" in self.headers:
            del self.headers["Transfer-Encoding"]
            while size := int(self.rfile.readline(), 16):
                chunks.append(self.rfile.read(size))
                self.rfile.readline()
            self.rfile.readline()
        return b"".join(chunks)

    def forward_to_registry(self, body: bytes) -> None:
        credentials = b64decode(self.headers.get("Authorization", "").removeprefix("Basic ")).decode()
        if self.headers["Host"] != "public.test" and credentials.partition(":")[2] != TOKEN:
            self.send_head(401, {"WWW-Authenticate": 'Basic realm="registry"', "Content-Length": "0"})
            return
        registry = HTTPConnection("registry")
        with socket.socket(socket.AF_UNIX) as registry.sock:
            registry.sock.connect(f"../{REGISTRY_SOCKET}")
            headers = {name: ",".join(self.headers.get_all(name)) for name in self.headers}
            registry.request(self.command, self.path, body, headers)
            response = registry.getresponse()
            del response.headers["Transfer-Encoding"]
            self.send_head(response.status, dict(response.headers))
            shutil.copyfileobj(response, self.wfile)

    def respond(self, content: Any, status: int = 200) -> None:
        text = content if isinstance(content, (str, bytes)) else json.dumps(content, indent=2)
        body = text.encode() if isinstance(text, str) else text
        headers = {"Content-Length": str(len(body)), "X-aws-ec2-metadata-token-ttl-seconds": "300"}
        self.send_head(404 if content is None else status, headers)
        self.wfile.write(body)

    def send_head(self, status: int, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()


class Server(ThreadingHTTPServer):
    def server_bind(self) -> None:
        self.socket.setsockopt(socket.IPPROTO_IP, IP_FREEBIND, 1)  # Docker adds the gateway's address later
        super().server_bind()


def start_cloud_logging(certificate: Path, key: Path) -> Any:
    """Serve the one method that Docker's `gcplogs` driver calls. Its messages are readable without decoding them."""
    import grpc

    def write_entries(request: bytes, context: grpc.ServicerContext) -> bytes:
        if find_outage("logs", "WriteLogEntries"):
            context.abort(grpc.StatusCode.UNAVAILABLE, "outage")
        append_log(request)
        return b""

    methods = {"WriteLogEntries": grpc.unary_unary_rpc_method_handler(write_entries)}
    handler = grpc.method_handlers_generic_handler("google.logging.v2.LoggingServiceV2", methods)
    server = grpc.server(ThreadPoolExecutor(100), [handler])
    credentials = grpc.ssl_server_credentials([(key.read_bytes(), certificate.read_bytes())])
    server.add_secure_port(f"{GRPC_ADDRESS}:443", credentials)
    server.start()
    return server


def main() -> None:
    certificate, key = Path("../certificate.pem"), Path("../key.pem")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    socket.getfqdn = str  # a server looks up its own name, and the guest has no DNS
    secure = [Server((address, 443), Handler) for address in (HTTPS_ADDRESS, GATEWAY_ADDRESS)]
    for server in secure:
        server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
    plain = [Server((address, 80), Handler) for address in (HTTP_ADDRESS, GATEWAY_ADDRESS)]
    for server in (*secure, *plain):
        threading.Thread(target=server.serve_forever).start()
    logging = start_cloud_logging(certificate, key)
    for name in ("cloud.log", "tags", "listening"):
        Path(name).touch()
    logging.wait_for_termination()


if __name__ == "__main__":
    main()
