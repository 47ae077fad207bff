"""Names the construct argument that is equivalent to a key of `aether.toml`."""

from typing import Final

ARGUMENTS: Final = {
    "app-http.port": "application_port",
    "cloud.aws.certificate_arn": "load_balancer.certificate_arn",
    "cloud.aws.idle_timeout_seconds": "load_balancer.idle_timeout_seconds",
    "cloud.aws.ignore_tags": "provider.ignore_tags",
    "cloud.aws.nat": "network.nat_gateways",
    "cloud.aws.tls_policy": "load_balancer.tls_policy",
    "cloud.aws.waf_acl_arn": "load_balancer.waf_acl_arn",
    "cloud.command": "cluster.command",
    "cloud.digitalocean.region": "network.region",
    "cloud.environment": "environment",
    "cloud.gcp.pod_cidr": "network.pod_cidr",
    "cloud.gcp.service_cidr": "network.service_cidr",
    "cloud.health": "cluster.health",
    "cloud.image": "image",
    "cloud.java_opts": "java_options",
    "cloud.manager": "manager",
    "cloud.secrets": "secrets",
    "cloud.shutdown": "shutdown",
    "cloud.tags": "provider.default_tags",
    "cluster.name": "name",
    "cluster.ports": "cluster.ports",
    "cluster.version": "cluster.release",
    "node.heap": "heap_mib",
    "node.resources.cpu_limit": "resources.limits.cpu",
    "node.resources.cpu_request": "resources.requests.cpu",
    "node.resources.memory_limit": "resources.limits.memory",
    "node.resources.memory_request": "resources.requests.memory",
}
"""By the path of a key or a table. The longest path that applies wins."""
SECTION_ARGUMENTS: Final = {"availability_zones": "zones", "vpc_cidr": "network.cidr"}
"""The keys of every cloud's table whose argument has another name."""
WORKLOAD_ARGUMENTS: Final = {
    "cloud.shutdown.deregistration_delay_seconds": "drain_seconds",
    "cloud.shutdown.stop_timeout_seconds": "stop_seconds",
}
"""The arguments that have another name in `AetherWorkload`."""


def name_argument(path: str, cloud: str) -> str:
    """The argument for a key, an entry of a table or an item of a list."""
    arguments = ARGUMENTS | {f"cloud.{cloud}.{key}": name for key, name in SECTION_ARGUMENTS.items()}
    if cloud == "kubernetes":
        arguments |= WORKLOAD_ARGUMENTS
    for key in sorted(arguments, key=len, reverse=True):
        if path == key or path.startswith((f"{key}.", f"{key}[")):
            return arguments[key] + path.removeprefix(key)
    if path.startswith("cloud."):
        return path.split(".", 2)[-1]
    return f"settings.{path}"
