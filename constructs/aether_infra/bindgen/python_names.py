"""Chooses the Python names of generated modules, classes and arguments."""

import keyword
import re
from collections.abc import Iterable

from aether_infra.bindgen.provider_schema import Entity

_COMMON = frozenset(
    """
    SENSITIVE fqn get_any_map_attribute get_boolean_attribute get_boolean_map_attribute get_list_attribute
    get_number_attribute get_number_list_attribute get_number_map_attribute get_string_attribute
    get_string_map_attribute interpolation_for_attribute tf_change tf_read tf_schema to_string
    bool float self str
    """.split()  # noqa: SIM905 - a list literal would fill a page
)
"""Members of every generated class, and names that its annotations use."""

_NESTED = "SCHEMA compute_fqn creation_stack interpolation_as_list resolve tf_given"

_ENTITY = """
    PROVIDER add_override cdktf_stack construct_node_metadata friendly_unique_id id_ is_construct
    is_terraform_element node override_logical_id raw_overrides reset_override_logical_id scope tf_arguments
    tf_change_block tf_declare tf_resource_type terraform_generator_metadata terraform_resource_type
    to_hcl_terraform to_metadata to_terraform with_
    """

_RESOURCE = """
    add_move_target connection count depends_on for_each generate_config_for_import has_resource_move import_from
    is_terraform_data_source is_terraform_resource lifecycle move_from_id move_to move_to_id provider provisioners
    terraform_meta_arguments
    """

_PROVIDER = "alias is_terraform_provider meta_attributes terraform_provider_source"

RESERVED = {
    "nested": _COMMON | {*_NESTED.split()},
    "resource": _COMMON | {*_ENTITY.split(), *_RESOURCE.split()},
    "data": _COMMON | {*_ENTITY.split(), *_RESOURCE.split()},
    "provider": _COMMON | {*_ENTITY.split(), *_PROVIDER.split()},
}
"""The names that arguments cannot use, by kind of class. A test compares them with cdktf's members."""


def python_names(names: Iterable[str], reserved: frozenset[str]) -> dict[str, str]:
    """Map the Terraform argument names of one class to Python names. A reserved name gets a trailing underscore."""
    found: dict[str, str] = {}
    for name in sorted(names):
        python = re.sub(r"\W", "_", name).lstrip("_") or "x"
        if python[0].isdigit():
            python = f"x_{python}"
        if keyword.iskeyword(python) or python in reserved or python[0].isupper():  # could shadow a class
            python += "_"
        while python in found.values():
            python += "_"
        found[name] = python
    return found


def camel_case(name: str) -> str:
    """Capitalize the first letter and each letter after `_` or a digit, like CDKTF: `ipv6cidr` becomes `Ipv6Cidr`."""
    return re.sub(r"(^|[\W_]+|(?<=[0-9]))([a-zA-Z0-9]?)", lambda match: match[2].upper(), name)


def module_name(entity: Entity, provider: str) -> str:
    """The type without the provider's local name as a prefix, or `data_` and the full type for a data source."""
    if entity.kind == "provider":
        return "provider"
    name = entity.type if entity.kind == "data" else _remove_prefix(entity.type, provider)
    name = re.sub(r"\W", "_", f"data_{name}" if entity.kind == "data" else name)
    looks_like_data = entity.kind == "resource" and name.startswith(f"data_{provider}_")
    clashes = keyword.iskeyword(name) or name == "provider" or name[:1].isdigit() or looks_like_data
    return f"{name}_resource" if clashes else name


def _remove_prefix(type_: str, provider: str) -> str:
    """Remove the provider's prefix from a type. The types of `google-beta` have the prefix `google`."""
    for prefix in (provider, provider.partition("-")[0]):
        if type_.startswith(f"{prefix}_"):
            return type_.removeprefix(f"{prefix}_")
    return type_


def class_name(entity: Entity, provider: str) -> str:
    """The class name of a resource, data source or provider."""
    if entity.kind == "provider":
        return f"{camel_case(provider)}Provider"
    name = camel_case(module_name(entity, provider))
    return f"_{name}" if name[:1].isdigit() else name


def unique(name: str, taken: set[str]) -> str:
    """Reserve and return the first of `name`, `name2`, `name3`… that is not taken."""
    found = name
    count = 1
    while found in taken:
        count += 1
        found = f"{name}{count}"
    taken.add(found)
    return found
