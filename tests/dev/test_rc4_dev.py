"""`aether-infra dev` with a fake of Java and of Aether 1.0.0-rc4. `test_real_dev.py` runs a real node."""

import json
import signal
import tempfile
import tomllib
import zipfile
from pathlib import Path
from types import SimpleNamespace

import pytest
from aether_server import serve_on_loopback
from python_executable import write_python_executable
from runtime_cluster import RuntimeCluster
from runtime_jars import write_application
from servers import reserve_port

from aether_infra.applications import session
from aether_infra.applications.packing import pack_jar
from aether_infra.cli import dev
from aether_infra.cli.bundled import DEMO_APPLICATION, RC4_DEMO
from aether_infra.cli.main import run
from aether_infra.dev import build_watcher, local_node
from aether_infra.runtime.builds import SDK_VERSION

IMAGE = f'cloud.image = "ghcr.io/pragmaticalabs/aether-node:{SDK_VERSION}"'
STREAM = "stream.publisher.0.config=streams.clicks\n"
JAVA = """
import json, os, sys, time
home = os.path.dirname(os.path.dirname(sys.argv[0]))
if "-version" in sys.argv:
    sys.stderr.write(f"    java.home = {home}\\n    java.specification.version = 25\\n")
    sys.exit()
with open("aether.toml") as settings, open(f"{home}/started.json", "w") as file:
    json.dump({"settings": settings.read(), "command": sys.argv}, file)
with open("dev.txt", "w") as file:
    names = ("MANAGEMENT_PORT", "CLUSTER_PORT", "AETHER_INFRA_APPLICATION_PORT")
    file.writelines(f"{os.environ[name]}\\n" for name in names)
if status := os.environ.get("EXIT_STATUS"):
    time.sleep(0.2)
    sys.exit(int(status))
print("The lone node leads.", flush=True)
sys.stdin.read()
"""


class Computer:
    def __init__(self, monkeypatch):
        self.node = RuntimeCluster(["node-1"], {"admin": "ADMIN"})
        self.node.settings["applications.accept_data_loss"] = "true"
        self.requests = []
        self._monkeypatch = monkeypatch

    def respond(self, method, path, key, body):
        self.requests.append(path)
        return self.node.handle("node-1", method, path, key, body)

    def run(self, *arguments, steps=()):
        """Run the command. Whenever it is idle, take the next step, and at last send SIGTERM."""
        remaining = iter([*steps, lambda: signal.raise_signal(signal.SIGTERM)])
        self._monkeypatch.setattr(dev, "time", SimpleNamespace(sleep=lambda _: next(remaining)()))
        return run(["dev", f"--port={reserve_port()}", "--admin-key=admin", *arguments])

    @property
    def started(self):
        path = Path("jdk/started.json")
        return json.loads(path.read_bytes()) if path.exists() else None


@pytest.fixture
def computer(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("jdk/bin", "tmp", "target"):
        Path(name).mkdir(parents=True)
    write_python_executable(tmp_path / "jdk/bin/java", JAVA)
    Path("node.jar").write_bytes(pack_jar({"org/pragmatica/aether/Main.class": b""}))
    monkeypatch.delenv("AETHER_CONFIG", raising=False)
    for name, value in {"JAVA_HOME": "jdk", "PATH": "nothing", "AETHER_NODE_JAR": "node.jar"}.items():
        monkeypatch.setenv(name, str(tmp_path / value))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "tmp"))
    for module in (session, local_node):
        monkeypatch.setattr(module, "POLL_SECONDS", 0.001)
    for name in ("QUIET_SECONDS", "PATIENT_SECONDS"):
        monkeypatch.setattr(build_watcher, name, 0)
    computer = Computer(monkeypatch)
    with serve_on_loopback(computer.respond) as url:
        monkeypatch.setattr(local_node, "free_port", lambda: int(url.rpartition(":")[2]))
        yield computer


def build(descriptor="", **options):
    jar, _ = write_application(Path("target"), **options)
    with zipfile.ZipFile(jar, "a") as file:
        file.writestr("META-INF/slice/Features.manifest", descriptor)


