"""Compares synthesis time with stock cdktf, CDK Terrain and an empty stack. See README.md."""

import argparse
import os
import platform
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from datetime import UTC, datetime
from importlib.metadata import version
from pathlib import Path
from statistics import median

from attrs import Factory, define
from host_speed import print_host_speed

ROOT = Path(__file__).resolve().parent.parent
EXAMPLES = ROOT / "apps/examples"
PYTHONS = {"cdktf": sys.executable, "cdktn": str(ROOT / ".environments/cdktn/bin/python")}
SYNTH = (ROOT / "apps/synth.py").read_text("utf-8")
EMPTY = "from {0} import App, TerraformStack; app = App(); TerraformStack(app, 'stack'); app.synth()"
IS_STOCK = "; import sys; assert 'aether_infra' not in sys.modules"
STOCK = {"AETHER_STOCK_BINDINGS": "1"}
BASELINE = "empty stack, stock cdktf"
FLEETS = {1: 5, 10: 5, 100: 3}
"""Maps each fleet size to its number of runs."""
IGNORED = ("AETHER_", "CDKTF_", "JSII_", "NODE_", "PYTHON")
"""Prefixes of environment variables that would affect the measurement."""
OTHER_CHECKOUT = "aws, other checkout"
MAX_SLOWDOWN = 0.1
"""Twice the noise between two runs on one machine."""
STOCK_RUNS = 5
"""Each takes about 20 s."""


