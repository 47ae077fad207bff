"""`aether-infra deploy` and `destroy` under adverse conditions, on a real Kubernetes control plane."""

import json
import re
from functools import partial
from pathlib import Path

import pytest
from cli_process import run_cli
from control_plane import TOKEN, connect, wait_until
from doc_pages import ROOT
from real_terraform import assert_unchanged, terraform

from kubernetes import client

STACK = Path("cdktf.out/stacks/kubernetes-workload")
INSTANCE = "app.kubernetes.io/instance"
pytestmark = [
    pytest.mark.timeout(1800),
    pytest.mark.usefixtures("project"),
]


def write_config(kubeconfig: Path, name: str, more: str) -> None:
    """Write an `aether.toml` for a cluster in the namespace of its name. `more` continues `[cloud.kubernetes]`."""
    config = f"""
        cluster.name = "{name}"
        cloud.image = "example.com/node:1"
        [cloud.kubernetes]
        kubeconfig = "{kubeconfig}"
        namespace = "{name}"
        {more}
    """
    Path("aether.toml").write_text(config, "utf-8")


def reclaim_policies(core: client.CoreV1Api, namespace: str) -> list[str]:
    """The reclaim policy of each volume that was claimed from a namespace."""
    specs = [each.spec for each in core.list_persistent_volume().items]
    return [each.persistent_volume_reclaim_policy for each in specs if each.claim_ref.namespace == namespace]


@pytest.mark.weekly
def test_deploy_and_destroy_recover_from_a_first_apply_that_timed_out(
    kubeconfig: Path, core: client.CoreV1Api
) -> None:
    """See https://github.com/hashicorp/terraform-provider-kubernetes/issues/2779."""
    if re.match(r"Terraform v1\.11\.", terraform(Path(), "version")):
        pytest.skip("needs Terraform 1.12 or later, which stores resource identities")
    # The pods cannot start, because this Secret does not exist.
    write_config(kubeconfig, "late", 'max_nodes = 3\n[cloud.secrets]\nTOKEN = "kubernetes:missing/token"')
    run_cli("synth")
    type_ = "kubernetes_stateful_set_v1"
    (name,) = json.loads((STACK / "cdk.tf.json").read_bytes())["resource"][type_]

    def deploy(*, succeeds: bool) -> None:
        timeouts = {"timeouts": {"create": "10m" if succeeds else "15s"}}
        (STACK / "override.tf.json").write_text(json.dumps({"resource": {type_: {name: timeouts}}}), "utf-8")
        # The retry replaces the StatefulSet, which Terraform has tainted.
        run_cli("deploy", "--yes", "--allow-destructive", succeeds=succeeds)

    deploy(succeeds=False)
    with pytest.raises(AssertionError, match="Unexpected Identity Change"):
        terraform(STACK, "plan", "-input=false")
    wait_until(lambda: reclaim_policies(core, "late") == ["Retain"] * 3)
    run_cli("destroy", "--confirm", "late")
    assert not reclaim_policies(core, "late"), "the disks would still be billed"
    assert "late" not in {each.metadata.name for each in core.list_namespace().items}

    deploy(succeeds=False)
    core.create_namespaced_secret("late", {"metadata": {"name": "missing"}, "stringData": {"token": "1"}})
    deploy(succeeds=True)
    assert [pod.status.phase for pod in core.list_namespaced_pod("late").items] == ["Running"] * 3
    assert_unchanged(STACK)


