"""Validates requests to Google against the discovery documents that `google-api-python-client` ships."""

import json
import re
from collections.abc import Iterator, Mapping
from functools import cache
from importlib.resources import files
from typing import Any

DOCUMENTS = {"logging": "logging.v2", "tags": "cloudresourcemanager.v3"}
TYPES: Mapping[str, Any] = {"array": list, "boolean": bool, "object": dict, "string": str}


@cache
def read_document(api: str) -> dict[str, Any]:
    """Read the discovery document of an API, such as `compute`."""
    name = f"discovery_cache/documents/{DOCUMENTS.get(api, f'{api}.v1')}.json"
    document: dict[str, Any] = json.loads(files("googleapiclient").joinpath(name).read_text("utf-8"))
    return document


@cache
def read_methods(api: str) -> list[tuple[re.Pattern[str], dict[str, Any]]]:
    """List an API's methods, each with a pattern for its request line without the version."""
    methods, resources = [], [read_document(api)]
    while resources:
        resource = resources.pop()
        resources += resource.get("resources", {}).values()
        for method in resource.get("methods", {}).values():
            path = re.sub(r"^(?:dns/)?v\d/", "", method.get("flatPath", method["path"]))
            pattern = re.sub(r"\{(\w+)\}", r"(?P<\1>[^/:]+)", path)
            methods.append((re.compile(f"{method['httpMethod']} {pattern}"), method))
    return methods


def find_problems(api: str, line: str, query: Mapping[str, str], body: Any) -> Iterator[str]:
    """Yield the problems with a request, such as `POST projects/shop/global/networks`."""
    found = [(match, method) for pattern, method in read_methods(api) if (match := pattern.fullmatch(line))]
    if not found:
        yield f"{api} has no method {line}"
        return
    match, method = found[0]
    given = {**query, **match.groupdict()}
    for name, parameter in method.get("parameters", {}).items():
        if name in given:
            yield from _check_string(parameter, given[name], name)
        elif parameter.get("required") and parameter["location"] == "query":
            yield f"{name} is required"
    if "request" in method and body:
        yield from _check_value(api, method["id"], method["request"], body, method["id"])


def _check_value(api: str, method: str, schema: Mapping[str, Any], value: Any, path: str) -> Iterator[str]:
    schema = read_document(api)["schemas"][schema["$ref"]] if "$ref" in schema else schema
    if value is None or value == "":  # equivalent to omitting it
        return
    if "int" not in schema.get("format", "") and not isinstance(value, TYPES.get(schema["type"], object)):
        yield f"{path} must be of type {schema['type']}, got {value!r}"
    elif schema["type"] == "array":
        for item in value:
            yield from _check_value(api, method, schema["items"], item, path)
    elif schema["type"] == "object":
        fields = schema.get("properties", {})
        required = [
            name for name in fields if method in fields[name].get("annotations", {}).get("required", ())
        ]
        # A patch keeps the fields that it omits, though the annotations list some of them as required. Source:
        # https://cloud.google.com/compute/docs/reference/rest/v1/firewalls/patch (JSON merge patch)
        if method.endswith(".patch"):
            required = []
        yield from (f"{path}.{name} is required" for name in required if name not in value)
        for name, item in value.items():  # Compute Engine ignores unknown fields
            if field := fields.get(name, schema.get("additionalProperties")):
                yield from _check_value(api, method, field, item, f"{path}.{name}")
    elif isinstance(value, str):
        yield from _check_string(schema, value, path)


def _check_string(schema: Mapping[str, Any], value: str, path: str) -> Iterator[str]:
    if value.upper() not in map(str.upper, schema.get("enum", [value])):
        yield f"{path} must be one of {schema['enum']}, got {value!r}"
    if "pattern" in schema and not re.fullmatch(schema["pattern"], value):
        yield f"{path} must match {schema['pattern']}, got {value!r}"
