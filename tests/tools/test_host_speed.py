"""Every benchmark prints the speed of its host. The times are given here, not measured."""

import runpy
from itertools import count
from pathlib import Path

import pytest

DIRECTORY = Path(__file__).parents[2] / "benchmarks"


def test_the_speed_is_that_of_each_core(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    sizes = []
    monkeypatch.setattr("bz2.compress", lambda data: sizes.append(len(data)))
    monkeypatch.setattr("os.sched_getaffinity", lambda _: {0, 1, 2}, raising=False)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("time.perf_counter", count(step=0.25).__next__)
        runpy.run_path(str(DIRECTORY / "host_speed.py"), run_name="__main__")
    assert "8.0 MB/s on one core, and 8.0 MB/s on each of 3 " in capsys.readouterr().out
    assert sizes == [2_000_000] * (5 + 3 * 5)


def test_every_benchmark_prints_it() -> None:
    sources = {path.name: path.read_text("utf-8") for path in DIRECTORY.glob("*.py")}
    benchmarks = [name for name, source in sources.items() if "See README.md." in source.partition("\n")[0]]
    assert "releases.py" in benchmarks
    assert [name for name in benchmarks if "    print_host_speed()\n" not in sources[name]] == []
