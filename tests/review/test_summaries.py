"""The review names what the user configured, on every compute type, and never prints a credential."""

import json
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import pytest
from cdktf import App, TerraformVariable, Token
from edits import COMPUTE_TYPES, DIRECTORY, Example
from team_stacks import IMAGE, TeamStack

from aether_infra.cli.diff import to_json
from aether_infra.config.disclosure import may_show
from aether_infra.config.summary import SUMMARY_OUTPUT, summarize_java_options
from aether_infra.review.changes import Review, review_change
from aether_infra.review.plan import parse_plan
from aether_infra.review.report import describe_review

type Stacks = dict[str, Any]
SETTINGS = """
database.jdbc_url = "jdbc:postgresql://db/shop?user=shop&password=PLANTED"
database.retries = NUMBER
database.plaintext = SWITCH
cache.url = "redis://:PLANTED@cache:6379"
mail.smtpPassword = "PLANTED"
mail.login = "PLANTED"
mail.relays = [{ host = "a", with = "PLANTED" }]
"""
SHARED = {
    "cloud.java_opts": "-Dagent.name=${env:PLANT} -Dagent.key=PLANTED -javaagent:/a.jar=PLANTED ${env:OPTION}",
    "cloud.environment": {"STAGE": "PLANTED", "DOCUMENT": '{"name": "PLANTED"}'},
    "cloud.command": ["run", "--with", "PLANTED"],
    "cloud.tags": {"team": "${env:PLANT}"},
}
ON_KUBERNETES = {
    "pod_annotations": {"agent": "PLANTED"},
    "pod_labels": {"agent": "${env:PLANT}"},
    "service_annotations": {"name": "${env:PLANT}"},
}
NAMED = (
    *("setting database.jdbc_url", "setting database.retries", "setting database.plaintext", "setting cache.url"),
    *("setting mail.smtpPassword", "setting mail.login", "setting mail.relays", "cloud.command", "tag team"),
    *("JVM option -Dagent.name", "JVM option -Dagent.key", "JVM option -javaagent", "JVM option -Dagent.mode"),
    *("environment STAGE", "environment DOCUMENT"),
)  # fmt: skip


def describe(old: Stacks, new: Stacks) -> str:
    """Everything that `diff` prints, with and without `--json`."""
    reviews = review_change(old, new).items()
    lines = [line for name, review in reviews for line in describe_review(name, review)]
    return "\n".join([*lines, json.dumps([to_json(name, review) for name, review in reviews])])


@pytest.mark.emulated
@pytest.mark.parametrize("name", COMPUTE_TYPES)
def test_free_form_values_are_named_and_credentials_are_hidden(
    name: str, synthesize: Callable[[str | Path], Stacks], monkeypatch: pytest.MonkeyPatch
) -> None:
    def plant(password: str, number: str, switch: str) -> Stacks:
        monkeypatch.setenv("PLANT", password)
        monkeypatch.setenv("OPTION", f"-Dagent.mode={password}")
        text = Example(name).to_toml(SHARED | (ON_KUBERNETES if name == "kubernetes" else {})) + SETTINGS
        return synthesize(
            text.replace("PLANTED", password).replace("NUMBER", number).replace("SWITCH", switch)
        )

    plain = synthesize(DIRECTORY / f"{name}.toml")
    first = plant("planted1", "0", "false")
    second = plant("planted2", "1", "true")
    added, changed, removed = describe(plain, first), describe(first, second), describe(first, plain)
    for text in (added, changed, removed):
        assert [subject for subject in NAMED if f"\n  {subject}: " not in text] == []
    assert "setting database.retries: (none) → 0\n" in added
    assert "setting database.plaintext: false → (none)\n" in removed
    assert "setting cache.url: changed\n" in changed
    summaries = json.dumps([each["output"][SUMMARY_OUTPUT] for each in first.values()])
    for text in (added, changed, removed, describe({}, first), summaries):
        assert [line for line in text.splitlines() if "planted" in line] == []


