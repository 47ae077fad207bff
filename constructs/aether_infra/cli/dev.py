"""`aether-infra dev`: run applications on one local node, and deploy each new build."""

import os
import shlex
import time
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final

import click
from attrs import frozen

from aether_infra.applications.bug_checks import ALLOW_DEFECTS
from aether_infra.applications.jars import base_of
from aether_infra.applications.transaction import START_SECONDS
from aether_infra.cli.bundled import DEMO_APPLICATION, find_demo
from aether_infra.cli.dev_output import print_access, print_release
from aether_infra.cli.options import FILE
from aether_infra.cli.terminal import echo
from aether_infra.cluster.aether_versions import DEFAULT_RELEASE, Release
from aether_infra.dev import alpha, databases, local_node, local_variables, node_keys
from aether_infra.dev.advice import LOCAL_URL
from aether_infra.dev.applications import check_separate, group_paths
from aether_infra.dev.build_checks import BuildChecks
from aether_infra.dev.build_watcher import Build, Builds
from aether_infra.dev.deployer import Deployer
from aether_infra.dev.downloads import find_jdbc_driver, find_node_jar
from aether_infra.dev.jdk import find_java
from aether_infra.dev.launch import Launch, list_ignored_variables
from aether_infra.dev.local_node import LocalNode, check_ports, choose_ports, run_node
from aether_infra.dev.local_settings import LocalSettings, read_settings
from aether_infra.errors import ConfigError, UsageError
from aether_infra.messages.progress import report
from aether_infra.provisioning.project_directory import find_parent_config
from aether_infra.remote.executables import handle_signals
from aether_infra.synth import DEFAULT_CONFIG, FleetError, find_configs

POLL_SECONDS: Final = 0.02
STOP_SIGNALS: Final = ("SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT")
PORT: Final = click.IntRange(1, 65535)
READY: Final = "Ready"
"""The line on standard output for which a test waits."""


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
    type=PORT,
    help="Port of the applications. Default: app-http.port, or else 8070.",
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
    "-e",
    local_variables.OPTION,
    "assignments",
    metavar="NAME[=VALUE]",
    multiple=True,
    help="Set a variable for the applications. Default value: that in your environment. Repeatable.",
)
@click.option(
    local_variables.FILE_OPTION,
    "variable_files",
    type=FILE,
    metavar="FILE",
    multiple=True,
    help="Set the variables of a .env file. Repeatable.",
)
@click.option("--debug-port", type=PORT, help="Let a Java debugger attach to this port on loopback.")
@click.option(
    node_keys.CLIENT_OPTION,
    metavar="KEY",
    envvar=node_keys.CLIENT_VARIABLE,
    help=f"API key for the applications. Default: ${node_keys.CLIENT_VARIABLE}, or else a random one.",
)
@click.option(
    node_keys.ADMIN_OPTION,
    metavar="KEY",
    envvar=node_keys.ADMIN_VARIABLE,
    help=f"Key for the management API. Default: ${node_keys.ADMIN_VARIABLE}, or else a random one.",
)
@click.option(
    node_keys.ROLE_OPTION,
    "roles",
    metavar="NAME[=KEY]",
    multiple=True,
    help="Add a key with this role, for the routes that require it. Default key: a random one. Repeatable.",
)
@click.option(
    "--start-timeout",
    type=click.FloatRange(min=1),
    default=START_SECONDS,
    show_default=True,
    help=f"Seconds that a new build may take to start. The node gets as many, but at least {local_node.START_SECONDS}.",
)
@click.option(
    ALLOW_DEFECTS,
    "allows_defects",
    is_flag=True,
    help="Only warn of new defects in migrations, route parameters and missing classes.",
)
def command(
    *, paths: Sequence[Path], config: Path | None, start_timeout: float, allows_defects: bool, **options: Any
) -> None:
    r"""Run applications on one real node on this computer, until you press Ctrl-C. It needs only JDK 25.

    \b
    aether-infra dev
    aether-infra dev target --env-file .env --debug-port 5005
    aether-infra dev shop/target mail/target --database postgresql://me@localhost/shop

    Pass the files of `app deploy`, or one directory for each application. Without any, the node serves the demo. Each
    new build is deployed, and a broken one leaves the running version. Once all applications serve, the command prints
    the line "Ready".

    The node listens only on loopback. It takes the public routes, CORS origins and [app-http] settings from
    aether.toml, but no database, secret or key. Its JAR is downloaded once, unless $AETHER_NODE_JAR names one.
    """
    config = _find_config(config)
    release = alpha.read_release(config)
    demo = [find_demo(release or DEFAULT_RELEASE) / name for name in DEMO_APPLICATION]
    applications = [Builds(each) for each in group_paths(paths or demo)]
    errors: list[ConfigError] = []
    first_builds = _read_first_builds(applications, errors)
    release = release or alpha.find_sdk(first_builds)
    node_class = alpha.AlphaNode if release is DEFAULT_RELEASE else LocalNode
    with _stop_on_signals():
        launch, checks = _prepare_launch(
            _NodeOptions(release=release, config=config, **options), first_builds, errors
        )
        report(f"Starting Aether {launch.version}{'' if paths else ' with the demo'}")
        with run_node(launch, node_class, start_timeout) as node:
            print_access(node, launch)
            deployers = []
            for build in first_builds:
                deployer = Deployer(node, base_of(build[0].id), checks, start_timeout, allows_defects)
                print_release(deployer.deploy(build), node.application_url, launch)
                deployers.append(deployer)
            echo(READY)
            report(f"{'Waiting for the next build. ' if paths else ''}Press Ctrl-C to stop")
            while True:
                time.sleep(POLL_SECONDS)
                for deployer, builds in zip(deployers, applications, strict=True):
                    if result := deployer.deploy_next(builds):
                        print_release(result, node.application_url, launch)


