import inspect
import json
import random
import subprocess
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Any

import pytest

from aether_infra.bindgen.__main__ import main
from aether_infra.bindgen.provider_package import generate
from aether_infra.bindgen.provider_schema import SchemaError, read, select_entities
from aether_infra.bindgen.python_names import RESERVED, camel_case, python_names

ROOT = Path(__file__).parents[2]
EVERY = Path(__file__).with_name("every.json")
OCI = ROOT / "tools/schemas/oci-8.28.0.json"
ADDITIONS = ROOT / "tools/schemas/oci-8.28.0.additions.json"
ORACLE = ROOT / "constructs/aether_infra/oracle/bindings"
DIGITALOCEAN_SCHEMAS = ROOT / "tools/schemas/digitalocean-2.99.1.json"
SPACES = ROOT / "tools/schemas/digitalocean-2.99.1.additions.json"
DIGITALOCEAN = ROOT / "constructs/aether_infra/digitalocean/bindings"


def run(*arguments: object) -> int:
    return main([str(argument) for argument in arguments])


def shuffled(value: Any, randomly: random.Random) -> Any:
    if isinstance(value, dict):
        keys = sorted(value)
        randomly.shuffle(keys)
        return {key: shuffled(value[key], randomly) for key in keys}
    return [shuffled(item, randomly) for item in value] if isinstance(value, list) else value


