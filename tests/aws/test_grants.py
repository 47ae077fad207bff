"""`[[cloud.aws.grants]]`."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.errors import ConfigError

WITHOUT = f'cloud.image = "{DEFAULT_IMAGE}"\ncluster.name = "my-shop"\ncloud.aws.plain_http = false\n'
HOME = "arn:aws:s3:::uploads/${aws:userid}/*"
GRANTS = f"""
[[cloud.aws.grants]]
actions = ["s3:GetObject", "s3:PutObject"]
resources = ["{HOME}"]

[[cloud.aws.grants]]
actions = ["sqs:SendMessage"]
resources = ["arn:aws:sqs:us-west-2:111122223333:orders"]
"""


@pytest.mark.parametrize(
    ("compute", "role"),
    [("", "task-role"), pytest.param('cloud.aws.compute = "ec2"\n', "nodes_role", marks=pytest.mark.further)],
)
def test_the_applications_get_the_permissions(
    compute: str, role: str, synthesize: Callable[[str], Any]
) -> None:
    documents = synthesize(compute + WITHOUT + GRANTS).document["data"]["aws_iam_policy_document"]
    [(name, document)] = (each for each in documents.items() if "grants" in each[0])
    assert role in name
    files, queue = document["statement"]
    assert files["resources"] == [HOME.replace("${", "$${")], "IAM's variable is not one of Terraform"
    assert queue["actions"] == ["sqs:SendMessage"]


@pytest.mark.further
def test_the_requirements_and_the_review_show_them(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    old, new = tmp_path / "old.toml", tmp_path / "new.toml"
    old.write_text(WITHOUT, "utf-8")
    new.write_text(WITHOUT + GRANTS, "utf-8")
    assert run(["requirements", str(new)]) == 0
    [role] = (
        each
        for each in json.loads(capsys.readouterr().out)["roles"]
        if each["for"] == ["cloud.aws.task_role"]
    )
    assert [HOME] in [each.get("Resource") for each in role["permissions_policy"]["Statement"]]
    assert run(["diff", str(old), str(new), "--check"]) == 0
    output = capsys.readouterr().out
    assert 'cloud.aws.grants[1].actions: (default) → ["sqs:SendMessage"]' in output
    assert "{aws:userid}/*" in output


def test_every_mistake_is_listed() -> None:
    text = '[[cloud.aws.grants]]\naction = ["s3:GetObject"]\nresources = ["uploads"]\n'
    with pytest.raises(ConfigError) as caught:
        load_config_text(f'{WITHOUT}{text}[[cloud.aws.grants]]\nactions = ["*"]\nresources = []')
    problems = {each.path.removeprefix("cloud.aws.grants"): each for each in caught.value.problems}
    assert problems.keys() == {
        "[0].action",
        "[0].actions",
        "[0].resources[0]",
        "[1].actions[0]",
        "[1].resources",
    }
    assert problems["[0].action"].hint == 'did you mean "actions"?'
