"""`aether-infra dev` with a real node."""

import http.client
import json
import os
import re
import select
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import threading
import time
import zipfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from random import Random

import httpx
import pexpect
import pytest
from cli_process import CLI
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, NODE_JAR
from compile_java import find_jdk
from demo_builds import CANNOT_START, JAR, REJECTED, build_demo, write_target
from dev_process import COMPLAINT, assert_no_trace, is_running, list_listeners, prepare_environment, run_dev
from doc_pages import ROOT, blocks
from event_slices import PUBLISHES, Builder, Part, count_deliveries
from identity_provider import IdentityProvider
from installation import README, Computer, read_commands
from local_database import run_database
from servers import TIMEOUT_SECONDS, reserve_port, wait_for
from single_node import build_with_router
from web_requests import EXCEPTIONS, ORIGIN, PUBLIC_ROUTES, list_rows
from web_slices import JARS

from aether_infra.applications.jars import RESOURCES, Blueprint
from aether_infra.applications.packing import pack_jar
from aether_infra.dev.downloads import DRIVER_URL

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
BREAKPOINT_SECONDS = 40
"""Longer than the timeouts of a call, of the lock on the applications, and of a node that does not respond."""
PRODUCTION = f"""
[cloud]
image = "${{env:SET_ONLY_IN_THE_PIPELINE}}"
public_routes = {json.dumps(PUBLIC_ROUTES)}
cors_origins = ["{ORIGIN}"]
java_opts = "-Daether.endpoint=live-shop"
environment = {{ OTEL_EXPORTER_OTLP_ENDPOINT = "http://live-shop.invalid" }}
secrets = {{ DB_PASSWORD = "kubernetes:live-shop/password" }}
[cloud.kubernetes]
[app-http]
api_keys = ["live-shop"]
[database]
async_url = "postgresql://live-shop.invalid/shop?sslmode=require"
password = "${{env:DB_PASSWORD}}"
[endpoints.payments]
host = "live-shop.invalid"
"""


@pytest.fixture
def environment(tmp_path):
    return prepare_environment(tmp_path, NODE_JAR)


@pytest.fixture
def start(tmp_path, environment):
    return partial(run_dev, tmp_path, environment)


def test_the_trial_of_the_readme_works_from_a_wheel_without_extras(start, tmp_path):
    install, command = read_commands(README, "aether-infra dev").splitlines()
    computer = Computer(tmp_path / "computer", "uv", "wheel")
    computer.run(install)
    with start(program=command.split(), PATH=str(computer.user_bin), JAVA_HOME=str(find_jdk())) as dev:
        curl = dev.wait_for(r"(?m)^curl .*")[0]
        response = subprocess.check_output(["sh", "-c", curl], text=True, timeout=60)
    shown = next(each for each in blocks(README, "console") if "$ curl" in each)
    assert (
        re.sub("[0-9a-f]{32}", dev.key(), shown).replace(":8070", f":{dev.port}") == f"$ {curl}\n{response}\n"
    )


def test_it_responds_as_production_does_without_touching_production(start, tmp_path, environment):
    (tmp_path / "aether.toml").write_text(PRODUCTION, "utf-8")
    artifacts = [f"com.example:{jar.stem.replace('-1.0.0', ':1.0.0')}" for jar in JARS.glob("*.jar")]
    blueprint = Blueprint("com.example:shop:1.0.0", {}, {}).with_slices(dict.fromkeys(artifacts, 1))
    (tmp_path / "blueprint.jar").write_bytes(blueprint.jar)
    variables = {
        "AETHER_DATABASE_HOST": "live-shop.invalid",
        "AETHER_API_KEY": "live-shop",
        "AETHER_URL": "http://live-shop.invalid",
        "DB_PASSWORD": "live-shop",
        "JAVA_TOOL_OPTIONS": "-Daether.database.host=live-shop.invalid",
    }
    with start(JARS, "blueprint.jar", "--role=admin", **variables) as dev:
        keys = {"client": dev.key(), "admin": dev.key("role admin"), "stranger": "live-shop"}
        problems = []
        with closing(http.client.HTTPConnection("127.0.0.1", dev.port, timeout=60)) as connection:
            for row in list_rows():
                credentials = {"X-API-Key": keys[row.caller]} if row.caller in keys else {}
                connection.request(*row.request.split(), row.body, credentials | row.headers)
                response = connection.getresponse()
                problems += [f"{row}: {each}" for each in row.compare(response, response.read().decode())]
                if row in EXCEPTIONS:
                    dev.wait_for(f"{response.headers['X-Request-Id']}.* java\\.")
        assert not problems
        assert "may go wrong" not in dev.output
        subprocess.run([*dev.wait_for(r"(?m)^curl .*")[0].split(), "--fail"], check=True, timeout=60)

        java = dev.java
        seen = [
            Path(f"/proc/{java}/{name}").read_text("utf-8")
            for name in ("environ", "cmdline", "cwd/aether.toml")
        ]
        assert "live-shop" not in "".join([*seen, dev.query("/api/config").text])
        assert re.search("using aether.toml, except for .*cloud.secrets, database, endpoints", dev.output)
        assert "AETHER_DATABASE_HOST" in dev.output
        assert list_listeners(java) == {("tcp", "127.0.0.1"), ("udp", "127.0.0.1")}
    assert dev.process.returncode == 0
    assert_no_trace(java, environment)


