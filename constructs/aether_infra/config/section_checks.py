"""Checks that apply to the table of every cloud. The loader calls each one with each `CloudSection`."""

import re
from collections import Counter
from collections.abc import Iterator
from typing import Final

from attrs import evolve

from aether_infra.cluster.aether_versions import DEFAULT_RELEASE, DEFAULT_VERSION
from aether_infra.cluster.cluster import CORE_NODES, AetherCluster
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.memory import (
    MIN_HEAP_MIB,
    SMALL_HEAP_MIB,
    heap_for_memory,
    least_memory_for_heap,
    memory_for_heap,
)
from aether_infra.cluster.networks import is_private
from aether_infra.cluster.node_settings import RESERVED_SECRETS
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.checks import VARIABLE_NAME
from aether_infra.config.cluster_facts import ClusterFacts
from aether_infra.config.cluster_warnings import find_warnings
from aether_infra.config.keys import for_constructs, keys_of, rule, safeguard, warning
from aether_infra.config.node_tables import parse_cpu, parse_memory
from aether_infra.config.problems import join_path, join_words, show
from aether_infra.config.safeguards import find_unsafe_settings
from aether_infra.config.secret_detection import names_secret
from aether_infra.config.section import CloudSection
from aether_infra.errors import Problem
from aether_infra.messages.wording import Phrase, Text
from aether_infra.runtime.size import find_shortages

VM_SIZE_KEYS: Final = ("instance_type", "machine_type", "vm_size", "droplet_size")
SIZE_KEYS: Final = {
    "cpu": ("cpu", "ocpus", *VM_SIZE_KEYS),
    "memory": ("memory_mib", "memory_gib", *VM_SIZE_KEYS),
}
"""The keys that size a task or a VM, on any cloud."""
MAX_TAGS: Final = 40
"""Maximum number of tags. Most clouds allow 50, and Aether Infra needs some for itself."""


@rule
def _check_numbers(section: CloudSection) -> Iterator[Problem]:
    core = section.core_nodes
    if section.min_nodes < core:
        message = f"must be at least cluster.nodes ({core}), got {section.min_nodes}"
        yield section.problem("min_nodes", message, "remove it, or increase it")
    elif section.max_nodes < section.min_nodes:
        message = f"must be at least min_nodes ({section.min_nodes}), got {section.max_nodes}"
        yield section.problem("max_nodes", message, "remove it, or increase it")


@rule
def _check_retiring_nodes(section: CloudSection) -> Iterator[Problem]:
    if section.core_nodes - section.config.cloud.retiring_nodes not in CORE_NODES:
        hint = "it prepares shrinking from 5 to 3 or from 7 to 5, so remove it"
        yield Problem("cloud.retiring_nodes", f"requires 5 or 7 core nodes, got {section.core_nodes}", hint)


@rule
@for_constructs
def _check_heap(section: CloudSection) -> Iterator[Problem]:
    heap = section.config.node.heap_mib
    memory = section.node_memory_mib
    if memory is None:
        return
    if heap and least_memory_for_heap(heap) > memory:
        message = f"is too large for the {memory} MiB of memory that a node has on {section.cloud}"
        most = max(heap_for_memory(memory), 0)
        yield Problem(
            "node.heap", message, Text("use at most ", Phrase(file=f'"{most}m"', construct=str(most)))
        )
    elif not heap and heap_for_memory(memory) < MIN_HEAP_MIB:
        yield Problem(
            "node.heap", f"does not fit in the {memory} MiB of memory that a node has on {section.cloud}"
        )


@safeguard
def _check_node_size(section: CloudSection) -> Iterator[Problem]:
    if section.config.release.dialect == ALPHA:
        return
    keys = keys_of(type(section))
    for resource, message in find_shortages(section.node_millicores, section.node_memory_mib):
        if section.in_kubernetes:
            yield Problem(f"node.resources.{resource}_limit", message, "raise it")
        else:
            names = (name for name in SIZE_KEYS[resource] if name in keys)
            name = next(name for name in names if keys[name].applies_to(section.compute))
            yield section.problem(name, message, "choose a larger size")


