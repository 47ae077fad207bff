"""`aether-infra dev`: run an application on one local node, and deploy each new build."""

from __future__ import annotations

import os
import re
import shlex
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import click

from aether_infra.applications.bug_checks import ALLOW_DEFECTS
from aether_infra.applications.jars import base_of
from aether_infra.applications.transaction import START_SECONDS
from aether_infra.cli.bundled import DEMO, DEMO_APPLICATION
from aether_infra.cli.dev_output import print_keys, print_release
from aether_infra.cli.options import FILE
from aether_infra.cluster.releases import DEFAULT_VERSION
from aether_infra.dev import databases
from aether_infra.dev.builds import Builds
from aether_infra.dev.deployer import Deployer
from aether_infra.dev.downloads import find_jdbc_driver, find_node_jar
from aether_infra.dev.jdk import find_java
from aether_infra.dev.keys import LocalKeys
from aether_infra.dev.launch import Launch, list_ignored_variables
from aether_infra.dev.node import choose_ports, run_node
from aether_infra.dev.settings import LocalSettings, read_settings
from aether_infra.errors import UsageError
from aether_infra.progress import report
from aether_infra.provisioning.project import find_parent_config
from aether_infra.remote.executables import handle_signals
from aether_infra.synth import DEFAULT_CONFIG, find_configs

POLL_SECONDS: Final = 0.2
STOP_SIGNALS: Final = ("SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT")


def _check_roles(_context: click.Context, _parameter: click.Parameter, roles: Sequence[str]) -> Sequence[str]:
    if not all(re.fullmatch(r"[a-z0-9_.-]+", role) for role in roles):
        raise click.BadParameter("a role must consist of lower-case letters, digits, _, . and -")
    return roles


@click.command("dev")
@click.argument("paths", metavar="[JAR]...", nargs=-1, type=click.Path(exists=True, path_type=Path))
@click.option(
    "-c",
    "--config",
    type=FILE,
    metavar="FILE",
    help="Configuration file. Default: $AETHER_CONFIG or the nearest aether.toml, if there is one.",
)
@click.option(
    "--port",
    type=click.IntRange(1, 65535),
    help="Port of the application. Default: app-http.port, or else 8070.",
)
@click.option(
    databases.OPTION,
    "database_urls",
    metavar="URL",
    multiple=True,
    help=f"A database to use and migrate, as {databases.FORMAT}. Repeat it for named datasources. "
    f"Default password: ${databases.PASSWORD_VARIABLE}.",
)
@click.option(
    "--role",
    "roles",
    metavar="NAME",
    multiple=True,
    callback=_check_roles,
    help="Also generate a key with this role, for the routes that require it. Repeatable.",
)
@click.option(
    "--start-timeout",
    type=click.FloatRange(min=1),
    default=START_SECONDS,
    show_default=True,
    help="Seconds that a new build may take to start.",
)
@click.option(
    ALLOW_DEFECTS,
    "allows_defects",
    is_flag=True,
    help="Only warn of new defects in migrations, route parameters and missing classes.",
)
def command(
    *,
    paths: Sequence[Path],
    config: Path | None,
    port: int | None,
    database_urls: Sequence[str],
    roles: Sequence[str],
    start_timeout: float,
    allows_defects: bool,
) -> None:
    r"""Run an application on one real node on this computer, until you press Ctrl-C. It needs only JDK 25.

    \b
    aether-infra dev
    aether-infra dev target
    aether-infra dev target/*.jar --database postgresql://me@localhost/shop

    Pass the files of `app deploy`, or the directory that has them. Without any, the node serves the demo. Each new
    build is deployed, and a broken one leaves the running version.

    The node listens only on loopback. It takes the public routes, CORS origins and [app-http] settings from
    aether.toml, but no database, secret or key. Its JAR is downloaded once, unless $AETHER_NODE_JAR names one.
    """
    builds = Builds(paths or [DEMO / name for name in DEMO_APPLICATION])
    build = builds.read_first()
    with _stop_on_signals():
        launch = _prepare_launch(config, port, database_urls, roles)
        report(f"Starting Aether {DEFAULT_VERSION}{'' if paths else ' with the demo'}")
        with run_node(launch) as node:
            deployer = Deployer(node, base_of(build[0].id), start_timeout, allows_defects)
            print_keys(node, launch.keys)
            print_release(deployer.deploy(build), node.application_url, launch)
            report(f"{'Waiting for the next build. ' if paths else ''}Press Ctrl-C to stop")
            while True:
                time.sleep(POLL_SECONDS)
                if result := deployer.deploy_next(builds):
                    print_release(result, node.application_url, launch)


def _prepare_launch(
    config: Path | None, port: int | None, database_urls: Sequence[str], roles: Sequence[str]
) -> Launch:
    """Check all input before anything is downloaded."""
    database_table = databases.parse_databases(database_urls)
    settings = _load_settings(config)
    if variables := list_ignored_variables():
        report(f"note: the node gets none of your environment variables, such as {', '.join(variables)}")
    java = find_java()
    ports = choose_ports(port or settings.port)
    jar = find_node_jar()
    driver = find_jdbc_driver(jar) if databases.uses_jdbc(database_table) else []
    return Launch(
        java=java,
        class_path=[jar, *driver],
        ports=ports,
        settings=settings,
        databases=database_table,
        keys=LocalKeys.generate(roles),
    )


def _find_config(config: Path | None) -> Path | None:
    """The file that other commands use, but there may be none."""
    pattern = str(config or os.environ.get("AETHER_CONFIG", ""))
    if not pattern:
        return DEFAULT_CONFIG if DEFAULT_CONFIG.exists() else find_parent_config()
    first, *others = find_configs(pattern)
    if others:
        raise UsageError(
            f"{pattern} matches {len(others) + 1} files, but dev takes one. "
            f"Choose it, for example with -c {shlex.quote(str(first))}"
        )
    return first


def _load_settings(config: Path | None) -> LocalSettings:
    path = _find_config(config)
    if not path:
        return LocalSettings()
    settings = read_settings(path)
    ignored = f", except for {', '.join(settings.ignored)}" if settings.ignored else ""
    report(f"note: using {path}{ignored}")
    for warning in settings.warnings:
        report(f"warning: {warning}")
    return settings


@contextmanager
def _stop_on_signals() -> Iterator[None]:
    """End the block without an error at the first signal. Further ones cannot interrupt its clean-up."""
    is_stopping = False

    def stop(_number: int) -> None:
        nonlocal is_stopping
        if not is_stopping:
            is_stopping = True
            raise KeyboardInterrupt

    with suppress(KeyboardInterrupt), handle_signals(stop, *STOP_SIGNALS):
        yield
