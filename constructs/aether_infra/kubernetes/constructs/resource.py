"""The Terraform provider for Kubernetes and its resources, with plain dictionaries for blocks.

`cdktf-cdktf-provider-kubernetes` has a class for each block, and loading those of a Deployment and a StatefulSet would
make synthesis about 50% slower. One stack can use both that package and this module.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from cdktf import (
    Fn,
    ITerraformDependable,
    TerraformDataSource,
    TerraformProvider,
    TerraformProviderGeneratorMetadata,
    TerraformResource,
)
from constructs import Construct

from aether_infra.cluster.tokens import TOKEN
from aether_infra.terraform.argument_checks import find_references, reject
from aether_infra.terraform.unknown_maps import map_argument
from aether_infra.toolkit.selection import uses_terrain

VERSION: Final = "3.4.0" if uses_terrain() else "2.38.0"
"""The provider version that the toolkit's own bindings pin."""
METADATA: Final = TerraformProviderGeneratorMetadata(provider_name="kubernetes", provider_version=VERSION)
"""Makes cdktf reject a stack that has Kubernetes resources but no provider."""
MAPS: Final = frozenset(
    {
        "annotations",
        "binary_data",
        "data",
        "data_wo",
        "labels",
        "limits",
        "manifest",
        "match_labels",
        "node_selector",
        "parameters",
        "requests",
        "volume_attributes",
    }
)
"""Arguments of type map. All other dictionaries are blocks."""


class _PlainArguments:
    """Passes a block's arguments to cdktf, for both JSON and HCL output."""

    arguments: dict[str, Any]

    def _complete_arguments(self) -> dict[str, Any]:
        return self.arguments

    def _synthesize_attributes(self) -> dict[str, Any]:
        return {name: merge_unknown_maps(value) for name, value in self._complete_arguments().items()}

    def _synthesize_hcl_attributes(self) -> dict[str, Any]:
        return _hcl_arguments(self._complete_arguments())


class KubernetesProvider(_PlainArguments, TerraformProvider):
    """The provider `hashicorp/kubernetes`.

    It ignores labels and annotations that others add, unless you pass `ignore_labels` or `ignore_annotations`. Those
    that the stack declares are managed as usual.

    Args:
        arguments: provider arguments, such as `config_path`. None values are omitted.
    """

    def __init__(self, scope: Construct, id_: str, **arguments: Any) -> None:
        super().__init__(
            scope,
            id_,
            terraform_resource_type="kubernetes",
            terraform_provider_source="hashicorp/kubernetes",
            terraform_generator_metadata=METADATA,
        )
        self.arguments = _without_none({"ignore_annotations": [".*"], "ignore_labels": [".*"], **arguments})

    @property
    def alias(self) -> str | None:
        """The name of this configuration, if it is not the default one."""
        return self.arguments.get("alias")

    @alias.setter
    def alias(self, alias: str | None) -> None:
        self.arguments = _without_none({**self.arguments, "alias": alias})


