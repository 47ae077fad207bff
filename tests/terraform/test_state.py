"""The location of each stack's state, on every backend."""

import json
import re
from itertools import combinations
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformLocal, TerraformOutput

from aether_infra.aws.config import AwsConfig
from aether_infra.clouds import load_config_text
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.stack_state import state_settings
from aether_infra.errors import ConfigError
from aether_infra.review.changes import review_change
from aether_infra.synth import render_stacks
from aether_infra.terraform.stack import ClusterStack

BACKENDS = {
    "azurerm": 'storage_account_name = "states"\ncontainer_name = "terraform"',
    "cloud": 'organization = "acme"\nworkspaces = { name = "orders" }',
    "consul": 'path = "aether"',
    "cos": 'bucket = "states"\nregion = "ap-guangzhou"',
    "gcs": 'bucket = "states"\nprefix = "orders"',
    "http": 'address = "https://example.com/orders"\nlock_address = "https://example.com/orders/lock"',
    "local": 'path = "orders.tfstate"',
    "oss": 'bucket = "states"',
    "pg": 'schema_name = "orders"',
    "remote": 'organization = "acme"\nworkspaces = { prefix = "orders-" }',
    "s3": 'bucket = "states"\nkey = "team/orders.tfstate"',
}
SERVER = "https://states.test/"
PARTS = ("", "-workload")
SAMPLE = """
[cloud]
provider = "aws"
[cloud.aws]
region = "eu-west-1"
[cloud.digitalocean]
region = "fra1"
[cloud.state]
backend = "{}"
{}
"""


@pytest.mark.parametrize("backend", BACKENDS)
def test_a_stack_reads_the_state_of_another(backend: str, tmp_path: Path) -> None:
    config = load_config_text(SAMPLE.format(backend, BACKENDS[backend]))
    app = App(outdir=str(tmp_path))
    infrastructure = ClusterStack(app, "aws", config, AwsConfig)
    workload = ClusterStack(app, "aws-workload", config, AwsConfig, part="-workload")
    endpoint = TerraformLocal(infrastructure, "endpoint", "https://example.com").as_string
    TerraformOutput(workload, "endpoint", value=endpoint)
    app.synth()
    written, read = (
        json.loads((tmp_path / "stacks" / name / "cdk.tf.json").read_text("utf-8"))
        for name in ("aws", "aws-workload")
    )
    own = written["terraform"].get("cloud") or written["terraform"]["backend"][backend]
    assert own.items() >= config.cloud.state.settings.items()
    assert read["data"]["terraform_remote_state"]["aws"]["config"] == own
    output = read["output"]["endpoint"]["value"].removeprefix("${data.terraform_remote_state.aws.outputs.")
    assert written["output"][output.removesuffix("}")]["value"] == "${local.endpoint}"


@pytest.mark.parametrize("named", [True, False])
@pytest.mark.parametrize("backend", BACKENDS)
def test_every_stack_has_its_own_state(backend: str, named: bool) -> None:  # noqa: FBT001 - a parameter
    lines = BACKENDS[backend].splitlines()
    location = ("key", "path", "prefix", "schema_name", "workspaces")
    unnamed = "\n".join(
        line for line in lines if not line.startswith(location) or backend in {"cloud", "consul", "remote"}
    )
    config = load_config_text(SAMPLE.format(backend, BACKENDS[backend] if named else unnamed))
    stacks = [("aws", ""), ("aws", "-workload"), ("digitalocean", ""), ("digitalocean", "-workload")]
    states: list[dict[str, Any]] = [state_settings(config, cloud, part) for cloud, part in stacks]
    assert all(one != other for one, other in combinations(states, 2))


def test_names_stay_readable() -> None:
    config = load_config_text(SAMPLE.format("s3", BACKENDS["s3"]))
    assert state_settings(config, "digitalocean", "-workload") == {
        "bucket": "states",
        "encrypt": True,
        "key": "team/orders-digitalocean-workload.tfstate",
        "region": "eu-west-1",
        "use_lockfile": True,
    }
    config = load_config_text(SAMPLE.format("http", BACKENDS["http"]))
    assert state_settings(config, "digitalocean") == {
        "address": "https://example.com/orders-digitalocean",
        "lock_address": "https://example.com/orders-digitalocean/lock",
    }


