"""`aether-infra dev` with a fake of Java and of the node's API. `tests/integration/dev/` runs a real node."""

import io
import json
import os
import re
import signal
import socket
import tempfile
import time
import zipfile
from pathlib import Path
from types import SimpleNamespace

import application_api
import pytest
from attrs import define
from demo_builds import CANNOT_START, REJECTED, build_demo, write_target
from python_executable import write_python_executable
from servers import reserve_port

from aether_infra.applications import session, strategies
from aether_infra.applications.desired import SharedState
from aether_infra.applications.jars import Blueprint
from aether_infra.applications.node_jvms import read_jvms
from aether_infra.applications.packing import pack_jar
from aether_infra.cli import dev
from aether_infra.cli.main import run
from aether_infra.dev import alpha, build_watcher, local_node, node_keys
from aether_infra.errors import CommandError
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

JAVA = """
import json, os, sys, time
home = os.path.dirname(os.path.dirname(sys.argv[0]))
with open(f"{home}/behavior.json") as file:
    behavior = json.load(file)
if "-version" in sys.argv:
    sys.stderr.write(f"    java.home = {home}\\n    java.specification.version = {behavior['version']}\\n")
    sys.exit()
if "silent_seconds" in behavior:
    time.sleep(behavior["silent_seconds"])
else:
    print("a line of the log \\x1b[2J", flush=True)
with open("repairs.txt", "w") as file:
    file.writelines(f"{line}\\n" for line in behavior["repairs"])
if behavior["exits"]:
    sys.exit(behavior["exits"])
with open("aether.toml") as file:
    settings = file.read()
ports = [os.environ["MANAGEMENT_PORT"], os.environ["CLUSTER_PORT"], *behavior["bound"]]
with open("dev.txt", "w") as file:
    file.writelines(f"{port}\\n" for port in ports)
with open(f"{home}/started.json", "w") as file:
    json.dump({"pid": os.getpid(), "input": [settings, dict(os.environ), sys.argv]}, file)
os.mkdir(f"{home}/ready")
sys.stdin.read()
"""


@define
class SingleNode(application_api.Cluster):
    home: Path = Path()
    method: str = "GET"
    live_mib: int = 100

    def answer(self, method, path, body):
        if path == "/api/nodes/lifecycle":
            is_ready = (self.home / "ready").exists()
            return [{"nodeId": "node-1", "state": "ON_DUTY", "updatedAt": 1234}] if is_ready else []
        if path == "/api/metrics/prometheus":
            return f"jvm_gc_live_data_size_bytes {self.live_mib * 2**20:E}\n"
        if path == "/api/node/routes" and self.loaded:
            return {"routes": [{"method": self.method, "path": "/hello/", "nodes": ["node-1"]}]}
        return super().answer(method, path, body)


@define
class Computer:
    directory: Path
    fake: SingleNode
    api: ManagementApi
    port: int
    monkeypatch: pytest.MonkeyPatch

    def run(self, *arguments, steps=(), **behavior):
        """Run the command. Whenever it is idle, take the next step, and at last send SIGTERM."""
        defaults = {"version": "25", "exits": 0, "bound": [self.port], "repairs": ["loaded", "applied"]}
        (self.fake.home / "behavior.json").write_text(json.dumps(defaults | behavior), "utf-8")
        remaining = iter([*steps, lambda: signal.raise_signal(signal.SIGTERM)])
        self.monkeypatch.setattr(dev, "time", SimpleNamespace(sleep=lambda _: next(remaining)()))
        code = run(["dev", f"--port={self.port}", *arguments])
        assert not list((self.directory / "tmp").iterdir())
        if (self.fake.home / "ready").exists():
            with pytest.raises(ProcessLookupError):
                os.kill(self.started["pid"], 0)
        return code

    @property
    def started(self):
        return json.loads((self.fake.home / "started.json").read_bytes())

    def greet(self):
        return self.api.fetch("/hello/you")["message"]


