"""`[cloud.azure]`: its keys, and the Azure limits that they are validated against."""

import hashlib
import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network
from math import inf
from typing import ClassVar, Final, Literal

from attrs import frozen

from aether_infra.azure.lifecycle import DEFAULT_VM_SIZE, LIFECYCLE
from aether_infra.azure.vm_sizes import default_image, is_arm, memory_mib
from aether_infra.config.checks import Check, list_of, network, number, number_or_list, string
from aether_infra.config.cloud import KUBERNETES_VERSION, MaintenanceWindow
from aether_infra.config.keys import defaults_of, for_constructs, key, rule, warning
from aether_infra.config.problems import join_words, show
from aether_infra.config.registry_login import RegistryLogin
from aether_infra.config.section import Architecture, CloudSection
from aether_infra.errors import Problem
from aether_infra.kubernetes.allocatable import pod_memory_mib, pod_millicores
from aether_infra.messages.wording import Phrase, Text

ZONES: Final = ("1", "2", "3")
"""The availability zones of every location that has zones."""
WITH_ZONES: Final = frozenset(
    """
    australiaeast austriaeast brazilsouth canadacentral centralindia centralus chilecentral eastasia eastus eastus2
    francecentral germanywestcentral indonesiacentral israelcentral italynorth japaneast japanwest koreacentral
    malaysiawest mexicocentral newzealandnorth northeurope norwayeast polandcentral qatarcentral southafricanorth
    southcentralus southeastasia spaincentral swedencentral switzerlandnorth uaenorth uksouth usgovvirginia westeurope
    westus2 westus3
    """.split()  # noqa: SIM905 - a list would take 40 lines
)
"""Locations with the availability zones 1, 2 and 3. Source:
https://learn.microsoft.com/en-us/azure/reliability/regions-list (as of 2026-11)."""
WITHOUT_ZONES: Final = frozenset(
    """
    australiacentral australiasoutheast brazilsoutheast canadaeast francesouth germanynorth koreasouth northcentralus
    norwaywest southafricawest southindia switzerlandwest uaecentral ukwest usgovarizona westcentralus westindia westus
    """.split()  # noqa: SIM905 - a list would take many lines
)
"""Locations without zones. Source: same as above."""
RESERVED: Final = ("127.0.0.0/8", "168.63.129.16/32", "169.254.0.0/16", "224.0.0.0/4", "255.255.255.255/32")
"""CIDR ranges that a virtual network must not overlap. Source:
https://learn.microsoft.com/en-us/azure/virtual-network/virtual-networks-faq (as of 2026-11)."""
RESERVED_BY_AKS: Final = ("172.30.0.0/16", "172.31.0.0/16", "192.0.2.0/24")
"""Source: https://learn.microsoft.com/en-us/azure/aks/configure-azure-cni#prerequisites (as of 2026-11)."""
BASTION_SUBNET: Final = "AzureBastionSubnet"
"""The name that Azure Bastion requires of its subnet. Source:
https://learn.microsoft.com/en-us/azure/bastion/configuration-settings#subnet (as of 2026-11)."""
RESERVED_PER_SUBNET: Final = 5
SUBNETS: Final = 4
"""Number of equal parts that the virtual network is divided into. The nodes' subnet is one of them."""
ADDRESSES_PER_AKS_NODE: Final = 256
"""Pod addresses that each AKS node uses. Source:
https://learn.microsoft.com/en-us/azure/aks/concepts-network-azure-cni-overlay (as of 2026-11)."""
SURGE_NODES: Final = 2
"""VMs that an upgrade adds: one to the Aether node pool, and one to the system node pool."""
MIN_SYSTEM_VCPUS: Final = 4
"""Source: https://learn.microsoft.com/en-us/azure/aks/use-system-pools#system-and-user-node-pools (as of 2026-11)."""
MAX_PODS: Final = 110
"""Maximum number of pods on an AKS node."""
MAX_AUTHORIZED_NETWORKS: Final = 199
"""AKS allows 200, and the nodes need one. Source:
https://learn.microsoft.com/en-us/azure/aks/api-server-authorized-ip-ranges (as of 2026-11)."""

