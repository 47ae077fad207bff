"""The keys of `[cloud.aws]`, and the values that follow from them."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final, Literal, Self

from attrs import evolve, frozen

from aether_infra.aws.database_settings import (
    VARIABLES,
    DatabaseConfig,
    complete_datasource,
    estimate_connections,
    has_own_ca,
    read_root_certificates,
)
from aether_infra.aws.formats import (
    BUNDLE_BUCKET,
    GRANT,
    GROUP_ID,
    IAM_PATH,
    INSTANCE_TYPE,
    IP_ADDRESS,
    LISTENER_ARN,
    REPOSITORY_ARN,
    ROLE_ARN,
    ZONE,
    arn,
    resource_id,
)
from aether_infra.aws.host_names import ADDITIONAL_NAME, ZONE_ID, validated_name
from aether_infra.aws.lifecycle import LIFECYCLE
from aether_infra.aws.limits import CERTIFICATES, MAX_RULE_PRIORITY, MIN_ZONES
from aether_infra.aws.regions import (
    CONTAINERLESS_ZONES,
    PARTITION_PATTERN,
    REGION_PATTERN,
    REGIONS,
    ecr_host_pattern,
    zone_ids,
)
from aether_infra.aws.rotation import ROTATION_HINT, ROTATION_PROBLEM, is_rotated_by_rds
from aether_infra.aws.sizes import (
    FARGATE_SIZES,
    MAX_TASK_CPU,
    MAX_TASK_MIB,
    default_system_type,
    instance_memory_mib,
    instance_vcpus,
    is_arm,
)
from aether_infra.cluster.memory import memory_for_heap
from aether_infra.cluster.networks import ANYWHERE, NOBODY, is_private
from aether_infra.config.checks import choice, list_of, network, number, number_or_list, string, table_of
from aether_infra.config.cloud import KUBERNETES_VERSION, container_image
from aether_infra.config.cluster_facts import Exposure, Listener
from aether_infra.config.keys import defaults_of, key, keys_that_configure
from aether_infra.config.problems import show
from aether_infra.config.registry_login import RegistryLogin
from aether_infra.config.section import Architecture, CloudSection
from aether_infra.errors import Problem
from aether_infra.kubernetes.allocatable import pod_memory_mib, pod_millicores

LOAD_BALANCER: Final = "a load balancer"
DEFAULT_ZONES: Final = 3
MAX_ZONES: Final = 8

AUTOSCALER_VERSIONS: Final = ("1.30.7", "1.31.5", "1.32.7", "1.33.6", "1.34.5", "1.35.2", "1.36.1", "1.37.0")
"""Newest version of the cluster autoscaler for each Kubernetes version. Source: https://github.com/kubernetes/autoscaler/releases
(as of 2026-11)."""

MAX_DNS_SERVERS: Final = 4
"""Source: https://docs.aws.amazon.com/vpc/latest/userguide/DHCPOptionSetConcepts.html (as of 2027-01)."""

LOG_RETENTION_DAYS: Final = """
1 3 5 7 14 30 60 90 120 150 180 365 400 545 731 1096 1827 2192 2557 2922 3288 3653
"""
"""Source: https://docs.aws.amazon.com/AmazonCloudWatchLogs/latest/APIReference/API_PutRetentionPolicy.html
(as of 2026-11)."""

type NodeOs = Literal["al2023", "bottlerocket"]
type ContainerInsights = Literal["enabled", "enhanced", "disabled"]