@pytest.fixture
def computer(tmp_path, monkeypatch):
    for name in ("jdk/bin", "tmp"):
        (tmp_path / name).mkdir(parents=True)
    write_python_executable(tmp_path / "jdk/bin/java", JAVA)
    (tmp_path / "node.jar").write_bytes(pack_jar({"org/pragmatica/aether/Main.class": b""}))
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("AETHER_CONFIG", raising=False)
    for name, value in {"JAVA_HOME": "jdk", "PATH": "nothing", "AETHER_NODE_JAR": "node.jar"}.items():
        monkeypatch.setenv(name, str(tmp_path / value))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path / "tmp"))
    monkeypatch.setattr(application_api, "NODES", ("node-1",))
    monkeypatch.setattr(node_keys, "_generate_key", lambda: "key")
    for module, name in (
        (session, "POLL_SECONDS"),
        (local_node, "POLL_SECONDS"),
        (strategies, "PUBLISH_SECONDS"),
    ):
        monkeypatch.setattr(module, name, 0.001)
    for name in ("QUIET_SECONDS", "PATIENT_SECONDS"):
        monkeypatch.setattr(build_watcher, name, 0)
    fake = SingleNode({"key": "ADMIN"}, home=tmp_path / "jdk")
    with application_api.serve(fake) as url:
        monkeypatch.setattr(local_node, "free_port", lambda: int(url.rpartition(":")[2]))
        yield Computer(tmp_path, fake, ManagementApi(url, "key"), reserve_port(), monkeypatch)


def test_without_arguments_it_serves_the_demo_and_reports_the_repairs(computer, capsys):
    assert computer.run() == 0
    assert computer.greet() == "Hello, you!"
    jvms = read_jvms(computer.api, SharedState.read(computer.api), read_membership(computer.api))
    assert (jvms.have_repairs, jvms.unconfirmed, jvms.smallest_heap_mib) == (True, [], 1536)
    printed = capsys.readouterr()
    assert printed.out.endswith(
        f'curl -H "X-API-Key: key" http://127.0.0.1:{computer.port}/hello/name\nReady\n'
    )
    assert "a line of the log \\x1b[2J" in printed.err
    assert not re.search("supervisor|core nodes|warning", printed.err)


def test_the_node_gets_nothing_of_a_real_cluster(computer, capsys, monkeypatch):
    text = 'database.host = "live-db"\ncloud.public_routes = ["GET /hello/{name}"]\n'
    Path("aether.toml").write_text(text, "utf-8")
    for name in ("AETHER_DATABASE_HOST", "AETHER_API_KEYS", "AWS_PROFILE", "JAVA_TOOL_OPTIONS"):
        monkeypatch.setenv(name, "live-value")
    assert computer.run("--database=postgresql://me:own-password@localhost/trial", "--role=admin") == 0
    settings, environment, arguments = computer.started["input"]
    assert "live-" not in str([settings, environment, arguments])
    assert "own-password" in settings
    assert "own-password" not in str([environment, arguments])
    assert environment["AETHER_INFRA_PUBLIC_ROUTES"].startswith("GET /hello/")
    assert environment["AETHER_API_KEYS"].endswith(":admin:admin:VIEWER")
    notes = capsys.readouterr().err
    assert "using aether.toml, except for database\n" in notes
    assert re.search("AETHER_API_KEYS, .*AETHER_DATABASE_HOST, .*JAVA_TOOL_OPTIONS", notes)


def test_the_keys_are_random():
    generated = [node_keys.LocalKeys.choose(None, None, ["admin"]) for _ in range(2)]
    assert len({key for each in generated for key in (each.admin, each.client, each.by_role["admin"])}) == 6


def test_variables_and_chosen_keys_reach_only_the_environment_of_the_node(computer, capsys, monkeypatch):
    Path(".env").write_text("FROM_FILE=private-1", "utf-8")
    monkeypatch.setenv("OWN", "private-2")
    monkeypatch.setenv("AETHER_DEV_CLIENT_KEY", "private-3")
    computer.fake.keys["private-4"] = "ADMIN"
    assert computer.run("--env-file=.env", "-e", "OWN", "--admin-key=private-4", "--role=boss=private-5") == 0
    settings, environment, arguments = computer.started["input"]
    assert (environment["FROM_FILE"], environment["OWN"]) == ("private-1", "private-2")
    assert environment["AETHER_API_KEYS"] == (
        "private-4:operator:service:ADMIN;private-3:client:service:VIEWER;private-5:boss:boss:VIEWER"
    )
    assert not re.search("private|jdwp|AETHER_DEV", str([settings, arguments, capsys.readouterr()]))


def test_the_port_of_a_debugger_is_on_loopback(computer):
    port = reserve_port()
    assert computer.run(f"--debug-port={port}") == 0
    (agent,) = (each for each in computer.started["input"][2] if "jdwp" in each)
    assert agent.endswith(f",address=127.0.0.1:{port}")


