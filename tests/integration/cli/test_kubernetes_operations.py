"""Day-two commands with the real kubectl, Kubernetes API server and Terraform provider."""

import json
import os
from pathlib import Path
from unittest.mock import Mock

import pytest
from attrs import evolve
from control_plane import control_plane, wait_until
from kubernetes_nodes import fake_nodes
from real_terraform import terraform

from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.cluster.api_keys import API_KEYS, KeyList
from aether_infra.kubernetes.remote.access import create_access
from aether_infra.kubernetes.remote.api_server import KubernetesApi
from aether_infra.kubernetes.remote.volumes import PersistentVolumes
from aether_infra.operations.connection import open_access
from aether_infra.operations.restart_lock import LockedError, hold_lock
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError, ExecutableError

pytestmark = pytest.mark.timeout(1200)
CONFIG = """
[cluster]
name = "{name}"
[cloud]
image = "example.com/node:1"
[cloud.kubernetes]
kubeconfig = "{kubeconfig}"
max_nodes = 4
"""


KUBERC = """
apiVersion: kubectl.config.k8s.io/v1beta1
kind: Preference
defaults: [{command: delete, options: [{name: interactive, default: "true"}]}]
"""


def check_lock(access: ClusterAccess) -> None:
    with hold_lock(access):
        _, version = access.lock.read()
        with pytest.raises(LockedError), hold_lock(access):
            pass
    for stale in (version, ""):
        with pytest.raises(ExecutableError, match=r"Conflict|AlreadyExists"):
            access.lock.write("another", stale)


def check_eviction(access: ClusterAccess, monkeypatch: pytest.MonkeyPatch) -> None:
    """While another disruption has used up the budget, no core node restarts."""
    kubectl = KubernetesApi(access.cluster).kubectl

    def set_budget(allowed: int) -> None:
        kubectl.run("patch pdb aether-pdb --patch", json.dumps({"spec": {"maxUnavailable": allowed}}))
        wait_until(lambda: kubectl.query("get pdb aether-pdb")["status"]["disruptionsAllowed"] == allowed)

    before = access.nodes.find("core")
    set_budget(0)
    with monkeypatch.context() as patched:
        patched.setattr("aether_infra.kubernetes.remote.pods.JOIN_SECONDS", 0)
        with pytest.raises(AccessError, match="disruption budget does not allow"):
            access.restarter.restart(before[0])
    set_budget(1)
    access.restarter.restart(before[0])
    assert [node in before for node in access.nodes.find("core")] == [False, True, True]


def check_teardown(access: ClusterAccess, monkeypatch: pytest.MonkeyPatch) -> None:
    """Volumes keep their reclaim policy until their claims are gone, and a second attempt still finds them."""
    kubectl = KubernetesApi(access.cluster).kubectl

    def list_policies() -> list[str]:
        return [each["spec"]["persistentVolumeReclaimPolicy"] for each in kubectl.query("get pv")["items"]]

    deployment = kubectl.query("get deployment aether-worker")
    owner = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "aether-worker", "controller": True}
    pod = deployment["spec"]["template"] | {"apiVersion": "v1", "kind": "Pod"}
    pod["metadata"] |= {
        "name": "worker-a",
        "ownerReferences": [owner | {"uid": deployment["metadata"]["uid"]}],
    }
    replicas = access.nodes.find("worker")
    kubectl.run("create --filename=-", stdin=json.dumps(pod))
    access.manager_workers.terminate_all()
    assert access.nodes.find("worker") == replicas

    with pytest.raises(WrongClusterError):
        create_access(evolve(access.cluster, resources=[])).volumes.delete()
    with monkeypatch.context() as patched:
        patched.setattr(PersistentVolumes, "_delete_released_volumes", Mock(side_effect=KeyboardInterrupt))
        with pytest.raises(KeyboardInterrupt):
            access.volumes.delete()
    assert list_policies() == ["Retain"] * 3
    access.volumes.delete()
    assert list_policies() == []


def test_operations_from_new_keys_to_deleted_volumes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("aether_infra.remote.polling.POLL_SECONDS", 0.3)
    Path("kuberc").write_text(KUBERC, "utf-8")
    monkeypatch.setenv("KUBERC", str(tmp_path / "kuberc"))
    (tmp_path / "plane").mkdir()
    with control_plane(tmp_path / "plane") as kubeconfig, fake_nodes(kubeconfig):
        monkeypatch.setenv("PATH", f"{os.environ.get('KUBERNETES_BIN', '')}{os.pathsep}{os.environ['PATH']}")
        for name in ("shop", "billing"):
            Path(f"{name}.toml").write_text(CONFIG.format(name=name, kubeconfig=kubeconfig), "utf-8")
        monkeypatch.setenv("AETHER_CONFIG", "shop.toml")
        assert run(["synth"]) == 0
        stack = tmp_path / "cdktf.out/stacks/kubernetes-workload"
        terraform(stack, "init", "-input=false", f"-plugin-dir={os.environ['TF_PLUGIN_MIRROR']}")
        terraform(stack, "apply", "-auto-approve", "-input=false")

        assert run(["key", "billing.toml"]) == 1
        assert "belongs to the cluster shop, not to billing" in capsys.readouterr().err

        with open_access(Target().find()) as access:
            keys = KeyList.parse(access.keys.read(API_KEYS)).staged("old").promoted()
            access.keys.write({API_KEYS: str(keys)})
            access.keys.write({"AETHER_CLIENT_KEY": "new-client-key"})
            before = access.nodes.find("core", "worker")
            assert run(["restart", "--all", "--force"]) == 0
            wait_until(lambda: [node.ready for node in access.nodes.find("worker")] == [True])
            after = access.nodes.find("core", "worker")
        assert [(node.role, node.ready) for node in after] == [("core", True)] * 3 + [("worker", True)]
        assert not {node.target for node in before} & {node.target for node in after}

        assert "0 added, 0 changed, 0 destroyed" in terraform(stack, "apply", "-auto-approve", "-input=false")
        capsys.readouterr()
        assert run(["key"]) == run(["key", "--role", "admin"]) == 0
        assert capsys.readouterr().out.split() == ["new-client-key", keys.key("operator")]

        with open_access(Target().find()) as access:
            check_lock(access)
            check_eviction(access, monkeypatch)
            check_teardown(access, monkeypatch)
