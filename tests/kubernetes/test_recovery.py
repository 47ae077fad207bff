"""The commands of a recovery must not reach another cluster. `test_real_pods.py` follows them."""

from types import SimpleNamespace

from aether_infra.kubernetes.remote.api import KubernetesApi, Metadata
from aether_infra.kubernetes.remote.recovery import Recovery


def test_a_command_without_a_context_comes_with_a_warning():
    api = KubernetesApi(SimpleNamespace(namespace="shop"), managed=object())
    remedy = Recovery(api).place_pod(Metadata(name="aether-node-0"), "volume node affinity conflict")
    assert "current context is this cluster" in remedy.purpose
    assert remedy.steps[0] == "kubectl --namespace=shop delete pvc data-aether-node-0 --wait=false"
