"""The repairs reach the nodes wherever they can, and are never left out in silence."""

from __future__ import annotations

import json
import tomllib
from pathlib import Path
from typing import Any

import pytest
import tomli_w
from aether_infra.cluster.repairs import AGENT, ARCHIVES, encode_repairs
from cdktf import App, TerraformStack
from node_blocks import CARRIERS, list_blocks, read_with_references
from ordinary_settings import ORDINARY_VARIABLES, list_ordinary_secrets

from aether_infra.aws import FargateCluster
from aether_infra.clouds import load_config_text
from aether_infra.cluster.api_keys import KEY_VARIABLES
from aether_infra.cluster.markers import REPAIRS_VARIABLE
from aether_infra.cluster.releases import DEFAULT_IMAGE
from aether_infra.config.summary import (
    HAS_REPAIRS,
    REPAIRS_OFF,
    SUMMARY_OUTPUT,
    describe_omission,
)
from aether_infra.review.changes import review_change
from configs import ROOT, weekly_except, with_workers

OMITTED_REPAIRS = describe_omission(AGENT)
DROPLETS = ROOT / "apps/examples/digitalocean-vm.toml"
NO_STORE = "Droplets have no store for them: use DOKS, or turn `repairs` off to accept that"
EXAMPLES = sorted({*ROOT.glob("apps/examples/*.toml")} - {DROPLETS})
PLAIN_EXAMPLES = [each for each in EXAMPLES if "secrets" not in each.read_text("utf-8")]
LIMITED = {"aws-production", "aws-ec2", "azure-vm", "gcp-vm", "kubernetes", "oracle-vm"}
"""One example for each way in which the repairs reach a node."""
PASSWORDS = {
    "aws": "arn:aws:secretsmanager:{}:123456789012:secret:shop/db-AbCdEf:password::",
    "azure": "https://shop-secrets.vault.azure.net/secrets/db-password",
    "gcp": "projects/my-project/secrets/shop-db/versions/latest",
    "kubernetes": "kubernetes:database/password",
    "oracle": "ocid1.vaultsecret.oc1.eu-frankfurt-1.amaaaaaaexamplesecret",
}
OWN_KEYS = {name: f"arn:aws:ssm:eu-west-1:123456789012:parameter/{name}" for name in KEY_VARIABLES}


def assert_all_nodes_get_them(stacks: dict[str, Any]) -> None:
    blocks = {address: block for address, block in list_blocks(stacks).items() if "policy" not in address}
    nodes = [each for each in blocks if each.startswith(CARRIERS) and "manager" not in each]
    assert nodes
    for node in nodes:
        text = read_with_references(blocks, node)
        # A Fargate task may get the agent in two parts.
        ends = [end for each in ARCHIVES for end in (each.encode()[:1000], each.encode()[-1000:])]
        assert all(each in text for each in ends), node
    summary = stacks[max(stacks)]["output"][SUMMARY_OUTPUT]["value"]
    assert {summary[each.name] for each in ARCHIVES} == {HAS_REPAIRS}


@pytest.mark.emulated
@pytest.mark.parametrize("path", EXAMPLES, ids=lambda path: path.stem)
def test_every_example_gets_them(synthesize: Any, path: Path) -> None:
    assert_all_nodes_get_them(synthesize(path.read_text("utf-8")))


@pytest.mark.emulated
@pytest.mark.parametrize("path", weekly_except(LIMITED, EXAMPLES))
def test_they_fit_beside_workers_the_proxy_and_a_database(synthesize: Any, path: Path) -> None:
    tables = tomllib.loads(with_workers(path))
    cloud = tables["cloud"]
    cloud |= {"worker_mode": "standalone", "max_concurrent_requests": 64}
    if cloud.get("image") == DEFAULT_IMAGE:
        cloud["image"] = "example.com/node:1.0.0-alpha"
    url = "jdbc:postgresql://shop.c9akciq32xyz.eu-west-1.rds.example.com:5432/shop?sslmode=verify-full"
    tables.setdefault("database", {"jdbc_url": url, "username": "shop", "password": "${env:DB_PASSWORD}"})
    [section] = load_config_text(path.read_text("utf-8")).sections.values()
    store = section.cloud if section.compute in {"ec2", "fargate", "vm"} else "kubernetes"
    cloud.setdefault("secrets", {}).setdefault(
        "DB_PASSWORD", PASSWORDS[store].format(getattr(section, "region", ""))
    )
    assert_all_nodes_get_them(synthesize(tomli_w.dumps(tables)))