def test_each_build_serves_and_no_broken_one_fails_a_request(start, tmp_path):
    target = write_target(tmp_path / "target")
    statuses, done = Counter(), threading.Event()

    def send_requests():
        while not done.wait(0.05):
            statuses[dev.call("/hello/you").status_code] += 1

    def release(word, **options):
        with dev.expecting("\ncurl "):
            write_target(target, build_demo(word, **options))
        assert {dev.greet() for _ in range(5)} == {f"{word}, you!"}
        assert len(dev.query("/api/blueprints").json()["blueprints"]) == 1, "another build is left"

    with start("target") as dev:
        curl = dev.wait_for(r"(?m)^curl .*")[0]
        assert subprocess.check_output(["sh", "-c", curl], timeout=60) == b'{"message":"Hello, name!"}'
        client = threading.Thread(target=send_requests)
        client.start()
        try:
            for number in range(10):
                release(f"Hi {number:02}")
            with dev.expecting("(?s)is unchanged.*\ncurl "):
                write_target(target, build_demo("Hi 09"))
            assert not COMPLAINT.findall(dev.output)
            for broken, cause in (
                (build_demo("Wrong", REJECTED), "is too new"),
                (build_demo("Wrong", CANNOT_START), "NoFactory"),
                (build_demo("Wrong")[:5000], "is not a JAR"),
            ):
                with dev.expecting(f"(?s)error: .*{cause}.*still serves"):
                    write_target(target, broken)
                assert dev.greet() == "Hi 09, you!"
            with dev.expecting("Waiting for a build to write target"):
                shutil.rmtree(target)
            release("Clean")
            # Only a node that has reported the repairs gets a JAR of this size.
            release("Large", padding=Random(0).randbytes(9 * 2**20))  # noqa: S311 - test data
        finally:
            done.set()
            client.join()
        assert statuses.keys() == {200}
        assert not re.search("supervisor|warning", dev.output)


def test_jars_that_are_replaced_one_after_another_are_one_release_and_events_arrive(start, tmp_path):
    """A second application subscribes to the same topic."""
    (tmp_path / "aether.toml").write_text('[messaging.placed]\ntopic_name = "placed"\n', "utf-8")
    builder = Builder.compile(tmp_path, find_jdk() / "bin/javac", NODE_JAR)
    parts = {
        "club": {
            "orders": Part("1.0.0", PUBLISHES),
            "mailer": Part("1.0.0", calls="ledger"),
            "ledger": Part("1.0.0"),
        },
        "audit": {"record": Part("1.0.0")},
    }

    def build(name, content, pause_seconds=0):
        (tmp_path / name).mkdir(exist_ok=True)
        for file in reversed(builder.build("1.0.0", parts[name], name=name, build=content)):
            time.sleep(pause_seconds)
            shutil.copy(file, tmp_path / name)

    for name in parts:
        build(name, "first")
    with start(*parts) as dev:
        for name in parts:
            with dev.expecting(f"{name} runs"):
                build(name, "second", pause_seconds=2)
            assert dev.output.count(f"Deploying the new build of com.example:{name}") == 1
            assert dev.call(f"/place/{name}").is_success
            for subscriber in ("mailer", "ledger", "record"):
                dev.wait_for(f"received by {subscriber} {name}")
        assert set(count_deliveries(dev.output).values()) == {1}
        assert not COMPLAINT.findall(dev.output)