@frozen(kw_only=True, repr=False)
class _NodeOptions:
    """The command's options that configure the node."""

    release: Release
    config: Path | None
    port: int | None
    debug_port: int | None
    database_urls: Sequence[str]
    assignments: Sequence[str]
    variable_files: Sequence[Path]
    admin_key: str | None
    client_key: str | None
    roles: Sequence[str]


@contextmanager
def _collect(errors: list[ConfigError]) -> Iterator[None]:
    try:
        yield
    except ConfigError as error:
        errors.append(error)


def _read_first_builds(applications: Sequence[Builds], errors: list[ConfigError]) -> list[Build]:
    builds = []
    for each in applications:
        with _collect(errors):
            builds.append(each.read_first())
    with _collect(errors):
        check_separate(builds)
    return builds


def _prepare_launch(
    options: _NodeOptions, builds: Sequence[Build], errors: list[ConfigError]
) -> tuple[Launch, BuildChecks]:
    """Check all input before anything is downloaded. Raises a FleetError that also lists the earlier `errors`."""
    launch_class = alpha.AlphaLaunch if options.release is DEFAULT_RELEASE else Launch
    given, variable_errors = local_variables.read_variables(options.variable_files, options.assignments)
    errors += variable_errors
    database_table = settings = None
    with _collect(errors):
        database_table = databases.parse_databases(options.database_urls)
    with _collect(errors):
        local_keys = node_keys.LocalKeys.choose(options.admin_key, options.client_key, options.roles)
    port = options.port
    with _collect(errors):
        settings = _load_settings(options.config, given, options.release)
        port = port or settings.port
    with _collect(errors):
        check_ports({"--port": port, "--debug-port": options.debug_port})
    if database_table is None or settings is None:
        raise FleetError(errors)
    checks = BuildChecks(launch_class.dialect, settings.tables, database_table)
    for build in builds:
        with _collect(errors):
            checks.check(build)
    if errors:
        raise FleetError(errors)
    _note_differences(options, settings, given)
    java = find_java()
    jar = find_node_jar(launch_class.version)
    driver = find_jdbc_driver(jar) if databases.uses_jdbc(database_table) else []
    launch = launch_class(
        java=java,
        class_path=[jar, *driver],
        ports=choose_ports(port or settings.port, options.debug_port),
        settings=settings,
        databases=database_table,
        keys=local_keys,
        variables=given,
        debug_port=options.debug_port,
    )
    return launch, checks


def _note_differences(options: _NodeOptions, settings: LocalSettings, given: Collection[str]) -> None:
    """Say what the user may expect the node to have."""
    if ignored := list_ignored_variables():
        report(f"note: the node does not inherit your environment variables, such as {', '.join(ignored)}")
    if missing := sorted(
        name for name in settings.cluster_variables if local_variables.can_set(name) and name not in given
    ):
        report(f"note: the node lacks the cluster's variables {', '.join(missing)}. Use --env or --env-file")
    if settings.has_database and not options.database_urls:
        report(f"note: dev never uses the cluster's database. For a local one, add --database {LOCAL_URL}")
    if settings.uses_tokens and (options.client_key or options.roles):
        report("warning: the applications take tokens, so they reject the keys of --client-key and --role")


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


def _load_settings(path: Path | None, given: Mapping[str, str], release: Release) -> LocalSettings:
    if not path:
        return LocalSettings()
    settings = read_settings(path, given, release)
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
