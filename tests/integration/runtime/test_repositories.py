"""A real node loads slices and shared libraries from the cluster's repository, and from the user's own."""

import base64
import threading
import zipfile
from functools import partial
from http import HTTPStatus
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest
from bare_nodes import NEEDS_RC4
from feature_builds import Till
from lone_node import ADMIN_KEY, run_lone_node

from aether_infra.applications.jars import repository_path
from aether_infra.applications.packing import pack_jar
from aether_infra.applications.repository import checksum
from aether_infra.cli.main import run

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
LOGIN = {"MAVEN_USERNAME": "team", "MAVEN_PASSWORD": "secret"}
SERVER = "<server><id>apps</id><username>team</username><password>secret</password></server>"
SETTINGS = f"<settings><servers>{SERVER}</servers></settings>"
LIBRARY = "com.example:sales:1.0.0"
SHARED_CLASS = "shop/prices/Prices$Sale.class"


class PrivateRepository(SimpleHTTPRequestHandler):
    def do_GET(self):
        self.server.clients.add(self.headers["User-Agent"].partition("-")[0])
        if self.headers["Authorization"] == f"Basic {base64.b64encode(b'team:secret').decode()}":
            super().do_GET()
        else:
            self.send_error(HTTPStatus.UNAUTHORIZED)

    def log_message(self, *_):
        """Suppress the access log."""


@pytest.fixture(scope="module")
def published(tmp_path_factory):
    return tmp_path_factory.mktemp("published")


@pytest.fixture(scope="module")
def server(published):
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(PrivateRepository, directory=published)) as running:
        threading.Thread(target=running.serve_forever, daemon=True).start()
        running.clients = set()
        yield running
        running.shutdown()


@pytest.fixture(scope="module")
def node(request, tmp_path_factory, server):
    """The parameter is the position of the user's repository."""
    home = tmp_path_factory.mktemp("node")
    (home / ".m2").mkdir()
    (home / ".m2/settings.xml").write_text(SETTINGS, "utf-8")  # as the supervisor writes it
    repositories = ["builtin", "local"]
    repositories.insert(request.param, f"remote:apps:http://127.0.0.1:{server.server_port}/")
    server.clients.clear()
    with run_lone_node(home, tables={"slice": {"repositories": repositories}}) as running:
        yield running


@pytest.fixture(scope="module")
def till(tmp_path_factory):
    return Till(tmp_path_factory.mktemp("till"))


@pytest.fixture
def app(node, monkeypatch):
    """Runs `aether-infra app`, and returns the builds that then serve."""
    for name, value in {"AETHER_API_KEY": ADMIN_KEY, **LOGIN}.items():
        monkeypatch.setenv(name, value)

    def run_app(*arguments):
        assert run(["app", *map(str, arguments), "--url", node.url]) == 0
        with node.connect() as client:
            return client.get("/sell/0/probe").json().get("builds")

    yield run_app
    run_app("delete", "till", "--yes")


def publish(directory, version, jars):
    """Publish the slices, and return the blueprint's JAR."""
    for jar in jars:
        name = jar.stem.partition(f"-{version}")[0]
        path = directory / repository_path(f"com.example:{name}:{version}")
        if name != "till":
            path.parent.mkdir(parents=True, exist_ok=True)
            jar.copy(path)
            path.with_suffix(".jar.sha1").write_text(checksum(jar.read_bytes()), "utf-8")
    return next(jar for jar in jars if jar.stem.endswith("-blueprint"))


@pytest.mark.parametrize(
    ("node", "clients"), [(0, {"Python", "Java"}), (2, {"Python"})], indirect=["node"], scope="module"
)
def test_slices_of_an_own_repository_are_released_rolled_back_and_rebuilt(
    app, till, published, server, clients
):
    for version, name in [("1.0.1", "one"), ("1.1.0-SNAPSHOT", "two"), ("1.1.0-SNAPSHOT", "three")]:
        assert app("deploy", publish(published, version, till.build(version, name))) == f"{name} {name}"
    assert app("rollback", "till") == "two two"
    assert server.clients == clients


@pytest.mark.parametrize("node", [2], indirect=True)
def test_a_shared_library_is_loaded_saved_and_restored(app, node, till, tmp_path):
    jars = till.build("1.0.0", "shared")
    for jar in (each for each in jars if each.stem.startswith(("till-counter", "till-prices"))):
        with zipfile.ZipFile(jar) as archive:
            files = {name: archive.read(name) for name in archive.namelist()}
        library = pack_jar({SHARED_CLASS: files.pop(SHARED_CLASS)})
        for name in (each for each in files if each.startswith("META-INF/dependencies/")):
            files[name] = files[name].replace(b"[shared]\n", f"[shared]\n{LIBRARY}\n".encode())
        jar.write_bytes(pack_jar(files))
    node.manage("PUT", f"/repository/{repository_path(LIBRARY)}", content=library).raise_for_status()
    assert app("deploy", *jars) == "shared shared"
    app("backup", tmp_path / "backup.tar.gz")
    with run_lone_node(tmp_path / "other") as other, other.connect() as client:
        assert run(["app", "restore", str(tmp_path / "backup.tar.gz"), "--yes", "--url", other.url]) == 0
        assert client.get("/sell/0/probe").json() == {"builds": "shared shared"}
