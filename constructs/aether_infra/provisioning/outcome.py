"""Observes whether a deployment has succeeded."""

import os
import time

from aether_infra.errors import AetherInfraError, CommandError
from aether_infra.messages.progress import report
from aether_infra.operations.connection import open_access
from aether_infra.operations.health import check_cluster
from aether_infra.operations.health_result import (
    STARTING,
    CapacityError,
    ClusterHealth,
    UnhealthyError,
    UnreachableError,
)
from aether_infra.operations.missing_repairs import NO_REPORT, REPAIRS_OFF
from aether_infra.operations.platform_health import check_access
from aether_infra.remote.deployment import DeployedCluster, WrongClusterError
from aether_infra.remote.executables import AccessError
from aether_infra.remote.management_api import ManagementApi, key_from_environment

SETTLE_SECONDS = 60
"""How long the cluster and a new load balancer may take after the apply."""
CAPACITY_SECONDS = 600
"""How long the manager and the workers may take. Terraform does not wait for them."""
PAUSE_SECONDS = 10


def wait_until_healthy(cluster: DeployedCluster) -> ClusterHealth | None:
    """Wait until the cluster is healthy. Returns None if the platform runs all core nodes, but no route leads to them.

    Raises:
        CommandError: the cluster is unhealthy, or nothing says that it runs.
        WrongClusterError: the cloud's CLI points to another place than the provider.
    """
    report("checking the cluster's health")
    started = core_healthy_at = time.monotonic()
    reported = ""
    while True:
        try:
            health = _check(cluster)
        except WrongClusterError:
            raise
        except AetherInfraError as error:
            if isinstance(error, CapacityError):
                core_healthy_at = time.monotonic()
                is_last = core_healthy_at - started >= CAPACITY_SECONDS
            else:  # A worker that joins late votes for a moment, so the time counts anew.
                is_last = time.monotonic() - core_healthy_at >= SETTLE_SECONDS
            # Only a load balancer can still open a route.
            may_open = cluster.section and cluster.section.management_cidrs and not cluster.namespace
            if isinstance(error, UnreachableError) and (is_last or not may_open):
                report(f"warning: the core nodes run, but their health is unknown: {error}")
                return None
            if is_last:
                verdict = (
                    "" if isinstance(error, UnhealthyError) else "the cluster's health cannot be verified: "
                )
                raise CommandError(f"the plan was applied, but {verdict}{error}") from None
            reason = str(error)
        else:
            if not health.list_core_nodes(STARTING) or time.monotonic() - core_healthy_at >= SETTLE_SECONDS:
                _report_warnings(health)
                return health
            reason = f"it is {health.condition}"
        if reason != reported:
            reported = reason
            report(f"waiting for the cluster: {reason}")
        time.sleep(PAUSE_SECONDS)


def check_routing(cluster: DeployedCluster) -> None:
    """Verify that a shared load balancer sends the cluster its requests, which Terraform cannot see.

    Raises:
        CommandError: another rule of the listener takes them.
    """
    try:
        with open_access(cluster, verify=False) as access:
            routing = access.routing.check()
    except WrongClusterError:
        raise
    except AccessError as error:
        report(f"warning: cannot check the listener's rules: {error}")
        return
    for warning in routing.warnings:
        report(f"warning: {warning}")
    if routing.problems:
        raise CommandError(f"the plan was applied, but {'. '.join(routing.problems)}")


def _check(cluster: DeployedCluster) -> ClusterHealth:
    try:
        with open_access(cluster, verify=False) as access:
            access.identity.verify()
            health = check_access(access, allow_overload=True)
    except UnreachableError:
        # The URL alone would prove nothing, because it can belong to any cluster.
        if not (url := os.environ.get("AETHER_URL")):
            raise
        health = check_cluster(ManagementApi.connect(url, key_from_environment()), allow_overload=True)
    health.raise_problems()
    return health


def _report_warnings(health: ClusterHealth) -> None:
    for text in health.scaling_warnings:
        report(f"warning: {text}")
    # Nodes that were just updated may not have reported yet. The configuration has warned if the repairs are off.
    for warning in (each for each in health.warnings if each.cause not in (NO_REPORT, REPAIRS_OFF)):
        report(f"warning: {warning}")
