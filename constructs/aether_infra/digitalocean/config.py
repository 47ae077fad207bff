"""`[cloud.digitalocean]`: its keys, and the DigitalOcean limits that they are validated against."""

import re
from collections.abc import Iterator, Sequence
from ipaddress import IPv4Network
from itertools import product
from typing import ClassVar, Final, Literal, Self

from attrs import frozen

from aether_infra.cluster.networks import ANYWHERE, covers_internet, is_private
from aether_infra.config.checks import list_of, network, number, string
from aether_infra.config.cloud import HOST_NAME, MaintenanceConfig
from aether_infra.config.keys import defaults_of, for_constructs, key, rule, safeguard, warning
from aether_infra.config.problems import join_words, show
from aether_infra.config.registry_login import RegistryLogin
from aether_infra.config.section import CloudSection
from aether_infra.digitalocean.lifecycle import LIFECYCLE, NEWEST_VERSION
from aether_infra.errors import Problem
from aether_infra.kubernetes.allocatable import pod_millicores

REGIONS: Final = tuple("ams3 atl1 blr1 fra1 lon1 nyc1 nyc2 nyc3 sfo2 sfo3 sgp1 syd1 tor1".split())  # noqa: SIM905
"""Source: https://docs.digitalocean.com/platform/regional-availability/ (as of 2026-11)."""
OPEN_SSH: Final = (
    "has ranges that together open SSH to the internet",
    "list only the CIDR ranges that you connect from",
)
"""The message and the hint of that error."""
WITHOUT_KUBERNETES: Final = ("nyc2",)
"""Source: same as above."""
RESERVED_RANGES: Final = ("10.229.0.0/16", "10.244.0.0/16", "10.245.0.0/16", "10.246.0.0/24")
"""CIDR ranges that a VPC must not overlap, in addition to 10.10.0.0/16 in nyc1. Source:
https://docs.digitalocean.com/products/networking/vpc/details/limits/ (as of 2026-11)."""
RESERVED_PER_VPC: Final = 8
"""Addresses that gateways and load balancers use."""
MAX_POOL_MINIMUM: Final = 500
"""Upper limit for the minimum size of an autoscale pool. Source:
https://docs.digitalocean.com/reference/api/digitalocean/#tag/Droplet-Autoscale-Pools (as of 2026-11)."""
ALLOCATABLE_GIB: Final = {2: 1, 3: 1.66, 4: 2.5, 8: 6, 16: 13, 32: 28, 48: 43, 64: 58, 96: 88.5}
"""Approximate allocatable memory of a DOKS node, by the Droplet's memory. Source:
https://docs.digitalocean.com/products/kubernetes/details/limits/#allocatable-memory (as of 2026-12)."""
DROPLET_SIZE: Final = string(r"[a-z][a-z0-9_.]*(?:-[a-z0-9_.]+)+", "a Droplet size", "s-4vcpu-8gb")
UUID: Final = string(
    r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}", "a UUID", "00000000-0000-0000-0000-000000000000"
)
_ONE_SITE: Final = "a DigitalOcean region is a single data center without zones"
MANAGER_SIZE: Final = "s-1vcpu-2gb"
type RegistryTier = Literal["starter", "basic", "professional"]


def droplet_memory_mib(size: str) -> int | None:
    """Total memory of a Droplet; None if the size's name does not contain it."""
    found = re.search(r"-(\d+)(gb|mb)(?:-|$)", size)
    return int(found[1]) * (1024 if found[2] == "gb" else 1) if found else None


def list_ssh_ranges(management_cidrs: Sequence[str], ssh_key_ids: Sequence[str]) -> list[str]:
    """The ranges to which the Droplets' firewall opens SSH."""
    return [cidr for cidr in management_cidrs if ssh_key_ids and cidr != ANYWHERE]


def opens_only_ssh(management_cidrs: Sequence[str]) -> bool:
    """Whether Droplets get no load balancer for these ranges, because it would be public and has no TLS."""
    return not all(map(is_private, management_cidrs))


