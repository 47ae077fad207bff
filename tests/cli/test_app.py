"""`aether-infra app`, against fake nodes. `test_real_clusters.py` and `test_real_jars.py` run it against real ones."""

import io
import json
import random
import zipfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from operator import add
from pathlib import Path
from string import ascii_letters, digits

import application_api
import pytest
from attrs import frozen
from demo_types import rename_response
from hypothesis import given, settings
from hypothesis import strategies as st

from aether_infra.applications import instance_control, observed, responses, session, strategies
from aether_infra.applications.desired import Entry, Record, Version
from aether_infra.applications.jars import Resource, parse_manifest, read_slice
from aether_infra.cli.main import run
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ApiError, ManagementApi

DEMO = Path(__file__).parents[2] / "apps/demo"
KEYS = {"admin-key": "ADMIN", "client-key": "VIEWER"}


@frozen
class Nodes:
    """A cluster on localhost."""

    url: str
    fake: application_api.Cluster

    def greet(self) -> str:
        return str(ManagementApi(self.url, "client-key").fetch("/hello/you")["message"])


@pytest.fixture
def nodes(monkeypatch: pytest.MonkeyPatch) -> Iterator[Nodes]:
    """A cluster without applications."""
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    monkeypatch.setattr(session, "POLL_SECONDS", 0.01)
    monkeypatch.setattr(instance_control, "SETTLE_SECONDS", 1)
    monkeypatch.setattr(strategies, "PUBLISH_SECONDS", 0)
    fake = application_api.Cluster(KEYS, storage="ok")
    with application_api.serve(fake) as url:
        monkeypatch.setenv("AETHER_URL", url)
        yield Nodes(url, fake)


@pytest.fixture
def build(tmp_path: Path) -> Callable[..., list[str]]:
    """Build a version of the demo: a JAR and its blueprint."""

    def build(version: str = "1.0.0", word: str = "Hello", blueprint: str = "", **manifest: str) -> list[str]:
        jar, toml = tmp_path / f"demo-{version}-{word}.jar", tmp_path / f"{version}.toml"
        with zipfile.ZipFile(DEMO / "demo-hello-1.0.0.jar") as old, zipfile.ZipFile(jar, "w") as new:
            for entry in old.infolist():
                data = old.read(entry)
                if entry.filename == "META-INF/MANIFEST.MF":
                    lines = data.replace(b"1.0.0", version.encode()).decode().splitlines()
                    changes = {name.replace("_", "-"): value for name, value in manifest.items()}
                    kept = [line for line in lines if line.partition(":")[0] not in changes and line]
                    data = "\r\n".join(
                        [*kept, *(f"{n}: {v}" for n, v in changes.items() if v), "", ""]
                    ).encode()
                if entry.filename == "demo/Hello.class":
                    assert b"Hello, \x01!" in data
                    data = data.replace(b"Hello, \x01!", f"{word:.5}, \x01!".encode())
                new.writestr(entry, data)
        text = blueprint or (DEMO / "blueprint.toml").read_text("utf-8").replace("1.0.0", version)
        toml.write_text(text, encoding="utf-8")
        return [str(jar), str(toml)]

    return build


def listed(capsys: pytest.CaptureFixture[str]) -> list[dict[str, object]]:
    capsys.readouterr()
    run(["app", "list", "--json"])
    found: list[dict[str, object]] = json.loads(capsys.readouterr().out)
    return found


