"""The settings, names and paths in the documentation match the code."""

import inspect
import re
import tomllib
from fnmatch import fnmatch
from importlib import import_module
from pathlib import Path

import pytest
import tomli_w
from doc_pages import PAGES, ROOT, STACKS, blocks, example, merge

from aether_infra.clouds import CLOUDS, SECTIONS
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE, DEFAULT_RELEASE
from aether_infra.config.load import load_text

PACKAGES = ["aether_infra", *(f"aether_infra.{cloud}" for cloud in CLOUDS)]


def test_pages_name_existing_stacks() -> None:
    for page in PAGES:
        for pattern in re.findall(
            r"(?m)^\s*\$ cdktf (?:deploy|destroy) ([^\s-]\S*)", page.read_text("utf-8")
        ):
            fleet = [
                f"shop-{name}" for name in STACKS
            ]  # A fleet prefixes each stack with its cluster's name.
            assert any(fnmatch(name, pattern.strip("'")) for name in (*STACKS, *fleet)), (page, pattern)


@pytest.mark.parametrize("page", [pytest.param(page, id=page.stem) for page in PAGES if blocks(page, "toml")])
def test_settings_are_valid(page: Path) -> None:
    for block in blocks(page, "toml"):
        base = tomllib.loads((ROOT / f"apps/examples/{example(page, block)}.toml").read_text("utf-8"))
        if (
            "[cluster]" in block and "vpc_id" in block
        ):  # A whole file, whose network the example would contradict.
            base = {}
        environment = {"CLUSTER": "shop", "BRANCH_ID": "1"}  # The pipeline for branches sets these.
        load_text(tomli_w.dumps(merge(base, tomllib.loads(block))), SECTIONS, environment=environment)


@pytest.mark.parametrize("name", PACKAGES)
def test_type_stubs_list_every_public_name(name: str) -> None:
    package = import_module(name)
    assert sorted(re.findall(r"(\w+) as \1", inspect.getsource(package))) == sorted(package.__all__)


def test_no_page_starts_with_a_code_block() -> None:
    assert not [page.name for page in PAGES if re.match(r"# .*\n+```", page.read_text("utf-8"))]


def test_pages_import_only_public_names() -> None:
    text = "".join(path.read_text("utf-8") for path in (*PAGES, ROOT / "apps/team_stack.py"))
    imports = re.findall(r"from (aether_infra(?![\w.]*bindings)\S*) import ([\w, ]+)", text)
    assert imports
    for module, names in imports:
        package = import_module(".".join(module.split(".")[:2]))
        assert set(names.split(", ")) <= set(package.__all__)


@pytest.mark.parametrize(
    "guide", ["CONTRIBUTING.md", "docs/how-to/add-a-cloud.md", "docs/architecture.md", "docs/supervisor.md"]
)
def test_contributor_guides_refer_to_existing_code(guide: str) -> None:
    # The cloud that the guide adds is imaginary, so its paths are checked against the cloud that it copies.
    page = (ROOT / guide).read_text("utf-8").replace("hetzner", "digitalocean")
    page = page.replace("aws-ecs.toml", "aws-ec2.toml")  # Likewise for the imaginary compute type.
    references = re.findall(r"(?:`(\w+)`\s+in\s+)?`([\w-]+/[\w/-]+\.\w+)`", page)
    assert references
    for name, path in references:
        is_source = not re.match("(apps|benchmarks|constructs|docs|images|tests|tools)/", path)
        base = ROOT / "constructs/aether_infra" if is_source else ROOT
        assert name in (base / path).read_text("utf-8")


def test_pages_and_examples_name_the_default_release() -> None:
    assert f"otherwise {DEFAULT_RELEASE.name} |" in (ROOT / "docs/configuration.md").read_text("utf-8")
    rc4_pages = (ROOT / "docs/rc4.md", ROOT / "docs/rc4-builds.md")
    paths = (*PAGES, *ROOT.glob("apps/**/*.toml"), *ROOT.glob("apps/*.py"))
    texts = [path.read_text("utf-8") for path in paths if path not in rc4_pages]
    image = re.compile(r"ghcr\.io/pragmaticalabs/aether-node:[\w.-]+")
    assert set(image.findall("".join(texts))) == {DEFAULT_IMAGE}
    for page in rc4_pages:
        assert set(image.findall(page.read_text("utf-8"))) == {DEFAULT_IMAGE.replace("alpha", "rc4")}


def test_readme_code_is_an_excerpt_of_the_example() -> None:
    (block,) = blocks(ROOT / "README.md", "python")
    assert block in (ROOT / "apps/team_stack.py").read_text("utf-8")