@frozen(kw_only=True)
class DigitaloceanConfig(CloudSection):
    """An Aether cluster on DigitalOcean."""

    cloud: ClassVar = "digitalocean"
    kubernetes: ClassVar = "doks"
    icons: ClassVar = {
        "cloud": "digitalocean/digitalocean.png",
        "vm": "digitalocean/compute/droplet.png",
        "doks": "k8s/compute/pod.png",
        "load_balancer": "digitalocean/network/load-balancer.png",
        "registry": "digitalocean/compute/containers.png",
        "dns": "digitalocean/network/domain.png",
    }
    lifecycle: ClassVar = LIFECYCLE
    machine_type_key: ClassVar = "droplet_size"
    credentials: ClassVar = "set DIGITALOCEAN_ACCESS_TOKEN in the environment"
    registry_login: ClassVar = RegistryLogin(command="doctl registry login --expiry-seconds 3600")
    certificate_keys: ClassVar = dict.fromkeys(("doks", "vm"), "certificate_name")
    unsupported_keys: ClassVar = {"cloud.shutdown.dns_ttl_seconds": "doks vm"}
    replacements: ClassVar = {
        "availability_zones": _ONE_SITE,
        "endpoint_public": "the Kubernetes API is always public: use authorized_cidrs",
        "instance_type": "use droplet_size",
        "kms_key": "DigitalOcean encrypts volumes only with its own keys",
        "nat": "Droplets have their own public addresses, protected by a firewall",
        "service_account": "DigitalOcean has no identities for Droplets or pods",
        "spot": "DigitalOcean has no spot capacity",
        "zone": _ONE_SITE,
    }
    # https://registry.terraform.io/providers/digitalocean/digitalocean/2.71.0/docs/resources/tag (as of 2026-11)
    tag_key: ClassVar = string(r"[A-Za-z0-9_-]{1,100}", "1 to 100 letters, digits, _ and -")
    tag_value: ClassVar = string(r"[A-Za-z0-9:_-]{0,150}", "at most 150 letters, digits, :, _ and -")
    tags_ignore_case: ClassVar = True

    compute: Literal["doks", "vm"] = key("doks")
    """Compute type: each node is a pod on DigitalOcean Kubernetes (DOKS), or a Droplet."""
    region: str = key("fra1", string(r"[a-z]{3}\d", "a region", "fra1", known=REGIONS))
    """Region to deploy to. Each region is a single data center."""
    vpc_cidr: str = key("10.100.0.0/20", network(16, 24), unless="vpc_id")
    """Private CIDR range of the VPC. It must not overlap any other VPC in the account."""
    pod_cidr: str = key("10.101.0.0/16", network(9, 20), compute="doks")
    """CIDR range for pods."""
    service_cidr: str = key("10.102.0.0/19", network(12, 22), compute="doks")
    """CIDR range for Kubernetes services."""
    vpc_id: str | None = key(None, UUID)
    """ID of an existing VPC. Default: a new one."""
    droplet_size: str = key("s-4vcpu-8gb", DROPLET_SIZE)
    """Size of the nodes' Droplets."""
    system_droplet_size: str = key("s-2vcpu-4gb", DROPLET_SIZE, compute="doks")
    """Size of the Droplets in the system node pool. Changing the size replaces the Kubernetes cluster."""
    system_nodes: int = key(2, number(1, 9), compute="doks")
    """Number of Droplets in the system node pool."""
    registry_name: str = key(
        lambda section: f"{section.config.cluster.name:0<3}",  # The minimum length is 3.
        string(
            r"[a-z][a-z0-9-]{1,61}[a-z0-9]", "3 to 63 lowercase letters, digits and hyphens", "aether-images"
        ),
    )
    """Globally unique name of the account's container registry. `init` writes one with a random suffix. Default:
    `<cluster>`."""
    registry_tier: RegistryTier = key("basic", needs="create_registry")
    """Subscription tier of the new registry."""
    create_registry: bool = key(default=True)
    """Whether to create the registry. An account can have only one."""
    certificate_name: str | None = key(
        None, string(r"[A-Za-z0-9][\w.-]{0,254}", "the name of a certificate", "wildcard")
    )
    """Existing certificate for the load balancer. Default: a new one if `cloud.domain` is set, otherwise none."""
    idle_timeout_seconds: int = key(60, number(30, 600, "seconds"))
    """Idle timeout of the load balancer, which also limits the wait for a response."""
    dns_zone: str | None = key(None, HOST_NAME, needs="cloud.domain manage_dns")
    """Domain in DigitalOcean DNS that contains `cloud.domain`. Default: looked up in the account."""
    load_balancer_nodes: int = key(1, number(1, 100))
    """Number of nodes of each load balancer."""
    alert_emails: tuple[str, ...] = key(
        (), list_of(string(r"[^@\s]+@[^@\s]+\.[^@\s]+", "an email address", "ops@example.com"))
    )
    """Team members who receive alerts. Default: none."""
    registry_credential_days: int = key(365, number(1, 18250, "days"), compute="vm")
    """Lifetime of the credentials with which Droplets pull images from the registry."""
    ssh_key_ids: tuple[str, ...] = key(
        (), list_of(string(r"\d+", "the numeric ID of an SSH key", "512189")), compute="vm"
    )
    """SSH keys for the Droplets. With a key, SSH is open to the ranges in `management_cidrs`, except `0.0.0.0/0`.
    Default: an unusable placeholder key, which disables SSH login."""
    droplet_image: str = key(
        "ubuntu-24-04-x64", string(r"[a-z0-9-]+", "an image", "ubuntu-24-04-x64"), compute="vm"
    )
    """Image of the Droplets."""
    kubernetes_version: str | None = key(
        None, string(r"1\.\d{2}(?:\.\d+-do\.\d+)?", "a Kubernetes version", NEWEST_VERSION), compute="doks"
    )
    """Kubernetes version. Default: the latest."""
    high_availability: bool = key(default=True, compute="doks")
    """Whether the control plane is highly available. Once enabled, this cannot be disabled."""
    auto_upgrade: bool = key(default=True, compute="doks")
    """Whether DigitalOcean installs patch versions automatically."""
    metrics_server: bool = key(default=True, compute="doks")
    """Whether to install Metrics Server, which autoscaling needs. Set this to `false` if it is already installed."""
    authorized_cidrs: tuple[str, ...] = key((), list_of(network()), compute="doks")
    """CIDR ranges that can reach the Kubernetes API. Default: none."""
    maintenance: MaintenanceConfig = key(compute="doks", needs="auto_upgrade")
    project_id: str | None = key(None, UUID)
    """Existing project for the resources. Default: a new one."""

    @property
    def response_timeout_seconds(self) -> int:
        """How long the applications' load balancer waits for a response."""
        return self.idle_timeout_seconds

    @property
    def https_advice(self) -> str:
        """A domain gets a certificate only if DigitalOcean has its DNS record."""
        existing = "set certificate_name in [cloud.digitalocean]"
        return f"set domain in [cloud], or {existing}" if self.manage_dns else existing

    @property
    def management_clients(self) -> tuple[str, ...]:
        """The CIDR ranges that may reach the management API through a load balancer."""
        return () if self.on_vms and opens_only_ssh(self.management_cidrs) else self.management_cidrs

    @property
    def vm_memory_mib(self) -> int | None:
        """Total memory of a Droplet; None for an unknown size."""
        return droplet_memory_mib(self.droplet_size)

    @property
    def allocatable_memory_mib(self) -> int | None:
        """Memory that a DOKS node can allocate to an Aether pod; None for an unknown size."""
        gib = ALLOCATABLE_GIB.get((self.vm_memory_mib or 0) // 1024)
        return int(gib * 1024) if gib else super().allocatable_memory_mib

    @property
    def vcpus(self) -> int | None:
        """Number of vCPUs of a Droplet; None if the size's name does not contain it."""
        found = re.search(r"-(\d+)vcpu-|^c-(\d+)(?:-|$)", self.droplet_size)
        return int(found[1] or found[2]) if found else None

    @property
    def allocatable_millicores(self) -> int | None:
        """CPU that a DOKS node can allocate to an Aether pod; None for an unknown size."""
        return self.vcpus and pod_millicores(self.vcpus)

    @property
    def ranges(self) -> dict[str, str]:
        """The CIDR ranges that the cluster creates, by key. Each must be unique in the account."""
        names = [] if self.vpc_id else ["vpc_cidr"]
        names += ["pod_cidr", "service_cidr"] if self.in_kubernetes else []
        return {name: getattr(self, name) for name in names}

    def conflicts(self, other: Self) -> Iterator[Problem]:
        """Yield the conflicts with another cluster in the same account."""
        for (name, cidr), (other_name, other_cidr) in product(self.ranges.items(), other.ranges.items()):
            if IPv4Network(cidr).overlaps(IPv4Network(other_cidr)):
                what = "the VPC" if other_name == "vpc_cidr" else other_name
                message = f"overlaps {what} of another cluster, which DigitalOcean does not allow"
                yield self.problem(name, f"{message}: {show(cidr)}", "use a different range")
        if self.create_registry and other.create_registry:
            message = "is also true for another cluster, but an account can have only one registry"
            hint = f"use create_registry = false and registry_name = {show(other.registry_name)}"
            yield self.problem("create_registry", message, hint)

    @rule
    @for_constructs
    def _check_region(self) -> Iterator[Problem]:
        if self.compute == "doks" and self.region in WITHOUT_KUBERNETES:
            yield self.problem(
                "region", f"does not offer Kubernetes: {show(self.region)}", "use a different region"
            )

    @rule
    @for_constructs
    def _check_network(self) -> Iterator[Problem]:
        doks = self.compute == "doks"
        if not self.vpc_id:
            reserved = (*RESERVED_RANGES, "10.10.0.0/16") if self.region == "nyc1" else RESERVED_RANGES
            yield from self.check_ranges("vpc_cidr", reserved=reserved)
            yield from self.check_private_range("vpc_cidr")
            capacity = IPv4Network(self.vpc_cidr).num_addresses - RESERVED_PER_VPC
            nodes = self.node_limit + (self.system_nodes + 1 if doks else 0)
            yield from self.check_capacity("vpc_cidr", capacity, nodes, "each Droplet needs an address")
        if doks:
            yield from self.check_ranges(*self.ranges)

    @rule
    def _check_registry(self) -> Iterator[Problem]:
        if not self.create_registry and not self.has_key("registry_name"):
            yield self.problem("registry_name", "is required when create_registry is false")

    @rule
    def _check_dns(self) -> Iterator[Problem]:
        yield from self.check_domain("dns_zone", self.dns_zone or "")

    @rule
    @for_constructs
    def _check_pool(self) -> Iterator[Problem]:
        maximum = MAX_POOL_MINIMUM + self.core_nodes
        if self.compute == "vm" and self.min_nodes > maximum:
            yield self.problem("min_nodes", f"must be at most {maximum} on Droplets, got {self.min_nodes}")

    @rule
    @for_constructs
    def _check_manager(self) -> Iterator[Problem]:
        if self.compute != "vm" or not self.has_manager:
            return
        public = [cidr for cidr in self.config.cloud.manager.allowed_cidrs if not is_private(cidr)]
        if public:
            message = f"must contain only private ranges on Droplets, got {join_words(public, 'and')}"
            yield Problem(
                "cloud.manager.allowed_cidrs", message, "use a VPN: the manager's API does not use HTTPS"
            )
        if not self.ssh_key_ids:
            yield self.problem("ssh_key_ids", "is required: the manager receives its secrets over SSH")
        if not [cidr for cidr in self.management_cidrs if cidr != ANYWHERE]:
            yield self.problem(
                "management_cidrs", "must list a specific range: the manager receives its secrets over SSH"
            )

    @safeguard
    def _check_ssh_ranges(self) -> Iterator[Problem]:
        if self.on_vms and covers_internet(list_ssh_ranges(self.management_cidrs, self.ssh_key_ids)):
            yield self.problem("management_cidrs", *OPEN_SSH)

    @warning
    @for_constructs
    def _warn_of_unused_ranges(self) -> Iterator[Problem]:
        if self.on_vms and opens_only_ssh(self.management_cidrs) and not self.ssh_key_ids:
            message = "has no effect: with a public range it opens only SSH, and the Droplets have no SSH key"
            yield self.problem("management_cidrs", message, "set ssh_key_ids")

    def find_unused_keys(self) -> Iterator[Problem]:
        """Also yield the keys for logs, and for features that the other settings disable."""
        yield from super().find_unused_keys()
        yield from self.find_unused_cooldown()
        yield Problem("cloud.log_retention_days", "has no effect: DigitalOcean stores no logs", "remove it")
        scales = self.max_nodes > self.core_nodes and not self.has_manager
        if self.in_kubernetes and self.metrics_server and not scales:
            yield self.problem("metrics_server", "has no effect without autoscaled workers", "remove it")
        if self.ssh_key_ids and set(self.management_cidrs) <= {ANYWHERE}:
            hint = "list the CIDR ranges that you connect from in management_cidrs"
            yield self.problem("ssh_key_ids", "has no effect: the firewall blocks SSH", hint)


DEFAULTS: Final = defaults_of(DigitaloceanConfig)
"""The defaults of the keys, for the arguments of constructs."""
