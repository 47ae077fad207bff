"""Drives headless Chromium through the DevTools protocol."""

import json
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Self
from urllib.request import Request, urlopen

import pytest
import websocket
from servers import TIMEOUT_SECONDS, wait_for

FLAGS = (
    "--headless=new", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run",
    "--disable-background-networking", "--disable-component-update", "--disable-sync", "--remote-debugging-port=0",
    "--remote-allow-origins=*",
)  # fmt: skip


class Page:
    """A browser tab."""

    def __init__(self, address: str) -> None:
        self._socket = websocket.create_connection(address, timeout=TIMEOUT_SECONDS)
        self._serial = 0
        self.errors: list[str] = []
        """Uncaught exceptions, console errors and requests to other origins."""
        self.call("Page.bringToFront")  # Background tabs are not rendered.
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.call(f"{domain}.enable")

    def call(self, method: str, **parameters: Any) -> dict[str, Any]:
        """Send a DevTools command."""
        self._serial += 1
        self._socket.send(json.dumps({"id": self._serial, "method": method, "params": parameters}))
        while True:
            message = json.loads(self._socket.recv())
            if message.get("id") == self._serial:
                assert "error" not in message, message
                result: dict[str, Any] = message["result"]
                return result
            self._record_error(message)

    def _record_error(self, message: dict[str, Any]) -> None:
        parameters = message.get("params", {})
        if message["method"] == "Runtime.exceptionThrown":
            details = parameters["exceptionDetails"]
            self.errors.append(details.get("exception", {}).get("description") or details["text"])
        elif message["method"] == "Log.entryAdded" and parameters["entry"]["level"] == "error":
            self.errors.append(f"{parameters['entry']['text']} {parameters['entry'].get('url', '')}")

    def open(self, url: str) -> Self:
        """Navigate to a URL."""
        self.call("Page.navigate", url=url)
        return self

    def run(self, script: str) -> Any:
        """Evaluate a JavaScript expression."""
        response = self.call("Runtime.evaluate", expression=script, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in response, response
        return response["result"].get("value")

    def until(self, script: str) -> Any:
        """Wait until an expression is truthy, and return its value."""
        deadline = time.monotonic() + TIMEOUT_SECONDS
        while (value := self.run(script)) in (None, False, 0, ""):
            assert time.monotonic() < deadline, f"{script} is not true: {self.run('document.body.innerText')}"
            time.sleep(0.05)
        return value

    def close(self) -> None:
        """Close the DevTools connection."""
        self._socket.close()


@contextmanager
def browser(directory: Path) -> Iterator[Page]:
    """Start a browser and yield a tab. Skips the test if Chromium is not installed."""
    program = shutil.which("chromium") or shutil.which("chromium-browser") or shutil.which("google-chrome")
    if program is None:
        pytest.skip("there is no Chromium on PATH")
    command = [program, *FLAGS, f"--user-data-dir={directory / 'profile'}", "about:blank"]
    log = directory / "browser.log"
    with log.open("wb") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output)
    try:
        address = wait_for(lambda: re.search(rb"listening on ws://([^/]+)/", log.read_bytes()), "Chromium")[1]
        request = Request(f"http://{address.decode()}/json/new?about:blank", method="PUT")
        with urlopen(request, timeout=TIMEOUT_SECONDS) as response:  # noqa: S310 - HTTP
            page = json.load(response)
        opened = Page(page["webSocketDebuggerUrl"])
        try:
            yield opened
        finally:
            opened.close()
    finally:
        process.terminate()
        try:
            process.wait(10)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