@define
class Program:
    """A Python program, and the wall-clock and CPU time of each run."""

    code: str
    runs: int
    variables: dict[str, str] = Factory(dict)
    python: str = sys.executable
    seconds: list[float] = Factory(list)
    cpu_seconds: list[float] = Factory(list)

    def run(self, directory: Path) -> None:
        """Run the program in a directory."""
        environment = {name: value for name, value in os.environ.items() if not name.startswith(IGNORED)}
        # Stock cdktf needs the environment's Node.js on the PATH.
        environment["PATH"] = f"{Path(sys.executable).parent}{os.pathsep}{environment['PATH']}"
        command = [self.python, "-c", self.code]
        done = subprocess.run(
            command,
            cwd=directory,
            env=environment | self.variables,
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            raise SystemExit(done.stderr)

    def measure(self, directory: Path) -> None:
        """Run the program with an empty output directory, and record its times."""
        shutil.rmtree(directory / "cdktf.out", ignore_errors=True)
        cpu_start, start = read_cpu_seconds(), time.perf_counter()
        self.run(directory)
        self.seconds.append(time.perf_counter() - start)
        self.cpu_seconds.append(read_cpu_seconds() - cpu_start)


def read_cpu_seconds() -> float:
    """The total CPU time of all child processes that have exited."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def list_stacks(runs: int, examples: list[str]) -> dict[str, Program]:
    """The programs that synthesize a single stack, for each installed toolkit."""
    programs, aws = {}, {"AETHER_CONFIG": f"{EXAMPLES}/aws.toml"}
    for toolkit, python in PYTHONS.items():
        if not Path(python).exists():
            continue
        programs |= {
            f"empty stack, stock {toolkit}": Program(EMPTY.format(toolkit) + IS_STOCK, runs, {}, python),
            f"aws, {toolkit}": Program(SYNTH, runs, aws, python),
            f"aws, {toolkit} imported first": Program(f"import {toolkit}\n{SYNTH}", 1, aws, python),
        }
    for name in examples:
        programs[f"{name}, cdktf"] = Program(SYNTH, runs, {"AETHER_CONFIG": f"{EXAMPLES}/{name}.toml"})
    return programs


def write_fleet(directory: Path, size: int) -> str:
    """Write the configurations of a fleet, and return their pattern."""
    text = (EXAMPLES / "aws.toml").read_text("utf-8")
    for number in range(size):
        config = text.replace('name = "', f'name = "c{number}-', 1)
        (directory / f"fleet-{size}-{number}.toml").write_text(config, "utf-8")
    return f"fleet-{size}-*.toml"


def print_report(programs: dict[str, Program]) -> None:
    """Print the results as Markdown, for README.md."""
    packages = ", ".join(f"{name} {version(name)}" for name in ("cdktf", "cdktf-cdktf-provider-aws", "jsii"))
    print(f"Measured on {datetime.now(UTC):%Y-%m-%d}: Python {platform.python_version()},\n{packages}.\n")
    print("| program | runs | median s | fastest s | CPU s | median, relative to the first |")
    print("| --- " * 6 + "|")
    seconds = {name: median(program.seconds) for name, program in programs.items()}
    for name, each in programs.items():
        figures = (
            seconds[name],
            min(each.seconds),
            median(each.cpu_seconds),
            seconds[name] / seconds[BASELINE],
        )
        print(f"| {name} | {each.runs} |", *(f"{figure:.2f} |" for figure in figures))
    size = max(size for size in FLEETS if f"fleet of {size}" in programs)
    wall, cpu = seconds[f"fleet of {size}"] / size, median(programs[f"fleet of {size}"].cpu_seconds) / size
    print(f"\nEach cluster of the largest fleet takes {wall:.3f} s ({cpu:.3f} s of CPU time).")


def compare_programs(cpu_seconds: dict[str, float]) -> None:
    """Print the ratios of the aws program, and fail if it is clearly slower than in the other checkout."""
    speedup = cpu_seconds["aws, stock cdktf"] / cpu_seconds["aws, cdktf"]
    overhead = cpu_seconds["aws, cdktf"] / cpu_seconds[BASELINE]
    print(f"In CPU time, aws is {speedup:.1f} times as fast as with stock cdktf.")
    print(f"It takes {overhead:.2f} times as much as the empty stack.")
    if OTHER_CHECKOUT in cpu_seconds:
        ratio = cpu_seconds["aws, cdktf"] / cpu_seconds[OTHER_CHECKOUT]
        print(f"It takes {ratio:.2f} times as much as in the other checkout.")
        if ratio > 1 + MAX_SLOWDOWN:
            raise SystemExit(f"Synthesis is more than {MAX_SLOWDOWN:.0%} slower than in the other checkout.")


def main() -> None:
    """Measure the programs in interleaved runs, and print a table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=15, help="runs of a short program (default: %(default)s)")
    parser.add_argument("--quick", action="store_true", help="skip the large fleets and other import orders")
    parser.add_argument(
        "--compare", type=Path, help="another checkout, whose .venv also runs the aws program"
    )
    parser.add_argument("examples", nargs="*", help="names of other examples, such as gcp-vm")
    options = parser.parse_args()
    if options.runs < 1:
        parser.error("--runs must be at least 1")
    programs = list_stacks(options.runs, options.examples)
    if options.compare:
        python = str(options.compare.resolve() / ".venv/bin/python")
        if not Path(python).exists():
            parser.error(f"{python} does not exist: run `make setup` in that checkout")
        programs[OTHER_CHECKOUT] = Program(SYNTH, options.runs, programs["aws, cdktf"].variables, python)
    if options.quick:
        programs = {name: each for name, each in programs.items() if not name.endswith("imported first")}
    print_host_speed()
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        for program in reversed(programs.values()):
            program.run(directory)  # fills the caches
        variables = programs["aws, cdktf"].variables | STOCK
        programs["aws, stock cdktf"] = Program(SYNTH, min(STOCK_RUNS, options.runs), variables)
        for size, runs in ({1: 1} if options.quick else FLEETS).items():
            variables = {"AETHER_CONFIG": write_fleet(directory, size)}
            programs[f"fleet of {size}"] = Program(SYNTH, min(runs, options.runs), variables)
        for number in range(options.runs):
            for program in programs.values():
                if number < program.runs:
                    program.measure(directory)
    print_report(programs)
    compare_programs({name: median(each.cpu_seconds) for name, each in programs.items()})


if __name__ == "__main__":
    main()
