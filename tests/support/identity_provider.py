"""An identity provider that publishes its signing key (RFC 7517), and issues tokens (RFC 7519)."""

import json
import ssl
import threading
import time
from base64 import urlsafe_b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from enum import Enum, auto
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from ipaddress import ip_address
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa
from cryptography.hazmat.primitives.asymmetric.utils import decode_dss_signature
from cryptography.hazmat.primitives.hashes import SHA256, SHA384, SHA512
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    pkcs12,
)

CURVES = {
    "ES256": (ec.SECP256R1(), SHA256()),
    "ES384": (ec.SECP384R1(), SHA384()),
    "ES512": (ec.SECP521R1(), SHA512()),
}
"""Each has one key, whose id is the name of the algorithm."""
STORE_PASSWORD = "changeit"  # noqa: S105 - test data


class Behavior(Enum):
    HEALTHY = auto()
    FAILING = auto()
    MALFORMED = auto()
    DISCOVERY = auto()
    """It sends its discovery document instead of its keys."""
    UNUSABLE = auto()
    """It has only keys that Aether cannot use."""
    SILENT = auto()
    STALLED = auto()
    """It sends the headers, but no body."""


def encode(data: bytes) -> str:
    return urlsafe_b64encode(data).decode().rstrip("=")


def encode_numbers(key: ec.EllipticCurvePrivateKey, *numbers: int) -> str:
    """Each number has the size of the curve (RFC 7518, sections 3.4 and 6.2.1)."""
    return encode(b"".join(each.to_bytes((key.key_size + 7) // 8) for each in numbers))


def certify(host: str, trust_store: Path) -> ssl.SSLContext:
    """A server's context with a new certificate. Java trusts that if it gets the options of `trust`."""
    key = ec.generate_private_key(ec.SECP256R1())
    name, now = x509.Name.from_rfc4514_string("CN=login"), datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), 1, now - timedelta(1), now + timedelta(1))
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ip_address(host))]), critical=False)
        .sign(key, SHA256())
    )
    encryption = BestAvailableEncryption(STORE_PASSWORD.encode())
    trust_store.write_bytes(
        pkcs12.serialize_key_and_certificates(b"login", key, certificate, None, encryption)
    )
    chain = trust_store.with_suffix(".pem")
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    chain.write_bytes(private + certificate.public_bytes(Encoding.PEM))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(chain)
    return context


def trust(trust_store: Path | str) -> list[str]:
    return [
        f"-Djavax.net.ssl.trustStore={trust_store}",
        f"-Djavax.net.ssl.trustStorePassword={STORE_PASSWORD}",
    ]


class IdentityProvider:
    """Serves from its creation on. `history` has its behavior at each request.

    If it gets the path for a trust store, it writes that file, and serves HTTPS.
    """

    def __init__(self, host: str = "127.0.0.1", port: int = 0, trust_store: Path | None = None) -> None:
        self.trust_store = trust_store
        self.curve_keys = {name: ec.generate_private_key(curve) for name, (curve, _) in CURVES.items()}
        self.key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
        self.key_ids = ["1"]
        self.behavior = Behavior.HEALTHY
        self.history: list[Behavior] = []
        self.has_stopped = threading.Event()
        respond = self.respond

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                respond(self)

        self.server = ThreadingHTTPServer((host, port), Handler)
        if trust_store:
            self.server.socket = certify(host, trust_store).wrap_socket(
                self.server.socket, server_side=True, do_handshake_on_connect=False
            )
        self.url = f"{'https' if trust_store else 'http'}://{host}:{self.server.server_port}/jwks.json"
        threading.Thread(target=self.server.serve_forever, daemon=True).start()

    def connect(self, volumes: list[str], environment: dict[str, str]) -> None:
        """Add what the container of a node needs to fetch the keys from `${env:JWKS_URL}`."""
        volumes.append(f"{self.trust_store}:/app/login.p12")
        environment |= {"JWKS_URL": self.url, "_JAVA_OPTIONS": " ".join(trust("/app/login.p12"))}

    @property
    def jwks(self) -> str:
        modulus = encode(self.key.public_key().public_numbers().n.to_bytes(256))
        public = {"kty": "RSA", "alg": "RS256", "use": "sig", "n": modulus, "e": "AQAB"}
        keys = [public | {"kid": each} for each in self.key_ids]
        for name, key in self.curve_keys.items():
            point = key.public_key().public_numbers()
            coordinates = {"x": encode_numbers(key, point.x), "y": encode_numbers(key, point.y)}
            keys.append({"kty": "EC", "crv": f"P-{key.key_size}", "kid": name, **coordinates})
        return json.dumps({"keys": keys})

    def issue(self, key_id: str = "1", **claims: object) -> str:
        header = {"alg": key_id if key_id in CURVES else "RS256", "kid": key_id}
        parts = (header, {"sub": "user", "exp": int(time.time()) + 3600, **claims})
        text = ".".join(encode(json.dumps(part).encode()) for part in parts)
        if key := self.curve_keys.get(key_id):
            signature = key.sign(text.encode(), ec.ECDSA(CURVES[key_id][1]))
            return f"{text}.{encode_numbers(key, *decode_dss_signature(signature))}"
        return f"{text}.{encode(self.key.sign(text.encode(), padding.PKCS1v15(), SHA256()))}"

    def respond(self, request: BaseHTTPRequestHandler) -> None:
        behavior = self.behavior
        self.history.append(behavior)
        body = {
            Behavior.MALFORMED: '{"keys": 1}',
            Behavior.DISCOVERY: json.dumps({"jwks_uri": self.url}),
            Behavior.UNUSABLE: '{"keys": [{"kty": "OKP", "kid": "1"}, {"kty": "RSA"}]}',
        }.get(behavior, self.jwks)
        if behavior is not Behavior.SILENT:
            request.send_response_only(503 if behavior is Behavior.FAILING else 200)
            request.send_header("Content-Length", str(len(body)))
            request.end_headers()
        if behavior in {Behavior.SILENT, Behavior.STALLED}:
            self.has_stopped.wait()
        else:
            request.wfile.write(body.encode())


@contextmanager
def run_provider(host: str = "127.0.0.1", trust_store: Path | None = None) -> Iterator[IdentityProvider]:
    provider = IdentityProvider(host, trust_store=trust_store)
    try:
        yield provider
    finally:
        provider.has_stopped.set()
        provider.server.shutdown()
        provider.server.server_close()
