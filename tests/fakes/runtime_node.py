"""One process of the fake in `runtime_cluster.py`, which the supervisor starts as `cloud.command`.

    python runtime_node.py DIRECTORY --config=/tmp/aether.toml

The processes of a test share DIRECTORY instead of a network, so they notice an exit at once, and no partition. Sources,
in https://github.com/pragmaticalabs/pragmatica (1.0.0-rc4):

- [main] Main.java: the variables without which a node exits, and the genesis voters
- [identity] aether/docs/reference/known-limitations.md: an id belongs to one process, and another one exits with 78
- [genesis] aether/docs/specs/voter-configuration-handoff-spec.md: a cluster forms once all its voters announce the same
  roster. Afterwards, a quorum gives the seat of a dead voter to a new process
"""

from __future__ import annotations

import fcntl
import os
import pickle
import re
import sys
import threading
import time
import tomllib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from aether_server import Response, listen
from runtime_cluster import RuntimeCluster, State

USED_ID_STATUS = 78  # [identity]


class Node:
    """A process. Each request loads the state of its cluster from the shared directory, and stores it again."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self._id = os.environ["NODE_ID"]
        self._peers = {peer.partition(":")[0] for peer in os.environ["CLUSTER_PEERS"].split(",")}
        [voters] = re.findall(r"-Daether\.cluster\.genesis_voters=(\S+)", os.environ["JAVA_TOOL_OPTIONS"])
        self._roster = voters.split(",")
        self._started_at = time.time()
        entries = Path(os.environ["AETHER_API_KEYS_FILE"]).read_text("utf-8").strip().split(";")
        self._cluster = RuntimeCluster(
            [self._id], {each.split(":")[0]: each.split(":")[3] for each in entries}
        )
        self._cluster.name = os.environ["AETHER_CLUSTER_NAME"]
        with self._lock():
            try:
                self._presence = (directory / self._id).open("x", encoding="utf-8")
            except FileExistsError:
                sys.exit(USED_ID_STATUS)
            # The kernel frees this lock when the process ends.
            fcntl.flock(self._presence, fcntl.LOCK_EX)
            self._presence.write(voters)
            self._presence.flush()

    def manage(self, method: str, path: str, key: str, body: bytes) -> Response:
        """Respond on the management port."""
        with self._load() as state:
            self._cluster.state = state
            return self._cluster.handle(self._id, method, path, key, body)

    def serve(self, method: str, path: str, key: str, _body: bytes) -> Response:
        """Respond on the application port. Every route responds with the version of its slice."""
        with self._load() as state:
            if path.rstrip("/") == "/health":
                return 200, {}
            if key not in self._cluster.keys:
                return 403 if key else 401, {}
            for target in state.targets.values():
                if (method, path) in target.routes and self._id in state.voters:
                    return 200, {"version": target.artifact.rpartition(":")[2]}
            return 404, {}

    @contextmanager
    def _lock(self) -> Iterator[None]:
        with (self._directory / "lock").open("ab") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield

    @contextmanager
    def _load(self) -> Iterator[State]:
        with self._lock():
            file = self._directory / "clusters"
            clusters: list[State] = pickle.loads(file.read_bytes()) if file.exists() else []  # noqa: S301 - our own file
            for each in clusters:
                self._heal(each)
            yield self._enter(clusters)
            # A process can be killed while it writes.
            new = file.with_suffix(".new")
            new.write_bytes(pickle.dumps(clusters))
            new.replace(file)

    def _heal(self, state: State) -> None:
        """Forget the processes that have ended, and give the free seats to those that wait. [genesis]"""
        for process in [each for each in state.started_at if not self._runs(each)]:
            state.remove(process)
        for process in [each for each in state.started_at if each not in state.voters]:
            if state.has_quorum and len(state.live_voters) < state.seats:
                dead = [each for each in state.voters if each not in state.started_at][:1]
                state.voters = [each for each in state.voters if each not in dead] + [process]

    def _enter(self, clusters: list[State]) -> State:
        """Return the cluster that this process is in, can join or can form. Without one, it has no voters."""
        for state in clusters:
            if self._id in state.started_at or (state.has_quorum and self._peers & {*state.live_voters}):
                state.started_at.setdefault(self._id, self._started_at)
                return state
        if not all(self._runs(each) and self._read_roster(each) == self._roster for each in self._roster):
            return State([], "", {self._id: self._started_at})
        started_at = dict.fromkeys(self._roster, self._started_at)
        size = len(self._peers) + 1
        clusters.append(State(list(self._roster), self._roster[0], started_at, size, (size, 15)))
        return clusters[-1]

    def _read_roster(self, process: str) -> list[str]:
        return (self._directory / process).read_text("utf-8").split(",")

    def _runs(self, process: str) -> bool:
        try:
            with (self._directory / process).open("rb") as file:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
        except FileNotFoundError:
            return False
        return False


def main() -> None:
    """Serve both ports until a signal ends the process."""
    for name in ("NODE_ID", "AETHER_CLUSTER_NAME", "AETHER_CLUSTER_SECRET_FILE"):  # [main]
        if not os.environ.get(name):
            sys.exit(f"FATAL: {name} is not set")
    directory, config = sys.argv[1:3]
    settings = tomllib.loads(Path(config.removeprefix("--config=")).read_text("utf-8"))
    node = Node(Path(directory))
    listen(("", int(os.environ["MANAGEMENT_PORT"])), node.manage, poll_seconds=60)
    listen(("", settings["app-http"]["port"]), node.serve, poll_seconds=60)
    threading.Event().wait()


if __name__ == "__main__":
    main()
