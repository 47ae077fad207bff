"""An AWS emulator for Terraform, based on moto's server. Usage: `python emulator.py PORT`.

moto drops some arguments and lacks some operations. The patches here store and return what the provider sent, so that a
second plan is empty. Each patch's docstring describes moto's behavior without it.
"""

import gc
import inspect
import json
import os
import sys
import threading
import time
from typing import Any
from uuid import uuid4

import xmltodict
from moto.applicationautoscaling.responses import ApplicationAutoScalingResponse
from moto.autoscaling.models import AutoScalingBackend
from moto.autoscaling.responses import AutoScalingResponse
from moto.awslambda.models import LambdaFunction
from moto.core.responses import ActionResult
from moto.ec2.models.elastic_network_interfaces import NetworkInterface
from moto.ec2.models.security_groups import SecurityGroupRule
from moto.ec2.responses.instances import InstanceResponse
from moto.ec2.responses.launch_templates import LaunchTemplates
from moto.ec2.responses.monitoring import Monitoring
from moto.ecs.responses import EC2ContainerServiceResponse
from moto.efs.exceptions import FileSystemNotFound
from moto.efs.responses import EFSResponse
from moto.elbv2.models import ELBv2Backend
from moto.iam.access_control import IAMPolicy, PermissionResult
from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
from moto.route53 import models as route53
from moto.s3.models import FakeBucket
from moto.s3.responses import S3Response
from moto.servicediscovery.models import ServiceDiscoveryBackend
from werkzeug.serving import run_simple

from fake_aws import (
    associations,
    call_log,
    certificates,
    databases,
    deployer,
    eks,
    instances,
    rules,
    runtime,
    simulator,
    tasks,
    traffic,
)
from fake_aws.cbor_protocol import with_cbor
from fake_aws.faults import with_fault_api
from fake_aws.retries import Replay


def remember_scaling_tags() -> None:
    """Application Auto Scaling forgets the tags of a target."""
    tags: dict[str, dict[str, str]] = {}
    register = ApplicationAutoScalingResponse.register_scalable_target

    def register_scalable_target(self: Any) -> str:
        response: str = register(self)
        tags.setdefault(json.loads(response)["ScalableTargetARN"], {}).update(self._get_param("Tags") or {})
        return response

    def list_tags_for_resource(self: Any) -> str:
        return json.dumps({"Tags": tags.get(self._get_param("ResourceARN"), {})})

    def tag_resource(self: Any) -> str:
        tags.setdefault(self._get_param("ResourceARN"), {}).update(self._get_param("Tags"))
        return "{}"

    def untag_resource(self: Any) -> str:
        for name in self._get_param("TagKeys"):
            tags[self._get_param("ResourceARN")].pop(name, None)
        return "{}"

    ApplicationAutoScalingResponse.register_scalable_target = register_scalable_target
    ApplicationAutoScalingResponse.tag_resource = tag_resource
    ApplicationAutoScalingResponse.untag_resource = untag_resource
    ApplicationAutoScalingResponse.list_tags_for_resource = list_tags_for_resource


def remember_service_settings() -> None:
    """ECS forgets these arguments of a new service."""
    settings = {
        "availabilityZoneRebalancing": "availability_zone_rebalancing",
        "capacityProviderStrategy": "capacity_provider_strategy",
        "deploymentConfiguration": "deployment_configuration",
        "enableECSManagedTags": "enable_ecs_managed_tags",
        "enableExecuteCommand": "enable_execute_command",
        "healthCheckGracePeriodSeconds": "health_check_grace_period_seconds",
    }
    create = EC2ContainerServiceResponse.create_service

    def create_service(self: Any) -> ActionResult:
        response: ActionResult = create(self)
        for parameter, attribute in settings.items():
            value = self._get_param(parameter)
            if value is not None:
                setattr(response.result["service"], attribute, value)
        return response

    EC2ContainerServiceResponse.create_service = create_service


def remember_function_logging() -> None:
    """Lambda forgets the log group of a function."""
    start, describe = LambdaFunction.__init__, LambdaFunction.get_configuration

    def __init__(self: Any, *arguments: Any, spec: dict[str, Any], **others: Any) -> None:  # noqa: N807
        start(self, *arguments, spec=spec, **others)
        self.logging_config = spec.get("LoggingConfig")

    def get_configuration(self: Any, on_create: bool = False) -> dict[str, Any]:  # noqa: FBT001, FBT002
        return describe(self, on_create) | (
            {"LoggingConfig": self.logging_config} if self.logging_config else {}
        )

    LambdaFunction.__init__ = __init__
    LambdaFunction.get_configuration = get_configuration


