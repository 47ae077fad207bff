"""Reads the existing resources that `[cloud.gcp]` names."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from aether_infra.gcp.config import GcpConfig
from aether_infra.gcp.remote.access import GCLOUD
from aether_infra.remote.executables import AccessError
from aether_infra.remote.existing_resources import look_up_keys, look_up_secrets
from aether_infra.remote.preflight import Lookup


def list_lookups(section: GcpConfig) -> Iterator[Lookup]:
    """Yield a lookup for each resource."""
    gcloud = GCLOUD.bind(f"--project={section.project}").query
    host = GCLOUD.bind(f"--project={find_host_project(section)}").query

    def read_subnet(path: str) -> Any:
        return host(f"compute networks subnets describe --region={section.region}", path.rpartition("/")[2])

    def has_range(name: str) -> bool:
        ranges = read_subnet(section.subnetwork or "").get("secondaryIpRanges", ())
        return any(each["rangeName"] == name for each in ranges)

    readers: dict[str, Callable[[str], object]] = {
        "network": lambda path: host("compute networks describe", path.rpartition("/")[2]),
        "subnetwork": read_subnet,
        "pod_range": has_range,
        "service_range": has_range,
        "kms_key": partial(gcloud, "kms keys describe"),
        "dns_zone": partial(gcloud, "dns managed-zones describe"),
        "certificate": partial(gcloud, "compute ssl-certificates describe --global"),
        "service_account": partial(gcloud, "iam service-accounts describe"),
        "vm_image": _read_image,
    }
    yield from look_up_keys(section, readers)
    yield from look_up_secrets(section, partial(gcloud, "secrets versions describe"))


def find_host_project(section: GcpConfig) -> str:
    """The project of the existing network, which differs from the cluster's in a Shared VPC."""
    paths = (each for each in (section.subnetwork, section.network) if each and "/" in each)
    return next((each.split("/")[1] for each in paths), section.project)


def _read_image(image: str) -> object:
    if not image.startswith("projects/"):
        raise AccessError("the provider searches several projects for an image without a path")
    command = "compute images describe-from-family" if "/family/" in image else "compute images describe"
    _, project, *_, name = image.split("/")
    return GCLOUD.query(f"{command} --project={project}", name)
