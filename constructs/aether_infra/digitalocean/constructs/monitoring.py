"""Email alerts."""

from collections.abc import Sequence
from typing import Any, Final, Unpack

from cdktf import Fn, Token
from cdktf_cdktf_provider_digitalocean.monitor_alert import MonitorAlert
from cdktf_cdktf_provider_digitalocean.uptime_alert import UptimeAlert, UptimeAlertNotifications
from cdktf_cdktf_provider_digitalocean.uptime_check import UptimeCheck
from constructs import Construct

from aether_infra.cluster.tokens import contains_token
from aether_infra.digitalocean.constructs.node_access import NodeAccess
from aether_infra.terraform.addresses import Port
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import escape_template

DROPLET_ALERTS: Final = {
    "cpu": ("cpu", 90),
    "memory": ("memory_utilization_percent", 95),
    "disk": ("disk_utilization_percent", 80),
}
"""Maps each Droplet alert to its metric and its threshold in percent."""


class Alerts(Component):
    """Email alerts for unhealthy nodes, high resource usage on Droplets, and an unreachable URL.

    Args:
        name: name of the cluster.
        emails: email addresses of team members.
        access: the cluster's load balancers.
        droplet_tag: tag of the cluster's Droplets. Omit it on DOKS.
        url: a public URL that DigitalOcean probes from other regions. Default: no uptime check.

    Attributes:
        alerts: the alerts by name.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        emails: Sequence[str],
        access: NodeAccess,
        droplet_tag: str | None = None,
        url: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.name = name
        self.emails = [escape_template(email) for email in emails]
        self.alerts: dict[str, MonitorAlert] = {}
        healthy: dict[Port, tuple[int, str]] = {
            "application": (75, "less than 75 % of the nodes can serve requests")
        }
        if droplet_tag:  # on DOKS, this load balancer also has workers, which never pass its health check
            healthy["management"] = (100, "a core node is not connected to a majority of the others")
        for port, (percent, text) in healthy.items():
            if port in access.load_balancers:
                id_ = access.load_balancers[port].load_balancer.id
                self._add(f"{port}-health", text, "lbaas/droplet_health", "LessThan", percent, entities=[id_])
        if droplet_tag:
            for alert, (metric, percent) in DROPLET_ALERTS.items():
                text = f"{alert} of a droplet is above {percent} %"
                self._add(alert, text, f"droplet/{metric}", "GreaterThan", percent, tags=[droplet_tag])
        if url:
            self._add_uptime_check(url)
        self._finish(access)

    def _add(self, id_: str, text: str, metric: str, compare: str, percent: int, **targets: Any) -> None:
        self.alerts[id_] = MonitorAlert(
            self,
            id_,
            description=f"Aether cluster {self.name}: {text}",
            type=f"v1/insights/{metric}",
            compare=compare,
            value=percent,
            window="5m",
            alerts={"email": self.emails},
            **targets,
        )

    def _add_uptime_check(self, url: str) -> None:
        scheme = url.partition(":")[0]
        check = UptimeCheck(
            self,
            "uptime",
            name=f"{self.name}-application",
            target=url,
            type=Token.as_string(Fn.element(Fn.split(":", url), 0)) if contains_token(scheme) else scheme,
            regions=["eu_west", "us_east"],
        )
        UptimeAlert(
            self,
            "down",
            name=f"{self.name}-down",
            check_id=check.id,
            type="down_global",
            period="2m",
            notifications=[UptimeAlertNotifications(email=self.emails)],
        )