def show_descriptions_of_group_rules() -> None:
    """EC2 returns the description of a CIDR rule, but not of a rule that references a group or a prefix list."""
    create = SecurityGroupRule.__init__

    def create_rule(self: Any, *arguments: Any, **settings: Any) -> None:
        create(self, *arguments, **settings)
        given = inspect.signature(create).bind(self, *arguments, **settings).arguments
        self.prefix_list = given.get("prefix_list_id") or {}

    def description(self: Any) -> str | None:
        return (self.ip_range or self.source_group or self.prefix_list).get("Description")

    SecurityGroupRule.__init__ = create_rule
    SecurityGroupRule.description = property(description)


def hide_empty_associations() -> None:
    """EC2 returns an empty association for every network interface, which the provider reads as a public address."""
    association = NetworkInterface.association.fget

    NetworkInterface.association = property(lambda self: association(self) or None)


def remember_instance_settings() -> None:
    """EC2 drops an instance's maintenance options and termination protection, and omits its security groups."""
    run = InstanceResponse.run_instances

    def run_instances(self: Any) -> ActionResult:
        response: ActionResult = run(self)
        for instance in response.result.instances:
            instance.maintenance_options = self._get_param("MaintenanceOptions", {"AutoRecovery": "default"})
            instance.disable_api_termination = self._get_param("DisableApiTermination") in {True, "true"}
            instance.security_groups = instance.security_groups or list(instance.nics[0].group_set)
        return response

    InstanceResponse.run_instances = run_instances


def prefix_zone_ids() -> None:
    """Route 53 generates zone ids without the leading Z that `aether.toml` requires."""
    create = route53.create_route53_zone_id

    route53.create_route53_zone_id = lambda **given: f"Z{create(**given)[1:]}"


def separate_launch_template_tags() -> None:
    """EC2 returns a launch template's own tags among the tags for its instances."""
    create = LaunchTemplates.create_launch_template

    def create_launch_template(self: Any) -> ActionResult:
        response: ActionResult = create(self)
        template = self.ec2_backend.get_launch_template(response.result["LaunchTemplate"]["LaunchTemplateId"])
        data = template.default_version().data
        given = data.get("TagSpecifications", [])
        data["TagSpecifications"] = [each for each in given if each["ResourceType"] != "launch-template"]
        return response

    LaunchTemplates.create_launch_template = create_launch_template


def remember_group_settings() -> None:
    """Auto Scaling drops a group's instance warmup, and misreports a policy as disabled and predictive."""
    create, put = AutoScalingResponse.create_auto_scaling_group, AutoScalingBackend.put_scaling_policy

    def create_auto_scaling_group(self: Any) -> Any:
        response = create(self)
        group = self.autoscaling_backend.autoscaling_groups[self._get_param("AutoScalingGroupName")]
        group.default_instance_warmup = self._get_int_param("DefaultInstanceWarmup")
        return response

    def put_scaling_policy(self: Any, **given: Any) -> Any:
        policy = put(self, **given)
        policy.enabled = True
        policy.predictive_scaling_configuration = policy.predictive_scaling_configuration or None
        return policy

    AutoScalingResponse.create_auto_scaling_group = create_auto_scaling_group
    AutoScalingBackend.put_scaling_policy = put_scaling_policy


def refresh_instances() -> None:
    """Auto Scaling lacks StartInstanceRefresh. The provider does not wait for its result."""
    AutoScalingResponse.start_instance_refresh = lambda _: ActionResult({"InstanceRefreshId": str(uuid4())})


def monitor_instances() -> None:
    """EC2 lacks MonitorInstances and UnmonitorInstances."""

    def switch(self: Any, state: str) -> ActionResult:
        instances = self.ec2_backend.get_multi_instances_by_id(self._get_param("InstanceIds", []))
        for instance in instances:
            instance.monitoring_state = state
        monitored = [{"InstanceId": instance.id, "Monitoring": {"State": state}} for instance in instances]
        return ActionResult({"InstanceMonitorings": monitored})

    Monitoring.monitor_instances = lambda self: switch(self, "enabled")
    Monitoring.unmonitor_instances = lambda self: switch(self, "disabled")


def keep_backup_policies() -> None:
    """EFS lacks PutBackupPolicy."""
    policies: dict[str, dict[str, str]] = {}

    def respond(self: Any) -> tuple[str, dict[str, str]]:
        identity = self._get_param("FileSystemId")
        if identity not in self.efs_backend.file_systems_by_id:
            raise FileSystemNotFound(identity)
        policy = policies[identity]
        return json.dumps({"BackupPolicy": policy}), {"Content-Type": "application/json"}

    def put_backup_policy(self: Any) -> tuple[str, dict[str, str]]:
        policies[self._get_param("FileSystemId")] = self._get_param("BackupPolicy")
        return respond(self)

    EFSResponse.put_backup_policy = put_backup_policy
    EFSResponse.describe_backup_policy = respond


