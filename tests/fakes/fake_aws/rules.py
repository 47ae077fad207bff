"""Rejects requests that AWS rejects but moto accepts.

Requests are validated against botocore's service models: lengths, patterns, ranges, enums and required fields. The
rules below add constraints that the models lack, mostly on the order of creation. Each cites its source, a path under
https://docs.aws.amazon.com (as of 2026-11).
"""

import json
import re
import time
from collections.abc import Callable, Iterator
from typing import Any
from xml.sax.saxutils import escape

import regex
from moto.acm.models import acm_backends
from moto.awslambda.models import lambda_backends
from moto.core.parse import PROTOCOL_PARSERS, XFormedDict
from moto.core.request import determine_request_protocol, normalize_request
from moto.core.responses import BaseResponse
from moto.core.utils import get_service_model
from moto.ec2.models import ec2_backends
from moto.ecs.models import ecs_backends
from moto.efs.models import efs_backends
from moto.elbv2.models import elbv2_backends
from moto.iam.models import iam_backends
from moto.s3.models import s3_backends
from moto.servicediscovery.models import servicediscovery_backends

NOT_CHECKED = {"s3"}
"""Services whose requests moto dispatches differently."""
SLOW = {
    "AttachInternetGateway",
    "AttachRolePolicy",
    "AuthorizeSecurityGroupEgress",
    "AuthorizeSecurityGroupIngress",
    "CreateMountTarget",
    "CreateNatGateway",
    "CreateRoute",
    "ModifyListener",
    "PutRolePolicy",
    "ReplaceRoute",
}
"""Operations that other resources depend on. Delaying them exposes a missing dependency."""
SLOW_SECONDS = 2
FUNCTION_HEADER = "x-fake-aws-function"
"""Marks the requests of a Lambda function."""


class RejectedError(Exception):
    """The error that AWS returns for a request that breaks a rule."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code


# Requests


def problems(shape: Any, value: Any, path: str = "") -> Iterator[str]:
    """Validate a value against its shape in the service model."""
    if shape.type_name == "structure":
        yield from (f"{path}.{name} is required" for name in shape.required_members if name not in value)
        items = [
            (shape.members[name], f"{path}.{name}", value[name]) for name in value if name in shape.members
        ]
    elif shape.type_name == "map":
        items = [(shape.value, f"{path}.{name}", item) for name, item in value.items()]
    elif shape.type_name == "list":
        items = [(shape.member, f"{path}.{index}", item) for index, item in enumerate(value)]
    else:
        items = []
    yield from limit_problems(shape, value, path)
    for member, location, item in items:
        if item is not None:
            yield from problems(member, item, location)


def limit_problems(shape: Any, value: Any, path: str) -> Iterator[str]:
    """Check the length, the pattern and the allowed values of one argument."""
    limits, size = shape.metadata, None
    if shape.type_name in {"string", "list", "map"}:
        size = len(value)
    elif shape.type_name in {"integer", "long", "float", "double"}:
        size = value
    if size is not None and not limits.get("min", size) <= size <= limits.get("max", size):
        yield f"{path} must be from {limits.get('min')} to {limits.get('max')}, got {size}"
    if limits.get("enum") and value not in limits["enum"]:
        yield f"{path} must be one of {limits['enum']}, got {value!r}"
    if limits.get("pattern") and not matches(limits["pattern"], value):
        yield f"{path} must match {limits['pattern']}, got {value!r}"


def matches(pattern: str, value: str) -> bool:
    """Match a model's pattern. Like Java, the models write characters beyond 16 bits as surrogate pairs."""
    pattern = pattern.replace(r"\uD800\uDC00-\uDBFF\uDFFF", r"\U00010000-\U0010FFFF")
    return regex.fullmatch(pattern, value) is not None


