"""What a team does with its CI service, whichever that is."""

from __future__ import annotations

import itertools
from abc import ABC, abstractmethod
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from tests.support.pipelines.job import ROOT, ZKPROV, Cancel, Job
from tests.support.pipelines.repository import Repository


def example(name: str) -> Any:
    return yaml.safe_load((ROOT / "examples" / name).read_text())


@dataclass
class Team:
    """All that the set-up in the manual asks for. `variables`: the values that the team changes in its copy of a file."""

    folder: Path
    repository: Repository
    variables: dict[str, str] = field(default_factory=dict)
    ssh_key: str = "no key"
    super_password: str = ""
    former_password: str = ""
    vault_password: str = ""
    zkprov: str = ZKPROV
    jobs: list[Job] = field(default_factory=list)
    numbers: Iterator[int] = field(default_factory=lambda: itertools.count(1))

    def new_job(self, name: str, cancel: Cancel | None) -> Job:
        """Each job has another folder, as on another runner."""
        self.jobs.append(Job(self.folder / f"{next(self.numbers)}-{name}", self.zkprov, cancel))
        return self.jobs[-1]


@dataclass
class Pipeline:
    """A pipeline on `main`. `plan`: its first job, which shows the plan to the approver. `state`: of the service."""

    commit: str
    plan: Job
    state: Any


class Service(ABC):
    def __init__(self, team: Team) -> None:
        self.team = team

    @property
    @abstractmethod
    def comments(self) -> list[str]: ...

    @abstractmethod
    def open_request(self, commit: str, *, from_fork: bool = False) -> list[Job]:
        """Opens a pull or merge request, and returns the jobs that ran."""

    @abstractmethod
    def push(self) -> Pipeline:
        """Runs the jobs that follow a new commit on `main`, up to the approval."""

    @abstractmethod
    def plan_again(self) -> Pipeline:
        """Starts a pipeline on `main` manually."""

    @abstractmethod
    def approve(self, pipeline: Pipeline, cancel: Cancel | None = None) -> Job | None:
        """Runs the job `apply`. Returns None if the service skips it."""

    @abstractmethod
    def resume(self, pipeline: Pipeline) -> Job: ...

    @abstractmethod
    def resume_newest(self) -> Job:
        """Resumes with the newest commit of `main`."""

    @abstractmethod
    def cut_off_clients(self, pipeline: Pipeline) -> Job:
        """Resumes with `--accept stranded-clients`."""

    @abstractmethod
    def abort(self, pipeline: Pipeline) -> Job: ...

    @abstractmethod
    def run_nightly(self) -> Job: ...

    def merge(self, commit: str) -> Pipeline:
        self.team.repository.merge(commit)
        return self.push()

    def apply(self, pipeline: Pipeline, cancel: Cancel | None = None) -> Job:
        """Like `approve`, for a pipeline that has a plan."""
        job = self.approve(pipeline, cancel)
        assert job, f"there is nothing to approve:\n{pipeline.plan.log}"
        return job
