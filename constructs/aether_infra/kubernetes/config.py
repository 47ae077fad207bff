"""`[cloud.kubernetes]`: an existing Kubernetes cluster."""

import os
from collections.abc import Iterator, Mapping
from typing import Any, ClassVar, Final, Literal, Self

from attrs import frozen

from aether_infra.cluster.node_settings import USER_ID
from aether_infra.config.checks import Check, list_of, number, string, table_of
from aether_infra.config.home import expand_home
from aether_infra.config.keys import defaults_of, for_constructs, key, rule, warning
from aether_infra.config.node_tables import NAMESPACE, OBJECT_NAME
from aether_infra.config.problems import join_path, show
from aether_infra.config.section import CloudSection
from aether_infra.errors import Problem
from aether_infra.kubernetes.shared_names import LABEL_KEY, LABEL_NAME, LABEL_VALUE, RESERVED_LABELS
from aether_infra.messages.wording import Phrase, Text

_EXISTS: Final = "the Kubernetes cluster already exists, so this table configures only the workload"
DEFAULT_KUBECONFIG: Final = "~/.kube/config"
PORT_FORWARDING: Final = "kubectl's port forwarding"
USE_GATEWAY: Final = Text(
    Phrase(file='set service_type = "ClusterIP" and ', construct="call allow_namespaces instead, and "),
    "add a Gateway with a certificate: see `aether-infra docs clouds/kubernetes`, "
    "also for annotations that terminate TLS",
)
KEY: Final = string(LABEL_KEY, "a label key", "example.com/team")
VALUE: Final = string(
    LABEL_VALUE, "a label value (at most 63 letters, digits, hyphens, underscores and dots)"
)
USER: Final = number(1, 2**31 - 1)
USER_OR_AUTO: Final = Check(
    description=f'{USER.description}, or "auto"',
    accepts=lambda value: value == "auto" or USER.accepts(value),
    json_schema={"anyOf": [USER.json_schema, {"type": "string"}]},
    example="auto",
)
TOLERATION_FIELDS: Final = {
    "key": KEY,
    "value": VALUE,
    "operator": string("Equal|Exists"),
    "effect": string("NoSchedule|PreferNoSchedule|NoExecute"),
}


def _is_toleration(value: Any) -> bool:
    return (
        isinstance(value, dict)
        and "key" in value
        and all(name in TOLERATION_FIELDS and TOLERATION_FIELDS[name].accepts(value[name]) for name in value)
        and not (value.get("operator") == "Exists" and "value" in value)
    )


TOLERATION: Final = Check(
    description='a toleration, such as { key = "dedicated", value = "jvm", effect = "NoSchedule" }',
    accepts=_is_toleration,
    json_schema={
        "type": "object",
        "properties": {name: check.json_schema for name, check in TOLERATION_FIELDS.items()},
        "required": ["key"],
        "additionalProperties": False,
    },
    example={"key": "dedicated", "value": "jvm", "effect": "NoSchedule"},
)


