"""Runs `examples/gitlab.yml` as GitLab and its shell executor do."""

from __future__ import annotations

import os
import signal
from collections import defaultdict
from collections.abc import Mapping
from string import Template
from typing import Any

from tests.support.pipelines.conditions import evaluate
from tests.support.pipelines.gitlab_api import COMMENT_TOKEN, JOB_TOKEN, PROJECT_ID, Api
from tests.support.pipelines.job import Cancel, Job
from tests.support.pipelines.service import Pipeline, Service, Team, example

FILE = example("gitlab.yml")


def _with_inherited(name: str) -> dict[str, Any]:
    job = FILE[name]
    return (_with_inherited(job["extends"]) if "extends" in job else FILE["default"]) | job


JOBS = {name: _with_inherited(name) for name, job in FILE.items() if "script" in job}


class Gitlab(Service):
    """The state of a pipeline is its predefined variables."""

    def __init__(self, team: Team, api: Api) -> None:
        super().__init__(team)
        self._api = api

    @property
    def comments(self) -> list[str]:
        return list(self._api.notes)

    def open_request(self, commit: str, *, from_fork: bool = False) -> list[Job]:
        predefined = {
            "CI_PIPELINE_SOURCE": "merge_request_event",
            "CI_MERGE_REQUEST_IID": str(next(self.team.numbers)),
            "CI_MERGE_REQUEST_SOURCE_PROJECT_ID": "8" if from_fork else PROJECT_ID,
            "CI_MERGE_REQUEST_TARGET_BRANCH_NAME": "main",
        }
        return [self._run_job(name, commit, predefined) for name in _jobs_for(predefined)]

    def push(self) -> Pipeline:
        return self._start_on_main("push")

    def plan_again(self) -> Pipeline:
        return self._start_on_main("web")

    def approve(self, pipeline: Pipeline, cancel: Cancel | None = None) -> Job | None:
        return None if pipeline.plan.code else self._start_manually("apply", pipeline, cancel)

    def resume(self, pipeline: Pipeline) -> Job:
        return self._start_manually("resume", pipeline)

    def resume_newest(self) -> Job:
        return self.resume(self.plan_again())

    def cut_off_clients(self, pipeline: Pipeline) -> Job:
        return self._start_manually("resume-and-cut-off-stranded-clients", pipeline)

    def abort(self, pipeline: Pipeline) -> Job:
        return self._start_manually("abort", pipeline)

    def run_nightly(self) -> Job:
        return self._start_on_main("schedule").plan

    def _start_on_main(self, source: str) -> Pipeline:
        predefined = {"CI_PIPELINE_SOURCE": source, "CI_COMMIT_BRANCH": "main"}
        (name,) = (name for name in _jobs_for(predefined) if JOBS[name].get("when") != "manual")
        commit = self.team.repository.main
        return Pipeline(commit, self._run_job(name, commit, predefined), predefined)

    def _start_manually(self, name: str, pipeline: Pipeline, cancel: Cancel | None = None) -> Job:
        assert name in _jobs_for(pipeline.state)
        received = pipeline.plan.artifacts if "plan" in JOBS[name]["needs"] else {}
        return self._run_job(name, pipeline.commit, pipeline.state, received, cancel)

    def _run_job(
        self,
        name: str,
        commit: str,
        predefined: Mapping[str, str],
        received: Mapping[str, bytes] | None = None,
        cancel: Cancel | None = None,
    ) -> Job:
        definition = JOBS[name]
        job = self.team.new_job(f"gitlab-{name}", cancel)
        self.team.repository.check_out(commit, job.checkout)
        job.receive(received or {})
        variables = self._variables(job, predefined)

        def run(lines: list[str]) -> int:
            # The runner signals all processes of the script. Its trap makes the shell wait for the running command.
            script = "\n".join(["trap exit TERM", "set -o pipefail", *lines])
            return job.run(script, variables, stop=lambda shell: os.killpg(shell, signal.SIGTERM))

        job.code = run([*definition["before_script"], *definition["script"]])
        if "after_script" in definition:
            run(definition["after_script"])
        artifacts = definition.get("artifacts", {})
        if not job.code or artifacts.get("when") == "always":
            for pattern in (*artifacts.get("paths", ()), *artifacts.get("reports", {}).values()):
                job.artifacts |= job.files(pattern)
        return job

    def _variables(self, job: Job, predefined: Mapping[str, str]) -> dict[str, str]:
        team = self.team
        variables = {
            **predefined,
            "CI": "true",
            "CI_API_V4_URL": self._api.url,
            "CI_DEFAULT_BRANCH": "main",
            "CI_JOB_TOKEN": JOB_TOKEN,
            "CI_PROJECT_DIR": str(job.checkout),
            "CI_PROJECT_ID": PROJECT_ID,
            "COMMENT_TOKEN": COMMENT_TOKEN,
            "ZKPROV_SUPER_PASSWORD": team.super_password,
        }
        if team.former_password:
            variables["ZKPROV_FORMER_SUPER_PASSWORD"] = team.former_password
        files = {"ANSIBLE_PRIVATE_KEY_FILE": team.ssh_key, "ANSIBLE_VAULT_PASSWORD_FILE": team.vault_password}
        for name, content in files.items():
            if content:
                (job.temp / name).write_text(content)
                variables[name] = str(job.temp / name)
        assert set(team.variables) <= set(FILE["variables"])
        own = FILE["variables"] | team.variables
        return variables | {name: Template(value).substitute(variables) for name, value in own.items()}


def _jobs_for(predefined: Mapping[str, str]) -> list[str]:
    """The jobs of a pipeline, if its commit changes the inventory."""
    variables = {**predefined, "CI_DEFAULT_BRANCH": "main", "CI_PROJECT_ID": PROJECT_ID}
    names = defaultdict(str, {f"${name}": value for name, value in variables.items()})
    return [name for name, job in JOBS.items() if any(evaluate(rule["if"], names) for rule in job["rules"])]
