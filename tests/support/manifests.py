"""Converts a stack's Kubernetes resources to manifests, and validates them against the provider's schema."""

import re
import tarfile
from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cache
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from aether_infra.kubernetes.constructs.resource import MAPS

type Document = Mapping[str, Any]

API_GROUPS = {
    "APIService": "apiregistration.k8s.io/v1",
    "ClusterRole": "rbac.authorization.k8s.io/v1",
    "ClusterRoleBinding": "rbac.authorization.k8s.io/v1",
    "Deployment": "apps/v1",
    "HorizontalPodAutoscaler": "autoscaling/v2",
    "Ingress": "networking.k8s.io/v1",
    "NetworkPolicy": "networking.k8s.io/v1",
    "PodDisruptionBudget": "policy/v1",
    "PriorityClass": "scheduling.k8s.io/v1",
    "Role": "rbac.authorization.k8s.io/v1",
    "RoleBinding": "rbac.authorization.k8s.io/v1",
    "StatefulSet": "apps/v1",
    "StorageClass": "storage.k8s.io/v1",
}
"""API group by kind. All others are in `v1`."""
NAMES = {
    "api_service": "APIService",
    "cluster_ip": "clusterIP",
    "container": "containers",
    "data_wo": "stringData",
    "image_pull_secrets": "imagePullSecrets",
    "insecure_skip_tls_verify": "insecureSkipTLSVerify",
    "ip_block": "ipBlock",
    "metric": "metrics",
    "policy": "policies",
    "rule": "rules",
    "storage_provisioner": "provisioner",
    "subject": "subjects",
    "toleration": "tolerations",
    "topology_spread_constraint": "topologySpreadConstraints",
    "volume": "volumes",
    "volume_claim_template": "volumeClaimTemplates",
    "volume_mount": "volumeMounts",
}
"""API names that are not simply the camel case of the Terraform name."""
NUMBERS = {"fs_group", "max_surge", "max_unavailable", "port", "replicas", "run_as_group", "run_as_user"}
"""Arguments that the provider takes as strings but sends as numbers. Some can be a name or a percentage."""
TERRAFORM = {"//", "count", "data_wo_revision", "depends_on", "for_each", "lifecycle", "provider", "timeouts"}
"""Arguments that are not part of the manifest, in addition to those that begin with `wait_`."""


def resources(document: Document) -> Iterator[tuple[str, str, dict[str, Any]]]:
    """Type, name and arguments of each Kubernetes resource."""
    for type_, named in document["resource"].items():
        for name, arguments in named.items():
            if type_.startswith("kubernetes_") and arguments.get("count") != 0:
                yield type_, name, _expand_dynamic_blocks(arguments)


def _expand_dynamic_blocks(value: Any) -> Any:
    """Replace each dynamic block by one block with its content, after the static blocks of that name."""
    if isinstance(value, list):
        return [_expand_dynamic_blocks(each) for each in value]
    if not isinstance(value, dict):
        return value
    expanded = {name: _expand_dynamic_blocks(each) for name, each in value.items()}
    for name, each in expanded.pop("dynamic", {}).items():
        expanded[name] = [*expanded[name], each["content"]] if name in expanded else each["content"]
    return expanded


def manifests(document: Document) -> Iterator[dict[str, Any]]:
    """The manifest of each Kubernetes object of a stack, except those of custom kinds."""
    for type_, _, arguments in resources(document):
        if type_ == "kubernetes_manifest":
            continue
        name = re.sub(r"^kubernetes_|_v\d$", "", type_)
        kind = NAMES.get(name) or "".join(map(str.capitalize, name.split("_")))
        body = {
            key: value
            for key, value in arguments.items()
            if key not in TERRAFORM and not key.startswith("wait_")
        }
        yield {"apiVersion": API_GROUPS.get(kind, "v1"), "kind": kind, **_convert(body)}


