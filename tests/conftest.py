"""Fixtures and settings for all tests."""

import gc
import os
import signal
from collections.abc import Callable, Iterator
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import pytest
from hypothesis import HealthCheck, find, settings, strategies
from provider_mirror import FAST_PLUGINS, use_wrapped_mirrors
from synthesis import CACHE_VARIABLE, synthesized_stacks  # imports aether_infra before cdktf, which is faster

from aether_infra.remote import executables

# Every run uses the same examples, regardless of load. `--hypothesis-profile=search` tries new ones.
settings.register_profile("search", deadline=None, suppress_health_check=[HealthCheck.too_slow])
settings.register_profile("same", settings.get_profile("search"), derandomize=True, database=None)
settings.load_profile("same")

os.environ["AETHER_TODAY"] = "2026-12-25"  # end-of-support warnings must not depend on when the tests run
os.environ.pop("KUBECONFIG", None)  # it would change the synthesized stacks
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"  # boto3 would ask this machine's cloud for credentials
executables.QUIET_SECONDS = 3600  # a command's output must not depend on the machine's load
# A shell's background job ignores Ctrl-C, and so would every command that a test interrupts.
signal.signal(signal.SIGINT, signal.default_int_handler)

# Less garbage collection saves 40 % of the CPU time of Terraform and its providers.
os.environ.setdefault("GOGC", "400")
os.environ |= FAST_PLUGINS
# The clouds' SDKs keep millions of objects alive, and every full collection visits all of them.
gc.set_threshold(50_000, 20, 20)

pytest_plugins = ["longest_first", "prerequisites", "subprocess_fixtures", "tiers"]

ROOT = Path(__file__).parents[1]


def pytest_configure(config: pytest.Config) -> None:
    """Create the synthesis cache and the provider mirrors. The workers of pytest-xdist inherit their paths."""
    if not hasattr(config, "workerinput"):
        directory = TemporaryDirectory(prefix="aether-tests-")
        config.add_cleanup(directory.cleanup)
        os.environ[CACHE_VARIABLE] = directory.name
        use_wrapped_mirrors(Path(directory.name))
        # `App()` creates these directories, and fails if another worker does so at the same moment.
        Path("cdktf.out/stacks").mkdir(parents=True, exist_ok=True)


def pytest_collection_finish() -> None:
    """Keep the modules and the collected tests out of every further garbage collection."""
    # At its first use, Hypothesis asks the collector what refers to its generator. A frozen referrer makes it warn.
    find(strategies.none(), lambda _: True)
    gc.freeze()


@pytest.fixture(scope="session")
def synthesize() -> Callable[[str | Path], dict[str, Any]]:
    """A function that returns the Terraform JSON of each stack of a configuration (a path, or TOML)."""
    return cache(partial(synthesized_stacks, object_hook=_without_metadata))


def _without_metadata(item: dict[str, Any]) -> dict[str, Any]:
    """Remove cdktf's metadata."""
    return {name: value for name, value in item.items() if name != "//"}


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
