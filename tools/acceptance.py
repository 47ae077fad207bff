"""Test Aether Infra in your own cloud account: deploy an example, run the demo, restart it, and destroy everything.

Run it with `make acceptance CLOUD=aws`. Other options, such as `--region`, `--project` or `--admin-cidr`, are passed to
`aether-infra init` and override the example's values. The cluster costs money while it runs.
"""
# ruff: noqa: INP001 - a script, not a package

import io
import json
import os
import secrets
import time
import tomllib
import urllib.error
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from contextlib import redirect_stdout
from pathlib import Path
from typing import Any

import click

from aether_infra.cli.main import run
from aether_infra.clouds import CLOUDS, load_config
from aether_infra.errors import AetherInfraError
from aether_infra.provisioning.deployed import read_cluster

ROOT = Path(__file__).resolve().parents[1]
DEMO, EXAMPLES = ROOT / "apps/demo", ROOT / "apps/examples"
REQUESTS = 20
"""Number of consecutive correct responses that the demo must return."""
PAUSE_SECONDS = 0.2
RESPONSE_SECONDS = 180
"""Time allowed for the load balancer's DNS name and health checks."""


def aether_infra(*arguments: str | Path) -> None:
    """Run a command of the CLI, which must succeed."""
    click.secho(f"$ aether-infra {' '.join(map(str, arguments))}", bold=True, err=True)
    if code := run(list(map(str, arguments))):
        raise click.ClickException(f"aether-infra {arguments[0]} exited with {code}")


def flatten(table: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the dotted path and the value of every key in a TOML table."""
    for name, value in table.items():
        if isinstance(value, dict):
            yield from flatten(value, f"{prefix}{name}.")
        else:
            yield f"{prefix}{name}", value


def write_config(cloud: str, example: str, name: str, options: Sequence[str]) -> None:
    """Write the example as `aether.toml`, with a unique name and the operator's overrides."""
    settings = dict(flatten(tomllib.loads((EXAMPLES / f"{example}.toml").read_text("utf-8"))))
    settings |= {"cluster.name": name, "kubernetes.namespace": name}
    # The check calls the load balancer, which has no domain. The keys end with the cluster.
    settings[f"cloud.{cloud}.plain_http"] = True
    if any(option.startswith("--admin-cidr") for option in options):
        for key in ("authorized_cidrs", "management_cidrs"):
            settings.pop(f"cloud.{cloud}.{key}", None)
    arguments = [f"--set={path}={json.dumps(value)}" for path, value in settings.items()]
    aether_infra("init", "--cloud", cloud, "--yes", *arguments, *options)


def check_responses(url: str, key: str) -> None:
    """Wait until the demo returns enough correct responses in a row."""
    request = urllib.request.Request(f"{url}/hello/acceptance", headers={"X-API-Key": key})  # noqa: S310 - the stack's output
    deadline, correct, problem = time.monotonic() + RESPONSE_SECONDS, 0, ""
    while correct < REQUESTS:
        if time.monotonic() > deadline:
            raise click.ClickException(f"the demo does not respond at {url}: {problem}")
        try:
            with urllib.request.urlopen(request, timeout=10) as response:  # noqa: S310 - as above
                problem = "" if b"Hello, acceptance" in response.read() else "unexpected response"
        except urllib.error.HTTPError as error:
            with error:
                problem = str(error)
        except OSError as error:
            problem = str(error)
        correct = 0 if problem else correct + 1
        time.sleep(PAUSE_SECONDS)


def check_cluster(cloud: str, url: str | None) -> None:
    """Deploy the demo, and check its responses before and after a rolling restart."""
    aether_infra("status")
    aether_infra("app", "deploy", *sorted(DEMO.glob("*.jar")), DEMO / "blueprint.toml")
    url = url or read_cluster(load_config("aether.toml").section(cloud)).outputs["application_url"]
    with redirect_stdout(io.StringIO()) as output:
        aether_infra("key")
    key = output.getvalue().strip()
    check_responses(url, key)
    aether_infra("restart", "--all")
    check_responses(url, key)
    aether_infra("status")


@click.command(help=__doc__, context_settings={"ignore_unknown_options": True})
@click.option("--cloud", required=True, type=click.Choice(list(CLOUDS)))
@click.option("--example", help="A file in apps/examples, such as aws-ec2. Default: the cloud's name.")
@click.option(
    "--directory", type=click.Path(path_type=Path), help="Directory for the configuration and the state."
)
@click.option("--application-url", help="URL of the demo, if the stack has no application_url output.")
@click.option("--yes", is_flag=True, help="Do not ask before creating resources.")
@click.argument("options", nargs=-1, type=click.UNPROCESSED)
def main(
    cloud: str,
    example: str | None,
    directory: Path | None,
    application_url: str | None,
    options: tuple[str, ...],
    *,
    yes: bool,
) -> None:
    """Run the acceptance test."""
    example = example or cloud
    if not (example.startswith(cloud) and (EXAMPLES / f"{example}.toml").exists()):
        raise click.BadParameter(f"there is no example {example} for {cloud}", param_hint="--example")
    name = f"accept-{secrets.token_hex(3)}"
    directory = (directory or Path("build", name)).resolve()
    directory.mkdir(parents=True, exist_ok=True)
    os.chdir(directory)
    # These variables could point to another cluster.
    for variable in ("AETHER_API_KEY", "AETHER_CONFIG", "AETHER_MANAGER_URL", "AETHER_URL", "CDKTF_OUTDIR"):
        os.environ.pop(variable, None)
    write_config(cloud, example, name, options)
    if not yes:
        click.confirm(f"This creates the cluster {name} on {cloud}, which costs money. Continue?", abort=True)
    try:
        aether_infra("deploy", "--yes")
        check_cluster(cloud, application_url)
    except AetherInfraError as error:
        raise click.ClickException(str(error)) from None
    finally:
        click.echo(f"Destroying {name}. If that fails, run aether-infra destroy in {directory}")
        aether_infra("destroy", "--confirm", name, "--force")
    click.echo("The acceptance test passed.")


if __name__ == "__main__":
    main()
