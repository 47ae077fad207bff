"""Names of resources."""

import hashlib
import re

from aether_infra.cluster.tokens import contains_token

HASH_LENGTH = 6
OVERRIDE_VARIABLE = "aether_allow_destructive"
"""The Terraform variable with which a user accepts a loss of quorum or data."""
DESTROY_GUARD = "aether-destroy-guard"
"""The `terraform_data` resource that stops a destroy before it deletes anything."""
MAX_CLUSTER_NAME = 20
_CLUSTER_NAME_RULES = {
    r"\A\Z": "is empty",
    r"[A-Z]": "has an uppercase letter",
    r"[^A-Za-z0-9-]": "has a character other than a-z, 0-9 and -",
    r"\A[0-9-]": "does not start with a letter",
    r"--": "has two hyphens in a row",
    r"-\Z": "ends with a hyphen",
}
"""What a cluster's name must not match, and how to say so."""


def explain_cluster_name(name: str) -> str:
    """Say which rules a cluster's name breaks; empty if it is valid."""
    broken = [text for pattern, text in _CLUSTER_NAME_RULES.items() if re.search(pattern, name)]
    if len(name) > MAX_CLUSTER_NAME:
        broken.insert(0, f"has {len(name)} characters")
    return "; ".join(f"it {each}" for each in broken)


def second_cluster_name(name: str) -> str:
    """Another valid name, to suggest if this one is taken."""
    stem = name[: MAX_CLUSTER_NAME - 2].rstrip("-")
    return f"{stem}-3" if name == f"{stem}-2" else f"{stem}-2"


def resource_name(*parts: str | int, limit: int = 63) -> str:
    """Join the cluster name and a resource's purpose, such as `nodes`, with hyphens. Empty parts are omitted.

    A name longer than `limit` is truncated, and ends with six characters of its SHA-256 hash.
    """
    name = "-".join(str(part) for part in parts if str(part))
    if len(name) <= limit or contains_token(name):
        return name
    digest = hashlib.sha256(name.encode()).hexdigest()[:HASH_LENGTH]
    return f"{name[: limit - HASH_LENGTH - 1].rstrip('-')}-{digest}"
