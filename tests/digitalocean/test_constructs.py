"""Constructs in a team's own stack."""

from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_digitalocean.provider import DigitaloceanProvider
from stack_json import assert_references_resolved, render_app

from aether_infra.digitalocean import DoksCluster, Domain, ExistingNetwork, Network, VmCluster

IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


@pytest.mark.emulated
@pytest.mark.parametrize("cluster", [DoksCluster, VmCluster])
def test_arguments_can_be_unknown_until_apply(cluster: Any, tmp_path: Path) -> None:
    app = App(outdir=str(tmp_path))
    stack = TerraformStack(app, "shop")
    DigitaloceanProvider(stack, "digitalocean")

    def variable(name: str) -> str:
        return TerraformVariable(stack, f"{name}-value", type="string").string_value

    if cluster is DoksCluster:
        network: Any = Network(stack, "network", region=variable("region"), cidr=variable("network-cidr"))
        options = {"authorized_cidrs": [variable("operators")]}
    else:
        network = ExistingNetwork(stack, "network", region=variable("region"), vpc_id=variable("vpc"))
        options = {"management_cidrs": [variable("operators")], "ssh_key_ids": [variable("key")]}
    cluster(
        stack,
        "orders",
        image=IMAGE,
        network=network,
        host_name=Domain(stack, "domain", name=variable("host")),
        allowed_cidrs=[variable("office"), variable("shop-floor")],
        **options,
    )
    document = render_app(app)["shop"]
    assert_references_resolved(document)
