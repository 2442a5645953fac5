"""No suite runs the benchmarks, so these tests keep them loadable, and their verdicts true."""

from __future__ import annotations

import importlib
import sys
from pathlib import Path

import click
import pytest

from bench.__main__ import names, run, verdict_of
from bench._usage import usage_of
from bench.commands import ROWS, selected
from zkprov.cli import COMMANDS, zkprov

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


def test_each_command_and_each_plan_is_timed():
    """A change counts by its plan. `salvage` has a benchmark of its own, and `notify` needs a receiver."""
    timed = {row.command for row in ROWS}
    plans = set(zkprov.get_command(click.Context(zkprov), "plan").commands)
    assert {f"plan {name}" for name in plans} <= timed
    assert set(COMMANDS) - plans - {command.split()[0] for command in timed} == {"salvage", "notify"}


def test_a_row_runs_after_the_changes_that_it_needs():
    assert [row.name for row in selected(["check"])] == ["check"]
    assert [row.name for row in selected(["restart"])] == ["add-node", "restart"]


def test_usage_tells_a_command_from_its_children(tmp_path):
    child = "import time; large = b'x' * 2**29; [0 for _ in iter(lambda: time.process_time() < 0.5, False)]"
    parent = f"import subprocess, sys; subprocess.run([sys.executable, '-c', {child!r}]); sys.exit(3)"
    used = usage_of([sys.executable, "-c", parent], tmp_path, {})
    assert used.code == 3
    assert used.all_s - used.own_s > 0.45
    assert used.own_mb < 512 <= used.largest_mb
