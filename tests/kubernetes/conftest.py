"""The stacks of all configurations for an existing Kubernetes cluster."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from configs import configs_of

type Document = dict[str, Any]
CONFIGS = configs_of("kubernetes")


@pytest.fixture
def workload(synthesize: Callable[[str | Path], Document]) -> Callable[[str | Path], Document]:
    """Synthesize a configuration, given as a path or as TOML, and return its workload stack."""
    return lambda config: synthesize(config)["kubernetes-workload"]


@pytest.fixture(params=CONFIGS, ids=lambda path: path.stem)
def document(request: pytest.FixtureRequest, workload: Callable[[Path], Document]) -> Document:
    """The stack of one configuration."""
    return workload(request.param)
