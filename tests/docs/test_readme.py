"""The file and the output in the README are those of a real run."""

import re
import tomllib
from pathlib import Path

import pytest
from doc_pages import ROOT, blocks

from aether_infra.cli.main import run

README = ROOT / "README.md"


@pytest.fixture
def config(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The file that the README's command for AWS writes."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("AETHER_CONFIG", raising=False)
    (command,) = re.findall(r"aether-infra (init --cloud aws .*)", README.read_text("utf-8"))
    assert run(command.split()) == 0
    return Path("aether.toml")


def test_the_file_is_the_one_that_init_writes(config: Path) -> None:
    (shown,) = blocks(README, "toml")
    assert tomllib.loads(shown) == tomllib.loads(config.read_text("utf-8"))


@pytest.mark.further
def test_the_review_is_current(config: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (change,) = re.findall(r"after adding `(.*?)`", README.read_text("utf-8"))
    (command,) = re.findall(r"`aether-infra (diff.*?)`", README.read_text("utf-8"))
    assert run(["synth"]) == 0
    config.write_text(f"{config.read_text('utf-8')}{change}\n", "utf-8")
    capsys.readouterr()
    assert run(command.split()) == 0
    assert blocks(README, "text") == [capsys.readouterr().out]


def test_the_greetings_are_those_of_the_demo() -> None:
    source = (ROOT / "apps/demo/src/main/java/demo/Hello.java").read_text("utf-8")
    page = (ROOT / "docs/first-application.md").read_text("utf-8")
    ((old, new),) = re.findall(r"""sed .* 's/"(.*)"/"(.*)"/'""", page)
    assert f'Greeting("{old}" + request.name() + "!")' in source
    text = README.read_text("utf-8") + (ROOT / "docs/clouds/kubernetes.md").read_text("utf-8") + page
    greetings = re.findall(r'/hello/(\w+)\n{"message":"(.*)\1!"}', text)
    assert [greeting for _, greeting in greetings] == [old, old, old, new, new, old]
