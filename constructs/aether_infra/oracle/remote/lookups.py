"""Reads the existing resources that `[cloud.oracle]` names."""

from collections.abc import Callable, Iterator
from functools import partial

from aether_infra.oracle.config import OracleConfig
from aether_infra.oracle.remote.access import OCI
from aether_infra.remote.existing_resources import look_up_keys, look_up_secrets
from aether_infra.remote.preflight import Lookup

SUBNET_KEYS = ("api_subnet_id", "node_subnet_id", "pod_subnet_id", "load_balancer_subnet_id")


def list_lookups(section: OracleConfig) -> Iterator[Lookup]:
    """Yield a lookup for each resource."""
    oci = OCI.bind("--region", section.region).query
    secret = partial(oci, "vault secret get --secret-id")

    def search_key(id_: str) -> object:
        """Reading a key would need the endpoint of its vault."""
        query = f"query key resources where identifier = '{id_}'"
        return oci("search resource structured-search --query-text", query)["data"]["items"]

    readers: dict[str, Callable[[str], object]] = {
        "compartment_id": partial(oci, "iam compartment get --compartment-id"),
        "vcn_id": partial(oci, "network vcn get --vcn-id"),
        **dict.fromkeys(SUBNET_KEYS, partial(oci, "network subnet get --subnet-id")),
        "image_id": partial(oci, "compute image get --image-id"),
        "kms_key_id": search_key,
        "dns_zone_id": partial(oci, "dns zone get --zone-name-or-id"),
        "certificate_id": partial(oci, "certs-mgmt certificate get --certificate-id"),
        "readable_secret_ids": secret,
    }
    yield from look_up_keys(section, readers)
    yield from look_up_secrets(section, secret)
