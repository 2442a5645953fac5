"""Each format of a report has the facts of its JSON document, and those are true whichever machine has done the steps."""

from __future__ import annotations

import pytest

from tests.simulation.explore.changes import CHANGES
from tests.simulation.support.facts import lacking, words_of_html, words_of_markdown
from tests.simulation.support.scene import Scene
from zkprov.engine.journal.event_kinds import ClientWarning
from zkprov.reports.run.build import INCOMPLETE
from zkprov.reports.run.document import Ending, RunReport
from zkprov.reports.run.html import page

ADD = ("healthy 3", "spare zk4", "add zk4")
KILLED = (*ADD, "before step 3: kill", "wait 30s")
ENDINGS = {
    "killed": KILLED,
    "resumed": (*KILLED, "resume"),
    "aborted": (*KILLED, "abort"),
    "undone": ("healthy 3", "spare zk4", "break start zk4", "add zk4"),
    "stopped": ("healthy 4", "client app knows zk1", "remove zk1"),
    "client lost": ("healthy 4", "client app knows zk1", "remove zk1 --accept stranded-clients --reason test"),
    "override": ("healthy 3", "remove zk1 --override R4 --reason 'ticket 7'"),
}
RUNS = {change.name: (*change.before, change.command) for change in CHANGES} | ENDINGS


def report_of(scene: Scene, where: str = "") -> RunReport:
    outcome = scene.play(f"{where} zkprov report last --output json".strip())
    (report,) = (value for value in outcome.shown if isinstance(value, RunReport))
    return report


def facts_of(report: RunReport) -> list[str]:
    last = report.last
    result = [last.undone, last.stands, *(last.evidence if last.exit_code else ())] if last else []
    warnings = [happening.what for happening in report.happenings if happening.kind == ClientWarning.kind()]
    people = [report.planned_by, *report.carried_out_by]
    plan = [report.title[1:], report.list_before, report.list_after, report.weakest, report.reason]
    notes = [*report.notes, *report.warnings]
    return [report.verdict, *plan, *report.differences, *notes, *people, *warnings, *result]


def check_formats(scene: Scene, where: str = "") -> RunReport:
    report = report_of(scene, where)
    facts = facts_of(report)
    steps = [text for step in report.steps for text in (step.title, step.said)]
    command = f"{where} zkprov report last".strip()
    text = scene.play(command).text
    assert lacking(facts, text) == []
    assert text.count("not reached") == sum(step.ending is Ending.NOT_REACHED for step in report.steps)
    assert lacking([*facts, *steps], words_of_markdown(scene.play(f"{command} --md").text)) == []
    assert lacking([*facts, *steps], words_of_html(page(report))) == []
    return report


@pytest.mark.parametrize("name", RUNS)
def test_formats_have_the_same_facts(name):
    report = check_formats(Scene(*RUNS[name], checked=False))
    assert INCOMPLETE not in report.notes
    assert all(step.tries[-1].ending is step.ending for step in report.steps if step.ending is Ending.DONE)


def test_run_that_another_machine_has_begun():
    scene = Scene(*KILLED, "elsewhere resume RUN")
    report = check_formats(scene, "elsewhere")
    assert [step.ending for step in report.steps] == [Ending.DONE] * 4
    assert "all 4 steps; in this journal:" in report.verdict and INCOMPLETE in report.notes


def test_run_that_another_machine_has_aborted():
    report = check_formats(Scene(*KILLED, "elsewhere abort RUN"), "elsewhere")
    assert [step.ending for step in report.steps[:3]] == [Ending.DONE, Ending.CUT_OFF, Ending.NOT_REACHED]
    assert "1 of 4 steps were done" in report.verdict and INCOMPLETE in report.notes


def test_run_that_another_machine_has_finished():
    report = check_formats(Scene(*KILLED, "elsewhere resume RUN", "resume"))
    assert report.done == 4 and INCOMPLETE in report.notes


def test_title_of_a_sync_names_its_change():
    report = report_of(Scene("healthy 3", "release 3.8.6", "edit all release=3.9.5", "sync --soak 1s"))
    assert report.title == "upgrade zk1, zk2, zk3: 3.8.6 → 3.9.5"


def test_a_warning_of_the_plan_is_not_labelled_as_a_note():
    words = " ".join(Scene("healthy 3", "spare zk4", "add zk4").play("zkprov report last").text.split())
    assert "warning 4 voters" in words and "warning: " not in words


def test_gates_have_the_names_that_check_shows():
    scene = Scene("healthy 3", "restart")
    for text in (scene.play("zkprov report last --md").text, page(report_of(scene))):
        assert "outside servers" in text and "no rogue" not in text
