"""The command that a message gives for a missing extra. `test_installation.py` runs it with each installer."""

import shlex
import subprocess
import sys
import venv
from importlib.metadata import PathDistribution, distribution
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from aether_infra.messages import extras
from aether_infra.toolkit.lazy_imports import import_on_use


@pytest.fixture(autouse=True)
def installed_pip(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "pip.py").touch()
    monkeypatch.syspath_prepend(tmp_path)


def read_command(extra: str) -> list[str]:
    return shlex.split(extras.advise_installing(extra).partition(": ")[2])


@pytest.mark.parametrize(
    ("installer", "file", "start"),
    [
        ("pip", "pyvenv.cfg", ["/my env/python", "-m", "pip", "install"]),
        ("uv", "uv-receipt.toml", ["uv", "pip", "install", "--python", "/my env/python"]),
        ("pip", "pipx_metadata.json", ["pipx", "runpip", "aether-infra-old", "install"]),
    ],
)
def test_the_command_installs_into_this_environment(
    installer: str, file: str, start: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    prefix = tmp_path / "aether-infra-old"
    prefix.mkdir()
    (prefix / file).touch()
    (tmp_path / "INSTALLER").write_text(f"{installer}\n", "utf-8")
    lines = [f"Requires-Dist: {name}-sdk<2,>=1; extra == '{name}'\n" for name in ("aws", "azure", "gcp")]
    (tmp_path / "METADATA").write_text("".join(lines), "utf-8")
    monkeypatch.setattr(extras, "distribution", lambda _: PathDistribution(tmp_path))
    monkeypatch.setattr(sys, "prefix", str(prefix))
    monkeypatch.setattr(sys, "executable", "/my env/python")
    assert read_command("aws,gcp") == [*start, "aws-sdk<2,>=1", "gcp-sdk<2,>=1"]


@pytest.mark.emulated
def test_the_command_works_in_an_environment_without_pip(tmp_path: Path) -> None:
    venv.create(tmp_path / "my env", symlinks=True)
    [packages] = tmp_path.glob("my env/lib/*/site-packages")
    metadata = packages / "aether_infra-1.dist-info"
    metadata.mkdir()
    (metadata / "INSTALLER").write_text("pdm", "utf-8")
    # This requirement needs no index.
    (metadata / "METADATA").write_text(
        "Name: aether-infra\nVersion: 1\nRequires-Dist: pip>=20; extra == 'aws'\n", "utf-8"
    )
    program = f"import runpy; print(runpy.run_path({extras.__file__!r})['advise_installing']('aws'))"
    advice = subprocess.check_output([tmp_path / "my env/bin/python", "-c", program], text=True, timeout=60)
    printed = subprocess.check_output(["sh", "-c", advice.partition(": ")[2]], text=True, timeout=500)
    assert "Requirement already satisfied: pip>=20" in printed


def test_every_extra_gets_its_requirements_and_never_this_package() -> None:
    package = distribution("aether-infra")
    requirements = [each for each in map(Requirement, package.requires) if each.marker]
    assert "aether-infra" not in {each.name for each in requirements}
    for extra in package.metadata.get_all("Provides-Extra"):
        needed = {
            f"{each.name}{each.specifier}" for each in requirements if each.marker.evaluate({"extra": extra})
        }
        assert set(read_command(extra)[-len(needed) :]) == needed


def test_sources_without_an_installation_are_installed_from_the_checkout(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(extras, "distribution", lambda _: distribution("not-installed"))
    assert read_command("aws") == [sys.executable, "-m", "pip", "install", ".[aws]"]


@pytest.mark.parametrize(
    ("package", "missing", "extra"),
    [
        ("aether_infra.gcp", "cdktf_cdktf_provider_google", "gcp"),
        ("aether_infra.kubernetes", "constructs", "workload"),
        ("aether_infra", "jsii", "workload"),
        ("aether_infra.gcp", "unrelated", None),
    ],
)
def test_a_failed_import_of_a_construct_names_the_extra(
    package: str, missing: str, extra: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(sys.modules, missing, None)
    with pytest.raises(ModuleNotFoundError) as error:
        import_on_use(package, {"Cluster": missing})("Cluster")
    assert getattr(error.value, "__notes__", []) == ([extras.advise_installing(extra)] if extra else [])
