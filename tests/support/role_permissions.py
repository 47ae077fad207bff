"""Maps cloud API requests to the permissions that they require, and reads the permissions that a stack grants."""

import re
from collections.abc import Iterable, Iterator
from typing import Any, Final

import boto3
import iam
from fake_node_apis.server import Request
from stack_json import policy_statements

RECORD_TYPES: Final = ("A", "AAAA", "CNAME", "TXT")
GCP: Final = {
    # Section "IAM Permissions" of each method: https://cloud.google.com/compute/docs/reference/rest/v1
    r"GET .*/aggregated/instances": ["compute.instances.list"],
    r"POST .*/instances": [
        "compute.disks.create",
        "compute.disks.setLabels",
        "compute.images.useReadOnly",
        "compute.instanceTemplates.useReadOnly",
        "compute.instances.create",
        "compute.instances.setLabels",
        "compute.instances.setMetadata",
        "compute.instances.setServiceAccount",
        "compute.instances.setTags",
        "compute.subnetworks.use",
    ],
    r"DELETE .*/instances/[^/]+": ["compute.instances.delete"],
    r"POST .*/operations/[^/]+/wait": ["compute.zoneOperations.get"],
    r"POST .*/instanceGroups/.*": ["compute.instanceGroups.update", "compute.instances.use"],
    # https://github.com/iann0036/iam-dataset/blob/main/gcp/map.json
    r"POST .*/instanceGroupManagers/[^/]+/resize": ["compute.instanceGroupManagers.update"],
    # https://cloud.google.com/dns/docs/access-control
    r"(GET|POST) /dns/.*": ["roles/dns.admin"],
}
AZURE: Final = {
    # https://learn.microsoft.com/en-us/azure/role-based-access-control/permissions/compute
    r"GET .*/virtualMachines(/[^/]+)?": ["Microsoft.Compute/virtualMachines/read"],
    r"GET .*/virtualMachineScaleSets/.*": ["Microsoft.Compute/virtualMachineScaleSets/virtualMachines/read"],
    r"DELETE .*/virtualMachineScaleSets/.*": [
        "Microsoft.Compute/virtualMachineScaleSets/virtualMachines/delete"
    ],
    r"GET .*/locations/[^/]+/operations/[^/]+": ["Microsoft.Compute/locations/operations/read"],
    r"PUT .*/virtualMachines/[^/]+": [
        "Microsoft.Compute/diskEncryptionSets/read",
        "Microsoft.Compute/disks/write",
        "Microsoft.Compute/virtualMachines/write",
        "Microsoft.ManagedIdentity/userAssignedIdentities/assign/action",
        "Microsoft.Network/applicationSecurityGroups/joinIpConfiguration/action",
        "Microsoft.Network/networkInterfaces/join/action",
        "Microsoft.Network/networkInterfaces/write",
        "Microsoft.Network/networkSecurityGroups/join/action",
        "Microsoft.Network/virtualNetworks/subnets/join/action",
    ],
    r"PUT .*/virtualMachines/[^/]+/extensions/[^/]+": ["Microsoft.Compute/virtualMachines/extensions/write"],
    # https://learn.microsoft.com/en-us/azure/role-based-access-control/permissions/monitor
    r"PUT .*/dataCollectionRuleAssociations/[^/]+": [
        "Microsoft.Insights/dataCollectionRuleAssociations/write",
        "Microsoft.Insights/dataCollectionRules/read",
    ],
    r"DELETE .*/virtualMachines/[^/]+": [
        "Microsoft.Compute/disks/delete",
        "Microsoft.Compute/virtualMachines/delete",
        "Microsoft.Network/networkInterfaces/delete",
    ],
    # https://learn.microsoft.com/en-us/azure/role-based-access-control/permissions/networking
    r"GET .*/networkInterfaces(/[^/]+)?": ["Microsoft.Network/networkInterfaces/read"],
    r"PUT .*/networkInterfaces/[^/]+": [
        "Microsoft.Network/loadBalancers/backendAddressPools/join/action",
        "Microsoft.Network/networkInterfaces/write",
        "Microsoft.Network/networkSecurityGroups/join/action",
        "Microsoft.Network/virtualNetworks/subnets/join/action",
    ],
    r"PUT .*/dnsZones/.*": [f"Microsoft.Network/dnsZones/{type_}/write" for type_ in RECORD_TYPES],
    r"DELETE .*/dnsZones/.*": [f"Microsoft.Network/dnsZones/{type_}/delete" for type_ in RECORD_TYPES],
}
ORACLE: Final = {
    # https://docs.oracle.com/en-us/iaas/Content/Identity/Reference/corepolicyreference.htm
    r"GET .*/instances": ["INSTANCE_INSPECT", "INSTANCE_READ"],
    r"GET .*/vnicAttachments": ["INSTANCE_INSPECT", "VNIC_ATTACHMENT_READ"],
    r"PUT .*/instancePools/.*": ["INSTANCE_POOL_UPDATE"],
    r"GET .*/vnics/.*": ["VNIC_READ"],
    r"POST .*/instanceConfigurations/[^/]+/actions/launch": [
        "APP_CATALOG_LISTING_READ",
        "INSTANCE_CONFIGURATION_LAUNCH",
        "INSTANCE_CREATE",
        "INSTANCE_IMAGE_READ",
        "NETWORK_SECURITY_GROUP_UPDATE_MEMBERS",
        "SUBNET_ATTACH",
        "VNIC_ASSOCIATE_NETWORK_SECURITY_GROUP",
        "VNIC_ATTACH",
        "VNIC_CREATE",
    ],
    r"DELETE .*/instances/.*": ["INSTANCE_DELETE", "SUBNET_DETACH", "VNIC_DELETE", "VNIC_DETACH"],
    # https://docs.oracle.com/en-us/iaas/Content/Identity/Reference/lbpolicyreference.htm
    r"GET .*/backends": ["LOAD_BALANCER_READ"],
    r"(POST|PUT|DELETE) .*/backends(/.*)?": ["LOAD_BALANCER_UPDATE"],
    # https://docs.oracle.com/en-us/iaas/Content/Identity/Reference/dnspolicyreference.htm
    r"(PUT|DELETE) .*/zones/.*": ["DNS_RECORD_UPDATE"],
}
ORACLE_VERBS: Final = {
    # The weakest verb and the resource type that include each permission. The sources are the same.
    "APP_CATALOG_LISTING_READ": "read instance-family",
    "DNS_RECORD_UPDATE": "use dns-records",
    "INSTANCE_CONFIGURATION_LAUNCH": "manage instance-configurations",
    "INSTANCE_CREATE": "manage instance-family",
    "INSTANCE_DELETE": "manage instance-family",
    "INSTANCE_IMAGE_READ": "read instance-family",
    "INSTANCE_INSPECT": "inspect instance-family",
    "INSTANCE_POOL_UPDATE": "manage instance-pools",
    "INSTANCE_READ": "read instance-family",
    "LOAD_BALANCER_READ": "read load-balancers",
    "LOAD_BALANCER_UPDATE": "use load-balancers",
    "NETWORK_SECURITY_GROUP_UPDATE_MEMBERS": "use network-security-groups",
    "SUBNET_ATTACH": "use virtual-network-family",
    "SUBNET_DETACH": "use virtual-network-family",
    "VNIC_ASSOCIATE_NETWORK_SECURITY_GROUP": "use virtual-network-family",
    "VNIC_ATTACH": "use virtual-network-family",
    "VNIC_ATTACHMENT_READ": "inspect instance-family",
    "VNIC_CREATE": "use virtual-network-family",
    "VNIC_DELETE": "use virtual-network-family",
    "VNIC_DETACH": "use virtual-network-family",
    "VNIC_READ": "inspect virtual-network-family",
}
VERBS: Final = ("inspect", "read", "use", "manage")
KUBERNETES: Final = {
    # https://kubernetes.io/docs/reference/access-authn-authz/authorization/#determine-the-request-verb
    r"GET .*/pods": ["list pods"],
    r"POST .*/pods": ["create pods"],
    r"DELETE .*/pods/[^/]+": ["delete pods"],
    r"PATCH .*/pods/[^/]+": ["patch pods"],
    r"POST .*/pods/[^/]+/eviction": ["create pods/eviction"],
    r"GET .*/deployments/[^/]+": ["get deployments"],
    r"PATCH .*/deployments/[^/]+/scale": ["patch deployments/scale"],
    r"GET .*/nodes/[^/]+": ["get nodes"],
}
TABLES: Final = {"gcp": GCP, "azure": AZURE, "oracle": ORACLE, "kubernetes": KUBERNETES}


