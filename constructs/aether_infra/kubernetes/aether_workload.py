"""An Aether cluster in a Kubernetes cluster."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final, Literal, Unpack

from attrs import frozen
from cdktf import TerraformResourceLifecycle
from constructs import Construct

from aether_infra.cluster.api_keys import CLIENT_KEY, missing_variables
from aether_infra.cluster.cluster import USER_ID
from aether_infra.cluster.markers import MANAGEMENT
from aether_infra.cluster.names import resource_name
from aether_infra.cluster.networks import ANYWHERE
from aether_infra.cluster.sizes import memory_for_heap
from aether_infra.cluster.tags import Role
from aether_infra.config.checks import network, string
from aether_infra.config.cluster_facts import Exposure
from aether_infra.config.node import MEMORY, NAMESPACE, OBJECT_NAME, parse_memory
from aether_infra.config.shared_tables import SHARED_DEFAULTS
from aether_infra.kubernetes.config import DEFAULTS
from aether_infra.kubernetes.names import (
    CLIENT_LABEL,
    CLIENT_SECRET,
    GENERATED_SECRET,
    HEADLESS_SERVICE,
    SERVICE,
    SERVICE_ACCOUNT,
    SERVING_LABEL,
    SETTINGS,
    SETTINGS_ANNOTATION,
    STATEFUL_SET,
    STORED_SECRET,
    WORKER_DEPLOYMENT,
    core_pod_names,
    node_labels,
    object_labels,
    tag_labels,
)
from aether_infra.kubernetes.namespace import Namespace
from aether_infra.kubernetes.pod import (
    CONTAINER_SECURITY,
    FOREIGN_ANNOTATIONS,
    environment_blocks,
    literal,
    pod_security,
    pod_template,
    pull_policy,
    unknown_tag_labels,
)
from aether_infra.kubernetes.resource import KubernetesResource, role_binding
from aether_infra.kubernetes.rollout_gate import RolloutGate
from aether_infra.terraform.addresses import Port
from aether_infra.terraform.arguments import as_reference, check_argument, check_items, is_unknown
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.cluster_construct import (
    ClusterArguments,
    ClusterConstruct,
    ComputeType,
    find_unknown_keys,
)
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.restart_guard import guard_restarts
from aether_infra.terraform.roles import assign_role
from aether_infra.terraform.signature import validated
from aether_infra.terraform.stack import ClusterStack
from aether_infra.terraform.strings import encode_json, escape_template
from aether_infra.terraform.unknown_maps import expand_key_names
from aether_infra.terraform.write_only import generate_api_keys

PRIORITIES: Final[Mapping[Role, int]] = {"core": 1_000_000, "worker": 1_000}
"""When capacity runs out, Kubernetes preempts workers to schedule core nodes."""
ROLLOUT_MINUTES: Final = 10
"""How long Terraform waits for each core node, including provisioning its VM and volume and pulling the image."""
CSI_DRIVER: Final = "secrets-store.csi.k8s.io"
FOREIGN_ACCOUNT_SECRETS: Final = ("image_pull_secret", "secret")
"""Service account attributes to ignore, because platforms such as OpenShift add their own entries."""
SECRET: Final = string(
    rf"{OBJECT_NAME}/[A-Za-z0-9._-]{{1,253}}", "a key of a Kubernetes secret", "database/password"
)


@frozen(kw_only=True)
class StoredSecrets:
    """Secrets in a cloud's secret store. The Secrets Store CSI driver copies them into a Kubernetes secret.

    Source: https://secrets-store-csi-driver.sigs.k8s.io/topics/sync-as-kubernetes-secret
    """

    provider: str
    """Name of the driver's provider: `aws` or `azure`."""
    parameters: Mapping[str, str]
    """Parameters of that provider. They list the objects to copy."""
    objects: Mapping[str, str]
    """Name of the object that holds the value, by environment variable."""


@frozen(kw_only=True)
class _PodSettings:
    """The arguments of `AetherWorkload` that shape the pods of both roles."""

    zones: int
    single_host: bool
    drain_seconds: int
    stop_seconds: int
    resources: Mapping[str, Mapping[str, str]]
    labels: Mapping[str, str]
    annotations: Mapping[str, str]
    mounts_secrets: bool


