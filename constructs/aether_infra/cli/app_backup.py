"""`aether-infra app backup` and `aether-infra app restore`."""

import sys
from collections.abc import Mapping
from pathlib import Path

import click

from aether_infra.applications.backups.backup import take_backup
from aether_infra.applications.backups.backup_file import (
    Backup,
    is_replaceable,
    pack_backup,
    read_archive,
    read_backup,
    write_archive,
)
from aether_infra.applications.backups.restore import Restore
from aether_infra.applications.desired import Version
from aether_infra.applications.packaging.new_nodes import wait_for_new_nodes
from aether_infra.applications.transaction import Transaction, wait_for_election
from aether_infra.cli.app import (
    WRITE_ROLES,
    choose_start_seconds,
    lock,
    read_record,
    start_timeout_option,
    stop_first_option,
    timeout_option,
)
from aether_infra.cli.connection_options import Connection, connect, url_option
from aether_infra.cli.options import yes_option
from aether_infra.cli.target_options import Target, target_options
from aether_infra.cli.terminal import echo, print_table
from aether_infra.cluster.protocol import strip_builds
from aether_infra.errors import AetherInfraError, CommandError, UsageError
from aether_infra.messages.progress import printable, report
from aether_infra.operations.connection import READ_ROLES
from aether_infra.remote.deployment import DeployedCluster

RESTORED = "restored"
STANDARD_STREAM = "-"
"""The arguments are strings, because `Path` would turn the file `./-` into this."""


@click.command("backup")
@click.argument("path", metavar="ARCHIVE", type=click.Path(dir_okay=False, allow_dash=True))
@target_options
@url_option
@click.option(
    "--timeout", type=click.FloatRange(min=1), default=300, show_default=True, help="Timeout in seconds."
)
def back_up(path: str, target: Target, url: str | None, timeout: float) -> None:
    r"""Save all applications, with their JARs and rollback targets, in one file.

    \b
    aether-infra app backup applications.tar.gz

    ARCHIVE is a new file, an earlier backup, or `-` for standard output. The command waits for a deployment that is in
    progress. If it fails, an existing file stays as it is. The file has no API keys, settings or databases: see
    `aether-infra docs recover`.
    """
    _check_destination(path)
    with connect(target, url, READ_ROLES, timeout) as connection:
        backup = take_backup(connection.api, timeout)
    archive = pack_backup(backup)
    saved = ", ".join(each.id for each in backup.record.current.values())
    if path == STANDARD_STREAM:
        _write_standard_output(archive)
        report(f"Wrote {saved} to standard output")
    else:
        write_archive(archive, Path(path))
        echo(f"Saved {saved} in {path}")


def _check_destination(name: str) -> None:
    path = Path(name)
    if name == STANDARD_STREAM:
        if sys.stdout.isatty():
            raise UsageError("standard output is a terminal: redirect it, or name a file")
    elif path.exists() and not is_replaceable(path):
        raise UsageError(f"{path} exists, and is not a backup: choose another name, or - for standard output")
    elif not path.parent.is_dir():
        raise UsageError(f"the directory {path.parent} does not exist")


def _write_standard_output(archive: bytes) -> None:
    try:
        # With PYTHONUNBUFFERED, sys.stdout.buffer can write only a part, without an error.
        with open(sys.stdout.fileno(), "wb", closefd=False) as output:
            output.write(archive)
    except OSError as error:
        raise CommandError(f"the backup on standard output is incomplete: {error.strerror}") from None


