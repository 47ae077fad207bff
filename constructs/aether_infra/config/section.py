"""`CloudSection`, the base class of the per-cloud tables such as `[cloud.aws]`."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from ipaddress import IPv4Network
from types import ModuleType
from typing import Any, ClassVar, Final, Literal, Self

from attrs import field, frozen

from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.cluster.cluster import CORE_NODES, DEFAULT_MAX_NODES, IDLE_TIMEOUT_SECONDS
from aether_infra.cluster.cpu_target import SMALL_VM_MILLICORES, WorkerCpu
from aether_infra.cluster.memory import SYSTEM_MEMORY_MIB, memory_for_heap
from aether_infra.cluster.networks import ANYWHERE, NOBODY, is_private
from aether_infra.config.checks import Check, list_of, network, number, string
from aether_infra.config.cloud import check_zone
from aether_infra.config.cluster_facts import ADD_CERTIFICATE, Exposure, Listener
from aether_infra.config.keys import Key, Table, key, keys_of
from aether_infra.config.lifecycle import Expiry
from aether_infra.config.node_tables import OBJECT_NAME, format_memory, parse_cpu, parse_memory
from aether_infra.config.problems import join_words, show, suggest
from aether_infra.config.registry_login import RegistryLogin
from aether_infra.config.shared_tables import SharedTables
from aether_infra.errors import Problem
from aether_infra.messages.wording import KeyName, Text

KUBERNETES_MEMORY_MIB: Final = 1536
"""Rough estimate of the memory that Kubernetes and its system pods use on each node. Source:
https://cloud.google.com/kubernetes-engine/docs/concepts/plan-node-sizes (as of 2026-11)."""
KUBERNETES_SECRET: Final = string(
    rf"kubernetes:{OBJECT_NAME}/[A-Za-z0-9._-]{{1,253}}",
    "a key of a Kubernetes Secret in the nodes' namespace",
    "kubernetes:SECRET/KEY",
    secret=True,
)
type Architecture = Literal["x86_64", "arm64"]


