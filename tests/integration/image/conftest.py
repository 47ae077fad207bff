"""A guest with Docker, which all tests of a module share."""

from collections.abc import Iterator

import pytest
from guests.builder import Builder
from guests.network import run_network


@pytest.fixture(scope="module")
def builder(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Builder]:
    with run_network(tmp_path_factory.mktemp("guests")) as network:
        yield Builder(network)
