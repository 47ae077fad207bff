"""A standalone worker in `simulation.py`: the real keeper and watcher, down to `request`, beside a cluster of one."""

import json
import math
import shutil
import subprocess
import tomllib
from datetime import datetime
from itertools import pairwise
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from application_api import RefusedError
from faulty_aether import FaultyCluster
from simulation import SHELL_PATH, Simulation, send_reply
from supervisor_files import confine, load_functions

from aether_infra.cluster.cluster import AetherCluster

HOOKS = r"""
exec 3>&1 4<&0 >/dev/null
if command -v mawk >/dev/null; then awk() { mawk "$@"; }; fi
call() {
    { printf '%s\t' "$@" && echo; } >&3
    read -r call_status <&4 && . /tmp/reply
    if [ "$call_body" = FILE ]; then cat /tmp/response; else printf %s "$call_body"; fi
    return "$call_status"
}
request() { if [ "$2" = -S ]; then call REQUEST "$@" >&2; else call REQUEST "$@"; fi; }
now() { read -r clock </tmp/clock && echo "$clock"; }
pause() { call PAUSE "$(($1))"; } # Like `feed_watchdog`, it fails for a fraction.
sleep() { call PAUSE "$1"; }
log() { call LOG "$*"; }
resolve_host() { :; }
pause 0
eval "$1"
"""
NOTICE_SECONDS = 30
NO_RESPONSE, ERROR_RESPONSE = "4", "8"
"""The exit statuses of wget."""


