"""`[cloud.gcp]`: its keys, and the Google Cloud limits that they are validated against."""

import re
from collections.abc import Iterator, Mapping
from ipaddress import IPv4Network
from typing import ClassVar, Final, Literal, Self

from attrs import frozen

from aether_infra.cluster.networks import is_private
from aether_infra.config.checks import list_of, number, number_or_list, string
from aether_infra.config.checks import network as ipv4_network
from aether_infra.config.cloud import MaintenanceWindow
from aether_infra.config.keys import (
    defaults_of,
    for_constructs,
    key,
    keys_of,
    keys_that_configure,
    rule,
    warning,
)
from aether_infra.config.problems import join_path, join_words, show
from aether_infra.config.registry_login import RegistryLogin
from aether_infra.config.section import Architecture, CloudSection
from aether_infra.errors import Problem
from aether_infra.gcp import machine_types
from aether_infra.gcp.lifecycle import LIFECYCLE, NEWEST_VERSION
from aether_infra.kubernetes.config import PORT_FORWARDING
from aether_infra.messages.wording import Phrase, Text

THREE_ZONES: Final = """
africa-south1 asia-east1 asia-east2 asia-northeast1 asia-northeast2 asia-northeast3 asia-south1 asia-south2
asia-southeast1 asia-southeast2 asia-southeast3 australia-southeast1 australia-southeast2 europe-central2
europe-north1 europe-north2 europe-southwest1 europe-west10 europe-west12 europe-west2 europe-west3 europe-west4
europe-west6 europe-west8 europe-west9 me-central1 me-central2 me-west1 northamerica-northeast1
northamerica-northeast2 northamerica-south1 southamerica-east1 southamerica-west1 us-east4 us-east5 us-south1 us-west1
us-west2 us-west3 us-west4
"""
REGIONS: Final[Mapping[str, str]] = dict.fromkeys(THREE_ZONES.split(), "abc") | {
    "europe-west1": "bcd",
    "us-central1": "abcf",
    "us-east1": "bcd",
}
"""The zone letters of each region. Source: https://cloud.google.com/compute/docs/regions-zones
(as of 2026-11)."""
WITHOUT_E2: Final = ("asia-southeast3",)
"""Regions that offer N4 instead of the E2 machine family. Source: same as above."""
REGION_PATTERN: Final = r"[a-z]+-[a-z]+\d{1,2}"

RESERVED_PER_SUBNET: Final = 4
"""Source: https://cloud.google.com/vpc/docs/subnets#unusable-ip-addresses-in-every-subnet (as of 2026-11)."""
ADDRESSES_PER_GKE_NODE: Final = 256
"""Pod addresses that each GKE node uses. Source:
https://cloud.google.com/kubernetes-engine/docs/how-to/flexible-pod-cidr (as of 2026-11)."""
MAX_AUTHORIZED_NETWORKS: Final = 100
"""Source: https://cloud.google.com/kubernetes-engine/docs/how-to/authorized-networks#limitations (as of 2026-11)."""

NAME_PATTERN: Final = r"[a-z](?:[a-z0-9-]{0,61}[a-z0-9])?"
PROJECT_PATTERN: Final = r"(?:[a-z0-9.-]+:)?[a-z][a-z0-9-]{4,28}[a-z0-9]"
UPPER_CASE: Final = "(?:.*[A-Z\u00c0-\u00d6\u00d8-\u00de\u0391-\u03ab\u0400-\u042f])"
"""Matches a string with an uppercase Latin, Greek or Cyrillic letter, which labels must not contain."""
NAME: Final = string(NAME_PATTERN, "a lowercase name", "aether")
DEFAULT_MACHINE_TYPE: Final = "e2-standard-2"
DEFAULT_SYSTEM_MACHINE_TYPE: Final = "e2-medium"
MACHINE_TYPE: Final = string(
    r"[a-z][a-z0-9]*-[a-z]+[a-z0-9]*(?:-[a-z0-9]+)*", "a machine type", "e2-standard-4"
)
LOAD_BALANCER: Final = "a public load balancer"
SHARED_ACCOUNT: Final = (
    "is also that of another cluster, so their VMs share all permissions, "
    "and in one network each other's firewall rules"
)
ADD_CERTIFICATE: Final = Text(
    Phrase(
        file="set domain in [cloud], or certificate in [cloud.gcp]",
        construct="pass load_balancer=, a LoadBalancer with a certificate or with a Domain as its host_name",
    )
)
IAP_TUNNEL: Final = "a tunnel through Identity-Aware Proxy"
MAX_ZONES: Final = 8
ZONE: Final = string(rf"{REGION_PATTERN}-[a-h]", "a zone", "us-central1-a")
type ReleaseChannel = Literal["rapid", "regular", "stable", "extended"]


