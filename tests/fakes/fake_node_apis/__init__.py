"""Fakes of the cloud APIs that the manager's node providers call, one module per cloud."""

from contextlib import AbstractContextManager
from importlib import import_module
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from fake_node_apis.server import FakeDeployment

MODULES = {
    "ec2": "aws",
    "fargate": "aws",
    "azure": "azure",
    "digitalocean": "digitalocean",
    "gcp": "gcp",
    "kubernetes": "kubernetes",
    "oracle": "oracle",
}
"""The module of each node provider's fake. It is imported on demand, because the cloud SDKs load slowly."""
PROVIDERS = [
    pytest.param(name, marks=[pytest.mark.emulated] * (module == "aws")) for name, module in MODULES.items()
]
"""Test parameters. The AWS fakes are slow because they start a moto server."""


def open_deployment(provider: str) -> AbstractContextManager[FakeDeployment]:
    """Start the fake API of a node provider, with a cluster already deployed."""
    return import_module(f"{__name__}.{MODULES[provider]}").DEPLOYMENTS[provider]()
