"""Terraform evaluates the expressions that switch a load balancer to a new certificate."""

import json
import re
import subprocess
from collections.abc import Callable
from typing import Any

import pytest
from stack_json import name_of

type Synthesize = Callable[[str], dict[str, Any]]
VM = """
[cloud]
image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
domain = "shop.example.com"
[cloud.gcp]
compute = "vm"
project = "my-project"
"""


def evaluate(expression: str, stack: dict[str, Any], **attributes: str | None) -> str:
    """Evaluate an expression with the given resource attributes. Any other attribute becomes its resource's name."""

    def value(match: re.Match[str]) -> str:
        name = match[1]
        return json.dumps(attributes[name] if name in attributes else name_of(match[0]))

    for name, text in stack["locals"].items():
        expression = expression.replace(
            f"local.{name}", f"({str(text).removeprefix('${').removesuffix('}')})"
        )
    expression = re.sub(
        r"terraform_data\.[\w-]+\.input\.name", json.dumps(attributes.get("previous", "")), expression
    )
    expression = re.sub(r"google_\w+\.[\w-]+\.(\w+)", value, expression).removeprefix("${").removesuffix("}")
    result = subprocess.run(
        ["terraform", "console"], input=expression, capture_output=True, text=True, timeout=60, check=True
    )
    return json.loads(result.stdout)  # type: ignore[no-any-return]


@pytest.mark.parametrize(
    ("expires", "served"), [("", "bought,new"), ("2027-01-01T00:00:00.000-08:00", "new")]
)
def test_the_previous_certificate_serves_until_the_new_one_is_active(
    synthesize: Synthesize, expires: str, served: str
) -> None:
    stack = synthesize(VM)["gcp"]
    (names,) = (text for name, text in stack["locals"].items() if "served-certificates" in name)
    assert evaluate(names, stack, expire_time=expires, previous="bought", name="new") == served