WITHOUT_DOCKER: Final = frozenset(
    "almalinux microsoftazurelinux microsoftcblmariner openlogic oracle redhat resf rockylinux suse".split()  # noqa: SIM905
)
"""Publishers, in lowercase, of VM images that cannot install Docker with apt-get."""
FORBIDDEN_USERS: Final = frozenset(
    """
    1 123 a actuser adm admin admin1 admin2 administrator aspnet backup console david guest john owner root server sql
    support support_388945a0 sys test test1 test2 test3 user user1 user2 user3 user4 user5
    """.split()  # noqa: SIM905 - a list would take many lines
)
"""Source: https://learn.microsoft.com/en-us/azure/virtual-machines/linux/faq (as of 2026-11)."""

RESERVED_NAMES: Final = (
    r"(?i:.*(?:microsoft|windows).*|login.*|access|azure|bing|bizspark|biztalk|cortana|directx|dotnet|dynamics|excel"
    r"|exchange|forefront|groove|hololens|hyperv|kinect|lync|msdn|o365|office|office365|onedrive|onenote|outlook"
    r"|powerpoint|sharepoint|skype|visio|visualstudio|xbox)"
)
"""Names that Azure rejects for resources with a host name, such as registries and AKS clusters. Source:
https://learn.microsoft.com/en-us/azure/azure-resource-manager/templates/error-reserved-resource-name
(as of 2026-11)."""

UUID: Final = string(
    r"[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}", "a UUID", "00000000-0000-0000-0000-000000000000"
)
VM_SIZE: Final = string(
    r"Standard_[A-Z]+\d+(?:-\d+)?[a-zA-Z]*(?:_[A-Za-z0-9]+)*", "a VM size", DEFAULT_VM_SIZE
)
SSH_PUBLIC_KEY: Final = string(
    r"ssh-(?:ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI[A-Za-z0-9+/]{43}"
    r"|rsa AAAAB3NzaC1yc2E[A-Za-z0-9+/]{350,8000}={0,2})(?: .*)?",
    "an SSH public key, Ed25519 or RSA with at least 2048 bits",
)
"""The length of an encoded RSA key implies its size in bits."""
USE_GATEWAY: Final = (
    "put an Application Gateway in front of the load balancer, which cannot terminate TLS, and list only the gateway's "
    "private range in allowed_cidrs"
)
BASTION: Final = "a tunnel through an Azure Bastion that you create"
type RegistryTier = Literal["Basic", "Standard", "Premium"]
type ClusterTier = Literal["Free", "Standard", "Premium"]
type UpgradeChannel = Literal["none", "patch", "stable", "rapid", "node-image"]
type OsUpgradeChannel = Literal["None", "Unmanaged", "SecurityPatch", "NodeImage"]
type OutboundType = Literal["userAssignedNATGateway", "userDefinedRouting", "loadBalancer"]


def azure_id(provider: str, *types: str) -> Check:
    """An Azure resource ID, with the exact casing that the Terraform provider requires."""
    names = "".join(rf"/{type_}/[A-Za-z0-9][\w.-]*" for type_ in types)
    group = r"/subscriptions/[0-9a-fA-F-]{36}/resourceGroups/[\w.()-]{0,89}[\w()-]"
    example = "".join(f"/{type_}/NAME" for type_ in types)
    return string(
        f"{group}/providers/{provider}{names}",
        f'a resource ID in the format "/subscriptions/ID/resourceGroups/GROUP/providers/{provider}{example}"',
    )


def registry_name(cluster: str, subscription_id: str) -> str:
    """A globally unique name for the container registry."""
    digest = hashlib.sha256(f"{subscription_id.lower()}/{cluster}".encode()).hexdigest()
    return f"{cluster.replace('-', '')}nodes{digest[:10]}"


