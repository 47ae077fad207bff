"""Every released class, method and argument of `aether_infra.oracle` can be used, and reaches the stack."""

import pytest
from api_program import ACCESS_ARGUMENTS, CLUSTER_ARGUMENTS, IMAGE, SSH_KEY, Program
from cdktf import TerraformIterator, TerraformOutput, Token

from aether_infra import ScalingConfig, ShutdownConfig, oracle

pytestmark = pytest.mark.emulated
ZONE = "ocid1.dns-zone.oc1..shop"
CERTIFICATE = "ocid1.certificate.oc1..shop"


def test_oracle() -> None:
    program = Program("oracle")
    compartment = program.add(
        oracle.Compartment,
        compartment_id="ocid1.compartment.oc1..shop",
        tenancy_id="ocid1.tenancy.oc1..shop",
        region="eu-frankfurt-1",
        home_region="uk-london-1",
    )
    logs = program.add(oracle.Logs, compartment=compartment, name="shop-logs", retention_days=150)
    program.call(
        logs.add,
        "bucket-writes",
        service="objectstorage",
        category="write",
        resource_id="invoices-bucket",
        owner=program.stack,
    )
    network = program.add(
        oracle.Network,
        compartment=compartment,
        name="shop-network",
        cidr="10.44.0.0/16",
        kubernetes=True,
        public_api=True,
        nat=True,
        flow_logs=logs,
        protect=False,
    )
    registry = use_registry(program, compartment)
    use_networks(program, compartment, network)
    use_load_balancer(program, compartment, network, logs)
    shared = CLUSTER_ARGUMENTS | ACCESS_ARGUMENTS | {
        "compartment": compartment,
        "network": network,
        "zones": 3,
        "shape": "VM.Standard.E4.Flex",
        "ocpus": 4,
        "memory_gib": 37,
        "ssh_public_key": SSH_KEY,
        "spot": True,
        "kms_key_id": "ocid1.key.oc1..shop",
        "logs": logs,
        "registry": registry,
    }  # fmt: skip
    use_vms(program, shared)
    use_oke(program, shared)
    program.call(oracle.add_tags, program.stack, {"team": "team-blue"})
    program.check("oracle")


def use_registry(program: Program, compartment: oracle.Compartment) -> oracle.Registry:
    registry = program.add(oracle.Registry, compartment=compartment, name="shop-images", protect=False)
    assert program.call(registry.other_repository, IMAGE) is None
    group = program.call(
        compartment.add_instance_group,
        program.stack,
        "build",
        name="build",
        instance_id="ocid1.instance.oc1..build",
    )
    program.call(
        compartment.add_instance_group,
        program.stack,
        "tagged",
        name="tagged",
        matching_rule="ALL {tag.team.name.value = 'blue'}",
        depends_on=[registry.repository],
    )
    assert program.call(compartment.find_home, program.stack).alias
    statements = program.call(registry.allow_pull, group, IMAGE)
    assert program.call(
        compartment.add_policy, program.stack, "pull", name="build-pull", statements=statements
    )
    previous = program.call(compartment.find_statements, program.stack, "previous", name="build-pull")
    domains = program.call(compartment.availability_domains, 2)
    assert len(domains) == 2
    TerraformOutput(program.stack, "found", value=[previous, *domains])
    return registry


def use_networks(program: Program, compartment: oracle.Compartment, network: oracle.Network) -> None:
    existing = program.add(
        oracle.ExistingNetwork, vcn_id="ocid1.vcn.oc1..shop", subnet_ids={"nodes": "ocid1.subnet.oc1..nodes"}
    )
    for number, each in enumerate((network, existing)):
        subnet = [program.call(each.subnet_id, "nodes"), program.call(each.subnet_cidr, "nodes")]
        TerraformOutput(program.stack, f"subnet-{number}", value=subnet)
    group = program.add(oracle.SecurityGroup, compartment=compartment, name="reports", network=network)
    program.call(group.add_ingress_rule, "192.0.2.16/28", 8301)
    partners = TerraformIterator.from_list(["192.0.2.32/28"])
    peer = Token.as_string(partners.value)
    program.call(
        group.add_rule, "EGRESS", "partner", peer, "CIDR_BLOCK", protocol="udp", ports=8302, for_each=partners
    )
    program.call(group.allow_from, group, "tcp", (8303, 8304))
    program.call(group.allow_services, network, "all-fra-services-in-oracle-services-network")


