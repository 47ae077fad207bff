"""`[cloud.oracle]`: its keys, and the Oracle Cloud limits that they are validated against."""

import re
from collections.abc import Iterator, Mapping
from ipaddress import IPv4Network
from typing import ClassVar, Final, Literal

from attrs import frozen

from aether_infra.cluster.networks import is_private
from aether_infra.config.checks import Check, choice, list_of, network, number, string
from aether_infra.config.keys import defaults_of, for_constructs, key, keys_that_configure, rule, warning
from aether_infra.config.node_tables import OBJECT_NAME
from aether_infra.config.registry_login import RegistryLogin
from aether_infra.config.section import Architecture, CloudSection
from aether_infra.errors import Problem
from aether_infra.kubernetes.allocatable import pod_memory_mib, pod_millicores
from aether_infra.oracle.lifecycle import LIFECYCLE

THREE_DOMAINS: Final = ("eu-frankfurt-1", "uk-london-1", "us-ashburn-1", "us-chicago-1", "us-phoenix-1")
"""Regions with three availability domains. All others have one. Source:
https://docs.oracle.com/en-us/iaas/Content/General/Concepts/regions.htm (as of 2026-11)."""
_REGIONS: Final = """
af-johannesburg-1 ap-batam-1 ap-chuncheon-1 ap-hyderabad-1 ap-melbourne-1 ap-mumbai-1 ap-osaka-1 ap-seoul-1
ap-singapore-1 ap-singapore-2 ap-sydney-1 ap-tokyo-1 ca-montreal-1 ca-toronto-1 eu-amsterdam-1 eu-madrid-1 eu-madrid-3
eu-marseille-1 eu-milan-1 eu-paris-1 eu-stockholm-1 eu-turin-1 eu-zurich-1 il-jerusalem-1 me-abudhabi-1 me-dubai-1
me-jeddah-1 me-riyadh-1 mx-monterrey-1 mx-queretaro-1 sa-bogota-1 sa-santiago-1 sa-saopaulo-1 sa-valparaiso-1
sa-vinhedo-1 uk-cardiff-1 us-sanjose-1
"""
REGIONS: Final = (*THREE_DOMAINS, *_REGIONS.split())
"""Regions of the commercial realm. Source: same as above."""
FLEXIBLE_SHAPES: Final[Mapping[str, tuple[int, int]]] = {
    "VM.Standard.A1.Flex": (76, 472),
    "VM.Standard.A2.Flex": (78, 946),
    "VM.Standard.A4.Flex": (45, 700),
    "VM.Standard.E3.Flex": (114, 1776),
    "VM.Standard.E4.Flex": (114, 1760),
    "VM.Standard.E5.Flex": (126, 1049),
    "VM.Standard.E6.Flex": (126, 1454),
    "VM.Standard3.Flex": (32, 512),
    "VM.Optimized3.Flex": (18, 256),
}
"""Maximum OCPUs and GiB of each flexible shape. Source:
https://docs.oracle.com/en-us/iaas/Content/Compute/References/computeshapes.htm (as of 2026-11)."""
FLEXIBLE_SHAPE: Final = "a flexible shape"
MAX_GIB_PER_OCPU: Final = 64
ADDRESSES_PER_OKE_NODE: Final = 32
"""Addresses that each OKE node uses: its own, and one for each of 31 pods. Source:
https://docs.oracle.com/en-us/iaas/Content/ContEng/Concepts/contengpodnetworking_topic-OCI_CNI_plugin.htm
(as of 2026-11)."""
EXTRA_OKE_NODES: Final = 3
"""OKE nodes that run no Aether pod: two system nodes, and one surge node during an update."""
RESERVED_PER_SUBNET: Final = 12
"""Addresses that Oracle reserves, plus spare ones for replacing VMs."""
MAX_TAGS: Final = 10
"""Maximum number of free-form tags on a resource. Source:
https://docs.oracle.com/en-us/iaas/Content/Tagging/Concepts/taggingoverview.htm (as of 2026-11)."""
RESERVED_TAGS: Final = {"oke": 2, "vm": 5}
"""Number of tags that Aether Infra adds to a VM, by compute type."""
MAX_SECURITY_RULES: Final = 120 - 10
"""Maximum number of rules in a network security group, minus those that every cluster needs. Source:
https://docs.oracle.com/en-us/iaas/Content/Network/Concepts/networksecuritygroups.htm (as of 2026-11)."""
REGISTRY_HOST: Final = r"[a-z0-9-]+\.ocir\.io|ocir\.[a-z0-9-]+\.oci\.oraclecloud\.[a-z]+"
REGION: Final = string(r"[a-z]{2,3}-(?:[a-z]+-){1,3}\d", "a region", "eu-frankfurt-1", known=REGIONS)
BASTION: Final = "a tunnel through a Bastion that you create in the nodes' subnet"


