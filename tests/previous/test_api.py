"""The public API differs from that of the previous release only as intended, and each difference has an upgrade step.

`make record` writes `names.txt` and `keys.json`. `releases.toml` lists the intended differences.
"""

import json
import re

import pytest
import record_release
from previous_release import PREVIOUS, RELEASES, ROOT, find_problems
from public_api import KEYS_FILE, NAMES_FILE, compare_keys, compare_names, list_attributes, read_record

from aether_infra import ConfigError, __version__

DIFFERENCES = RELEASES["differences"]


def read_upgrade_steps() -> str:
    """The upgrade steps of this version in the changelog, on one line."""
    sections = re.split(r"(?m)^## ", (ROOT / "CHANGELOG.md").read_text("utf-8"))
    section = next((each for each in sections if each.split()[0] == __version__), "")
    steps = section.partition("\n### Upgrade steps\n")[2].partition("\n### ")[0]
    return " ".join(steps.split())


def test_names_and_keys_differ_only_as_intended() -> None:
    found = [*compare_names(read_record(NAMES_FILE)), *compare_keys(json.loads(KEYS_FILE.read_bytes()))]
    assert list(find_problems(found, DIFFERENCES["api"])) == []


def test_each_intended_difference_has_its_upgrade_step() -> None:
    steps = read_upgrade_steps()
    differences = DIFFERENCES["api"] | DIFFERENCES["programs"]
    assert {name: words for name, words in differences.items() if not words or words not in steps} == {}


def test_the_comparison_finds_each_kind_of_difference() -> None:
    names = {"command aether-infra diff": {"--gone", "--plan"}, "python gone": set(), "python Problem": set()}
    assert {"command aether-infra diff: --gone", "python gone", "python Problem: requires path"} <= set(
        compare_names(names)
    )
    keys = record_release.describe_keys() | {"gone": {}, "node.gc": {"default": "old", "accepts": ["old"]}}
    del keys["cloud.gcp.project"]
    assert set(compare_keys(keys)) == {
        "key gone",
        "key node.gc: default",
        "key node.gc: rejects old",
        "key cloud.gcp.project: required",
    }


def test_a_new_record_has_no_differences() -> None:
    names = record_release.describe_names()
    assert {"add_sidecar", "cluster", "manager_settings"} <= names["attributes aws.FargateCluster"]
    assert "zone" in names["schema CreateBody"]
    assert list(compare_names(names)) == []
    assert list(compare_keys(json.loads(json.dumps(record_release.describe_keys())))) == []


def test_an_attribute_without_documentation_is_not_recorded(monkeypatch: pytest.MonkeyPatch) -> None:
    assert list_attributes(ConfigError)["problems"]
    monkeypatch.setattr(ConfigError, "__doc__", "A docstring that lists no attributes.")
    assert not list_attributes.__wrapped__(ConfigError)["problems"]


def test_a_release_is_not_recorded_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(record_release, "__version__", PREVIOUS)
    with pytest.raises(SystemExit, match="its records are final"):
        record_release.main()
