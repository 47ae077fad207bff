"""Plain Terraform rejects a plan with the credentials of another account. The providers are real, the clouds fakes."""

import json
import re
import shlex
from collections.abc import Callable
from pathlib import Path
from typing import Any

import boto3
import oracle_api
import pytest
from azure_api import AzureApi
from cloud_proxy import deploy_to
from emulators import run_emulator
from real_terraform import EXAMPLES, assert_unchanged, find_mirror, terraform

from aether_infra.review.plan import find_reachable
from aether_infra.review.predict import Stack

pytestmark = pytest.mark.timeout(900)
type Document = dict[str, Any]
FAKES = Path(__file__).parents[2] / "fakes"
OTHER_SUBSCRIPTION = "11111111-2222-3333-4444-555555555555"


def keep_pin(stack: Document) -> Document:
    """Reduce a stack to its account pin and what that refers to, because whole deployments take minutes."""
    blocks = Stack(stack)
    (pin,) = (address for address in blocks.resources if "account-pin" in address)
    reduced: Document = {name: stack[name] for name in ("terraform", "provider")}
    for address in {pin, *find_reachable(blocks.dependencies, [pin])} & blocks.blocks.keys():
        *kind, type_, name = address.split(".")
        reduced.setdefault("data" if kind else "resource", {}).setdefault(type_, {})[name] = blocks.blocks[
            address
        ]
    return json.loads(json.dumps(reduced))


def check_pin(directory: Path, switch_account: Callable[[], object], reason: str) -> None:
    """Apply the stack, switch the account, and follow the error's remedy."""
    terraform(directory, "apply", "-input=false", "-auto-approve")
    switch_account()
    with pytest.raises(AssertionError) as error:
        terraform(directory, "plan", "-input=false", "-var=aether_allow_destructive=true")
    message = " ".join(str(error.value).split())
    assert re.search(f"This cluster is in the {reason}", message), message
    terraform(directory, "plan", "-input=false", "-destroy")
    _, *remedy = shlex.split(re.findall(r"directory: (terraform state rm \S+)", message)[-1])
    terraform(directory, *remedy)
    terraform(directory, "apply", "-input=false", "-auto-approve")
    assert_unchanged(directory)


def read_example(synthesize: Any, name: str) -> Document:
    """The reduced first stack of an example, which also declares the override."""
    first, *_ = synthesize(EXAMPLES / f"{name}.toml").values()
    return keep_pin(first) | {"variable": {"aether_allow_destructive": {"default": False}}}


def test_aws_account(synthesize: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    mirror, stack = find_mirror("hashicorp/aws/5.100.0"), read_example(synthesize, "aws")
    stack["terraform"] = {"required_providers": {"aws": {"source": "hashicorp/aws"}}}
    with run_emulator(FAKES / "fake_aws/emulator.py", tmp_path / "log") as url:

        def log_in(account: str) -> None:
            sts = boto3.Session("test", "test", region_name="us-west-2").client("sts", endpoint_url=url)
            keys = sts.assume_role(RoleArn=f"arn:aws:iam::{account}:role/x", RoleSessionName="test")[
                "Credentials"
            ]
            (tmp_path / ".aws/credentials").write_text(
                f"[default]\naws_access_key_id = {keys['AccessKeyId']}\n"
                f"aws_secret_access_key = {keys['SecretAccessKey']}\naws_session_token = {keys['SessionToken']}\n"
            )

        (tmp_path / ".aws").mkdir()
        (tmp_path / ".aws/config").write_text(f"[default]\nendpoint_url = {url}\n")
        monkeypatch.setenv("HOME", str(tmp_path))
        log_in("1" * 12)
        (tmp_path / "main.tf.json").write_text(json.dumps(stack, indent=2), "utf-8")
        terraform(tmp_path, "init", "-input=false", f"-plugin-dir={mirror}")
        check_pin(tmp_path, lambda: log_in("2" * 12), r"AWS account 1{12} \(.+\), .* act in 2{12}")


def test_google_cloud_project(synthesize: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    mirror, stack = find_mirror("hashicorp/google"), read_example(synthesize, "gcp-vm")
    stack["terraform"] = {"required_providers": {"google": {"source": "hashicorp/google"}}}
    with run_emulator(FAKES / "gcp_api.py", tmp_path / "log") as url:

        def select(project: str) -> None:
            stack["provider"]["google"][0] |= {
                "project": project,
                "access_token": "any",
                "cloud_billing_custom_endpoint": f"{url}/cloudbilling/v1/",
                "resource_manager_custom_endpoint": f"{url}/resourcemanager/v1/",
            }
            (tmp_path / "main.tf.json").write_text(json.dumps(stack, indent=2), "utf-8")

        # The provider looks up its token at a URL that is not configurable. As a proxy, the fake rejects that.
        monkeypatch.setenv("HTTPS_PROXY", url)
        select("my-project")
        terraform(tmp_path, "init", "-input=false", f"-plugin-dir={mirror}")
        check_pin(
            tmp_path,
            lambda: select("other-project"),
            "Google Cloud project my-project, .* act in other-project",
        )


def test_azure_subscription(synthesize: Any, tmp_path: Path) -> None:
    stack = read_example(synthesize, "azure-vm")
    with deploy_to(AzureApi(), tmp_path) as deployment:
        deployment.write(stack)
        stack["provider"]["azurerm"][0]["subscription_id"] = OTHER_SUBSCRIPTION
        check_pin(
            tmp_path,
            lambda: deployment.write(stack),
            f"Azure subscription 3f2504e0.* act in {OTHER_SUBSCRIPTION}",
        )


@pytest.mark.weekly
def test_oracle_tenancy(synthesize: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    stack = read_example(synthesize, "oracle-vm")
    stack["provider"]["oci"] = [each for each in stack["provider"]["oci"] if "alias" not in each]
    with deploy_to(oracle_api.OracleApi(), tmp_path) as deployment:
        deployment.write(stack)
        reason = "Oracle Cloud tenancy namespace, .* act in other"
        check_pin(tmp_path, lambda: monkeypatch.setitem(oracle_api.CATALOG, "n", "other"), reason)
