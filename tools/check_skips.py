"""Lists the skipped tests that `.ci/permitted-skips.toml` does not permit, and fails if there are any.

The arguments are a directory with pytest's JUnit reports, and the tools that the machine cannot install.
"""

# ruff: noqa: INP001, T201 - a script, not a package

import sys
import tomllib
from collections import defaultdict
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from pathlib import Path
from xml.etree import ElementTree as ET

PERMITTED_FILE = Path(__file__).parents[1] / ".ci/permitted-skips.toml"


def read_skips(report: Path) -> Iterator[tuple[str, str]]:
    """Yield the name and the message of each skipped test or module."""
    for case in ET.parse(report).iter("testcase"):  # noqa: S314 - pytest wrote it
        for skip in case.findall("skipped"):
            yield f"{case.get('classname')}::{case.get('name')}", skip.get("message", "")


def main(directory: Path, unavailable: Sequence[str] = ()) -> int:
    """Print the skips that are not permitted, grouped by message, and return the exit code."""
    permitted = tomllib.loads(PERMITTED_FILE.read_text("utf-8"))
    patterns = [pattern for group in permitted["skips"] for pattern in group["messages"]]
    for tool in (each.partition("=")[0] for each in unavailable):
        print(f"This machine lacks {tool}, so the tests that need it may be skipped.")
        patterns += [f"*{tool}*", *permitted["without"].get(tool, ())]
    unlisted = defaultdict(list)
    for report in sorted(directory.glob("*.xml")):
        for name, message in read_skips(report):
            if not any(fnmatchcase(message, pattern) for pattern in patterns):
                unlisted[message].append(name)
    for message, names in unlisted.items():
        print(f"SKIPPED: {message}", *names, sep="\n    ")
    if unlisted:
        print(f"{PERMITTED_FILE.name} does not permit these skips.")
        return 1
    print(f"{PERMITTED_FILE.name} permits every skip.")
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), sys.argv[2:]))
