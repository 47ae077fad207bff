"""Runs Terraform against a fake cloud when the provider requires HTTPS and a host name per service.

The provider connects through a local proxy, which handles every request itself. All host names end in `.test`.
"""

import json
import re
import ssl
import threading
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from copy import deepcopy
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, ClassVar
from urllib.parse import parse_qsl, unquote, urlsplit

import pytest
from bundle_asset import write_bundle
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from real_terraform import apply_and_check, assert_unchanged, drop_newer_arguments, find_mirror, terraform

type Document = dict[str, Any]
type Response = tuple[int, Any, dict[str, str]]
"""Status, body and headers."""
DELAY_SECONDS = 2


class RejectedError(Exception):
    """The cloud rejects a request."""


def require(condition: object, message: str) -> None:
    """Reject the request unless the condition is true."""
    if not condition:
        raise RejectedError(message)


def walk(value: Any, name: str = "") -> Iterator[tuple[str, Any]]:
    """Yield every scalar in a document with the name of its field."""
    if isinstance(value, dict):
        for key, item in value.items():
            yield from walk(item, key)
    elif isinstance(value, list):
        for item in value:
            yield from walk(item, name)
    else:
        yield name, value


def merge(old: Any, new: Any) -> Any:
    """Apply a partial update to a document."""
    if isinstance(old, dict) and isinstance(new, dict):
        return old | {name: merge(old.get(name), item) for name, item in new.items()}
    return old if new is None else new


class CloudApi:
    """A fake of a cloud's APIs.

    Attributes:
        resources: all existing resources.
        events: the changes in order, each as `create`, `update` or `delete` followed by the resource.
        rejections: the reason for each rejected request. Providers hide some of these by retrying.
        boot_seconds: how long a VM takes to start.
    """

    provider: ClassVar[str]
    """Source address of the Terraform provider."""
    slow: ClassVar[str]
    """Matches the requests to delay, so that a resource with a missing dependency is created too early and fails."""

    def __init__(self) -> None:
        self.resources: dict[str, Document] = {}
        self.events: list[str] = []
        self.rejections: list[str] = []
        self.boot_seconds = 0.0

    def environment(self, key: Path) -> dict[str, str]:
        """Return the environment variables that point the provider at this fake, given a private key for signing."""
        raise NotImplementedError

    def respond(self, method: str, host: str, path: str, query: dict[str, str], body: Any) -> Response:
        """Handle a request, or raise `RejectedError`."""
        raise NotImplementedError

    def find_events(self, pattern: str) -> list[str]:
        """List the matching events, each reduced to the groups of the pattern."""
        return [" ".join(found.groups()) for event in self.events if (found := re.fullmatch(pattern, event))]


class _Proxy(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self, api: CloudApi, directory: Path) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.api, self.directory, self.lock = api, directory, threading.Lock()
        self.key = rsa.generate_private_key(65537, 2048)
        self.key_path = directory / "key.pem"
        form = serialization.PrivateFormat.PKCS8
        self.key_path.write_bytes(
            self.key.private_bytes(serialization.Encoding.PEM, form, serialization.NoEncryption())
        )
        self.authority = self._certify("authority")
        self._contexts: dict[str, ssl.SSLContext] = {}
        self._contexts_lock = threading.Lock()

    def context(self, host: str) -> ssl.SSLContext:
        with self._contexts_lock:
            if host not in self._contexts:
                self._contexts[host] = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
                self._contexts[host].load_cert_chain(self._certify(host), self.key_path)
            return self._contexts[host]

    def _certify(self, host: str) -> Path:
        now, day = datetime.now(UTC), timedelta(1)
        issuer, subject = (x509.Name.from_rfc4514_string(f"O={name[:60]}") for name in ("authority", host))
        serial = x509.random_serial_number()
        certificate = (
            x509.CertificateBuilder(issuer, subject, self.key.public_key(), serial, now - day, now + day)
            .add_extension(x509.BasicConstraints(ca=issuer == subject, path_length=None), critical=True)
            .add_extension(x509.SubjectAlternativeName([x509.DNSName(host)]), critical=False)
            .sign(self.key, hashes.SHA256())
        )
        path = self.directory / f"{host}.pem"
        path.write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
        return path


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _Proxy

    def do_CONNECT(self) -> None:
        self.send_response(200)
        self.end_headers()
        context = self.server.context(self.path.partition(":")[0])
        with suppress(OSError), context.wrap_socket(self.connection, server_side=True) as secure:
            _Handler(secure, self.client_address, self.server)
        self.close_connection = True

    def do_GET(self) -> None:
        api, url = self.server.api, urlsplit("/" + self.path.lstrip("/"))
        content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = json.loads(content) if content.startswith(b"{") else {}
        if self.headers["Content-Type"] == "application/octet-stream":
            body = content
        path = re.sub("/+", "/", unquote(url.path))
        if re.fullmatch(api.slow, f"{self.command} {path}"):
            time.sleep(DELAY_SECONDS)
        with self.server.lock:
            try:
                query = dict(parse_qsl(url.query))
                status, result, headers = api.respond(self.command, self.headers["Host"], path, query, body)
            except Exception as error:  # noqa: BLE001 - after status 500, a provider retries for minutes
                reason = str(error) if isinstance(error, RejectedError) else traceback.format_exc()
                api.rejections.append(f"{self.command} {path}: {reason}")
                problem = {"code": "Rejected", "message": reason}
                status, result, headers = 400, {"error": problem, **problem}, {}
            is_raw = result is None or isinstance(result, bytes)
            content = (result or b"") if is_raw else json.dumps(result).encode()
        self.send_response(status)
        for name, value in {"Content-Type": "application/json", **headers}.items():
            self.send_header(name, value)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    do_DELETE = do_HEAD = do_PATCH = do_POST = do_PUT = do_GET  # noqa: N815


