"""Every stack stays within Google Cloud's documented limits on names, sizes and counts.

Unless noted, a rule comes from the API's discovery document, such as
https://compute.googleapis.com/$discovery/rest?version=v1 (as of 2025-07).
"""

import re
from collections.abc import Iterator
from typing import Any, Final

import pytest
from jsonschema import Draft202012Validator


def like(pattern: str) -> dict[str, Any]:
    """The schema of a string that matches a pattern."""
    return {"type": "string", "pattern": f"^(?:{pattern})$"}


def fields(**properties: Any) -> dict[str, Any]:
    """The schema of an object."""
    return {"type": "object", "properties": properties}


def between(minimum: float, maximum: float) -> dict[str, Any]:
    """The schema of a number in a range. A reference also passes."""
    return {"minimum": minimum, "maximum": maximum}


NAME: Final = like("[a-z](?:[-a-z0-9]{0,61}[a-z0-9])?")
LABELS: Final = {
    # https://cloud.google.com/compute/docs/labeling-resources#requirements (as of 2026-11)
    "propertyNames": like("[a-z][a-z0-9_-]{0,62}"),
    "additionalProperties": like("[a-z0-9_-]{0,63}"),
    "maxProperties": 64,
}
RULES: Final = {
    "google_compute_": fields(name=NAME, labels=LABELS),
    "google_compute_address": fields(purpose={"enum": ["GCE_ENDPOINT"]}),
    "google_compute_backend_service": fields(
        timeout_sec=between(1, 2**31 - 1),
        connection_draining_timeout_sec=between(0, 3600),
        health_checks={"maxItems": 1},
    ),
    "google_compute_disk": fields(size=between(10, 65536)),  # also fits Hyperdisk Balanced
    "google_compute_firewall": fields(
        source_ranges={"maxItems": 5000}, source_service_accounts={"maxItems": 10}
    ),
    "google_compute_forwarding_rule": fields(ports={"maxItems": 5}),
    "google_compute_instance_group_manager": fields(base_instance_name=like("[a-z][-a-z0-9]{0,57}")),
    # Terraform appends 26 characters to the prefix.
    "google_compute_instance_template": fields(name_prefix=like("[a-z][-a-z0-9]{0,36}")),
    "google_compute_region_instance_group_manager": fields(base_instance_name=like("[a-z][-a-z0-9]{0,57}")),
    "google_compute_security_policy": fields(
        # https://cloud.google.com/armor/quotas (as of 2026-11)
        rule={"items": fields(match=fields(config=fields(src_ip_ranges={"maxItems": 10}))), "maxItems": 200}
    ),
    # https://cloud.google.com/kubernetes-engine/docs/reference/rest/v1/projects.locations.clusters (as of 2026-11)
    "google_container_cluster": fields(
        name=like("[a-z](?:[-a-z0-9]{0,38}[a-z0-9])?"), resource_labels=LABELS
    ),
    "google_container_node_pool": fields(name_prefix=like("[a-z][-a-z0-9]{0,13}")),
    "google_artifact_registry_repository": fields(repository_id=NAME),
    "google_dns_managed_zone": fields(name=NAME, dns_name=like(r"[a-z0-9.-]+\.")),
    "google_dns_record_set": fields(ttl=between(0, 2**31 - 1), name=like(r"[a-z0-9.-]+\.")),
    "google_logging_project_bucket_config": fields(
        bucket_id=like("[A-Za-z0-9_.-]{1,100}"), retention_days=between(1, 3650)
    ),
    # https://cloud.google.com/iam/docs/reference/rest/v1/projects.roles/create (as of 2026-11)
    "google_project_iam_custom_role": fields(role_id=like(r"[a-zA-Z0-9_.]{3,64}"), title={"maxLength": 100}),
    "google_secret_manager_secret": fields(secret_id=like(r"[\w-]{1,255}")),
    "google_service_account": fields(account_id=like("[a-z](?:[-a-z0-9]{4,28}[a-z0-9])")),
}
"""Maps a resource type, or a prefix that ends in an underscore, to the schema of its arguments."""


def problems(stack: dict[str, Any]) -> Iterator[str]:
    """Yield every violation of `RULES` in a stack."""
    for type_, named in stack["resource"].items():
        for name, resource in named.items():
            # A reference in a name resolves to a six-character digest.
            known = {
                key: re.sub(r"\$\{.*\}", "abcdef", each) if isinstance(each, str) else each
                for key, each in resource.items()
            }
            for start, rule in RULES.items():
                if type_ == start or (start.endswith("_") and type_.startswith(start)):
                    for error in Draft202012Validator(rule).iter_errors(known):
                        yield f"{type_}.{name}: {error.message}"
            if "health_check" in type_ and resource["timeout_sec"] > resource["check_interval_sec"]:
                yield f"{type_}.{name}: the timeout is longer than the interval"


@pytest.mark.further
def test_google_accepts_every_argument(stacks: dict[str, Any]) -> None:
    assert list(problems(stacks["gcp"])) == []


@pytest.mark.parametrize(
    ("type_", "arguments", "problem"),
    [
        ("google_compute_network", {"name": "a" * 64}, "does not match"),
        ("google_service_account", {"account_id": "short"}, "does not match"),
        ("google_compute_disk", {"name": "a", "size": 4}, "less than the minimum"),
        ("google_compute_disk", {"name": "a", "labels": {"Team": "a"}}, "does not match"),
    ],
)
def test_violations_are_detected(type_: str, arguments: dict[str, Any], problem: str) -> None:
    (found,) = problems({"resource": {type_: {"it": arguments}}})
    assert problem in found
