"""All workloads and the manager's role, on a real Kubernetes API server."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest
from control_plane import TOKEN, connect, control_plane, wait_until
from manifests import manifests
from synthesis import synthesized_stacks

from aether_infra.errors import ConfigError
from aether_infra.kubernetes.nodes import KubernetesNodes, KubernetesSettings
from aether_infra.manager.cloud_interface import NodeSpec
from configs import ROOT
from kubernetes import client, dynamic

NAMESPACE = "reference"
"""`manifests` substitutes this for every Terraform reference, including the namespace's name."""


@contextmanager
def prepare_control_plane(directory: Path) -> Iterator[Path]:
    """Run a control plane with an empty namespace, and yield its kubeconfig."""
    with control_plane(directory) as path:
        core = client.CoreV1Api(connect(path))
        levels = {"pod-security.kubernetes.io/enforce": "restricted"}
        core.create_namespace({"metadata": {"name": NAMESPACE, "labels": levels}})
        client.SchedulingV1Api(connect(path)).create_priority_class(
            {"metadata": {"name": "reference"}, "value": 1}
        )
        core.create_namespaced_service_account(NAMESPACE, {"metadata": {"name": "reference"}})
        wait_until(lambda: core.read_namespaced_service_account("default", NAMESPACE))
        yield path


@pytest.fixture
def kubeconfig(tmp_path: Path) -> Iterator[Path]:
    """A control plane for one test."""
    with prepare_control_plane(tmp_path) as path:
        yield path


@pytest.fixture(scope="module")
def api(tmp_path_factory: pytest.TempPathFactory) -> Iterator[dynamic.DynamicClient]:
    """A client for objects of all kinds. Its control plane is shared, so it is for dry runs only."""
    with prepare_control_plane(tmp_path_factory.mktemp("control-plane")) as path:
        yield dynamic.DynamicClient(connect(path))


def create(api: dynamic.DynamicClient, manifest: dict[str, Any], **options: Any) -> None:
    """Create an object with strict field validation."""
    resource = api.resources.get(api_version=manifest["apiVersion"], kind=manifest["kind"])
    namespace = manifest["metadata"].get("namespace")
    api.create(resource, body=manifest, namespace=namespace, field_validation="Strict", **options)


def workloads() -> Iterator[Any]:
    """Every configuration with a workload stack."""
    from aether_infra.clouds import load_config

    for path in sorted([*ROOT.glob("apps/examples/*.toml"), *ROOT.glob("tests/configs/*.toml")]):
        try:
            config = load_config(path)
        except ConfigError:  # Some files are invalid on purpose.
            continue
        if any(section.in_kubernetes for section in config.sections.values()):
            is_in_ci = path.stem.endswith("-production") or path.stem.startswith("kubernetes")
            yield pytest.param(path, id=path.stem, marks=() if is_in_ci else pytest.mark.weekly)


@pytest.mark.parametrize("config", list(workloads()))
def test_the_server_accepts_every_object(
    api: dynamic.DynamicClient, synthesize: Callable[[Path], dict[str, Any]], config: Path
) -> None:
    stacks = [stack for name, stack in synthesize(config).items() if name.endswith("-workload")]
    assert stacks
    for manifest in manifests(stacks[0]):
        if manifest["kind"] != "Namespace":
            create(api, manifest, dry_run="All")
        spec = manifest.get("spec", {})
        if "template" in spec:  # Pod Security admission enforces its level only on pods, not on templates.
            metadata = spec["template"]["metadata"] | {"name": "pod", "namespace": NAMESPACE}
            pod = spec["template"]["spec"]
            claims = [claim["metadata"]["name"] for claim in spec.get("volumeClaimTemplates", [])]
            pod["volumes"] = [*pod.get("volumes", []), *({"name": name, "emptyDir": {}} for name in claims)]
            create(api, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod}, dry_run="All")


def test_the_manager_role_permits_every_call_it_makes(
    kubeconfig: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    api = dynamic.DynamicClient(connect(kubeconfig))
    stack = synthesized_stacks(ROOT / "tests/configs/kubernetes-manager.toml")["kubernetes-workload"]
    for manifest in manifests(stack):
        if manifest["kind"] in {
            "ConfigMap",
            "Deployment",
            "PriorityClass",
            "ServiceAccount",
            "StatefulSet",
        } or (manifest["apiVersion"].startswith("rbac.")):
            for subject in [manifest.get("roleRef", {}), *manifest.get("subjects", [])]:
                subject["name"] = "aether-manager"  # not a reference
            create(api, manifest)
    core = client.CoreV1Api(connect(kubeconfig))
    wait_until(
        lambda: len(core.list_namespaced_pod(NAMESPACE).items) == 4
    )  # three core nodes, and the manager
    response = core.create_namespaced_service_account_token("aether-manager", NAMESPACE, {"spec": {}})
    text = kubeconfig.read_text("utf-8").replace(f"token: {TOKEN}", f"token: {response.status.token}")
    own_kubeconfig = kubeconfig.with_name("manager")
    own_kubeconfig.write_text(text, "utf-8")
    for module in ("kubernetes.config", "kubernetes.config.kube_config"):
        monkeypatch.setattr(f"{module}.KUBE_CONFIG_DEFAULT_LOCATION", str(own_kubeconfig))
    settings = KubernetesSettings(cluster_name="aether", namespace=NAMESPACE)
    nodes = KubernetesNodes(settings)

    nodes.create_node(NodeSpec(node_id="worker-1", zone="a"))
    listed = {node.node_id: node for node in nodes.list_nodes()}
    assert [*sorted(listed)] == ["aether-node-0", "aether-node-1", "aether-node-2", "worker-1"]
    nodes.deregister_target(listed["worker-1"])
    nodes.register_target(listed["worker-1"])
    nodes.terminate_node(listed["worker-1"])
    wait_until(lambda: "worker-1" not in {node.node_id for node in nodes.list_nodes()})
    # A disruption budget would block evicting this unhealthy core node, but the test created none.
    nodes.terminate_node(listed["aether-node-0"])
    wait_until(lambda: {node.id for node in nodes.list_nodes()} != {node.id for node in listed.values()})


@pytest.mark.parametrize("namespace", ["system", "system-apps"])
def test_priority_class_names_avoid_the_reserved_prefix(api: dynamic.DynamicClient, namespace: str) -> None:
    text = f'[cloud.kubernetes]\nnamespace = "{namespace}"\nmax_nodes = 4'
    stack = synthesized_stacks(text)["kubernetes-workload"]
    core, worker = (each for each in manifests(stack) if each["kind"] == "PriorityClass")
    for manifest in (core, worker):
        create(api, manifest, dry_run="All")
