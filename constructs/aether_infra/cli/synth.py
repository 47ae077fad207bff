"""`aether-infra synth`: generate Terraform JSON without the cdktf CLI."""

import os
from pathlib import Path

import click
from click.core import ParameterSource

from aether_infra.cli.options import DIRECTORY, cloud_option, config_option, load_files, output_option
from aether_infra.clouds import CLOUDS
from aether_infra.output.directory import DEFAULT_OUTPUT
from aether_infra.provisioning.project_directory import find_project
from aether_infra.synth import print_warnings, synthesize


@click.command("synth")
@config_option
@cloud_option
@output_option(
    type=DIRECTORY,
    envvar="CDKTF_OUTDIR",
    default=DEFAULT_OUTPUT,
    help="Output directory. Terraform's own files in it are preserved.",
)
def command(files: tuple[str, ...], cloud: str | None, output: Path) -> None:
    r"""Generate Terraform JSON, and print each stack's directory in deployment order.

    \b
    aether-infra synth
    terraform -chdir=cdktf.out/stacks/aws init
    terraform -chdir=cdktf.out/stacks/aws apply

    The output is identical to that of `cdktf synth`. A stack named `*-workload` deploys the nodes to the Kubernetes
    cluster that the preceding stack creates. With --cloud, the stacks of other clouds are left unchanged.
    """
    configs = load_files(files, cloud)
    # Scripts that name a file expect the stacks in the current directory, as from `cdktf synth`.
    is_named = files or os.environ.get("AETHER_CONFIG")
    if not is_named and click.get_current_context().get_parameter_source("output") is ParameterSource.DEFAULT:
        output = find_project(configs) / DEFAULT_OUTPUT
    names = synthesize(configs, output, [cloud] if cloud else CLOUDS)
    for name in names:
        click.echo(output / "stacks" / name)
    print_warnings(configs)
