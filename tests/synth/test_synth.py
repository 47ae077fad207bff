"""`synthesize` writes fleets and repairs the output directory."""

import json
import signal
import subprocess
from pathlib import Path
from typing import Any

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.stacks import cdktf_app
from aether_infra.synth import FleetError, build_app, synthesize

AWS = '[cluster]\nname = "{0}"\n[cloud.aws]\nregion = "eu-west-1"\n'


def read_files(directory: Path) -> dict[str, bytes]:
    return {
        str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()
    }


def test_no_process_outlives_an_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    configs = [load_config_text(AWS.format(f"c{number}")) for number in range(8)]
    processes, start = [], subprocess.Popen

    def record(*arguments: Any, **options: Any) -> Any:
        processes.append(start(*arguments, **options))
        return processes[-1]

    monkeypatch.setattr(subprocess, "Popen", record)
    monkeypatch.setattr(cdktf_app, "count_processors", lambda: 2)
    monkeypatch.setattr(cdktf_app, "write_part", lambda *_: 1 / 0)
    with pytest.raises(ZeroDivisionError):
        synthesize(configs, tmp_path / "out")
    assert [process.returncode for process in processes] == [-signal.SIGTERM]


@pytest.mark.further
def test_a_fleet_matches_a_single_app(tmp_path: Path) -> None:
    configs = [
        load_config_text(AWS.format("orders")),
        load_config_text(AWS.format("shop") + 'compute = "eks"'),
    ]
    synthesize(configs, tmp_path / "fleet")
    build_app(configs, tmp_path / "app").synth()
    fleet, one_app = read_files(tmp_path / "fleet"), read_files(tmp_path / "app")
    assert json.loads(fleet["manifest.json"]) == json.loads(one_app.pop("manifest.json"))
    assert one_app.items() <= fleet.items()


@pytest.mark.further
@pytest.mark.parametrize("name", ["manifest.json", "stacks/kubernetes-workload/cdk.tf.json"])
def test_corrupt_files_are_rewritten(name: str, tmp_path: Path) -> None:
    configs = [load_config_text("[cloud.kubernetes]")]
    synthesize(configs, tmp_path)
    before = read_files(tmp_path)
    for text in ("", "{}", "[]"):
        (tmp_path / name).write_text(text, "utf-8")
        synthesize(configs, tmp_path)
        assert read_files(tmp_path) == before, text


@pytest.mark.further
def test_the_copy_for_scanners_has_no_moved_blocks(tmp_path: Path) -> None:
    """checkov skips a file that has them, and still exits with 0."""
    synthesize([load_config_text(AWS.format("orders"))], tmp_path)
    stack, copy = (
        json.loads((tmp_path / "stacks/aws" / name).read_bytes())
        for name in ("cdk.tf.json", "scan/stack.tf.json")
    )
    assert stack.keys() - copy.keys() == {"moved"}
    assert copy["resource"]["aws_ecs_service"] == stack["resource"]["aws_ecs_service"]


@pytest.mark.further
def test_a_state_conflict_names_the_file_that_causes_it(tmp_path: Path) -> None:
    state = '[cloud.state]\nbackend = "s3"\nbucket = "states"\nkey = "aether.tfstate"\n'
    old, innocent, new = (
        load_config_text(f'cluster.name = "{name}"\n[cloud.kubernetes]\n{settings}', source=f"{name}.toml")
        for name, settings in (("old", state), ("innocent", ""), ("new", state))
    )
    synthesize([old], tmp_path)
    with pytest.raises(FleetError, match=r"^new\.toml: "):
        synthesize([innocent, new], tmp_path)