def delete_file_system_policies() -> None:
    """EFS lacks DeleteFileSystemPolicy."""

    def delete(self: Any) -> tuple[str, dict[str, str]]:
        self.efs_backend.file_systems_by_id[self._get_param("FileSystemId")].file_system_policy = None
        return "{}", {"Content-Type": "application/json"}

    EFSResponse.delete_file_system_policy = delete


def keep_tls_out_of_http_listeners() -> None:
    """An HTTP listener gets a TLS policy and keeps its certificate. According to botocore's model, it has neither."""

    def without_tls(method: Any) -> Any:
        def call(self: Any, *arguments: Any, **named: Any) -> Any:
            listener = method(self, *arguments, **named)
            if listener.protocol == "HTTP":
                listener.ssl_policy, listener.certificate, listener.certificates = None, None, []
            return listener

        return call

    ELBv2Backend.create_listener = without_tls(ELBv2Backend.create_listener)
    ELBv2Backend.modify_listener = without_tls(ELBv2Backend.modify_listener)


def remember_bucket_tags() -> None:
    """S3 drops the tags in a CreateBucket request, which is where version 6 of the provider sends them."""
    put = S3Response._bucket_response_put  # noqa: SLF001

    def put_bucket(self: Any, request: Any, name: str, query: dict[str, Any]) -> Any:
        response = put(self, request, name, query)
        if not query and self.body:
            configuration = xmltodict.parse(self.body, force_list=["Tag"])["CreateBucketConfiguration"]
            tags = (configuration.get("Tags") or {}).get("Tag", [])
            self.backend.put_bucket_tagging(name, {tag["Key"]: tag["Value"] for tag in tags})
        return response

    S3Response._bucket_response_put = put_bucket  # noqa: SLF001


def assume_tls() -> None:
    """S3 ignores the conditions of a bucket policy, so one that denies plain HTTP denies everything.

    The emulator's plain HTTP stands for the TLS with which the provider reaches AWS.
    """

    def get_permission(self: Any, action: str, resource: str) -> Any:
        statements = json.loads(self.policy or "{}").get("Statement", [])
        others = [each for each in statements if "aws:SecureTransport" not in str(each.get("Condition"))]
        if not others:
            return PermissionResult.NEUTRAL
        return IAMPolicy(json.dumps({"Statement": others})).is_action_permitted(action, resource)

    FakeBucket.get_permission = get_permission


def allow_several_namespaces() -> None:
    """Cloud Map rejects a second namespace in a VPC. AWS rejects only a second private zone with the same name.

    Source: https://docs.aws.amazon.com/Route53/latest/APIReference/API_CreateHostedZone.html (ConflictingDomainExists).
    """
    create = ServiceDiscoveryBackend.create_private_dns_namespace

    def create_namespace(self: Any, *, name: str, vpc: str, **others: Any) -> str:
        return create(self, name=name, vpc=f"{vpc}/{name}", **others)  # moto only compares this value.

    ServiceDiscoveryBackend.create_private_dns_namespace = create_namespace


def exit_with_parent(parent: int) -> None:
    while os.getppid() == parent:
        time.sleep(1)
    os._exit(0)


if __name__ == "__main__":
    gc.set_threshold(50_000, 20, 20)  # Every full collection visits all of moto's and botocore's models.
    threading.Thread(target=exit_with_parent, args=[os.getppid()], daemon=True).start()
    remember_bucket_tags()
    assume_tls()
    remember_scaling_tags()
    remember_service_settings()
    remember_function_logging()
    show_descriptions_of_group_rules()
    hide_empty_associations()
    prefix_zone_ids()
    separate_launch_template_tags()
    remember_instance_settings()
    remember_group_settings()
    refresh_instances()
    monitor_instances()
    keep_backup_policies()
    delete_file_system_policies()
    keep_tls_out_of_http_listeners()
    allow_several_namespaces()
    associations.install()
    certificates.install()
    databases.install()
    deployer.install()
    eks.install()
    instances.install()
    simulator.install()
    tasks.install()
    rules.install(call_log.log_call)
    runtime.install(f"http://127.0.0.1:{sys.argv[1]}")
    traffic.install()
    os.environ.setdefault("MOTO_PORT", sys.argv[1])
    application = Replay(with_cbor(call_log.with_s3_log(DomainDispatcherApplication(create_backend_app))))
    application = with_fault_api(application, tasks.describe_nodes, instances.describe_nodes)
    run_simple("127.0.0.1", int(sys.argv[1]), application, threaded=True)