def test_second_version_replaces_the_first(
    nodes: Nodes, build: Callable[..., list[str]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["app", "deploy", *build()]) == 0
    assert "com.example:demo runs\n  GET /hello/{name}\n" in capsys.readouterr().out
    assert nodes.greet() == "Hello, you!"

    assert run(["app", "deploy", *build("1.1.0", "Howdy")]) == 0
    assert nodes.greet() == "Howdy, you!"
    instances = dict.fromkeys(("node-1", "node-2", "node-3"), "ACTIVE")
    slices = [{"artifact": "com.example:demo-hello:1.1.0", "wanted": 3, "instances": instances}]
    application = {"application": "com.example:demo", "complete": True, "slices": slices}
    assert listed(capsys) == [application | {"rollback_target": "com.example:demo:1.0.0"}]

    assert run(["app", "delete", "demo", "--yes"]) == 0
    assert listed(capsys) == []


def test_changed_jar_of_the_same_version_runs(nodes: Nodes, build: Callable[..., list[str]]) -> None:
    assert run(["app", "deploy", *build()]) == 0
    assert run(["app", "deploy", *build(word="Howdy")]) == 0
    assert nodes.greet() == "Howdy, you!"


@pytest.mark.usefixtures("nodes")
def test_the_result_names_the_users_version_if_the_instances_cannot_be_listed(build, capsys, monkeypatch):
    assert run(["app", "deploy", *build()]) == 0
    describe = observed.describe

    def fail_for_the_result(api, record, core_nodes):
        if core_nodes > 1:  # The earlier steps ask for only one instance.
            raise CommandError("no response")
        return describe(api, record, core_nodes)

    monkeypatch.setattr(observed, "describe", fail_for_the_result)
    capsys.readouterr()
    assert run(["app", "deploy", *build(word="Howdy"), "--json"]) == 0
    output = capsys.readouterr()
    assert "its instances cannot be listed" in output.err
    assert "demo-hello:1.0.0" in output.out
    assert "-aether-infra-" not in output.out


def test_failed_version_is_rolled_back(
    nodes: Nodes, build: Callable[..., list[str]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["app", "deploy", *build()]) == 0
    capsys.readouterr()
    assert run(["app", "deploy", *build("1.1.0", "Howdy", Slice_Class="demo.NoFactory")]) == 1
    assert "Failed to load class: demo.NoFactory" in capsys.readouterr().err
    assert nodes.greet() == "Hello, you!"


@pytest.mark.usefixtures("nodes")
def test_missing_jar_changes_nothing(
    build: Callable[..., list[str]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["app", "deploy", *build()]) == 0
    before = listed(capsys)
    _, blueprint = build("1.9.0")
    assert run(["app", "deploy", blueprint]) == 1
    assert "the cluster does not have com.example:demo-hello:1.9.0" in capsys.readouterr().err
    assert listed(capsys) == before


@pytest.mark.usefixtures("nodes")
def test_slice_of_another_application_is_rejected(
    build: Callable[..., list[str]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["app", "deploy", *build()]) == 0
    text = (DEMO / "blueprint.toml").read_text("utf-8").replace("example:demo:", "example:other:")
    assert run(["app", "deploy", *build(blueprint=text)]) == 1
    assert "com.example:demo-hello already belongs to com.example:demo" in capsys.readouterr().err


@pytest.mark.usefixtures("nodes")
def test_deployment_needs_an_admin_key(build: Callable[..., list[str]], monkeypatch: pytest.MonkeyPatch,
               capsys: pytest.CaptureFixture[str]) -> None:  # fmt: skip
    for key, message in (
        ("client-key", "role VIEWER cannot access"),
        ("other-key", "Invalid API key"),
        ("", "needs an API key"),
    ):
        monkeypatch.setenv("AETHER_API_KEY", key)
        assert run(["app", "deploy", *build()]) == 1
        output = capsys.readouterr().err
        assert message in output
        assert not key or key not in output


def test_version_with_a_stuck_instance_keeps_serving(nodes, build, capsys):
    nodes.fake.hang = True
    assert run(["app", "deploy", *build()]) == 0
    assert run(["app", "deploy", *build()]) == 0
    output = capsys.readouterr().err
    assert "warning: com.example:demo-hello:1.0.0 has 2 of 3 instances, LOADING on node-3" in output
    assert "Stopping" not in output


def test_deployment_needs_a_leader(
    nodes: Nodes, build: Callable[..., list[str]], capsys: pytest.CaptureFixture[str]
) -> None:
    nodes.fake.leader = "none"
    assert run(["app", "deploy", *build()]) == 1
    assert "the cluster has no leader" in capsys.readouterr().err
    assert not nodes.fake.jars


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"Slice_Class": ""}, "is not a slice JAR"),
        ({"Slice_Artifact": "Com.Example:x:1"}, "has coordinates that Aether rejects"),
        ({"blueprint": "id = 3 x"}, "3 x"),
        ({"blueprint": 'id = "shop"\nslices = 3'}, "id must be like com.example:shop:1.0.0"),
        (
            {"blueprint": 'id = "a.b:c:1.0.0"\n[[slices]]\nartifact = "a.b:c:1.0.0"'},
            "also the name of a slice",
        ),
        (
            {"blueprint": 'id = "a.b:c:1.0.0"\n[[slices]]\nartifact = "a.b:d:1.0.0"\ninstances = 0'},
            "at least 1",
        ),
    ],
)
def test_invalid_files_exit_with_2(
    change: dict[str, str], message: str, build: Callable[..., list[str]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["app", "deploy", *build(**change)]) == 2
    assert message in capsys.readouterr().err


@pytest.fixture
def fake(nodes: Nodes) -> application_api.Cluster:
    return nodes.fake


def repack(path: str, changes: dict[str, bytes | str]) -> str:
    """Rewrite a JAR with a new timestamp and some changed files."""
    files = {}
    if Path(path).exists():
        with zipfile.ZipFile(path) as old:
            files = {name: old.read(name) for name in old.namelist()}
    with zipfile.ZipFile(path, "w") as new:
        for name, data in (files | changes).items():
            new.writestr(zipfile.ZipInfo(name, (2030, 1, 1, 0, 0, 0)), data, zipfile.ZIP_DEFLATED)
    return path


def other_application(build, name="other", version="2.0.0", needs="", instances=2) -> list[str]:
    artifact = f"com.example:{name}-api:{version}"
    text = (
        f'id = "com.example:{name}:{version}"\n[[slices]]\nartifact = "{artifact}"\ninstances = {instances}'
    )
    jar, toml = build(version, blueprint=text, Slice_Artifact=artifact)
    route = f"route.0.method=GET\nroute.0.path=/{name}/{{name}}\nroute.0.security=public\n"
    files = {"META-INF/dependencies/demo.HelloFactory": needs, "META-INF/slice/Hello.manifest": route}
    return [repack(jar, files), toml]


def test_load_peak_restores_no_old_version_or_deleted_application(fake, build):
    fake.runs_two_versions = False  # The repairs turn the autoscaler off.
    for files in (
        build(),
        build("1.1.0"),
        other_application(build),
        other_application(build, version="2.1.0"),
    ):
        assert run(["app", "deploy", *files]) == 0
    assert run(["app", "delete", "other", "--yes"]) == 0
    fake.peak()
    assert list(fake.loaded) == ["com.example:demo-hello:1.1.0"]

    assert run(["app", "delete", "demo", "--yes"]) == 0  # the scaler has taken the slice from its blueprint
    assert not fake.loaded


def test_update_leaves_other_applications_reachable_on_every_node(fake, build):
    for files in (other_application(build), build(), build("1.1.0")):
        assert run(["app", "deploy", *files]) == 0
    assert fake.serves_everywhere("com.example:other-api:2.0.0")


def test_slices_start_after_their_dependencies(fake, build):
    dependency, _ = build()
    files = other_application(build, needs="[slices]\ncom.example:demo-hello:^1.0.0\n")
    assert run(["app", "deploy", *files, dependency]) == 0
    assert list(fake.loaded) == ["com.example:demo-hello:1.0.0", "com.example:other-api:2.0.0"]
    assert not fake.events


def test_applications_built_with_different_aether_versions_run_together(fake, build):
    assert run(["app", "deploy", *build()]) == 0
    files = other_application(build, needs="[shared]\norg.pragmatica-lite:core:^1.0.0-alpha\n")
    assert run(["app", "deploy", *files]) == 0
    assert len(fake.loaded) == 2


def test_rebuild_with_the_same_content_changes_nothing(fake, build):
    jar, toml = build()
    assert run(["app", "deploy", jar, toml]) == 0
    instance, record = fake.loaded["com.example:demo-hello:1.0.0"], fake.config["aether-infra.desired"]
    with zipfile.ZipFile(jar) as file:
        stamped = file.read("META-INF/slice/Hello.manifest").replace(b"timestamp=2026", b"timestamp=2030")
    assert run(["app", "deploy", repack(jar, {"META-INF/slice/Hello.manifest": stamped}), toml]) == 0
    assert fake.loaded["com.example:demo-hello:1.0.0"] is instance
    assert fake.config["aether-infra.desired"] == record


@pytest.mark.usefixtures("fake")
def test_unchanged_application_lists_its_routes(build, monkeypatch, capsys):
    assert run(["app", "deploy", *build()]) == 0
    capsys.readouterr()
    monkeypatch.setattr(responses, "read_routes", lambda _: [])  # as after another application has stopped
    assert run(["app", "deploy", *build()]) == 0
    assert "GET /hello/{name}" in capsys.readouterr().out


@pytest.mark.usefixtures("fake")
def test_an_empty_route_table_after_an_update_leaves_the_routes_unconfirmed(build, monkeypatch, capsys):
    monkeypatch.setattr(responses, "read_routes", lambda _: [])
    assert run(["app", "deploy", *build()]) == 0
    assert "published 0 of the 1 routes" in capsys.readouterr().err
    assert run(["app", "deploy", *build("1.1.0")]) == 0
    output = capsys.readouterr()
    assert "GET /hello/{name}" in output.out
    assert "published" not in output.err
    assert "warning: cannot confirm the routes" in output.err


@pytest.mark.parametrize("newline", [b"\r", b"\r\n"])
def test_blueprint_with_other_line_ends(fake, build, newline):
    jar, toml = build()
    Path(toml).write_bytes(Path(toml).read_bytes().replace(b"\n", newline))
    assert run(["app", "deploy", jar, toml]) == 0
    assert fake.loaded


def test_broken_rebuild_of_the_same_version_is_rolled_back(nodes, build):
    assert run(["app", "deploy", *build()]) == 0
    assert run(["app", "deploy", *build(word="Howdy", Slice_Class="demo.NoFactory")]) == 1
    assert nodes.greet() == "Hello, you!"


def test_jar_that_an_earlier_run_uploaded_is_still_a_change(nodes, fake, build):
    assert run(["app", "deploy", *build()]) == 0
    files = build(word="Howdy")
    fake.jars["com.example:demo-hello:1.0.0"] = Path(files[0]).read_bytes()
    assert run(["app", "deploy", *files]) == 0
    assert nodes.greet() == "Howdy, you!"


@pytest.mark.parametrize(
    ("version", "targets"), [("1.0.0", ["1.0.0 (other build)"] * 2), ("1.1.0", ["1.0.0", "1.1.0"])]
)
def test_rollback_swaps_the_last_two_versions(nodes, build, version, targets, capsys):
    def listed_target() -> str:
        run(["app", "list"])
        return capsys.readouterr().out.splitlines()[-1].rpartition("  ")[2]

    assert run(["app", "deploy", *build()]) == 0
    assert run(["app", "rollback", "demo"]) == 1
    assert "has no previous version" in capsys.readouterr().err
    assert listed_target() == "-"
    assert run(["app", "deploy", *build(version, "Howdy")]) == 0
    for target, greeting in zip(targets, ("Hello, you!", "Howdy, you!"), strict=True):
        assert listed_target() == target
        assert run(["app", "rollback", "demo"]) == 0
        assert nodes.greet() == greeting


def test_failed_migration_stops_nothing(fake, build, tmp_path, capsys):
    jar, toml = build()
    first = {"META-INF/blueprint.toml": Path(toml).read_text("utf-8"), "schema/V000__first.sql": "select 1"}
    assert run(["app", "deploy", jar, repack(str(tmp_path / "first.jar"), first)]) == 0
    instance = fake.loaded["com.example:demo-hello:1.0.0"]["jar"]
    jar, toml = build("1.1.0")
    files = {
        "META-INF/blueprint.toml": Path(toml).read_text("utf-8"),
        "schema/V001__tables.sql": "syntax error",
    }
    assert run(["app", "deploy", jar, repack(str(tmp_path / "blueprint.jar"), files)]) == 1
    output = capsys.readouterr().err
    assert "migrations of [database] up to V001__tables.sql failed" in output
    assert "Stopping" not in output
    assert [each["jar"] for each in fake.loaded.values()] == [instance]
    assert run(["status"]) == 1
    assert "V001__tables.sql are FAILED" in capsys.readouterr().err
    assert run(["app", "deploy", *other_application(build)]) == 0


def test_full_disks_stop_nothing(fake, build, capsys):
    assert run(["app", "deploy", *build()]) == 0
    fake.storage = "unwritable"
    assert run(["app", "deploy", *build("1.1.0")]) == 1
    output = capsys.readouterr().err
    assert "/data is full or read-only on node-1, node-2, node-3" in output
    assert "Stopping" not in output


def test_deployment_that_no_quorum_can_save_is_rolled_back(nodes, fake, build, monkeypatch, capsys):
    assert run(["app", "deploy", *build()]) == 0
    monkeypatch.setattr(
        instance_control.SliceRollout, "settle", lambda *_, **__: setattr(fake, "storage", "unwritable")
    )
    assert run(["app", "deploy", *build("1.1.0", "Howdy")]) == 1
    assert "/data is full or read-only on node-1, node-2, node-3" in capsys.readouterr().err
    assert nodes.greet() == "Hello, you!"
    record = Record.parse(fake.config["aether-infra.desired"])
    assert (record.generation, record.current["com.example:demo"].id) == (3, "com.example:demo:1.0.0")


def test_overlapping_deployments_run_one_at_a_time(fake, build):
    both = [["app", "deploy", *files] for files in (build(), other_application(build))]
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(run, both)) == [0, 0]
    record = Record.parse(fake.config["aether-infra.desired"])
    assert (record.generation, len(record.current)) == (2, 2)


