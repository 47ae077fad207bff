"""The base class of the `<cloud>-workload` stacks, which run the nodes in a Kubernetes cluster."""

from collections.abc import Mapping, Sequence
from typing import Any, Final, TypedDict, Unpack

from cdktf import Fn
from constructs import Construct

from aether_infra.cluster.api_keys import MANAGER_KEYS
from aether_infra.cluster.names import resource_name
from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.section import CloudSection
from aether_infra.kubernetes.constructs.aether_workload import AetherWorkload
from aether_infra.kubernetes.constructs.manager import Manager
from aether_infra.kubernetes.constructs.node_secrets import StoredSecrets
from aether_infra.kubernetes.constructs.resource import KubernetesProvider, KubernetesResource
from aether_infra.kubernetes.shared_names import object_labels
from aether_infra.terraform.stack import ClusterStack

SECRET_PREFIX: Final = "kubernetes:"  # noqa: S105 - a prefix
"""Prefix of a reference to a Kubernetes Secret in `aether.toml`."""


class WorkloadArguments(TypedDict, total=False):
    """The arguments of `AetherWorkload` that differ between clouds."""

    pod: Mapping[str, Any]
    worker_pod: Mapping[str, Any]
    pod_labels: Mapping[str, str]
    pod_annotations: Mapping[str, str]
    service_account_annotations: Mapping[str, str]
    stored_secrets: StoredSecrets | None
    run_as_user: int | None
    namespace_only: bool
    single_host: bool
    rollout_gate: bool


class WorkloadStack[Section: CloudSection](ClusterStack[Section]):
    """A stack that runs the nodes in a Kubernetes cluster.

    It is a separate stack because the provider needs the address of the Kubernetes API at plan time.
    See https://github.com/hashicorp/terraform-provider-kubernetes/issues/1028.

    A subclass calls `add_provider`, `add_workload` and `add_manager`, with its cloud's arguments.
    """

    def __init__(
        self, scope: Construct, id_: str, config: AetherConfig, section_class: type[Section]
    ) -> None:
        super().__init__(scope, id_, config, section_class, part="-workload")
        self.namespace = getattr(self.section, "namespace", config.kubernetes.namespace)

    @property
    def manager_settings(self) -> dict[str, Any]:
        """The value of the output `runtime`."""
        return super().manager_settings | {"provider": "kubernetes", "namespace": self.namespace}

    @property
    def store_secrets(self) -> dict[str, str]:
        """References to the cloud's secret store, by environment variable."""
        references = dict(self.section.secrets)
        if self.managed and self.config.cloud.manager.api_keys:
            references[MANAGER_KEYS] = self.config.cloud.manager.api_keys
        return {name: text for name, text in references.items() if not text.startswith(SECRET_PREFIX)}

    def add_provider(self, *, host: str, ca_certificate: str, command: Sequence[str]) -> None:
        """Add the Kubernetes provider, with a short-lived token for each run.

        Args:
            host: URL of the Kubernetes API.
            ca_certificate: CA certificate of the API, as PEM in base64.
            command: a credential plugin that prints an `ExecCredential`, such as `["gke-gcloud-auth-plugin"]`.
        """
        executable, *arguments = command
        KubernetesProvider(
            self,
            "kubernetes",
            host=host,
            cluster_ca_certificate=Fn.base64decode(ca_certificate),
            exec={
                "api_version": "client.authentication.k8s.io/v1beta1",
                "command": executable,
                "args": arguments,
            },
        )

    def add_storage_class(self, provisioner: str, parameters: Mapping[str, str]) -> str:
        """Return the name of the core nodes' storage class, and create it unless `kubernetes.storage_class` is set."""
        if self.config.kubernetes.storage_class:
            return self.config.kubernetes.storage_class
        return KubernetesResource(
            self,
            "storage-class",
            "storage_class_v1",
            name=resource_name(self.namespace, self.cluster.name, "data"),  # unique in the Kubernetes cluster
            labels=object_labels(self.cluster.name),
            storage_provisioner=provisioner,
            parameters=dict(parameters),
            # Deletion protection applies to the claims. A volume keeps the policy that it was created with, so with
            # `Retain` the disk would outlive the cluster and still be billed.
            reclaim_policy="Delete",
            lifecycle={"ignore_changes": ["reclaim_policy"]},  # it is immutable
            volume_binding_mode="WaitForFirstConsumer",  # provisions in the pod's zone
            allow_volume_expansion=True,
        ).name

    def add_workload(
        self,
        *,
        image: str,
        storage_class: str | None,
        secrets: Mapping[str, str] | None = None,
        **arguments: Unpack[WorkloadArguments],
    ) -> AetherWorkload:
        """Add the nodes and the outputs."""
        config = self.config
        section = self.section
        limits = config.node.resources
        shutdown = config.cloud.shutdown
        scaling = config.cloud.scaling
        own_secrets = {
            name: text.removeprefix(SECRET_PREFIX)
            for name, text in section.secrets.items()
            if text.startswith(SECRET_PREFIX)
        }
        workload = AetherWorkload(
            self,
            "aether",
            cluster=self.cluster,
            image=image,
            namespace=self.namespace,
            zones=section.zone_count,
            resources={
                "requests": {"cpu": limits.cpu_request, "memory": section.memory_request},
                "limits": {"cpu": limits.cpu_limit, "memory": limits.memory_limit},
            },
            secrets={**own_secrets, **(secrets or {})},
            data_volume_gib=section.data_volume_gib,
            autoscaler=not self.managed,
            cpu_target_millicores=section.worker_cpu.find_target(scaling.cpu_target_percent),
            scale_out_seconds=scaling.scale_out_cooldown_seconds,
            scale_in_seconds=scaling.scale_in_cooldown_seconds,
            drain_seconds=shutdown.deregistration_delay_seconds,
            stop_seconds=shutdown.stop_timeout_seconds,
            tags=self._plain_tags,
            protect=config.cloud.protect,
            storage_class=storage_class,
            **arguments,
        )
        self.add_output("cluster_name", "Name of the cluster", self.cluster.name)
        self.add_output("namespace", "Namespace of the nodes", workload.namespace.name)
        self._add_runtime_output(self.manager_settings)
        return workload

    def add_manager(self, workload: AetherWorkload, *, pod: Mapping[str, Any] | None = None) -> None:
        """Add the runtime manager if `[cloud.manager]` enables it."""
        if not self.managed:
            return
        manager = self.config.cloud.manager
        keys = manager.api_keys and manager.api_keys.removeprefix(SECRET_PREFIX)
        Manager(
            self,
            "manager",
            workload=workload,
            image=manager.image or "",
            runtime=self.manager_settings,
            port=manager.port,
            api_keys=workload.secrets[MANAGER_KEYS] if MANAGER_KEYS in self.store_secrets else keys,
            allowed_cidrs=manager.allowed_cidrs,
            cpu=manager.cpu,
            memory=manager.memory,
            pod=pod,
        )
