"""Commands find the configuration, its local state and its output directory from any directory."""

import os
from pathlib import Path

import pytest
from deployed_cluster import Deployment

from aether_infra.cli.main import run
from aether_infra.clouds import load_config
from aether_infra.provisioning.project_directory import find_parent_config, find_project

STATE = "terraform.shop-aws.tfstate"
CONFIG = 'cluster.name = "shop"\n[cloud.aws]\nregion = "us-west-2"'


@pytest.mark.parametrize(
    ("current", "file", "others", "expected"),
    [
        ("app", "shop/aether.toml", [], "shop"),
        ("app", "shop/aether.toml", [f"shop/{STATE}", "app/cdktf.json"], "shop"),
        ("app", "shop/staging.toml", [f"shop/{STATE}"], "shop"),
        ("app", "clusters/staging.toml", ["cdktf.json"], "."),
        # Where 0.7.0 or cdktf has worked, nothing moves.
        ("app", "shop/aether.toml", [f"app/{STATE}"], "app"),
        ("app", "shop/aether.toml", ["app/cdktf.out/stacks/aws"], "app"),
        (".", "shop/aether.toml", ["cdktf.json"], "."),
        (".", "clusters/staging.toml", [], "."),
        ("app", "checkout/examples/aws.toml", ["checkout/cdktf.json"], "app"),
    ],
)
def test_the_project_is_that_of_the_file_unless_the_current_one_is_in_use(
    current: str,
    file: str,
    others: list[str],
    expected: str,
    *,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for each in (file, *others):
        (tmp_path / each).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / each).write_text(CONFIG, "utf-8")
    (tmp_path / current).mkdir(exist_ok=True)
    monkeypatch.chdir(tmp_path / current)
    config = load_config(os.path.relpath(tmp_path / file))
    assert find_project([config]).resolve() == (tmp_path / expected).resolve()


@pytest.mark.parametrize("options", [[], ["-c", "../../aether.toml"]])
def test_a_command_reads_the_state_from_a_subdirectory(
    options: list[str],
    deployed: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    deployed.create("aws")
    Path("app/src").mkdir(parents=True)
    monkeypatch.chdir("app/src")
    assert run(["key", *options]) == 0
    assert capsys.readouterr().out == "client-key\n"
    assert "CDKTF_OUTDIR" not in os.environ

    Path(STATE).write_text("{}", "utf-8")
    assert run(["key", *options]) == 2
    assert f"two states: {STATE} and ../../{STATE}" in capsys.readouterr().err


def test_synth_writes_beside_the_file_that_it_finds(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    deployed.create("aws")
    outputs = []
    monkeypatch.setattr(
        "aether_infra.cli.synth.synthesize", lambda _, output, __: outputs.append(output) or []
    )
    Path("app").mkdir()
    monkeypatch.chdir("app")
    assert run(["synth"]) == run(["synth", "-c", "../aether.toml"]) == 0
    assert outputs == [Path("../cdktf.out"), Path("cdktf.out")]


def test_another_users_file_is_not_used(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = tmp_path / "aether.toml"
    file.touch()
    (tmp_path / "app").mkdir()
    monkeypatch.chdir(tmp_path / "app")
    assert find_parent_config() == Path("../aether.toml")
    if os.geteuid() == 0:
        os.chown(file, 1234, -1)
    monkeypatch.setattr(os, "geteuid", lambda: file.stat().st_uid + 1)
    assert find_parent_config() is None
