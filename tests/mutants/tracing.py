"""Finds out with coverage.py which lines each test reaches, and how much of each file all tests cover."""

from __future__ import annotations

import importlib
import json
import tempfile
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

import coverage

from tests.mutants.fast_tests import FastTest
from tests.mutants.memory import Trace
from tests.mutants.mutant import ROOT


class Covered(NamedTuple):
    lines: int
    of_lines: int
    branches: int
    of_branches: int
    missing_lines: tuple[int, ...] = ()


class Tracer:
    """Must be made before the files are imported, because their definitions count as lines too."""

    def __init__(self, files: Sequence[str]) -> None:
        self.files = files
        self._coverage = coverage.Coverage(data_file=None, branch=True, include=[str(ROOT / file) for file in files])
        self._coverage.set_option("run:disable_warnings", ["no-data-collected"])
        with self._coverage.collect():
            for file in files:
                importlib.import_module(file.removesuffix(".py").replace("/", "."))
        self._imports = self._take(0.0)

    def trace(self, test: FastTest) -> Trace | None:
        """None if the test fails."""
        began = time.process_time()
        with self._coverage.collect():
            passes = test.passes()
        trace = self._take(time.process_time() - began)
        return trace if passes else None

    def _take(self, cpu_s: float) -> Trace:
        data = self._coverage.get_data()
        arcs = {file: frozenset(data.arcs(str(ROOT / file)) or ()) for file in self.files}
        data.erase()
        return Trace(cpu_s, {file: found for file, found in arcs.items() if found})

    def covered(self, traces: Iterable[Trace]) -> dict[str, Covered]:
        """By file."""
        every = [self._imports, *traces]
        arcs = {file: set().union(*(trace.arcs.get(file, ()) for trace in every)) for file in self.files}
        self._coverage.get_data().add_arcs({str(ROOT / file): found for file, found in arcs.items()})
        with tempfile.TemporaryDirectory() as folder:
            report = Path(folder, "coverage.json")
            self._coverage.json_report(outfile=str(report))
            files = json.loads(report.read_text())["files"]
        counts = ("covered_lines", "num_statements", "covered_branches", "num_branches")
        return {
            file: Covered(*(found["summary"][count] for count in counts), tuple(found["missing_lines"]))
            for file, found in files.items()
        }
