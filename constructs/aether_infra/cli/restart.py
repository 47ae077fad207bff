"""`aether-infra restart`: restart nodes one at a time, without losing the quorum."""

import sys

import click

from aether_infra.cli.options import yes_option
from aether_infra.cli.target_options import Target, target_options
from aether_infra.errors import UsageError
from aether_infra.operations.connection import READ_ROLES, find_key, find_node, open_access
from aether_infra.operations.node_health import MembershipProbe
from aether_infra.operations.reach import check_reach
from aether_infra.operations.restart_lock import hold_lock
from aether_infra.operations.rolling_restart import RollingRestart
from aether_infra.remote.access import ClusterAccess


@click.command("restart")
@click.argument("name", metavar="[NODE]", required=False)
@click.option("--all", "every", is_flag=True, help="Restart all nodes and the manager.")
@click.option(
    "--force",
    is_flag=True,
    help="Skip the checks of the quorum and of the routes, to repair a cluster that has lost its quorum.",
)
@yes_option
@target_options
def command(name: str | None, target: Target, *, every: bool, force: bool, yes: bool) -> None:
    r"""Restart one node, or all nodes one at a time.

    \b
    aether-infra restart node-2
    aether-infra restart --all

    A core node restarts only if all others are up or it is down itself. The next one waits until it has rejoined.
    Aether 1.0.0-rc1 and later can only restart all core nodes at once, which causes downtime.
    An interrupted --all continues where it stopped if you run it again within an hour.
    """
    if every == bool(name):
        raise click.UsageError("pass either one node or --all")
    with open_access(target.find()) as access:
        node = find_node(access, name) if name else None
        if node is None:
            confirm_downtime(access, "restart --all --force" if force else "restart --all", yes=yes)
        elif node.role == "core" and not access.cluster.release.restart_policy.is_rolling:
            problem = (
                f"in Aether {access.cluster.release.name} a restarted core node cannot rejoin on its own"
            )
            remedy = access.cluster.remedy(
                "To restart all nodes, with a few minutes of downtime", "restart --all"
            )
            raise UsageError(problem, remedies=[remedy])
        probe = None if force else MembershipProbe(access, find_key(access, READ_ROLES))
        with hold_lock(access, force=force) as lock:
            if probe:
                check_reach(probe, node)
            rollout = RollingRestart(access, lock, probe)
            if node:
                rollout.restart_one(node)
            else:
                rollout.restart_all()
                rollout.finish()


def confirm_downtime(access: ClusterAccess, command_words: str, *, yes: bool) -> None:
    """Ask for confirmation if the cluster's version of Aether cannot restart one core node at a time."""
    cluster = access.cluster
    if not (cluster.release.restart_policy.is_rolling or yes):
        warning = (
            f"Aether {cluster.release.name} restarts all core nodes at once. {cluster.name} in {access.place} "
            "will be down for a few minutes, and loses stream records and entity state."
        )
        if not sys.stdin.isatty():
            remedy = cluster.remedy("To accept that", f"{command_words} --yes")
            raise UsageError(f"{warning} There is no terminal to confirm this", remedies=[remedy])
        click.confirm(f"{warning} Continue?", abort=True, err=True)
