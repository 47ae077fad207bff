"""EFS file systems."""

from typing import Final, Unpack

from cdktf import TerraformResource, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.ecs_task_definition import EcsTaskDefinitionVolume
from cdktf_cdktf_provider_aws.efs_access_point import EfsAccessPoint, EfsAccessPointRootDirectoryCreationInfo
from cdktf_cdktf_provider_aws.efs_backup_policy import EfsBackupPolicy
from cdktf_cdktf_provider_aws.efs_file_system import EfsFileSystem
from cdktf_cdktf_provider_aws.efs_file_system_policy import EfsFileSystemPolicy
from cdktf_cdktf_provider_aws.efs_mount_target import EfsMountTarget
from constructs import Construct

from aether_infra.aws.constructs.existing_network import ExistingNetwork
from aether_infra.aws.constructs.identity import Condition, Statement, policy_document
from aether_infra.aws.constructs.ids import moved_from
from aether_infra.aws.constructs.network import Network
from aether_infra.aws.constructs.security_group import SecurityGroup, find_group_problems
from aether_infra.aws.table import DEFAULTS
from aether_infra.terraform.argument_checks import reject
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated

NFS_PORT: Final = 2049


class FileSystem(Component):
    """An encrypted EFS file system with backups, for data that must outlive an ECS task.

    Args:
        name: its name.
        network: the network of the tasks.
        kms_key_arn: its KMS key; default: the AWS managed key. Changing it replaces the file system.
        protect: whether it is protected against deletion.
        backups: whether AWS Backup saves it daily.
        require_iam: whether clients must use TLS and an IAM role that has `mount_statement`.
        security_group: id of an existing security group for the mount targets; default: a new one.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        file_system: the file system.
        security_group: its security group. Tasks that use it must be allowed on port 2049.
        mount_targets: its mount targets. An ECS service that uses the file system must depend on them.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        network: Network | ExistingNetwork,
        kms_key_arn: str | None = None,
        protect: bool = True,
        backups: bool = DEFAULTS.backups,
        require_iam: bool = True,
        security_group: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        reject(find_group_problems(security_group=security_group))
        super().__init__(scope, id_, **meta)
        self.network = network
        self.file_system = EfsFileSystem(
            self,
            "Resource",
            encrypted=True,
            kms_key_id=kms_key_arn,
            throughput_mode="elastic",
            tags={"Name": name},
        )
        add_protection(self.file_system, protect=protect, pinned=security_group)
        if backups:
            EfsBackupPolicy(
                self, "backup", file_system_id=self.file_system.id, backup_policy={"status": "ENABLED"}
            )
        if require_iam:
            self._add_policy()
        self.security_group = SecurityGroup(
            self, "security-group", name=name, vpc_id=network.vpc_id, existing=security_group
        )
        self.mount_targets: list[TerraformResource] = []
        for zone, subnet_id in zip(network.zones, network.private_subnet_ids, strict=True):
            target = EfsMountTarget(
                self,
                f"mount-target-{zone}",
                file_system_id=self.file_system.id,
                subnet_id=subnet_id,
                security_groups=[self.security_group.id],
                # Tasks move to the new mount target before the old one is deleted.
                lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
            )
            # A zone can have only one mount target, so it cannot move to another subnet without downtime.
            if isinstance(network, ExistingNetwork):
                add_protection(target, protect=protect)
            if former := network.former_zones.get(zone):
                moved_from(self, f"mount-target-{former}", target)
            self.mount_targets.append(target)
        self._finish(network=network)

    def _add_policy(self) -> None:
        """Replace the default policy, which allows anonymous clients. Roles get access from their own policies.

        Source: https://docs.aws.amazon.com/efs/latest/ug/iam-access-control-nfs-efs.html.
        """
        actions = [f"elasticfilesystem:Client{each}" for each in ("Mount", "RootAccess", "Write")]
        without_tls = Condition("Bool", "aws:SecureTransport", ["false"])
        deny = Statement(
            "DenyWithoutTls", actions, [self.file_system.arn], [without_tls], "Deny", everyone=True
        )
        policy = policy_document(self, "policy-document", [deny])
        EfsFileSystemPolicy(self, "policy", file_system_id=self.file_system.id, policy=policy)

    @property
    def mount_statement(self) -> Statement:
        """IAM statement that allows a role to use the file system."""
        return Statement(
            "MountFileSystem",
            ["elasticfilesystem:ClientMount", "elasticfilesystem:ClientWrite"],
            [self.file_system.arn],
        )

    def add_volume(self, id_: str, *, user_id: int) -> EcsTaskDefinitionVolume:
        """Create a directory, and return it as a volume for ECS tasks.

        Args:
            id_: name of the directory and of the volume.
            user_id: id of the user and group that own it. Tasks access it as this user and see no other directory.
        """
        owner = EfsAccessPointRootDirectoryCreationInfo(
            owner_uid=user_id, owner_gid=user_id, permissions="0750"
        )
        access_point = EfsAccessPoint(
            self,
            id_,
            file_system_id=self.file_system.id,
            posix_user={"uid": user_id, "gid": user_id},
            root_directory={"path": f"/{id_}", "creation_info": owner},
        )
        return EcsTaskDefinitionVolume(
            name=id_,
            efs_volume_configuration={
                "file_system_id": self.file_system.id,
                "transit_encryption": "ENABLED",
                "authorization_config": {"access_point_id": access_point.id, "iam": "ENABLED"},
            },
        )
