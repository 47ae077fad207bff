"""The table of API dialects, in Python and as the shell sees it."""

import subprocess

import pytest
from supervisor_files import read_source

from aether_infra.clouds import load_config_text
from aether_infra.cluster.dialects import ALPHA, DIALECTS, RC4, Dialect, identify

SERVED = {
    "1.0-alpha": ["/api/status", "/api/node/routes"],
    "1.0-rc1": ["/api/nodes/status", "/api/whoami"],
    "1.0-rc3": ["/api/v1/nodes/status", "/api/v1/whoami"],
    "1.0-rc4": ["/api/v1/nodes/status", "/api/v1/whoami", "/api/v1/warnings"],
    "": ["/health/live", "/api/v2/whoami"],
}


@pytest.mark.parametrize("name", SERVED)
def test_a_dialect_is_identified_by_its_probe(name: str) -> None:
    dialect = identify(SERVED[name].__contains__)
    assert (dialect.name if dialect else "") == name


@pytest.mark.parametrize("dialect", DIALECTS, ids=lambda dialect: dialect.name)
@pytest.mark.linux
def test_the_shell_gets_the_values_of_one_dialect(dialect: Dialect) -> None:
    script = 'echo "$API_DIALECT|$(printf "$API_DRAIN" node-1)|${API_WRITE_ONCE}"'
    command = ["sh", "-c", read_source(f"api-{dialect.name}.sh") + script]
    printed = subprocess.run(command, capture_output=True, text=True, check=True, timeout=30).stdout.strip()
    assert printed == f"{dialect.name}|{dialect.routes.drain.format('node-1')}|{'yes' * dialect.write_once}"


def test_every_dialect_has_its_own_probe() -> None:
    assert len({dialect.probe for dialect in DIALECTS}) == len(DIALECTS)


def test_error_reason_is_one_line_of_either_format() -> None:
    assert ALPHA.error_reason({"error": "not found\n\tat Main"}) == "not found"
    assert (
        RC4.error_reason({"title": "Conflict", "status": 409, "detail": "other content"}) == "other content"
    )
    assert RC4.error_reason(["unexpected"]) == ""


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
