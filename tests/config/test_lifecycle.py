"""Warnings about end-of-support dates depend only on the date that the caller passes."""

from datetime import date
from pathlib import Path

import pytest
from click.testing import CliRunner

from aether_infra.aws.config import AwsConfig
from aether_infra.cli.validate import command
from aether_infra.clouds import SECTIONS, load_config_text
from aether_infra.config.keys import keys_of
from aether_infra.config.lifecycle import Expiry, kubernetes_versions

EKS = "[cloud.aws]\ncompute = 'eks'\nkubernetes_version = '1.40'"
ROWS = (
    *kubernetes_versions(
        [("1.4", date(2020, 1, 1)), ("1.40", date(2030, 6, 1)), ("1.41", date(2031, 1, 1))], source=""
    ),
    Expiry(
        key="region",
        pattern="US-.*",
        on=date(2020, 1, 1),
        event="retirement",
        advice="move",
        source="",
        compute=("ec2",),
    ),
)
ADVICE = "(upgrade one minor version at a time; 1.41 is supported until 2031-01-01)"


@pytest.mark.parametrize(
    ("text", "today", "expected"),
    [
        (EKS, date(2030, 3, 2), []),
        (
            EKS,
            date(2030, 3, 3),
            [f'kubernetes_version: "1.40" reaches end of support on 2030-06-01 {ADVICE}'],
        ),
        (
            EKS,
            date(2030, 6, 1),
            [f'kubernetes_version: "1.40" reached end of support on 2030-06-01 {ADVICE}'],
        ),
        (
            "cloud.aws.compute = 'ec2'",
            date(2030, 1, 1),
            ['region: "us-west-2" reached retirement on 2020-01-01 (move)'],
        ),
    ],
)
def test_warns_from_90_days_before_the_date(
    text: str, today: date, expected: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(AwsConfig, "lifecycle", ROWS)
    warnings = load_config_text(text).expiry_warnings(today)
    assert [str(each).removeprefix("cloud.aws.") for each in warnings] == expected


@pytest.mark.parametrize(
    ("cloud", "keys", "version", "end"),
    [
        ("aws", "compute = 'eks'", "1.34", "2026-12-02"),
        ("digitalocean", "", "1.34.1-do.0", "2026-10-27"),
        ("gcp", "project = 'my-project'", "1.34", "2027-01-25"),
    ],
)
def test_warns_of_a_kubernetes_version_past_its_end_of_support(
    cloud: str, keys: str, version: str, end: str
) -> None:
    config = load_config_text(f"[cloud.{cloud}]\n{keys}\nkubernetes_version = '{version}'")
    assert not config.expiry_warnings(date(2026, 1, 1))
    [warning] = config.expiry_warnings(date(2027, 1, 26))
    assert warning.path == f"cloud.{cloud}.kubernetes_version"
    assert end in warning.message


def test_validate_uses_the_given_date(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(AwsConfig, "lifecycle", ROWS)
    path = tmp_path / "aether.toml"
    path.write_text(EKS, encoding="utf-8")
    for today, warns in (("2029-01-01", False), ("2031-01-01", True)):
        result = CliRunner().invoke(command, [str(path), "--date", today], catch_exceptions=False)
        assert ("end of support" in result.output) == warns


@pytest.mark.parametrize("cloud", SECTIONS)
def test_every_entry_has_a_valid_key_and_a_source(cloud: str) -> None:
    section = SECTIONS[cloud]()
    assert [row for row in section.lifecycle if row.key not in keys_of(section) or not row.source] == []