def read_parameters(response: Any, request: Any) -> tuple[Any, str, dict[str, Any]]:
    """The model of the requested operation, its protocol, and its parameters."""
    model = get_service_model(response.boto3_service_name)
    operation = model.operation_model(response._get_action())  # noqa: SLF001
    normalized = normalize_request(request)
    protocol = determine_request_protocol(model, normalized.content_type)
    if protocol.startswith("rest-"):
        body = json.loads(normalized.data or "{}") if protocol == "rest-json" else {}
        members = operation.input_shape.members if operation.input_shape else {}
        names = {member.serialization.get("name", name): name for name, member in members.items()}
        return operation, protocol, {names.get(name, name): item for name, item in body.items()}
    parser = PROTOCOL_PARSERS[protocol](operation, map_type=XFormedDict)
    parsed = parser.parse(
        {
            "method": normalized.method,
            "values": normalized.values,
            "headers": normalized.headers,
            "body": normalized.data,
            "url_path": normalized.path,
            "url_params": {},
        }
    )
    return operation, protocol, plain(parsed)


def plain(value: Any) -> Any:
    """Convert moto's dictionaries to plain ones, recursively."""
    if isinstance(value, XFormedDict):
        value = value.original_dict()
    if isinstance(value, dict):
        return {name: plain(item) for name, item in value.items()}
    return [plain(item) for item in value] if isinstance(value, list) else value


def error_response(protocol: str, problem: RejectedError) -> tuple[int, dict[str, str], str]:
    """Format an error response in a service's protocol."""
    if "json" in protocol:
        body = json.dumps({"__type": problem.code, "message": str(problem)})
        return 400, {"x-amzn-errortype": problem.code}, body
    error = f"<Error><Code>{problem.code}</Code><Message>{escape(str(problem))}</Message></Error>"
    if protocol == "ec2":
        return 400, {}, f"<Response><Errors>{error}</Errors><RequestID>1</RequestID></Response>"
    return 400, {}, f"<ErrorResponse>{error}<RequestId>1</RequestId></ErrorResponse>"


def check(response: Any, request: Any) -> tuple[int, dict[str, str], str] | None:
    """The error response if AWS would reject the request; otherwise None."""
    if response.service_name in NOT_CHECKED or not response._get_action():  # noqa: SLF001
        return None
    operation, protocol, parameters = read_parameters(response, request)
    shape = operation.input_shape
    if not shape:
        return None
    # In REST protocols, some required parameters are in the path.
    found = [
        each
        for each in problems(shape, parameters)
        if not (protocol.startswith("rest-") and re.fullmatch(r"\.\w+ is required", each))
    ]
    if found:
        return error_response(
            protocol, RejectedError("ValidationException", f"{operation.name}: {'; '.join(found)}")
        )
    try:
        for each in RULES.get(operation.name, []):
            each(parameters, response.current_account, response.region)
    except RejectedError as problem:
        return error_response(protocol, problem)
    except (
        RuntimeError
    ):  # another request has changed a dictionary of moto's; the client retries a status 500
        raise
    except Exception as problem:  # noqa: BLE001 - a bug in a rule; clients would retry a status 500
        return error_response(protocol, RejectedError("RuleFailed", f"{operation.name}: {problem!r}"))
    if operation.name in SLOW:
        time.sleep(SLOW_SECONDS)
    return None


def install(log: Callable[[Any, Any], None] = lambda *_: None) -> None:
    """Validate each request before moto handles it. `log` gets moto's response object and the request."""

    def dispatch(self: Any, request: Any, full_url: str, headers: Any) -> Any:
        self.setup_class(request, full_url, headers)
        log(self, request)
        return check(self, request) or self.call_action()

    BaseResponse._dispatch = dispatch  # noqa: SLF001


# Rules

type Rule = Callable[[dict[str, Any], str, str], None]
RULES: dict[str, list[Rule]] = {}


def rule(*operations: str) -> Callable[[Rule], Rule]:
    """Apply a rule to the requests for these operations."""

    def add(function: Rule) -> Rule:
        for operation in operations:
            RULES.setdefault(operation, []).append(function)
        return function

    return add


def has_internet_gateway(ec2: Any, vpc_id: str) -> bool:
    return any(gateway.vpc and gateway.vpc.id == vpc_id for gateway in ec2.internet_gateways.values())


