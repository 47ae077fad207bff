"""A real Kubernetes control plane: etcd, API server, controllers and scheduler, as local processes.

The executables come from conda-forge: `micromamba create -p DIR -c conda-forge kubernetes-{server,client} etcd`.
They must be on PATH, or in the directory that `KUBERNETES_BIN` names.
"""

import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path

import pytest
import urllib3
import yaml
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import rsa
from servers import reserve_port

from aether_infra.remote.local_ports import is_listening
from kubernetes import client, config

EXECUTABLES = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
START_SECONDS = 300
LOOPBACK = "127.0.0.1"
SERVICE_RANGE = "10.96.0.0/16"
TOKEN = "administrator"  # noqa: S105 - for a server on loopback


def check_executables() -> dict[str, str]:
    """The path of each executable. The test is skipped if one is missing."""
    path = os.pathsep.join([os.environ.get("KUBERNETES_BIN", ""), os.environ.get("PATH", "")])
    found = {name: shutil.which(name, path=path) for name in EXECUTABLES}
    missing = ", ".join(name for name, location in found.items() if not location)
    if missing:
        pytest.skip(
            f"no {missing}: install kubernetes-server and etcd of conda-forge, and set KUBERNETES_BIN"
        )
    return {name: location for name, location in found.items() if location}


def write_credentials(directory: Path, address: str = LOOPBACK) -> None:
    """Write the API server's private key, and a self-signed certificate for it."""
    key = rsa.generate_private_key(public_exponent=65537, key_size=2048)
    pem = serialization.Encoding.PEM
    (directory / "server.key").write_bytes(
        key.private_bytes(pem, serialization.PrivateFormat.TraditionalOpenSSL, serialization.NoEncryption())
    )
    name, now, day = x509.Name.from_rfc4514_string("CN=test"), datetime.now(UTC), timedelta(1)
    certificate = (
        x509.CertificateBuilder(
            name, name, key.public_key(), x509.random_serial_number(), now - day, now + day
        )
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ip_address(address))]), critical=False)
        .sign(key, hashes.SHA256())
    )
    (directory / "server.crt").write_bytes(certificate.public_bytes(pem))


@contextmanager
def control_plane(
    directory: Path, controllers: Sequence[str] = (), address: str = LOOPBACK
) -> Iterator[Path]:
    """Run a control plane without nodes, and yield its kubeconfig file, which has the context `production`.

    If `controllers` names any, only those run, and no scheduler. Real hosts need another `address`, in a network
    namespace without a default route.
    """
    executables = check_executables()
    etcd, peer, api = (reserve_port() for _ in range(3))
    url = f"https://{address}:{api}"
    is_local = address == LOOPBACK
    write_credentials(directory, address)
    server = {"server": url, "certificate-authority": str(directory / "server.crt")}
    (directory / "tokens.csv").write_text(f"{TOKEN},admin,1,system:masters\n", "utf-8")
    kubeconfig = directory / "kubeconfig"
    kubeconfig.write_text(
        yaml.safe_dump(
            {
                "apiVersion": "v1",
                "kind": "Config",
                "clusters": [{"name": "test", "cluster": server}],
                "users": [{"name": "admin", "user": {"token": TOKEN}}],
                "contexts": [{"name": "production", "context": {"cluster": "test", "user": "admin"}}],
                "current-context": "production",
            }
        ),
        "utf-8",
    )
    with ExitStack() as processes:

        def start(name: str, is_ready: Callable[[], object], **options: str | int) -> None:
            """Start a component and wait for it. Restart it if it exits because another one responds too slowly."""
            arguments = [f"--{option.replace('_', '-')}={value}" for option, value in options.items()]
            log = processes.enter_context((directory / f"{name}.log").open("wb"))
            attempts: list[subprocess.Popen[bytes]] = []

            def check() -> object:
                if not attempts or attempts[-1].poll() is not None:
                    process = subprocess.Popen(
                        [executables[name], *arguments], cwd=directory, stdout=log, stderr=log
                    )
                    attempts.append(processes.enter_context(process))
                    processes.callback(process.kill)
                return is_ready()

            wait_until(check)

        core = client.CoreV1Api(connect(kubeconfig))

        def is_server_ready() -> object:
            health = core.api_client.rest_client.pool_manager.request("GET", f"{url}/healthz")
            return health.data == b"ok" and core.read_namespace("default")

        start(
            "etcd",
            lambda: is_listening(etcd),
            data_dir="etcd",
            unsafe_no_fsync="true",
            listen_client_urls=f"http://127.0.0.1:{etcd}",
            advertise_client_urls=f"http://127.0.0.1:{etcd}",
            listen_peer_urls=f"http://127.0.0.1:{peer}",
        )
        start(
            "kube-apiserver",
            is_server_ready,
            etcd_servers=f"http://127.0.0.1:{etcd}",
            bind_address=address,
            advertise_address=address,  # Otherwise it needs a default route.
            secure_port=api,
            tls_cert_file="server.crt",
            tls_private_key_file="server.key",
            endpoint_reconciler_type="none",
            # Service addresses are on loopback, so that the API server never connects to another host.
            service_cluster_ip_range="127.96.0.0/16" if is_local else SERVICE_RANGE,
            kubelet_preferred_address_types="InternalIP",
            authorization_mode="RBAC",
            token_auth_file="tokens.csv",  # noqa: S106
            service_account_issuer="https://kubernetes.default.svc",
            service_account_key_file="server.key",
            service_account_signing_key_file="server.key",
        )
        options = {"kubeconfig": str(kubeconfig), "leader_elect": "false", "secure_port": 0}
        start(
            "kube-controller-manager",
            lambda: core.read_namespaced_service_account("default", "default"),
            **options,
            controllers=",".join(controllers) or "*",
            # Late heartbeats of fake nodes must not make their pods unready.
            node_monitor_grace_period="1h" if is_local else "50s",
            use_service_account_credentials="true",
            service_account_private_key_file="server.key",
        )
        if not controllers:
            start("kube-scheduler", lambda: True, **options)
        yield kubeconfig


def connect(kubeconfig: Path) -> client.ApiClient:
    """A client for the control plane."""
    configuration = client.Configuration()
    config.load_kube_config(str(kubeconfig), client_configuration=configuration)
    configuration.retries = 0
    # The token never expires. The hook would read the environment in each request, while a test may change it.
    configuration.refresh_api_key_hook = None
    return client.ApiClient(configuration)


def wait_until(check: Callable[[], object], seconds: float = START_SECONDS) -> None:
    """Repeat a check until it returns a true value without raising."""
    end = time.monotonic() + seconds
    while True:
        try:
            if check():
                return
            problem = "the check returned false"
        except (client.ApiException, urllib3.exceptions.HTTPError, AssertionError) as error:
            problem = str(error)
        if time.monotonic() > end:
            pytest.fail(f"timed out after {seconds} s: {problem}")
        time.sleep(0.2)