def use_load_balancer(
    program: Program, compartment: oracle.Compartment, network: oracle.Network, logs: oracle.Logs
) -> None:
    program.add(oracle.Address, compartment=compartment, name="spare-address", protect=False)
    domain = program.add(
        oracle.Domain, compartment=compartment, name="www.example.com", zone_id=ZONE, protect=False
    )
    program.call(domain.point_to, "192.0.2.1", scope=program.stack)
    load_balancer = program.add(
        oracle.LoadBalancer,
        compartment=compartment,
        name="reports-front",
        network=network,
        public=True,
        host_name="www.example.com",
        certificate_id=f"{CERTIFICATE}reports",
        idle_timeout_seconds=187,
        dependencies=[domain],
        logs=logs,
        protect=False,
    )
    program.call(
        load_balancer.add_backend_set,
        "reports",
        target_port=8305,
        health_checker={"protocol": "HTTP", "url_path": "/reports-health"},
        allowed_cidrs=["192.0.2.48/28"],
        port=8306,
    )
    program.call(load_balancer.add_target, program.stack, "10.44.9.9", ["reports"])


def use_vms(program: Program, shared: dict) -> None:
    cluster = program.add(
        oracle.VmCluster,
        name="machines",
        heap_mib=1111,
        secrets={"DB_PASSWORD": "ocid1.vaultsecret.oc1..database"},
        image_id="ocid1.image.oc1..machines",
        data_volume_gib=444,
        host_name="machines.example.com",
        certificate_id=CERTIFICATE,
        idle_timeout_seconds=188,
        first_address=40,
        scaling=ScalingConfig(),
        shutdown=ShutdownConfig(),
        **shared,
    )
    program.call(cluster.allow_to, "ocid1.networksecuritygroup.oc1..database", 8307)
    program.call(
        cluster.grant,
        "manage objects",
        "target.bucket.name = 'invoices'",
        compartment_id="ocid1.compartment.oc1..data",
    )
    assert "node-2" in str(program.call(cluster.instance_arguments, program.add_unknown(), "core", "node-2"))
    program.add(
        oracle.Manager,
        nodes=cluster,
        image="ghcr.io/acme/manager:1",
        runtime=cluster.manager_settings,
        api_keys="ocid1.vaultsecret.oc1..manager",
        shape="VM.Standard.A1.Flex",
        dns_zone_id=f"{ZONE}manager",
        port=8308,
        allowed_cidrs=["192.0.2.80/28"],
    )
    program.add_from_cluster(
        oracle.VmCluster,
        "second-machines",
        compartment=shared["compartment"],
        image_id="ocid1.image.oc1..second",
    )


def use_oke(program: Program, shared: dict) -> None:
    program.add(
        oracle.OkeCluster,
        name="pods",
        namespace="shop-pods",
        image_id="ocid1.image.oc1..pods",
        kubernetes_version="v1.34.1",
        endpoint_public=True,
        authorized_cidrs=["192.0.2.64/28"],
        service_cidr="10.52.0.0/16",
        readable_secret_ids=["ocid1.vaultsecret.oc1..pods"],
        host_name="pods.example.com",
        https=True,
        **shared,
    )
    program.add_from_cluster(
        oracle.OkeCluster,
        "second-pods",
        compartment=shared["compartment"],
        image_id="ocid1.image.oc1..secondpods",
        endpoint_public=False,
    )