SCRIPTS: Final = {
    # The requests of the instances' scripts, and the roles or permissions that they require.
    "aws": {
        # https://docs.aws.amazon.com/AmazonECR/latest/userguide/image-push-iam.html, "pull"
        r"aws ecr get-login-password": [
            "ecr:BatchGetImage",
            "ecr:GetAuthorizationToken",
            "ecr:GetDownloadUrlForLayer",
        ],
        r"aws autoscaling set-instance-health": ["autoscaling:SetInstanceHealth"],
        # The script names a version: https://docs.aws.amazon.com/AmazonS3/latest/API/API_GetObject.html
        r"aws s3api get-object": ["s3:GetObjectVersion"],
        r"aws ssm get-document": ["ssm:GetDocument"],
        r"aws ssm get-parameter": ["kms:Decrypt", "ssm:GetParameter"],
        r"aws secretsmanager get-secret-value": ["kms:Decrypt", "secretsmanager:GetSecretValue"],
    },
    "gcp": {
        # https://cloud.google.com/artifact-registry/docs/access-control#roles
        r"https://\$registry": ["roles/artifactregistry.reader"],
        r"https://www\.googleapis\.com/auth/cloud-platform": [],  # A token audience, not a request.
        # https://cloud.google.com/secret-manager/docs/access-control
        r"https://secretmanager\..*:access": ["roles/secretmanager.secretAccessor"],
        # https://cloud.google.com/storage/docs/access-control/iam-roles
        r"https://storage\.googleapis\.com/": ["roles/storage.objectViewer"],
    },
    "azure": {
        # https://learn.microsoft.com/en-us/azure/container-registry/container-registry-rbac-built-in-roles-overview
        r"https://\$registry/oauth2/exchange": ["AcrPull"],
        r"https://(.*\.)?vault\.azure\.net.*": ["Get secrets"],
        r"https://management\.azure\.com/": [],  # A token audience, not a request.
    },
    "oracle": {
        # https://docs.oracle.com/en-us/iaas/Content/Registry/Concepts/registrypolicyrepoaccess.htm
        r"https://\$(?:1|host)/.*/docker/token": ["read repos"],
        # https://docs.oracle.com/en-us/iaas/Content/Identity/Reference/keypolicyreference.htm
        r"oci secrets secret-bundle get": ["read secret-bundles"],
        # https://docs.oracle.com/en-us/iaas/Content/Identity/Reference/objectstoragepolicyreference.htm
        r"oci os object get": ["read objects"],
        r"oci raw-request": [],  # Classified by its URL instead.
    },
}
CALL: Final = re.compile(
    r"\baws (?!-)[a-z]\w+ [a-z]+(?:-[a-z]+)+|\boci [a-z]+(?:-[a-z]+)* [a-z-]+(?: get)?|https://[\w$./:-]+"
)
"""Matches a cloud API request in a script."""
NO_CREDENTIALS: Final = dict.fromkeys(("aws_access_key_id", "aws_secret_access_key"), "unused")
"""Keeps boto3 from searching for real credentials."""


