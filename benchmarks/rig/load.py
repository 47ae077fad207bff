"""Clients: open-loop ones that record each request, and closed-loop ones that measure a capacity."""

import asyncio
import re
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http import HTTPStatus
from itertools import repeat

from attrs import define
from local_cluster import GATEWAY, OPERATOR_KEY

TIMEOUT_SECONDS = 10
type Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


@define
class Request:
    """A request. Its status is None while it is pending, and 0 if no response came in time."""

    sent_at: float
    status: int | None = None
    seconds: float = 0
    """How long it has taken, once it has a status."""

    @property
    def has_failed(self) -> bool:
        """Whether it has ended without success."""
        return self.status not in {None, HTTPStatus.OK}


async def _take_connection(idle: list[Connection]) -> Connection:
    while idle:
        reader, writer = idle.pop()
        if not (reader.at_eof() or reader.exception()):
            return reader, writer
        writer.close()
    return await asyncio.open_connection(GATEWAY, 80)


async def _exchange(path: str, idle: list[Connection]) -> int:
    """Send a request on a kept connection. A library's client would take the nodes' CPU during an overload."""
    reader, writer = await _take_connection(idle)
    with ExitStack() as cleanup:
        cleanup.callback(writer.close)
        writer.write(f"GET {path} HTTP/1.1\r\nHost: {GATEWAY}\r\nX-API-Key: {OPERATOR_KEY}\r\n\r\n".encode())
        head = (await reader.readuntil(b"\r\n\r\n")).lower()
        if length := re.search(rb"content-length: (\d+)", head):
            await reader.readexactly(int(length[1]))
            if b"connection: close" not in head:
                cleanup.pop_all()
                idle.append((reader, writer))
    return int(head.split()[1])


async def _send(path: str, request: Request, idle: list[Connection]) -> None:
    try:
        async with asyncio.timeout(TIMEOUT_SECONDS):
            status = await _exchange(path, idle)
    except TimeoutError, ConnectionError, asyncio.IncompleteReadError:
        status = 0
    request.seconds = time.monotonic() - request.sent_at
    request.status = status


@contextmanager
def open_loop(path: str | Iterator[str], rate: float, requests: list[Request]) -> Iterator[None]:
    """Send requests to the load balancer at a fixed rate, and add them to a list. The last ones end after the block."""
    paths = repeat(path) if isinstance(path, str) else path
    stopped = threading.Event()

    async def send_all() -> None:
        due = time.monotonic()
        idle: list[Connection] = []
        async with asyncio.TaskGroup() as tasks:
            while not stopped.is_set() and (next_path := next(paths, None)):
                requests.append(Request(time.monotonic()))
                tasks.create_task(_send(next_path, requests[-1], idle))
                due += 1 / rate
                await asyncio.sleep(due - time.monotonic())
        for _, writer in idle:
            writer.close()

    threading.Thread(target=asyncio.run, args=[send_all()], daemon=True).start()
    try:
        yield
    finally:
        stopped.set()


def closed_loop(url: str, connections: int, seconds: int, key: str = OPERATOR_KEY) -> float:
    """Keep some connections busy, and return the successful requests per second."""
    command = ["wrk", "-t1", f"-c{connections}", f"-d{seconds}", "-H", f"X-API-Key: {key}", url]
    output = subprocess.check_output(command, text=True, timeout=seconds + 60)
    total = int(re.findall(r"(\d+) requests in", output)[0])
    failed = sum(map(int, re.findall(r"Non-2xx or 3xx responses: (\d+)", output)))
    if total == failed:
        raise SystemExit(f"No request succeeded:\n{output}")
    return float(re.findall(r"Requests/sec: +(\S+)", output)[0]) * (total - failed) / total