@pytest.mark.parametrize(
    ("settings", "needed"),
    [
        ({}, ["an API key"]),
        ({"app-http.security_mode": "JWT", "app-http.jwks_url": "https://example.com"}, ["a token"]),
        ({"app-http.security_mode": "jwt"}, []),
    ],
)
def test_deploy_says_what_a_public_route_needs(fake, build, capsys, settings, needed):
    fake.settings |= settings
    assert run(["app", "deploy", *build()]) == 0
    notes = [line for line in capsys.readouterr().err.splitlines() if "`public`" in line]
    assert notes == [f"note: every route needs {each}, even one that is declared `public`" for each in needed]


def test_lock_blocks_until_it_expires(fake, build, capsys):
    fake.config["aether-infra.lock.other"] = "hold 1"
    assert run(["app", "deploy", *build(), "--timeout", "1"]) == 1
    assert not fake.jars
    fake.config["aether-infra.lock.other"] = "hold 1 0"
    assert run(["app", "deploy", *build()]) == 0
    assert "Waiting for another deployment" in capsys.readouterr().err
    assert not [key for key in fake.config if ".lock." in key]


@pytest.mark.emulated
def test_deployment_opens_another_tunnel_if_its_node_dies(deployed, build, monkeypatch, capsys):
    deployed.create("kubernetes")
    send, lost = ManagementApi.send, []

    def lose_node(api, method, path, *arguments):
        if path.endswith("/deploy") and not lost:
            lost.append(api.url)
        if api.url in lost:
            raise ApiError(f"{api.url} does not respond")
        return send(api, method, path, *arguments)

    monkeypatch.setattr(ManagementApi, "send", lose_node)
    assert run(["app", "deploy", *build()]) == 0
    assert "does not respond; continuing with http://127.0.0.1" in capsys.readouterr().err
    assert list(deployed.servers.loaded) == ["com.example:demo-hello:1.0.0"]


