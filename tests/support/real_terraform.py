"""Runs real Terraform with real providers."""

import json
import os
import re
import shutil
import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path
from time import sleep
from typing import Any

import pytest
from bundle_asset import write_bundle
from provider_mirror import FAST_PLUGINS
from real_plans import assert_predicted

EXAMPLES = Path(__file__).parents[2] / "apps/examples"
TIMEOUT_SECONDS = 900
NEWER = {("aws_eks_cluster", "deletion_protection")}
"""Arguments that version 5.100.0 of hashicorp/aws does not have."""
NEWER_FEATURE = "persist_id_on_create_before_polling_for_completion"
"""A feature that version 4.74.0 of hashicorp/azurerm does not have."""


def terraform_environment() -> dict[str, str]:
    """The environment without the user's settings of Terraform and AWS."""
    environment = {name: text for name, text in os.environ.items() if not name.startswith(("TF_", "AWS_"))}
    return environment | FAST_PLUGINS | {"CHECKPOINT_DISABLE": "1"}


def terraform(directory: Path, *arguments: str, **variables: str) -> str:
    """Run Terraform with additional environment variables, and assert that it succeeds."""
    end = 1 if arguments[0] == "import" else len(arguments)  # It accepts no option after its operands.
    done = subprocess.run(
        ["terraform", *arguments[:end], "-no-color", *arguments[end:]],
        cwd=directory,
        env=terraform_environment() | variables,
        capture_output=True,
        text=True,
        check=False,
        timeout=TIMEOUT_SECONDS,
    )
    assert done.returncode == 0, f"terraform {arguments[0]}:\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"
    return done.stdout


def find_mirror(provider: str) -> str:
    """The provider mirror for `-plugin-dir`. Skips the test unless it contains `provider` (`source/version`)."""
    mirror = os.environ.get("TF_PLUGIN_MIRROR") or "/nowhere"
    if not list(Path(mirror).glob(f"*/{provider}")):
        pytest.skip(f"needs {provider} in $TF_PLUGIN_MIRROR")
    return mirror


def apply_and_check(
    directory: Path, *arguments: str, is_checked: bool = True, plans_again: bool = False, **variables: str
) -> str:
    """Apply, and assert that plans are repeatable and quiet. `is_checked=False` is for an earlier release's stack.

    The time of the plan is the only known value that differs between two plans, so the apply's own plan shows whether
    they would. A further plan is slow, so it follows only the first complete apply in a directory. Later, pass
    `plans_again` or call `assert_unchanged`.
    """
    started_at = f"{datetime.now(UTC):%FT%TZ}"
    output = terraform(directory, "apply", "-input=false", "-auto-approve", *arguments, **variables)
    if not is_checked:
        return output
    period = (started_at, f"{datetime.now(UTC):%FT%TZ}")
    for line, time in re.findall(r"(?m)^((?: +\+ |.* -> ).*(\d{4}-[\d-]{5}T[\d:]{8}Z).*)", output):
        assert not period[0] <= time <= period[1], f"the next plan would print another time: {line}"
    marker = directory / "was-quiet"
    is_partial = any(each.startswith(("-destroy", "-target")) for each in arguments)
    if plans_again or not (marker.exists() or is_partial):
        assert_unchanged(directory, *(each for each in arguments if each.startswith("-var")), **variables)
        marker.touch()
    return output


def assert_repeatable(directory: Path, *arguments: str) -> None:
    """Assert that two plans of a change print the same text after their progress messages."""
    plans = []
    for _ in range(2):
        output = terraform(directory, "plan", "-input=false", "-parallelism=64", "-refresh=false", *arguments)
        plans.append(output[output.index("will perform the following actions") :])
        sleep(1)  # The time of a plan is in seconds.
    assert plans[0] == plans[1]


