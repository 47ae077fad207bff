"""The service with which Droplets share addresses and keys."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from http.server import ThreadingHTTPServer
from pathlib import Path
from subprocess import CompletedProcess
from types import ModuleType
from unittest.mock import Mock, patch
from urllib.error import HTTPError, URLError

import pytest
from prerequisites import require_linux
from servers import reserve_port
from vm_scripts import run_script

from aether_infra.cluster import api_keys
from aether_infra.digitalocean.constructs.user_data import exchange_script
from aether_infra.digitalocean.remote import access as remote

NODE_IDS = ["node-1", "node-2", "node-3"]
exchange = ModuleType("exchange")
exec(exchange_script(), vars(exchange))  # noqa: S102 - the script as it is deployed


@pytest.fixture
def metadata(monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """Fake Droplet metadata. Also moves the service to a free port."""
    monkeypatch.setattr(exchange, "PORT", reserve_port())
    responses = {"tags/": "aether-cluster:orders\naether-protected"}
    monkeypatch.setattr(exchange, "read_metadata", responses.__getitem__)
    return responses


class Droplet:
    """A Droplet's service, on its own loopback address."""

    def __init__(self, directory: Path, node_id: str, droplet_id: int, addresses: dict[str, str]) -> None:
        require_linux()  # Other systems have only one loopback address.
        self.directory = directory / str(droplet_id)
        for path in ("etc/aether", "run", "var/lib/aether"):
            (self.directory / path).mkdir(parents=True)
        settings = {
            "node_id": node_id,
            "node_ids": NODE_IDS,
            "addresses": ",".join(f"{name}={address}" for name, address in addresses.items()),
            "readiness": ":1/member :1/serving :2",
        }
        (self.directory / "etc/aether/exchange.json").write_text(json.dumps(settings), encoding="utf-8")
        self.exchange = exchange.Exchange(str(self.directory))
        self.address = f"127.0.0.{droplet_id}"
        self.server: ThreadingHTTPServer | None = None
        if node_id:
            exchange.join(self.exchange, droplet_id, self.address)
            self.server = self.exchange.start_server()

    def poll(self) -> None:
        for address in self.exchange.others():
            self.exchange.ask(address)

    def read(self, name: str) -> str:
        return (self.directory / "run" / name).read_text(encoding="utf-8")

    def stop(self) -> None:
        if self.server:
            self.server.shutdown()
            self.server.server_close()


@pytest.fixture
def droplets(tmp_path: Path, metadata: dict[str, str]) -> Iterator[list[Droplet]]:  # noqa: ARG001 - sets the port
    """Three core Droplets. Each knows the addresses of the previous ones, and has polled them once."""
    droplets: list[Droplet] = []
    for number, node_id in enumerate(NODE_IDS, start=1):
        before = {each.exchange.node_id: each.address for each in droplets}
        droplets.append(Droplet(tmp_path, node_id, 10 + number, before))
        droplets[-1].poll()
    yield droplets
    with ThreadPoolExecutor() as pool:  # each server takes up to half a second to stop
        list(pool.map(Droplet.stop, droplets))


def test_all_droplets_learn_all_addresses_and_the_same_keys(droplets: list[Droplet], tmp_path: Path) -> None:
    worker = Droplet(tmp_path, "", 99, {"node-2": droplets[1].address})
    assert "AETHER_API_KEYS" not in worker.exchange.known
    for droplet in (*droplets, worker):
        droplet.poll()
    hosts = "127.0.0.1 localhost\n127.0.0.11 node-1\n127.0.0.12 node-2\n127.0.0.13 node-3\n"
    assert {droplet.read("aether-hosts") for droplet in (*droplets, worker)} == {hosts}
    (keys,) = {droplet.read("aether-keys") for droplet in (*droplets, worker)}
    variables = dict(line.split("=") for line in keys.splitlines())
    operator, *_ = variables["AETHER_API_KEYS"].split(":")
    assert variables.pop("AETHER_CLIENT_KEY") not in variables.values()
    assert variables == api_keys.generated_values(
        operator_key=operator,
        service_key=variables["AETHER_API_KEY"],
        cluster_key=variables["AETHER_CLUSTER_SECRET"],
    )


def test_all_droplets_derive_the_same_missing_client_key(droplets: list[Droplet]) -> None:
    for droplet in droplets:
        del droplet.exchange.known["AETHER_CLIENT_KEY"]
    for droplet in droplets:
        droplet.poll()
    (key,) = {droplet.exchange.known["AETHER_CLIENT_KEY"][1] for droplet in droplets}
    assert len(key) == 64


@pytest.mark.further
def test_a_replaced_droplet_gets_the_old_keys_and_a_new_address(
    droplets: list[Droplet], tmp_path: Path
) -> None:
    keys, hosts = droplets[0].read("aether-keys"), droplets[2].directory / "run/aether-hosts"
    inode = hosts.stat().st_ino
    droplets[0].stop()
    existing = {droplet.exchange.node_id: droplet.address for droplet in droplets}
    droplets[0] = Droplet(tmp_path, "node-1", 44, existing)
    assert droplets[0].read("aether-keys") == ""
    for droplet in droplets:
        droplet.poll()
    assert droplets[0].read("aether-keys") == keys
    assert "127.0.0.44 node-1\n" in hosts.read_text(encoding="utf-8")
    assert hosts.stat().st_ino == inode, "the file is bind-mounted into the container"
    assert hosts.stat().st_mode & 0o777 == 0o644
    assert (hosts.parent / "aether-keys").stat().st_mode & 0o777 == 0o600


