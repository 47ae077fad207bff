"""`aether-infra status`: check the health of a cluster through its management API."""

import json
from collections.abc import Sequence
from contextlib import suppress
from typing import BinaryIO
from urllib.parse import urlsplit

import click
from attrs import evolve

from aether_infra.cli.connection_options import connect, url_option
from aether_infra.cli.target_options import Target, target_arguments
from aether_infra.cli.terminal import echo, print_table
from aether_infra.errors import AetherInfraError, CommandError
from aether_infra.messages.plural import count
from aether_infra.messages.progress import report
from aether_infra.operations.connection import open_access
from aether_infra.operations.health import check_cluster
from aether_infra.operations.health_result import (
    ClusterHealth,
    NodeRow,
)
from aether_infra.operations.platform_health import check_access
from aether_infra.operations.restart_history import RECENT_HOURS, RecentRestarts, find_recent_restarts
from aether_infra.provisioning.terraform import run_terraform
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.safe_addresses import keeps_keys_private


@click.command("status")
@target_arguments
@url_option
@click.option(
    "--outputs",
    type=click.File("rb"),
    help="File with the output of `terraform output -json`, instead of a configuration; `-` is standard input.",
)
def command(target: Target, url: str | None, outputs: BinaryIO | None) -> None:
    r"""List the nodes, and check the quorum, writes, applications, migrations, storage, workers and the manager.

    \b
    aether-infra status
    aether-infra status orders.toml
    aether-infra status --url http://localhost:8080

    It finds the management API and a key as `aether-infra app` does. With --url, --outputs, or the --stack of a
    configuration, the key comes from $AETHER_API_KEY. The write check sets one configuration key and needs the
    OPERATOR role. The exit code is 1 if the cluster is unhealthy. If the nodes cannot be reached, it prints the
    state of their tasks, pods or VMs. It also names what the core nodes report, such as overload or a DNS outage, and
    lists recent restarts with their reasons. Workers are listed with the versions that they run.
    """
    if url is None and outputs:
        url = read_management_url(outputs.read(), outputs.name)
    elif url is None and (directory := target.find_configured_stack()):
        url = read_management_url(run_terraform(directory, "output", "-json"), str(directory))
    if url:
        with connect(target, url, ()) as connection:
            health = check_cluster(connection.api)
        restarts = find_recent_restarts(health.restarts, None)
    else:
        with open_access(target.find(), read_only=True) as access:
            health = _check_with_routing(access)
            restarts = find_recent_restarts(health.restarts, access)
    if not health.problems:
        echo(f"Cluster is {health.condition}: {health.summary}\n")
    _print_nodes(health.nodes)
    _print_restarts(restarts)
    for warning in health.warnings:
        report(f"warning: {warning}")
    for text in health.scaling_warnings:
        report(f"warning: {text}")
    if health.saturation:
        report(f"warning: {health.saturation}")
    health.raise_problems()


def _print_nodes(nodes: Sequence[NodeRow]) -> None:
    details = "DETAILS" if any(node.details for node in nodes) else ""
    print_table([("NODE", "ROLE", "STATUS", details), *nodes])


def _print_restarts(restarts: RecentRestarts) -> None:
    if not restarts.known:
        return
    echo(f"\nRestarts in the last {RECENT_HOURS} hours:")
    rows = [(f"{each.time:%Y-%m-%dT%H:%M:%SZ}", each.node, each.reason) for each in restarts.known]
    print_table([("TIME", "NODE", "REASON"), *rows])
    if forgotten := ", ".join(
        f"{count(number, 'earlier restart')} of {node}" for node, number in restarts.forgotten
    ):
        echo(f"Only the latest restarts are kept. Not listed, and possibly older: {forgotten}.")


def _check_with_routing(access: ClusterAccess) -> ClusterHealth:
    """Add what a shared load balancer does with the requests. That is no reason for other commands to wait."""
    routing = access.routing.check()
    for warning in routing.warnings:
        report(f"warning: {warning}")
    try:
        health = check_access(access)
    except AetherInfraError:
        for problem in routing.problems:
            report(f"warning: {problem}")
        raise
    return evolve(health, problems=[*health.problems, *routing.problems])


def read_management_url(outputs: str | bytes, source: str) -> str:
    """Find the management API in Terraform outputs. Raises a CommandError unless a load balancer serves it safely."""
    url = _find_url(outputs, source)
    if not keeps_keys_private(url):
        raise CommandError(
            f"{url} is neither encrypted nor private, so your API key was not sent. "
            "Pass the configuration instead, or --url with the address of a tunnel"
        )
    return url


def _find_url(outputs: str | bytes, source: str) -> str:
    with suppress(ValueError):
        match json.loads(outputs):
            case {"runtime": {"value": {"management_url": str(url)}}} if url:
                return url
            case {
                "application_url": {"value": str(url)},
                "runtime": {"value": {"ports": {"management": port}}},
            } if url:
                return f"{urlsplit(url).scheme}://{urlsplit(url).hostname}:{port}"
            case dict():
                raise CommandError(
                    "the outputs have no application_url. Use --url with the address of a core node"
                )
    raise CommandError(f"{source} does not contain Terraform outputs: create it with terraform output -json")
