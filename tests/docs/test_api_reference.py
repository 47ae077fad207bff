"""The API reference is current, and has every public name and every argument of a cluster."""

import inspect
import re
from importlib import import_module

import api_reference
import pytest
from doc_pages import ROOT

from aether_infra import ClusterConstruct
from aether_infra.cli.main import run
from aether_infra.clouds import CLOUDS

SHARED = (ROOT / "docs/reference/constructs.md").read_text("utf-8")


def read_arguments(name: str, page: str) -> set[str]:
    """The arguments that a reader finds in a class's entry and in those of its bases."""
    entry = re.search(rf"(?ms)^## {name}\n(.*?)(?=^Members:|^## |\Z)", page + SHARED)[1]
    described = re.findall(r"(?m)^- `(\w+)[^`]*`(?: \(`.*?`\))?: ", entry)
    named = re.findall(r"(?:\): |, )`(\w+)[=`]", "".join(re.findall(r"(?m)^- As in .*", entry)))
    base = re.search(r"Extends \[`(\w+)`]", entry)
    return {*described, *named, *(read_arguments(base[1], page) if base else ())}


def test_the_pages_are_current() -> None:
    for path, content in api_reference.render_pages().items():
        assert path.read_text("utf-8") == content, "run: python tools/api_reference.py"


@pytest.mark.parametrize("cloud", CLOUDS)
def test_docs_prints_every_name_and_explains_every_argument_of_a_cluster(cloud: str, capsys) -> None:
    assert run(["docs", f"constructs/{cloud}"]) == 0
    page = capsys.readouterr().out
    package = import_module(f"aether_infra.{cloud}")
    assert set(package.__all__) <= set(re.findall(r"(?m)^(?:## |- `)(\w+)", page + SHARED))
    clusters = [getattr(package, name) for name in package.__all__ if name.endswith(("Cluster", "Workload"))]
    assert clusters
    for class_ in clusters:
        assert issubclass(class_, ClusterConstruct)
        arguments = inspect.signature(class_.__init__).parameters.values()
        keywords = {each.name for each in arguments if each.kind == each.KEYWORD_ONLY}
        assert read_arguments(class_.__name__, page) == keywords


def test_the_pages_show_choices_but_no_internal_values() -> None:
    text = SHARED + (ROOT / "docs/reference/constructs/aws.md").read_text("utf-8")
    assert '`architecture="x86_64"` (`"x86_64" | "arm64"`)' in text
    assert not re.search(r"NOTHING|@HEAP|Release\(| at 0x|```\{", text)