@pytest.mark.parametrize(
    "text", [IMAGE, f'cloud.image = "${{env:IMAGE}}"\ncluster.version = "{SDK_VERSION}"']
)
def test_the_file_selects_the_release_and_its_demo(text, computer, capsys):
    Path("aether.toml").write_text(text, "utf-8")
    assert computer.run() == 0
    assert "aetherinfra.lone.LoneNode" in computer.started["command"]
    printed = capsys.readouterr()
    assert printed.out.endswith("/hello/name\nReady\n")
    assert f"Starting Aether {SDK_VERSION} with the demo\n" in printed.err
    assert "warning" not in printed.err


def test_without_a_file_the_sdk_selects_the_release_and_each_build_replaces_the_last(computer, capsys):
    build()
    assert computer.run("target", steps=[lambda: build(code="second"), lambda: build(envelope="7")]) == 0
    printed = capsys.readouterr()
    assert printed.out.count("com.example:ping runs") == 2
    assert "is too old" in printed.err
    assert printed.err.count("The previous build still serves") == 1


@pytest.mark.parametrize(
    ("options", "cause"),
    [
        ({"envelope": "7"}, "pom.xml"),
        ({"descriptor": "publish.topic.0.config=messaging.orders\n"}, "rename the table"),
        (
            {"descriptor": "resource.0.type=SqlConnector\nresource.0.config=database.audit\n"},
            "restart dev with --database audit=postgresql://",
        ),
    ],
)
def test_a_build_is_checked_before_java_starts(options, cause, computer, capsys):
    Path("aether.toml").write_text(IMAGE, "utf-8")
    build(**options)
    assert computer.run("target") == 2
    assert cause in capsys.readouterr().err
    assert not computer.started


def test_the_option_provides_a_datasource(computer):
    computer.node.settings["database.audit.async_url"] = "postgresql://localhost:5432/audit"
    build("resource.0.type=SqlConnector\nresource.0.config=database.audit\n")
    assert computer.run("target", "--database=audit=postgresql://me@localhost/audit") == 0


@pytest.mark.parametrize(("text", "notes"), [("", 1), ("applications.accept_data_loss = true", 0)])
def test_streams_run_and_what_a_cluster_needs_is_said_once(text, notes, computer, capsys):
    Path("aether.toml").write_text(text, "utf-8")
    build(STREAM)
    assert computer.run("target", steps=[lambda: build(STREAM, code="second")]) == 0
    assert tomllib.loads(computer.started["settings"])["applications"] == {"accept_data_loss": True}
    printed = capsys.readouterr()
    assert printed.out.count("com.example:ping runs") == 2
    assert printed.err.count("accept_data_loss = true in [applications]") == notes


def test_of_the_tables_with_free_names_only_a_topic_passes(computer):
    tables = (
        'orders.topic_name = "placed"\nmixed = { topic_name = "a", url = "live" }\ndatabase.host = "live"'
    )
    Path("aether.toml").write_text(f"{IMAGE}\n{tables}", "utf-8")
    assert computer.run() == 0
    assert tomllib.loads(computer.started["settings"])["orders"] == {"topic_name": "placed"}
    assert "live" not in str(computer.started)


@pytest.mark.parametrize(
    ("status", "message"), [(1, "has exited with status 1"), (78, f"must be the JAR of Aether {SDK_VERSION}")]
)
def test_a_program_that_has_taken_the_port_gets_no_key(status, message, computer, capsys):
    build()
    assert computer.run("target", f"--env=EXIT_STATUS={status}") == 1
    assert message in capsys.readouterr().err
    assert not computer.requests


def test_init_writes_the_demo_of_the_release(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert run(["init", "--cloud", "aws", "--demo", "--yes", "--set", IMAGE.replace(" ", "")]) == 0
    pom = Path("demo/pom.xml").read_text("utf-8")
    assert f"<aether.version>{SDK_VERSION}</aether.version>" in pom
    with zipfile.ZipFile(Path("demo", DEMO_APPLICATION[0])) as jar:
        assert b"Envelope-Version: 1000" in jar.read("META-INF/MANIFEST.MF")
        assert jar.read("META-INF/maven/com.example/demo/pom.xml").decode() == pom


def test_the_demo_has_only_its_own_classes():
    with zipfile.ZipFile(RC4_DEMO / DEMO_APPLICATION[0]) as jar:
        classes = [name for name in jar.namelist() if name.endswith((".class", ".jar"))]
    assert classes
    assert [name for name in classes if not name.startswith("demo/Hello")] == []
