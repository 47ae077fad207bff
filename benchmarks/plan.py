"""Compares `aether-infra deploy --plan-only` with `terraform plan` on an unchanged cluster. See README.md."""

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import chdir, contextmanager
from pathlib import Path
from statistics import median

from host_speed import print_host_speed

from aether_infra.remote.local_ports import free_port, is_listening

ROOT = Path(__file__).resolve().parent.parent
CONFIG = """\
cluster.name = "shop"
cloud.image = "example.com/node:1"
cloud.aws = { data = "ephemeral", access_logs = false, flow_logs = false }
"""
CLI = (sys.executable, "-m", "aether_infra.cli")
TERRAFORM = ("terraform", "-chdir=cdktf.out/stacks/aws")
COMMANDS = {
    "terraform plan": (*TERRAFORM, "plan", "-detailed-exitcode"),
    "deploy --plan-only": (*CLI, "deploy", "--plan-only"),
}
MAX_RATIO = 2
TIMEOUT_SECONDS = 1200


@contextmanager
def emulate_aws() -> Iterator[dict[str, str]]:
    """Run the tests' AWS emulator, and yield an environment in which every command uses it."""
    port = free_port()
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith(("AETHER_", "AWS_"))
    }
    environment |= {
        "AWS_ACCESS_KEY_ID": "test",
        "AWS_SECRET_ACCESS_KEY": "test",
        "AWS_CONFIG_FILE": os.devnull,
        "AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}",
        "CHECKPOINT_DISABLE": "1",
        "HTTP_PROXY": f"http://127.0.0.1:{port}",  # Each bucket has its own host name.
        "MOTO_IAM_LOAD_MANAGED_POLICIES": "true",
        "NO_PROXY": "127.0.0.1",
    }
    if mirror := os.environ.get("TF_PLUGIN_MIRROR"):
        environment["TF_CLI_ARGS_init"] = f"-plugin-dir={mirror}"
    path = os.pathsep.join(str(ROOT / "tests" / each) for each in ("fakes", "support"))
    with subprocess.Popen(
        [sys.executable, ROOT / "tests/fakes/fake_aws/emulator.py", str(port)],
        env=environment | {"PYTHONPATH": path},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    ) as emulator:
        try:
            while not is_listening(port):
                if emulator.poll() is not None:
                    raise SystemExit("the AWS emulator did not start")
                time.sleep(0.1)
            yield environment
        finally:
            emulator.kill()


def measure(command: Sequence[str], environment: Mapping[str, str]) -> float:
    """Run a command that must succeed, and return its wall-clock time in seconds."""
    start = time.perf_counter()
    done = subprocess.run(
        command, env=environment, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False
    )
    if done.returncode:
        raise SystemExit(done.stdout + done.stderr)
    return time.perf_counter() - start


def main() -> None:
    """Deploy a Fargate cluster, measure the commands in alternating runs, and print a table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=9, help="runs of each command (default: %(default)s)")
    runs = parser.parse_args().runs
    print_host_speed()
    seconds: dict[str, list[float]] = {name: [] for name in COMMANDS}
    with tempfile.TemporaryDirectory() as directory, chdir(directory), emulate_aws() as environment:
        Path("aether.toml").write_text(CONFIG, "utf-8")
        measure((*CLI, "synth"), environment)
        measure((*TERRAFORM, "init"), environment)
        measure((*TERRAFORM, "apply", "-auto-approve", "-parallelism=64"), environment)
        measure(COMMANDS["deploy --plan-only"], environment)  # Only its first run initializes the stack.
        for _ in range(runs):
            for name, command in COMMANDS.items():
                seconds[name].append(measure(command, environment))

    print("| command | runs | median s | fastest s |\n| --- | --- | --- | --- |")
    for name, each in seconds.items():
        print(f"| `{name}` | {runs} | {median(each):.1f} | {min(each):.1f} |")
    plain, ours = map(median, seconds.values())
    print(f"\n`deploy --plan-only` takes {ours / plain:.2f} times as long as `terraform plan`.")
    if ours > MAX_RATIO * plain:
        raise SystemExit(f"that is more than {MAX_RATIO} times")


if __name__ == "__main__":
    main()
