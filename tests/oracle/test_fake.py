"""The fake for Oracle Cloud rejects what Oracle rejects."""

from typing import Any

import pytest
from cloud_proxy import RejectedError
from oracle_api import HOME_REGION, OracleApi

pytestmark = pytest.mark.further  # The fake imports Oracle's SDK.

COMPARTMENT, VCN, SUBNET, KEY, BALANCER = IDS = [
    f"ocid1.{kind}.oc1..a" for kind in ("compartment", "vcn", "subnet", "key", "loadbalancer")
]
HOME = f"identity.{HOME_REGION}"
ALLOW_KEY = f"Allow service blockstorage to use keys in tenancy where ALL {{target.key.id = '{KEY}'}}"
POLICY = {"name": "a", "description": "a", "statements": [ALLOW_KEY]}
INSTANCE = {
    "availabilityDomain": "a",
    "metadata": {},
    "createVnicDetails": {"subnetId": SUBNET, "privateIp": "10.8.0.9"},
}
LISTENER = {"name": "a", "defaultBackendSetName": "a", "port": 80, "protocol": "HTTP", "ruleSetNames": ["a"]}
INVALID: dict[str, tuple[str, str, dict[str, Any]]] = {
    "no such operation": ("iaas", "/networks", {}),
    "MissingParameter: CreateSubnetDetails.vcnId": ("iaas", "/subnets", {"cidrBlock": "10.9.0.0/24"}),
    "Invalid value for `lifetime`": ("iaas", "/publicIps", {"lifetime": "STATIC"}),
    "NotAuthorizedOrNotFound: vcnId": ("iaas", "/natGateways", {"vcnId": "ocid1.vcn.oc1..b"}),
    "not in the VCN": ("iaas", "/subnets", {"vcnId": VCN, "cidrBlock": "10.8.0.0/24"}),
    "address is not available": ("iaas", "/instances", INSTANCE),
    "metadata is too large": ("iaas", "/instances", INSTANCE | {"metadata": {"user_data": "a" * 32000}}),
    "no ruleSets/a": ("iaas", f"/loadBalancers/{BALANCER}/listeners", LISTENER),
    "isImmutable": ("artifacts", "/container/repositories", {"displayName": "a", "isImmutable": True}),
    "home region": ("identity.eu-zurich-1", "/policies", POLICY),
    "to write keys": (HOME, "/policies", POLICY | {"statements": [ALLOW_KEY.replace("use", "write")]}),
}


@pytest.fixture
def api() -> OracleApi:
    """A tenancy with some resources."""
    api = OracleApi()
    api.add_existing("compartment_id = " + " ".join(f'"{each}"' for each in IDS))
    return api


def create(api: OracleApi, host: str, path: str, body: dict[str, Any]) -> Any:
    """Create a resource, and return its id."""
    return api.respond("POST", host, path, {}, {"compartmentId": COMPARTMENT, **body})[1]["id"]


@pytest.mark.parametrize("reason", INVALID)
def test_an_invalid_request_is_rejected(api: OracleApi, reason: str) -> None:
    with pytest.raises(RejectedError, match=reason):
        create(api, *INVALID[reason])


def test_a_volume_with_a_vault_key_requires_a_policy(api: OracleApi) -> None:
    with pytest.raises(RejectedError, match="cannot use the key"):
        create(api, "iaas", "/volumes", {"kmsKeyId": KEY})
    create(api, HOME, "/policies", POLICY)
    create(api, "iaas", "/volumes", {"kmsKeyId": KEY})


def test_a_resource_that_is_in_use_cannot_be_deleted(api: OracleApi) -> None:
    gateway = create(api, "iaas", "/natGateways", {"vcnId": VCN})
    table = create(api, "iaas", "/routeTables", {"vcnId": VCN, "routeRules": [{"networkEntityId": gateway}]})
    paths = f"/routeTables/{table}", f"/natGateways/{gateway}", f"/vcns/{VCN}"
    for path in paths[1:]:
        with pytest.raises(RejectedError, match="Conflict"):
            api.respond("DELETE", "iaas", path, {}, {})
    for path in paths:
        api.respond("DELETE", "iaas", path, {}, {})


def test_a_policy_name_is_unique(api: OracleApi) -> None:
    create(api, HOME, "/policies", POLICY)
    with pytest.raises(RejectedError, match="already exists"):
        create(api, HOME, "/policies", POLICY)


def test_a_protected_load_balancer_cannot_be_deleted(api: OracleApi) -> None:
    api.resources[BALANCER]["isDeleteProtectionEnabled"] = True
    with pytest.raises(RejectedError, match="delete protection"):
        api.respond("DELETE", "iaas", f"/loadBalancers/{BALANCER}", {}, {})


def test_an_instance_boots_slowly_and_its_health_is_stale(api: OracleApi) -> None:
    def read(path: str) -> Any:
        return api.respond("GET", "iaas", path, {}, {})[1]

    api.boot_seconds = 3600
    id_ = create(
        api,
        "iaas",
        "/instances",
        INSTANCE | {"createVnicDetails": {"subnetId": SUBNET, "privateIp": "10.9.0.9"}},
    )
    health = f"/loadBalancers/{BALANCER}/backendSets/a/backends/10.9.0.9:80/health"
    assert (read(f"/instances/{id_}")["lifecycleState"], read(health)["status"]) == (
        "PROVISIONING",
        "CRITICAL",
    )
    api.boot_seconds = 0
    assert (read(f"/instances/{id_}")["lifecycleState"], read(health)["status"]) == ("RUNNING", "CRITICAL")


def test_a_deleted_object_keeps_its_versions_which_block_deleting_the_bucket(api: OracleApi) -> None:
    def send(method: str, path: str, body: Any = None, **query: str) -> Any:
        return api.respond(method, "objectstorage", f"/n/namespace/b{path}", query, body or {})

    send("POST", "", {"compartmentId": COMPARTMENT, "name": "shop", "versioning": "Enabled"})
    send("PUT", "/shop/o/bundle", b"first")
    version = send("GET", "/shop/o/bundle")[2]["version-id"]
    send("DELETE", "/shop/o/bundle")
    assert send("GET", "/shop/o/bundle")[0] == 404
    assert send("GET", "/shop/o/bundle", versionId=version)[1] == b"first"
    for each in send("GET", "/shop/objectversions")[1]["items"]:
        with pytest.raises(RejectedError, match="BucketNotEmpty"):
            send("DELETE", "/shop")
        send("DELETE", "/shop/o/bundle", versionId=each["versionId"])
    assert send("DELETE", "/shop")[0] == 204
