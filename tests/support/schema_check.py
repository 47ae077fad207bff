"""Validates Terraform JSON against provider schemas, like the part of `terraform validate` that needs no provider.

The schemas come from `terraform providers schema -json`. The check finds unknown types, arguments and blocks,
missing required arguments, assignments to computed attributes, wrong value types, blocks confused with values, wrong
block counts and invalid references. It does not find what a provider's own code checks, such as names, ranges and
conflicting arguments.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from difflib import get_close_matches
from pathlib import Path
from typing import Any

from attrs import Factory, define

from aether_infra.bindgen.provider_schema import REGISTRIES, merge_json

type Document = Mapping[str, Any]

META = {
    "resource": {
        "connection",
        "count",
        "depends_on",
        "for_each",
        "lifecycle",
        "provider",
        "provisioner",
    },
    "data": {"count", "depends_on", "for_each", "lifecycle", "provider"},
    "provider": {"alias", "version"},
}
"""Terraform's meta-arguments."""

SECTIONS = {"resource": "resource_schemas", "data": "data_source_schemas"}

REFERENCE = re.compile(
    r"(?<![\w.\"-])(?P<data>data\.)?(?P<type>[a-z][\w-]*_[\w-]+)\.(?P<name>[A-Za-z_][\w-]*)"
    r"(?P<path>(?:\.[A-Za-z_*][\w-]*|\[[^\[\]]*\])*)"
)
STEP = re.compile(r"\.([A-Za-z_*][\w-]*)|\[([^\[\]]*)\]")


def problems(document: Document, *schemas: Document | Path) -> list[str]:
    """List every schema violation in a document.

    Args:
        document: Terraform JSON. Providers without a schema are skipped.
        schemas: schema documents or their paths. Schemas of the same provider are merged.
    """
    check = _Check(document)
    together: Any = {}
    for each in schemas:
        loaded = json.loads(each.read_text(encoding="utf-8")) if isinstance(each, Path) else each
        together = merge_json(together, loaded["provider_schemas"])
    for source, provider in together.items():
        check.add(source, provider)
    check.run()
    return check.found


