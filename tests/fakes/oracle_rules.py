"""The validation rules of Oracle Cloud's APIs.

Operations, required fields and allowed values come from Oracle's SDK, which is generated from the specifications.
`tests/oracle/test_limits.py` has the rules for names and counts.
"""

import json
import re
from collections.abc import Callable, Mapping
from functools import cache
from importlib import import_module
from importlib.resources import files
from ipaddress import IPv4Address, IPv4Network

from cloud_proxy import Document, RejectedError, require, walk

type Resources = Mapping[str, Document]
MAX_METADATA_BYTES = 32000
"""Source: the model `LaunchInstanceDetails`."""
CONDITION = r"(?:request|target)\.[\w.-]+ = '[^']+'"
STATEMENT = (
    r"Allow (?:any-user|service \w+|dynamic-group id ocid1\S+) to (?:inspect|read|use|manage) [a-z-]+ "
    rf"in (?:tenancy|compartment id ocid1\.compartment\S+)(?: where (?:ALL|ANY) \{{{CONDITION}(?:, {CONDITION})*}})?"
)
"""The policy statement forms that the source cited in `allow` documents."""
UNIQUE_NAMES = {
    "/dynamicGroups": ("dynamicgroup", ["name"]),
    "/logGroups": ("loggroup", ["compartmentId", "displayName"]),
    "/policies": ("policy", ["name"]),
    "/secrets": ("secret", ["vaultId", "secretName"]),
    "/tagNamespaces": ("tagnamespace", ["name"]),
}
"""Maps a collection to its resource type, and to the fields that must not all be equal."""
WITH_INTERFACES = "cluster|instance|instancepool|loadbalancer|nodepool"
USERS = {
    "instanceconfiguration": "instancepool",  # https://github.com/oracle-quickstart/oci-hpc/issues/11
    "internetgateway": "routetable",
    "natgateway": "routetable",
    "networksecuritygroup": WITH_INTERFACES,
    "routetable": "subnet",
    "servicegateway": "routetable",
    "subnet": WITH_INTERFACES,  # https://github.com/oracle/terraform-provider-oci/issues/2185
    "vcn": r"\w+",
    "volume": "instance",
}
"""Maps a resource type to the types that block its deletion while they reference it. Unless noted, the source is the
SDK's delete method, such as `delete_nat_gateway`.
"""


@cache
def _operations(service: str) -> list[tuple[str, str]]:
    """List a service's operations, each as a request pattern and the model of its body."""
    found = []
    for client in (
        each for each in files("oci").joinpath(service).iterdir() if each.name.endswith("_client.py")
    ):
        for text in client.read_text("utf-8").split("\n    def "):
            if request := re.search(r'resource_path = "(?:/\d{8})?(.*)"\s+method = "(\w+)"', text):
                model = re.search(r":param oci\.\w+\.models\.(\w+)", text)
                found.append(
                    (f"{request[2]} {re.sub('{[^}]*}', '[^/]+', request[1])}", model[1] if model else "")
                )
    return found


def check_request(resources: Resources, service: str, request: str, body: Document) -> None:
    """Reject a request, such as `POST /vcns`, that is invalid or references a resource that does not exist."""
    models = [model for pattern, model in _operations(service) if re.fullmatch(pattern, request)]
    require(models, f"{service} has no such operation")
    if models[0]:
        _check_model(service, models[0], body)
    for field, value in walk(body):
        if str(value).startswith("ocid1."):
            # Source, for an image: https://github.com/oracle/terraform-provider-oci/issues/1520
            require(value in resources, f"NotAuthorizedOrNotFound: {field} {value}")
    for pattern, rule in RULES:
        if re.fullmatch(pattern, request):
            rule(resources, request.partition(" ")[2], body)


def check_deletion(resources: Resources, key: str) -> None:
    """Reject deleting a resource that is in use: see `USERS`.

    Rule sets: https://github.com/oracle/terraform-provider-oci/issues/728
    Backend sets: `delete_backend_set` of the SDK.
    Protection: the model `CreateLoadBalancerDetails`.
    """
    parent, name = key.split("/")[:3], key.rpartition("/")[2]
    require(not resources[key].get("isDeleteProtectionEnabled"), "Conflict: delete protection is enabled")
    for other, resource in resources.items():
        if name.startswith("ocid1."):
            users = USERS.get(name.split(".")[1])
            is_user = users and re.match(rf"ocid1\.({users})\.", other) and name not in other
            used = bool(is_user) and any(value == name for _, value in walk(resource))
        else:
            named = any(value == name for field, value in walk(resource) if re.search("SetNames?$", field))
            used = named and (other.split("/")[:3] == parent or parent[2] in str(resource))
        require(not used, f"Conflict: {other} uses it")


def _check_model(service: str, name: str, value: Document) -> None:
    models = import_module(f"oci.{service}.models")
    model = getattr(models, name)
    if "get_subtype" in vars(model):
        model = getattr(models, model.get_subtype(value))
    instance = model()
    for attribute, field in instance.attribute_map.items():
        item, type_ = value.get(field), instance.swagger_types[attribute].removeprefix("list[").rstrip("]")
        if item is None:
            require(
                "[Required]" not in getattr(model, attribute).__doc__, f"MissingParameter: {name}.{field}"
            )
        elif hasattr(models, type_):
            for each in item if isinstance(item, list) else [item]:
                _check_model(service, type_, each)
        else:
            try:
                setattr(instance, attribute, item)
            except ValueError as error:
                raise RejectedError(f"InvalidParameter: {error}") from error
            require(getattr(instance, attribute) == item, f"InvalidParameter: {name}.{field} {item!r}")