def test_a_real_first_plan_that_reads_a_data_source_shows_the_image() -> None:
    resources = [
        {"address": "acme_node.a", "type": "acme_node", "change": {"actions": ["create"], "after": {}}},
        {"address": "data.acme_pods.a", "type": "acme_pods", "change": {"actions": ["read"], "after": {}}},
    ]
    document = {
        "configuration": {"root_module": {}},
        "resource_changes": resources,
        "output_changes": {SUMMARY_OUTPUT: {"actions": ["create"], "after": {"image": "node:1"}}},
    }
    assert "  image: node:1" in describe_review("shop", Review(parse_plan(json.dumps(document)), ()))


def build(directory: Path, add: Callable[[TeamStack], object]) -> Stacks:
    stack = TeamStack(App(outdir=str(directory)), "team", "aws", "Ec2Cluster")
    add(stack)
    return {"team": stack.to_terraform()}


@pytest.mark.further
def test_each_cluster_of_a_team_has_its_own_summary(tmp_path: Path) -> None:
    def clusters(heap_mib: int, host: str) -> Stacks:
        def add(stack: TeamStack) -> None:
            secret = TerraformVariable(stack, f"password-{host}", sensitive=True).string_value
            variables = Token.as_string_map(TerraformVariable(stack, f"variables-{host}").value)
            settings = {"database": {"host": host, "name": secret}}
            stack.cluster_class(stack, "orders", image=IMAGE, heap_mib=heap_mib)
            stack.cluster_class(stack, "billing", image=IMAGE, settings=settings, environment=variables)

        return build(tmp_path, add)

    lines = describe(clusters(1024, "a"), clusters(2048, "b")).splitlines()
    assert lines[1:5] == [
        "  billing environment from a reference: changed",
        "  billing setting database.host: a → b",
        "  billing setting database.name: changed",
        "  orders heap: 1024m → 2048m",
    ]


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("settings.database.url", "jdbc:oracle:thin:shop/hush@db:1521/shop"),
        ("settings.database.pin", 1234),
        ("settings.database.user", "hush"),
        ("settings.license.name", "a hush"),
        ("settings.database.host", "shop:hush@db"),
        ("endpoint", "https://hooks.example.com/services/T0/B0/hushhushhushhushhushhush"),
        ("endpoint", "https://example.com/a?sig=hush"),
        ("connection", "Server=db;Pwd=hush"),
        ("header", "Bearer hush"),
        ("dbPass", "hush"),
        ("origin.apiKey", "hush"),
    ],
)
def test_a_value_that_may_be_a_credential_is_hidden(path: str, value: object) -> None:
    assert not may_show(path.split("."), value)
    assert not may_show(path.split("."), [value])


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("settings.database.host", "db.example.com"),
        ("settings.database.timeout", "30s"),
        ("settings.auth.enabled", False),
        ("settings.pool.size", 0),
        ("kms_key_arn", "arn:aws:kms:us-west-2:123456789012:key/1"),
        ("instance_type", "m7g.large"),
        ("member", "serviceAccount:nodes@shop.iam.gserviceaccount.com"),
    ],
)
def test_a_harmless_value_is_shown(path: str, value: object) -> None:
    assert may_show(path.split("."), value)


def test_every_change_to_the_jvm_options_changes_their_summary() -> None:
    random = Random(8)  # noqa: S311 - reproducible
    words = [
        "-Da=1",
        "-Da=x",
        "-Db",
        "-XX:+C",
        "-XX:D=1m",
        "-Xss1m",
        "--add-opens e/f",
        "'-Dg=h i'",
        "-j:k=l",
        '"',
    ]
    for _ in range(200):
        old = random.sample(words, random.randrange(5))
        new = [*old, random.choice([each for each in words[:-1] if each not in old])]
        assert summarize_java_options(" ".join(old)) != summarize_java_options(" ".join(new))