def has_egress(ec2: Any, subnet_id: str) -> bool:
    """Whether hosts in a private subnet reach AWS services, through a NAT gateway or VPC endpoints."""
    vpc_id = ec2.get_subnet(subnet_id).vpc_id
    for table in ec2.route_tables.values():
        if subnet_id in {each.get("SubnetId") for each in table.associations}:
            routes = [route for route in table.routes if route.destination_cidr_block == "0.0.0.0/0"]
            if any(
                route.gateway or getattr(route.nat_gateway, "state", "") == "available" for route in routes
            ):
                return True
    endpoints = [each for each in ec2.vpc_end_points.values() if each.vpc_id == vpc_id]
    return any(each.vpc_endpoint_type == "Interface" and each.state != "deleted" for each in endpoints)


def require_egress(ec2: Any, subnet_ids: list[str]) -> None:
    for subnet_id in subnet_ids:
        if not has_egress(ec2, subnet_id):
            raise RejectedError("NoEgress", f"a host in {subnet_id} would reach neither its registry nor AWS")


@rule("CreateLoadBalancer")
def check_load_balancer(given: dict[str, Any], account: str, region: str) -> None:
    """Source: /elasticloadbalancing/latest/APIReference/API_CreateLoadBalancer.html (Name, InvalidSubnet)."""
    if given["Name"].startswith("internal-"):
        raise RejectedError(
            "ValidationError", f"The load balancer name '{given['Name']}' cannot begin with 'internal-'"
        )
    ec2 = ec2_backends[account][region]
    subnets = [ec2.get_subnet(subnet_id) for subnet_id in given["Subnets"]]
    if len({subnet.availability_zone for subnet in subnets}) < max(2, len(subnets)):
        raise RejectedError(
            "ValidationError", "At least two subnets in two different Availability Zones must be specified"
        )
    if given.get("Scheme") != "internal" and not has_internet_gateway(ec2, subnets[0].vpc_id):
        raise RejectedError("InvalidSubnet", f"VPC {subnets[0].vpc_id} has no internet gateway")


@rule("CreateNatGateway")
def check_nat_gateway(given: dict[str, Any], account: str, region: str) -> None:
    """Source: /vpc/latest/userguide/nat-gateway-troubleshooting.html (Gateway.NotAttached)."""
    ec2 = ec2_backends[account][region]
    vpc_id = ec2.get_subnet(given["SubnetId"]).vpc_id
    if not has_internet_gateway(ec2, vpc_id):
        raise RejectedError("Gateway.NotAttached", f"Network {vpc_id} has no Internet gateway attached")


@rule("CreateSecurityGroup")
def check_group_name(given: dict[str, Any], _: str, __: str) -> None:
    """Source: /AWSEC2/latest/APIReference/API_CreateSecurityGroup.html (GroupName)."""
    if given["GroupName"].startswith("sg-"):
        raise RejectedError("InvalidParameterValue", "Group names may not be in the form sg-*")


@rule("DeleteVpc")
def check_guardduty_group(given: dict[str, Any], account: str, region: str) -> None:
    """Source: /guardduty/latest/ug/using-iac-with-gdu-automated-agents-runtime-monitoring.html."""
    vpc_id = given["VpcId"]
    name = f"GuardDutyManagedSecurityGroup-{vpc_id}"
    if ec2_backends[account][region].get_security_group_by_name_or_id(name, vpc_id=vpc_id):
        raise RejectedError(
            "DependencyViolation", f"The vpc '{vpc_id}' has dependencies and cannot be deleted."
        )


@rule("CreateDocument")
def check_document(given: dict[str, Any], _: str, __: str) -> None:
    """Source: /systems-manager/latest/APIReference/API_CreateDocument.html (Name, Content). moto rejects duplicates."""
    if len(given["Content"].encode()) > 64 * 1024:
        raise RejectedError("MaxDocumentSizeExceeded", "The size limit of a document is 64 KB")
    if given["Name"].lower().startswith(("aws", "amazon", "amzn")):
        raise RejectedError("ValidationException", f"Document name {given['Name']} has a reserved prefix")