def test_new_keys_reach_all_droplets(droplets: list[Droplet]) -> None:
    old = droplets[0].read("aether-keys")
    later = {name: [entry[0] + 1, entry[1]] for name, entry in exchange.new_keys().items()}
    droplets[2].exchange.learn(later)
    for droplet in droplets:
        droplet.poll()
    assert len({droplet.read("aether-keys") for droplet in droplets} | {old}) == 2


def test_another_process_reads_the_saved_entries_and_changes_no_file(droplets: list[Droplet]) -> None:
    for droplet in droplets:
        before = {path: path.read_bytes() for path in droplet.directory.rglob("*") if path.is_file()}
        assert exchange.Exchange(str(droplet.directory)).known == droplet.exchange.known
        assert {path: path.read_bytes() for path in before} == before


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize("content", [b"", b'{"node-1": [', bytes(64)], ids=["empty", "cut", "zeros"])
def test_the_first_droplet_generates_no_new_keys_if_its_file_is_damaged(
    droplets: list[Droplet], content: bytes
) -> None:
    first = droplets[0]
    keys = first.read("aether-keys")
    first.exchange.state_file.write_bytes(content)
    restarted = exchange.Exchange(str(first.directory))
    exchange.join(restarted, 11, first.address)
    assert first.read("aether-keys") == ""
    restarted.ask(droplets[1].address)
    assert first.read("aether-keys") == keys


def test_a_failed_write_keeps_the_saved_keys(droplets: list[Droplet]) -> None:
    known = droplets[1].exchange.known
    with patch("os.fsync", side_effect=OSError("disk full")), pytest.raises(OSError, match="disk full"):
        droplets[1].exchange.learn({"node-3": [99, "127.0.0.99"]})
    assert exchange.Exchange(str(droplets[1].directory)).known == known


def run_cli_script(script: str, droplet: Droplet) -> CompletedProcess[str]:
    """Run a script of the CLI, with files in place of the metadata service."""
    address = droplet.directory / "interfaces/private/0/ipv4/address"
    address.parent.mkdir(parents=True, exist_ok=True)
    address.write_text(droplet.address)
    script = script.replace(remote.METADATA, f"{droplet.directory.as_uri()}/")
    script = script.replace(f":{remote.PORT}/", f":{exchange.PORT}/").replace("time.sleep", "int")
    return run_script(script, droplet.directory)


@pytest.mark.further
def test_the_cli_reads_and_changes_the_keys_of_a_droplet_whose_files_were_erased(
    droplets: list[Droplet],
) -> None:
    droplet = droplets[1]
    keys = dict(line.split("=") for line in droplet.read("aether-keys").split())
    droplet.exchange.keys.write_text("")
    droplet.exchange.state_file.write_text("{}")
    assert dict(line.split("=") for line in run_cli_script(remote.READ_KEYS, droplet).stdout.split()) == keys
    changed = {"AETHER_API_KEY": "0"}
    run_cli_script(remote.SHARE_KEYS % changed, droplet).check_returncode()
    assert dict(line.split("=") for line in droplet.read("aether-keys").split()) == keys | changed


@pytest.mark.further
def test_the_cli_changes_no_key_on_a_droplet_that_has_none_yet(
    droplets: list[Droplet], tmp_path: Path
) -> None:
    droplets.append(Droplet(tmp_path, "node-1", 44, {"node-2": droplets[1].address}))
    assert remote.NO_KEYS in run_cli_script(remote.SHARE_KEYS % {"AETHER_API_KEY": "0"}, droplets[-1]).stderr
    assert droplets[-1].read("aether-keys") == ""


RESPONSES = {
    "votes": nullcontext(),
    "outside": HTTPError("", 404, "", None, None),
    "stopped": URLError(ConnectionRefusedError()),
    "unreachable": URLError(TimeoutError()),
    "hangs": TimeoutError(),
}
RESPONSES["outside"].close()  # Otherwise, Python warns when it exits.


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("tags", "nodes", "waits"),
    [
        ("aether-protected", "votes votes votes", False),
        ("aether-protected", "votes votes outside", True),
        ("aether-protected", "votes votes stopped", True),
        ("aether-protected", "votes unreachable hangs", True),
        ("aether-protected", "votes stopped outside", False),  # there is no quorum to lose
        ("aether-protected", "outside votes unreachable", False),
        ("aether-cluster:orders", "votes votes stopped", False),
        (TimeoutError(), "votes votes stopped", True),
    ],
)
def test_a_protected_droplet_shuts_down_only_when_its_node_may_stop(
    monkeypatch: pytest.MonkeyPatch, droplets: list[Droplet], tags: str | OSError, nodes: str, *, waits: bool
) -> None:
    monkeypatch.setattr(exchange, "read_metadata", Mock(side_effect=[tags, tags]))
    responses = [RESPONSES[each] for each in f"{nodes} votes votes votes".split() for _ in range(3)]
    with patch("urllib.request.urlopen", side_effect=responses) as probe, patch("time.sleep") as pause:
        exchange.leave(exchange.Exchange(str(droplets[0].directory)))
    assert pause.call_count == waits
    if waits:
        assert [call.args[0] for call in probe.mock_calls[::3]] == [
            f"http://{each.address}:1/member" for each in droplets
        ] * 2