def _find_all(resources: Resources, prefix: str) -> list[Document]:
    return [each for key, each in resources.items() if key.startswith(prefix)]


def _check_unique_name(resources: Resources, path: str, body: Document) -> None:
    """Source: the name's description in each type's model, such as `CreatePolicyDetails`."""
    kind, fields = UNIQUE_NAMES[path]
    for other in _find_all(resources, f"ocid1.{kind}."):
        require(any(other.get(name) != body[name] for name in fields), f"Conflict: the {kind} already exists")


def _check_repository(_resources: Resources, _path: str, body: Document) -> None:
    """Source: https://github.com/oracle/terraform-provider-oci/issues/1603."""
    require(not body.get("isImmutable"), "Setting isImmutable is not currently supported")


def _check_policy(_resources: Resources, _path: str, body: Document) -> None:
    """Source: see `allow`. This is stricter than Oracle, which accepts more forms."""
    for statement in body["statements"]:
        require(re.fullmatch(STATEMENT, statement), f"InvalidParameter: {statement}")


def _check_volume_key(resources: Resources, _path: str, body: Document) -> None:
    """Block Volume must be allowed to use the key. Source: see `allow_volume_key`."""
    statements = [each for policy in _find_all(resources, "ocid1.policy") for each in policy["statements"]]
    for key in {value for field, value in walk(body) if field == "kmsKeyId" and value}:
        allowed = any("service blockstorage to use keys" in each and key in each for each in statements)
        require(allowed, "NotAuthorizedOrNotFound: blockstorage cannot use the key")


def _check_subnet(resources: Resources, _path: str, body: Document) -> None:
    """Source: the model `CreateSubnetDetails`."""
    cidr = IPv4Network(body["cidrBlock"])
    require(cidr.subnet_of(IPv4Network(resources[body["vcnId"]]["cidrBlock"])), f"{cidr} is not in the VCN")
    for other in _find_all(resources, "ocid1.subnet"):
        overlaps = other.get("vcnId") == body["vcnId"] and cidr.overlaps(IPv4Network(other["cidrBlock"]))
        require(not overlaps, f"{cidr} overlaps another subnet")


def _check_instance(resources: Resources, _path: str, body: Document) -> None:
    """Source: the models `LaunchInstanceDetails` and `CreateVnicDetails`.

    For volumes: `create_volume` of the SDK, and `isShareable` of the model `LaunchAttachVolumeDetails`.
    """
    require(len(json.dumps(body["metadata"])) <= MAX_METADATA_BYTES, "metadata is too large")
    vnic, used = body["createVnicDetails"], set(walk(_find_all(resources, "ocid1.instance.")))
    in_subnet = IPv4Address(vnic["privateIp"]) in IPv4Network(resources[vnic["subnetId"]]["cidrBlock"])
    require(in_subnet and ("privateIp", vnic["privateIp"]) not in used, "the address is not available")
    for volume in (each["volumeId"] for each in body.get("launchVolumeAttachments", ())):
        is_same_domain = resources[volume]["availabilityDomain"] == body["availabilityDomain"]
        require(is_same_domain and ("volumeId", volume) not in used, "the volume cannot be attached")


def _check_defined_tags(resources: Resources, _path: str, body: Document) -> None:
    """Source: https://github.com/oracle-quickstart/oci-openshift/issues/40."""
    namespaces = {each["name"]: each["id"] for each in _find_all(resources, "ocid1.tagnamespace.")}
    launch = body.get("instanceDetails", {}).get("launchDetails", body)
    for namespace, tags in (launch.get("definedTags") or {}).items():
        for name in tags:
            exists = f"/tagNamespaces/{namespaces.get(namespace)}/tags/{name}" in resources
            require(exists, f"InvalidParameter: the tag {namespace}.{name} does not exist")


def matches(rule: str, instance: Document) -> bool:
    """Whether a dynamic group's rule matches an instance. Source: see `NodeGroup`."""
    facts = {"instance.id": instance["id"], "instance.compartment.id": instance["compartmentId"]}
    for namespace, tags in instance.get("definedTags", {}).items():
        facts |= {f"tag.{namespace}.{name}.value": value for name, value in tags.items()}
    rule = re.sub(r"([\w.-]+) = '([^']*)'", lambda found: str(facts.get(found[1]) == found[2]), rule)
    while found := re.search(r"(ALL|ANY) \{([^{}]*)}", rule):
        results = [each == "True" for each in found[2].split(", ")]
        rule = rule.replace(found[0], str((all if found[1] == "ALL" else any)(results)))
    require(rule in {"True", "False"}, f"InvalidParameter: {rule}")
    return rule == "True"


def _check_listener(resources: Resources, path: str, body: Document) -> None:
    """Rule sets must exist. Source: https://docs.oracle.com/en-us/iaas/Content/Balance/Tasks/managingrulesets.htm"""
    for part in (f"ruleSets/{name}" for name in body.get("ruleSetNames") or ()):
        require(f"{path.partition('/listeners')[0]}/{part}" in resources, f"InvalidParameter: no {part}")


RULES: list[tuple[str, Callable[[Resources, str, Document], None]]] = [
    ("(POST|PUT) /container/repositories.*", _check_repository),
    ("(POST|PUT) /policies.*", _check_policy),
    ("(POST|PUT) /(volumes|instances|nodePools).*", _check_volume_key),
    (f"POST ({'|'.join(UNIQUE_NAMES)})", _check_unique_name),
    ("POST /subnets", _check_subnet),
    ("POST /instances", _check_instance),
    ("POST /(instances|instanceConfigurations)", _check_defined_tags),
    ("(POST|PUT) .*/listeners.*", _check_listener),
]