def test_all_of_mavens_jars_are_accepted(nodes, build, tmp_path):
    jar, toml = build()
    plain = repack(str(tmp_path / "demo.jar"), {"META-INF/MANIFEST.MF": "Manifest-Version: 1.0\n"})
    packed = repack(str(tmp_path / "blueprint.jar"), {"META-INF/blueprint.toml": Path(toml).read_bytes()})
    assert run(["app", "deploy", plain, packed, jar, toml]) == 0
    assert nodes.greet() == "Hello, you!"


@pytest.mark.parametrize(
    ("manifest", "files", "message"),
    [
        (
            {"Slice_Artifact": "com.example:demo-hello:1.1.0"},
            {},
            "but the blueprint names com.example:demo-hello:1.0.0",
        ),
        ({"Slice_Artifact": "com.example:other:1.0.0"}, {}, "but the blueprint names no such slice"),
        ({"Slice_Artifact": "\x1b[2J"}, {}, "Aether rejects"),
        ({"Envelope_Version": "8"}, {}, "is too new for Aether 1.0-alpha"),
        ({}, {"META-INF/slice/A.manifest": "scheduled.task.0.config=scheduling.a"}, "has a scheduled task"),
        ({}, {"META-INF/slice/A.manifest": bytes(17 * 2**20)}, "MiB of metadata"),
        ({}, {"noise": random.Random(0).randbytes(7 * 2**20)}, "publish it to a Maven repository"),  # noqa: S311
    ],
    ids=["stale blueprint", "extra", "escape", "too new", "scheduled", "huge metadata", "too large"],
)
def test_jar_is_rejected_before_anything_changes(fake, build, manifest, files, message, capsys):
    fake.settings["scheduling.a.interval"] = "5s"
    jar, toml = build(**manifest)
    assert run(["app", "deploy", repack(jar, files), toml]) == 2
    output = capsys.readouterr().err
    assert message in output
    assert "\x1b" not in output
    assert not fake.jars
    assert not fake.config