def ocid(*types: str) -> Check:
    """The OCID of a resource of one of these types."""
    pattern = rf"ocid1\.(?:{'|'.join(types)})\.[a-z0-9-]+\.[a-z0-9-]*\.(?:[a-z0-9-]+\.)?[\w-]+"
    return string(pattern, "an OCID", f"ocid1.{types[0]}.oc1..example")


def is_arm(shape: str) -> bool:
    """Whether a shape has an Arm CPU."""
    return ".Standard.A" in shape  # In VM.GPU.A10.1, the A names the GPU.


def attachment_type(shape: str) -> str:
    """The volume attachment type for a shape. Bare metal does not support paravirtualized attachments."""
    return "iscsi" if shape.startswith("BM.") else "paravirtualized"


@frozen(kw_only=True)
class OracleConfig(CloudSection):
    """An Aether cluster on Oracle Cloud."""

    cloud: ClassVar = "oracle"
    kubernetes: ClassVar = "oke"
    icons: ClassVar = {
        "cloud": "oci/oci.png",
        "vm": "oci/compute/vm.png",
        "oke": "oci/compute/oke.png",
        "load_balancer": "oci/network/load-balancer.png",
        "registry": "oci/compute/ocir.png",
        "secret_store": "oci/security/vault.png",
        "logs": "oci/governance/logging.png",
        "dns": "oci/connectivity/dns.png",
    }
    account_key: ClassVar = "tenancy_id"
    machine_type_key: ClassVar = "shape"
    credentials: ClassVar = "write ~/.oci/config with oci setup config"
    lifecycle: ClassVar = LIFECYCLE
    registry_login: ClassVar = RegistryLogin(hint="as NAMESPACE/USER, with an auth token")
    certificate_keys: ClassVar = {"oke": "tls_secret", "vm": "certificate_id"}
    encrypts_management: ClassVar = True
    unsupported_keys: ClassVar = {
        "cloud.health.healthy_threshold": "oke vm",
        "cloud.shutdown.dns_ttl_seconds": "oke vm",
    }
    replacements: ClassVar = {
        "compartment_ocid": "use compartment_id",
        "instance_type": "use shape",
        "tenancy_ocid": "use tenancy_id",
        "vpc_id": "use vcn_id",
        "zone": "use availability_zones, the number of availability domains",
    }
    unique_names: ClassVar = ("ocir_repository",)
    # https://registry.terraform.io/providers/oracle/oci/8.28.0/docs/resources/logging_log (as of 2026-11)
    log_retention: ClassVar = choice(30, 60, 90, 120, 150, 180)
    secret_reference: ClassVar = string(
        r"ocid1\.vaultsecret\.[a-z0-9-]+\.[a-z0-9-]*\.(?:[a-z0-9-]+\.)?[\w-]+",
        "the OCID of a Vault secret",
        "ocid1.vaultsecret.oc1.eu-frankfurt-1.example",
        secret=True,
    )
    pods_read_secrets: ClassVar = False
    tag_key: ClassVar = string(r"[^. ]{1,100}", "1 to 100 characters without spaces or periods")

    compute: Literal["oke", "vm"] = key("oke")
    """Compute type: each node is a pod on OKE, or a VM."""
    compartment_id: str = key(check=ocid("compartment", "tenancy"))
    """OCID of the compartment for all resources."""
    tenancy_id: str = key(check=ocid("tenancy"))
    """OCID of the tenancy, in which the IAM policies are created."""
    region: str = key("eu-frankfurt-1", REGION)
    """Region to deploy to."""
    home_region: str | None = key(None, REGION)
    """Home region of the tenancy, where IAM changes must be made. Default: looked up by Terraform."""
    availability_zones: int = key(lambda section: 3 if section.region in THREE_DOMAINS else 1, number(1, 3))
    """Number of availability domains. Default: all that the region has."""
    vpc_cidr: str = key("10.0.0.0/16", network(16, 22), unless="vcn_id")
    """CIDR range of the VCN."""
    service_cidr: str = key("10.96.0.0/16", network(12, 24), compute="oke")
    """CIDR range for Kubernetes services. Pods get their addresses from the VCN."""
    nat: Literal["single", "none"] = key("single", unless="vcn_id")
    """NAT gateway: one shared by all availability domains, or none."""
    vcn_id: str | None = key(
        None, ocid("vcn"), needs="api_subnet_id node_subnet_id pod_subnet_id load_balancer_subnet_id"
    )
    """OCID of an existing VCN. Default: a new one."""
    api_subnet_id: str | None = key(None, ocid("subnet"), compute="oke", needs="vcn_id")
    """Subnet of the existing VCN for the Kubernetes API."""
    node_subnet_id: str | None = key(None, ocid("subnet"), needs="vcn_id")
    """Subnet of the existing VCN for the nodes."""
    pod_subnet_id: str | None = key(None, ocid("subnet"), compute="oke", needs="vcn_id")
    """Subnet of the existing VCN for pods."""
    load_balancer_subnet_id: str | None = key(None, ocid("subnet"), needs="vcn_id")
    """Subnet of the existing VCN for the load balancer."""
    shape: str = key(
        "VM.Standard.E5.Flex", string(r"(?:VM|BM)(?:\.[A-Za-z0-9]+)+", "a shape", "VM.Standard.E5.Flex")
    )
    """Shape of the nodes' VMs."""
    ocpus: int = key(2, number(1, 126), configures=FLEXIBLE_SHAPE)
    """OCPUs of each VM with a flexible shape. An OCPU is two vCPUs, or one on A1 shapes."""
    memory_gib: int = key(16, number(1, 1776, "GiB"), configures=FLEXIBLE_SHAPE)
    """Memory of each VM with a flexible shape."""
    image_id: str | None = key(None, ocid("image"))
    """VM image. Default: the latest Oracle Linux, which OKE keeps until the Kubernetes version changes."""
    spot: bool = key(default=False)
    """Whether to run workers on preemptible capacity. Core nodes always run on demand."""
    data_volume_gib: int = key(50, number(50, 32768, "GiB"))
    """Size of each core node's data volume."""
    idle_timeout_seconds: int = key(60, number(1, 7200, "seconds"))
    """Idle timeout of the load balancer for requests."""
    ocir_repository: str = key(
        lambda section: f"{section.config.cluster.name}-node",
        string(r"[a-z0-9](?:[a-z0-9._/-]{0,253}[a-z0-9])?", "a repository name", "aether-node"),
    )
    """Name of the container repository for the node image. Default: `<cluster>-node`."""
    kms_key_id: str | None = key(None, ocid("key"))
    """Vault key for Kubernetes Secrets and volumes. Default: Oracle-managed keys."""
    dns_zone_id: str | None = key(None, ocid("dns-zone"), needs="cloud.domain")
    """Existing DNS zone for `cloud.domain`. Default: a new one."""
    certificate_id: str | None = key(None, ocid("certificate"), compute="vm")
    """Existing certificate for the load balancer. Default: plain HTTP."""
    tls_secret: str | None = key(
        None, string(OBJECT_NAME, "the name of a Kubernetes Secret", "aether-tls"), compute="oke"
    )
    """Kubernetes Secret with the load balancer's certificate. Default: plain HTTP."""
    readable_secret_ids: tuple[str, ...] = key((), list_of(ocid("vaultsecret")), compute="oke")
    """Vault secrets that the nodes are allowed to read directly. Default: none."""
    kubernetes_version: str | None = key(
        None, string(r"v1\.\d{2}\.\d+", "a Kubernetes version", "v1.36.1"), compute="oke"
    )
    """Kubernetes version. Default: the latest."""
    endpoint_public: bool = key(default=False, compute="oke")
    """Whether the Kubernetes API has a public endpoint. Without one, deploy the workload stack from inside the
    network."""
    authorized_cidrs: tuple[str, ...] = key((), list_of(network(), 0, MAX_SECURITY_RULES), compute="oke")
    """CIDR ranges that can reach the Kubernetes API. Default: only the VCN."""
    flow_logs: bool = key(default=True, unless="vcn_id")
    """Whether to enable VCN Flow Logs."""
    ssh_public_key: str | None = key(
        None, string(r"ssh-(?:rsa|ed25519) [A-Za-z0-9+/=]{68,}(?: .*)?", "an SSH public key")
    )
    """SSH public key for the VMs' administrator. Default: none."""

    @property
    def uses_spot(self) -> bool:
        """Whether workers use spot capacity."""
        return self.spot

    @property
    def response_timeout_seconds(self) -> int:
        """How long the applications' load balancer waits for a response."""
        return self.idle_timeout_seconds

    @property
    def architecture(self) -> Architecture:
        """CPU architecture of the nodes."""
        return "arm64" if is_arm(self.shape) else "x86_64"

    @property
    def vm_memory_mib(self) -> int | None:
        """Memory of a VM; None for a shape of fixed size."""
        return self.memory_gib * 1024 if self.shape.endswith(".Flex") else None

    @property
    def allocatable_memory_mib(self) -> int | None:
        """Memory that an OKE node can allocate to an Aether pod."""
        return self.vm_memory_mib and pod_memory_mib(self.vm_memory_mib, visible=0.96)

    @property
    def vcpus(self) -> int | None:
        """Number of vCPUs of a VM; None for a shape of fixed size."""
        return self.ocpus * (1 if ".A1." in self.shape else 2) if self.shape.endswith(".Flex") else None

    @property
    def allocatable_millicores(self) -> int | None:
        """CPU that an OKE node can allocate to an Aether pod."""
        return self.vcpus and pod_millicores(self.vcpus)

    @property
    def zone_count(self) -> int:
        """Number of availability domains that the core nodes are spread over."""
        return self.availability_zones

    @property
    def registry_pattern(self) -> str:
        """Regular expression for the host names of Oracle Cloud's container registry."""
        return REGISTRY_HOST

    @property
    def creates_certificate(self) -> bool:
        """Always false: no certificate is created for `cloud.domain` on Oracle Cloud."""
        return False

    @property
    def https_advice(self) -> str:
        """A domain alone gives no HTTPS."""
        return f"set {self.certificate_keys[self.compute]} in [cloud.oracle]"

    @property
    def tunnel(self) -> str:
        """What the CLI uses without `management_cidrs`."""
        return BASTION if self.on_vms else super().tunnel

    def find_unused_keys(self) -> Iterator[Problem]:
        """Also yield the cooldown that the autoscaler ignores."""
        yield from super().find_unused_keys()
        yield from self.find_unused_cooldown()

    @rule
    @for_constructs
    def _check_zones(self) -> Iterator[Problem]:
        name = "availability_zones"
        known = 3 if self.region in THREE_DOMAINS else 1
        if self.region not in REGIONS:
            if not self.has_key(name):
                yield self.unknown_region(REGIONS)
        elif self.availability_zones > known:
            yield self.problem(
                name, f"must be at most {known} in {self.region}, got {self.availability_zones}"
            )

    @rule
    @for_constructs
    def _check_shape(self) -> Iterator[Problem]:
        if not self.shape.endswith(".Flex"):
            for each in keys_that_configure(type(self), FLEXIBLE_SHAPE):
                if self.has_key(each.name):
                    yield self.problem(
                        each.name, f"has no effect: {self.shape} has a fixed size", "remove it"
                    )
        elif self.shape in FLEXIBLE_SHAPES:
            ocpus, memory = FLEXIBLE_SHAPES[self.shape]
            memory = min(memory, self.ocpus * MAX_GIB_PER_OCPU)
            if self.ocpus > ocpus:
                yield self.problem("ocpus", f"must be at most {ocpus} for {self.shape}, got {self.ocpus}")
            elif not self.ocpus <= self.memory_gib <= memory:
                message = f"must be from {self.ocpus} to {memory} with {self.ocpus} OCPUs"
                yield self.problem("memory_gib", f"{message}, got {self.memory_gib}")

    @rule
    @for_constructs
    def _check_network(self) -> Iterator[Problem]:
        if self.vcn_id:
            return
        addresses = IPv4Network(self.vpc_cidr).num_addresses // 2
        capacity = addresses - RESERVED_PER_SUBNET
        if self.compute == "oke":
            yield from self.check_ranges("vpc_cidr", "service_cidr")
            capacity = addresses // ADDRESSES_PER_OKE_NODE - EXTRA_OKE_NODES
        reason = "the nodes and pods get half of it"
        yield from self.check_capacity("vpc_cidr", capacity, self.node_limit, reason)

    @warning
    def _warn_of_missing_record(self) -> Iterator[Problem]:
        is_internal = self.allowed_cidrs and all(map(is_private, self.allowed_cidrs))
        if self.compute == "oke" and self.config.cloud.domain and self.manage_dns and is_internal:
            message = "gets no DNS record, because Kubernetes assigns the private load balancer's address"
            yield Problem("cloud.domain", message, "add the record after the deployment")

    @warning
    @for_constructs
    def _warn_of_short_image_name(self) -> Iterator[Problem]:
        """CRI-O 1.34 enforces full names. Source: https://github.com/FusionAuth/charts/issues/118 (as of 2026-12)."""
        cloud = self.config.cloud
        for path, image in (("cloud.image", cloud.image), ("cloud.manager.image", cloud.manager.image)):
            if self.compute == "oke" and image and not re.match(r"(?:[^/]*[.:][^/]*|localhost)/", image):
                message = "has no registry host, so OKE 1.34 and later cannot pull it"
                yield Problem(path, message, f"for Docker Hub, use docker.io/{image}")

    @rule
    def _check_limits(self) -> Iterator[Problem]:
        tags = len(self.config.cloud.tags)
        maximum = MAX_TAGS - RESERVED_TAGS[self.compute]
        if tags > maximum:
            yield Problem("cloud.tags", f"must contain at most {maximum} tags on Oracle Cloud, got {tags}")
        rules = 2 * len(self.allowed_cidrs) + len(self.management_cidrs)
        if rules > MAX_SECURITY_RULES:
            message = (
                f"and management_cidrs need {rules} security rules, but the limit is {MAX_SECURITY_RULES}"
            )
            yield self.problem("allowed_cidrs", message, "each range needs one rule per port")


DEFAULTS: Final = defaults_of(OracleConfig)
"""The defaults of the keys, for the arguments of constructs."""
