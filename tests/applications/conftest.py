"""The fixture of the simulated deployments."""

import random
from collections.abc import Callable
from contextlib import closing

import pytest
from simulation import Simulation


@pytest.fixture
def simulate(tmp_path, monkeypatch):
    """Runs a function in a new simulation, whose log is shown if the test fails."""

    def simulate(seed: int, function: Callable[[Simulation], None]) -> None:
        rng = random.Random(seed)  # noqa: S311
        with closing(Simulation(rng, rng.choice([3, 5]), tmp_path, monkeypatch)) as simulation:
            try:
                function(simulation)
            finally:
                print(*simulation.log, sep="\n")  # noqa: T201

    return simulate


@pytest.fixture
def simulation(tmp_path, monkeypatch):
    """A simulation with three core nodes."""
    with closing(Simulation(random.Random(1), 3, tmp_path, monkeypatch)) as simulation:  # noqa: S311
        yield simulation
        print(*simulation.log, sep="\n")  # noqa: T201
