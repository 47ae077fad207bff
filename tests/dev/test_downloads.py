"""The JARs are downloaded once, from a server on loopback, and never used unless they are intact."""

import re
import socket
import threading
from hashlib import sha256
from pathlib import Path

import pytest
from aether_server import serve_on_loopback

from aether_infra.applications.packing import pack_jar
from aether_infra.cluster.aether_versions import RC4_VERSION
from aether_infra.dev import downloads
from aether_infra.dev.downloads import find_jdbc_driver, find_node_jar
from aether_infra.errors import CommandError, UsageError

MAIN = {"org/pragmatica/aether/Main.class": b""}
NODE = pack_jar(MAIN | {"padding": bytes(2 * downloads.MIB)})
DRIVER = pack_jar({"org/postgresql/Driver.class": b""})
CHECKSUMS = f"""\
{sha256(b"").hexdigest()}  aether/cli/target/aether.jar
{sha256(NODE).hexdigest()}  aether/node/target/aether-node.jar
"""


@pytest.fixture
def published(tmp_path, monkeypatch):
    """The files of the server, by path."""
    files = {"/SHA256SUMS": CHECKSUMS.encode(), "/aether-node.jar": NODE, "/driver.jar": DRIVER}
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.delenv("AETHER_NODE_JAR", raising=False)
    with serve_on_loopback(
        lambda _method, path, *_: (200, files[path]) if path in files else (404, {})
    ) as url:
        monkeypatch.setattr(downloads, "DOWNLOADS_URL", url)
        monkeypatch.setattr(downloads, "DRIVER_URL", f"{url}/driver.jar")
        monkeypatch.setattr(downloads, "DRIVER_SHA256", sha256(DRIVER).hexdigest())
        monkeypatch.setattr(downloads, "PROGRESS_MIB", 1)
        yield files


def test_the_node_jar_is_downloaded_once_with_progress(published, capsys):
    path = find_node_jar(RC4_VERSION)
    assert "  1 of 2 MiB\n" in capsys.readouterr().err
    published.clear()
    assert find_node_jar(RC4_VERSION) == path
    assert path.read_bytes() == NODE


@pytest.mark.usefixtures("published")
def test_a_truncated_jar_in_the_cache_is_replaced():
    find_node_jar(RC4_VERSION).write_bytes(NODE[:100])
    assert find_node_jar(RC4_VERSION).read_bytes() == NODE


@pytest.mark.parametrize(
    ("path", "content", "cause"),
    [
        ("/aether-node.jar", NODE[:100], "does not have the published checksum"),
        ("/SHA256SUMS", b"<html>Sign in</html>", "SHA256SUMS has no checksum of aether-node.jar"),
        ("/aether-node.jar", None, "404 Not Found"),
    ],
    ids=["truncated", "captive portal", "missing"],
)
def test_a_failed_download_keeps_no_jar_and_its_remedy_works(
    path, content, cause, published, tmp_path, monkeypatch
):
    del published[path]
    if content:
        published[path] = content
    with pytest.raises(CommandError, match=f"(?s){cause}.*set AETHER_NODE_JAR"):
        find_node_jar(RC4_VERSION)
    assert not list(tmp_path.rglob("*.jar*"))
    (tmp_path / "own.jar").write_bytes(NODE)
    monkeypatch.setenv("AETHER_NODE_JAR", str(tmp_path / "own.jar"))
    assert find_node_jar(RC4_VERSION).read_bytes() == NODE


def test_no_jar_is_requested_without_a_checksum(published, capsys):
    published["/SHA256SUMS"] = b"<html>Sign in</html>"
    with pytest.raises(CommandError, match="login page"):
        find_node_jar(RC4_VERSION)
    assert "aether-node.jar" not in capsys.readouterr().err
    published["/SHA256SUMS"] = CHECKSUMS.encode()
    assert find_node_jar(RC4_VERSION).read_bytes() == NODE


@pytest.mark.usefixtures("published")
@pytest.mark.parametrize(
    "rest",
    [b"Content-Length: 99\r\n\r\nPK", b"Transfer-Encoding: chunked\r\n\r\n99\r\nPK"],
    ids=["length", "chunks"],
)
def test_a_dropped_connection_is_not_blamed_on_the_checksum(rest, tmp_path, monkeypatch):
    def respond():
        with server.accept()[0] as connection:
            connection.recv(65536)
            connection.sendall(b"HTTP/1.1 200 OK\r\n" + rest)

    node = find_node_jar(RC4_VERSION)
    with socket.create_server(("127.0.0.1", 0)) as server, monkeypatch.context() as patch:
        patch.setattr(downloads, "DRIVER_URL", f"http://127.0.0.1:{server.getsockname()[1]}/driver.jar")
        threading.Thread(target=respond, daemon=True).start()
        with pytest.raises(CommandError, match="connection closed before the end of the file\nTry again"):
            find_jdbc_driver(node)
    assert not list(tmp_path.rglob("driver.jar*"))
    assert find_jdbc_driver(node)[0].read_bytes() == DRIVER


@pytest.mark.usefixtures("published")
def test_an_unreachable_server_and_an_unwritable_cache_are_told_apart(tmp_path, monkeypatch):
    monkeypatch.setattr(downloads, "DOWNLOADS_URL", (tmp_path / "nothing").as_uri())
    with pytest.raises(CommandError, match="cannot download"):
        find_node_jar(RC4_VERSION)
    (tmp_path / "file").touch()
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "file"))
    with pytest.raises(CommandError, match="cannot write to"):
        find_node_jar(RC4_VERSION)


@pytest.mark.parametrize(
    ("content", "cause"),
    [(None, "does not exist"), (NODE[:100], "is not a complete"), (DRIVER, "is not a complete")],
    ids=["missing", "truncated", "another"],
)
def test_the_variable_must_name_a_node(content, cause, tmp_path, monkeypatch):
    if content:
        (tmp_path / "own.jar").write_bytes(content)
    monkeypatch.setenv("AETHER_NODE_JAR", str(tmp_path / "own.jar"))
    with pytest.raises(UsageError, match=cause):
        find_node_jar(RC4_VERSION)


def test_the_driver_is_downloaded_or_saved_by_hand(published):
    node = find_node_jar(RC4_VERSION)
    (driver,) = find_jdbc_driver(node)
    assert driver.read_bytes() == DRIVER
    driver.unlink()
    published.clear()
    with pytest.raises(CommandError) as error:
        find_jdbc_driver(node)
    Path(re.findall("save your own copy as (.*)", str(error.value))[0]).write_bytes(DRIVER)
    assert find_jdbc_driver(node) == [driver]


def test_a_patched_node_needs_no_driver(published, tmp_path):
    published.clear()
    (tmp_path / "patched.jar").write_bytes(DRIVER)
    assert find_jdbc_driver(tmp_path / "patched.jar") == []
