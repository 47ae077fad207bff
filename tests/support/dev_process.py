"""Runs `aether-infra dev` with a real node."""

import os
import re
import subprocess
from contextlib import contextmanager
from pathlib import Path

import httpx
from attrs import define
from cli_process import CLI
from servers import TIMEOUT_SECONDS, reserve_port, wait_for

COMPLAINT = re.compile(r"(?m)^(?:\S+ (?:WARN|ERROR) |warning|WARNING|error).*")


@define
class Dev:
    """A running command."""

    process: subprocess.Popen
    port: int
    directory: Path

    @property
    def output(self):
        return (self.directory / "output").read_text("utf-8")

    def wait_for(self, pattern, start=0):
        def find():
            has_ended = self.process.poll() is not None
            found = re.search(pattern, self.output[start:])
            assert found or not has_ended, self.output
            return found

        return wait_for(find, pattern)

    def key(self, label="Client key"):
        return self.wait_for(rf"{label}: (\w+)\n")[1]

    def call(self, path, body=None):
        url = f"http://127.0.0.1:{self.port}{path}"
        headers = {"X-API-Key": self.key()}
        return httpx.request("POST" if body else "GET", url, json=body, headers=headers, timeout=60)

    def greet(self):
        return self.call("/hello/you").json().get("message")

    def query(self, path):
        url = self.wait_for(r"management API: (\S+)/\n")[1]
        return httpx.get(url + path, headers={"X-API-Key": self.key("Admin key")}, timeout=60)

    @contextmanager
    def expecting(self, pattern):
        start = len(self.output)
        yield
        self.wait_for(pattern, start)

    @property
    def java(self):
        (pid,) = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text("utf-8").split()
        return int(pid)


def is_running(pid):
    try:
        return "zombie" not in Path(f"/proc/{pid}/status").read_text("utf-8")
    except FileNotFoundError, ProcessLookupError:
        return False


def list_listeners(pid):
    """The protocol and address of each port of a process."""
    sockets = subprocess.check_output(["ss", "-Hlntup"], text=True, timeout=60).splitlines()
    own = [each.split() for each in sockets if f"pid={pid}," in each]
    return {(each[0], each[4].rpartition(":")[0]) for each in own}


def assert_no_trace(java, environment):
    assert not is_running(java)
    assert not list(Path(environment["TMPDIR"]).iterdir())


def prepare_environment(directory, node_jar):
    (directory / "tmp").mkdir()
    own = {"TMPDIR": str(directory / "tmp"), "AETHER_NODE_JAR": str(Path(node_jar).resolve())}
    return {name: value for name, value in os.environ.items() if name != "AETHER_CONFIG"} | own


@contextmanager
def run_dev(directory, environment, *arguments, until="Press Ctrl-C", program=(*CLI, "dev"), **variables):
    port = reserve_port()
    with (
        (directory / "output").open("wb") as output,
        subprocess.Popen(
            [*program, f"--port={port}", *arguments],
            cwd=directory,
            env=environment | variables,
            stdout=output,
            stderr=output,
        ) as process,
    ):
        dev = Dev(process, port, directory)
        try:
            dev.wait_for(until)
            yield dev
        finally:
            process.terminate()
            process.wait(TIMEOUT_SECONDS)
            print(dev.output)  # noqa: T201 - pytest shows it after a failure
    assert "Traceback" not in dev.output
