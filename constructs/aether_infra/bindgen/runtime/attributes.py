"""The descriptors of generated classes.

`display_name = Text(OPTIONAL | COMPUTED)` declares a string argument, and makes `instance.display_name` return a string
token.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Self, cast, overload

import cdktf
from cdktf import Fn, IResolvable, Token

from aether_infra.bindgen.runtime.arguments import (
    BOOL,
    DYNAMIC,
    NUMBER,
    STRING,
    Argument,
    Block,
    Collection,
    Kind,
    Schema,
    Struct,
    Trait,
)

Parent = cdktf.TerraformResource | cdktf.TerraformDataSource | cdktf.ComplexObject
"""A construct or object whose attributes can be referenced."""


class Attribute[Read, Write](Argument):
    """An attribute of a generated class. Reading it returns a token, and assigning to it changes the argument."""

    @overload
    def __get__(self, instance: None, owner: type) -> Self: ...
    @overload
    def __get__(self, instance: object, owner: type) -> Read: ...
    def __get__(self, instance: Any, owner: type) -> Self | Read:
        return self if instance is None else cast("Read", instance.tf_read(self))

    def __set__(self, instance: Any, value: Write | None) -> None:
        instance.tf_change(self, value)

    def refer(self, parent: Parent) -> Read:
        """Return a reference to this attribute of a parent.

        Raises:
            AttributeError: the attribute is write-only.
        """
        if Trait.WRITE_ONLY in self.traits:
            raise AttributeError(f"{self.name} is write-only, so it cannot be referenced")
        return cast("Read", self._read(parent))

    def _read(self, parent: Parent) -> Any:
        match self.kind:
            case Struct(schema=reference, container=container) if issubclass(reference, ObjectReference):
                return reference(parent, self.name, 0 if container else None, in_set=container == "set")
            case Collection(mode, Struct(schema=reference)) if issubclass(reference, ObjectReference):
                if mode == "map":
                    return ObjectMap(parent, self.name, reference)
                return ObjectList(parent, self.name, reference, is_set=mode == "set")
        return parent.interpolation_for_attribute(self.name)


class _Value[Read, Write](Attribute[Read, Write]):
    """A value for which cdktf has a dedicated token type."""

    KIND: ClassVar[Kind]

    def __init__(self, traits: int, name: str = "") -> None:
        super().__init__(self.KIND, traits, name)

    def _read(self, parent: Parent) -> Any:
        return _TOKENS[type(self)](parent, self.name)


class Text(_Value[str, str]):
    """A string."""

    KIND = STRING


class Number(_Value[float, float]):
    """A number."""

    KIND = NUMBER


class Boolean(_Value[IResolvable, bool | IResolvable]):
    """A boolean."""

    KIND = BOOL


class TextList(_Value[list[str], Sequence[str] | IResolvable]):
    """A list of strings."""

    KIND = Collection("list", STRING)


class TextSet(_Value[list[str], Sequence[str] | IResolvable]):
    """A set of strings, which is read as a list."""

    KIND = Collection("set", STRING)


class NumberList(_Value[list[float], Sequence[float] | IResolvable]):
    """A list of numbers."""

    KIND = Collection("list", NUMBER)


class NumberSet(_Value[list[float], Sequence[float] | IResolvable]):
    """A set of numbers, which is read as a list."""

    KIND = Collection("set", NUMBER)


class TextMap(_Value[cdktf.StringMap, Mapping[str, str] | IResolvable]):
    """A map of strings. `lookup(key)` references one value."""

    KIND = Collection("map", STRING)


class NumberMap(_Value[cdktf.NumberMap, Mapping[str, float] | IResolvable]):
    """A map of numbers. `lookup(key)` references one value."""

    KIND = Collection("map", NUMBER)


class BooleanMap(_Value[cdktf.BooleanMap, Mapping[str, bool | IResolvable] | IResolvable]):
    """A map of booleans. `lookup(key)` references one value."""

    KIND = Collection("map", BOOL)


class TextListMap(_Value["ListsByKey", Mapping[str, Sequence[str] | IResolvable] | IResolvable]):
    """A map of string lists. `get(key)` references one list."""

    KIND = Collection("map", Collection("list", STRING))


class ListsByKey(cdktf.StringListMap):
    """A reference to a map of string lists."""

    def get(self, key: str) -> list[str]:
        """Return a reference to one list."""
        return super().get(f'"{key}"')  # cdktf omits the quotes


_TOKENS: Mapping[type, Callable[[Parent, str], Any]] = {
    Text: lambda parent, name: parent.get_string_attribute(name),
    Number: lambda parent, name: parent.get_number_attribute(name),
    Boolean: lambda parent, name: parent.get_boolean_attribute(name),
    TextList: lambda parent, name: parent.get_list_attribute(name),
    TextSet: lambda parent, name: Fn.tolist(parent.get_list_attribute(name)),
    NumberList: lambda parent, name: parent.get_number_list_attribute(name),
    NumberSet: lambda parent, name: Token.as_number_list(Fn.tolist(parent.interpolation_for_attribute(name))),
    TextMap: cdktf.StringMap,
    NumberMap: cdktf.NumberMap,
    BooleanMap: cdktf.BooleanMap,
    TextListMap: ListsByKey,
}


class Anything(Attribute[IResolvable, Any]):
    """A value of any other type, such as a list of lists. `cdktf.property_access` references its items."""

    def __init__(self, traits: int, kind: Kind = DYNAMIC, name: str = "") -> None:
        super().__init__(kind, traits, name)


# Objects


class ObjectReference(Schema, cdktf.ComplexObject):
    """A reference to an object. Each of its attributes is a token."""

    def __init__(self, parent: Parent, name: str, index: int | None = None, *, in_set: bool = False) -> None:
        super().__init__(parent, name, in_set, index)

    def tf_read(self, attribute: Attribute[Any, Any]) -> Any:
        """Return a reference to an attribute. Reading the attribute calls this method."""
        return attribute.refer(self)

    def tf_change(self, attribute: Attribute[Any, Any], value: Any) -> None:
        """Reject an assignment, because a reference is read-only."""
        del value
        raise AttributeError(
            f"{attribute.name} is read-only here: pass it to the constructor of its resource"
        )


class ObjectList[Reference: ObjectReference](cdktf.ComplexList):
    """A reference to a list of objects."""

    def __init__(self, parent: Parent, name: str, reference: type[Reference], *, is_set: bool) -> None:
        self._reference = (parent, name, reference, is_set)
        super().__init__(parent, name, is_set)

    def get(self, index: int) -> Reference:
        """Return a reference to the object at a zero-based index."""
        parent, name, reference, is_set = self._reference
        return reference(parent, name, index, in_set=is_set)


class ObjectMap[Reference: ObjectReference](cdktf.ComplexMap):
    """A reference to a map of objects."""

    def __init__(self, parent: Parent, name: str, reference: type[Reference]) -> None:
        self._reference = (parent, name, reference)
        super().__init__(parent, name)

    def get(self, key: str) -> Reference:
        """Return a reference to one object."""
        parent, name, reference = self._reference
        return reference(parent, f'{name}["{key}"]')


class Object[Reference: ObjectReference, Given: Block](Attribute[Reference, Given | IResolvable]):
    """One object, with its reference class and its input class (`block`). See `Struct` and `Argument`."""

    def __init__(
        self,
        reference: type[Reference],
        block: type[Given],
        traits: int,
        mode: str = "",
        name: str = "",
        *,
        complete: bool = False,
    ) -> None:
        super().__init__(Struct(reference, block, complete, mode), traits, name)


class ComputedObject[Reference: ObjectReference](Attribute[Reference, Any]):
    """One read-only object."""

    def __init__(self, reference: type[Reference], traits: int, mode: str = "", name: str = "") -> None:
        super().__init__(Struct(reference, container=mode), traits, name)


class Objects[Reference: ObjectReference, Given: Block](
    Attribute[ObjectList[Reference], Sequence[Given] | IResolvable]
):
    """A list or set of objects, depending on `mode`. See `Object` for the other arguments."""

    def __init__(
        self,
        reference: type[Reference],
        block: type[Given],
        traits: int,
        mode: str,
        name: str = "",
        *,
        min_items: int = 0,
        max_items: int | None = None,
        complete: bool = False,
    ) -> None:
        kind = Collection(mode, Struct(reference, block, complete))
        super().__init__(kind, traits, name, min_items=min_items, max_items=max_items)


class ComputedObjects[Reference: ObjectReference](Attribute[ObjectList[Reference], Any]):
    """A read-only list or set of objects."""

    def __init__(self, reference: type[Reference], traits: int, mode: str, name: str = "") -> None:
        super().__init__(Collection(mode, Struct(reference)), traits, name)


class ObjectsByKey[Reference: ObjectReference, Given: Block](
    Attribute[ObjectMap[Reference], Mapping[str, Given] | IResolvable]
):
    """A map of objects, or labeled blocks. See `Objects` for the arguments."""

    def __init__(
        self,
        reference: type[Reference],
        block: type[Given],
        traits: int,
        name: str = "",
        *,
        min_items: int = 0,
        max_items: int | None = None,
        complete: bool = False,
    ) -> None:
        kind = Collection("map", Struct(reference, block, complete))
        super().__init__(kind, traits, name, min_items=min_items, max_items=max_items)


class ComputedObjectsByKey[Reference: ObjectReference](Attribute[ObjectMap[Reference], Any]):
    """A read-only map of objects."""

    def __init__(self, reference: type[Reference], traits: int, name: str = "") -> None:
        super().__init__(Collection("map", Struct(reference)), traits, name)
