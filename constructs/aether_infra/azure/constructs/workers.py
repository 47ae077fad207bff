"""The scale set and the VM template of the workers."""

from collections.abc import Sequence
from math import ceil
from typing import Any, Final

from attrs import frozen
from cdktf import Fn, ITerraformDependable, TerraformLocal, TerraformResourceLifecycle
from cdktf_cdktf_provider_azurerm.linux_virtual_machine_scale_set import (
    LinuxVirtualMachineScaleSet,
    LinuxVirtualMachineScaleSetExtension,
    LinuxVirtualMachineScaleSetNetworkInterface,
)
from cdktf_cdktf_provider_azurerm.monitor_autoscale_setting import (
    MonitorAutoscaleSetting,
    MonitorAutoscaleSettingProfile,
)
from constructs import Construct

from aether_infra.azure.constructs.drain import NOTIFICATION
from aether_infra.azure.constructs.logs import AGENT, agent_settings
from aether_infra.azure.constructs.resource_group import AnyResourceGroup, placement
from aether_infra.azure.constructs.security_group import SecurityGroup
from aether_infra.azure.constructs.virtual_machine import BOOT_DISK_GIB, IP_CONFIGURATION, MachineSettings
from aether_infra.azure.vm_sizes import disk_type
from aether_infra.cluster.cluster import AetherCluster, liveness_port
from aether_infra.cluster.machine import update_script
from aether_infra.cluster.scale_out import growth_percent, growth_step
from aether_infra.config.cloud import ScalingConfig
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.strings import encode_base64, encode_json

START_SECONDS: Final = 900
"""Time allowed for a worker to install packages, pull its image and start, after which Azure replaces it."""
MAX_CHECK_INTERVAL_SECONDS: Final = 60
WARM_UP_SECONDS: Final = 240
"""Time until a new worker relieves the other nodes. Azure has no such setting, so this extends the cooldown."""
WATCHED_CORE_NODES: Final = 3
"""A profile has at most ten rules, and the load balancer spreads the load evenly.
Source: https://learn.microsoft.com/en-us/rest/api/monitor/autoscale-settings (as of 2026-12)."""


