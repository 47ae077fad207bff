"""The permissions to read secrets, and the script that reads them on EC2."""

import os
import subprocess
from fnmatch import fnmatchcase
from importlib.resources import files
from pathlib import Path

import pytest
from prerequisites import require_linux

from aether_infra.aws.constructs.secrets import read_statements

PARAMETER = "arn:aws:ssm:eu-west-1:123456789012:parameter/db"
SECRET = "arn:aws:secretsmanager:eu-west-1:123456789012:secret"  # noqa: S105 - an ARN, not a password


@pytest.mark.parametrize(
    ("reference", "name"),
    [
        (f"{SECRET}:shop/db", "shop/db"),
        (f"{SECRET}:shop/db-AbCdEf", "shop/db"),
        (f"{SECRET}:shop/db:password::", "shop/db"),
        (f"{SECRET}:db-secret", "db-secret"),
        (f"{SECRET}:db-secret-AbCdEf:password::", "db-secret"),
    ],
)
def test_a_role_can_read_a_secret_with_or_without_the_suffix_of_its_arn(reference: str, name: str) -> None:
    (read, _) = read_statements({"DB": reference})
    assert any(fnmatchcase(f"{SECRET}:{name}-AbCdEf", pattern) for pattern in read.resources)
    assert not any(fnmatchcase(f"{SECRET}:{name}-backup-AbCdEf", pattern) for pattern in read.resources)


def test_secrets_can_have_any_key_of_their_region() -> None:
    parameter = "arn:aws-cn:ssm:cn-north-1:123456789012:parameter/db"
    decrypt = read_statements({"DB": parameter, "LICENSE": f"{SECRET}:license"})[-1]
    assert decrypt.actions == ["kms:Decrypt"]
    assert decrypt.resources == ["arn:aws-cn:kms:cn-north-1:*:key/*", "arn:aws:kms:eu-west-1:*:key/*"]
    assert decrypt.conditions[0].variable == "kms:ViaService", "the role must not decrypt other data"


def read_on_instance(directory: Path, fake_cli: str, reference: str) -> str:
    """Run `read-secrets.sh` with a shell script in place of the AWS CLI, and return its output."""
    require_linux()
    executable = directory / "aws"
    executable.write_text(f"#!/bin/sh\n{fake_cli}\n", encoding="utf-8")
    executable.chmod(0o755)
    script = files("aether_infra.aws.deployed").joinpath("read-secrets.sh").read_text(encoding="utf-8")
    environment = {"PATH": f"{directory}:{os.environ['PATH']}", "AWS_DEFAULT_REGION": "us-west-2"}
    command = ["sh", "-euc", f"{script}\nsecret DB '{reference}'"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=True, timeout=60)
    return done.stdout


@pytest.mark.parametrize(
    ("reference", "value"),
    [(PARAMETER, "from ssm"), (f"{SECRET}:a-AbCdEf", '{"key": "a b"}'), (f"{SECRET}:a-AbCdEf:key::", "a b")],
)
def test_an_instance_reads_its_secrets(tmp_path: Path, reference: str, value: str) -> None:
    fake_cli = """case $1 in ssm) echo "from ssm" ;; *) echo '{"key": "a b"}' ;; esac"""
    assert read_on_instance(tmp_path, fake_cli, reference) == f"DB={value}\n"


@pytest.mark.parametrize("reference", [f"{SECRET}:db", PARAMETER])
def test_an_instance_queries_the_region_of_the_secret(tmp_path: Path, reference: str) -> None:
    fake_cli = 'echo "$@" | grep -o "region [^ ]*"'
    assert read_on_instance(tmp_path, fake_cli, reference) == "DB=region eu-west-1\n"
