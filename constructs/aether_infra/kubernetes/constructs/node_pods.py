"""The pod of an Aether node, as the `template` of a StatefulSet or a Deployment."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from attrs import frozen

from aether_infra.bundle.selection import digest_node_bundle, list_supervisor_arguments
from aether_infra.bundle.start_command import start_command
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.node_settings import DATA_PATH
from aether_infra.cluster.tags import POOL_LABEL, Role, node_tags
from aether_infra.kubernetes.constructs.blocks import merge_blocks
from aether_infra.kubernetes.constructs.bundle import (
    BUNDLE_MOUNT,
    describe_bundle_volume,
    find_bundle_problems,
)
from aether_infra.kubernetes.constructs.node_secrets import NodeSecrets
from aether_infra.kubernetes.constructs.placement import Placement
from aether_infra.kubernetes.constructs.pod import (
    CONTAINER_SECURITY,
    environment_blocks,
    pull_policy,
)
from aether_infra.kubernetes.constructs.pod_settings import PEERS, copy_settings
from aether_infra.kubernetes.constructs.removals import find_removals
from aether_infra.kubernetes.constructs.resource import KubernetesResource
from aether_infra.kubernetes.shared_names import (
    NODE_CONTAINER,
    SERVING_LABEL,
    SETTINGS_ANNOTATION,
    STORED_SECRET,
    ZONE,
    node_labels,
    object_labels,
)
from aether_infra.terraform.strings import escape_template

MIN_ZONES: Final = 3
"""With fewer zones, one zone always holds a quorum."""
SLOT_REVISION: Final = {
    "name": "SLOT_REVISION",
    "value_from": {"field_ref": {"field_path": "metadata.labels['controller-revision-hash']"}},
}
"""Tells a core node that its pod template has changed, even if its settings have not."""
CSI_DRIVER: Final = "secrets-store.csi.k8s.io"


@frozen(kw_only=True)
class NodePods:
    """What shapes the pods of both roles. `AetherWorkload` describes most of these values."""

    cluster: AetherCluster
    namespace: str
    image: str
    settings: KubernetesResource
    secrets: NodeSecrets
    mounts_secrets: bool
    service_account: str
    security_context: Mapping[str, Any]
    priority_classes: Mapping[Role, str]
    zones: int
    single_host: bool
    drain_seconds: int
    stop_seconds: int
    resources: Mapping[str, Mapping[str, str]]
    labels: Mapping[str, str]
    annotations: Mapping[str, str]

    def template(self, role: Role, pod: Mapping[str, Any] | None) -> dict[str, Any]:
        """Return a role's pod template, with additional arguments of its `spec`."""
        metadata = self._metadata(role)
        defaults = self._spec(role)
        # Our node pools have room for one VM per node. A worker that shared a VM would add no vCPUs.
        if role == "worker" and POOL_LABEL in ((pod or {}).get("node_selector") or {}):
            defaults["affinity"] = _one_per_host({"match_labels": node_labels(self.cluster.name)})
        if Placement(pod, metadata["labels"], self.namespace).has_anti_affinity:
            defaults["affinity"] = None
        return {"metadata": metadata, "spec": merge_blocks(defaults, pod)}

    def find_problems(self, argument: str, pod: Mapping[str, Any] | None) -> Iterator[str]:
        """Yield a problem if an argument leaves the pods without their bundle."""
        if pod:
            yield from find_bundle_problems(self.cluster, argument, merge_blocks(self._spec("core"), pod))

    def find_removals(self, argument: str, pod: Mapping[str, Any] | None) -> Iterator[str]:
        """Yield a warning for each default that the pods of both roles depend on, and that an argument removes."""
        if pod:
            yield from find_removals(argument, self._spec("core"), pod)

    def find_warnings(self, template: Mapping[str, Any]) -> Iterator[str]:
        """Yield a warning for each rule that protects the quorum and that the core nodes' template has lost."""
        placement = Placement(template["spec"], template["metadata"]["labels"], self.namespace)
        if not self.single_host and not placement.separates_hosts:
            yield (
                "pod replaces the rule that gives each core node its own host, so the loss of one host can cost the "
                "quorum. To keep the rule, add a required pod_anti_affinity for kubernetes.io/hostname"
            )
        if self.zones >= MIN_ZONES and not placement.separates_zones:
            yield (
                "pod replaces the rule that spreads the core nodes over zones, so the loss of one zone can cost the "
                f"quorum. To keep the rule, add a topology_spread_constraint for {ZONE} with DoNotSchedule"
            )

    def _metadata(self, role: Role) -> dict[str, Any]:
        cluster = self.cluster
        # The runtime manager compares only this digest, because an admission webhook may rewrite a pod's command.
        inputs = (
            self.image,
            self.secrets.revision,
            digest_node_bundle(cluster),
            *list_supervisor_arguments(cluster, role),
        )
        return {
            "labels": {
                **self.labels,
                **object_labels(cluster.name),
                **node_tags(cluster.name, role, cluster_port=cluster.ports.cluster),
                SERVING_LABEL: "true",
            },
            "annotations": {
                # The cluster autoscaler must not evict a core node in order to scale in.
                "cluster-autoscaler.kubernetes.io/safe-to-evict": str(role != "core").lower(),
                **self.annotations,
                # With the peers in the digest, a scale-in would restart one pod while it deletes others.
                SETTINGS_ANNOTATION: self.settings.digest(*inputs, without=PEERS),
            },
        }

    def _spec(self, role: Role) -> dict[str, Any]:
        is_core = role == "core"
        selector = {"match_labels": node_labels(self.cluster.name, role)}
        return {
            "service_account_name": self.service_account,
            "automount_service_account_token": False,
            "enable_service_links": False,
            "security_context": self.security_context,
            "priority_class_name": self.priority_classes.get(role),
            "termination_grace_period_seconds": self.stop_seconds,
            "affinity": _one_per_host(selector) if is_core and not self.single_host else None,
            "topology_spread_constraint": [
                _spread(ZONE, selector, strict=is_core and self.zones >= MIN_ZONES),
                _spread("kubernetes.io/hostname", selector, strict=False),
            ],
            "container": [self._container(role) | self._environment(role)],
            "volume": list(self._volumes(role)),
        }

    def _container(self, role: Role) -> dict[str, Any]:
        cluster = self.cluster
        health = cluster.health
        ports = cluster.ports
        # Services select the port by its name, and skip a pod that lacks it.
        management = "own-management" if role == "worker" else "management"
        return {
            "name": NODE_CONTAINER,
            "image": self.image,
            # The pods of one host share its images, including those that were loaded without a registry.
            "image_pull_policy": "IfNotPresent" if self.single_host else pull_policy(self.image),
            "command": [escape_template(word) for word in start_command(cluster, role)],
            "resources": self.resources,
            "port": [
                {"name": "application", "container_port": ports.application},
                {"name": management, "container_port": ports.management},
                {"name": "cluster", "container_port": ports.cluster},
                {"name": "cluster-quic", "container_port": ports.cluster, "protocol": "UDP"},
                {"name": "swim", "container_port": ports.failure_detection, "protocol": "UDP"},
                {"name": "health", "container_port": ports.health},
            ],
            # There is no liveness probe: the supervisor restarts the node, and only when that is safe.
            "readiness_probe": {
                "http_get": {"path": cluster.ready_check.path, "port": cluster.ready_check.port},
                "period_seconds": health.interval_seconds,
                "failure_threshold": health.unhealthy_threshold,
                "timeout_seconds": health.timeout_seconds,
            },
            # The pod stays ready, so that kube-proxy forwards to it until the load balancers have noticed the drain.
            "lifecycle": {
                "pre_stop": {
                    "exec": {"command": ["sh", "-c", f"touch /tmp/stopping; sleep {self.drain_seconds}"]}
                }
            },
            # The pod's status then has the last lines of the log, which say why a node cannot start.
            "termination_message_policy": "FallbackToLogsOnError",
            "security_context": CONTAINER_SECURITY,
            "volume_mount": list(self._mounts()),
        }

    def _environment(self, role: Role) -> dict[str, Any]:
        node_id = {"name": "NODE_ID", "value_from": {"field_ref": {"field_path": "metadata.name"}}}
        own = {"env": [node_id, SLOT_REVISION] if role == "core" else [node_id], "env_from": []}
        return merge_blocks(
            own | copy_settings(self.settings), environment_blocks({}, self.secrets.references)
        )

    def _volumes(self, role: Role) -> Iterator[dict[str, Any]]:
        if role != "core":  # A core node has a volume claim of this name.
            yield {"name": "data", "empty_dir": {}}
        yield {"name": "tmp", "empty_dir": {}}
        yield describe_bundle_volume(self.cluster)
        # Running pods notice new core nodes in this file, and restart one at a time (see `resize-cluster.sh`).
        peers = {"name": self.settings.name, "items": [{"key": "CLUSTER_PEERS", "path": "peers"}]}
        yield {"name": "peers", "config_map": peers}
        if self.mounts_secrets:
            attributes = {"secretProviderClass": STORED_SECRET}
            yield {
                "name": "secrets",
                "csi": {"driver": CSI_DRIVER, "read_only": True, "volume_attributes": attributes},
            }

    def _mounts(self) -> Iterator[dict[str, Any]]:
        yield {"name": "data", "mount_path": DATA_PATH}
        yield {"name": "tmp", "mount_path": "/tmp"}  # noqa: S108 - in the container
        yield dict(BUNDLE_MOUNT)
        yield {"name": "peers", "mount_path": "/run/aether", "read_only": True}
        if self.mounts_secrets:  # The driver syncs the Secret only while a container mounts this volume.
            yield {"name": "secrets", "mount_path": "/run/secrets/aether", "read_only": True}


def _one_per_host(selector: Mapping[str, object]) -> dict[str, object]:
    return {
        "pod_anti_affinity": {
            "required_during_scheduling_ignored_during_execution": [
                {"topology_key": "kubernetes.io/hostname", "label_selector": selector}
            ]
        }
    }


def _spread(topology_key: str, selector: Mapping[str, object], *, strict: bool) -> dict[str, object]:
    return {
        "topology_key": topology_key,
        "max_skew": 1,
        "when_unsatisfiable": "DoNotSchedule" if strict else "ScheduleAnyway",
        "label_selector": selector,
    }
