"""Constructs in a team's own stack."""

from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_google.provider import GoogleProvider
from stack_json import assert_references_resolved, render_app

from aether_infra.gcp import Domain, ExistingNetwork, GkeCluster, LoadBalancer, Network, VmCluster

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


@pytest.mark.emulated
@pytest.mark.parametrize("existing", [False, True])
@pytest.mark.parametrize("cluster", [GkeCluster, VmCluster])
def test_arguments_can_be_unknown_until_apply(
    cluster: Any,
    existing: bool,  # noqa: FBT001
    tmp_path: Path,
) -> None:
    app = App(outdir=str(tmp_path))
    stack = TerraformStack(app, "shop")

    def variable(name: str) -> str:
        return TerraformVariable(stack, f"{name}-value", type="string").string_value

    GoogleProvider(stack, "google", project=variable("project"), region=variable("region"))
    domain = Domain(stack, "domain", name=variable("host"))
    cidrs = [variable("office"), variable("shop-floor")]
    if existing:
        network: Any = ExistingNetwork(
            stack,
            "network",
            network=variable("network-path"),
            subnetwork=variable("subnetwork"),
            pod_range="pods",
            service_range="services",
        )
        access: dict[str, Any] = {"allowed_cidrs": cidrs}
    else:
        network = Network(stack, "network", cidr=variable("network-cidr"))
        access = {
            "load_balancer": LoadBalancer(stack, "lb", name="shop", host_name=domain, allowed_cidrs=cidrs)
        }
    options = (
        {"authorized_cidrs": [variable("operators")]}
        if cluster is GkeCluster
        else {"management_cidrs": [variable("operators")], "secrets": {"DB": variable("secret-version")}}
    )
    cluster(stack, "orders", image=IMAGE, network=network, **access, **options)
    document = render_app(app)["shop"]
    assert_references_resolved(document)
