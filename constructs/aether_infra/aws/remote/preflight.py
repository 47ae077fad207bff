"""Preflight checks for AWS."""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from functools import cached_property, partial
from ipaddress import ip_address, ip_network
from typing import Any, ClassVar, Final

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.formats import IP_ADDRESS
from aether_infra.aws.remote.access import AwsAccount
from aether_infra.aws.remote.cli import ARN_ACCOUNT, ARN_REGION, AWS, SESSION_PLUGIN, AwsCli
from aether_infra.aws.remote.credentials import AwsCredentials
from aether_infra.aws.remote.database import check_free_plan, check_orderable
from aether_infra.aws.remote.dns_checks import DnsChecks
from aether_infra.aws.remote.guardduty import find_guardduty_resources
from aether_infra.aws.remote.listener_checks import check_listener, find_rule_conflict
from aether_infra.aws.remote.lookups import list_lookups
from aether_infra.aws.remote.network_acls import check_network_acls
from aether_infra.aws.remote.requirement_checks import find_unmet
from aether_infra.aws.remote.route_checks import check_prefix_lists, check_subnets
from aether_infra.aws.remote.simulator import find_denied, find_principal
from aether_infra.cluster.requirement_format import Requirement
from aether_infra.cluster.tags import CLUSTER
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError, Executable
from aether_infra.remote.preflight import (
    Capacity,
    CheckResult,
    Location,
    Lookup,
    Obstacle,
    Preflight,
    ReadDataSources,
    Resource,
    StoredDatabase,
    Switch,
    Unmet,
    check_quota,
    recommend,
    require,
    tolerate_failure,
)

TAGGED_SOURCES: Final = {
    "aws_ebs_volumes": ("volume", "tags", "ids"),
    "aws_eips": ("IP address", "tags", "allocation_ids"),
    "aws_instances": ("instance", "instance_tags", "ids"),
    "aws_lbs": ("load balancer", "tags", "arns"),
    "aws_security_groups": ("security group", "tags", "ids"),
    "aws_vpcs": ("VPC", "tags", "ids"),
}
"""Data sources that list resources by tag, each with a label, its tag argument and its result attribute. The tagging
API is unsuitable because it also lists deleted resources."""
STORE_BUNDLE: Final = "s3:PutBucketVersioning s3:PutObject"


