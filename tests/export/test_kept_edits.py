"""A new export keeps what the user has changed in the previous one."""

from pathlib import Path
from random import Random

import pytest

from aether_infra.errors import ConfigError
from aether_infra.export.edits import Edits, read_edits
from aether_infra.export.git_rules import keep_git_rules
from aether_infra.export.module_files import create_module
from aether_infra.export.module_variables import Variable, Variables
from aether_infra.export.source import SourceStack
from aether_infra.export.tfvars import find_assignments

VALUES = [
    "1.5",
    '"a # b // c /* [ \\" \\\\"',
    '[\n"a", # ] "\n"b",\n]',
    '{\nimage = "}"\n/* {\n */ }',
    '<<-EOT\nimage = "[\n  EOT',
    "(\nnull)",
]
FILLERS = ["", "\n", "  ", '# image = "\n', "// [\n", "/*\nimage = 1\n*/"]


def create_files(edits: Edits | None = None, **values: object) -> dict[str, bytes]:
    outputs = {name: {"value": f"${{var.{name}}}"} for name in values}
    source = SourceStack({"terraform": {"required_providers": {}}, "output": outputs}, {}, [], frozenset())
    return create_module(
        source,
        source.document,
        Variables([Variable(name, "", each) for name, each in values.items()]),
        edits=edits,
    )


def export_again(directory: Path, edited: str, **values: object) -> tuple[str, list[str]]:
    (directory / "aether.tfvars").write_bytes(edited.encode())
    edits = Edits.read(directory)
    return create_files(edits, **values)["aether.tfvars"].decode(), edits.notes


def test_only_what_the_configuration_has_changed_is_replaced(tmp_path: Path) -> None:
    previous = create_files(image="a", zones=("a",), gone=1, edited=1)
    (tmp_path / "aether-tfvars.tf").write_bytes(previous["aether-tfvars.tf"])
    edited = '\ufeff# Ours\r\nimage="b" # patched\r\nzones = [\r\n"b",\r\n]\r\ngone = 1\r\nedited = 2'
    text, notes = export_again(tmp_path, edited, image="a", zones=("c",), added=3)
    assert text == '# Ours\nimage="b" # patched\nzones = ["c"]\nedited = 2\nadded = 3\n'
    assert notes == [
        "removed gone, which is no longer a variable",
        'kept your image = "b", although the configuration has "a"',
        'changed zones from ["b"] to ["c"], as the configuration says',
        "your edited = 2 has no effect, because that is no longer a variable. Set it in aether.toml, and export again",
    ]


def test_without_the_previous_configuration_every_value_is_kept(tmp_path: Path) -> None:
    text, notes = export_again(tmp_path, 'image = "b"\nours = 1\n', image="a")
    assert text == 'image = "b"\nours = 1\nprotect = true\n'
    assert notes == [
        'kept your image = "b", although the configuration has "a"',
        "kept ours, which the module does not read from this file",
    ]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"a = 1\nb = [", "line 2 is not a complete"),
        (b'a = "b', "line 1 is not a complete"),
        (b"<<<<<<< HEAD", "line 1 is not a complete"),
        (b"a = 1\na = 2", "line 2 sets a a second time"),
        ("a = 1".encode("utf-16"), "must be saved as UTF-8"),
    ],
)
def test_an_unreadable_file_is_not_replaced(tmp_path: Path, content: bytes, message: str) -> None:
    (tmp_path / "aether.tfvars").write_bytes(content)
    with pytest.raises(ConfigError, match=message):
        read_edits(tmp_path, [""])


def test_a_missing_file_has_a_remedy(tmp_path: Path) -> None:
    modules = [tmp_path, tmp_path / "workload"]
    for module in modules:
        module.mkdir(exist_ok=True)
        (module / "variables.tf").touch()
    with pytest.raises(ConfigError, match=r"(?s)2 problems.*workload/aether.tfvars.*An empty file"):
        read_edits(tmp_path, ["", "workload/"])
    for module in modules:
        (module / "aether.tfvars").touch()
        assert create_files(Edits.read(module)) == create_files()


def test_git_rules_are_appended_once(tmp_path: Path) -> None:
    files = create_files()
    path = tmp_path / ".gitignore"
    path.write_bytes(b"*.tfvars")
    for _ in range(2):
        path.write_bytes(keep_git_rules(files, tmp_path)[".gitignore"])
        assert path.read_bytes() == b"*.tfvars\n" + files[".gitignore"]


def test_assignments_are_found_in_500_random_files() -> None:
    random = Random(1)  # noqa: S311 - test data
    for _ in range(500):
        lines = {f"name_{index}": f"name_{index} = {random.choice(VALUES)}" for index in range(5)}
        text = "\n".join(random.choice(FILLERS) + line for line in lines.values())
        assert {name: text[each.start : each.end] for name, each in find_assignments(text).items()} == lines
