"""Runs a request only once, even if the SDK repeats it.

On a busy host, the Go SDK sometimes loses a response and retries (https://github.com/aws/aws-sdk-go-v2/pull/2949). AWS
handles that with idempotency tokens, and with errors that the provider ignores. moto would create a second resource,
or fail to delete the first one with an error that the provider does not expect.
"""

import sys
from threading import Lock
from typing import Any

from werkzeug.wrappers import Request, Response


class Replay:
    """A WSGI application that responds to a retry with the successful response to the earlier attempt."""

    def __init__(self, application: Any) -> None:
        self.application = application
        self.locks: dict[str, Lock] = {}
        self.responses: dict[str, Response] = {}

    def __call__(self, environ: dict[str, Any], start_response: Any) -> Any:
        request = Request(environ, populate_request=False)
        invocation = request.headers.get("Amz-Sdk-Invocation-Id")  # the same in all attempts
        if not invocation:
            return self.application(environ, start_response)
        with self.locks.setdefault(invocation, Lock()):
            if response := self.responses.get(invocation):
                sys.stderr.write(f"replayed: {request.headers.get('X-Amz-Target', request.path)}\n")
            else:
                response = Response.from_app(self.application, environ, buffered=True)
                if response.status_code < 300:
                    self.responses[invocation] = response
        return response(environ, start_response)