@pytest.mark.emulated
@pytest.mark.parametrize("path", weekly_except({*LIMITED, "aws"} - {"aws-production"}, PLAIN_EXAMPLES))
def test_they_fit_beside_8_kb_of_settings_and_30_secrets(synthesize: Any, path: Path) -> None:
    tables = tomllib.loads(with_workers(path))
    [section] = load_config_text(path.read_text("utf-8")).sections.values()
    store = section.cloud if section.compute in {"ec2", "fargate", "vm"} else "kubernetes"
    secrets = list_ordinary_secrets(store, getattr(section, "region", ""))
    tables["cloud"] |= {"environment": ORDINARY_VARIABLES, "secrets": secrets}
    assert_all_nodes_get_them(synthesize(tomli_w.dumps(tables)))


@pytest.mark.further
def test_the_review_warns_once_that_the_nodes_lack_them(synthesize: Any) -> None:
    text = DROPLETS.read_text("utf-8")
    default = synthesize(text)
    off = synthesize(text.replace("[cloud]\n", "[cloud]\nrepairs = false\n"))
    assert encode_repairs() not in json.dumps(default)
    for old, new, warnings in (
        (off, default, [OMITTED_REPAIRS]),
        (default, default, []),
        (default, off, [REPAIRS_OFF]),
        (off, off, []),
    ):
        findings = [each.message for review in review_change(old, new).values() for each in review.findings]
        about_roles = [each for each in findings if "role checks can be skipped" in each]
        assert [each.removesuffix(f". {NO_STORE}") for each in about_roles] == warnings


@pytest.mark.further
@pytest.mark.parametrize(
    ("arguments", "stored_in", "remedy"),
    [
        pytest.param({}, "secret_string_wo", "", id="a read-only plan needs no new permission"),
        pytest.param({"repairs": False}, "", "", id="off"),
        pytest.param({"secrets": OWN_KEYS}, "", "Set `repairs` to true", id="no store"),
        pytest.param({"secrets": OWN_KEYS, "repairs": True}, "secret_string", "", id="the remedy"),
        pytest.param(
            {"secrets": OWN_KEYS, "environment": {"A": "x" * 30_000}}, "secret_string", "", id="stored before"
        ),
    ],
)
def test_fargate_uses_no_new_service_unless_asked(
    arguments: dict[str, Any], stored_in: str, remedy: str
) -> None:
    stack = TerraformStack(App(), "test")
    cluster = FargateCluster(stack, "shop", image=DEFAULT_IMAGE, **arguments)
    document = stack.to_terraform()
    resources = document["resource"]
    versions = resources.get("aws_secretsmanager_secret_version", {}).values()
    assert "".join(name for each in versions for name in each if each[name] == encode_repairs()) == stored_in
    for task in resources["aws_ecs_task_definition"].values():
        assert (REPAIRS_VARIABLE in task["container_definitions"]) == bool(stored_in)
    for text in (str([each.data for each in cluster.node.metadata]), str(document["output"])):
        assert (f"{OMITTED_REPAIRS}. {remedy}" in text) == bool(remedy)


def test_the_key_has_no_effect_on_another_release() -> None:
    text = '[cluster]\nversion = "1.0.0-rc3"\n[cloud]\nrepairs = true\n[cloud.kubernetes]'
    assert "cloud.repairs" in str(load_config_text(text).warnings)