@define
class _Check:
    document: Document
    schemas: dict[tuple[str, str], dict[str, Any]] = Factory(dict)
    """Block schemas by section (`resource`, `data` or `provider`) and type."""
    names: dict[str, str] = Factory(dict)
    """Sources of the providers, by their local names."""
    found: list[str] = Factory(list)

    def add(self, source: str, provider: Mapping[str, Any]) -> None:
        name = source.rpartition("/")[2]
        self.names[name] = source
        self.schemas["provider", name] = (provider.get("provider") or {}).get("block") or {}
        for section, key in SECTIONS.items():
            for kind, schema in (provider.get(key) or {}).items():
                self.schemas[section, kind] = schema["block"]

    def run(self) -> None:
        for name, configurations in self.document.get("provider", {}).items():
            if name in self.names:
                for configuration in _as_list(configurations):
                    self.body(
                        "provider",
                        self.schemas["provider", name],
                        configuration,
                        f"provider.{name}",
                        root=True,
                    )
        used = set(self.document.get("provider", {}))
        for section in SECTIONS:
            for kind, named in self.document.get(section, {}).items():
                owner = self._owner(kind)
                used |= {owner} if owner else set()
                for name, arguments in named.items():
                    self._declared(section, kind, arguments, f"{section}.{kind}.{name}", owner)
        self._required(used & self.names.keys())
        for path, text in _strings(self.document, ""):
            self._references(path, text)

    def _owner(self, kind: str) -> str:
        """The local name of a type's provider; empty if there is no schema for it."""
        return next((name for name in self.names if kind == name or kind.startswith(f"{name}_")), "")

    def _required(self, used: set[str]) -> None:
        wanted = self.document.get("terraform", {}).get("required_providers", {})
        for name in sorted(used):
            source = self.names[name]
            stated = str(wanted.get(name, {}).get("source", ""))
            if source not in {stated, *(registry + stated for registry in REGISTRIES)}:
                self.found.append(f"terraform.required_providers.{name}: must have the source of {source}")

    def _declared(self, section: str, kind: str, arguments: Any, path: str, owner: str) -> None:
        schema = self.schemas.get((section, kind))
        if schema is not None:
            self.body(section, schema, arguments, path, root=True)
        elif owner:
            known = [each for part, each in self.schemas if part == section]
            self.found.append(f"{path}: {owner} has no {section} of this type{_suggest(kind, known)}")

    def body(
        self, section: str, schema: Mapping[str, Any], body: Any, path: str, *, root: bool = False
    ) -> None:
        """Check the body of a block."""
        if not isinstance(body, Mapping):
            self.found.append(f"{path}: must be an object, got {_describe(body)}")
            return
        attributes, blocks = schema.get("attributes") or {}, schema.get("block_types") or {}
        dynamic = {name: _as_list(each) for name, each in (body.get("dynamic") or {}).items()}
        ignored = {"//", "dynamic"} | (META[section] if root else set())
        for name, value in body.items():
            if name in attributes:
                self.attribute(attributes[name], value, f"{path}.{name}")
            elif name not in blocks and name not in ignored:
                self.found.append(f"{path}.{name}: does not exist{_suggest(name, {**attributes, **blocks})}")
        for name, attribute in attributes.items():
            if attribute.get("required") and body.get(name) is None:
                self.found.append(f"{path}.{name}: is required")
        for name in dynamic.keys() - blocks.keys():
            self.found.append(f"{path}.dynamic.{name}: there are no such blocks{_suggest(name, blocks)}")
        for name, block in blocks.items():
            self.blocks(section, block, body.get(name), dynamic.get(name, []), f"{path}.{name}")

    def blocks(
        self, section: str, schema: Mapping[str, Any], value: Any, dynamic: list[Any], path: str
    ) -> None:
        """Check the blocks of one type."""
        mode, inner = schema["nesting_mode"], schema.get("block") or {}
        for each in dynamic:
            if not isinstance(each, Mapping) or "for_each" not in each:
                self.found.append(f"{path}: a dynamic block must have for_each")
            else:
                self.body(section, inner, each.get("content") or {}, f"{path}.dynamic")
        bodies = [(path, value)]
        if mode == "map" and isinstance(value, Mapping):
            bodies = [(f"{path}[{label}]", labelled) for label, labelled in value.items()]
        bodies = [
            (f"{where}[{index}]" if isinstance(each, list) else where, body)
            for where, each in bodies
            for index, body in enumerate(_as_list(each))
        ]
        for where, body in bodies:
            self.body(section, inner, body, where)
        least = schema.get("min_items") or 0
        most = 1 if mode in {"single", "group"} else schema.get("max_items") or len(bodies)
        if len(bodies) < least and not dynamic:
            self.found.append(f"{path}: needs {least} block(s) or more, got {len(bodies)}")
        if len(bodies) > most:
            self.found.append(f"{path}: takes {most} block(s) at most, got {len(bodies)}")

    def attribute(self, schema: Mapping[str, Any], value: Any, path: str) -> None:
        """Check the value of an attribute."""
        if value is None:
            return
        if not schema.get("required") and not schema.get("optional"):
            self.found.append(f"{path}: is set by the provider alone")
        elif "nested_type" in schema:
            self.nested(schema["nested_type"], value, path)
        else:
            self.value(schema.get("type", "dynamic"), value, path)

    def nested(self, schema: Mapping[str, Any], value: Any, path: str) -> None:
        """Check an attribute with nested attributes."""
        mode = schema["nesting_mode"]
        if _is_expression(value):
            return
        if mode in {"single", "group"}:
            self.body("", schema, value, path)
        elif isinstance(value, Mapping if mode == "map" else list):
            for key, item in value.items() if mode == "map" else enumerate(value):
                if not _is_expression(item):
                    self.body("", schema, item, f"{path}[{key}]")
        else:
            self.found.append(f"{path}: must be a {mode}, got {_describe(value)}")

    def value(self, type_: Any, value: Any, path: str) -> None:
        """Check a value against a type constraint."""
        if _is_expression(value) or value is None or type_ == "dynamic":
            return
        kind, *details = [type_] if isinstance(type_, str) else type_
        if kind in {"list", "set"} and isinstance(value, list):
            for index, item in enumerate(value):
                self.value(details[0], item, f"{path}[{index}]")
        elif kind == "map" and isinstance(value, Mapping):
            for key, item in value.items():
                self.value(details[0], item, f"{path}[{key}]")
        elif kind == "object" and isinstance(value, Mapping):
            self._fields(details[0], value, path, *details[1:])
        elif not _converts(kind, value):
            self.found.append(f"{path}: must be a {kind}, got {_describe(value)}")

    def _fields(
        self, fields: Mapping[str, Any], value: Mapping[str, Any], path: str, optional: Sequence[str] = ()
    ) -> None:
        """Check that an object sets every field of its type, even if only to null."""
        for name in sorted(fields.keys() - value.keys() - set(optional)):
            self.found.append(f"{path}.{name}: is required, null at least")
        for name, item in value.items():
            if name in fields:
                self.value(fields[name], item, f"{path}.{name}")
            else:
                self.found.append(f"{path}.{name}: does not exist{_suggest(name, fields)}")

    def _references(self, path: str, text: str) -> None:
        """Check that every referenced object is declared and has the referenced attribute."""
        bare = re.search(r"\.(depends_on|replace_triggered_by)\[\d+\]$", path) and "${" not in text
        for expression in [text] if bare else _expressions(text):
            for match in REFERENCE.finditer(expression):
                section = "data" if match["data"] else "resource"
                schema = self.schemas.get((section, match["type"]))
                address = f"{match['data'] or ''}{match['type']}.{match['name']}"
                if schema is None:
                    continue
                if match["name"] not in self.document.get(section, {}).get(match["type"], {}):
                    self.found.append(f"{path}: {address} is not declared")
                    continue
                wrong = _follow(schema, match["path"])
                if wrong:
                    self.found.append(f"{path}: {address} has no {wrong}")