class AetherWorkload(ClusterConstruct):
    """An Aether cluster in a Kubernetes cluster.

    The core nodes are a StatefulSet: each keeps its node ID, host name and volume, and Kubernetes updates them one at a
    time. The workers are an autoscaled Deployment. Pods in the same namespace reach the applications at
    `application_url`; use `expose` for other clients. There is no `allow_to`, because egress is not restricted.

    Args:
        image: container image of the nodes. Pin a version or a digest, so that all nodes run the same code.
        heap_mib: maximum Java heap of a node, in MiB; default: 1536.
        namespace: namespace of all objects. It is created unless it exists.
        zones: number of zones that the Kubernetes nodes span. With three or more, no zone holds a quorum on its own.
        single_host: whether the core nodes may share a Kubernetes node, for a trial that tolerates no host failure.
        resources: `requests` and `limits` of a node; default: enough memory for the heap, and 0.5 to 2 CPUs.
        pod: additional arguments of the pod `spec`, such as `node_selector`. `on_pool` returns those for a node pool.
        worker_pod: the same for workers; default: `pod`.
        pod_labels: additional pod labels, such as those for a cloud's workload identity.
        pod_annotations: additional pod annotations.
        run_as_user: user and group ID of the containers; None lets the platform assign them, as OpenShift does.
        namespace_only: whether to create no cluster-scoped objects. The namespace must already exist, and the pods get
            no priority classes.
        service_account_annotations: annotations of the nodes' service account, such as a workload identity's role.
        secrets: existing Secrets in the namespace as `<name>/<key>`, by environment variable. API keys are generated
            unless `AETHER_API_KEYS` is among them.
        stored_secrets: secrets in a cloud's secret store.
        storage_class: storage class of the core nodes' volumes; default: the Kubernetes cluster's default.
        data_volume_gib: size of these volumes. Changing it does not resize them: see docs/clouds/kubernetes.md.
        autoscaler: whether a HorizontalPodAutoscaler scales the workers. Pass False if the runtime manager does; it
            then uses the Deployment as a template.
        cpu_target_millicores: average CPU usage per worker that the autoscaler targets.
        scale_out_seconds: minimum time between two scale-out steps.
        scale_in_seconds: how long CPU usage must stay low before the autoscaler removes a worker.
        drain_seconds: how long a terminating pod keeps serving requests.
        stop_seconds: termination grace period, including `drain_seconds`.
        tags: labels of all objects and pods. A tag that is not a valid label appears only in a namespace annotation.
        protect: whether Terraform blocks deleting the core nodes, their volumes and the load balancer.
        shared: the arguments of every cluster, such as `name` and `core_nodes`: see `ClusterConstruct`.

    Attributes:
        application_url: URL of the deployed applications, for pods in the namespace.
        domain: DNS domain of the services, without the cluster domain, which is not always `cluster.local`.
        metadata: the `namespace` and `labels` arguments for a `KubernetesResource` in the namespace.
        namespace_only: the argument of that name.
        security_context: the pods' security context.
        priority_classes: names of the priority classes, by role.
        secrets: the nodes' Secrets as `<name>/<key>`, by environment variable, including the generated ones.
        stateful_set: the core nodes.
        deployment: the workers; None if there are none.

    Raises:
        ValueError: an argument is invalid, or another cluster of the stack uses the namespace.
    """

    _COMPUTE_TYPE = ComputeType("kubernetes", "existing", on_kubernetes=True)
    _exposure = Exposure(forwards_tcp=True)

    @validated(extends=ClusterConstruct, former_names={"volume_gib": "data_volume_gib"})
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        image: str,
        heap_mib: int | None = None,
        namespace: str = SHARED_DEFAULTS.kubernetes.namespace,
        zones: int = DEFAULTS.availability_zones,
        single_host: bool = DEFAULTS.single_host,
        resources: Mapping[str, Mapping[str, str]] | None = None,
        pod: Mapping[str, Any] | None = None,
        worker_pod: Mapping[str, Any] | None = None,
        pod_labels: Mapping[str, str] | None = None,
        pod_annotations: Mapping[str, str] | None = None,
        run_as_user: int | None = USER_ID,
        namespace_only: bool = DEFAULTS.namespace_only,
        service_account_annotations: Mapping[str, str] | None = None,
        secrets: Mapping[str, str] | None = None,
        stored_secrets: StoredSecrets | None = None,
        storage_class: str | None = None,
        data_volume_gib: int = DEFAULTS.data_volume_gib,
        autoscaler: bool = True,
        cpu_target_millicores: int = 1200,
        scale_out_seconds: int = SHARED_DEFAULTS.cloud.scaling.scale_out_cooldown_seconds,
        scale_in_seconds: int = SHARED_DEFAULTS.cloud.scaling.scale_in_cooldown_seconds,
        drain_seconds: int = SHARED_DEFAULTS.cloud.shutdown.deregistration_delay_seconds,
        stop_seconds: int = SHARED_DEFAULTS.cloud.shutdown.stop_timeout_seconds,
        tags: Mapping[str, str] | None = None,
        protect: bool = True,
        **shared: Unpack[ClusterArguments],
    ) -> None:
        check_argument("namespace", namespace, NAMESPACE)
        check_items("secrets", secrets, SECRET)
        problems = _find_problems(run_as_user, resources=resources, pod=pod, worker_pod=worker_pod)
        super().__init__(scope, id_, image, heap_mib=heap_mib, secrets=secrets, problems=problems, **shared)
        self.claim_name("objects of the namespace", namespace, argument="namespace")
        self.namespace_only = namespace_only
        self.security_context = pod_security(run_as_user)
        self.storage_class = storage_class
        self._protect = protect
        self._pod_names = core_pod_names(self.cluster.core_nodes)
        self._add_namespace(namespace, tags)
        self.priority_classes = {} if namespace_only else self._add_priority_classes(namespace)
        dependencies = [
            self._allow_traffic(),
            *self._add_services(),
            *self._add_secrets(secrets, stored_secrets),
        ]
        self._add_service_account(service_account_annotations)
        template = self._describe_pods(
            _PodSettings(
                zones=zones,
                single_host=single_host,
                drain_seconds=drain_seconds,
                stop_seconds=stop_seconds,
                resources=self._size_container(resources),
                labels=pod_labels or {},
                annotations=pod_annotations or {},
                mounts_secrets=bool(stored_secrets),
            )
        )
        self.stateful_set = self._add_core_nodes(template("core", pod or {}), dependencies, data_volume_gib)
        self._protect_core_nodes()
        self._add_disruption_budget("core", "aether-pdb", "1")
        self.deployment: KubernetesResource | None = None
        if self.cluster.can_grow:
            autoscaler = autoscaler and bool(self.cluster.max_workers)
            self.deployment = self._add_workers(
                template("worker", worker_pod or pod or {}), autoscaler=autoscaler
            )
            if autoscaler:
                self._add_autoscaler(cpu_target_millicores, scale_out_seconds, scale_in_seconds)
                self._add_disruption_budget("worker", f"{WORKER_DEPLOYMENT}-pdb", "25%")
        self._finish()

    def _add_namespace(self, namespace: str, tags: Mapping[str, str] | None) -> None:
        """Add the namespace, and derive the names and the metadata of everything in it."""
        cluster = self.cluster
        self._namespace_name = namespace
        self.domain = f"{namespace}.svc"
        self.application_url = f"http://{SERVICE}.{self.domain}:{cluster.ports.application}"
        labels = tag_labels(tags or {}) | unknown_tag_labels(tags) | object_labels(cluster.name)
        annotations = {"aether-infra/tags": encode_json(tags)} if tags else {}
        self.namespace = Namespace(self, "namespace", name=namespace, labels=labels, annotations=annotations)
        self.metadata: dict[str, Any] = {"namespace": self.namespace.name, "labels": labels}

    def _add_secrets(
        self, secrets: Mapping[str, str] | None, stored_secrets: StoredSecrets | None
    ) -> list[KubernetesResource]:
        """Add the keys and the secrets from the cloud's store. Returns the objects that the pods must wait for."""
        dependencies = []
        self._own_secrets = dict(secrets or {})
        if stored_secrets:
            dependencies.append(self._add_stored_secrets(stored_secrets))
            self._own_secrets |= {name: f"{STORED_SECRET}/{name}" for name in stored_secrets.objects}
        self.secrets, self.keys_revision = self._add_keys(self._own_secrets)
        return dependencies

    def _add_service_account(self, annotations: Mapping[str, str] | None) -> None:
        self._role: KubernetesResource | None = None
        self._service_account = self._add(
            "service-account",
            "service_account_v1",
            SERVICE_ACCOUNT,
            annotations=annotations,
            automount_service_account_token=False,
            lifecycle={"ignore_changes": FOREIGN_ACCOUNT_SECRETS},
        )

    def _size_container(
        self, resources: Mapping[str, Mapping[str, str]] | None
    ) -> Mapping[str, Mapping[str, str]]:
        """Return the given resources if the heap fits in them, or else resources that are derived from the heap."""
        memory = {"memory": f"{memory_for_heap(int(self.cluster.heap_mib))}Mi"}
        resources = resources or {
            "requests": {"cpu": SHARED_DEFAULTS.node.resources.cpu_request, **memory},
            "limits": {"cpu": SHARED_DEFAULTS.node.resources.cpu_limit, **memory},
        }
        if MEMORY.accepts(limit := resources.get("limits", {}).get("memory")):
            self._check_heap(parse_memory(str(limit)), "the memory limit in resources")
        return resources

    def _describe_pods(self, given: _PodSettings) -> Callable[[Role, Mapping[str, Any]], dict[str, Any]]:
        """Add the settings, and return a function that builds a role's pod template from further `spec` arguments."""
        settings = self._add_settings()
        container: dict[str, Any] = {
            "image": self.image,
            "resources": given.resources,
            "env_from": [{"config_map_ref": {"name": settings.name}}],
            **environment_blocks({}, self.secrets),
            "volume_mount": [{"name": "peers", "mount_path": "/run/aether", "read_only": True}],
        }
        # Running pods notice new core nodes in this file, and restart one at a time (see `resize-cluster.sh`).
        peers = {"name": settings.name, "items": [{"key": "CLUSTER_PEERS", "path": "peers"}]}
        # The peers stay out of the digest. Otherwise a scale-in would restart one pod while it deletes others.
        digest = settings.digest(self.image, self.keys_revision, without=("CLUSTER_PEERS", "PEERS"))
        spec: dict[str, Any] = {
            "service_account_name": self._service_account.name,
            "automount_service_account_token": False,
            "security_context": self.security_context,
            "termination_grace_period_seconds": given.stop_seconds,
            "volume": [{"name": "peers", "config_map": peers}],
        }
        if given.mounts_secrets:  # The driver syncs the Secret only while a container mounts this volume.
            container["volume_mount"].append(
                {"name": "secrets", "mount_path": "/run/secrets/aether", "read_only": True}
            )
            attributes = {"secretProviderClass": STORED_SECRET}
            driver = {"driver": CSI_DRIVER, "read_only": True, "volume_attributes": attributes}
            spec["volume"].append({"name": "secrets", "csi": driver})

        labels = self.metadata["labels"]

        def template(role: Role, pod: Mapping[str, Any]) -> dict[str, Any]:
            volumes = [*spec["volume"], *pod.get("volume", ())]
            return pod_template(
                self.cluster,
                role,
                zones=given.zones,
                single_host=given.single_host,
                drain_seconds=given.drain_seconds,
                labels={**labels, **given.labels},
                annotations={**given.annotations, SETTINGS_ANNOTATION: digest},
                container=container,
                spec={
                    **spec,
                    "priority_class_name": self.priority_classes.get(role),
                    **pod,
                    "volume": volumes,
                },
            )

        return template

    @validated()
    def add_sidecar(
        self,
        name: str,
        *,
        image: str,
        command: Sequence[str] = (),
        environment: Mapping[str, str] | None = None,
        secrets: Mapping[str, str] | None = None,
        memory_mib: int | None = None,
        **container: Any,
    ) -> None:
        """Run another container in the pod of every node. It reaches the node on `localhost`.

        Like the node, it runs as a non-root user, and its file system is read-only except for its own `/tmp`.

        Args:
            name: name of the container.
            image: its image.
            command: arguments of the image's entry point, like Docker's `CMD`.
            environment: its environment variables.
            secrets: Kubernetes secrets in the namespace as `<name>/<key>`, by environment variable.
            memory_mib: its memory request and limit, in addition to the node's; default: none.
            container: further arguments of the provider's `container` block, such as `port`.

        Raises:
            ValueError: an argument is invalid, or the name is taken.
        """
        check_argument(
            "name", name, string(r"[a-z0-9](?:[a-z0-9-]{0,57}[a-z0-9])?", "a container name", "otel")
        )
        check_items("secrets", secrets, SECRET)
        pods = self._pod_specs
        if any(each["name"] == name for each in pods[0]["container"]):
            raise ValueError(f"name {name!r} is already used by another container: choose a different one")
        memory = {"memory": f"{memory_mib}Mi"}
        sidecar = {
            "name": name,
            "image": image,
            "image_pull_policy": pull_policy(image),
            "args": [literal(word) for word in command],
            **environment_blocks(environment or {}, secrets or {}),
            "security_context": CONTAINER_SECURITY,
            **({"resources": {"requests": memory, "limits": memory}} if memory_mib else {}),
            **container,
            "volume_mount": [
                {"name": f"{name}-tmp", "mount_path": "/tmp"},  # noqa: S108 - in the container
                *container.get("volume_mount", ()),
            ],
        }
        for pod in pods:
            pod["container"].append(sidecar)
            pod["volume"].append({"name": f"{name}-tmp", "empty_dir": {}})

    @validated()
    def grant(
        self,
        verbs: Sequence[str],
        resources: Sequence[str],
        *,
        api_group: str = "",
        names: Sequence[str] = (),
    ) -> None:
        """Let the nodes use the Kubernetes API in their namespace, and mount their service account token.

        For access to cloud resources, call `grant` on the cloud's cluster construct, such as `EksCluster`.

        Args:
            verbs: RBAC verbs, such as `get` and `watch`.
            resources: resource types, such as `configmaps`.
            api_group: their API group; default: the core group.
            names: names of the objects; default: all objects of these types.

        Raises:
            ValueError: an argument is a string instead of a list, or `verbs` or `resources` is empty.
        """
        if not (verbs and resources):
            raise ValueError("verbs and resources must not be empty")
        if self._role is None:
            self._role = self._add("role", "role_v1", SERVICE_ACCOUNT, rule=[])
            account = self._service_account.name
            binding = role_binding("Role", self._role.name, account, self.namespace.name)
            self._add("role-binding", "role_binding_v1", SERVICE_ACCOUNT, **binding)
            for pod in self._pod_specs:
                pod["automount_service_account_token"] = True
        rule = {"api_groups": [api_group], "resources": list(resources), "verbs": list(verbs)}
        rule |= {"resource_names": list(names)} if names else {}
        if rule not in self._role.arguments["rule"]:
            self._role.arguments["rule"].append(rule)

    def expose(
        self,
        port: Port,
        allowed_cidrs: Sequence[str],
        *,
        annotations: Mapping[str, str] | None = None,
        service_port: int | None = None,
        node_port: int | None = None,
        **spec: Any,
    ) -> KubernetesResource:
        """Expose a port of the nodes to clients outside the Kubernetes cluster.

        Args:
            port: `application` for the deployed applications, `management` for the management API.
            allowed_cidrs: source CIDR ranges as the nodes see them. If a load balancer rewrites source addresses, pass
                its own ranges.
            annotations: annotations for the cloud's load balancer controller.
            service_port: port of the service; default: 80 for the applications, or the management port.
            node_port: port on each Kubernetes node, 30000 to 32767; default: Kubernetes chooses one.
            spec: additional arguments of the service's `spec`, such as `type`; default: a load balancer that only
                `allowed_cidrs` can reach.

        Returns:
            The service.
        """
        self.allow(port, allowed_cidrs, name=port)
        if spec.get("type", "LoadBalancer") == "LoadBalancer":
            self._warn_of_service(port, allowed_cidrs)
        type_ = spec.setdefault("type", "LoadBalancer")
        if type_ == "LoadBalancer" and ANYWHERE not in allowed_cidrs:
            spec.setdefault("load_balancer_source_ranges", allowed_cidrs)
        if type_ != "ClusterIP":
            spec.setdefault("external_traffic_policy", "Local")  # preserves client addresses
        selector = node_labels(self.cluster.name)
        default_port = self.cluster.ports.management
        if port == "application":
            selector[SERVING_LABEL] = "true"
            default_port = 80
        ports = {
            "name": port,
            "port": service_port or default_port,
            "target_port": port,
            "node_port": node_port,
        }
        service = self._add(
            f"{port}-service",
            "service_v1",
            f"{SERVICE}-{port}",
            annotations=annotations,
            spec={"selector": selector, "port": [ports], **spec},
            timeouts={"create": "20m"},
        )
        if port == "management":
            assign_role(service, MANAGEMENT)
        elif type_ == "LoadBalancer":  # Clients depend on its address.
            add_protection(service, protect=self._protect)
        return service

    @validated()
    def allow(self, port: Port | Literal["health"], cidrs: Sequence[str], *, name: str) -> None:
        """Add a network policy that admits traffic to a port, such as health checks. `expose` calls this for you.

        Args:
            port: `application`, `management` or `health`.
            cidrs: source CIDR ranges.
            name: suffix of the network policy's name.
        """
        check_items("cidrs", cidrs, network())
        rule: dict[str, Any] = {"ports": [{"port": str(getattr(self.cluster.ports, port))}]}
        # A rule without `from` admits all traffic, so an empty list must produce no rule.
        if is_unknown(cidrs):
            source = {"from": [{"ip_block": {"cidr": "${ingress.value}"}}], **rule}
            each = {"ingress": {"for_each": as_reference(cidrs), "content": source}}
            spec = self._add_network_policy(name, []).arguments["spec"]
            del spec["ingress"]
            spec["dynamic"] = each
        else:
            rule["from"] = [{"ip_block": {"cidr": cidr}} for cidr in cidrs]
            self._add_network_policy(name, [rule] if cidrs else [])

    def allow_namespaces(self, *namespaces: str) -> None:
        """Let the pods of other namespaces reach the applications, such as an ingress controller."""
        check_items("namespaces", namespaces, NAMESPACE)
        for namespace in namespaces:
            source = {"namespace_selector": {"match_labels": {"kubernetes.io/metadata.name": namespace}}}
            rule = {"from": [source], "ports": [{"port": str(self.cluster.ports.application)}]}
            if not self.node.try_find_child(f"from-{namespace}-policy"):
                self._add_network_policy(f"from-{namespace}", [rule])

    def restart_on_new_keys(self, deployment: KubernetesResource) -> None:
        """Replace a Deployment whenever the generated API keys are replaced, because pods read them only at startup."""
        deployment.lifecycle = TerraformResourceLifecycle(
            ignore_changes=list(FOREIGN_ANNOTATIONS), replace_triggered_by=[resource_address(self._keys)]
        )

    @property
    def _pod_specs(self) -> list[dict[str, Any]]:
        owners = filter(None, (self.stateful_set, self.deployment))
        return [owner.arguments["spec"]["template"]["spec"] for owner in owners]

    def _add(self, id_: str, type_: str, name: str, **arguments: Any) -> KubernetesResource:
        return KubernetesResource(self, id_, type_, name=name, **self.metadata, **arguments)

    def _add_priority_classes(self, namespace: str) -> dict[Role, Any]:
        if f"{namespace}-".startswith("system-"):  # Kubernetes reserves this prefix.
            namespace = f"aether-{namespace}"
        return {
            role: KubernetesResource(
                self,
                f"{role}-priority",
                "priority_class_v1",
                name=resource_name(namespace, self.cluster.name, role),  # must be unique cluster-wide
                labels=self.metadata["labels"],
                value=priority,
            ).name
            for role, priority in PRIORITIES.items()
        }

    def _allow_traffic(self) -> KubernetesResource:
        """Admit other nodes, the namespace to the applications, labeled pods to the API, and any pod to metrics."""
        nodes = node_labels(self.cluster.name)
        clients = {CLIENT_LABEL: "true"}
        application = str(self.cluster.ports.application)
        management = str(self.cluster.ports.management)
        rules: list[dict[str, Any]] = [
            {"from": [{"pod_selector": {"match_labels": nodes}}]},
            {"from": [{"pod_selector": {}}], "ports": [{"port": application}]},
            {"from": [{"pod_selector": {"match_labels": clients}}], "ports": [{"port": management}]},
            {"from": [{"namespace_selector": {}}], "ports": [{"port": str(self.cluster.ports.health)}]},
        ]
        return self._add_network_policy("nodes", rules)

    def _add_keys(self, given: Mapping[str, str]) -> tuple[dict[str, str], str]:
        """Add Secrets with generated API keys, which appear in neither the plan nor the state.

        Returns all secrets, where given ones override generated ones, and a revision that changes when Terraform
        replaces the generated keys.
        """
        values = generate_api_keys(self, "api-key")
        self._keys = self._add("keys", "secret_v1", GENERATED_SECRET, data_wo=values, data_wo_revision=1)
        revision = self._keys.uid
        secrets = {name: f"{GENERATED_SECRET}/{name}" for name in values} | dict(given)
        if CLIENT_KEY in missing_variables(given):
            value = {CLIENT_KEY: "${uuid()}"}
            client = self._add("client-key", "secret_v1", CLIENT_SECRET, data_wo=value, data_wo_revision=1)
            revision += client.uid
            secrets[CLIENT_KEY] = f"{CLIENT_SECRET}/{CLIENT_KEY}"
        return secrets, revision

    def _list_own_secrets(self) -> Mapping[str, str]:
        return self._own_secrets

    def _add_stored_secrets(self, secrets: StoredSecrets) -> KubernetesResource:
        objects = [{"key": name, "objectName": object_} for name, object_ in sorted(secrets.objects.items())]
        manifest = {
            "apiVersion": "secrets-store.csi.x-k8s.io/v1",
            "kind": "SecretProviderClass",
            "metadata": {"name": STORED_SECRET, **self.metadata},
            "spec": {
                "provider": secrets.provider,
                "parameters": dict(secrets.parameters),
                "secretObjects": [{"secretName": STORED_SECRET, "type": "Opaque", "data": objects}],
            },
        }
        return KubernetesResource(self, "stored-secrets", "manifest", manifest=manifest)

    def _add_settings(self) -> KubernetesResource:
        """Add the environment variables that all nodes share."""
        peers = self.cluster.peers(
            {id_: f"{id_}.{HEADLESS_SERVICE}.{self.domain}" for id_ in self._pod_names}
        )
        environment = expand_key_names(self.cluster.environment(peers))
        data = {name: escape_template(value) for name, value in environment.items()}
        return self._add("settings", "config_map_v1", SETTINGS, data=data)

    def _add_network_policy(self, name: str, rules: Sequence[Mapping[str, Any]]) -> KubernetesResource:
        """Add an ingress policy for the nodes. Traffic that no policy admits is dropped."""
        nodes = {"match_labels": node_labels(self.cluster.name)}
        spec = {"policy_types": ["Ingress"], "pod_selector": nodes, "ingress": rules}
        return self._add(f"{name}-policy", "network_policy_v1", f"{SERVICE}-{name}", spec=spec)

    def _add_services(self) -> list[KubernetesResource]:
        """Add the headless service that names the core nodes, and the service that other pods call."""
        ports = self.cluster.ports
        cluster = self.cluster.name
        host_names = {
            "cluster_ip": "None",
            "publish_not_ready_addresses": True,  # core nodes are ready only after they have found each other
            "selector": node_labels(cluster, "core"),
            # A service mesh with strict mTLS admits traffic between pods only on the ports that are listed here.
            "port": [
                {"name": name, "port": getattr(ports, name)} for name in ("cluster", "management", "health")
            ],
        }
        named_ports = {"application": ports.application, "management": ports.management}
        serving = {
            "selector": node_labels(cluster) | {SERVING_LABEL: "true"},
            "port": [{"name": name, "port": port, "target_port": name} for name, port in named_ports.items()],
        }
        return [
            self._add("headless-service", "service_v1", HEADLESS_SERVICE, spec=host_names),
            self._add("service", "service_v1", SERVICE, spec=serving),
        ]

    def _add_core_nodes(
        self, template: Mapping[str, Any], dependencies: Sequence[KubernetesResource], volume_gib: int
    ) -> KubernetesResource:
        """Add the StatefulSet of the core nodes."""
        volume = {
            "access_modes": ["ReadWriteOnce"],
            "storage_class_name": self.storage_class,
            "resources": {"requests": {"storage": f"{volume_gib}Gi"}},
        }
        retention = {"when_deleted": "Retain" if self._protect else "Delete", "when_scaled": "Retain"}
        return self._add(
            "Resource",
            "stateful_set_v1",
            STATEFUL_SET,
            spec={
                "service_name": HEADLESS_SERVICE,
                "replicas": str(self.cluster.core_nodes),
                # No pod is ready without a quorum, so all must start together. Updates still roll one at a time.
                "pod_management_policy": "Parallel",
                "update_strategy": {"type": "RollingUpdate", "rolling_update": {"partition": 0}},
                "selector": {"match_labels": node_labels(self.cluster.name, "core")},
                "template": template,
                "volume_claim_template": [{"metadata": {"name": "data"}, "spec": volume}],
                "persistent_volume_claim_retention_policy": retention,
            },
            # The claim template is immutable, so a change would replace all core nodes at once.
            lifecycle={"ignore_changes": ["spec[0].volume_claim_template", *FOREIGN_ANNOTATIONS]},
            timeouts=dict.fromkeys(("create", "update"), f"{self.cluster.core_nodes * ROLLOUT_MINUTES}m"),
            depends_on=dependencies,
        )

    def _add_rollout_gate(self) -> list[DataResource]:
        """Keep an update from restarting a core node while another is down, and return what fails if it is paused."""
        if self.cluster.release.fresh_ids:  # every update restarts the whole cluster
            return []
        gate = RolloutGate(
            self,
            "rollout-gate",
            stateful_set=self.stateful_set,
            pods=self._pod_names,
            namespace=self._namespace_name,
        )
        self._at_synthesis(gate.record_template)
        return [gate.result]

    def _warn_of_service(self, port: Port, cidrs: Sequence[str]) -> None:
        if port == "application":
            self._record_exposure(allowed_cidrs=cidrs)
        else:
            self._record_exposure(management_cidrs=cidrs)
        self._warn()

    def _finish(self, *parts: object, network: object = None) -> None:
        """Also add the guards."""
        if not isinstance(self._stack, ClusterStack):  # Those stacks know how they reach their cluster.
            self.namespace.pin_cluster(from_environment=False, selected_in="the provider's settings")
        if self._protect:
            guard_restarts(self, self.cluster)
        super()._finish(*parts, network=network)

    def _protect_core_nodes(self) -> None:
        """Block deleting a core node, and changing the ports of a running cluster."""
        ports = self.cluster.ports
        pods = self._pod_names
        staying = self.cluster.staying_nodes
        parts = [*pods[:staying], f"ports {ports.application}, {ports.management}, {ports.cluster}"]
        add_protection(self.stateful_set, protect=self._protect, parts=parts, released_parts=pods[staying:])
        self._after_core_nodes = [self.stateful_set, *self._add_rollout_gate()]

    def _add_workers(self, template: Mapping[str, Any], *, autoscaler: bool) -> KubernetesResource:
        """Add the workers' Deployment. The runtime manager, if enabled, uses it only as a pod template."""
        # Enabling the manager makes it adopt the running pods. Disabling it replaces the Deployment.
        scaling = DataResource(
            self, "worker-scaling", input={"by": "autoscaler" if autoscaler else "manager"}
        )
        # Without workers, nothing else would scale the Deployment to zero.
        scaled = ["spec[0].replicas"] if self.cluster.max_workers else []
        lifecycle: dict[str, Any] = {"ignore_changes": [*scaled, *FOREIGN_ANNOTATIONS]}
        if autoscaler:
            lifecycle["replace_triggered_by"] = [resource_address(scaling)]
        return self._add(
            "workers",
            "deployment_v1",
            WORKER_DEPLOYMENT,
            spec={
                "replicas": str(self._min_workers if autoscaler else 0),
                "selector": {"match_labels": node_labels(self.cluster.name, "worker")},
                # There may be no capacity for a new pod until an old one has stopped.
                "strategy": {
                    "type": "RollingUpdate",
                    "rolling_update": {"max_surge": "0", "max_unavailable": "1"},
                },
                "template": template,
            },
            lifecycle=lifecycle,
            wait_for_rollout=False,  # The core nodes serve while workers wait for capacity.
            depends_on=self._after_core_nodes,
        )

    @property
    def _min_workers(self) -> int:
        return max(self.cluster.min_workers, 1)  # The autoscaler needs one pod to measure.

    def _add_disruption_budget(self, role: Role, name: str, max_unavailable: str) -> None:
        """Limit how many pods Kubernetes may evict at once, for example during a node pool upgrade."""
        selector = {"match_labels": node_labels(self.cluster.name, role)}
        spec = {"max_unavailable": max_unavailable, "selector": selector}
        self._add(f"{role}-disruption-budget", "pod_disruption_budget_v1", name, spec=spec)

    def _add_autoscaler(
        self, cpu_target_millicores: int, scale_out_seconds: int, scale_in_seconds: int
    ) -> None:
        """Double the workers while CPU usage is high, and remove one per minute once it is low."""
        target = {"type": "AverageValue", "average_value": f"{cpu_target_millicores}m"}
        period = min(max(scale_out_seconds, 1), 1800)  # the range that Kubernetes accepts
        scale_up = {
            "stabilization_window_seconds": 0,
            "select_policy": "Max",
            "policy": [
                {"type": "Percent", "value": 100, "period_seconds": period},
                {"type": "Pods", "value": 2, "period_seconds": period},
            ],
        }
        scale_down = {
            "stabilization_window_seconds": scale_in_seconds,
            "select_policy": "Max",
            "policy": [{"type": "Pods", "value": 1, "period_seconds": 60}],
        }
        spec = {
            "min_replicas": self._min_workers,
            "max_replicas": self.cluster.max_workers,
            "scale_target_ref": {"api_version": "apps/v1", "kind": "Deployment", "name": WORKER_DEPLOYMENT},
            "metric": [{"type": "Resource", "resource": {"name": "cpu", "target": target}}],
            "behavior": {"scale_up": scale_up, "scale_down": scale_down},
        }
        self._add("autoscaler", "horizontal_pod_autoscaler_v2", WORKER_DEPLOYMENT, spec=spec)


def _find_problems(run_as_user: int | None, **maps: object) -> Iterator[str]:
    """Yield the problems with the arguments for the pods."""
    for name, each in maps.items():
        yield from find_unknown_keys(name, each)
    if run_as_user == 0:
        yield "run_as_user must not be 0: the containers do not run as root. Pass None to let the platform choose"
