"""Sequences of updates and failures, with plain Terraform and the real StatefulSet controller."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from control_plane import connect, control_plane
from kubernetes_platforms import RealKubernetes
from real_terraform import assert_unchanged, find_mirror, terraform
from stateful_set_controller import new_controller, old_controller
from update_sequences import Config, Operator, generate_steps

from aether_infra.kubernetes.constructs.resource import VERSION
from kubernetes import client

pytestmark = pytest.mark.timeout(2400)
CONTROLLERS = ("endpoint", "serviceaccount", "statefulset")
SEQUENCES = (
    ("broken", "restart aether-node-0", "again"),
    ("crash aether-node-1", "broken", "follow", "good"),
    ("drift aether-node-0", "crash aether-node-0", "again", "override"),
)


@pytest.fixture
def platform(tmp_path: Path) -> Iterator[RealKubernetes]:
    mirror = find_mirror(f"hashicorp/kubernetes/{VERSION}")
    with control_plane(tmp_path, controllers=CONTROLLERS) as kubeconfig:
        api = connect(kubeconfig)
        controller = new_controller if int(client.VersionApi(api).get_code().minor) >= 37 else old_controller
        platform = RealKubernetes(
            controller=controller, directory=tmp_path, mirror=mirror, kubeconfig=kubeconfig, api=api
        )
        assert platform.apply(Config()) == ""
        yield platform


def test_updates_keep_the_quorum(platform: RealKubernetes) -> None:
    operator = Operator(platform)
    for steps in SEQUENCES:
        operator.run(steps)
    assert_unchanged(platform.directory)

    terraform(platform.directory, "plan", "-var=options=-Dnew", "-out=saved")
    platform.fail("aether-node-0", "crash")
    assert "aether-node-0 is not ready" in platform.run("apply", "saved"), "a saved plan is checked again"
    assert not platform.find_losses()


@pytest.mark.weekly
def test_random_sequences_keep_the_quorum(platform: RealKubernetes) -> None:
    operator = Operator(platform)
    for seed in range(20):
        operator.run(generate_steps(platform, seed, 4))
