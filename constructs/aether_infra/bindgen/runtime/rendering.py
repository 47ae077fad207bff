"""Renders the arguments of generated classes for cdktf's JSON and HCL output."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import cdktf

from aether_infra.bindgen.runtime.arguments import (
    BOOL,
    NUMBER,
    STRING,
    Argument,
    Block,
    Collection,
    Kind,
    Struct,
    is_token,
)


class Json:
    """Renders Terraform JSON.

    Args:
        wrap: a function to apply to each map. cdktf converts all keys in a provider configuration to snake_case, even
            map keys such as `AWS_PROFILE`, unless the map is wrapped in a token.
    """

    def __init__(self, wrap: Callable[[dict[str, Any]], Any] = dict) -> None:
        self._wrap = wrap

    def body(
        self, schema: Mapping[str, Argument], given: Mapping[str, Any], *, complete: bool = False
    ) -> dict[str, Any]:
        """Render the body of a block from validated arguments. With `complete`, unset arguments become null."""
        body: dict[str, Any] = {}
        dynamic: dict[str, Any] = {}
        for name, argument in schema.items():
            value = given.get(name)
            if value is None:
                if complete:
                    body[argument.name] = self._null()
            elif argument.is_block and is_token(value):
                dynamic[argument.name] = self._dynamic(argument, cdktf.Fn.flatten([value]))
            else:
                body.update(self._entry(argument, value))
        return body | self._dynamics(dynamic)

    def _null(self) -> Any:
        return cdktf.Token.null_value()  # cdktf would drop None

    def _entry(self, argument: Argument, value: Any) -> dict[str, Any]:
        return {argument.name: self.value(argument.kind, value)}

    def _dynamics(self, dynamic: dict[str, Any]) -> dict[str, Any]:
        return {"dynamic": dynamic} if dynamic else {}

    def value(self, kind: Kind, value: Any) -> Any:
        """Render a value. Tokens are left unchanged."""
        if isinstance(kind, Struct) and isinstance(value, Block | Mapping):
            given = value.tf_given() if isinstance(value, Block) else value
            return self.body(kind.schema.tf_schema(), given, complete=kind.complete)
        if isinstance(value, str) or is_token(value):
            return value
        return self._items(kind, value)

    def _items(self, kind: Kind, value: Any) -> Any:
        """Render the items of a map or a list. Any other value is returned as it is."""
        inner = kind.item if isinstance(kind, Collection) else kind
        if isinstance(value, Mapping):
            rendered = {key: self.value(inner, item) for key, item in value.items()}
            return rendered if isinstance(inner, Struct) else self._wrap(rendered)
        if isinstance(value, Sequence):
            return [self.value(inner, item) for item in value]
        return value

    def _dynamic(self, argument: Argument, items: Any) -> dict[str, Any]:
        """Render a dynamic block for a list of objects that is unknown until apply."""
        struct = argument.kind.item if isinstance(argument.kind, Collection) else argument.kind
        assert isinstance(struct, Struct)  # noqa: S101 - only objects can be blocks
        content: dict[str, Any] = {}
        dynamic: dict[str, Any] = {}
        for inner in struct.schema.tf_schema().values():
            if not inner.is_configurable:
                continue
            value = f"{argument.name}.value.{inner.name}"
            if inner.is_block:
                found = f"flatten([try({value}, [])])"
                dynamic[inner.name] = self._dynamic(
                    inner, f"${{[for item in {found} : item if item != null]}}"
                )
            else:
                content |= self._entry(inner, f"${{try({value}, null)}}")
        return {"for_each": items, "content": content | self._dynamics(dynamic)}


class _HclValue(Json):
    """Renders a plain value for HCL."""

    def _null(self) -> Any:
        return "${null}"  # cdktf's HCL writer fails on null


class Hcl(Json):
    """Renders the input of cdktf's HCL writer, which annotates each value with its type."""

    def _entry(self, argument: Argument, value: Any) -> dict[str, Any]:
        if not argument.is_block:
            plain = _HclValue(self._wrap).value(argument.kind, value)
            return {argument.name: {"value": plain, "isBlock": False, **_storage(argument.kind)}}
        block = {"isBlock": True, "type": "struct", "storageClassType": "object"}
        if isinstance(argument.kind, Struct):
            return {argument.name: block | {"value": self.value(argument.kind, value)}}
        if isinstance(argument.kind, Collection) and isinstance(value, Mapping):
            labeled = {f'{argument.name} "{label}"': item for label, item in value.items()}
            return {
                name: block | {"value": self.value(argument.kind.item, item)}
                for name, item in labeled.items()
            }
        return {argument.name: block | {"value": self.value(argument.kind, value), "type": "list"}}

    def _dynamics(self, dynamic: dict[str, Any]) -> dict[str, Any]:
        return {name: {"dynamic": {"value": value}, "isBlock": True} for name, value in dynamic.items()}


def _storage(kind: Kind) -> dict[str, str]:
    """The annotation for a type."""
    names = {STRING: "string", NUMBER: "number", BOOL: "boolean"}
    if kind in names:
        return {"type": "simple", "storageClassType": names[kind]}
    if isinstance(kind, Collection) and kind.item in names:
        mode = "Map" if kind.mode == "map" else "List"
        return {"type": kind.mode, "storageClassType": names[kind.item] + mode}
    return {"type": "any", "storageClassType": "any"}
