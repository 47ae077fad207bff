"""Give the nodes a slice's table `[errors]`, so that it also matches the errors of the slices that it calls.

Aether's build applies the table to the types in the slice's own package, and does not pack `routes.toml`. Only Maven's
plain JAR has that file. `SliceErrors.java` on the nodes reads the result.

Source: RouteConfigLoader.java and ErrorTypeMatcher.java in https://github.com/pragmaticalabs/pragmatica (1.0.0-alpha).
"""

import io
import re
import tomllib
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from attrs import evolve

from aether_infra.applications.jars import ZIP_ERRORS, Slice, read_class
from aether_infra.applications.packing import UNIX
from aether_infra.messages.progress import report
from aether_infra.runtime.builds import ENVELOPE_VERSIONS

FILES: Final = ("routes.toml", "routes-base.toml")
"""Settings in the first file override those in the second."""
GENERATED_METHOD: Final = b"errorMapper"
STATUS: Final = re.compile(r"[45][0-9]{2}")


def add_error_patterns(jar: Slice) -> Slice:
    """Return the slice with its error patterns in a file beside its router: a status and a regex on each line."""
    router = jar.routers[0] if jar.is_file and jar.routers and jar.declared_routes else ""
    if not router or GENERATED_METHOD not in read_class(jar.content, router):
        return jar
    path = router.replace(".", "/")
    tables = _read_tables(jar, path)
    if tables is None and jar.dependencies:
        report(
            f"note: [errors] of {jar.name} does not apply to the slices that it calls, "
            "because Maven's plain JAR, which has its routes.toml, is not in the same directory"
        )
    rules = "".join(f"{status} {names}\n" for status, names in _list_rules(tables or [], jar.envelope))
    if not rules:
        return jar
    stream = io.BytesIO(jar.content)
    with zipfile.ZipFile(stream, "a") as archive:
        entry = zipfile.ZipInfo(f"{path}.errors")
        entry.create_system = UNIX
        archive.writestr(entry, rules)
    return evolve(jar, content=stream.getvalue())


def _read_tables(jar: Slice, router: str) -> list[Any] | None:
    """Read `[errors]` from the plain JAR with the same router class, and so the same build. None if there is none."""
    package = router.rpartition("/")[0]
    for other in sorted(jar.path.parent.glob("*.jar"), key=lambda each: each.name, reverse=True):
        with suppress(KeyError, ValueError, *ZIP_ERRORS), zipfile.ZipFile(other) as plain:
            paths = [path for name in FILES if (path := f"{package}/{name}") in plain.namelist()]
            if paths and plain.read(f"{router}.class") == read_class(jar.content, router):
                return [tomllib.loads(plain.read(path).decode()).get("errors") for path in paths]
    return None


def _list_rules(tables: Sequence[Any], envelope: int | None) -> Iterator[tuple[str, str]]:
    """Yield each status with a regex, explicit names first. Like Aether, this ignores invalid entries."""
    valid = [table for table in tables if isinstance(table, Mapping)]
    for explicit in (table["explicit"] for table in valid if isinstance(table.get("explicit"), Mapping)):
        for name, status in explicit.items():
            if STATUS.fullmatch(str(status)) and re.fullmatch(r"[\w$]+", name):
                yield str(status), re.escape(name)
    for key, patterns in (entry for table in valid for entry in table.items()):
        status = key.removeprefix("HTTP_")
        # The SDK of 1.0.0-rc4 also accepts a status without that prefix.
        is_known = status != key or envelope in ENVELOPE_VERSIONS
        if is_known and STATUS.fullmatch(status) and isinstance(patterns, list):
            for pattern in patterns:
                # Only a star at either end is a wildcard.
                if re.fullmatch(r"\*|\*?[\w$]+\*?", str(pattern)):
                    yield status, ".*".join(map(re.escape, str(pattern).split("*")))
