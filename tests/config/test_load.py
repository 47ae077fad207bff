"""Loading a configuration, and deriving the cluster from it."""

import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from aether_infra.aws.config import AwsConfig
from aether_infra.clouds import CLOUDS, load_config, load_config_text
from aether_infra.cluster.cluster import HEAP_PLACEHOLDER
from aether_infra.config.stack_state import state_settings
from aether_infra.errors import ConfigError
from aether_infra.gcp.config import GcpConfig

ROOT = Path(__file__).parents[2]
CONFIGS = sorted([*ROOT.glob("apps/examples/*.toml"), *ROOT.glob("tests/configs/*.toml")])


@pytest.mark.parametrize("path", CONFIGS, ids=lambda path: path.stem)
def test_examples_load_and_their_clusters_have_settings(path: Path) -> None:
    config = load_config(path)
    for section in config.sections.values():
        cluster = config.aether_cluster(section)
        assert (
            tomllib.loads(cluster.settings_file)["cluster"]["nodes"]
            == cluster.core_nodes
            == section.core_nodes
        )


def test_a_file_with_every_cloud_loads() -> None:
    config = load_config(ROOT / "tests/configs/design.toml")
    assert config.clouds == tuple(name for name in CLOUDS if name != "kubernetes")
    aws = config.section(AwsConfig)
    assert (aws.region, aws.min_nodes, aws.max_nodes, aws.ecr_repository) == (
        "us-west-2",
        3,
        10,
        "aether-node",
    )
    assert config.section("gcp") is config.section(GcpConfig)


@pytest.mark.further
def test_loading_needs_no_cdktf_and_no_cloud_sdk() -> None:
    script = "import sys; from aether_infra.clouds import load_config; load_config(sys.argv[1]); print(*sys.modules)"
    command = [sys.executable, "-c", script, str(ROOT / "tests/configs/design.toml")]
    modules = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stdout.split()
    assert not {"cdktf", "constructs", "jsii", "boto3", "azure", "google", "oci", "kubernetes"} & set(modules)


@pytest.mark.parametrize(
    ("cluster", "aws", "expected"),
    [
        ("", "", (3, 3, 3)),
        ("nodes = 5", "", (5, 5, 5)),
        ("", "min_nodes = 5", (5, 5, 5)),
        ("", "spot = false", (3, 3, 3)),
        ("", "spot = true", (3, 3, 10)),
        ("", "[cloud.scaling]\ncpu_target_percent = 60", (3, 3, 10)),
        ("", '[cloud.manager]\nenabled = true\nimage = "manager:1"', (3, 3, 10)),
        ("", '[cloud]\nworker_mode = "standalone"', (3, 3, 10)),
        ("", "min_nodes = 6", (5, 6, 10)),
        ("", "min_nodes = 12", (7, 12, 12)),
        ("nodes = 3", "max_nodes = 3", (3, 3, 3)),
        ('version = "1.0.0-rc4"', '[cloud]\nimage = "acme.io/node:1"', (3, 3, 3)),
    ],
)
def test_node_counts_default_from_each_other(cluster: str, aws: str, expected: tuple[int, int, int]) -> None:
    section = load_config_text(f"[cluster]\n{cluster}\n[cloud.aws]\n{aws}").section(AwsConfig)
    assert (section.core_nodes, section.min_nodes, section.max_nodes) == expected


@pytest.mark.parametrize(
    ("aws", "size", "heap"),
    [
        ("", (2048, 4096), 3072),
        ("cpu = 512", (512, 2048), 1536),
        ("memory_mib = 8192", (2048, 8192), 6144),
        ("memory_mib = 2048", (1024, 2048), 1536),
        ('compute = "eks"', None, 1536),
        ('compute = "ec2"', None, HEAP_PLACEHOLDER),
    ],
)
def test_task_size_and_heap_default_from_each_other(
    aws: str, size: tuple[int, int] | None, heap: int | str
) -> None:
    config = load_config_text(f"[cloud.aws]\n{aws}")
    section = config.section(AwsConfig)
    assert size is None or (section.cpu, section.memory_mib) == size
    assert config.aether_cluster(section).heap_mib == heap


def test_node_settings_exclude_cloud_and_keep_their_environment_references() -> None:
    text = """
        cluster.name = "${env:NAME}"
        cloud = { aws = {}, secrets.PASSWORD = "arn:aws:ssm:us-west-2:123456789012:parameter/db" }
        database.password = "${env:PASSWORD}"
    """
    config = load_config_text(text, environment={"NAME": "shop"})
    assert config.settings == {"cluster": {"name": "shop"}, "database": {"password": "${env:PASSWORD}"}}
    assert config.aether_cluster(config.section("aws")).settings == config.settings


def test_health_check_paths_override_the_release_unless_no_release_serves_them() -> None:
    health = '[cloud.health]\nliveness_path = "/health"\nreadiness_path = "/custom"\n'
    release = load_config_text(f"{health}[cloud.aws]").release
    assert (release.liveness_path, release.readiness_path) == ("/health/live", "/custom")


def test_messages_redact_environment_values() -> None:
    text = 'cloud = { domain = "${env:S}", aws = { region = "${env:S}", kms_key_arn = "arn:aws:${env:S}" } }'
    with pytest.raises(ConfigError) as caught:
        load_config_text(text, environment={"S": 'Correct "Horse"'})
    assert "Horse" not in str(caught.value)
    assert '"${env:S}"' in str(caught.value)


