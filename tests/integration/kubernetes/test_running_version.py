"""Each real provider finds the version of a running cluster, and tolerates that there is none yet."""

import json
import re
from pathlib import Path
from typing import Any, ClassVar

import pytest
from azure_api import AzureApi
from cloud_proxy import CloudApi, Deployment, Response
from edits import Example
from oracle_api import OracleApi
from real_terraform import terraform

pytestmark = pytest.mark.timeout(1200)


class Clusters(CloudApi):
    """Serves the responses of `routes`, and leaves all other requests to the cloud's general fake, if any."""

    example: ClassVar[str]
    argument: ClassVar[str]
    keys: ClassVar[dict[str, Any]]
    upgraded: ClassVar[str]
    provider_settings: ClassVar[dict[str, Any]] = {}
    slow = "(?!)"

    def __init__(self) -> None:
        super().__init__()
        self.names: list[str] = []

    def routes(self) -> dict[str, Any]:
        """Response bodies by the pattern of the path, given the clusters in `names`."""
        raise NotImplementedError

    def respond(self, method: str, host: str, path: str, query: dict[str, str], body: Any) -> Response:
        for pattern, response in self.routes().items():
            if re.fullmatch(pattern, path):
                return 200, response, {}
        return super().respond(method, host, path, query, body)


class Eks(Clusters):
    """Source: https://docs.aws.amazon.com/eks/latest/APIReference/API_ListClusters.html"""

    provider, example, argument = "hashicorp/aws", "aws-eks", "aws_eks_cluster.version"
    keys: ClassVar = {"kubernetes_version": "1.34"}
    upgraded = "1.35"
    provider_settings: ClassVar = {
        "region": "us-west-2",
        "access_key": "test",
        "secret_key": "test",
        "endpoints": [{"eks": "https://eks.test"}],
        "skip_credentials_validation": True,
        "skip_metadata_api_check": "true",
        "skip_requesting_account_id": True,
    }

    def environment(self, _: Path) -> dict[str, str]:
        return {}

    def routes(self) -> dict[str, Any]:
        clusters = {
            f"/clusters/{name}": {"cluster": {"createdAt": 1, "version": self.upgraded}}
            for name in self.names
        }
        return {"/clusters": {"clusters": ["other", *self.names]}, **clusters}


class Doks(Clusters):
    """Source: https://docs.digitalocean.com/reference/api/digitalocean/#tag/Kubernetes"""

    provider, example = "digitalocean/digitalocean", "digitalocean"
    argument = "digitalocean_kubernetes_cluster.version"
    keys: ClassVar = {"kubernetes_version": "1.34.1-do.0", "auto_upgrade": False}
    upgraded = "1.35.2-do.1"
    provider_settings: ClassVar = {"token": "test", "api_endpoint": "https://digitalocean.test"}

    def environment(self, _: Path) -> dict[str, str]:
        return {}

    def routes(self) -> dict[str, Any]:
        droplet = {"tags": ["k8s"], "region": {}, "size": {}, "image": {}, "networks": {}}
        cluster = {"id": "1", "version": self.upgraded, "status": {}, "maintenance_policy": {"day": "any"}}
        return {
            "/v2/droplets": {
                "droplets": [{"name": f"{name}-system-x7k2q", **droplet} for name in ("other", *self.names)]
            },
            "/v2/kubernetes/clusters": {
                "kubernetes_clusters": [{"name": name, **cluster} for name in self.names]
            },
            "/v2/kubernetes/clusters/1/credentials": {},
        }


class Aks(Clusters, AzureApi):
    """Source: https://learn.microsoft.com/en-us/rest/api/resources/resources/list"""

    example, argument = "azure", "azurerm_kubernetes_cluster.kubernetes_version"
    keys: ClassVar = {"kubernetes_version": "1.34"}
    upgraded = "1.35.2"

    def routes(self) -> dict[str, Any]:
        own = [key for key in self.resources if re.fullmatch(".*/resourcegroups/[^/]+", key)] * len(
            self.names
        )
        groups = [each.replace("resourcegroups", "resourceGroups") for each in own]
        found = [
            {"id": f"{group}/providers/Microsoft.ContainerService/managedClusters/any"}
            for group in ("/subscriptions/0/resourceGroups/other", *groups)
        ]
        return {
            "/subscriptions/[^/]+/resources": {"value": found},
            ".*/managedClusters/[^/]+": {
                "properties": {"kubernetesVersion": self.upgraded, "networkProfile": {}}
            },
            ".*/managedClusters/.*/listCluster.*": {},
        }


class Oke(Clusters, OracleApi):
    """Source: https://docs.oracle.com/en-us/iaas/api/#/en/containerengine/20180222/ClusterSummary/ListClusters"""

    example, argument = "oracle", "oci_containerengine_cluster.kubernetes_version"
    keys: ClassVar = {"kubernetes_version": "v1.34.1"}
    upgraded = "v1.35.2"

    def routes(self) -> dict[str, Any]:
        cluster = {"compartmentId": "any", "kubernetesVersion": self.upgraded}
        return {r"/\d+/clusters": [{"name": name, **cluster} for name in self.names]}


@pytest.fixture(params=[Oke, *(pytest.param(each, marks=pytest.mark.weekly) for each in (Aks, Doks, Eks))])
def api(request: pytest.FixtureRequest) -> Any:
    """The fake of one cloud."""
    return request.param()


def test_the_plan_follows_an_automatic_upgrade(api: Clusters, deployment: Deployment, tmp_path: Path) -> None:
    stack = Example(api.example).render(api.keys)[api.example.partition("-")[0]]
    type_, _, argument = api.argument.partition(".")
    (cluster,) = stack["resource"][type_].values()
    ((provider, (settings, *_)),) = stack["provider"].items()
    lookups = {
        each: {
            name: block
            for name, block in blocks.items()
            if re.match("nodes_(clusters|droplets|running)_", name)
        }
        for each, blocks in stack["data"].items()
    }
    # Keep only what the version depends on.
    document = {
        "terraform": stack["terraform"],
        "provider": {provider: api.provider_settings or settings},
        "data": {each: blocks for each, blocks in lookups.items() if blocks},
        "output": {"version": {"value": cluster[argument]}},
    }
    if groups := stack["resource"].get("azurerm_resource_group"):
        document["resource"] = {"azurerm_resource_group": groups}
        document["locals"] = {name: value for name, value in stack["locals"].items() if "group-name" in name}

    def planned_version() -> Any:
        deployment.apply(document)
        return json.loads(terraform(tmp_path, "output", "-json", "version"))

    assert planned_version() == api.keys["kubernetes_version"]
    api.names.append(cluster["name"])
    assert planned_version() == api.upgraded