@pytest.mark.further
def test_a_workload_reads_its_infrastructure_in_the_organization_of_the_environment(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    text = '[cloud.digitalocean]\n[cloud.state]\nbackend = "cloud"\nworkspaces = { name = "orders" }'
    assert "cloud.state.organization" in [each.path for each in load_config_text(text).warnings]
    monkeypatch.setenv("TF_CLOUD_ORGANIZATION", "acme")
    config = load_config_text(text)
    assert "cloud.state.organization" not in [each.path for each in config.warnings]
    [source] = render_stacks([config])["digitalocean-workload"]["data"]["terraform_remote_state"].values()
    assert source["config"]["organization"] == "acme"


def test_a_suffix_never_lands_in_a_query_and_an_old_state_stays_reachable() -> None:
    old = "https://states.test/orders?team=a-digitalocean-workload"
    text = (
        '[cloud.digitalocean]\n[cloud.state]\nbackend = "http"\naddress = "https://states.test/orders?team=a"'
    )
    with pytest.raises(ConfigError, match=re.escape(f'if it is already deployed, use "{old}"')):
        load_config_text(text)
    config = load_config_text(f'{text}\nstacks.digitalocean-workload.address = "{old}"')
    assert state_settings(config, "digitalocean", "-workload") == {"address": old}


def load_eks(state: str) -> AetherConfig:
    return load_config_text(f'cluster.name = "shop"\ncloud.aws.compute = "eks"\n[cloud.state]\n{state}')


def list_warnings(config: AetherConfig) -> list[str]:
    return [str(each) for each in config.warnings if each.path.startswith("cloud.state")]


@pytest.mark.parametrize(
    ("lines", "variables", "expected"),
    [
        # The pipeline's variables are for the file's address, or for another state.
        ("", {"LOCK_ADDRESS": "shop/lock"}, [None, "shop-aws-workload/lock"]),
        ("", {"ADDRESS": "main", "LOCK_ADDRESS": "main/lock"}, ["shop/lock", "shop-aws-workload/lock"]),
        ("", {"LOCK_ADDRESS": "shop"}, [None, "shop-aws-workload"]),
        ("", {"LOCK_ADDRESS": "shop-aws-workload/lock"}, [None, None]),
        ("", {}, [None, None]),
        ('lock_address = "@shop/lock"', {"LOCK_ADDRESS": "x"}, ["shop/lock", "shop-aws-workload/lock"]),
        # A stack's own address.
        (
            'lock_address = "@shop/lock"\nstacks.aws.address = "@net"',
            {},
            ["net/lock", "shop-aws-workload/lock"],
        ),
        ('stacks.aws-workload.address = "@pods"', {"LOCK_ADDRESS": "shop/lock"}, [None, "pods/lock"]),
        ('stacks.aws-workload.lock_address = "@mine"', {"LOCK_ADDRESS": "shop/lock"}, [None, "mine"]),
    ],
)
def test_each_stack_locks_its_own_state(
    lines: str, variables: dict[str, str], expected: list[str | None], monkeypatch: pytest.MonkeyPatch
) -> None:
    text = f'backend = "http"\naddress = "@shop"\n{lines}'.replace("@", SERVER)
    addresses = [state_settings(load_eks(text), "aws", part)["address"] for part in PARTS]
    for name, value in variables.items():
        monkeypatch.setenv(f"TF_HTTP_{name}", SERVER + value)
    config = load_eks(text)
    settings = [state_settings(config, "aws", part) for part in PARTS]
    assert [each.get("lock_address") for each in settings] == [each and SERVER + each for each in expected]
    assert [each["address"] for each in settings] == addresses
    assert list_warnings(config) == []


def test_a_lock_next_to_the_state_follows_it() -> None:
    config = load_eks(
        f'backend = "http"\naddress = "{SERVER}a/state"\nunlock_address = "{SERVER}a/unlock"\n'
        f'stacks.aws-workload.address = "{SERVER}b/state"'
    )
    assert state_settings(config, "aws", "-workload")["unlock_address"] == f"{SERVER}b/unlock"


def test_a_lock_that_cannot_be_derived_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TF_HTTP_LOCK_ADDRESS", "https://locks.test/1")
    text = f'backend = "http"\naddress = "{SERVER}shop"\n'
    with pytest.raises(ConfigError) as caught:
        load_eks(text)
    [problem] = caught.value.problems
    assert str(problem) == (
        "cloud.state.stacks.aws-workload: may lock another state: its address does not match TF_HTTP_LOCK_ADDRESS "
        "(set lock_address in this table)"
    )
    assert list_warnings(load_eks(f'{text}stacks.aws-workload.lock_address = "https://locks.test/2"')) == []


def test_another_lock_is_not_another_state() -> None:
    old, new = ({"terraform": {"backend": {"http": {"address": "a", "lock_address": each}}}} for each in "ab")
    assert not review_change({"aws": old}, {"aws": new})["aws"].findings


def test_tags_select_the_workspace_of_an_only_stack() -> None:
    config = load_config_text(
        'cloud.state = { backend = "cloud", workspaces.tags = ["a"] }\n[cloud.kubernetes]'
    )
    assert state_settings(config, "kubernetes", "-workload") == {"workspaces": {"tags": ["a"]}}
    assert list_warnings(config) == []


@pytest.mark.parametrize("tags", ["", ', tags = ["a"]', ', tags = { team = "a" }'])
def test_several_stacks_get_named_workspaces(tags: str) -> None:
    config = load_eks(
        f'backend = "cloud"\norganization = "acme"\nworkspaces = {{ project = "retail"{tags} }}'
    )
    assert [state_settings(config, "aws", part)["workspaces"] for part in PARTS] == [
        {"project": "retail", "name": f"shop-aws{part}"} for part in PARTS
    ]
    assert ('"shop-aws" and "shop-aws-workload"' in "".join(list_warnings(config))) == bool(tags)


@pytest.mark.parametrize(
    ("others", "name", "value"),
    [
        ('backend = "consul"\npath = "shop"', "address", "consul.internal:8500"),
        ('backend = "gcs"\nbucket = "states"', "credentials", "/run/secrets/deployer.json"),
        ('backend = "pg"', "conn_str", "postgres://db.internal/states?sslmode=require"),
    ],
)
def test_a_documented_argument_reaches_every_stack(others: str, name: str, value: str) -> None:
    config = load_eks(f'{others}\n{name} = "{value}"')
    assert [state_settings(config, "aws", part)[name] for part in PARTS] == [value, value]
