"""Names of resources."""

from __future__ import annotations

import hashlib

from aether_infra.cluster.tokens import contains_token

HASH_LENGTH = 6
OVERRIDE_VARIABLE = "aether_allow_destructive"
"""The Terraform variable with which a user accepts a loss of quorum or data."""
DESTROY_GUARD = "aether-destroy-guard"
"""The `terraform_data` resource that stops a destroy before it deletes anything."""


def resource_name(*parts: str | int, limit: int = 63) -> str:
    """Join the cluster name and a resource's purpose, such as `nodes`, with hyphens. Empty parts are omitted.

    A name longer than `limit` is truncated, and ends with six characters of its SHA-256 hash.
    """
    name = "-".join(str(part) for part in parts if str(part))
    if len(name) <= limit or contains_token(name):
        return name
    digest = hashlib.sha256(name.encode()).hexdigest()[:HASH_LENGTH]
    return f"{name[: limit - HASH_LENGTH - 1].rstrip('-')}-{digest}"