def required_permissions(cloud: str, requests: Iterable[Request]) -> set[str]:
    """All permissions that the manager needs on a cloud. Also asserts that the table covers `requests`."""
    for line in {f"{request.method} {request.path}" for request in requests}:
        assert any(re.fullmatch(pattern, line) for pattern in TABLES[cloud]), (
            f"which permissions does {line} need?"
        )
    return {permission for permissions in TABLES[cloud].values() for permission in permissions}


def required_script_permissions(cloud: str, stack: dict[str, Any]) -> set[tuple[str, str]]:
    """The permissions that a stack's instance scripts need, as pairs of `nodes` or `manager` and a permission.

    Raises:
        AssertionError: the table lacks a request.
    """
    found = set()
    groups = [stack.get("locals", {}), *stack["resource"].values()]
    for name, item in (pair for group in groups for pair in group.items()):
        text = str(item).replace("\\n", " ")  # An escaped newline would hide a word boundary.
        for call in CALL.findall(text) if "#!/bin/" in text or "#cloud-config" in text else ():
            matches = [each for pattern, each in SCRIPTS[cloud].items() if re.match(pattern, call)]
            assert matches, f"which permissions does {call} need?"
            found |= {(name.partition("_")[0], permission) for permission in matches[0]}
    return found


def granted_instance_permissions(cloud: str, stack: dict[str, Any]) -> set[tuple[str, str]]:
    """The roles and permissions of a stack's instances, in the same format."""
    found = set()
    if cloud == "aws":
        for name, statements in iam.policies(stack).items():
            actions = {action for statement in statements for action in statement["actions"]}
            found |= {(name.partition("_")[0], action) for action in actions}
    for name, item in (pair for group in stack["resource"].values() for pair in group.items()):
        permissions = [item.get("role"), item.get("role_definition_name")]
        permissions += [f"{each} secrets" for each in item.get("secret_permissions", ())]
        for statement in policy_statements(stack, item):
            permissions += re.findall(r" to (\w+ [\w-]+) in ", statement)
        found |= {(name.partition("_")[0], str(permission)) for permission in permissions}
    return found


