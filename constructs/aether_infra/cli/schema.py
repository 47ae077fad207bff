"""`aether-infra schema`: print the JSON Schema or the reference page of `aether.toml`."""

import json
from pathlib import Path

import click

from aether_infra.cli.options import FILE, output_option
from aether_infra.clouds import SECTIONS
from aether_infra.config.json_schema import json_schema
from aether_infra.config.reference import reference_page


@click.command("schema")
@output_option(type=FILE, help="File to write. Default: standard output.")
@click.option("--reference", is_flag=True, help="Print the reference page in Markdown instead.")
def command(output: Path | None, *, reference: bool) -> None:
    r"""Print the JSON Schema of aether.toml, for completion and validation in editors.

    \b
    aether-infra schema -o aether.schema.json

    For editors that use Taplo, such as VS Code with Even Better TOML, add this line to the top of aether.toml:

    \b
    #:schema ./aether.schema.json
    """
    classes = {name: load() for name, load in SECTIONS.items()}
    schema = json.dumps(json_schema(classes), indent=2, ensure_ascii=False)
    text = reference_page(classes) if reference else f"{schema}\n"
    if output:
        output.write_text(text, "utf-8")
    else:
        click.echo(text, nl=False)
