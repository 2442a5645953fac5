"""The life of an ensemble, by the zkprov commands of the pipelines in `examples/`. Each job begins without a journal.

`tests/unit/project/test_pipelines.py` tests the rest of these jobs, and `tests/hosts/test_pipelines.py` runs them on hosts.
"""

from __future__ import annotations

import json
import re
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml
from kazoo.security import READ_ACL_UNSAFE

from tests.simulation.edges.client import SimulatedClient
from tests.simulation.language.script import Operator
from tests.simulation.support.journal import JournalFile
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.process import Process
from tests.simulation.support.scene import Scene
from tests.simulation.world.tree import CONFIG
from zkprov.model.exit_codes import HAS_CHANGES, ExitCode
from zkprov.model.inventory.hosts import FORMER_SUPER_PASSWORD, SUPER_PASSWORD

EXAMPLES = Path(__file__).parents[3] / "examples"
COMMAND = re.compile(r"\bzkprov ((?:plan|show|apply|resume|abort|report)\b[^>;\n]*)")
SYNC_OPTIONS = "--settle 1s --soak 1s"
PLAN_ID = '"$(jq -r .plan.id plan.json)"'
OLD = "3.8.6"
NEW = "3.9.5"


def commands_of_github() -> dict[str, list[str]]:
    """Job → the arguments of its zkprov commands."""
    jobs = yaml.safe_load((EXAMPLES / "github.yml").read_text())["jobs"]
    scripts = {name: "\n".join(step.get("run", "") for step in job["steps"]) for name, job in jobs.items()}
    found = {name: COMMAND.findall(script) for name, script in scripts.items()}
    show, plan = found["plan"]
    resume, *apply = found["apply"]
    *_resumes, abort, report = found["finish"]
    found["abort"] = [abort, report]
    # only a second attempt of the job `apply` has the step that resumes
    return found | {"comment": [plan], "plan": [show, plan], "apply": apply, "resume": [resume, *apply]}


def commands_of_gitlab() -> dict[str, list[str]]:
    """Job → the arguments of its zkprov commands."""
    jobs = yaml.safe_load((EXAMPLES / "gitlab.yml").read_text())
    found = {}
    for name in ("comment", "plan", "apply", "resume", "abort", "drift"):
        job = jobs.get(jobs[name].get("extends"), {}) | jobs[name]
        found[name] = COMMAND.findall("\n".join([*job["script"], *job.get("after_script", ())]))
    return found


class Pipeline:
    """Runs the jobs on a simulated ensemble. Their files are in the working directory."""

    def __init__(self, commands: dict[str, list[str]], *setup: str) -> None:
        self.scene = Scene(*setup)
        self._commands = commands

    @property
    def plan_id(self) -> str:
        return json.loads(Path("plan.json").read_text())["plan"]["id"]

    def run_job(self, name: str, *triggers: str) -> CommandOutcome:
        """Returns the outcome of the first command, to which the `triggers` belong. All later commands must succeed."""
        self.scene.stage.journals[Operator.HERE] = JournalFile()
        for artifact in (Path("run/report.html"), Path("junit.xml")):
            artifact.unlink(missing_ok=True)
        first, *later = self._commands[name]
        outcome = self.run(first, *triggers)
        for command in later:
            assert self.run(command).exit_code == 0, self.scene.last
        return outcome

    def run(self, command: str, *triggers: str) -> CommandOutcome:
        if PLAN_ID in command:
            command = command.replace(PLAN_ID, self.plan_id)
        # a scene would keep a file with the bare name in memory
        command = command.replace("plan.json", "./plan.json").replace("$SYNC_OPTIONS", SYNC_OPTIONS)
        return self.scene.play(f"zkprov {command}", *triggers)

    def review(self, *shown: str) -> None:
        """Saves a plan. The comment, and the log of the job after the merge, must have its id and the `shown` words."""
        comment = self.run_job("comment")
        show, _ = self._commands["plan"]
        for outcome in (comment, self.run(show)):
            assert outcome.exit_code == 0, outcome
            assert all(word in outcome.text for word in (self.plan_id, *shown)), outcome

    def change(self, *shown: str, cancel_at: str = "") -> None:
        """Takes the edited inventory from the review to the next search for drift. `cancel_at`: a point of the run."""
        assert self.run_job("drift").exit_code == HAS_CHANGES, self.scene.last
        self.review(*shown)
        if cancel_at:
            self.cancel_apply(cancel_at)
        done = self.run_job("resume" if cancel_at else "apply")
        assert done.exit_code == 0 and done.result.run == self.plan_id, done
        self.assert_report_is_kept()
        self.assert_in_sync()

    def create_three(self) -> None:
        self.change("zk1", "zk2", "zk3")
        self.close_config()

    def close_config(self) -> None:
        """As on real servers. While any client may write this znode, a job without a journal trusts no run in the ledger."""
        client = SimulatedClient(Process(self.scene.world), [self.scene["zk1"].host.client])
        assert client.connected
        client.set_acls_async(CONFIG, READ_ACL_UNSAFE).get()
        client.session.close()

    def cancel_apply(self, point: str) -> None:
        cancelled = self.run_job("apply", f"at {point}: interrupt")
        assert cancelled.exit_code == ExitCode.INTERRUPTED and "zkprov resume" in cancelled.text, cancelled
        self.assert_report_is_kept()

    def assert_report_is_kept(self) -> None:
        assert self.plan_id in Path("run/report.html").read_text()
        if "--junit" in self._commands["apply"][0]:
            assert ElementTree.parse("junit.xml").findall(".//testcase")

    def assert_in_sync(self) -> None:
        drift = self.run_job("drift")
        assert drift.exit_code == 0 and "in sync" in drift.text, drift
        self.scene.play("show differences")
        assert self.scene.summary == "differences: none"
        assert not self.scene.fenced