@pytest.mark.parametrize(
    ("schemas", "directory"),
    [([OCI, ADDITIONS, "--provider", "oracle/oci"], ORACLE), ([DIGITALOCEAN_SCHEMAS, SPACES], DIGITALOCEAN)],
)
def test_the_bundled_bindings_are_up_to_date(
    schemas: list[object], directory: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(*schemas, "--out", directory, "--check") == 0, (
        f"{capsys.readouterr().out}\nRun `make bindings`."
    )


def attributes(block: dict[str, Any], path: str) -> Iterator[str]:
    """The path to every attribute of a block, at any depth."""
    for name in block.get("attributes", {}):
        yield f"{path}.{name}"
    for name, inner in block.get("block_types", {}).items():
        yield from attributes(inner["block"], f"{path}.{name}")


def test_the_additions_only_restore_attributes_missing_from_the_schema() -> None:
    """The Oracle schema was stripped of all `description` and `version` keys, including attributes with those names."""
    given, added = (
        {
            path
            for provider in json.loads(file.read_text(encoding="utf-8"))["provider_schemas"].values()
            for section in ("resource_schemas", "data_source_schemas")
            for kind, schema in provider[section].items()
            for path in attributes(schema["block"], kind)
        }
        for file in (OCI, ADDITIONS)
    )
    assert "oci_identity_policy.description" in added
    # The schema lacks this resource altogether.
    assert not any(path.startswith("oci_objectstorage_object.") for path in given)
    added = {path for path in added if not path.startswith("oci_objectstorage_object.")}
    lost = {path for path in added if path.rpartition(".")[2] in {"description", "version"}}
    assert not lost & given
    # These two are lists of objects that regain a field.
    assert added - lost == {"oci_core_services.services", "oci_dns_zones.zones"}
    assert added - lost < given


def test_check_finds_a_changed_a_missing_and_a_superfluous_file(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    options = [EVERY, "--provider", "example/every", "--out", tmp_path]
    assert run(*options) == 0
    widget = (tmp_path / "widget.py").read_text(encoding="utf-8")
    (tmp_path / "widget.py").write_text(f"{widget}# changed\n", encoding="utf-8")
    (tmp_path / "old.py").write_text(widget, encoding="utf-8")
    (tmp_path / "empty.py").unlink()
    capsys.readouterr()
    assert run(*options, "--check") == 1
    assert capsys.readouterr().out.splitlines()[:4] == [
        f"{tmp_path}: 5 files, 3 would change",
        "  empty.py",
        "  old.py",
        "  widget.py",
    ]
    assert run(*options) == 0
    assert run(*options, "--check") == 0
    assert not (tmp_path / "old.py").exists()


def test_a_file_that_was_not_generated_is_never_overwritten(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "widget.py").write_text("mine = True\n", encoding="utf-8")
    assert run(EVERY, "--provider", "example/every", "--out", tmp_path) == 2
    assert capsys.readouterr().err == f"{tmp_path} contains files that were not generated: widget.py\n"
    assert [path.name for path in tmp_path.iterdir()] == ["widget.py"]


@pytest.mark.parametrize("path", [EVERY, OCI], ids=lambda path: path.stem)
def test_the_output_does_not_depend_on_key_order(path: Path) -> None:
    source = "example/every" if path == EVERY else "oracle/oci"
    text = path.read_text(encoding="utf-8")
    other = json.dumps(shuffled(json.loads(text), random.Random(4)))  # noqa: S311 - not used for security
    assert other != json.dumps(json.loads(text))
    one, two = read(text, source), read(other, source)
    assert generate(one, one.entities, "1") == generate(two, two.entities, "1")


def test_unsupported_sections_are_skipped_with_a_note(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(EVERY, "--provider", "example/every", "--out", tmp_path) == 0
    assert capsys.readouterr().out.splitlines() == [
        f"{tmp_path}: 5 files, 5 changed",
        "skipped ephemeral resource schemas (1): not supported by CDKTF",
        "skipped functions (1): not supported by CDKTF",
    ]
    names = ["__init__.py", "data_every_widget.py", "empty.py", "provider.py", "widget.py"]
    assert sorted(path.name for path in tmp_path.iterdir()) == names


@pytest.mark.parametrize(
    ("patterns", "expected"),
    [
        (["oci_core_vcn"], ["core_vcn"]),
        (["data.oci_core_vcn"], ["data_oci_core_vcn"]),
        (["oci_core_images"], ["data_oci_core_images"]),
        (
            ["oci_dns_*", "*_tenancy"],
            ["data_oci_identity_tenancy", "dns_resolver", "dns_rrset", "dns_view", "dns_zone"],
        ),
        (["data.oci_dns*"], ["data_oci_dns_zones"]),
    ],
)
def test_patterns_select_types(patterns: list[str], expected: list[str]) -> None:
    provider = read(OCI.read_text(encoding="utf-8"))
    files = generate(provider, select_entities(provider, patterns))
    assert sorted(files.keys() - {"__init__.py", "provider.py"}) == [f"{name}.py" for name in expected]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ([EVERY], "select a provider with --provider; the schema has example/every, other/thing"),
        ([EVERY, "--provider", "a/b"], "provider a/b not found; the schema has example/every, other/thing"),
        (
            [EVERY, "--provider", "example/every", "--only", "every_widgit", "zzz"],
            "example/every has no every_widgit (did you mean every_widget?)\nexample/every has no zzz",
        ),
        (
            [Path(__file__)],
            "not a provider schema: create one with `terraform providers schema -json`",
        ),
    ],
)
def test_invalid_input_is_reported_and_nothing_is_written(
    arguments: list[Any], message: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(*arguments, "--out", tmp_path / "out") == 2
    assert capsys.readouterr().err == f"{message}\n"
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize("text", ["[]", "{}", '{"provider_schemas": 5}', '{"provider_schemas": {}}'])
def test_other_json_is_rejected(text: str) -> None:
    with pytest.raises(SchemaError):
        read(text)


@pytest.mark.parametrize(
    ("name", "version"),
    [
        ("oci-8.28.0.json", "8.28.0"),
        ("x-1.0.0-beta1.json", "1.0.0-beta1"),
        ("schema.json", ""),
        ("s3.json", ""),
    ],
)
def test_the_version_comes_from_the_name_of_the_file(name: str, version: str, tmp_path: Path) -> None:
    (tmp_path / name).write_bytes(EVERY.read_bytes())
    run(tmp_path / name, "--provider", "other/thing", "--out", tmp_path / "out")
    assert f'source="other/thing", version="{version}")' in (tmp_path / "out/__init__.py").read_text(
        encoding="utf-8"
    )


@pytest.mark.further
def test_the_generator_needs_no_cdktf() -> None:
    program = "import sys, aether_infra.bindgen.__main__; print({'cdktf', 'jsii'} & sys.modules.keys())"
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True, timeout=300
    )
    assert done.stdout == "set()\n"


@pytest.mark.further
def test_modules_are_imported_lazily() -> None:
    program = (
        "import sys, aether_infra.oracle.bindings as all_of_them;"
        "from aether_infra.oracle.bindings import CoreVcn;"
        "assert 'CoreSubnet' in dir(all_of_them) and not hasattr(all_of_them, 'CoreNothing');"
        "print(sorted(name for name in sys.modules if name.startswith('aether_infra.oracle.bindings.')))"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True, timeout=300
    )
    assert done.stdout == "['aether_infra.oracle.bindings.core_vcn']\n"


def test_every_member_of_the_base_classes_is_reserved() -> None:
    from aether_infra.bindgen.runtime import Block, DataSource, ObjectReference, Provider, Resource

    kinds = {
        "resource": [Resource],
        "data": [DataSource],
        "provider": [Provider],
        "nested": [ObjectReference, Block],
    }
    for kind, classes in kinds.items():
        members = {name for each in classes for name in dir(each) if not name.startswith("_")}
        assert members <= RESERVED[kind]


@pytest.mark.parametrize(
    ("terraform", "python"),
    [
        ("core_vcn", "CoreVcn"),
        ("byoipv6cidr_details", "Byoipv6CidrDetails"),
        ("s3_bucket", "S3Bucket"),
        ("x509-cert", "X509Cert"),
        ("data_oci_core_images", "DataOciCoreImages"),
    ],
)
def test_class_names_match_cdktf(terraform: str, python: str) -> None:
    assert camel_case(terraform) == python


def test_reserved_names_get_a_trailing_underscore() -> None:
    names = ["from", "node", "two-words", "two_words", "Type", "_hidden", "1st", "id", "type"]
    assert python_names(names, RESERVED["resource"]) == {
        "from": "from_",
        "node": "node_",
        "two-words": "two_words",
        "two_words": "two_words_",
        "Type": "Type_",
        "_hidden": "hidden",
        "1st": "x_1st",
        "id": "id",
        "type": "type",
    }


def test_descriptions_are_escaped_in_docstrings(every: ModuleType) -> None:
    assert inspect.getdoc(every.Widget).split("\n")[2:4] == [
        "A widget with \"quotes\", a \\ and '''three''' of them. See `docs`; this text is long enough for more",
        "than one line of a docstring, which is what it is here for.",
    ]


@pytest.mark.emulated
def test_generated_code_passes_strict_type_checking(every: ModuleType, tmp_path: Path) -> None:
    use = tmp_path / "use.py"
    use.write_text(
        """\
from cdktf import TerraformStack
from every_bindings.data_every_widget import DataEveryWidget
from every_bindings.widget import Widget, WidgetDisk, WidgetDiskPart, WidgetPieces, WidgetPort

def declare(stack: TerraformStack) -> None:
    data = DataEveryWidget(stack, "data", name="x")
    disk = WidgetDisk(gib=1, part=[WidgetDiskPart(type=data.zones.get(0).name)])
    one = Widget(stack, "one", name="x", disk=disk, pieces=[WidgetPieces(color="red")], port=[WidgetPort(number=1)])
    two = Widget(
        stack, "two", name=one.tags.lookup("x"), size=one.weight, enabled=one.is_ready, names=one.zones,
        tags=one.tags, groups={"a": one.groups.get("b")}, disk=one.disk, pieces=one.pieces, port=one.port,
        depends_on=[one, data], count=2,
    )
    reveal_type(two.endpoints.get(0).ports.get(0).number)
    two.name = "y"
    Widget(stack, "three", name=5, disk=disk, pieces=[], port=[])  # wrong
    Widget(stack, "four", disk=disk, pieces=[], port=[])  # wrong
    Widget(stack, "five", name="x", disk=disk, pieces=[], port=[], weight=1)  # wrong
    WidgetDisk(field="x")  # wrong
    two.name = 5  # wrong
""",
        encoding="utf-8",
    )
    assert every.__file__
    package = Path(every.__file__).parent
    config = tmp_path / "mypy.ini"
    config.write_text(
        f"[mypy]\nstrict = true\nmypy_path = {package.parent}:{ROOT / 'constructs'}\n", encoding="utf-8"
    )
    command = [
        sys.executable,
        "-m",
        "mypy",
        "--config-file",
        config,
        "--cache-dir",
        ROOT / ".mypy_cache/bindgen",
        use,
        package,
    ]
    done = subprocess.run(command, capture_output=True, text=True, check=False, cwd=tmp_path, timeout=600)
    lines = use.read_text(encoding="utf-8").splitlines()
    wrong = {number for number, line in enumerate(lines, 1) if line.endswith("# wrong")}
    found = [line for line in done.stdout.splitlines() if ": error:" in line]
    assert {int(line.split(":")[1]) for line in found} == wrong, done.stdout
    assert all(line.startswith("use.py") for line in found), done.stdout
    assert 'Revealed type is "float"' in done.stdout.replace("builtins.", "")


COMPUTED_ONLY = {"nesting_mode": "single", "attributes": {"phase": {"type": "string", "computed": True}}}
REQUIRED_BLOCK = {"nesting_mode": "single", "block": {}, "min_items": 1, "max_items": 1}


@pytest.mark.parametrize(
    "block",
    [
        {"attributes": {"status": {"nested_type": COMPUTED_ONLY, "optional": True, "computed": True}}},
        {"block_types": {"status": REQUIRED_BLOCK}},
    ],
    ids=["optional object without arguments", "required single block"],
)
def test_an_object_that_can_only_be_empty_is_an_argument(
    block: dict[str, Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    from cdktf import TerraformStack, Testing

    schema, package = tmp_path / "schema.json", f"bindings_with_{next(iter(block))}"
    provider = {"resource_schemas": {"odd_job": {"block": block}}}
    schema.write_text(json.dumps({"provider_schemas": {"example/odd": provider}}), encoding="utf-8")
    assert run(schema, "--out", tmp_path / package) == 0
    monkeypatch.syspath_prepend(tmp_path)
    job = import_module(f"{package}.job")
    stack = TerraformStack(Testing.app(), "stack")
    job.Job(stack, "job", status=job.JobStatus())
    assert json.loads(Testing.synth(stack))["resource"]["odd_job"]["job"] == {"status": {}}


def test_a_utf16_schema_from_powershell_is_accepted(tmp_path: Path) -> None:
    (tmp_path / DIGITALOCEAN_SCHEMAS.name).write_text(DIGITALOCEAN_SCHEMAS.read_text("utf-8"), "utf-16")
    assert run(tmp_path / DIGITALOCEAN_SCHEMAS.name, SPACES, "--out", DIGITALOCEAN, "--check") == 0
