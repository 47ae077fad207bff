"""What `app deploy` says about the routes of a JAR that the SDK of Aether 1.0.0-rc4 has built."""

import json
from zipfile import ZipFile

import pytest
from runtime_jars import write_application
from runtime_supervisors import SupervisedCluster
from shop import TEAMS

from aether_infra.applications import session
from aether_infra.applications.error_patterns import add_error_patterns
from aether_infra.applications.jars import read_files
from aether_infra.applications.packing import pack_jar
from aether_infra.cli.main import run

JAR = TEAMS / "teams-members-1.0.0.jar"
BLUEPRINT = 'id = "com.example:teams:1.0.0"\n[[slices]]\nartifact = "com.example:teams-members:1.0.0"\ninstances = 3\n'
ROUTER = "teams/members/MembersRoutes"


@pytest.fixture
def cluster():
    return SupervisedCluster(3)


@pytest.fixture
def files(tmp_path):
    blueprint = tmp_path / "teams-1.0.0-blueprint.jar"
    blueprint.write_bytes(pack_jar({"META-INF/blueprint.toml": BLUEPRINT.encode()}))
    return [blueprint, JAR.copy_into(tmp_path)]


@pytest.fixture
def deploy(cluster, monkeypatch, capsys):
    monkeypatch.setenv("AETHER_API_KEY", "admin")
    monkeypatch.setattr(session, "POLL_SECONDS", 0.01)
    with cluster.serve() as url:
        yield lambda *arguments: (
            run(["app", "deploy", *map(str, arguments), "--url", url]),
            *capsys.readouterr(),
        )
    assert not cluster.not_found


def read_access(output):
    return {f"{each['method']} {each['path']}": each["access"] for each in json.loads(output)["routes"]}


def test_only_swapped_parameters_reject_the_release(cluster, deploy, files):
    code, _, errors = deploy(*files)
    assert (code, cluster.state.files) == (2, {})
    assert "declare Member(team, name), in this order" in errors
    assert "POST /teams" not in errors


def test_a_route_of_another_application_rejects_the_release(deploy, files, tmp_path):
    assert deploy(*files, "--allow-defects")[0] == 0
    blueprint, jar = sorted(write_application(tmp_path, "rival"))
    with ZipFile(jar) as original:
        entries = {name: original.read(name) for name in original.namelist()}
    entries["META-INF/slice/Ping.manifest"] = b"route.0.method=GET\nroute.0.path=/teams/{id}\n"
    jar.write_bytes(pack_jar(entries))
    code, _, errors = deploy(blueprint, jar)
    assert (code, "com.example:teams already serves GET /teams/{team}" in errors) == (2, True), errors


def test_a_listed_route_that_stays_closed_is_reported(cluster, deploy, files):
    cluster.settings["infra.public.routes"] = "* /teams/*"
    code, output, errors = deploy(*files, "--allow-defects", "--json")
    assert code == 0
    assert read_access(output) == {
        "GET /teams/{team}": "anyone",
        "GET /teams/{team}/members/{name}": "authenticated",
        "POST /teams/{team}": "authenticated",
    }
    [warning] = (line for line in errors.splitlines() if "stays closed" in line)
    assert warning.startswith(
        "warning: POST /teams/{team} stays closed although cloud.public_routes lists it"
    )


def test_an_exact_entry_for_a_route_with_credentials_is_reported(cluster, deploy, files):
    cluster.settings["infra.public.routes"] = "GET /teams/{a}/members/{b}"
    _, output, errors = deploy(*files, "--allow-defects", "--json")
    assert set(read_access(output).values()) == {"authenticated"}
    assert "GET /teams/{team}/members/{name} stays closed" in errors


def test_without_the_repairs_the_jar_alone_opens_a_route(cluster, deploy, files):
    del cluster.settings["infra.public.enforced"]
    _, output, errors = deploy(*files, "--allow-defects", "--json")
    assert read_access(output)["GET /teams/{team}"] == "unknown"
    assert "anyone can call each route that is declared `public`" in errors


def test_the_error_patterns_include_those_of_a_bare_status(files, tmp_path):
    table = (TEAMS / "src/main/resources/teams/members/routes.toml").read_bytes()
    with ZipFile(JAR) as jar:
        plain = {f"{ROUTER}.class": jar.read(f"{ROUTER}.class"), "teams/members/routes.toml": table}
    (tmp_path / "teams-1.0.0.jar").write_bytes(pack_jar(plain))
    [members] = read_files(files)[1]
    files[1].write_bytes(add_error_patterns(members).content)
    with ZipFile(files[1]) as jar:
        assert jar.read(f"{ROUTER}.errors") == b"404 .*Missing\n"