class AwsPreflight(Preflight[AwsConfig]):
    """Checks for AWS. The provider and the AWS CLI share their credentials."""

    listener_rule_type = "aws_lb_listener_rule"
    credentials = AwsCredentials()
    token_executable = AWS
    switches: ClassVar = {
        "aws_db_instance": Switch("deletion_protection", lambda _: False, ("instance_class",)),
        "aws_ecr_repository": Switch("force_delete", lambda _: True, ("name",)),
        "aws_instance": Switch("disable_api_termination", lambda _: False, ("ami", "instance_type")),
        "aws_lb": Switch("enable_deletion_protection", lambda _: False, ("subnets",)),
        "aws_s3_bucket": Switch("force_destroy", lambda _: True),
    }
    access_keys: ClassVar = {"eks": ("authorized_cidrs",), "fargate": ("execute_command",)}
    default_variables: ClassVar = {"region": ("AWS_REGION", "AWS_DEFAULT_REGION")}
    rejects_duplicates = False  # VPC names are not unique
    permissions: ClassVar = {
        "always": "iam:CreateRole iam:PassRole iam:CreateServiceLinkedRole ec2:CreateSecurityGroup "
        "ecr:CreateRepository logs:CreateLogGroup",
        "ec2": f"ec2:RunInstances lambda:CreateFunction secretsmanager:CreateSecret {STORE_BUNDLE}",
        "eks": "eks:CreateCluster",
        "fargate": f"ecs:CreateService lambda:CreateFunction secretsmanager:CreateSecret {STORE_BUNDLE}",
    }

    @cached_property
    def aws(self) -> AwsCli:
        """The AWS CLI."""
        return AwsCli(DeployedCluster.of(self.section))

    def executables(self) -> list[Executable]:
        """List the AWS CLI."""
        return [AWS]

    def tunnel_executables(self) -> list[Executable]:
        """List the Session Manager plugin. Fargate has no tunnel without ECS Exec."""
        return [SESSION_PLUGIN] if self.section.on_vms or self.section.execute_command else []

    def tunnels_to_api(self) -> bool:
        """Commands also use the tunnel to bypass a WAF, or if the management URL admits nobody."""
        return not self._has_management_url or bool(self.section.waf_acl_arn)

    @property
    def _has_management_url(self) -> bool:
        listeners = self.section.shared_listeners
        return any(each.key == "management_cidrs" and not each.admits_nobody for each in listeners)

    def check_route(self) -> CheckResult:
        """On Fargate, `management_cidrs` is an alternative to ECS Exec, unless there is a manager to reach."""
        section = self.section
        result = super().check_route()
        is_direct = self._has_management_url and not (section.in_kubernetes or section.has_manager)
        return CheckResult(result.name) if is_direct else result

    def needed_permissions(self) -> list[str]:
        """Leave out the permissions to create what the file passes as existing. An existing listener needs a rule."""
        section = self.section
        existing = {
            "iam:CreateRole": section.has_keys_for(section.role_keys),
            "ec2:CreateSecurityGroup": section.has_keys_for(section.group_keys),
            "ecr:CreateRepository": section.ecr_repository_arn,
            "s3:PutBucketVersioning": section.bundle_bucket,
        }
        needed = [each for each in super().needed_permissions() if not existing.get(each)]
        if self._list_bucket_remedies():
            needed.append("s3:CreateBucket")
        if section.in_kubernetes and section.certificate_names and section.keeps_validation_records:
            needed.append("lambda:CreateFunction")
        if section.has_database:
            needed.append("rds:CreateDBInstance")
        return [*needed, "elasticloadbalancing:CreateRule"] if section.shares_load_balancer else needed

    def advise_on_permissions(self, missing: Sequence[str]) -> str:
        """Say how to deploy in an account that may create no bucket."""
        if "s3:CreateBucket" not in missing:
            return ""
        return f"To create no bucket, set {', and '.join(self._list_bucket_remedies())} in [cloud.aws]"

    def _list_bucket_remedies(self) -> list[str]:
        """For each bucket that the stack creates, the settings that avoid it."""
        section = self.section
        is_created = {
            "bundle_bucket": not (section.in_kubernetes or section.bundle_bucket),
            "access_logs_bucket or access_logs = false": section.client_networks
            and section.access_logs
            and not section.access_logs_bucket,
        }
        return [remedy for remedy, applies in is_created.items() if applies]

    def locate(self, read_data_sources: ReadDataSources, _: DeployedCluster) -> Location:
        """Query the caller's account."""
        [caller] = read_data_sources({"aws_caller_identity": {}})["aws_caller_identity"]
        return {"AWS account": caller["account_id"], "region": self.section.region}

    def read_location(self, deployed: DeployedCluster) -> Location:
        """Read the account and the region from the ARNs."""
        return {
            "AWS account": deployed.id_part("arn", ARN_ACCOUNT),
            "region": deployed.id_part("arn", ARN_REGION),
        }

    def find_resources(self, read_data_sources: ReadDataSources) -> Iterator[Resource]:
        """Query through the stack's own provider, so that `deploy` does not need the AWS CLI."""
        tags = {CLUSTER: self.name}
        found = read_data_sources({type_: {name: tags} for type_, (_, name, _) in TAGGED_SOURCES.items()})
        for type_, (kind, _, attribute) in TAGGED_SOURCES.items():
            yield from (Resource(kind, id_) for id_ in found[type_][0].get(attribute) or ())

    def list_databases(self, deployed: DeployedCluster) -> list[StoredDatabase]:
        """Read the RDS instances. The state, not the file, decides whether one leaves a snapshot."""
        return [
            StoredDatabase(
                each["identifier"], None if each["skip_final_snapshot"] else each["final_snapshot_identifier"]
            )
            for each in deployed.find("aws_db_instance")
        ]

    def find_obstacles(self, deployed: DeployedCluster) -> Iterator[Obstacle]:
        """Search only a VPC that the state has created. An existing one is a data source, and keeps its monitoring."""
        for vpc in deployed.find("aws_vpc"):
            aws = AwsCli(deployed)
            AwsAccount(aws).verify_account()
            yield from find_guardduty_resources(aws, vpc["id"])

    def list_lookups(self) -> Iterator[Lookup]:
        """List the existing resources that the configuration names."""
        return list_lookups(self.section, self.aws)

    def check_account(self) -> Iterator[CheckResult]:
        """Query the caller, the DNS zones, the certificates, the quotas, the database and the EKS versions."""
        section = self.section
        aws = self.aws
        yield CheckResult(aws("sts get-caller-identity")["Arn"])
        yield from DnsChecks(section, aws).run()
        if section.kms_key_arn and section.compute != "fargate":
            yield from tolerate_failure("service-linked role of Auto Scaling", self._check_linked_role)
        yield from self._check_quotas()
        if section.has_database:
            yield from tolerate_failure("class of the database", partial(check_orderable, aws, section))
            if self._has_free_plan:
                yield check_free_plan(section)
        yield from tolerate_failure("Kubernetes version", partial(self.check_version, self._list_versions))
        if vpc_id := section.vpc_id:
            yield from tolerate_failure(f"DNS servers of {vpc_id}", partial(self._check_dns_servers, vpc_id))
            yield from tolerate_failure(f"routes of {vpc_id}", partial(check_subnets, aws, section))
            yield from tolerate_failure(
                f"network ACLs of {vpc_id}", partial(check_network_acls, aws, section)
            )
        if section.shares_load_balancer:
            yield from tolerate_failure("listener", partial(check_listener, aws, section))
        yield from tolerate_failure("prefix lists", partial(check_prefix_lists, aws, section))

    def _check_linked_role(self) -> Iterator[CheckResult]:
        roles = self.aws("iam list-roles --path-prefix /aws-service-role/autoscaling.amazonaws.com/")["Roles"]
        fix = "aws iam create-service-linked-role --aws-service-name autoscaling.amazonaws.com"
        yield require("service-linked role of Auto Scaling", roles, fix)

    def _check_dns_servers(self, vpc_id: str) -> Iterator[CheckResult]:
        """Custom DNS servers are only a warning, because they may forward to the VPC's resolver."""
        name = f"DNS servers of {vpc_id}"
        [vpc] = self.aws("ec2 describe-vpcs --vpc-ids", vpc_id)["Vpcs"]
        if vpc["DhcpOptionsId"] == "default":  # The VPC has no DHCP options.
            yield CheckResult(name)
            return
        [options] = self.aws("ec2 describe-dhcp-options --dhcp-options-ids", vpc["DhcpOptionsId"])[
            "DhcpOptions"
        ]
        values = {each["Key"]: each["Values"] for each in options["DhcpConfigurations"]}
        servers = [each["Value"] for each in values.get("domain-name-servers", ())]
        resolver = {"AmazonProvidedDNS", "169.254.169.253", str(ip_network(vpc["CidrBlock"])[2])}
        fix = "custom servers must forward the zones `internal` and `amazonaws.com` to the VPC's resolver"
        yield recommend(name, resolver.intersection(servers), fix)
        if custom := [each for each in servers if each not in resolver and IP_ADDRESS.accepts(each)]:
            yield self._check_dns_rules(custom, vpc["CidrBlock"])

    def _check_dns_rules(self, servers: list[str], vpc_cidr: str) -> CheckResult:
        """The nodes can reach the VPC's primary range and `egress_cidrs`, but the manager can reach neither."""
        section = self.section
        has_own_group = section.has_manager and not section.in_kubernetes
        ranges = [] if has_own_group else [ip_network(each) for each in (vpc_cidr, *section.egress_cidrs)]
        blocked = [
            server
            for server in servers
            if server not in section.dns_servers and not any(ip_address(server) in each for each in ranges)
        ]
        fix = (
            f"the cluster's security groups block queries to {', '.join(blocked)}. "
            f"Set {section.path('dns_servers')} = {json.dumps(servers)}"
        )
        return recommend("egress for DNS queries", not blocked, fix)

    def _check_quotas(self) -> Iterator[CheckResult]:
        if tasks := self._tasks():
            yield from self._check_quota(
                "Fargate vCPUs", ("fargate", "L-3032A538"), tasks, lambda cpu: int(cpu) / 1024
            )
        if instances := self._instances():
            yield from tolerate_failure("instance types", partial(self._check_instances, instances))
        if addresses := [Capacity(1) for _ in self.resources("aws_eip")]:
            yield from self._check_quota("Elastic IPs", ("ec2", "L-0263D0A3"), addresses, int)

    def _check_quota(
        self, name: str, codes: tuple[str, str], groups: list[Capacity], usage: Callable[[Any], float]
    ) -> Iterator[CheckResult]:
        """`codes` are those of the service and of its quota."""
        return tolerate_failure(
            f"quota of {name}", lambda: [check_quota(name, self._quota(*codes), groups, usage)]
        )

    def _quota(self, service: str, code: str) -> float:
        found = self.aws(f"service-quotas get-service-quota --service-code {service} --quota-code {code}")
        return float(found["Quota"]["Value"])

    def _tasks(self) -> list[Capacity]:
        groups = []
        for service in self.resources("aws_ecs_service"):
            cpu = self.referenced(service["task_definition"])["cpu"]
            groups += self.workers(cpu) if service["name"].endswith("workers") else [Capacity(cpu)]
        return groups

    def _instances(self) -> list[Capacity]:
        groups = [Capacity(each["instance_type"]) for each in self.resources("aws_instance")]
        groups += self.workers(groups[0].size) if groups else []
        for group in self.resources("aws_eks_node_group"):
            if group.get("capacity_type") != "SPOT":
                [type_, *_] = group.get("instance_types") or [
                    self.referenced(group["launch_template"]["id"])["instance_type"]
                ]
                size = group["scaling_config"]["desired_size"]
                maximum = group["scaling_config"]["max_size"]
                # An expression is another zone's share of the node pool. The first group has the pool's maximum.
                if isinstance(size, str):
                    size = int(re.findall(r"\d+", size)[-1])
                    maximum = 0
                groups.append(Capacity(type_, size, maximum))
        return groups

    def _check_instances(self, groups: list[Capacity]) -> Iterator[CheckResult]:
        names = sorted({group.size for group in groups})
        found = self.aws("ec2 describe-instance-types --instance-types", *names)["InstanceTypes"]
        types = {each["InstanceType"]: each for each in found}
        # The other instance families have separate quotas.
        standard = [group for group in groups if re.match(r"[acdhimrtz]\d", group.size)]
        yield from self._check_quota(
            "on-demand vCPUs",
            ("ec2", "L-1216C47A"),
            standard,
            lambda name: types[name]["VCpuInfo"]["DefaultVCpus"],
        )
        if self._has_free_plan:
            for name in names:
                fix = "the Free plan cannot launch it. Upgrade the account to the paid plan"
                yield require(f"instance type {name}", types[name]["FreeTierEligible"], fix)

    @cached_property
    def _has_free_plan(self) -> bool:
        with suppress(AccessError):  # accounts from before July 2025 have no plan
            return bool(
                self.aws("freetier get-account-plan-state", region="us-east-1")["accountPlanType"] == "FREE"
            )
        return False

    def _list_versions(self) -> list[str]:
        supported = {"STANDARD_SUPPORT"}
        if self.section.extended_support:
            supported.add("EXTENDED_SUPPORT")
        versions = self.aws("eks describe-cluster-versions")["clusterVersions"]
        return [each["clusterVersion"] for each in versions if each["versionStatus"] in supported]

    def find_unmet(self, requirements: Sequence[Requirement]) -> Unmet:
        """Read the rules of the groups, and simulate the policies of the roles."""
        return find_unmet(self.aws, requirements)

    def find_rule_conflict(self, own_id: str | None, priority: int | None) -> str:
        """Read the rules of `listener_arn`."""
        return find_rule_conflict(self.aws, self.section, own_id, priority)

    def find_granted(self, permissions: list[str]) -> list[str]:
        """Simulate the caller's policies."""
        denied = find_denied(self.aws, find_principal(self.aws), {"Action": permissions, "Resource": ["*"]})
        return [each for each in permissions if each not in denied]
