"""Every released class, method and argument of `aether_infra.aws` can be used, and reaches the stack."""

import pytest
from api_program import ACCESS_ARGUMENTS, CLUSTER_ARGUMENTS, IMAGE, Program
from cdktf import TerraformOutput
from cdktf_cdktf_provider_aws.lb_target_group import LbTargetGroupHealthCheck

from aether_infra import AetherCluster, ScalingConfig, ShutdownConfig, aws

pytestmark = pytest.mark.emulated
ACCOUNT = "eu-west-1:123456789012"
KEY = f"arn:aws:kms:{ACCOUNT}:key/1234abcd-12ab-34cd-56ef-1234567890ab"
SECRET = f"arn:aws:secretsmanager:{ACCOUNT}:secret:database-AbCdEf"
TOPIC = f"arn:aws:sns:{ACCOUNT}:on-call"
BOUNDARY = "arn:aws:iam::123456789012:policy/boundary"
WEB_ACL = f"arn:aws:wafv2:{ACCOUNT}:regional/webacl/shop/a1b2c3d4-5678-90ab-cdef-111111111111"


def test_aws() -> None:
    program = Program("aws")
    logs = program.add(aws.Logs, name="shop-logs", retention_days=731, kms_key_arn=KEY)
    network = use_network(program, logs)
    use_existing_network(program)
    use_roles(program)
    use_security_groups(program, network)
    use_load_balancer(program, network)
    use_clusters(program, network, logs)
    use_database(program, network)
    use_existing_parts(program, network, logs)
    program.check("aws", indirect=["Network(cidr)"])


def use_network(program: Program, logs: aws.Logs) -> aws.Network:
    network = program.add(
        aws.Network,
        name="shop-network",
        cidr="10.44.0.0/16",
        zones=3,
        nat_gateways=3,
        internet_gateway=True,
        flow_logs=logs,
    )
    program.call(network.add_protection, protect=True)
    assert len(program.call(network.subnet_cidrs, public=True)) == 3
    isolated = program.add(aws.Network, name="isolated", nat_gateways=0)
    program.call(isolated.add_endpoints, "kinesis-streams")
    return network


def use_existing_network(program: Program) -> None:
    network = program.add(
        aws.ExistingNetwork,
        vpc_id="vpc-0123456789abcdef0",
        private_subnet_ids=[f"subnet-0123456789abcde1{end}" for end in "123"],
        public_subnet_ids=[f"subnet-0123456789abcde0{end}" for end in "12"],
        dns_servers=["10.200.0.10"],
    )
    program.call(network.add_endpoints, "logs")
    assert len(program.call(network.subnet_cidrs, public=True)) == 2
    shared = program.add(
        aws.ExistingLoadBalancer,
        listener_arn=f"arn:aws:elasticloadbalancing:{ACCOUNT}:listener/app/shared/50dc6c495c0c9188/f2f7dc8efc522ab2",
        network=network,
        security_group_id="sg-0123456789abcdef1",
    )
    program.call(
        shared.add_host,
        program.stack,
        "blog",
        "blog.example.com",
        rule_paths=["/posts/*"],
        rule_priority=4101,
        additional_names=["*.blog.example.com"],
        port=8301,
    )
    program.add_from_cluster(
        aws.FargateCluster, "guest", network=network, load_balancer=shared, host_name="guest.example.com"
    )
    assert "blog.example.com" in program.call(shared.url_for, "blog.example.com", 8301)