def needing(type_: str, table: str) -> dict[str, str]:
    return {"META-INF/slice/A.manifest": f"resource.0.type={type_}\nresource.0.config={table}"}


def test_a_slice_that_cannot_load_is_rejected_while_the_old_version_serves(fake, nodes, build, capsys):
    fake.settings["database.jdbc_url"] = "jdbc:postgresql://db/shop"
    assert run(["app", "deploy", *build()]) == 0
    stored = dict(fake.jars)
    for files, message in (
        (needing("HttpClient", "http"), "has no HttpClient"),
        ({"META-INF/slice/A.manifest": "stream.publisher.0.config=streams.a"}, "has no StreamPublisher"),
        ({"a/Factory.class": "org/pragmatica/aether/slice/MethodInterceptor"}, "has no MethodInterceptor"),
        ({"META-INF/slice/A.manifest": "publish.topic.0.config=messaging.a"}, 'no table "messaging.a"'),
        ({"a/Factory.class": "\1\0\x0ea:b:UNRESOLVED"}, "has not resolved the slice a:b"),
        (needing("SqlConnector", "data"), 'no table "data"'),
        (needing("PgSqlConnector", "database"), "@PgSql needs async_url"),
    ):
        jar, toml = build("1.1.0", "Howdy", Slice_Class="a.Factory")
        assert run(["app", "deploy", repack(jar, files), toml]) == 2
        assert message in capsys.readouterr().err
        assert fake.jars == stored
        assert nodes.greet() == "Hello, you!"


