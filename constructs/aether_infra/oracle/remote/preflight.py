"""Preflight checks for Oracle Cloud."""

import re
from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any, ClassVar, Final

from aether_infra.cluster.networks import ANYWHERE
from aether_infra.cluster.tags import CLUSTER
from aether_infra.oracle.config import OracleConfig
from aether_infra.oracle.remote.access import OCI, read_compartment, read_region
from aether_infra.oracle.remote.lookups import list_lookups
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
    Switch,
    check_egress,
    check_quota,
    confirm,
    recommend,
    require,
    tolerate_failure,
)

READ_COMMANDS: Final = {
    "vcn": "network vcn get --vcn-id",
    "instance": "compute instance get --instance-id",
    "volume": "bv volume get --volume-id",
    "loadbalancer": "lb load-balancer get --load-balancer-id",
    "clusterscluster": "ce cluster get --cluster-id",
}
"""The resource types to search for, each with the command that reads one resource."""


class OraclePreflight(Preflight[OracleConfig]):
    """Checks for Oracle Cloud. The OCI CLI reads `OCI_CLI_*`, and never the provider's variables."""

    credentials = Credentials(("OCI_USER_OCID", "TF_VAR_user_ocid", "OCI_AUTH"), ("~/.oci/config",))
    token_executable = OCI
    token_credentials = Credentials(
        ("OCI_CLI_USER", "OCI_CLI_AUTH", "OCI_CLI_CONFIG_FILE"),
        ("~/.oci/config",),
        "write ~/.oci/config, or set OCI_CLI_USER, OCI_CLI_TENANCY, OCI_CLI_FINGERPRINT and OCI_CLI_KEY_FILE",
    )
    switches: ClassVar = {
        "oci_containerengine_node_pool": Switch(
            "node_eviction_node_pool_settings",
            lambda blocks: (
                blocks and [each | {"is_force_delete_after_grace_duration": True} for each in blocks]
            ),
            ("cluster_id", "compartment_id", "name", "node_shape"),
        ),
    }
    access_keys: ClassVar = {"oke": ("authorized_cidrs",)}
    default_variables: ClassVar = {
        "compartment_id": ("OCI_COMPARTMENT_ID", "TF_VAR_compartment_ocid"),
        "region": ("OCI_REGION", "OCI_CLI_REGION"),
        "tenancy_id": ("OCI_TENANCY_OCID", "OCI_CLI_TENANCY"),
    }

    def check_route(self) -> CheckResult:
        """Check the route to the management API. That of VMs can be public only with a certificate."""
        if self.section.in_kubernetes:
            return super().check_route()
        fix = (
            "to reach the cluster, create a Bastion in the nodes' subnet, or set cloud.oracle.management_cidrs. A "
            "public range there needs certificate_id"
        )
        return recommend("route to the management API", bool(self.section.management_cidrs), fix)

    def executables(self) -> list[Executable]:
        """List the OCI CLI, which reads the keys."""
        return [OCI]

    def tunnel_executables(self) -> list[Executable]:
        """List OpenSSH, for the sessions of a Bastion."""
        return [SSH, Executable("ssh-keygen", SSH.install)]

    def locate(self, read_data_sources: ReadDataSources, deployed: DeployedCluster) -> Location:
        """Query the namespace of the compartment's tenancy. That fails unless the caller has access to the tenancy.

        Source: https://docs.cloud.oracle.com/iaas/tools/oci-cli/latest/oci_cli_docs/cmdref/os/ns/get.html
        """
        type_ = "oci_objectstorage_namespace"
        compartment = read_compartment(deployed) or self.section.compartment_id
        [found] = read_data_sources({type_: {"compartment_id": compartment}})[type_]
        return {"Oracle Cloud tenancy": found["namespace"], "region": self.section.region}

    def read_location(self, deployed: DeployedCluster) -> Location:
        """Read the tenancy's namespace from the registry. In another region, Oracle reports everything as deleted."""
        registries = deployed.find("oci_artifacts_container_repository")
        namespace = registries[0].get("namespace") if registries else ""
        region = read_region(deployed) or deployed.outputs.get("region", "")
        return {"Oracle Cloud tenancy": namespace or "", "region": region}

    def find_resources(self, _: ReadDataSources) -> Iterator[Resource]:
        """Search the compartment for resources that have the cluster's tag.

        Source: https://docs.oracle.com/en-us/iaas/Content/Search/Concepts/querysyntax.htm
        The index can lag by hours: https://github.com/oracle/oci-cli/issues/371 (as of 2026-12).
        """
        query = (
            f"query {', '.join(READ_COMMANDS)} resources "
            f"where (freeformTags.key = '{CLUSTER}' && freeformTags.value = '{self.name}')"
        )
        command = f"search resource structured-search --region {self.section.region} --query-text"
        hits = [
            Resource(each["resource-type"], each["identifier"])
            for each in OCI.query(command, query)["data"]["items"]
            if _is_live(each) and each["compartment-id"] == self.section.compartment_id
        ]
        yield from confirm(hits, self._exists, not_found="NotAuthorizedOrNotFound")

    def _exists(self, resource: Resource) -> bool:
        oci = OCI.bind("--region", self.section.region)
        return _is_live(oci.query(READ_COMMANDS[resource.kind.lower()], resource.name)["data"])

    def find_bastions(self, state: Mapping[str, Any]) -> Iterator[str]:
        """Search the subnets' compartment, which is where tunnels look for one."""
        subnets = {
            each["id"]: each["compartment_id"]
            for address, each in state.items()
            if address.startswith("oci_core_subnet.")
        }
        oci = OCI.bind("--region", self.section.region)
        for compartment in sorted(set(subnets.values())):
            for each in oci.query("bastion bastion list --all --compartment-id", compartment).get("data", ()):
                if each["target-subnet-id"] in subnets and not each["lifecycle-state"].startswith("DELET"):
                    options = f"--region {self.section.region} --wait-for-state SUCCEEDED"
                    yield f"oci bastion bastion delete {options} --bastion-id {each['id']}"

    def list_lookups(self) -> Iterator[Lookup]:
        """List the existing resources that the configuration names."""
        return list_lookups(self.section)

    def check_account(self) -> Iterator[CheckResult]:
        """Query the subscribed regions, the OCPU limits and the OKE versions."""
        section = self.section
        oci = OCI.query
        command = f"iam region-subscription list --region {section.region} --all --tenancy-id"
        subscriptions = oci(command, section.tenancy_id)["data"]
        subscribed = section.region in [each["region-name"] for each in subscriptions]
        yield require(f"region {section.region}", subscribed, "subscribe the tenancy to it")
        if not subscribed:
            return
        yield from tolerate_failure("OCPU limits", self._check_limits)
        command = f"ce cluster-options get --cluster-option-id all --region {section.region}"
        check = partial(self.check_version, lambda: oci(command)["data"]["kubernetes-versions"])
        yield from tolerate_failure("OKE versions", check)
        if section.node_subnet_id:
            yield self._check_egress(section.node_subnet_id)

    def _check_limits(self) -> Iterator[CheckResult]:
        section = self.section
        groups = self._capacity()
        for shape in sorted({group.size[0] for group in groups}):
            if series := re.fullmatch(r"VM\.Standard\.(\w+)\.Flex", shape):
                name = f"standard-{series[1].lower()}-core-count"
                place = f"--compartment-id {section.tenancy_id} --region {section.region}"
                command = f"limits value list --service-name compute --name {name} {place} --all"
                zones = OCI.query(command)["data"]
                used = [group for group in groups if group.size[0] == shape]
                yield check_quota(
                    f"OCPUs ({name})", sum(each["value"] for each in zones), used, lambda size: size[1]
                )

    def _check_egress(self, subnet_id: str) -> CheckResult:
        """The nodes have no public address, so an internet gateway does not help them."""
        region = f"--region {self.section.region}"
        subnet = OCI.query(f"network subnet get {region} --subnet-id", subnet_id)["data"]
        table = OCI.query(f"network route-table get {region} --rt-id", subnet["route-table-id"])["data"]
        rules = [
            each for each in table["route-rules"] if ".internetgateway." not in each["network-entity-id"]
        ]
        has_route = any(each["destination"] == ANYWHERE for each in rules)
        if self.section.uses_cloud_registry:
            has_route = has_route or any(each["destination-type"] == "SERVICE_CIDR_BLOCK" for each in rules)
        return check_egress("node_subnet_id", has_route, f"Route {ANYWHERE} to a NAT gateway")

    def _capacity(self) -> list[Capacity]:
        """Return the instances, each with its shape and its OCPUs."""
        instances = self.resources("oci_core_instance")
        groups = [Capacity((each["shape"], each["shape_config"]["ocpus"])) for each in instances]
        for pool in self.resources("oci_containerengine_node_pool"):
            size = pool["node_shape"], pool["node_shape_config"]["ocpus"]
            groups.append(Capacity(size, pool["node_config_details"]["size"]))
        worker = self.section.shape, self.section.ocpus
        # On OKE, the autoscaler's limits are in the settings of an add-on rather than in the node pool.
        if self.section.in_kubernetes and not self.section.spot:
            groups.append(Capacity(worker, 0, max(self.section.max_nodes - self.section.min_nodes - 1, 0)))
        return groups + self.workers(worker)


def _is_live(resource: Mapping[str, Any]) -> bool:
    return not re.match("TERMINAT|DELET", resource.get("lifecycle-state") or "", re.IGNORECASE)