@click.command("restore")
@click.argument("path", metavar="BACKUP", type=click.Path(exists=True, allow_dash=True))
@target_options
@url_option
@timeout_option
@start_timeout_option
@stop_first_option
@click.option(
    "--repeatable-migrations",
    type=click.Choice(["run", "skip"]),
    help="Required if the backup has repeatable migrations. Skip them if the database is newer than it.",
)
@yes_option
def restore_backup(
    path: str,
    target: Target,
    url: str | None,
    timeout: float,
    start_timeout: float | None,
    *,
    repeatable_migrations: str | None,
    stop_first: bool,
    yes: bool,
) -> None:
    r"""Deploy the applications of a backup, one at a time, as `app deploy` does.

    \b
    aether-infra app restore applications.tar.gz

    BACKUP is a file from `app backup`, or a copy of a core node's /data/applications as a directory or a tar archive.
    `-` reads an archive from standard input.

    Applications that the backup lacks keep running. If one application fails, the others are still restored, and the
    exit code is 1. The timeouts apply to each application.
    """
    restore = Restore(_read_source(path, target), skips_repeatable=repeatable_migrations == "skip")
    if not repeatable_migrations:
        _reject_repeatable(restore)
    start_seconds = choose_start_seconds(timeout, start_timeout)
    wanted = restore.backup.record.current
    results = dict.fromkeys(wanted, "not restored")
    with connect(target, url, WRITE_ROLES, timeout) as connection:
        running = read_record(connection).current
        if not yes:
            _confirm(connection, running, wanted)
        wait_for_new_nodes(connection.api, restore.backup.jars.values(), timeout)
        try:
            for number, name in enumerate(wanted):
                if number:
                    wait_for_election(connection.api)
                with lock(connection, timeout, start_seconds, stop_first=stop_first) as transaction:
                    results[name] = _restore_one(
                        restore, transaction, name, running.get(name), connection.cluster
                    )
        finally:
            rows = [[wanted[name].id, result] for name, result in results.items()]
            rows += [
                [strip_builds(each.id), "kept: not in the backup"]
                for name, each in running.items()
                if name not in wanted
            ]
            print_table([["APPLICATION", "RESULT"], *rows])
    if failed := [name for name, result in results.items() if result != RESTORED]:
        raise CommandError(f"not restored: {', '.join(failed)}. Fix the cause, and run the command again")


def _read_source(name: str, target: Target) -> Backup:
    if name != STANDARD_STREAM:
        return read_backup(Path(name))
    if STANDARD_STREAM in target.files:
        raise UsageError("standard input cannot have both the backup and the configuration: name a file")
    if sys.stdin.isatty():
        raise UsageError("standard input is a terminal: redirect it, or name a file")
    return read_archive(sys.stdin.buffer, "standard input")


def _reject_repeatable(restore: Restore) -> None:
    if scripts := restore.list_repeatable():
        raise UsageError(
            f"the backup has repeatable migrations, which would replace newer definitions: {', '.join(scripts)}\n"
            "If the database is empty, or no newer than the backup, add --repeatable-migrations=run\n"
            "If a later version has migrated the database, add --repeatable-migrations=skip"
        )


def _confirm(connection: Connection, running: Mapping[str, Version], wanted: Mapping[str, Version]) -> None:
    changes = ", ".join(
        f"{strip_builds(running[name].id)} with {wanted[name].id}" for name in wanted if name in running
    )
    if not changes:
        return
    if not sys.stdin.isatty():
        raise UsageError(f"this would replace {changes}. To confirm that without a terminal, add --yes")
    access = connection.access
    cluster = f"{access.cluster.name} in {access.place}" if access else connection.api.url
    click.confirm(printable(f"In {cluster}, replace {changes}?"), abort=True)


def _restore_one(
    restore: Restore,
    transaction: Transaction,
    name: str,
    confirmed: Version | None,
    cluster: DeployedCluster | None,
) -> str:
    """Return the result for the table. `confirmed` is the version that ran when the command started."""
    current = transaction.record.current.get(name)
    if current and not (confirmed and current.has_content_of(confirmed)):
        return f"not restored: {strip_builds(current.id)} was deployed meanwhile"
    report(f"Restoring {name}")
    try:
        restore.deploy(transaction, name, cluster)
    except AetherInfraError as error:
        report(f"error: {error}")
        return "failed"
    return RESTORED


COMMANDS = (back_up, restore_backup)