def test_a_type_whose_tag_collides_changes_nothing_until_it_is_renamed(fake, build, tmp_path, capsys):
    jar, toml = build()

    def deploy(name: str) -> int:
        return run(["app", "deploy", str(rename_response(Path(jar), tmp_path / f"{name}.jar", name)), toml])

    assert deploy("Response12") == 2
    assert "rename Response12" in capsys.readouterr().err
    assert not fake.jars
    assert deploy("Reply12") == 0


def test_a_call_that_packaging_has_resolved_is_accepted(build):
    jar, _ = build(Slice_Class="a.Factory")
    repack(jar, {"a/Factory.class": "\1\0\x0ea:b:UNRESOLVED\1\0\x09a:b:1.0.0"})
    assert not read_slice(Path(jar).read_bytes(), "com.example:demo-hello:1.0.0").unresolved


@pytest.mark.further
def test_a_slice_is_deployed_once_the_nodes_have_its_table(fake, build):
    jar, toml = build()
    command = ["app", "deploy", repack(jar, needing("PgSqlConnector", "database.audit")), toml]
    assert run(command) == 2
    fake.settings["database.audit.async_url"] = "postgresql://db/audit"
    assert run(command) == 0


@pytest.mark.further
@pytest.mark.usefixtures("fake")
def test_a_resource_that_the_image_adds_can_be_deployed_and_updated(build, capsys):
    def deploy(version: str) -> int:
        jar, toml = build(version)
        return run(["app", "deploy", repack(jar, needing("HttpClient", "http")), toml])

    assert run(["app", "deploy", *build()]) == 0
    assert deploy("1.1.0") == 2
    assert "if your image adds it, delete the application first" in capsys.readouterr().err
    assert run(["app", "delete", "demo", "--yes"]) == 0
    assert deploy("1.1.0") == 0
    assert "warning: unless your image adds it" in capsys.readouterr().err
    assert deploy("1.2.0") == 0


