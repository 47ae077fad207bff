"""The operator's terminal in a test on real pods."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from real_terraform import find_mirror

from aether_infra.kubernetes.constructs.resource import VERSION
from real_pods.cluster import PodCluster, run_pod_cluster


@contextmanager
def use_pod_cluster(directory: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[PodCluster]:
    """Run a cluster without hosts, and point the CLI and kubectl at it."""
    find_mirror(f"hashicorp/kubernetes/{VERSION}")
    for name in [each for each in os.environ if each.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    with run_pod_cluster(directory) as running:
        monkeypatch.setenv("KUBECONFIG", str(running.kubeconfig))
        yield running


def show(text: str) -> None:
    print(time.strftime("%T"), text, flush=True)  # noqa: T201
