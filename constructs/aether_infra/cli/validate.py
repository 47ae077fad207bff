"""`aether-infra validate`: report every problem in every configuration file."""

from collections.abc import Sequence
from datetime import date
from typing import Any

import click
from cattrs import unstructure

from aether_infra.cli.options import config_option, date_option, json_option, load_files
from aether_infra.cli.terminal import print_json
from aether_infra.clouds import SECTIONS
from aether_infra.cluster.cluster import describe_workers
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.show import show_config, show_values
from aether_infra.errors import Problem
from aether_infra.messages.progress import report
from aether_infra.synth import FleetError


@click.command("validate")
@config_option
@click.option("--show", is_flag=True, help="Print the configuration with all defaults filled in.")
@date_option
@json_option
def command(files: tuple[str, ...], today: date, *, show: bool, as_json: bool) -> int:
    r"""Validate configuration files, and report all errors and warnings.

    \b
    aether-infra validate
    aether-infra validate --show orders.toml
    aether-infra validate 'clusters/*.toml'

    Multiple files are also checked for conflicts, such as two clusters with the same name or state.
    """
    try:
        configs = load_files(files)
    except FleetError as error:
        if not as_json:
            raise
        print_json([{"file": each.source, "problems": unstructure(each.problems)} for each in error.errors])
        return 2
    checked = [(config, [*config.warnings, *config.expiry_warnings(today)]) for config in configs]
    if as_json:
        print_json([to_json(config, warnings, show=show) for config, warnings in checked])
        return 0
    for config, warnings in checked:
        summarize(config, warnings)
        if show:
            click.echo(f"# {config.source}\n{show_config(config, SECTIONS)}", nl=False)
    return 0


def summarize(config: AetherConfig, warnings: Sequence[Problem]) -> None:
    """Print the clusters and the warnings of a valid configuration."""
    report(f"{config.source}: valid, cluster {config.cluster.name}")
    for name, section in config.sections.items():
        place = f"{section.compute} in {section.region}" if section.region else section.compute
        nodes = f"{section.core_nodes} core nodes, {describe_workers(config.aether_cluster(section))}"
        report(f"  {name}: {place}, {nodes}")
    for warning in warnings:
        report(f"  warning: {warning}")


def to_json(config: AetherConfig, warnings: Sequence[Problem], *, show: bool) -> dict[str, Any]:
    """Describe a valid configuration for `--json`."""
    result = {"file": config.source, "problems": [], "warnings": unstructure(warnings)}
    return result | ({"configuration": show_values(config, SECTIONS)} if show else {})
