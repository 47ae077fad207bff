"""Each cloud's workload stack, applied to a real control plane with fake nodes that mirror the cloud's node pools."""

import json
import os
import re
from base64 import b64encode
from collections.abc import Callable, Iterator
from contextlib import suppress
from copy import deepcopy
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import yaml
from azure_api import AzureApi
from bundle_asset import write_bundle
from cloud_proxy import deploy_to
from control_plane import TOKEN, connect, control_plane, wait_until
from doc_pages import ROOT, blocks
from kubernetes_nodes import Pool, fake_nodes
from real_terraform import EXAMPLES, apply_stack, assert_unchanged, find_mirror, read_unprotected
from state_server import serve_states

from aether_infra.kubernetes.constructs.namespace import POD_SECURITY
from kubernetes import client

type Document = dict[str, Any]
PROVIDER = "hashicorp/kubernetes/2.38.0"
KINDS = {
    kind["kind"]: kind for kind in yaml.safe_load(Path(__file__).with_name("custom-kinds.yaml").read_bytes())
}
START_SECONDS = 600


@pytest.fixture(scope="module")
def kubeconfig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """A control plane with the custom resource definitions."""
    find_mirror(PROVIDER)
    with control_plane(tmp_path_factory.mktemp("control-plane")) as path:
        api = connect(path)
        for name, kind in KINDS.items():
            group, version = kind["api"].split("/")
            schema = {"type": "object", "properties": {"spec": {"type": "object", **kind["spec"]}}}
            served = {"name": version, "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
            names = {"kind": name, "plural": kind["plural"]}
            client.ApiextensionsV1Api(api).create_custom_resource_definition(
                {
                    "metadata": {"name": f"{kind['plural']}.{group}"},
                    "spec": {"group": group, "scope": "Namespaced", "names": names, "versions": [served]},
                }
            )
            wait_until(lambda name=name: list_specs(api, name, "default") == {})
        yield path


@pytest.fixture
def api(kubeconfig: Path, example: str) -> Iterator[client.ApiClient]:
    """A client. Teardown deletes the pods, node ports and metrics API, which would conflict with the next example."""
    api = connect(kubeconfig)
    yield api
    client.ApiregistrationV1Api(api).delete_collection_api_service(label_selector="k8s-app=metrics-server")
    client.AppsV1Api(api).delete_collection_namespaced_deployment("kube-system")
    client.CoreV1Api(api).delete_collection_namespaced_service(example)
    with suppress(client.ApiException):  # The test failed before creating it.
        client.CoreV1Api(api).delete_namespace(example)


def list_pools(stack: Document) -> Iterator[Pool]:
    """The node pools of a cloud's stack at their initial size, including the taints that the cloud adds."""

    def find(type_: str) -> list[Document]:
        return list(stack["resource"].get(type_, {}).values())

    def taints(pool: Document) -> list[str]:
        return [
            f"{taint['key']}={taint['value']}:{taint['effect'].title().replace('_', '')}"
            for taint in pool.get("taint", ())
        ]

    zones = ({"topology.kubernetes.io/zone": zone} for zone in "abc")
    for pool in find("aws_eks_node_group"):
        if isinstance(
            size := pool["scaling_config"]["desired_size"], str
        ):  # an expression, in all zones but the first
            size = int(re.findall(r"\d+", size)[-1])
        zone = next(zones) if len(pool["subnet_ids"]) == 1 else {}
        yield Pool(size, len(pool["subnet_ids"]), pool["labels"] | zone, taints(pool))
    for pool in find("google_container_node_pool"):
        node, size = pool["node_config"], pool["autoscaling"]["total_min_node_count"]
        yield Pool(size, len(pool["node_locations"]), node["labels"], taints(node))
    first = [cluster["default_node_pool"] for cluster in find("azurerm_kubernetes_cluster")]
    for pool in first + find("azurerm_kubernetes_cluster_node_pool"):
        # Source: https://registry.terraform.io/providers/hashicorp/azurerm/latest/docs/resources/kubernetes_cluster
        added = ["CriticalAddonsOnly=true:NoSchedule"] if pool.get("only_critical_addons_enabled") else []
        yield Pool(
            pool["node_count"], len(pool["zones"]), pool["node_labels"], pool.get("node_taints", []) + added
        )
    first = [cluster["node_pool"] for cluster in find("digitalocean_kubernetes_cluster")]
    for pool in first + find("digitalocean_kubernetes_node_pool"):
        yield Pool(pool["node_count"], 1, pool["labels"], taints(pool))
    for pool in find("oci_containerengine_node_pool"):
        size, places = (pool["node_config_details"][name] for name in ("size", "placement_configs"))
        labels = {label["key"]: label["value"] for label in pool["initial_node_labels"]}
        own = re.findall(r"--register-with-taints=(\S+)", pool["node_metadata"].get("kubelet-extra-args", ""))
        # Source: https://docs.oracle.com/iaas/Content/ContEng/Tasks/contengusingpreemptiblecapacity.htm
        added = (
            ["oci.oraclecloud.com/oke-is-preemptible:NoSchedule"]
            if "preemptible_node_config" in places[0]
            else []
        )
        yield Pool(size, len(places), labels, own + added)


def write_state(path: Path, stack: Document, url: str, certificate: bytes) -> None:
    """Write a state of a cloud's stack, with a plausible value for each output that the workload reads."""
    authority = b64encode(certificate).decode()
    values = {
        r"google_container_cluster\..*\.endpoint": url.removeprefix("https://"),
        r"\.(endpoint|host)": url,
        r"\.cluster_ca_certificate|certificate_authority\[0\]\.data": authority,
        r"kube_config\..*\.content": yaml.safe_dump(
            {"clusters": [{"cluster": {"server": url, "certificate-authority-data": authority}}]}
        ),
        r"\.ip_address": "203.0.113.5",
        r"[._]id": "3f2504e0-4f89-41d3-9a0c-0305e82c3301",
        r"\.name|_served-certificates_\w+": "shop",
    }
    outputs = {}
    for name, output in stack["output"].items():
        if name.startswith("cross-stack-output-"):
            found = [value for end, value in values.items() if re.search(f"({end})}}$", output["value"])]
            assert found, f"no value for {output['value']}"
            outputs[name] = {"value": found[0], "type": "string", "sensitive": output["sensitive"]}
    path.write_text(json.dumps({"version": 4, "outputs": outputs}), "utf-8")


def write_token_command(path: Path) -> None:
    """Write a fake cloud CLI that prints the control plane's token."""
    credential = {
        "apiVersion": "client.authentication.k8s.io/v1beta1",
        "kind": "ExecCredential",
        "status": {"token": TOKEN},
    }
    path.write_text(f"#!/bin/sh\necho '{json.dumps(credential)}'\n", "utf-8")
    path.chmod(0o755)


def list_specs(api: client.ApiClient, kind: str, namespace: str) -> dict[str, Document]:
    """The `spec` of each object of a custom kind, by its name."""
    group, version = KINDS[kind]["api"].split("/")
    found = client.CustomObjectsApi(api).list_namespaced_custom_object(
        group, version, namespace, KINDS[kind]["plural"]
    )
    return {item["metadata"]["name"]: item["spec"] for item in found["items"]}


def create_secret(api: client.ApiClient, namespace: str, name: str, keys: list[str]) -> None:
    """Create a secret, unless it exists."""
    with suppress(client.ApiException):
        secret = {"metadata": {"name": name}, "stringData": dict.fromkeys(keys, "1")}
        client.CoreV1Api(api).create_namespaced_secret(namespace, secret)


def run_add_ons(api: client.ApiClient, namespace: str) -> None:
    """Simulate the cloud's controllers, which sync secrets and assign an address to each Ingress."""
    classes = list_specs(api, "SecretProviderClass", namespace)
    for spec in classes.values():
        fetched = re.findall(r'"objectAlias\\?": ?\\?"(\w+)\\?"', spec["parameters"].get("objects", ""))
        for secret in spec.get("secretObjects", ()):
            keys = [item["key"] for item in secret["data"] if item["objectName"] in fetched]
            create_secret(api, namespace, secret["secretName"], keys)
    for name, spec in list_specs(api, "SecretSync", namespace).items():
        if source := classes.get(spec["secretProviderClassName"]):
            fetched = [item["path"] for item in yaml.safe_load(source["parameters"]["secrets"])]
            keys = [
                item["targetKey"] for item in spec["secretObject"]["data"] if item["sourcePath"] in fetched
            ]
            create_secret(api, namespace, name, keys)
    network = client.NetworkingV1Api(api)
    for ingress in network.list_namespaced_ingress(namespace).items:
        if not ingress.status.load_balancer.ingress:
            status = {"loadBalancer": {"ingress": [{"ip": "203.0.113.5"}]}}
            network.patch_namespaced_ingress_status(ingress.metadata.name, namespace, {"status": status})


def annotate_as_gke(api: client.ApiClient, namespace: str) -> None:
    """Annotate the Services as GKE does, with the status of their network endpoint groups or with the default.

    Source: https://github.com/hashicorp/terraform-provider-kubernetes/pull/930
    """
    core, key = client.CoreV1Api(api), "cloud.google.com/neg"
    for service in core.list_namespaced_service(namespace).items:
        has_groups = key in (service.metadata.annotations or {})
        added = {f"{key}-status": '{"zones":["a"]}'} if has_groups else {key: '{"ingress":true}'}
        core.patch_namespaced_service(service.metadata.name, namespace, {"metadata": {"annotations": added}})


def assert_deployments_ready(api: client.ApiClient, namespace: str) -> bool:
    """Terraform does not wait for workers, the manager, or the metrics server."""
    for each in (namespace, "kube-system"):
        for deployment in client.AppsV1Api(api).list_namespaced_deployment(each).items:
            pods = (
                client.CoreV1Api(api).list_namespaced_pod(each, field_selector="status.phase=Pending").items
            )
            assert (deployment.status.ready_replicas or 0) == deployment.spec.replicas, (
                deployment.metadata.name,
                [condition.message for pod in pods for condition in pod.status.conditions or ()],
            )
    return True


@pytest.mark.parametrize(
    ("example", "core_nodes"),
    [
        ("aws-eks-production", 5),
        pytest.param("azure-production", 5, marks=pytest.mark.weekly),
        pytest.param("digitalocean-production", 5, marks=pytest.mark.weekly),
        pytest.param("gcp-manager", 3, marks=pytest.mark.weekly),
        pytest.param("gcp-production", 5, marks=pytest.mark.weekly),
        pytest.param("oracle-production", 5, marks=pytest.mark.weekly),
    ],
)
def test_all_pods_start_and_a_second_plan_is_empty(
    example: str,
    core_nodes: int,
    *,
    api: client.ApiClient,
    kubeconfig: Path,
    synthesize: Callable[[str], Document],
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    core, cloud = client.CoreV1Api(api), example.partition("-")[0]
    # Each example gets a namespace named after it.
    text = re.sub(
        r"(?m)^(\[kubernetes\]|namespace = ).*$", "", (EXAMPLES / f"{example}.toml").read_text("utf-8")
    )
    text = re.sub(r"(?m)^nodes = \d", f"nodes = {core_nodes}", text)
    stacks = synthesize(f'{text}\n[kubernetes]\nnamespace = "{example}"')
    workload = deepcopy(stacks[f"{cloud}-workload"])

    state, certificate = tmp_path / "cloud.tfstate", kubeconfig.with_name("server.crt")
    write_state(state, stacks[cloud], api.configuration.host, certificate.read_bytes())
    workload["data"]["terraform_remote_state"][cloud] |= {"backend": "local", "config": {"path": str(state)}}
    write_token_command(tmp_path / workload["provider"]["kubernetes"][0]["exec"]["command"])
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    for type_ in ("stateful_set", "deployment", "ingress"):
        for resource in workload["resource"].get(f"kubernetes_{type_}_v1", {}).values():
            resource["timeouts"] = {"create": f"{START_SECONDS}s"}
    if secrets := re.findall(
        r'(?m)^\w+ = "kubernetes:([\w-]+)/([\w-]+)"', text
    ):  # The operator creates these first.
        core.create_namespace({"metadata": {"name": example, "labels": POD_SECURITY}})
        for name, key in secrets:
            create_secret(api, example, name, [key])

    write_bundle(tmp_path, workload)
    with fake_nodes(kubeconfig, list(list_pools(stacks[cloud])), partial(run_add_ons, api, example)):
        apply_stack(tmp_path, workload, find_mirror(PROVIDER))
        pods = core.list_namespaced_pod(example, label_selector="aether-role=core").items
        assert [pod.status.phase for pod in pods] == ["Running"] * core_nodes
        wait_until(partial(assert_deployments_ready, api, example), START_SECONDS)
        if cloud == "gcp":
            annotate_as_gke(api, example)
            assert_unchanged(tmp_path)


@pytest.mark.weekly
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("example", ["gitlab"])
def test_both_stacks_deploy_with_their_states_on_gitlab(
    example: str,
    api: client.ApiClient,
    kubeconfig: Path,
    synthesize: Callable[[str], Document],
    tmp_path: Path,
) -> None:
    [recipe] = (each for each in blocks(ROOT / "docs/how-to/state.md", "toml") if "gitlab" in each)
    with serve_states() as states:
        table = recipe.replace("https://gitlab.com", states.url)
        stacks = deepcopy(
            synthesize(f'{read_unprotected("azure")}\n{table}\n[kubernetes]\nnamespace = "{example}"')
        )
        for name, stack in stacks.items():  # The functions that apply a stack remove its own backend.
            backend = {"terraform": {"backend": stack["terraform"]["backend"]}}
            (tmp_path / name).mkdir()
            (tmp_path / name / "backend_override.tf.json").write_text(json.dumps(backend), "utf-8")
        with deploy_to(AzureApi(), tmp_path / "azure") as deployment:
            deployment.apply(stacks["azure"])
        stacks["azure-workload"]["provider"]["kubernetes"] = [{"config_path": str(kubeconfig)}]
        write_bundle(tmp_path / "azure-workload", stacks["azure-workload"])
        with fake_nodes(kubeconfig, list(list_pools(stacks["azure"])), partial(run_add_ons, api, example)):
            apply_stack(tmp_path / "azure-workload", stacks["azure-workload"], find_mirror(PROVIDER))
    stored = {path.rpartition("/")[2]: state for path, state in states.stored.items()}
    assert b"azurerm_kubernetes_cluster" in stored["shop"]
    assert b"kubernetes_stateful_set_v1" in stored["shop-azure-workload"]
    assert states.locks == {}
