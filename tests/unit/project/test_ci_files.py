"""The CI files in examples/ and .github/ against the schemas that GitHub and GitLab publish."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tomllib
from pathlib import Path

import jinja2
import pytest
import yaml

from tests.support.pace import patient
from tests.support.pipelines import github, gitlab

pytestmark = pytest.mark.programs

ROOT = Path(__file__).resolve().parents[3]
EXAMPLES = ROOT / "examples"
WORKFLOWS = sorted((ROOT / ".github/workflows").iterdir())
assert WORKFLOWS
GITHUB = (EXAMPLES / "github.yml").read_text()
# GitLab's schema does not check hidden jobs, so their keys are checked in the jobs that extend them.
WHOLE_GITLAB_JOBS = yaml.safe_dump(gitlab.JOBS)
SCHEMAS = {"vendor.github-workflows": GITHUB, "vendor.gitlab-ci": WHOLE_GITLAB_JOBS}
SCHEMA_OF_EXAMPLE = {
    "github.yml": "vendor.github-workflows",
    "github-fleet.yml": "vendor.github-workflows",
    "github-action.yml": "vendor.github-actions",
    "gitlab.yml": "vendor.gitlab-ci",
}


def linted(text: str, schema: str, folder: Path) -> subprocess.CompletedProcess[str]:
    """By the schemas that lie in the installed package: nothing is fetched."""
    file = folder / "it.yml"
    file.write_text(text)
    command = [sys.executable, "-m", "check_jsonschema", "--builtin-schema", schema, str(file)]
    return subprocess.run(command, capture_output=True, text=True, timeout=patient(60), check=False)


@pytest.mark.parametrize(("name", "schema"), SCHEMA_OF_EXAMPLE.items())
def test_the_examples_fit_their_schemas(name: str, schema: str, tmp_path: Path) -> None:
    done = linted((EXAMPLES / name).read_text(), schema, tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_inherited_keys_of_gitlab_fit_the_schema(tmp_path: Path) -> None:
    done = linted(WHOLE_GITLAB_JOBS, "vendor.gitlab-ci", tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.parametrize(
    ("schema", "there", "instead"),
    [("vendor.github-workflows", "    runs-on:", "    runs_on:"),
     ("vendor.gitlab-ci", "when: manual\n", "when: by hand\n")],
)  # fmt: skip
def test_a_mistake_in_an_example_is_found(schema: str, there: str, instead: str, tmp_path: Path) -> None:
    text = SCHEMAS[schema]
    assert there in text
    done = linted(text.replace(there, instead), schema, tmp_path)
    assert done.returncode == 1 and "Schema validation errors" in done.stdout, done.stdout + done.stderr


@pytest.mark.slow
@pytest.mark.parametrize("has_files", [True, False])
@pytest.mark.parametrize("shell", ["before_script", "after_script"])
def test_gitlab_reads_the_settings_in_a_checkout_that_all_may_write(
    tmp_path: Path, shell: str, has_files: bool
) -> None:
    tmp_path.chmod(0o777)
    if has_files:
        (tmp_path / "zkprov.toml").write_text('inventory = "from_toml"')
        (tmp_path / "ansible.cfg").write_text("[defaults]\nremote_user = from_cfg")
    exports = [line for line in gitlab.JOBS["apply"][shell] if "export" in line]
    script = "\n".join([*exports, "zkprov config", "ansible-config dump --only-changed"])
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("ZKPROV", "ANSIBLE"))}
    environment["PIPX_BIN_DIR"] = str(Path(sys.executable).parent)
    output = subprocess.check_output(["bash", "-ec", script], cwd=tmp_path, env=environment, text=True)
    assert ("from_toml" in output, "from_cfg" in output) == (has_files, has_files)


@pytest.mark.parametrize("name", ["github.yml", "gitlab.yml"])
def test_a_pipeline_names_the_python_that_zkprov_needs(name: str) -> None:
    least = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["requires-python"].removeprefix(">=")
    assert f"Python {least} or later" in (EXAMPLES / name).read_text()


def test_a_failed_apply_fails_the_pipeline_of_gitlab_and_can_be_resumed() -> None:
    jobs = gitlab.JOBS
    # GitLab's default for `allow_failure` is true for manual jobs
    may_fail = [name for name, job in jobs.items() if job.get("allow_failure", job.get("when") == "manual")]
    assert may_fail == ["resume", "resume-and-cut-off-stranded-clients", "abort"]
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


def test_the_examples_let_the_user_pin_a_version() -> None:
    """Without a pin, `plan` and `apply` could run different versions. `tests/real/test_installed.py` runs that line."""
    pins = {pin for path in EXAMPLES.rglob("*.yml") for pin in re.findall(r"zkprov\.git([^']*)'", path.read_text())}
    assert pins == {"@VERSION"}


def test_each_job_that_changes_the_ensemble_needs_an_approval() -> None:
    changes = re.compile(r"zkprov (apply|resume|abort|sync)\b")
    changing = {name: job for name, job in github.WORKFLOW["jobs"].items() if changes.search(json.dumps(job))}
    assert {name: job["environment"] for name, job in changing.items()} == {"apply": "zookeeper", "finish": "zookeeper"}

    changing = {name: job for name, job in gitlab.JOBS.items() if changes.search(json.dumps(job))}
    assert list(changing) == ["apply", "resume", "resume-and-cut-off-stranded-clients", "abort"]
    assert all((job["environment"], job["when"]) == ("zookeeper", "manual") for job in changing.values())


def test_no_trigger_of_github_gives_secrets_to_a_fork() -> None:
    # YAML reads the key `on` as true
    assert set(github.WORKFLOW[True]) == {"pull_request", "push", "schedule", "workflow_dispatch"}


@pytest.mark.parametrize("failing", ["zkprov", "jq"])
def test_the_fleet_example_hides_no_failure(failing: str, tmp_path: Path) -> None:
    """With the shell that GitHub uses by default: it ends at a failed command, but has no `pipefail`."""
    for program in ("zkprov", "jq"):
        (tmp_path / program).write_text(f"#!/bin/sh\nexit {3 if program == failing else 0}\n")
        (tmp_path / program).chmod(0o755)
    jobs = yaml.safe_load((EXAMPLES / "github-fleet.yml").read_text())["jobs"]
    scripts = [step["run"] for job in jobs.values() for step in job["steps"] if f"{failing} " in step.get("run", "")]
    assert scripts
    environment = {"PATH": f"{tmp_path}:{os.defpath}", "GITHUB_OUTPUT": "output"}
    for script in scripts:
        assert subprocess.run(["bash", "-e", "-c", script], cwd=tmp_path, env=environment, check=False).returncode == 3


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
