"""`aether-infra serve`: run the runtime manager and its HTTP API."""

import asyncio
import json
import logging
import os
import secrets
import signal
import ssl
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any, BinaryIO

import click

from aether_infra.clouds import CLOUDS
from aether_infra.cluster.api_keys import Permission, format_api_key
from aether_infra.errors import CommandError, MissingExtraError
from aether_infra.messages.progress import report
from aether_infra.remote.deployment import MANAGER_PORT
from aether_infra.remote.management_api import key_from_environment

LOOPBACK = ("127.0.0.1", "::1", "localhost")


@click.command("serve")
@click.option(
    "--outputs",
    type=click.File("rb"),
    help="File with the output of `terraform output -json`. Default: the JSON in $AETHER_RUNTIME.",
)
@click.option(
    "--host", default="127.0.0.1", show_default=True, envvar="AETHER_HOST", help="Address to listen on."
)
@click.option(
    "--port",
    type=click.IntRange(1, 65535),
    default=MANAGER_PORT,
    show_default=True,
    envvar="AETHER_PORT",
    help="Port to listen on.",
)
@click.option(
    "--journal",
    default="aether-manager.db",
    show_default=True,
    envvar="AETHER_JOURNAL",
    help="Path of the SQLite journal.",
)
@click.option(
    "--host-name",
    multiple=True,
    envvar="AETHER_HOST_NAMES",
    help="Public host name to accept requests for. Can be repeated.",
)
@click.option(
    "--tls-cert", type=click.Path(path_type=Path), envvar="AETHER_TLS_CERT", help="PEM certificate."
)
@click.option("--tls-key", type=click.Path(path_type=Path), envvar="AETHER_TLS_KEY", help="PEM private key.")
@click.option("--demo", is_flag=True, help="Manage a simulated cluster. Needs no cloud account.")
def command(  # noqa: PLR0917 - click passes them by name
    outputs: BinaryIO | None,
    host: str,
    port: int,
    journal: str,
    host_name: tuple[str, ...],
    tls_cert: Path | None,
    tls_key: Path | None,
    *,
    demo: bool,
) -> None:
    r"""Run the runtime manager, which scales and repairs a cluster's workers.

    \b
    terraform output -json > outputs.json
    aether-infra serve --outputs outputs.json
    aether-infra serve --demo

    $AETHER_API_KEYS lists the keys that the manager accepts (KEY:NAME:service:ROLE;…). If it is unset, the manager
    prints a temporary key and listens on loopback only. $AETHER_API_KEY is the key that the manager sends to the nodes.
    Cloud credentials come from the SDK's default sources.
    """
    if sys.platform == "win32":  # It needs Unix's signal handlers and resource limits.
        raise CommandError("the runtime manager does not run on Windows: run this command under WSL")
    try:
        from aether_infra.manager import server  # noqa: PLC0415 - optional dependency
        from aether_infra.manager.http_api import ApiKeys  # noqa: PLC0415 - optional dependency
    except ModuleNotFoundError as error:
        raise MissingExtraError("runtime", error.name or "hypercorn") from error
    configure_logging(server.OneLineFormatter("%(asctime)s %(levelname)s %(message)s"))
    check_certificate(tls_cert, tls_key)
    journal = journal.removeprefix("sqlite:///")
    runtime_output = {} if demo else read_runtime_output(outputs)
    address = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    url = f"{'https' if tls_cert else 'http'}://{address}"
    keys = os.environ.get("AETHER_API_KEYS") or create_temporary_key(host, url)

    async def run() -> signal.Signals:
        manager = create_demo() if demo else create_manager(runtime_output, journal)
        report(f"Managing the cluster {manager.cluster.name} ({manager.place}) on {url}")
        try:
            return await server.run_server(
                manager,
                ApiKeys(keys),
                address,
                certificate=tls_cert,
                private_key=tls_key,
                host_names=host_name,
            )
        except OSError as error:
            raise CommandError(f"cannot listen on {host}, port {port}: {error.strerror}") from error

    if asyncio.run(run()) == signal.SIGINT:
        sys.exit(128 + signal.SIGINT)


def configure_logging(formatter: logging.Formatter) -> None:
    """Log to standard error, without a line for each request to a node."""
    handler = logging.StreamHandler()
    handler.setFormatter(formatter)
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    logging.getLogger("httpx").setLevel(logging.WARNING)


def create_temporary_key(host: str, url: str) -> str:
    """Print a new admin key, and return it in the format of `$AETHER_API_KEYS`."""
    if host not in LOOPBACK:
        raise CommandError(f"set AETHER_API_KEYS to listen on {host}: without keys, only loopback is allowed")
    key = secrets.token_hex(16)
    report(f"API key for this run: {key}\nDashboard: {url}/#key={key}")
    return format_api_key(key, "local", Permission.ADMIN)


def check_certificate(certificate: Path | None, private_key: Path | None) -> None:
    """Check that the TLS certificate and key can be loaded."""
    if certificate is None and private_key is None:
        return
    if certificate is None or private_key is None:
        raise CommandError("HTTPS needs both --tls-cert and --tls-key")
    try:
        ssl.create_default_context(ssl.Purpose.CLIENT_AUTH).load_cert_chain(certificate, private_key)
    except OSError as error:
        wrong_content = isinstance(error, ssl.SSLError)
        reason = "they are not a PEM certificate and its key" if wrong_content else error.strerror
        raise CommandError(f"cannot use {certificate} and {private_key}: {reason}") from None


def read_runtime_output(outputs: BinaryIO | None) -> Mapping[str, Any]:
    """Read the Terraform output `runtime`, given either on its own or among all outputs."""
    text = outputs.read() if outputs else os.environ.get("AETHER_RUNTIME", "")
    if not text:
        raise click.UsageError("no cluster is specified. Pass --outputs FILE, or try --demo")
    try:
        found = json.loads(text)
        runtime_output = found["runtime"]["value"] if "runtime" in found else found
        _ = CLOUDS[runtime_output["provider"]], runtime_output["cluster_name"]
    except (ValueError, KeyError, TypeError) as error:
        raise click.UsageError("the outputs do not include an Aether cluster's `runtime`") from error
    return dict(runtime_output)


def create_manager(runtime_output: Mapping[str, Any], journal: str) -> Any:
    """Create the manager of a real cluster."""
    from aether_infra.manager import assembly  # noqa: PLC0415 - optional dependency

    found = CLOUDS[runtime_output["provider"]]
    connect = found.load_module("nodes", f"runtime-{found.name}").connect
    try:
        cloud = connect(runtime_output)
        return assembly.create_manager(runtime_output, cloud, journal, api_key=key_from_environment())
    except ModuleNotFoundError as error:  # the cloud's nodes are pods
        raise MissingExtraError("runtime-kubernetes", error.name or "kubernetes") from error
    except (KeyError, TypeError, ValueError) as error:
        raise click.UsageError(f"the `runtime` output is invalid: {error!r}") from error


def create_demo() -> Any:
    """Create the manager of a simulated cluster."""
    from aether_infra.manager import demo  # noqa: PLC0415 - optional dependency

    return demo.create_demo_manager()
