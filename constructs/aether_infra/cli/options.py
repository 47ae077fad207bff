"""Options that several commands share, and the loading of configuration files."""

import os
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click

from aether_infra.clouds import CLOUDS
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.problems import show
from aether_infra.config.section import CloudSection
from aether_infra.config.syntax import STANDARD_INPUT
from aether_infra.messages.progress import report
from aether_infra.output.directory import DEFAULT_OUTPUT, OUTPUT_VARIABLE
from aether_infra.provisioning.project_directory import HERE, find_parent_config, find_project
from aether_infra.remote.preflight import Preflight
from aether_infra.synth import SAMPLE, find_configs, load_configs

CLOUD_NAME = click.Choice(list(CLOUDS), case_sensitive=False)
FILE = click.Path(dir_okay=False, path_type=Path)
DIRECTORY = click.Path(file_okay=False, path_type=Path)
files_option = partial(click.option, "-c", "--config", metavar="FILE", multiple=True)
output_option = partial(click.option, "-o", "--output", show_default=True)


def config_option[F: Callable[..., Any]](function: F) -> F:
    """Add `FILE` and `-c FILE`, which the command receives as `files`."""

    def add(context: click.Context, _: click.Parameter, files: tuple[str, ...]) -> None:
        context.params["files"] = (*files, *context.params.get("files", ()))

    option = files_option(
        callback=add, expose_value=False, help="Configuration file; an alternative to the FILE argument."
    )
    argument = click.argument("file", metavar="[FILE]...", nargs=-1, callback=add, expose_value=False)
    return argument(option(function))


def check_url(_context: click.Context, _parameter: click.Parameter, value: str | None) -> str | None:
    """Validate an option that takes an HTTP or HTTPS URL."""
    if value is None:
        return None
    try:
        url = urlsplit(value)
        valid = url.scheme in {"http", "https"} and url.hostname and url.port != 0
    except ValueError:
        valid = False
    if not valid or any(character <= " " for character in value):
        raise click.BadParameter(f"{show(value)} must be like http://HOST:PORT or https://HOST")
    return value


cloud_option = click.option("--cloud", type=CLOUD_NAME, help="Cloud to use, if the file configures several.")
date_option = click.option(
    "--date",
    "today",
    type=click.DateTime(["%Y-%m-%d"]),
    metavar="YYYY-MM-DD",
    envvar="AETHER_TODAY",
    callback=lambda _context, _parameter, value: (value or datetime.now(UTC)).date(),
    help="Check end-of-support dates against this date instead of today.",
)
yes_option = click.option("-y", "--yes", is_flag=True, help="Do not ask for confirmation.")
json_option = click.option("--json", "as_json", is_flag=True, help="Print JSON.")


def load_files(
    files: Sequence[str], cloud: str | None = None, *, safeguards: bool = True
) -> list[AetherConfig]:
    """Load configurations.

    Args:
        files: paths or globs; `-` is standard input. Default: `$AETHER_CONFIG`, else the nearest `aether.toml`.
        cloud: a cloud that at least one file must configure.
        safeguards: False accepts unsafe settings, for a command that deploys nothing.

    Raises:
        FleetError: a file is invalid. The error lists every problem in every file.
        click.UsageError: there is no file, or no file configures this cloud.
    """
    configs = load_configs(dict.fromkeys(_find_files(files)), safeguards=safeguards)
    clouds = dict.fromkeys(name for config in configs for name in config.clouds)
    if cloud and cloud not in clouds:
        message = f"there is no [cloud.{cloud}], only {', '.join(clouds)}"
        raise click.BadParameter(message, param_hint="--cloud")
    return configs


def _find_files(files: Sequence[str]) -> list[Path]:
    patterns: Sequence[str | None] = files or [os.environ.get("AETHER_CONFIG")]
    if not any(patterns) and (above := find_parent_config()):
        report(f"note: using {above}")
        patterns = [str(above)]
    found = [path for each in patterns for path in ([STANDARD_INPUT] if each == "-" else find_configs(each))]
    if found == [SAMPLE] and not any(patterns):
        if not SAMPLE.exists():
            raise click.UsageError("there is no aether.toml here. Pass a file, or run aether-infra init")
        report(f"note: there is no aether.toml here, so {SAMPLE} is used")
    return found


def enter_project(configs: Sequence[AetherConfig]) -> None:
    """Make the rest of the command use the output directory, and so the local states, of these configurations."""
    if os.environ.get(OUTPUT_VARIABLE) or (project := find_project(configs)) == HERE:
        return
    os.environ[OUTPUT_VARIABLE] = str(project / DEFAULT_OUTPUT)
    if context := click.get_current_context(silent=True):
        context.find_root().call_on_close(lambda: os.environ.pop(OUTPUT_VARIABLE, None))


def load_one(files: Sequence[str], cloud: str | None, *, safeguards: bool = True) -> CloudSection:
    """Load exactly one configuration, enter its project, and return a cloud's table (by default, the active one)."""
    configs = load_files(files, cloud, safeguards=safeguards)
    if len(configs) > 1:
        raise click.UsageError(f"this command takes one file, not {len(configs)}")
    enter_project(configs)
    return configs[0].section(cloud or configs[0].cloud.provider)


def require_files(configs: Sequence[AetherConfig]) -> None:
    """Reject configurations from standard input, which the command needs for its prompts."""
    paths = (Path(each.source) for each in configs)
    if any(path == STANDARD_INPUT or not path.is_file() for path in paths):
        raise click.UsageError("this command needs a configuration file, not a pipe")


def load_preflight(section: CloudSection) -> Preflight[Any]:
    """Return the cloud-specific checks for a cloud's table."""
    preflight: Preflight[Any] = CLOUDS[section.cloud].load_class("preflight")(section)
    return preflight