@rule("CreateFunction")
def check_function_name(given: dict[str, Any], account: str, region: str) -> None:
    """Source: /lambda/latest/api/API_CreateFunction.html (ResourceConflictException)."""
    if any(
        each.function_name == given["FunctionName"]
        for each in lambda_backends[account][region].list_functions()
    ):
        raise RejectedError("ResourceConflictException", f"Function already exist: {given['FunctionName']}")


@rule("CreateService")
def check_service_name(given: dict[str, Any], account: str, region: str) -> None:
    """Sources: /AmazonECS/latest/APIReference/API_CreateService.html (serviceName is unique in a cluster), and
    /cloud-map/latest/api/API_CreateService.html (ServiceAlreadyExists)."""
    if "serviceName" in given:
        key = f"{given.get('cluster', 'default').rpartition('/')[2]}:{given['serviceName']}"
        if getattr(ecs_backends[account][region].services.get(key), "status", "INACTIVE") != "INACTIVE":
            raise RejectedError("InvalidParameterException", "Creation of service was not idempotent.")
        return
    namespace = given.get("NamespaceId") or given.get("DnsConfig", {}).get("NamespaceId")
    for each in [*servicediscovery_backends[account][region].services.values()]:
        if each.name == given["Name"] and namespace in {
            each.namespace_id,
            (each.dns_config or {}).get("NamespaceId"),
        }:
            raise RejectedError("ServiceAlreadyExists", f"Service {each.name} already exists")


@rule("DeleteLoadBalancer")
def check_deletion_protection(given: dict[str, Any], account: str, region: str) -> None:
    """Source: /elasticloadbalancing/latest/APIReference/API_DeleteLoadBalancer.html. moto protects only instances."""
    balancer = elbv2_backends[account][region].load_balancers.get(given["LoadBalancerArn"])
    if balancer and str(balancer.attrs["deletion_protection.enabled"]).lower() == "true":
        raise RejectedError("OperationNotPermitted", f"{balancer.arn} has deletion protection enabled")


@rule("RunInstances", "CreateLaunchTemplate", "CreateLaunchTemplateVersion")
def check_user_data(given: dict[str, Any], _: str, __: str) -> None:
    """Source: /AWSEC2/latest/UserGuide/user-data.html (16 KB before base64 encoding)."""
    if len(given.get("LaunchTemplateData", given).get("UserData", "").rstrip("=")) * 3 // 4 > 16 * 1024:
        raise RejectedError("InvalidUserData.Malformed", "User data is limited to 16384 bytes")


@rule("CreateRole", "TagRole", "CreateInstanceProfile", "CreatePolicy")
def check_tags(given: dict[str, Any], _: str, __: str) -> None:
    """Source: /IAM/latest/UserGuide/id_tags.html (names are not case sensitive)."""
    names = [tag["Key"].lower() for tag in given.get("Tags", [])]
    if len(set(names)) < len(names):
        raise RejectedError(
            "InvalidInput", "Duplicate tag keys found. Please note that Tag keys are case insensitive."
        )


@rule("RunInstances")
def check_instance(given: dict[str, Any], account: str, region: str) -> None:
    """An instance launches without egress, but its SSM agent then hibernates. Source:
    /systems-manager/latest/userguide/troubleshooting-ssm-agent.html."""
    interfaces = given.get("NetworkInterfaces", [])
    subnets = [given.get("SubnetId"), *(each.get("SubnetId") for each in interfaces)]
    require_egress(ec2_backends[account][region], [subnet for subnet in subnets if subnet])


@rule("CreateAutoScalingGroup")
def check_group(given: dict[str, Any], account: str, region: str) -> None:
    """The same rule as for instances."""
    require_egress(ec2_backends[account][region], given["VPCZoneIdentifier"].split(","))


