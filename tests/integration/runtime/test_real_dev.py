"""`aether-infra dev` with a real node of Aether 1.0.0-rc4, and the manual's examples. It needs Maven and the SDK."""

import os
import re
import select
import shutil
import signal
import socket
import subprocess
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path

import httpx
import pexpect
import pytest
from bare_nodes import NEEDS_RC4, NODE_JAR
from compile_java import find_jdk
from demo_builds import CANNOT_START, JAR, REJECTED, build_demo, write_target
from dev_process import COMPLAINT, assert_no_trace, is_running, list_listeners, prepare_environment, run_dev
from doc_pages import ROOT
from feature_builds import build_manual
from local_database import run_database
from servers import TIMEOUT_SECONDS, reserve_port, wait_for

from aether_infra.cli.bundled import RC4_DEMO
from aether_infra.remote.tunnels import responds

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
build_greeting = partial(build_demo, demo=RC4_DEMO)
BREAKPOINT_SECONDS = 40
"""Longer than the timeouts of a call, of the lock on the applications, and of a node that does not respond."""
PRODUCTION = """
[cloud]
image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-rc4"
secrets = { DB_PASSWORD = "kubernetes:live-shop/password" }
cors_origins = ["https://shop.example.com"]
[app-http]
api_keys = ["live-shop"]
[database]
async_url = "postgresql://live-shop.invalid/shop"
"""


@pytest.fixture
def environment(tmp_path):
    return prepare_environment(tmp_path, NODE_JAR)


@pytest.fixture
def start(tmp_path, environment):
    return partial(run_dev, tmp_path, environment)


def write_guides(directory, *pages):
    """Add the examples of some pages to the demo, with the edits that the changelog lists. Returns its directory."""
    project = shutil.copytree(RC4_DEMO, directory / "demo", ignore=shutil.ignore_patterns("*.jar", "target"))
    for page in pages:
        for block in re.findall(r"(?ms)^```\w+\n(.*?)^```", (ROOT / "docs" / page).read_text("utf-8")):
            if found := re.match(r"(?://|--|#) demo/(\S+)", block):
                path = project / found[1]
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(block.replace("messaging.orders", "orders"), "utf-8")
            elif block.startswith("<dependency>"):
                pom = (project / "pom.xml").read_text("utf-8")
                (project / "pom.xml").write_text(
                    pom.replace("</dependencies>", f"{block}</dependencies>"), "utf-8"
                )
    return project