@rule
def _check_log_retention(section: CloudSection) -> Iterator[Problem]:
    days = section.config.cloud.log_retention_days
    for problem in section.log_retention.problems(days, "cloud.log_retention_days"):
        yield evolve(problem, message=problem.message.replace(", got", f" on {section.cloud}, got"))


@rule
def _check_tags(section: CloudSection) -> Iterator[Problem]:
    tags = section.config.cloud.tags
    names = Counter(name.lower() for name in tags)
    if len(tags) > MAX_TAGS:
        yield Problem("cloud.tags", f"must contain at most {MAX_TAGS} tags, got {len(tags)}")
    for name, value in tags.items():
        path = join_path("cloud.tags", name)
        if re.fullmatch(r"aether-.*|managed-by", name, re.IGNORECASE):
            yield Problem(path, "is reserved: Aether Infra identifies its resources by this tag", "remove it")
        if names_secret(name):
            yield Problem(path, "looks like a secret, but tags are not confidential", "remove it")
        if section.tags_ignore_case and names[name.lower()] > 1:
            yield Problem(path, f"is a duplicate, because tag names are case-insensitive on {section.cloud}")
        if not section.tag_key.accepts(name):
            yield Problem(path, f"a tag name on {section.cloud} must be {section.tag_key.description}")
        if not section.tag_value.accepts(value):
            yield Problem(
                path, f"must be {section.tag_value.description} on {section.cloud}, got {show(value)}"
            )


@rule
def _check_secrets(section: CloudSection) -> Iterator[Problem]:
    reserved = {*AetherCluster(name="any").environment("any", "any"), *RESERVED_SECRETS}
    for name, reference in section.secrets.items():
        path = join_path("cloud.secrets", name)
        if not re.fullmatch(VARIABLE_NAME, name):
            yield Problem(path, "is not a valid environment variable name", "use letters, digits and _")
        if name in reserved:
            yield Problem(path, "is reserved: Aether Infra sets this variable", "remove it")
        yield from section.check_secret(path, reference)


@rule
def _check_manager(section: CloudSection) -> Iterator[Problem]:
    manager = section.config.cloud.manager
    on_vm = section.on_vms and section.manager_uses_vm
    if not section.has_manager:
        return
    if section.max_nodes == section.core_nodes:
        yield section.problem("max_nodes", "leaves no workers for the manager to scale", "increase it")
    if manager.api_keys:
        yield from section.check_secret("cloud.manager.api_keys", manager.api_keys)
    effective_keys = "machine_type" if on_vm else "cpu and memory"
    for name in ("cpu", "memory") if on_vm else ("machine_type",):
        if section.config.has_key(f"cloud.manager.{name}"):
            message = f"has no effect with compute = {show(section.compute)}"
            yield Problem(f"cloud.manager.{name}", message, f"use {effective_keys}")
    if section.in_kubernetes and manager.keep_autoscaler:
        message = "has no effect on Kubernetes: the existing workers keep running when the manager starts"
        yield Problem("cloud.manager.keep_autoscaler", message, "remove it")
    if on_vm and manager.machine_type:
        check = keys_of(type(section))[section.machine_type_key].check
        yield from check.problems(manager.machine_type, "cloud.manager.machine_type")


@rule
@for_constructs
def _check_kubernetes_access(section: CloudSection) -> Iterator[Problem]:
    public: bool | None = getattr(section, "endpoint_public", None)
    if not section.in_kubernetes or public is None:
        return
    authorized: tuple[str, ...] = getattr(section, "authorized_cidrs")  # noqa: B009 - not on all clouds
    if public and all(map(is_private, authorized)):
        yield section.problem(
            "authorized_cidrs", "must include a public CIDR range when endpoint_public is true"
        )
    for cidr in authorized:
        if not public and not (section.private_api_access and is_private(cidr)):
            message = f"has no effect for {show(cidr)}: the Kubernetes API has no public endpoint"
            setting = Phrase(file="endpoint_public = true", construct="endpoint_public=True")
            yield section.problem("authorized_cidrs", message, Text("set ", setting, ", or remove it"))


