"""The shell scripts that run on VMs and in containers."""

from __future__ import annotations

import gzip
import json
import os
import re
import subprocess
import tomllib
from base64 import b64encode
from importlib.resources import files
from pathlib import Path

import pytest

from aether_infra.aws.user_data import MAX_SCRIPT_BYTES
from aether_infra.clouds import load_config_text
from aether_infra.cluster import machine
from aether_infra.cluster.api_keys import missing_variables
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


def test_the_environment_reaches_the_container_unchanged_and_nothing_else(tmp_path: Path) -> None:
    values = {
        "http_proxy": "http://proxy.test",
        "DOCKER_HOST": "tcp://docker.test",
        "TEXT": "'a' \"$b\" `c`\n\n",
    }
    leaks = f"env | grep -E '^(http_proxy|DOCKER_HOST)=' >>{tmp_path}/leaks || true"
    document = machine.cloud_config_document(
        machine.Machine(
            image="node",
            environment={**values, "JAVA_OPTS": r"-Dpath=C:\temp\new -Xmx@HEAP_MIB@m"},
            host_script=leaks,
            login_script=leaks,
            secrets_script=leaks,
        )
    )
    for file in document["write_files"]:
        text = re.sub("/(etc|run)/aether", str(tmp_path), file["content"])
        (tmp_path / Path(file["path"]).name).write_text(text, encoding="utf-8")
    (tmp_path / "bin").mkdir()
    engine = f"""#!/bin/sh\n{leaks}\n[ "$1" != run ] || printf '%s\\0' "$@" >{tmp_path}/arguments\necho 0"""
    (tmp_path / "bin/docker").write_text(engine, encoding="utf-8")
    (tmp_path / "bin/docker").chmod(0o755)
    command = ["sh", str(tmp_path / "machine.sh"), "run"]
    subprocess.run(command, env={"PATH": f"{tmp_path}/bin:/usr/bin:/bin"}, timeout=60, check=True)
    arguments = (tmp_path / "arguments").read_text(encoding="utf-8").split("\0")
    passed = dict(each.split("=", 2)[1:] for each in arguments if each.startswith("--env="))
    assert re.fullmatch(r"-Dpath=C:\\temp\\new -Xmx\d+m", passed.pop("JAVA_OPTS"))
    assert passed == values
    assert (tmp_path / "leaks").read_text(encoding="utf-8") == ""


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


def install_vm(vm: machine.Machine, root: Path) -> None:
    """Write a VM's files. Its engine runs the container's command with `sh`, and appends to the file `output`."""
    (root / "engine").write_text(
        '#!/bin/sh\n[ "$1" = run ] || exec echo 0\n'
        f'while [ "$1" != node ]; do shift; done; shift; sh "$@" >>{root}/output'
    )
    (root / "engine").chmod(0o755)
    for file in machine.cloud_config_document(vm)["write_files"]:
        text = re.sub("/(etc|run)/aether", str(root), file["content"])
        (root / Path(file["path"]).name).write_text(text.replace("ENGINE=docker", f"ENGINE={root}/engine"))


def test_a_vm_decompresses_the_script_of_its_container(tmp_path: Path) -> None:
    command = ["sh", "-c", """echo "$0"  '$HOME  *'\necho "$1\"""", "it", "a  b"]
    vm = machine.Machine(image="node", environment={"JAVA_OPTS": ""}, command=command, compresses_script=True)
    install_vm(vm, tmp_path)
    subprocess.run(["sh", tmp_path / "machine.sh", "run"], timeout=60, check=True)
    assert (tmp_path / "output").read_text() == "it $HOME  *\na  b\n"
    assert "HOME" not in (tmp_path / "container.sh").read_text()


def test_a_vm_runs_the_supervisor_from_a_secret_and_keeps_it(tmp_path: Path) -> None:
    script = 'printenv AETHER_SUPERVISOR\necho "$0" runs'
    (tmp_path / "secret").write_bytes(b64encode(gzip.compress(script.encode())))
    node = machine.Machine(image="node", environment={"JAVA_OPTS": ""}, command=["sh", "-c", script, "it"])
    install_vm(machine.fetch_supervisor(node, f"cat {tmp_path}/secret"), tmp_path)
    for _ in range(2):
        subprocess.run(["sh", tmp_path / "machine.sh", "run"], timeout=60, check=True)
        (tmp_path / "secret").unlink(missing_ok=True)
    assert (tmp_path / "output").read_text() == "it runs\n" * 2


