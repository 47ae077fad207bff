"""Describes and validates the arguments of generated classes.

A value is valid if Terraform would accept it. Tokens and expressions (`${…}`) are always valid, because they are
unknown until apply. All problems of one object are reported together.
"""

from __future__ import annotations  # `inspect.signature` would evaluate names that only type checkers import.

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import IntFlag, auto
from typing import TYPE_CHECKING, Any, ClassVar

from attrs import evolve, fields_dict, frozen

from aether_infra.cluster.tokens import LIST_TOKEN, TOKEN, is_unknown_number
from aether_infra.config.problems import join_path, show, suggest
from aether_infra.errors import AetherInfraError, Problem, list_problems


class Trait(IntFlag):
    """The schema's flags for an argument."""

    REQUIRED = auto()
    OPTIONAL = auto()
    COMPUTED = auto()
    """The provider sets it. Without `OPTIONAL`, it is read-only."""
    SECRET = auto()
    """It is sensitive, so errors and `repr` do not show its value."""
    DEPRECATED = auto()
    WRITE_ONLY = auto()
    """Terraform never stores it, so it cannot be referenced."""
    BLOCK = auto()
    """It is written in block syntax."""


class ArgumentError(AetherInfraError, TypeError):
    """A generated class got arguments that Terraform would reject.

    Args:
        subject: the class name, followed by the construct id if there is one.
        problems: every problem that was found.
    """

    def __init__(self, subject: str, problems: Iterable[Problem]) -> None:
        self.subject = subject
        self.problems: tuple[Problem, ...] = tuple(problems)
        super().__init__(subject, self.problems)

    def __str__(self) -> str:
        return list_problems(self.subject, self.problems)


def is_token(value: object) -> bool:
    """Whether a value is unknown until apply."""
    match value:
        case str():
            return "${" in value
        case [str() as only]:
            return bool(LIST_TOKEN.match(only))
        case Mapping():
            return any(isinstance(key, str) and TOKEN.match(key) for key in value)
        case _:
            return not isinstance(value, type) and callable(getattr(value, "resolve", None))


@frozen
class Scalar:
    """A primitive type, or `dynamic`."""

    name: str
    """The Terraform type name."""
    description: str
    """The type's name in error messages."""
    plural: str

    def check(self, value: object, path: str, *, secret: bool) -> Iterator[Problem]:
        """Yield the problems of a value."""
        if not self._fits(value):
            yield _type_problem(self, value, path, secret=secret)

    def _fits(self, value: object) -> bool:
        match self.name:
            case "string":
                return isinstance(value, str)
            case "bool":
                return isinstance(value, bool)
            case "number":
                return isinstance(value, int | float) and not isinstance(value, bool) and math.isfinite(value)
        return True


@frozen
class Collection:
    """A list, set or map type."""

    mode: str
    """`list`, `set` or `map`."""
    item: Kind

    @property
    def description(self) -> str:
        """The type's name in error messages."""
        return f"a {'mapping of strings to' if self.mode == 'map' else 'sequence of'} {self.item.plural}"

    @property
    def plural(self) -> str:
        """The plural of `description`."""
        return f"{'mappings of strings to' if self.mode == 'map' else 'sequences of'} {self.item.plural}"

    def check(self, value: object, path: str, *, secret: bool) -> Iterator[Problem]:
        """Yield the problems of a value and its items."""
        pairs: Iterable[tuple[str | int, object]]
        if self.mode == "map" and isinstance(value, Mapping) and all(isinstance(key, str) for key in value):
            pairs = value.items()
        elif self.mode != "map" and isinstance(value, Sequence) and not isinstance(value, str | bytes):
            pairs = enumerate(value)
        else:
            yield _type_problem(self, value, path, secret=secret)
            return
        for key, item in pairs:
            if not is_token(item):
                yield from self.item.check(item, join_path(path, key), secret=secret)


@frozen
class Struct:
    """An object type: a nested block or a nested attribute."""

    schema: type[Schema]
    block: type[Block] | None = None
    """The input class, or None if the object is read-only."""
    complete: bool = False
    """Whether Terraform requires every attribute, with `null` for absent ones."""
    container: str = ""
    """`list` or `set` if Terraform wraps this single object in one."""

    @property
    def description(self) -> str:
        """The type's name in error messages."""
        return self.block.__name__ if self.block else "an object"

    @property
    def plural(self) -> str:
        """The same as `description`."""
        return self.description

    def check(self, value: object, path: str, *, secret: bool) -> Iterator[Problem]:
        """Yield the problems of a value. A `Block` has already validated its own arguments."""
        if self.block and isinstance(value, Mapping):
            for problem in check(self.schema.tf_schema(), value):
                yield evolve(problem, path=f"{path}.{problem.path}")
        elif self.block is None or not isinstance(value, self.block):
            yield _type_problem(self, value, path, secret=secret)


Kind = Scalar | Collection | Struct

STRING = Scalar("string", "a string", "strings")
NUMBER = Scalar("number", "a number", "numbers")
BOOL = Scalar("bool", "True or False", "True or False")
DYNAMIC = Scalar("dynamic", "anything", "anything")


def _type_problem(kind: Kind, value: object, path: str, *, secret: bool) -> Problem:
    if secret:
        return Problem(path, f"must be {kind.description}, got a sensitive value of another type")
    return Problem(path, f"must be {kind.description}, got {_describe_value(value)}", _hint(kind, value))


