"""`status` and `app` against the strict fake of the current Aether."""

import zipfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import pytest
from current_aether import Api, serve

from aether_infra.applications import attempt, responses, session
from aether_infra.cli.main import run

IDS = [f"node-{number}-r0000000{number}" for number in (1, 2, 3)]
type Cli = Callable[..., tuple[int, str]]


@pytest.fixture
def api() -> Api:
    """The leader of three nodes."""
    return Api(IDS[0], IDS, {"admin-key": "ADMIN"})


@pytest.fixture
def cli(api: Api, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Iterator[Cli]:
    """Runs a command against the fake, and returns its exit code and output."""
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    monkeypatch.setattr(session, "POLL_SECONDS", 0.01)
    with serve(api) as url:
        yield lambda *arguments: (run([*arguments, "--url", url]), "".join(capsys.readouterr()))
    assert not api.not_found


def application(
    directory: Path,
    version: str,
    *,
    instances: int = 3,
    entry: str = "code",
    names: Sequence[str] = ("hello",),
    envelope: str = "1000",
) -> list[str]:
    """Write slice JARs and their blueprint, and return the command that deploys them."""
    blueprint, text = directory / "blueprint.toml", f'id = "org.example:app:{version}"\n'
    for name in names:
        with zipfile.ZipFile(directory / f"{name}.jar", "w") as archive:
            manifest = f"Slice-Artifact: org.example:{name}:{version}\nSlice-Class: Hello\n"
            manifest += f"Envelope-Version: {envelope}\n"
            archive.writestr(zipfile.ZipInfo("META-INF/MANIFEST.MF"), manifest)
            archive.writestr(zipfile.ZipInfo(entry), "no such database")
        text += f'[[slices]]\nartifact = "org.example:{name}:{version}"\ninstances = {instances}\n'
    blueprint.write_text(text, encoding="utf-8")
    return ["app", "deploy", *(str(directory / f"{name}.jar") for name in names), str(blueprint)]


def test_status_names_the_repair_of_a_degraded_cluster(api: Api, cli: Cli) -> None:
    assert cli("status")[0] == 0
    api.alive = IDS[:2]
    code, output = cli("status")
    assert code == 1
    assert "degraded: 2 of 3 core nodes" in output
    assert "$ aether-infra restart --all" in output
    api.leader = ""
    assert "no leader" in cli("status")[1]


def test_the_blueprint_status_gives_the_cause_when_no_event_does(cli, tmp_path, monkeypatch):
    monkeypatch.setattr(responses, "read_failures", lambda _: [])
    monkeypatch.setattr(attempt, "REPEAT_SECONDS", 0.4)
    code, output = cli(*application(tmp_path, "1.0.0", entry="fail"))
    assert code == 1
    assert "org.example:app:1.0.0 was rolled back: no such database" in output


def test_an_application_is_deployed_updated_and_deleted(api: Api, cli: Cli, tmp_path: Path) -> None:
    for version in ("1.0.0", "1.0.0", "1.1.0"):
        assert cli(*application(tmp_path, version))[0] == 0
        assert api.running() == {f"org.example:hello:{version}": 3}
    assert cli("app", "list")[0] == 0
    assert cli("app", "delete", "app", "--yes")[0] == 0
    assert not api.running()


def test_an_update_removes_the_old_blueprint_and_the_slices_that_it_drops(api, cli, tmp_path):
    assert cli(*application(tmp_path, "1.9.0", names=("hello", "legacy")))[0] == 0
    assert cli(*application(tmp_path, "1.10.0"))[0] == 0
    assert list(api.state["blueprints"]) == ["org.example:app:1.10.0"]
    assert api.running() == {"org.example:hello:1.10.0": 3}
    assert cli("status")[0] == 0


def test_a_leftover_blueprint_is_not_mistaken_for_the_current_version(api, cli, tmp_path):
    assert cli(*application(tmp_path, "1.0.0"))[0] == 0
    api.state["blueprints"]["org.example:app:2.0.0"] = {"org.example:hello:2.0.0": 3}
    assert cli("status")[0] == 0
    assert cli(*application(tmp_path, "3.0.0"))[0] == 0
    assert cli("app", "rollback", "app")[0] == 0
    assert api.running() == {"org.example:hello:1.0.0": 3}


def test_only_a_changed_instance_count_overrides_the_autoscaler(api, cli, tmp_path):
    api.voters = api.alive = [*IDS, "node-4-r00000004", "node-5-r00000005"]
    for version, count in (("1.0.0", 3), ("1.1.0", 5)):
        assert cli(*application(tmp_path, version, instances=count))[0] == 0
        assert api.running() == {f"org.example:hello:{version}": count}
    api.state["targets"]["org.example:hello"]["count"] = 4
    assert cli("status")[0] == 0
    assert cli(*application(tmp_path, "1.2.0", instances=5))[0] == 0
    assert api.running() == {"org.example:hello:1.2.0": 4}


@pytest.mark.parametrize(
    ("version", "instances", "entry", "code", "reason"),
    [
        ("1.1.0", 3, "fail", 1, "no such database"),
        ("1.0.0", 3, "other", 1, "use a new version"),
        ("1.1.0-SNAPSHOT", 3, "code", 2, "rejects SNAPSHOT"),
        ("1.1.0", 2, "code", 2, "needs at least 3"),
    ],
)
def test_a_rejected_update_keeps_the_previous_version(
    api: Api, cli: Cli, tmp_path: Path, *, version: str, instances: int, entry: str, code: int, reason: str
) -> None:
    cli(*application(tmp_path, "1.0.0"))
    result, output = cli(*application(tmp_path, version, instances=instances, entry=entry))
    assert (result, reason in output) == (code, True), output
    assert api.running() == {"org.example:hello:1.0.0": 3}


@pytest.mark.parametrize("rebuilt", ["1000", "1007", "dev"])
def test_a_slice_built_for_an_earlier_release_is_rejected_until_it_is_rebuilt(api, cli, tmp_path, rebuilt):
    code, output = cli(*application(tmp_path, "1.0.0", envelope="7"))
    assert (code, api.state["files"]) == (2, {}), output
    assert "is too old for Aether 1.0-rc4: it has envelope version 7" in output
    assert cli(*application(tmp_path, "1.0.0", envelope=rebuilt))[0] == 0


def test_a_backup_is_restored_over_a_newer_version_and_after_a_deletion(api, cli, tmp_path):
    file = str(tmp_path / "backup.tar.gz")
    for version in ("1.0.0", "1.1.0"):
        assert cli(*application(tmp_path, version))[0] == 0
    assert cli("app", "backup", file)[0] == 0
    for change in (application(tmp_path, "2.0.0"), ["app", "delete", "app", "--yes"]):
        assert cli(*change)[0] == 0
        assert cli("app", "restore", file, "--yes")[0] == 0
        assert api.running() == {"org.example:hello:1.1.0": 3}
    assert cli("app", "rollback", "app")[0] == 0
    assert api.running() == {"org.example:hello:1.0.0": 3}