def use_roles(program: Program) -> None:
    program.call(aws.configure_roles, program.stack, permissions_boundary_arn=BOUNDARY, path="/platform/")
    role = program.add(
        aws.ServiceRole,
        name="reports",
        service="states.amazonaws.com",
        managed_policies=["AWSXrayReadOnlyAccess"],
    )
    statement = program.call(
        aws.Statement,
        sid="NoPlainText",
        actions=["sqs:PurgeQueue"],
        resources=[f"arn:aws:sqs:{ACCOUNT}:invoices"],
        conditions=[
            program.call(aws.Condition, test="Bool", variable="aws:SecureTransport", values=["false"])
        ],
        effect="Deny",
        services=[],
        everyone=False,
        not_resources=[],
    )
    assert program.call(role.has_room, [statement])
    program.call(role.add_policy, "no-plain-text", [statement])
    optional = aws.Statement("ListQueues", ["sqs:ListQueues"], ["*"])
    assert program.call(role.add_optional, "no-plain-text", optional)
    policy = program.call(role.grant, ["sqs:SendMessage"], [f"arn:aws:sqs:{ACCOUNT}:reports"])
    program.call(role.retain, [statement], until=[policy])
    registry = program.add(aws.Registry, name="shop-images", keep_images=77, kms_key_arn=KEY, protect=False)
    role.add_policy("pull", program.call(registry.pull_statements, IMAGE, role))


def use_security_groups(program: Program, network: aws.Network) -> None:
    group = program.add(aws.SecurityGroup, name="reports", vpc_id=network.vpc_id)
    other = program.call(aws.ExistingSecurityGroup, id="sg-0123456789abcdef2", name="warehouse")
    program.call(group.add_egress_rule, "partner", cidr="192.0.2.0/28", port=8302, count=1)
    program.call(group.add_egress_rule, "cache", group_id="sg-0123456789abcdef3", port=8303)
    program.call(group.add_ingress_rule, "office", cidr="192.0.2.16/28", port=8304)
    program.call(group.add_ingress_rule, "batch", group_id="sg-0123456789abcdef4", port=8305)
    assert len(program.call(group.allow_from, other, port=8306)) == 2
    assert len(program.call(group.allow_to, other, port=8307)) == 2


def use_load_balancer(program: Program, network: aws.Network) -> None:
    domain = program.add(
        aws.Domain,
        name="www.example.com",
        zone_id="Z0123456789ABCDEFGHIJ",
        private_zone_id="Z0123456789PRIVATE",
        additional_names=["*.example.org"],
        additional_zone_ids={"*.example.org": "Z0123456789SECOND"},
    )
    program.call(domain.add_additional_certificates, domain)
    program.call(domain.point_to, "other.eu-west-1.elb.amazonaws.com", "Z32O12XQLNTSW2", program.stack)
    load_balancer = program.add(
        aws.LoadBalancer,
        name="front",
        network=network,
        public=True,
        host_name="www.example.com",
        certificate_arn=program.call(domain.add_certificate, domain),
        tls_policy="ELBSecurityPolicy-TLS13-1-3-2021-06",
        idle_timeout_seconds=187,
        access_logs=True,
        log_retention_days=545,
        waf_acl_arn=WEB_ACL,
        protect=False,
    )
    program.call(
        load_balancer.add_target_group,
        "reports",
        port=8308,
        allowed_cidrs=["192.0.2.32/28"],
        allowed_prefix_list_ids=["pl-00008309"],
        health_check=LbTargetGroupHealthCheck(path="/ping"),
        listener_port=8309,
        target_type="instance",
        deregistration_delay_seconds=188,
        host_name="reports.example.com",
        rule_paths=["/reports/*"],
        rule_priority=4102,
        scope=program.stack,
    )
    assert (
        program.call(load_balancer.url_for, "reports.example.com", 8309) == "https://reports.example.com:8309"
    )
    cluster = AetherCluster(name="own")
    access = program.add(
        aws.NodeAccess,
        cluster=cluster,
        network=network,
        load_balancer=load_balancer,
        host_name="own.example.com",
        listener_port=8310,
        allowed_prefix_list_ids=["pl-00008310"],
        rule_paths=["/own/*"],
        rule_priority=4103,
        deregistration_delay_seconds=189,
        protect=False,
        target_type="ip",
        application_port=8311,
        management_port=8312,
        **ACCESS_ARGUMENTS,
    )
    metric = program.call(
        aws.Metric, namespace="Shop/Nodes", dimensions={"Node": "first-node"}, name="Heartbeat"
    )
    metrics = dict.fromkeys(cluster.node_ids, metric)
    program.add(aws.Alarms, cluster=cluster, core_metrics=metrics, access=access, topic_arn=f"{TOPIC}-own")


