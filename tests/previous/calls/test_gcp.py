"""Every released class, method and argument of `aether_infra.gcp` can be used, and reaches the stack."""

import pytest
from api_program import ACCESS_ARGUMENTS, CLUSTER_ARGUMENTS, Program

from aether_infra import ScalingConfig, ShutdownConfig, gcp

pytestmark = pytest.mark.emulated
PROJECT = "projects/shop-123456"
KEY = f"{PROJECT}/locations/europe-west1/keyRings/shop/cryptoKeys/disks"
SECRET = f"{PROJECT}/secrets/database/versions/latest"
ZONES = ["europe-west1-b", "europe-west1-c", "europe-west1-d"]
INDIRECT = [
    "GoogleCluster.grant(resource)",
    "GkeMaintenance(day)",
]


def test_gcp() -> None:
    program = Program("gcp")
    program.call(gcp.enable_apis, program.stack)
    network = program.add(
        gcp.Network,
        name="shop-network",
        cidr="10.44.0.0/20",
        pod_cidr="10.48.0.0/14",
        service_cidr="10.52.0.0/20",
        nat=True,
        flow_logs=True,
        protect=False,
    )
    domain = program.add(gcp.Domain, name="www.example.com", zone="example-zone", protect=False)
    program.call(domain.point_to, "192.0.2.1", scope=program.stack)
    program.add(
        gcp.KmsKeyAccess, project="shop-123456", kms_key=f"{KEY}-2", apis=["compute"], dependencies=[network]
    )
    program.add(
        gcp.Logs,
        name="audit-logs",
        project="audit-123456",
        location="europe-north1",
        filter_="severity>=ERROR",
        retention_days=731,
    )
    shared = CLUSTER_ARGUMENTS | {
        "secrets": {"DB_PASSWORD": SECRET},
        "zones": ZONES,
        "spot": True,
        "kms_key": KEY,
        "service_account": "nodes@shop-123456.iam.gserviceaccount.com",
        "registry": program.add(gcp.Registry, name="shop-images", kms_key=KEY, protect=False),
    }
    use_vms(program, network, shared)
    use_gke(program, shared)
    program.check("gcp", indirect=INDIRECT)


def use_vms(program: Program, network: gcp.Network, shared: dict) -> None:
    load_balancer = program.add(
        gcp.PassthroughLoadBalancer,
        name="vm-front",
        network=network,
        port=CLUSTER_ARGUMENTS["application_port"],
        public=True,
        host_name="vms.example.com",
        protect=False,
    )
    cluster = program.add(
        gcp.VmCluster,
        name="machines",
        network=network,
        heap_mib=1111,
        machine_type="n2-standard-8",
        vm_image="family/cos-beta",
        data_volume_gib=444,
        managed=True,
        load_balancer=load_balancer,
        scaling=ScalingConfig(),
        shutdown=ShutdownConfig(),
        **ACCESS_ARGUMENTS,
        **shared,
    )
    program.call(cluster.allow_to, "192.0.2.48/28", 8301)
    program.call(cluster.grant, "roles/storage.objectUser", "gs://shop-invoices")
    program.add(
        gcp.Manager,
        nodes=cluster,
        image="ghcr.io/acme/manager:1",
        runtime=cluster.manager_settings,
        api_keys=f"{PROJECT}/secrets/manager-keys/versions/latest",
        machine_type="e2-highmem-2",
        port=8302,
        allowed_cidrs=["192.0.2.80/28"],
    )
    http = program.add(
        gcp.LoadBalancer,
        name="second-front",
        host_name="second.example.com",
        certificate="platform-certificate",
        idle_timeout_seconds=187,
    )
    program.add_from_cluster(
        gcp.VmCluster, "second-machines", network=network, load_balancer=http, vm_image="family/cos-dev"
    )


def use_gke(program: Program, shared: dict) -> None:
    network = program.add(
        gcp.ExistingNetwork,
        network="platform-network",
        subnetwork="platform-subnet",
        pod_range="platform-pods",
        service_range="platform-services",
    )
    load_balancer = program.add(
        gcp.LoadBalancer,
        name="pod-front",
        allowed_cidrs=["192.0.2.96/28"],
        host_name="pods.example.com",
        protect=False,
    )
    program.add(
        gcp.GkeCluster,
        name="pods",
        network=network,
        namespace="shop-pods",
        public=True,
        allowed_cidrs=["192.0.2.96/28"],
        machine_type="n2-standard-16",
        system_machine_type="e2-standard-2",
        system_nodes=2,
        kubernetes_version="1.34",
        release_channel="stable",
        maintenance=program.call(gcp.GkeMaintenance, day="tuesday", start="04:30", hours=12),
        authorized_cidrs=["192.0.2.64/28"],
        master_cidr="172.16.1.0/28",
        load_balancer=load_balancer,
        **shared,
    )
    program.add_from_cluster(
        gcp.GkeCluster, "second-pods", network=network, system_nodes=3, master_cidr="172.16.2.0/28"
    )
