"""Finding the types of a slice whose tags collide. `tests/integration/node/` compares that with a real node."""

import struct
import zipfile

import pytest
from attrs import evolve
from hypothesis import given, settings
from hypothesis import strategies as st

from aether_infra.applications.bug_checks import slice_checks
from aether_infra.applications.bug_checks.class_files import find_serialized_types, list_serialized_types
from aether_infra.applications.bug_checks.codec_tags import compute_tag, find_collisions, read_node_types
from aether_infra.applications.bug_checks.slice_checks import check_slice
from aether_infra.applications.jars import read_slice
from aether_infra.cli.bundled import DEMO
from aether_infra.cluster.dialects import ALPHA
from aether_infra.runtime.routes import DIALECT

JAR = DEMO / "demo-hello-1.0.0.jar"
SLICE = read_slice(JAR.read_bytes(), "com.example:demo-hello:1.0.0")


def test_the_demo_has_two_types_and_no_collision():
    assert find_serialized_types(SLICE) == ("demo.Hello.Request", "demo.Hello.Greeting")
    assert not list(check_slice(ALPHA, {}, SLICE))


def test_tags_are_those_that_java_has_computed():
    recorded = read_node_types()
    assert recorded
    assert {compute_tag(name): name for name in recorded.values()} == recorded


def test_a_slice_may_use_a_type_of_the_node_or_name_one_twice():
    assert not list(find_collisions([*read_node_types().values(), "shop.Order", "shop.Order"]))


def test_every_collision_is_reported_and_only_for_the_affected_release(monkeypatch):
    names = ("demo.Hello.Response12", "shop.CartFactory.AaRequest", "shop.CartFactory.BBRequest")
    monkeypatch.setattr(slice_checks, "find_serialized_types", lambda _jar: names)
    jar = evolve(SLICE, envelope=None)
    with_node, with_own = map(str, check_slice(ALPHA, {}, jar))
    assert "demo.Hello.Response12 has the same codec tag as org.pragmatica." in with_node
    assert "rename Response12" in with_node
    assert f"{names[2]} has the same codec tag as {names[1]}" in with_own
    assert "or the method" in with_own
    assert not list(check_slice(DIALECT, {}, jar))


def assemble_class(method: str, name: str, longs: int, class_index: int) -> bytes:
    """A constant pool, and the instructions that pass a name to a method. The longs move the name to a later index."""

    def utf8(text: str) -> bytes:
        units = struct.iter_unpack(">H", text.encode("utf-16-be"))
        content = "".join(chr(unit) for (unit,) in units).encode("utf-8", "surrogatepass")
        return struct.pack(">BH", 1, len(content)) + content

    def load(index: int) -> bytes:
        return struct.pack(">BB", 0x12, index) if index < 256 else struct.pack(">BH", 0x13, index)

    pool = [utf8(method), struct.pack(">BHH", 12, 1, 0), struct.pack(">BHH", 11, 0, 2), utf8(name)]
    pool += [struct.pack(">BQ", 5, 0) * longs, struct.pack(">BH", 8, 4)]
    name_index = 5 + 2 * longs
    code = [b"\x59", load(class_index), load(name_index), b"\xb8\0\3"]
    return b"".join([bytes(8), (name_index + 1).to_bytes(2), *pool, *code])


@pytest.mark.further
@pytest.mark.parametrize("longs", [0, 200])
@settings(max_examples=30, derandomize=True, deadline=None)
@given(name=st.text(), class_index=st.sampled_from([0x0A, 0x12, 0x13, 0x59, 0x113, 0x1213]))
def test_only_the_arguments_of_the_tag_function_are_types(longs, name, class_index):
    assert list_serialized_types(assemble_class("deterministicTag", name, longs, class_index)) == [name]
    assert not list_serialized_types(assemble_class("methodName", name, longs, class_index))


@settings(max_examples=100, derandomize=True, deadline=None)
@given(start=st.integers(0, 7000), length=st.sampled_from([0, 1, 2, 7000]), noise=st.binary(max_size=2))
def test_a_damaged_class_raises_no_error_and_gains_no_type(start, length, noise):
    with zipfile.ZipFile(JAR) as jar:
        code = jar.read("demo/HelloFactory$1helloSlice.class")
    names = list_serialized_types(code[:start] + noise + code[start + length :])
    assert len(set(map(compute_tag, names))) <= len(find_serialized_types(SLICE))
