"""Maps a cluster's provider and parts to keys of `[cloud.aws]`, so that the rules for `aether.toml` check them."""

from collections.abc import Mapping
from typing import Any

from cdktf import TerraformStack
from constructs import Construct

from aether_infra.aws.constructs.existing_network import ExistingNetwork
from aether_infra.aws.constructs.load_balancer import LoadBalancer
from aether_infra.aws.constructs.network import AnyNetwork
from aether_infra.aws.constructs.node_access import AnyLoadBalancer
from aether_infra.aws.table import DEFAULTS
from aether_infra.config.load import UNKNOWN
from aether_infra.terraform.component import provider_of


def describe_provider(cluster: Construct) -> dict[str, object]:
    """Return the provider's keys by their full paths. Among several providers, an Aspect may still choose any."""
    providers = TerraformStack.of(cluster).all_providers()
    own = provider_of(cluster)
    candidates = [each for each in ([own] if own else providers) if each.terraform_resource_type == "aws"]
    if len(candidates) != 1:
        return {"cloud.aws.region": UNKNOWN}
    [settings] = candidates[0].to_terraform()["provider"]["aws"]
    return {
        "cloud.aws.region": settings.get("region") or UNKNOWN,
        "cloud.aws.ignore_tags": _read_nested(settings, "ignore_tags", "key_prefixes"),
        "cloud.tags": _read_nested(settings, "default_tags", "tags"),
    }


def _read_nested(settings: Mapping[str, Any], block: str, name: str) -> object:
    match settings.get(block):
        case [dict(arguments)] if isinstance(arguments.get(name), dict | list):
            return arguments[name]
    return None


def describe_network(network: AnyNetwork) -> dict[str, object]:
    """The keys of a VPC."""
    if isinstance(network, ExistingNetwork):
        return {
            "vpc_id": network.vpc_id,
            "private_subnet_ids": network.private_subnet_ids,
            "public_subnet_ids": network.public_subnet_ids or None,
        }
    return {
        "vpc_cidr": network.cidr,
        "availability_zones": network._listed_zones or len(network.zones),  # noqa: SLF001
        "nat": {0: "none", 1: "single"}.get(len(network.nat_gateways), "per_az"),
    }


def describe_load_balancer(balancer: AnyLoadBalancer | None) -> dict[str, object]:
    """The keys of a load balancer that the app creates."""
    if not isinstance(balancer, LoadBalancer):
        return {}
    return {
        "certificate_arn": balancer.certificate_arn,
        "idle_timeout_seconds": balancer.idle_timeout_seconds,
        "tls_policy": None if balancer.tls_policy == DEFAULTS.tls_policy else balancer.tls_policy,
        "waf_acl_arn": balancer.waf_acl_arn,
    }
