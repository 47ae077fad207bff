"""The tables that both Aether Infra and the nodes read: `[cluster]`, `[node]`, `[app-http]` and `[kubernetes]`.

Only the keys that affect the infrastructure are declared here.
"""

from collections.abc import Iterator
from math import ceil
from typing import ClassVar, Final, Literal

from attrs import evolve, frozen

from aether_infra.cluster.aether_versions import is_version
from aether_infra.cluster.cluster import CORE_NODES, DEFAULT_COLLECTOR, NAME_PATTERN, GarbageCollector
from aether_infra.cluster.memory import MIN_HEAP_MIB
from aether_infra.cluster.names import explain_cluster_name
from aether_infra.cluster.ports import FAILURE_DETECTION_OFFSET, MAX_PORT, Ports
from aether_infra.config.checks import Check, choice, number, string
from aether_infra.config.keys import Table, for_constructs, key, rule
from aether_infra.config.problems import show
from aether_infra.errors import Problem

UNITS: Final = {"": 1, "k": 10**3, "M": 10**6, "G": 10**9, "Ki": 2**10, "Mi": 2**20, "Gi": 2**30, "Ti": 2**40}
"""Bytes in each unit of memory."""
OBJECT_NAME: Final = r"[a-z0-9](?:[a-z0-9.-]{0,251}[a-z0-9])?"
"""Matches the name of a Kubernetes object."""
PORT: Final = number(1, MAX_PORT)
CLUSTER_NAME: Final = evolve(
    string(
        NAME_PATTERN, "1 to 20 lowercase letters, digits and single hyphens, starting with a letter", "aether"
    ),
    suggest=lambda value: explain_cluster_name(value) if isinstance(value, str) else "",
)


def parse_cpu(quantity: str) -> int:
    """Millicores in a Kubernetes quantity such as `500m` or `2`."""
    return int(quantity[:-1]) if quantity.endswith("m") else round(float(quantity) * 1000)


def parse_memory(quantity: str) -> int:
    """MiB in a Kubernetes quantity such as `2Gi`, rounded up."""
    amount = quantity.rstrip("kKMGTi")
    return ceil(float(amount) * UNITS[quantity[len(amount) :]] / 2**20)


def format_memory(mib: int) -> str:
    """A Kubernetes quantity, in the form in which the API server returns it."""
    return f"{mib}Mi" if mib % 1024 else f"{mib // 1024}Gi"


def parse_heap(heap: str) -> int:
    """MiB in a heap size such as `512m` or `2g`."""
    return int(heap[:-1]) * (1024 if heap[-1] in "gG" else 1)


CPU: Final = string(r"\d{1,6}m|\d{1,3}(?:\.\d{1,3})?", "a CPU quantity", "500m", minimum=(parse_cpu, "100m"))
MEMORY: Final = string(
    r"\d{1,15}(?:\.\d{1,3})?(?:[kMG]|[KMGT]i)?", "a memory quantity", "2Gi", minimum=(parse_memory, "128Mi")
)
HEAP: Final = string(r"\d{1,7}[mMgG]", "a heap size", "512m", minimum=(parse_heap, f"{MIN_HEAP_MIB}m"))
NAMESPACE: Final = string(
    r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?", "1 to 63 lowercase letters, digits and hyphens", "aether"
)
VERSION: Final = Check(
    description='an Aether version, such as "1.0.0-rc4"',
    accepts=lambda value: isinstance(value, str) and is_version(value),
    json_schema={"type": "string"},
)


@frozen(kw_only=True)
class PortsConfig(Table):
    """The ports that each node listens on."""

    management: int = key(Ports().management, PORT)
    """TCP port of the management API and the health checks."""
    cluster: int = key(Ports().cluster, number(1, MAX_PORT - FAILURE_DETECTION_OFFSET))
    """Port for traffic between nodes. Failure detection also uses this port plus 100, over UDP."""


