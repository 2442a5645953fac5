"""Runs `examples/github.yml` as GitHub Actions does."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import signal
import sys
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from tests.support.pipelines.conditions import evaluate
from tests.support.pipelines.job import Cancel, Job, write_program
from tests.support.pipelines.service import Pipeline, Service, Team, example

WORKFLOW = example("github.yml")
ACTION = example("github-action.yml")
REPOSITORY = "team/zookeeper"
FORK = "stranger/zookeeper"
_EXPRESSION = re.compile(r"\$\{\{(.*?)\}\}")


@dataclass
class WorkflowRun:
    """`outputs`: of the jobs that have run, by their whole names."""

    id: int
    event: str
    commit: str
    source: str = REPOSITORY
    action: str = ""
    attempt: int = 1
    outputs: dict[str, str] = field(
        default_factory=lambda: {f"needs.plan.outputs.{name}": "" for name in WORKFLOW["jobs"]["plan"]["outputs"]}
    )


class Github(Service):
    def __init__(self, team: Team) -> None:
        super().__init__(team)
        self._state = team.folder / "github"
        self._state.mkdir(parents=True)

    @property
    def comments(self) -> list[str]:
        return [path.read_text() for path in sorted(self._state.glob("comment-*.md"))]

    def open_request(self, commit: str, *, from_fork: bool = False) -> list[Job]:
        run = WorkflowRun(next(self.team.numbers), "pull_request", commit, FORK if from_fork else REPOSITORY)
        return self._run_jobs(run)

    def push(self) -> Pipeline:
        return self._plan(self._on_main("push"))

    def plan_again(self) -> Pipeline:
        return self._plan(self._dispatch("plan"))

    def approve(self, pipeline: Pipeline, cancel: Cancel | None = None) -> Job | None:
        return self._run_job("apply", pipeline.state, cancel)

    def resume(self, pipeline: Pipeline) -> Job:
        pipeline.state.attempt += 1
        return self.apply(pipeline)

    def resume_newest(self) -> Job:
        return self._finish("resume")

    def cut_off_clients(self, pipeline: Pipeline) -> Job:
        return self._finish("resume and cut off stranded clients")

    def abort(self, pipeline: Pipeline) -> Job:
        return self._finish("abort")

    def _finish(self, action: str) -> Job:
        (job,) = self._run_jobs(self._dispatch(action))
        return job

    def _dispatch(self, action: str) -> WorkflowRun:
        assert action in WORKFLOW[True]["workflow_dispatch"]["inputs"]["action"]["options"]
        run = self._on_main("workflow_dispatch")
        run.action = action
        return run

    def run_nightly(self) -> Job:
        (job,) = self._run_jobs(self._on_main("schedule"))
        return job

    def upload(self, run: WorkflowRun, name: str, files: Mapping[str, bytes]) -> None:
        folder = self._state / "artifacts" / str(run.id) / name
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir(parents=True)
        for path, content in files.items():
            (folder / Path(path).name).write_bytes(content)
        origin = {"id": run.id, "repository_id": 1, "head_repository_id": 1 if run.source == REPOSITORY else 2}
        listed = {"name": name, "expired": False, "created_at": f"{run.id:05}", "workflow_run": origin}
        folder.with_suffix(".json").write_text(json.dumps(listed))

    def _on_main(self, event: str) -> WorkflowRun:
        return WorkflowRun(next(self.team.numbers), event, self.team.repository.main)

    def _plan(self, run: WorkflowRun) -> Pipeline:
        (plan,) = self._run_jobs(run, approved=False)
        return Pipeline(run.commit, plan, run)

    def _run_jobs(self, run: WorkflowRun, *, approved: bool = True) -> list[Job]:
        assert run.event in WORKFLOW[True], "YAML reads the key `on` as true"
        names = [name for name, job in WORKFLOW["jobs"].items() if approved or "environment" not in job]
        return [job for name in names if (job := self._run_job(name, run))]

    def _run_job(self, name: str, run: WorkflowRun, cancel: Cancel | None = None) -> Job | None:
        definition = WORKFLOW["jobs"][name]
        names = self._context(run)
        if not evaluate(definition["if"], names):
            return None
        job = self.team.new_job(f"github-{name}", cancel)
        gh = shlex.join([sys.executable, str(Path(__file__).with_name("gh.py")), str(self._state)])
        write_program(job.tools / "gh", f'#!/bin/sh\nexec {gh} "$@"\n')
        steps = _Steps(self, run, job, names, self._state / "artifacts" / str(run.id))
        steps.run_all(definition["steps"])
        if not job.code:
            for output, value in definition.get("outputs", {}).items():
                run.outputs[f"needs.{name}.outputs.{output}"] = steps.fill_in(value)
        return job

    def _context(self, run: WorkflowRun) -> dict[str, Any]:
        is_request = run.event == "pull_request"
        return {
            "github.event_name": run.event,
            "github.repository": REPOSITORY,
            "github.ref": f"refs/pull/{run.id}/merge" if is_request else "refs/heads/main",
            "github.event.number": run.id if is_request else "",
            "github.event.pull_request.head.repo.full_name": run.source if is_request else "",
            "github.run_attempt": str(run.attempt),
            "github.token": "the-token-of-the-job",
            "inputs.action": run.action,
            "secrets.SSH_KEY": self.team.ssh_key.strip(),
            "secrets.VAULT_PASSWORD": self.team.vault_password,
            "secrets.ZKPROV_SUPER_PASSWORD": self.team.super_password,
            "secrets.ZKPROV_FORMER_SUPER_PASSWORD": self.team.former_password,
            **run.outputs,
        }


class _Steps:
    """The steps of one job. Their summaries are added to its log."""

    def __init__(self, github: Github, run: WorkflowRun, job: Job, names: Mapping[str, Any], artifacts: Path) -> None:
        self._github = github
        self._run = run
        self._job = job
        self._artifacts = artifacts
        self._names = {
            **names,
            "steps.pending.outputs.pending": "",
            "always": lambda: True,
            "cancelled": lambda: job.is_cancelled,
            "hashFiles": lambda pattern: "a hash" if job.files(pattern) else "",
        }
        assert set(github.team.variables) <= set(WORKFLOW["env"])
        self._variables = {
            **{name: self.fill_in(value) for name, value in (WORKFLOW["env"] | github.team.variables).items()},
            "CI": "true",
            "GITHUB_ACTIONS": "true",
            "GITHUB_REPOSITORY": REPOSITORY,
            "RUNNER_TEMP": str(job.temp),
            "PATH": job.search_path,
        }

    def fill_in(self, text: str) -> str:
        return _EXPRESSION.sub(lambda expression: str(evaluate(expression[1], self._names)), text)

    def run_all(self, steps: list[dict[str, Any]]) -> None:
        for step in steps:
            if not self._is_due(step.get("if", "")):
                continue
            if "uses" in step:
                self._use(step["uses"].partition("@")[0], step.get("with", {}))
            elif (code := self._run_script(step)) and not step.get("continue-on-error"):
                self._job.code = self._job.code or code

    def _is_due(self, condition: str) -> bool:
        asks_for_status = "always()" in condition or "cancelled()" in condition
        if not asks_for_status and (self._job.code or self._job.is_cancelled):
            return False
        return not condition or bool(evaluate(_EXPRESSION.sub(r"\1", condition), self._names))

    def _use(self, action: str, inputs: Mapping[str, Any]) -> None:
        job = self._job
        match action:
            case "./.github/actions/zkprov":
                self.run_all(ACTION["runs"]["steps"])
            case "actions/checkout":
                if inputs.get("clean", True):
                    shutil.rmtree(job.checkout)
                    job.checkout.mkdir()
                self._github.team.repository.check_out(inputs.get("ref", self._run.commit), job.checkout)
            case "actions/upload-artifact":
                files: dict[str, bytes] = {}
                for pattern in inputs["path"].splitlines():
                    files |= job.files(pattern)
                job.artifacts |= files
                self._github.upload(self._run, self.fill_in(inputs["name"]), files)
            case "actions/download-artifact":
                folder = self._artifacts / self.fill_in(inputs["name"])
                job.receive({path.name: path.read_bytes() for path in folder.iterdir()})
            case _:
                raise AssertionError(f"there is no stand-in for {action}")

    def _run_script(self, step: Mapping[str, Any]) -> int:
        assert "${{" not in step["run"], "a value from outside must not become the text of a script"
        files = {name: self._job.folder / name for name in ("OUTPUT", "ENV", "PATH", "STEP_SUMMARY")}
        for file in files.values():
            file.write_text("")
        variables = {
            **self._variables,
            **{name: self.fill_in(value) for name, value in step.get("env", {}).items()},
            **{f"GITHUB_{name}": str(file) for name, file in files.items()},
        }
        # the runner signals only the shell of the step
        code = self._job.run(step["run"], variables, stop=lambda shell: os.kill(shell, signal.SIGINT))

        self._variables |= _assignments(files["ENV"])
        for folder in files["PATH"].read_text().splitlines():
            self._variables["PATH"] = f"{folder}:{self._variables['PATH']}"
        for name, value in _assignments(files["OUTPUT"]).items():
            self._names[f"steps.{step['id']}.outputs.{name}"] = value
        self._job.add_to_log(files["STEP_SUMMARY"].read_text())
        return code


def _assignments(file: Path) -> dict[str, str]:
    return dict(line.split("=", 1) for line in file.read_text().splitlines())
