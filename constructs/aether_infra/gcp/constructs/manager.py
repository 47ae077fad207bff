"""The runtime manager on Compute Engine."""

from typing import Any, Final, Unpack

from cdktf import ITerraformDependable, TerraformResourceLifecycle
from cdktf_cdktf_provider_google.compute_disk import ComputeDisk
from cdktf_cdktf_provider_google.compute_instance_from_template import (
    ComputeInstanceFromTemplate,
    ComputeInstanceFromTemplateAttachedDisk,
)
from cdktf_cdktf_provider_google.compute_subnetwork_iam_member import ComputeSubnetworkIamMember
from cdktf_cdktf_provider_google.data_google_project import DataGoogleProject
from cdktf_cdktf_provider_google.dns_managed_zone_iam_member import DnsManagedZoneIamMember
from cdktf_cdktf_provider_google.project_iam_custom_role import ProjectIamCustomRole
from cdktf_cdktf_provider_google.project_iam_member import ProjectIamMember
from cdktf_cdktf_provider_google.service_account_iam_member import ServiceAccountIamMember
from cdktf_cdktf_provider_google.tags_location_tag_binding import TagsLocationTagBinding
from cdktf_cdktf_provider_google.tags_tag_key import TagsTagKey
from cdktf_cdktf_provider_google.tags_tag_value import TagsTagValue
from constructs import Construct

from aether_infra.cluster.tags import MANAGER
from aether_infra.gcp.constructs.identity import ServiceAccount
from aether_infra.gcp.constructs.instance_template import LOG_IN, SCRIPTS, add_instance_template
from aether_infra.gcp.constructs.network import ExistingNetwork
from aether_infra.gcp.constructs.registry import project_of
from aether_infra.gcp.constructs.secrets import allow_secrets
from aether_infra.gcp.constructs.vm import DATA_DEVICE, DATA_DEVICE_PATH, ROLES, TUNNEL_CIDRS, VmCluster
from aether_infra.gcp.machine_types import disk_type, is_arm
from aether_infra.terraform.manager_construct import ManagerArguments, ManagerConstruct, VmManager
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated

JOURNAL_GIB: Final = 10
"""The minimum size of a disk."""
PERMISSIONS: Final = (
    "compute.disks.create",
    "compute.disks.setLabels",
    "compute.images.useReadOnly",
    "compute.instanceGroups.update",
    "compute.instanceTemplates.useReadOnly",
    "compute.instances.create",
    "compute.instances.delete",
    "compute.instances.list",
    "compute.instances.setLabels",
    "compute.instances.setMetadata",
    "compute.instances.setServiceAccount",
    "compute.instances.setTags",
    "compute.instances.use",
    "compute.subnetworks.use",
    "compute.zoneOperations.get",
)
"""The permissions to create and terminate workers. Source:
https://cloud.google.com/compute/docs/access/iam (as of 2026-11)."""


def _small_type(machine_type: str) -> str:
    """A small machine type with the same CPU architecture. Arm families vary by region, so it keeps the family."""
    return f"{machine_type.partition('-')[0]}-standard-1" if is_arm(machine_type) else "e2-small"


