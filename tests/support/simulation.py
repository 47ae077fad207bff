"""Runs the CLI's transaction and the leader's supervisor against `faulty_aether`, in virtual time.

The transaction is the real one, above a fake transport. The supervisor is the real shell, from `keep_applications` down
to `get` and `admin_request`. Its disk is simulated here: the core nodes save a record and its JARs after a delay.
So are their reports of lost instances, which `cluster/test_instances.py` covers.
"""

import json
import os
import random
import shlex
import shutil
import subprocess
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest
from aether_server import base
from application_api import RefusedError
from faulty_aether import Fault, FaultyCluster
from prerequisites import require_linux
from supervisor_files import confine, load_functions

from aether_infra.applications import (
    attempt,
    failover,
    instance_control,
    lock,
    session,
    strategies,
    transaction,
    unsaved,
    worker_wait,
)
from aether_infra.applications.desired import Record
from aether_infra.applications.repository import checksum
from aether_infra.operations import worker_health
from aether_infra.remote import management_api
from aether_infra.remote.management_api import ApiError, ManagementApi, NoResponseError

STEP_SECONDS = 0.25
ROUND_SECONDS = 2
REPORT_SECONDS = 15
LATENCY_SECONDS = 0.02
SHELL_PATH = os.pathsep.join([os.defpath, os.environ["PATH"]])
"""Each subshell searches for its commands again."""
HOOKS = r"""
exec 3>&1 4<&0
# The nodes' image has mawk, which also starts faster than gawk.
if command -v mawk >/dev/null; then awk() { mawk "$@"; }; fi
call() {
    printf '%s\t%s\t%s\n' "$1" "$2" "$3" >&3
    read -r call_status <&4 && . /tmp/reply
    printf %s "$call_body"
    return "$call_status"
}
get() { call GET "$2"; }
admin_request() {
    call_path=$1 call_method=POST call_data=''
    while [ $# -gt 0 ]; do
        case $1 in
        --method) call_method=$2 ;;
        --post-data) call_data=$2 ;;
        --post-file) call_data=$(tr '\n' '|' <"$2") ;;
        esac
        shift
    done
    call "$call_method" "$call_path" "$call_data"
}
now() { echo "$NOW"; }
pause() { call PAUSE "$1"; }
log() { call LOG "$*"; }
put_jar() { call PUT "/repository/$2" "$1"; }
upload_jars() { call UPLOAD "$1" "$2"; }
exchange_record() { record=$(override "$KEY_DESIRED") saved='(elsewhere)'; }
get_all() { call GET "$1"; }
keep() { keep_applications "$NODE_ID" "$(printf '%s\n' $members)"; }
read_status() { leader=$NODE_ID; }
has_flag() { [ -e "$FLAGS/$2" ]; }
while read -r NOW NODE_ID job members <&4; do
    "$job" >/dev/null
    call DONE "$is_changing"
done
"""


def send_reply(shell: subprocess.Popen[str], tmp: Path, response: str) -> None:
    """Complete a `call` with `STATUS BODY`. The body is in a file, because a shell reads a pipe byte by byte."""
    status, _, body = response.partition(" ")
    path = tmp / "reply"
    path.unlink(missing_ok=True)  # ext4 would flush a file that is overwritten
    path.write_text(f"call_body={shlex.quote(body)}")
    print(status, file=shell.stdin, flush=True)


class Killed(BaseException):
    """The CLI has received SIGKILL."""


