"""The next step for a pod without its host, zone or volume. `test_real_pods.py` follows these steps."""

from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest

from aether_infra.kubernetes.remote.api_server import KubernetesApi, Metadata
from aether_infra.kubernetes.remote.lost_nodes import Recovery
from aether_infra.kubernetes.remote.pods import PodRestarter, Pods
from aether_infra.kubernetes.shared_names import ZONE
from aether_infra.remote.executables import AccessError, ExecutableError

ABANDONED = {
    "spec": {"nodeName": "a1"},
    "status": {"phase": "Running", "conditions": [{"type": "ContainersReady", "status": "True"}]},
}
CREATING = {"spec": {"nodeName": "a1"}}
FORCE = "pod aether-node-0 --force --ignore-not-found"
NEW_VOLUME = ["pvc data-aether-node-0 --wait=false", "pod aether-node-0"]


def unschedulable(reason: str) -> dict[str, Any]:
    return {"status": {"conditions": [{"type": "PodScheduled", "message": f"1 node(s) {reason}"}]}}


def volume(zone, phase):
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}
    spec = {
        "claimRef": {"namespace": "aether", "name": "data-aether-node-0"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}},
    }
    return {"metadata": {"name": f"pvc-{zone}"}, "spec": spec, "status": {"phase": phase}}


DRAINED = unschedulable("were unschedulable, 2 node(s) didn't match PersistentVolume's node affinity")


def create_pods(pods: list[Any], hosts: str, event: str = "") -> Pods:
    """A host's first letter is its zone. One with `?` does not respond, and one with `!` is cordoned.

    Without any, listing them is denied. The first pod's volume is in zone a, and its former one in zone b.
    """
    objects = {
        "pods": [
            {
                "metadata": {
                    "name": f"aether-node-{number}",
                    "uid": f"u{number}",
                    "labels": {"aether-role": "core"},
                }
            }
            | pod
            for number, pod in enumerate(pods)
        ],
        "nodes": [
            {
                "metadata": {"name": host.rstrip("?!"), "labels": {ZONE: host[0]}},
                "spec": {"unschedulable": "!" in host},
                "status": {"conditions": [{"type": "Ready", "status": "Unknown" if "?" in host else "True"}]},
            }
            for host in hosts.split()
        ],
        "persistentvolumes": [volume("b", "Released"), volume("a", "Bound")],
        "events": [{"message": event}],
    }

    def query(command: str, **_: object) -> object:
        if items := objects[command.split()[1]]:
            return {"items": items}
        raise ExecutableError(command, "Forbidden")

    api = KubernetesApi(Mock(core_nodes=3, namespace="aether"))
    api.kubectl = Mock(query=query, options=())
    return Pods(api)


def find_steps(pods: Pods) -> list[str]:
    remedies = pods.find_remedies(pods.find("core"))
    return [step.removeprefix("kubectl delete ") for remedy in remedies for step in remedy.steps]


@pytest.mark.parametrize(
    ("pod", "hosts", "event", "steps"),
    [
        (ABANDONED, "a1? a2 b1", "", ["node a1", FORCE]),
        (ABANDONED, "a1? a2? b1", "", ["node a1 a2", FORCE]),
        (ABANDONED, "", "", ["node a1", FORCE]),
        (ABANDONED, "a1 b1?", "", []),
        (CREATING, "", "", []),
        (CREATING, "a1", 'AttachVolume.Attach failed for volume "pvc-1" : NotFound', NEW_VOLUME),
        (CREATING, "a1", 'Multi-Attach error for volume "pvc-1"', []),
        (CREATING, "a1", 'MountVolume.SetUp failed for volume "secrets"', []),
        (unschedulable("had volume node affinity conflict"), "b1", "", NEW_VOLUME),
        (unschedulable("had volume node affinity conflict, 1 had a taint"), "a1? b1", "", NEW_VOLUME),
        (unschedulable("had volume node affinity conflict, 1 Insufficient memory"), "a1 b1", "", []),
        (DRAINED, "a1! b1", "", ["kubectl uncordon a1"]),
        (DRAINED, "a1?! b1!", "", ["kubectl uncordon a1"]),
        (DRAINED, "b1! c1", "", NEW_VOLUME),
        (DRAINED, "", "", ["aether-infra docs recover"]),
        (unschedulable("didn't match pod topology spread constraints"), "a1? b1", "", ["node a1"]),
        (unschedulable("didn't match pod anti-affinity rules"), "b1", "", []),
    ],
)
def test_the_next_step(pod: Any, hosts: str, event: str, steps: list[str]) -> None:
    assert find_steps(create_pods([pod], hosts, event)) == steps


def test_a_majority_is_not_told_to_delete_its_volumes() -> None:
    pods = create_pods([unschedulable("had volume node affinity conflict")] * 2, "b1")
    assert find_steps(pods) == ["aether-infra docs recover"]


def test_a_restart_does_not_wait_for_a_dead_host() -> None:
    pods = create_pods([ABANDONED], "a1? b1")
    with pytest.raises(AccessError, match="delete node a1"):
        PodRestarter(pods.api, pods).restart(pods.find("core")[0])
    pods.api.kubectl.run.assert_not_called()


def test_a_command_without_a_context_comes_with_a_warning():
    api = KubernetesApi(SimpleNamespace(namespace="shop"), managed=object())
    remedy = Recovery(api).place_pod(Metadata(name="aether-node-0"), "volume node affinity conflict")
    assert "current context is this cluster" in remedy.purpose
    assert "files that your slices have written are lost" in remedy.purpose
    assert remedy.steps[0] == "kubectl --namespace=shop delete pvc data-aether-node-0 --wait=false"
