"""`aether-infra requirements`: print the IAM roles and security groups that a cluster on Fargate needs."""

import json
from tempfile import TemporaryDirectory
from typing import Any

import click

from aether_infra.cli.options import config_option, load_files
from aether_infra.stacks.cdktf_app import build_app
from aether_infra.synth import print_warnings


@click.command("requirements")
@config_option
def command(files: tuple[str, ...]) -> None:
    r"""Print the trust policies, permissions and security group rules of a cluster on Fargate, as JSON.

    \b
    aether-infra requirements > requirements.json

    Send the file to those who create your roles and security groups. Then set the key that each entry names under
    `for`. The command needs neither credentials nor a deployment.
    """
    configs = load_files(files)
    if len(configs) > 1:
        raise click.UsageError(f"this command takes one file, not {len(configs)}")
    [config] = configs
    if "aws" not in config.sections or config.section("aws").compute != "fargate":
        raise click.UsageError('existing roles and security groups need [cloud.aws] with compute = "fargate"')
    with TemporaryDirectory() as directory:
        stack: Any = build_app(configs, directory, ["aws"]).node.find_child("aws")
        click.echo(json.dumps(stack.describe_requirements(), indent=2))
    print_warnings(configs)
