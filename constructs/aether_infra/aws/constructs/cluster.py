"""The base class of the clusters on Fargate, EC2 and EKS."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import pairwise
from typing import Any, Literal, Unpack

from attrs import evolve
from cdktf import Fn, ITerraformDependable, Precondition, TerraformResource, TerraformStack, Token
from constructs import Construct

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.constructs.account import account_id, region
from aether_infra.aws.constructs.database import Database
from aether_infra.aws.constructs.dns import Domain
from aether_infra.aws.constructs.equivalent_keys import (
    describe_load_balancer,
    describe_network,
    describe_provider,
)
from aether_infra.aws.constructs.existing_load_balancer import ExistingLoadBalancer
from aether_infra.aws.constructs.existing_network import ExistingNetwork
from aether_infra.aws.constructs.identity import ServiceRole, configure_roles, is_repeated
from aether_infra.aws.constructs.ids import construct_id, label
from aether_infra.aws.constructs.listener_rules import find_rule_problems
from aether_infra.aws.constructs.load_balancer import LoadBalancer, find_prefix_list_problems
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.constructs.monitoring import Alarms, Metric
from aether_infra.aws.constructs.network import Network
from aether_infra.aws.constructs.node_access import NodeAccess
from aether_infra.aws.constructs.private_dns import PrivateDomain
from aether_infra.aws.constructs.registry import ExistingRegistry, Registry
from aether_infra.aws.constructs.requirement_record import record_in_team_stack
from aether_infra.aws.constructs.secrets import NodeSecrets, find_rotating_secrets, secrets_in_aws
from aether_infra.aws.constructs.security_group import ExistingSecurityGroup, SecurityGroup
from aether_infra.aws.database_settings import PASSWORD_VARIABLE
from aether_infra.aws.database_settings import PORT as DATABASE_PORT
from aether_infra.aws.host_names import private_domain_name
from aether_infra.aws.rotation import RDS_SECRET, ROTATION_HINT, USER_NAME
from aether_infra.aws.table import DEFAULTS
from aether_infra.cluster.networks import covers_internet
from aether_infra.cluster.tokens import contains_token
from aether_infra.config.checks import network as cidr_range
from aether_infra.config.cloud import ShutdownConfig
from aether_infra.config.cluster_facts import Exposure
from aether_infra.config.node_tables import PORT
from aether_infra.terraform.argument_checks import (
    check_argument,
    find_item_problems,
    find_key_problems,
    find_value_problems,
    reject,
)
from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.cloud_cluster import CloudCluster, find_cidr_problems
from aether_infra.terraform.cluster_construct import ClusterArguments, ClusterConstruct, merge_tables
from aether_infra.terraform.optional_dependencies import depend_unless_cyclic
from aether_infra.terraform.pinning import pin_account
from aether_infra.terraform.signature import validated
from aether_infra.terraform.stable_id import is_ambiguous
from aether_infra.terraform.strings import resolve_tokens, to_expression


class AwsArguments(ClusterArguments, total=False):
    """The keyword arguments of `AwsCluster`, for type checking of its subclasses."""

    network: Network | ExistingNetwork | None
    public: bool
    allowed_cidrs: Sequence[str] | None
    allowed_prefix_list_ids: Sequence[str]
    management_cidrs: Sequence[str]
    load_balancer: LoadBalancer | ExistingLoadBalancer | None
    host_name: Domain | str | None
    listener_port: int | None
    rule_paths: Sequence[str]
    rule_priority: float | None
    registry: Registry | ExistingRegistry | None
    database: Database | None
    protect: bool
    kms_key_arn: str | None
    alarms: bool
    alarm_topic_arn: str | None
    permissions_boundary_arn: str | None
    role_path: str | None


class AwsCluster(CloudCluster):
    """The base of `FargateCluster`, `Ec2Cluster` and `EksCluster`, with the arguments and methods that they share.

    Args:
        image: image of the nodes.
        heap_mib: maximum Java heap of a node, in MiB.
        secrets: the subclass's `secrets` argument.
        problems: the problems with the subclass's arguments, so that one error lists them all.
        data_network: the VPC of the subclass's `file_system` argument.
        network: the VPC; default: that of `load_balancer`, `file_system` or `database`, or else a new one with flow
            logs.
        public: whether a new load balancer is internet-facing rather than internal. Public clients then need a `Domain`
            as `host_name`, or `plain_http`.
        allowed_cidrs: CIDR ranges that can reach the applications; default: everyone if `public`, else the VPC.
        allowed_prefix_list_ids: managed prefix lists that can also reach the applications, such as CloudFront's. With
            these, `allowed_cidrs` defaults to none.
        management_cidrs: CIDR ranges that can reach the management API through the load balancer; default: none.
        load_balancer: the load balancer; default: a new one with access logs, or none if it would admit no client.
        host_name: host name of the applications. A `Domain` gets a DNS record and a certificate. With `load_balancer`,
            only requests for this name reach the cluster, so several clusters can share the load balancer.
        listener_port: port of the applications on the load balancer; default: 80, or 443 with a certificate.
        rule_paths: up to four path patterns, such as `/orders/*`. With `load_balancer` and `host_name`, only requests
            for these paths reach the applications; default: all paths.
        rule_priority: priority of that listener rule, from 1 to 50000. The matching rule with the lowest number gets a
            request. Default: a new rule comes after all others, and a deployed one keeps its priority.
        registry: the ECR repository for the nodes' image; default: a new one.
        database: a database for the nodes on Fargate or EC2. They get access to it, the table `database` of `settings`,
            and the variables `DB_HOST`, `DB_NAME` and `DB_PASSWORD`. Your keys in that table can tune the pool.
        protect: whether core nodes, data, load balancer and registry are protected against deletion.
        kms_key_arn: KMS key for the secrets, data, logs and images that the cluster creates; default: AWS managed keys.
        alarms: whether to create alarms for lost core nodes, failed requests and the database.
        alarm_topic_arn: SNS topic for the alarms; default: they are visible in CloudWatch only.
        permissions_boundary_arn: permissions boundary of the cluster's IAM roles.
        role_path: path of the cluster's IAM roles, such as `/platform/`.
        shared: the arguments of every cluster, such as `name` and `core_nodes`: see `ClusterConstruct`.

    Attributes:
        access: the nodes' security group and the load balancer.
        application_url: URL of the deployed applications; empty if they are not exposed.
        management_url: URL of the management API; empty without `management_cidrs`.
        alarms: the alarms; None if they are disabled.
    """

    _REFERENCE_PREFIX = "arn:"
    _exposure = Exposure(
        can_encrypt_management=True,
        https_advice="pass a Domain as host_name=, or a LoadBalancer with certificate_arn= as load_balancer=",
    )

    _application_role: ServiceRole
    """The role that `grant` extends. A subclass sets it."""

    @validated(extends=ClusterConstruct)
    def __init__(  # noqa: PLR0917 - subclasses inherit only the keyword arguments
        self,
        scope: Construct,
        id_: str,
        image: str,
        heap_mib: int | None = None,
        secrets: Mapping[str, str] | None = None,
        problems: Iterable[str] = (),
        data_network: Network | ExistingNetwork | None = None,
        *,
        network: Network | ExistingNetwork | None = None,
        public: bool = False,
        allowed_cidrs: Sequence[str] | None = None,
        allowed_prefix_list_ids: Sequence[str] = (),
        management_cidrs: Sequence[str] = (),
        load_balancer: LoadBalancer | ExistingLoadBalancer | None = None,
        host_name: Domain | str | None = None,
        listener_port: int | None = None,
        rule_paths: Sequence[str] = (),
        rule_priority: float | None = None,
        registry: Registry | ExistingRegistry | None = None,
        database: Database | None = None,
        protect: bool = True,
        kms_key_arn: str | None = None,
        alarms: bool = DEFAULTS.alarms,
        alarm_topic_arn: str | None = None,
        permissions_boundary_arn: str | None = None,
        role_path: str | None = None,
        **shared: Unpack[ClusterArguments],
    ) -> None:
        routing: dict[str, Any] = {
            "public": public,
            "allowed_cidrs": allowed_cidrs,
            "allowed_prefix_list_ids": allowed_prefix_list_ids,
            "management_cidrs": management_cidrs,
            "load_balancer": load_balancer,
            "host_name": host_name,
            "listener_port": listener_port,
            "rule_paths": rule_paths,
            "rule_priority": rule_priority,
        }
        networks: dict[str, Network | ExistingNetwork | None] = {
            "network": network,
            "load_balancer": load_balancer.network if load_balancer else None,
            "file_system": data_network,
            "database": database.network if database else None,
        }
        found = [
            *find_cidr_problems(allowed_cidrs=allowed_cidrs, management_cidrs=management_cidrs),
            *self._find_invalid_values(secrets or {}, listener_port, role_path),
            *_find_prefix_list_problems(allowed_prefix_list_ids, allowed_cidrs or ()),
            *_find_routing_problems(routing),
            *_find_network_problems(networks),
            *problems,
        ]
        if alarm_topic_arn and not alarms:
            found.append("alarm_topic_arn has no effect with alarms=False: remove one of them")
        if database:
            found += self._connect_database(database, secrets or {}, shared)
            secrets = {**(secrets or {}), PASSWORD_VARIABLE: database.secret.arn}
        timeout = load_balancer.idle_timeout_seconds if isinstance(load_balancer, LoadBalancer) else 0
        super().__init__(
            scope,
            id_,
            image,
            heap_mib=heap_mib,
            secrets=secrets,
            problems=found,
            response_timeout_seconds=timeout,
            **shared,
        )
        reject(find_rotating_secrets(self, secrets or {}))
        self._claim_cluster_name()
        admits_everyone = public and not allowed_prefix_list_ids
        self._record_exposure(
            public=admits_everyone, allowed_cidrs=allowed_cidrs, management_cidrs=management_cidrs
        )
        self._routing = routing
        self._given_network = network
        self._given_parts = (load_balancer, host_name, registry, database)
        self._database = database
        name = self.cluster.name
        self.protect = protect
        self.kms_key_arn = kms_key_arn
        self.permissions_boundary_arn = permissions_boundary_arn
        self.role_path = role_path
        given = [each for each in networks.values() if each]
        self.network: Network | ExistingNetwork = given[0] if given else self._add_network()
        self.registry = registry or Registry(
            self, "registry", name=f"{name}-node", kms_key_arn=kms_key_arn, protect=protect
        )
        self.alarms: Alarms | None = None
        self._has_alarms = alarms
        self._alarm_topic_arn = alarm_topic_arn
        self._first_nodes: list[TerraformResource] = []
        """The resources that start the first node. They wait for the rules and policies of `allow_to` and `grant`."""

    @property
    def core_metrics(self) -> dict[str, Metric]:
        """A metric of each core node, for alarms."""
        raise NotImplementedError

    @validated()
    def allow_to(self, target: Construct | str, port: float) -> None:
        """Allow the nodes to connect to a TCP port, by adding rules to both security groups.

        If the nodes' group is an existing one, `describe_requirements` lists the rules instead.

        Args:
            target: a resource with security groups, such as a `DbInstance` or an `RdsCluster`, whose first group gets
                the rule; a security group or its id; another cluster; or a CIDR range, which needs only an egress rule.
                A string with a reference is treated as the id of a security group.
            port: the port, such as `5432` or `database.port`.

        Raises:
            ValueError: the target has no security group, or the port is invalid. Synthesis fails if the target's group
                has inline `ingress` rules, because the next apply would remove the added rule.
        """
        check_argument("port", port, PORT)
        nodes = self.access.security_group
        if isinstance(target, str) and cidr_range().accepts(target):
            id_ = f"to-{target}-{label(self, port)}"
            if not nodes.node.try_find_child(construct_id(nodes, id_)):
                self._start_after(nodes.add_egress_rule(id_, cidr=target, port=port))
        elif rules := nodes.allow_to(self._find_security_group(target), port=port):
            self._start_after(*rules)
        elif isinstance(target, str) and is_ambiguous(self, expression := resolve_tokens(self, target)):
            raise ValueError(f"several stacks have {expression}: pass the security group instead of its id")

    @validated()
    def grant(self, actions: Sequence[str], resources: Sequence[Construct | str]) -> None:
        """Allow the applications on the nodes to call AWS.

        Args:
            actions: IAM actions, such as `["s3:GetObject", "s3:PutObject"]`.
            resources: ARNs, or resources that have one. An S3 bucket includes its objects, and a resource with
                `for_each` or `count` all its instances.

        Raises:
            ValueError: an argument is empty or is not a list.
        """
        self._start_after(self._application_role.grant(actions, resources))

    def _connect_database(
        self, database: Database, secrets: Mapping[str, str], shared: ClusterArguments
    ) -> list[str]:
        """Add the database's settings and variables to the arguments in `shared`. Returns the conflicts."""
        if self._COMPUTE_TYPE.on_kubernetes:
            return [
                "database needs Fargate or EC2: give the AetherWorkload a [database] table, and call allow_to"
            ]
        cluster = shared.get("cluster")
        settings = shared.get("settings") or {}
        environment = shared.get("environment") or {}
        own = merge_tables(cluster.settings if cluster else {}, settings).get("database", {})
        shared["settings"] = {**settings, "database": database._complete_datasource(own)}  # noqa: SLF001
        shared["environment"] = {**environment, **database._variables}  # noqa: SLF001
        variables = {**(cluster.variables if cluster else {}), **environment}
        return list(database._find_conflicts(own, environment=variables, secrets=secrets))  # noqa: SLF001

    def _add_access(
        self,
        deregistration_delay_seconds: int,
        target_type: Literal["ip", "instance"],
        *,
        security_group: str | None = None,
        **ports: int,
    ) -> None:
        """Add the nodes' security group and the load balancer. `NodeAccess` describes the arguments."""
        routing: dict[str, Any] = self._routing | ports
        self.access = NodeAccess(
            self,
            "access",
            cluster=self.cluster,
            network=self.network,
            protect=self.protect,
            deregistration_delay_seconds=deregistration_delay_seconds,
            target_type=target_type,
            security_group=security_group,
            **routing,
        )
        self.application_url = self.access.application_url
        self.management_url = self.access.management_url
        self._record_details(application_url=self.application_url, management_url=self.management_url)
        balancer = self.access.load_balancer
        if isinstance(balancer, LoadBalancer):
            self._record_listeners(balancer)
            self._check_existing_group(balancer)
        elif balancer and self.application_url:
            self._check_existing_listener(balancer)

    def _check_existing_group(self, balancer: LoadBalancer) -> None:
        """Reject public plain HTTP behind an existing security group, whose rules override `allowed_cidrs`."""
        is_exposed = balancer.public and balancer.security_group.is_existing and self.application_url
        is_accepted = self._routing["allowed_prefix_list_ids"] or self._is_from_file
        if is_exposed and not is_accepted and self._exposure.must_be_private("allowed_cidrs"):
            raise ValueError(
                "the existing security group of load_balancer can admit the internet over plain HTTP, so API keys and "
                f"tokens can be intercepted: {self._exposure.https_advice}. Or make it internal, or pass "
                "plain_http=True to accept that"
            )

    def _check_existing_listener(self, balancer: ExistingLoadBalancer) -> None:
        """Leave the check for plain HTTP to the plan, because synthesis cannot tell whether the listener has TLS."""
        if not self._exposure.plain_http:
            consent = "set plain_http = true in [cloud.aws]" if self._is_from_file else "pass plain_http=True"
            balancer._keep_last_rule_private(consent)  # noqa: SLF001
        self._exposure = evolve(self._exposure, plain_http=False)

    def _record_listeners(self, balancer: LoadBalancer) -> None:
        self._exposure = evolve(self._exposure, has_one_load_balancer=True)
        if balancer is self._routing["load_balancer"]:
            advice = "pass certificate_arn=, or a Domain as host_name=, to the LoadBalancer"
            self._exposure = evolve(self._exposure, https_advice=advice)
        record = partial(self._record_listener, network_cidr=self.network.cidr, public=balancer.public)
        if self.application_url:
            has_lists = bool(self._routing["allowed_prefix_list_ids"])
            record("application", self.access._allowed_cidrs, has_prefix_lists=has_lists)  # noqa: SLF001
        if self.management_url:
            record("management", self._routing["management_cidrs"])

    def _start_after(self, *resources: TerraformResource | None) -> None:
        """Make the first node wait for the resources. None stands for a rule or a policy that the stack omits."""
        addresses = [resource_address(each) for each in resources if each]
        for node in self._first_nodes:
            node.depends_on = list(dict.fromkeys([*(node.depends_on or ()), *addresses])) or None

    def _add_network(self) -> Network:
        name = self.cluster.name
        flow_logs = Logs(self, "flow-logs", name=f"/aether/{name}/flow-logs", kms_key_arn=self.kms_key_arn)
        return Network(self, "network", name=name, flow_logs=flow_logs)

    def _add_logs_and_secrets(self, logs: Logs | None) -> tuple[Logs, NodeSecrets]:
        """Use the given log group or create one, and add the nodes' secrets."""
        name = self.cluster.name
        logs = logs or Logs(self, "logs", name=f"/aether/{name}", kms_key_arn=self.kms_key_arn)
        self._record_details(log_group=logs.name)
        secrets = self._secret_references
        return logs, NodeSecrets(self, "secrets", name=name, given=secrets, kms_key_arn=self.kms_key_arn)

    def _add_private_domain(self, ttl_seconds: int) -> PrivateDomain:
        """Add the domain in which the core nodes find each other."""
        network = self.network
        name = private_domain_name(self.cluster.name)
        domain = PrivateDomain(self, "domain", name=name, vpc_id=network.vpc_id, ttl_seconds=ttl_seconds)
        if isinstance(network, ExistingNetwork):
            domain.require_vpc_owner(network.vpc.owner_id)
        return domain

    def _list_peers(self, domain: PrivateDomain) -> str:
        return self.cluster.peers({node_id: f"{node_id}.{domain.name}" for node_id in self.cluster.node_ids})

    def _find_security_group(self, target: Any) -> SecurityGroup | ExistingSecurityGroup:
        if isinstance(target, SecurityGroup):
            return target
        owner = target.access if isinstance(target, AwsCluster) else target
        if isinstance(group := getattr(owner, "security_group", None), SecurityGroup):
            return group
        is_group = getattr(target, "terraform_resource_type", "") == "aws_security_group"
        # If the nodes' group is an existing one, no rule is created, so the target needs no single id.
        if is_group and is_repeated(target) and not self.access.security_group.is_existing:
            raise ValueError(f"{target.node.path} has for_each or count: pass the id of one of its instances")
        group_ids = _find_group_ids(target)
        is_list = Token.is_unresolved(group_ids[:1])
        group_id = Token.as_string(Fn.element(Fn.tolist(group_ids), 0)) if is_list else group_ids[0]
        name = label(self, group_id)
        if isinstance(target, Construct) and (stack := TerraformStack.of(target)) is not self._stack:
            # Groups in two stacks can have the same address, so the name includes the stack.
            name = f"{label(self, stack.node.id)}.{name}"
        return ExistingSecurityGroup(id=group_id, name=name)

    def _find_invalid_values(
        self, secrets: Mapping[str, str], listener_port: int | None, role_path: str | None
    ) -> Iterator[str]:
        """Apply the checks of `aether.toml`."""
        references = secrets_in_aws(secrets) if self._COMPUTE_TYPE.on_kubernetes else secrets
        for problem in find_item_problems("secrets", references, AwsConfig.secret_reference):
            yield f"{problem}. Use environment= for plain values"
        if isinstance(listener_port, int):
            yield from find_value_problems("listener_port", listener_port, PORT)
        yield from find_key_problems(AwsConfig, role_path=role_path)

    def _check_unknown_references(self) -> Iterator[Precondition]:
        """Also make Terraform reject a password that RDS manages, if its ARN is unknown until apply."""
        yield from super()._check_unknown_references()
        if contains_token(str(secrets := self._secret_references)):
            arn = 'coalesce(v, "-")'
            rotates = f'strcontains({arn}, "{RDS_SECRET}") && !strcontains({arn}, "{USER_NAME}")'
            yield self._reject_keys(
                f"nonsensitive([for k, v in {to_expression(secrets)} : k if {rotates}])",
                "secrets has passwords that RDS rotates, but a node reads its secrets only when it starts",
                f"Instead, {ROTATION_HINT}",
            )

    def _record_keys(self, shutdown: ShutdownConfig, **keys: object) -> None:
        """Record the arguments as keys of `aether.toml`, so that the rules for that file also check them."""
        rules = self._file_rules
        secrets = {
            name: each for name, each in self._secret_references.items() if not contains_token(str(each))
        }
        rules.record({**describe_provider(self), "cloud.secrets": secrets})
        rules.record_shutdown(
            drain_seconds=shutdown.deregistration_delay_seconds, stop_seconds=shutdown.stop_timeout_seconds
        )
        rules.record_section(
            AwsConfig,
            compute=self._COMPUTE_TYPE.name,
            management_cidrs=list(self._routing["management_cidrs"]),
            kms_key_arn=self.kms_key_arn,
            alarm_topic_arn=self._alarm_topic_arn,
            permissions_boundary_arn=self.permissions_boundary_arn,
            **describe_network(self.network),
            **describe_load_balancer(self.access.load_balancer),
            **keys,
        )

    def _pin_account(self) -> None:
        pin_account(self, "AWS account", f"{account_id(self)} ({region(self)})")

    def _list_rollout(self) -> list[ITerraformDependable]:
        """The resources whose update moves the nodes to new settings."""
        workers = (getattr(self, name, None) for name in ("worker_service", "worker_group"))
        return [*self.access._joined, *filter(None, workers)]  # noqa: SLF001

    def _use_database(self, database: Database) -> None:
        self.allow_to(database, DATABASE_PORT)
        connections = database._connections  # noqa: SLF001
        self.access._database = (database.instance.identifier, connections)  # noqa: SLF001
        self._record_details(database_connections=connections)
        if TerraformStack.of(database) is self._stack:
            # After a restore, the old instance serves until the nodes have moved.
            depend_unless_cyclic(database._retirement, self._list_rollout())  # noqa: SLF001
        configure_roles(database, permissions_boundary_arn=self.permissions_boundary_arn, path=self.role_path)

    def _finish(self, *parts: object, network: object = None) -> None:
        """Also add the access to the database and the alarms, and configure all IAM roles."""
        if self._database:
            self._use_database(self._database)
        if self._has_alarms:
            self.alarms = self.access.default_alarms = Alarms(
                self,
                "alarms",
                cluster=self.cluster,
                core_metrics=self.core_metrics,
                access=self.access,
                topic_arn=self._alarm_topic_arn,
            )
        configure_roles(self, permissions_boundary_arn=self.permissions_boundary_arn, path=self.role_path)
        record_in_team_stack(self)
        self._record_details(zone_count=len(self.network.zones))
        super()._finish(*self._given_parts, *parts, network=network or self._given_network)


