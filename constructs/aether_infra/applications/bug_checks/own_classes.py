"""Find the classes of a slice's project that its code uses, and that its JAR lacks.

Aether's Maven plugin packs only the classes that a slice's descriptor lists, the subpackages of the slice's package,
and the sibling package `shared`. Everything else in the JAR is a library, whose optional classes are often missing.
Source: PackageSlicesMojo.java in https://github.com/pragmaticalabs/pragmatica (1.0.0-alpha).
"""

import io
import re
import zipfile
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Final

from attrs import frozen

from aether_infra.applications.bug_checks.bytecode import ClassFile, DamagedClassError, Reference, parse_class
from aether_infra.applications.bug_checks.class_files import find_serialized_types
from aether_infra.applications.jars import MAX_METADATA_MIB, ZIP_ERRORS, Slice

SHARED_ROOTS: Final = frozenset({"com", "io", "net", "org", "tools"})
"""The first segments that the packages of different owners have in common."""
NODE_PACKAGES: Final = (
    # The JDK
    *(
        "com.sun.",
        "java.",
        "javax.",
        "jdk.",
        "netscape.",
        "org.ietf.",
        "org.jcp.",
        "org.w3c.",
        "org.xml.",
        "sun.",
    ),
    # The node's JAR
    *(
        "com.ctc.",
        "com.fasterxml.jackson.",
        "com.github.luben.",
        "com.zaxxer.",
        "io.micrometer.",
        "io.netty.",
    ),
    *("io.prometheus.", "net.jpountz.", "org.HdrHistogram.", "org.LatencyUtils.", "org.apache.logging."),
    *("org.bouncycastle.", "org.codehaus.", "org.jctools.", "org.jspecify.", "org.pragmatica.", "org.slf4j."),
    "tools.jackson.",
    # The dependencies of Aether's optional modules, which a team's own image can add
    *("io.r2dbc.", "jakarta.", "org.jooq.", "org.reactivestreams.", "reactor."),
)
"""The packages that a node can provide. A slice can use their classes without declaring a library."""
LOCAL_CLASS: Final = re.compile(r"\$\d")
"""Matches an anonymous or local class. All its methods count as called, because often only a library calls them."""
INITIALIZER: Final = "<clinit>:()V"


@frozen(order=True)
class MissingClass:
    """A class that a JAR lacks. The names are Java's binary names, such as `shop.Item$Id`."""

    name: str
    user: str
    """A class that uses it."""
    is_needed: bool
    """Whether the slice's entry points reach that use. Otherwise only reflection or a library might reach it."""


def list_classes(jar: bytes) -> set[str]:
    """The binary names of the classes in a JAR."""
    with suppress(*ZIP_ERRORS), zipfile.ZipFile(io.BytesIO(jar)) as file:
        return {_dotted(name.removesuffix(".class")) for name in file.namelist() if name.endswith(".class")}
    return set()


def find_root(name: str) -> str:
    """The part of a package or a Maven group that identifies its owner, such as `com.example` or `shop`."""
    segments = name.split(".")
    return ".".join(segments[: 2 if segments[0] in SHARED_ROOTS else 1])


def find_shared_package(package: str) -> str:
    """The sibling package that the plugin packs into a slice; empty if its package has no parent."""
    parent = package.rpartition(".")[0]
    return f"{parent}.shared" if parent else ""


def find_missing_classes(jar: Slice) -> list[MissingClass]:
    """The classes that a slice's own code uses, and that neither its JAR nor the node has."""
    present = list_classes(jar.content)
    search = _UsageSearch(_read_classes(jar, [name for name in present if _is_own(jar, name)]))
    search.run(jar)
    return sorted(
        MissingClass(_dotted(name), _dotted(user), is_needed=name in search.needed)
        for name, user in (search.list_possible_uses() | search.needed).items()
        if name and _dotted(name) not in present and not _may_be_on_node(jar, _dotted(name))
    )


def _may_be_on_node(jar: Slice, name: str) -> bool:
    """Whether the node may provide a class. Aether's examples are below a node package, so exclude the slice's own."""
    return name.startswith(NODE_PACKAGES) and not name.startswith(f"{jar.package}.")


def _dotted(name: str) -> str:
    return name.replace("/", ".")


