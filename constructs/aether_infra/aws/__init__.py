"""Aether on Amazon Web Services."""

from typing import TYPE_CHECKING

from aether_infra.toolkit.lazy_imports import import_on_use, read_exports

if TYPE_CHECKING:
    from aether_infra.aws.constructs.cluster import AwsCluster as AwsCluster
    from aether_infra.aws.constructs.database import Database as Database
    from aether_infra.aws.constructs.dns import Domain as Domain
    from aether_infra.aws.constructs.ec2 import Ec2Cluster as Ec2Cluster
    from aether_infra.aws.constructs.eks import EksCluster as EksCluster
    from aether_infra.aws.constructs.existing_load_balancer import (
        ExistingLoadBalancer as ExistingLoadBalancer,
    )
    from aether_infra.aws.constructs.existing_network import ExistingNetwork as ExistingNetwork
    from aether_infra.aws.constructs.fargate import FargateCluster as FargateCluster
    from aether_infra.aws.constructs.file_system import FileSystem as FileSystem
    from aether_infra.aws.constructs.identity import Condition as Condition
    from aether_infra.aws.constructs.identity import ServiceRole as ServiceRole
    from aether_infra.aws.constructs.identity import Statement as Statement
    from aether_infra.aws.constructs.identity import configure_roles as configure_roles
    from aether_infra.aws.constructs.load_balancer import LoadBalancer as LoadBalancer
    from aether_infra.aws.constructs.logs import Logs as Logs
    from aether_infra.aws.constructs.manager import Manager as Manager
    from aether_infra.aws.constructs.monitoring import Alarms as Alarms
    from aether_infra.aws.constructs.monitoring import Metric as Metric
    from aether_infra.aws.constructs.network import Network as Network
    from aether_infra.aws.constructs.node_access import NodeAccess as NodeAccess
    from aether_infra.aws.constructs.registry import ExistingRegistry as ExistingRegistry
    from aether_infra.aws.constructs.registry import Registry as Registry
    from aether_infra.aws.constructs.requirement_documents import (
        describe_requirements as describe_requirements,
    )
    from aether_infra.aws.constructs.security_group import ExistingSecurityGroup as ExistingSecurityGroup
    from aether_infra.aws.constructs.security_group import SecurityGroup as SecurityGroup
    from aether_infra.config.cloud import ScalingConfig as ScalingConfig
    from aether_infra.config.cloud import ShutdownConfig as ShutdownConfig
else:
    _MODULES = read_exports(__file__)
    __all__ = list(_MODULES)
    __getattr__ = import_on_use(__name__, _MODULES)
