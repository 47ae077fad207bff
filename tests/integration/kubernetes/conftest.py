"""Fixtures for the tests against a real Kubernetes control plane."""

import os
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


@pytest.fixture
def project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """An empty working directory, and the tools that an operator has."""
    monkeypatch.chdir(tmp_path)
    # Filling the caches of the bindings again would take longer than a deployment.
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    monkeypatch.setenv("XDG_CACHE_HOME", str(cache))
    monkeypatch.setenv("JSII_RUNTIME_PACKAGE_CACHE_ROOT", str(cache / "aws/jsii/package-cache"))
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("TF_CLI_CONFIG_FILE", raising=False)
    monkeypatch.setenv("TF_CLI_ARGS_init", f"-plugin-dir={os.environ.get('TF_PLUGIN_MIRROR')}")
    if pinned := os.environ.get("PINNED_TOOLS"):  # a conda environment with the newest Terraform
        monkeypatch.setenv("PATH", f"{pinned}/bin", prepend=os.pathsep)
    if directory := os.environ.get("KUBERNETES_BIN"):
        monkeypatch.setenv("PATH", directory, prepend=os.pathsep)
