"""Environment references, misspelled names, and HTTP state addresses."""

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.config.stack_state import state_settings
from aether_infra.errors import ConfigError

STAGES = """
cluster = { name = "shop-${env:STAGE}", nodes = "${env:NODES}" }
cloud.protect = "${env:PROTECT}"
cloud.aws = { max_nodes = "${env:MAX}", allowed_cidrs = "${env:CIDRS}" }
"""
ENVIRONMENT = {"STAGE": "1", "NODES": "5", "PROTECT": "False", "MAX": "12", "CIDRS": ""}
HTTP = """
[cloud.state]
backend = "http"
address = "https://states.test/prod/state"
lock_address = "https://states.test/prod/lock"
"""


@pytest.mark.parametrize("cidrs", ["10.0.0.0/8, 192.168.0.0/16", '["10.0.0.0/8", "192.168.0.0/16"]'])
def test_numbers_booleans_and_lists_come_from_the_environment(cidrs: str) -> None:
    assert load_config_text(STAGES, environment=ENVIRONMENT | {"CIDRS": cidrs}) == load_config_text("""
        cluster = { name = "shop-1", nodes = 5 }
        cloud.protect = false
        cloud.aws = { max_nodes = 12, allowed_cidrs = ["10.0.0.0/8", "192.168.0.0/16"] }
    """)


def test_a_table_from_the_environment_keeps_its_case() -> None:
    config = load_config_text('cloud.tags = "${env:T}"\n[cloud.aws]', environment={"T": '{"Team": "Blue"}'})
    assert config.cloud.tags == {"Team": "Blue"}


def test_an_invalid_value_is_reported_with_its_variable() -> None:
    with pytest.raises(ConfigError) as caught:
        load_config_text(STAGES, environment=ENVIRONMENT | {"PROTECT": "fals"})
    assert list(map(str, caught.value.problems)) == [
        'cloud.protect: must be true or false, got "${env:PROTECT}"'
    ]


@pytest.mark.parametrize(
    ("line", "path", "hints"),
    [
        ("state.backend = 's3'", "state", ["did you mean [cloud.state]?"]),
        ("aws.region = 'eu-west-1'", "aws", ["did you mean [cloud.aws]?"]),
        ("databse.port = 1", "databse", ['did you mean "database"?']),
        ("node.heap_size = '1g'", "node.heap_size", ['did you mean "heap"?']),
        ("database.hots = 'db'", "database.hots", ['did you mean "host"?']),
        ("database.reports.pasword = ''", "database.reports.pasword", ['did you mean "password"?']),
        ("database.poolconfig.io_threads = 1", "database.poolconfig", ['did you mean "pool_config"?']),
        (
            "database.pool_config.iothreads = 1",
            "database.pool_config.iothreads",
            ['did you mean "io_threads"?'],
        ),
        (
            "timeouts.swim.probe_timout = '1s'",
            "timeouts.swim.probe_timout",
            ['did you mean "probe_timeout"?'],
        ),
        ("database.reports.port = 1", "database.reports", []),
        ("database.properties.hosts = 'db'", "database.properties.hosts", []),
        ("database.flavor = 'x'", "database.flavor", []),
        ("shop.hots = 'x'", "shop.hots", []),
        ("database.port = 1", "database", []),
        ("shop.title = 'x'", "shop", []),
    ],
)
def test_a_misplaced_or_misspelled_name_gets_a_warning(line: str, path: str, hints: list[str]) -> None:
    config = load_config_text(f"{line}\n[cloud.aws]", safeguards=False)  # They reject `database.properties`.
    assert [each.hint for each in config.warnings if each.path == path] == hints


def test_the_only_stack_uses_an_http_endpoint_as_written() -> None:
    config = load_config_text(f"[cloud.kubernetes]{HTTP}")
    assert state_settings(config, "kubernetes", "-workload") == config.cloud.state.settings


def test_a_second_stack_can_have_its_own_address() -> None:
    text, own = (
        f"cloud.aws.compute = 'eks'{HTTP}",
        "stacks.aws-workload.address = 'https://states.test/pods/state'",
    )
    assert "cloud.state.address" in {each.path for each in load_config_text(text).warnings}
    config = load_config_text(text + own)
    assert "cloud.state.address" not in {each.path for each in config.warnings}
    assert state_settings(config, "aws", "-workload")["address"] == "https://states.test/pods/state"