@rule
@for_constructs
def _check_images(section: CloudSection) -> Iterator[Problem]:
    if not _lacks_nat(section):
        return
    cloud = section.config.cloud
    argument = "nat_gateways=0" if section.cloud == "aws" else "nat=False"
    setting = Text(Phrase(file=f'{section.path("nat")} = "none"', construct=argument))
    for path, image in (("cloud.image", cloud.image), ("cloud.manager.image", cloud.manager.image)):
        if image:
            yield from check_image_without_nat(path, image, section.registry_pattern, setting)


@safeguard
def _require_image(section: CloudSection) -> Iterator[Problem]:
    if section.config.cloud.image:
        return
    if _lacks_nat(section):
        message = (
            f'is required with {section.path("nat")} = "none", because the default image is on the internet'
        )
        hint = "set it to an image in the cloud's container registry, or enable NAT"
        yield Problem("cloud.image", message, hint)
    elif section.config.release.name != DEFAULT_RELEASE.name:
        message = (
            f"is required with this cluster.version, because the default image has Aether {DEFAULT_VERSION}"
        )
        yield Problem("cloud.image", message, "set it to an image of that version")


def _lacks_nat(section: CloudSection) -> bool:
    nat = keys_of(type(section)).get("nat")
    return nat is not None and getattr(section, nat.attribute) == "none" and not getattr(section, nat.unless)


def check_image_without_nat(path: str, image: str, registry_pattern: str, setting: str) -> Iterator[Problem]:
    """Yield a problem unless an image is in the cloud's registry. `setting` is what has disabled NAT."""
    if not re.fullmatch(registry_pattern, image.partition("/")[0]):
        message = Text("cannot be pulled with ", setting, f": {show(image)}")
        yield Problem(path, message, "push it to the cloud's container registry, or enable NAT")


@rule
@for_constructs
def _check_management_port(section: CloudSection) -> Iterator[Problem]:
    port = section.config.cluster.ports.management
    if section.config.app_http.enabled and section.management_cidrs and port in {80, 443}:
        yield Problem("cluster.ports.management", f"is {port}, which the load balancer uses for applications")


@rule
def _check_requests(section: CloudSection) -> Iterator[Problem]:
    """Reject only the requests that are certain not to fit: a file that is rejected cannot even be destroyed."""
    for name, amount, capacity, _, unit in _pod_resources(section):
        if name.endswith("_request") and capacity and amount > capacity:
            message = f"exceeds the total capacity of a Kubernetes node on {section.cloud}, {capacity}{unit}"
            yield Problem(f"node.resources.{name}", message, "lower it, or use a larger machine type")


@warning
def _warn_of_large_pods(section: CloudSection) -> Iterator[Problem]:
    for name, amount, _, allocatable, unit in _pod_resources(section):
        if allocatable is not None and amount > allocatable:
            risk = "will probably stay Pending" if name.endswith("_request") else "may be evicted"
            message = f"exceeds the estimated {allocatable}{unit} that a Kubernetes node on {section.cloud}"
            message += f" can allocate to a pod, so the pods {risk}"
            yield Problem(f"node.resources.{name}", message, "lower it, or use a larger machine type")


@warning
def _warn_of_unreachable_cpu_target(section: CloudSection) -> Iterator[Problem]:
    can_scale = section.max_nodes > max(section.min_nodes, section.core_nodes + 1)
    if section.in_kubernetes and can_scale and not section.has_manager:
        target = section.worker_cpu.find_target(section.config.cloud.scaling.cpu_target_percent)
        if not section.worker_cpu.can_exceed(target):
            message = f"is all that a worker gets on a busy host, but the autoscaler aims for {target}m"
            yield Problem("node.resources.cpu_request", message, "raise it to 300m, or to cpu_limit")


@warning
def _warn_of_short_drain(section: CloudSection) -> Iterator[Problem]:
    cloud = section.config.cloud
    needed = cloud.health.drain_seconds
    if (
        section.in_kubernetes
        and section.has_infrastructure
        and cloud.shutdown.deregistration_delay_seconds < needed
    ):
        message = f"can fail requests, because health checks need {needed} seconds to notice a stopping pod"
        hint = "raise it, or lower cloud.health.interval_seconds"
        yield Problem("cloud.shutdown.deregistration_delay_seconds", message, hint)


