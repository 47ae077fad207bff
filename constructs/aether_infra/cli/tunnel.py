"""`aether-infra tunnel`: forward the management API, the dashboard, the applications or the database to localhost."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial

import click

from aether_infra.cli.target_options import Target, target_options
from aether_infra.cli.tunnel_database import forward_database, prepare_psql
from aether_infra.errors import CommandError, UsageError
from aether_infra.messages.progress import report
from aether_infra.operations.connection import find_node, open_access
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.local_ports import LOOPBACK, free_port, is_listening
from aether_infra.remote.tunnels import responds

CHECK_SECONDS = 5.0
OUTAGE_SECONDS = 900
"""How long a tunnel that has worked waits for a node."""


@click.command("tunnel")
@click.option(
    "--node", "name", help="Node to connect to, or `manager`. Default: any core node that responds."
)
@click.option("--port", type=click.IntRange(1, 65535), help="Local port. Default: the same as on the node.")
@click.option(
    "--app-port",
    type=click.IntRange(1, 65535),
    help="Local port of the applications. Default: the same as on the node.",
)
@click.option("--database", is_flag=True, help="Forward only the port of the cluster's database, on AWS.")
@click.option("--show-password", is_flag=True, help="With --database, also print its password.")
@target_options
def command(
    target: Target,
    name: str | None,
    port: int | None,
    app_port: int | None,
    *,
    database: bool,
    show_password: bool,
) -> None:
    r"""Forward local ports to the management API, Aether's dashboard and the applications until you press Ctrl-C.

    \b
    aether-infra tunnel
    aether-infra tunnel --node manager
    aether-infra tunnel --database

    If the node stops responding, the tunnel reconnects to another one, and waits up to 15 minutes for it.
    `aether-infra key` prints a key to sign in with. With --database, the command prints how to run psql.
    """
    if show_password and not database:
        raise click.UsageError("--show-password has no effect without --database")
    if database and app_port:
        raise click.UsageError("--app-port has no effect with --database")
    options = ["--node", name] if name else []
    options += ["--app-port", str(app_port)] if app_port else []
    options += [
        flag for flag, given in (("--database", database), ("--show-password", show_password)) if given
    ]
    with open_access(target.find(), read_only=True) as access:
        is_manager = name is not None and find_node(access, name).role == "manager"
        if is_manager and (app_port or database):
            option = "--database" if database else "--app-port"
            raise click.UsageError(f"{option} has no effect with the manager, which runs no applications")
        if database:
            _open_database(access, name, port, options, show_password=show_password)
        else:
            port = port or (access.cluster.manager_port if is_manager else access.cluster.management_port)
            _require_free(access, port, options)
            _keep_open(partial(_forward, access, name, port, app_port))


def _require_free(access: ClusterAccess, port: int, options: list[str]) -> None:
    if is_listening(port):
        remedy = access.cluster.remedy(
            "To use a free one", " ".join(["tunnel", *options, f"--port {free_port()}"])
        )
        raise CommandError(f"port {port} is in use", remedies=[remedy])


def _open_database(
    access: ClusterAccess, name: str | None, port: int | None, options: list[str], *, show_password: bool
) -> None:
    database = access.find_database()
    if not database:
        raise UsageError(
            f"the stack of {access.cluster.name} has deployed no database: see `aether-infra docs database`"
        )
    port = port or database.port
    _require_free(access, port, options)
    with prepare_psql(database, port) as psql:
        lines = [f"$ {psql}", *([f"Password: {database.password}"] if show_password else [])]
        _keep_open(partial(forward_database, database, partial(_list_nodes, access, name), port, lines))


def _list_nodes(access: ClusterAccess, name: str | None) -> Sequence[PlatformNode]:
    return [find_node(access, name)] if name else access.nodes.find("core")


def _keep_open(forward: Callable[[], None]) -> None:
    """Forward until Ctrl-C. Once that has worked, a failure is an outage, and is waited out."""
    with suppress(KeyboardInterrupt):
        forward()
        while True:
            _reconnect(forward)


def _reconnect(forward: Callable[[], None]) -> None:
    """Repeat `forward` until it has connected, and has lost its node again."""
    deadline = time.monotonic() + OUTAGE_SECONDS
    is_reported = False
    while True:
        try:
            forward()
        except WrongClusterError:
            raise
        except (AccessError, UsageError) as error:  # A node that is being replaced may not be listed.
            if time.monotonic() >= deadline:
                raise CommandError(
                    f"the tunnel has been down for {OUTAGE_SECONDS} s: {error.message}"
                ) from None
            if not is_reported:
                report(f"Waiting for a node: {error.message}")
                is_reported = True
            time.sleep(CHECK_SECONDS)
        else:
            return


def _forward(access: ClusterAccess, name: str | None, port: int, app_port: int | None) -> None:
    """Forward the ports to one node, until it stops responding."""
    with access.tunnels.open(_list_nodes(access, name), port) as (node, _, is_open):
        click.echo(
            f"http://{LOOPBACK}:{port}/ serves the API and dashboard of {node.name} in {access.cluster.name}"
        )
        with forward_applications(access, node, app_port) as serves:
            # The requests also keep an idle session open.
            while is_open() and responds(port) and serves():
                time.sleep(CHECK_SECONDS)
    report(f"{node.name} stopped responding. Reconnecting")


@contextmanager
def forward_applications(
    access: ClusterAccess, node: PlatformNode, port: int | None
) -> Iterator[Callable[[], bool]]:
    """Forward a node's application port if possible, and yield a function that is false once that tunnel breaks."""
    cluster = access.cluster
    port = port or cluster.application_port
    is_open = None
    with ExitStack() as stack:
        if node.role != "manager":
            try:
                if is_listening(port):
                    report(f"warning: port {port} is in use. To reach the applications, add --app-port")
                else:
                    is_open = stack.enter_context(
                        access.tunnels.forward(node, cluster.application_port, port)
                    )
                    click.echo(f"http://{LOOPBACK}:{port}/ serves the applications")
            except AccessError as error:
                report(f"warning: cannot forward the application port: {error}")
        yield is_open or (lambda: True)
