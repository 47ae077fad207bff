"""Log collection with Log Analytics."""

from typing import Any, Final, Literal, Unpack

from cdktf_cdktf_provider_azurerm.data_azurerm_log_analytics_workspace import DataAzurermLogAnalyticsWorkspace
from cdktf_cdktf_provider_azurerm.log_analytics_workspace import LogAnalyticsWorkspace
from cdktf_cdktf_provider_azurerm.monitor_data_collection_rule import (
    MonitorDataCollectionRule,
    MonitorDataCollectionRuleDataFlow,
)
from cdktf_cdktf_provider_azurerm.monitor_data_collection_rule_association import (
    MonitorDataCollectionRuleAssociation,
)
from cdktf_cdktf_provider_azurerm.monitor_diagnostic_setting import (
    MonitorDiagnosticSetting,
    MonitorDiagnosticSettingEnabledLog,
)
from constructs import Construct

from aether_infra.azure.constructs.resource_group import AnyResourceGroup, id_part, placement
from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.terraform.argument_checks import find_references, reject
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import encode_json

CONTAINERS: Final = "ContainerInsightsExtension"
"""The name that AKS requires for the container log data source and for the rule association."""
CONTROL_PLANE_LOGS: Final = (
    "cloud-controller-manager",
    "cluster-autoscaler",
    "guard",
    "kube-apiserver",
    "kube-audit-admin",
    "kube-controller-manager",
    "kube-scheduler",
)
"""The control plane's log categories, excluding the audit log of read requests. Source:
https://learn.microsoft.com/en-us/azure/aks/monitor-aks-reference#resource-logs (as of 2026-11).
"""
FACILITIES: Final = ("auth", "authpriv", "cron", "daemon", "kern", "syslog", "user")
LEVELS: Final = ("Info", "Notice", "Warning", "Error", "Critical", "Alert", "Emergency")
AGENT: Final[dict[str, Any]] = {
    "name": "AzureMonitorLinuxAgent",
    "publisher": "Microsoft.Azure.Monitor",
    "type": "AzureMonitorLinuxAgent",
    "type_handler_version": "1.33",
    "auto_upgrade_minor_version": True,
    "automatic_upgrade_enabled": True,
}
"""The VM extension that installs the Azure Monitor Agent. Source:
https://learn.microsoft.com/en-us/azure/azure-monitor/agents/azure-monitor-agent-manage (as of 2026-11).
"""


class Logs(Component):
    """A Log Analytics workspace, and a data collection rule that sends VM or container logs to it.

    Args:
        name: prefix of the resource names.
        resource_group: the resource group for new resources.
        source: `containers` for AKS, or `machines` for the syslog of VMs, which includes the nodes' output.
        retention_days: how long a new workspace keeps logs, 30 to 730 days.
        workspace_id: ID of an existing workspace. `provider` then applies only to it. Default: a new workspace.
        protect: whether Terraform blocks deleting a new workspace and its logs.

    Attributes:
        workspace_id: ID of the workspace.
    """

    _ANY_PROVIDER = True

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        resource_group: AnyResourceGroup,
        source: Literal["containers", "machines"],
        retention_days: int = SHARED_DEFAULTS.cloud.log_retention_days,
        workspace_id: str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        reject(find_references(source=source))
        provider = meta.pop("provider", None) if workspace_id else None
        super().__init__(scope, id_, **meta)
        self.claim_name("data collection rule", name, resource_group)
        workspace: LogAnalyticsWorkspace | DataAzurermLogAnalyticsWorkspace
        if workspace_id:
            workspace = DataAzurermLogAnalyticsWorkspace(
                self,
                "Resource",
                name=id_part(workspace_id, 8),
                resource_group_name=id_part(workspace_id, 4),
                provider=provider,
            )
        else:
            workspace = LogAnalyticsWorkspace(
                self,
                "Resource",
                name=f"{name}-logs",
                sku="PerGB2018",
                retention_in_days=retention_days,
                local_authentication_enabled=False,
                **placement(resource_group),
            )
            add_protection(workspace, protect=protect)
        self.workspace_id = workspace_id or workspace.id
        stream, sources = _containers() if source == "containers" else _system_log()
        self.rule = MonitorDataCollectionRule(
            self,
            "rule",
            name=f"{name}-logs",
            resource_group_name=resource_group.name,
            location=workspace.location,
            kind="Linux",
            data_sources=sources,
            destinations={"log_analytics": [{"name": "workspace", "workspaceResourceId": self.workspace_id}]},
            data_flow=[MonitorDataCollectionRuleDataFlow(streams=[stream], destinations=["workspace"])],
        )
        self._finish(resource_group)

    def collect_from(self, resource: Any, *, name: str = "aether-logs") -> None:
        """Collect the logs of a VM, scale set or AKS cluster. VMs also need the `AGENT` extension.

        Args:
            resource: the resource.
            name: name of the association, unique within the resource.
        """
        MonitorDataCollectionRuleAssociation(
            resource, "logs", name=name, target_resource_id=resource.id, data_collection_rule_id=self.rule.id
        )

    def collect_from_kubernetes(self, cluster: Any) -> None:
        """Collect the container and control plane logs of an AKS cluster."""
        self.collect_from(cluster, name=CONTAINERS)
        MonitorDiagnosticSetting(
            cluster,
            "control-plane-logs",
            name="control-plane",
            target_resource_id=cluster.id,
            log_analytics_workspace_id=self.workspace_id,
            log_analytics_destination_type="Dedicated",
            enabled_log=[MonitorDiagnosticSettingEnabledLog(category=name) for name in CONTROL_PLANE_LOGS],
        )


def agent_settings(identity_id: str) -> str:
    """Build the settings of the `AGENT` extension, which sends logs as the given managed identity."""
    return encode_json(describe_agent(identity_id)["settings"])


def describe_agent(identity_id: str) -> dict[str, Any]:
    """The properties of the `AGENT` extension, in the format of Azure's API."""
    identity = {"identifier-name": "mi_res_id", "identifier-value": identity_id}
    return {
        "publisher": AGENT["publisher"],
        "type": AGENT["type"],
        "typeHandlerVersion": AGENT["type_handler_version"],
        "autoUpgradeMinorVersion": True,
        "settings": {"authentication": {"managedIdentity": identity}},
    }


def _containers() -> tuple[str, dict[str, Any]]:
    stream = "Microsoft-ContainerInsights-Group-Default"
    settings = {"interval": "1m", "namespaceFilteringMode": "Off", "enableContainerLogV2": True}
    extension = {
        "name": CONTAINERS,
        "extensionName": "ContainerInsights",
        "streams": [stream],
        "extensionJson": encode_json({"dataCollectionSettings": settings}),
    }
    return stream, {"extension": [extension]}


def _system_log() -> tuple[str, dict[str, Any]]:
    stream = "Microsoft-Syslog"
    source = {"name": "syslog", "streams": [stream], "facilityNames": [*FACILITIES], "logLevels": [*LEVELS]}
    return stream, {"syslog": [source]}
