"""The nodes in the AKS cluster that `[cloud.azure]` describes."""

import json
from collections.abc import Sequence
from math import ceil
from typing import Final, cast

from constructs import Construct

from aether_infra.azure.config import AzureConfig
from aether_infra.azure.constructs.aks import SPOT_TAINT, AksCluster
from aether_infra.azure.constructs.load_balancer import Address
from aether_infra.azure.constructs.security_group import collapse_cidrs
from aether_infra.azure.constructs.stack import AzureStack
from aether_infra.azure.constructs.tags import disk_tag_parameters
from aether_infra.azure.vm_sizes import disk_type
from aether_infra.cluster.networks import ANYWHERE
from aether_infra.config.aether_config import AetherConfig
from aether_infra.kubernetes.constructs.node_secrets import StoredSecrets
from aether_infra.kubernetes.constructs.stack import WorkloadStack
from aether_infra.kubernetes.pools import NODE_POOL, SPOT_POOL, on_pool, toleration
from aether_infra.terraform.addresses import Port
from aether_infra.terraform.strings import encode_json

KUBERNETES_API: Final = "6dae42f8-4368-4678-94ff-3960e28e3630"
"""Application id of the Kubernetes API of every AKS cluster. Source:
https://azure.github.io/kubelogin/concepts/aks.html (as of 2026-11)."""
SYSTEM_TAINT: Final = "CriticalAddonsOnly"
"""Taint of the system node pool, where the manager runs so that it takes no capacity from the nodes. Source:
https://registry.terraform.io/providers/hashicorp/azurerm/latest/docs/resources/kubernetes_cluster (as of 2026-12)."""
ANNOTATION: Final = "service.beta.kubernetes.io/azure"
"""Prefix of the load balancer annotations. Source:
https://cloud-provider-azure.sigs.k8s.io/topics/loadbalancer/ (as of 2026-11)."""


class AzureWorkload(WorkloadStack[AzureConfig]):
    """The stack `azure-workload`."""

    def __init__(self, scope: Construct, id_: str, config: AetherConfig, infrastructure: AzureStack) -> None:
        super().__init__(scope, id_, config, AzureConfig)
        azure = self.section
        nodes = cast("AksCluster", infrastructure.nodes)
        api = nodes.aks_cluster.kube_config.get(0)
        self.add_provider(
            host=api.host,
            ca_certificate=api.cluster_ca_certificate,
            # This uses the Azure CLI's login. A pipeline can select another method with AAD_LOGIN_METHOD.
            command=["kubelogin", "get-token", "--login", "azurecli", "--server-id", KUBERNETES_API],
        )
        parameters = {"skuName": disk_type(azure.vm_size), **disk_tag_parameters(self.tags)}
        if azure.disk_encryption_set_id:
            parameters["diskEncryptionSetID"] = azure.disk_encryption_set_id
        client_id = nodes.identity.identity.client_id
        worker_pod = on_pool(SPOT_POOL if SPOT_POOL in nodes.pools else NODE_POOL)
        if SPOT_POOL in nodes.pools:
            worker_pod["toleration"].append(toleration(SPOT_TAINT, "spot"))
        self.workload = self.add_workload(
            image=nodes.image,
            pod=on_pool(NODE_POOL),
            worker_pod=worker_pod,
            pod_labels={"azure.workload.identity/use": "true"},
            service_account_annotations={"azure.workload.identity/client-id": client_id},
            stored_secrets=self._stored_secrets(client_id, nodes.tenant_id),
            storage_class=self.add_storage_class("disk.csi.azure.com", parameters),
        )
        callers = {"application": nodes.access.allowed_cidrs, "management": azure.management_cidrs}
        for port, address in nodes.access.addresses.items():
            self._expose(port, callers[port], address, infrastructure.resource_group.name)
        self.add_manager(self.workload, pod={"toleration": [toleration(SYSTEM_TAINT, "true")]})

    def _expose(self, port: Port, cidrs: Sequence[str], address: Address, resource_group: str) -> None:
        """Add a Service, for which AKS adds the address and the port to its load balancer."""
        if address.public_ip:
            annotations = {
                f"{ANNOTATION}-load-balancer-resource-group": resource_group,
                f"{ANNOTATION}-pip-name": address.public_ip.name,
            }
        else:
            annotations = {
                f"{ANNOTATION}-load-balancer-internal": "true",
                f"{ANNOTATION}-load-balancer-ipv4": address.ip,
            }
        minutes = ceil(self.section.idle_timeout_seconds / 60)
        annotations[f"{ANNOTATION}-load-balancer-tcp-idle-timeout"] = str(minutes)
        networks = [ANYWHERE] if ANYWHERE in cidrs else collapse_cidrs(cidrs)
        self.workload.expose(port, networks, annotations=annotations)

    def _stored_secrets(self, client_id: str, tenant_id: str) -> StoredSecrets | None:
        """Describe secrets in Key Vault for the Secrets Store CSI driver. Validation allows only one vault.

        Source: https://azure.github.io/secrets-store-csi-driver-provider-azure/docs/getting-started/usage/ (as of
        2026-11).
        """
        if not self.store_secrets:
            return None
        vault = ""
        objects = []
        for variable, reference in sorted(self.store_secrets.items()):
            _, _, host, _, name, *version = reference.split("/")
            vault = host.partition(".")[0]
            object_ = {
                "objectName": name,
                "objectType": "secret",
                "objectVersion": "".join(version),
                "objectAlias": variable,
            }
            objects.append(json.dumps(object_))
        parameters = {
            "clientID": client_id,
            "tenantId": tenant_id,
            "keyvaultName": vault.lower(),
            "objects": encode_json({"array": objects}),  # the driver expects YAML, which includes JSON
        }
        return StoredSecrets(
            provider="azure", parameters=parameters, objects={name: name for name in self.store_secrets}
        )
