"""Runs the real supervisor of every node in virtual time, with its own disk, against nodes whose views a test sets.

`simulation.py` has a detailed Aether and one supervisor. This one is for what supervisors do to each other.
"""

import json
import os
import subprocess
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any

from attrs import define, field
from prerequisites import require_linux
from supervisor_files import confine, load_functions

from aether_infra.cluster.cluster import AetherCluster

CORE = ("node-1", "node-2", "node-3")
MAIN = r"""
exec 3>&1 4<&0
if command -v mawk >/dev/null; then awk() { mawk "$@"; }; fi
call() {
    printf '%s\t%s\t%s\n' "$1" "$2" "$3" >&3
    read -r call_status call_body <&4 || exit
    printf %s "$call_body"
    return "$call_status"
}
now() { call now; }
# The keeper has its round whenever the watcher waits.
pause() {
    if [ -e /tmp/connected ] && [ -z "$is_keeping" ]; then
        set -- "$1" "$leader" "$members"
        is_keeping=yes; run_keeper_round; is_keeping='' leader=$2 members=$3
    fi
    call pause "$1"
}
get_all() { for own_path; do get 127.0.0.1 "$own_path" || return; done; }
is_working() { call working; }
log() { call log "$*"; }
get() { call get "$1" "$2"; }
has_flag() { call flag "$1" "$2"; }
admin_request() {
    for call_data; do :; done
    case $* in *--post-file*) call_data=$(tr '\n' '|' <"$call_data") ;; esac
    call post "$1" "$call_data"
}
report_address() { :; }
FAST_INTERVAL=$INTERVAL_SECONDS size=$CORE_MAX restarts=0
while :; do
    wait_for_turn
    java=$(call start) || exit
    (watch_node)
    call stop
    rm -f /tmp/joined-once /tmp/kept
    restarts=$((restarts + 1))
done
"""


@define
class Node:
    """A node's process as its API shows it, and its supervisor."""

    id: str
    directory: Path
    shell: subprocess.Popen[str]
    is_running: bool = False
    starts: int = 0
    stops: int = 0
    leader: str = "none"
    members: Collection[str] = ()
    unreachable: Collection[str] = ()
    can_write: bool = True
    is_working: bool = True
    """Whether it uses the CPU, or responds on its application port."""
    has_api: bool = True
    """Whether its management port responds."""
    keys: dict[str, str] = field(factory=dict)
    """The dynamic configuration. A new process gets later writes, but earlier ones only if the test syncs it."""
    responses: dict[str, Any] = field(factory=dict)
    """Further responses, by path."""
    wakes_at: int = 0
    is_paused: bool = False

    def has_flag(self, name: str) -> bool:
        return (self.directory / "health" / name).exists()


class SupervisedCluster:
    """Three core nodes. `update_views` plays the part of the consensus, before each request."""

    def __init__(self, directory: Path) -> None:
        require_linux()
        self.directory = directory
        self.now = 1000
        self.nodes: dict[str, Node] = {}
        self.log: list[str] = []
        self.writes: list[tuple[str, str]] = []
        """Every change of a key or a JAR, with the new content."""
        self.repository: dict[str, str] = {}
        self.update_views: Callable[[], None] = self.connect_all

    @property
    def running(self) -> list[Node]:
        return [node for node in self.nodes.values() if node.is_running]

    def connect_all(self, leader: str = CORE[0]) -> None:
        members = [node.id for node in self.running]
        for node in self.running:
            node.members = members
            node.leader = leader if len(members) > 1 else "none"

    def add(self, node_id: str) -> Node:
        """Start a container."""
        directory = self.directory / node_id
        (directory / "health").mkdir(parents=True)
        script = load_functions(directory) + confine(MAIN)
        cluster = AetherCluster(name="test")
        environment = cluster.environment(cluster.peers({each: each for each in CORE}), node_id)
        (directory / "supervisor.sh").write_text(script, "utf-8")
        shell = subprocess.Popen(
            ["sh", directory / "supervisor.sh"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            env={"PATH": os.environ["PATH"], **environment},
            text=True,
        )
        self.nodes[node_id] = Node(node_id, directory, shell, wakes_at=self.now)
        return self.nodes[node_id]

    def run(self, seconds: int, until: Callable[[], object] = bool) -> bool:
        """Let time pass. Returns early, with True, when a condition holds."""
        end = self.now + seconds
        while not until():
            node = min(self.nodes.values(), key=lambda each: each.wakes_at)
            if node.wakes_at > end:
                self.now = end
                return False
            self.now = node.wakes_at
            self._run_until_pause(node)
        return True

    def close(self) -> None:
        for node in self.nodes.values():
            with node.shell:
                node.shell.kill()

    def _run_until_pause(self, node: Node) -> None:
        if node.is_paused:
            print(0, file=node.shell.stdin, flush=True)
        while True:
            name, first, second = node.shell.stdout.readline().removesuffix("\n").split("\t")
            if name == "pause":
                node.wakes_at, node.is_paused = self.now + int(first), True
                return
            self.update_views()
            body = self._respond(node, name, first, second)
            text = body if isinstance(body, str) else json.dumps(body)
            print("1" if body is None else f"0 {text}", file=node.shell.stdin, flush=True)

    def _respond(self, node: Node, name: str, first: str, second: str) -> Any:
        match name:
            case "get" | "flag":
                return self._query(node, name, first, second)
            case "working":
                return {True: ""}.get(node.is_working)
            case "now":
                return self.now
            case "post":
                if not node.can_write:
                    return None
                self._post(first, second)
            case "log":
                self.log.append(f"{self.now} {node.id}: {first}")
            case "start":
                node.is_running, node.keys = True, {}
                node.starts += 1
                return node.starts
            case "stop":
                node.is_running = False
                node.stops += 1
        return ""

    def _query(self, node: Node, name: str, host: str, path: str) -> Any:
        target = node if host == "127.0.0.1" else self.nodes.get(host)
        if not target or target.id in node.unreachable:
            return None
        if name == "flag":
            return {True: ""}.get(target.has_flag(path))
        return self._get(target, path) if target.is_running and target.has_api else None

    def _get(self, node: Node, path: str) -> Any:
        empty = (
            "/health/live",
            "/health/ready",
            "/api/node/routes",
            "/api/node/slices",
            "/api/slices",
            "/api/blueprints",
        )
        return {
            **dict.fromkeys(empty, "{}"),
            **self.repository,
            **node.responses,
            "/api/status": {
                "nodeId": node.id,
                "leader": node.leader,
                "cluster": {"nodes": [{"id": id_} for id_ in node.members]},
            },
            "/api/config/overrides": node.keys,
        }.get(path)

    def _post(self, path: str, body: str) -> None:
        if path.startswith("/repository/"):
            self.repository[path] = body
            self.writes.append((path, body))
        elif path == "/api/config":
            self.write(**json.loads(body))

    def write(self, key: str, value: str) -> None:
        """Commit a key on the nodes that run."""
        self.writes.append((key, value))
        for node in self.running:
            node.keys[key] = value
