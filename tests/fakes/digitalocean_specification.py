"""Validates requests to DigitalOcean against its OpenAPI specification.

No package ships it, so set `$DIGITALOCEAN_OPENAPI` to a checkout of https://github.com/digitalocean/openapi.
"""

import os
import re
from collections.abc import Iterator
from functools import cache, reduce
from operator import getitem
from pathlib import Path
from typing import Any

import yaml
from jsonschema import Draft4Validator


@cache
def read(file: Path) -> Any:
    return yaml.safe_load(file.read_text("utf-8"))


def resolve(value: Any, file: Path) -> Any:
    """Inline all `$ref` entries, including those in places where JSON Schema does not allow them."""
    if isinstance(value, dict) and "$ref" in value:
        name, _, pointer = value["$ref"].partition("#/")
        file = file.parent / (name or file.name)
        return resolve(reduce(getitem, pointer.split("/") if pointer else (), read(file)), file)
    if isinstance(value, dict):
        return {name: resolve(item, file) for name, item in value.items()}
    return [resolve(item, file) for item in value] if isinstance(value, list) else value


def without_empty(value: Any) -> Any:
    """Drop empty values, which the Go client sends for unset fields."""
    if isinstance(value, dict):
        return {name: without_empty(item) for name, item in value.items() if item not in (None, "")}
    return [without_empty(item) for item in value] if isinstance(value, list) else value


def as_specified(path: str, body: Any) -> Any:
    """Undo the ways in which DigitalOcean's own Go client deviates from the specification."""
    if "volumes" in body:
        body["volumes"] = [each["id"] for each in body["volumes"]]
    for rule in body.get("outbound_rules", ()):
        if rule["protocol"] == "icmp":
            rule.setdefault("ports", "0")
    body.get("notifications", body.get("alerts", {})).setdefault("slack", [])
    return body | {"method": "GET"} if path == "/v2/uptime/checks" else body


def find_problems(method: str, path: str, body: Any) -> Iterator[str]:
    """Yield the problems with a request, if the specification is available."""
    if not os.environ.get("DIGITALOCEAN_OPENAPI"):
        return
    directory = Path(os.environ["DIGITALOCEAN_OPENAPI"], "specification")
    paths = read(directory / "DigitalOcean-public.v2.yaml")["paths"]
    found = [each for each in paths if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", each), path)]
    operation = paths[min(found, key=lambda each: each.count("{"))].get(method.lower()) if found else None
    if operation is None:
        yield f"the specification has no {method} {path}"
        return
    file = directory / operation["$ref"]
    if body and "requestBody" in read(file):
        validator = Draft4Validator(
            resolve(read(file)["requestBody"]["content"]["application/json"]["schema"], file)
        )
        for error in validator.iter_errors(as_specified(path, without_empty(body))):
            for each in error.context or [error]:
                yield f"the specification rejects {each.json_path}: {each.message[-300:]}"
