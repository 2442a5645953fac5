"""Screens for people: everything fits 80 columns, no text is lost, and commands can be copied, whatever the texts are."""

from __future__ import annotations

import calendar
import re
from collections.abc import Callable

import msgspec
import pytest

from tests.support.plans import plan, server
from tests.support.runs import RunStory, finished_run
from tests.support.surveys import FakeSurvey, healthy, outage
from zkprov.checks.health import check_health
from zkprov.engine.journal.events import Event
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.search import ListedRun
from zkprov.model.release.release import TABLE
from zkprov.model.repair.split_brain import SideEvidence, SideSeen, SideServer, Split
from zkprov.model.rules import Rule
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.model.survey.ledger_entries import Retired
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan, Restarted
from zkprov.plan.refusal import Refusal
from zkprov.plan.run_state import State
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind
from zkprov.reports import text
from zkprov.reports.plan.text import show_plan
from zkprov.reports.run.build import run_report
from zkprov.reports.run.listing import show_runs
from zkprov.reports.run.progress import Progress
from zkprov.reports.run.text import show as show_report
from zkprov.reports.status.document import StatusDocument, status_document
from zkprov.reports.status.fleet import fleet_document, seen_row, show_seen
from zkprov.reports.status.text import show_status, unknown_facts
from zkprov.reports.words import command_lines, once_for_all, step_label, wrapped

LONG = "a server of this ensemble has said something that does not fit one line of a narrow terminal, and more"
COMMAND = "zkprov add-node zk7 --season 2m --reason TEXT -i /etc/zookeeper/inventories/production/hosts.yml"
NAMES = r"(zk\d+ )*zk\d+$"
"""Names to copy at the end of a line, which may be longer for them as for a command."""
Screen = Callable[[Callable[[], object]], str]


