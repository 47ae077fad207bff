"""Selects the Terraform CLI and the AWS provider that a test runs."""

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from real_terraform import find_mirror, terraform_environment
from running_provider import run_aws_provider


@pytest.fixture
def connect(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Callable[[str], str]]:
    """A function that points `terraform` on PATH at an emulator's URL, and returns the provider mirror to use.

    The test's stack must be in `tmp_path / "stack"`.

    `$PINNED_TOOLS` names a conda environment with the newest Terraform and the pinned AWS provider. If it is set, a
    test that is parametrized with `cli` runs that provider with `newest` (Terraform) or `opentofu`. All other tests run
    the Terraform on PATH with `$TF_PLUGIN_MIRROR`. `$TERRAFORM_CLI` overrides the choice for all tests.
    """
    parameters = getattr(getattr(request.node, "callspec", None), "params", {})
    cli, pinned = os.environ.get("TERRAFORM_CLI") or parameters.get("cli"), os.environ.get("PINNED_TOOLS")
    executable = shutil.which("terraform")
    if pinned and cli in {"newest", "opentofu"}:
        executable = shutil.which("tofu") if cli == "opentofu" else f"{pinned}/bin/terraform"
        monkeypatch.setenv("TF_PLUGIN_MIRROR", f"{pinned}/plugins")
    if not executable:
        pytest.skip(f"needs {'tofu' if cli == 'opentofu' else 'terraform'} on PATH")
    mirror, wrapper = find_mirror("hashicorp/aws"), tmp_path / "bin/terraform"

    def start(url: str) -> str:
        provider = run_aws_provider(
            terraform=executable,
            package=max(Path(mirror).glob("*/hashicorp/aws/*")),
            stack=tmp_path / "stack",
            # The provider would take seconds to validate an `endpoints` block, several times in each command.
            environment=terraform_environment()
            | {"AWS_ENDPOINT_URL": url, "AWS_EC2_METADATA_DISABLED": "true"},
            wrapper=wrapper,
        )
        running.enter_context(provider)
        monkeypatch.setenv("PATH", f"{wrapper.parent}{os.pathsep}{os.environ['PATH']}")
        return mirror

    with ExitStack() as running:
        yield start
