"""Parse the parts of a Java class file that show which classes and strings its code uses.

Source: https://docs.oracle.com/javase/specs/jvms/se25/html/jvms-4.html, and jvms-6.html for the instructions.
"""

import io
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from attrs import evolve, frozen

POOL_OFFSET: Final = 8
UTF8: Final = 1
CLASS: Final = 7
STRING: Final = 8
MEMBERS: Final = frozenset({9, 10, 11})
METHOD_HANDLE: Final = 15
DYNAMIC: Final = frozenset({17, 18})
CONSTANT_BYTES: Final = {
    **dict.fromkeys((7, 8, 16, 19, 20), 2),
    15: 3,
    **dict.fromkeys((3, 4, 9, 10, 11, 12, 17, 18), 4),
    **dict.fromkeys((5, 6), 8),
}
"""The size of each kind of constant other than `UTF8`."""
WIDE_KINDS: Final = frozenset({5, 6})
"""A long and a double take two indexes."""

LDC: Final = 0x12
IINC: Final = 0x84
TABLE_SWITCH: Final = 0xAA
LOOKUP_SWITCH: Final = 0xAB
WIDE: Final = 0xC4
POOL_OPCODES: Final = frozenset({LDC, 0x13, *range(0xB2, 0xBC), 0xBD, 0xC0, 0xC1, 0xC5})
"""The instructions whose first operand is the index of a class, a member or a string."""
OPERAND_BYTES: Final = {
    **dict.fromkeys((0x10, LDC, *range(0x15, 0x1A), *range(0x36, 0x3B), 0xA9, 0xBC), 1),
    **dict.fromkeys((0x11, 0x13, 0x14, IINC, *range(0x99, 0xA9), *range(0xB2, 0xB9)), 2),
    **dict.fromkeys((0xBB, 0xBD, 0xC0, 0xC1, 0xC6, 0xC7), 2),
    0xC5: 3,
    **dict.fromkeys((0xB9, 0xBA, 0xC8, 0xC9), 4),
}
"""The size in bytes of the operands, for each instruction whose operands have a fixed size."""
STATIC: Final = 0x0008
CONSTRUCTOR: Final = "<init>"
LINKAGE_ERRORS: Final = frozenset({"java/lang/NoClassDefFoundError", "java/lang/LinkageError"})
TYPE_NAME: Final = re.compile(r"(?:^|(?<=[\[<;+-]))L([^;<]+)")
"""A class in the descriptor or the generic signature of a field."""


class DamagedClassError(ValueError):
    """The bytes are not a class file."""


@frozen
class Reference:
    """A use of a class, whose name has slashes."""

    owner: str
    member: str = ""
    """The name and the descriptor of a field or a method, such as `run:()V`."""
    is_optional: bool = False
    """Whether the code catches the error that a missing class causes."""


@frozen
class ClassFile:
    """A class, whose name has slashes."""

    name: str
    supertypes: Sequence[str]
    field_types: Sequence[str]
    """The classes in the types of its instance fields, including type arguments."""
    methods: Mapping[str, Sequence[Reference | str]]
    """The references and the strings in the code of each method, in order. The keys are like `Reference.member`."""
    parameters: Mapping[str, Sequence[str]]
    """The names of each constructor's parameters, if the compiler has kept them. It always does for a record."""


