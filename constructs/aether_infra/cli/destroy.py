"""`aether-infra destroy`: delete a cluster in dependency order, and list what remains."""

import sys

import click

from aether_infra.cli.options import cloud_option, config_option, load_one, require_files
from aether_infra.cli.terminal import echo
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.section import CloudSection
from aether_infra.messages.progress import printable
from aether_infra.provisioning.destroy_stacks import Remains, destroy, open_unprotected
from aether_infra.provisioning.state_archive import forget_cluster
from aether_infra.remote.preflight import Resource, StoredDatabase


@click.command("destroy")
@config_option
@cloud_option
@click.option("--confirm", metavar="NAME", help="The cluster's name, instead of typing it at the prompt.")
@click.option(
    "--force",
    is_flag=True,
    help="Skip the steps that cannot reach the cluster. The target is still verified.",
)
@click.option(
    "--forget",
    is_flag=True,
    help="For a Kubernetes workload that no longer exists: delete nothing, and move its state to a file.",
)
def command(
    files: tuple[str, ...], cloud: str | None, confirm: str | None, *, force: bool, forget: bool
) -> None:
    r"""Delete a cluster with all its data, even if cloud.protect is true.

    \b
    aether-infra destroy
    aether-infra destroy staging.toml --confirm staging

    Verifies that the credentials point to the cluster in the state. Then deletes the manager's workers, the workload
    with its volumes, and the infrastructure. The exit code is 0 only if a search finds nothing of the cluster that
    still runs. If the command fails, it is safe to run it again.
    """
    section = load_one(files, cloud, safeguards=False)
    require_files([AetherConfig.of(section)])
    name = section.config.cluster.name
    if confirm is None and not sys.stdin.isatty():
        raise click.UsageError(f"there is no terminal to ask for the cluster's name: add --confirm {name}")
    if confirm is not None:
        check_name(section, confirm)
    if force and forget:
        raise click.UsageError("--forget deletes nothing, so --force has no effect with it")

    def ask(warning: str) -> None:
        click.secho(printable(warning), bold=True, err=True)
        if confirm is None:
            check_name(section, click.prompt("Type the cluster's name to continue", err=True))

    if forget:
        warning = f"This empties the state of {name}. If the cluster runs somewhere, Terraform no longer manages it."
        archive = forget_cluster(section, lambda: ask(warning))
        echo(
            f"Moved the state to {archive}. Nothing was deleted."
            if archive
            else "The state is already empty."
        )
        return
    with open_unprotected(section) as target:
        databases = target.place.preflight.list_databases(target.deployed)
        if is_deployed := bool(target.deployed.resources):
            ask(" ".join([f"This deletes {target} with all its data.", *map(describe_loss, databases)]))
        remains = destroy(target, force=force)
    remains.resources += [Resource("database snapshot", each.snapshot) for each in databases if each.snapshot]
    echo(f"Destroyed {target}." if is_deployed else f"The state is empty, and nothing runs of {target}.")
    print_remains(remains)


def describe_loss(database: StoredDatabase) -> str:
    """Say what remains of a database."""
    remainder = "Only a final snapshot of it remains" if database.snapshot else "No snapshot of it remains"
    return f"That includes the database {database.name}. {remainder}."


def check_name(section: CloudSection, given: str) -> None:
    """Stop unless the operator has named the cluster of the configuration."""
    if given != (name := section.config.cluster.name):
        raise click.UsageError(f"the cluster in {section.config.source} is named {name}. Nothing was deleted")


def print_remains(remains: Remains) -> None:
    """List what outlives the cluster."""
    if remains.resources:
        echo("\n  ".join(["These resources remain, and may still cost money:", *map(str, remains.resources)]))
    if not remains.is_complete:
        echo("Persistent volumes with the reclaim policy Retain may remain. Ask the cluster's administrator.")
    elif not remains.resources:
        echo("Found no remaining resources.")