@frozen(kw_only=True)
class KubernetesConfig(CloudSection):
    """An Aether cluster on an existing Kubernetes cluster."""

    cloud: ClassVar = "kubernetes"
    kubernetes: ClassVar = "existing"
    has_infrastructure: ClassVar = False
    icons: ClassVar = {"existing": "k8s/compute/pod.png"}
    credentials: ClassVar = "keep credentials in the kubeconfig file, and select a context"
    unsupported_keys: ClassVar = {
        "cloud.health.healthy_threshold": "existing",
        "cloud.shutdown.dns_ttl_seconds": "existing",
    }
    replacements: ClassVar = {
        "storage_class": "use kubernetes.storage_class",
        **dict.fromkeys(("kubernetes_version", "nat", "region", "vpc_cidr"), _EXISTS),
    }
    tag_key: ClassVar = string(
        LABEL_NAME,
        "1 to 63 letters, digits, hyphens, underscores and dots, starting and ending with a letter or digit",
    )

    compute: Literal["existing"] = key("existing")
    """Compute type: each node is always a pod in the existing cluster."""
    kubeconfig: str = key(DEFAULT_KUBECONFIG, string(r".{1,4096}", "the path of a file"))
    """Kubeconfig file with the cluster's address and credentials. Without this key, `$KUBECONFIG` is used if set."""
    context: str | None = key(None, string(r"\S{1,253}", "the name of a context", "production"))
    """Context in the kubeconfig file. Default: the current context."""
    namespace: str = key(lambda section: section.config.kubernetes.namespace, NAMESPACE)
    """Namespace for all objects. Default: `kubernetes.namespace`."""
    availability_zones: int = key(1, number(1, 10))
    """Number of zones that the Kubernetes nodes span. With three or more, the core nodes are spread so that the cluster
    survives a zone outage."""
    single_host: bool = key(default=False)
    """Whether the core nodes may share one Kubernetes node, for a trial on kind, minikube or Docker Desktop. An image
    that is already there is not pulled again."""
    node_selector: Mapping[str, str] = key({})
    """Node selector of the pods. Default: any Kubernetes node."""
    service_type: Literal["ClusterIP", "NodePort", "LoadBalancer"] = key("ClusterIP")
    """Type of the applications' Service. `ClusterIP` is reachable only from inside the Kubernetes cluster. The other
    types serve plain HTTP, so they admit nobody without `allowed_cidrs` or `plain_http`."""
    service_annotations: Mapping[str, str] = key({})
    """Annotations of the externally reachable Services, for example for a load balancer controller."""
    service_account_annotations: Mapping[str, str] = key({})
    """Annotations of the nodes' service account, such as the role of a workload identity."""
    image_pull_secrets: tuple[str, ...] = key(
        (), list_of(string(OBJECT_NAME, "the name of a Secret", "registry"))
    )
    """Image pull secrets, which must exist in the namespace. Default: none."""
    allowed_namespaces: tuple[str, ...] = key((), list_of(NAMESPACE))
    """Other namespaces whose pods can reach the applications, such as the namespace of an ingress controller."""
    tolerations: tuple[Mapping[str, str], ...] = key((), list_of(TOLERATION))
    """Taints that the pods tolerate, each with a `key` and optionally a `value` and an `effect`."""
    pod_labels: Mapping[str, str] = key({}, table_of(VALUE))
    """Additional labels of the nodes' pods."""
    pod_annotations: Mapping[str, str] = key({})
    """Additional annotations of the nodes' pods."""
    run_as_user: int | Literal["auto"] = key(USER_ID, USER_OR_AUTO)
    """User and group ID of the containers. `"auto"` lets the platform assign them, as OpenShift does."""
    namespace_only: bool = key(default=False)
    """Whether to deploy with permissions for only one existing namespace. The pods then have no priority class."""
    rollout_gate: bool = key(default=True)
    """Whether Terraform pauses an update while a core node is down, and reports an unfinished update as an error.
    Disable it only if the deploying principal cannot `get` pods and endpoints."""

    @property
    def follows_environment(self) -> bool:
        """Whether `$KUBECONFIG` selects a file other than the default."""
        paths = _kubeconfig_variable()
        default = str(expand_home(DEFAULT_KUBECONFIG))
        return not self.has_key("kubeconfig") and bool(paths) and paths != (default,)

    @property
    def exposes_applications(self) -> bool:
        """A node port counts too, because the Kubernetes nodes can have public addresses."""
        return self.config.app_http.enabled and self.service_type != "ClusterIP"

    @property
    def https_advice(self) -> str:
        """A Service has no certificate."""
        return USE_GATEWAY

    @property
    def tunnel(self) -> str:
        """What the CLI uses without `management_cidrs`."""
        return PORT_FORWARDING

    @property
    def zone_count(self) -> int:
        """`availability_zones` if the file sets it and it applies, otherwise 0 for unknown."""
        return self.availability_zones if self.has_key("availability_zones") and not self.single_host else 0

    @property
    def kubeconfig_paths(self) -> tuple[str, ...]:
        """The kubeconfig files for both Terraform and the CLI. Relative paths start at the stack's directory."""
        return _kubeconfig_variable() if self.follows_environment else (self.kubeconfig,)

    @property
    def effective_context(self) -> str | None:
        """The context that the Terraform provider uses; None for the current one."""
        return self.context or os.environ.get("KUBE_CTX") or None

    def conflicts(self, other: Self) -> Iterator[Problem]:
        """Yield a conflict if both clusters are in one namespace, where their objects would have the same names."""
        places = {(each.kubeconfig_paths, each.effective_context, each.namespace) for each in (self, other)}
        if len(places) == 1:
            message = f"is already used by another cluster in the same context: {show(self.namespace)}"
            yield self.problem("namespace", message, "use a different namespace, or set context")

    @rule
    @for_constructs
    def _check_metadata(self) -> Iterator[Problem]:
        for table in ("pod_labels", "pod_annotations"):
            for name in getattr(self, table):
                path = join_path(self.path(table), name)
                if not KEY.accepts(name):
                    yield Problem(path, f"the name must be {KEY.description}")
                elif RESERVED_LABELS.fullmatch(name):
                    yield Problem(path, "is reserved: Aether Infra sets it", "remove it")

    def find_unused_keys(self) -> Iterator[Problem]:
        """Also yield the keys for DNS and logs, which the existing cluster handles, and overridden keys."""
        yield from super().find_unused_keys()
        dns = "point a DNS record at the Service, for example with ExternalDNS and service_annotations"
        logs = "configure retention in the cluster's log collector"
        hints = {"cloud.domain": dns, self.path("manage_dns"): dns, "cloud.log_retention_days": logs}
        for path, hint in hints.items():
            yield Problem(path, "has no effect on an existing Kubernetes cluster", hint)
        if self.namespace != self.config.kubernetes.namespace:
            yield Problem(
                "kubernetes.namespace", f"has no effect: {self.path('namespace')} overrides it", "remove it"
            )
        if self.single_host:
            yield self.problem("availability_zones", "has no effect with single_host", "remove it")
        if self.service_annotations and self.service_type == "ClusterIP" and not self.management_cidrs:
            yield self.problem("service_annotations", 'has no effect with service_type = "ClusterIP"')

    @warning
    def _warn_of_single_host(self) -> Iterator[Problem]:
        if self.single_host:
            message = "lets all core nodes run on one host, so the cluster tolerates no host failure"
            yield self.problem("single_host", message, "use it only for a trial")

    @warning
    def _warn_of_invalid_labels(self) -> Iterator[Problem]:
        for name, value in self.config.cloud.tags.items():
            if not VALUE.accepts(value):
                yield Problem(
                    join_path("cloud.tags", name),
                    f"is not added as a label, because it is not {VALUE.description}",
                )


def _kubeconfig_variable() -> tuple[str, ...]:
    """The files in `$KUBECONFIG`, as absolute paths because Terraform runs in another directory."""
    paths = filter(None, os.environ.get("KUBECONFIG", "").split(os.pathsep))
    return tuple(str(expand_home(path).absolute()) for path in paths)


DEFAULTS: Final = defaults_of(KubernetesConfig)
"""The defaults of the keys, for the arguments of constructs."""