def requested_actions(source: str) -> set[str]:
    """The IAM actions of the boto3 calls in Python source."""
    names = {name for pair in re.findall(r"\.(?:get_paginator\(\"(\w+)\"|(\w+)\()", source) for name in pair}
    found = set()
    for service in re.findall(r"[._]client\(\"(\w+)\"", source):
        meta = boto3.client(service, region_name="eu-west-1", **NO_CREDENTIALS).meta
        methods = names & meta.method_to_api_mapping.keys()
        found |= {f"{meta.service_model.signing_name}:{meta.method_to_api_mapping[name]}" for name in methods}
    return {"lambda:InvokeFunction" if action == "lambda:Invoke" else action for action in found}


def granted_permissions(cloud: str, stack: dict[str, Any]) -> set[str]:
    """The permissions that a stack grants to the manager."""
    resources = stack["resource"]
    if cloud == "gcp":
        roles = resources["google_project_iam_custom_role"].values()
        found = {permission for role in roles for permission in role["permissions"]}
        return found | {each["role"] for each in resources["google_dns_managed_zone_iam_member"].values()}
    if cloud == "azure":
        roles = resources["azurerm_role_definition"].values()
        return {action for role in roles for part in role["permissions"] for action in part["actions"]}
    if cloud == "kubernetes":
        roles = [*resources["kubernetes_role_v1"].values(), *resources["kubernetes_cluster_role_v1"].values()]
        rules = [rule for role in roles for rule in role["rule"]]
        return {f"{verb} {name}" for rule in rules for name in rule["resources"] for verb in rule["verbs"]}
    return set(_oracle_permissions(resources))


def _oracle_permissions(resources: dict[str, Any]) -> Iterator[str]:
    """The permissions that policy statements name and that their verbs include."""
    policies = [each for name, each in resources["oci_identity_policy"].items() if "manager" in name]
    for statement in (statement for policy in policies for statement in policy["statements"]):
        grant = re.search(r" to (\w+) ([\w-]+) in ", statement)
        for permission in re.findall(r"request\.permission = '(\w+)'", statement) if grant else ():
            verb, _, kind = ORACLE_VERBS.get(permission, "").partition(" ")
            if kind == grant[2] and VERBS.index(grant[1]) >= VERBS.index(verb):  # type: ignore[index]
                yield permission


def missing_aws_permissions(actions: Iterable[str], role: str, stack: dict[str, Any]) -> set[str]:
    """The actions, including dependent ones, that a role does not allow. `role` is part of its name."""
    needed = set(actions)
    for action in actions:
        service, _, name = action.partition(":")
        types = iam.services()[service]["privileges"][name]["resource_types"].values()
        needed.update(other for type_ in types for other in type_["dependent_actions"])
    statements = [each for name, document in iam.policies(stack).items() if role in name for each in document]
    return {action for action in needed if not iam.allows(statements, action)}