@pytest.mark.further
@settings(max_examples=50, derandomize=True, database=None, deadline=None)
@given(st.lists(st.builds(Resource, st.text(ascii_letters), st.text(f"{ascii_letters}.-")), unique=True))
def test_the_resources_of_a_slice_round_trip(resources: list[Resource]) -> None:
    lines = [
        f"resource.{n}.config={each.table}\r\nresource.{n}.type={each.type}"
        for n, each in enumerate(resources)
    ]
    content = io.BytesIO((DEMO / "demo-hello-1.0.0.jar").read_bytes())
    with zipfile.ZipFile(content, "a") as jar:
        jar.writestr("META-INF/slice/A.manifest", "\n".join([*lines, "topic.subscription.0.config=a"]))
    assert list(read_slice(content.getvalue(), "com.example:demo-hello:1.0.0").resources) == resources


@pytest.mark.further
@pytest.mark.parametrize(
    ("files", "warning"),
    [
        ({"noise": random.Random(0).randbytes(6 * 2**20)}, "has 6.0 MiB, and the limit is"),  # noqa: S311
        ({"META-INF/slice/A.manifest": "scheduled.task.0.config=scheduling.a"}, "[scheduling.a] of"),
    ],
    ids=["large", "unconfigured task"],
)
def test_jar_is_deployed_with_a_warning(fake, build, files, warning, capsys):
    jar, toml = build()
    assert run(["app", "deploy", repack(jar, files), toml]) == 0
    assert warning in capsys.readouterr().err
    assert fake.loaded


@pytest.mark.parametrize(
    ("repositories", "published", "arguments", "code", "message"),
    [
        ("builtin, local, {}", "readable", "blueprint", 0, "Uploading com.example:demo-hello:1.1.0"),
        ("builtin, local, {}", "", "blueprint", 1, "the cluster does not have"),
        ("builtin, local, {}", "private", "blueprint", 1, "401"),
        ("builtin, local, {}", "scheduled", "blueprint", 2, "has a scheduled task"),
        ("{}, builtin", "readable", "blueprint", 0, "Starting"),
        ("{}", "readable", "both", 0, "Starting"),
        ("{}", "", "both", 1, "do not load uploaded JARs"),
        ("{}", "", "blueprint", 1, "the cluster does not have"),
        ("{}", "scheduled", "blueprint", 2, "has a scheduled task"),
        ("{}", "private", "blueprint", 0, "cannot check that the nodes can download"),
        ("{}", "private scheduled", "blueprint", 2, "may have a scheduled task"),
    ],
)
def test_slice_from_maven_is_checked_before_the_stop(
    nodes, fake, build, monkeypatch, capsys, *, repositories, published, arguments, code, message
):
    assert run(["app", "deploy", *build()]) == 0
    jar, toml = build("1.1.0")
    fake.settings["slice.repositories"] = f"[{repositories.format(f'remote:apps:{nodes.url}/maven/')}]"
    if "scheduled" in published:
        repack(jar, {"META-INF/slice/A.manifest": "scheduled.task.0.config=scheduling.a"})
        fake.settings["scheduling.a.execution_mode"] = "SINGLE"
    if published:
        fake.maven["com.example:demo-hello:1.1.0"] = Path(jar).read_bytes()
    monkeypatch.setenv("MAVEN_USERNAME", "" if "private" in published else "reader")
    monkeypatch.setenv("MAVEN_PASSWORD", "client-key")
    assert run(["app", "deploy", toml, *([jar] if arguments == "both" else [])]) == code
    output = capsys.readouterr().err
    assert message in output
    assert ("Stopping" in output) == (code == 0)
    assert list(fake.loaded) == [f"com.example:demo-hello:{'1.0.0' if code else '1.1.0'}"]


