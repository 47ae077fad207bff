"""`aether-infra doctor --account` reports the permissions that the deploying principal lacks."""

import os
from collections.abc import Callable, Iterator
from http.server import HTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

import cloud_cli
import iam
import pytest
from doc_pages import ROOT, blocks
from gcp_resource_manager import ResourceManager

from aether_infra.aws.remote.preflight import AwsPreflight
from aether_infra.cli.main import run
from aether_infra.gcp.remote import preflight
from aether_infra.kubernetes.remote.preflight import KubernetesPreflight

type Doctor = Callable[[str, dict[str, Any]], str]
AZURE = '[cloud.azure]\nsubscription_id = "00000000-0000-0000-0000-000000000001"'
GCP = '[cloud.gcp]\nproject = "shop-prod"'
GOOGLE_LOGIN = "gcloud auth application-default print-access-token"
CONTRIBUTOR = {"actions": ["*"], "notActions": ["Microsoft.Authorization/*/Write"]}
ACCESS_ADMINISTRATOR = {"actions": ["*/read", "Microsoft.Authorization/*"], "notActions": []}


@pytest.fixture
def doctor(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> Iterator[Doctor]:
    """Run `doctor` with a configuration and CLI responses, and return its line about permissions."""

    def check(text: str, answers: dict[str, Any]) -> str:
        cloud_cli.install(tmp_path / "bin", answers)
        monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}{os.pathsep}{os.environ['PATH']}")
        (tmp_path / "aether.toml").write_text(text, "utf-8")
        run(["doctor", str(tmp_path / "aether.toml"), "--account"])
        [line] = [line for line in capsys.readouterr().out.splitlines() if "main permissions" in line]
        return line

    with HTTPServer(("127.0.0.1", 0), ResourceManager) as server:
        monkeypatch.setattr(preflight, "RESOURCE_MANAGER", f"http://127.0.0.1:{server.server_port}")
        monkeypatch.setattr("aether_infra.cli.doctor.check_account", lambda _: ())  # it synthesizes
        monkeypatch.setattr(
            "aether_infra.cli.doctor.read_version", lambda _: ""
        )  # it starts Terraform and Node.js
        monkeypatch.setenv("no_proxy", "127.0.0.1")
        Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        yield check
        server.shutdown()


def aws(caller: str, principal: str, *denied: str) -> dict[str, Any]:
    results = [
        {"EvalActionName": name, "EvalDecision": "implicitDeny" if name in denied else "allowed"}
        for name in [*" ".join(AwsPreflight.permissions.values()).split(), "s3:CreateBucket"]
    ]
    arn = f"arn:aws:iam::123456789012:{principal}"
    return {
        "aws sts get-caller-identity": {"Arn": f"arn:aws:{caller.replace(':', '::123456789012:')}"},
        "aws iam get-role": {"Role": {"Arn": arn}},
        f"aws iam simulate-principal-policy {arn}": {"EvaluationResults": results},
    }


def kubernetes(*denied: str) -> dict[str, str]:
    kinds = " ".join(KubernetesPreflight.permissions.values()).split()
    return {f"kubectl auth can-i create {kind}": "no" if kind in denied else "yes" for kind in kinds}


@pytest.mark.parametrize(
    ("text", "answers"),
    [
        ("[cloud.aws]", aws("iam:user/ann", "user/ann", "eks:CreateCluster")),
        ("[cloud.aws]", aws("iam:root", "")),
        (AZURE, {"az rest": {"value": [CONTRIBUTOR, ACCESS_ADMINISTRATOR]}}),
        (GCP, {GOOGLE_LOGIN: "owner"}),
        ("[cloud.kubernetes]", kubernetes("clusterroles")),
    ],
)
def test_only_permissions_that_the_cluster_uses_are_needed(
    doctor: Doctor, text: str, answers: dict[str, Any]
) -> None:
    assert doctor(text, answers).startswith("ok")


@pytest.mark.parametrize(
    ("text", "answers", "missing"),
    [
        ("[cloud.aws]", aws("sts:assumed-role/Dev/ann", "role/sso/Dev", "iam:PassRole"), "iam:PassRole."),
        (AZURE, {"az rest": {"value": [CONTRIBUTOR]}}, "Microsoft.Authorization/roleAssignments/write"),
        (GCP, {GOOGLE_LOGIN: "editor"}, "resourcemanager.projects.setIamPolicy."),
        (GCP, {GOOGLE_LOGIN: "viewer"}, "serviceusage.services.enable, "),
        (
            'cloud.manager = {enabled = true, image = "m:1"}\n[cloud.kubernetes]',
            kubernetes("clusterroles"),
            "clusterroles.",
        ),
    ],
)
def test_missing_permissions_are_reported(
    doctor: Doctor, text: str, answers: dict[str, Any], missing: str
) -> None:
    assert f"not granted: {missing}" in doctor(text, answers)


def test_an_account_that_may_create_no_bucket_follows_the_manual(doctor: Doctor, synthesize: Any) -> None:
    answers = aws("iam:user/ann", "user/ann", "s3:CreateBucket")
    line = doctor('[cloud.aws]\nbundle_bucket = "artifacts"', answers)
    assert "s3:CreateBucket. To create no bucket, set access_logs_bucket or access_logs = false in" in line
    [remedy] = [each for each in blocks(ROOT / "docs/clouds/aws.md", "toml") if "bundle_bucket" in each]
    assert doctor(remedy, answers).startswith("ok")
    assert "aws_s3_bucket" not in synthesize(remedy)["aws"]["resource"]


@pytest.mark.parametrize("text", ["[cloud.aws]", AZURE, GCP, "[cloud.digitalocean]", "[cloud.kubernetes]"])
def test_a_failed_query_is_a_warning(doctor: Doctor, text: str) -> None:
    line = doctor(text, {GOOGLE_LOGIN: "expired", "az rest": []})
    assert line.startswith("warning")
    assert "not checked" in line


@pytest.mark.further
def test_the_fake_aws_cli_only_accepts_real_options() -> None:
    for command, options in cloud_cli.COMMANDS.items():
        if command.startswith("aws ") and (operation := cloud_cli.aws_operation(command)):
            members = {name.lower() for name in operation.input_shape.members} | {"region", "output", "query"}
            names = {option.removeprefix("--no-").replace("-", "") for option in options}
            assert names <= members, command


def test_the_aws_actions_exist() -> None:
    for action in " ".join(AwsPreflight.permissions.values()).split():
        service, name = action.split(":")
        assert name in iam.services()[service]["privileges"]
