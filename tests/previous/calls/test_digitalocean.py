"""Every released class, method and argument of `aether_infra.digitalocean` can be used, and reaches the stack."""

import pytest
from api_program import ACCESS_ARGUMENTS, CLUSTER_ARGUMENTS, IMAGE, Program
from cdktf import TerraformOutput
from cdktf_cdktf_provider_digitalocean.firewall import FirewallInboundRule
from cdktf_cdktf_provider_digitalocean.loadbalancer import LoadbalancerHealthcheck

from aether_infra import (
    AetherCluster,
    Machine,
    MaintenanceConfig,
    ScalingConfig,
    ShutdownConfig,
    digitalocean,
)

pytestmark = pytest.mark.emulated


def test_digitalocean() -> None:
    program = Program("digitalocean")
    network = program.add(
        digitalocean.Network, name="shop-network", region="ams3", cidr="10.44.0.0/20", protect=False
    )
    use_load_balancers(program, network)
    registry = program.add(
        digitalocean.Registry,
        name="shop-images",
        repository="shop-node",
        create=True,
        tier="professional",
        region="fra1",
        protect=False,
    )
    assert not program.call(registry.contains, IMAGE)
    script = program.call(registry.log_in_script, program.stack, days=10)
    TerraformOutput(program.stack, "image", value=[registry.url, script], sensitive=True)
    shared = CLUSTER_ARGUMENTS | ACCESS_ARGUMENTS | {
        "certificate_name": "platform-certificate",
        "load_balancer_nodes": 2,
        "idle_timeout_seconds": 189,
        "registry": registry,
    }  # fmt: skip
    use_droplets(program, network, shared | {"public_routes": [], "cors_origins": []})
    use_doks(program, shared)
    program.call(digitalocean.add_tags, program.stack, {"team": "team-blue"})
    for_workloads = ["DoksCluster(public_routes)", "DoksCluster(cors_origins)"]
    program.check("digitalocean", indirect=["VmCluster.machine_settings(image)", *for_workloads])


def use_load_balancers(program: Program, network: digitalocean.Network) -> None:
    domain = program.add(digitalocean.Domain, name="www.example.com", zone="example.com")
    other = program.add(digitalocean.Domain, name="other.example.com", zone="example.com")
    program.call(other.point_to, "192.0.2.1", scope=program.stack)
    program.add(
        digitalocean.LoadBalancer,
        name="reports-front",
        network=network,
        allowed_cidrs=["192.0.2.16/28"],
        tag="reports-tag",
        target_port=8301,
        health_check=LoadbalancerHealthcheck(protocol="tcp", port=8301),
        port=8302,
        host_name="www.example.com",
        certificate_name=program.call(domain.add_certificate, scope=program.stack),
        idle_timeout_seconds=187,
        size=3,
        protect=False,
    )
    rule = FirewallInboundRule(protocol="tcp", port_range="22", source_addresses=["192.0.2.0/28"])
    program.add(digitalocean.Firewall, name="reports-firewall", tag="firewall-tag", rules=[rule])
    access = program.add(
        digitalocean.NodeAccess,
        cluster=AetherCluster(name="own"),
        network=network,
        host_name="own.example.com",
        certificate_name="own-certificate",
        load_balancer_size=4,
        idle_timeout_seconds=188,
        protect=False,
        application_port=8303,
        management_port=8304,
        **ACCESS_ARGUMENTS,
    )
    program.add(
        digitalocean.Alerts,
        name="own-alerts",
        emails=["on-call@example.com"],
        access=access,
        droplet_tag="alerts-tag",
        url="https://own.example.com/ping",
    )


def use_droplets(program: Program, network: digitalocean.Network, shared: dict) -> None:
    cluster = program.add(
        digitalocean.VmCluster,
        name="machines",
        network=network,
        heap_mib=1111,
        droplet_size="g-4vcpu-16gb",
        droplet_image="debian-12-x64",
        data_volume_gib=444,
        ssh_key_ids=["512189"],
        managed=True,
        host_name="machines.example.com",
        registry_credential_days=20,
        scaling=ScalingConfig(),
        shutdown=ShutdownConfig(),
        **shared,
    )
    program.call(cluster.allow_to, "database-tag", 8305)
    machine = Machine(environment={}, **program.call(cluster.machine_settings, "reports:1"))
    assert "reports:1" in program.call(cluster.cloud_config, machine, node_id="node-1")
    program.add(
        digitalocean.Manager,
        nodes=cluster,
        image="ghcr.io/acme/manager:1",
        runtime=cluster.manager_settings,
        droplet_size="s-2vcpu-2gb",
        port=8306,
        allowed_cidrs=["192.0.2.80/28"],
    )
    program.add_from_cluster(
        digitalocean.VmCluster,
        "second-machines",
        network=network,
        ssh_key_ids=["512190"],
        load_balancer_nodes=5,
    )


def use_doks(program: Program, shared: dict) -> None:
    network = program.add(
        digitalocean.ExistingNetwork, vpc_id="5a4981aa-9653-4bd1-bef5-d6bff52042e4", region="lon1"
    )
    program.add(
        digitalocean.DoksCluster,
        name="pods",
        network=network,
        droplet_size="s-8vcpu-16gb",
        system_droplet_size="s-4vcpu-8gb",
        system_nodes=2,
        pod_cidr="10.48.0.0/16",
        service_cidr="10.52.0.0/20",
        kubernetes_version="1.34",
        high_availability=True,
        auto_upgrade=True,
        maintenance=MaintenanceConfig(),
        authorized_cidrs=["192.0.2.64/28"],
        host_name="pods.example.com",
        **shared,
    )
    program.add_from_cluster(
        digitalocean.DoksCluster, "second-pods", network=network, system_nodes=3, load_balancer_nodes=6
    )