class ConstantPool:
    """The constants of a class. Reading it leaves the stream at the class's flags."""

    def __init__(self, stream: io.BytesIO) -> None:
        self._constants: dict[int, tuple[int, bytes]] = {}
        stream.seek(POOL_OFFSET)
        count = _read_number(stream)
        index = 1
        while index < count:
            kind = _read_number(stream, 1)
            if kind != UTF8 and kind not in CONSTANT_BYTES:
                raise DamagedClassError(f"unknown kind of constant: {kind}")
            size = _read_number(stream) if kind == UTF8 else CONSTANT_BYTES[kind]
            self._constants[index] = kind, stream.read(size)
            index += 2 if kind in WIDE_KINDS else 1

    def kind(self, index: int) -> int:
        """The tag of a constant; 0 if there is none."""
        return self._constants.get(index, (0, b""))[0]

    def follow(self, index: int, offset: int = 0) -> int:
        """Return the index of another constant, which the constant at `index` stores at a byte offset."""
        return int.from_bytes(self._constants.get(index, (0, b""))[1][offset : offset + 2])

    def text(self, index: int) -> str:
        """Decode a `UTF8` constant. Java encodes NUL in two bytes, and each half of a surrogate pair separately."""
        kind, content = self._constants.get(index, (0, b""))
        if kind != UTF8:
            raise DamagedClassError(f"constant {index} is not a string")
        try:
            units = content.replace(b"\xc0\x80", b"\0").decode("utf-8", "surrogatepass")
        except UnicodeError as error:
            raise DamagedClassError(str(error)) from None
        return units.encode("utf-16", "surrogatepass").decode("utf-16", "replace")

    def name(self, index: int) -> str:
        """The value of a `STRING` constant, or the name of a `CLASS` constant."""
        return self.text(self.follow(index))

    def member(self, index: int) -> Reference:
        """A constant that is a field or a method."""
        signature = self.follow(index, 2)
        member = f"{self.name(signature)}:{self.text(self.follow(signature, 2))}"
        return Reference(_element_type(self.name(self.follow(index))), member)


def parse_class(content: bytes) -> ClassFile:
    """Parse a class file. Raises a DamagedClassError if that is impossible."""
    stream = io.BytesIO(content)
    pool = ConstantPool(stream)
    _, name, superclass = (_read_number(stream) for _ in range(3))
    supertypes = [pool.name(index) for index in (superclass, *_read_indexes(stream)) if index]
    fields = _read_members(stream, pool)
    methods = _read_members(stream, pool)
    reader = _CodeReader(pool, _read_attributes(stream, pool).get("BootstrapMethods", bytes(2)))
    return ClassFile(
        name=pool.name(name),
        supertypes=supertypes,
        field_types=[
            type_ for each in fields if not each.flags & STATIC for type_ in _list_types(each, pool)
        ],
        methods={f"{each.name}:{each.descriptor}": reader.read(each) for each in methods},
        parameters={
            f"{each.name}:{each.descriptor}": _list_parameters(each, pool)
            for each in methods
            if each.name == CONSTRUCTOR
        },
    )


@frozen
class _Member:
    flags: int
    name: str
    descriptor: str
    attributes: Mapping[str, bytes]


class _CodeReader:
    """Lists the constants that the methods of one class use.

    The constant pool alone does not prove a use: javac also lists each class from which it has only inlined a constant.
    """

    def __init__(self, pool: ConstantPool, bootstrap_methods: bytes) -> None:
        self._pool = pool
        stream = io.BytesIO(bootstrap_methods)
        self._bootstrap_arguments = {}
        for number in range(_read_number(stream)):
            _read_number(stream)
            self._bootstrap_arguments[number] = _read_indexes(stream)

    def read(self, method: _Member) -> list[Reference | str]:
        if "Code" not in method.attributes:
            return []
        code, handlers = _read_code(io.BytesIO(method.attributes["Code"]))
        caught = [(range(start, end), self._pool.name(type_)) for start, end, _, type_ in handlers if type_]
        uses: list[Reference | str] = []
        for position, index in _list_pool_operands(code):
            is_optional = any(position in span and error in LINKAGE_ERRORS for span, error in caught)
            uses += (
                evolve(use, is_optional=is_optional) if isinstance(use, Reference) else use
                for use in self._resolve(index)
            )
        return [*uses, *(Reference(error) for _, error in caught)]

    def _resolve(self, index: int) -> Iterator[Reference | str]:
        """Yield what a constant refers to. For a lambda or a pattern switch, those are its bootstrap arguments."""
        pool = self._pool
        is_dynamic = pool.kind(index) in DYNAMIC
        for each in self._bootstrap_arguments.get(pool.follow(index), ()) if is_dynamic else [index]:
            kind = pool.kind(each)
            if kind == STRING:
                yield pool.name(each)
            elif kind == CLASS:
                yield Reference(_element_type(pool.name(each)))
            elif kind == METHOD_HANDLE:
                yield pool.member(pool.follow(each, 1))
            elif kind in MEMBERS:
                yield pool.member(each)


