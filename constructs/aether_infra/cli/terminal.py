"""Terminal output that is safe for untrusted strings from nodes and files."""

import json
from collections.abc import Sequence

import click

from aether_infra.messages.progress import printable


def echo(text: str) -> None:
    """Print a result on standard output."""
    click.echo(printable(text))


def print_json(value: object) -> None:
    """Print the result of a command that was run with `--json`."""
    click.echo(json.dumps(value, indent=2, default=str))


def print_table(rows: Sequence[Sequence[str]]) -> None:
    """Print rows in aligned columns. The first row is the header."""
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        echo("  ".join(map(str.ljust, row, widths, strict=True)).rstrip())