def use_database(program: Program, network: aws.Network) -> None:
    database = program.add(
        aws.Database,
        name="orders",
        network=network,
        instance_class="db.m7g.large",
        standby=False,
        version=17,
        backups=False,
        protect=False,
        kms_key_arn=KEY,
        security_group="sg-00000010",
    )
    program.add_from_cluster(
        aws.FargateCluster, "orders-tasks", database=database, bundle_bucket="task-bundles"
    )
    program.add_from_cluster(
        aws.Ec2Cluster, "orders-instances", database=database, bundle_bucket="vm-bundles"
    )
    with pytest.raises(ValueError, match="database needs Fargate or EC2"):
        program.add_from_cluster(aws.EksCluster, "orders-pods", database=database)


def use_existing_parts(program: Program, network: aws.Network, logs: aws.Logs) -> None:
    role = "arn:aws:iam::123456789012:role/existing"
    program.add(aws.Network, name="logged", flow_logs=logs, flow_logs_role=f"{role}-flow-logs")
    repository = f"arn:aws:ecr:{ACCOUNT}:repository/platform/images"
    registry = program.add(aws.ExistingRegistry, repository_arn=repository)
    own = program.add(
        aws.ServiceRole, name="reports", service="states.amazonaws.com", existing=f"{role}-task"
    )
    own.add_policy("pull", program.call(registry.pull_statements, IMAGE, own))
    TerraformOutput(program.stack, "existing-repository", value=registry.arn)
    group = program.add(aws.SecurityGroup, name="reports", vpc_id=network.vpc_id, existing="sg-0000000a")
    program.call(group.add_protection, protect=True)
    edge = aws.SecurityGroup(program.stack, "edge", name="edge", vpc_id=network.vpc_id)
    program.call(edge.add_ingress_rule, "edge", prefix_list_id="pl-82a045eb", max_entries=55, port=8318)
    program.add(
        aws.NodeAccess,
        cluster=AetherCluster(name="closed"),
        network=network,
        allowed_cidrs=[],
        security_group="sg-0000000a",
    )
    nodes = program.add_from_cluster(
        aws.FargateCluster,
        "existing",
        registry=registry,
        load_balancer=program.add(
            aws.LoadBalancer, name="existing", network=network, security_group="sg-0000000b"
        ),
        file_system=program.add(
            aws.FileSystem, name="existing", network=network, security_group="sg-0000000c"
        ),
        execution_role=f"{role}-execution",
        task_role=f"{role}-task",
        rollout_role=f"{role}-rollout",
        security_group="sg-0000000d",
    )
    program.add(
        aws.Manager,
        nodes=nodes,
        image="ghcr.io/acme/manager:1",
        runtime=nodes.manager_settings,
        execution_role=f"{role}-manager-execution",
        task_role=f"{role}-manager-task",
        security_group="sg-0000000e",
        file_system_security_group="sg-0000000f",
    )
    assert len(program.call(aws.describe_requirements, nodes)["roles"]) == 3