@frozen(kw_only=True)
class AwsTable(CloudSection):
    """The table as the rules in `aws/rules/` see it. Other code uses `AwsConfig`."""

    cloud: ClassVar = "aws"
    kubernetes: ClassVar = "eks"
    icons: ClassVar = {
        "cloud": "aws/aws.png",
        "fargate": "aws/compute/fargate.png",
        "ec2": "aws/compute/ec2-instance.png",
        "eks": "aws/compute/elastic-kubernetes-service.png",
        "load_balancer": "aws/network/elb-application-load-balancer.png",
        "registry": "aws/compute/ec2-container-registry.png",
        "secret_store": "aws/security/secrets-manager.png",
        "logs": "aws/management/cloudwatch-logs.png",
        "dns": "aws/network/route-53.png",
    }
    machine_type_key: ClassVar = "instance_type"
    credentials: ClassVar = "run aws login, or set AWS_PROFILE or AWS_ACCESS_KEY_ID"
    registry_login: ClassVar = RegistryLogin(command="aws ecr get-login-password --region {3}", user="AWS")
    certificate_keys: ClassVar = dict.fromkeys(("fargate", "eks", "ec2"), "certificate_arn")
    lifecycle: ClassVar = LIFECYCLE
    encrypts_management: ClassVar = True
    manager_uses_vm: ClassVar = False
    unsupported_keys: ClassVar = {
        "cloud.scaling.scale_in_cooldown_seconds": "ec2",
        "cloud.scaling.scale_out_cooldown_seconds": "ec2",
        "cloud.shutdown.dns_ttl_seconds": "eks",
    }
    replacements: ClassVar = {
        "iam_path": "use role_path",
        "location": "use region",
        "machine_type": "use instance_type",
        "profile": "set the environment variable AWS_PROFILE",
    }
    ignored_if_unused: ClassVar = ("instance_type", "cpu", "memory_mib")
    log_retention: ClassVar = choice(*map(int, LOG_RETENTION_DAYS.split()))
    secret_reference: ClassVar = string(
        rf"arn:{PARTITION_PATTERN}:(?:secretsmanager:[a-z0-9-]+:\d{{12}}:secret:[\w/+=.@-]+(?::[^:\s]*){{0,3}}"
        rf"|ssm:[a-z0-9-]+:\d{{12}}:parameter/[\w./-]+)",
        "the ARN of a Secrets Manager secret or an SSM parameter",
        "arn:aws:secretsmanager:REGION:ACCOUNT:secret:NAME",
        secret=True,
    )
    # https://docs.aws.amazon.com/tag-editor/latest/userguide/best-practices-and-strats.html (as of 2026-11)
    tag_key: ClassVar = string(
        r"(?!(?i:aws:))[\w +\-=.:/@]{1,128}",
        "1 to 128 letters, digits, spaces and +-=._:/@ that do not start with aws:",
        any_language=True,
    )
    tags_ignore_case: ClassVar = True  # IAM ignores case.
    tag_value: ClassVar = string(
        r"[\w +\-=.:/@]{0,256}", "at most 256 letters, digits, spaces and +-=._:/@", any_language=True
    )

    compute: Literal["fargate", "eks", "ec2"] = key("fargate")
    """Compute type: each node is a Fargate task, a pod on EKS, or an EC2 instance."""
    region: str = key("us-west-2", string(REGION_PATTERN, "a region", "us-west-2", known=tuple(REGIONS)))
    """Region to deploy to."""
    vpc_cidr: str = key("10.0.0.0/16", network(16, 23), unless="vpc_id")
    """CIDR range of the VPC. Each subnet gets one sixteenth of it."""
    availability_zones: int | tuple[str, ...] = key(
        lambda section: min(DEFAULT_ZONES, len(section.usable_zones) or DEFAULT_ZONES),
        number_or_list(number(MIN_ZONES, MAX_ZONES), list_of(ZONE, MIN_ZONES, MAX_ZONES)),
        unless="vpc_id",
    )
    """Number of availability zones, or a list of zone names or IDs. A load balancer requires two zones. With three, the
    cluster survives a zone outage. Default: 3, or 2 if the region has only two."""
    nat: Literal["per_az", "single", "none"] = key("per_az", unless="vpc_id")
    """NAT gateways: one per zone, one shared by all zones, or none. With `single`, all nodes lose internet access if
    the gateway's zone fails."""
    vpc_id: str | None = key(None, resource_id("vpc"), needs="private_subnet_ids")
    """ID of an existing VPC. Default: a new one."""
    public_subnet_ids: tuple[str, ...] = key((), list_of(resource_id("subnet"), MIN_ZONES), needs="vpc_id")
    """Public subnets of the existing VPC for a public load balancer, one in each zone that has nodes."""
    private_subnet_ids: tuple[str, ...] = key((), list_of(resource_id("subnet"), 1), needs="vpc_id")
    """Private subnets of the existing VPC for the nodes, each in a different zone."""
    instance_type: str = key("m6i.large", INSTANCE_TYPE, compute="eks ec2")
    """EC2 instance type of the nodes."""
    architecture: Architecture = key(
        lambda section: (
            "arm64" if section.compute != "fargate" and is_arm(section.instance_type) else "x86_64"
        )
    )
    """CPU architecture. Default: `x86_64` on Fargate, otherwise the architecture of `instance_type`."""
    system_instance_type: str = key(
        lambda section: default_system_type(section.instance_type), INSTANCE_TYPE, compute="eks"
    )
    """Instance type of the two nodes in the system node group. Default: `t3.medium`, or `t4g.medium` on Arm."""
    node_os: NodeOs = key("al2023", compute="eks")
    """Operating system of the EKS nodes: Amazon Linux 2023, or Bottlerocket, which has no shell."""
    ami_id: str | None = key(None, resource_id("ami"), compute="ec2")
    """AMI of the instances. Default: the latest Amazon Linux 2023."""
    cpu: int = key(lambda section: section.fargate_size[0], choice(*FARGATE_SIZES), compute="fargate")
    """CPU units of each task, where 1024 is one vCPU. Default: enough for `node.resources.cpu_limit`."""
    memory_mib: int = key(
        lambda section: section.fargate_size[1], number(512, MAX_TASK_MIB, "MiB"), compute="fargate"
    )
    """Memory of each task. Default: enough for `node.resources.memory_limit` and the heap."""
    spot: bool = key(default=False)
    """Whether to run workers on spot capacity. Core nodes always run on demand."""
    execute_command: bool = key(lambda section: section.compute == "fargate", compute="fargate")
    """Whether to enable ECS Exec, which carries the CLI's tunnels. It also lets principals with `ecs:ExecuteCommand`
    open a shell in a task. Default: `true`."""
    relocated_nodes: tuple[str, ...] = key(
        (), list_of(string(r"node-\d", "a core node", "node-1")), compute="fargate"
    )
    """Core nodes to move to any other zone while their usual zone is down. Default: none."""
    data: Literal["ephemeral", "efs"] = key("efs", compute="fargate")
    """Storage for `/data`: EFS, which outlives the task, or the task's ephemeral storage. Without EFS, the deployed
    applications are lost if all core nodes stop."""
    data_volume_gib: int = key(20, number(1, 16384, "GiB"), compute="ec2 eks")
    """Size of each core node's data volume."""
    database: DatabaseConfig = key(compute="fargate ec2")
    backups: bool = key(default=True, compute="fargate ec2")
    """Whether the EFS file system and the database have backups, and the database leaves a final snapshot. `false`
    needs `cloud.protect = false`."""
    ecr_repository: str = key(
        lambda section: f"{section.config.cluster.name}-node",
        string(r"(?=.{2,256}$)[a-z0-9]+(?:[._/-][a-z0-9]+)*", "a repository name", "aether-node"),
        unless="ecr_repository_arn",
    )
    """Name of the ECR repository for the node image. Default: `<cluster>-node`."""
    ecr_repository_arn: str | None = key(None, REPOSITORY_ARN, compute="fargate")
    """Existing ECR repository for the node image. It can be in another account or region. Default: a new one."""
    bundle_bucket: str | None = key(None, BUNDLE_BUCKET, compute="fargate ec2")
    """Existing S3 bucket for the bundle. It must be versioned, and in the cluster's region. Default: a new one."""
    certificate_arn: str | None = key(
        None, arn("acm", r"certificate/[\w-]+", "certificate/ID"), configures=LOAD_BALANCER
    )
    """ACM certificate of the load balancer. Default: a new one if `cloud.domain` is set, otherwise none."""
    listener_arn: str | None = key(None, LISTENER_ARN, needs="vpc_id cloud.domain")
    """Listener of an existing Application Load Balancer in the VPC. It gets a rule for `cloud.domain`, and the load
    balancer's security group gets egress rules to the nodes. Its owner controls access, TLS and access logs. Default: a
    new load balancer."""
    rule_priority: int | None = key(None, number(1, MAX_RULE_PRIORITY), needs="listener_arn")
    """Priority of the rule on `listener_arn`: a free number below that of any catch-all rule. Default: a new rule comes
    after all others, and a deployed one keeps its priority."""
    allowed_prefix_list_ids: tuple[str, ...] = key((), list_of(resource_id("pl")))
    """Managed prefix lists that can reach the applications, such as CloudFront's. Without `allowed_cidrs`, they are the
    only clients, and the load balancer is public. Default: none."""
    allowed_cidrs: tuple[str, ...] = key(lambda section: section.default_allowed_cidrs, list_of(network()))
    """CIDR ranges that can reach the applications. A public range needs HTTPS, or `plain_http`. Default: none with
    `allowed_prefix_list_ids`. Otherwise everybody with HTTPS or `plain_http`, and nobody without."""
    egress_cidrs: tuple[str, ...] = key((), list_of(network()))
    """Additional CIDR ranges that the nodes can reach on any port. They can always reach the VPC, and TCP port 443 of
    any address, also on the internet. Default: none."""
    dns_servers: tuple[str, ...] = key((), list_of(IP_ADDRESS, maximum=MAX_DNS_SERVERS), needs="vpc_id")
    """The existing VPC's own DNS servers, which the nodes and the runtime manager may then query on port 53.
    `aether-infra doctor --account` says whether you need this key. Default: none."""
    hosted_zone_id: str | None = key(None, ZONE_ID, needs="cloud.domain")
    """Route 53 hosted zone for `cloud.domain`. It must be public unless `certificate_arn` is set. Default: looked up by
    domain name."""
    private_hosted_zone_id: str | None = key(None, ZONE_ID, needs="cloud.domain manage_dns")
    """Private hosted zone that also gets the DNS records, for the clients in its VPCs. Default: none."""
    hosted_zone_role_arn: str | None = key(None, ROLE_ARN)
    """IAM role that manages the DNS records, if the hosted zones are in another account. Default: none."""
    additional_domains: tuple[str, ...] = key(
        (), list_of(ADDITIONAL_NAME, maximum=CERTIFICATES.maximum), needs="cloud.domain manage_dns"
    )
    """Further host names or wildcards of the load balancer. Each gets a DNS record and, unless `certificate_arn` is
    set, a certificate."""
    additional_hosted_zone_ids: Mapping[str, str] = key({}, table_of(ZONE_ID))
    """Hosted zone of each name in `additional_domains` that is not in the zones of `cloud.domain`."""
    kms_key_arn: str | None = key(None, arn("kms", r"key/[\w-]+", "key/ID"))
    """KMS key for the volumes, the database, the registry, the generated secrets and the log groups. The load
    balancer's access logs in S3 do not use this key. Default: AWS managed keys."""
    alarms: bool = key(default=True)
    """Whether to create CloudWatch alarms for lost core nodes, failed requests and the database."""
    alarm_topic_arn: str | None = key(None, arn("sns", r"[\w-]{1,256}", "alarms"), needs="alarms")
    """SNS topic that CloudWatch alarms notify. Default: no notifications."""
    waf_acl_arn: str | None = key(
        None,
        arn("wafv2", r"regional/webacl/[\w-]+/[\w-]+", "regional/webacl/NAME/ID"),
        configures=LOAD_BALANCER,
    )
    """Regional WAF web ACL for the load balancer. Default: none."""
    grants: tuple[Mapping[str, Sequence[str]], ...] = key((), list_of(GRANT))
    """Permissions of the applications in AWS. Each table `[[cloud.aws.grants]]` allows its IAM `actions` on the ARNs
    in its `resources`. Default: none."""
    permissions_boundary_arn: str | None = key(
        None, arn("iam", r"policy/[\w+=,.@/-]+", "policy/NAME", region="")
    )
    """Permissions boundary of every new IAM role. Default: none."""
    role_path: str | None = key(None, IAM_PATH)
    """Path of every new IAM role and instance profile. A change replaces them. Default: `/`."""
    execution_role: str | None = key(None, ROLE_ARN, compute="fargate")
    """Existing IAM role with which ECS starts the nodes. `aether-infra requirements` prints what each existing role
    and security group must allow. Default: a new one."""
    task_role: str | None = key(None, ROLE_ARN, compute="fargate")
    """Existing IAM role of the nodes and their applications. Default: a new one."""
    rollout_role: str | None = key(None, ROLE_ARN, compute="fargate")
    """Existing IAM role of the rollout gate. Default: a new one."""
    manager_execution_role: str | None = key(None, ROLE_ARN, compute="fargate")
    """Existing IAM role with which ECS starts the runtime manager. Default: a new one."""
    manager_task_role: str | None = key(None, ROLE_ARN, compute="fargate")
    """Existing IAM role of the runtime manager. Default: a new one."""
    flow_logs_role: str | None = key(None, ROLE_ARN, compute="fargate", needs="flow_logs", unless="vpc_id")
    """Existing IAM role that writes the VPC Flow Logs. Default: a new one."""
    security_group: str | None = key(None, GROUP_ID, compute="fargate", needs="vpc_id")
    """Existing security group of the nodes. `egress_cidrs` then changes only the printed rules. Default: a new one."""
    load_balancer_security_group: str | None = key(
        None, GROUP_ID, compute="fargate", needs="vpc_id", configures=LOAD_BALANCER
    )
    """Existing security group of the load balancer. Its rules decide who can connect: Terraform does not apply
    `allowed_cidrs` or `management_cidrs` to it. Default: a new one."""
    file_system_security_group: str | None = key(None, GROUP_ID, compute="fargate", needs="vpc_id")
    """Existing security group of the EFS file system. Default: a new one."""
    database_security_group: str | None = key(None, GROUP_ID, compute="fargate", needs="vpc_id")
    """Existing security group of the database. Default: a new one."""
    manager_security_group: str | None = key(None, GROUP_ID, compute="fargate", needs="vpc_id")
    """Existing security group of the runtime manager. Default: a new one."""
    manager_file_system_security_group: str | None = key(None, GROUP_ID, compute="fargate", needs="vpc_id")
    """Existing security group of the file system with the runtime manager's journal. Default: a new one."""
    assume_role: str | None = key(None, ROLE_ARN)
    """IAM role that Terraform and the CLI assume. The state backend does not use this role. Default: none."""
    allowed_account_ids: tuple[str, ...] = key(
        (), list_of(string(r"\d{12}", "an account ID", "123456789012"))
    )
    """AWS accounts that this file can be deployed to. Default: any."""
    ignore_tags: tuple[str, ...] = key((), list_of(string(r".{1,128}", "a tag key prefix", "scanner:")))
    """Prefixes of the tag keys that other tools manage, and that Terraform must not remove."""
    access_logs: bool = key(default=True, configures=LOAD_BALANCER)
    """Whether the load balancer writes access logs to S3."""
    access_logs_bucket: str | None = key(
        None,
        string(r"(?!.*\.\.)[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]", "a bucket name", "my-logs"),
        needs="access_logs",
        configures=LOAD_BALANCER,
    )
    """Existing bucket for access logs. Default: a new one."""
    flow_logs: bool = key(default=True, unless="vpc_id")
    """Whether to enable VPC Flow Logs."""
    container_insights: ContainerInsights = key("enabled", compute="fargate eks")
    """CloudWatch Container Insights. On EKS, `enabled` is the same as `enhanced`."""
    tls_policy: str = key(
        "ELBSecurityPolicy-TLS13-1-2-2021-06",
        string(
            r"ELBSecurityPolicy-TLS13-1-[23](?:-Res|-Ext[0-2])?(?:-FIPS)?(?:-PQ)?-20\d\d-\d\d",
            "a security policy for TLS 1.2 or later",
            "ELBSecurityPolicy-TLS13-1-2-2021-06",
        ),
        configures=LOAD_BALANCER,
    )
    """TLS security policy of the load balancer."""
    idle_timeout_seconds: int = key(60, number(1, 4000, "seconds"), configures=LOAD_BALANCER)
    """Idle timeout of the load balancer, which also limits the wait for a response. With `listener_arn`, set it to that
    load balancer's timeout, so that the nodes do not close idle connections first."""
    kubernetes_version: str | None = key(None, KUBERNETES_VERSION, compute="eks")
    """Kubernetes version. Default: the latest version on EKS when the cluster is created."""
    extended_support: bool = key(default=False, compute="eks")
    """Whether to pay for extended support when standard support for the version ends. Otherwise, EKS upgrades the
    cluster at that time."""
    admin_principals: tuple[str, ...] = key(
        (), list_of(arn("iam", r"(?:role|user)/[\w+=,.@/-]+", "role/NAME", region="")), compute="eks"
    )
    """IAM roles and users that administer the Kubernetes cluster. Default: the principal that creates the cluster."""
    autoscaler_image: str = key(
        lambda section: section.default_autoscaler_image,
        container_image("public.ecr.aws/acme/cluster-autoscaler:v1.36.1"),
        compute="eks",
    )
    """Container image of the Cluster Autoscaler. Default: the official image for the Kubernetes version."""
    endpoint_public: bool = key(default=False, compute="eks")
    """Whether the Kubernetes API has a public endpoint."""
    authorized_cidrs: tuple[str, ...] = key((), list_of(network()), compute="eks")
    """CIDR ranges that can reach the Kubernetes API. Public ranges use the public endpoint, and private ranges connect
    through the VPC. Default: only the nodes."""
    service_cidr: str = key("172.20.0.0/16", network(12, 24), compute="eks")
    """Private CIDR range for Kubernetes services. It must not overlap the VPC."""

    @property
    def uses_spot(self) -> bool:
        """Whether workers use spot capacity."""
        return self.spot

    @property
    def response_timeout_seconds(self) -> int:
        """How long the applications' load balancer waits for a response."""
        return self.idle_timeout_seconds

    @property
    def on_vms(self) -> bool:
        """Whether each node runs on its own EC2 instance."""
        return self.compute == "ec2"

    @property
    def backend_defaults(self) -> Mapping[str, Mapping[str, str]]:
        """An S3 state bucket is in the cluster's region by default."""
        return {"s3": {"region": self.region}}

    @property
    def zones(self) -> tuple[str, ...]:
        """Names or IDs of the availability zones; empty in an existing VPC."""
        if self.vpc_id:
            return ()
        zones = self.availability_zones
        return tuple(self.usable_zones[:zones]) if isinstance(zones, int) else zones

    @property
    def usable_zones(self) -> list[str]:
        """IDs of the region's zones that support this compute type; empty for an unknown region."""
        unusable = () if self.compute == "ec2" else CONTAINERLESS_ZONES
        return [zone for zone in zone_ids(self.region) if zone not in unusable]

    @property
    def default_allowed_cidrs(self) -> tuple[str, ...]:
        """The default of `allowed_cidrs`."""
        if self.allowed_prefix_list_ids:
            return ()
        return (NOBODY if self.is_closed_by_default else ANYWHERE,)

    @property
    def is_closed_by_default(self) -> bool:
        """Prefix lists also name clients."""
        return super().is_closed_by_default and not self.allowed_prefix_list_ids

    @property
    def _can_have_records(self) -> bool:
        """Whether `cloud.domain` would get a DNS record. The default of `allowed_cidrs` depends on this."""
        has_clients = (
            self.application_clients if self.has_key("allowed_cidrs") else self.config.app_http.enabled
        )
        return self.manage_dns and bool(has_clients)

    @property
    def creates_certificate(self) -> bool:
        """A load balancer that serves only the management API gets neither a DNS record nor a certificate."""
        return self.config.cloud.domain is not None and self._can_have_records

    @property
    def https_advice(self) -> str:
        """How to serve HTTPS, as a command in lower case."""
        certificate = "certificate_arn in [cloud.aws]"
        return f"set domain in [cloud], or {certificate}" if self._can_have_records else f"set {certificate}"

    @property
    def tunnel(self) -> str:
        """What the CLI uses without `management_cidrs`."""
        is_disabled = self.compute == "fargate" and not self.execute_command
        return "a tunnel, which needs execute_command = true" if is_disabled else "a tunnel"

    @property
    def exposure(self) -> Exposure:
        """With `listener_arn`, only the plan can tell whether `plain_http` is needed."""
        exposure = super().exposure
        return evolve(exposure, plain_http=False) if self.shares_load_balancer else exposure

    @property
    def client_networks(self) -> tuple[str, ...]:
        """CIDR ranges and prefix lists that a new load balancer serves. Without any, none is created."""
        return () if self.listener_arn else (*self.application_clients, *self.management_cidrs)

    @property
    def shares_load_balancer(self) -> bool:
        """Whether the applications get their requests from `listener_arn`."""
        return bool(self.listener_arn) and self.config.app_http.enabled

    @property
    def application_clients(self) -> tuple[str, ...]:
        """CIDR ranges and prefix lists that may reach the applications; empty if they are not exposed."""
        return (*self.allowed_cidrs, *self.allowed_prefix_list_ids) if self.config.app_http.enabled else ()

    @property
    def is_internet_facing(self) -> bool:
        """Whether a new load balancer is public. A prefix list counts only if the applications have no other client."""
        if self.listener_arn:
            return False
        cidrs = self.allowed_cidrs if self.config.app_http.enabled else ()
        has_only_lists = bool(self.application_clients) and not cidrs
        return has_only_lists or not all(map(is_private, (*cidrs, *self.management_cidrs)))

    @property
    def shared_listeners(self) -> tuple[Listener, ...]:
        """The ports of the only load balancer, if the stack creates it."""
        if self.listener_arn:
            return ()
        public = self.is_internet_facing
        listeners = []
        if self.application_clients:
            has_lists = bool(self.allowed_prefix_list_ids)
            listeners.append(
                Listener(
                    key="allowed_cidrs",
                    cidrs=self.allowed_cidrs,
                    is_public=public,
                    has_prefix_lists=has_lists,
                )
            )
        if self.management_cidrs:
            listeners.append(Listener(key="management_cidrs", cidrs=self.management_cidrs, is_public=public))
        return tuple(listeners)

    @property
    def host_names(self) -> tuple[str, ...]:
        """The names that get DNS records, starting with `cloud.domain`."""
        domain = self.config.cloud.domain
        return (domain, *self.additional_domains) if domain and self._can_have_records else ()

    @property
    def certificate_names(self) -> tuple[str, ...]:
        """The host names that get new certificates."""
        return () if self.certificate_arn or self.listener_arn else self.host_names

    @property
    def keeps_validation_records(self) -> bool:
        """Whether a function creates the validation records. It needs a new role in the account of the zones."""
        return not (self.hosted_zone_role_arn or self.has_keys_for(self.role_keys))

    @property
    def has_database(self) -> bool:
        """Whether the stack creates a database."""
        return self.has_key("database") and self.compute != self.kubernetes

    @property
    def database_name(self) -> str:
        """Name of the RDS instance."""
        return self.database.name or self.config.cluster.name

    @property
    def datasource(self) -> Mapping[str, Any]:
        """The file's `[database]` table."""
        table = self.config.settings.get("database")
        return table if isinstance(table, dict) else {}

    @property
    def node_settings(self) -> Mapping[str, Any]:
        """The nodes' tables, with the connection to the database of `[cloud.aws.database]`."""
        if not self.has_database:
            return self.config.settings
        certificate = None if has_own_ca(self.datasource) else read_root_certificates().get(self.region)
        return {**self.config.settings, "database": complete_datasource(self.datasource, certificate)}

    @property
    def database_variables(self) -> tuple[str, ...]:
        """Names of the environment variables that the nodes get with the database."""
        return VARIABLES if self.has_key("database") else ()

    @property
    def database_connections(self) -> int | None:
        """About how many connections the database accepts; None without one."""
        return estimate_connections(self.database.instance_class) if self.has_database else None

    @property
    def role_keys(self) -> dict[str, bool]:
        """The keys for existing roles on Fargate, and whether the cluster has the role."""
        return {
            **dict.fromkeys(("execution_role", "task_role", "rollout_role"), True),
            **dict.fromkeys(("manager_execution_role", "manager_task_role"), self.has_manager),
            "flow_logs_role": self.flow_logs and not self.vpc_id,
        }

    @property
    def group_keys(self) -> dict[str, bool]:
        """The keys for existing security groups on Fargate, and whether the cluster has the group."""
        return {
            "security_group": True,
            "load_balancer_security_group": bool(self.client_networks),
            "file_system_security_group": self.data == "efs",
            "database_security_group": self.has_database,
            **dict.fromkeys(
                ("manager_security_group", "manager_file_system_security_group"), self.has_manager
            ),
        }

    def has_keys_for(self, keys: Mapping[str, bool]) -> bool:
        """Whether the file names an existing role or group for every one in `role_keys` or `group_keys`."""
        return all(self.has_key(name) for name, is_used in keys.items() if is_used)

    @property
    def zone_count(self) -> int:
        """Number of zones that the core nodes are spread over."""
        return len(self.private_subnet_ids if self.vpc_id else self.zones)

    @property
    def vm_memory_mib(self) -> int | None:
        """Total memory of an instance; None for an unknown instance type."""
        return instance_memory_mib(self.instance_type)

    @property
    def vcpus(self) -> int | None:
        """Number of vCPUs of an instance; None for an unknown instance type."""
        return instance_vcpus(self.instance_type)

    @property
    def allocatable_memory_mib(self) -> int | None:
        """Memory that one pod can request. EKS reserves 255 MiB, and 11 MiB for each pod that an instance can run."""
        mib = self.vm_memory_mib
        vcpus = self.vcpus
        if not (mib and vcpus):
            return None
        pods = 17 if mib <= 4096 else 29 if vcpus <= 2 else 58 if vcpus <= 8 else 110  # noqa: PLR2004
        return pod_memory_mib(mib, 255 + 11 * pods, visible=0.96)

    @property
    def allocatable_millicores(self) -> int | None:
        """CPU that one pod can request; None for an unknown instance type."""
        return self.vcpus and pod_millicores(self.vcpus)

    @property
    def node_memory_mib(self) -> int | None:
        """Memory available to an Aether node; None if unknown."""
        return self.memory_mib if self.compute == "fargate" else super().node_memory_mib

    @property
    def node_millicores(self) -> int | None:
        """CPU available to an Aether node; None if unknown."""
        return self.cpu * 1000 // 1024 if self.compute == "fargate" else super().node_millicores

    @property
    def fargate_size(self) -> tuple[int, int]:
        """CPU units and MiB of the smallest task size that fits a node, or of the largest size if none does."""
        heap = self.config.node.heap_mib
        resources = self.config.node.resources
        needed = max(resources.memory_mib, memory_for_heap(heap) if heap else 0)
        cpu = self.cpu if self.has_key("cpu") else None
        memory = self.memory_mib if self.has_key("memory_mib") else None
        sizes = [
            (units, mib) for units, each in FARGATE_SIZES.items() for mib in each if cpu in {None, units}
        ]
        sizes = [size for size in sizes if memory in {None, size[1]}] or sizes
        if resources.millicores * 1024 <= MAX_TASK_CPU // 2 * 1000 and memory:
            # 60 GiB exist with 8 and 32 vCPUs. A limit of up to 16 is no reason to pay for 32.
            sizes = [size for size in sizes if size[0] < MAX_TASK_CPU] or sizes
        large = [size for size in sizes if cpu or size[0] * 1000 >= resources.millicores * 1024]
        return next((size for size in large if memory or size[1] >= needed), sizes[-1])

    @property
    def default_autoscaler_image(self) -> str:
        """The official Cluster Autoscaler image for this Kubernetes version."""
        wanted = f"{self.kubernetes_version or AUTOSCALER_VERSIONS[-1].rpartition('.')[0]}."
        version = next((each for each in AUTOSCALER_VERSIONS if each.startswith(wanted)), f"{wanted}0")
        return f"registry.k8s.io/autoscaling/cluster-autoscaler:v{version}"

    @property
    def registry_pattern(self) -> str:
        """Regular expression for the host names of ECR in the region."""
        return ecr_host_pattern(
            getattr(self, "region", REGION_PATTERN)
        )  # A construct may not know its region.

    @property
    def can_pull_autoscaler(self) -> bool:
        """Whether the EKS nodes can pull the image of the Cluster Autoscaler."""
        return self.nat != "none" or bool(
            self.vpc_id or re.match(self.registry_pattern, self.autoscaler_image)
        )

    def check_secret(self, path: str, reference: str) -> Iterator[Problem]:
        """Also explain why a password that RDS manages is not accepted."""
        if is_rotated_by_rds(reference):
            yield Problem(path, ROTATION_PROBLEM, ROTATION_HINT)
        else:
            yield from super().check_secret(path, reference)

    def find_shared_access(self, other: Self) -> Iterator[Problem]:
        """Also yield the names whose certificates have the same validation record, if Terraform can delete it."""
        yield from super().find_shared_access(other)
        if self.keeps_validation_records and other.keeps_validation_records:
            return
        theirs = set(map(validated_name, other.certificate_names))
        for name in self.certificate_names:
            is_reported = name == self.config.cloud.domain == other.config.cloud.domain
            if validated_name(name) in theirs and not is_reported:
                path = "cloud.domain" if name == self.config.cloud.domain else self.path("additional_domains")
                message = f"{show(name)} shares its validation record with a name of another cluster"
                yield Problem(
                    path, message, "set certificate_arn for one cluster, and then deploy the other again"
                )

    def conflicts(self, other: Self) -> Iterator[Problem]:
        """Also yield what two rules on one listener cannot share."""
        yield from super().conflicts(other)
        if (
            self.shares_load_balancer
            and other.shares_load_balancer
            and self.listener_arn == other.listener_arn
        ):
            message = "is also that of another cluster on the same listener"
            if self.config.cloud.domain == other.config.cloud.domain:
                yield Problem("cloud.domain", message, "give each its own")
            if self.rule_priority and self.rule_priority == other.rule_priority:
                yield self.problem("rule_priority", message, "give each its own")

    def find_unused_keys(self) -> Iterator[Problem]:
        """Also yield the keys of the parts that the cluster does not have, such as a load balancer."""
        yield from super().find_unused_keys()
        yield from self._find_unused_existing_keys()
        if not (self.backups or self.has_database or (self.compute == "fargate" and self.data == "efs")):
            yield self.problem("backups", "has no effect without EFS or a database", "remove it")
        for each in keys_that_configure(type(self), LOAD_BALANCER):
            if getattr(self, each.attribute) and not (self.client_networks or self.shares_load_balancer):
                yield self.problem(each.name, f"has no effect without {each.configures}", "remove it")
        for name in ("allowed_prefix_list_ids", "listener_arn", "rule_priority"):
            if getattr(self, name) and not self.config.app_http.enabled:
                yield self.problem(name, "has no effect while app-http is disabled", "remove it")

    def _find_unused_existing_keys(self) -> Iterator[Problem]:
        if not self.has_manager:
            for name in (each for each in (*self.role_keys, *self.group_keys) if each.startswith("manager_")):
                yield self.problem(name, "has no effect without the runtime manager", "remove it")
        if self.data != "efs":
            yield self.problem(
                "file_system_security_group", 'has no effect without data = "efs"', "remove it"
            )
        if not self.has_database:
            yield self.problem("database_security_group", "has no effect without a database", "remove it")
        if self.has_keys_for(self.role_keys):
            for name in ("permissions_boundary_arn", "role_path"):
                yield self.problem(name, "has no effect, because all roles are existing ones", "remove it")


DEFAULTS: Final = defaults_of(AwsTable)
"""The defaults of the keys, for the arguments of constructs."""
