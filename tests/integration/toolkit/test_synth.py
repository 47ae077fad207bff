"""`python apps/synth.py`, as a pipeline runs it."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.stacks import cdktf_app
from aether_infra.synth import synthesize

ROOT = Path(__file__).parents[3]
AWS = '[cluster]\nname = "{0}"\n[cloud.aws]\nregion = "eu-west-1"\n'


def run(directory: Path, **variables: str) -> subprocess.CompletedProcess[str]:
    """Run the app in a directory."""
    environment = {
        name: value for name, value in os.environ.items() if name not in {"AETHER_CONFIG", "CDKTF_OUTDIR"}
    }
    command = [sys.executable, str(ROOT / "apps/synth.py")]
    return subprocess.run(
        command,
        cwd=directory,
        env=environment | variables,
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )


def read_files(directory: Path) -> dict[str, bytes]:
    return {
        str(path.relative_to(directory)): path.read_bytes() for path in directory.rglob("*") if path.is_file()
    }


def test_the_output_is_deterministic(tmp_path: Path) -> None:
    text = (ROOT / "apps/examples/aws-production.toml").read_text("utf-8")
    head, *tables = text.split("\n[")
    outputs = []
    for name, order in (("one", tables), ("a longer name", tables[::-1])):
        directory = tmp_path / name
        directory.mkdir()
        (directory / "aether.toml").write_text("\n[".join([head, *order]), "utf-8")
        done = run(directory, PYTHONHASHSEED=str(len(name)))
        assert done.returncode == 0, done.stderr
        outputs.append(read_files(directory / "cdktf.out"))
    assert outputs[0] == outputs[1]
    assert outputs[0].keys() >= {"manifest.json", "stacks/aws/cdk.tf.json"}


def test_without_a_configuration_the_sample_is_used(tmp_path: Path) -> None:
    shutil.copytree(ROOT / "apps/examples", tmp_path / "apps/examples")
    done = run(tmp_path, CDKTF_OUTDIR=str(tmp_path / "elsewhere/out"))
    assert done.returncode == 0, done.stderr
    assert "apps/examples/aws.toml" in done.stderr
    assert (tmp_path / "elsewhere/out/stacks/aws/cdk.tf.json").exists()
    assert not (tmp_path / "cdktf.out").exists()


def test_a_missing_node_js_is_reported(tmp_path: Path) -> None:
    (tmp_path / "aether.toml").write_text(AWS.format("orders"), "utf-8")
    done = run(tmp_path, JSII_NODE=str(tmp_path / "missing"))
    assert done.returncode == 1
    assert done.stderr.startswith("cannot start Node.js")


def test_notes_go_to_stdout_under_the_cdktf_cli(tmp_path: Path) -> None:
    (tmp_path / "aether.toml").write_text(AWS.format("orders") + "[cloud]\nrepairs = false", "utf-8")
    done = run(tmp_path, CDKTF_CONTINUE_SYNTH_ON_ERROR_ANNOTATIONS="true")  # set by the cdktf CLI
    assert done.stderr == ""
    assert done.stdout.startswith("warning: aether.toml: ")


def test_several_clusters(tmp_path: Path) -> None:
    for name in ("orders", "payments"):
        (tmp_path / f"{name}.toml").write_text(AWS.format(name), "utf-8")
    assert run(tmp_path, AETHER_CONFIG="*.toml").returncode == 0
    assert run(tmp_path, AETHER_CONFIG="payments.toml", CDKTF_OUTDIR="alone").returncode == 0
    stacks = [
        json.loads((tmp_path / path / "cdk.tf.json").read_text("utf-8"))
        for path in ("cdktf.out/stacks/orders-aws", "cdktf.out/stacks/payments-aws", "alone/stacks/aws")
    ]
    states = [stack["terraform"]["backend"]["local"]["path"] for stack in stacks]
    assert states == [f"../../../terraform.{name}-aws.tfstate" for name in ("orders", "payments", "payments")]
    # A cluster has the same resources alone and in a fleet.
    assert stacks[1]["resource"].keys() == stacks[2]["resource"].keys()
    assert stacks[1]["output"] == stacks[2]["output"]


def test_a_large_fleet_is_written_by_several_processes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = '[cluster]\nname = "c{0}"\n[cloud]\nprovider = "gcp"\n[cloud.gcp]\nproject = "shop-123456"\n'
    text += '[cloud.digitalocean]\ncompute = "vm"\n'
    configs = [load_config_text(text.format(number)) for number in range(2)]
    monkeypatch.setattr(cdktf_app, "MIN_CLUSTERS", 1)
    directories, parts, write_part = [], [], cdktf_app.write_part
    monkeypatch.setattr(cdktf_app, "write_part", lambda *part: parts.append(part) or write_part(*part))
    for cpus, program in ((1, ""), (2, cdktf_app.WRITE_PART), (2, "raise SystemExit(1)")):
        monkeypatch.setattr(cdktf_app, "count_processors", lambda count=cpus: count)
        monkeypatch.setattr(cdktf_app, "WRITE_PART", program)
        directories.append(tmp_path / f"{len(directories)}")
        names = synthesize(configs, directories[-1])
        assert len(names) == 6
        assert names[:3] == ["c0-gcp", "c0-gcp-workload", "c0-digitalocean"]
    # In the last run the subprocess failed, so the main process took over its part.
    assert [len(part) for part, _ in parts] == [2, 1, 1, 1]
    first, *others = map(read_files, directories)
    assert others == [first, first]


def test_an_unwritable_output_directory_is_reported(tmp_path: Path) -> None:
    (tmp_path / "aether.toml").write_text(AWS.format("orders"), "utf-8")
    done = run(tmp_path, CDKTF_OUTDIR="aether.toml/out")
    assert (done.returncode, "Traceback" in done.stderr) == (1, False)
    assert "aether.toml" in done.stderr


def test_all_problems_are_reported_and_nothing_is_written(tmp_path: Path) -> None:
    (tmp_path / "one.toml").write_text('[cloud.aws]\nregoin = "eu-west-1"\nnat = "singel"\n', "utf-8")
    (tmp_path / "two.toml").write_text("[cloud.aws\n", "utf-8")
    done = run(tmp_path, AETHER_CONFIG="*.toml")
    assert done.returncode == 2
    assert done.stdout == ""
    assert "Traceback" not in done.stderr
    for words in ("one.toml", "cloud.aws.regoin", '"region"', "cloud.aws.nat", "two.toml", "line 1"):
        assert words in done.stderr
    assert not (tmp_path / "cdktf.out").exists()


@pytest.mark.parametrize("pattern", ["missing.toml", "none/*.toml", "."])
def test_a_missing_configuration_is_reported(tmp_path: Path, pattern: str) -> None:
    done = run(tmp_path, AETHER_CONFIG=pattern)
    assert (done.returncode, "Traceback" in done.stderr) == (2, False)
    assert pattern in done.stderr


def test_two_clusters_cannot_share_a_state(tmp_path: Path) -> None:
    state = '[cloud.state]\nbackend = "s3"\nbucket = "states"\nkey = "aether.tfstate"\n'
    for name in ("production", "staging"):
        (tmp_path / f"{name}.toml").write_text(AWS.format(name) + state, "utf-8")
    together = run(tmp_path, AETHER_CONFIG="*.toml")
    assert together.returncode == 2
    assert "production.toml" in together.stderr
    assert "staging.toml" in together.stderr
    assert run(tmp_path, AETHER_CONFIG="production.toml").returncode == 0
    before = read_files(tmp_path / "cdktf.out")
    later = run(tmp_path, AETHER_CONFIG="staging.toml")
    assert later.returncode == 2
    assert 'cloud.state: is also the state of "production"' in later.stderr
    assert read_files(tmp_path / "cdktf.out") == before


def test_an_unwritable_home_directory_is_tolerated(tmp_path: Path) -> None:
    (tmp_path / "aether.toml").write_text("[cloud.kubernetes]", "utf-8")
    done = run(tmp_path, HOME=str(tmp_path / "aether.toml"), JSII_RUNTIME_PACKAGE_CACHE_ROOT="")
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "cdktf.out/stacks/kubernetes-workload/cdk.tf.json").exists()
