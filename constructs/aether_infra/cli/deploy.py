"""`aether-infra deploy`: synthesize, plan, review, apply, and check the cluster."""

import shlex
import sys
from datetime import date
from functools import partial
from pathlib import Path

import click

from aether_infra.cli.bundled import suggest_application
from aether_infra.cli.diff import print_review
from aether_infra.cli.options import (
    cloud_option,
    config_option,
    date_option,
    enter_project,
    load_files,
    require_files,
    yes_option,
)
from aether_infra.cli.terminal import echo
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.section import CloudSection
from aether_infra.messages.progress import printable, report
from aether_infra.output.directory import lock_directory, output_directory
from aether_infra.provisioning.deploy_stacks import Deployment
from aether_infra.provisioning.deployed import read_cluster
from aether_infra.provisioning.environment import check_environment
from aether_infra.provisioning.outcome import check_routing, wait_until_healthy
from aether_infra.provisioning.target import open_target
from aether_infra.provisioning.terraform import check_states_saved
from aether_infra.provisioning.terraform_runner import TerraformStack
from aether_infra.remote.cluster_options import section_options
from aether_infra.review.changes import Review
from aether_infra.synth import synthesize


@click.command("deploy")
@config_option
@cloud_option
@click.option("--plan-only", is_flag=True, help="Review the plan without applying it.")
@click.option("--full-plan", is_flag=True, help="Also print Terraform's own plan.")
@yes_option
@click.option("--allow-destructive", is_flag=True, help="Apply a plan even if it has destructive changes.")
@click.option(
    "--allow-host-takeover",
    is_flag=True,
    help="Apply a plan even if another rule of listener_arn serves the cluster's host name.",
)
@click.option(
    "--allow-new-requirements",
    is_flag=True,
    help="Confirm that existing roles and security groups allow what the plan newly needs.",
)
@click.option(
    "--ignore-existing", is_flag=True, help="Start from an empty state even if the cluster appears to exist."
)
@date_option
def command(
    files: tuple[str, ...],
    cloud: str | None,
    today: date,
    *,
    plan_only: bool,
    full_plan: bool,
    yes: bool,
    allow_destructive: bool,
    allow_host_takeover: bool,
    allow_new_requirements: bool,
    ignore_existing: bool,
) -> None:
    r"""Create or update a cluster with Terraform or OpenTofu, then check its health.

    \b
    aether-infra deploy
    aether-infra deploy --plan-only    # for a pull request
    aether-infra deploy --yes          # for the main branch

    Nothing is changed unless the credentials point to the cluster in the state. A plan that would lose the quorum,
    data or an address is blocked with exit code 3. To deploy an application, use `aether-infra app deploy`.
    """
    configs = load_files(files, cloud)
    require_files(configs)
    enter_project(configs)
    if not (plan_only or yes or sys.stdin.isatty()):
        raise click.UsageError("there is no terminal to confirm the plan: add --yes or --plan-only")
    sections = [
        each.section(cloud or each.cloud.provider) for each in configs if cloud in {None, *each.clouds}
    ]
    for section in sections:
        check_environment(section, destroying=False)
    with lock_directory(output_directory()):
        check_states_saved()
        names = synthesize(configs, output_directory(), {each.cloud for each in sections})
        for section in sections:
            config = AetherConfig.of(section)
            print_warnings(config, today)
            prefix = f"{config.cluster.name}-{section.cloud}" if len(configs) > 1 else section.cloud
            own = [each for each in names if each.removesuffix("-workload") == prefix]
            with open_target(section, own, destroying=False, plan_only=plan_only) as target:
                click.secho(printable(f"Target: {target}"), bold=True)
                deployment = Deployment(
                    target=target,
                    show=partial(show_plan, full=full_plan),
                    confirm=lambda question: yes or click.confirm(printable(question), abort=True, err=True),
                    allow_destructive=allow_destructive,
                    allow_host_takeover=allow_host_takeover,
                    allow_new_requirements=allow_new_requirements,
                    ignore_existing=ignore_existing,
                    plan_only=plan_only,
                )
                plans = deployment.plan()
                if not plan_only:
                    deployment.apply(plans)
                    print_outcome(section, is_new=not target.deployed.resources)


def print_warnings(config: AetherConfig, today: date) -> None:
    """Print the warnings that `validate` prints."""
    for warning in (*config.warnings, *config.expiry_warnings(today)):
        report(f"warning: {config.source}: {warning}")


def show_plan(stack: TerraformStack, review: Review, *, full: bool) -> None:
    """Print a stack's plan and findings."""
    if full:
        echo(stack.show_plan())
    print_review(stack.name, review)


def print_outcome(section: CloudSection, *, is_new: bool) -> None:
    """Wait for the cluster, and print its health, its URL and how to deploy its first application."""
    cluster = read_cluster(section)
    if health := wait_until_healthy(cluster):
        echo(f"Cluster is {health.condition}: {health.summary}")
    if section.shares_load_balancer:
        check_routing(cluster)
    if url := cluster.outputs.get("application_url"):
        echo(f"Application URL: {url}")
        if section.is_closed_by_default:
            echo(f"That URL admits nobody, because it has no HTTPS. To open it, {section.https_advice}.")
            echo("Until then, `aether-infra tunnel` forwards the applications to this computer.")
        elif cluster.is_internal:
            echo("Only pods can reach that URL. `aether-infra tunnel` forwards it to this computer.")
    if not is_new and (health is None or health.has_applications):
        return  # The suggested files could replace an application that runs.
    command = shlex.join(["aether-infra", "app", "deploy", *section_options(section)])
    echo(f"Next: {command} {suggest_application(Path(section.config.source).parent)}")
