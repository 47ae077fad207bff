"""A team can deploy without the rollout gate: with a role that cannot read pods, or with its own update strategy."""

import json
import os
from pathlib import Path
from typing import Any

import pytest
from bundle_asset import write_bundle
from cdktf import App, TerraformStack, Testing
from control_plane import TOKEN, connect, wait_until
from real_terraform import terraform

from aether_infra.kubernetes import AetherWorkload, KubernetesProvider
from kubernetes import client

pytestmark = pytest.mark.timeout(1200)
KINDS = (
    "configmaps namespaces networkpolicies poddisruptionbudgets secrets serviceaccounts services statefulsets"
)
"""All that a deployment of version 0.7.0 needed."""


def declare(kubeconfig: Path, image: str = "node:1", **arguments: Any) -> AetherWorkload:
    stack = TerraformStack(App(), "team")
    KubernetesProvider(stack, "kubernetes", config_path=str(kubeconfig))
    return AetherWorkload(stack, "shop", image=image, protect=False, **arguments)


def apply(directory: Path, workload: AetherWorkload) -> None:
    document = json.loads(Testing.synth(TerraformStack.of(workload)))
    write_bundle(directory, document)
    (directory / "main.tf.json").write_text(json.dumps(document, indent=1), "utf-8")
    if not (directory / ".terraform").exists():
        terraform(directory, "init", "-input=false", f"-plugin-dir={os.environ['TF_PLUGIN_MIRROR']}")
    terraform(directory, "apply", "-input=false", "-auto-approve")


def test_a_role_without_endpoints_is_told_before_any_change_and_can_do_without_the_gate(
    tmp_path: Path, kubeconfig: Path, core: client.CoreV1Api
) -> None:
    named = {"metadata": {"name": "narrow"}}
    core.create_namespace(named)
    core.create_namespaced_service_account("narrow", named)
    rbac = client.RbacAuthorizationV1Api(core.api_client)
    rbac.create_namespaced_role(
        "narrow", named | {"rules": [{"apiGroups": ["*"], "resources": KINDS.split(), "verbs": ["*"]}]}
    )
    subject = {"kind": "ServiceAccount", "name": "narrow"}
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "narrow"}
    rbac.create_namespaced_role_binding("narrow", named | {"roleRef": role, "subjects": [subject]})
    token = core.create_namespaced_service_account_token("narrow", "narrow", {"spec": {}}).status.token
    narrow = tmp_path / "kubeconfig"
    narrow.write_text(kubeconfig.read_text("utf-8").replace(f"token: {TOKEN}", f"token: {token}"), "utf-8")
    wait_until(lambda: client.CoreV1Api(connect(narrow)).read_namespace("narrow"))

    with pytest.raises(AssertionError, match=r"(?s)is forbidden.*unless-rollout_gate-is-false"):
        apply(tmp_path, declare(narrow, namespace="narrow", namespace_only=True))
    assert not core.list_namespaced_service("narrow").items

    apply(tmp_path, declare(narrow, namespace="narrow", namespace_only=True, rollout_gate=False))
    assert len(core.list_namespaced_pod("narrow").items) == 3
    terraform(tmp_path, "destroy", "-auto-approve")
    assert not core.list_namespaced_service("narrow").items


def test_an_own_partition_updates_only_the_last_pod(
    tmp_path: Path, kubeconfig: Path, core: client.CoreV1Api
) -> None:
    apply(tmp_path, declare(kubeconfig, namespace="canary"))
    workload = declare(kubeconfig, "node:2", namespace="canary")
    workload.stateful_set.add_override("spec.update_strategy.rolling_update.partition", 2)
    apply(tmp_path, workload)
    images = [pod.spec.containers[0].image for pod in core.list_namespaced_pod("canary").items]
    assert images == ["node:1", "node:1", "node:2"]
