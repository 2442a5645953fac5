"""The CI files in examples/ and .github/ against the schemas that GitHub and GitLab publish."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import jinja2
import pytest
import yaml

from tests.pace import patient

ROOT = Path(__file__).resolve().parents[2]
EXAMPLES = ROOT / "examples"
WORKFLOWS = sorted((ROOT / ".github/workflows").iterdir())
GITHUB, GITLAB = ((EXAMPLES / name).read_text() for name in ("github.yml", "gitlab.yml"))
SCHEMAS = {"vendor.github-workflows": GITHUB, "vendor.gitlab-ci": GITLAB}


def linted(text: str, schema: str, folder: Path) -> subprocess.CompletedProcess[str]:
    """By the schemas that lie in the installed package: nothing is fetched."""
    file = folder / "it.yml"
    file.write_text(text)
    command = [sys.executable, "-m", "check_jsonschema", "--builtin-schema", schema, str(file)]
    return subprocess.run(command, capture_output=True, text=True, timeout=patient(60), check=False)


@pytest.mark.parametrize("schema", SCHEMAS)
def test_they_are_what_the_schema_takes(schema: str, tmp_path: Path) -> None:
    done = linted(SCHEMAS[schema], schema, tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("schema", "there", "instead"),
    [("vendor.github-workflows", "timeout-minutes: 10\n", "timeout_minutes: 10\n"),
     ("vendor.gitlab-ci", "when: manual\n", "when: by hand\n")],
)  # fmt: skip
def test_a_slip_in_them_is_seen(schema: str, there: str, instead: str, tmp_path: Path) -> None:
    text = SCHEMAS[schema]
    assert there in text
    done = linted(text.replace(there, instead), schema, tmp_path)
    assert done.returncode == 1 and "Schema validation errors" in done.stdout, done.stdout + done.stderr


def test_a_failed_apply_fails_the_pipeline_of_gitlab_and_can_be_resumed() -> None:
    jobs = {name: job for name, job in yaml.safe_load(GITLAB).items() if "script" in job}
    # GitLab's default for `allow_failure` is true for manual jobs
    may_fail = [name for name, job in jobs.items() if job.get("allow_failure", job.get("when") == "manual")]
    assert may_fail == ["resume"]
    assert jobs["resume"]["needs"] == [], "GitLab skips a job that needs a failed one"


@pytest.mark.parametrize(
    ("code", "severity", "fails"), [(0, "ok", False), (4, "warning", False), (4, "critical", True), (2, "", True)]
)
def test_ansible_pull_fails_if_a_person_is_needed(code: int, severity: str, fails: bool) -> None:
    condition = yaml.safe_load((EXAMPLES / "ansible-pull.yml").read_text())[0]["tasks"][0]["failed_when"]
    printed = json.dumps({"ensembles": [{"severity": "ok"}, {"severity": severity}]}) if severity else ""
    jinja = jinja2.Environment()
    jinja.filters["from_json"] = json.loads
    assert jinja.compile_expression(condition)(fleet={"rc": code, "stdout": printed}) is fails


def scripts() -> dict[str, str]:
    """The scripts of all examples that call zkprov."""
    found = {
        f"gitlab {name}": "\n".join(job["script"]) for name, job in yaml.safe_load(GITLAB).items() if "script" in job
    }
    for file in ("github.yml", "github-fleet.yml"):
        for name, job in yaml.safe_load((EXAMPLES / file).read_text())["jobs"].items():
            for number, step in enumerate(job["steps"]):
                assert "continue-on-error" not in {**job, **step}
                found[f"{file} {name} {number}"] = step.get("run", "")
    return {name: script for name, script in found.items() if re.search(r"zkprov \w", script)}


@pytest.mark.parametrize(("name", "script"), scripts().items(), ids=list(scripts()))
def test_no_script_hides_a_failure(name: str, script: str, tmp_path: Path) -> None:
    """With the shell that GitHub uses by default: it ends at a failed command, but has no `pipefail`."""
    (tmp_path / "plan.json").touch()
    environment = {"PATH": f"{tmp_path}:{os.defpath}", "LIMIT": "10m", "GITHUB_OUTPUT": "output"}
    programs = [program for program in ("zkprov", "jq") if f"{program} " in script]
    for failing in programs:
        for program in programs:
            (tmp_path / program).write_text(f"#!/bin/sh\nexit {3 if program == failing else 0}\n")
            (tmp_path / program).chmod(0o755)
        done = subprocess.run(["bash", "-e", "-c", script], cwd=tmp_path, env=environment, check=False)
        assert done.returncode == 3, f"{name} hides the failure of {failing}"


def test_the_projects_workflows_fit_the_schema() -> None:
    command = [sys.executable, "-m", "check_jsonschema", "--builtin-schema", "vendor.github-workflows", *WORKFLOWS]
    done = subprocess.run(command, capture_output=True, text=True, timeout=patient(60), check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def test_only_the_job_that_drafts_a_release_may_write() -> None:
    own_permissions = {}
    for path in WORKFLOWS:
        workflow = yaml.safe_load(path.read_text())
        assert workflow["permissions"] == {"contents": "read"}, path.name
        for name, job in workflow["jobs"].items():
            checkouts = [step for step in job["steps"] if step.get("uses", "").startswith("actions/checkout@")]
            assert all(step["with"]["persist-credentials"] is False for step in checkouts), name
            if "permissions" in job:
                assert not checkouts, f"{name} could run the repository's code with its permissions"
                own_permissions[name] = job["permissions"]
    assert own_permissions == {"draft": {"contents": "write"}}


@pytest.mark.parametrize(
    ("wheel", "sdist", "passes"), [("1.2.3", "1.2.3", True), ("1.2.4.dev0", "1.2.3", False), ("1.2.3", "0.1.0", False)]
)
def test_a_release_must_have_the_version_of_its_tag(wheel: str, sdist: str, passes: bool, tmp_path: Path) -> None:
    steps = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]["build"]["steps"]
    (script,) = (step["run"] for step in steps if step.get("id") == "version")
    (tmp_path / "dist").mkdir()
    (tmp_path / f"dist/zkprov-{wheel}-py3-none-any.whl").touch()
    (tmp_path / f"dist/zkprov-{sdist}.tar.gz").touch()
    environment = {"PATH": os.defpath, "TAG": "v1.2.3"}
    done = subprocess.run(["bash", "-e", "-c", script], cwd=tmp_path, env=environment, check=False)
    assert (done.returncode == 0) is passes