def test_a_blueprint_gets_the_newest_published_build_of_a_snapshot(nodes, fake, build, monkeypatch, capsys):
    jar, toml = build("1.1.0-SNAPSHOT")
    fake.settings["slice.repositories"] = f"[builtin, local, remote:apps:{nodes.url}/maven/]"
    monkeypatch.setenv("MAVEN_USERNAME", "reader")
    monkeypatch.setenv("MAVEN_PASSWORD", "client-key")
    for text, is_unchanged in [("first", False), ("second", False), ("second", True)]:
        repack(jar, {"build.txt": text})
        fake.maven["com.example:demo-hello:1.1.0-SNAPSHOT"] = Path(jar).read_bytes()
        assert run(["app", "deploy", toml]) == 0
        assert ("is unchanged" in capsys.readouterr().err) == is_unchanged


@pytest.mark.parametrize(("offset", "value"), [(8, 1), (10, 9)], ids=["encrypted", "deflate64"])
def test_jar_that_java_cannot_read(build, offset, value, capsys):
    jar, toml = build()
    content = bytearray(Path(jar).read_bytes())
    content[content.rindex(b"PK\x01\x02") + offset] = value
    Path(jar).write_bytes(content)
    assert run(["app", "deploy", jar, toml]) == 2
    assert "Java cannot read" in capsys.readouterr().err


@pytest.mark.further
@pytest.mark.parametrize(
    ("damage", "message"),
    [
        (lambda fake: setattr(fake, "accepts_writes", False), "writes are failing"),
        (lambda fake: setattr(fake, "storage", "unwritable"), "node-2 cannot save the applications"),
        (lambda fake: fake.schemas.update(database="FAILED"), "V001__tables.sql are FAILED"),
        (lambda fake: fake.delete("com.example:demo:1.1.0"), "demo-hello:1.1.0 has 0 of 3 instances"),
        (
            lambda fake: (fake.scaler.add("com.example:demo-hello:1.0.0"), fake.peak()),
            "1.0.0 runs, but the desired version is com.example:demo-hello:1.1.0",
        ),
        (
            lambda fake: fake.config.update(
                {"aether-infra.stalled": "a.b:c:1.0.0 waits for a.b:d:1.0.0 to start"}
            ),
            "a.b:c:1.0.0 waits for a.b:d:1.0.0 to start",
        ),
        (
            lambda fake: fake.config.update({"aether-infra.desired": "\x1b[2J"}),
            "unexpected dynamic configuration",
        ),
    ],
    ids=["writes", "storage", "migration", "missing", "old version", "stalled", "garbage"],
)
def test_status_reports_each_problem(fake, build, damage, message, capsys):
    for files in (build(), build("1.1.0")):
        assert run(["app", "deploy", *files]) == 0
    assert run(["status"]) == 0
    assert "  com.example:demo: com.example:demo-hello:1.1.0\n" in capsys.readouterr().out
    damage(fake)
    assert run(["status"]) == 1
    assert message in capsys.readouterr().err


ARTIFACTS = st.builds("a.b:{}:1.0.{}".format, st.text("abc", min_size=1, max_size=2), st.integers(0, 9))
ENTRIES = st.builds(Entry, ARTIFACTS, st.integers(0, 9), st.integers(0, 9), st.just("-"), ARTIFACTS)
VERSIONS = st.lists(
    st.builds(Version, ARTIFACTS, st.lists(ENTRIES, min_size=1, max_size=3).map(tuple)), max_size=3
).map(lambda versions: {each.id.rpartition(":")[0]: each for each in versions})


@given(st.builds(Record, st.integers(0, 10**6), VERSIONS, VERSIONS))
@settings(max_examples=20)
def test_record_round_trips(record):
    assert Record.parse(str(record)) == record


NAMES = st.builds(add, st.sampled_from(ascii_letters), st.text(f"{ascii_letters}{digits}_-", max_size=40))
VALUES = st.text([chr(code) for code in range(32, 127)], max_size=300)


@pytest.mark.further
@given(st.dictionaries(NAMES, VALUES, min_size=1), st.sampled_from(["\n", "\r\n", "\r"]))
@settings(max_examples=100, derandomize=True)
def test_manifest_with_long_lines(attributes: dict[str, str], newline: str) -> None:
    lines = []
    for name, value in attributes.items():
        text = f"{name}: {value}"
        lines += [text[:72], *(f" {text[start : start + 71]}" for start in range(72, len(text), 71))]
    text = newline.join([*lines, "", "Name: other", "Slice-Class: hidden", ""])
    assert parse_manifest(text) == attributes