class SimulatedWorker:
    """It starts at once. This class does the work of the main process: it restarts the node when the watcher asks."""

    def __init__(self, simulation: Simulation, name: str = "worker-1", agent_report: str = "applied") -> None:
        self.simulation, self.name = simulation, name
        self.tmp = simulation.directory / name
        self.is_cut_off = self.is_frozen = False
        self.broken: set[str] = set()
        """The artifacts that fail only here. A process keeps failing them once it has."""
        self.error = ""
        """The reason in the event of such a failure. Without one, there is no event."""
        self.is_unreachable = False
        """Whether the leader cannot reach its health port. `is_cut_off` is the other direction."""
        self.has_database = True
        """Without it, only a slice that has already started in this process can start: that has its connections."""
        self.downloads: list[str] = []
        """The core node of each download."""
        self.served_at = -math.inf
        self.core_writes: list[str] = []
        self.restarts: list[str] = []
        self.has_left = False
        """Whether it has ever left the load balancer."""
        self._parts: dict[subprocess.Popen[str], float] = {}
        for directory in ("health", "worker/jars"):
            (self.tmp / directory).mkdir(parents=True)
        (self.tmp / "supervisor.sh").write_text(
            load_functions(self.tmp, "worker", repairs="on") + confine(HOOKS)
        )
        (self.tmp / "repair-agent.txt").write_text("loaded\napplied\n")
        (self.tmp / "standalone-agent.txt").write_text(f"loaded\n{agent_report}\n")
        self._start_process()
        simulation.workers.append(self)

    def has(self, flag: str) -> bool:
        return (self.tmp / "health" / flag).exists()

    @property
    def gets_traffic(self) -> bool:
        """A load balancer needs three checks to notice that a worker has left."""
        return self.has("serving") or self.node.now - self.served_at < NOTICE_SECONDS

    def stop(self) -> None:
        """Stop it on purpose, as in a scale-in."""
        self.close()
        self._resume(self._start_part("withdraw_report; pause 1"))
        self.close()
        self.simulation.workers.remove(self)
        shutil.rmtree(self.tmp)
        self.served_at = -math.inf

    @property
    def artifacts(self) -> set[str]:
        return {artifact for artifact, _ in self.node.instances}

    def close(self) -> None:
        while self._parts:
            with self._parts.popitem()[0] as shell:
                shell.kill()

    def advance(self) -> None:
        """Catch up with the cluster's clock."""
        now = self.simulation.cluster.now
        self.node.advance(now - self.node.now)
        was_serving = self.has("serving")
        for shell, wakes_at in self._parts.items():
            if now >= wakes_at and not (self.tmp / "restart").exists():  # The watcher would exit.
                (self.tmp / "clock").write_text(f"{now:.0f}\n")
                self._parts[shell] = now + self._resume(shell)
        if self.has("serving"):
            self.served_at = now
        self.has_left |= was_serving and not self.has("serving")
        if (request := self.tmp / "restart").exists():
            self.restarts.append(request.read_text().strip())
            self._start_process()

    def _start_process(self) -> None:
        self.close()
        cluster = self.simulation.cluster
        self.node = FaultyCluster({}, rng=cluster.rng, nodes=[self.name], leader=self.name, now=cluster.now)
        self.node.is_standalone = True
        self.is_frozen = False
        self._failed: set[str] = set()
        self._started: set[str] = set()
        for name in ("restart", "joined-once", "connected", "health/serving"):
            (self.tmp / name).unlink(missing_ok=True)
        for part in ("forget_process; follow_record", "watch_worker"):
            self._start_part(part)

    def _start_part(self, commands: str) -> subprocess.Popen[str]:
        nodes = self.simulation.cluster.nodes
        settings = AetherCluster(name="test", core_nodes=len(nodes))
        environment = settings.environment(settings.peers({node: node for node in nodes}), self.name)
        shell = subprocess.Popen(
            ["sh", self.tmp / "supervisor.sh", commands],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env=environment | {"PATH": SHELL_PATH},
            text=True,
        )
        shell.stdout.readline()
        self._parts[shell] = 0
        return shell

    def _resume(self, shell: subprocess.Popen[str]) -> float:
        """Run a part until its next pause, and return the length of that."""
        response = "0"
        while True:
            send_reply(shell, self.tmp, response)
            kind, *arguments, _ = shell.stdout.readline().split("\t")
            if kind == "PAUSE":
                return float(arguments[0])
            if kind == "LOG":
                self.simulation.log.append(f"{self.node.now:.2f} {self.name}: {arguments[0]}")
            response = self._wget(arguments) if kind == "REQUEST" else "0"

    def _wget(self, arguments: list[str]) -> str:
        options = dict(pairwise(arguments))
        url = urlsplit(next(each for each in arguments if each.startswith("http://")))
        body = options.get("--post-data", "").encode()
        if "--post-file" in options:
            body = Path(options["--post-file"]).read_bytes()
        method = options.get("--method", "POST" if body else "GET")
        is_own = url.hostname == "127.0.0.1"
        if self.is_frozen if is_own else self.is_cut_off or url.hostname not in self.simulation.cluster.alive:
            return NO_RESPONSE
        if since := parse_qs(url.query).get("since"):
            start = datetime.fromisoformat(*since).timestamp()
            return f"0 {json.dumps([each for each in self.node.events if each['timestamp'] > start])}"
        try:
            found = (
                self._ask_own(method, url.path, body)
                if is_own
                else self._ask_core(url.hostname, method, url.path, body)
            )
        except RefusedError:
            return ERROR_RESPONSE
        if found is None and "-S" in arguments:  # wget then prints the response's header.
            return f"{ERROR_RESPONSE} HTTP/1.1 404 Not Found"
        if isinstance(found, bytes):
            (self.tmp / "response").write_bytes(found)
            return "0 FILE"
        return ERROR_RESPONSE if found is None else f"0 {json.dumps(found, separators=(',', ':'))}"

    def _ask_own(self, method: str, path: str, body: bytes) -> object:
        assert path != "/api/blueprint/deploy", "a blueprint in a JAR would run its migrations"
        if path in {"/health/live", "/api/status", f"/api/node/lifecycle/{self.name}"}:
            return {"leader": self.name, "state": "ON_DUTY"}
        if path == "/api/blueprint":
            self._failed |= {each for each in self.broken if each.encode() in body}
            slices = [each["artifact"] for each in tomllib.loads(body.decode())["slices"]]
            if not self.has_database:
                self._failed |= {*slices} - self._started
            self._started |= {*slices} - self._failed
            # A slice needs the endpoints of those that it calls (`SliceInvoker.verifyEndpointExists`).
            called = {name for each in slices for name in self.node.needs(each, "slices")}
            if any(each.encode() in body for each in self._failed) or called - self.node.list_running(
                self.name
            ):
                if self.error:
                    details = {"artifact": slices[-1], "nodeId": self.name, "reason": self.error}
                    event = {"timestamp": self.node.now + 1, "type": "DEPLOYMENT_FAILED", "details": details}
                    self.node.events.append(event)
                return {"status": "applied"}  # Aether removes it again.
        return self.node.request(self.name, "PUT" if path.startswith("/repository/") else method, path, body)

    def _ask_core(self, node: str, method: str, path: str, body: bytes) -> object:
        cluster = self.simulation.cluster
        if method != "GET":
            is_locked = any(".lock." in key for key in cluster.config)
            assert not is_locked or b" stopped " in body, "a worker reports during a deployment"
            self.core_writes.append(body.decode())
        if path.startswith("/repository/"):
            self.downloads.append(node)
        if path in {"/serving", "/quiet"}:
            return "" if (node in self.simulation.starting) == (path == "/quiet") else None
        if path == "/metrics.txt":
            return "".join(
                f'aether_infra_application_running{{application="{name}"}} '
                f"{all(map(cluster.serving, version.slices)):d}\n"
                for name, version in self.simulation.record.current.items()
            ).encode()
        return cluster.request(node, method, path, body)
