"""`aether-infra restart`: restart nodes one at a time, without losing the quorum."""

import click

from aether_infra.cli.target_options import Target, target_options
from aether_infra.operations.connection import READ_ROLES, find_key, find_node, open_access
from aether_infra.operations.node_health import MembershipProbe
from aether_infra.operations.reach import check_reach
from aether_infra.operations.restart_lock import hold_lock
from aether_infra.operations.rolling_restart import RollingRestart


@click.command("restart")
@click.argument("name", metavar="[NODE]", required=False)
@click.option("--all", "every", is_flag=True, help="Restart all nodes and the manager.")
@click.option(
    "--force",
    is_flag=True,
    help="Skip the checks of the quorum and of the routes, to repair a cluster that has lost its quorum.",
)
@target_options
def command(name: str | None, target: Target, *, every: bool, force: bool) -> None:
    r"""Restart one node, or all nodes one at a time.

    \b
    aether-infra restart node-2
    aether-infra restart --all

    A core node restarts only if all others are up or it is down itself. The next one waits until it has rejoined.
    An interrupted --all continues where it stopped if you run it again within an hour.
    """
    if every == bool(name):
        raise click.UsageError("pass either one node or --all")
    with open_access(target.find()) as access:
        node = find_node(access, name) if name else None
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
