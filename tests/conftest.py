"""Fixtures and settings for all tests."""

from __future__ import annotations

import gc
import os
import signal
from collections.abc import Callable, Iterator
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest
from hypothesis import HealthCheck, settings
from provider_mirror import FAST_PLUGINS, use_wrapped_mirrors
from synthesis import CACHE_VARIABLE, synthesized_stacks  # imports aether_infra before cdktf, which is faster

from aether_infra.compat.legacy_state import GUARD_NAME
from aether_infra.remote import executables
from configs import BASIC_EXAMPLES, CONFIGS

# Every run uses the same examples, regardless of load. `--hypothesis-profile=search` tries new ones.
settings.register_profile("search", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("same", settings.get_profile("search"), derandomize=True, database=None)
settings.load_profile("same")

os.environ["AETHER_TODAY"] = "2026-12-25"  # end-of-support warnings must not depend on when the tests run
os.environ.pop("KUBECONFIG", None)  # it would change the synthesized stacks
executables.QUIET_SECONDS = 3600  # a command's output must not depend on the machine's load
# A shell's background job ignores Ctrl-C, and so would every command that a test interrupts.
signal.signal(signal.SIGINT, signal.default_int_handler)

# Less garbage collection saves 40 % of the CPU time of Terraform and its providers.
os.environ.setdefault("GOGC", "400")
os.environ |= FAST_PLUGINS
# The clouds' SDKs keep millions of objects alive, and every full collection visits all of them.
gc.set_threshold(50_000, 20, 20)

pytest_plugins = ["subprocess_fixtures"]

ROOT = Path(__file__).parents[1]
LONGEST = (
    "kubernetes/test_real_pods.py",
    "provisioning/test_mistakes.py",
    "cli/test_deploy_and_destroy.py",
    "provisioning/test_remedies.py",
    "rollout/test_*.py",
    "vm/test_boot.py",
    "azure/test_deployment.py",
    "oracle/test_deployment.py",
    "gcp/test_deployment.py",
    "aws/test_terraform.py",
    "kubernetes/test_deploy.py",
    "review/test_every_key.py",
    "aws/test_team_stack.py",
    "provisioning/test_released_states.py",
    "provisioning/test_documented_mistakes.py",
    "image/test_containers.py",
    "kubernetes/test_updates.py",
)
CLUSTERS = ("cluster/test_running_clusters.py", "cluster/test_slots.py", "cluster/test_stressed_clusters.py")
"""Tests that run a cluster in real time. Many of them at once starve each other, so two workers start with all."""
FURTHER_CONFIGS = CONFIGS.keys() - BASIC_EXAMPLES.values()
_started_matrices: set[str] = set()


def pytest_configure(config: pytest.Config) -> None:
    """Create the synthesis cache and the provider mirrors. The workers of pytest-xdist inherit their paths."""
    if not hasattr(config, "workerinput"):
        directory = TemporaryDirectory(prefix="aether-tests-")
        config.add_cleanup(directory.cleanup)
        os.environ[CACHE_VARIABLE] = directory.name
        use_wrapped_mirrors(Path(directory.name))
        # `App()` creates these directories, and fails if another worker does so at the same moment.
        Path("cdktf.out/stacks").mkdir(parents=True, exist_ok=True)


def pytest_itemcollected(item: pytest.Item) -> None:
    """Mark what `make test` leaves out: integration tests, further configurations, and further cases of a matrix."""
    if item.path.is_relative_to(ROOT / "tests/integration"):
        item.add_marker(pytest.mark.slow)
    test, _, case = item.nodeid.removesuffix("]").partition("[")
    if case.removesuffix(".toml") in FURTHER_CONFIGS:
        item.add_marker(pytest.mark.further)
    if item.get_closest_marker("matrix") and not any(map(item.get_closest_marker, ("slow", "further"))):
        if test in _started_matrices:
            item.add_marker(pytest.mark.further)
        _started_matrices.add(test)


@pytest.hookimpl(trylast=True)  # after tests have been deselected
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Start the longest tests first. `--dist worksteal` gives each worker one contiguous share of the list."""
    workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
    clusters, long = (
        [item for pattern in patterns for item in items if item.path.match(pattern)]
        for patterns in (CLUSTERS, LONGEST)
    )
    short, remaining = [item for item in items if item not in clusters and item not in long], len(items)
    items.clear()
    for worker in range(workers):
        share = clusters[worker :: min(workers, 2)] if worker < 2 else []
        share += long[workers - 1 - worker :: workers]
        fill = max(0, remaining // (workers - worker) - len(share))
        share, short = share + short[:fill], short[fill:]
        items += share
        remaining -= len(share)
    items += short


def pytest_collection_finish() -> None:
    """Keep the modules and the collected tests out of every further garbage collection."""
    gc.freeze()


@pytest.fixture(scope="session")
def synthesize() -> Callable[[str | Path], dict[str, Any]]:
    """A function that returns the Terraform JSON of each stack of a configuration (a path, or TOML)."""
    return cache(partial(synthesized_stacks, object_hook=_without_metadata))


def _without_metadata(item: dict[str, Any]) -> dict[str, Any]:
    """Remove cdktf's metadata and the guard against legacy states."""
    return {name: value for name, value in item.items() if name not in {"//", GUARD_NAME}}


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Run a test that uses `stacks` once per configuration of the cloud that its directory is named after."""
    if "stacks" in metafunc.fixturenames:
        cloud = metafunc.definition.path.parent.name
        directories = (ROOT / "apps/examples", ROOT / "tests/configs")
        configs = sorted(path for directory in directories for path in directory.glob(f"{cloud}*.toml"))
        metafunc.parametrize("stacks", configs, ids=lambda path: path.stem, indirect=True)


@pytest.fixture
def stacks(request: pytest.FixtureRequest, synthesize: Callable[[Path], dict[str, Any]]) -> dict[str, Any]:
    """The stacks of one configuration."""
    return synthesize(request.param)


@pytest.fixture
def deployment(api: Any, tmp_path: Path) -> Iterator[Any]:
    """An empty Terraform state that deploys to the fake cloud in the test module's `api` fixture."""
    from cloud_proxy import deploy_to

    with deploy_to(api, tmp_path) as deployment:
        yield deployment
