"""`aether-infra key`: print and rotate the API keys of a cluster."""

from itertools import pairwise
from typing import Any

import click

from aether_infra.cli.connection_options import connect, url_option
from aether_infra.cli.target_options import Target, target_arguments
from aether_infra.cluster.api_keys import Permission
from aether_infra.cluster.protocol import ADMIT_SECONDS
from aether_infra.operations.admission import admit_nodes
from aether_infra.operations.connection import open_access, read_key
from aether_infra.operations.key_rotation import require_generated_keys, retire_keys, rotate_keys


class KeyGroup(click.Group):
    """A command that takes files as arguments, and also has subcommands."""

    allow_interspersed_args = True

    def make_context(
        self, info_name: str | None, args: list[str], parent: click.Context | None = None, **extra: Any
    ) -> click.Context:
        """Dispatch to a subcommand before `FILE` can consume its name."""
        for index, (previous, word) in enumerate(pairwise(["", *args])):
            is_option_value = previous.startswith("-") and "=" not in previous
            if word in self.commands and not is_option_value:
                others = args[:index] + args[index + 1 :]
                return self.commands[word].make_context(f"{info_name} {word}", others, parent, **extra)
        return super().make_context(info_name, args, parent, **extra)


@click.group("key", cls=KeyGroup, invoke_without_command=True, subcommand_metavar="| rotate | retire")
@target_arguments
@click.option(
    "--role",
    type=click.Choice([role.name.lower() for role in Permission], case_sensitive=False),
    default=Permission.VIEWER.name.lower(),
    show_default=True,
    help="Role of the key.",
)
def command(target: Target, role: str) -> None:
    r"""Print an API key from the cluster's secret store.

    \b
    curl -H "X-API-Key: $(aether-infra key)" http://…/hello/world
    export AETHER_API_KEY=$(aether-infra key --role admin)

    A viewer can call the applications, and read the cluster's health and metrics. An operator can also read the
    settings and the JARs, change the number of workers, and deploy code. An admin can change everything. This needs the
    cloud CLI and permission to read the secret.
    """
    with open_access(target.find(), read_only=True) as access:
        click.echo(read_key(access, Permission[role.upper()]))


@command.command("rotate")
@target_arguments
def rotate(target: Target) -> None:
    """Add new API keys with a rolling restart. The old keys work until `key retire`.

    `aether-infra key` prints the new keys only once every node accepts them. If the command is interrupted, run it
    again.
    """
    with open_access(target.find()) as access:
        require_generated_keys(access.cluster)
        rotate_keys(access)
    click.echo(
        "Old and new keys both work, and `aether-infra key` prints the new ones. "
        "Update your clients, then run `aether-infra key retire`."
    )


@command.command("retire")
@target_arguments
def retire(target: Target) -> None:
    """Revoke the keys that `key rotate` replaced, with two rolling restarts.

    The first revokes the old admin and client keys, and switches the workers and the manager to the new operator key.
    The second revokes the old one. If the command is interrupted, run it again.
    """
    with open_access(target.find()) as access:
        require_generated_keys(access.cluster)
        retire_keys(access)
    click.echo("Only the new keys work.")


@command.command("admit")
@target_arguments
@url_option
def admit(target: Target, url: str | None) -> None:
    """Let nodes without the cluster's secret join, for one rolling update.

    Run it before you change AETHER_CLUSTER_SECRET, or return to Aether Infra 0.14.0. Only the firewall then protects
    the cluster port. The port closes when all core nodes have the same secret again, or after 30 minutes if no other
    node has come.
    """
    with connect(target, url, (Permission.ADMIN,)) as connection:
        admit_nodes(connection.api)
    click.echo(
        f"The core nodes admit nodes without their secret. Begin the update within {ADMIT_SECONDS // 60} minutes."
    )
