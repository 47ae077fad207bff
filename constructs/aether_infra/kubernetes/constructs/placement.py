"""Reads how a pod's `spec` keeps the core nodes apart."""

from collections.abc import Mapping
from typing import Any, Final

from attrs import frozen

from aether_infra.kubernetes.constructs.blocks import find_blocks
from aether_infra.kubernetes.shared_names import ZONE

REQUIRED: Final = ("required_during_scheduling_ignored_during_execution",)
PREFERRED: Final = ("preferred_during_scheduling_ignored_during_execution", "pod_affinity_term")


@frozen
class Placement:
    """The rules of a pod's `spec` that concern the pods with these labels in this namespace."""

    spec: Mapping[str, Any] | None
    labels: Mapping[str, str]
    namespace: str

    @property
    def has_anti_affinity(self) -> bool:
        """Whether the pods must or should avoid each other."""
        return bool(self._find_topologies(REQUIRED) or self._find_topologies(PREFERRED))

    @property
    def separates_hosts(self) -> bool:
        """Whether two of the pods cannot share a host. No topology is smaller than a host."""
        return bool(self._find_topologies(REQUIRED))

    @property
    def separates_zones(self) -> bool:
        """Whether the pods must be spread over the zones."""
        return ZONE in self._find_topologies(REQUIRED) or any(
            each.get("topology_key") == ZONE and each.get("when_unsatisfiable") != "ScheduleAnyway"
            for each in find_blocks(self.spec, "topology_spread_constraint")
        )

    def _find_topologies(self, path: tuple[str, ...]) -> list[object]:
        terms = find_blocks(self.spec, "affinity", "pod_anti_affinity", *path)
        return [term.get("topology_key") for term in terms if self._is_selected(term)]

    def _is_selected(self, term: Mapping[str, Any]) -> bool:
        if term.get("namespaces") and not _contains(term["namespaces"], self.namespace):
            return False
        return any(map(self._matches, find_blocks(term, "label_selector")))

    def _matches(self, selector: Mapping[str, Any]) -> bool:
        wanted = selector.get("match_labels") or {}
        has_labels = isinstance(wanted, Mapping) and wanted.items() <= self.labels.items()
        return has_labels and all(map(self._meets, find_blocks(selector, "match_expressions")))

    def _meets(self, expression: Mapping[str, Any]) -> bool:
        value = self.labels.get(expression.get("key", ""))
        is_listed = _contains(expression.get("values"), value)
        results = {
            "In": is_listed,
            "NotIn": not is_listed,
            "Exists": value is not None,
            "DoesNotExist": value is None,
        }
        return results.get(expression.get("operator", ""), False)


def _contains(values: object, value: str | None) -> bool:
    """A list that is unknown until apply contains nothing."""
    return isinstance(values, list | tuple) and value in values
