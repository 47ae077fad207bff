"""The shell scripts that run on VMs and in containers."""

import re
import subprocess
import tomllib

import pytest
from supervisor_files import list_scripts, read_sources

from aether_infra.cluster.scripts import read_script

UNUSED = {"core": "", "worker": ",SC2034,SC2154,SC2317,SC2329"}
"""The shared scripts set and read variables that only the other supervisors use."""


def run_shellcheck(script: str, *options: str) -> str:
    command = ["shellcheck", "--shell=sh", *options, "-"]
    done = subprocess.run(command, input=script, capture_output=True, text=True, check=False, timeout=300)
    return done.stdout + done.stderr


@pytest.mark.emulated
@pytest.mark.needs("shellcheck")
def test_shellcheck_accepts_the_program_of_a_vm() -> None:
    assert run_shellcheck(read_script("machine.sh")) == ""


@pytest.mark.emulated
@pytest.mark.needs("shellcheck")
@pytest.mark.parametrize("variant", UNUSED)
def test_shellcheck_accepts_the_supervisor(variant) -> None:
    """It gets the files as one script, because it cannot follow `load`."""
    texts = [read_sources()[path] for path in list_scripts(variant)]
    texts = [
        f"# shellcheck disable=SC2034\n{{\n{each}}}\n" if "# Generated" in each else each for each in texts
    ]
    assert run_shellcheck("\n".join(texts), f"--exclude=SC1090,SC1091{UNUSED[variant]}") == ""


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


@pytest.mark.parametrize(
    ("core_nodes", "own_table", "expected"),
    [
        (5, "", {"replication": {"target_rf": 5}}),
        (7, "", {"replication": {"target_rf": 7}}),
        (3, "", None),
        (5, "[dht.replication]\ntarget_rf = 3\n", {"replication": {"target_rf": 3}}),
    ],
)
def test_every_listed_core_node_keeps_a_copy_of_each_jar(shell, core_nodes, own_table, expected) -> None:
    """The list counts, and not `CORE_MAX`, which follows later while the cluster grows."""
    environment = {
        "NODE_SETTINGS": f"[cluster]\nnodes = 3\n{own_table}",
        "CLUSTER_PEERS": ",".join(f"{name}:{name}:1" for name in "abcdefg"[:core_nodes]),
    }
    written = shell('write_settings; set_replication_factor; cat "$TMP/aether.toml"', environment=environment)
    assert tomllib.loads(written).get("dht") == expected
