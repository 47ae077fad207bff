"""Runs the previous version's apps, and the programs and settings in its manual, against this version.

It also compares the fields of every `--json` output of the two versions.
`tests/previous/releases.toml` names that version, the tests that run its programs, and the intended differences.
"""

# ruff: noqa: INP001, S603, S607, T201 - a script that runs Git and Python

import json
import os
import shutil
import subprocess
import sys
import tomllib
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from show_failures import read_failures

ROOT = Path(__file__).parents[1]
RELEASES = tomllib.loads((ROOT / "tests/previous/releases.toml").read_text("utf-8"))
COMMITS: Mapping[str, str] = RELEASES["commits"]
"""The commit of each version, oldest first."""
PREVIOUS = list(COMMITS)[-1]
TIMEOUT_SECONDS = 1800
JSON_TYPES = {str: "string", int: "number", float: "number", bool: "boolean"}
NO_HISTORY = "needs the Git history: clone the repository, or run git fetch --unshallow"


def has_release(version: str) -> bool:
    """Whether this checkout has the commit of a version."""
    command = ["git", "-C", ROOT, "cat-file", "-e", f"{COMMITS[version]}^{{commit}}"]
    try:
        return (
            subprocess.run(command, capture_output=True, timeout=TIMEOUT_SECONDS, check=False).returncode == 0
        )
    except FileNotFoundError:
        return False


def extract_release(version: str, directory: Path, *paths: str) -> None:
    """Write the files of a version that match Git's pathspecs."""
    command = ["git", "-C", ROOT, "archive", COMMITS[version], *paths]
    archive = subprocess.run(command, stdout=subprocess.PIPE, timeout=TIMEOUT_SECONDS, check=True).stdout
    subprocess.run(["tar", "-x"], input=archive, cwd=directory, timeout=TIMEOUT_SECONDS, check=True)


def combine_trees(version: str, directory: Path) -> None:
    """Create the tree of a version, but with the package and the test helpers of this version."""
    extract_release(version, directory, ".", ":!constructs")
    (directory / "constructs").symlink_to(ROOT / "constructs")
    # The helpers import private names, which are free to change. As copies, they read that version's manual.
    shutil.copytree(ROOT / "tests/support", directory / "tests/support", dirs_exist_ok=True)
    for test in {directory / each.partition("::")[0] for each in RELEASES["previous"]["tests"]}:
        text = test.read_text("utf-8")
        for old, new in RELEASES["previous"]["renamed"].items():
            text = text.replace(f"from {old} import", f"from {new} import")
        test.write_text(text, "utf-8")


def run_apps(directory: Path) -> Iterator[str]:
    """Synthesize each app, and yield those that fail."""
    for app in sorted(directory.glob("apps/*.py")):
        environment = os.environ | {"CDKTF_OUTDIR": f"out-{app.stem}"}
        done = subprocess.run(
            [sys.executable, app], cwd=directory, env=environment, timeout=TIMEOUT_SECONDS, check=False
        )
        if done.returncode or not any(directory.glob(f"out-{app.stem}/stacks/*/cdk.tf.json")):
            yield f"apps/{app.name}"


def run_tests(directory: Path, arguments: list[str]) -> dict[str, str]:
    """Run the tests, and return the details of those that fail. Some failures are intended, so pytest shows none."""
    report = directory / "report.xml"
    # That version's fixtures import private names, which are free to change.
    command = [sys.executable, "-m", "pytest", "--noconftest", "-m", "", "-q", "--tb=short", "--no-summary"]
    command += [f"--junitxml={report}", *arguments, *RELEASES["previous"]["tests"]]
    code = subprocess.run(command, cwd=directory, timeout=TIMEOUT_SECONDS, check=False).returncode
    if code not in {0, 1}:
        details = read_failures(report).values() if report.exists() else ()
        sys.exit("\n".join([*details, "The tests did not run. Check their names in releases.toml."]))
    return read_failures(report)


def compare_json(version: str) -> list[str]:
    """Return the fields that `version` prints with `--json`, and this version does not."""
    with TemporaryDirectory(prefix="aether-released-") as name:
        release = Path(name)
        extract_release(version, release, "constructs", "apps")
        return list(find_lost_fields(read_json(release, inputs=release), read_json(ROOT, inputs=release)))


def read_json(tree: Path, *, inputs: Path) -> dict[str, Any]:
    """Return the output of each command line, with the package in `tree` and the examples in `inputs`."""
    path = os.pathsep.join([str(tree / "constructs"), str(ROOT / "tests/fakes")])
    command = [sys.executable, ROOT / "tests/support/json_outputs.py", inputs]
    with TemporaryDirectory() as directory:
        environment = os.environ | {"PYTHONPATH": path}
        return json.loads(
            subprocess.check_output(command, cwd=directory, env=environment, timeout=TIMEOUT_SECONDS)
        )


def find_lost_fields(old: Mapping[str, Any], new: Mapping[str, Any]) -> Iterator[str]:
    """Yield each field that a command no longer prints, or that has another type now."""
    for command, output in old.items():
        if not output:
            yield f"{command} --json: that version printed nothing to compare"
        for field in sorted(set(list_fields(output)) - set(list_fields(new[command]))):
            yield f"{command} --json: {field}"


def list_fields(value: Any, path: str = "") -> Iterator[str]:
    """Yield each path in a JSON value, alone and with its type. All items of a list have the same path."""
    yield path
    if isinstance(value, dict):
        for name, each in value.items():
            yield from list_fields(each, f"{path}.{name}")
    elif isinstance(value, list):
        for each in value:
            yield from list_fields(each, f"{path}[]")
    elif value is not None:
        yield f"{path} as a {JSON_TYPES[type(value)]}"


def is_expected(name: str, expected: Mapping[str, str]) -> bool:
    """Whether a failure is one of the intended differences."""
    return any(fnmatchcase(name, pattern) for pattern in expected)


def find_problems(failures: list[str], expected: Mapping[str, str]) -> Iterator[str]:
    """Yield a line for each failure that is not expected, and for each expected one that did not happen."""
    for name in failures:
        if not is_expected(name, expected):
            yield f"unexpected difference: {name}"
    for pattern in expected:
        if not any(fnmatchcase(name, pattern) for name in failures):
            yield f"no longer differs: {pattern}"


def main(arguments: list[str]) -> int:
    """Return the exit code. The arguments go to pytest."""
    version = PREVIOUS
    if not has_release(version):
        if any(map(has_release, COMMITS)):
            sys.exit(f"The history has older versions, but not {COMMITS[version]}: correct releases.toml.")
        print(f"SKIPPED: the comparison with {version} {NO_HISTORY}")
        return 0
    with TemporaryDirectory(prefix="aether-previous-") as name:
        directory = Path(name)
        combine_trees(version, directory)
        failures = [*run_apps(directory), *compare_json(version)]
        tests = run_tests(directory, arguments)
    expected = RELEASES["differences"]["programs"]
    for name, details in tests.items():
        if not is_expected(name, expected):
            print(f"--- {name}\n{details}\n")
    for pattern, step in expected.items():
        print(f"intended difference: {pattern}\n    upgrade step: {step}")
    problems = list(find_problems([*failures, *tests], expected))
    print("\n".join(problems) or f"The documented programs of {version} still work.")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
