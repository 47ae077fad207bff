"""Load for a node that costs its client little."""

import socket

BURST = 200


def send_burst(address: str, port: int, path: str, key: str) -> None:
    """Pipelined requests cost the node much more CPU than the client."""
    head = f"GET {path} HTTP/1.1\r\nHost: shop\r\nX-API-Key: {key}\r\n"
    with socket.create_connection((address, port), 60) as client:
        client.sendall((f"{head}\r\n" * BURST + f"{head}Connection: close\r\n\r\n").encode())
        while client.recv(2**16):
            pass
