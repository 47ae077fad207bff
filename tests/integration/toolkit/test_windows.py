"""On Windows, the commands that need no cloud give the same results as on Linux. Wine stands in for Windows."""

import json
import shutil
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest
import tomli_w
from wine import Windows, start_windows, windows_path

from aether_infra.stacks.cdktf_app import MIN_CLUSTERS
from configs import BASIC_EXAMPLES, CONFIGS, ROOT

pytestmark = [pytest.mark.weekly, pytest.mark.needs("wine", "micromamba"), pytest.mark.timeout(3600)]

CLI = ("-m", "aether_infra.cli")
PRINT_CHECKSUMS = """
from pathlib import Path
from aether_infra.applications.jars import read_files
from aether_infra.applications.packaging.layout import repack
from aether_infra.applications.repository import checksum
from aether_infra.applications.renaming import rename_slice
blueprint, [slice_] = read_files([Path("blueprint.toml"), *Path().glob("*.jar")])
jars = blueprint.with_id(blueprint.id).jar, repack(slice_.content), rename_slice(slice_.content, "-build", {})
print(*map(checksum, jars))
"""


@pytest.fixture(scope="module")
def windows(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Windows]:
    with start_windows(tmp_path_factory.mktemp("windows")) as computer:
        yield computer


@pytest.fixture
def tmp_path(tmp_path: Path) -> Path:
    """A directory with a space, and with letters in and outside of Windows's legacy code page."""
    (tmp_path / "Jürgen Łukasz").mkdir()
    return tmp_path / "Jürgen Łukasz"


def succeed(windows: Windows, *arguments: str, **options) -> str:
    done = windows.run_python(*arguments, **options)
    assert done.returncode == 0, done.stderr.decode("cp1252")
    return done.stdout.decode().replace("\r\n", "\n")


def save_as_on_windows(path: Path, text: str) -> None:
    path.write_text(text, "utf-8-sig", newline="\r\n")


def read_tree(directory: Path) -> dict[str, bytes]:
    files = (path for path in directory.rglob("*") if path.is_file() and path.name != ".lock")
    return {str(path.relative_to(directory)): path.read_bytes() for path in files}


def test_the_default_aws_stack_has_the_same_bytes(windows, run, tmp_path):
    save_as_on_windows(tmp_path / "aether.toml", CONFIGS["aws"].read_text("utf-8"))
    run(sys.executable, *CLI, "synth", "-o", "linux")
    succeed(windows, *CLI, "synth", cwd=tmp_path)
    assert "stacks/aws/cdk.tf.json" in read_tree(tmp_path / "linux")
    assert read_tree(tmp_path / "cdktf.out") == read_tree(tmp_path / "linux")


def synthesize_on_both(windows: Windows, run, directory: Path, configs: list[dict]) -> None:
    for number, tables in enumerate(configs):
        tables.setdefault("cluster", {})["name"] = f"shop-{number}"
        save_as_on_windows(directory / f"{number}.toml", tomli_w.dumps(tables))
    run(sys.executable, *CLI, "synth", "*.toml", "-o", "linux")
    succeed(windows, *CLI, "synth", "*.toml", "-o", "windows", cwd=directory)
    assert len(list(directory.glob("linux/stacks/*"))) >= len(configs)
    assert read_tree(directory / "windows") == read_tree(directory / "linux")


@pytest.mark.parametrize("cloud", sorted({cloud for cloud, _ in BASIC_EXAMPLES} - {"kubernetes"}))
def test_every_compute_type_has_the_same_bytes(windows, run, tmp_path, cloud):
    paths = [CONFIGS[name] for (each, _), name in BASIC_EXAMPLES.items() if each == cloud]
    configs = [tomllib.loads(path.read_text("utf-8")) for path in paths]
    if cloud == "digitalocean":  # An account has only one registry.
        configs[1]["cloud"][cloud] |= {"create_registry": False, "registry_name": "shop"}
    synthesize_on_both(windows, run, tmp_path, configs)


def test_a_fleet_that_needs_two_processes_has_the_same_bytes(windows, run, tmp_path):
    configs = [{"cloud": {"kubernetes": {"namespace": f"shop-{each}"}}} for each in range(2 * MIN_CLUSTERS)]
    synthesize_on_both(windows, run, tmp_path, configs)


def test_validate_reads_standard_input_and_rejects_a_mistake(windows, run, tmp_path):
    text = 'cloud.tags.owner = "Łukasz"\r\n[cloud.aws]\r\n'
    shown = succeed(windows, *CLI, "validate", "--show", "-", cwd=tmp_path, stdin=text.encode())
    on_linux = run(sys.executable, *CLI, "validate", "--show", "-", text=text)
    assert shown.splitlines()[1:] == on_linux.splitlines()[1:]  # The first line names the file.
    done = windows.run_python(*CLI, "validate", "-", cwd=tmp_path, stdin=f"{text}regoin = 1".encode())
    assert done.returncode == 2
    assert b'did you mean "region"' in done.stderr


def test_diff_reviews_a_change_to_a_synthesis_from_linux(windows, run, tmp_path):
    config = "[cloud.kubernetes]\n[cluster]\nnodes = {}\n"
    save_as_on_windows(tmp_path / "aether.toml", config.format(3))
    run(sys.executable, *CLI, "synth")
    save_as_on_windows(tmp_path / "aether.toml", config.format(5))
    report = succeed(windows, *CLI, "diff", "cdktf.out", cwd=tmp_path)
    assert "3 → 5" in report
    assert report == run(sys.executable, *CLI, "diff", "cdktf.out")


@pytest.mark.parametrize("name", ["aws", "kubernetes"])
def test_export_differs_only_in_the_path_of_the_state(windows, run, run_terraform, tmp_path, name):
    """Terraform for Windows is a fake that does nothing, so the real one for Linux formats the module."""
    save_as_on_windows(tmp_path / "aether.toml", CONFIGS[name].read_text("utf-8"))
    run(sys.executable, *CLI, "export", "-o", "linux/module")
    (tmp_path / "bin").mkdir()
    save = "@echo %2 %3> called\r\n"
    (tmp_path / "bin/terraform.cmd").write_text(save, "ascii")
    path = windows_path(tmp_path / "bin")
    succeed(windows, *CLI, "export", "-o", "windows/module", cwd=tmp_path, WINEPATH=path)
    assert (tmp_path / "called").read_text("ascii").split() == ["fmt", "-recursive"]
    run_terraform("fmt", "-recursive", "windows")
    [state] = {
        line.split('"')[1]
        for content in read_tree(tmp_path / "linux").values()
        for line in content.decode(errors="replace").splitlines()
        if f'"{tmp_path}/' in line
    }
    on_windows = json.dumps(windows_path(Path(state)), ensure_ascii=False)[1:-1]
    assert read_tree(tmp_path / "windows") == {
        file: content.replace(state.encode(), on_windows.encode())
        for file, content in read_tree(tmp_path / "linux").items()
    }


def test_an_application_has_the_same_checksums(windows, run_python, tmp_path):
    shutil.copytree(ROOT / "apps/demo", tmp_path, dirs_exist_ok=True)
    on_linux = run_python(PRINT_CHECKSUMS)
    blueprint = tmp_path / "blueprint.toml"
    blueprint.write_bytes(blueprint.read_bytes().replace(b"\n", b"\r\n"))  # as Git for Windows checks it out
    assert succeed(windows, "-c", PRINT_CHECKSUMS, cwd=tmp_path) == on_linux