def test_one_error_lists_every_problem(computer, capsys):
    Path("empty").mkdir()
    Path("aether.toml").write_text('app-http.port = "x"', "utf-8")
    options = ["--env-file=absent", "--env=1=private", "--database=private", f"--debug-port={computer.port}"]
    own_keys = [
        "--admin-key=private",
        "--client-key=private",
        "--role=a=private:x",
        "--role=PRIVATE",
        "--role=a",
    ]
    assert computer.run("empty", *options, *own_keys) == 2
    error = capsys.readouterr().err
    assert error.count("error: ") == 1
    assert re.findall(r"(\S+): (\d) problem", error) == [
        *((source, "1") for source in ("application", "absent", "--env", "--database")),
        ("keys", "4"),
        ("aether.toml", "1"),
        ("ports", "1"),
    ]
    assert "private" not in error.lower()


@pytest.mark.parametrize(
    "text", ["[cloud.aws.database]", "[cloud.aws.database]\n[database.pool_config]\nmax_connections = 5"]
)
def test_it_says_how_to_replace_the_database_and_the_variables_of_a_cluster(text, computer, capsys):
    Path("aether.toml").write_text(f'cloud.secrets.TOKEN = "arn:live"\n{text}', "utf-8")
    assert computer.run() == 0
    assert "database" not in computer.started["input"][0]
    notes = capsys.readouterr().err
    assert "variables TOKEN. Use --env" in notes
    option, url = re.findall("For a local one, add (.*) (.*)", notes)[0]
    (computer.fake.home / "ready").rmdir()
    assert computer.run(option, url, "--env=TOKEN=own") == 0
    assert "localhost:5432/DATABASE" in computer.started["input"][0]
    assert not re.search("local one|TOKEN", capsys.readouterr().err)


@pytest.mark.parametrize(("directory", "name"), [("schema", ""), ("schema/audit", "audit=")])
def test_migrations_need_a_local_database(directory, name, computer, capsys):
    target = write_target(computer.directory / "target")
    blueprint = Blueprint("com.example:demo:1.0.0", {}, {f"{directory}/V1__a.sql": b"SELECT 1"})
    (target / "blueprint.toml").unlink()
    (target / "blueprint.jar").write_bytes(blueprint.with_slices({"com.example:demo-hello:1.0.0": 1}).jar)
    assert computer.run("target", "--database=other=postgresql://me@localhost/other") == 2
    assert f"restart dev with --database {name}postgresql://" in capsys.readouterr().err
    assert not computer.fake.jars


def write_other(directory, word="Other", *, slice_name=b"demo-other"):
    """A second application, without routes."""
    with zipfile.ZipFile(io.BytesIO(build_demo(word, {b"demo-hello:": slice_name + b":"}))) as jar:
        files = {name: jar.read(name) for name in jar.namelist() if not name.endswith("Hello.manifest")}
    blueprint = write_target(directory, pack_jar(files)) / "blueprint.toml"
    blueprint.write_bytes(
        blueprint.read_bytes().replace(b":demo:", b":other:").replace(b"demo-hello", slice_name)
    )


@pytest.mark.parametrize("pattern", ["*/target", "*/target/*"])
def test_several_applications_run_and_reload_separately(pattern, computer, capsys):
    for name in ("demo", "other"):
        Path(name).mkdir()
    write_target(Path("demo/target"))
    write_other(Path("other/target"))
    paths = sorted(map(str, Path().glob(pattern)))
    assert computer.run(*paths, steps=[lambda: write_other(Path("other/target"), "Again")]) == 0
    printed = capsys.readouterr()
    assert re.findall(r"(\w+) runs|^(Ready)", printed.out, re.MULTILINE) == [
        ("demo", ""),
        ("other", ""),
        ("", "Ready"),
        ("other", ""),
    ]
    assert len(computer.fake.blueprints) == 2


def test_two_applications_cannot_share_a_slice(computer, capsys):
    write_target(Path("demo"))
    write_other(Path("other"), slice_name=b"demo-hello")
    assert computer.run("demo", "other") == 2
    error = capsys.readouterr().err
    assert "other/blueprint.toml: needs com.example:demo-hello, like demo/blueprint.toml" in error
    assert not re.search("mvn clean|Starting", error)


