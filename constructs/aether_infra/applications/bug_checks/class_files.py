"""Reads from a slice's generated classes what its descriptor omits: serialized types, and the routes' parameters.

Source: `generateTypeCodecEntry` in FactoryClassGenerator.java, and RouteSourceGenerator.java, of
https://github.com/pragmaticalabs/pragmatica (1.0.0-alpha).
"""

import io
import re
import zipfile
from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from attrs import frozen

from aether_infra.applications.bug_checks.bytecode import (
    CONSTRUCTOR,
    ClassFile,
    ConstantPool,
    DamagedClassError,
    Reference,
    parse_class,
)
from aether_infra.applications.jars import ZIP_ERRORS, Slice, read_class

TYPE_CODEC: Final = re.compile(rb"(?s)\x59(?:\x12.|\x13..)(?P<load>\x12.|\x13..)\xb8(?P<method>..)")
"""The start of `new TypeCodec(Type.class, method("name"), …)`: dup, twice ldc or ldc_w, and invokestatic."""
ROUTES_METHOD: Final = "routes:()Ljava/util/stream/Stream;"
QUERY_PARAMETER: Final = "org/pragmatica/http/routing/QueryParameter"


@frozen
class GeneratedHandler:
    """How a generated router calls a method of its slice."""

    query: Sequence[str] = ()
    """The names of the query parameters."""
    constructor: Reference | None = None
    """The constructor that creates the request from the parameters."""


def find_serialized_types(jar: Slice) -> tuple[str, ...]:
    """The types of a slice's requests, responses and events, including those of the slices that it calls.

    A local record in the slice's factory, such as `HelloFactory$1helloSlice`, registers these types.
    """
    adapter = re.compile(rf"({re.escape(jar.factory.replace('.', '/'))}\$\d+\w+Slice)\.class")
    try:
        with zipfile.ZipFile(io.BytesIO(jar.content)) as file:
            classes = [match[1] for match in map(adapter.fullmatch, file.namelist()) if match]
    except ZIP_ERRORS:
        return ()
    return tuple(name for each in classes for name in list_serialized_types(read_class(jar.content, each)))


def list_serialized_types(class_file: bytes) -> list[str]:
    """The type names that a class passes to `SliceCodec.deterministicTag`; empty if the class is damaged."""
    stream = io.BytesIO(class_file)
    try:
        pool = ConstantPool(stream)
        return [
            pool.name(int.from_bytes(call["load"][1:]))
            for call in TYPE_CODEC.finditer(stream.read())
            if _is_tag_method(pool, int.from_bytes(call["method"]))
        ]
    except DamagedClassError:
        return []


def _is_tag_method(pool: ConstantPool, index: int) -> bool:
    try:
        return pool.name(pool.follow(index, 2)) == "deterministicTag"
    except DamagedClassError:  # The pattern also matches bytes that are not instructions.
        return False


def list_handlers(class_file: bytes) -> dict[str, GeneratedHandler]:
    """The handlers of a generated router, by name."""
    try:
        router = parse_class(class_file)
    except DamagedClassError:
        return {}
    handlers = {}
    query = []
    constructor = None
    # Each route is built like `.withQuery(QueryParameter.aString("name")).to(lambda).named("handler")`.
    for argument, call in pairwise(router.methods.get(ROUTES_METHOD, ())):
        if isinstance(call, str):
            continue
        if not isinstance(argument, str):
            if argument.owner == router.name and call.member.startswith("to:"):
                constructor = _find_constructor(router, argument.member)
        elif call.owner == QUERY_PARAMETER:
            query.append(argument)
        elif call.member.startswith("named:"):
            handlers[argument] = GeneratedHandler(query, constructor)
            query = []
            constructor = None
    return handlers


def _find_constructor(router: ClassFile, handler: str) -> Reference | None:
    """The SDK of 1.0.0-rc4 calls the constructor in a lambda inside the handler's lambda."""
    references = [each for each in router.methods.get(handler, ()) if isinstance(each, Reference)]
    inner = [router.methods.get(each.member, ()) for each in references if each.owner == router.name]
    references += [each for uses in inner for each in uses if isinstance(each, Reference)]
    return next((each for each in references if each.member.startswith(CONSTRUCTOR)), None)


def list_parameter_names(class_file: bytes, constructor: str) -> Sequence[str]:
    """The names of a constructor's parameters; empty if the class does not have them."""
    try:
        return parse_class(class_file).parameters.get(constructor, ())
    except DamagedClassError:
        return ()