def _pod_resources(section: CloudSection) -> Iterator[tuple[str, int, int | None, int | None, str]]:
    """Yield each resource key with its amount, a node's capacity and estimated allocatable amount, and the unit."""
    if section.in_kubernetes:
        resources = section.config.node.resources
        memory = (section.vm_memory_mib, section.allocatable_memory_mib, " MiB")
        cpu = (section.vcpus and section.vcpus * 1000, section.allocatable_millicores, "m")
        yield "cpu_request", parse_cpu(resources.cpu_request), *cpu
        yield "memory_request", parse_memory(section.memory_request), *memory
        yield "memory_limit", resources.memory_mib, *memory


@warning
def _warn_of_unknown_names(section: CloudSection) -> Iterator[Problem]:
    for name, described in keys_of(type(section)).items():
        value = getattr(section, described.attribute)
        check = described.check
        if check.known and value and value not in check.known:
            hint = check.suggest(value) or f"known values: {join_words(check.known, 'and')}"
            yield section.problem(name, f"is not a known value: {show(value)}", hint)


@warning
@for_constructs
def _warn_of_duplicate_zones(section: CloudSection) -> Iterator[Problem]:
    for zone, count in Counter(section.zones).items():
        if count > 1:
            message = f"lists {show(zone)} {count} times, so the core nodes are not spread evenly"
            yield section.problem("availability_zones", message, "list each zone once")


@safeguard
def _reject_as_constructs_do(section: CloudSection) -> Iterator[Problem]:
    return find_unsafe_settings(_describe(section))


@warning
def _warn_as_constructs_do(section: CloudSection) -> Iterator[Problem]:
    return find_warnings(_describe(section))


def _describe(section: CloudSection) -> ClusterFacts:
    config = AetherConfig.of(section)
    return ClusterFacts(
        cloud=section.cloud,
        compute=section.compute,
        cluster=evolve(config.aether_cluster(section), settings=section.node_settings),
        image=section.image,
        has_version=bool(config.cluster.version),
        secrets=section.secrets,
        zone_count=section.zone_count,
        exposure=section.exposure,
        database_connections=section.database_connections,
    )


@warning
def _warn_of_access(section: CloudSection) -> Iterator[Problem]:
    if section.in_kubernetes and not getattr(section, "authorized_cidrs", True):
        message = "is empty, so only hosts in the cluster's network can reach the Kubernetes API"
        yield section.problem("authorized_cidrs", message, "add the CIDR ranges that you deploy from")
    cidr = getattr(section, "vpc_cidr", None)
    if cidr and not is_private(cidr):
        yield section.problem(
            "vpc_cidr", f"is a public range, so the nodes cannot reach internet hosts in {show(cidr)}"
        )


@warning
def _warn_of_minimum_worker(section: CloudSection) -> Iterator[Problem]:
    core = section.core_nodes
    scaled = section.in_kubernetes and not section.config.cloud.manager.enabled and section.max_nodes > core
    if scaled and section.min_nodes == core and section.has_key("min_nodes"):
        message = (
            "allows zero workers, but Kubernetes always runs one because it scales on the workers' CPU load"
        )
        yield section.problem("min_nodes", message, f"set max_nodes = {core} to run only core nodes")


@warning
@for_constructs
def _warn_of_tight_memory(section: CloudSection) -> Iterator[Problem]:
    if memory := section.node_memory_mib:
        needed = memory_for_heap(section.config.node.heap_mib or SMALL_HEAP_MIB)
        if needed > memory:
            message = (
                f"leaves too little of a node's {memory} MiB on {section.cloud}, so it may be OOM-killed"
            )
            yield Problem("node.heap", message, f"give each node {needed - memory} MiB more memory")


@warning
def _warn_of_small_heap(section: CloudSection) -> Iterator[Problem]:
    heap = section.config.node.heap_mib
    default = heap_for_memory(section.node_memory_mib or 0)
    if heap and heap < default * 3 / 4:
        message = f'is smaller than the default on {section.cloud}, "{default}m"'
        yield Problem("node.heap", message, "remove it to use all available memory")
