"""Times what users call without a cloud, on a small input and on one that is ten times as large. See README.md."""

import argparse
import os
import shlex
import subprocess
import sys
import tempfile
import time
import zipfile
from pathlib import Path
from statistics import median

import tomli_w
from host_speed import print_host_speed

from aether_infra.cli.bundled import DEMO, DEMO_APPLICATION

SIZES = (1, 10)
ENTRIES = 4
"""The variables, secrets, client ranges, public routes and settings in the small file."""
EMPTY_STACK = "from cdktf import App, TerraformStack; app = App(); TerraformStack(app, 'stack'); app.synth()"
TEAM_STACK = """
from aether_infra.aws import FargateCluster, Network
from cdktf import App, TerraformStack
from cdktf_cdktf_provider_aws.provider import AwsProvider

app = App()
stack = TerraformStack(app, "team")
AwsProvider(stack, "aws", region="eu-west-1")
network = Network(stack, "network", zones=3)
for number in range({size}):
    FargateCluster(stack, f"team-{{number}}", network=network, image="{image}")
app.synth()
"""
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
COMMANDS = {
    "an empty stack": f"python -c {shlex.quote(EMPTY_STACK)}",
    "`init`": "aether-infra init --cloud aws --name shop --yes --force -o new/aether.toml",
    "`docs`": "aether-infra docs state",
    "`alerts`": "aether-infra alerts",
    "`completion`": "aether-infra completion bash",
    "`schema`": "aether-infra schema",
    "`diagram`": "aether-infra diagram -o cluster.md",
    "`validate`": "aether-infra validate",
    "`requirements`": "aether-infra requirements",
    "`synth`": "aether-infra synth",
    "`diff`": "aether-infra diff earlier.toml aether.toml",
    "`export`": "aether-infra export -o terraform",
    "`cdktf synth`": "cdktf synth",
    "`validate`, several files": "aether-infra validate 'fleet-*.toml'",
    "`synth`, several files": "aether-infra synth 'fleet-*.toml' -o fleet.out",
    "a team's stack": "python team.py",
}
TIMEOUT_SECONDS = 600


def render_config(name: str, entries: int) -> str:
    """A cluster on Fargate that has a number of entries in each of its lists and tables."""
    numbers = range(entries)
    parameter = "arn:aws:ssm:us-west-2:123456789012:parameter"
    cloud = {
        "image": IMAGE,
        "domain": f"{name}.example.com",
        "public_routes": [f"GET /catalog-{number}/*" for number in numbers],
        "environment": {f"OPTION_{number}": f"value-{number}" for number in numbers},
        "secrets": {f"CREDENTIAL_{number}": f"{parameter}/{name}/{number}" for number in numbers},
        "aws": {
            "region": "us-west-2",
            "allowed_cidrs": [f"198.51.100.{number}/32" for number in range(entries // 2)],
        },
    }
    topics = {f"topic-{number}": {"topic_name": f"topic-{number}"} for number in numbers}
    return tomli_w.dumps({"cluster": {"name": name}, "messaging": topics, "cloud": cloud})


def write_application(directory: Path, number: int) -> Path:
    """Copy the demo under another name and route. Names of the same length keep its classes valid."""

    def rename(content: bytes) -> bytes:
        return content.replace(b"demo", b"app%d" % number).replace(b"/hello", b"/path%d" % number)

    jar, blueprint = (DEMO / name for name in DEMO_APPLICATION)
    target = directory / f"app{number}"
    target.mkdir(exist_ok=True)
    with zipfile.ZipFile(jar) as source, zipfile.ZipFile(target / "hello.jar", "w") as copy:
        for name in source.namelist():
            copy.writestr(rename(name.encode()).decode(), rename(source.read(name)))
    (target / blueprint.name).write_bytes(rename(blueprint.read_bytes()))
    return target


def write_project(directory: Path, size: int) -> None:
    """Write the inputs of all commands."""
    (directory / "new").mkdir(parents=True)
    time_command("aether-infra init --cloud aws --name shop --yes", directory)
    (directory / "aether.toml").write_text(render_config("shop", ENTRIES * size), "utf-8")
    (directory / "earlier.toml").write_text(render_config("shop", ENTRIES * size // 2), "utf-8")
    for number in range(size):
        (directory / f"fleet-{number}.toml").write_text(render_config(f"shop-{number}", ENTRIES), "utf-8")
    (directory / "team.py").write_text(TEAM_STACK.format(size=size, image=IMAGE), "utf-8")


def time_command(command: str, directory: Path) -> float:
    """The seconds until a command has succeeded."""
    start = time.perf_counter()
    done = subprocess.run(
        shlex.split(command),
        cwd=directory,
        capture_output=True,
        text=True,
        timeout=TIMEOUT_SECONDS,
        check=False,
    )
    if done.returncode:
        raise SystemExit(f"{command} has failed:\n{done.stdout}{done.stderr}")
    return time.perf_counter() - start


def time_dev(directory: Path, size: int) -> float:
    """The seconds until `dev` says that all applications run."""
    applications = [write_application(directory, number) for number in range(size)]
    files = [str(file) for each in applications for file in each.iterdir()]
    command = ["timeout", str(TIMEOUT_SECONDS), "aether-infra", "dev", *files]
    start = time.perf_counter()
    with subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, text=True) as process:
        for line in process.stdout or ():
            if line.startswith("Ready"):
                seconds = time.perf_counter() - start
                process.terminate()
                return seconds
    raise SystemExit("dev has ended before all applications ran")


def main() -> None:
    """Run each command on both inputs in turn, and print a table of the medians."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=5, help="runs of each command (default: %(default)s)")
    parser.add_argument("--skip-dev", action="store_true", help="leave out dev, which needs JDK 25")
    options = parser.parse_args()
    if options.runs < 1:
        parser.error("--runs must be at least 1")
    os.environ["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    print_host_speed()
    print("| Command | Small input, s | Ten times as large, s |\n| --- | --- | --- |")
    with tempfile.TemporaryDirectory() as root:
        projects = {size: Path(root, str(size)) for size in SIZES}
        for size, project in projects.items():
            write_project(project, size)
        for command in COMMANDS.values():
            time_command(command, projects[1])  # The first run fills the caches.
        # Each round runs every command, so that a change of the host's speed affects all of them.
        rounds = [
            [[time_command(command, each) for each in projects.values()] for command in COMMANDS.values()]
            for _ in range(options.runs)
        ]
        for name, *runs in zip(COMMANDS, *rounds, strict=True):
            print_row(name, runs)
        if not options.skip_dev:
            runs = [[time_dev(each, size) for size, each in projects.items()] for _ in range(options.runs)]
            print_row("`dev`, until it serves", runs)


def print_row(name: str, runs: list[list[float]]) -> None:
    """Print the median of each size."""
    print(f"| {name} |", *(f"{median(each):.2f} |" for each in zip(*runs, strict=True)), flush=True)


if __name__ == "__main__":
    main()
