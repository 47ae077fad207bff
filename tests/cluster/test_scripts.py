"""The shell scripts that run on VMs and in containers."""

from __future__ import annotations

import gzip
import json
import re
import subprocess
import tomllib
from importlib.resources import files
from pathlib import Path

import pytest

from aether_infra.aws.user_data import MAX_SCRIPT_BYTES
from aether_infra.clouds import load_config_text
from aether_infra.cluster import machine
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.releases import RELEASES, Release
from aether_infra.cluster.supervisor import FIXED_ID_SCRIPTS, compress_supervisor, join_scripts
from aether_infra.synth import render_stacks

SCRIPTS = {
    "machine": files("aether_infra.cluster").joinpath("machine.sh").read_text(encoding="utf-8"),
    "start": join_scripts(FIXED_ID_SCRIPTS),
}


@pytest.mark.slow
@pytest.mark.parametrize("script", SCRIPTS.values(), ids=SCRIPTS)
def test_shellcheck_has_no_complaints(script: str) -> None:
    result = subprocess.run(
        ["shellcheck", "--shell=sh", "-"],
        input=script,
        capture_output=True,
        text=True,
        check=False,
        timeout=300,
    )
    assert result.stdout == ""


@pytest.mark.parametrize(
    ("repository", "id_"),
    [
        ("remote:apps:https://maven.example.com/releases/", "apps"),
        ("remote:https://maven.example.com:8443/releases/", "maven-example-com"),
    ],
)
def test_maven_credentials_are_escaped_for_xml(shell, repository: str, id_: str) -> None:
    environment = {
        "NODE_SETTINGS": f'[slice]\nrepositories = [\n    "remote:central",\n    "{repository}",\n]\n',
        "MAVEN_USERNAME": "reader",
        "MAVEN_PASSWORD": "a<b&c>'$d",
    }
    text = shell('write_maven_settings; cat "$TMP/.m2/settings.xml"', environment=environment)
    assert re.findall(r"<(\w+)>([^<]+)</", text) == [
        ("id", id_),
        ("username", "reader"),
        ("password", "a&lt;b&amp;c>'$d"),
    ]


def test_settings_may_have_secrets_with_several_lines(shell) -> None:
    value = 'first "line"\nsecond \\ line\r\nthird'
    environment = {
        "NODE_SETTINGS": '[database]\npassword = "${env:PASSWORD}"\nurl = "db:${env:rest}/orders"\n',
        "PASSWORD": value,
        "rest": "5432",  # also a variable of the function
    }
    written = tomllib.loads(shell('write_settings; cat "$TMP/aether.toml"', environment=environment))
    assert written["database"] == {"password": value, "url": "db:5432/orders"}


def test_a_compressed_supervisor_gets_its_arguments() -> None:
    command = ["sh", "-c", compress_supervisor('echo "$0" "$@"'), "start-node", "a b"]
    assert subprocess.check_output(command, text=True, timeout=60) == "start-node a b\n"


@pytest.mark.parametrize("release", RELEASES, ids=lambda release: release.name)
def test_large_settings_have_at_least_the_room_that_they_had_in_0_6_0(release: Release) -> None:
    """On Fargate and Google Cloud, which limit the uncompressed size. The smaller supervisor took 30,721 bytes."""
    cluster = AetherCluster(name="shop", release=release)
    node = machine.node_machine(cluster, image="node", environment={}, compresses_script=True)
    files = {Path(each["path"]).name: each for each in machine.cloud_config_document(node)["write_files"]}
    for command in (cluster.compressed_start_command, files["container.sh"]["content"]):
        assert (
            len(json.dumps(command)) < 30_721 - 1000
        )  # the rest is for the host's scripts and our variables


@pytest.mark.slow
@pytest.mark.parametrize("tag", ["1.0.0-alpha", "1.0.0-rc5"])
def test_the_supervisor_leaves_room_for_settings_on_ec2(tag: str, monkeypatch: pytest.MonkeyPatch) -> None:
    documents, describe = [], machine.cloud_config_document
    monkeypatch.setattr(machine, "cloud_config_document", lambda each: documents.append(describe(each)) or {})
    image = f"ghcr.io/pragmaticalabs/aether-node:{tag}"
    render_stacks([load_config_text(f'[cloud]\nimage = "{image}"\naws.compute = "ec2"')])
    size = max(len(gzip.compress(json.dumps(each).encode(), 6)) for each in documents)
    assert size < MAX_SCRIPT_BYTES
