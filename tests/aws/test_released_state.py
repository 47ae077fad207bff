"""The CLI works with a cluster that version 0.1.0 deployed.

`state-0.1.0.json.xz` is the state from applying `config-0.1.0.toml` to the emulator with that version and
hashicorp/aws 5.100.0.
"""

import json
import lzma
from pathlib import Path

import cloud_cli
import pytest

from aether_infra.cli.main import run

CONFIG = Path(__file__).with_name("config-0.1.0.toml")
STATE = lzma.decompress(CONFIG.with_name("state-0.1.0.json.xz").read_bytes())


def test_the_key_command_finds_the_api_key(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    [secret] = [
        each for each in json.loads(STATE)["resources"] if each["type"] == "aws_secretsmanager_secret"
    ]
    arn = secret["instances"][0]["attributes"]["arn"]
    keys = {"SecretString": '{"AETHER_API_KEYS": "old:operator:service:ADMIN"}'}
    identity = {"Account": arn.split(":")[4]}
    cloud_cli.install(
        tmp_path / "bin",
        {f"aws secretsmanager get-secret-value {arn}": keys, "aws sts get-caller-identity": identity},
    )
    (tmp_path / "terraform.aether-aws.tfstate").write_bytes(STATE)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.setenv("CDKTF_OUTDIR", str(tmp_path / "cdktf.out"))
    assert run(["key", str(CONFIG), "--role", "admin"]) == 0
    assert capsys.readouterr().out == "old\n"