class Simulation:
    """A cluster, its supervisors and the clock. `outages` has the longest downtime of each application so far."""

    def __init__(self, rng: random.Random, size: int, directory: Path, patch: pytest.MonkeyPatch) -> None:
        require_linux()
        self.rng, self.log = rng, list[str]()
        self.cluster = cluster = FaultyCluster({}, rng=rng, nodes=[f"node-{n}" for n in range(1, size + 1)])
        self.addresses = {node: f"10.0.0.{node[-1]}" for node in cluster.nodes}
        for node, address in self.addresses.items():
            cluster.config |= {f"aether-infra.node.{node}": "0 ok 0", f"aether-infra.address.{node}": address}
        self.saved_jars: dict[str, bytes] = {}
        self.watched: dict[str, Callable[[], bool]] = {}
        """Whether an application is up, by name."""
        self.workers = []
        """See `simulated_worker.py`."""
        self.starting: set[str] = set()
        """The core nodes whose health port says that they are starting."""
        self.storage: dict[str, str] = {}
        """What the core nodes that save nothing report about their disks."""
        self.outages: dict[str, float] = {}
        self.before_request: Callable[[str, str], None] = lambda _method, _path: None
        self._down: dict[str, float] = {}
        self._lock: lock.ApplicationLock | None = None
        self._is_killed = self._is_background = self._is_changing = False
        self._renewed_at = self._round_at = self._seen_at = self._reported_at = 0.0
        self._seen = self._saving = ""
        self.directory, self._shell = directory, None
        clock = SimpleNamespace(monotonic=lambda: cluster.now, time=lambda: cluster.now, sleep=self.sleep)
        for module in (
            attempt,
            failover,
            strategies,
            lock,
            instance_control,
            session,
            transaction,
            unsaved,
            worker_wait,
            worker_health,
            management_api,
        ):
            patch.setattr(module, "time", clock)
        patch.setattr(session, "POLL_SECONDS", STEP_SECONDS)  # Each poll takes real time.
        patch.setattr(lock, "threading", SimpleNamespace(Event=threading.Event, Thread=self._create_renewal))
        patch.setattr(
            lock,
            "secrets",
            SimpleNamespace(token_hex=lambda _: rng.randbytes(6).hex(), randbelow=rng.randrange),
        )
        patch.setattr(
            ManagementApi,
            "send",
            lambda api, method, path, body=None, _type="": self._send(api, method, path, body),
        )

    @property
    def record(self) -> Record:
        return Record.parse(self.cluster.config.get("aether-infra.desired", ""))

    def turn_repairs_off(self) -> None:
        """Call it before the supervisor's first round."""
        self.cluster.runs_two_versions = False
        for node in self.cluster.nodes:
            self.cluster.config[f"aether-infra.node.{node}"] = (
                f"{self.record.generation} ok {self.cluster.updates}"
            )

    def connect(self, node: str) -> ManagementApi:
        """Start a new CLI process that talks to a node."""
        self._is_killed = False
        return ManagementApi(f"http://{self.addresses[node]}:8080", "key")

    def kill_cli(self) -> None:
        self._is_killed, self._lock = True, None

    def suspend_cli(self, seconds: float) -> None:
        held, self._lock = self._lock, None
        self.sleep(seconds)
        self._lock = held

    def close(self) -> None:
        for worker in self.workers:
            worker.close()
        if self._shell:
            with self._shell:
                self._shell.kill()

    def sleep(self, seconds: float) -> None:
        """Let time pass. The lock's thread and the supervisor act in between, without taking any."""
        while seconds > 0 and not self._is_background:
            self._advance(min(seconds, STEP_SECONDS))
            seconds -= STEP_SECONDS
            self._is_background = True
            try:
                self._run_background()
            finally:
                self._is_background = False

    def _advance(self, seconds: float) -> None:
        self.cluster.advance(seconds)
        for worker in self.workers:
            worker.advance()
        for name, is_up in self.watched.items():
            # Nothing can start during an election.
            self._down[name] = 0 if is_up() else self._down.get(name, 0) + seconds * self.cluster.has_leader
            self.outages[name] = max(self.outages.get(name, 0), self._down[name])

    def _create_renewal(self, target, **_) -> SimpleNamespace:
        def start() -> None:
            self._lock, self._renewed_at = target.__self__, self.cluster.now

        return SimpleNamespace(start=start, join=lambda _: setattr(self, "_lock", None))

    def _send(self, api: ManagementApi, method: str, path: str, body: bytes | None) -> bytes:
        if not self._is_background:
            self.before_request(method, path)
        if self._is_killed:
            raise Killed
        self.sleep(LATENCY_SECONDS)
        node = f"node-{api.url.removesuffix(':8080')[-1]}"
        if node in self.cluster.alive and self.cluster.now < api.deadline:
            if method != "GET" and not self._is_background:
                sent = body if method == "POST" else b""
                self.log.append(f"{self.cluster.now:.2f} CLI {node} {method} {path} {sent[:90]!r}")
            response = self._request(node, method, path, body or b"")
            if method not in {"POST", "DELETE"} or not self.cluster.occurs(Fault.NO_RESPONSE, 0.2):
                return response
        self.sleep(min(api.deadline - self.cluster.now, management_api.TIMEOUT_SECONDS.get(method, 120)))
        raise NoResponseError(f"{api.url}{path} does not respond: timed out")

    def _request(self, node: str, method: str, path: str, body: bytes) -> bytes:
        try:
            found = self.cluster.request(node, method, path, body)
        except RefusedError as error:
            raise ApiError(str(error), 500) from None
        if found is None:
            raise ApiError("Not found", 404)
        return found if isinstance(found, bytes) else json.dumps(found, separators=(",", ":")).encode()

    def _run_background(self) -> None:
        cluster = self.cluster
        if self._lock and cluster.now - self._renewed_at >= lock.RENEW_SECONDS:
            self._renewed_at = cluster.now
            self._lock.renew()
        if (desired := cluster.config.get("aether-infra.desired", "")) != self._saving:
            self._saving = desired
            for node in cluster.nodes:
                cluster.later(self.rng.uniform(0.3, 2), lambda node=node: self._save(node))
        if cluster.now - self._round_at >= ROUND_SECONDS and cluster.has_leader and self.watched:
            self._round_at = cluster.now
            for node in cluster.alive:
                lost = [key[0] for key, each in cluster.instances.items() if key[1] == node and each.is_lost]
                cluster.config[f"aether-infra.inactive.{node}"] = " ".join(lost) or "-"
            # A round takes real time. It is skipped while a live CLI has the lock, and while nothing changes.
            stamps = [float(value.split()[1]) for key, value in cluster.config.items() if ".lock." in key]
            is_locked = self._lock and cluster.now - max(stamps, default=0) < 2 * lock.RENEW_SECONDS
            maintained = [*cluster.others, *(artifact for artifact, _ in cluster.targets.values())]
            serving = [bool(cluster.serving(artifact)) for artifact in maintained]
            detached = [
                (cluster.counts[artifact], [artifact in cluster.list_running(node) for node in cluster.alive])
                for artifact, owner in cluster.targets.values()
                if not owner
            ]
            state = [cluster.leader, cluster.config, cluster.blueprints, cluster.targets, cluster.failed]
            seen = repr([*state, cluster.alive, serving, detached])
            is_ignored = {base(each) for found in cluster.blueprints.values() for each in found} - {
                *cluster.targets
            }
            is_due = self._is_changing and (is_ignored or cluster.now - self._seen_at >= lock.EXPIRY_SECONDS)
            if not is_locked and (is_due or seen != self._seen):
                self._seen, self._seen_at = seen, cluster.now
                self._supervise("keep")
        if self.workers and cluster.has_leader and cluster.now - self._reported_at >= REPORT_SECONDS:
            self._reported_at = cluster.now
            self._check_workers()

    def _check_workers(self) -> None:
        """Run the leader's reporter. It queries the health ports in parallel, so files stand for them."""
        flags = self.directory / "flags"
        shutil.rmtree(flags, ignore_errors=True)
        flags.mkdir()
        for worker in self.workers:
            if not worker.is_unreachable:
                (flags / f"{worker.name}.txt").touch()
        if self.starting:
            (flags / "quiet").touch()
        (self.directory / "connected").touch()
        self._supervise("forget_vanished_workers")

    def _save(self, node: str) -> None:
        record, cluster, jars = self.record, self.cluster, {}
        if node in cluster.dead:
            return
        if problem := self.storage.get(node):
            key = f"aether-infra.node.{node}"
            cluster.config[key] = f"{cluster.config[key].split()[0]} {problem} {cluster.updates}"
            return
        for version in (*record.current.values(), *record.previous.values()):
            for entry in version.entries:
                copies = filter(None, (cluster.jars.get(entry.stored), self.saved_jars.get(entry.stored)))
                if found := [jar for jar in copies if entry.sha1 in {"-", checksum(jar)}]:
                    jars[entry.stored] = found[0]
                elif entry.sha1 != "-":
                    cluster.later(2, lambda: self._save(node))
                    return
        self.saved_jars = jars
        cluster.config[f"aether-infra.node.{node}"] = f"{record.generation} ok {cluster.updates}"

    def _supervise(self, job: str) -> None:
        cluster = self.cluster
        shell = self._shell = self._shell or self._start_shell()
        print(f"{cluster.now:.0f} {cluster.leader} {job}", *cluster.alive, file=shell.stdin, flush=True)
        method = ""
        while method != "DONE":
            method, path, body = shell.stdout.readline().removesuffix("\n").split("\t")
            response = "0"
            if method == "DONE":
                self._is_changing = path == "yes"
            elif method == "PAUSE":
                self._advance(float(path))
            elif method == "LOG":
                self.log.append(f"{cluster.now:.2f} supervisor: {path}")
            elif method == "UPLOAD":
                rows = [row.split() for row in path.split(";")[1:]]
                names = {row[-1] for row in rows if body in {"", row[1]}}
                cluster.jars |= {name: jar for name, jar in self.saved_jars.items() if name in names}
            else:
                response = "1"
                with suppress(ApiError):
                    content = Path(body).read_bytes() if method == "PUT" else body.replace("|", "\n").encode()
                    response = f"0 {self._request(cluster.leader, method, path, content).decode()}"
            send_reply(shell, self.directory, response)

    def _start_shell(self) -> subprocess.Popen[str]:
        script = self.directory / "supervisor.sh"
        repairs = "on" if self.cluster.runs_two_versions else "off"
        script.write_text(f"{load_functions(self.directory)}\nREPAIRS={repairs}{confine(HOOKS)}")
        environment = {
            "PATH": SHELL_PATH,
            "FLAGS": str(self.directory / "flags"),
            "INTERVAL_SECONDS": "10",
            "NODE_ID": self.cluster.leader,
            "CORE_MAX": str(len(self.cluster.nodes)),
            "CLUSTER_PEERS": ",".join(f"{node}:{node}:8090" for node in self.cluster.nodes),
        }
        return subprocess.Popen(
            ["sh", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment, text=True
        )
