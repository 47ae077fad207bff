"""What a cloud lists once a stack has been applied, derived from the stack's Terraform JSON.

Only tags that really reach a resource count: its own, and the provider's defaults where the provider documents them.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Any

AWS_SOURCES = {
    "aws_ebs_volumes": ("aws_ebs_volume", "tags", "ids"),
    "aws_eips": ("aws_eip", "tags", "allocation_ids"),
    "aws_instances": ("aws_instance", "instance_tags", "ids"),
    "aws_lbs": ("aws_lb", "tags", "arns"),
    "aws_security_groups": ("aws_security_group", "tags", "ids"),
    "aws_vpcs": ("aws_vpc", "tags", "ids"),
}
"""Source: https://registry.terraform.io/providers/hashicorp/aws/6.25.0/docs, the data sources of these names."""
ORACLE_TYPES = {
    "oci_containerengine_cluster": "ClustersCluster",
    "oci_core_instance": "Instance",
    "oci_core_vcn": "Vcn",
    "oci_core_volume": "Volume",
    "oci_load_balancer_load_balancer": "LoadBalancer",
}
"""Source: https://docs.oracle.com/en-us/iaas/Content/Search/Concepts/queryoverview.htm"""


def blocks(stack: Mapping[str, Any], type_: str) -> list[Any]:
    return [each for each in stack["resource"].get(type_, {}).values() if each.get("count") != 0]


def read_data_sources(
    stack: Mapping[str, Any], namespace: str, sources: Mapping[str, Any]
) -> dict[str, list[Any]]:
    """Answer the data sources of the AWS and Kubernetes providers."""
    return {
        type_: _read_aws(stack, type_, arguments)
        if type_.startswith("aws_")
        else list(_read_kubernetes(stack, namespace, type_, arguments))
        for type_, arguments in sources.items()
    }


def _read_aws(stack: Mapping[str, Any], type_: str, arguments: Mapping[str, Any]) -> list[Any]:
    resource, argument, attribute = AWS_SOURCES[type_]
    assert arguments.keys() == {argument}
    defaults = stack["provider"]["aws"][0]["default_tags"][0]["tags"]
    tags = [defaults | each.get("tags", {}) for each in blocks(stack, resource)]
    return [{attribute: [resource for each in tags if arguments[argument].items() <= each.items()]}]


def _read_kubernetes(
    stack: Mapping[str, Any], namespace: str, type_: str, arguments: Mapping[str, Any]
) -> Iterator[Any]:
    """Source: https://kubernetes.io/docs/concepts/workloads/controllers/statefulset/"""
    labels = {each["metadata"]["name"]: each["metadata"].get("labels", {}) for each in blocks(stack, type_)}
    for each in blocks(stack, "kubernetes_stateful_set_v1"):
        spec = each["spec"]
        for pod in (f"{each['metadata']['name']}-{number}" for number in range(int(spec["replicas"]))):
            if type_ == "kubernetes_pod_v1":
                labels[pod] = spec["template"]["metadata"]["labels"]
            if type_ == "kubernetes_persistent_volume_claim_v1":  # A claim gets the labels of the selector.
                for claim in spec["volume_claim_template"]:
                    labels[f"{claim['metadata']['name']}-{pod}"] = spec["selector"]["match_labels"]
    for name in arguments["for_each"]:
        exists = name in labels and arguments["metadata"]["namespace"] == namespace
        yield {"metadata": [{"name": name, "uid": name * exists, "labels": labels[name] if exists else None}]}


def cli_answers(stack: Mapping[str, Any], region: str) -> dict[str, Any]:
    """The unfiltered output of the list commands of az, doctl, gcloud and oci, for `cloud_cli`."""
    defaults = stack["provider"].get("google", [{}])[0].get("default_labels", {})

    def google(type_: str, argument: str = "labels", field: str = "labels") -> list[Any]:
        return [{"name": type_, field: defaults | each.get(argument, {})} for each in blocks(stack, type_)]

    def digitalocean(type_: str) -> list[Any]:
        return [
            {"id": each["name"], "name": each["name"], "tags": each.get("tags")}
            for each in blocks(stack, f"digitalocean_{type_}")
        ]

    azure = [
        {"type": type_, "id": type_, "location": region, "tags": each.get("tags")}
        for type_ in stack["resource"]
        for each in blocks(stack, type_)
        if "location" in each and type_ != "azurerm_resource_group"
    ]
    oracle = [
        {
            "resource-type": kind,
            "identifier": type_,
            "compartment-id": each["compartment_id"],
            "freeform-tags": each.get("freeform_tags", {}),
        }
        for type_, kind in ORACLE_TYPES.items()
        for each in blocks(stack, type_)
    ]
    services = re.findall(r"\w+\.googleapis\.com", str(blocks(stack, "google_project_service")))
    return {
        "az resource list": azure,
        "doctl compute droplet list": digitalocean("droplet"),
        "doctl compute load-balancer list": digitalocean("loadbalancer"),
        "doctl compute volume list": digitalocean("volume"),
        "doctl kubernetes cluster list": digitalocean("kubernetes_cluster"),
        "gcloud services list": [{"config": {"name": name}} for name in services],
        "gcloud compute addresses list": google("google_compute_address"),
        "gcloud compute disks list": google("google_compute_disk"),
        "gcloud compute instances list": google("google_compute_instance_template"),
        "gcloud container clusters list": google(
            "google_container_cluster", "resource_labels", "resourceLabels"
        ),
        "oci search resource structured-search": {"data": {"items": oracle}},
    }
