"""`aether-infra diff`: preview the effect of a configuration change on a running cluster."""

import shlex
from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import click
from cattrs import unstructure

from aether_infra.cli.options import cloud_option, json_option, load_files
from aether_infra.cli.terminal import echo, print_json
from aether_infra.clouds import CLOUDS
from aether_infra.messages.progress import printable
from aether_infra.output.directory import find_cloud, read_stack
from aether_infra.output.local_states import restore_paths
from aether_infra.review.changes import Review, review_change
from aether_infra.review.losses import review_plan
from aether_infra.review.plan import list_changes, read_plan
from aether_infra.review.plan_edits import find_edits
from aether_infra.review.report import describe_review
from aether_infra.synth import render_stacks

DESTRUCTIVE_EXIT_CODE: Final = 3
COLORS: Final = {
    "+": "green",
    "~": "yellow",
    "?": "yellow",
    "-": "red",
    "-/+": "red",
    "+/-": "red",
    "DANGER": "red",
}


@click.command("diff")
@click.argument("old", required=False)
@click.argument("new", required=False)
@click.option(
    "--plan",
    "plan_file",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Review a Terraform plan, as printed by `terraform show -json`.",
)
@cloud_option
@click.option("--check", is_flag=True, help=f"Exit with {DESTRUCTIVE_EXIT_CODE} if a change is destructive.")
@json_option
def command(
    old: str | None,
    new: str | None,
    plan_file: Path | None,
    *,
    cloud: str | None,
    check: bool,
    as_json: bool,
) -> int:
    r"""Preview a change, and report any loss of quorum, data or addresses.

    \b
    aether-infra diff old.toml aether.toml
    aether-infra diff cdktf.out              # compare with the last synthesis
    aether-infra diff old.out cdktf.out      # two syntheses of your own CDKTF program
    terraform show -json plan | aether-infra diff --plan /dev/stdin

    OLD and NEW are configuration files or output directories of any CDKTF program. NEW defaults to aether.toml.
    The comparison is offline, so it does not detect drift. For that, use --plan or `aether-infra deploy --plan-only`.
    """
    if (old is None) == (plan_file is None):
        raise click.UsageError("pass either the old configuration or --plan FILE")
    reviews = review_plan_file(plan_file) if plan_file else compare(old or "", new, cloud)
    if as_json:
        print_json([to_json(name, review) for name, review in reviews.items()])
    else:
        print_reviews(reviews)
    is_destructive = any(finding.is_destructive for review in reviews.values() for finding in review.findings)
    return DESTRUCTIVE_EXIT_CODE if check and is_destructive else 0


def review_plan_file(path: Path) -> dict[str, Review]:
    """Review a real plan. Its stack has no name."""
    plan = read_plan(path)
    return {"": Review(plan, tuple(review_plan(plan)))}


def compare(old: str, new: str | None, cloud: str | None) -> dict[str, Review]:
    """Review the change between two configurations or output directories. None is the default configuration."""
    before = load_stacks([old] if old else [], cloud, safeguards=False)
    if new is None and any(map(is_team_stack, before.values())):
        raise click.UsageError(
            f"{old} has the stacks of your own program, so pass its new synthesis too: "
            f"aether-infra diff {shlex.quote(old)} NEW_DIRECTORY"
        )
    return review_change(before, load_stacks([new] if new else [], cloud))


def is_team_stack(stack: Mapping[str, Any]) -> bool:
    """Whether a stack has the output by which the commands find a cluster that is not from a file."""
    return any(name.startswith("aether_cluster_") for name in stack.get("output", {}))


def load_stacks(files: list[str], cloud: str | None, *, safeguards: bool = True) -> dict[str, dict[str, Any]]:
    """Return each stack's Terraform JSON, from a configuration or from an output directory."""
    if files and Path(files[0]).is_dir():
        paths = sorted(Path(files[0]).glob("stacks/*/cdk.tf.json"))
        if not paths:
            raise click.UsageError(
                f"{files[0]} has no stacks: generate them with `aether-infra synth -o {files[0]}`, "
                f"or for your own program with `cdktf synth --output {files[0]}`"
            )
        directories = [path.parent for path in paths if cloud in {None, find_cloud(path.parent.name)}]
        return {directory.name: restore_paths(read_stack(directory)) for directory in directories}
    return render_stacks(load_files(files, cloud, safeguards=safeguards), [cloud] if cloud else CLOUDS)


def print_reviews(reviews: Mapping[str, Review]) -> None:
    """Print what the changes apply to, and the report on each stack."""
    changed = (each.plan for each in reviews.values() if each.findings or list_changes(each.plan))
    for target in dict.fromkeys(each.target for each in changed if each.target):
        echo(f"Target: {target}")
    for name, review in reviews.items():
        print_review(name, review)


def print_review(name: str, review: Review) -> None:
    """Print the report on a stack."""
    heading, *lines = map(printable, describe_review(name, review))
    click.secho(heading, bold=bool(lines))
    for line in lines:
        word = line.split()[0]
        click.echo(line.replace(word, click.style(word, fg=COLORS[word]), 1) if word in COLORS else line)


def to_json(name: str, review: Review) -> dict[str, Any]:
    """Describe a stack's changes, changed values and findings for `--json`."""
    return {
        "stack": name,
        "changes": [
            {"address": each.address, "actions": each.change.actions, "arguments": list(each.differences)}
            for each in list_changes(review.plan)
        ],
        "edits": [
            {"subject": each.subject, "outcome": each.outcome} for each in find_edits(review.plan).shared
        ],
        "findings": [unstructure(each) | {"danger": each.is_destructive} for each in review.findings],
    }