@pytest.fixture
def screen(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Screen:
    """What a function prints at 80 columns. Fails if a line is longer."""
    monkeypatch.setattr(text, "LOG_WIDTH", 80)

    def printed(show: Callable[[], object]) -> str:
        capsys.readouterr()
        show()
        shown = "".join(capsys.readouterr())
        lines = [line for line in shown.splitlines() if "zkprov " not in line]
        assert [line for line in lines if len(re.sub(NAMES, "", line)) > 80] == [], shown
        return shown

    return printed


def split_plan() -> Plan:
    sides = tuple(
        SideSeen(name, tuple(SideServer(f"zk{i}", f"zk{i}", i, up=True) for i in ids), f"zk{ids[-1]}", 1)
        for name, ids in (("A", (1, 2, 3)), ("B", (4, 5, 6, 7)))
    )
    evidence = (
        SideEvidence("identity", {"A": LONG, "B": "none"}, "A"),
        SideEvidence("servers", {"A": "3 of 3", "B": "4 of 7"}),
    )
    base = plan().base
    fences = tuple(Step(n, StepKind.FENCE, n + 2, f"zk{n + 2}", base, base, 1) for n in range(2, 6))
    steps = (Step(1, StepKind.FREEZE, 0, "", base, base, 1, hosts=("zk1",)), *fences)
    split = Split(sides, "B", "A", evidence, "heal-4f1c00")
    return plan(
        kind=PlanKind.HEAL.value,
        joiners=(),
        steps=(*steps, Step(6, StepKind.CONFIRM, 0, "", base, base, 1)),
        split=split,
    )


def document(made: FakeSurvey) -> StatusDocument:
    return status_document(made.health())


class TestStatus:
    def test_the_details_have_the_configuration_and_every_gate(self, screen: Screen) -> None:
        shown = screen(lambda: show_status(document(healthy(3).running(str(TABLE.best)).spare("zk4", "zk5"))))
        assert shown.splitlines()[:3] == [
            "kafka-zk  SAFE  one leader: zk3",
            "  3 voters, tolerates 1 failure; epoch 7, config 700000012",
            "  3 of 3 members answer; 2 hosts of the inventory are not members",
        ]
        assert all(f"\n{gate.gate} " in shown for gate in healthy(3).health().gates)

    @pytest.mark.parametrize(("days", "is_old"), [(-1, False), (183, False), (184, True)])
    def test_an_old_table_of_releases_adds_only_a_note(self, screen: Screen, days: int, is_old: bool) -> None:
        made = healthy(3).running(str(TABLE.best))
        began = calendar.timegm(TABLE.checked.timetuple()) + days * 86_400
        found = status_document(check_health(msgspec.structs.replace(made.survey, began=began)))
        assert (found.ensemble.verdict, found.next, bool(found.notes)) == ("safe", (), is_old)
        assert ("note  zkprov knows no ZooKeeper release" in screen(lambda: show_status(found))) is is_old

    def test_a_member_with_a_wrong_port_in_the_inventory_counts_once(self, screen: Screen) -> None:
        found = document(healthy(3))
        second = msgspec.structs.replace(found.servers[1], client="10.0.0.2:1999", mode=None, epoch=None, zxid=None)
        second = msgspec.structs.replace(second, config_version=None, history=None)
        head = msgspec.structs.replace(found.ensemble, asked=found.ensemble.asked + 1)
        found = msgspec.structs.replace(found, ensemble=head, servers=[*found.servers, second])
        assert "  3 of 3 members answer" in screen(lambda: show_status(found)).splitlines()

    @pytest.mark.parametrize(
        "made",
        [
            healthy(9, observers=(10, 11)).ledger((1, 2), {3: 100.0}),
            healthy(5).down(1).refusing(2).paused(3),
            healthy(3).telling("srvr", "config", "identity"),
            healthy(3).down(1, 2, 3),
            outage(),
        ],
    )
    def test_status_fits_80_columns(self, screen: Screen, made: FakeSurvey) -> None:
        screen(lambda: show_status(document(made)))

    def test_the_details_have_the_evidence_that_a_summary_leaves_out(self, screen: Screen) -> None:
        shown = " ".join(screen(lambda: show_status(document(healthy(9).down(1, 2, 3, 4)))).split())
        assert "and 1 more; zk4: connection refused" in shown

    def test_the_sides_of_a_split_have_a_line_each(self, screen: Screen) -> None:
        lines = screen(lambda: show_status(document(outage()))).splitlines()
        assert "  zk3  epoch 1, followed by zk1, zk2       static config {1,2,3}" in lines
        assert "  zk7  epoch 1, followed by zk4, zk5, zk6  static config {1,2,3,4,5,6,7}" in lines

    def test_equal_reasons_share_a_line_with_the_servers_named_once(self) -> None:
        made = healthy(3).having(1, mntr=FactOutcome.CLOSED, conf=FactOutcome.CLOSED).having(2, mntr=FactOutcome.CLOSED)
        found = document(made.having(3, disk=FactOutcome.DENIED))
        assert unknown_facts(found) == ["mntr, conf: closed (zk1, zk2)", "disk: denied (zk3)"]

    def test_commands_that_an_admin_server_lacks_share_a_line(self) -> None:
        lacking = {
            name: Fact(name, FactOutcome.CLOSED, detail=f"Unknown command: {name}") for name in ("zabstate", "leader")
        }
        (line,) = unknown_facts(document(healthy(3).having(2, **lacking)))
        assert line.startswith("AdminServer of zk2 (zabstate, leader): Unknown command")

    def test_a_quorum_that_does_not_answer_in_time_is_not_called_lost(self, screen: Screen) -> None:
        frozen = screen(lambda: show_status(document(healthy(3).paused(1, 2))))
        assert "  3 voters, no quorum seen" in frozen and "no answer from 2 of 3 servers in " in frozen
        assert "zk1, zk2 may hang or be cut off: look at their processes" in " ".join(frozen.split())
        assert "3 voters, no client can write" in screen(
            lambda: show_status(document(healthy(3).down(1, 2).looking(3)))
        )

    def test_unasked_questions_and_silent_servers_are_not_listed_as_unknown(self) -> None:
        found = document(healthy(3).telling(*("srvr", "mntr", "conf", "cons", "config", "identity")).down(2))
        assert unknown_facts(found) == []


class TestPlan:
    def test_plan_lists_the_steps_of_a_change(self, screen: Screen) -> None:
        shown = screen(lambda: show_plan(plan(notes=(LONG,), missing=(LONG,))))
        assert shown.startswith("Plan 4f1c00 on kafka: add zk4 (leader zk3, config 100000000)\n")
        assert all(title in shown for title in ("members after", "proof", "tolerates", "1 failure"))

    def test_plan_of_a_repair_says_that_there_is_no_leader(self, screen: Screen) -> None:
        made = split_plan()
        sides = tuple(msgspec.structs.replace(side, leader="") for side in made.split.sides)
        made = msgspec.structs.replace(made, split=msgspec.structs.replace(made.split, sides=sides))
        assert "keep side B (no leader)" in screen(lambda: show_plan(made))

    def test_a_rolling_restart_says_once_what_is_tolerated(self, screen: Screen) -> None:
        """The column would have the state after each step, but the one during it counts."""
        three = plan().base.at_version(0)
        steps = (Step(1, StepKind.RESTART, 1, "zk1", three, three, 1, plan().steps[0].proofs),)
        restarted = (Restarted("zk1", server(1), up=True),)
        restart = plan(kind=PlanKind.RESTART.value, joiners=(), restarted=restarted, steps=steps)
        shown = screen(lambda: show_plan(restart))
        assert "weakest  the ensemble tolerates no failure during step 1 (restart zk1)" in shown
        assert shown.count("tolerates") == 1 and "1 failure" not in shown
        assert "members after" in shown and "proof" in shown

    def test_a_repair_names_the_sides_and_all_steps(self, screen: Screen) -> None:
        shown = screen(lambda: show_plan(split_plan()))
        assert "keep side B (leader zk7), fence side A (leader zk3)" in shown and "zk4 zk5 zk6 zk7" in shown
        assert "\n2-5  " in shown and "zk4, zk5, zk6, zk7" in shown and "\n6 " in shown
        assert "The evidence favours side A. Side B is kept because you chose it." in shown


class TestRun:
    def test_progress_prints_each_step_as_it_ends(self, screen: Screen) -> None:
        progress = Progress()
        told = finished_run().step_begun(4).say("step.failed", step="settle 4", gate="members answer", why=LONG)
        told.step_begun(1).say("step.failed", step="start 4", gate="", why=LONG)
        lines = screen(lambda: list(map(progress, told.events))).splitlines()
        assert lines[0].split() == ["#", "step", "took", "write", "pause", "result"]
        assert lines[3].split() == ["3", "make", "zk4", "a", "voter", "1.25", "s", "483", "ms", "voting"]
        assert lines[5].split(maxsplit=3) == ["4", "wait", "FAILED", "check `members answer`"]
        assert " ".join(lines[6:]).split() == ["1", "start", "zk4", "FAILED"]

    @pytest.mark.parametrize("details", [True, False])
    def test_a_failed_run_reports_its_write_pause(self, screen: Screen, details: bool) -> None:
        failed = Result("r", State.UNDONE, 4, "Stopped.", longest_pause_s=65.0)
        assert "writes  paused for 65.0 s" in screen(lambda: text.show_result(failed, details=details))

    def test_result_fits_the_screen(self, screen: Screen) -> None:
        done = Result("r", State.DONE, 0, "Done: {1,2,3}.", stands="members {1,2,3}", longest_pause_s=0.378)
        assert screen(lambda: text.show_result(done)) == "Done: {1,2,3}. Longest write pause: 378 ms.\n"
        failed = Result("r", State.UNDONE, 4, LONG, (LONG,), LONG, "members {1,2,3}", (COMMAND, "zkprov status"))
        lines = screen(lambda: text.show_result(failed)).splitlines()
        assert (
            "now     members {1,2,3}" in lines
            and f"next    {COMMAND}" in lines
            and lines[-1] == "        zkprov status"
        )

    def test_a_report_keeps_paths_whole(self, screen: Screen) -> None:
        path = "/var/lib/zookeeper/ensembles/production/kafka/zk5/data.set-aside-f2d434"
        told = RunStory(of=split_plan()).begin().step_begun(1).gates().step_done(f"moved to {path}")
        told.step_begun(2).gates().step_done("short")
        shown = screen(lambda: show_report(run_report(told.record(State.STOPPED, 2), told.events, "/var/journal.db")))
        assert f"{path}\n" in shown and "see below\n" in shown and "  short\n" in shown

    def test_reports_and_the_list_of_runs_fit_the_screen(self, screen: Screen) -> None:
        told = RunStory(of=split_plan()).begin()
        for number in range(1, 6):
            told.step_begun(number).gates().step_done(LONG)
        told.step_begun(6).say("step.failed", step="confirm", gate="", why=LONG)
        told.ended(State.STOPPED, 7, LONG, evidence=[LONG], stands=LONG, next=[COMMAND])
        shown = screen(lambda: show_report(run_report(told.record(State.STOPPED, 6), told.events, "/var/journal.db")))
        assert "FAILED" in shown and "write pause" in shown and f"next      {COMMAND}\n" in shown
        runs = [told.record(State.STOPPED, 6), finished_run().record()]
        listed = screen(lambda: show_runs([ListedRun(**msgspec.structs.asdict(run)) for run in runs]))
        assert all(word in listed for word in ("zk1", "zk7", "stopped", "6/6", "done", "you@here"))


def test_output_for_many_ensembles_fits_the_screen(screen: Screen) -> None:
    rows = [seen_row(document(made), strict=False) for made in (healthy(3), healthy(3).down(2), outage())]
    shown = screen(lambda: show_seen(fleet_document("fleet.yml", rows, [], 1.0)))
    assert "tolerates" in shown and "no failure" in shown and "zkprov check -i fleet.yml -E kafka-zk\n" in shown


def test_a_refusal_keeps_commands_whole(screen: Screen) -> None:
    refused = Refusal(
        "R2", LONG, (LONG,), ((COMMAND, "a shorter newcomer period"), ("zkprov status", "shows all servers"))
    )
    lines = screen(lambda: text.show_refusal(refused)).splitlines()
    assert lines[-3:] == [f"next  {COMMAND}", "          # a shorter newcomer period", lines[-1]]
    assert lines[-1].split() == ["zkprov", "status", "#", "shows", "all", "servers"]


def test_a_table_loses_no_text(screen: Screen) -> None:
    cells = [LONG, "x" * 90, "1", LONG]
    shown = screen(lambda: text.table(text.console(), ["one", "two", "#", "four"], [cells]))
    letters = "".join(shown.split())
    assert sum(letters.count(c) for c in "xz") >= 90 and "Traceback" not in shown
    assert all(shown.count(word) >= 2 for word in LONG.split())


def test_commands_within_sentences_are_not_broken() -> None:
    told = f"after the reason is gone, on this machine or on any other one: {COMMAND}, or zkprov abort"
    lines = wrapped(told, 40, "next  ")
    assert any(COMMAND in line for line in lines) and "zkprov abort" in lines[-1]
    assert lines[0].startswith("next  after") and all(line.startswith("      ") for line in lines[1:])
    assert command_lines("zkprov status", "shows all", 80, "next  ", 20) == ["next  zkprov status         # shows all"]


@pytest.mark.parametrize(
    ("name", "host", "label"),
    [
        ("admit 4", "zk4", "add zk4"),
        ("settle 4", "zk5", "wait"),
        ("fence zk4", "zk4", "fence zk4"),
        ("lay-out 3.9.5", "", "install 3.9.5"),
        ("remove 4", "", "remove 4"),
        ("retire 4", "", "record disk 4"),
        ("confirm", "", "confirm"),
    ],
)
def test_steps_have_short_names(name: str, host: str, label: str) -> None:
    assert step_label(name, host) == label


@pytest.mark.parametrize("host", ["zk4", "zk-zookeeper-3", "zookeeper-4.kafka.production.example.org"])
def test_the_columns_of_steps_stay_below_their_titles(screen: Screen, host: str) -> None:
    begun = {"step": "promote 4", "title": "promote", "host": host}
    done = {"step": "promote 4", "took_s": 1.25, "longest_pause_s": 0.483, "said": "voting"}
    events = [
        Event("2026-12-22T05:00:00Z", "4f1c00", 1, kind, evidence)
        for kind, evidence in (("step.begun", begun), ("step.done", done))
    ]
    progress = Progress()
    titles, *rows = screen(lambda: list(map(progress, events))).splitlines()
    assert rows[0].startswith(f"1  make {host} a voter")
    assert rows[-1].index("voting") == titles.index("result")
    assert rows[-1].index("483 ms  ") + len("483 ms") == titles.index("pause") + len("pause")


def test_an_event_without_its_host_is_shown_too(screen: Screen) -> None:
    event = Event("2026-12-22T05:00:00Z", "4f1c00", 1, "step.done", {"step": "promote 4"})
    full = msgspec.structs.replace(event, evidence={**event.evidence, "took_s": 1, "longest_pause_s": 0, "said": "ok"})
    assert "make 4 a voter" in screen(lambda: Progress()(full))


def test_status_says_what_a_recovery_has_retired(screen: Screen) -> None:
    retired = (
        Retired(2, "zk2", None, 0, "/data.recovered-1", "wiped"),
        Retired(3, "zk3", None, 0, fate="wiped"),
        Retired(4, "zk4", None, 0, fate="wiped"),
    )
    shown = screen(lambda: show_status(document(healthy(3).ledger((1, 2, 3), retired=retired))))
    assert "retired  the former data of zk2 (id 2), moved to /data.recovered-1" in shown
    assert "retired  the former disk of zk3 (id 3), wiped" in shown
    assert "retired  zk4 (id 4), wiped" in shown


def test_a_refusal_has_one_line_for_all_servers_with_the_same_fact(screen: Screen) -> None:
    evidence = ("zk1: no route", "zk1: no name", "zk2: no route", "all else is fine")
    shown = screen(lambda: text.show_refusal(Refusal(Rule.NONE, "no", evidence)))
    assert shown.splitlines()[1:] == ["  zk1, zk2: no route", "  zk1: no name", "  all else is fine"]


def test_lines_to_copy_stay_below_their_server() -> None:
    lines = ["zk1: write this", "  myid=1", "zk2: write this", "  myid=2"]
    assert once_for_all(lines) == lines
