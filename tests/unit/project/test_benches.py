"""No suite runs the benchmarks, so these tests keep them loadable, and their verdicts true."""

from __future__ import annotations

import importlib
from pathlib import Path

import pytest

from bench.__main__ import names, run, verdict_of

pytestmark = pytest.mark.programs

ROOT = Path(__file__).resolve().parents[3]


@pytest.mark.parametrize("name", names())
def test_benchmark_can_be_imported(name):
    assert callable(importlib.import_module(f"bench.{name}").main)


@pytest.mark.parametrize(
    ("program", "verdict"),
    [
        ("raise SystemExit(0)", "within its limits"),
        ("raise SystemExit(1)", "BEYOND A LIMIT"),
        ("raise SystemExit('no server answers')", "CRASHED, exit code 70"),
        ("raise KeyError('zk4')", "CRASHED, exit code 70"),
    ],
)
def test_crash_is_told_from_missed_limit(program, verdict, tmp_path, monkeypatch):
    (tmp_path / "some_bench.py").write_text(program)
    monkeypatch.setenv("PYTHONPATH", f"{tmp_path}:{ROOT}")
    assert verdict_of(run("some_bench")) == verdict