def _is_own(jar: Slice, name: str) -> bool:
    if name.startswith(f"{jar.package}.") or name.rpartition(".")[0] == find_shared_package(jar.package):
        return True
    nested = f"{name}.".replace("$", ".")
    return any(nested.startswith(f"{each}.") for each in jar.listed_classes)


def _read_classes(jar: Slice, names: Collection[str]) -> dict[str, ClassFile]:
    """Parse the named classes of a JAR. A damaged class is skipped, because it proves nothing."""
    classes = {}
    with suppress(*ZIP_ERRORS), zipfile.ZipFile(io.BytesIO(jar.content)) as file:
        for path in sorted(name.replace(".", "/") for name in names):
            with suppress(DamagedClassError, KeyError), file.open(f"{path}.class") as content:
                classes[path] = parse_class(content.read(MAX_METADATA_MIB * 2**20))
    return classes


class _UsageSearch:
    """Follows the calls from a slice's entry points, because the JVM loads a class only when code that runs uses it.

    Attributes:
        needed: the classes that reachable code uses, each with the first class that uses it.
    """

    def __init__(self, classes: Mapping[str, ClassFile]) -> None:
        self._classes = classes
        self.needed: dict[str, str] = {}
        self._initialized: dict[str, set[str]] = {}
        """The classes whose code can run, each with its ancestors."""
        self._called: defaultdict[str, set[str]] = defaultdict(set)
        """The classes through which each member is used."""
        self._visited: set[tuple[str, str]] = set()

    def run(self, jar: Slice) -> None:
        entry_points = {jar.factory, *jar.routers}
        json_types = find_serialized_types(jar) if jar.routers else ()
        for name, each in self._classes.items():
            if _dotted(name) in entry_points:
                for member in each.methods:
                    self._use(Reference(name, member), name)
            elif _dotted(name).replace("$", ".") in json_types:
                self._use_as_json(name)
        while methods := list(self._find_new_methods()):
            self._visited.update(methods)
            for name, member in methods:
                for reference in self._list_references(name, member):
                    self._use(reference, name)

    def list_possible_uses(self) -> dict[str, str]:
        """The classes that any method of a needed class uses, each with a user."""
        return {
            reference.owner: name
            for name in self._classes
            if name in self.needed
            for member in self._classes[name].methods
            for reference in self._list_references(name, member)
        }

    def _list_references(self, name: str, member: str) -> list[Reference]:
        uses = self._classes[name].methods[member]
        return [each for each in uses if isinstance(each, Reference) and not each.is_optional]

    def _use(self, reference: Reference, user: str) -> None:
        self.needed.setdefault(reference.owner, user)
        for ancestor, child in self._find_ancestors(reference.owner).items():
            self.needed.setdefault(ancestor, child)
            if reference.member and ancestor in self._classes and ancestor not in self._initialized:
                self._initialized[ancestor] = {*self._find_ancestors(ancestor)}
        self._called[reference.member].add(reference.owner)

    def _use_as_json(self, name: str) -> None:
        """The JSON mapper loads the types of a record's components, even if no code uses them."""
        records = [name]
        for record in records:
            found = self._classes.get(record)
            for type_ in found.field_types if found and "java/lang/Record" in found.supertypes else ():
                self._use(Reference(type_), record)
                if type_ not in records:
                    records.append(type_)

    def _find_ancestors(self, name: str) -> dict[str, str]:
        """A class and its supertypes, each with the class that extends it."""
        children = {name: name}
        pending = [name]
        while pending:
            child = pending.pop()
            for parent in self._classes[child].supertypes if child in self._classes else ():
                if parent not in children:
                    children[parent] = child
                    pending.append(parent)
        return children

    def _find_new_methods(self) -> Iterator[tuple[str, str]]:
        for name in self._initialized:
            for member in self._classes[name].methods:
                if (name, member) not in self._visited and self._can_run(name, member):
                    yield name, member

    def _can_run(self, name: str, member: str) -> bool:
        if member == INITIALIZER or LOCAL_CLASS.search(name):
            return True
        owners = self._called.get(member, set())
        if member.startswith("<init>"):
            return name in owners
        is_inherited = any(name in self._initialized.get(owner, ()) for owner in owners)
        return is_inherited or not owners.isdisjoint(self._initialized[name])