class Manager(VmManager):
    """The runtime manager, on its own VM. A new image or setting replaces the VM but keeps its journal disk.

    Args:
        nodes: the cluster. Create it with `scaling=None`.
        api_keys: a secret version with the keys that the manager's API accepts; default: the nodes' keys.
        machine_type: machine type of the VM; default: a small one with the nodes' CPU architecture.
        shared: `image`, `runtime`, `port` and `allowed_cidrs`: see `ManagerConstruct`.

    Attributes:
        account: the manager's service account.
    """

    @validated(extends=ManagerConstruct)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        nodes: VmCluster,
        api_keys: str | None = None,
        machine_type: str | None = None,
        **shared: Unpack[ManagerArguments],
    ) -> None:
        super().__init__(scope, id_, nodes, **shared)
        name = f"{nodes.cluster.name}-manager"
        labels = {MANAGER: nodes.cluster.name}
        machine_type = machine_type or _small_type(nodes.machine_type)
        self.account = ServiceAccount(self, "service-account", name=name, roles=ROLES)
        dependencies = self._grant_access(nodes, api_keys)
        self._allow_traffic(nodes)
        secrets = filter(None, [SCRIPTS, *self._key_commands(nodes.secrets.script, api_keys)])
        machine = self._describe_machine(
            data_device=DATA_DEVICE_PATH,
            packages=(),
            login_script=LOG_IN,
            secrets_script="\n".join(secrets),
            log_driver="gcplogs",
        )
        template = add_instance_template(
            self,
            "template",
            name=name,
            machine=machine,
            machine_type=machine_type,
            machine_image=None,
            subnetwork_id=nodes.network.subnetwork_id,
            service_account=self.account.email,
            registry=nodes.registry,
            labels=labels,
            kms_key=nodes.kms_key,
        )
        journal = self._add_journal(nodes, name, machine_type, labels)
        instance = ComputeInstanceFromTemplate(
            self,
            "Resource",
            name=name,
            zone=journal.zone,
            source_instance_template=template.self_link_unique,
            attached_disk=[
                ComputeInstanceFromTemplateAttachedDisk(source=journal.id, device_name=DATA_DEVICE)
            ],
            depends_on=dependencies,
        )
        self.url = f"http://{instance.get_string_attribute('network_interface[0].network_ip')}:{self._port}"
        nodes._check_manager(self._image, self._allowed_cidrs)  # noqa: SLF001
        self._finish(nodes)

    def _grant_access(self, nodes: VmCluster, api_keys: str | None) -> list[ITerraformDependable]:
        """Add the manager's permissions, and return all resources that must exist before its VM starts."""
        member = self.account.member
        return [
            *self.account.roles,
            *self._add_permissions(nodes, self._runtime.get("dns_zone")),
            *([self._allow_takeover(nodes)] if "worker_group" in self._runtime else []),
            *([nodes.network.nat] if nodes.network.nat else []),
            *nodes.secrets.allow(self, member),
            *allow_secrets(self, member, {"api-keys": api_keys} if api_keys else {}),
        ]

    def _allow_traffic(self, nodes: VmCluster) -> None:
        nodes.access.allow(
            "manager", service_account=self.account.email, tcp=[nodes.cluster.ports.management]
        )
        nodes.access.allow(
            "manager-tunnels", cidrs=TUNNEL_CIDRS, tcp=[22, self._port], target=self.account.email
        )
        if self._allowed_cidrs:
            nodes.access.allow(
                "manager-callers", cidrs=self._allowed_cidrs, tcp=[self._port], target=self.account.email
            )

    def _add_journal(
        self, nodes: VmCluster, name: str, machine_type: str, labels: dict[str, str]
    ) -> ComputeDisk:
        journal = ComputeDisk(
            self,
            "journal",
            name=f"{name}-journal",
            zone=nodes.zones[0],
            type=disk_type(machine_type),
            size=JOURNAL_GIB,
            disk_encryption_key={"kms_key_self_link": nodes.kms_key} if nodes.kms_key else None,
            lifecycle=TerraformResourceLifecycle(ignore_changes=["zone"]),
            labels=labels,
        )
        add_protection(journal, protect=nodes.protect)
        return journal

    def _allow_takeover(self, nodes: VmCluster) -> ProjectIamMember:
        """Allow the manager to scale the autoscaler's group to zero.

        An IAM condition can match a group by tag, but not by name. Sources (as of 2026-12):
        https://cloud.google.com/iam/docs/conditions-resource-attributes and
        https://cloud.google.com/compute/docs/tag-resources
        """
        name = nodes.cluster.name
        project = f"projects/{DataGoogleProject(self, 'project').number}"
        group: Any = nodes.worker_group
        key = TagsTagKey(self, "tag-key", parent=project, short_name=f"{name}-manager")
        value = TagsTagValue(self, "tag-value", parent=key.id, short_name="workers")
        group_id = group.get_string_attribute("instance_group_manager_id")
        TagsLocationTagBinding(
            self,
            "tag",
            parent=f"//compute.googleapis.com/{project}/regions/{group.region}/instanceGroupManagers/{group_id}",
            location=group.region,
            tag_value=value.id,
        )
        role = ProjectIamCustomRole(
            self,
            "takeover-role",
            role_id=f"{name}-takeover".replace("-", "_"),
            title=f"Takeover by the runtime manager of Aether cluster {name}",
            permissions=["compute.instanceGroupManagers.update"],
            lifecycle=TerraformResourceLifecycle(ignore_changes=["title"]),  # existing roles keep their title
        )
        expression = f"resource.matchTagId('{key.id}', '{value.id}')"
        return ProjectIamMember(
            self,
            "end-old-workers",
            project=project_of(self, nodes.registry),
            role=role.name,
            member=self.account.member,
            condition={"title": "own workers", "expression": expression},
            # An existing binding with an expiry condition keeps it.
            lifecycle=TerraformResourceLifecycle(ignore_changes=["condition"]),
        )

    def _add_permissions(self, nodes: VmCluster, dns_zone: str | None) -> list[ITerraformDependable]:
        """Allow the manager to create and terminate this cluster's VMs, and to change its DNS zone."""
        member = self.account.member
        name = nodes.cluster.name
        role = ProjectIamCustomRole(
            self,
            "role",
            role_id=f"{name}-manager".replace("-", "_"),
            title=f"Runtime manager of Aether cluster {name}",
            permissions=list(PERMISSIONS),
        )
        # The cluster's name alone would also be a prefix of other clusters' VMs. Source:
        # https://cloud.google.com/iam/docs/conditions-resource-attributes (as of 2027-01).
        own_instances = (
            'resource.type != "compute.googleapis.com/Instance" || '
            f'resource.name.extract("/instances/{{name}}").startsWith("{name}-node-") || '
            f'resource.name.extract("/instances/{{name}}").startsWith("{name}-worker-")'
        )
        members: list[ITerraformDependable] = [
            ProjectIamMember(
                self,
                "manage-machines",
                project=project_of(self, nodes.registry),
                role=role.name,
                member=member,
                condition={"title": "own instances", "expression": own_instances},
                # A new condition replaces the binding while the manager runs.
                lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
            ),
            ServiceAccountIamMember(
                self,
                "act-as-machines",
                service_account_id=f"projects/-/serviceAccounts/{nodes.account.email}",
                role="roles/iam.serviceAccountUser",
                member=member,
            ),
        ]
        if isinstance(nodes.network, ExistingNetwork):  # it may be in another project
            members.append(
                ComputeSubnetworkIamMember(
                    self,
                    "use-subnetwork",
                    project=nodes.network.project,
                    region=nodes.network.region,
                    subnetwork=nodes.network.subnetwork_id,
                    role="roles/compute.networkUser",
                    member=member,
                )
            )
        if dns_zone:
            members.append(
                DnsManagedZoneIamMember(
                    self, "change-dns", managed_zone=dns_zone, role="roles/dns.admin", member=member
                )
            )
        return members
