"""Decide whether a class that a slice's JAR lacks will be missing on the nodes."""

from collections.abc import Iterator, Mapping, Sequence

from aether_infra.applications.bug_checks.defects import Defect
from aether_infra.applications.bug_checks.own_classes import (
    MissingClass,
    find_root,
    find_shared_package,
    list_classes,
)
from aether_infra.applications.jars import Slice
from aether_infra.errors import Problem


def find_class_defects(
    jar: Slice, missing: Sequence[MissingClass], providers: Mapping[str, bytes | None]
) -> Iterator[Defect]:
    """Yield a defect for each missing class. `providers` are the other JARs that a node searches (None: unknown)."""
    provided = {name for content in providers.values() if content for name in list_classes(content)}
    unseen = [name for name, content in providers.items() if not content]
    own_roots = {find_root(jar.package), _find_owner(jar.artifact)}
    for each in _select_outermost([each for each in missing if each.name not in provided]):
        root = find_root(each.name)
        if root in own_roots:
            yield _describe(jar, each, [name for name in unseen if _find_owner(name) in own_roots])
        elif root not in map(_find_owner, unseen):
            # A library's packages need not resemble its group, and the nodes' image can have its dependencies.
            libraries = [name for name in providers if name in unseen or name not in jar.dependencies]
            yield _describe(jar, each, libraries)


def _describe(jar: Slice, missing: MissingClass, candidates: Sequence[str]) -> Defect:
    """`candidates` are the artifacts that may provide the class."""
    message = f"lacks the class {missing.name}, which {missing.user} uses"
    hint = _advise_move(jar.package)
    if not missing.is_needed:
        return Defect(Problem(jar.name, f"{message} in code that may never run", hint))
    if candidates:
        return Defect(Problem(jar.name, message, f"unless it comes with {' or '.join(candidates)}, {hint}"))
    identity = (jar.package, missing.name.partition("$")[0])
    return Defect(Problem(jar.name, message, hint), identity, is_blocking=True)


def _find_owner(artifact: str) -> str:
    return find_root(artifact.partition(":")[0])


def _select_outermost(missing: list[MissingClass]) -> list[MissingClass]:
    """Keep one missing class for each source file, because nested classes move with their outer class."""
    by_file: dict[str, MissingClass] = {}
    for each in sorted(missing, key=lambda each: not each.is_needed):
        by_file.setdefault(each.name.partition("$")[0], each)
    return list(by_file.values())


def _advise_move(package: str) -> str:
    advice = f"move it to a subpackage of {package}, such as {package}.internal"
    shared = find_shared_package(package)
    return f"{advice}, or directly into {shared} if several slices use it" if shared else advice
