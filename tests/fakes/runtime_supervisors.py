"""The fake of `runtime_cluster.py` on a port, with the reports that the nodes' supervisors write for the CLI."""

import re
import time
from collections.abc import Iterator
from contextlib import contextmanager

from aether_server import Response, serve_on_loopback
from runtime_cluster import RuntimeCluster

from aether_infra.cluster.protocol import Key
from aether_infra.runtime.responses import slot_of

READABLE = re.compile(
    r"/health/.*|/api/v1/(whoami|nodes/(status|lifecycle).*|blueprints|slices|routes|metrics.*)"
)
"""What a key below ADMIN may read, according to `runtime/node/repairs/Readers.java`."""


class SupervisedCluster(RuntimeCluster):
    """Each voter's supervisor saves the record at once, and reports that. None of them starts or stops anything."""

    def __init__(self, size: int = 3) -> None:
        ids = [f"node-{number}-r{number:012x}" for number in range(1, size + 1)]
        super().__init__(ids, {role.lower(): role for role in ("ADMIN", "OPERATOR", "VIEWER")})
        self.storage = dict.fromkeys(map(slot_of, ids), "ok")
        """What each supervisor reports about its volume. A slot without an entry writes no report."""
        self.is_stalled = False
        """Whether no write commits."""

    def process(self, slot: str) -> str:
        """The id of a slot's newest process."""
        return [each for each in self.state.started_at if slot_of(each) == slot][-1]

    def start(self, slot: str, *, gets_seat: bool = True) -> None:
        """Start a process with a new id, in a slot whose previous process has ended."""
        id_ = f"{slot}-r{time.time_ns() % 16**12:012x}"
        self.state.started_at[id_] = time.time()
        if gets_seat:
            self.seat(slot)

    def seat(self, slot: str) -> None:
        """Give the seat of a slot's dead voter to its new process."""
        others = [each for each in self.state.voters if slot_of(each) != slot]
        self.state.voters = [*others, self.process(slot)]

    @contextmanager
    def serve(self) -> Iterator[str]:
        """Yield the URL of a load balancer, which prefers the last voter."""
        with serve_on_loopback(self._respond) as url:
            yield url

    def _respond(self, method: str, path: str, key: str, body: bytes) -> Response:
        if self.is_stalled and method != "GET":
            return 504, b"The write has timed out"
        if (
            method == "GET"
            and (role := self.keys.get(key, "ADMIN")) != "ADMIN"
            and not READABLE.fullmatch(path)
        ):
            return 403, {"detail": f"Access denied: role {role} cannot access ADMIN endpoint"}
        self._report()
        return self.handle(self.state.live_voters[-1], method, path, key, body)

    def _report(self) -> None:
        overrides = self.state.overrides
        generation = overrides.get(Key.DESIRED.full_name, "0").partition(";")[0]
        for slot in self.storage.keys() & map(slot_of, self.state.live_voters):
            saved = generation if self.storage[slot] == "ok" else "0"
            overrides[f"{Key.NODE.full_name}.{slot}"] = f"{saved} {self.storage[slot]} 1"
