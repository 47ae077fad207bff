"""The synthesis benchmark fails only on a regression. Its times are given here, not measured."""

import runpy
from pathlib import Path

import pytest

DIRECTORY = Path(__file__).parents[2] / "benchmarks"
with pytest.MonkeyPatch.context() as patch:
    patch.syspath_prepend(DIRECTORY)
    BENCHMARK = runpy.run_path(str(DIRECTORY / "synth.py"))
TIMES = {BENCHMARK["BASELINE"]: 0.1, "aws, cdktf": 1.0, "aws, stock cdktf": 2.0}


def test_poor_ratios_are_only_reported(capsys: pytest.CaptureFixture[str]) -> None:
    BENCHMARK["compare_programs"](TIMES)
    assert "2.0 times as fast" in capsys.readouterr().out


def test_a_slowdown_fails_above_ten_percent() -> None:
    BENCHMARK["compare_programs"](TIMES | {BENCHMARK["OTHER_CHECKOUT"]: 0.91})
    with pytest.raises(SystemExit, match="more than 10% slower"):
        BENCHMARK["compare_programs"](TIMES | {BENCHMARK["OTHER_CHECKOUT"]: 0.9})


def test_a_checkout_without_an_environment_is_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.argv", ["synth.py", "--compare", str(tmp_path)])
    with pytest.raises(SystemExit, match="2"):
        BENCHMARK["main"]()
    assert "make setup" in capsys.readouterr().err
