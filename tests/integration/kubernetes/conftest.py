"""Fixtures for the tests against a real Kubernetes control plane."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from control_plane import connect, control_plane
from kubernetes_nodes import fake_nodes
from real_terraform import find_mirror

from aether_infra.kubernetes.constructs.resource import VERSION
from kubernetes import client


@pytest.fixture(scope="module")
def kubeconfig(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """An administrator's kubeconfig for a control plane with fake nodes."""
    find_mirror(f"hashicorp/kubernetes/{VERSION}")
    with control_plane(tmp_path_factory.mktemp("control-plane")) as path, fake_nodes(path):
        yield path


@pytest.fixture(scope="module")
def core(kubeconfig: Path) -> client.CoreV1Api:
    """A client for namespaces, pods, volumes and Secrets."""
    return client.CoreV1Api(connect(kubeconfig))