def use_clusters(program: Program, network: aws.Network, logs: aws.Logs) -> None:
    def shared(name: str, port: int) -> dict:
        return CLUSTER_ARGUMENTS | ACCESS_ARGUMENTS | {
            "name": name,
            "secrets": {"DB_PASSWORD": SECRET},
            "network": network,
            "load_balancer": aws.LoadBalancer(program.stack, f"{name}-front", name=name, network=network, public=True),
            "host_name": f"{name}.example.com",
            "listener_port": port,
            "allowed_prefix_list_ids": [f"pl-{port:08}"],
            "rule_paths": [f"/{name}/*"],
            "rule_priority": port + 10_000,
            "registry": aws.Registry(program.stack, f"{name}-images", name=name),
            "kms_key_arn": KEY,
            "alarms": True,
            "alarm_topic_arn": TOPIC,
            "permissions_boundary_arn": f"{BOUNDARY}-{name}",
            "role_path": f"/{name}/",
            "shutdown": ShutdownConfig(),
        }  # fmt: skip

    nodes = {"heap_mib": 1111, "spot": True, "scaling": ScalingConfig(), "logs": logs}
    files = program.add(
        aws.FileSystem,
        name="shop-files",
        network=network,
        kms_key_arn=KEY,
        protect=False,
        require_iam=True,
        backups=False,
    )
    assert program.call(files.add_volume, "uploads", user_id=1234).name == "uploads"
    fargate = program.add(
        aws.FargateCluster,
        cpu=2048,
        memory_mib=7168,
        architecture="arm64",
        execute_command=True,
        ecs_cluster=f"arn:aws:ecs:{ACCOUNT}:cluster/platform",
        file_system=files,
        relocated_nodes=["node-2"],
        **nodes,
        **shared("tasks", 8313),
    )
    program.call(fargate.allow_to, "192.0.2.48/28", 8314)
    program.call(fargate.grant, ["sqs:ReceiveMessage"], [f"arn:aws:sqs:{ACCOUNT}:orders"])
    program.call(
        fargate.add_sidecar,
        "collector",
        image="otel/collector:1",
        command=["--config=env:CONFIG"],
        environment={"CONFIG": "receivers-1"},
        secrets={"TOKEN": SECRET.replace("database", "token")},
        memory_mib=333,
        health_check=["CMD", "/check-collector"],
        firelens="fluentbit",
        firelens_options={"enable-ecs-log-metadata": "false"},
    )
    program.call(
        fargate.configure_logging,
        "awsfirelens",
        options={"Name": "datadog"},
        secrets={"apikey": SECRET.replace("database", "datadog")},
        container="aether",
    )
    program.call(fargate.add_container_dependency, "aether", on="collector", condition="HEALTHY")
    program.call(fargate.add_shared_volume, "traces", mounts={"aether": "/traces", "collector": "/incoming"})
    program.add(
        aws.Ec2Cluster,
        instance_type="m6i.2xlarge",
        ami_id="ami-0123456789abcdef0",
        data_volume_gib=444,
        **nodes,
        **shared("instances", 8315),
    )
    program.add(
        aws.EksCluster,
        namespace="shop-pods",
        instance_type="m6i.4xlarge",
        system_instance_type="t3.xlarge",
        node_os="bottlerocket",
        spot=True,
        autoscaler=True,
        kubernetes_version="1.34",
        extended_support=True,
        authorized_cidrs=["192.0.2.64/28"],
        admin_principals=["arn:aws:iam::123456789012:role/admin"],
        service_cidr="172.21.0.0/16",
        zonal_shift=True,
        container_insights=True,
        log_retention_days=400,
        **shared("pods", 8316),
    )
    managed = program.add_from_cluster(
        aws.FargateCluster, "second-tasks", network=network, cpu=4096, container_insights="enhanced"
    )
    program.add_from_cluster(aws.Ec2Cluster, "second-instances", network=network)
    program.add_from_cluster(
        aws.EksCluster,
        "second-pods",
        network=network,
        node_os="bottlerocket",
        admin_principals=["arn:aws:iam::123456789012:role/second-admin"],
    )
    with pytest.raises(ValueError, match="a problem"):
        program.add(aws.AwsCluster, IMAGE, None, None, ["a problem"], network, name="tasks")
    program.add(
        aws.Manager,
        nodes=managed,
        image="ghcr.io/acme/manager:1",
        runtime=managed.manager_settings,
        api_keys=SECRET.replace("database", "manager"),
        cpu_millicores=500,
        memory_mib=3072,
        architecture="arm64",
        domain=aws.Domain(
            program.stack, "manager-domain", name="api.example.com", zone_id="Z0123456789ABCDEFGHIJ"
        ),
        execute_command=True,
        port=8317,
        allowed_cidrs=["192.0.2.80/28"],
    )