def package(project):
    environment = os.environ | {"MAVEN_OPTS": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC"}
    command = ["mvn", "--batch-mode", "--quiet", "package"]
    subprocess.run(command, cwd=project, env=environment, check=True, timeout=600)


def test_the_demo_runs_on_loopback_with_nothing_of_a_cluster(start, tmp_path, environment):
    (tmp_path / "aether.toml").write_text(PRODUCTION, "utf-8")
    with start(AETHER_DATABASE_HOST="live-shop.invalid", AETHER_API_KEY="live-shop") as dev:
        curl = dev.wait_for(r"(?m)^curl .*")[0]
        assert subprocess.check_output(["sh", "-c", curl], timeout=60) == b'{"message":"Hello, name!"}'
        assert not COMPLAINT.findall(dev.output)
        origin = {"Origin": "https://shop.example.com"}
        response = httpx.get(f"http://127.0.0.1:{dev.port}/hello/you", headers=origin, timeout=60)
        assert response.status_code == 401
        assert response.headers["Access-Control-Allow-Origin"] == origin["Origin"]
        java = dev.java
        seen = [
            Path(f"/proc/{java}/{name}").read_text("utf-8")
            for name in ("environ", "cmdline", "cwd/aether.toml")
        ]
        assert "live-shop" not in "".join(seen)
        assert responds(int(dev.wait_for(r"API: \S+:(\d+)/")[1])), "a tunnel would not open"
        assert list_listeners(java) == {("tcp", "127.0.0.1"), ("udp", "127.0.0.1")}
    assert dev.process.returncode == 0
    assert_no_trace(java, environment)


def test_ten_reloads_and_three_broken_builds_fail_no_request(start, tmp_path):
    target = write_target(tmp_path / "target", build_greeting())
    statuses, done = Counter(), threading.Event()

    def send_requests():
        while not done.wait(0.02):
            statuses[dev.call("/hello/you").status_code] += 1

    def release(word):
        with dev.expecting("\ncurl "):
            write_target(target, build_greeting(word))
        assert dev.greet() == f"{word}, you!"
        assert len(dev.query("/api/v1/blueprints").json()["blueprints"]) == 1, "another build is left"

    with start("target") as dev, ThreadPoolExecutor() as pool:
        client = pool.submit(send_requests)
        try:
            for number in range(10):
                release(f"Hi {number:02}")
            assert not COMPLAINT.findall(dev.output)
            for broken, cause in (
                (build_greeting("Wrong", REJECTED), "is too new"),
                (build_greeting("Wrong", CANNOT_START), "NoFactory"),
                (build_greeting("Wrong")[:5000], "is not a JAR"),
            ):
                with dev.expecting(f"(?s)error: .*{cause}.*still serves"):
                    write_target(target, broken)
                assert dev.greet() == "Hi 09, you!"
            release("Hello")
        finally:
            done.set()
        client.result()
        assert statuses.keys() == {200}
        java = dev.java
        dev.process.send_signal(signal.SIGKILL)
        wait_for(lambda: not is_running(java), "the node's exit")


def test_schedules_and_streams_work(start, tmp_path):
    with start(build_manual(tmp_path)[0].parent) as dev:
        assert dev.call("/clicks/first").is_success
        dev.wait_for("counted first")
        dev.wait_for("cleaned")
        assert dev.output.count("accept_data_loss") == 1
        assert not COMPLAINT.findall(dev.output)


def test_the_guides_of_databases_and_events_work_and_only_the_option_names_a_database(start, tmp_path):
    project = write_guides(tmp_path, "how-to/database.md", "how-to/migrations.md", "how-to/events.md")
    resources = project / "src/main/resources"
    (resources / "orders").mkdir()
    (resources / "orders/routes.toml").write_text('[routes]\nplace = "POST /orders"\n', "utf-8")
    with socket.create_server(("127.0.0.1", 0)) as other, run_database() as database:
        url = f"postgresql://127.0.0.1:{other.getsockname()[1]}/shop"
        tables = (
            f'[orders]\ntopic_name = "orders"\n[database]\njdbc_url = "jdbc:{url}"\nasync_url = "{url}"\n'
        )
        (resources / "resources.toml").write_text(tables, "utf-8")
        package(project)
        with start("demo/target", until="restart dev with --database") as dev:
            assert dev.process.wait(TIMEOUT_SECONDS) == 2
            assert "Starting Aether" not in dev.output
        with start(
            "demo/target", f"--database=postgresql://postgres@localhost:{database.port}/postgres"
        ) as dev:
            assert dev.call("/visits", {"name": "you"}).json() == {"id": 1}
            assert dev.call("/orders", {"id": "7"}).json() == {"id": "7"}
            assert not COMPLAINT.findall(dev.output)
        database.query("SELECT visited_at FROM visits")
        assert not select.select([other], [], [], 0)[0], "the node has connected"


def test_the_guide_of_webhooks_works_and_a_request_waits_at_a_breakpoint(start, tmp_path):
    project = write_guides(tmp_path, "rc4-builds.md")
    (project / "src/main/resources/demo/routes.toml").unlink()
    package(project)
    steps = re.findall(
        r"(?m)^\$ ((?:mkdir|echo|jar) .*)", (ROOT / "docs/how-to/web-api.md").read_text("utf-8")
    )
    path = {"PATH": f"{find_jdk() / 'bin'}{os.pathsep}{os.environ['PATH']}"}
    subprocess.run(["sh", "-ec", "\n".join(steps)], cwd=tmp_path, env=path, check=True, timeout=60)
    debug_port = reserve_port()

    def pay():
        url = f"http://127.0.0.1:{dev.port}/hooks/payments"
        headers = {"X-API-Key": dev.key(), "Signature": "signed"}
        response = httpx.post(url, content="paid", headers=headers, timeout=TIMEOUT_SECONDS)
        return response.status_code, response.text

    with start("demo/target", f"--debug-port={debug_port}") as dev:
        assert pay() == (202, "Hello, [signed]paid!")
        assert list_listeners(dev.java) == {("tcp", "127.0.0.1"), ("udp", "127.0.0.1")}
        jdb = [str(find_jdk() / "bin/jdb"), ["-attach", f"127.0.0.1:{debug_port}"]]
        with ThreadPoolExecutor() as pool, closing(pexpect.spawn(*jdb, timeout=TIMEOUT_SECONDS)) as debugger:
            debugger.expect("> ")
            debugger.sendline("stop in demo.HelloRoutes.handle")
            debugger.expect("Set breakpoint")
            waiting = pool.submit(pay)
            debugger.expect("Breakpoint hit")
            with dev.expecting("demo runs"):
                command = ["jar", "--update", "--file", f"demo/target/{JAR}", "demo/pom.xml"]
                subprocess.run(command, cwd=tmp_path, env=path, check=True, timeout=60)
                time.sleep(BREAKPOINT_SECONDS)
                assert not waiting.done()
                debugger.sendline("exit")
            assert waiting.result() == pay() == (202, "Hello, [signed]paid!")
