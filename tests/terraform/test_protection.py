"""`cloud.protect` covers the important resources on every cloud."""

import json
from collections import Counter
from typing import Any

import pytest

GCP = '[cloud.gcp]\nproject = "my-project"\ncompute = '
AZURE = '[cloud.azure]\nsubscription_id = "00000000-0000-0000-0000-000000000000"\ncompute = '
ORACLE = """[cloud.oracle]
compartment_id = "ocid1.compartment.oc1..aaaa"
tenancy_id = "ocid1.tenancy.oc1..aaaa"
compute = """
PROTECTED = {
    '[cloud.aws]\ndata = "efs"\ncompute = "fargate"': "3 ecs_service, ecr_repository, efs_file_system, lb, "
    "s3_bucket, vpc, 6 subnet, 3 route",
    '[cloud.aws]\ncompute = "ec2"': "3 ebs_volume, 3 instance, ecr_repository, lb",
    '[cloud.aws]\ncompute = "eks"': "eks_cluster, ecr_repository, lb",
    f'{GCP}"gke"': "container_cluster, 2 container_node_pool, artifact_registry_repository, "
    "compute_global_address, compute_network, compute_subnetwork",
    f'{GCP}"vm"': "3 compute_instance_group_manager, 3 compute_disk, 3 compute_address, "
    "artifact_registry_repository, compute_global_address, compute_network, compute_subnetwork",
    f'{AZURE}"aks"': "kubernetes_cluster, container_registry",
    f'{AZURE}"vm"': "3 linux_virtual_machine, 3 managed_disk, container_registry",
    '[cloud.digitalocean]\ncompute = "doks"': "kubernetes_cluster, container_registry, loadbalancer, vpc",
    '[cloud.digitalocean]\ncompute = "vm"': "3 volume, container_registry, loadbalancer, vpc",
    f'{ORACLE}"oke"': "containerengine_cluster, artifacts_container_repository",
    f'{ORACLE}"vm"': "3 core_volume, artifacts_container_repository, load_balancer_load_balancer",
}


def resources(stacks: dict[str, Any]) -> dict[str, dict[str, Any]]:
    """All resources of the infrastructure, by address."""
    infrastructure, *_ = stacks.values()
    return {
        f"{type_}.{name}": resource
        for type_, group in infrastructure["resource"].items()
        for name, resource in group.items()
    }


@pytest.mark.emulated
@pytest.mark.parametrize("text", PROTECTED, ids=lambda text: text.rpartition("= ")[2].strip('"'))
def test_one_key_protects_nodes_data_images_and_load_balancer(synthesize: Any, text: str) -> None:
    found = resources(synthesize(text))
    guards = {name for name, each in found.items() if each.get("lifecycle", {}).get("prevent_destroy")}
    # On the resource itself, prevent_destroy would block the replacement after a failed creation.
    assert all(name.startswith("terraform_data.") for name in guards)
    assert not any(each.get("deletion_protection") for each in found.values())
    ids = found["terraform_data.protected"]["for_each"]
    ids = {address: id_ for address, id_ in ids.items() if "[" not in address}  # without parts
    assert ids == {address: f"${{{address}.id}}" for address in ids}
    assert ids.keys() <= found.keys()
    protected = Counter(address.partition(".")[0].partition("_")[2] for address in ids)
    expected = [each.rpartition(" ")[::2] for each in PROTECTED[text].split(", ")]
    assert protected >= Counter({type_: int(count or 1) for count, type_ in expected})
    unprotected = json.dumps(resources(synthesize(f"cloud.protect = false\n{text}")))
    assert '"prevent_destroy": true' not in unprotected