@frozen(kw_only=True)
class Workers:
    """The definition of a worker, shared by the scale set and the runtime manager. Resources are added to `scope`."""

    scope: Construct
    cluster: AetherCluster
    resource_group: AnyResourceGroup
    subnet_id: str
    security_group: SecurityGroup
    settings: MachineSettings
    vm_size: str
    machine_kind: str
    """The hardware of the core nodes. Azure cannot resize a scale set to other hardware."""
    user_data: str
    backend_pool_id: str | None
    zones: list[str]
    tags: dict[str, str]
    spot: bool

    def describe_vm(self) -> dict[str, Any]:
        """Build the API request with which the runtime manager creates a worker.

        Source: https://learn.microsoft.com/en-us/rest/api/compute/virtual-machines/create-or-update
        """
        settings = self.settings
        group = self.security_group.members.id
        # Without the subscription's feature, Azure rejects this property even if it is false. Source:
        # https://github.com/Azure/ResourceModules/pull/1242
        security: dict[str, Any] = {"encryptionAtHost": True} if settings.host_encryption else {}
        if settings.has_secure_boot:
            security["securityType"] = "TrustedLaunch"
            security["uefiSettings"] = {"secureBootEnabled": True, "vTpmEnabled": True}
        disk: dict[str, Any] = {"storageAccountType": disk_type(settings.vm_size)}
        if settings.disk_encryption_set_id:
            disk["diskEncryptionSet"] = {"id": settings.disk_encryption_set_id}
        key = {
            "path": f"/home/{settings.admin_username}/.ssh/authorized_keys",
            "keyData": settings.public_key,
        }
        address = {"subnet": {"id": self.subnet_id}, "applicationSecurityGroups": [{"id": group}]}
        interface = {
            "primary": True,
            "deleteOption": "Delete",
            "networkSecurityGroup": {"id": self.security_group.group.id},
            "ipConfigurations": [{"name": IP_CONFIGURATION, "properties": {"primary": True, **address}}],
        }
        return {
            "location": self.resource_group.location,
            "tags": self.tags,
            "properties": {
                "hardwareProfile": {"vmSize": self.vm_size},
                "storageProfile": {
                    "imageReference": settings.image_reference,
                    "osDisk": {
                        "createOption": "FromImage",
                        "deleteOption": "Delete",
                        "diskSizeGB": BOOT_DISK_GIB,
                        "managedDisk": disk,
                    },
                },
                "osProfile": {
                    "adminUsername": settings.admin_username,
                    "customData": self.user_data,
                    "linuxConfiguration": {
                        "disablePasswordAuthentication": True,
                        "ssh": {"publicKeys": [key]},
                    },
                },
                "networkProfile": {
                    "networkApiVersion": "2022-11-01",
                    "networkInterfaceConfigurations": [{"properties": interface}],
                },
                **({"securityProfile": security} if security else {}),
                **({"priority": "Spot", "evictionPolicy": "Delete"} if self.spot else {}),
            },
        }

    def _extensions(self) -> list[LinuxVirtualMachineScaleSetExtension]:
        """The extensions for health checks, logs and updates. The last one completes when the worker is serving."""
        cluster = self.cluster
        health = self.cluster.health
        settings = self.settings
        check = {
            "protocol": "http",
            "port": liveness_port(cluster, "worker"),
            "requestPath": cluster.release.liveness_path,
            "intervalInSeconds": min(health.interval_seconds, MAX_CHECK_INTERVAL_SECONDS),
            "numberOfProbes": health.unhealthy_threshold,
        }
        url = f"http://127.0.0.1:{cluster.traffic_check.port}{cluster.traffic_check.path}"
        wait = f"timeout {START_SECONDS} sh -c 'until curl -sf -m 5 {url}; do sleep 5; done'"
        # Azure applies new custom data only when it reimages a VM, but it rolls out a changed extension. Source:
        # https://learn.microsoft.com/en-us/azure/virtual-machine-scale-sets/virtual-machine-scale-sets-upgrade-scale-set
        script = f"set -e\n{update_script(cluster, self.user_data)}{wait}\n"
        encoded = TerraformLocal(self.scope, "worker-update", encode_base64(script)).as_string
        return [
            LinuxVirtualMachineScaleSetExtension(
                name="health",
                publisher="Microsoft.ManagedServices",
                type="ApplicationHealthLinux",
                type_handler_version="1.0",
                auto_upgrade_minor_version=True,
                settings=encode_json(check),
            ),
            LinuxVirtualMachineScaleSetExtension(settings=agent_settings(settings.identity_id), **AGENT),
            LinuxVirtualMachineScaleSetExtension(
                name="serving",
                publisher="Microsoft.Azure.Extensions",
                type="CustomScript",
                type_handler_version="2.1",
                auto_upgrade_minor_version=True,
                protected_settings=encode_json({"script": encoded}),
                force_update_tag=Fn.sha1(encoded),
            ),
        ]

    def add_scale_set(
        self, size: int, dependencies: Sequence[ITerraformDependable], *, protect: bool
    ) -> LinuxVirtualMachineScaleSet:
        """Add the scale set. A replacement gets different names, so that both can serve at the same time."""
        cluster = self.cluster
        settings = self.settings
        machine = encode_json([settings.arguments, self.spot, self.zones])
        kind = [
            resource_address(
                DataResource(self.scope, "workers-kind", triggers_replace={"kind": self.machine_kind})
            )
        ]
        generation = DataResource(
            self.scope,
            "generation",
            triggers_replace={"machine": machine},
            lifecycle=TerraformResourceLifecycle(replace_triggered_by=kind),
        )
        suffix = Fn.substr(generation.id, 0, 6)
        ip_configuration = {
            "name": IP_CONFIGURATION,
            "primary": True,
            "subnetId": self.subnet_id,
            "applicationSecurityGroupIds": [self.security_group.members.id],
            "loadBalancerBackendAddressPoolIds": [self.backend_pool_id] if self.backend_pool_id else None,
        }
        return LinuxVirtualMachineScaleSet(
            self.scope,
            "workers",
            name=f"{cluster.name}-workers-{suffix}",
            computer_name_prefix=f"{cluster.name}-worker-{suffix}-",
            sku=self.vm_size,
            instances=size,
            zones=self.zones or None,
            zone_balance=len(self.zones) > 1 or None,
            single_placement_group=False,
            overprovision=False,
            custom_data=self.user_data,
            network_interface=[
                LinuxVirtualMachineScaleSetNetworkInterface(
                    name=IP_CONFIGURATION,
                    primary=True,
                    network_security_group_id=self.security_group.group.id,
                    ip_configuration=[ip_configuration],
                )
            ],
            extension=self._extensions(),
            upgrade_mode="Rolling",
            timeouts={"update": "3h"},  # five batches can take longer than the default of one hour
            rolling_upgrade_policy={
                "max_batch_instance_percent": 20,
                "max_unhealthy_instance_percent": 20,
                "max_unhealthy_upgraded_instance_percent": 20,
                "pause_time_between_batches": "PT1M",
                "prioritize_unhealthy_instances_enabled": True,
            },
            automatic_instance_repair={
                "enabled": True,
                "grace_period": _minutes(START_SECONDS),
                "action": "Replace",
            },
            termination_notification=None if self.spot else NOTIFICATION,
            priority="Spot" if self.spot else None,
            eviction_policy="Delete" if self.spot else None,
            lifecycle=TerraformResourceLifecycle(
                # Terraform propagates this to the core nodes, whose interfaces and disks allow only one VM. So it is
                # only safe while `protect` blocks replacing them.
                create_before_destroy=protect,
                # The number of workers changes at run time, and Terraform must not reset it.
                ignore_changes=["computer_name_prefix", "instances", "name", "zone_balance"],
                replace_triggered_by=kind,
            ),
            depends_on=list(dependencies),
            tags=self.tags,
            **placement(self.resource_group),
            **settings.arguments,
        )

    def add_autoscaler(
        self,
        workers: LinuxVirtualMachineScaleSet,
        scaling: ScalingConfig,
        core_ids: Sequence[str],
        minimum: int,
    ) -> None:
        """Scale out while the workers, or a core node that they can relieve, are busy. Scale in while they idle."""

        def rule(
            resource_id: str, operator: str, threshold: int, step: int = 1, unit: str = "ChangeCount"
        ) -> dict[str, Any]:
            scale_out = operator == "GreaterThan"
            cooldown = scaling.scale_out_cooldown_seconds if scale_out else scaling.scale_in_cooldown_seconds
            if scale_out:
                cooldown += WARM_UP_SECONDS
            return {
                "metricTrigger": {
                    "metricName": "Percentage CPU",
                    "metricResourceId": resource_id,
                    "timeGrain": "PT1M",
                    "statistic": "Average",
                    "timeWindow": "PT5M" if scale_out else "PT10M",
                    "timeAggregation": "Average",
                    "operator": operator,
                    "threshold": threshold,
                },
                "scaleAction": {
                    "direction": "Increase" if scale_out else "Decrease",
                    "type": unit,
                    "value": step,
                    "cooldown": _minutes(cooldown),
                },
            }

        cluster = self.cluster
        target = scaling.cpu_target_percent
        # The core nodes count too. Azure scales in only if all of these are idle. Otherwise, a busy core node would
        # add the worker again.
        machines = [workers.id, *core_ids[:WATCHED_CORE_NODES]]
        # Of the rules that match, Azure follows the one that adds the most. Source:
        # https://learn.microsoft.com/azure/monitoring-and-diagnostics/monitoring-understanding-autoscale-settings
        high = (target + 100) // 2
        surges = [
            rule(workers.id, "GreaterThan", high, growth_percent(target), "PercentChangeCount"),
            rule(core_ids[0], "GreaterThan", high, growth_step(cluster, target)),
        ]
        MonitorAutoscaleSetting(
            self.scope,
            "autoscaler",
            name=f"{cluster.name}-workers",
            target_resource_id=workers.id,
            profile=[
                MonitorAutoscaleSettingProfile(
                    name="cpu",
                    capacity={
                        "minimum": minimum,
                        "maximum": cluster.max_workers,
                        "default": minimum,
                    },
                    rule=[
                        *(rule(machine, "GreaterThan", target) for machine in machines),
                        *surges,
                        *(rule(machine, "LessThan", target // 2) for machine in machines),
                    ],
                )
            ],
            **placement(self.resource_group),
        )


def _minutes(seconds: int) -> str:
    """Format a duration as ISO 8601, rounded up to at least one whole minute."""
    return f"PT{max(1, ceil(seconds / 60))}M"