def default_machine_type(region: str, e2_type: str) -> str:
    """An E2 machine type, or a similar one if the region has no E2."""
    return "n4-standard-2" if region in WITHOUT_E2 else e2_type


@frozen(kw_only=True)
class GkeMaintenance(MaintenanceWindow):
    """The weekly window in which GKE may upgrade the cluster.

    GKE requires at least 48 hours in any 32 days. Source:
    https://cloud.google.com/kubernetes-engine/docs/concepts/maintenance-windows-and-exclusions (as of 2026-11).
    """

    hours: int = key(12, number(12, 24, "hours"))
    """Length of the maintenance window."""


@frozen(kw_only=True)
class GcpConfig(CloudSection):
    """An Aether cluster on Google Cloud."""

    cloud: ClassVar = "gcp"
    kubernetes: ClassVar = "gke"
    icons: ClassVar = {
        "cloud": "gcp/gcp.png",
        "vm": "gcp/compute/compute-engine.png",
        "gke": "gcp/compute/kubernetes-engine.png",
        "load_balancer": "gcp/network/load-balancing.png",
        "registry": "gcp/devtools/container-registry.png",
        "secret_store": "gcp/security/secret-manager.png",
        "logs": "gcp/operations/logging.png",
        "dns": "gcp/network/dns.png",
    }
    lifecycle: ClassVar = LIFECYCLE
    account_key: ClassVar = "project"
    machine_type_key: ClassVar = "machine_type"
    unique_names: ClassVar = ("artifact_repository",)
    credentials: ClassVar = "run gcloud auth application-default login, or set GOOGLE_APPLICATION_CREDENTIALS"
    registry_login: ClassVar = RegistryLogin(
        command="gcloud auth print-access-token", user="oauth2accesstoken"
    )
    certificate_keys: ClassVar = dict.fromkeys(("gke", "vm"), "certificate")
    unsupported_keys: ClassVar = {
        "cloud.scaling.scale_out_cooldown_seconds": "vm",
        "cloud.shutdown.dns_ttl_seconds": "gke vm",
    }
    replacements: ClassVar = {
        "ecr_repository": "use artifact_repository",
        "impersonate_service_account": "set GOOGLE_IMPERSONATE_SERVICE_ACCOUNT in the environment",
        "instance_type": "use machine_type",
        "location": "use region",
        "project_id": "use project",
    }
    # https://cloud.google.com/logging/quotas#logs_retention_periods (as of 2026-11)
    log_retention: ClassVar = number(1, 3650, "days")
    secret_reference: ClassVar = string(
        r"projects/[a-z0-9.:-]+/secrets/[\w-]{1,255}/versions/(?:latest|\d+)",
        "a version of a Secret Manager secret",
        "projects/PROJECT/secrets/NAME/versions/latest",
        secret=True,
    )
    # https://cloud.google.com/compute/docs/labeling-resources#requirements (as of 2026-11)
    tag_key: ClassVar = string(
        rf"(?!{UPPER_CASE})[^\W\d_][\w-]{{0,62}}",
        "1 to 63 lowercase letters, digits, _ and - that start with a letter",
        any_language=True,
    )
    # The provider does not send empty labels, so they would show up in every plan.
    tag_value: ClassVar = string(
        rf"(?!{UPPER_CASE})[\w-]{{1,63}}", "1 to 63 lowercase letters, digits, _ and -", any_language=True
    )

    compute: Literal["gke", "vm"] = key("gke")
    """Compute type: each node is a pod on GKE, or a VM."""
    project: str = key(check=string(PROJECT_PATTERN, "a project ID", "my-project"))
    """Project ID."""
    region: str = key("us-central1", string(REGION_PATTERN, "a region", "us-central1", known=tuple(REGIONS)))
    """Region to deploy to."""
    zone: str | None = key(None, ZONE)
    """Single zone to deploy to. The cluster then does not survive a zone outage. Default: several zones."""
    availability_zones: int | tuple[str, ...] = key(
        3, number_or_list(number(1, MAX_ZONES), list_of(ZONE, 1, MAX_ZONES)), unless="zone"
    )
    """Number of zones, or a list of zone names. With three, the cluster survives a zone outage."""
    vpc_cidr: str = key("10.0.0.0/20", ipv4_network(8, 27), unless="network")
    """CIDR range of the subnet for VMs and load balancers."""
    pod_cidr: str = key("10.4.0.0/14", ipv4_network(9, 21), compute="gke", unless="network")
    """CIDR range for pods. Each VM uses a /24 of it."""
    service_cidr: str = key("10.8.0.0/20", ipv4_network(16, 27), compute="gke", unless="network")
    """CIDR range for Kubernetes services."""
    master_cidr: str | None = key(None, ipv4_network(28, 28), compute="gke")
    """CIDR range for the Kubernetes control plane. It must not overlap anything else in the network. Default: the
    control plane uses an address in the nodes' subnet."""
    nat: Literal["single", "none"] = key("single", unless="network")
    """Cloud NAT: one gateway shared by all zones, or none."""
    network: str | None = key(
        None,
        string(
            rf"(?:projects/{PROJECT_PATTERN}/global/networks/)?{NAME_PATTERN}",
            "the name or path of a network",
            "shared",
        ),
        needs="subnetwork pod_range service_range",
    )
    """Existing network. Default: a new one."""
    subnetwork: str | None = key(
        None,
        string(
            rf"(?:projects/{PROJECT_PATTERN}/regions/{REGION_PATTERN}/subnetworks/)?{NAME_PATTERN}",
            "the name or path of a subnet",
            "nodes",
        ),
        needs="network",
    )
    """Subnet of the existing network."""
    pod_range: str | None = key(None, NAME, compute="gke", needs="network")
    """Name of the existing subnet's secondary range for pods."""
    service_range: str | None = key(None, NAME, compute="gke", needs="network")
    """Name of the existing subnet's secondary range for services."""
    machine_type: str = key(
        lambda section: default_machine_type(section.region, DEFAULT_MACHINE_TYPE), MACHINE_TYPE
    )
    """Machine type of the nodes. Each VM runs one node. Default: `e2-standard-2` where available."""
    system_machine_type: str = key(
        lambda section: default_machine_type(section.region, DEFAULT_SYSTEM_MACHINE_TYPE),
        MACHINE_TYPE,
        compute="gke",
    )
    """Machine type of the system node pool. Default: `e2-medium` where available."""
    system_nodes: int = key(2, number(1, 9), compute="gke")
    """Number of VMs in the system node pool."""
    spot: bool = key(default=False)
    """Whether to run workers on spot capacity. Core nodes always run on demand."""
    data_volume_gib: int = key(20, number(10, 16384, "GiB"))
    """Size of each core node's data volume."""
    artifact_repository: str = key(lambda section: f"{section.config.cluster.name}-node", NAME)
    """Name of the Artifact Registry repository for the node image. Default: `<cluster>-node`."""
    kms_key: str | None = key(
        None,
        string(
            r"projects/[^/]+/locations/[^/]+/keyRings/[^/]+/cryptoKeys/[^/]+",
            "a KMS key",
            "projects/PROJECT/locations/REGION/keyRings/RING/cryptoKeys/KEY",
        ),
    )
    """Cloud KMS key in the same region for disks, the registry and Kubernetes Secrets. Default: Google-managed keys."""
    dns_zone: str | None = key(None, NAME, needs="cloud.domain manage_dns")
    """Existing Cloud DNS zone for `cloud.domain`. Default: a new one."""
    certificate: str | None = key(None, NAME, configures=LOAD_BALANCER)
    """Existing SSL certificate for a public load balancer. An internal load balancer cannot serve HTTPS. Default: a new
    one if `cloud.domain` is set, otherwise none."""
    idle_timeout_seconds: int = key(60, number(1, 86400, "seconds"), configures=LOAD_BALANCER)
    """How long the public load balancer waits for a response."""
    service_account: str | None = key(
        None,
        string(
            r"[a-z0-9-]+@[a-z0-9.-]+\.iam\.gserviceaccount\.com",
            "the email address of a service account",
            "nodes@my-project.iam.gserviceaccount.com",
        ),
    )
    """Existing service account of the VMs. Default: a new one with minimal permissions."""
    vm_image: str | None = key(
        None,
        string(
            r"(?:projects/[^/]+/global/images/)?(?:family/)?[a-z0-9-]+",
            "a VM image",
            "family/cos-stable",
        ),
        compute="vm",
    )
    """VM image. Default: the latest stable Container-Optimized OS."""
    kubernetes_version: str | None = key(
        None, string(r"1\.\d{2}(?:\.\d+-gke\.\d+)?", "a Kubernetes version", NEWEST_VERSION), compute="gke"
    )
    """Minimum Kubernetes version. Default: the default version of the release channel."""
    release_channel: ReleaseChannel = key("regular", compute="gke")
    """Release channel for automatic upgrades."""
    endpoint_public: bool = key(default=False, compute="gke")
    """Whether the Kubernetes API has a public endpoint. Without one, deploy the workload stack from inside the
    network."""
    authorized_cidrs: tuple[str, ...] = key(
        (), list_of(ipv4_network(), 0, MAX_AUTHORIZED_NETWORKS), compute="gke"
    )
    """CIDR ranges that can reach the Kubernetes API. Public ranges require `endpoint_public`. Default: only the VPC."""
    maintenance: GkeMaintenance = key(compute="gke")
    flow_logs: bool = key(default=True, unless="network")
    """Whether to enable VPC Flow Logs for the subnet."""

    @property
    def uses_spot(self) -> bool:
        """Whether workers use spot capacity."""
        return self.spot

    @property
    def response_timeout_seconds(self) -> int:
        """How long the applications' load balancer waits for a response."""
        return self.idle_timeout_seconds

    @property
    def has_internal_load_balancer(self) -> bool:
        """Whether the file lists only private ranges. The default is public, and itself depends on this property."""
        return self.has_key("allowed_cidrs") and all(map(is_private, self.allowed_cidrs))

    @property
    def terminates_tls(self) -> bool:
        """An internal load balancer only forwards TCP."""
        return self.has_certificate and not self.has_internal_load_balancer

    @property
    def https_advice(self) -> str:
        """A domain gets a certificate only if the stack manages its DNS record."""
        return ADD_CERTIFICATE if self.manage_dns else "set certificate in [cloud.gcp]"

    @property
    def tunnel(self) -> str:
        """What the CLI uses without `management_cidrs`."""
        return PORT_FORWARDING if self.in_kubernetes else IAP_TUNNEL

    @property
    def load_balancer_port(self) -> int:
        """An internal load balancer translates ports only on GKE."""
        if self.has_internal_load_balancer:
            return 80 if self.in_kubernetes else self.config.app_http.port
        return super().load_balancer_port

    @property
    def architecture(self) -> Architecture:
        """CPU architecture of the nodes."""
        return "arm64" if machine_types.is_arm(self.machine_type) else "x86_64"

    @property
    def vm_memory_mib(self) -> int | None:
        """Memory of a VM; None for an unknown machine type."""
        return machine_types.memory_mib(self.machine_type)

    @property
    def vcpus(self) -> int | None:
        """Number of vCPUs of a VM; None for a shared-core or unknown machine type."""
        return machine_types.vcpus(self.machine_type)

    @property
    def allocatable_memory_mib(self) -> int | None:
        """Memory that a GKE node can allocate to an Aether pod; None for an unknown machine type."""
        return machine_types.allocatable_memory_mib(self.machine_type)

    @property
    def allocatable_millicores(self) -> int | None:
        """CPU that a GKE node can allocate to an Aether pod; None for an unknown machine type."""
        return machine_types.allocatable_millicores(self.machine_type)

    @property
    def zones(self) -> tuple[str, ...]:
        """Names of the zones."""
        known = tuple(f"{self.region}-{letter}" for letter in REGIONS.get(self.region, ""))
        chosen = (self.zone,) if self.zone else self.availability_zones
        return known[:chosen] if isinstance(chosen, int) else chosen

    @property
    def registry_pattern(self) -> str:
        """Regular expression for the host names of Google's container registries."""
        return r"[a-z0-9-]+-docker\.pkg\.dev|(?:[a-z]+\.)?gcr\.io"

    def conflicts(self, other: Self) -> Iterator[Problem]:
        """Yield the conflicts with another cluster in the same project."""
        yield from super().conflicts(other)
        cidrs = [IPv4Network(cidr) for cidr in (self.master_cidr, other.master_cidr) if cidr]
        if self.network and self.network == other.network and len(cidrs) > 1 and cidrs[0].overlaps(cidrs[1]):
            message = "overlaps the control plane of another cluster in the same network"
            yield self.problem("master_cidr", f"{message}: {show(self.master_cidr)}", "remove it")

    def find_shared_access(self, other: Self) -> Iterator[Problem]:
        """Also yield a shared service account."""
        yield from super().find_shared_access(other)
        if self.service_account and self.service_account == other.service_account:
            yield self.problem(
                "service_account", SHARED_ACCOUNT, "give each cluster its own, or omit the key"
            )

    @rule
    @for_constructs
    def _check_zones(self) -> Iterator[Problem]:
        known = REGIONS.get(self.region, "")
        zones = self.availability_zones
        path = "cloud.gcp.zone" if self.zone else "cloud.gcp.availability_zones"
        if isinstance(zones, int) and not self.zone:
            if not known:
                yield self.unknown_region(REGIONS)
            elif zones > len(known):
                yield Problem(path, f"must be at most {len(known)} in {self.region}, got {zones}")
            return
        for index, zone in enumerate(self.zones):
            if zone[:-2] != self.region or (known and zone[-1] not in known):
                hint = f"use {join_words(f'{self.region}-{letter}' for letter in known)}" if known else ""
                place = path if self.zone else join_path(path, index)
                yield Problem(place, f"is not in {self.region}: {show(zone)}", hint)

    @rule
    @for_constructs
    def _check_machine_types(self) -> Iterator[Problem]:
        names = [name for name, each in keys_of(type(self)).items() if each.check is MACHINE_TYPE]
        for name in names:
            if self.region in WITHOUT_E2 and (type_ := getattr(self, name)).startswith("e2-"):
                yield self.problem(
                    name, f"is not available in {self.region}: {show(type_)}", "use an N4 type"
                )

    @rule
    @for_constructs
    def _check_network(self) -> Iterator[Problem]:
        gke = self.compute == "gke"
        if self.network:
            return
        nodes = self.node_limit + (self.system_nodes + 1 if gke else 0)
        capacity = IPv4Network(self.vpc_cidr).num_addresses - RESERVED_PER_SUBNET
        yield from self.check_capacity("vpc_cidr", capacity, nodes, "each VM needs an address")
        if gke:
            ranges = ["vpc_cidr", "pod_cidr", "service_cidr"]
            if self.master_cidr:
                ranges.append("master_cidr")
            yield from self.check_ranges(*ranges)
            capacity = IPv4Network(self.pod_cidr).num_addresses // ADDRESSES_PER_GKE_NODE
            yield from self.check_capacity("pod_cidr", capacity, nodes, "each GKE node needs a /24")

    @rule
    @for_constructs
    def _check_locations(self) -> Iterator[Problem]:
        for name, pattern in (("subnetwork", r"/regions/([^/]+)/"), ("kms_key", r"/locations/([^/]+)/")):
            found = re.search(pattern, getattr(self, name) or "")
            if found and found[1] != self.region:
                yield self.problem(name, f"must be in {self.region}, got one in {found[1]}")

    @warning
    @for_constructs
    def _warn_of_default_network(self) -> Iterator[Problem]:
        # https://cloud.google.com/vpc/docs/vpc#default-network (as of 2026-11)
        if self.config.cluster.name == "default" and not self.network:
            message = "conflicts with the default network that new projects have"
            yield Problem("cluster.name", message, "use a different name")

    def find_unused_keys(self) -> Iterator[Problem]:
        """Also yield the keys of the public load balancer if there is none."""
        yield from super().find_unused_keys()
        if not self.config.app_http.enabled or self.has_internal_load_balancer:
            for each in keys_that_configure(type(self), LOAD_BALANCER):
                yield self.problem(each.name, f"has no effect without {each.configures}", "remove it")


DEFAULTS: Final = defaults_of(GcpConfig)
"""The defaults of the keys, for the arguments of constructs."""
