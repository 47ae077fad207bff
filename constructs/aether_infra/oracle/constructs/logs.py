"""Service logs."""

from typing import Unpack

from cdktf import Annotations, TerraformStack
from constructs import Construct

from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.oracle.bindings.logging_log import LoggingLog
from aether_infra.oracle.bindings.logging_log_group import LoggingLogGroup
from aether_infra.oracle.config import OracleConfig
from aether_infra.oracle.constructs.compartment import Compartment
from aether_infra.terraform.argument_checks import find_value_problems
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.moves import original_node
from aether_infra.terraform.signature import validated


class Logs(Component):
    """A log group.

    Args:
        compartment: its compartment.
        name: name of the log group.
        retention_days: how long to keep logs: a multiple of 30, from 30 to 180.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        compartment: Compartment,
        name: str,
        retention_days: int = SHARED_DEFAULTS.cloud.log_retention_days,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.compartment_id = compartment.compartment_id
        self.retention_days = retention_days
        for problem in find_value_problems("retention_days", retention_days, OracleConfig.log_retention):
            Annotations.of(self).add_warning(problem)
        self.group = LoggingLogGroup(self, "Resource", compartment_id=self.compartment_id, display_name=name)
        self._finish(compartment)

    def add(
        self, name: str, *, service: str, category: str, resource_id: str, owner: Construct | None = None
    ) -> None:
        """Enable a service log for a resource.

        Args:
            name: name of the log.
            service: the service that writes it. Source:
                https://docs.oracle.com/en-us/iaas/Content/Logging/Reference/service_logs.htm (as of 2026-11).
            category: the service's log category.
            resource_id: OCID of the resource.
            owner: the resource's construct. The log is created there if it is in another stack or the name is taken.
        """
        source = {
            "source_type": "OCISERVICE",
            "service": service,
            "category": category,
            "resource": resource_id,
        }
        scope: Construct = self
        if owner and (self.node.try_find_child(name) or TerraformStack.of(owner) is not self._stack):
            scope = owner
            name = f"{name}-{original_node(owner).addr[-8:]}"
        LoggingLog(
            scope,
            name,
            display_name=name,
            log_group_id=self.group.id,
            log_type="SERVICE",
            is_enabled=True,
            retention_duration=self.retention_days,
            configuration={"compartment_id": self.compartment_id, "source": source},
        )
