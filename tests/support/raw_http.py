"""Reads HTTP responses from a socket, for the tests that must control each byte of a request."""

import socket
from http.client import HTTPResponse


def read_response(client: socket.socket, method: str = "GET") -> HTTPResponse:
    with HTTPResponse(client, method=method) as response:
        response.begin()
        response.text = response.read().decode()
        return response
