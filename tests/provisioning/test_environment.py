"""Each of Terraform's variables is honored, or rejected by name."""

import shlex
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aether_infra.clouds import load_config_text
from aether_infra.errors import UsageError
from aether_infra.provisioning.environment import check_environment, data_directory, read_options
from aether_infra.provisioning.state_reader import fetch_state

LOCAL = '[cloud.aws]\nregion = "us-west-2"'
S3 = f'{LOCAL}\n[cloud.state]\nbackend = "s3"\nbucket = "states"'
TWO_STACKS = S3.replace("[cloud.aws]", '[cloud.aws]\ncompute = "eks"')


def check(config: str, *, destroying: bool) -> None:
    check_environment(load_config_text(config).section("aws"), destroying=destroying)


@pytest.mark.parametrize(
    ("variable", "value", "config", "rejected_by"),
    [
        ("TF_CLI_ARGS", "-no-color", LOCAL, ""),
        ("TF_CLI_ARGS", "-target=a.b", LOCAL, "deploy destroy"),
        ("TF_CLI_ARGS_plan", "-parallelism=4 -lock-timeout 5m", LOCAL, ""),
        ("TF_CLI_ARGS_plan", "-lock=false --target a.b", LOCAL, "deploy destroy"),
        ("TF_CLI_ARGS_plan", "-exclude=a.b", LOCAL, "deploy destroy"),
        ("TF_CLI_ARGS_plan", "-destroy", LOCAL, "deploy destroy"),
        ("TF_CLI_ARGS_plan", "-state=other", LOCAL, "deploy destroy"),
        ("TF_CLI_ARGS_plan", "-replace='a.b[\"c\"]' -refresh=false", LOCAL, "destroy"),
        ("TF_CLI_ARGS_plan", "-replace='a.b", LOCAL, "deploy destroy"),
        ("TF_CLI_ARGS_apply", "-parallelism=64", LOCAL, ""),
        ("TF_CLI_ARGS_apply", "-replace=a.b", LOCAL, "deploy destroy"),
        ("TF_CLI_ARGS_destroy", "-target=a.b", LOCAL, "destroy"),
        ("TF_CLI_ARGS_init", "-plugin-dir=/mirror -backend-config=profile=ci", TWO_STACKS, ""),
        ("TF_CLI_ARGS_init", "-backend-config=key=other", S3, ""),
        ("TF_CLI_ARGS_init", "-backend-config key=other", TWO_STACKS, "deploy destroy"),
        ("TF_CLI_ARGS_init", "-backend-config=path=other", LOCAL, "deploy destroy"),
        ("TF_CLI_ARGS_init", "-backend=true -migrate-state -force-copy", S3, ""),
        ("TF_CLI_ARGS_init", "-backend=false", S3, "deploy destroy"),
        ("TF_CLI_ARGS_init", "-from-module=other", S3, "deploy destroy"),
        ("TF_CLI_ARGS_state", "-state=other", LOCAL, "deploy destroy"),
    ],
)
@pytest.mark.parametrize("command", ["deploy", "destroy"])
def test_options_that_change_the_scope_are_rejected(
    command: str, variable: str, value: str, config: str, rejected_by: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(variable, value)
    if command in rejected_by:
        with pytest.raises(UsageError, match=f"{variable}: "):
            check(config, destroying=command == "destroy")
    else:
        check(config, destroying=command == "destroy")


@pytest.mark.further
@given(st.lists(st.tuples(st.from_regex("[a-z][a-z-]*", fullmatch=True), st.text("a.=' \"$"), st.booleans())))
def test_options_are_read_in_both_spellings(options: list[tuple[str, str, bool]]) -> None:
    words = [
        [f"-{name}", value] if apart and value else [f"--{name}={value}"] for name, value, apart in options
    ]
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("OPTIONS", shlex.join(word for each in words for word in each))
        assert read_options("OPTIONS") == [(name, value) for name, value, _ in options]


@pytest.mark.parametrize("value", ["", "data", "../shared", "/var/terraform"])
def test_stacks_never_share_a_data_directory(value: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TF_DATA_DIR", value)
    stacks = [Path(project, "stacks", name) for project in "ab" for name in ("aws", "aws-workload")]
    assert len(set(map(data_directory, stacks))) == len(stacks)


@pytest.mark.parametrize(
    ("name", "text", "is_used"),
    [
        ("backend_override.tf", 'terraform {\n  backend "s3" {}\n}', True),
        ("override.tofu", "terraform {\n  cloud {}\n}", True),
        ("override.tf.json", '{"terraform": [{"backend": {"s3": {}}}]}', True),
        ("override.tf.json", '{"resource": {"a": {"b": {"backend": {}}}}}', False),
        ("a_override.tf", 'resource "a" "b" {\n  backend {}\n}\n# backend "s3" {}', False),
        ("override.tf.old", 'terraform {\n  backend "s3" {}\n}', False),
    ],
)
def test_terraform_reads_the_state_if_an_override_file_names_a_backend(
    name: str, text: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_used: bool
) -> None:
    (tmp_path / name).write_text(text, "utf-8")
    monkeypatch.setattr("aether_infra.provisioning.state_reader.run_terraform", lambda *_: '{"serial": 1}')
    assert bool(fetch_state(tmp_path, {"backend": {"local": {"path": "shop.tfstate"}}})) == is_used


@pytest.mark.parametrize("selected_by", ["variable", "command"])
def test_a_workspace_is_rejected_with_a_local_state(
    selected_by: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "terraform.tfstate.d/blue").mkdir(parents=True)
    (tmp_path / "terraform.tfstate.d/blue/terraform.tfstate").touch()
    if selected_by == "variable":
        monkeypatch.setenv("TF_WORKSPACE", "blue")
    else:
        (tmp_path / ".terraform").mkdir()
        (tmp_path / ".terraform/environment").write_text("blue", "utf-8")
    with pytest.raises(
        UsageError, match=r"(?s)terraform\.tfstate\.d/blue.*unset TF_WORKSPACE.*mv .*shop\.tfstate"
    ):
        fetch_state(tmp_path, {"backend": {"local": {"path": "shop.tfstate"}}})
