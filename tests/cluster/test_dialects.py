"""The table of API dialects, in Python and as the shell sees it."""

import subprocess

import pytest
from supervisor_files import read_source

from aether_infra.clouds import load_config_text
from aether_infra.cluster.dialects import ALPHA
from aether_infra.runtime.routes import DIALECT


@pytest.mark.linux
def test_the_shell_gets_the_values_of_the_dialect() -> None:
    script = 'echo "$API_DIALECT|$(printf "$API_DRAIN" node-1)|$API_DROPS_ROUTES"'
    command = ["sh", "-c", read_source(f"api-{ALPHA.name}.sh") + script]
    printed = subprocess.run(command, capture_output=True, text=True, check=True, timeout=30).stdout.strip()
    assert printed == "1.0-alpha|/api/node/drain/node-1|yes"


def test_error_reason_is_one_line_of_either_format() -> None:
    assert ALPHA.error_reason({"error": "not found\n\tat Main"}) == "not found"
    assert (
        DIALECT.error_reason({"title": "Conflict", "status": 409, "detail": "other content"})
        == "other content"
    )
    assert DIALECT.error_reason(["unexpected"]) == ""


@pytest.mark.parametrize(
    ("suffix", "moving"),
    [
        (":1.0.0-rc1-candidate", True),
        (":latest", True),
        ("", True),
        (":1.0.0-rc1-candidate@sha256:" + "0" * 64, False),
        (":1.0.0-alpha", False),
    ],
)
def test_moving_tags_load_with_a_warning(suffix: str, *, moving: bool) -> None:
    config = load_config_text(f'cloud.image = "ghcr.io/pragmaticalabs/aether-node{suffix}"\n[cloud.aws]')
    warnings = [str(each) for each in config.warnings if "floating tag" in str(each)]
    assert config.release.name == "1.0-alpha"
    assert ["1.0.0-alpha" in each for each in warnings] == [True] * moving
