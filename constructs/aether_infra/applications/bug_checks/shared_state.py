"""Check whether slices keep data in the cluster, which a worker does not share."""

from collections.abc import Iterable, Iterator

from aether_infra.applications import responses
from aether_infra.applications.desired import SharedState
from aether_infra.applications.jars import Slice
from aether_infra.cluster.dialects import ALPHA
from aether_infra.errors import Problem
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ManagementApi
from aether_infra.runtime.features import check_beside_workers


def check_shared_state(
    api: ManagementApi, cluster: DeployedCluster | None, slices: Iterable[Slice | None]
) -> Iterator[Problem]:
    """Yield the problems if the cluster can have workers. With `--url`, only the workers that report are known."""
    jars = [jar for jar in slices if jar and jar.resources]
    if (
        jars
        and api.dialect is not ALPHA
        and ((cluster and cluster.has_workers) or SharedState.read(api).workers)
    ):
        settings = responses.read_settings(api)
        for jar in jars:
            resources = [(each.type, each.table) for each in jar.resources]
            yield from check_beside_workers(jar.name, resources, jar.defaults, settings)
