"""The StatefulSet of the core nodes."""

from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, Final

from cdktf import Annotations
from constructs import Construct

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.kubernetes.constructs.pod import FOREIGN_ANNOTATIONS
from aether_infra.kubernetes.constructs.resource import KubernetesResource, merge_unknown_maps
from aether_infra.kubernetes.shared_names import (
    HEADLESS_SERVICE,
    REVISION_ANNOTATION,
    STATEFUL_SET,
    node_labels,
)
from aether_infra.terraform.final_arguments import FinalArguments
from aether_infra.terraform.unknown_maps import split_map

ROLLOUT_MINUTES: Final = 10
"""How long Terraform waits for each core node, including provisioning its VM and volume and pulling the image."""
ROLLING_UPDATE: Final = {"type": "RollingUpdate", "rolling_update": {"partition": 0}}
OWN_STRATEGY: Final = (
    "update_strategy is overridden, so Terraform does not pause an update while a core node is down. "
    "To confirm that, pass rollout_gate=False"
)


class StatefulSet(KubernetesResource):
    """The core nodes. A rollout gate can pause their update, unless the user has set an update strategy."""

    _is_rolling = ""
    _has_own_strategy = False

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        cluster: AetherCluster,
        metadata: Mapping[str, Any],
        template: Mapping[str, Any],
        storage_class: str | None,
        volume_gib: int,
        retain_volumes: bool,
        depends_on: Sequence[KubernetesResource],
    ) -> None:
        volume = {
            "access_modes": ["ReadWriteOnce"],
            "storage_class_name": storage_class,
            "resources": {"requests": {"storage": f"{volume_gib}Gi"}},
        }
        retention = {"when_deleted": "Retain" if retain_volumes else "Delete", "when_scaled": "Retain"}
        super().__init__(
            scope,
            id_,
            "stateful_set_v1",
            name=STATEFUL_SET,
            **metadata,
            spec={
                "service_name": HEADLESS_SERVICE,
                "replicas": str(cluster.core_nodes),
                # No pod is ready without a quorum, so all must start together. Updates still roll one at a time.
                "pod_management_policy": "Parallel",
                "update_strategy": ROLLING_UPDATE,
                "selector": {"match_labels": node_labels(cluster.name, "core")},
                "template": template,
                "volume_claim_template": [{"metadata": {"name": "data"}, "spec": volume}],
                "persistent_volume_claim_retention_policy": retention,
            },
            # The claim template is immutable, so a change would replace all core nodes at once.
            lifecycle={"ignore_changes": ["spec[0].volume_claim_template", *FOREIGN_ANNOTATIONS]},
            timeouts=dict.fromkeys(("create", "update"), f"{cluster.core_nodes * ROLLOUT_MINUTES}m"),
            depends_on=depends_on,
        )

    @property
    def revision(self) -> str:
        """An expression for the hash of the final pod template."""
        return f"nonsensitive(sha256(jsonencode({self._final}.template)))"

    @property
    def must_finish(self) -> str:
        """An expression that is false if the user does not expect an apply to finish the update."""
        return f"({self._final}.is_gated && ({self._final}.waits || !{self._is_rolling}))"

    def record_revision(self) -> None:
        """Annotate each pod with its revision."""
        annotations = self.arguments["spec"]["template"]["metadata"]["annotations"]
        annotations[REVISION_ANNOTATION] = f"${{{self.revision}}}"

    def pause_unless(self, is_rolling: str) -> None:
        """Restart no pod unless a Terraform expression is true."""
        self._is_rolling = is_rolling

    def add_override(self, path: str, value: Any) -> None:
        """Override an argument. An override of the update strategy applies to a plain `RollingUpdate`."""
        if path.startswith("spec.update_strategy") or (path == "spec" and "update_strategy" in value):
            self._yield_strategy()
        super().add_override(path, value)

    def _yield_strategy(self) -> None:
        if self._is_rolling and not self._has_own_strategy:
            Annotations.of(self).add_warning(OWN_STRATEGY)
        self._has_own_strategy = True

    def _complete_arguments(self) -> dict[str, Any]:
        if self.arguments["spec"].get("update_strategy") != ROLLING_UPDATE:
            self._yield_strategy()
        if self._has_own_strategy or not self._is_rolling:
            return self.arguments
        settings = {"for_each": f"${{{self._is_rolling} ? [0] : []}}", "content": {"partition": 0}}
        strategy = {
            "type": f'${{{self._is_rolling} ? "RollingUpdate" : "OnDelete"}}',
            "dynamic": {"rolling_update": settings},
        }
        spec = {**self.arguments["spec"], "update_strategy": strategy}
        return {"wait_for_rollout": f"${{{self._is_rolling}}}", **self.arguments, "spec": spec}

    @cached_property
    def _final(self) -> str:
        """A local value that describes this resource after all sidecars, overrides and Aspects."""
        return FinalArguments(self, "final", self, self._describe).reference

    def _describe(self, block: dict[str, Any]) -> dict[str, Any]:
        template = _select_hashed(block["spec"]["template"])
        annotations = self.arguments["spec"]["template"]["metadata"]["annotations"]
        _, unknown = split_map(annotations)
        if unknown:
            # Annotations that are unknown until apply have become one expression, which includes the revision.
            template["metadata"]["annotations"] = merge_unknown_maps(_select_hashed(annotations))
        return {
            "template": template,
            "is_gated": not self._has_own_strategy,
            "waits": block.get("wait_for_rollout") is not False,
        }


def _select_hashed(value: Any) -> Any:
    """The parts of a template that its revision covers."""
    if isinstance(value, dict):
        # The text of a dynamic block contains addresses, so moving the cluster in code would restart it.
        skipped = "content" if "for_each" in value else REVISION_ANNOTATION
        return {name: _select_hashed(each) for name, each in value.items() if name != skipped}
    return [_select_hashed(each) for each in value] if isinstance(value, list) else value
