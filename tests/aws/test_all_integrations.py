"""The usual integrations fit in a short program that uses only the public API."""

import json
import re
import runpy
from functools import partial
from pathlib import Path

import cdktf
import pytest

PROGRAM = Path(__file__).parents[1] / "programs/all_integrations.py"


def test_the_program_is_short_and_needs_no_escape_hatch() -> None:
    source = PROGRAM.read_text("utf-8")
    assert len(source.splitlines()) <= 31
    assert not re.search(r"add_override|Aspect|\._|aether_infra\.aws\.", source)


@pytest.mark.further
def test_every_integration_reaches_the_stack(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cdktf, "App", partial(cdktf.App, outdir=str(tmp_path)))
    runpy.run_path(str(PROGRAM))
    stack = json.loads((tmp_path / "stacks/shop/cdk.tf.json").read_text("utf-8"))
    resources = {type_: list(named.values()) for type_, named in stack["resource"].items()}

    assert len(resources["aws_vpc"]) == len(resources["aws_efs_file_system"]) == 1
    assert len(resources["aws_wafv2_web_acl_association"]) == 1
    assert [each["idle_timeout"] for each in resources["aws_lb"]] == [120]
    assert (
        sum(each.get("from_port") == 5432 for each in resources["aws_vpc_security_group_ingress_rule"]) == 1
    )
    assert {(each["path"], each["permissions_boundary"][-8:]) for each in resources["aws_iam_role"]} == {
        ("/platform/", "boundary")
    }
    for definition in resources["aws_ecs_task_definition"]:
        assert {"aether", "otel", "DB_PASSWORD"} <= set(
            re.findall(r'"name":"(\w+)"', definition["container_definitions"])
        )
    [grants] = [each for name, each in stack["data"]["aws_iam_policy_document"].items() if "grants" in name]
    assert [each["resources"] for each in grants["statement"]] == [
        ["${aws_s3_bucket.bucket.arn}", "${aws_s3_bucket.bucket.arn}/*"],
        ["${aws_sqs_queue.queue.arn}"],
    ]