class Deployment:
    """A stack and its state, deployed to a fake. A failing command raises `AssertionError`."""

    def __init__(self, api: CloudApi, directory: Path) -> None:
        self.api, self.directory, self.mirror = api, directory, find_mirror(f"{api.provider}/*")

    def write(self, stack: Document) -> None:
        """Write a stack as the configuration. If the mirror lacks the pinned provider version, accept any."""
        stack = deepcopy(stack)
        stack["terraform"].pop("backend", None)
        drop_newer_arguments(stack)
        for provider in stack["terraform"]["required_providers"].values():
            if not list(Path(self.mirror).glob(f"*/{self.api.provider}/{provider['version']}")):
                del provider["version"]
        (self.directory / "main.tf.json").write_text(json.dumps(stack, indent=2), "utf-8")
        write_bundle(self.directory, stack)
        if not (self.directory / ".terraform").exists():
            terraform(self.directory, "init", "-input=false", f"-plugin-dir={self.mirror}")

    def apply(self, stack: Document, *options: str, is_checked: bool = True) -> None:
        """Apply a stack and assert that the cloud rejected no request. `api.events` then covers only this apply."""
        self.write(stack)
        self.api.events.clear()
        self.api.rejections.clear()
        apply_and_check(self.directory, "-parallelism=32", *options, is_checked=is_checked)
        assert not self.api.rejections, self.api.rejections

    def assert_rejected(self, stack: Document, reason: str) -> None:
        """Assert that Terraform rejects a stack before it changes anything."""
        with pytest.raises(AssertionError, match=reason.replace(" ", r"\s+")):
            self.apply(stack)
        assert not self.api.events, self.api.events

    def assert_unchanged(self) -> None:
        """Assert that the next plan is empty."""
        assert_unchanged(self.directory)


@contextmanager
def deploy_to(api: CloudApi, directory: Path) -> Iterator[Deployment]:
    """Route all of Terraform's HTTPS requests to the fake while the context is active."""
    deployment = Deployment(api, directory)
    with _Proxy(api, directory) as proxy, pytest.MonkeyPatch.context() as patch:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        variables = {
            "HOME": str(directory),
            "HTTPS_PROXY": f"http://127.0.0.1:{proxy.server_port}",
            "NO_PROXY": "localhost",
            "SSL_CERT_FILE": str(proxy.authority),
        }
        for name, value in (variables | api.environment(proxy.key_path)).items():
            patch.setenv(name, value)
        try:
            yield deployment
        finally:
            proxy.shutdown()


def unprotected(config: str) -> str:
    """Set `protect = false` in a configuration."""
    config = re.sub("(?m)^protect = .*$", "", config if "[cloud]\n" in config else f"{config}\n[cloud]\n")
    return config.replace("[cloud]\n", "[cloud]\nprotect = false\n")


def find_address(stack: Document, type_: str, part: str) -> str:
    """Find the address of the only resource of a type whose name contains `part`."""
    (name,) = (each for each in stack["resource"][type_] if part in each)
    return f"{type_}.{name}"
