"""Fixtures that synthesize AWS stacks."""

import json
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest
from attrs import frozen
from synthesis import synthesized_stacks

type Resources = dict[str, dict[str, Any]]


@frozen
class Stack:
    """A synthesized stack."""

    document: dict[str, Any]
    warnings: Sequence[str] = ()

    def resources(self, type_: str) -> Resources:
        """The resources of a type, by name. `type_` omits the prefix `aws_`."""
        found: Resources = self.document["resource"].get(f"aws_{type_}", {})
        return found

    def only(self, type_: str) -> dict[str, Any]:
        """The only resource of a type."""
        (resource,) = self.resources(type_).values()
        return resource

    @property
    def statements(self) -> list[dict[str, Any]]:
        """All IAM statements."""
        documents = self.document["data"].get("aws_iam_policy_document", {}).values()
        return [statement for document in documents for statement in document["statement"]]


@pytest.fixture(scope="session")
def synthesize() -> Callable[[Path | str], Stack]:
    """Synthesize the infrastructure stack of a configuration, which is a path or TOML."""
    return lambda config: Stack(synthesized_stacks(config)["aws"])


@pytest.fixture
def stacks(request: pytest.FixtureRequest) -> dict[str, Any]:
    """The Terraform JSON of each stack of one configuration."""
    return synthesized_stacks(request.param)


@pytest.fixture
def build(tmp_path: Path) -> Callable[[Callable[[Any], object]], Stack]:
    """Synthesize a stack with the constructs that a function adds."""
    from cdktf import App, TerraformStack
    from cdktf_cdktf_provider_aws.provider import AwsProvider

    def run(add: Callable[[Any], object]) -> Stack:
        app = App(outdir=str(tmp_path))
        stack = TerraformStack(app, "stack")
        AwsProvider(stack, "aws", region="eu-west-1")
        add(stack)
        app.synth()
        notes = json.loads((tmp_path / "manifest.json").read_text("utf-8"))["stacks"]["stack"]["annotations"]
        document = json.loads((tmp_path / "stacks/stack/cdk.tf.json").read_text("utf-8"))
        return Stack(document, [each["message"] for each in notes])

    return run
