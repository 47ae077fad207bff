"""Translates the CBOR protocol, in which the provider calls CloudWatch, to the JSON protocol that moto knows.

Source: https://smithy.io/2.0/additional-specs/protocols/smithy-rpc-v2.html (as of 2027-01).
"""

import json
import re
from datetime import UTC, datetime
from typing import Any

import cbor2
from moto.core.utils import get_service_model
from werkzeug.test import EnvironBuilder
from werkzeug.wrappers import Request, Response

PATH = re.compile(r"/service/(GraniteServiceVersion20100801)/operation/(\w+)")


def with_cbor(application: Any) -> Any:
    """Wrap a WSGI application."""

    def call(environ: dict[str, Any], start_response: Any) -> Any:
        request = Request(environ, populate_request=False)
        if not (found := PATH.fullmatch(request.path)):
            return application(environ, start_response)
        translated = EnvironBuilder(
            method="POST",
            base_url=request.host_url,
            headers={
                "Authorization": request.headers["Authorization"],
                "X-Amz-Target": f"{found[1]}.{found[2]}",
            },
            content_type="application/x-amz-json-1.0",
            data=json.dumps(cbor2.loads(request.data) if request.data else {}),
        )
        response = Response.from_app(application, translated.get_environ(), buffered=True)
        body = json.loads(response.data or "{}")
        if response.status_code == 200:
            body = _restore_types(
                body, get_service_model("cloudwatch").operation_model(found[2]).output_shape
            )
        response.data = cbor2.dumps(body, datetime_as_timestamp=True)
        response.headers.update({"Content-Type": "application/cbor", "Smithy-Protocol": "rpc-v2-cbor"})
        return response(environ, start_response)

    return call


def _restore_types(value: Any, shape: Any) -> Any:
    """JSON has only numbers for timestamps and for floats."""
    match getattr(shape, "type_name", None):
        case "structure":
            return {name: _restore_types(each, shape.members.get(name)) for name, each in value.items()}
        case "list":
            return [_restore_types(each, shape.member) for each in value]
        case "timestamp":
            return datetime.fromtimestamp(value, UTC)
        case "double":
            return float(value)
    return value
