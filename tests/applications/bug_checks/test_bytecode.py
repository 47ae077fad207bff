"""The parser of class files, with classes that javac has compiled."""

import struct
from contextlib import suppress
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from library_jars import read_files

from aether_infra.applications.bug_checks.bytecode import DamagedClassError, Reference, parse_class
from aether_infra.applications.bug_checks.class_files import list_handlers, list_parameter_names
from aether_infra.applications.bug_checks.own_classes import find_root

FILES = read_files((Path(__file__).parents[1] / "shop/shop-stock-1.0.0.jar").read_bytes())
STOCK = FILES["com/example/shop/stock/Stock.class"]


def test_references_after_a_switch_and_a_wide_instruction_are_found():
    [uses] = [uses for name, uses in parse_class(STOCK).methods.items() if name.startswith("lambda$")]
    assert [
        each.member.partition(":")[0] for each in uses if isinstance(each, Reference) and each.member
    ] == [*("size", "name", "of", "of", "map", "orElseThrow", "count", "join", "<init>", "success")]


LOAD_STRING = bytes([0x12, 2])
"""`ldc` of the only string in the class that `assemble_class` returns."""


def assemble_class(code: bytes) -> bytes:
    """A class with one method. Its name and descriptor, and the class's name and only string, are all `Code`."""
    pool = struct.pack(">HBH4sBHBH", 4, 1, 4, b"Code", 8, 1, 7, 1)
    attribute = struct.pack(">HHI", 1, 0, len(code)) + code + struct.pack(">HH", 0, 0)
    method = struct.pack(">5HI", 0, 1, 1, 1, 1, len(attribute)) + attribute
    # The flags, the name and the superclass, then the numbers of interfaces, fields and methods.
    header = struct.pack(">6H", 0, 3, 0, 0, 0, 1)
    return b"".join([b"\xca\xfe\xba\xbe", bytes(4), pool, header, method, bytes(2)])


@pytest.mark.parametrize("position", range(4))
@pytest.mark.parametrize("cases", [1, 3])
@pytest.mark.parametrize("switch", ["lookupswitch", "tableswitch"])
def test_a_switch_is_skipped_exactly(switch, cases, position):
    """Its keys and offsets end like `sipush`, which swallows the next `ldc`. So any wrong size loses a string."""
    word = b"\x11\0\0\x11"
    if switch == "lookupswitch":
        opcode, table = b"\xab", struct.pack(">i", cases) + (word + word) * cases
    else:
        opcode, table = b"\xaa", struct.pack(">ii", -1, cases - 2) + word * cases
    nops, padding, default = bytes(position), bytes(3 - position), word
    code = b"".join([nops, opcode, padding, default, table, LOAD_STRING * 5])
    assert parse_class(assemble_class(code)).methods == {"Code:Code": ["Code"] * 5}


def test_field_types_include_type_arguments():
    delivery = parse_class(FILES["com/example/shop/stock/Stock$Delivery.class"])
    assert delivery.field_types == ["java/lang/String", "java/util/List", "com/example/shop/stock/Line"]


@settings(max_examples=200, derandomize=True, deadline=None)
@given(st.integers(0, len(STOCK) - 1), st.binary(min_size=1, max_size=4))
def test_damage_raises_no_other_error(position, damage):
    damaged = STOCK[:position] + damage + STOCK[position + len(damage) :]
    with suppress(DamagedClassError):
        assert len(parse_class(damaged).methods) <= len(damaged)
    assert list_handlers(damaged) == {}
    assert not list_parameter_names(damaged, "<init>:(J)V")


def test_a_truncated_class_is_damaged():
    with pytest.raises(DamagedClassError):
        parse_class(STOCK[: len(STOCK) // 2])


@pytest.mark.parametrize(
    ("package", "root"), [("demo", "demo"), ("shop.items", "shop"), ("com.example.shop", "com.example")]
)
def test_the_root_of_a_package_identifies_its_owner(package, root):
    assert find_root(package) == root