class KubernetesResource(_PlainArguments, TerraformResource):
    """A Kubernetes resource, with the arguments that the provider's documentation lists.

    Args:
        type_: resource type without the prefix `kubernetes_`, such as `service_v1`.
        name: name of the object; None for a `manifest`, which contains its own.
        namespace: namespace of the object.
        labels: labels of the object.
        annotations: annotations of the object.
        depends_on: resources that Terraform creates before it.
        lifecycle: Terraform's `lifecycle`.
        count: number of resources, as an expression; default: one.
        arguments: the remaining arguments. None values are omitted, also in nested blocks.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        type_: str,
        *,
        name: str | None = None,
        namespace: str | None = None,
        labels: Mapping[str, str] | None = None,
        annotations: Mapping[str, str] | None = None,
        depends_on: Sequence[ITerraformDependable] = (),
        lifecycle: dict[str, Any] | None = None,
        count: float | None = None,
        **arguments: Any,
    ) -> None:
        super().__init__(
            scope,
            id_,
            terraform_resource_type=f"kubernetes_{type_}",
            terraform_generator_metadata=METADATA,
            depends_on=list(depends_on) or None,
            lifecycle=_without_none(lifecycle),
            count=count,
        )
        if name:
            metadata = {"name": name, "namespace": namespace, "labels": labels, "annotations": annotations}
            arguments = {"metadata": metadata, **arguments}
        self.arguments = _without_none(arguments)

    @property
    def name(self) -> str:
        """Name of the object. Referencing it adds a dependency on the object."""
        return self.get_string_attribute("metadata[0].name")

    @property
    def uid(self) -> str:
        """UID of the object, which changes when the object is replaced."""
        return self.get_string_attribute("metadata[0].uid")

    def digest(self, *texts: str, without: Sequence[str] = ()) -> str:
        """Return a hash of this ConfigMap's data, excluding the keys in `without`, and of the strings in `texts`."""
        reject(find_references(without=without))
        # Split at the tokens, because cdktf warns about one that is embedded in a function argument.
        parts = [part for text in texts for part in TOKEN.split(text)]
        data: Any = self.get_any_map_attribute("data")
        if without:
            data = Fn.merge([data, dict.fromkeys(without, "")])
        digest: str = Fn.sha256(Fn.jsonencode([data, *parts]))
        return digest


type AddObject = Callable[..., KubernetesResource]
"""Adds an object to a cluster's namespace, given its id, type, name and further arguments."""


class KubernetesDataSource(_PlainArguments, TerraformDataSource):
    """A Kubernetes object that Terraform only reads."""

    def __init__(
        self,
        scope: Construct,
        id_: str,
        type_: str,
        *,
        name: str,
        namespace: str | None = None,
        count: int | None = None,
    ) -> None:
        super().__init__(
            scope,
            id_,
            terraform_resource_type=f"kubernetes_{type_}",
            terraform_generator_metadata=METADATA,
            count=count,
        )
        self.arguments = {"metadata": _without_none({"name": name, "namespace": namespace})}


def merge_unknown_maps(value: Any) -> Any:
    """Turn each map that has both known and unknown entries into one expression."""
    if isinstance(value, dict):
        return map_argument({name: merge_unknown_maps(item) for name, item in value.items()})
    return [merge_unknown_maps(item) for item in value] if isinstance(value, list) else value


def role_binding(kind: str, role: str, service_account: str, namespace: str) -> dict[str, Any]:
    """Return the arguments of a binding that grants a `Role` or `ClusterRole` to a service account."""
    return {
        "role_ref": {"api_group": "rbac.authorization.k8s.io", "kind": kind, "name": role},
        "subject": [{"kind": "ServiceAccount", "name": service_account, "namespace": namespace}],
    }


def _without_none(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {name: _without_none(item) for name, item in value.items() if item is not None}
    if isinstance(value, list | tuple):
        return [_without_none(item) for item in value]
    return value


def _hcl_arguments(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Annotate arguments for cdktf's HCL writer, which needs to know their types and which of them are blocks.

    Empty lists are omitted, because HCL has no syntax for an empty list of blocks.
    """
    return {name: _hcl(name, value) for name, value in arguments.items() if value != []}


def _hcl(name: str, value: Any) -> dict[str, Any]:
    block = False
    type_ = "simple"
    item_type = "string" if isinstance(value, str) else "number"
    if isinstance(value, dict) and (name in MAPS or (name == "selector" and "match_labels" not in value)):
        type_ = "map"
        item_type = "stringMap"
    elif isinstance(value, dict):
        value = _hcl_arguments(value)
        block = True
        type_ = "struct"
        item_type = "object"
    elif isinstance(value, list) and isinstance(value[0], dict):
        value = [*map(_hcl_arguments, value)]
        block = True
        type_ = "list"
        item_type = "objectList"
    elif isinstance(value, list):
        type_ = "list"
        item_type = "stringList"
    return {"value": value, "isBlock": block, "type": type_, "storageClassType": item_type}