def _follow(block: Mapping[str, Any], path: str) -> str:
    """Follow an attribute path, and return the first name that does not exist; empty if all exist."""
    steps = [match[1] or "[]" for match in STEP.finditer(path)]
    while steps and steps[0] in {"[]", "*"}:  # The instance key of `count` or `for_each`.
        steps.pop(0)
    where: Any = {"block": block}
    for step in steps:
        where = _inside(where, step)
        if where is None:
            return step
        if where == "dynamic":
            break
    return ""


def _inside(where: Any, step: str) -> Any:
    """The schema or type after one step of a path: `dynamic` if it is unknown, None if the step is invalid."""
    index = step in {"[]", "*"}
    if isinstance(where, list):
        kind, inner = where[0], where[1]
        if kind == "object":
            return inner.get(step)
        return inner if index or kind == "map" else None
    if isinstance(where, str):
        return None
    block = where.get("block") or where
    if where.get("nesting_mode") in {"list", "set", "map"}:  # A list index or map key.
        return {"block": block} if index or where["nesting_mode"] == "map" else None
    attribute = (block.get("attributes") or {}).get(step)
    if attribute is None:
        return (block.get("block_types") or {}).get(step)
    return attribute.get("nested_type") or attribute.get("type", "dynamic")


def _strings(value: Any, path: str) -> Iterator[tuple[str, str]]:
    """Every string in a document, with its path."""
    if isinstance(value, str):
        yield path, value
    elif isinstance(value, Mapping):
        for key, item in value.items():
            if key != "//":
                yield from _strings(item, f"{path}.{key}".lstrip("."))
    elif isinstance(value, list):
        for index, item in enumerate(value):
            yield from _strings(item, f"{path}[{index}]")


def _expressions(text: str) -> Iterator[str]:
    """The content of every `${…}` in a string, without the string literals that contain no expression."""
    text = text.replace("$${", "")
    start = text.find("${")
    while start >= 0:
        depth, end = 1, start + 2
        while end < len(text) and depth:
            depth += {"{": 1, "}": -1}.get(text[end], 0)
            end += 1
        yield re.sub(r'(?<!\[)"(?:[^"\\$]|\\.)*"', '""', text[start + 2 : end - 1])
        start = text.find("${", end)


def _is_expression(value: Any) -> bool:
    return isinstance(value, str) and "${" in value.replace("$${", "")


def _converts(type_: str, value: Any) -> bool:
    """Whether Terraform can convert a value to a primitive type."""
    if type_ == "string":
        return isinstance(value, str | int | float)
    if type_ == "bool":
        return isinstance(value, bool) or (isinstance(value, str) and value in {"true", "false"})
    if type_ != "number" or isinstance(value, bool):
        return False
    return (
        isinstance(value, int | float)
        or re.fullmatch(r"-?\d+(\.\d+)?([eE][+-]?\d+)?", str(value)) is not None
    )


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [] if value is None else [value]


def _describe(value: Any) -> str:
    text = json.dumps(value, sort_keys=True)
    return text if len(text) <= 60 else f"{text[:59]}…"


def _suggest(name: str, known: Any) -> str:
    found = get_close_matches(name, list(known), n=1)
    return f" (did you mean {found[0]}?)" if found else ""
