"""Counts what the explorations have played, and writes the progress and the summary."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from tests.simulation.explore.findings import Findings
from tests.simulation.explore.selection import COST_S, Job


@dataclass
class _Tally:
    """`planned` and `played` count as `Job.size` does."""

    planned: int = 0
    played: int = 0
    cpu_s: float = 0.0
    findings: Findings = field(default_factory=Findings)


class Progress:
    """`findings`: those of all explorations."""

    def __init__(self, jobs: Sequence[Job], processes: int) -> None:
        self.findings = Findings()
        self._processes = processes
        self._tallies = {name: _Tally() for name in COST_S if any(job.exploration == name for job in jobs)}
        for job in jobs:
            self._tallies[job.exploration].planned += job.size
        self._cost_s = sum(job.cost_s for job in jobs)
        self._done_s = 0.0

    @property
    def is_complete(self) -> bool:
        return all(tally.played == tally.planned for tally in self._tallies.values())

    def add(self, job: Job, findings: Findings, cpu_s: float) -> None:
        tally = self._tallies[job.exploration]
        tally.played += job.size
        tally.cpu_s += cpu_s
        tally.findings.add(findings)
        self.findings.add(findings)
        self._done_s += job.cost_s

    def announcement(self) -> str:
        sizes = ", ".join(f"{name} {tally.planned:,}" for name, tally in self._tallies.items())
        return f"to play: {sizes}\nexpected time: {_duration(self._cost_s / self._processes)}"

    def line(self, elapsed_s: float) -> str:
        """Needs a job that has ended, because the pace so far gives the time that is left."""
        share = self._done_s / self._cost_s
        left_s = elapsed_s / share - elapsed_s
        return (
            f"{share:4.0%} after {_duration(elapsed_s)}, about {_duration(left_s)} left; "
            f"{self.findings.counts.total():,} broke a promise"
        )

    def summary(self, elapsed_s: float, seed: int) -> str:
        rows = [("exploration", "played", "scenarios", "CPU time", "findings")]
        for name, tally in self._tallies.items():
            played = f"{tally.played:,} of {tally.planned:,}"
            found = tally.findings
            rows.append((name, played, f"{found.scenarios:,}", _duration(tally.cpu_s), f"{found.counts.total():,}"))
        table = ["{:12}{:>20}{:>12}{:>12}{:>10}".format(*row) for row in rows]
        end = "finished" if self.is_complete else "interrupted"
        return "\n".join((*table, f"{end} after {_duration(elapsed_s)}, seed {seed}: {self.findings}"))


def _duration(seconds: float) -> str:
    return f"{seconds:.0f} s" if seconds < 120 else f"{seconds / 60:.0f} min"
