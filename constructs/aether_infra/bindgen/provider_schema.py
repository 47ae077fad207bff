"""Parses the output of `terraform providers schema -json`.

Source: https://developer.hashicorp.com/terraform/cli/commands/providers/schema#json-output (as of 2026-11).
"""

import fnmatch
import json
from collections.abc import Iterable, Mapping, Sequence
from difflib import get_close_matches
from typing import Any

from attrs import evolve, frozen

from aether_infra.errors import AetherInfraError

REGISTRIES = ("registry.terraform.io/", "registry.opentofu.org/")
"""The default registries of Terraform and OpenTofu."""


class SchemaError(AetherInfraError):
    """The input is not a provider schema, or lacks a requested provider or type."""


@frozen
class Collection:
    """A list, set or map."""

    mode: str
    """`list`, `set` or `map`."""
    item: Type


@frozen
class Structure:
    """An object with named fields."""

    fields: tuple[Field, ...]
    """Sorted by name."""
    is_configurable: bool
    """Whether it can be passed as an argument, which may be an empty object."""
    complete: bool = False
    """Whether a value must set every field, with `null` for absent ones. This applies to plain object types."""
    description: str = ""

    @property
    def arguments(self) -> list[Field]:
        """The fields that are arguments, required ones first."""
        arguments = (field for field in self.fields if field.is_configurable)
        return sorted(arguments, key=lambda field: not field.required)


Type = str | Collection | Structure
"""The primitive types `string`, `number`, `bool` and `dynamic` are represented by their names."""


@frozen(kw_only=True)
class Field:
    """An attribute or a nested block type."""

    name: str
    type: Type
    required: bool = False
    optional: bool = False
    computed: bool = False
    sensitive: bool = False
    deprecated: bool = False
    write_only: bool = False
    block: bool = False
    """Whether it is written in block syntax."""
    single: bool = False
    """Whether it is a list or set of at most one block."""
    min_items: int = 0
    max_items: int | None = None
    description: str = ""

    @property
    def is_configurable(self) -> bool:
        """Whether it is an argument rather than a read-only attribute."""
        return self.required or self.optional


@frozen(kw_only=True)
class Entity:
    """A resource, a data source, or the provider configuration."""

    kind: str
    """`resource`, `data` or `provider`."""
    type: str
    """The Terraform type name."""
    structure: Structure
    deprecated: bool = False


@frozen(kw_only=True)
class Provider:
    """The schema of one provider."""

    source: str
    """Its source address without the default registry, such as `oracle/oci`."""
    entities: tuple[Entity, ...]
    """Its configuration, then its resources, then its data sources, each sorted by type."""
    ignored: Mapping[str, int]
    """The number of entries in each section of the schema that CDKTF does not support."""

    @property
    def name(self) -> str:
        """Its local name, such as `oci`."""
        return self.source.rpartition("/")[2]


def read(text: str | bytes, source: str | None = None, *more: str | bytes) -> Provider:
    """Parse the schema of the provider with the address `source`, which is optional if there is only one.

    The JSON documents in `more` are merged into the first.

    Raises:
        SchemaError: a document is not a provider schema, or the provider is missing.
    """
    schemas: dict[str, Any] = {}
    for each in (text, *more):
        schemas = merge_json(schemas, _providers(each))
    address = _find_address(schemas, source)
    schema = schemas[address]
    plural = {"resource": "resource_schemas", "data": "data_source_schemas"}
    try:
        entities = [_entity("provider", address.rpartition("/")[2], schema.get("provider") or {})]
        for kind, key in plural.items():
            entities += [_entity(kind, name, one) for name, one in sorted((schema.get(key) or {}).items())]
    except (AttributeError, KeyError, TypeError) as error:
        raise SchemaError(f"the schema of {address} has an unexpected format: {error!r}") from error
    known = {"provider", *plural.values()}
    ignored = {key: len(value) for key, value in sorted(schema.items()) if key not in known and value}
    return Provider(source=_short(address), entities=tuple(entities), ignored=ignored)


def _providers(text: str | bytes) -> dict[str, Any]:
    try:
        return dict(json.loads(text)["provider_schemas"])
    except (ValueError, KeyError, TypeError) as error:
        message = "not a provider schema: create one with `terraform providers schema -json`"
        raise SchemaError(message) from error


def merge_json(one: Any, other: Any) -> Any:
    """Merge two JSON values recursively. The second one wins a conflict."""
    if isinstance(one, dict) and isinstance(other, dict):
        return one | {key: merge_json(one.get(key), value) for key, value in other.items()}
    if isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
        return [merge_json(*pair) for pair in zip(one, other, strict=True)]
    return other


