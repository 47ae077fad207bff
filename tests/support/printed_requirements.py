"""Reads the document of `aether-infra requirements` as an administrator and as IAM would."""

import json
import re
from collections.abc import Mapping
from typing import Any


def fill(document: Mapping[str, Any], values: Mapping[str, str]) -> Any:
    """Replace every placeholder. The document must explain exactly those that it uses."""
    text = json.dumps({name: each for name, each in document.items() if name != "placeholders"})
    assert set(re.findall(r"<\w+>", text)) == set(document["placeholders"])
    return json.loads(re.sub(r"<\w+>", lambda found: values[found[0]], text))


def read_additions(text: str) -> list[tuple[str, str, Any]]:
    """The part, the role or group, and the item of each addition in a report or a refusal."""
    blocks = re.findall(
        r"add to the (\w+) \w+ of (the deploying principal|[^\s]+?)(?: \(.*\))?:\n((?: +\{.*\n?)+)", text
    )
    return [(part, target, json.loads(line)) for part, target, lines in blocks for line in lines.splitlines()]


def matches(pattern: str, value: str) -> bool:
    """Source: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_elements_resource.html."""
    return bool(re.fullmatch(re.escape(pattern).replace(r"\*", ".*").replace(r"\?", "."), value))


def allows(policy: Mapping[str, Any], action: str, resource: str, condition: Any = None) -> bool:
    """Whether a statement allows a request, either always or under exactly this condition."""
    return any(
        each["Effect"] == "Allow"
        and action in each["Action"]
        and any(matches(pattern, resource) for pattern in each["Resource"])
        and each.get("Condition") in (None, condition)
        for each in policy["Statement"]
    )
