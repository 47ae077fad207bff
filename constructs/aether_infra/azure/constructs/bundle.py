"""The nodes' bundle in Key Vault.

Blob Storage would need an account key in the state, or a role that propagates too slowly for one apply. Source: issues
11460 and 26785 of https://github.com/hashicorp/terraform-provider-azurerm.
"""

import bz2
from functools import cache
from hashlib import sha256
from math import ceil
from typing import Final

from cdktf import Fn, TerraformResourceLifecycle
from cdktf_cdktf_provider_azurerm.key_vault_secret import KeyVaultSecret
from constructs import Construct

from aether_infra.azure.constructs.secrets import NodeSecrets
from aether_infra.bundle.selection import pack_node_bundle
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.scripts import render_template
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.bundle import add_bundle_file
from aether_infra.terraform.strings import to_expression, to_token

PARTS: Final = 20
"""The number of secrets, each of which holds at most 25 KB. Never lower it: deleting a secret deletes the earlier
versions, which older VMs name."""


class BundleStore(Construct):
    """The bundle as secrets. Key Vault keeps all their versions, so every VM finds the bundle that it was created for.

    Args:
        cluster: the cluster whose bundle it stores.
        secrets: the cluster's secrets, whose vault the VMs can read.

    Attributes:
        script: a shell script that prints the current bundle. It needs the functions in `identity.sh`.
    """

    def __init__(self, scope: Construct, id_: str, *, cluster: AetherCluster, secrets: NodeSecrets) -> None:
        super().__init__(scope, id_)
        compressed = _compress(pack_node_bundle(cluster))
        path = add_bundle_file(self, cluster, "aether-compressed-bundle", "bundle.tar.bz2", compressed)
        encoded = Fn.filebase64(path)
        size = 4 * ceil(len(compressed) / (3 * PARTS))
        parts = [
            KeyVaultSecret(
                self,
                f"part-{index + 1}",
                name=f"bundle-{index + 1}",
                key_vault_id=secrets.vault.id,
                value=Fn.substr(encoded, index * size, size),
                depends_on=[secrets.keys],
            )
            for index in range(PARTS)
        ]
        # A secret's id ends with its version, but the provider plans no new id for a new value. `uuid` defers the ids
        # to the apply. Source: internal/services/keyvault/key_vault_secret_resource.go of the provider.
        urls = to_expression(" ".join(part.id for part in parts))
        versions = DataResource(
            self,
            "versions",
            input={"urls": to_token(f'uuid() == "" ? "" : {urls}')},
            triggers_replace={
                "digest": sha256(compressed).hexdigest(),
                "secrets": [part.versionless_id for part in parts],
            },
            lifecycle=TerraformResourceLifecycle(ignore_changes=["input"]),
        )
        self.script = render_template(
            "azure/deployed/download.sh.in", urls=versions.get_string_attribute("output.urls")
        )


@cache
def _compress(bundle: bytes) -> bytes:
    """Unlike zlib, bzip2 writes the same bytes on every computer."""
    return bz2.compress(bundle)
