"""Configuration changes on a running cluster, with the real provider and a real Kubernetes control plane."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
from bundle_asset import write_bundle
from control_plane import wait_until
from real_plans import DELETION
from real_terraform import TIMEOUT_SECONDS, apply_and_check, assert_unchanged, terraform
from synthesis import synthesized_stacks

from configs import ROOT
from kubernetes import client

KEYS = "kubernetes_secret_v1.aether_keys_49FBD65D"
"""Address of the generated keys, as given in the documentation."""
MANAGER = '[cloud.manager]\nenabled = true\nimage = "example.com/manager:1"'
pytestmark = [
    pytest.mark.timeout(1200),
]


class Cluster:
    """A Terraform working directory for one cluster."""

    def __init__(self, directory: Path, kubeconfig: Path) -> None:
        self.directory, self._kubeconfig = directory, kubeconfig
        self._initialized = False

    def write(self, stack: dict[str, Any]) -> None:
        """Write the stack that the next Terraform command uses."""
        stack = json.loads(json.dumps(stack))
        stack["terraform"].pop("backend", None)
        (provider,) = stack.setdefault("provider", {"kubernetes": [{}]})["kubernetes"]
        provider["config_path"] = str(self._kubeconfig)
        provider.pop("config_context", None)
        write_bundle(self.directory, stack)
        # Indent the JSON, because Terraform's errors quote the offending line.
        (self.directory / "cdk.tf.json").write_text(json.dumps(stack, indent=2), "utf-8")
        if not self._initialized:
            terraform(self.directory, "init", "-input=false", f"-plugin-dir={os.environ['TF_PLUGIN_MIRROR']}")
            self._initialized = True

    def apply(self, config: str, *arguments: str) -> str:
        """Apply a configuration. The next plan must be empty."""
        self.write(synthesized_stacks(config)["kubernetes-workload"])
        return apply_and_check(self.directory, *arguments, plans_again=True)

    def plan_error(self, config: str) -> str:
        """Plan a configuration that must fail, and return the error."""
        self.write(synthesized_stacks(config)["kubernetes-workload"])
        with pytest.raises(AssertionError) as error:
            terraform(self.directory, "plan", "-input=false")
        return " ".join(str(error.value).split())


@pytest.fixture
def cluster(tmp_path: Path, kubeconfig: Path) -> Cluster:
    """A cluster that does not exist yet."""
    return Cluster(tmp_path, kubeconfig)


def config(namespace: str, *, nodes: int = 3, cloud: str = "", kubernetes: str = "", more: str = "") -> str:
    """An `aether.toml`."""
    return f"""
        [cluster]
        nodes = {nodes}
        [cloud]
        image = "example.com/node@sha256:{"0" * 64}"
        {cloud}
        [cloud.kubernetes]
        namespace = "{namespace}"
        {kubernetes}
        {more}
    """


def claims(core: client.CoreV1Api, namespace: str) -> set[str]:
    """Names of the PersistentVolumeClaims."""
    return {claim.metadata.name for claim in core.list_namespaced_persistent_volume_claim(namespace).items}


def pod_ids(core: client.CoreV1Api, namespace: str, label: str = "aether-role=core") -> set[str]:
    """UIDs of the pods with a label. A recreated pod has a new one."""
    return {pod.metadata.uid for pod in core.list_namespaced_pod(namespace, label_selector=label).items}


def serving_ids(core: client.CoreV1Api, namespace: str) -> set[str]:
    """UIDs of the pods that receive requests."""
    subsets = core.read_namespaced_endpoints("aether", namespace).subsets or ()
    return {address.target_ref.uid for subset in subsets for address in subset.addresses or ()}


def run_documented(heading: str, kubeconfig: Path, namespace: str) -> None:
    """Run the `kubectl` commands in a section of the documentation, for another namespace."""
    path = os.pathsep.join(filter(None, [os.environ.get("KUBERNETES_BIN"), os.environ["PATH"]]))
    if not shutil.which("kubectl", path=path):
        pytest.skip("no kubectl: install kubernetes-client of conda-forge")
    page = (ROOT / "docs/clouds/kubernetes.md").read_text("utf-8").replace("\\\n", "")
    section = page.partition(f"# {heading}\n")[2].partition("\n#")[0]
    script = "\n".join(re.findall(r"(?m)^\$ (.*kubectl.*)", section))
    subprocess.run(
        ["bash", "-eo", "pipefail", "-c", re.sub(r"(-n|namespace) aether\b", rf"\1 {namespace}", script)],
        env={"PATH": path, "HOME": kubeconfig.parent, "KUBECONFIG": kubeconfig, "DB_PASSWORD": "1"},
        check=True,
        timeout=TIMEOUT_SECONDS,
    )


def test_protection_blocks_destructive_changes_and_destroy(cluster: Cluster, core: client.CoreV1Api) -> None:
    keys = 'max_nodes = 7\nservice_type = "LoadBalancer"'
    deployed = config("protected", nodes=5, kubernetes=keys)
    cluster.apply(deployed)
    changes = {
        "fewer core nodes": config("protected", nodes=3, kubernetes=keys),
        "another namespace": config("elsewhere", nodes=5, kubernetes=keys),
        "another port": f"{deployed}\n[app-http]\nport = 9000",
        "ClusterIP": deployed.replace("LoadBalancer", "ClusterIP"),
        "NodePort": deployed.replace("LoadBalancer", "NodePort"),
    }
    for name, changed in changes.items():
        assert "lifecycle.prevent_destroy" in cluster.plan_error(changed), name

    cluster.write(synthesized_stacks(deployed)["kubernetes-workload"])
    core.create_namespaced_secret("protected", {"metadata": {"name": "own"}, "stringData": {"password": "1"}})
    with pytest.raises(AssertionError, match=r"lifecycle\.prevent_destroy"):
        terraform(cluster.directory, "destroy", "-auto-approve", "-input=false")
    assert len(claims(core, "protected")) == 5
    assert core.read_namespaced_secret("own", "protected").data


def test_removing_retired_nodes_does_not_restart_the_others(cluster: Cluster, core: client.CoreV1Api) -> None:
    cluster.apply(config("fewer", nodes=5))
    cluster.apply(config("fewer", nodes=5, cloud="retiring_nodes = 2"))
    before = pod_ids(core, "fewer")
    cluster.apply(config("fewer", nodes=3))
    wait_until(lambda: len(pod_ids(core, "fewer")) == 3)
    assert pod_ids(core, "fewer") < before


@pytest.mark.weekly
def test_destroy_keeps_an_existing_namespace_and_foreign_objects(
    cluster: Cluster, core: client.CoreV1Api
) -> None:
    before = core.create_namespace({"metadata": {"name": "prepared", "labels": {"team": "shop"}}})
    secret = {"metadata": {"name": "database"}, "stringData": {"password": "1"}}
    core.create_namespaced_secret("prepared", secret)
    settings = {
        "cloud": "protect = false",
        "more": '[cloud.secrets]\nDB_PASSWORD = "kubernetes:database/password"',
    }
    cluster.apply(config("prepared", **settings))
    terraform(cluster.directory, "destroy", "-auto-approve", "-input=false")
    after = core.read_namespace("prepared")
    assert (after.metadata.uid, after.metadata.labels) == (before.metadata.uid, before.metadata.labels)
    assert core.read_namespaced_secret("database", "prepared").data
    cluster.apply(config("prepared", **settings))


def test_the_documented_steps_deploy_the_example(
    cluster: Cluster, core: client.CoreV1Api, kubeconfig: Path
) -> None:
    example = (ROOT / "apps/examples/kubernetes.toml").read_text("utf-8")
    run_documented("An existing cluster", kubeconfig, "example")
    cluster.apply(example.replace('namespace = "aether"', 'namespace = "example"'))
    pods = core.list_namespaced_pod("example", label_selector="aether-role=core").items
    assert [pod.status.phase for pod in pods] == ["Running"] * 3


# Without protection, the StatefulSet owns the claims, so recreating it must not delete them.
@pytest.mark.parametrize("protect", [pytest.param("true", marks=pytest.mark.weekly), "false"])
def test_the_documented_steps_enlarge_the_volumes(
    cluster: Cluster, core: client.CoreV1Api, kubeconfig: Path, protect: str
) -> None:
    name = f"larger-{protect}"
    client.StorageV1Api(core.api_client).create_storage_class(
        {"metadata": {"name": name}, "provisioner": "example.com/disks", "allowVolumeExpansion": True}
    )
    settings = {"cloud": f"protect = {protect}", "more": f'[kubernetes]\nstorage_class = "{name}"'}
    cluster.apply(config(name, nodes=3, **settings))
    before = pod_ids(core, name)
    run_documented("Enlarge the volumes", kubeconfig, name)
    cluster.apply(config(name, nodes=3, kubernetes="data_volume_gib = 50", **settings))
    assert pod_ids(core, name) == before
    cluster.apply(config(name, nodes=5, kubernetes="data_volume_gib = 50", **settings))
    found = core.list_namespaced_persistent_volume_claim(name).items
    assert [claim.spec.resources.requests["storage"] for claim in found] == ["50Gi"] * 5


def test_new_keys_reach_every_pod_with_one_restart(cluster: Cluster, core: client.CoreV1Api) -> None:
    text = config("keys", kubernetes="max_nodes = 5")
    cluster.apply(text)

    def revisions() -> dict[str, set[str]]:
        pods = core.list_namespaced_pod("keys").items
        found: dict[str, set[str]] = {}
        for pod in pods:
            role = pod.metadata.labels["aether-role"]
            found.setdefault(role, set()).add(pod.metadata.annotations["aether-infra/settings"])
        return found

    old = revisions()
    output = cluster.apply(text, f"-replace={KEYS}")
    assert re.findall(r"(?m)^  # (kubernetes_\w+)\.\S+ will be (\w+)", output) == [
        ("kubernetes_deployment_v1", "updated"),
        ("kubernetes_secret_v1", "replaced"),
        ("kubernetes_stateful_set_v1", "updated"),
    ]
    assert re.search(r"Resources: 1 added, \d+ changed, 1 destroyed", output)
    assert set(old) == {"core", "worker"}
    # Terraform does not wait for the workers.
    wait_until(
        lambda: [len(found) == 1 and found != old[role] for role, found in revisions().items()] == [True] * 2
    )


@pytest.mark.weekly
def test_new_keys_reach_the_manager(cluster: Cluster, core: client.CoreV1Api) -> None:
    def managers() -> set[str]:
        return pod_ids(core, "manager-keys", "app.kubernetes.io/name=aether-manager")

    text = config("manager-keys", kubernetes="max_nodes = 5", more=MANAGER)
    cluster.apply(text)
    wait_until(managers)
    old = managers()
    cluster.apply(text, f"-replace={KEYS}")
    wait_until(lambda: (new := managers()) and not new & old)


@pytest.mark.weekly
def test_the_manager_takes_over_the_workers(cluster: Cluster, core: client.CoreV1Api) -> None:
    scaling = "min_nodes = 5\nmax_nodes = 6"

    def workers() -> set[str]:
        return pod_ids(core, "managed", "aether-role=worker")

    cluster.apply(config("managed", kubernetes=scaling))
    wait_until(lambda: len(workers()) == 2)
    old = workers()
    cluster.apply(config("managed", kubernetes=scaling, more=MANAGER))
    assert workers() == old
    cluster.apply(config("managed", kubernetes=scaling))
    wait_until(lambda: len(workers() - old) == 2)
    cluster.apply(config("managed"))  # no worker settings
    wait_until(lambda: not workers())
    cluster.apply(config("managed", kubernetes=scaling))
    wait_until(lambda: len(workers()) == 2)


@pytest.mark.weekly
def test_an_upgrade_from_version_0_1_0_loses_nothing(cluster: Cluster, core: client.CoreV1Api) -> None:
    text = Path(__file__).with_name("stack-0.1.0.json").read_text("utf-8")
    cluster.write(json.loads(text))
    database = {"metadata": {"name": "aether-db"}, "stringData": {"password": "1"}}
    terraform(
        cluster.directory,
        "apply",
        "-auto-approve",
        "-target=kubernetes_namespace_v1.aether_namespace_7FF5F5C4",
    )
    core.create_namespaced_secret("aether", database)
    terraform(cluster.directory, "apply", "-auto-approve", "-input=false")
    namespace, old_claims = core.read_namespace("aether"), claims(core, "aether")
    secret = core.read_namespaced_secret("aether-keys", "aether").data

    output = cluster.apply(
        config(
            "aether",
            kubernetes="min_nodes = 4\nmax_nodes = 6\navailability_zones = 3",
            more='[cloud.secrets]\nDB_PASSWORD = "kubernetes:aether-db/password"',
        )
    )
    # Such a resource exists only in the state.
    assert {address.partition(".")[0] for address in DELETION.findall(output)} <= {"terraform_data"}
    assert core.read_namespace("aether").metadata.uid == namespace.metadata.uid
    assert core.read_namespaced_secret("aether-keys", "aether").data == secret
    assert claims(core, "aether") == old_claims


def test_a_shared_cluster_keeps_foreign_metadata_and_rejects_the_wrong_target(
    cluster: Cluster,
    core: client.CoreV1Api,
    kubeconfig: Path,
    monkeypatch: pytest.MonkeyPatch,
    tmp_path: Path,
) -> None:
    keys = 'max_nodes = 3\nnamespace_only = true\nrun_as_user = "auto"\ntolerations = [{ key = "dedicated" }]'
    text = config("shared", cloud='protect = false\ntags = { team = "shop" }', kubernetes=keys)
    cluster.apply(text)
    pod = core.read_namespaced_pod("aether-node-0", "shared")
    assert pod.metadata.labels["team"] == "shop"
    assert (pod.spec.security_context.run_as_user, pod.spec.priority_class_name) == (None, None)
    assert "dedicated" in {each.key for each in pod.spec.tolerations}

    foreign = {"metadata": {"labels": {"istio-injection": "enabled"}, "annotations": {"example.com/a": "b"}}}
    core.patch_namespace("shared", foreign)
    core.patch_namespaced_service("aether", "shared", foreign)
    core.patch_namespaced_service_account("aether-node", "shared", {"imagePullSecrets": [{"name": "own"}]})
    restart = {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "2026-01-01T00:00:00Z"}}}
    apps = client.AppsV1Api(core.api_client)
    old_pods = pod_ids(core, "shared")
    apps.patch_namespaced_stateful_set("aether-node", "shared", {"spec": {"template": restart}})
    wait_until(lambda: len(serving_ids(core, "shared") - old_pods) == 3)
    assert_unchanged(cluster.directory)

    (tmp_path / "billing").mkdir()
    neighbor = Cluster(tmp_path / "billing", kubeconfig)
    assert "Another Aether cluster" in neighbor.plan_error(
        text.replace("[cluster]", '[cluster]\nname = "billing"')
    )

    # In another cluster, a namespace of this name has another uid.
    state, uid = tmp_path / "terraform.tfstate", core.read_namespace("shared").metadata.uid
    original = state.read_text("utf-8")
    state.write_text(original.replace(uid, "another"), "utf-8")
    assert "a different Kubernetes cluster" in cluster.plan_error(text)

    # Version 0.5.0 had no pin, and ignored KUBECONFIG.
    old = json.loads(original)
    old["resources"] = [each for each in old["resources"] if "kubernetes-cluster" not in each["name"]]
    state.write_text(json.dumps(old).replace('"pinned"', '"other"'), "utf-8")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "staging"))
    assert "KUBECONFIG names another file" in cluster.plan_error(f"{text}\n")
