"""Find out which of the command's paths belong to which application."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from aether_infra.applications.jars import base_of, read_blueprint_file
from aether_infra.dev.build_watcher import Build, list_files
from aether_infra.errors import ConfigError, Problem


def group_paths(paths: Sequence[Path]) -> list[Sequence[Path]]:
    """The paths of each application. With blueprints of several applications, each directory is one of them."""
    by_directory: dict[Path, list[Path]] = {}
    for path in paths:
        directory = path if path.is_dir() else path.parent
        by_directory.setdefault(directory.resolve(), []).append(path)
    names = {name for path in paths for name in _list_names(path)}
    return [*by_directory.values()] if len(names) > 1 else [paths]


def check_separate(builds: Sequence[Build]) -> None:
    """Raise a ConfigError if two builds are the same application, or if both list or call one slice."""
    problems = []
    owners: dict[str, Build] = {}
    for build in builds:
        blueprint, slices = build
        artifacts = [
            blueprint.id,
            *blueprint.instances,
            *(name for each in slices for name in each.dependencies),
        ]
        for name in dict.fromkeys(map(base_of, artifacts)):
            owner = owners.setdefault(name, build)
            if owner is build:
                continue
            if name == base_of(blueprint.id):
                problems.append(Problem(blueprint.name, f"is {name}, like {owner[0].name}", "pass only one"))
                break
            hint = "two applications cannot share a slice: list it in one, and call it there by HTTP"
            problems.append(Problem(blueprint.name, f"needs {name}, like {owner[0].name}", hint))
    if problems:
        raise ConfigError(problems, "applications")


def _list_names(path: Path) -> Iterator[str]:
    for file in list_files(path) if path.is_dir() else [path]:
        if blueprint := read_blueprint_file(file):
            yield base_of(blueprint.id)