def apply_stack(directory: Path, document: dict[str, Any], mirror: str, *, is_checked: bool = True) -> None:
    """Apply a stack with `apply_and_check` and local state. Also assert that `diff` predicted the plan of an update."""
    document["terraform"].pop("backend", None)
    (directory / "main.tf.json").write_text(json.dumps(document, indent=2), "utf-8")
    write_bundle(directory, document)
    terraform(directory, "init", "-input=false", f"-plugin-dir={mirror}")
    output = apply_and_check(directory, "-parallelism=32", is_checked=is_checked)
    applied = directory / "applied.json"
    if applied.exists():
        assert_predicted(json.loads(applied.read_text("utf-8")), document, output)
    applied.write_text(json.dumps(document), "utf-8")


def has_pinned_aws_provider(mirror: str) -> bool:
    """Whether a mirror has the major version of hashicorp/aws that the stacks pin."""
    return any(Path(mirror).glob("*/hashicorp/aws/6.*"))


def write_for_emulator(stack: Path, directory: Path, *, url: str, mirror: str) -> None:
    """Copy a synthesized stack, and point it at the emulator and at the provider in the mirror."""
    document = json.loads((stack / "cdk.tf.json").read_text("utf-8"))
    # Without the host name, OpenTofu would look for the provider under its own registry's name.
    requirement = {"source": "registry.terraform.io/hashicorp/aws"}
    if not has_pinned_aws_provider(mirror):
        drop_newer_arguments(document)
    document["terraform"] = {"required_providers": {"aws": requirement}}
    settings = {
        "access_key": "test",
        "secret_key": "test",
        "skip_credentials_validation": True,
        "s3_use_path_style": True,
        # Version 6 reads the tags of a bucket from <account>.<endpoint>, which does not resolve.
        "http_proxy": url,
    }
    document["provider"]["aws"] = [each | settings for each in document["provider"]["aws"]]
    (directory / "main.tf.json").write_text(json.dumps(document, indent=2), "utf-8")
    if (stack / "assets").exists():
        shutil.copytree(stack / "assets", directory / "assets", dirs_exist_ok=True)


def read_unprotected(example: str) -> str:
    """Read an example with `protect = false`."""
    text = re.sub("(?m)^protect = .*$", "", (EXAMPLES / f"{example}.toml").read_text("utf-8"))
    return text.replace("[cloud]\n", "[cloud]\nprotect = false\n")


def assert_unchanged(directory: Path, *arguments: str, **variables: str) -> None:
    """Assert that the next plan is empty."""
    terraform(
        directory, "plan", "-input=false", "-parallelism=64", "-detailed-exitcode", *arguments, **variables
    )


def export_module(config: Path, module: Path, *options: str) -> None:
    """Export a configuration as a Terraform module through the CLI."""
    command = [sys.executable, "-m", "aether_infra.cli", "export", config, "-o", module, *options]
    subprocess.run(command, check=True, timeout=TIMEOUT_SECONDS)


def drop_newer_arguments(stack: dict[str, Any]) -> None:
    """Remove the arguments that the older provider does not support from a stack."""
    for type_, argument in NEWER:
        for resource in stack.get("resource", {}).get(type_, {}).values():
            resource.pop(argument, None)
    providers = stack.get("provider", {}).get("azurerm", [])
    for provider in providers if isinstance(providers, list) else [providers]:
        provider["features"][0].pop(NEWER_FEATURE, None)


def drop_newer_arguments_of_module(directory: Path) -> None:
    """Remove the arguments that the older provider does not support from an exported module."""
    for path in directory.glob("*.tf"):
        path.write_text(re.sub(rf"\n *{NEWER_FEATURE} += true", "", path.read_text("utf-8")), "utf-8")
    main = directory / "main.tf"
    for type_, argument in NEWER:
        pattern = rf'(resource "{type_}" .*?)\n *{argument} += \w+'
        main.write_text(re.sub(pattern, r"\1", main.read_text("utf-8"), flags=re.DOTALL), "utf-8")
