"""The manual explains every reason for which a supervisor restarts its node."""

import re

from doc_pages import ROOT
from supervisor_files import read_source, read_sources

PAGE = (ROOT / "docs/troubleshooting.md").read_text("utf-8")
SECTION = PAGE.partition("## A node has restarted")[2].partition("\n## ")[0]
OPTIONAL_TEXT = re.compile(r"\$\{\w+:\+(.*?)\}")
VALUE = re.compile(r"\$\(\(.*?\)\)|\$\w+|%s")


def read_function(script: str, name: str) -> str:
    return read_source(script).partition(f"\n{name}()")[2].partition("\n}")[0]


def list_reasons() -> set[str]:
    decisions = re.sub(
        r'" fact\["\w+"]( ")?', lambda found: "…" if found[1] else '…"', read_source("decide-node.awk")
    )
    reasons = re.findall(r'(?:"re(?:start|pair|form)|"restart"\) ") ([^"]+)"', decisions)
    printers = read_function("record-restarts.sh", "describe_exit")
    reasons += [text for _, text in re.findall(r"""(?:echo|printf) (['"])(?:: )?(.*?)\1""", printers)]
    scripts = "".join(read_sources().values())
    reasons += [
        text for _, text in re.findall(r"""(?:announce|record|log)_restart (['"])(\w.*?)\1""", scripts)
    ]
    return {VALUE.sub("…", reason) for reason in reasons}


def test_the_page_lists_exactly_the_reasons_of_the_supervisors() -> None:
    assert set(re.findall(r'"(.*?)"', SECTION)) == list_reasons()


def test_the_page_lists_each_reason_of_a_standalone_worker() -> None:
    section = PAGE.partition("## A worker does not serve")[2].partition("\n## ")[0]
    source = re.sub(r"\$\(cat .*?\)", "…", read_source("watch-worker.sh"))
    source = OPTIONAL_TEXT.sub("", source) + OPTIONAL_TEXT.sub(r"\1", source)
    reasons = {VALUE.sub("…", text) for _, text in re.findall(r"""echo (['"])(\w.*?)\1""", source)}
    assert set(re.findall(r'"(.*?)"', section)) == reasons
