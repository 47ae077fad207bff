"""Every stack stays within Oracle Cloud's documented limits, so that a deployment does not fail halfway."""

import re
from collections import Counter
from collections.abc import Callable
from typing import Any, Final

import pytest
from stack_json import policy_statements

type Synthesize = Callable[[str], dict[str, Any]]

NAMES: Final = {
    ("core_subnet", "dns_label"): r"[A-Za-z][A-Za-z0-9]{0,14}",
    ("core_vcn", "dns_label"): r"[A-Za-z][A-Za-z0-9]{0,14}",
    ("identity_dynamic_group", "name"): r"[\w.-]{1,100}",
    ("identity_policy", "name"): r"[\w.-]{1,100}",
    ("identity_tag_namespace", "name"): r"[^. ]{1,100}",
    ("load_balancer_backend_set", "name"): r"[\w-]{1,32}",
    ("load_balancer_listener", "name"): r"[\w-]{1,255}",
    ("load_balancer_rule_set", "name"): r"\w{1,32}",
    ("vault_secret", "secret_name"): r"[\w-]{1,255}",
}
"""Source: the fields' descriptions in https://github.com/oracle/oci-go-sdk/tree/v65.123.2."""
MAX_STATEMENTS: Final = 50
"""Statements of a policy. Source:
https://docs.oracle.com/en-us/iaas/Content/General/service-limits/default.htm#iam-limits (as of 2026-11)."""
MAX_RULES: Final = 120
"""Rules of a network security group. Source:
https://docs.oracle.com/en-us/iaas/Content/Network/Concepts/networksecuritygroups.htm (as of 2026-11)."""
MAX_TAGS: Final = 10
"""Free-form tags. Source: https://docs.oracle.com/en-us/iaas/Content/Tagging/Concepts/taggingoverview.htm
(as of 2026-11)."""
LONGEST: Final = """\
cluster = { name = "a2345678901234567-90", nodes = 7 }
cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
[cloud.oracle]
compartment_id = "ocid1.compartment.oc1..example"
tenancy_id = "ocid1.tenancy.oc1..example"
region = "ap-singapore-1"
management_cidrs = ["10.0.0.0/8"]
"""


def find_violations(stack: dict[str, Any]) -> list[str]:
    """List everything in a stack that Oracle Cloud would reject."""
    found = []
    rules: Counter[str] = Counter()
    for type_, named in stack["resource"].items():
        kind = type_.removeprefix("oci_")
        for address, resource in named.items():
            for (limited, argument), pattern in NAMES.items():
                value = re.sub(r"\$\{[^}]*}", "a", str(resource.get(argument, "a")))
                if limited == kind and not re.fullmatch(pattern, value):
                    found.append(f"{address}: {argument} {value}")
            if resource.get("is_immutable"):  # https://github.com/oracle/terraform-provider-oci/issues/1603
                found.append(f"{address}: is_immutable")
            if len(resource.get("freeform_tags", ())) > MAX_TAGS:
                found.append(f"{address}: tags")
            if len(policy_statements(stack, resource)) > MAX_STATEMENTS:
                found.append(f"{address}: statements")
            check = resource.get("health_checker")
            if check and check["timeout_in_millis"] >= check["interval_ms"]:
                found.append(f"{address}: timeout")
            if kind == "core_network_security_group_security_rule":
                rules[resource["network_security_group_id"]] += 1
    return found + [f"{group}: {count} rules" for group, count in rules.items() if count > MAX_RULES]


@pytest.mark.further
def test_oracle_accepts_all_names_and_numbers(stacks: dict[str, Any]) -> None:
    assert find_violations(stacks["oracle"]) == []


@pytest.mark.emulated
def test_oracle_accepts_the_longest_name_and_most_nodes(synthesize: Synthesize) -> None:
    for compute in ("oke", "vm"):
        assert find_violations(synthesize(f'{LONGEST}compute = "{compute}"')["oracle"]) == []


def test_violations_are_detected() -> None:
    wrong = {
        "oci_core_vcn": {"v": {"dns_label": "a-b", "freeform_tags": dict.fromkeys(range(11))}},
        "oci_identity_policy": {"p": {"name": "a b", "statements": [""] * 51}},
    }
    assert len(find_violations({"resource": wrong})) == 4
