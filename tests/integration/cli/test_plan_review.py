"""The plan review and the offline prediction, checked with real Terraform and its built-in resources."""

import json
import os
import shutil
import subprocess
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from attrs import evolve
from cdktf import App, TerraformStack, TerraformVariable

from aether_infra.cli.diff import print_review
from aether_infra.cli.main import run
from aether_infra.clouds import load_config_text
from aether_infra.cluster.markers import ROLES_OUTPUT
from aether_infra.config.summary import SUMMARY_OUTPUT, hide
from aether_infra.errors import BlockedError
from aether_infra.provisioning.deploy_stacks import check_reviews
from aether_infra.provisioning.terraform_runner import open_stacks
from aether_infra.review.changes import Review
from aether_infra.review.losses import review_plan
from aether_infra.review.plan import Plan, parse_plan, read_plan
from aether_infra.review.predict import predict_plans
from aether_infra.review.report import describe_review
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.cluster_construct import ClusterConstruct

type Resources = dict[str, dict[str, Any]]
GUARD = {
    "for_each": {"terraform_data.disk": "${terraform_data.disk.id}"},
    "triggers_replace": {"id": "${each.value}"},
    "lifecycle": {"prevent_destroy": True},
}


def test_a_replacement_is_blocked_before_and_after_protection_is_applied(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    if not shutil.which("terraform"):
        pytest.skip("needs terraform")
    monkeypatch.setenv("CDKTF_OUTDIR", str(tmp_path))
    (tmp_path / "stacks/aws").mkdir(parents=True)
    section = load_config_text("[cloud.aws]").section("aws")

    def deploy(version: str, *, allow: bool = False, **others: Any) -> None:
        disk = {"triggers_replace": f'${{sensitive("{version}")}}'}
        document = {"terraform": {}, "resource": {"terraform_data": {"disk": disk, **others}}}
        (tmp_path / "stacks/aws/cdk.tf.json").write_text(json.dumps(document), "utf-8")
        with open_stacks(["aws"]) as (stack,):
            plan = stack.plan()
            review = Review(plan, tuple(review_plan(plan)))
            print_review("aws", review)
            check_reviews(section, [(stack, review)], allow_destructive=allow)
            stack.apply()

    deploy("first-secret")
    with pytest.raises(BlockedError, match=r"destructive \(protection\)"):
        deploy("second-secret", protected=GUARD)
    deploy("second-secret", allow=True, protected=GUARD)
    with pytest.raises(BlockedError, match=r"cloud\.protect blocks"):
        deploy("third-secret", allow=True, protected=GUARD)
    output = capsys.readouterr().out
    assert "state rm 'terraform_data.protected[\"terraform_data.disk\"]'" in output
    assert "-secret" not in output


def stack(resources: Resources) -> dict[str, Any]:
    """The JSON of a stack with these resources."""
    document: dict[str, Any] = {"terraform": {}, "resource": {}}
    for address, arguments in resources.items():
        type_, name = address.split(".")
        document["resource"].setdefault(type_, {})[name] = arguments
    return document


def terraform(directory: Path, *arguments: str) -> str:
    """Run Terraform, and return its output."""
    command = [shutil.which("terraform") or pytest.skip("needs terraform"), f"-chdir={directory}", *arguments]
    environment = os.environ | {"CHECKPOINT_DISABLE": "1"}
    return subprocess.run(
        command, env=environment, capture_output=True, text=True, check=True, timeout=300
    ).stdout


def test_a_real_plan_with_unknown_and_sensitive_values_is_reported(tmp_path: Path) -> None:
    def plan(image: str, heap: str) -> Plan:
        environment = [{"name": "JAVA_OPTS", "value": f"-Xmx{heap}"}]
        containers = [
            {
                "image": image,
                "name": "aether",
                "environment": environment,
                "hostname": "${terraform_data.id.id}",
            }
        ]
        document = stack({
            "terraform_data.id": {"triggers_replace": image},
            "terraform_data.unknown": {"input": {"container_definitions": json.dumps(containers), "size": heap}},
            "terraform_data.sensitive": {"input": f'${{sensitive("hush-{heap}")}}'},
            **({"terraform_data.journal": {}} if heap == "1g" else {}),
        })  # fmt: skip
        roles = {"terraform_data.journal": "manager"} if heap == "1g" else {}
        summary = {"image": image, "heap": heap, "environment ID": "(hidden) ${terraform_data.id.id}"}
        document["output"] = {
            ROLES_OUTPUT: {"value": roles, "sensitive": True},
            SUMMARY_OUTPUT: {"value": summary, "sensitive": True},
        }
        (tmp_path / "main.tf.json").write_text(json.dumps(document), "utf-8")
        terraform(tmp_path, "plan", "-out=plan")
        return parse_plan(terraform(tmp_path, "show", "-json", "plan"))

    plan("node:1", "1g")
    terraform(tmp_path, "apply", "plan")
    real = plan("node:2", "2g")
    assert [each.address for each in real.resource_changes if each.belongs_to_manager] == [
        "terraform_data.journal"
    ]
    # The report leaves out Terraform's only built-in type.
    real = evolve(real, resource_changes=[evolve(each, type="acme_task") for each in real.resource_changes])
    text = "\n".join(describe_review("aws", Review(real, ())))
    assert text.startswith(
        "aws: 2 to update, 1 to replace, 1 to delete\n"
        "  environment ID: changed\n  heap: 1g → 2g\n  image: node:1 → node:2\n"
    )
    assert "input.size: 1g → 2g" in text
    assert "input: changed (sensitive)" in text
    assert "hush" not in text


def test_a_real_plan_of_a_teams_stack_names_what_its_variables_change(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    team = TerraformStack(App(outdir=str(tmp_path)), "team")
    text = TerraformVariable(team, "text", type="string")
    number = TerraformVariable(team, "number", type="number").number_value
    nothing = TerraformVariable(team, "nothing", type="string")
    ClusterConstruct(
        team,
        "orders",
        f"example.com/node:{text.string_value}",
        environment={"STAGE": f"hush-{text.string_value}", "UNSET": nothing.string_value},
        settings={"database": {"name": f"hush-{text.string_value}", "pin": number, "host": "db"}},
    )
    DataResource(team, "node")
    (tmp_path / "main.tf.json").write_text(json.dumps(team.to_terraform()), "utf-8")
    (tmp_path / "terraform.tfvars").write_text("nothing = null", "utf-8")
    terraform(tmp_path, "init")
    terraform(tmp_path, "apply", "-auto-approve", "-var=text=1", "-var=number=1")
    recorded = json.loads(terraform(tmp_path, "output", "-json", f"{SUMMARY_OUTPUT}_orders"))
    assert (recorded["environment STAGE"], recorded["setting database.pin"]) == (hide("hush-1"), hide(1))
    terraform(tmp_path, "plan", "-out=plan", "-var=text=2", "-var=number=2")
    (tmp_path / "plan.json").write_text(terraform(tmp_path, "show", "-json", "plan"), "utf-8")
    assert run(["diff", "--plan", str(tmp_path / "plan.json"), "--check"]) == 0
    assert capsys.readouterr().out.splitlines() == [
        "no changes",
        "  environment STAGE: changed",
        "  image: example.com/node:1 → example.com/node:2",
        "  setting database.name: changed",
        "  setting database.pin: changed",
    ]


def test_prediction_agrees_with_terraform(tmp_path: Path) -> None:
    call = partial(terraform, tmp_path)
    old: Resources = {
        "terraform_data.replaced": {"triggers_replace": ["a"]},
        "terraform_data.follows": {"triggers_replace": ["${terraform_data.replaced.id}"]},
        "terraform_data.updated": {"input": "a"},
        "terraform_data.same": {"input": "a", "depends_on": ["terraform_data.updated"]},
        "terraform_data.deleted": {},
    }
    new = {name: arguments for name, arguments in old.items() if name != "terraform_data.deleted"} | {
        "terraform_data.replaced": {"triggers_replace": ["b"]},
        "terraform_data.updated": {"input": "b"},
        "terraform_data.created": {"input": "${terraform_data.updated.output}"},
    }
    file = tmp_path / "main.tf.json"
    file.write_text(json.dumps(stack(old)), "utf-8")
    call("init")
    call("apply", "-auto-approve")
    file.write_text(json.dumps(stack(new)), "utf-8")
    call("plan", "-out=plan")
    shown = tmp_path / "plan.json"
    shown.write_text(call("show", "-json", "plan"), "utf-16")  # as PowerShell saves it
    real, predicted = read_plan(shown), predict_plans({"x": stack(old)}, {"x": stack(new)})["x"]
    for plan in (real, predicted):
        assert "terraform_data.updated" in plan.dependencies_of("terraform_data.same")
    assert {each.address: each.change.actions for each in real.resource_changes} == {
        each.address: each.change.actions for each in predicted.resource_changes
    }
