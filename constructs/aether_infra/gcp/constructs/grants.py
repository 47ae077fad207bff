"""IAM role bindings on individual resources."""

import re
from importlib import import_module
from typing import Final, NamedTuple

from cdktf import TerraformDataSource, TerraformResource
from constructs import Construct

from aether_infra.cluster.tokens import contains_token
from aether_infra.gcp.constructs.owned_bindings import add_owned_binding
from aether_infra.terraform.stable_id import stable_id


class Kind(NamedTuple):
    """A resource type that has an IAM policy."""

    argument: str
    """The argument of its `_iam_member` resource that names the resource."""
    path: str
    """A regular expression for the resource's path. Its group captures the value of `argument`."""
    roles: str
    """The prefix of the roles that imply this type when only a bare name is given."""
    attribute: str = "id"


KINDS: Final = {
    "storage_bucket": Kind("bucket", r"gs://([^/]+)/?", "roles/storage.", "name"),
    "pubsub_topic": Kind("topic", r"(projects/[^/]+/topics/[^/]+)", "roles/pubsub.publisher"),
    "pubsub_subscription": Kind(
        "subscription", r"(projects/[^/]+/subscriptions/[^/]+)", "roles/pubsub.subscriber"
    ),
    "secret_manager_secret": Kind(
        "secret_id", r"(projects/[^/]+/secrets/[^/]+)(?:/versions/.+)?", "roles/secretmanager."
    ),
    "kms_crypto_key": Kind("crypto_key_id", r"(projects/.+/cryptoKeys/[^/]+)", "roles/cloudkms."),
    "artifact_registry_repository": Kind(
        "repository", r"(projects/.+/repositories/[^/]+)", "roles/artifactregistry."
    ),
    "project": Kind("project", r"projects/([^/]+)", "roles/browser", "project_id"),
}
CONDITIONAL_KINDS: Final = ("kms_crypto_key", "project", "secret_manager_secret")
"""The kinds whose policies always accept conditions. That of a bucket does so only with uniform bucket-level access."""
BASIC_ROLES: Final = ("roles/editor", "roles/owner", "roles/viewer")
"""These accept no condition. Source: https://cloud.google.com/iam/docs/conditions-overview (as of 2027-01)."""


def add_grant(
    scope: Construct,
    member: str,
    role: str,
    resource: TerraformResource | TerraformDataSource | str,
    *,
    owner: str | None = None,
) -> None:
    """Grant a role on a resource without changing the other members of its policy.

    Pass the cluster's name as `owner` if other clusters can have the same `member`: see `add_owned_binding`.

    Raises:
        ValueError: the role or the resource is not recognized.
    """
    if not contains_token(role) and not re.fullmatch(
        r"(?:(?:projects|organizations)/[^/]+/)?roles/\S+", role
    ):
        raise ValueError(f"role must be a role such as 'roles/storage.objectUser'; got {role!r}")
    kind, value = _identify(role, resource)
    id_ = stable_id(scope, "grant", role, resource)
    if scope.node.try_find_child(id_):
        return
    module = import_module(f"cdktf_cdktf_provider_google.{kind}_iam_member")
    class_ = getattr(module, f"{kind.title().replace('_', '')}IamMember")
    arguments = {"role": role, "member": member, KINDS[kind].argument: value}
    may_be_basic = role in BASIC_ROLES or contains_token(role)
    if owner and kind in CONDITIONAL_KINDS and not may_be_basic:
        add_owned_binding(class_, scope, id_, owner=owner, **arguments)
    else:
        class_(scope, id_, **arguments)


def _identify(role: str, resource: object) -> tuple[str, str]:
    """Return a resource's key in `KINDS` and its identifier."""
    if isinstance(resource, TerraformResource | TerraformDataSource):
        if (name := resource.terraform_resource_type.removeprefix("google_")) in KINDS:
            return name, resource.get_string_attribute(KINDS[name].attribute)
    elif isinstance(resource, str):
        for name, kind in KINDS.items():
            if found := re.fullmatch(kind.path, resource):
                return name, found[1]
        for name, kind in KINDS.items():
            if role.startswith(kind.roles) and "/" not in resource:
                return name, resource
    raise ValueError(
        "resource must be a bucket, Pub/Sub topic or subscription, secret, KMS key, repository or project: "
        "pass its construct, or a path such as gs://BUCKET or projects/PROJECT/topics/TOPIC"
    )