@frozen(kw_only=True)
class ClusterConfig(Table):
    """The cluster's name, size and Aether version."""

    name: str = key("aether", CLUSTER_NAME)
    """Name of the cluster. It is part of every resource name, so changing it replaces the cluster."""
    nodes: int | None = key(None, choice(*CORE_NODES))
    """Number of core nodes. The cluster serves only while more than half of them are up. Default: the largest of 3, 5
    and 7 that does not exceed `min_nodes`."""
    version: str | None = key(None, VERSION)
    """Aether version in the image, which determines the health checks and available features. Default: the tag of an
    official Aether image, otherwise 1.0-alpha."""
    ports: PortsConfig
    environment: Literal["local", "docker", "kubernetes"] | None = key(None)
    """Aether's profile of default settings. Default: chosen by Aether."""
    tls: bool = key(default=False)
    """Not supported: `true` is rejected. Terminate TLS at the load balancer instead."""


@frozen(kw_only=True)
class ResourcesConfig(Table):
    """CPU and memory of each node's container. Fargate uses only the limits, and on VMs a node uses the whole VM."""

    allows_other_keys: ClassVar = True

    cpu_request: str = key("500m", CPU)
    """vCPUs reserved for each node on Kubernetes."""
    cpu_limit: str = key("2", CPU)
    """Maximum vCPUs of each node."""
    memory_request: str = key("1Gi", MEMORY)
    """Memory reserved for each node on Kubernetes. Without this key, it rises to what a node needs with a full heap, if
    that fits on the host."""
    memory_limit: str = key("2Gi", MEMORY)
    """Maximum memory of each node. It must exceed the Java heap by 25%, and by at least 256 MiB. With less than 512 MiB
    outside the heap, a node can be OOM-killed before its heap is full."""

    @property
    def memory_mib(self) -> int:
        """`memory_limit` in MiB."""
        return parse_memory(self.memory_limit)

    @property
    def millicores(self) -> int:
        """`cpu_limit` in millicores."""
        return parse_cpu(self.cpu_limit)

    @rule
    @for_constructs
    def _check_cpu_request(self) -> Iterator[Problem]:
        if parse_cpu(self.cpu_request) > self.millicores:
            message = f"must not exceed cpu_limit ({show(self.cpu_limit)}), got {show(self.cpu_request)}"
            yield Problem("node.resources.cpu_request", message)

    @rule
    @for_constructs
    def _check_memory_request(self) -> Iterator[Problem]:
        if parse_memory(self.memory_request) > self.memory_mib:
            message = (
                f"must not exceed memory_limit ({show(self.memory_limit)}), got {show(self.memory_request)}"
            )
            yield Problem("node.resources.memory_request", message)


@frozen(kw_only=True)
class NodeConfig(Table):
    """JVM settings of each node."""

    allows_other_keys: ClassVar = True

    heap: str | None = key(None, HEAP)
    """Maximum Java heap size. Default: 75% of the node's memory, or less if that would leave under 512 MiB outside the
    heap."""
    gc: GarbageCollector = key(DEFAULT_COLLECTOR)
    """Garbage collector."""
    resources: ResourcesConfig

    @property
    def heap_mib(self) -> int | None:
        """`heap` in MiB."""
        return parse_heap(self.heap) if self.heap else None


@frozen(kw_only=True)
class AppHttpConfig(Table):
    """The HTTP endpoint of the deployed applications."""

    allows_other_keys: ClassVar = True

    enabled: bool = key(default=True)
    """Whether the load balancer exposes the applications."""
    port: int = key(Ports().application, PORT)
    """TCP port on which each node serves the applications."""


@frozen(kw_only=True)
class NodeKubernetesConfig(Table):
    """Settings for the compute types that run on Kubernetes."""

    allows_other_keys: ClassVar = True

    namespace: str = key("aether", NAMESPACE)
    """Namespace for all objects."""
    service_type: Literal["ClusterIP", "NodePort", "LoadBalancer"] = key(
        "ClusterIP", deprecated="use allowed_cidrs and management_cidrs, or cloud.kubernetes.service_type"
    )
    """Has no effect here: only Aether's own tools read it. Use `allowed_cidrs` and `management_cidrs` instead."""
    storage_class: str = key("", string(f"(?:{OBJECT_NAME})?", "a storage class", "standard"))
    """Storage class of the core nodes' volumes. Default: a new class on a managed Kubernetes service, or the default
    class of an existing Kubernetes cluster."""