@frozen(kw_only=True)
class CloudSection(Table):
    """Keys that the table of every cloud accepts."""

    cloud: ClassVar[str]
    """Name of the table."""
    kubernetes: ClassVar[str]
    """The compute type that runs on Kubernetes."""
    has_infrastructure: ClassVar[bool] = True
    """Whether a stack creates the infrastructure that the nodes run on."""
    icons: ClassVar[Mapping[str, str]] = {}
    """Paths in the `diagrams` package of the icons for the cloud, its compute types and its services."""
    credentials: ClassVar[str]
    """How to give Terraform the cloud's credentials, as a hint for messages."""
    registry_login: ClassVar[RegistryLogin | None] = None
    """How Docker logs in to the cloud's registry. If it has a command, `remote/access.py` needs `registry_cli`."""
    certificate_keys: ClassVar[Mapping[str, str]] = {}
    """The key for the load balancer's certificate, by compute type."""
    encrypts_management: ClassVar[bool] = False
    """Whether the load balancer also terminates TLS for the management API."""
    manager_uses_vm: ClassVar[bool] = True
    """Whether the runtime manager runs on a VM if the nodes do. Otherwise it always runs in a container."""
    ignored_if_unused: ClassVar[tuple[str, ...]] = ()
    """Keys that cause only a warning, not an error, if the compute type does not use them."""
    unsupported_keys: ClassVar[Mapping[str, str]] = {}
    """Paths of shared keys, each with the space-separated compute types that have no equivalent setting."""
    log_retention: ClassVar[Check] = number(1, 3653, "days")
    """The values that the cloud accepts for `log_retention_days`."""
    account_key: ClassVar[str] = ""
    """The key that identifies the account or project."""
    machine_type_key: ClassVar[str] = ""
    """The key for the nodes' machine type."""
    private_api_access: ClassVar[bool] = True
    """Whether `authorized_cidrs` also applies to a private Kubernetes API endpoint."""
    secret_reference: ClassVar[Check | None] = None
    """The format of a reference to the cloud's secret store, if it has one."""
    pods_read_secrets: ClassVar[bool] = True
    """Whether pods can read secrets from the cloud's secret store."""
    tag_key: ClassVar[Check] = string(".{1,100}")
    tag_value: ClassVar[Check] = string(".{0,256}", "at most 256 characters")
    unique_names: ClassVar[tuple[str, ...]] = ()
    """Keys that name new resources, and must therefore be unique within an account and region."""
    tags_ignore_case: ClassVar[bool] = False
    """Whether tag names are case-insensitive."""
    lifecycle: ClassVar[Sequence[Expiry]] = ()
    """The cloud's announced end-of-support and retirement dates, from its `lifecycle.py`."""
    rule_modules: ClassVar[tuple[ModuleType, ...]] = ()
    """Modules with the table's rules, if it has too many for one class. Each rule takes the table."""

    config: SharedTables = field(default=None, eq=False, repr=False)
    """The other tables of the file."""
    compute: str = key("")
    """Compute type that runs the nodes. Default: see the table of each cloud."""
    min_nodes: int = key(lambda section: section.config.cluster.nodes or CORE_NODES[0], number(3, 1000))
    """Minimum number of core nodes and workers together. Default: the number of core nodes."""
    max_nodes: int = key(lambda section: section.default_max_nodes, number(3, 1000))
    """Maximum number of core nodes and workers together. Default: the number of core nodes, or the larger of 10 and
    `min_nodes` if another key enables workers."""
    allowed_cidrs: tuple[str, ...] = key(
        lambda section: (NOBODY if section.is_closed_by_default else ANYWHERE,), list_of(network())
    )
    """CIDR ranges that can reach the applications. A public range needs HTTPS, or `plain_http`. Default: everybody
    with HTTPS or `plain_http`, and nobody without."""
    plain_http: bool = key(default=False)
    """Whether clients on the internet may reach the applications without TLS. Their API keys and tokens can then be
    intercepted."""
    management_cidrs: tuple[str, ...] = key((), list_of(network()))
    """CIDR ranges that can reach Aether's management API. A public range needs HTTPS for that API. Default: none, so
    the CLI uses a tunnel."""
    manage_dns: bool = key(default=True)
    """Whether to create the DNS record for `cloud.domain` in this cloud."""
    data_volume_gib: int = key(20, number(1, 16384, "GiB"))
    """Size of each core node's data volume."""

    @property
    def region(self) -> str:
        """The region; empty for an existing cluster."""
        return ""

    @property
    def architecture(self) -> Architecture:
        """CPU architecture of the nodes."""
        return "x86_64"

    @property
    def zones(self) -> tuple[str, ...]:
        """Names of the zones; empty if unknown."""
        return ()

    @property
    def zone_count(self) -> int:
        """Number of zones that the core nodes are spread over; 0 if unknown."""
        return len(self.zones)

    @property
    def in_kubernetes(self) -> bool:
        """Whether the nodes are pods."""
        return self.compute == self.kubernetes

    @property
    def on_vms(self) -> bool:
        """Whether each node runs on its own VM, without Kubernetes."""
        return not self.in_kubernetes

    @property
    def stack_suffixes(self) -> tuple[str, ...]:
        """The suffixes of the names of this cloud's stacks, in deployment order."""
        return ("",) * self.has_infrastructure + ("-workload",) * self.in_kubernetes

    @property
    def backend_defaults(self) -> Mapping[str, Mapping[str, str]]:
        """Default state settings that this table implies, by backend."""
        return {}

    @property
    def core_nodes(self) -> int:
        """Number of core nodes."""
        return self.config.cluster.nodes or max(nodes for nodes in CORE_NODES if nodes <= self.min_nodes)

    @property
    def default_max_nodes(self) -> int:
        """The default of `max_nodes`, which allows workers only if another key asks for them."""
        return max(self.min_nodes, DEFAULT_MAX_NODES) if self.workers_key else self.core_nodes

    @property
    def worker_cpu(self) -> WorkerCpu:
        """The CPU of a worker on Kubernetes. Our node pools have a VM for each node."""
        resources = self.config.node.resources
        own_vm = (self.allocatable_millicores or SMALL_VM_MILLICORES) if self.has_infrastructure else 0
        return WorkerCpu(request=parse_cpu(resources.cpu_request), limit=resources.millicores, own_vm=own_vm)

    @property
    def workers_key(self) -> str:
        """The path of a key other than `max_nodes` that enables workers; empty if there is none."""
        if self.config.cloud.worker_mode:
            return "cloud.worker_mode"
        if self.min_nodes > self.core_nodes:
            return self.path("min_nodes")
        if self.uses_spot:
            return self.path("spot")
        if self.config.raw_value("cloud.scaling"):
            return "cloud.scaling"
        return "cloud.manager.enabled" if self.has_manager else ""

    @property
    def reserved_nodes(self) -> int:
        """Size to which a managed node pool can grow for other pods, if the file has no worker setting; else 0."""
        is_unspecified = self.max_nodes == self.core_nodes and not self.has_key("max_nodes")
        return DEFAULT_MAX_NODES if is_unspecified and self.in_kubernetes and self.has_infrastructure else 0

    @property
    def node_limit(self) -> int:
        """Number of nodes that the network and the node pools must be able to hold."""
        return max(self.max_nodes, self.reserved_nodes)

    @property
    def uses_spot(self) -> bool:
        """Whether workers use spot capacity."""
        return False

    @property
    def response_timeout_seconds(self) -> int:
        """How long the applications' load balancer waits for a response."""
        return IDLE_TIMEOUT_SECONDS

    @property
    def vm_memory_mib(self) -> int | None:
        """Total memory of a VM that runs a node; None if unknown."""
        return None

    @property
    def vcpus(self) -> int | None:
        """Number of vCPUs of a VM that runs a node; None if unknown."""
        return None

    @property
    def allocatable_memory_mib(self) -> int | None:
        """Estimated memory that a Kubernetes node can allocate to an Aether pod; None if unknown."""
        return self.vm_memory_mib and self.vm_memory_mib - KUBERNETES_MEMORY_MIB

    @property
    def allocatable_millicores(self) -> int | None:
        """Estimated CPU that a Kubernetes node can allocate to an Aether pod; None if unknown."""
        return None

    @property
    def memory_request(self) -> str:
        """A pod's memory request. ZGC soon commits the whole heap, and a pod above its request is evicted first."""
        node = self.config.node
        request = node.resources.memory_request
        needed = node.resources.memory_mib
        if node.heap_mib:
            needed = min(needed, memory_for_heap(node.heap_mib))
        fits = self.allocatable_memory_mib is None or needed <= self.allocatable_memory_mib
        if (
            self.config.has_key("node.resources.memory_request")
            or not fits
            or needed <= parse_memory(request)
        ):
            return request
        return format_memory(needed)

    @property
    def node_memory_mib(self) -> int | None:
        """Memory available to an Aether node; None if unknown."""
        if self.in_kubernetes:
            return self.config.node.resources.memory_mib
        return self.vm_memory_mib and self.vm_memory_mib - SYSTEM_MEMORY_MIB

    @property
    def node_millicores(self) -> int | None:
        """CPU available to an Aether node; None if unknown."""
        if self.in_kubernetes:
            return self.config.node.resources.millicores
        return self.vcpus and self.vcpus * 1000

    @property
    def secrets(self) -> Mapping[str, str]:
        """`[cloud.secrets]` on the active cloud; empty on the others."""
        return self.config.cloud.secrets if self.config.cloud.provider == self.cloud else {}

    @property
    def node_settings(self) -> Mapping[str, Any]:
        """The nodes' tables, with the connection to a database that the stack creates."""
        return self.config.settings

    @property
    def database_variables(self) -> tuple[str, ...]:
        """Names of the environment variables that the nodes get with such a database."""
        return ()

    @property
    def database_connections(self) -> int | None:
        """About how many connections such a database accepts; None without one."""
        return None

    @property
    def creates_certificate(self) -> bool:
        """Whether a certificate for `cloud.domain` is created."""
        return self.config.cloud.domain is not None and self.manage_dns

    @property
    def has_certificate(self) -> bool:
        """Whether the load balancer has a certificate, new or existing."""
        return self.creates_certificate or any(getattr(self, name) for name in self.certificate_keys.values())

    @property
    def terminates_tls(self) -> bool:
        """Whether the applications' load balancer serves HTTPS."""
        return bool(self.certificate_keys) and self.has_certificate

    @property
    def https_advice(self) -> str:
        """How to serve HTTPS, as a command in lower case."""
        return ADD_CERTIFICATE

    @property
    def tunnel(self) -> str:
        """What the CLI uses without `management_cidrs`, as a noun phrase."""
        return "a tunnel"

    @property
    def exposes_applications(self) -> bool:
        """Whether `allowed_cidrs` can admit clients from the internet, through a load balancer of this stack."""
        return self.config.app_http.enabled and not self.shares_load_balancer

    @property
    def is_closed_by_default(self) -> bool:
        """Whether the applications admit nobody, because they have no HTTPS, and the file names no clients."""
        is_open = self.terminates_tls or self.plain_http
        return self.exposes_applications and not is_open and not self.has_key("allowed_cidrs")

    @property
    def management_clients(self) -> tuple[str, ...]:
        """The CIDR ranges that may reach the management API through a load balancer."""
        return self.management_cidrs

    @property
    def exposure(self) -> Exposure:
        """Who can reach the cluster."""
        return Exposure(
            allowed_cidrs=self.allowed_cidrs if self.exposes_applications else (),
            management_cidrs=self.management_clients,
            authorized_cidrs=getattr(self, "authorized_cidrs", ()),
            encrypts_applications=self.terminates_tls,
            encrypts_management=self.terminates_tls and self.encrypts_management,
            can_encrypt_management=self.encrypts_management,
            plain_http=self.plain_http,
            https_advice=self.https_advice,
            tunnel=self.tunnel,
            listeners=self.shared_listeners,
            has_one_load_balancer=bool(self.shared_listeners),
        )

    @property
    def load_balancer_port(self) -> int:
        """The port on which the load balancer serves the applications."""
        return 443 if self.terminates_tls else 80

    @property
    def application_clients(self) -> tuple[str, ...]:
        """The sources that may reach the applications through a load balancer; empty if they are not exposed."""
        return self.allowed_cidrs if self.config.app_http.enabled else ()

    @property
    def shares_load_balancer(self) -> bool:
        """Whether the applications use an existing load balancer, whose owner decides on its clients, ports and TLS."""
        return False

    @property
    def shared_listeners(self) -> tuple[Listener, ...]:
        """The ports of a load balancer that serves both private and public clients; empty if each kind gets its own."""
        return ()

    @property
    def has_manager(self) -> bool:
        """Whether the runtime manager runs on this cloud."""
        return self.config.cloud.manager.enabled and self.config.cloud.provider == self.cloud

    @property
    def registry_pattern(self) -> str:
        """Regular expression for the host names of the cloud's container registry."""
        return ""

    @property
    def image(self) -> str:
        """The nodes' image."""
        return self.config.cloud.image or DEFAULT_IMAGE

    @property
    def uses_cloud_registry(self) -> bool:
        """Whether the nodes' image is in the cloud's own registry, which they can reach without the internet."""
        return bool(re.fullmatch(self.registry_pattern, self.image.partition("/")[0]))

    def path(self, name: str) -> str:
        """The path of a key of this table."""
        return f"cloud.{self.cloud}.{name}"

    def has_key(self, name: str) -> bool:
        """Whether the file sets a key of this table."""
        return self.config.has_key(self.path(name))

    def problem(self, name: str, message: str, hint: str = "") -> Problem:
        """Create a problem for a key of this table."""
        return Problem(self.path(name), message, hint)

    @property
    def account(self) -> str:
        """The account or project; empty if the file does not specify one."""
        return str(getattr(self, self.account_key)) if self.account_key else ""

    def conflicts(self, other: Self) -> Iterator[Problem]:
        """Yield the conflicts with another cluster in the same account."""
        if self.account and (self.account, self.region) == (other.account, other.region):
            for name in self.unique_names:
                if getattr(self, name) == getattr(other, name):
                    message = f"is already used by another cluster: {show(getattr(self, name))}"
                    yield self.problem(name, message, "use a different name")

    def find_shared_access(self, other: Self) -> Iterator[Problem]:
        """Yield a problem for each setting through which this cluster and another one can affect each other."""
        domain = self.config.cloud.domain
        if domain and domain == other.config.cloud.domain and self.manage_dns and other.manage_dns:
            message = (
                "is also that of another cluster, so each can overwrite or delete the other's DNS records"
            )
            yield Problem("cloud.domain", message, "remove it from one cluster, and deploy that one first")

    def find_unused_keys(self) -> Iterator[Problem]:
        """Yield a warning for each key that this cloud ignores with the current compute type and settings.

        The loader shows a warning only if the file sets the key, and no other cloud in the file uses it.
        """
        unused = [each.name for each in keys_of(type(self)).values() if not each.applies_to(self.compute)]
        paths = [self.path(name) for name in unused if name in self.ignored_if_unused]
        if not self.in_kubernetes:
            paths += ["kubernetes.namespace", "kubernetes.storage_class"]
            paths += ["node.resources.cpu_request", "node.resources.memory_request"]
        if self.on_vms:
            paths += ["node.resources.cpu_limit", "node.resources.memory_limit"]
        for path, types in self.unsupported_keys.items():
            # The manager replaces the cloud's autoscaler, and supports all scaling keys.
            if self.compute in types.split() and not (self.has_manager and path.startswith("cloud.scaling.")):
                paths.append(path)
        message = f"has no effect with compute = {show(self.compute)} on {self.cloud}"
        yield from (Problem(path, message, "remove it") for path in paths)
        for path in (self.path("spot"), "cloud.scaling"):
            if self.config.raw_value(path) and self.max_nodes == self.core_nodes:
                yield Problem(path, "has no effect without workers", "increase max_nodes, or remove it")

    def find_unused_cooldown(self) -> Iterator[Problem]:
        """Yield a warning for the shorter cooldown, for a cloud whose VM autoscaler has only one."""
        scaling = self.config.cloud.scaling
        difference = scaling.scale_in_cooldown_seconds - scaling.scale_out_cooldown_seconds
        if self.on_vms and not self.has_manager and difference:
            path = f"cloud.scaling.scale_{'out' if difference > 0 else 'in'}_cooldown_seconds"
            yield Problem(path, f"has no effect: {self.cloud} uses only the longer of the two cooldowns")

    def check_key(self, given: Key) -> Iterator[Problem]:
        """Yield a problem if a key that the file sets does not fit the compute type or the other keys."""
        if not given.applies_to(self.compute):
            if given.name not in self.ignored_if_unused:
                types = join_words(map(show, given.compute))
                message = f"applies only to compute = {types}, not to {show(self.compute)}"
                yield self.problem(given.name, message, "remove it")
            return
        if not getattr(self, given.attribute):
            return
        for name in given.needs:
            other = keys_of(type(self)).get(name)
            if other and not other.applies_to(self.compute):
                continue
            value = getattr(self, other.attribute) if other else self.config.cloud.domain
            if not value:
                yield self.problem(given.name, f"requires {name}{' = true' if value is False else ''}")
        if given.unless and getattr(self, given.unless):
            yield self.problem(given.name, f"cannot be combined with {given.unless}", "remove it")

    def check_ranges(self, *names: str, reserved: Sequence[str] = ()) -> Iterator[Problem]:
        """Yield a problem for each of these keys whose CIDR range overlaps an earlier one or a reserved one."""
        names = tuple(name for name in names if hasattr(self, name))  # The others are invalid or unknown.
        for index, name in enumerate(names):
            cidr = getattr(self, name)
            others: dict[KeyName | str, str] = {
                KeyName(self.path(other)): getattr(self, other) for other in names[:index]
            }
            others |= {f"the reserved range {each}": each for each in reserved}
            for what, other in others.items():
                if IPv4Network(cidr).overlaps(IPv4Network(other)):
                    yield self.problem(
                        name, Text("overlaps ", what, f": {show(cidr)}"), "use a different range"
                    )

    def check_private_range(self, name: str) -> Iterator[Problem]:
        """Yield a problem unless the CIDR range in a key is in the RFC 1918 address space."""
        cidr = getattr(self, name)
        if not is_private(cidr) or cidr.startswith("100."):
            yield self.problem(
                name, f"must be in 10.0.0.0/8, 172.16.0.0/12 or 192.168.0.0/16, got {show(cidr)}"
            )

    def check_capacity(self, name: str, capacity: int, needed: int, reason: str) -> Iterator[Problem]:
        """Yield a problem if the CIDR range in a key has room for fewer nodes than needed. `reason` explains why."""
        if capacity < needed:
            message = f"has addresses for only {max(capacity, 0)} nodes, but up to {needed} are needed"
            yield self.problem(name, message, f"{reason}: use a larger range, or lower max_nodes")

    def unknown_region(self, known: Iterable[str], name: str = "region") -> Problem:
        """The problem with a region whose zones are unknown."""
        hint = suggest(self.region, sorted(known)) or "if it is new, set availability_zones explicitly"
        return self.problem(name, f"is not a known {name}: {show(self.region)}", hint)

    def check_domain(self, name: str, zone: str) -> Iterator[Problem]:
        """Yield a problem if the DNS zone in a key does not contain `cloud.domain`."""
        return check_zone(self.path(name), zone, self.config.cloud.domain)

    def check_secret(self, path: str, reference: str) -> Iterator[Problem]:
        """Yield a problem unless a string refers to a secret that this cloud's nodes can read."""
        allowed = [KUBERNETES_SECRET] if self.in_kubernetes else []
        if self.secret_reference and (self.pods_read_secrets or not self.in_kubernetes):
            allowed.append(self.secret_reference)
        if not any(check.accepts(reference) for check in allowed):
            formats = " or ".join(check.description for check in allowed)
            message = f"must be {formats}" if formats else "is not supported: there is no secret store"
            yield Problem(path, message, "never store the secret itself in this file")
