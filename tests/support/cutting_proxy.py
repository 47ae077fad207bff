"""A TCP proxy between two ports of the loopback interface, which cuts a connection at a chosen byte."""

import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from servers import reserve_port


class Chunk(NamedTuple):
    """Data that is about to pass. Both counts begin when the proxy is armed, and cover all later connections."""

    turn: int
    """Each request and each response is a turn."""
    offset: int
    data: bytes


class CuttingProxy:
    def __init__(self, server_port: int) -> None:
        self.port = reserve_port()
        self._server_port = server_port
        self._lock = threading.Lock()
        self.arm(lambda _: None)

    def arm(self, find_cut: Callable[[Chunk], int | None], before_cut: Callable[[], object] = bool) -> None:
        """Cut once, at the first chunk for which `find_cut` returns how many of its bytes may pass."""
        with self._lock:
            self._find_cut, self._before_cut = find_cut, before_cut
            self.chunks: list[Chunk] = []
            self.has_cut = False
            self._last_source: socket.socket | None = None

    def serve(self, listener: socket.socket) -> None:
        with suppress(OSError):
            while True:
                client, _ = listener.accept()
                threading.Thread(target=self._connect, args=(client, self.chunks), daemon=True).start()

    def _connect(self, client: socket.socket, chunks: list[Chunk]) -> None:
        with client, socket.create_connection(("127.0.0.1", self._server_port)) as server:
            for each in (client, server):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            responses = threading.Thread(target=self._forward, args=(server, client, chunks), daemon=True)
            responses.start()
            self._forward(client, server, chunks)
            responses.join()

    def _forward(self, source: socket.socket, target: socket.socket, chunks: list[Chunk]) -> None:
        with suppress(OSError):
            while data := source.recv(65536):
                length = self._inspect(source, data, chunks)
                target.sendall(data[:length])
                if length is not None:
                    break
        for each in (source, target):
            with suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)

    def _inspect(self, source: socket.socket, data: bytes, chunks: list[Chunk]) -> int | None:
        with self._lock:
            if self.has_cut or chunks is not self.chunks:
                return None
            last = chunks[-1] if chunks else Chunk(-1, 0, b"")
            chunks.append(
                Chunk(last.turn + (source is not self._last_source), last.offset + len(last.data), data)
            )
            self._last_source = source
            length = self._find_cut(chunks[-1])
            if length is not None:
                self.has_cut = True
                self._before_cut()
            return length


@contextmanager
def run_proxy(server_port: int) -> Iterator[CuttingProxy]:
    proxy = CuttingProxy(server_port)
    with socket.create_server(("127.0.0.1", proxy.port)) as listener:
        threading.Thread(target=proxy.serve, args=(listener,), daemon=True).start()
        try:
            yield proxy
        finally:
            listener.shutdown(socket.SHUT_RDWR)