def _read_code(stream: io.BytesIO) -> tuple[bytes, list[list[int]]]:
    """Read the instructions and exception handlers of a `Code` attribute, and stop before its nested attributes."""
    stream.seek(4)  # Skip the sizes of the stack and of the local variables.
    code = stream.read(_read_number(stream, 4))
    return code, _read_table(stream, columns=4)


def _list_parameters(constructor: _Member, pool: ConstantPool) -> list[str]:
    """Return a constructor's parameter names. Without `-parameters`, only Maven's default debug data has them."""
    if content := constructor.attributes.get("MethodParameters"):
        rows = _read_table(io.BytesIO(content), columns=2, count_bytes=1)
        return [pool.text(name) for name, _ in rows if name]
    if "Code" not in constructor.attributes:
        return []
    stream = io.BytesIO(constructor.attributes["Code"])
    _read_code(stream)
    table = _read_attributes(stream, pool).get("LocalVariableTable", bytes(2))
    rows = _read_table(io.BytesIO(table), columns=5)
    by_slot = {slot: name for start, _, name, _, slot in rows if start == 0}
    return [pool.text(by_slot[slot]) for slot in sorted(by_slot) if slot]  # Slot 0 is `this`.


def _list_pool_operands(code: bytes) -> Iterator[tuple[int, int]]:
    """Yield the position of each instruction that uses a constant, and the constant's index."""
    stream = io.BytesIO(code)
    while (position := stream.tell()) < len(code):
        opcode = _read_number(stream, 1)
        operands = stream.read(_measure_operands(opcode, stream))
        if opcode in POOL_OPCODES:
            yield position, int.from_bytes(operands[:2])


def _measure_operands(opcode: int, stream: io.BytesIO) -> int:
    """Return the size of an instruction's remaining operands, after reading the operands that determine it."""
    if opcode == WIDE:
        return 4 if _read_number(stream, 1) == IINC else 2
    if opcode not in {TABLE_SWITCH, LOOKUP_SWITCH}:
        return OPERAND_BYTES.get(opcode, 0)
    stream.read(-stream.tell() % 4 + 4)  # Skip the padding and the default.
    if opcode == LOOKUP_SWITCH:
        return 8 * _read_number(stream, 4)
    low, high = _read_number(stream, 4), _read_number(stream, 4)
    return 4 * ((high - low) % 2**32 + 1)


def _element_type(name: str) -> str:
    """Return the element class of an array type, or any other class name unchanged."""
    return "".join(TYPE_NAME.findall(name)) if name.startswith("[") else name


def _list_types(field: _Member, pool: ConstantPool) -> list[str]:
    signature = field.attributes.get("Signature")
    return TYPE_NAME.findall(pool.text(int.from_bytes(signature)) if signature else field.descriptor)


def _read_members(stream: io.BytesIO, pool: ConstantPool) -> list[_Member]:
    members = []
    for _ in range(_read_number(stream)):
        flags, name, descriptor = (_read_number(stream) for _ in range(3))
        members.append(_Member(flags, pool.text(name), pool.text(descriptor), _read_attributes(stream, pool)))
    return members


def _read_attributes(stream: io.BytesIO, pool: ConstantPool) -> dict[str, bytes]:
    attributes = {}
    for _ in range(_read_number(stream)):
        name = pool.text(_read_number(stream))
        attributes[name] = stream.read(_read_number(stream, 4))
    return attributes


def _read_table(stream: io.BytesIO, *, columns: int, count_bytes: int = 2) -> list[list[int]]:
    return [[_read_number(stream) for _ in range(columns)] for _ in range(_read_number(stream, count_bytes))]


def _read_indexes(stream: io.BytesIO) -> list[int]:
    return [_read_number(stream) for _ in range(_read_number(stream))]


def _read_number(stream: io.BytesIO, size: int = 2) -> int:
    content = stream.read(size)
    if len(content) < size:
        raise DamagedClassError("it is truncated")
    return int.from_bytes(content)