def _convert(value: Any) -> Any:
    if isinstance(value, list):
        return [_convert(item) for item in value]
    if isinstance(value, str):
        value = re.sub(r'^\$\{.* \? "(\w+)" : "\w+"}$', r"\1", value)  # the usual one of two constants
        value = re.sub(r"^\$\{.* \? null : .*}$", "", value)  # a variable's value, if it has `value_from`
        return re.sub(r"(?<!\$)\$\{[^}]*\}", "reference", value)
    if not isinstance(value, dict):
        return value
    converted = {}
    for key, item in value.items():
        name = "ports" if key == "port" and isinstance(item, list) else NAMES.get(key) or _camel_case(key)
        if key == "cidr" and item.startswith("${"):
            converted[name] = "10.0.0.0/8"  # a reference
        elif key == "binary_data":  # an expression, or a map of them
            converted[name] = dict.fromkeys(item if isinstance(item, dict) else ["reference"], "")
        elif key in MAPS or (key == "selector" and "match_labels" not in item):
            converted[name] = item
        else:
            number = key in NUMBERS and isinstance(item, str) and item.isdigit()
            converted[name] = int(item) if number else _convert(item)
    return converted


def _camel_case(name: str) -> str:
    head, *rest = name.split("_")
    return head + "".join(map(str.capitalize, rest))


def rejected_arguments(document: Document) -> list[str]:
    """Arguments of Kubernetes resources that are unknown to the provider, or required but missing.

    The provider's schema comes from the types in `cdktf-cdktf-provider-kubernetes`.
    """
    found = []
    for type_, name, arguments in resources(document):
        module = type_.removeprefix("kubernetes_")
        types = _types(module.replace("_", "-"))
        class_ = "".join(map(str.capitalize, module.split("_")))
        given = {
            key: value
            for key, value in arguments.items()
            if key not in {"//", "count", "depends_on", "for_each", "lifecycle"}
        }
        found += _find_problems(types, f"{class_}Config", given, f"{type_}.{name}")
    return found


def _find_problems(types: dict[str, dict[str, str]], name: str, value: Any, path: str) -> Iterator[str]:
    known = types[name]
    given = {_camel_case(key): item for key, item in value.items()}
    yield from (f"{path}.{key} is unknown" for key in given.keys() - {key.strip("?") for key in known})
    yield from (f"{path}.{key} is missing" for key in known if not key.endswith("?") and key not in given)
    for key, item in given.items():
        type_ = known.get(key) or known.get(f"{key}?") or ""
        block = re.match(r"\w+", type_)
        if block and block[0] in types:
            for one in item if isinstance(item, list) else [item]:
                yield from _find_problems(types, block[0], one, f"{path}.{key}")
        elif isinstance(item, dict) and "{" not in type_ and path.partition(".")[0] != "kubernetes_manifest":
            yield f"{path}.{key} has the type {type_}, and is not a block"


@cache
def _types(module: str) -> dict[str, dict[str, str]]:
    """Arguments of each block of a resource: the type by name. Optional names end in a question mark."""
    interfaces = re.findall(
        r"^export interface (\w+)[^{]*\{(.*?)^\}", _declarations()[module], re.MULTILINE | re.DOTALL
    )
    return {
        name: dict(re.findall(r"^    readonly (\w+\??): (.*?);$", body, re.MULTILINE | re.DOTALL))
        for name, body in interfaces
    }


@cache
def _declarations() -> dict[str, str]:
    """TypeScript declarations of the provider's resources."""
    package = find_spec("cdktf_cdktf_provider_kubernetes")
    assert package is not None
    assert package.origin is not None
    (archive,) = (Path(package.origin).parent / "_jsii").glob("*.tgz")
    texts: dict[str, str] = defaultdict(str)
    with tarfile.open(archive) as files:
        for member in files:
            if found := re.fullmatch(r"package/lib/([\w-]+)/.*\.d\.ts", member.name):
                texts[found[1]] += files.extractfile(member).read().decode()  # type: ignore[union-attr]
    return texts
