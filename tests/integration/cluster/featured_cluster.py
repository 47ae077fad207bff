"""Steps that use events, schedules and streams on real core nodes of Aether 1.0.0-rc4.

It takes the arguments of `rejoining_cluster.py`, and the applications of `feature_builds.py`.
"""

import itertools
import re
import threading
import time
from collections import Counter, defaultdict
from http import HTTPStatus

import local_cluster
from local_cluster import Node, log
from rejoining_cluster import RejoiningCluster, get_health

STORES = ("stream", "topic", "entity")
SUBSCRIBERS = ("mailer", "postal", "ledger")
INTERVAL_SECONDS = 5
MAX_PAUSE_SECONDS = 60
"""The longest pause of a schedule for one node that the manual allows."""


def is_serving(node: Node) -> bool:
    return get_health(node, "/serving")[0] == HTTPStatus.OK


def call(node: Node, path: str) -> tuple[int, dict[str, str]]:
    return node.get(path, port=node.application_port, timeout_seconds=25)


class FeaturedCluster(RejoiningCluster):
    confirmed: dict[str, list[str]]
    failed: list[tuple[str, str, int]]
    checked_at = 0.0

    def responds(self, node: Node) -> bool:
        return is_serving(node)

    def use(self) -> None:
        """Publish events and write records, through every node that serves."""
        self.confirmed, self.failed = defaultdict(list), []
        self.checked_at = time.time()
        for kind in ("orders", *STORES):
            threading.Thread(target=self.send, args=(kind,), daemon=True).start()
        self.wait_for("every store works", lambda: len(self.confirmed) > len(STORES))
        time.sleep(3 * INTERVAL_SECONDS)

    def send(self, kind: str) -> None:
        for number, node in enumerate(itertools.cycle(self.nodes)):
            time.sleep(0.4)
            if is_serving(node):
                id_ = f"{kind}-{number}"
                status, _ = call(node, f"/{'write' if kind in STORES else 'place'}/{kind}/{id_}")
                if status == HTTPStatus.OK:
                    self.confirmed[kind].append(id_)
                else:
                    self.failed.append((kind, node.id, status))

    def find_in_logs(self, pattern: str) -> list[str]:
        return [
            each
            for node in self.nodes
            for each in re.findall(pattern, node.log.read_text("utf-8", "replace"))
        ]

    def check(self) -> None:
        """Everything that has been confirmed so far must be there."""
        confirmed = {kind: list(ids) for kind, ids in self.confirmed.items()}
        failed, self.failed = Counter(self.failed), []
        log(f"confirmed: { {kind: len(ids) for kind, ids in confirmed.items()} }, failed: {dict(failed)}")
        self.check_schedules()
        self.wait_for("the stores respond", lambda: self.list_lost(confirmed) is not None)
        self.wait_for(
            "the topic has caught up",
            lambda: self.confirmed["topic"][-1] in self.find_in_logs(r"receipt (\S+)"),
        )
        lost = self.list_lost(confirmed)
        receipts = Counter(self.find_in_logs(r"receipt (\S+)"))
        log(f"lost: {lost}; {sum(count > 1 for count in receipts.values())} receipts were repeated")
        assert not any(lost.values())
        deliveries = Counter(self.find_in_logs(r"received by (\w+ \S+)"))
        assert {deliveries[f"{name} {id_}"] for name in SUBSCRIBERS for id_ in confirmed["orders"]} == {1}
        # Only a node that dies can fail a publisher, and it then sends no status.
        assert not [each for each in failed if each[0] == "orders" and each[2]]

    def list_lost(self, confirmed: dict[str, list[str]]) -> dict[str, set[str]] | None:
        """The confirmed ids that each store lacks; None if one does not respond."""
        node = self.nodes[0]
        reads = [
            call(node, "/read/stream/0"),
            *(call(node, f"/read/entity/{id_}") for id_ in confirmed["entity"]),
        ]
        if any(status != HTTPStatus.OK for status, _ in reads):
            return None
        found = {
            *" ".join(body.get("id", "") for _, body in reads).split(),
            *self.find_in_logs(r"receipt (\S+)"),
        }
        return {store: set(confirmed[store]) - found for store in STORES}

    def check_schedules(self) -> None:
        """A schedule for one node never fires twice for the same time, and that for all nodes fires on each."""
        began, self.checked_at = self.checked_at, time.time()
        single, cron = (
            sorted(int(each) / 1000 for each in self.find_in_logs(rf"fired {name} (\d+)"))
            for name in ("single", "cron")
        )
        gaps = [
            later - earlier for earlier, later in itertools.pairwise([*single, time.time()]) if later > began
        ]
        minutes = [round(each / 60) for each in cron]
        missed = sum(later - earlier - 1 for earlier, later in itertools.pairwise(minutes))
        log(f"the interval paused for up to {max(gaps):.0f} s")
        log(f"cron has missed {missed} of {len(minutes) + missed} minutes")
        assert max(gaps) < MAX_PAUSE_SECONDS
        assert len(gaps) <= (time.time() - began) / INTERVAL_SECONDS + 2
        assert len(minutes) == len(set(minutes))
        assert all(b"fired all" in node.log.read_bytes() for node in self.nodes)

    def miss_schedules(self) -> None:
        """Without the repair `every-node`, a node that starts a slice after another one never fires its schedule."""
        self.wait_for("a node fires", lambda: self.find_in_logs("fired all"))
        time.sleep(3 * INTERVAL_SECONDS)
        assert not all(b"fired all" in node.log.read_bytes() for node in self.nodes)

    def lose_data(self) -> None:
        """A restart of all nodes empties the stores, which then work again."""
        confirmed = {store: self.confirmed[store][:20] for store in STORES}
        self.restart()
        self.confirmed.clear()
        self.wait_for("every store works", lambda: len(self.confirmed) > len(STORES))
        lost = self.list_lost(confirmed)
        assert (lost["stream"], lost["entity"]) == (set(confirmed["stream"]), set(confirmed["entity"]))


if __name__ == "__main__":
    local_cluster.main(FeaturedCluster)
