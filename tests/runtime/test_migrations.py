"""`app deploy` and `status` with migrations, against the fake of Aether 1.0.0-rc4."""

import zipfile

import pytest
from runtime_jars import write_application
from runtime_supervisors import SupervisedCluster

from aether_infra.applications import session
from aether_infra.cli.main import run


@pytest.fixture
def cluster():
    return SupervisedCluster(3)


@pytest.fixture
def cli(cluster, monkeypatch, capsys):
    monkeypatch.setenv("AETHER_API_KEY", "admin")
    monkeypatch.setattr(session, "POLL_SECONDS", 0.01)
    with cluster.serve() as url:
        yield lambda *arguments: (run([*arguments, "--url", url]), "".join(capsys.readouterr()))


@pytest.fixture
def deploy(cli, tmp_path):
    def deploy_(scripts, *options, name="ping", version="1.0.0"):
        jars = write_application(tmp_path, name, version)
        with zipfile.ZipFile(jars[-1], "a") as blueprint:
            for script, text in scripts.items():
                blueprint.writestr(f"schema/{script}.sql", text)
        return cli("app", "deploy", *map(str, jars), *options)

    return deploy_


def set_result(cluster, status, text="V1__a.sql"):
    cluster.state.migrations = [{"datasource": "database", "status": status, "lastMigration": text}]


def test_a_release_waits_for_its_migrations(cluster, deploy, monkeypatch):
    statuses = ["PENDING", "PENDING", "PENDING", "COMPLETED"]

    def advance(_body):
        set_result(cluster, statuses.pop(0))
        return {"datasources": cluster.state.migrations}

    monkeypatch.setattr(cluster, "_schemas", advance)
    assert (deploy({"V1__a": "SELECT 1"})[0], statuses) == (0, [])


def test_a_failed_script_is_reported_with_its_cause_and_can_be_corrected(cluster, cli, deploy):
    set_result(cluster, "FAILED", 'V1__a.sql\nV1__a.sql: ERROR: column "typo" does not exist\n  Position: 8')
    cause = 'V1__a.sql: ERROR: column "typo" does not exist Position: 8'
    code, output = deploy({"V1__a": "SELECT typo"})
    assert (code, cluster.state.blueprints) == (1, {})
    assert f"the migrations of [database] failed: {cause}\nNothing was deployed" in output
    assert f"up to V1__a.sql are FAILED: {cause}" in cli("status")[1]

    set_result(cluster, "COMPLETED")
    assert (deploy({"V1__a": "SELECT 1"}, version="1.0.1")[0], cli("status")[0]) == (0, 0)


def test_scripts_that_the_nodes_cannot_run_exactly_once_are_rejected(cluster, deploy):
    assert deploy({"V1__a": "SELECT 1"}, name="pong")[0] == 0
    code, output = deploy({"V1__b": "SELECT 2", "V2__c": "COMMIT; VACUUM", "B1__all": ""})
    assert (code, [*cluster.state.blueprints]) == (2, ["com.example:pong:1.0.0"])
    for problem in ("give each application its own database", "with COMMIT", "has VACUUM", "would never run"):
        assert problem in output
