"""What one real node does with each script that `app deploy` rejects, and with its remedy. It needs PostgreSQL."""

from __future__ import annotations

from pathlib import Path

import pytest
from attrs import frozen
from cluster_scenarios import MARKS, NEEDS_REAL_NODES
from local_database import USER, Database, run_database
from repair_options import load_repairs
from single_node import DEMO_JAR, KEY, Node, run_node

from aether_infra.applications.jars import Blueprint
from aether_infra.cli.main import run

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
ALLOW = "--allow-defects"
LONG = "x" * 256
A = b"INSERT INTO notes (note) VALUES ('a');\n"
B = b"INSERT INTO notes (note) VALUES ('b');\n"
C = b"INSERT INTO notes (note) VALUES ('c');\n"
SAFE_B = b"INSERT INTO notes (note) SELECT 'b' WHERE NOT EXISTS (SELECT FROM notes WHERE note = 'b');"


@frozen
class Application:
    node: Node
    database: Database

    def app(self, *arguments: str | Path) -> int:
        return run(["app", *map(str, arguments), "--url", self.node.url])

    def deploy(self, scripts: dict[str, bytes], *options: str) -> tuple[int, str]:
        """Return the exit code, and the notes that all scripts have inserted so far."""
        files = {f"schema/{name}.sql": content for name, content in scripts.items()}
        blueprint = self.node.log.with_name("blueprint.jar")
        instances = {"com.example:demo-hello:1.0.0": 1}
        blueprint.write_bytes(Blueprint("com.example:demo:1.0.0", {}, files).with_slices(instances).jar)
        code = self.app("deploy", DEMO_JAR, blueprint, *options)
        return code, self.database.query("SELECT string_agg(note, '' ORDER BY id) FROM notes")

    def start_over(self, scripts: dict[str, bytes]) -> str:
        assert self.app("delete", "demo", "--yes") == 0
        self.database.query("DROP TABLE IF EXISTS notes, aether_schema_history")
        self.database.query("CREATE TABLE notes (id serial, note text)")
        code, notes = self.deploy(scripts)
        assert code == 0
        return notes


@pytest.fixture(scope="module")
def application(tmp_path_factory):
    directory = tmp_path_factory.mktemp("node")
    with run_database() as database, pytest.MonkeyPatch.context() as patch:
        patch.setenv("AETHER_API_KEY", KEY)
        url = f"postgresql://127.0.0.1:{database.port}/postgres"
        tables = {"database": {"async_url": url, "username": USER, "password": "unused"}}
        with run_node(directory, load_repairs(directory), tables=tables) as node:
            yield Application(node, database)


@pytest.mark.parametrize(
    ("deployed", "rejected", "outcome", "remedy", "notes"),
    [
        pytest.param(
            {}, {"V01__a": A, "V1__b": B}, (1, "ab"), {"V01__a": A, "V2__b": B}, "ab", id="one number"
        ),
        pytest.param(
            {"V1__a": A},
            {"V1__a": A, "V1__b": B},
            (1, "a"),
            {"V1__a": A, "V2__b": B},
            "ab",
            id="a used number",
        ),
        pytest.param({"V1__a": A}, {"V2__a": A}, (0, "aa"), {"V1__a": A}, "a", id="renumbered"),
        pytest.param({"V1__a": A}, {"V1__a": A + B}, (1, "a"), {"V1__a": A, "V2__b": B}, "ab", id="edited"),
        pytest.param(
            {"V1__a": A}, {"V1__a": A.replace(b"\n", b"\r\n")}, (1, "a"), {"V1__a": A}, "a", id="CRLF"
        ),
        pytest.param({"R__a": A}, {"R__a": B}, (1, "ab"), {"V1__a": SAFE_B}, "ab", id="edited R"),
        pytest.param({"R__a": A}, {"R__b": A}, (1, "aa"), {"R__a": A}, "a", id="renamed R"),
        pytest.param(
            {}, {"R__a": A, "Rx__b": B}, (1, "ab"), {"R__a": A, "V1__b": SAFE_B}, "ba", id="second R"
        ),
        pytest.param({}, {"B1__a": A, "V2__b": B}, (0, "b"), {"V1__a": A, "V2__b": B}, "ab", id="baseline"),
        pytest.param({"V1__a": A}, {"V1__a": A, "B1__a": A}, (1, "a"), {"V1__a": A}, "a", id="late baseline"),
        pytest.param({}, {"V1__a": A, "V1.1__b": B}, (1, ""), {"V1__a": A, "V2__b": B}, "ab", id="a dot"),
        pytest.param({}, {"V2147483648__a": A}, (1, ""), {"V2147483647__a": A}, "a", id="a large number"),
        pytest.param({}, {f"V1__{LONG}x": A}, (1, "a"), {f"V1__{LONG}": A}, "a", id="a long name"),
    ],
)
def test_a_rejected_script_would_go_wrong_and_its_remedy_works(
    application, deployed, rejected, outcome, remedy, notes
):
    before = application.start_over(deployed)
    assert application.deploy(rejected) == (2, before)
    assert application.deploy(rejected, ALLOW) == outcome
    application.start_over(deployed)
    assert application.deploy(remedy) == (0, notes)


def test_a_script_that_ran_without_a_record_can_get_a_number_once_it_is_safe_to_repeat(application):
    application.start_over({})
    assert application.deploy({"V1__a": A, "V1__b": B}, ALLOW) == (1, "ab")
    assert application.database.query("SELECT script FROM aether_schema_history") == "V1__a.sql"
    assert application.deploy({"V1__a": A, "V2__b": SAFE_B}) == (0, "ab")


def test_a_baseline_fails_the_next_release_until_it_is_removed(application, capsys):
    application.start_over({})
    assert application.deploy({"B1__a": A, "V2__b": B}, ALLOW) == (0, "b")
    capsys.readouterr()
    assert application.deploy({"B1__a": A, "V2__b": B, "V3__c": C}) == (1, "b")
    assert "warning: schema/B1__a.sql: would never run" in capsys.readouterr().err
    assert application.deploy({"V1__a": A, "V2__b": B, "V3__c": C}) == (0, "bac")


def test_scripts_that_get_a_warning_do_what_it_says(application, capsys):
    assert application.start_over({"V2__b": B, "V10__c": C}) == "bc"
    scripts = {"V1__a": A.replace(b"'a'", b"'\xe9'"), "V2__renamed": B, "U2__b": A, "R__a": A}
    assert application.deploy(scripts) == (0, "bc\N{REPLACEMENT CHARACTER}a")
    assert capsys.readouterr().err.count("warning: schema/") == 4