def _short(address: str) -> str:
    """Remove the host of a default registry from a source address."""
    for registry in REGISTRIES:
        address = address.removeprefix(registry)
    return address


def _find_address(schemas: Mapping[str, object], source: str | None) -> str:
    known = {_short(address): address for address in sorted(schemas)}
    if source is None and len(known) == 1:
        return next(iter(known.values()))
    if source and (address := known.get(_short(source.lower()))):
        return address
    problem = f"provider {source} not found" if source else "select a provider with --provider"
    raise SchemaError(f"{problem}; the schema has {', '.join(known) or 'none'}")


def select_entities(provider: Provider, patterns: Sequence[str]) -> tuple[Entity, ...]:
    """Select the provider configuration, and the types that match glob patterns. No pattern selects everything.

    `data.aws_vpc` matches the data source. `aws_vpc` matches the resource, or else the data source.

    Raises:
        SchemaError: a pattern matches nothing.
    """
    if not patterns:
        return provider.entities
    configuration, *others = provider.entities
    names = {f"data.{each.type}" if each.kind == "data" else each.type: each for each in others}
    chosen: set[str] = set()
    problems = []
    for pattern in patterns:
        found = fnmatch.filter(names, pattern) or fnmatch.filter(names, f"data.{pattern}")
        chosen.update(found)
        if not found:
            problems.append(f"{provider.source} has no {pattern}{_suggest(pattern, names)}")
    if problems:
        raise SchemaError("\n".join(problems))
    return configuration, *(entity for name, entity in names.items() if name in chosen)


def _suggest(name: str, known: Iterable[str]) -> str:
    near = get_close_matches(name, known, n=1)
    return f" (did you mean {near[0]}?)" if near else ""


def _entity(kind: str, type_: str, schema: Mapping[str, Any]) -> Entity:
    block = schema.get("block") or {}
    return Entity(
        kind=kind, type=type_, structure=_structure(block), deprecated=bool(block.get("deprecated"))
    )


def _structure(block: Mapping[str, Any], *, configurable: bool = False) -> Structure:
    attributes = [_attribute(name, one) for name, one in (block.get("attributes") or {}).items()]
    blocks = [_block(name, one) for name, one in (block.get("block_types") or {}).items()]
    fields = tuple(sorted([*attributes, *blocks], key=lambda field: field.name))
    configurable = configurable or not fields or any(field.is_configurable for field in fields)
    return Structure(fields, configurable, description=str(block.get("description") or ""))


def _nest(structure: Structure, mode: str) -> Type:
    return structure if mode in {"single", "group"} else Collection(mode, structure)


def _attribute(name: str, schema: Mapping[str, Any]) -> Field:
    configurable = bool(schema.get("required") or schema.get("optional"))
    if nested := schema.get("nested_type"):
        type_ = _nest(_structure(nested, configurable=configurable), nested["nesting_mode"])
    else:
        type_ = _type(schema.get("type"), configurable=configurable)
    return Field(
        name=name,
        type=type_,
        required=bool(schema.get("required")),
        optional=bool(schema.get("optional")),
        computed=bool(schema.get("computed")),
        sensitive=bool(schema.get("sensitive")),
        deprecated=bool(schema.get("deprecated")),
        write_only=bool(schema.get("write_only")),
        description=str(schema.get("description") or ""),
    )


def _block(name: str, schema: Mapping[str, Any]) -> Field:
    block = schema.get("block") or {}
    mode = schema["nesting_mode"]
    structure = _structure(block)
    min_items = schema.get("min_items") or 0
    max_items = schema.get("max_items") or None
    return Field(
        name=name,
        type=_nest(structure, mode),
        required=structure.is_configurable and min_items > 0,
        optional=structure.is_configurable and min_items == 0,
        computed=not structure.is_configurable,
        deprecated=bool(block.get("deprecated")),
        block=True,
        single=mode in {"list", "set"} and max_items == 1,
        min_items=min_items,
        max_items=max_items,
        description=structure.description,
    )


def _type(constraint: Any, *, configurable: bool) -> Type:
    """Parse a JSON type constraint, such as `["list", "string"]`."""
    match constraint:
        case "string" | "number" | "bool" | "dynamic":
            return str(constraint)
        case ["list" | "set" | "map" as mode, item]:
            return Collection(mode, _type(item, configurable=configurable))
        case ["object", dict() as attributes, *_]:
            flag = "optional" if configurable else "computed"
            block = {"attributes": {name: {"type": type_, flag: True} for name, type_ in attributes.items()}}
            return evolve(_structure(block), complete=True)
        case _:
            return "dynamic"  # a tuple, or a type from a future Terraform version
