"""`aether-infra docs`, and the messages that send the user to it."""

import ast
import re
from pathlib import Path

import pytest
from doc_pages import ROOT

from aether_infra.cli.bundled import list_reference_files, suggest_application
from aether_infra.cli.docs import find
from aether_infra.cli.main import run
from aether_infra.clouds import CLOUDS

SOURCES = {path: path.read_text("utf-8") for path in (ROOT / "constructs").rglob("*.py")}


def test_every_listed_file_can_be_printed(capsys):
    assert run(["docs"]) == 0
    listed = capsys.readouterr().out.splitlines()
    assert {path.relative_to(ROOT).as_posix() for path in ROOT.glob("apps/examples/*")} < {*listed}
    assert listed == list_reference_files()
    for path in (each for each in listed[::10] if not each.endswith("-policy.json")):
        assert run(["docs", path]) == 0
        assert capsys.readouterr().out == (ROOT / path).read_text("utf-8")


@pytest.mark.parametrize(
    ("name", "path"),
    [
        ("aws-production", "apps/examples/aws-production.toml"),
        ("aws.toml", "apps/examples/aws.toml"),
        ("../clouds/aws.md#update", "docs/clouds/aws.md"),
        ("aws-deploy-policy.json", "policies/aws-deploy-policy.json"),
        ("tools/checkov.yaml", "policies/checkov.yaml"),
        ("node-image/", "images/node-image"),
        ("tools/node-image/Dockerfile", "images/node-image/Dockerfile"),
    ],
)
def test_the_end_of_a_path_is_enough(name, path, capsys):
    assert run(["docs", "--path", name]) == 0
    assert Path(capsys.readouterr().out.strip()) == ROOT.resolve() / path


@pytest.mark.parametrize(
    ("name", "message"),
    [
        ("aws", "matches several files. Use one of:\n  apps/examples/aws.toml\n"),
        ("aws-prodution", "aws-production"),
        ("../pyproject.toml", "there is no page or file"),
        ("/", "`aether-infra docs` lists them"),
    ],
)
def test_an_unknown_or_ambiguous_name_exits_with_2(name, message, capsys):
    assert run(["docs", name]) == 2
    assert message in capsys.readouterr().err


def test_every_page_that_a_message_names_exists():
    cited = {name for text in SOURCES.values() for name in re.findall(r"`aether-infra docs ([^` ]+)`", text)}
    assert "authentication" in cited
    files = list_reference_files()
    for name in {name.format(cloud=cloud) for name in cited for cloud in CLOUDS}:
        assert find(name, files).endswith((".md", "apps/shop_stack.py"))


def test_no_message_cites_a_path_that_needs_a_checkout():
    citation = re.compile(r"(?i)(?:\b(?:see|in|from) |\()(?:docs|tools|apps/examples)/")
    for path, text in SOURCES.items():
        if citation.search(text):
            nodes = list(ast.walk(ast.parse(text)))
            docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
            strings = [
                node.value for node in nodes if isinstance(node, ast.Constant) and node not in docstrings
            ]
            assert not [each for each in strings if citation.search(str(each))], path


def test_the_next_command_names_the_demo_once_it_exists(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert suggest_application(Path()) == "target/*.jar"
    assert run(["init", "--cloud", "kubernetes", "--demo", "--yes"]) == 0
    assert suggest_application(Path()) == "demo/demo-hello-1.0.0.jar demo/blueprint.toml"
    Path("demo/target").mkdir()
    Path("demo/target/demo-1.0.0-blueprint.jar").touch()
    assert suggest_application(Path()) == "demo/target/*.jar"


def test_init_writes_nothing_if_a_file_is_in_the_way_of_the_demo(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("demo").mkdir()
    Path("demo/src").touch()
    assert run(["init", "--cloud", "kubernetes", "--demo", "--yes", "--force"]) == 2
    assert "demo/src is a file" in capsys.readouterr().err
    assert sorted(Path().rglob("*")) == [Path("demo"), Path("demo/src")]
