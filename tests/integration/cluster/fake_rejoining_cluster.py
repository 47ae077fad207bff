"""The steps of `rejoining_cluster.py`, for real supervisors whose `cloud.command` is `tests/fakes/runtime_node.py`."""

import argparse
from collections.abc import Sequence

import local_cluster
import stacks
from rejoining_cluster import RejoiningCluster


class FakeRejoiningCluster(RejoiningCluster):
    def __init__(self, definitions: Sequence[stacks.NodeDefinition], options: argparse.Namespace) -> None:
        super().__init__(definitions, options)
        shared = local_cluster.WORK / "shared"
        shared.mkdir()
        shared.chmod(0o777)
        for node in self.nodes:
            node.volumes.append(f"{shared}:/run/shared")


if __name__ == "__main__":
    local_cluster.main(FakeRejoiningCluster)
