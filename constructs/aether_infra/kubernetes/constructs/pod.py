"""The parts that all of our pods and containers share."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from cdktf import Fn, Token

from aether_infra.cluster.node_settings import USER_ID
from aether_infra.cluster.tokens import NO_TOKEN_AHEAD
from aether_infra.kubernetes.shared_names import (
    LABEL_KEY,
    LABEL_VALUE,
    RESERVED_LABELS,
)
from aether_infra.terraform.strings import escape_template, to_token
from aether_infra.terraform.unknown_maps import UnknownMap, matches, split_map

FOREIGN_ANNOTATIONS: Final = tuple(
    f'spec[0].template[0].metadata[0].annotations["{name}"]'
    for name in (
        "cattle.io/timestamp",
        "kubectl.kubernetes.io/restartedAt",
        "reloader.stakater.com/last-reloaded-from",
    )
)
"""Annotations to ignore, which Rancher, kubectl and Reloader add to restart pods. Removing one would restart the pods
again, and the provider's `ignore_annotations` does not apply to pod templates."""
CONTAINER_SECURITY: Final = {
    "allow_privilege_escalation": False,
    "privileged": False,
    "read_only_root_filesystem": True,
    "run_as_non_root": True,
    "capabilities": {"drop": ["ALL"]},
}


def pod_security(user_id: int | None = USER_ID) -> dict[str, Any]:
    """A pod's security context for the Pod Security Standard `restricted`. None leaves the IDs to the platform."""
    return {
        "run_as_non_root": True,
        **dict.fromkeys(("run_as_user", "run_as_group", "fs_group") if user_id else (), str(user_id)),
        "fs_group_change_policy": "OnRootMismatch",
        "seccomp_profile": {"type": "RuntimeDefault"},
    }


def describe_sidecar(
    name: str, *, image: str, command: Sequence[str], memory_mib: int | None
) -> dict[str, Any]:
    """Return a `container` block that is as restricted as the node's. It needs the volume `<name>-tmp`."""
    memory = {"memory": f"{memory_mib}Mi"}
    return {
        "name": name,
        "image": image,
        "image_pull_policy": pull_policy(image),
        "args": [literal(word) for word in command],
        "security_context": CONTAINER_SECURITY,
        **({"resources": {"requests": memory, "limits": memory}} if memory_mib else {}),
        "volume_mount": [{"name": f"{name}-tmp", "mount_path": "/tmp"}],  # noqa: S108 - in the container
    }


def environment_blocks(environment: Mapping[str, str], secrets: Mapping[str, str]) -> dict[str, Any]:
    """A container's `env` blocks. A map that is unknown until apply becomes a dynamic block."""
    (environment, unknown_values) = split_map(environment)
    (secrets, unknown_secrets) = split_map(secrets)
    variables = [{"name": name, "value": literal(value)} for name, value in sorted(environment.items())]
    dynamic = []

    def add_dynamic(entries: UnknownMap, **content: Any) -> None:
        dynamic.append(
            {"env": {"for_each": to_token(entries.keys), "content": {"name": "${env.key}", **content}}}
        )

    if unknown_values:
        # Kubernetes expands `$(NAME)`, and turns `$$` into `$`.
        value = f'replace({unknown_values.expression}[env.key], "$", "$$")'
        add_dynamic(unknown_values, value=to_token(value))
    if unknown_secrets:
        name, key = (
            to_token(f'split("/", {unknown_secrets.expression}[env.key])[{index}]') for index in (0, 1)
        )
        add_dynamic(unknown_secrets, value_from={"secret_key_ref": {"name": name, "key": key}})
    return {"env": [*variables, *secret_variables(secrets)], **({"dynamic": dynamic} if dynamic else {})}


def unknown_tag_labels(tags: Mapping[str, str] | None) -> dict[str, str]:
    """Apply the rules of `tag_labels` to the tags that are unknown until apply."""
    _, unknown = split_map(tags)
    if not unknown:
        return {}
    reserved = matches("k", f"{RESERVED_LABELS.pattern}|managed-by")
    return unknown.where(f"{matches('k', LABEL_KEY)} && {matches('v', LABEL_VALUE)} && !{reserved}").as_dict()


def secret_variables(secrets: Mapping[str, str]) -> list[dict[str, Any]]:
    """Return a container's `env` entries for Secret references of the form `<name>/<key>`."""
    variables = []
    for variable, secret in sorted(secrets.items()):
        name, _, key = secret.partition("/")
        if not key and Token.is_unresolved(secret):
            name, key = (Token.as_string(Fn.element(Fn.split("/", secret), index)) for index in (0, 1))
        variables.append({"name": variable, "value_from": {"secret_key_ref": {"name": name, "key": key}}})
    return variables


def pull_policy(image: str) -> str:
    """Return the pull policy for an image. A tag is always pulled, because it can move."""
    return "IfNotPresent" if "@sha256:" in image else "Always"


def literal(value: str) -> str:
    """Escape a container's argument or variable for Terraform, and for Kubernetes, which expands `$(NAME)` and `$$`."""
    return escape_template(re.sub(rf"\$(?=[$(]){NO_TOKEN_AHEAD}", "$$", value))
