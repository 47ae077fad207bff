"""Terraform evaluates the expressions that switch a load balancer to a new certificate."""

from __future__ import annotations

import json
import re
import subprocess
from collections.abc import Callable
from typing import Any

import pytest
from stack_json import name_of, resources

Synthesize = Callable[[str], dict[str, Any]]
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
    ("expires", "url_map"),
    [(None, "url-map"), ("", "url-map"), ("2027-01-01T00:00:00.000-08:00", "redirect")],
)
def test_port_80_serves_requests_until_the_new_certificate_is_active(
    synthesize: Synthesize, expires: str | None, url_map: str
) -> None:
    stack = synthesize(VM)["gcp"]
    (proxy,) = resources(stack, "google_compute_target_http_proxy")
    assert f"_{url_map}_" in evaluate(proxy["url_map"], stack, expire_time=expires)
    (https,) = (name for name in stack["resource"]["google_compute_global_forwarding_rule"] if "443" in name)
    assert https in {name_of(each) for each in proxy["depends_on"]}


@pytest.mark.parametrize(
    ("expires", "served"), [("", "bought,new"), ("2027-01-01T00:00:00.000-08:00", "new")]
)
def test_the_previous_certificate_serves_until_the_new_one_is_active(
    synthesize: Synthesize, expires: str, served: str
) -> None:
    stack = synthesize(VM)["gcp"]
    (names,) = (text for name, text in stack["locals"].items() if "served-certificates" in name)
    assert evaluate(names, stack, expire_time=expires, previous="bought", name="new") == served
