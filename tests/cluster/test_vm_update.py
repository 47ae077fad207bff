"""How a VM gets its bundle, and what an update does when that fails. The system's services are fakes."""

import gzip
import os
import time
from base64 import b64encode
from concurrent.futures import ThreadPoolExecutor
from hashlib import sha256
from pathlib import Path
from subprocess import CompletedProcess

import pytest
from attrs import frozen
from vm_scripts import run_script

from aether_infra.cluster import update_machine
from aether_infra.cluster.machine import (
    BUNDLE_DIRECTORY,
    CONFIG_DIRECTORY,
    UNIT_DIRECTORY,
    BundleDownload,
    Machine,
    cloud_config,
)

pytestmark = pytest.mark.linux

DENIED = "echo 403 Forbidden >&2; false"
CANNOT_START = "aether-infra: the node cannot start: "


@frozen
class Host:
    """A VM whose service is installed. The bundle of each release contains only the release's name."""

    directory: Path

    def fake(self, **commands: str) -> None:
        run_script("true", self.directory, **commands)

    def describe(self, release: str, script: str) -> str:
        bundle = BundleDownload(digest=sha256(release.encode()).hexdigest(), script=script)
        text = cloud_config(Machine(image=release, environment={}, bundle=bundle))
        for path, name in {
            BUNDLE_DIRECTORY: "bundles",
            CONFIG_DIRECTORY: "etc",
            UNIT_DIRECTORY: "etc",
        }.items():
            text = text.replace(path, str(self.directory / name))
        return b64encode(gzip.compress(text.encode())).decode()

    def update(self, release: str, script: str = "", *, must_wait: bool = False) -> None:
        user_data = self.describe(release, script or f"printf {release}")
        update_machine.update(user_data, ["true"], lambda: must_wait)

    def download(self, release: str, script: str) -> CompletedProcess[str]:
        """Run the download as the service does."""
        files = update_machine.decode(self.describe(release, script))["write_files"]
        (content,) = (each["content"] for each in files if each["path"].endswith("/download.sh"))
        return run_script(content, self.directory)

    def list_bundles(self) -> list[str]:
        return sorted(each.read_text() for each in self.directory.glob("bundles/*"))

    def read_settings(self) -> dict[str, str]:
        return {each.name: each.read_text() for each in self.directory.glob("etc/*")}

    def count_restarts(self) -> int:
        return (self.directory / "calls").read_text().count("restart")


@pytest.fixture
def host(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Host:
    host = Host(tmp_path)
    host.fake(systemctl=f"echo $1 >>{tmp_path}/calls", docker="true", sync="true", **{"cloud-init": "true"})
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setattr(time, "sleep", lambda _: None)
    host.update("one")
    return host


@pytest.mark.parametrize(
    ("script", "fakes", "error"),
    [
        (f"{DENIED}; printf other", {}, f"403 Forbidden\n{CANNOT_START}cannot download its bundle"),
        ("printf tw", {}, f"{CANNOT_START}its bundle is missing or damaged"),
        ("printf two", {"head": "exit 1"}, f"{CANNOT_START}its boot disk has no space"),
    ],
    ids=["denied", "damaged", "full disk"],
)
def test_a_failed_download_changes_nothing_until_the_update_is_repeated(
    host: Host, script: str, fakes: dict[str, str], error: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(update_machine, "DOWNLOAD_SECONDS", 0)
    settings = host.read_settings()
    host.fake(**fakes)
    with pytest.raises(SystemExit, match=f"The node was not restarted.*\n{error}"):
        host.update("two", script)
    assert (host.read_settings(), host.list_bundles(), host.count_restarts()) == (settings, ["one"], 1)

    for name in fakes:
        (host.directory / name).unlink()
    host.update("two")
    assert (host.list_bundles(), host.count_restarts()) == (["one", "two"], 2)


def test_an_update_waits_for_a_new_permission(host: Host) -> None:
    granted = host.directory / "granted"
    host.update("two", f"[ -e {granted} ] || {{ touch {granted}; {DENIED}; }}; printf two")
    assert host.list_bundles() == ["one", "two"]


def test_a_node_restarts_without_the_store_after_skipped_updates(host: Host) -> None:
    for release in ("two", "three", "four"):
        host.update(release, must_wait=True)
    assert host.count_restarts() == 1
    assert host.download("one", DENIED).returncode == 0


def test_a_bundle_that_was_damaged_on_the_disk_is_downloaded_again(host: Host) -> None:
    (bundle,) = host.directory.glob("bundles/*")
    bundle.write_text("on")
    host.download("one", "printf one").check_returncode()
    assert host.list_bundles() == ["one"]
    assert bundle.stat().st_mode & 0o777 == 0o644, "the container's user must read it"


def test_the_service_and_an_update_can_download_at_once(host: Host) -> None:
    meeting = host.directory / "meeting"
    os.mkfifo(meeting)
    scripts = [f"printf t; : {direction}{meeting}; printf wo" for direction in "<>"]
    with ThreadPoolExecutor() as pool:
        results = list(pool.map(host.download, ["two", "two"], scripts))
    assert [each.returncode for each in results] == [0, 0]
    assert host.list_bundles() == ["one", "two"]


def fail_starts(host: Host, count: int, cause: str = "no repairs") -> None:
    """The container exits once for each of the next `count` checks, and then joins."""
    journal = host.directory / "journal"
    line = f"aether: the container ended with status 1: {CANNOT_START}{cause}"
    journal.touch()
    host.fake(
        docker=f"[ $(wc -l <{journal}) = {count} ] || ! echo '{line}' >>{journal}",
        journalctl=f"cat {journal}",
    )


def test_an_update_quotes_a_node_that_keeps_failing_to_start(host: Host) -> None:
    fail_starts(host, update_machine.FAILED_STARTS)
    with pytest.raises(SystemExit, match=f"^{CANNOT_START}no repairs$"):
        host.update("two")


def test_an_update_waits_for_the_permission_to_read_the_bundle(host: Host) -> None:
    fail_starts(host, update_machine.FAILED_STARTS + 1, "its bundle is missing or damaged")
    host.update("two")
    assert host.count_restarts() == 2


def test_an_update_outlasts_a_transient_failure(host: Host) -> None:
    fail_starts(host, update_machine.FAILED_STARTS - 1)
    host.update("two")
    assert host.count_restarts() == 2