@frozen(kw_only=True)
class AzureConfig(CloudSection):
    """An Aether cluster on Microsoft Azure."""

    cloud: ClassVar = "azure"
    kubernetes: ClassVar = "aks"
    icons: ClassVar = {
        "cloud": "azure/azure.png",
        "vm": "azure/compute/vm.png",
        "aks": "azure/compute/kubernetes-services.png",
        "load_balancer": "azure/networking/load-balancers.png",
        "registry": "azure/containers/container-registries.png",
        "secret_store": "azure/security/key-vaults.png",
        "logs": "azure/monitor/log-analytics-workspaces.png",
        "dns": "azure/networking/dns-zones.png",
    }
    account_key: ClassVar = "subscription_id"
    machine_type_key: ClassVar = "vm_size"
    unique_names: ClassVar = ("resource_group", "acr_name")
    private_api_access: ClassVar = False
    credentials: ClassVar = "run az login, in a pipeline with --service-principal"
    lifecycle: ClassVar = LIFECYCLE
    # Without `--expose-token`, az would pass the token to Docker on its command line.
    registry_login: ClassVar = RegistryLogin(
        command="az acr login --name {0} --expose-token --query accessToken --output tsv",
        user="00000000-0000-0000-0000-000000000000",
    )
    unsupported_keys: ClassVar = {
        "cloud.health.healthy_threshold": "aks vm",
        "cloud.shutdown.dns_ttl_seconds": "aks vm",
    }
    replacements: ClassVar = {
        "certificate": "Azure Load Balancer only forwards TCP: terminate TLS at your own gateway",
        "client_id": "set ARM_CLIENT_ID in the environment",
        "ecr_repository": "use acr_name",
        "instance_type": "use vm_size",
        "nat": "there is always one NAT gateway; for different egress, use your own subnet with subnet_id",
        "region": "use location",
        "tenant_id": "set ARM_TENANT_ID in the environment",
    }
    # https://learn.microsoft.com/en-us/azure/azure-monitor/logs/data-retention-configure (as of 2026-11)
    log_retention: ClassVar = number(30, 730, "days")
    secret_reference: ClassVar = string(
        r"https://[A-Za-z0-9-]{3,24}\.vault\.(?:azure\.net|azure\.cn|usgovcloudapi\.net)"
        r"/secrets/[A-Za-z0-9-]{1,127}(?:/[0-9a-f]{32})?",
        "the identifier of a Key Vault secret",
        "https://VAULT.vault.azure.net/secrets/NAME",
        secret=True,
    )
    # https://learn.microsoft.com/en-us/azure/azure-resource-manager/management/tag-resources (as of 2026-11)
    tag_key: ClassVar = string(r"[^<>%&\\?/]{1,512}", r"1 to 512 characters without <>%&\?/")
    tags_ignore_case: ClassVar = True

    compute: Literal["aks", "vm"] = key("aks")
    """Compute type: each node is a pod on AKS, or a VM."""
    subscription_id: str = key(check=UUID)
    """Subscription ID."""
    resource_group: str = key(
        lambda section: f"{section.config.cluster.name}-rg",
        string(
            r"[\w.()-]{0,89}[\w()-]",
            "1 to 90 letters, digits and _-.() that do not end with a period",
            "aether-rg",
        ),
    )
    """Name of the new resource group. Default: `<cluster>-rg`."""
    location: str = key(
        "westus2",
        string(r"[a-z]{4,25}\d?", "a location", "westus2", known=sorted(WITH_ZONES | WITHOUT_ZONES)),
    )
    """Azure region to deploy to."""
    availability_zones: int | tuple[str, ...] = key(
        len(ZONES), number_or_list(number(1, 3), list_of(string("[123]", "a zone", "1"), 1, 3))
    )
    """Number of availability zones, or a list of zones. With three, the cluster survives a zone outage. Omit the key in
    a region without zones."""
    vpc_cidr: str = key("10.0.0.0/16", network(8, 24), unless="subnet_id")
    """CIDR range of the virtual network. The nodes' subnet gets a quarter of it."""
    pod_cidr: str = key("10.244.0.0/16", network(8, 23), compute="aks")
    """CIDR range for pods. Each VM uses a /24 of it."""
    service_cidr: str = key("172.20.0.0/16", network(13, 27), compute="aks")
    """CIDR range for Kubernetes services."""
    subnet_id: str | None = key(None, azure_id("Microsoft.Network", "virtualNetworks", "subnets"))
    """Existing subnet for the nodes, in the same subscription. Default: a new virtual network."""
    outbound_type: OutboundType | None = key(None, compute="aks", needs="subnet_id")
    """How AKS reaches the internet from the existing subnet. `aether-infra doctor --account` names the right value.
    Default: a deployed cluster keeps its type, and a new one gets `userDefinedRouting` if the subnet has a route table,
    otherwise `userAssignedNATGateway`."""
    load_balancer_ip: str | None = key(
        None, string(r"\d{1,3}(?:\.\d{1,3}){3}", "an IPv4 address", "10.0.63.254")
    )
    """Unused address in the nodes' subnet for an internal load balancer. Default: the subnet's last usable address."""
    idle_timeout_seconds: int = key(240, number(240, 6000, "seconds"))
    """Idle timeout of the load balancer for requests. Azure rounds it up to whole minutes."""
    vm_size: str = key(DEFAULT_VM_SIZE, VM_SIZE)
    """VM size of the nodes. Without this key, existing VMs keep their size even if the default changes."""
    system_vm_size: str = key(DEFAULT_VM_SIZE, VM_SIZE, compute="aks")
    """VM size of the system node pool. Without this key, existing VMs keep their size even if the default changes."""
    system_nodes: int = key(3, number(1, 9), compute="aks")
    """Number of VMs in the system node pool."""
    host_encryption: bool = key(default=False)
    """Whether to enable encryption at host. The `EncryptionAtHost` feature must be registered in the subscription."""
    spot: bool = key(default=False)
    """Whether to run workers on spot capacity. Core nodes always run on demand."""
    acr_name: str = key(
        lambda section: registry_name(section.config.cluster.name, section.subscription_id),
        string(r"[A-Za-z0-9]{5,50}", "5 to 50 letters and digits", "aethernodes"),
    )
    """Globally unique name of the container registry. Default: derived from the cluster name and subscription."""
    acr_sku: RegistryTier = key("Premium")
    """Tier of the container registry. Premium has the most storage and throughput."""
    disk_encryption_set_id: str | None = key(None, azure_id("Microsoft.Compute", "diskEncryptionSets"))
    """Disk encryption set for all disks. Default: platform-managed keys."""
    dns_zone_id: str | None = key(None, azure_id("Microsoft.Network", "dnsZones"), needs="cloud.domain")
    """Existing DNS zone for `cloud.domain`. Default: a new one."""
    log_analytics_workspace_id: str | None = key(
        None, azure_id("Microsoft.OperationalInsights", "workspaces")
    )
    """Existing Log Analytics workspace. Default: a new one."""
    admin_group_ids: tuple[str, ...] = key((), list_of(UUID), compute="aks")
    """Object IDs of the Microsoft Entra groups that administer the Kubernetes cluster, in addition to the principal
    that first deploys it. Default: none."""
    admin_username: str = key(
        "aether", string(r"[a-z_][a-z0-9_-]{0,31}", "a Linux user name", "aether"), compute="vm"
    )
    """User name of the VMs' administrator."""
    admin_ssh_public_key: str | None = key(None, SSH_PUBLIC_KEY, compute="vm")
    """SSH public key of the administrator. Default: an unusable placeholder key, which disables SSH login."""
    vm_image: str = key(
        lambda section: default_image(section.vm_size),
        string(r"[\w.-]+:[\w.-]+:[\w.-]+:[\w.-]+", "an image URN in the format PUBLISHER:OFFER:SKU:VERSION"),
        compute="vm",
    )
    """VM image, which must be Ubuntu or Debian. Default: Ubuntu 24.04."""
    secure_boot: bool = key(default=True, compute="vm")
    """Whether to enable Secure Boot and a virtual TPM, if the VM size supports them."""
    kubernetes_version: str | None = key(None, KUBERNETES_VERSION, compute="aks")
    """Kubernetes version. Default: the default version of AKS."""
    sku_tier: ClusterTier = key("Standard", compute="aks")
    """Tier of the Kubernetes control plane. The Free tier has no uptime SLA."""
    upgrade_channel: UpgradeChannel = key("patch", compute="aks")
    """Channel for automatic Kubernetes upgrades."""
    node_os_upgrade_channel: OsUpgradeChannel = key("NodeImage", compute="aks")
    """Channel for automatic updates of the nodes' operating system."""
    endpoint_public: bool = key(default=False, compute="aks")
    """Whether the Kubernetes API has a public endpoint. Without one, deploy the workload stack from inside the
    network."""
    authorized_cidrs: tuple[str, ...] = key((), list_of(network(), 0, MAX_AUTHORIZED_NETWORKS), compute="aks")
    """CIDR ranges that can reach the public Kubernetes API. Default: none."""
    maintenance: MaintenanceWindow = key(compute="aks")

    @property
    def uses_spot(self) -> bool:
        """Whether workers use spot capacity."""
        return self.spot

    @property
    def response_timeout_seconds(self) -> int:
        """`idle_timeout_seconds`, as Azure rounds it."""
        return round_idle_timeout(self.idle_timeout_seconds)

    @property
    def region(self) -> str:
        """The location."""
        return self.location

    @property
    def zones(self) -> tuple[str, ...]:
        """The availability zones; empty in a location without zones."""
        zones = self.availability_zones
        if self.location in WITHOUT_ZONES:
            return ()
        return ZONES[:zones] if isinstance(zones, int) else zones

    @property
    def zone_count(self) -> int:
        """Number of zones that the core nodes are spread over."""
        return len(self.zones) or 1

    @property
    def https_advice(self) -> str:
        """Neither a domain nor a certificate gives HTTPS."""
        return USE_GATEWAY

    @property
    def tunnel(self) -> str:
        """What the CLI uses without `management_cidrs`."""
        return BASTION if self.on_vms else super().tunnel

    @property
    def architecture(self) -> Architecture:
        """CPU architecture of the nodes."""
        return "arm64" if is_arm(self.vm_size) else "x86_64"

    @property
    def vm_memory_mib(self) -> int | None:
        """Memory of a VM; None for an unknown VM size."""
        return memory_mib(self.vm_size)

    @property
    def allocatable_memory_mib(self) -> int | None:
        """Memory that an AKS node can allocate to an Aether pod.

        Source: https://learn.microsoft.com/en-us/azure/aks/node-resource-reservations (as of 2026-08).
        """
        memory = self.vm_memory_mib
        return memory and pod_memory_mib(memory, min(20 * MAX_PODS + 50, memory // 4))

    @property
    def allocatable_millicores(self) -> int | None:
        """CPU that an AKS node can allocate to an Aether pod. Source: same as for memory."""
        tiers = ((1000, 0.06), (1000, 0.04), (2000, 0.02), (inf, 0.01))
        return self.vcpus and pod_millicores(self.vcpus, tiers)

    @property
    def vcpus(self) -> int | None:
        """Number of vCPUs of a VM; None for older sizes, whose names do not always contain it."""
        size = re.match(r"Standard_(?:[ABDEFLM]|DC|EC)(?:\d+-)?(\d+)[a-z]*_v[3-9]", self.vm_size)
        return int(size[1]) if size else None

    @property
    def pod_secrets(self) -> dict[str, str]:
        """References to the secrets that AKS reads for the nodes and the manager."""
        keys = self.config.cloud.manager.api_keys
        return {**self.secrets, **({"manager-keys": keys} if keys and self.has_manager else {})}

    @rule
    @for_constructs
    def _check_zones(self) -> Iterator[Problem]:
        name = "availability_zones"
        if self.location in WITHOUT_ZONES and self.has_key(name):
            verdict = Phrase(file="has no effect", construct="must be empty")
            message = Text(verdict, f": {self.location} has no availability zones")
            yield self.problem(name, message, Text(Phrase(file="remove it", construct="pass zones=[]")))
        elif self.location not in WITH_ZONES | WITHOUT_ZONES and not self.has_key(name):
            yield self.unknown_region(WITH_ZONES, "location")

    @rule
    @for_constructs
    def _check_names(self) -> Iterator[Problem]:
        names = {"cluster.name": self.config.cluster.name}
        if self.has_key("acr_name"):
            names["cloud.azure.acr_name"] = self.acr_name
        for path, name in names.items():
            if re.fullmatch(RESERVED_NAMES, name):
                yield Problem(path, f"is reserved by Azure: {show(name)}", "use a different name")

    @rule
    @for_constructs
    def _check_network(self) -> Iterator[Problem]:
        aks = self.compute == "aks"
        names = [] if self.subnet_id else ["vpc_cidr"]
        if aks:
            names += ["pod_cidr", "service_cidr"]
        yield from self.check_ranges(*names, reserved=(RESERVED + RESERVED_BY_AKS) if aks else RESERVED)
        nodes = self.node_limit + (self.system_nodes + SURGE_NODES if aks else 0)
        if not self.subnet_id:
            capacity = IPv4Network(self.vpc_cidr).num_addresses // SUBNETS - RESERVED_PER_SUBNET
            yield from self.check_capacity(
                "vpc_cidr", capacity, nodes, "the nodes' subnet gets a quarter of it"
            )
        elif self.subnet_id.split("/")[2].lower() != self.subscription_id.lower():
            yield self.problem("subnet_id", "must be in the subscription that subscription_id names")
        if aks:
            capacity = IPv4Network(self.pod_cidr).num_addresses // ADDRESSES_PER_AKS_NODE
            yield from self.check_capacity("pod_cidr", capacity, nodes, "each AKS node needs a /24")

    @rule
    @for_constructs
    def _check_aks(self) -> Iterator[Problem]:
        if self.compute != "aks":
            return
        # https://learn.microsoft.com/en-us/azure/aks/auto-upgrade-cluster (as of 2026-11)
        if self.upgrade_channel == "node-image" and self.node_os_upgrade_channel != "NodeImage":
            message = 'must be "NodeImage" with upgrade_channel = "node-image"'
            yield self.problem("node_os_upgrade_channel", message)
        # https://azure.github.io/secrets-store-csi-driver-provider-azure/docs/getting-started/usage/ (as of 2026-11)
        references = self.pod_secrets.values()
        vaults = {each.lower().split("/")[2] for each in references if each.startswith("https://")}
        if len(vaults) > 1:
            both = "" if self.pod_secrets == self.secrets else "and cloud.manager.api_keys "
            message = (
                f"{both}must all be in the same key vault on AKS, got {join_words(sorted(vaults), 'and')}"
            )
            yield Problem("cloud.secrets", message)

    @warning
    def _warn_of_unusable_address(self) -> Iterator[Problem]:
        """This is only a warning because a cluster with a public load balancer ignores the key."""
        if not self.load_balancer_ip or self.subnet_id:
            return
        # https://learn.microsoft.com/en-us/azure/virtual-network/ip-services/private-ip-addresses
        addresses = IPv4Network(self.vpc_cidr)
        first = addresses[RESERVED_PER_SUBNET - 1]
        last = addresses[addresses.num_addresses // SUBNETS - 2]
        with suppress(ValueError):
            if first <= IPv4Address(self.load_balancer_ip) <= last:
                return
        message = f"is not a usable address in the nodes' subnet: {show(self.load_balancer_ip)}"
        yield self.problem("load_balancer_ip", message, f"use {first} to {last}")

    @warning
    @for_constructs
    def _warn_of_small_system_nodes(self) -> Iterator[Problem]:
        size = re.match(r"Standard_([A-Z]+)(\d+)", self.system_vm_size)
        if self.compute == "aks" and size and (size[1] == "B" or int(size[2]) < MIN_SYSTEM_VCPUS):
            message = f"may be too small for AKS to create the cluster: {show(self.system_vm_size)}"
            hint = f"use a non-burstable size with {MIN_SYSTEM_VCPUS} or more vCPUs, such as {show(DEFAULT_VM_SIZE)}"
            yield self.problem("system_vm_size", message, hint)

    @warning
    def _warn_of_minimum_worker(self) -> Iterator[Problem]:
        is_autoscaled = self.on_vms and not self.has_manager
        if is_autoscaled and self.has_key("min_nodes") and self.min_nodes == self.core_nodes < self.max_nodes:
            message = (
                "allows zero workers, but the scale set always has one, because an empty one reports no CPU"
            )
            yield self.problem("min_nodes", message, f"set it to {self.core_nodes + 1}, or remove it")

    @rule
    def _check_dns(self) -> Iterator[Problem]:
        yield from self.check_domain("dns_zone_id", (self.dns_zone_id or "").rpartition("/")[2])

    @rule
    @for_constructs
    def _check_vm_image(self) -> Iterator[Problem]:
        publisher = self.vm_image.partition(":")[0]
        if self.compute == "vm" and publisher.lower() in WITHOUT_DOCKER:
            message = f"does not provide the docker.io package: {show(self.vm_image)}"
            yield self.problem("vm_image", message, "use Ubuntu or Debian")

    @rule
    @for_constructs
    def _check_administrator(self) -> Iterator[Problem]:
        if self.admin_username in FORBIDDEN_USERS:
            yield self.problem("admin_username", f"is not allowed on Azure: {show(self.admin_username)}")


def round_idle_timeout(seconds: int) -> int:
    """The idle timeout that a load balancer gets, in seconds. Azure accepts only whole minutes."""
    return seconds + -seconds % 60


DEFAULTS: Final = defaults_of(AzureConfig)
"""The defaults of the keys, for the arguments of constructs."""
