"""The list of Aether's bugs names exactly the repairs and checks of the code, each with a test that exists."""

import ast
import re
from collections import defaultdict
from functools import cache

import pytest
from attrs import frozen
from doc_pages import ROOT

from aether_infra.cluster.dialects import Bug

SOURCE = ROOT / "constructs/aether_infra"
JAVA = SOURCE / "bundle/java"
PAGE = (ROOT / "docs/reference/aether-bugs.md").read_text("utf-8")
CHECKS = "Bugs that `app deploy` checks for"
WORKAROUNDS = "Bugs that the CLI and the supervisor work around"
NOT_CHECKS = {
    "release_checks.check_release",  # It only reports what the checks have found.
    "release_checks._warn_of_shared_state",  # It reports a limit of our workers on 1.0.0-rc4.
    "slice_checks._check_envelope",  # A JAR of another SDK is not a bug of Aether.
}


@frozen
class Row:
    section: str
    symptom: str
    workaround: str
    tests: str

    @property
    def names(self) -> list[str]:
        """The code spans with which the second column begins."""
        return re.findall(r"`(.+?)`", re.match(r"(`[^`]+`(, )?)*", self.workaround)[0])


ROWS = [
    Row(section.partition("\n")[0], *line.split(" | "))
    for section in PAGE.split("\n## ")
    for line in re.findall(r"(?m)^\| (?!Symptom |--- )(.*) \|$", section)
]


def list_names(*sections: str, like: str = ".*") -> set[str]:
    return {name for row in ROWS if row.section in sections for name in row.names if re.fullmatch(like, name)}


def list_hooks(*directories: str) -> set[str]:
    """The last argument of each change. If it is a constant and not a hook, it matches no row either."""
    lists = (path for name in directories for path in (JAVA / name).glob("*Repairs.java"))
    changes = re.findall(r"(?s)patcher\.\w+\((.*?)\);", "".join(path.read_text("utf-8") for path in lists))
    return {re.split(r"[,/]", each)[-1].strip(' "\n') for each in changes}


def list_checks() -> set[str]:
    """Each function or class that rejects a release or warns of it, as `module.name`."""
    return {
        f"{path.stem}.{node.name}"
        for path in (SOURCE / "applications/bug_checks").glob("*.py")
        for node in ast.parse(path.read_text("utf-8")).body
        if isinstance(node, ast.FunctionDef | ast.ClassDef)
        and re.search(r"\bProblem\(|warning:", ast.unparse(node))
    } - NOT_CHECKS


@cache
def find_tests() -> dict[str, list[bool]]:
    """For each name of a test, whether the modules that define it can use Aether's JAR."""
    found = defaultdict(list)
    for path in (ROOT / "tests").rglob("test_*.py"):
        text = path.read_text("utf-8")
        for name in re.findall(r"\ndef (test_\w+)", text):
            found[name].append("pytest.mark.real" in text)
    return found


def test_it_lists_the_repairs_of_the_agent():
    source = "".join(
        (JAVA / name).read_text("utf-8") for name in ("repairs/Repairs.java", "installer/Installer.java")
    )
    repair = re.compile(r'(?s)if \(isWanted\.test\("(\w+)"\)\) \{.*?\n {8}\}')
    assert list_names("Without the agent") == set(repair.findall(source)) - {"web", "service"}
    assert "patcher." not in repair.sub("", source), "a change belongs to no named repair"


def test_it_lists_the_web_repairs():
    assert list_names("Without the web repairs") == list_hooks("web")


def test_it_lists_the_service_repairs():
    assert list_names("Without the service repairs") == list_hooks("service", "events", "migrations")


def test_it_lists_the_other_agents():
    agents = {path.stem for path in JAVA.glob("*Agent.java")} - {"Agent", "RepairAgent"}
    assert list_names(WORKAROUNDS, like=r"\w+Agent") == agents


def test_it_lists_the_bugs_of_the_dialects():
    assert list_names(CHECKS, WORKAROUNDS, like="[A-Z_]+") == set(Bug.__members__)


def test_it_lists_the_checks():
    """A row names a whole module, unless that module has the checks of several bugs."""
    names = list_names(CHECKS, like="[a-z].*")
    modules = {check: f"{check.partition('.')[0]}.py" for check in list_checks()}
    assert names == {module if module in names else check for check, module in modules.items()}


def test_its_scripts_exist():
    scripts = list_names(WORKAROUNDS) - list_names(WORKAROUNDS, like=r"[A-Z_]+|\w+Agent")
    assert scripts
    assert not [name for name in scripts if not (SOURCE / "bundle/supervisor" / name).is_file()]


@pytest.mark.parametrize("row", ROWS, ids=lambda row: "".join(row.names[:1]))
def test_a_row_names_its_code_and_its_tests(row):
    assert row.names or row.workaround.startswith("None.")
    for entry in row.tests.split(", "):
        name, fake = re.fullmatch(r"`(\w+)`( \(fake\))?", entry).groups()
        assert len(find_tests()[name]) == 1, f"{name} must exist exactly once"
        assert fake or find_tests()[name] == [True], f"{name} never runs Aether, so mark it as a fake"
