"""The add-ons of an EKS cluster."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from attrs import frozen
from cdktf import ITerraformDependable
from cdktf_cdktf_provider_aws.data_aws_eks_addon_version import DataAwsEksAddonVersion
from cdktf_cdktf_provider_aws.eks_addon import EksAddon, EksAddonPodIdentityAssociation
from cdktf_cdktf_provider_aws.eks_cluster import EksCluster
from constructs import Construct

from aether_infra.aws.constructs.identity import Condition, ServiceRole, Statement
from aether_infra.kubernetes.pools import POOL_LABEL, SYSTEM_POOL
from aether_infra.terraform.strings import encode_json

ON_SYSTEM_POOL: Final = {"nodeSelector": {POOL_LABEL: SYSTEM_POOL}}
DENY_LOG_GROUPS: Final = Statement("DenyLogGroups", ["logs:CreateLogGroup"], ["*"], effect="Deny")
"""Stops a late log write from recreating a log group that Terraform has just deleted."""


@frozen
class Addons:
    """Adds add-ons to `eks_cluster`, as children of `scope`."""

    scope: Construct
    cluster_name: str
    eks_cluster: EksCluster

    def add_networking(self) -> list[EksAddon]:
        """Add the add-ons that instances need to become ready."""
        settings = {"enableNetworkPolicy": "true"}
        return [
            self._add("eks-pod-identity-agent"),
            self._add("kube-proxy"),
            self._add("vpc-cni", settings, service_account="aws-node", policy="AmazonEKS_CNI_Policy"),
        ]

    def add_system(self, system_group: ITerraformDependable, kms_key_arn: str | None) -> None:
        """Add the add-ons for DNS, metrics and volumes, which run in the system node group."""
        self._add("coredns", ON_SYSTEM_POOL, dependencies=[system_group])
        self._add("metrics-server", ON_SYSTEM_POOL, dependencies=[system_group])
        self._add(
            "aws-ebs-csi-driver",
            {"controller": ON_SYSTEM_POOL},
            service_account="ebs-csi-controller-sa",
            policy="service-role/AmazonEBSCSIDriverPolicy",
            statements=_disk_key_statements(kms_key_arn),
            dependencies=[system_group],
        )

    def add_secrets_store(self, system_group: ITerraformDependable) -> None:
        """Add the driver that copies secrets from AWS into Kubernetes Secrets."""
        settings = {
            "tolerations": [{"operator": "Exists"}],
            "secrets-store-csi-driver": {"syncSecret": {"enabled": True}},
        }
        self._add("aws-secrets-store-csi-driver-provider", settings, dependencies=[system_group])

    def add_container_insights(self, dependencies: Sequence[ITerraformDependable]) -> None:
        """Add the agent that sends pod metrics and logs to CloudWatch."""
        insights = {"metrics_collected": {"kubernetes": {"enhanced_container_insights": True}}}
        self._add(
            "amazon-cloudwatch-observability",
            {
                "agent": {"config": {"logs": insights}},
                # Auto-monitoring would inject an agent into every JVM.
                "manager": {"applicationSignals": {"autoMonitor": {"monitorAllServices": False}}},
            },
            service_account="cloudwatch-agent",
            policy="CloudWatchAgentServerPolicy",
            statements=[DENY_LOG_GROUPS],
            dependencies=dependencies,
        )

    def _add(
        self,
        name: str,
        settings: Mapping[str, Any] | None = None,
        *,
        service_account: str = "",
        policy: str = "",
        statements: Sequence[Statement] = (),
        dependencies: Sequence[ITerraformDependable] = (),
    ) -> EksAddon:
        """Add an EKS add-on, in the default version for the cluster's Kubernetes version.

        If it calls AWS APIs, its `service_account` gets a role with the AWS managed `policy` and `statements`.
        """
        scope = Construct(self.scope, name)
        version = DataAwsEksAddonVersion(
            scope, "version", addon_name=name, kubernetes_version=self.eks_cluster.version
        )
        identity = None
        dependencies = list(dependencies)
        if service_account:
            role = ServiceRole(
                scope,
                "role",
                name=f"{self.cluster_name}-{service_account}",
                service="pods.eks.amazonaws.com",
                managed_policies=[policy],
            )
            role.add_policy("more", statements)
            identity = [EksAddonPodIdentityAssociation(service_account=service_account, role_arn=role.arn)]
            dependencies += role.policies
        return EksAddon(
            scope,
            "Resource",
            cluster_name=self.eks_cluster.name,
            addon_name=name,
            addon_version=version.version,
            configuration_values=encode_json(settings) if settings else None,
            pod_identity_association=identity,
            resolve_conflicts_on_create="OVERWRITE",
            resolve_conflicts_on_update="OVERWRITE",
            depends_on=dependencies or None,
        )


def _disk_key_statements(kms_key_arn: str | None) -> list[Statement]:
    """IAM statements for encrypting volumes with a customer managed KMS key.

    Source: https://docs.aws.amazon.com/eks/latest/userguide/ebs-csi.html (as of 2026-11).
    """
    if not kms_key_arn:
        return []
    for_aws = Condition("Bool", "kms:GrantIsForAWSResource", ["true"])
    use = ["kms:Decrypt", "kms:DescribeKey", "kms:Encrypt", "kms:GenerateDataKey*", "kms:ReEncrypt*"]
    grant = ["kms:CreateGrant", "kms:ListGrants", "kms:RevokeGrant"]
    return [
        Statement("Encrypt", use, [kms_key_arn]),
        Statement("GrantToDisks", grant, [kms_key_arn], [for_aws]),
    ]
