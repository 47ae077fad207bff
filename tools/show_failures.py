"""Prints the traceback and the output of each failed test, so that they are at the end of CI's long log.

The argument is a directory with pytest's JUnit reports.
"""

# ruff: noqa: INP001, T201 - a script, not a package

import sys
from pathlib import Path
from xml.etree import ElementTree as ET

LINES = 30
"""How much of the end of a traceback, and of each stream, is shown."""


def read_failures(report: Path) -> dict[str, str]:
    """Return the details of each failed test, by its name."""
    failures = {}
    for case in ET.parse(report).iter("testcase"):  # noqa: S314 - pytest wrote it
        if any(each.tag in {"error", "failure"} for each in case):
            lines = [line for each in case for line in (each.text or "").strip().splitlines()[-LINES:]]
            failures[f"{case.get('classname')}::{case.get('name')}"] = "\n".join(lines)
    return failures


def main(directory: Path) -> None:
    """Print the failures in all reports."""
    for report in sorted(directory.glob("*.xml")):
        for name, details in read_failures(report).items():
            print(f"--- {name}\n{details}\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
