"""The cluster autoscaler, which adds EKS instances for pending pods and removes idle ones."""

from collections.abc import Sequence
from functools import partial
from typing import Any, Final

from constructs import Construct

from aether_infra.aws.constructs.account import account_id, partition, region
from aether_infra.aws.constructs.identity import Condition, Statement
from aether_infra.kubernetes.constructs.pod import CONTAINER_SECURITY, FOREIGN_ANNOTATIONS
from aether_infra.kubernetes.constructs.resource import KubernetesResource, role_binding
from aether_infra.kubernetes.pools import POOL_LABEL, SYSTEM_POOL

NAME: Final = "cluster-autoscaler"
NAMESPACE: Final = "kube-system"
READ: Final = ("get", "list", "watch")
RULES: Final[Sequence[tuple[str, Sequence[str], Sequence[str]]]] = (
    ("", ["endpoints", "events"], ["create", "patch"]),
    ("", ["nodes"], [*READ, "update"]),
    ("", ["pods/eviction"], ["create"]),
    ("", ["pods/status"], ["update"]),
    ("", ["namespaces", "persistentvolumeclaims", "persistentvolumes", "pods"], READ),
    ("", ["replicationcontrollers", "services"], READ),
    ("apps", ["daemonsets", "replicasets", "statefulsets"], READ),
    ("batch", ["cronjobs", "jobs"], READ),
    ("policy", ["poddisruptionbudgets"], READ),
    ("resource.k8s.io", ["deviceclasses", "resourceclaims", "resourceslices"], READ),
    ("storage.k8s.io", ["csidrivers", "csinodes", "csistoragecapacities"], READ),
    ("storage.k8s.io", ["storageclasses", "volumeattachments"], READ),
)
"""API group, resources and verbs that the autoscaler needs cluster-wide."""
NAMESPACE_RULES: Final[Sequence[tuple[str, Sequence[str], Sequence[str]]]] = (
    ("", ["configmaps"], [*READ, "create", "delete", "update"]),
    ("coordination.k8s.io", ["leases"], ["create", "get", "update"]),
)
"""API group, resources and verbs that the autoscaler needs in its own namespace."""


def autoscaler_statements(scope: Construct, cluster_name: str) -> list[Statement]:
    """IAM statements for the cluster autoscaler, which may resize only this cluster's node groups.

    Source: https://github.com/kubernetes/autoscaler/blob/master/cluster-autoscaler/cloudprovider/aws/README.md
    (as of 2026-11).
    """
    location = f"{region(scope)}:{account_id(scope)}"
    owned = Condition("StringEquals", f"aws:ResourceTag/k8s.io/cluster-autoscaler/{cluster_name}", ["owned"])
    read = [
        "autoscaling:DescribeAutoScalingGroups",
        "autoscaling:DescribeAutoScalingInstances",
        "autoscaling:DescribeLaunchConfigurations",
        "autoscaling:DescribeScalingActivities",
        "ec2:DescribeImages",
        "ec2:DescribeInstanceTypes",
        "ec2:DescribeLaunchTemplateVersions",
        "ec2:GetInstanceTypesFromInstanceRequirements",
    ]
    node_groups = f"arn:{partition(scope)}:eks:{location}:nodegroup/{cluster_name}/*/*"
    groups = f"arn:{partition(scope)}:autoscaling:{location}:autoScalingGroup:*:autoScalingGroupName/eks-*"
    resize = ["autoscaling:SetDesiredCapacity", "autoscaling:TerminateInstanceInAutoScalingGroup"]
    return [
        Statement("Read", read, ["*"]),
        Statement("ReadPools", ["eks:DescribeNodegroup"], [node_groups]),
        Statement("Resize", resize, [groups], [owned]),
    ]


class ClusterAutoscaler(Construct):
    """The cluster autoscaler for an EKS cluster. It discovers the node groups by the tags that EKS sets.

    Source: https://github.com/kubernetes/autoscaler/tree/master/cluster-autoscaler/cloudprovider/aws/examples
    (as of 2026-11).

    Args:
        image: container image that matches the cluster's Kubernetes version.
        wait: whether the apply fails if the autoscaler does not start.
    """

    def __init__(
        self, scope: Construct, id_: str, *, image: str, cluster_name: str, region: str, wait: bool
    ) -> None:
        super().__init__(scope, id_)
        labels = {"app.kubernetes.io/name": NAME, "app.kubernetes.io/managed-by": "aether-infra"}
        in_cluster = partial(KubernetesResource, self, name=NAME, labels=labels)
        add = partial(in_cluster, namespace=NAMESPACE)
        account = add("service-account", "service_account_v1", automount_service_account_token=False)
        for create, role_id, type_, kind, rules in (
            (in_cluster, "cluster-role", "cluster_role", "ClusterRole", RULES),
            (add, "role", "role", "Role", NAMESPACE_RULES),
        ):
            rule = [{"api_groups": [api], "resources": names, "verbs": verbs} for api, names, verbs in rules]
            role = create(role_id, f"{type_}_v1", rule=rule)
            binding = role_binding(kind, role.name, account.name, NAMESPACE)
            create(f"{role_id}-binding", f"{type_}_binding_v1", **binding)
        spec = {
            "service_account_name": account.name,
            "automount_service_account_token": True,
            "priority_class_name": "system-cluster-critical",
            "node_selector": {POOL_LABEL: SYSTEM_POOL},
            "security_context": {
                "run_as_non_root": True,
                "run_as_user": "65534",
                "fs_group": "65534",
                "seccomp_profile": {"type": "RuntimeDefault"},
            },
            "container": [_container(image, cluster_name, region)],
        }
        add(
            "Resource",
            "deployment_v1",
            spec={
                "replicas": "1",
                "strategy": {"type": "Recreate"},
                "selector": {"match_labels": labels},
                "template": {"metadata": {"labels": labels}, "spec": spec},
            },
            wait_for_rollout=None if wait else False,
            lifecycle={"ignore_changes": FOREIGN_ANNOTATIONS},
        )


def _container(image: str, cluster_name: str, region: str) -> dict[str, Any]:
    tags = f"k8s.io/cluster-autoscaler/enabled,k8s.io/cluster-autoscaler/{cluster_name}"
    probe = {"http_get": {"path": "/health-check", "port": "health"}, "timeout_seconds": 10}
    return {
        "name": NAME,
        "image": image,
        "command": [
            "./cluster-autoscaler",
            "--cloud-provider=aws",
            f"--node-group-auto-discovery=asg:tag={tags}",
            "--balance-similar-node-groups=true",
            "--expander=least-waste",
            "--skip-nodes-with-local-storage=false",
        ],
        "env": [{"name": "AWS_REGION", "value": region}],
        "port": [{"name": "health", "container_port": 8085}],
        "liveness_probe": {**probe, "period_seconds": 30},
        "readiness_probe": {**probe, "period_seconds": 10},
        "resources": {
            "requests": {"cpu": "100m", "memory": "300Mi"},
            "limits": {"cpu": "1", "memory": "600Mi"},
        },
        "security_context": CONTAINER_SECURITY,
    }
