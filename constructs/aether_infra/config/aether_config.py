"""`AetherConfig`, the loaded configuration."""

from collections.abc import Iterator, Mapping
from datetime import date
from typing import Any, Literal, cast, overload

from attrs import field, frozen

from aether_infra.cluster.cluster import HEAP_PLACEHOLDER, AetherCluster
from aether_infra.cluster.memory import heap_for_memory
from aether_infra.cluster.ports import Ports
from aether_infra.config.keys import Table, keys_of, objects_of
from aether_infra.config.section import CloudSection
from aether_infra.config.shared_tables import SharedTables
from aether_infra.errors import Problem


@frozen(kw_only=True)
class AetherConfig(SharedTables):
    """A valid `aether.toml`."""

    sections: Mapping[str, CloudSection] = field(factory=dict)
    """The table of each cloud, by name, such as `aws`."""
    warnings: tuple[Problem, ...] = field(default=(), eq=False)
    """Settings that are valid but probably unintended."""

    @staticmethod
    def of(section: CloudSection) -> AetherConfig:
        """The configuration that contains a cloud's table."""
        return cast("AetherConfig", section.config)

    @property
    def clouds(self) -> tuple[str, ...]:
        """Names of the clouds that have a table."""
        return tuple(self.sections)

    @property
    def stack_names(self) -> list[str]:
        """Names of the file's stacks, such as `aws` and `aws-workload`, in deployment order."""
        return [f"{name}{part}" for name, section in self.sections.items() for part in section.stack_suffixes]

    @overload
    def section[Section: CloudSection](self, cloud: type[Section]) -> Section: ...
    @overload
    def section(self, cloud: str) -> CloudSection: ...
    def section(self, cloud: type[CloudSection] | str) -> CloudSection:
        """The table of a cloud, by its name or class. Raises `KeyError` if the file has no such table."""
        return self.sections[cloud if isinstance(cloud, str) else cloud.cloud]

    def every_table(self) -> Iterator[tuple[str, Table]]:
        """Yield the path and object of every table. During loading, invalid tables are skipped."""
        yield from objects_of(self, "")
        for name, section in self.sections.items():
            for path, table in objects_of(section, f"cloud.{name}"):
                if not table.is_optional or self.has_key(path):
                    yield path, table

    def every_value(self) -> Iterator[tuple[str, Any]]:
        """Yield the path and value of every key, including defaults."""
        for path, table in self.every_table():
            for each in keys_of(type(table)).values():
                if not each.table:
                    yield f"{path}.{each.name}", getattr(table, each.attribute)

    def expiry_warnings(self, today: date) -> list[Problem]:
        """Warnings about values that have expired by a date, or soon will. `warnings` never depends on the date."""
        found = []
        for section in self.sections.values():
            for row in section.lifecycle:
                key = keys_of(type(section))[row.key]
                value = getattr(section, key.attribute) if key.applies_to(section.compute) else None
                if value and row.affects(section.compute, str(value)) and row.is_due(today):
                    found.append(section.problem(row.key, row.describe(str(value), today), row.advice))
        return found

    def aether_cluster(self, section: CloudSection) -> AetherCluster:
        """The cloud-independent description of the cluster that runs on one cloud."""
        heap: int | Literal["@HEAP_MIB@"] | None = self.node.heap_mib
        if heap is None:
            memory = None if section.on_vms else section.node_memory_mib
            heap = HEAP_PLACEHOLDER if memory is None else heap_for_memory(memory)
        ports = self.cluster.ports
        return AetherCluster(
            name=self.cluster.name,
            core_nodes=section.core_nodes,
            retiring_nodes=self.cloud.retiring_nodes,
            min_nodes=section.min_nodes,
            max_nodes=section.max_nodes,
            reserved_nodes=section.reserved_nodes,
            release=self.release,
            ports=Ports(management=ports.management, cluster=ports.cluster, application=self.app_http.port),
            health=self.cloud.health,
            idle_timeout_seconds=section.response_timeout_seconds,
            heap_mib=heap,
            garbage_collector=self.node.gc,
            java_options=self.cloud.java_opts,
            dns_ttl_seconds=self.cloud.shutdown.jvm_dns_ttl_seconds,
            settings=self.settings,
            variables=self.cloud.environment,
            command=self.cloud.command,
            max_concurrent_requests=self.cloud.max_concurrent_requests,
            repairs=self.cloud.repairs,
            worker_mode=self.cloud.worker_mode,
            public_routes=self.cloud.public_routes,
            cors_origins=self.cloud.cors_origins,
        )