@rule("CreateNodegroup")
def check_node_group(given: dict[str, Any], account: str, region: str) -> None:
    """Source: /eks/latest/userguide/create-node-role.html, and network-reqs.html (access to the registry)."""
    require_egress(ec2_backends[account][region], given["subnets"])
    iam = iam_backends[account]["aws"]
    role = next(role for role in iam.get_roles() if role.arn == given["nodeRole"])
    principal = "ec2.amazonaws.com.cn" if region.startswith("cn-") else "ec2.amazonaws.com"
    if f'"{principal}"' not in role.assume_role_policy_document:
        raise RejectedError(
            "InvalidParameterException", f"{principal} was not found in the trust relationships"
        )
    if not any(arn.endswith("/AmazonEKSWorkerNodePolicy") for arn in role.managed_policies):
        raise RejectedError("InvalidParameterException", "the node role lacks AmazonEKSWorkerNodePolicy")


@rule("CreateNodegroup", "UpdateNodegroupConfig")
def check_node_group_size(given: dict[str, Any], _: str, __: str) -> None:
    """Source: https://github.com/hashicorp/terraform-provider-aws/issues/18310 (as of 2026-12)."""
    size = given.get("scalingConfig")
    if size and not size["minSize"] <= size["desiredSize"] <= size["maxSize"]:
        raise RejectedError(
            "InvalidParameterException", f"The desired size is not between minimum and maximum: {size}"
        )


@rule("ModifyLoadBalancerAttributes")
def check_access_logs(given: dict[str, Any], account: str, _: str) -> None:
    """Source: /elasticloadbalancing/latest/application/enable-access-logging.html (step 2)."""
    settings = {each["Key"]: each["Value"] for each in given["Attributes"]}
    if settings.get("access_logs.s3.enabled") == "true":
        bucket = s3_backends[account]["aws"].buckets.get(settings["access_logs.s3.bucket"])
        if bucket and "logdelivery.elasticloadbalancing" not in str(bucket.policy):
            raise RejectedError("InvalidConfigurationRequest", f"Access Denied for bucket: {bucket.name}")


@rule("CreateListener", "ModifyListener")
def check_listener(given: dict[str, Any], account: str, region: str) -> None:
    """Sources: /elasticloadbalancing/latest/APIReference/API_CreateListener.html (errors), and for the policy
    https://github.com/theopensystemslab/planx-new/pull/1051."""
    if given.get("Protocol") == "HTTP" and given.get("SslPolicy"):
        raise RejectedError("ValidationError", "An SSL policy cannot be specified for HTTP listeners")
    elb = elbv2_backends[account][region]
    for arn in filter(None, (each.get("TargetGroupArn") for each in given.get("DefaultActions", []))):
        others = [
            each for each in elb.load_balancers.values() if each.arn != given.get("LoadBalancerArn", each.arn)
        ]
        if any(
            arn in str(each.default_actions[0].data) for other in others for each in other.listeners.values()
        ):
            raise RejectedError("TargetGroupAssociationLimit", f"{arn} belongs to another load balancer")
    for each in given.get("Certificates", []):
        certificate = acm_backends[account][region]._certificates.get(each["CertificateArn"])  # noqa: SLF001
        if certificate and certificate.status != "ISSUED":
            raise RejectedError(
                "UnsupportedCertificate", f"The certificate {each['CertificateArn']} is not issued"
            )


FARGATE_MEMORY = {
    256: range(512, 2049, 512),
    512: range(1024, 4097, 1024),
    1024: range(2048, 8193, 1024),
    2048: range(4096, 16385, 1024),
    4096: range(8192, 30721, 1024),
    8192: range(16384, 61441, 4096),
    16384: range(32768, 122881, 8192),
}
HEALTH_CHECK = {"interval": (5, 300), "timeout": (2, 60), "retries": (1, 10), "startPeriod": (0, 300)}


