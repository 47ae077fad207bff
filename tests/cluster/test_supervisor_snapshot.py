"""A change of the supervisor restarts every node, so it must be deliberate. Update with `--snapshot-update`."""

from __future__ import annotations

from hashlib import sha256

from syrupy.assertion import SnapshotAssertion

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.releases import RELEASES


def test_the_supervisor_of_each_release(snapshot: SnapshotAssertion) -> None:
    scripts = {each.name: AetherCluster(name="shop", release=each).start_command[2] for each in RELEASES}
    scripts["with HAProxy"] = AetherCluster(name="shop", max_concurrent_requests=1).start_command[2]
    assert {name: sha256(script.encode()).hexdigest()[:12] for name, script in scripts.items()} == snapshot
