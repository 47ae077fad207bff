"""The nodes in the EKS cluster that `[cloud.aws]` describes."""

from typing import Any, cast

from constructs import Construct

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.constructs.cluster_autoscaler import ClusterAutoscaler
from aether_infra.aws.constructs.eks import EksCluster
from aether_infra.aws.constructs.secrets import SECRET_ARN_PARTS
from aether_infra.aws.constructs.stack import AwsStack
from aether_infra.config.aether_config import AetherConfig
from aether_infra.kubernetes.constructs.node_secrets import StoredSecrets
from aether_infra.kubernetes.constructs.stack import WorkloadStack
from aether_infra.kubernetes.pools import NODE_POOL, SPOT_POOL, on_pool
from aether_infra.kubernetes.shared_names import NODE_PORTS
from aether_infra.terraform.strings import encode_json


class AwsWorkload(WorkloadStack[AwsConfig]):
    """The stack `aws-workload`."""

    def __init__(self, scope: Construct, id_: str, config: AetherConfig, infrastructure: AwsStack) -> None:
        super().__init__(scope, id_, config, AwsConfig)
        aws = self.section
        nodes = cast("EksCluster", infrastructure.nodes)
        eks = nodes.eks_cluster
        self.add_provider(
            host=eks.endpoint,
            ca_certificate=eks.certificate_authority.get(0).data,
            command=[
                *("aws", "eks", "get-token", "--cluster-name", self.cluster.name, "--region", aws.region),
                *("--output", "json"),  # the profile may set another format
                *(("--role-arn", aws.assume_role) if aws.assume_role else ()),
            ],
        )
        parameters = {
            "type": "gp3",
            "encrypted": "true",
            "tagSpecification_1": f"aether-cluster={self.cluster.name}",
        }
        if aws.kms_key_arn:
            parameters["kmsKeyId"] = aws.kms_key_arn
        self.workload = self.add_workload(
            image=nodes.image,
            pod=on_pool(NODE_POOL),
            worker_pod=on_pool(SPOT_POOL if SPOT_POOL in nodes.pools else NODE_POOL),
            stored_secrets=self._stored_secrets(),
            storage_class=self.add_storage_class("ebs.csi.aws.com", parameters),
        )
        # The security group opens these node ports to the load balancer only.
        if load_balancer := nodes.access.load_balancer:
            cidrs = load_balancer.subnet_cidrs
            urls = {"application": nodes.application_url, "management": nodes.management_url}
            for port in ("application", "management"):
                if urls[port]:
                    self.workload.expose(port, cidrs, type="NodePort", node_port=NODE_PORTS[port])
        if nodes.autoscaled:
            ClusterAutoscaler(
                self,
                "autoscaler",
                image=aws.autoscaler_image,
                cluster_name=self.cluster.name,
                region=aws.region,
                # A fixed-size cluster works without the autoscaler, even in a VPC that cannot pull its image.
                wait=self.cluster.has_workers and aws.can_pull_autoscaler,
            )
        self.add_manager(self.workload)

    def _stored_secrets(self) -> StoredSecrets | None:
        """Describe secrets in Secrets Manager and Parameter Store for the Secrets Store CSI driver.

        Source: https://github.com/aws/secrets-store-csi-driver-provider-aws (as of 2026-11).
        """
        objects = []
        for variable, reference in sorted(self.store_secrets.items()):
            parts = reference.split(":")
            parameter = parts[2] == "ssm"
            arn = reference if parameter else ":".join(parts[:SECRET_ARN_PARTS])
            key, stage, version = [*parts[SECRET_ARN_PARTS:], "", "", ""][:3]
            object_: dict[str, Any] = {
                "objectName": arn,
                "objectType": "ssmparameter" if parameter else "secretsmanager",
                "objectAlias": f"{variable}.json" if key else variable,
                "objectVersionLabel": stage,
                "objectVersion": version,
            }
            if key:
                object_["jmesPath"] = [{"path": f'"{key}"', "objectAlias": variable}]
            objects.append({name: value for name, value in object_.items() if value})
        if not objects:
            return None
        parameters = {
            "objects": encode_json(objects),
            "region": self.section.region,
            "usePodIdentity": "true",
        }
        return StoredSecrets(
            provider="aws", parameters=parameters, objects={name: name for name in self.store_secrets}
        )