def _describe_value(value: object) -> str:
    if isinstance(value, str | bool | int | float | Mapping | list | tuple | None):
        return show(value)
    return type(value).__name__ if isinstance(value, Block) else f"an object of {type(value).__name__}"


def _hint(kind: Kind, value: object) -> str:
    """Suggest how to fix a value."""
    match kind, value:
        case Collection(mode="list" | "set"), str() | int() | float() | Block():
            return "put it in a list"
        case Scalar("string"), int() | float() if is_unknown_number(value):
            return "this is a number token: convert it with cdktf.Fn.tostring"
        case Scalar("string"), int() | float() if not isinstance(value, bool):
            return f'write "{value}"'
        case _:
            return ""


class Argument:
    """The schema of one argument or attribute.

    Args:
        kind: its type.
        traits: a combination of `Trait` flags.
        name: the Terraform name, if it differs from the Python name.
        min_items: the minimum number of blocks.
        max_items: the maximum number of blocks, or None for no limit.
    """

    def __init__(
        self, kind: Kind, traits: int, name: str = "", *, min_items: int = 0, max_items: int | None = None
    ) -> None:
        self.kind = kind
        self.traits = Trait(traits)
        self.name = name
        self.min_items = min_items
        self.max_items = max_items

    def __set_name__(self, owner: type, name: str) -> None:
        self.python_name = name
        self.name = self.name or name

    @property
    def is_configurable(self) -> bool:
        """Whether it is an argument rather than a read-only attribute."""
        return bool(self.traits & (Trait.REQUIRED | Trait.OPTIONAL))

    @property
    def is_block(self) -> bool:
        """Whether it is written in block syntax."""
        return Trait.BLOCK in self.traits

    def check(self, value: object) -> Iterator[Problem]:
        """Yield the problems of a value."""
        if is_token(value):
            if self.is_block and isinstance(self.kind, Collection) and self.kind.mode == "map":
                yield Problem(self.python_name, "must be a mapping of blocks, not a token")
            return
        yield from self.kind.check(value, self.python_name, secret=Trait.SECRET in self.traits)
        if isinstance(self.kind, Collection) and isinstance(value, Sequence | Mapping):
            max_items = math.inf if self.max_items is None else self.max_items
            if not isinstance(value, str) and not self.min_items <= len(value) <= max_items:
                yield Problem(self.python_name, f"{self._bounds()}, got {len(value)}")

    def _bounds(self) -> str:
        if self.max_items is None:
            return f"must have at least {self.min_items} item{'' if self.min_items == 1 else 's'}"
        if self.min_items == self.max_items:
            return f"must have exactly {self.min_items} items"
        return f"must have {self.min_items} to {self.max_items} items"


class Schema:
    """A class that declares its arguments as descriptors."""

    SENSITIVE: ClassVar[frozenset[str]] = frozenset()
    """The names of its sensitive arguments and attributes."""

    @classmethod
    def tf_schema(cls) -> Mapping[str, Argument]:
        """The arguments and attributes, by Python name."""
        if "_schema" not in cls.__dict__:
            pairs = [pair for each in reversed(cls.__mro__) for pair in vars(each).items()]
            cls._schema = {name: value for name, value in pairs if isinstance(value, Argument)}
        return cls._schema

    _schema: ClassVar[Mapping[str, Argument]]


def check(schema: Mapping[str, Argument], arguments: Mapping[str, object]) -> Iterator[Problem]:
    """Yield the problems of all arguments, ordered by Python name. None means that an argument is not set."""
    for name in sorted(schema.keys() | arguments.keys()):
        argument = schema.get(name)
        value = arguments.get(name)
        if argument is None:
            yield _unknown(name, schema)
        elif value is not None and not argument.is_configurable:
            yield Problem(path=name, message="is read-only")
        elif value is not None:
            yield from argument.check(value)
        elif Trait.REQUIRED in argument.traits:
            yield Problem(path=name, message=f"is required: {argument.kind.description}")


def _unknown(name: str, schema: Mapping[str, Argument]) -> Problem:
    known = [each for each, argument in schema.items() if argument.is_configurable]
    renamed = [each for each in known if schema[each].name == name]
    hint = f'its Python name is "{renamed[0]}"' if renamed else suggest(name, known)
    return Problem(path=name, message="is not a known argument", hint=hint)


class _CheckedClass(type):
    """Validates all arguments of a block before `__init__`, which would stop at the first problem."""

    if not TYPE_CHECKING:  # type checkers use the signature of __init__

        def __call__(cls, *positional: object, **arguments: object) -> Any:
            problems = list(check(cls.SCHEMA.tf_schema(), arguments)) if not positional else ()
            if problems:
                raise ArgumentError(cls.__name__, problems)
            return super().__call__(*positional, **arguments)


@frozen(kw_only=True)
class Block(metaclass=_CheckedClass):
    """The arguments of a nested block.

    Raises:
        ArgumentError: Terraform would reject the arguments.
    """

    SCHEMA: ClassVar[type[Schema]]

    def tf_given(self) -> dict[str, Any]:
        """The arguments that are set, by Python name."""
        values = {name: getattr(self, name) for name in fields_dict(type(self))}
        return {name: value for name, value in values.items() if value is not None}
