"""Plain Terraform blocks a change of Aether's release, from a file and in a team's stack, and its remedies work."""

import json
import os
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from bundle_asset import write_bundle
from cdktf import App, TerraformStack, Testing
from real_terraform import assert_repeatable, assert_unchanged, terraform
from synthesis import synthesized_stacks

from aether_infra.kubernetes import AetherWorkload, KubernetesProvider
from kubernetes import client

pytestmark = pytest.mark.timeout(1200)
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-"
type Document = dict[str, Any]


def from_file(namespace: str, release: str, stage: str = "test", *, protect: bool = True) -> Document:
    return synthesized_stacks(f"""
        [cloud]
        image = "{IMAGE}{release}"
        environment.STAGE = "{stage}"
        protect = {json.dumps(protect)}
        [cloud.kubernetes]
        namespace = "{namespace}"
        max_nodes = 3
        service_type = "ClusterIP"
    """)["kubernetes-workload"]


def from_team(namespace: str, release: str, stage: str = "test", *, protect: bool = True) -> Document:
    stack = TerraformStack(App(), "shop")
    KubernetesProvider(stack, "kubernetes")
    image, environment = f"{IMAGE}{release}", {"STAGE": stage}
    AetherWorkload(stack, "shop", image=image, namespace=namespace, environment=environment, protect=protect)
    return json.loads(Testing.synth(stack))


class Workspace:
    """A directory in which only Terraform runs."""

    def __init__(self, directory: Path, kubeconfig: Path) -> None:
        self.directory = directory
        self._kubeconfig = kubeconfig

    def run(self, stack: Document, *command: str) -> str:
        stack["terraform"].pop("backend", None)
        stack["provider"]["kubernetes"] = [{"config_path": str(self._kubeconfig)}]
        write_bundle(self.directory, stack)
        (self.directory / "cdk.tf.json").write_text(json.dumps(stack, indent=2), "utf-8")
        if not (self.directory / ".terraform").exists():
            terraform(self.directory, "init", "-input=false", f"-plugin-dir={os.environ['TF_PLUGIN_MIRROR']}")
        return terraform(self.directory, *command, "-input=false")

    def apply(self, stack: Document, *options: str) -> None:
        self.run(stack, "apply", "-auto-approve", *options)

    def plan_error(self, stack: Document) -> str:
        with pytest.raises(AssertionError) as error:
            self.run(stack, "plan")
        return " ".join(str(error.value).split())


@pytest.mark.parametrize("build", [pytest.param(from_file, marks=pytest.mark.weekly), from_team])
def test_a_restart_of_the_whole_cluster_needs_the_override(
    build: Callable[..., Document], tmp_path: Path, kubeconfig: Path
) -> None:
    workspace, namespace = Workspace(tmp_path, kubeconfig), build.__name__.replace("_", "-")
    workspace.apply(build(namespace, "alpha"))
    workspace.run(build(namespace, "alpha", "other"), "plan")  # a rolling update

    error = workspace.plan_error(build(namespace, "rc4"))
    assert "This plan restarts the whole cluster" in error
    override = re.findall(r"apply once with TF_VAR_(\w+=true)", error)[-1]
    assert_repeatable(tmp_path, f"-var={override}")
    workspace.apply(build(namespace, "rc4"), f"-var={override}")
    assert_unchanged(tmp_path)

    workspace.run(build(namespace, "rc4", "other"), "plan")  # a rolling update


def test_a_team_can_upgrade_and_cannot_reach_another_cluster_by_accident(
    tmp_path: Path, kubeconfig: Path, core: client.CoreV1Api
) -> None:
    workspace, earlier = Workspace(tmp_path, kubeconfig), from_team("upgraded", "rc4", "earlier")
    helpers = earlier["resource"]["terraform_data"]
    for name in [
        name for name in helpers if re.search("protected-since|release-since|kubernetes-cluster", name)
    ]:
        del helpers[name]  # Version 0.7.0 has none of them.
        helpers["protected"]["for_each"].pop(f"terraform_data.{name}", None)
    workspace.apply(earlier)
    workspace.apply(from_team("upgraded", "rc4"))

    # In another Kubernetes cluster, the namespace has another UID.
    state = tmp_path / "terraform.tfstate"
    uid = core.read_namespace("upgraded").metadata.uid
    state.write_text(state.read_text("utf-8").replace(uid, "another-uid"), "utf-8")
    error = workspace.plan_error(from_team("upgraded", "rc4", protect=False))
    assert "points to a different Kubernetes cluster" in error
    workspace.run(from_team("upgraded", "rc4", protect=False), "plan", re.findall(r"-replace=\S+", error)[-1])


@pytest.mark.parametrize("namespace", ["default", pytest.param("not-created-yet", marks=pytest.mark.weekly)])
def test_import_works_before_the_first_deployment(
    namespace: str, tmp_path: Path, kubeconfig: Path, core: client.CoreV1Api
) -> None:
    metadata = {"name": f"beside-{namespace}"}
    core.create_namespaced_config_map("default", {"metadata": metadata})
    stack = from_team(namespace, "alpha")
    stack["resource"]["kubernetes_config_map_v1"]["own"] = {"metadata": metadata}
    workspace = Workspace(tmp_path, kubeconfig)
    workspace.run(stack, "init", f"-plugin-dir={os.environ['TF_PLUGIN_MIRROR']}")
    terraform(tmp_path, "import", "kubernetes_config_map_v1.own", f"default/{metadata['name']}")
    plan = workspace.run(stack, "plan")
    assert "kubernetes_config_map_v1.own will be" not in plan
    assert ('+ resource "kubernetes_namespace_v1"' in plan) == (namespace != "default")


@pytest.mark.weekly
@pytest.mark.parametrize(
    ("port", "mesh"),
    [
        (15008, 'pod_labels."istio.io/dataplane-mode" = "ambient"'),
        (4143, 'pod_annotations."linkerd.io/inject" = "enabled"'),
    ],
)
def test_the_policies_of_a_mesh_apply(port: int, mesh: str, tmp_path: Path, kubeconfig: Path) -> None:
    stack = synthesized_stacks(f"""
        cloud.manager = {{ enabled = true, image = "manager:1" }}
        [cloud.kubernetes]
        namespace = "mesh-{port}"
        {mesh}
    """)["kubernetes-workload"]
    type_ = "kubernetes_network_policy_v1"
    targets = [f"-target={type_}.{name}" for name in stack["resource"][type_]]
    assert f'"{port}"' in Workspace(tmp_path, kubeconfig).run(stack, "apply", "-auto-approve", *targets)
    assert_unchanged(tmp_path, *targets)
