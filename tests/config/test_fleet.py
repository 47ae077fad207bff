"""Configurations that are deployed side by side."""

from pathlib import Path

import pytest

from aether_infra.clouds import load_config_text
from aether_infra.config.fleet import check_fleet
from aether_infra.synth import load_configs

DIGITALOCEAN = """
[cloud.digitalocean]
vpc_cidr = "10.90.0.0/20"
pod_cidr = "10.91.0.0/16"
service_cidr = "10.92.0.0/19"
create_registry = false
registry_name = "images"
"""
AZURE = "[cloud.azure]\nsubscription_id = '00000000-0000-0000-0000-000000000000'"
PRODUCTION = "[cloud.kubernetes]\ncontext = 'production'"
SHARED_GKE = """
[cloud.gcp]
project = "my-project"
network = "shared"
subnetwork = "nodes"
pod_range = "pods"
service_range = "services"
"""


def conflicts(one: str, other: str) -> list[str]:
    """The paths of the conflicts between two configurations, which are reported for the second one."""
    configs = [
        load_config_text(text, source=name) for text, name in ((one, "one.toml"), (other, "other.toml"))
    ]
    errors = check_fleet(configs)
    assert all(error.source == "other.toml" and "one.toml" in str(error) for error in errors)
    return [problem.path for error in errors for problem in error.problems]


@pytest.mark.parametrize(
    "state",
    [
        "{ backend = 's3', bucket = 'b', key = 'aether.tfstate' }",
        "{ backend = 'gcs', bucket = 'b', prefix = 'aether' }",
        "{ backend = 'local', path = 'aether.tfstate' }",
        "{ backend = 'http', address = 'https://example.com/state' }",
        "{ backend = 'remote', organization = 'o', workspaces = { name = 'aether' } }",
    ],
)
def test_rejects_two_files_that_share_a_state(state: str) -> None:
    text = f"cloud = {{ aws = {{}}, state = {state} }}"
    assert conflicts(f"cluster.name = 'prod'\n{text}", f"cluster.name = 'staging'\n{text}") == ["cloud.state"]


@pytest.mark.parametrize(
    ("one", "other"),
    [
        (
            "{ backend = 's3', bucket = 'b' }",
            "{ backend = 's3', bucket = 'b', key = 'aether/prod/aws.tfstate' }",
        ),
        ("{ path = 'aether.tfstate' }", "{ path = './aether.tfstate' }"),
    ],
)
def test_detects_a_shared_state_that_is_spelled_differently(one: str, other: str) -> None:
    texts = [
        f"cluster.name = '{name}'\ncloud = {{ aws = {{}}, state = {state} }}"
        for name, state in (("prod", one), ("staging", other))
    ]
    assert conflicts(*texts) == ["cloud.state"]


def test_files_that_share_only_a_bucket_get_separate_states() -> None:
    text = "cloud = { aws = {}, state = { backend = 's3', bucket = 'b' } }"
    assert not conflicts(f"cluster.name = 'prod'\n{text}", f"cluster.name = 'staging'\n{text}")


@pytest.mark.parametrize(
    ("one", "other", "paths"),
    [
        ("[cloud.aws]", "[cloud.aws]", ["cluster.name"]),
        ("[cloud.aws]", "[cloud.digitalocean]", []),
        ("[cloud.kubernetes]", "cluster.name = 'b'\n[cloud.kubernetes]", ["cloud.kubernetes.namespace"]),
        *(
            (PRODUCTION, f"cluster.name = 'b'\n{other}", paths)
            for other, paths in (
                (PRODUCTION, ["cloud.kubernetes.namespace"]),
                (f"{PRODUCTION}\nnamespace = 'b'", []),
                (f"{PRODUCTION}\nkubeconfig = '/other'", []),
                (PRODUCTION.replace("production", "staging"), []),
            )
        ),
        (
            "[cloud.digitalocean]",
            "cluster.name = 'b'\n[cloud.digitalocean]",
            [
                f"cloud.digitalocean.{key}"
                for key in ("vpc_cidr", "pod_cidr", "service_cidr", "create_registry")
            ],
        ),
        ("[cloud.digitalocean]", f"cluster.name = 'b'\n{DIGITALOCEAN}", []),
        (SHARED_GKE, f"cluster.name = 'b'\n{SHARED_GKE}", []),
        (
            f"{SHARED_GKE}\nmaster_cidr = '172.16.0.0/28'",
            f"cluster.name = 'b'\n{SHARED_GKE}\nmaster_cidr = '172.16.0.0/28'",
            ["cloud.gcp.master_cidr"],
        ),
        (
            f"{SHARED_GKE}\nartifact_repository = 'images'",
            f"cluster.name = 'b'\n{SHARED_GKE}\nartifact_repository = 'images'",
            ["cloud.gcp.artifact_repository"],
        ),
        (
            f"{AZURE}\nresource_group = 'aether-rg'",
            f"cluster.name = 'b'\n{AZURE}\nresource_group = 'aether-rg'",
            ["cloud.azure.resource_group"],
        ),
    ],
)
def test_names_and_cidr_ranges_must_be_unique(one: str, other: str, paths: list[str]) -> None:
    assert conflicts(one, other) == paths


GOOGLE = "[cloud.gcp]\nproject = 'my-project'\n"


@pytest.mark.parametrize(
    ("text", "path"),
    [
        (
            f"{GOOGLE}service_account = 'VALUE-machines@my-project.iam.gserviceaccount.com'",
            "cloud.gcp.service_account",
        ),
        ("cloud.domain = 'VALUE.example.com'\n[cloud.aws]", "cloud.domain"),
    ],
)
def test_rejects_a_shared_setting_until_each_cluster_has_its_own(
    text: str, path: str, tmp_path: Path
) -> None:
    def find_errors(value: str) -> list[str]:
        files = [tmp_path / f"{name}.toml" for name in ("shop", "staging")]
        for file in files:
            content = f"cluster.name = 'NAME'\n{text}".replace("VALUE", value)
            file.write_text(content.replace("NAME", file.stem), "utf-8")
        configs = load_configs(files, safeguards=False)
        return [
            each.path
            for error in check_fleet(configs)
            for each in error.problems
            if "shop.toml" in each.message
        ]

    assert find_errors("shared") == [path]
    assert find_errors("NAME") == []
