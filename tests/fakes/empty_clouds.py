"""Five clouds without any nodes, for the real SDKs in the manager's image. It runs on a guest.

One port serves each cloud's credentials over HTTP, and is an HTTPS proxy that answers for the APIs. These reject a
request without those credentials. The requests are those of `google.auth.compute_engine`, `azure.identity`,
`oci.auth.signers` and `botocore`.
"""

import json
import re
import socket
import ssl
import subprocess
from base64 import urlsafe_b64encode
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

PORT = 8001
EXPIRY = 4_000_000_000
TOKEN = ".".join(
    urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=")
    for part in ({"alg": "RS256"}, {"iat": 0, "exp": EXPIRY}, {})
)
"""Oracle's SDK needs a JSON Web Token."""
LISTS = {
    "api.digitalocean.com": {"droplets": []},
    "compute.googleapis.com": {},
    "ecs.us-west-2.amazonaws.com": {"taskArns": []},
    "iaas.eu-frankfurt-1.oraclecloud.com": [],
    "management.azure.com": {"value": []},
}
ORACLE_LOGIN = "auth.eu-frankfurt-1.oraclecloud.com"


def sdk_environment(address: str, certificate: str) -> dict[str, str]:
    """The variables that point every SDK at this fake, instead of at a metadata service or an API."""
    host = f"{address}:{PORT}"
    return {
        "HTTPS_PROXY": f"http://{host}",
        "REQUESTS_CA_BUNDLE": certificate,
        "AWS_ACCESS_KEY_ID": TOKEN,
        "AWS_SECRET_ACCESS_KEY": TOKEN,
        "AWS_EC2_METADATA_DISABLED": "true",
        "AZURE_POD_IDENTITY_AUTHORITY_HOST": f"http://{host}",
        "GCE_METADATA_HOST": host,
        "GCE_METADATA_IP": host,
        "OCI_METADATA_BASE_URL": f"http://{host}/opc/v2",
    }


def read_credentials(path: str) -> Any:
    responses = {
        ".*/token": {"access_token": TOKEN, "token_type": "Bearer", "expires_in": 3600, "expires_on": EXPIRY},
        "/|.*/project-id": "shop",
        ".*/service-accounts/[^/]+/": {"email": "manager@shop.iam.gserviceaccount.com", "scopes": []},
        "/opc/v2/instance/region": "fra",
        "/opc/v2/identity/(cert|intermediate).pem": Path("certificate.pem").read_text(),
        "/opc/v2/identity/key.pem": Path("key.pem").read_text(),
        "/v1/x509": {"token": TOKEN},
    }
    return next((response for pattern, response in responses.items() if re.fullmatch(pattern, path)), None)


class Handler(BaseHTTPRequestHandler):
    def do_CONNECT(self) -> None:
        self.send_response(200)
        self.end_headers()
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain("certificate.pem", "key.pem")
        with context.wrap_socket(self.connection.dup(), server_side=True) as connection:
            Handler(connection, self.client_address, self.server)

    def serve(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        host = self.headers["Host"].partition(":")[0]
        if host in LISTS:
            self.respond(200 if TOKEN in self.headers.get("Authorization", "") else 401, LISTS[host])
        else:
            content = read_credentials(self.path.partition("?")[0])
            self.respond(200 if content else 404, content)

    do_GET = do_POST = serve  # noqa: N815

    def respond(self, status: int, content: Any) -> None:
        is_text = isinstance(content, str)
        body = (content if is_text else json.dumps(content)).encode()
        self.send_response(status)
        self.send_header("Content-Type", "text/plain" if is_text else "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Metadata-Flavor", "Google")
        self.end_headers()
        self.wfile.write(body)


def main() -> None:
    names = ",".join(f"DNS:{host}" for host in (*LISTS, ORACLE_LOGIN))
    command = (
        "openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out certificate.pem -subj /OU=opc-tenant:shop "
        f"-addext keyUsage=digitalSignature,keyCertSign -addext subjectAltName={names}"
    )
    subprocess.run(command.split(), check=True, timeout=300)
    socket.getfqdn = str  # a server looks up its own name, and the guest has no DNS
    ThreadingHTTPServer(("", PORT), Handler).serve_forever()


if __name__ == "__main__":
    main()
