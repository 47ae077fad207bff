"""The parts of EKS that moto lacks: add-ons, access entries and Pod Identity associations."""

import json
import re
import time
from typing import Any
from urllib.parse import unquote, urlparse
from uuid import uuid4

from moto.autoscaling.models import autoscaling_backends
from moto.core.responses import ActionResult
from moto.ec2.models import ec2_backends
from moto.eks import urls
from moto.eks.responses import EKSResponse

type Response = tuple[int, dict[str, str], str]
KINDS = {
    "access-entries": ("accessEntry", "principalArn"),
    "access-policies": ("associatedAccessPolicy", "policyArn"),
    "addons": ("addon", "addonName"),
    "pod-identity-associations": ("association", "associationId"),
}
"""For each collection: the name of an item in responses, and the field that identifies it."""
ITEMS: dict[str, dict[str, Any]] = {}
"""All items by path."""


def handle(request: Any, full_url: str, _: Any) -> Response:
    """Handle a request for an item or a collection."""
    path = unquote(urlparse(full_url).path).removesuffix("/update")
    match = re.fullmatch(rf"(/clusters/([^/]+)/(?:.*/)?({'|'.join(KINDS)}))(?:/(.+))?", path)
    assert match, path
    collection, cluster, kind, id_ = match.groups()
    name, key = KINDS[kind]
    body = json.loads(request.data or "{}")
    if id_:
        if path not in ITEMS:
            return 404, {"x-amzn-errortype": "ResourceNotFoundException"}, '{"message": "not found"}'
        ITEMS[path] |= {field: value for field, value in body.items() if field != "podIdentityAssociations"}
        item = ITEMS.pop(path) if request.method == "DELETE" else ITEMS[path]
        return 200, {}, json.dumps({name: item, "update": {"id": "1", "status": "Successful"}})
    if request.method == "GET":
        items = [item for location, item in ITEMS.items() if location.startswith(f"{collection}/")]
        plural = "associatedAccessPolicies" if kind == "access-policies" else f"{name}s"
        return 200, {}, json.dumps({plural: items})
    return 200, {}, json.dumps({name: create(collection, cluster, key, body)})


def create(path: str, cluster: str, key: str, body: dict[str, Any]) -> dict[str, Any]:
    """Create an item, including the Pod Identity associations of an add-on."""
    id_, now = body.setdefault(key, f"a-{uuid4().hex[:17]}"), time.time()
    arn = f"arn:aws:eks:us-west-2:123456789012:{path.rpartition('/')[2]}/{cluster}/{id_}"
    item = body | {
        "clusterName": cluster,
        "createdAt": now,
        "modifiedAt": now,
        "associatedAt": now,
        "status": "ACTIVE",
        "type": "STANDARD",
        **dict.fromkeys(("addonArn", "accessEntryArn", "associationArn"), arn),
    }
    collection = f"/clusters/{cluster}/pod-identity-associations"
    item["podIdentityAssociations"] = [
        create(collection, cluster, "associationId", dict(each))["associationArn"]
        for each in body.get("podIdentityAssociations", [])
    ]
    ITEMS[f"{path}/{id_}"] = item
    return item


def list_versions(request: Any, _: str, __: Any) -> Response:
    """Every add-on has one version."""
    compatible = [{"clusterVersion": request.args.get("kubernetesVersion"), "defaultVersion": True}]
    versions = [{"addonVersion": "v1.0.0-eksbuild.1", "compatibilities": compatible}]
    return (
        200,
        {},
        json.dumps({"addons": [{"addonName": request.args.get("addonName"), "addonVersions": versions}]}),
    )


def remember_cluster_settings() -> None:
    """EKS forgets these arguments of a cluster, and creates no security group for it."""
    settings = {
        "accessConfig": "access_config",
        "upgradePolicy": "upgrade_policy",
        "zonalShiftConfig": "zonal_shift_config",
    }
    create_cluster = EKSResponse.create_cluster

    def create_with_group(self: Any) -> ActionResult:
        response: ActionResult = create_cluster(self)
        cluster = response.result["cluster"]
        for parameter, attribute in settings.items():
            setattr(cluster, attribute, self._get_param(parameter))
        ec2 = ec2_backends[self.current_account][self.region]
        network = ec2.get_subnet(cluster.resources_vpc_config["subnetIds"][0]).vpc_id
        group = ec2.create_security_group(f"eks-cluster-sg-{cluster.name}", "made by EKS", network)
        cluster.resources_vpc_config |= {"clusterSecurityGroupId": group.id, "vpcId": network}
        return response

    EKSResponse.create_cluster = create_with_group


def create_auto_scaling_groups() -> None:
    """EKS does not create a node group's Auto Scaling group, and invents values for omitted arguments."""
    settings = {
        "diskSize": "disk_size",
        "instanceTypes": "instance_types",
        "nodeRepairConfig": "node_repair_config",
        "remoteAccess": "remote_access",
        "updateConfig": "update_config",
    }
    create_nodegroup = EKSResponse.create_nodegroup

    def create_with_group(self: Any) -> ActionResult:
        response: ActionResult = create_nodegroup(self)
        nodes = response.result["nodegroup"]
        for parameter, attribute in settings.items():
            setattr(nodes, attribute, self._get_param(parameter))
        autoscaling_backends[self.current_account][self.region].create_auto_scaling_group(
            name=nodes.resources["autoScalingGroups"][0]["name"],
            vpc_zone_identifier=",".join(nodes.subnets),
            launch_template={"LaunchTemplateId": nodes.launch_template["id"], "Version": "$Latest"},
            **dict.fromkeys(("desired_capacity", "min_size", "max_size"), 0),
            **{name: [] for name in ("availability_zones", "load_balancers", "tags", "target_group_arns")},
            **dict.fromkeys(("default_cooldown", "health_check_period", "health_check_type")),
            **dict.fromkeys(("launch_config_name", "placement_group", "termination_policies")),
        )
        return response

    EKSResponse.create_nodegroup = create_with_group


def install() -> None:
    """Patch moto."""
    remember_cluster_settings()
    create_auto_scaling_groups()
    urls.url_paths["{0}/addons/supported-versions$"] = list_versions
    kinds = "access-entries|addons|pod-identity-associations"
    urls.url_paths[f"{{0}}/clusters/(?P<name>[^/]+)/(?P<kind>{kinds})(?P<rest>.*)$"] = handle
    finished = (200, {}, '{"update": {"id": "1", "status": "Successful"}}')
    urls.url_paths["{0}/clusters/(?P<name>[^/]+)/updates/(?P<id>[^/]+)$"] = lambda *_: finished