def test_only_a_working_build_replaces_the_running_one(computer, capsys):
    target = write_target(computer.directory / "target")
    greetings = []

    def build(jar):
        return lambda: (greetings.append(computer.greet()), write_target(target, jar))

    jars = [
        build_demo("Howdy", padding=b"1"),
        build_demo("Wrong", REJECTED),
        build_demo("Wrong", CANNOT_START),
    ]
    assert computer.run("target", steps=map(build, [*jars, build_demo("Fixed")])) == 0
    assert [*greetings, computer.greet()] == ["Hello, you!", *["Howdy, you!"] * 3, "Fixed, you!"]
    assert len(computer.fake.blueprints) == 1, "no supervisor would stop another build"
    assert capsys.readouterr().err.count("The previous build still serves") == 2


def test_it_does_not_claim_that_a_lost_version_still_serves(computer, capsys):
    target = write_target(computer.directory / "target")

    def lose_the_version():
        computer.fake.delete("com.example:demo:1.0.0")
        write_target(target, build_demo("Wrong", REJECTED))

    assert computer.run("target", steps=[lose_the_version]) == 1
    assert "does not serve either" in capsys.readouterr().err


@pytest.mark.parametrize("is_rejected", [False, True])
def test_a_build_that_has_not_stopped_ends_the_command(is_rejected, computer, capsys, monkeypatch):
    def reject(*_):
        raise CommandError("the build is too slow")

    def build():
        monkeypatch.setattr(strategies.SliceRollout, "remove_others", lambda *_: set())
        if is_rejected:
            monkeypatch.setattr(strategies.SliceRollout, "check_capacity", reject)
        write_target(target, build_demo("Howdy", padding=b"1"))

    target = write_target(computer.directory / "target")
    assert computer.run("target", steps=[build]) == 1
    printed = capsys.readouterr()
    assert "another build has not stopped" in printed.err
    assert ("too slow" in printed.err) == is_rejected
    assert "still serves" not in printed.err
    assert printed.out.count("demo runs") == 1


@pytest.mark.parametrize("live_mib", [500, 1000])
def test_a_restart_is_advised_before_the_heap_is_full(live_mib, computer, capsys):
    computer.fake.live_mib = live_mib
    target = write_target(computer.directory / "target")
    assert computer.run("target", steps=[lambda: write_target(target, build_demo(padding=b"1"))]) == 0
    assert ("of its 1536 MiB of heap" in capsys.readouterr().err) == (live_mib == 1000)


def test_a_pattern_must_match_one_configuration(computer, capsys, monkeypatch):
    Path("clusters").mkdir()
    for name in ("a", "b"):
        Path(f"clusters/{name}.toml").touch()
    monkeypatch.setenv("AETHER_CONFIG", "clusters/*.toml")
    assert computer.run() == 2
    remedy = re.findall("matches 2 files.* with (-c .*)", capsys.readouterr().err)[0]
    assert computer.run(*remedy.split()) == 0
    assert "using clusters/a.toml" in capsys.readouterr().err


def test_a_pattern_with_one_match_needs_no_option(computer, capsys, monkeypatch):
    Path("only.toml").touch()
    monkeypatch.setenv("AETHER_CONFIG", "*.toml")
    assert computer.run() == 0
    assert "using only.toml" in capsys.readouterr().err


def test_another_application_needs_a_restart(computer, capsys):
    blueprint = write_target(computer.directory / "target") / "blueprint.toml"
    renamed = blueprint.read_text("utf-8").replace(":demo:", ":other:")
    assert computer.run("target", steps=[lambda: blueprint.write_text(renamed, "utf-8")]) == 0
    assert "restart dev to run it" in capsys.readouterr().err


def test_a_first_build_that_is_rejected_ends_the_command(computer):
    write_target(computer.directory / "target", build_demo("Wrong", REJECTED))
    assert computer.run("target") == 2


def describe_demo(old, new):
    """A build with a change to the slice's descriptor."""
    with zipfile.ZipFile(io.BytesIO(build_demo())) as jar:
        files = {name: jar.read(name) for name in jar.namelist()}
    descriptor = "META-INF/slice/Hello.manifest"
    assert old in files[descriptor]
    return pack_jar(files | {descriptor: files[descriptor].replace(old, new)})


def test_a_missing_database_is_not_blamed_on_aether_toml(computer, capsys):
    resource = b"resource.0.config=database\nresource.0.type=SqlConnector\nroutes.count"
    write_target(computer.directory / "target", describe_demo(b"routes.count", resource))
    assert computer.run("target") == 2
    assert 'no table "database" (restart dev with --database' in capsys.readouterr().err


@pytest.mark.parametrize("options", [[], ["--role=admin"]])
def test_a_route_with_a_role_needs_its_key(options, computer, capsys):
    write_target(computer.directory / "target", describe_demo(b"security=public", b"security=role\\:admin"))
    assert computer.run("target", *options) == 0
    printed = capsys.readouterr()
    assert ("restart dev with --role admin" in printed.err) == (not options)
    assert ("curl" in printed.out) == bool(options)


