"""Preflight checks for Google Cloud."""

import json
import re
from collections.abc import Callable, Iterator
from functools import partial
from operator import itemgetter
from typing import Any, ClassVar
from urllib.error import HTTPError
from urllib.request import Request, urlopen

from aether_infra.cluster.tags import CLUSTER, ROLE
from aether_infra.gcp.config import GcpConfig
from aether_infra.gcp.remote.access import GCLOUD, gcloud_cli
from aether_infra.gcp.remote.lookups import find_host_project, list_lookups
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import SSH, Executable
from aether_infra.remote.preflight import (
    Capacity,
    CheckResult,
    Credentials,
    Location,
    Lookup,
    Preflight,
    ReadDataSources,
    Resource,
    check_egress,
    check_quota,
    require,
    tolerate_failure,
)

RESOURCE_MANAGER = "https://cloudresourcemanager.googleapis.com"
SSD_TYPES = ("pd-balanced", "pd-ssd")
"""Disk types that count as SSD_TOTAL_GB. Source: https://cloud.google.com/compute/resource-usage#disk_quota"""


class GcpPreflight(Preflight[GcpConfig]):
    """Checks for Google Cloud. gcloud has its own login, separate from the application default credentials."""

    credentials = Credentials(
        ("GOOGLE_APPLICATION_CREDENTIALS", "GOOGLE_CREDENTIALS", "GOOGLE_OAUTH_ACCESS_TOKEN"),
        ("~/.config/gcloud/application_default_credentials.json",),
    )
    token_executable = Executable(
        "gke-gcloud-auth-plugin",
        "https://cloud.google.com/kubernetes-engine/docs/how-to/cluster-access-for-kubectl",
    )
    token_credentials = Credentials(
        ("CLOUDSDK_AUTH_CREDENTIAL_FILE_OVERRIDE", "CLOUDSDK_AUTH_ACCESS_TOKEN", "CLOUDSDK_CONFIG"),
        ("~/.config/gcloud/credentials.db",),
        "run gcloud auth login, or set CLOUDSDK_AUTH_CREDENTIAL_FILE_OVERRIDE",
    )
    permissions: ClassVar = {
        "always": "serviceusage.services.enable resourcemanager.projects.setIamPolicy "
        "artifactregistry.repositories.create",
        "gke": "container.clusters.create",
        "vm": "compute.instanceGroupManagers.create secretmanager.secrets.setIamPolicy "
        "storage.buckets.create",
        "vm manager": "iam.roles.create iam.serviceAccounts.setIamPolicy",
        "gke manager": "container.clusterRoles.create",
    }
    access_keys: ClassVar = {"gke": ("authorized_cidrs",)}
    default_variables: ClassVar = {
        "project": ("GOOGLE_CLOUD_PROJECT", "GOOGLE_PROJECT", "CLOUDSDK_CORE_PROJECT"),
        "region": ("GOOGLE_REGION", "CLOUDSDK_COMPUTE_REGION"),
    }

    def executables(self) -> list[Executable]:
        """List gcloud, which also writes the kubeconfig."""
        return [GCLOUD]

    def restart_executables(self) -> list[Executable]:
        """List SSH, which `gcloud compute ssh` runs."""
        return [SSH]

    def locate(self, read_data_sources: ReadDataSources, _: DeployedCluster) -> Location:
        """Query the provider's project."""
        [client] = read_data_sources({"google_client_config": {}})["google_client_config"]
        return {"Google Cloud project": client["project"], "region": self.section.region}

    def read_location(self, deployed: DeployedCluster) -> Location:
        """Read the project of the service accounts, which are never in a shared VPC's host project."""
        accounts = deployed.find("google_service_account") or deployed.find("google_project_service")
        return {"Google Cloud project": accounts[0]["project"] if accounts else ""}

    def find_resources(self, _: ReadDataSources) -> Iterator[Resource]:
        """Find the project's resources that have the cluster's label."""
        gcloud = gcloud_cli(DeployedCluster.of(self.section))
        apis = {service["config"]["name"] for service in gcloud.query("services list")}
        for kind, api, collection, labels in (
            ("instance", "compute", "instances", "labels"),
            ("disk", "compute", "disks", "labels"),
            ("IP address", "compute", "addresses", "labels"),
            ("GKE cluster", "container", "clusters", "resourceLabels"),
        ):
            if f"{api}.googleapis.com" in apis:  # listing fails while an API is disabled
                for each in gcloud.query(f"{api} {collection} list --filter={labels}.{CLUSTER}={self.name}"):
                    if each.get(labels, {}).get(CLUSTER) == self.name:
                        yield Resource(kind, each["name"])

    def list_lookups(self) -> Iterator[Lookup]:
        """List the existing resources that the configuration names."""
        return list_lookups(self.section)

    def check_account(self) -> Iterator[CheckResult]:
        """Query the APIs, the quotas, billing and the GKE versions."""
        section = self.section
        gcloud = gcloud_cli(DeployedCluster.of(self.section)).query
        apis = {service["config"]["name"] for service in gcloud("services list")}
        for api in ("cloudresourcemanager.googleapis.com", "serviceusage.googleapis.com"):
            yield require(api, api in apis, f"gcloud services enable {api} --project {section.project}")
        if "compute.googleapis.com" in apis:
            yield from tolerate_failure("quotas", partial(self._check_quotas, gcloud))
            yield from tolerate_failure("quota of Cloud Armor", partial(self._check_armor_quotas, gcloud))
        yield from tolerate_failure("billing", partial(self._check_billing, gcloud))
        if "container.googleapis.com" in apis:
            command = f"container get-server-config --location={section.region}"
            check = partial(self.check_version, lambda: gcloud(command)["validMasterVersions"])
            yield from tolerate_failure("GKE versions", check)
        if section.network and section.subnetwork:
            yield self._check_egress(section.subnetwork)

    def _check_quotas(self, gcloud: Callable[[str], Any]) -> Iterator[CheckResult]:
        groups = self._capacity()
        for quota in gcloud(f"compute regions describe {self.section.region}")["quotas"]:
            if used := [group for group in groups if group.size.get(quota["metric"])]:
                yield check_quota(quota["metric"], quota["limit"], used, itemgetter(quota["metric"]))

    def _check_armor_quotas(self, gcloud: Callable[[str], Any]) -> Iterator[CheckResult]:
        """These are global, and 0 in many new projects. Source: https://github.com/google/kctf/issues/350."""
        # A policy with `count` only keeps one that exists.
        policies = [each for each in self.resources("google_compute_security_policy") if "count" not in each]
        if not policies:
            return
        needed = {"SECURITY_POLICIES": 1, "SECURITY_POLICY_RULES": len(policies[0]["rule"])}
        for quota in gcloud("compute project-info describe")["quotas"]:
            if count := needed.get(quota["metric"]):
                fix = (
                    f"Cloud Armor enforces {self.section.path('allowed_cidrs')}, and needs {count}. Request an "
                    "increase, or remove that key"
                )
                yield require(f"quota of {quota['limit']:g} {quota['metric']}", quota["limit"] >= count, fix)

    def _check_billing(self, gcloud: Callable[[str], Any]) -> Iterator[CheckResult]:
        project = self.section.project
        is_enabled = gcloud(f"billing projects describe {project}").get("billingEnabled")
        yield require(f"billing for {project}", is_enabled, "link a billing account")

    def _check_egress(self, subnetwork: str) -> CheckResult:
        """Look for Cloud NAT, which is in the host project of a Shared VPC."""
        section = self.section
        gcloud = GCLOUD.bind(f"--project={find_host_project(section)}").query
        subnet = gcloud(
            f"compute networks subnets describe --region={section.region}", subnetwork.rpartition("/")[2]
        )
        routers = gcloud(f"compute routers list --regions={section.region}")
        has_nat = any(
            nat["sourceSubnetworkIpRangesToNat"].startswith("ALL_SUBNETWORKS")
            or subnet["selfLink"] in [each["name"] for each in nat.get("subnetworks", ())]
            for router in routers
            if router["network"] == subnet["network"]
            for nat in router.get("nats", ())
        )
        has_route = has_nat or (section.uses_cloud_registry and subnet.get("privateIpGoogleAccess"))
        return check_egress("subnetwork", has_route, "Add it to a Cloud NAT gateway")

    def _capacity(self) -> list[Capacity]:
        """Return the VMs and disks, each with its usage by quota metric."""
        groups = [
            Capacity(_usage("", disk["type"], disk["size"])) for disk in self.resources("google_compute_disk")
        ]
        for pool in self.resources("google_container_node_pool"):
            node = pool["node_config"]
            bounds = pool["autoscaling"]
            usage = _usage(
                "" if node.get("spot") else node["machine_type"], node["disk_type"], node["disk_size_gb"]
            )
            groups.append(Capacity(usage, bounds["total_min_node_count"], bounds["total_max_node_count"]))
        for template in self.resources("google_compute_instance_template"):
            [disk, *_] = template["disk"]
            usage = _usage(template["machine_type"], disk["disk_type"], disk["disk_size_gb"])
            role = template.get("labels", {}).get(ROLE)
            count = self.section.core_nodes if role == "core" else 1
            groups += self.workers(usage) if role == "worker" else [Capacity(usage, count)]
        # The data volumes belong to the workload stack.
        if self.section.in_kubernetes and not self.section.config.kubernetes.storage_class:
            [pool, *_] = self.resources("google_container_node_pool")
            usage = _usage("", pool["node_config"]["disk_type"], self.section.data_volume_gib)
            groups.append(Capacity(usage, self.section.core_nodes))
        return groups

    def find_granted(self, permissions: list[str]) -> list[str]:
        """Call `testIamPermissions`, for which gcloud has no command."""
        token = GCLOUD.run("auth application-default print-access-token").strip()
        url = f"{RESOURCE_MANAGER}/v1/projects/{self.section.account}:testIamPermissions"
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        body = json.dumps({"permissions": permissions}).encode()
        try:
            with urlopen(Request(url, body, headers), timeout=30) as response:  # noqa: S310 - Google's API
                return list(json.load(response).get("permissions", ()))
        except HTTPError as error:
            error.close()
            raise


def _usage(machine_type: str, disk_type: str, disk_gib: int) -> dict[str, int]:
    usage = {"SSD_TOTAL_GB": disk_gib if disk_type in SSD_TYPES else 0}
    if size := re.fullmatch(r"(\w+)-(?:\w+-(\d+).*|micro|small|medium)", machine_type):
        usage["CPUS" if size[1] in {"e2", "n1"} else f"{size[1].upper()}_CPUS"] = int(size[2] or 2)
    return usage
