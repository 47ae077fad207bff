"""Lets the lists of CIDR ranges in an exported module have more items than the configuration had."""

import json
from typing import Any

from aether_infra.cluster.resource_types import has_role


def allow_more_ranges(stack: dict[str, Any], reference: str, count: int) -> bool:
    """Make a stack use all items of a list variable, and return whether that is possible.

    The `count` exported items keep their resource addresses, which the module shares with `aether-infra synth`.
    """
    items = [f"${{{reference}[{index}]}}" for index in range(count)]
    changed = _replace_list(stack, items, f"${{{reference}}}")
    rule_type = next((each for each in changed["resource"] if has_role(each, "range_rule")), "")
    rules = changed["resource"].get(rule_type, {})
    others = changed | {"resource": changed["resource"] | {rule_type: None}}
    if f"{reference}[" in json.dumps(others):  # a single item decides something else
        return False
    for id_, rule in list(rules.items()):
        if rule.get("cidr_ipv4") == items[-1]:
            ranges = f"${{setsubtract({reference}, slice({reference}, 0, {count}))}}"
            own = {key: rule[key].replace(items[-1], "${each.value}") for key in ("cidr_ipv4", "description")}
            rules[f"{id_}_more"] = rule | own | {"for_each": ranges}
    stack |= changed
    return True


def _replace_list(value: Any, items: list[str], whole: str) -> Any:
    if isinstance(value, dict):
        return {name: _replace_list(each, items, whole) for name, each in value.items()}
    if isinstance(value, list):
        return whole if value == items else [_replace_list(each, items, whole) for each in value]
    return value