@pytest.fixture(params=[commands_of_github, commands_of_gitlab], ids=["github", "gitlab"])
def commands(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, list[str]]:
    monkeypatch.chdir(tmp_path)
    # zkprov creates this folder for a journal that is not simulated
    Path("run").mkdir()
    return request.param()


@pytest.mark.slow
def test_commits_take_an_ensemble_through_its_life(commands: dict[str, list[str]]) -> None:
    pipeline = Pipeline(commands, "empty 8", f"release {OLD}", "unlist zk4, zk5, zk6, zk7, zk8")
    scene = pipeline.scene
    pipeline.create_three()
    assert scene.stage.members() == "{1,2,3}"

    scene.play("present zk4, zk5")
    pipeline.change("zk4", "zk5", cancel_at="after start zk4")
    assert scene.stage.members() == "{1,2,3,4,5}"

    scene.play(f"edit all release={NEW} settings.maxClientCnxns=123")
    pipeline.change(NEW, "maxClientCnxns", "123", cancel_at="after stop zk2")
    assert scene.releases == [NEW] * 5 + [""] * 3

    scene.play("present zk6, zk7, zk8", "absent zk1, zk2, zk3, zk4, zk5")
    pipeline.change(*scene.world.machines)
    assert scene.stage.members() == "{6,7,8}"
    assert scene.releases == [""] * 5 + [NEW] * 3


def test_a_later_merge_makes_the_plan_stale_and_a_new_plan_is_applied(commands: dict[str, list[str]]) -> None:
    pipeline = Pipeline(commands, "healthy 3", "edit all settings.maxClientCnxns=123")
    pipeline.review("123")
    pipeline.scene.play("edit all settings.maxClientCnxns=456")
    apply, _report = commands["apply"]
    assert pipeline.run(apply).exit_code == ExitCode.STALE_PLAN
    assert not pipeline.scene.acts

    _show, plan = commands["plan"]
    assert pipeline.run(plan).exit_code == 0
    assert pipeline.run_job("apply").exit_code == 0
    pipeline.assert_in_sync()


@pytest.mark.guard
def test_a_cancelled_change_is_aborted_by_another_job(commands: dict[str, list[str]]) -> None:
    pipeline = Pipeline(commands, "empty 5", "unlist zk4, zk5")
    pipeline.create_three()
    pipeline.scene.play("present zk4, zk5")
    pipeline.review()
    pipeline.cancel_apply("after start zk4")
    assert pipeline.run_job("drift").exit_code == ExitCode.BUSY

    aborted = pipeline.run_job("abort")
    assert aborted.exit_code == 0, aborted
    pipeline.assert_report_is_kept()
    assert pipeline.scene.stage.members() == "{1,2,3}" and not pipeline.scene.fenced
    assert pipeline.run_job("drift").exit_code == HAS_CHANGES


def test_a_rotation_is_cancelled_and_resumed(commands: dict[str, list[str]], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(SUPER_PASSWORD, "former")
    pipeline = Pipeline(commands, "healthy 3", "sync")
    pipeline.close_config()
    monkeypatch.setenv(SUPER_PASSWORD, "new")
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, "former")
    pipeline.change("revoke", cancel_at="event step.done #2")
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, "")  # what GitHub makes of a deleted secret
    pipeline.assert_in_sync()
