"""An Aether cluster on an existing Kubernetes cluster: `[cloud.kubernetes]`."""

from collections.abc import Mapping

from constructs import Construct

from aether_infra.config.aether_config import AetherConfig
from aether_infra.kubernetes.config import KubernetesConfig
from aether_infra.kubernetes.constructs.aether_workload import AetherWorkload
from aether_infra.kubernetes.constructs.resource import KubernetesProvider
from aether_infra.kubernetes.constructs.stack import WorkloadStack
from aether_infra.terraform.strings import escape_template


class KubernetesWorkload(WorkloadStack[KubernetesConfig]):
    """The stack `kubernetes-workload`."""

    def __init__(self, scope: Construct, id_: str, config: AetherConfig) -> None:
        super().__init__(scope, id_, config, KubernetesConfig)
        section = self.section
        self._add_provider()
        pod = {
            "node_selector": _escape(section.node_selector),
            "image_pull_secrets": [{"name": name} for name in section.image_pull_secrets] or None,
            "toleration": [
                {"operator": "Equal" if "value" in each else "Exists", **each} for each in section.tolerations
            ]
            or None,
        }
        workload = self.add_workload(
            image=section.image,
            storage_class=config.kubernetes.storage_class or None,
            pod=pod,
            pod_labels=section.pod_labels,
            pod_annotations=_escape(section.pod_annotations),
            run_as_user=None if section.run_as_user == "auto" else section.run_as_user,
            namespace_only=section.namespace_only,
            rollout_gate=section.rollout_gate,
            single_host=section.single_host,
            service_account_annotations=_escape(section.service_account_annotations),
        )
        workload.namespace.pin_cluster(from_environment=section.follows_environment)
        workload.allow_namespaces(*section.allowed_namespaces)
        url = self._expose_applications(workload) if config.app_http.enabled else workload.application_url
        self.add_output("application_url", "URL of the deployed applications", url)
        if section.management_cidrs:
            workload.expose(
                "management", section.management_cidrs, annotations=_escape(section.service_annotations)
            )
        self.add_manager(workload, pod={name: pod[name] for name in ("image_pull_secrets", "toleration")})

    def _add_provider(self) -> None:
        section = self.section
        first, *others = paths = [escape_template(path) for path in section.kubeconfig_paths]
        KubernetesProvider(
            self,
            "kubernetes",
            config_path=None if others else first,
            config_paths=paths if others else None,
            config_context=section.context and escape_template(section.context),
        )

    def _expose_applications(self, workload: AetherWorkload) -> str:
        """Return the applications' URL: that of the load balancer, or else the one within the Kubernetes cluster."""
        section = self.section
        url = workload.application_url
        if section.service_type == "ClusterIP":
            if section.has_key("allowed_cidrs"):  # the default would open the applications to every pod
                workload.allow("application", section.allowed_cidrs, name="application")
            return url
        annotations = _escape(section.service_annotations)
        service = workload.expose(
            "application", section.allowed_cidrs, type=section.service_type, annotations=annotations
        )
        ingress = f"{service.fqn}.status[0].load_balancer[0].ingress[0]"
        return f'${{try(format("http://%s", coalesce({ingress}.ip, {ingress}.hostname)), "{url}")}}'


def _escape(values: Mapping[str, str]) -> dict[str, str]:
    return {name: escape_template(value) for name, value in values.items()}
