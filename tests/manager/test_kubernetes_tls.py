"""The manager verifies the Kubernetes API's certificate, and accepts the CAs of older clusters."""

import ssl
import threading
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from fake_node_apis.kubernetes import KUBECONFIG

from aether_infra.kubernetes.nodes import KubernetesNodes, KubernetesSettings
from aether_infra.manager.cloud_interface import CloudError

PEM = serialization.Encoding.PEM


class NoPods(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.wfile.write(b'HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n{"items": []}')


def certify(name: str, key: ec.EllipticCurvePrivateKey, authority_key: ec.EllipticCurvePrivateKey) -> bytes:
    """A certificate without key identifiers, as EKS issued them until Kubernetes 1.16."""
    issuer, subject = (x509.Name.from_rfc4514_string(f"CN={each}") for each in ("kubernetes", name))
    now, day = datetime.now(UTC), timedelta(1)
    return (
        x509.CertificateBuilder(
            issuer, subject, key.public_key(), x509.random_serial_number(), now - day, now + day
        )
        .add_extension(x509.BasicConstraints(ca=issuer == subject, path_length=None), critical=True)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
        .sign(authority_key, hashes.SHA256())
        .public_bytes(PEM)
    )


@pytest.mark.further
@pytest.mark.parametrize(
    ("host", "trusted"), [("localhost", True), ("localhost", False), ("other.example", True)]
)
def test_only_the_right_host_with_the_clusters_ca_is_accepted(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, host: str, *, trusted: bool
) -> None:
    authority, key = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
    private = key.private_bytes(PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (tmp_path / "ca.pem").write_bytes(certify("kubernetes", authority, authority))
    (tmp_path / "server.pem").write_bytes(private + certify(host, key, authority if trusted else key))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.pem")

    with HTTPServer(("127.0.0.1", 0), NoPods) as server:
        server.socket, server.timeout = context.wrap_socket(server.socket, server_side=True), 60
        threading.Thread(target=server.handle_request, daemon=True).start()
        config = yaml.safe_load(KUBECONFIG.format(url=f"https://localhost:{server.server_port}"))
        config["clusters"][0]["cluster"]["certificate-authority"] = str(tmp_path / "ca.pem")
        (tmp_path / "config").write_text(yaml.safe_dump(config), "utf-8")
        for module in ("kubernetes.config", "kubernetes.config.kube_config"):
            monkeypatch.setattr(f"{module}.KUBE_CONFIG_DEFAULT_LOCATION", str(tmp_path / "config"))
        nodes = KubernetesNodes(KubernetesSettings(cluster_name="orders"))
        if trusted and host == "localhost":
            assert nodes.list_nodes() == []
        else:
            with pytest.raises(CloudError, match=r"(?i)certificate"):
                nodes.list_nodes()