def test_a_trial_keeps_foreign_labels_and_leaves_nothing_after_a_failed_update(
    kubeconfig: Path, core: client.CoreV1Api, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
    host = core.list_node().items[0].metadata.name
    page = (ROOT / "docs/clouds/kubernetes.md").read_text("utf-8")
    init = re.findall(r"aether-infra (init .*--single-host.*)", page)[0]
    run_cli(*init.split(), "--namespace=trial", f'--node-selector={{"kubernetes.io/hostname"="{host}"}}')
    file, type_ = Path("aether.toml"), "kubernetes_stateful_set_v1"
    working = file.read_text("utf-8")

    def running() -> dict[str, str]:
        """The UID of each pod that runs, by name."""
        pods = [pod for pod in core.list_namespaced_pod("trial").items if pod.status.phase == "Running"]
        assert {pod.spec.node_name for pod in pods} == {host}
        return {pod.metadata.name: pod.metadata.uid for pod in pods}

    def fail_update() -> None:
        """Deploy pods that cannot start, because a Secret does not exist."""
        file.write_text(f'{working}\n[cloud.secrets]\nTOKEN = "kubernetes:missing/token"', "utf-8")
        (name,) = json.loads((STACK / "cdk.tf.json").read_bytes())["resource"][type_]
        override = STACK / "override.tf.json"
        override.write_text(
            json.dumps({"resource": {type_: {name: {"timeouts": {"update": "15s"}}}}}), "utf-8"
        )
        assert re.search("not finished rolling out|deadline", run_cli("deploy", "--yes", succeeds=False))
        override.unlink()
        wait_until(lambda: running() == untouched)

    assert "`aether-infra tunnel` forwards it" in run_cli("deploy", "--yes")
    assert_unchanged(STACK)

    apps = client.AppsV1Api(core.api_client)
    label = {"spec": {"template": {"metadata": {"labels": {"cost-center": "42"}}}}}
    generation = apps.patch_namespaced_stateful_set("aether-node", "trial", label).metadata.generation
    labeled = partial(core.list_namespaced_pod, "trial", label_selector="cost-center")
    wait_until(lambda: len(labeled().items) == len(running()) == 3)
    assert "keeping cost-center" in run_cli("deploy", "--yes")
    assert apps.read_namespaced_stateful_set("aether-node", "trial").metadata.generation == generation
    untouched = running()
    del untouched["aether-node-2"]

    fail_update()
    run_cli("destroy", "--confirm", "trial")
    assert "trial" not in {each.metadata.name for each in core.list_namespace().items}
    assert not reclaim_policies(core, "trial")
    classes = client.SchedulingV1Api(core.api_client).list_priority_class(label_selector=f"{INSTANCE}=trial")
    assert not classes.items
    assert not terraform(STACK, "state", "list").strip()


def test_namespace_only_needs_no_permissions_outside_the_namespace(
    kubeconfig: Path, core: client.CoreV1Api, tmp_path: Path
) -> None:
    core.create_namespace({"metadata": {"name": "tenant"}})
    core.create_namespaced_service_account("tenant", {"metadata": {"name": "deployer"}})
    binding = {
        "metadata": {"name": "deployer"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "admin"},
        "subjects": [{"kind": "ServiceAccount", "name": "deployer", "namespace": "tenant"}],
    }
    client.RbacAuthorizationV1Api(core.api_client).create_namespaced_role_binding("tenant", binding)
    token = core.create_namespaced_service_account_token("deployer", "tenant", {"spec": {}}).status.token
    restricted = tmp_path / "kubeconfig"
    restricted.write_text(
        kubeconfig.read_text("utf-8").replace(f"token: {TOKEN}", f"token: {token}"), "utf-8"
    )
    tenant = client.CoreV1Api(connect(restricted))
    wait_until(lambda: tenant.read_namespace("tenant"))
    with pytest.raises(client.ApiException, match="Forbidden"):
        tenant.list_namespace()

    manager = '[cloud.manager]\nenabled = true\nimage = "example.com/manager:1"'
    write_config(restricted, "tenant", f"namespace_only = true\nmax_nodes = 5\n{manager}")
    run_cli("deploy", "--yes")
    pods = core.list_namespaced_pod("tenant", label_selector="aether-role=core").items
    assert [pod.status.phase for pod in pods] == ["Running"] * 3
    assert_unchanged(STACK)

    output = run_cli("destroy", "--confirm", "tenant")
    assert "deleting the manager's workers" in output
    assert "forbidden" not in output.lower()
    assert not client.AppsV1Api(core.api_client).list_namespaced_stateful_set("tenant").items
    wait_until(lambda: not core.list_namespaced_persistent_volume_claim("tenant").items)
    assert core.read_namespaced_service_account("deployer", "tenant")