@pytest.mark.parametrize("value", ["10.0.0.0/8, hunter2", '["10.0.0.0/8", "hunter2"]'])
def test_messages_redact_the_items_of_a_list_from_the_environment(value: str) -> None:
    with pytest.raises(ConfigError) as caught:
        load_config_text('cloud.aws.allowed_cidrs = "${env:S}"', environment={"S": value})
    assert "allowed_cidrs[1]" in str(caught.value)
    assert "hunter2" not in str(caught.value)


def test_rejects_a_secret_that_the_scripts_would_overwrite() -> None:
    arn = "arn:aws:ssm:us-west-2:123456789012:parameter/x"
    text = f'cloud = {{ aws = {{}}, secrets = {{ PATH = "{arn}", AETHER_API_KEY = "{arn}" }} }}'
    with pytest.raises(ConfigError) as caught:
        load_config_text(text)
    assert [each.path for each in caught.value.problems] == ["cloud.secrets.PATH"]
    load_config_text(text.replace("PATH", "LICENSE"))


def test_warns_about_placeholder_values() -> None:
    text = """
        cloud.provider = "gcp"
        cloud.domain = "shop.example.com"
        cloud.tags.team = "shop"
        [cloud.gcp]
        project = "my-project"
        region = "us-central1"
        allowed_cidrs = ["10.0.0.0/8", "198.51.100.0/24"]
    """
    (warning,) = [str(each) for each in load_config_text(text).warnings if "placeholder" in each.message]
    places = "cloud.domain, cloud.gcp.project and cloud.gcp.allowed_cidrs[1]"
    assert warning == f"contains placeholder values in {places} (use your own)"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('cluster.name = "x"', "cloud: is missing (add a table such as [cloud.aws])"),
        ("cloud = 3", "cloud: must be a table, got 3"),
        ("[clud.aws]", "cloud: is missing (is [clud] a typo?)"),
        ("cloud.protect = true", "cloud: does not configure any cloud (add a table such as [cloud.aws])"),
        (
            "[cloud.aws]\n[cloud.gcp]\nproject = 'my-project'",
            "cloud.provider: is required because the file has tables for",
        ),
        ("cloud = { provider = 'gcp', aws = {} }", "cloud.gcp: is missing, but cloud.provider is"),
        ("cloud.state.stacks.aws = {}", "cloud: does not configure any cloud"),
        ("[cloud.gcp]", "cloud.gcp.project: is required (it must be a project ID, such as"),
        ("x = " + "[" * 5000, "is nested more than 30 levels deep"),
        ("x." * 900 + "x = 1", "is nested more than 30 levels deep"),
        ("x = 1\n" * 50_000, "is larger than 256 KiB"),
        ("x.y = '" + "x" * 13000 + "'\n[cloud.aws]", "the tables for the nodes take 13"),
    ],
)
def test_an_unusable_file_gets_exactly_one_problem(text: str, message: str) -> None:
    with pytest.raises(ConfigError) as caught:
        load_config_text(text)
    (problem,) = caught.value.problems
    assert str(problem).startswith(message)


@pytest.mark.parametrize(
    ("name", "content", "message"),
    [
        ("none.toml", b"", "cannot be read: no such file or directory"),
        ("", b"", "cannot be read: is a directory"),
        (
            "here.toml",
            "# ä".encode("latin-1"),
            "is not valid UTF-8: line 1 contains the byte 0xe4 (save it as UTF-8)",
        ),
    ],
)
def test_reports_an_unreadable_file(tmp_path: Path, name: str, content: bytes, message: str) -> None:
    (tmp_path / "here.toml").write_bytes(content)
    with pytest.raises(ConfigError) as caught:
        load_config(tmp_path / name)
    assert (caught.value.source, str(caught.value.problems[0])) == (str(tmp_path / name), message)


def test_retiring_nodes_reach_the_cluster() -> None:
    config = load_config_text("cluster.nodes = 5\ncloud.retiring_nodes = 2\n[cloud.aws]")
    assert config.aether_cluster(config.section("aws")).staying_nodes == 3


def test_each_workspace_stays_in_the_project() -> None:
    state = 'cloud.state = { backend = "cloud", workspaces = { name = "shop", project = "retail" } }'
    settings = state_settings(load_config_text(f"{state}\n[cloud.digitalocean]"), "digitalocean", "-workload")
    assert settings["workspaces"] == {"name": "shop-digitalocean-workload", "project": "retail"}


@pytest.mark.timeout(60)
@pytest.mark.parametrize(
    ("start", "repeated", "end"),
    [
        ("cpu = 0x", "f", ""),
        ("a = ", "1,", ""),
        ("a =", " ", "b c"),
        ("[", "a.", "a]"),
        ('region = "', "<", '"'),
    ],
)
def test_a_very_long_invalid_line_does_not_hang_the_parser(start: str, repeated: str, end: str) -> None:
    with pytest.raises(ConfigError):
        load_config_text(f"[cloud.aws]\n{start}{repeated * (250_000 // len(repeated))}{end}")


def test_cloud_environment_reaches_the_nodes_verbatim() -> None:
    config = load_config_text(
        'database.host = "${env:DB_HOST}"\n[cloud.aws]\n[cloud.environment]\nDB_HOST = "db"\nMOTD = "a $b\\n\'c\'"'
    )
    variables = config.aether_cluster(config.section("aws")).environment("peers")
    assert (variables["DB_HOST"], variables["MOTD"]) == ("db", "a $b\n'c'")
