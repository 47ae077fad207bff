"""The nodes' Secrets: generated API keys, the user's own, and copies from a cloud's secret store."""

from collections.abc import Mapping
from functools import partial
from typing import Any

from attrs import frozen
from constructs import Construct

from aether_infra.cluster.api_keys import CLIENT_KEY, missing_variables
from aether_infra.kubernetes.constructs.resource import KubernetesResource
from aether_infra.kubernetes.shared_names import (
    CLIENT_SECRET,
    GENERATED_SECRET,
    STORED_SECRET,
)
from aether_infra.terraform.write_only import generate_api_keys


@frozen(kw_only=True)
class StoredSecrets:
    """Secrets in a cloud's secret store. The Secrets Store CSI driver copies them into a Kubernetes secret.

    Source: https://secrets-store-csi-driver.sigs.k8s.io/topics/sync-as-kubernetes-secret
    """

    provider: str
    """Name of the driver's provider: `aws` or `azure`."""
    parameters: Mapping[str, str]
    """Parameters of that provider. They list the objects to copy."""
    objects: Mapping[str, str]
    """Name of the object that holds the value, by environment variable."""


class NodeSecrets:
    """The nodes' Secrets. The generated API keys appear in neither the plan nor the state.

    Attributes:
        given: the user's Secrets as `<name>/<key>`, by environment variable.
        references: the same, with the generated Secrets that the user has not replaced.
        keys: the Secret with the generated keys.
        revision: a value that changes when Terraform replaces a generated key.
        dependencies: the objects that the pods must wait for.
    """

    def __init__(
        self,
        scope: Construct,
        metadata: Mapping[str, Any],
        *,
        given: Mapping[str, str],
        stored: StoredSecrets | None,
    ) -> None:
        self.given = dict(given)
        self.dependencies = []
        if stored:
            self.dependencies.append(_add_provider_class(scope, metadata, stored))
            self.given |= {name: f"{STORED_SECRET}/{name}" for name in stored.objects}
        add_secret = partial(KubernetesResource, scope, type_="secret_v1", data_wo_revision=1, **metadata)
        values = generate_api_keys(scope, "api-key")
        self.keys = add_secret(id_="keys", name=GENERATED_SECRET, data_wo=values)
        self.revision = self.keys.uid
        self.references = {name: f"{GENERATED_SECRET}/{name}" for name in values} | self.given
        if CLIENT_KEY in missing_variables(self.given):
            self.revision += add_secret(
                id_="client-key", name=CLIENT_SECRET, data_wo={CLIENT_KEY: "${uuid()}"}
            ).uid
            self.references[CLIENT_KEY] = f"{CLIENT_SECRET}/{CLIENT_KEY}"


def _add_provider_class(
    scope: Construct, metadata: Mapping[str, Any], secrets: StoredSecrets
) -> KubernetesResource:
    objects = [{"key": name, "objectName": object_} for name, object_ in sorted(secrets.objects.items())]
    manifest = {
        "apiVersion": "secrets-store.csi.x-k8s.io/v1",
        "kind": "SecretProviderClass",
        "metadata": {"name": STORED_SECRET, **metadata},
        "spec": {
            "provider": secrets.provider,
            "parameters": dict(secrets.parameters),
            "secretObjects": [{"secretName": STORED_SECRET, "type": "Opaque", "data": objects}],
        },
    }
    return KubernetesResource(scope, "stored-secrets", "manifest", manifest=manifest)
