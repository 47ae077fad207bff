"""Queries on the Terraform JSON of a stack."""

import json
import re
from pathlib import Path
from shutil import rmtree
from typing import Any

from cdktf import App


def resources(stack: dict[str, Any], type_: str) -> list[Any]:
    """List the resources of a type, which may omit the provider's prefix."""
    named = (each for name, each in stack["resource"].items() if type_ in {name, name.partition("_")[2]})
    return list(next(named, {}).values())


def policy_statements(stack: dict[str, Any], policy: dict[str, Any]) -> list[str]:
    """The configured statements of an Oracle policy, without those that it keeps for outdated nodes."""
    statements = policy.get("statements", [])
    if isinstance(statements, str):
        statements = stack["locals"][re.findall(r"local\.([\w-]+)", statements)[0]]
    return list(statements)


def name_of(reference: str) -> str:
    """Extract the name of the first cloud resource that an expression refers to."""
    match = re.search(r"(?:azurerm|digitalocean|google|oci)_\w+\.([\w-]+)", reference)
    assert match, reference
    return match[1]


def render_app(app: App) -> dict[str, Any]:
    """Synthesize an app, delete its output directory, and return each stack."""
    assert Path(app.outdir).is_absolute(), "parallel tests would share the default output directory"
    app.synth()
    paths = list(Path(app.outdir).glob("stacks/*/cdk.tf.json"))
    stacks = {path.parent.name: json.loads(path.read_text("utf-8")) for path in paths}
    rmtree(app.outdir)
    return stacks


def assert_references_resolved(stack: dict[str, Any]) -> None:
    """Assert that every value that is unknown until apply has become a Terraform reference."""
    text = json.dumps(stack)
    assert "TfToken" not in text
    assert '\\"var.' not in text, "a reference was quoted as a string literal"