@rule("RegisterTaskDefinition")
def check_task_definition(given: dict[str, Any], _: str, __: str) -> None:
    """Sources: /AmazonECS/latest/developerguide/fargate-tasks-services.html (task sizes),
    /AmazonECS/latest/developerguide/task_execution_IAM_role.html, and
    /AmazonECS/latest/APIReference/API_HealthCheck.html, API_ContainerDefinition.html (stopTimeout)."""
    if (
        len(json.dumps(given, separators=(",", ":"))) > 64 * 1024
    ):  # /general/latest/gr/ecs-service.html (quotas)
        raise RejectedError("ClientException", "Max allowed length is '65536' bytes.")
    if "FARGATE" not in given.get("requiresCompatibilities", []):
        return
    cpu, memory = int(given["cpu"]), int(given["memory"])
    if memory not in FARGATE_MEMORY.get(cpu, ()) or (cpu, memory) == (256, 1536):
        raise RejectedError("ClientException", "No Fargate configuration exists for given values")
    for container in given["containerDefinitions"]:
        needs_role = (
            container.get("secrets") or container.get("logConfiguration", {}).get("logDriver") == "awslogs"
        )
        if needs_role and not given.get("executionRoleArn"):
            raise RejectedError(
                "ClientException", "Fargate requires task definition to have execution role ARN"
            )
        check = container.get("healthCheck", {})
        for name, (minimum, maximum) in HEALTH_CHECK.items():
            if not minimum <= check.get(name, minimum) <= maximum:
                raise RejectedError(
                    "ClientException", f"healthCheck.{name} must be from {minimum} to {maximum}"
                )
        if container.get("stopTimeout", 0) > 120:
            raise RejectedError("ClientException", "stopTimeout must be at most 120 seconds on Fargate")


@rule("CreateService")
def check_service(given: dict[str, Any], account: str, region: str) -> None:
    """Sources: /AmazonECS/latest/APIReference/API_CreateService.html (launchType),
    /AmazonECS/latest/developerguide/service-rebalancing.html, and fargate-task-networking.html (registry access).
    A target group needs a listener: https://github.com/aws/aws-cdk/issues/1160."""
    if "taskDefinition" not in given:  # Cloud Map has an operation of the same name
        return
    if given.get("launchType") and given.get("capacityProviderStrategy"):
        raise RejectedError(
            "InvalidParameterException", "Specifying both a launch type and capacity provider strategy"
        )
    maximum = given.get("deploymentConfiguration", {}).get("maximumPercent", 200)
    if given.get("availabilityZoneRebalancing") == "ENABLED" and maximum <= 100:
        raise RejectedError(
            "InvalidParameterException", "Zone rebalancing needs a maximumPercent of more than 100"
        )
    elb = elbv2_backends[account][region]
    for each in given.get("loadBalancers", []):
        arn = each["targetGroupArn"]
        if not elb.target_groups[arn].load_balancer_arns:
            message = f"The target group with targetGroupArn {arn} does not have an associated load balancer."
            raise RejectedError("InvalidParameterException", message)
    subnets = given.get("networkConfiguration", {}).get("awsvpcConfiguration", {}).get("subnets", [])
    require_egress(ec2_backends[account][region], subnets)
    definition = ecs_backends[account][region].describe_task_definition(given["taskDefinition"])
    check_volumes(definition, subnets, account, region)


def check_volumes(definition: Any, subnets: list[str], account: str, region: str) -> None:
    """A task mounts a file system through the mount target in its zone.

    Source: /efs/latest/ug/mounting-fs-mount-cmd-dns-name.html.
    """
    ec2, efs = ec2_backends[account][region], efs_backends[account][region]
    for volume in definition.volumes:
        id_ = volume.get("efsVolumeConfiguration", {}).get("fileSystemId")
        targets = [each for each in efs.mount_targets_by_id.values() if each.file_system_id == id_]
        zones = {ec2.get_subnet(each.subnet_id).availability_zone for each in targets}
        if id_ and not {ec2.get_subnet(subnet).availability_zone for subnet in subnets} <= zones:
            raise RejectedError(
                "ResourceInitializationError", f"{id_} has no mount target in the zone of the task"
            )


@rule("CreateTargetGroup", "ModifyTargetGroup")
def check_target_group(given: dict[str, Any], _: str, __: str) -> None:
    """Source: /elasticloadbalancing/latest/application/target-group-health-checks.html (interval)."""
    interval = int(given.get("HealthCheckIntervalSeconds", 30))
    if int(given.get("HealthCheckTimeoutSeconds", 5)) >= interval:
        raise RejectedError("ValidationError", "Health check interval must be greater than the timeout.")
