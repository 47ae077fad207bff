"""Runs the jsii kernel in a single Node.js process. Importing this module makes jsii use it.

Each request and response is one line of JSON. jsii converts both with cattrs, which takes longer than Node.js needs to
respond, so the common requests are converted here. Python does not wait for Node.js to start or to load a package, so
it imports its own modules meanwhile. The next request then raises the error of a package that could not be loaded.
"""

import atexit
import json
import os
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import IO, Any, Final, cast

import jsii
from jsii._kernel import types
from jsii._kernel.providers import process
from jsii._kernel.providers.process import _CompleteRequest, _NodeProcess, jdefault, ohook
from jsii.errors import ErrorType, JavaScriptError, JSIIError

from aether_infra.errors import CommandError
from aether_infra.toolkit.fast_cdktf.nodejs import advise_on_node, find_node, is_own_node

NODE_OPTIONS: Final = (
    "--max-old-space-size=4096",  # in MB, like jsii
    "--no-deprecation",
    "--preserve-symlinks",
)
LATE_OPTIMIZATION: Final = ("--invocation-count-for-maglev=10000", "--invocation-count-for-turbofan=60000")
"""By default, V8 optimizes functions that a synthesis hardly calls again. Other versions may reject these options."""
LOAD_SECONDS: Final = 60
"""How long a program that has only imported packages waits at its exit, while Node.js unpacks them into its cache."""
PROGRAM: Final = Path(jsii.__file__).with_name("_embedded") / "jsii/lib__program.js"
APIS: Final = {
    types.CreateRequest: "create",
    types.GetRequest: "get",
    types.InvokeRequest: "invoke",
    types.LoadRequest: "load",
    types.SetRequest: "set",
    types.StaticGetRequest: "sget",
    types.StaticInvokeRequest: "sinvoke",
}
"""The protocol's name for each request."""
CALLBACKS: Final = {"get": types.GetRequest, "invoke": types.InvokeRequest, "set": types.SetRequest}
"""The requests that Node.js can send to an object that is subclassed in Python."""


def _to_json(value: Any) -> Any:
    """Convert a request, or a value within one."""
    if isinstance(value, types.ObjRef):
        return {"$jsii.byref": value.ref} | (
            {"$jsii.interfaces": value.interfaces} if value.interfaces else {}
        )
    if type(value) in APIS:
        return {"api": APIS[type(value)], **_read_fields(value)}
    if isinstance(value, (_CompleteRequest, types.CompleteRequest, types.Override)):
        return _read_fields(value)
    return jdefault(value)  # type: ignore[no-untyped-call]


def _read_fields(value: Any) -> dict[str, Any]:
    return {field.name: getattr(value, field.name) for field in value.__attrs_attrs__}


_encode: Final = json.JSONEncoder(default=_to_json, check_circular=False).encode
_decode: Final = json.JSONDecoder(object_hook=ohook).decode


class FastKernel(_NodeProcess):
    """Replaces jsii's handle to the Node.js process."""

    def start(self) -> None:
        """Start the process."""
        node = find_node()
        options = NODE_OPTIONS + (LATE_OPTIMIZATION if is_own_node(node) else ())
        try:
            self._process = subprocess.Popen(  # noqa: S603 - runs this package's script
                [node, *options, Path(__file__).with_name("kernel.cjs"), PROGRAM],
                env=os.environ | {"JSII_AGENT": "Python"},
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                process_group=0 if os.name == "posix" else None,  # so that Ctrl-C only reaches Python
            )
        except OSError as error:
            raise CommandError(
                f"cannot start Node.js, {node}: {error.strerror}. {advise_on_node()}"
            ) from None
        self._requests = cast("IO[bytes]", self._process.stdin)
        self._responses = cast("IO[bytes]", self._process.stdout)
        atexit.register(self.stop)
        self._unread = 1  # the handshake
        if os.name == "posix":  # Otherwise both processes would wait for the same responses.
            os.register_at_fork(before=self._catch_up)

    def send(self, request: Any, response_type: Any) -> Any:
        """Send a request, and return the response or a callback."""
        # The archive of a zipped package is a temporary file, which jsii deletes when this method returns.
        if type(request) is types.LoadRequest and Path(request.tarball).parent.name == "_jsii":
            self._write(request)
            self._unread += 1
            return None  # jsii ignores this response
        self._catch_up()
        if type(request) not in APIS and type(request) is not _CompleteRequest:
            return super().send(request, response_type)
        self._write(request)
        response = self._read()
        if callback := response.get("callback"):
            requests = {name: kind(**callback[name]) for name, kind in CALLBACKS.items() if name in callback}
            return types.Callback(cbid=callback["cbid"], cookie=callback["cookie"], **requests)
        if response_type is types.CreateResponse:
            return types.CreateResponse(ref=response["ok"].ref)
        return response_type(**response["ok"])

    def _catch_up(self) -> None:
        """Read the responses for which nothing has waited yet."""
        while self._unread:
            self._unread -= 1
            self._read()

    def _write(self, request: Any) -> None:
        with suppress(BrokenPipeError):  # `_read` reports why Node.js has exited
            self._requests.write(f"{_encode(request)}\n".encode())
            self._requests.flush()

    def _read(self) -> Any:
        line = self._responses.readline()
        if not line:
            raise JSIIError(f"Node has exited with code {self._process.wait()}")
        response = _decode(line.decode())
        if "error" in response:
            error = JSIIError if response.get("name") == ErrorType.JSII_FAULT.value else RuntimeError
            raise error(response["error"]) from JavaScriptError(response.get("stack", ""))  # type: ignore[no-untyped-call]
        return response

    def stop(self) -> None:
        """Stop the process."""
        atexit.unregister(self.stop)
        if hasattr(self, "_responses") and not self._responses.closed:
            with suppress(subprocess.TimeoutExpired, ValueError):  # it may still be indexing new packages
                self._process.communicate(timeout=LOAD_SECONDS if self._unread else 1)


if PROGRAM.exists():  # jsii has no public hook for this
    process._NodeProcess = FastKernel  # type: ignore[misc]  # noqa: SLF001