@pytest.mark.parametrize(
    ("method", "path", "options"),
    [("POST", "/hello", """-H "Content-Type: application/json" -d '{}' """), ("DELETE", "/hello/{name}", "")],
)
def test_an_application_without_a_get_route_has_an_example(method, path, options, computer, capsys):
    computer.fake.method = method
    route = "={}\nroute.0.path={}"
    build = describe_demo(route.format("GET", "/hello/{name}").encode(), route.format(method, path).encode())
    write_target(computer.directory / "target", build)
    assert computer.run("target") == 0
    url = f"http://127.0.0.1:{computer.port}{path.format(name='name')}"
    assert capsys.readouterr().out.endswith(f'curl -X {method} {options}-H "X-API-Key: key" {url}\nReady\n')


def test_a_handwritten_router_has_a_template(computer, capsys):
    write_target(computer.directory / "target", describe_demo(b"route.0.", b"other.0."))
    assert computer.run("target") == 0
    url = f"http://127.0.0.1:{computer.port}/PATH"
    assert capsys.readouterr().out.endswith(f'curl -X METHOD -H "X-API-Key: key" {url}\nReady\n')


def test_the_end_of_the_node_ends_the_command(computer, capsys):
    steps = [lambda: os.kill(computer.started["pid"], signal.SIGKILL), *[lambda: time.sleep(0.01)] * 30000]
    assert computer.run(steps=steps) == 1
    assert capsys.readouterr().err.endswith("error: the node was killed by signal 9\n")


@pytest.mark.parametrize(
    ("behavior", "code", "message"),
    [
        ({"version": "21"}, 2, "needs JDK 25, but JAVA_HOME has Java 21 and PATH has no working java"),
        ({"version": "1.8"}, 2, "JAVA_HOME has Java 1.8"),
        ({"exits": 4}, 1, "[2J\nerror: the node has exited with status 4"),
        ({"exits": 3}, 1, "has run out of memory"),
        ({"bound": []}, 1, "to loopback"),
        (
            {"repairs": ["loaded", "unknown class"], "exits": 1},
            1,
            "do not fit the node's JAR: unknown class. It must be the JAR of Aether 1.0.0-alpha",
        ),
        ({"repairs": []}, 1, "has not loaded the repairs"),
    ],
)
def test_nothing_is_deployed_unless_the_node_is_right(behavior, code, message, computer, capsys):
    assert computer.run(**behavior) == code
    assert message in capsys.readouterr().err
    assert not computer.fake.jars
    assert not computer.fake.config


def test_a_wrong_jar_is_named_even_if_the_node_exits_before_the_first_check(computer, capsys, monkeypatch):
    monkeypatch.setattr(alpha.AlphaNode, "_find_time_on_duty", lambda self: self._process.wait(30) and 0)
    assert computer.run(repairs=["loaded", "unknown class"], exits=1) == 1
    assert "[2J\nerror: the repairs do not fit the node's JAR: unknown class" in capsys.readouterr().err


def test_java_on_the_path_replaces_a_stale_java_home(computer, monkeypatch):
    monkeypatch.setenv("PATH", str(computer.fake.home / "bin"))
    monkeypatch.setenv("JAVA_HOME", str(computer.directory / "removed"))
    assert computer.run() == 0


def test_a_temporary_directory_that_aether_cannot_read_is_reported(computer, capsys, monkeypatch):
    Path("my files").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", "my files")
    assert computer.run() == 2
    assert "Set TMPDIR to another directory" in capsys.readouterr().err
    assert not list(Path("my files").iterdir())


def test_a_taken_port_is_reported_with_a_remedy(computer, capsys):
    with socket.create_server(("127.0.0.1", computer.port)):
        assert computer.run() == 2
    assert re.search(r"is in use. To use a free one, add --port \d+", capsys.readouterr().err)


def test_a_slow_and_silent_node_gets_more_time_on_request(computer, monkeypatch, capsys):
    monkeypatch.setattr(local_node, "START_SECONDS", 0.1)
    assert computer.run("--start-timeout=1", silent_seconds=600) == 1
    error = "not ready after 1 s, and has logged nothing. If this computer is busy, add --start-timeout 2"
    assert error in capsys.readouterr().err
    assert computer.run("--start-timeout=300", silent_seconds=0.3) == 0