def test_the_test_in_the_manual_passes(tmp_path, environment):
    (example,) = blocks(ROOT / "docs/how-to/dev.md", "python")
    (tmp_path / "test_demo.py").write_text(example.replace("8071", str(reserve_port())), "utf-8")
    (tmp_path / "demo").mkdir()
    write_target(tmp_path / "demo/target")
    environment["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{environment['PATH']}"
    command = [sys.executable, "-m", "pytest", "--capture=no", "test_demo.py"]
    subprocess.run(command, cwd=tmp_path, env=environment, check=True, timeout=TIMEOUT_SECONDS)
    assert not list(Path(environment["TMPDIR"]).iterdir())


def test_a_service_gets_its_variables_and_waits_at_a_breakpoint(start, tmp_path):
    jar = build_with_router(Path(__file__).with_name("HelloRoutes.java"), tmp_path)
    target = write_target(tmp_path / "target", jar.read_bytes())
    (tmp_path / ".env").write_text("FROM_FILE='private ä€ ${HOME}'\r\nZIP=007\r\n", "utf-8-sig")
    debug_port = reserve_port()
    options = ["--env-file=.env", "--env=OWN", f"--debug-port={debug_port}", "--client-key=k3y"]

    def read(name):
        url = f"http://127.0.0.1:{dev.port}/variables/{name}"
        response = httpx.get(url, headers={"X-API-Key": "k3y"}, timeout=TIMEOUT_SECONDS)
        return response.raise_for_status().text

    def rebuild(mark):
        with zipfile.ZipFile(jar, "a") as file:
            file.writestr(mark, "")
        write_target(target, jar.read_bytes())

    with start("target", *options, OWN="private too", OTHER="x", LC_ALL="C", PYTHONUTF8="0") as dev:
        values = [*map(read, ("FROM_FILE", "ZIP", "OWN", "OTHER"))]
        assert values == ["private ä€ ${HOME}", "007", "private too", "unset"]
        java = dev.java
        assert list_listeners(java) == {("tcp", "127.0.0.1"), ("udp", "127.0.0.1")}
        public = dev.output + dev.query("/api/config").text + Path(f"/proc/{java}/cmdline").read_text("utf-8")
        assert not re.search("private|k3y", public)

        jdb = [str(find_jdk() / "bin/jdb"), ["-attach", f"127.0.0.1:{debug_port}"]]
        with (
            ThreadPoolExecutor(50) as pool,
            closing(pexpect.spawn(*jdb, timeout=TIMEOUT_SECONDS)) as debugger,
        ):
            debugger.expect("> ")
            # The first breakpoint suspends the whole JVM, and the second one only the request's thread. They are not
            # in the slice's own class, because jdb would select that of any build.
            for stop, resume in (("stop in", "cont"), ("stop thread in", "resume")):
                debugger.sendline(f"{stop} java.lang.System.getenv()")
                debugger.expect("Set breakpoint")
                waiting = [pool.submit(read, "ZIP")]
                debugger.expect("Breakpoint hit")
                debugger.sendline("clear java.lang.System.getenv()")
                debugger.expect("Removed")
                waiting += [pool.submit(read, "ZIP") for _ in range(40)]
                with dev.expecting("demo runs"):
                    rebuild(stop)
                    time.sleep(BREAKPOINT_SECONDS)
                    assert not waiting[0].done()
                    debugger.sendline(resume)
                assert {each.result() for each in waiting} == {"007"}
            # This one stops a deployment.
            with dev.expecting("demo runs"):
                debugger.sendline("stop in org.pragmatica.http.routing.PathParameter.aString")
                debugger.expect("Set breakpoint")
                rebuild("interrupted")
                debugger.expect("Breakpoint hit")
                time.sleep(BREAKPOINT_SECONDS)
                debugger.sendline("exit")
                debugger.expect(pexpect.EOF)
        assert (read("ZIP"), dev.java) == ("007", java)
        assert not COMPLAINT.findall(dev.output)


def test_tokens_work_as_in_production(start, tmp_path):
    identity = IdentityProvider("127.0.0.1", reserve_port())
    settings = (
        '[app-http]\nsecurity_mode = "jwt"\njwks_url = "${env:JWKS}"\nissuer = "login"\naudience = "shop"\n'
    )
    (tmp_path / "aether.toml").write_text(
        f'{settings}[cloud.environment]\nJWKS = "{identity.url}"\n', "utf-8"
    )
    with start() as dev:
        assert dev.call("/hello/you").status_code == 401
        curl = dev.wait_for(r"(?m)^curl .*")[0]
        token = {"TOKEN": identity.issue(iss="login", aud="shop")}
        assert b"Hello" in subprocess.check_output(["sh", "-c", curl], env=os.environ | token, timeout=60)


@pytest.mark.parametrize("prefix", ["", "jdbc:"], ids=["async", "jdbc"])
def test_an_explicit_database_is_migrated_and_used(prefix, start, tmp_path):
    """With JDBC, it needs Maven to get the driver from wherever this machine gets its packages."""
    if prefix:
        artifact = f"org.postgresql:postgresql:{DRIVER_URL.split('/')[-2]}"
        copy = ["org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy", f"-Dartifact={artifact}"]
        output = f"-DoutputDirectory={tmp_path}/cache/aether-infra/jdbc"
        subprocess.run(
            ["mvn", "--batch-mode", "--quiet", *copy, output], cwd=tmp_path, check=True, timeout=500
        )
    jar = build_with_router(ROOT / "tests/integration/node/routers/ledger/HelloRoutes.java", tmp_path)

    def build(*scripts):
        files = {f"schema/V{number}__step.sql": each.encode() for number, each in enumerate(scripts, 1)}
        blueprint = Blueprint("com.example:demo:1.0.0", {}, files)
        jar.touch()
        (tmp_path / "blueprint.jar").write_bytes(
            blueprint.with_slices({"com.example:demo-hello:1.0.0": 1}).jar
        )

    def count_notes():
        query = {"sql": "SELECT count(*)::text AS v FROM notes", "parameters": [], "read": "string"}
        return dev.call("/queries", query | {"inTransaction": True}).text

    scripts = ["CREATE TABLE notes (note text);", "INSERT INTO notes VALUES ('a;b');", "TRUNCATE notes;"]
    build(scripts[0])
    with run_database() as database:
        database.query("CREATE USER me PASSWORD 'p@ss\"w/ord'")
        database.query("CREATE DATABASE shop OWNER me")
        rules = database.directory / "data/pg_hba.conf"
        rules.write_text(f"host all me all scram-sha-256\n{rules.read_text('utf-8')}", "utf-8")
        database.query("SELECT pg_reload_conf()")
        url = f"--database={prefix}postgresql://me@localhost:{database.port}/shop"
        variables = {"XDG_CACHE_HOME": str(tmp_path / "cache"), "PGPASSWORD": 'p@ss"w/ord'}
        with start(JAR, "blueprint.jar", url, **variables) as dev:
            assert count_notes() == "0"
            with dev.expecting("demo runs"):
                build(*scripts[:2])
            assert count_notes() == "1"
            assert not COMPLAINT.findall(dev.output)
            with dev.expecting("(?s)migrations .* failed.*still serves"):
                build(*scripts[:2], "INSERT INTO nothing VALUES (1);")
            with dev.expecting("demo runs"):
                build(*scripts)
            assert count_notes() == "0"
            with dev.expecting("(?s)recreate your local database.*still serves"):
                build(scripts[0], "INSERT INTO notes VALUES ('corrected');")
            assert "w/ord" not in dev.output + dev.query("/api/config").text
            assert "schema_required" not in dev.output
        with start(JAR, "blueprint.jar", url, until="recreate your local database", **variables) as dev:
            assert dev.process.wait(TIMEOUT_SECONDS) == 1
        database.query("DROP DATABASE shop")
        database.query("CREATE DATABASE shop OWNER me")
        with start(JAR, "blueprint.jar", url, **variables) as dev:
            assert count_notes() == "1"


def test_a_database_in_the_resources_of_a_blueprint_is_neither_used_nor_migrated(start, tmp_path):
    source = (ROOT / "tests/integration/node/routers/ledger/HelloRoutes.java").read_text("utf-8")
    router = tmp_path / "HelloRoutes.java"
    router.write_text(
        source.replace('"database")', 'inTransaction ? "database" : "endpoints.shop")'), "utf-8"
    )
    jar = build_with_router(router, tmp_path)
    with socket.create_server(("127.0.0.1", 0)) as database:
        port = database.getsockname()[1]
        table = (
            f'type = "POSTGRESQL"\nhost = "127.0.0.1"\nport = {port}\ndatabase = "shop"\nusername = "me"\n'
        )
        table += f'async_url = "postgresql://127.0.0.1:{port}/shop"\n'

        def build(scripts):
            files = {RESOURCES: f"[database]\n{table}[endpoints.shop]\n{table}".encode(), **scripts}
            blueprint = Blueprint("com.example:demo:1.0.0", {}, files)
            jar.touch()
            (tmp_path / "blueprint.jar").write_bytes(
                blueprint.with_slices({"com.example:demo-hello:1.0.0": 1}).jar
            )

        build({})
        with start(JAR, "blueprint.jar") as dev:
            template = dev.wait_for(r"(?m)^curl .*")[0].replace("METHOD", "POST").replace("PATH", "queries")
            for uses_database, cause in ((True, "not found: database"), (False, "Database type is required")):
                query = {"sql": "SELECT 1", "parameters": [], "read": "int", "inTransaction": uses_database}
                command = [*shlex.split(template), "--json", json.dumps(query)]
                with dev.expecting(cause):  # Only the log has the cause of a server error.
                    assert json.loads(subprocess.check_output(command, timeout=60))["status"] == 500
            with dev.expecting("(?s)has migrations .* no such database.*still serves"):
                build({"schema/V1__notes.sql": b"CREATE TABLE notes (note text);"})
        assert not select.select([database], [], [], 0)[0], "the node has connected"


@pytest.mark.parametrize("when", ["Press Ctrl-C", "Uploading"])
def test_the_end_of_the_node_ends_the_command(when, start, environment):
    with start(until=when) as dev:
        java = dev.java
        os.kill(java, signal.SIGKILL)
        assert dev.process.wait(TIMEOUT_SECONDS) == 1
        assert dev.output.endswith("error: the node was killed by signal 9\n")
    assert_no_trace(java, environment)


@pytest.mark.parametrize("when", ["Press Ctrl-C", "Uploading"])
@pytest.mark.parametrize("ending", ["Ctrl-C", "closed terminal"])
def test_no_ending_leaves_a_trace(ending, when, environment, tmp_path):
    arguments = [*CLI[1:], "dev", f"--port={reserve_port()}"]
    with closing(
        pexpect.spawn(CLI[0], arguments, cwd=tmp_path, env=environment, timeout=TIMEOUT_SECONDS)
    ) as terminal:
        terminal.expect(when)
        java = int(Path(f"/proc/{terminal.pid}/task/{terminal.pid}/children").read_text("utf-8"))
        if ending == "Ctrl-C":
            terminal.sendintr()
            terminal.sendintr()
            assert b"Traceback" not in terminal.read()
        else:
            terminal.ptyproc.fileobj.close()
        wait_for(lambda: not terminal.isalive(), "the command's end")
    assert_no_trace(java, environment)


def test_the_node_exits_even_if_the_command_is_killed(start):
    with start() as dev:
        java = dev.java
        dev.process.kill()
        wait_for(lambda: not is_running(java), "the node's exit")


def test_a_node_that_cannot_be_bound_to_loopback_does_not_start(start, tmp_path, environment):
    bootstrap = "io/netty/bootstrap/AbstractBootstrap.class"
    with zipfile.ZipFile(NODE_JAR) as jar:
        files = {name: jar.read(name) for name in jar.namelist()}
    files[bootstrap] = files[bootstrap].replace(b"\0\6doBind", b"\0\6doBond")
    (tmp_path / "other.jar").write_bytes(pack_jar(files))
    with start(until="error: ", AETHER_NODE_JAR="other.jar") as dev:
        assert dev.process.wait(TIMEOUT_SECONDS) == 1
        assert "Cannot bind the node's ports to loopback" in dev.output
    assert not list(Path(environment["TMPDIR"]).iterdir())