@pytest.mark.slow
@pytest.mark.parametrize("tag", ["1.0.0-alpha", "1.0.0-rc5"])
def test_the_supervisor_leaves_room_for_settings_on_ec2(tag: str, monkeypatch: pytest.MonkeyPatch) -> None:
    documents, describe = [], machine.cloud_config_document
    monkeypatch.setattr(machine, "cloud_config_document", lambda each: documents.append(describe(each)) or {})
    image = f"ghcr.io/pragmaticalabs/aether-node:{tag}"
    render_stacks([load_config_text(f'[cloud]\nimage = "{image}"\naws.compute = "ec2"')])
    size = max(len(gzip.compress(json.dumps(each).encode(), 6)) for each in documents)
    assert size < MAX_SCRIPT_BYTES


EXECUTABLES = {
    "aws": 'case $* in *db*) printf "%s\\n" "$SECRET" ;; *) echo "$KEYS" ;; esac',
    "curl": """case $* in *db*) ;; *) SECRET=AETHER_API_KEY=1 ;; esac
        case $* in *api-version*) exec python3 -c "$TO_JSON" "$SECRET" ;; esac
        echo "{\\"data\\": \\"$(printf %s "$SECRET" | base64 -w 0)\\"}" """,
    "oci": 'case $* in *db*) ;; *) SECRET=1 ;; esac; printf %s "$SECRET" | base64 -w 0',
    # An environment file has a variable in each line: https://github.com/docker/cli/issues/5057
    "docker": """[ "$1" = run ] || exec echo 0
        case $* in *--env=DB*) ;; *) DB=$(sed -n 's/^DB=//p' "$DIRECTORY/secrets") ;; esac
        printf %s "$DB" >"$DIRECTORY/arrived" """,
}


@pytest.mark.slow
@pytest.mark.parametrize("value", ["p\"a's$s\\n", "-----BEGIN KEY-----\na b=\n\n-----END KEY-----"])
@pytest.mark.parametrize(
    "config",
    [
        'secrets.DB = "arn:aws:ssm:us-west-2:123456789012:parameter/db"\naws.compute = "ec2"',
        'secrets.DB = "projects/shop/secrets/db/versions/1"\ngcp = { compute = "vm", project = "shop-prod" }',
        """secrets.DB = "https://shop.vault.azure.net/secrets/db"
        azure = { compute = "vm", subscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301" }""",
        """secrets.DB = "ocid1.vaultsecret.oc1.eu-frankfurt-1.db"
        oracle.compute = "vm"
        oracle.compartment_id = "ocid1.compartment.oc1..a"
        oracle.tenancy_id = "ocid1.tenancy.oc1..a\"""",
    ],
    ids=["ec2", "gcp", "azure", "oracle"],
)
def test_secrets_reach_the_container_on_a_vm_unchanged(
    config: str, value: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    documents, describe = [], machine.cloud_config_document
    monkeypatch.setattr(machine, "cloud_config_document", lambda each: documents.append(describe(each)) or {})
    render_stacks([load_config_text(f"[cloud]\n{config}")])
    for file in documents[0]["write_files"]:
        text = re.sub(
            "/(etc|run)/aether", str(tmp_path), re.sub(r"\$\{TfToken[^}]*}", "1:2:3:4:5:6:7", file["content"])
        )
        (tmp_path / Path(file["path"]).name).write_text(text, encoding="utf-8")
    for name in ("host.sh", "login.sh"):
        (tmp_path / name).write_text("", encoding="utf-8")
    (tmp_path / "bin").mkdir()
    for name, text in (EXECUTABLES | {"podman": EXECUTABLES["docker"]}).items():
        (tmp_path / "bin" / name).write_text(f"#!/bin/sh\n{text}\n", encoding="utf-8")
        (tmp_path / "bin" / name).chmod(0o755)
    environment = {
        "PATH": f"{tmp_path}/bin:{os.environ['PATH']}",
        "DIRECTORY": str(tmp_path),
        "SECRET": value,
    }
    environment["TO_JSON"] = (
        'import json, sys; print(json.dumps({"access_token": "1", "value": sys.argv[1]}))'
    )
    environment["KEYS"] = json.dumps(dict.fromkeys(missing_variables(()), "1"))
    subprocess.run(["sh", tmp_path / "machine.sh", "run"], env=environment, timeout=120, check=True)
    assert (tmp_path / "arrived").read_text(encoding="utf-8") == value
