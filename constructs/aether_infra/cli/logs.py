"""`aether-infra logs`: print node logs and Aether's events."""

import re
import time
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final

import click

from aether_infra.cli.target_options import Target, target_options
from aether_infra.messages.progress import printable, report
from aether_infra.operations.connection import find_node, open_access
from aether_infra.operations.merged_logs import COLOR, EventSource, Level, LevelFilter, LogReader, Source
from aether_infra.remote.node_logs import LogEntry

POLL_SECONDS = 3.0
UNITS: Final = {"s": 1, "m": 60, "h": 3600, "d": 86400}


def _parse_duration(_context: click.Context, _parameter: click.Parameter, value: str) -> timedelta:
    if match := re.fullmatch(r"([0-9]{1,4})([smhd])", value):
        return timedelta(seconds=int(match[1]) * UNITS[match[2]])
    raise click.BadParameter(f"{value!r} is not a duration such as 30s, 10m, 2h or 7d")


@click.command("logs")
@click.option("--follow", "-f", is_flag=True, help="Keep printing new entries until Ctrl-C.")
@click.option("--node", "name", help="Only print the logs of this node, or of `manager`. Omits events.")
@click.option(
    "--since",
    default="10m",
    show_default=True,
    callback=_parse_duration,
    help="Start this long ago, such as 30s, 2h or 7d.",
)
@click.option(
    "--level",
    type=click.Choice([level.name.lower() for level in Level], case_sensitive=False),
    help="Only print entries of this level and above. Only debug includes the bookkeeping of Aether Infra.",
)
@target_options
def command(target: Target, name: str | None, since: timedelta, level: str | None, *, follow: bool) -> int:
    r"""Print the logs of all nodes and Aether's events, in time order.

    \b
    aether-infra logs --follow
    aether-infra logs --node node-2 --since 2h
    aether-infra logs --level warn

    The logs come from the platform, so they are available while the cluster is down, and include a node's
    previous container.
    """
    with open_access(target.find(), read_only=True) as access:
        if redirection := access.logs.describe_redirection():
            report(f"warning: {redirection}")
        sources: dict[str, Source] = {
            "logs": partial(access.logs.read, find_node(access, name) if name else None)
        }
        if not name:
            sources["events"] = EventSource(access).read
        reader = LogReader(sources, datetime.now(UTC) - since, access.logs.delay)
        selection = LevelFilter(Level[level.upper()] if level else None)
        try:
            while True:
                for entry in filter(selection.accepts, reader.read_new()):
                    click.echo(format_entry(entry))
                if not follow:
                    return int("logs" in reader.failed)
                time.sleep(POLL_SECONDS)
        except KeyboardInterrupt:
            return 0


def format_entry(entry: LogEntry) -> str:
    """Format an entry as one line. Logs are untrusted, so control characters are removed or escaped."""
    text = COLOR.sub("", f"{entry.source} {entry.text}".rstrip())
    text = printable(text).replace("\n", r"\n")
    return f"{entry.time.astimezone(UTC):%Y-%m-%dT%H:%M:%SZ} {text}"
