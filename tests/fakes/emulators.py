"""Runs a fake cloud API in a separate process."""

import os
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from servers import reserve_port, run_server


class _Server(ThreadingHTTPServer):
    request_queue_size = 128  # Terraform opens many connections at once.


@contextmanager
def run_emulator(script: Path, log: Path) -> Iterator[str]:
    """Run `script PORT` while the context is active, and yield its URL once it accepts connections."""
    port, environment = reserve_port(), os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)}
    command = [sys.executable, str(script), str(port)]
    with log.open("wb") as output, run_server(command, port, env=environment, stdout=output, stderr=output):
        yield f"http://127.0.0.1:{port}"


def serve(api: type[BaseHTTPRequestHandler]) -> None:
    """Serve requests on the port given on the command line, until the parent process exits."""
    threading.Thread(target=_exit_with, args=[os.getppid()], daemon=True).start()
    _Server(("127.0.0.1", int(sys.argv[1])), api).serve_forever()


def _exit_with(parent: int) -> None:
    while os.getppid() == parent:
        time.sleep(1)
    os._exit(0)
