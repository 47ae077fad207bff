"""The report shows what a change does, in the operator's terms. Update the snapshots with `--snapshot-update`."""

import gzip
from base64 import b64encode
from random import Random
from typing import Any

import pytest
from edits import ABSENT, DIRECTORY, Example
from syrupy.assertion import SnapshotAssertion
from syrupy.extensions.single_file import SingleFileSnapshotExtension, WriteMode

from aether_infra.review.changes import review_change
from aether_infra.review.report import describe_review

ARN = "arn:aws:secretsmanager:us-west-2:123456789012:secret:token-AbCdEf"
SHARED: dict[str, Any] = {
    "cloud.image": "ghcr.io/acme/aether-node:1.0.0-alpha",
    "node.heap": "1g",
    "cloud.java_opts": "-Duser.timezone=UTC",
    "cloud.environment": {"STAGE": "value-of-stage"},
    "cloud.tags": {"team": "blue"},
    "cluster.nodes": 5,
    "max_nodes": 12,
    "allowed_cidrs": ["198.51.100.0/24"],
}
EDITS: dict[str, dict[str, Any]] = {
    "aws": SHARED | {"cloud.secrets": {"A_TOKEN": ARN}, "memory_mib": 8192},
    "aws-ec2": SHARED | {"cloud.secrets": {"A_TOKEN": ARN}, "instance_type": "m7g.xlarge"},
    "kubernetes": SHARED
    | {"cloud.secrets": {"A_TOKEN": "kubernetes:shop/token"}, "node.resources.memory_limit": "6Gi"},
}
"""Common edits to the examples for Fargate, EC2 and Kubernetes. The test adds a setting of the nodes."""


class TextFile(SingleFileSnapshotExtension):
    """A text file for each example."""

    _write_mode = WriteMode.TEXT
    file_extension = "txt"


def report(old: dict[str, Any], new: dict[str, Any]) -> str:
    reviews = review_change(old, new).items()
    return "".join(f"{line}\n" for name, review in reviews for line in describe_review(name, review))


@pytest.mark.emulated
@pytest.mark.parametrize("name", EDITS)
def test_common_edits(name: str, synthesize: Any, snapshot: SnapshotAssertion) -> None:
    example, context = Example(name), {"min_nodes": ABSENT, "plain_http": True}
    text = example.to_toml(context)
    edited = {key: example.to_toml(context | {key: value}) for key, value in EDITS[name].items()}
    edited["database.host"] = f'{text}database.host = "db.example.com"\n'
    old = synthesize(text)
    reports = "\n".join(f"# {key}\n{report(old, synthesize(new))}" for key, new in edited.items())
    assert reports == snapshot(extension_class=TextFile)
    for noise in ("value-of-stage", "terraform_data", "${", "['", "{'", "None", "True"):
        assert noise not in reports


@pytest.mark.further
@pytest.mark.parametrize("name", EDITS)
def test_a_first_plan_is_a_summary(name: str, synthesize: Any) -> None:
    text = report({}, synthesize(Example(name).to_toml({"cloud.protect": True})))
    heading, *lines = text.splitlines()
    assert " to create (and " in heading
    assert text.count("image: ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha\n") == 1
    assert len(lines) < 25
    assert "terraform_data" not in text


def report_update(address: str, old: dict[str, Any], new: dict[str, Any]) -> str:
    type_, name = address.split(".")
    return report(*({"aws": {"terraform": {}, "resource": {type_: {name: each}}}} for each in (old, new)))


@pytest.mark.parametrize(
    ("address", "arguments", "expected"),
    [
        ("kubernetes_secret_v1.a", {"data": {"a": "hush"}}, "data.a: added"),
        ("aws_db_instance.a", {"password": "hush"}, "password: added"),
        ("aws_lambda_function.a", {"environment": {"variables": {"A": "hush"}}}, "variables.A: added"),
        ("kubernetes_service_v1.a", {"annotations": {"a": "hush\n"}}, "annotations.a: added"),
        ("aws_instance.a", {"user_data": "#!/bin/sh\necho hush\n"}, "aws_instance.a: user data"),
        ("aws_instance.a", {"user_data": "export A=hush"}, "aws_instance.a: user data"),
        ("aws_sns_topic_subscription.a", {"endpoint": "https://a:hush@example.com"}, "endpoint: added"),
        ("acme_mail.a", {"smtpPassword": "hush"}, "smtpPassword: added"),
        ("kubernetes_config_map_v1.a", {"data": {"JAVA_OPTS": "-Ddb.password=hush"}}, ".a: JVM options"),
        ("kubernetes_config_map_v1.a", {"data": {"NODE_SETTINGS": "a.b = 'hush'"}}, ".a: settings"),
        ("kubernetes_config_map_v1.a", {"data": {"NODE_SETTINGS": "not TOML: hush"}}, ".a: settings"),
    ],
)
def test_secrets_are_not_shown(address: str, arguments: dict[str, Any], expected: str) -> None:
    text = report_update(address, {}, arguments)
    assert expected in text
    assert "hush" not in text


def test_damaged_documents_are_compared_as_text() -> None:
    """The state of a real plan can hold anything."""
    random = Random(41)  # noqa: S311 - reproducible
    payload = b64encode(
        gzip.compress(b'#cloud-config\n{"write_files": [{"path": "a", "content": "b"}]}')
    ).decode()
    samples = [
        payload,
        '[{"name": "a", "environment": [{"name": "B", "value": 1}, 2]}]',
        '${base64gzip("a")}',
    ]
    for _ in range(200):
        text = random.choice(samples)
        start = random.randrange(len(text))
        damaged = text[:start] + random.choice('"{[A=') + text[start + random.randrange(1, 9) :]
        lines = report_update("aws_launch_template.a", {"user_data": text}, {"user_data": damaged})
        assert ("1 to update" in lines) == (damaged != text)


@pytest.mark.parametrize(("old", "new"), [({}, {"a": False}), ({"a": 0}, {}), ({"a": "b"}, {"a": "ab" * 32})])
def test_an_argument_that_is_false_or_zero_or_a_checksum_is_named(old: Any, new: Any) -> None:
    text = report_update("acme_disk.a", {"disk": {"size": 1} | old}, {"disk": {"size": 2} | new})
    assert "disk.a: " in text.replace("acme_disk.a", "")


@pytest.mark.further
def test_a_new_load_balancer_shows_who_can_connect(synthesize: Any) -> None:
    example = Example("kubernetes")
    exposed = example.to_toml({"management_cidrs": ["10.9.0.0/16"]})
    text = report(synthesize(DIRECTORY / "kubernetes.toml"), synthesize(exposed))
    assert 'cloud.kubernetes.management_cidrs: (default) → ["10.9.0.0/16"]' in text
    service = text[text.index("+   kubernetes_service_v1.aether_management-service") :]
    for detail in ("load_balancer_source_ranges: 10.9.0.0/16", "port: 8080", "type: LoadBalancer"):
        assert detail in service
