"""Every revision of the pods keeps its bundle, with plain Terraform on a real Kubernetes control plane."""

import json
import os
import re
from base64 import b64decode
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest
from cli_process import run_cli
from control_plane import wait_until
from edited_supervisor import change_bundle
from previous_release import NO_HISTORY, extract_release, has_release
from real_terraform import assert_unchanged, terraform

from aether_infra.cli.main import run
from kubernetes import client

pytestmark = [pytest.mark.timeout(1800), pytest.mark.usefixtures("project")]
RELEASE = "0.14.0"
"""The last release without a bundle."""
STACK = Path("cdktf.out/stacks/kubernetes-workload")
NAMESPACE = "bundles"
BROKEN = '[cloud.secrets]\nTOKEN = "kubernetes:missing/token"'
"""No pod starts with this setting."""


def list_templates(core: client.CoreV1Api) -> list[Any]:
    """The pod template of each revision of the core nodes and of the workers."""
    apps = client.AppsV1Api(core.api_client)
    core_nodes, workers = (
        json.loads(request(NAMESPACE, _preload_content=False).data)["items"]
        for request in (apps.list_namespaced_controller_revision, apps.list_namespaced_replica_set)
    )
    return [each["spec"]["template"] for each in (*(revision["data"] for revision in core_nodes), *workers)]


def read_bundles(core: client.CoreV1Api) -> dict[str, str]:
    """The digest of each bundle, by the name of its ConfigMap."""
    return {
        each.metadata.name: sha256(b64decode(each.binary_data["bundle.tar"])).hexdigest()
        for each in core.list_namespaced_config_map(NAMESPACE).items
        if each.immutable
    }


def find_needed_bundles(core: client.CoreV1Api) -> dict[str, str]:
    """The digest that each revision's command verifies, by the name of the ConfigMap that it mounts."""
    return {
        volume["configMap"]["name"]: re.findall("[0-9a-f]{64}", spec["containers"][0]["command"][2])[0]
        for spec in (template["spec"] for template in list_templates(core))
        for volume in spec["volumes"]
        if volume["name"] == "aether-bundle"
    }


def wait_for_pods(core: client.CoreV1Api, *, have_bundle: bool) -> None:
    def describe(pod: Any) -> tuple[str, bool]:
        return pod.status.phase, any(volume.name == "aether-bundle" for volume in pod.spec.volumes)

    expected = [("Running", have_bundle)] * 4
    wait_until(lambda: list(map(describe, core.list_namespaced_pod(NAMESPACE).items)) == expected)


def apply(kubeconfig: Path, *, is_old: bool = False, is_broken: bool = False) -> None:
    config = f"""
        [cloud]
        image = "example.com/node:1.0.0-alpha"
        protect = false
        worker_mode = "standalone"
        kubernetes = {{ kubeconfig = "{kubeconfig}", namespace = "{NAMESPACE}", max_nodes = 4 }}
        {BROKEN if is_broken else ""}
    """
    Path("aether.toml").write_text(config, "utf-8")
    if is_old:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("PYTHONPATH", str(Path("constructs").resolve()))
            run_cli("synth")
    else:
        assert run(["synth"]) == 0
    type_ = "kubernetes_stateful_set_v1"
    (name,) = json.loads((STACK / "cdk.tf.json").read_bytes())["resource"][type_]
    timeouts = {"timeouts": {"update": "5s" if is_broken else "10m"}}
    (STACK / "override.tf.json").write_text(json.dumps({"resource": {type_: {name: timeouts}}}), "utf-8")
    terraform(STACK, "init", "-input=false", f"-plugin-dir={os.environ['TF_PLUGIN_MIRROR']}")
    terraform(STACK, "apply", "-input=false", "-auto-approve")


def fail_update(kubeconfig: Path, *, is_old: bool = False) -> None:
    with pytest.raises(AssertionError, match=r"not finished rolling out|deadline"):
        apply(kubeconfig, is_old=is_old, is_broken=True)


def test_no_revision_loses_its_bundle(kubeconfig: Path, core: client.CoreV1Api, tmp_path: Path) -> None:
    if not has_release(RELEASE):
        pytest.skip(NO_HISTORY)
    extract_release(RELEASE, tmp_path, "constructs")
    core.create_namespace({"metadata": {"name": NAMESPACE}})  # It survives, so it shows what is left behind.

    needed: dict[str, str] = {}

    def count_bundles() -> int:
        """Assert that every revision so far has its bundle, even one that the StatefulSet has forgotten."""
        needed.update(find_needed_bundles(core))
        assert read_bundles(core) == needed
        return len(needed)

    apply(kubeconfig, is_old=True)
    wait_for_pods(core, have_bundle=False)
    apply(kubeconfig)
    wait_for_pods(core, have_bundle=True)
    assert count_bundles() == 1
    (first,) = read_bundles(core)

    with change_bundle("# An update."):
        apply(kubeconfig)
    assert count_bundles() == 2
    with change_bundle("# A broken update."):
        fail_update(kubeconfig)
    assert count_bundles() == 3
    with change_bundle("# An update."):
        apply(kubeconfig)
    assert count_bundles() == 3

    # The manual lets an operator delete an old bundle. Terraform must not recreate it with another content.
    core.delete_namespaced_config_map(first, NAMESPACE)
    terraform(STACK, "apply", "-input=false", "-auto-approve")
    assert_unchanged(STACK)
    bundles = read_bundles(core)
    assert len(bundles) == 2

    fail_update(kubeconfig, is_old=True)
    assert read_bundles(core) == bundles
    apply(kubeconfig, is_old=True)
    wait_for_pods(core, have_bundle=False)
    assert not read_bundles(core)

    apply(kubeconfig)
    terraform(STACK, "destroy", "-input=false", "-auto-approve")
    assert [each.metadata.name for each in core.list_namespaced_config_map(NAMESPACE).items] == [
        "kube-root-ca.crt"
    ]
