"""The CI files in examples/ and .github/ against the schemas that GitHub and GitLab publish."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path

import jinja2
import pytest
import yaml

from tests.pace import patient

ROOT = Path(__file__).resolve().parents[3]
EXAMPLES = ROOT / "examples"
WORKFLOWS = sorted((ROOT / ".github/workflows").iterdir())
assert WORKFLOWS
GITHUB, GITLAB = ((EXAMPLES / name).read_text() for name in ("github.yml", "gitlab.yml"))
SCHEMAS = {"vendor.github-workflows": GITHUB, "vendor.gitlab-ci": GITLAB}


def linted(text: str, schema: str, folder: Path) -> subprocess.CompletedProcess[str]:
    """By the schemas that lie in the installed package: nothing is fetched."""
    file = folder / "it.yml"
    file.write_text(text)
    command = [sys.executable, "-m", "check_jsonschema", "--builtin-schema", schema, str(file)]
    return subprocess.run(command, capture_output=True, text=True, timeout=patient(60), check=False)


@pytest.mark.parametrize("schema", SCHEMAS)
def test_the_examples_fit_their_schemas(schema: str, tmp_path: Path) -> None:
    done = linted(SCHEMAS[schema], schema, tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("schema", "there", "instead"),
    [("vendor.github-workflows", "timeout-minutes: 10\n", "timeout_minutes: 10\n"),
     ("vendor.gitlab-ci", "when: manual\n", "when: by hand\n")],
)  # fmt: skip
def test_a_mistake_in_an_example_is_found(schema: str, there: str, instead: str, tmp_path: Path) -> None:
    text = SCHEMAS[schema]
    assert there in text
    done = linted(text.replace(there, instead), schema, tmp_path)
    assert done.returncode == 1 and "Schema validation errors" in done.stdout, done.stdout + done.stderr


def test_a_failed_apply_fails_the_pipeline_of_gitlab_and_can_be_resumed() -> None:
    jobs = {name: job for name, job in yaml.safe_load(GITLAB).items() if "script" in job}
    # GitLab's default for `allow_failure` is true for manual jobs
    may_fail = [name for name, job in jobs.items() if job.get("allow_failure", job.get("when") == "manual")]
    assert may_fail == ["resume", "abort"]
    for name in may_fail:
        assert jobs[name]["needs"] == [], "GitLab skips a job that needs a failed one"
        assert jobs[name]["environment"] == jobs["apply"]["environment"]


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
    return {name: script for name, script in found.items() if re.search(r"zkprov [\w$]", script)}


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


STOPS_AT_A_SIGNAL = """#!/bin/sh
trap 'trap "" INT TERM; echo Stopped; exit 7' INT TERM
echo "$1 $PPID"
for _ in $(seq 600); do sleep 0.1; done
"""


@pytest.mark.parametrize(("job", "command"), [("apply", "apply"), ("resume", "resume"), ("unfinished", "abort")])
def test_cancelling_a_job_of_github_stops_zkprov(job: str, command: str, tmp_path: Path) -> None:
    """The runner sends SIGINT only to the shell of the step."""
    jobs = yaml.safe_load(GITHUB)["jobs"]
    assert jobs[job]["environment"] == "zookeeper", "each of these jobs needs an approval"
    (script,) = (step["run"] for step in jobs[job]["steps"] if "$LIMIT" in step.get("run", ""))
    (tmp_path / "zkprov").write_text(STOPS_AT_A_SIGNAL)
    (tmp_path / "zkprov").chmod(0o755)
    environment = {"PATH": f"{tmp_path}:{os.defpath}", "LIMIT": "10m", "GITHUB_OUTPUT": "output", "CHANGE": "abort"}
    # a test that runs in the background inherits an ignored SIGINT, which bash cannot trap
    shell = ["env", "--default-signal=INT", "bash", "-e", "-c", script]
    with subprocess.Popen(shell, cwd=tmp_path, env=environment, stdout=subprocess.PIPE, text=True) as step:
        assert step.stdout is not None
        called, parent = step.stdout.readline().split()
        assert called == command
        _wait_until_ready(int(parent))
        _wait_until_ready(step.pid)
        step.send_signal(signal.SIGINT)
        assert (step.stdout.read(), step.wait()) == ("Stopped\n", 7)
    if job == "apply":
        assert (tmp_path / "output").read_text() == "code=7\n"


def _wait_until_ready(pid: int) -> None:
    """Wait until the process catches SIGTERM and sleeps. `timeout` loses a signal that comes while it starts its child."""
    deadline = time.monotonic() + patient(10)
    while time.monotonic() < deadline:
        status = Path(f"/proc/{pid}/status").read_text()
        caught = int(status.partition("SigCgt:")[2].split()[0], 16)
        if "(sleeping)" in status and caught & 1 << (signal.SIGTERM - 1):
            return
        time.sleep(0.01)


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