def _find_network_problems(networks: Mapping[str, Network | ExistingNetwork | None]) -> Iterator[str]:
    """Yield a problem for a VPC without subnets, and for arguments that are in different VPCs."""
    given = [(name, network) for name, network in networks.items() if network]
    if given and not given[0][1].zones:
        yield "network has no subnets for the nodes: pass private_subnet_ids to the ExistingNetwork"
    for (name, network), (other_name, other) in pairwise(given):
        are_new = isinstance(network, Network) and isinstance(other, Network)
        if network.vpc_id != other.vpc_id and (are_new or not contains_token(network.vpc_id + other.vpc_id)):
            yield f"{name} and {other_name} are in different VPCs: use one network for both"


def _find_prefix_list_problems(list_ids: Sequence[str], allowed_cidrs: Sequence[str]) -> Iterator[str]:
    yield from find_prefix_list_problems(list_ids)
    if list_ids and covers_internet(allowed_cidrs):
        yield "allowed_prefix_list_ids has no effect while allowed_cidrs admits everyone: remove allowed_cidrs"


def _find_routing_problems(routing: Mapping[str, Any]) -> Iterator[str]:
    """Yield the contradictions between the arguments for the load balancer."""
    balancer = routing["load_balancer"]
    has_rule = bool(balancer and routing["host_name"])
    yield from find_rule_problems(routing["rule_paths"], routing["rule_priority"], has_rule=has_rule)
    if routing["allowed_cidrs"] in ([], ()) and not routing["allowed_prefix_list_ids"]:
        unused = () if routing["management_cidrs"] else ("host_name", "listener_port")
        for name in filter(routing.get, (*unused, "rule_paths", "rule_priority")):
            yield f"{name} has no effect, because allowed_cidrs is empty: remove one of them"
    if isinstance(balancer, LoadBalancer) and routing["public"] and not balancer.public:
        yield "public=True contradicts load_balancer, which is internal: pass public=True to the LoadBalancer"
    elif isinstance(balancer, ExistingLoadBalancer):
        if not routing["host_name"]:
            yield "an ExistingLoadBalancer needs host_name=, which selects the requests for this cluster"
        access = ("public", "allowed_cidrs", "allowed_prefix_list_ids", "management_cidrs", "listener_port")
        for name in filter(routing.get, access):
            yield f"{name} has no effect with an ExistingLoadBalancer, whose owner controls access: remove it"


def _find_group_ids(target: Any) -> list[str]:
    """Return the ids of the target's security groups. The target can also be a group, or the id of a group."""
    if getattr(target, "terraform_resource_type", "") == "aws_security_group":
        group_ids = [target.id]
    elif isinstance(target, str):
        group_ids = [target] if target.startswith("sg-") or contains_token(target) else []
    else:
        arguments = ("vpc_security_group_ids_input", "security_group_ids_input", "security_groups_input")
        group_ids = next(filter(None, (getattr(target, name, None) for name in arguments)), [])
    if not group_ids:
        got = target.node.path if isinstance(target, Construct) else repr(target)
        raise ValueError(
            "target must be a security group, its id, a CIDR range, or a resource whose security groups are set; "
            f"got {got}"
        )
    return group_ids
