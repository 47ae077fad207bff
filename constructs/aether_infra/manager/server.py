"""The HTTP server. It limits every request so that unauthenticated clients cannot exhaust the manager."""

import asyncio
import ipaddress
import logging
import re
import resource
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlsplit

from attrs import frozen
from fastapi.responses import JSONResponse
from hypercorn.asyncio import serve
from hypercorn.config import Config

from aether_infra.manager.assembly import RuntimeManager
from aether_infra.manager.http_api import ApiKeys, HttpError, create_app

HEADER_TIMEOUT_SECONDS: Final = 5
BODY_TIMEOUT_SECONDS: Final = 10.0
MAX_BODY_BYTES: Final = 64 * 1024
PRIVATE_DOMAINS: Final = ("localhost", "internal", "local", "svc")
"""Top-level domains that cannot be registered, and so cannot be used for DNS rebinding."""
CLOUD_THREADS: Final = 32
"""Maximum number of concurrent cloud API calls."""


@frozen
class Guard:
    """ASGI middleware that rejects cross-origin requests and oversized or slow request bodies.

    Args:
        app: the application.
        host_names: host names to accept in addition to IP addresses and private names.
    """

    _app: Any
    _host_names: tuple[str, ...] = ()

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        """Check a request, and forward it with its body buffered."""
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return
        try:
            self._check_origin(
                {name.decode("latin-1"): value.decode("latin-1") for name, value in scope["headers"]}
            )
            messages = [{"type": "http.request", "body": await _read_body(receive), "more_body": False}]
        except HttpError as error:
            response = JSONResponse({"error": str(error)}, error.status, {"Connection": "close"})
            await response(scope, receive, send)
            return

        async def replay() -> Any:
            return messages.pop() if messages else await receive()

        await self._app(scope, replay, send)

    def _check_origin(self, headers: dict[str, str]) -> None:
        host = headers.get("host", "")
        origin = headers.get("origin")
        try:
            name = urlsplit(f"//{host}").hostname or ""
        except ValueError:
            name = ""
        if not is_private(name, self._host_names):
            raise HttpError(403, f"host {host!r} is not allowed. Add it with --host-name")
        if origin not in {None, f"http://{host}", f"https://{host}"}:
            raise HttpError(403, f"cross-origin requests from {origin!r} are not allowed")


async def _read_body(receive: Any) -> bytes:
    body = bytearray()
    with suppress(TimeoutError):
        async with asyncio.timeout(BODY_TIMEOUT_SECONDS):
            while True:
                message = await receive()
                body += message.get("body", b"")
                if len(body) > MAX_BODY_BYTES:
                    raise HttpError(413, f"the request body exceeds {MAX_BODY_BYTES} bytes")
                if not message.get("more_body"):
                    return bytes(body)
    raise HttpError(408, f"the body did not arrive within {BODY_TIMEOUT_SECONDS:.0f} s")


def is_private(name: str, host_names: tuple[str, ...] = ()) -> bool:
    """Whether a host name is an IP address, a private name or one of `host_names`."""
    with suppress(ValueError):
        ipaddress.ip_address(name)
        return True
    return (
        name in host_names or name.rpartition(".")[2] in PRIVATE_DOMAINS or (name != "" and "." not in name)
    )


async def run_server(
    manager: RuntimeManager,
    keys: ApiKeys,
    address: str,
    *,
    certificate: Path | None = None,
    private_key: Path | None = None,
    host_names: tuple[str, ...] = (),
) -> signal.Signals:
    """Run the manager and its API at `HOST:PORT` until SIGTERM or SIGINT. Unfinished operations resume on restart.

    Returns:
        The signal that was received.

    Raises:
        OSError: the address cannot be bound.
    """
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    # Each connection needs a descriptor. macOS reports an infinite hard limit, but can reject it as the soft limit.
    with suppress(OSError, ValueError):
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    loop = asyncio.get_running_loop()
    loop.set_default_executor(ThreadPoolExecutor(CLOUD_THREADS))
    stopped: asyncio.Future[signal.Signals] = loop.create_future()

    def stop(number: signal.Signals) -> None:
        if not stopped.done():
            stopped.set_result(number)

    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, stop, number)
    config = Config.from_mapping(
        bind=[address],
        keep_alive_timeout=HEADER_TIMEOUT_SECONDS,
        ssl_handshake_timeout=HEADER_TIMEOUT_SECONDS,
        errorlog=logging.getLogger("hypercorn"),
        include_server_header=False,
        certfile=certificate and str(certificate),
        keyfile=private_key and str(private_key),
    )
    async with manager:
        app: Any = Guard(create_app(manager, keys), host_names)
        await serve(app, config, shutdown_trigger=lambda: asyncio.shield(stopped))
        return await stopped


class OneLineFormatter(logging.Formatter):
    """Replaces control characters so that each message stays on one line."""

    def formatMessage(self, record: logging.LogRecord) -> str:  # noqa: N802 - logging's name
        """Format a record's message. Tracebacks are not affected."""
        return re.sub(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]+", " ", super().formatMessage(record))
