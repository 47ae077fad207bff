"""No default admits a client from the internet to plain HTTP, on any compute type."""

import json
import re
from collections.abc import Iterator
from ipaddress import ip_network
from pathlib import Path
from typing import Any

import pytest
import tomli_w
from cdktf import App
from stack_json import render_app
from synthesis import synthesized_stacks
from team_stacks import CLASSES, TeamStack

from aether_infra.cli.main import run
from aether_infra.clouds import SECTIONS
from aether_infra.config.keys import REQUIRED, keys_of
from configs import BASIC_EXAMPLES

GOOGLES_BACKENDS = {"google_compute_backend_service", "kubernetes_manifest"}
GOOGLES_OWN = {"35.191.0.0/16", "130.211.0.0/22", "35.235.240.0/20", "209.85.152.0/22", "209.85.204.0/22"}
"""The proxies, health checks and tunnels. Source: https://cloud.google.com/load-balancing/docs/firewall-rules"""


def as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value] if value else []


def list_sources(type_: str, block: dict[str, Any]) -> list[Any]:  # noqa: C901, PLR0911 - one for each type
    """What a resource admits. Where a missing list means everybody, so does this."""
    everybody = ["0.0.0.0/0"]
    match type_, block:
        case "aws_vpc_security_group_ingress_rule", _:
            return [block.get("cidr_ipv4"), block.get("cidr_ipv6")]
        case "google_compute_firewall", {"allow": _} if block.get("direction", "INGRESS") == "INGRESS":
            has_sources = any(name.startswith("source_") for name in block)
            return [block.get("source_ranges")] if has_sources else everybody
        case "google_compute_backend_service", _:
            return [] if block.get("security_policy") else everybody
        case "google_compute_security_policy", _:
            return [rule["match"] for rule in block["rule"] if rule["action"] == "allow"]
        case "azurerm_network_security_rule", {"direction": "Inbound", "access": "Allow"}:
            sources = [block.get("source_address_prefix"), block.get("source_address_prefixes")]
            return everybody if sources[0] in {"*", "Internet"} else sources
        case "digitalocean_loadbalancer", _:
            return [each["allow"] or everybody for each in as_list(block.get("firewall"))] or everybody
        case "digitalocean_firewall", _:
            return [rule.get("source_addresses") for rule in as_list(block.get("inbound_rule"))]
        case "oci_core_network_security_group_security_rule", {"direction": "INGRESS"} if (
            block["protocol"] != "1"
        ):
            return [block["source"]]  # The protocol 1 is ICMP.
        case "kubernetes_manifest", {"manifest": {"kind": "BackendConfig", "spec": spec}}:
            return [] if spec["securityPolicy"]["name"] else everybody
        # On OKE, that annotation selects the security group that decides.
        case "kubernetes_service_v1", _ if "oci-network-security-groups" not in str(block["metadata"]):
            specs = [each for each in as_list(block["spec"]) if each.get("type") == "LoadBalancer"]
            return [each.get("load_balancer_source_ranges") or everybody for each in specs]
    return []


def find_internet_clients(stacks: dict[str, Any]) -> Iterator[str]:
    types = {type_ for stack in stacks.values() for type_ in stack["resource"]}
    has_frontend = types & {"google_compute_global_forwarding_rule", "kubernetes_ingress_v1"}
    for stack in stacks.values():
        for type_, blocks in stack["resource"].items():
            for block in blocks.values():
                if type_ in GOOGLES_BACKENDS and not has_frontend:
                    continue
                text = json.dumps(list_sources(type_, block)).replace('"*"', '"0.0.0.0/0"')
                for cidr in set(re.findall(r"\d+\.\d+\.\d+\.\d+/\d+|::/0", text)) - GOOGLES_OWN:
                    if cidr.endswith("/0") or ip_network(cidr).is_global:
                        yield cidr


def minimal_file(cloud: str, compute: str, **keys: Any) -> str:
    required = {
        key.name: key.check.example for key in keys_of(SECTIONS[cloud]()).values() if key.default is REQUIRED
    }
    own = {"service_type": "LoadBalancer"} if cloud == "kubernetes" else {"compute": compute}
    return tomli_w.dumps({"cloud": {cloud: required | own | keys}})


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(("cloud", "compute"), BASIC_EXAMPLES)
def test_no_default_admits_the_internet_to_plain_http(cloud, compute, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    minimal = minimal_file(cloud, compute)
    keys = (line.replace(" = ", "=") for line in minimal.splitlines() if " = " in line)
    assert run(["init", "--yes", "--cloud", cloud, *(word for key in keys for word in ("--set", key))]) == 0
    for config in (minimal, Path("aether.toml")):
        stacks = synthesized_stacks(config)
        assert not [*find_internet_clients(stacks)]
        assert all("aether-infra tunnel" in each["output"]["what_next"]["value"] for each in stacks.values())

    classes = {"fargate": "Fargate", "ec2": "Ec2", "existing": "AetherWorkload"}
    [name] = (
        name
        for other, name in CLASSES
        if other == cloud and name.startswith(classes.get(compute, compute.title()))
    )
    stack = TeamStack(app := App(outdir=str(tmp_path / "own")), "shop", cloud, name)
    stack.add_cluster("orders", max_nodes=None, **stack.add_parts())
    assert not [*find_internet_clients(render_app(app))]

    control = synthesized_stacks(minimal_file(cloud, compute, plain_http=True))
    assert "0.0.0.0/0" in find_internet_clients(control)
    assert not any("what_next" in each["output"] for each in control.values())
