"""`zkprov report`: the page needs no other files or scripts, suits screen readers, and escapes all texts from events."""

from __future__ import annotations

import itertools
import json
import re
import resource
import subprocess
import sys
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner, Result

from tests.support.plans import plan
from tests.support.runs import RunStory, finished_run
from zkprov.cli import zkprov
from zkprov.engine.journal.store import Journal, Run
from zkprov.model.errors import BadInput
from zkprov.plan.plan import Options
from zkprov.plan.run_state import State
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind
from zkprov.reports.run.build import run_report
from zkprov.reports.run.html import MOST_ROWS, page

EVIL = '<script>alert(1)</script><img src=x onerror=alert(2)>\'" style="&amp;]]>--><!-- $x^2$ {{ 7*7 }} \u202e\x1b[31m\x00\nhttp://evil.example/'
LIMIT_BYTES = 2_000_000
VOID = {"meta", "br", "hr", "img", "link", "input"}


class Page(HTMLParser):
    """Elements in order with their attributes; fails on one that is closed in the wrong place."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.elements: list[tuple[str, dict[str, str | None]]] = []
        self.texts: list[str] = []
        self._open: list[str] = []
        self.feed(text)
        self.close()
        assert self._open == []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, dict(attrs)))
        if tag not in VOID:
            self._open.append(tag)

    def handle_startendtag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.elements.append((tag, dict(attrs)))

    def handle_endtag(self, tag: str) -> None:
        assert self._open.pop() == tag

    def handle_data(self, data: str) -> None:
        if self._open and self._open[-1] not in ("style", "script"):
            self.texts.append(data)

    def all(self, tag: str) -> list[dict[str, str | None]]:
        return [attributes for name, attributes in self.elements if name == tag]

    @property
    def text(self) -> str:
        return " ".join(" ".join(self.texts).split())


def made(told: RunStory, state: State = State.DONE, **changed: object) -> str:
    return page(run_report(told.record(state, **changed), told.events, "journal.db"))


def hostile() -> RunStory:
    options = Options(overrides={"R4": EVIL}, reason=EVIL)
    told = (
        RunStory(of=plan(ensemble=EVIL, made_by=EVIL, notes=(EVIL,), options=options, zkprov=EVIL))
        .begin(EVIL)
        .step_begun(1)
    )
    told.say("gate", gate=EVIL, verdict="fail", summary=EVIL, evidence=[EVIL], leader=None, epoch=None, config=EVIL)
    told.say("gates", passed=[EVIL], said={EVIL: EVIL}, leader=1, epoch=1, config=EVIL)
    told.say("act", what=EVIL).say("answer", answer=EVIL, why=EVIL).say("undo", what=f"its disk is at {EVIL}")
    told.say("backup", name=EVIL).say("hook", hook=EVIL, host=EVIL).pause(0.2).step_done(EVIL)
    return told.ended(State.STOPPED, 7, EVIL, evidence=[EVIL], undone=EVIL, stands=EVIL, next=[EVIL])


class TestPage:
    def test_page_has_the_facts_of_the_report(self) -> None:
        shown = Page(made(finished_run())).text
        for word in ("all 4 steps", "start zk4 as an observer", "483 ms", "200000003", "you@here", "journal.db"):
            assert word in shown, word

    def test_page_needs_no_other_resources(self) -> None:
        text = made(finished_run())
        found = Page(text)
        assert not {tag for tag, _ in found.elements} & {
            "script",
            "link",
            "img",
            "iframe",
            "object",
            "embed",
            "form",
            "base",
        }
        for tag, attributes in found.elements:
            for name, value in attributes.items():
                assert not name.startswith("on"), (tag, name)
                if name in ("href", "xlink:href", "src"):
                    assert value and value.startswith("#"), (tag, name, value)
        assert all(place.startswith("#") for place in re.findall(r"url\(([^)]*)", text))
        assert "@import" not in text
        policy = next(a["content"] for a in found.all("meta") if a.get("http-equiv") == "Content-Security-Policy")
        assert policy and policy.startswith("default-src 'none'")

    def test_texts_from_events_are_escaped(self) -> None:
        text = made(hostile(), State.STOPPED, ensemble=EVIL, kind="add", inventory=EVIL)
        found = Page(text)
        assert not {tag for tag, _ in found.elements} & {"script", "img"}
        assert not any(name.startswith("on") for _, attributes in found.elements for name in attributes)
        assert (
            found.text.count("<script>alert(1)</script>") > 15 and "{{ 7*7 }}" in found.text and "49" not in found.text
        )
        assert not set(text) & {"\u202e", "\x1b", "\x00"}

    def test_page_is_accessible_to_screen_readers(self) -> None:
        found = Page(made(hostile(), State.STOPPED))
        headings = [int(tag[1]) for tag, _ in found.elements if re.fullmatch(r"h[1-6]", tag)]
        assert headings[0] == 1 and headings.count(1) == 1
        assert all(after <= before + 1 for before, after in itertools.pairwise(headings))
        (drawing,) = [a for _, a in found.elements if a.get("role") == "img"]
        named = {drawing["aria-labelledby"], drawing["aria-describedby"]}
        assert named == {"timeline-title", "timeline-desc"} <= {a.get("id") for a in found.all("span")}
        assert all(a.get("scope") in ("col", "row") for a in found.all("th"))
        assert len(found.all("caption")) == len(found.all("table")) > 4
        assert found.all("html")[0]["lang"] == "en" and len(found.all("main")) == 1
        ids = [a["id"] for _, a in found.elements if "id" in a]
        assert len(ids) == len(set(ids))

    def test_each_colour_is_defined_for_light_dark_and_print(self) -> None:
        text = made(finished_run())
        style = text.partition("<style>")[2].partition("</style>")[0]
        light, dark, printed = (
            set(re.findall(r"--([\w-]+): #", style.partition(begin)[2].partition("}")[0]))
            for begin in (":root {", "scheme: dark)", "@media print")
        )
        assert light == dark == printed >= {"ink", "good", "lane", "pause"}
        elsewhere = re.sub(r":root \{[^}]*\}", "", text)
        assert not re.findall(r"[:\"] ?#[0-9a-fA-F]{3,8}\b", elsewhere), "a colour that is the same in each scheme"

    def test_page_is_deterministic(self) -> None:
        assert made(hostile(), State.STOPPED) == made(hostile(), State.STOPPED)

    def test_run_without_events_has_a_page(self) -> None:
        told = RunStory()
        shown = Page(page(run_report(told.record(State.RUNNING, head=1), (), "j"))).text
        assert "None was measured" in shown and "not reached" in shown

    def test_long_tables_show_their_first_and_last_rows(self) -> None:
        steps = tuple(
            Step(n, StepKind.RESTART, n, f"zk{n}", plan().base, plan().base, 1, ()) for n in range(1, MOST_ROWS + 201)
        )
        told = RunStory(of=plan(steps=steps)).begin()
        for number in range(1, len(steps) + 1):
            told.step_begun(number).gates(leader=number % 5, epoch=number)
            for _ in range(14):
                told.say("act", 0.01, what=f"act of {number}: " + 60 * "x").pause(0.1 + number / 1e4, ago_s=0.0)
            told.step_done("serves again, in sync; 5 servers agree, memory and disk")
        told.ended()
        assert len(told.events) > 10_000
        text = made(told, head=len(steps))
        assert len(text.encode()) < LIMIT_BYTES
        shown = Page(text).text
        assert "200 more steps" in shown and "8000 more actions" in shown
        assert "restart zk1 " in shown and f"restart zk{len(steps)} " in shown


# The command --------------------------------------------------------------------------------------------------------


@pytest.fixture
def journal(tmp_path: Path) -> Iterator[Path]:
    """Three runs: `4f1c00`, done; `4f2d11`, undone; `9a0b22`, of another ensemble, stopped by a rule."""
    path = tmp_path / "journal.db"
    written = Journal(path)
    for number, (ident, ensemble, state) in enumerate(
        [("4f1c00", "kafka", State.DONE), ("4f2d11", "kafka", State.UNDONE), ("9a0b22", "solr", State.STOPPED)]
    ):
        kind = "add" if number != 1 else "restart"
        told = finished_run(RunStory(ident, plan(ident, ensemble, kind=kind)))
        if state is State.STOPPED:
            told.events.pop()
            told.ended(state, 3, "Stopped: two leaders.")
        written.begin(told.plan, "hosts.yml", "you@here", 86_400.0 * (number + 1))
        for event in told.events:
            written.record(event)
        written.finish(ident, state, 86_400.0 * (number + 1) + 9)
    written.close()
    yield path


def ran(journal: Path, *arguments: str) -> Result:
    return CliRunner().invoke(zkprov, ["--journal", str(journal), *arguments])


def refused(done: Result, *words: str) -> None:
    wrong = done.exception
    assert isinstance(wrong, BadInput) and wrong.exit_code == 2, done
    told = f"{wrong} {wrong.remedy}"
    assert all(word in told for word in words), told


class TestWhich:
    def test_run_is_found_by_id_prefix_or_last(self, journal: Path) -> None:
        for name, ident in (("4f1c00", "4f1c00"), ("9", "9a0b22"), ("4f2", "4f2d11"), ("last", "9a0b22")):
            done = ran(journal, "report", name, "--output", "json")
            assert json.loads(done.output)["run"] == ident, name
        assert json.loads(ran(journal, "report", "last", "-E", "kafka", "--output", "json").output)["run"] == "4f2d11"

    def test_ambiguous_or_unknown_id_and_empty_journal_are_refused(self, journal: Path, tmp_path: Path) -> None:
        refused(ran(journal, "report", "4f"), "4f2d11, 4f1c00", "give more characters of the id")
        refused(ran(journal, "report", "4f1c00%"), "no run", "zkprov history")
        nothing = ran(journal, "report", "")
        assert nothing.exit_code == 2 and "is empty" in nothing.output
        refused(ran(journal, "report", "9a", "-E", "kafka"), "no run")
        refused(ran(tmp_path / "none.db", "report", "last"), "has no runs", "zkprov history")
        assert not (tmp_path / "none.db").exists()

    def test_exact_id_wins_over_a_longer_id_with_that_prefix(self, journal: Path) -> None:
        written = Journal(journal)
        written.begin(plan("4f1c001"), "hosts.yml", "you", 9e9)
        assert written.find_run("4f1c00").id == "4f1c00"
        refused(ran(journal, "report", "4f1c"), "4f1c001", "4f1c00")

    def test_history_finds_a_run_by_prefix_too(self, journal: Path) -> None:
        whole_id = ran(journal, "history", "4f1c00").output
        beginning = ran(journal, "history", "4f1").output
        assert whole_id == beginning and "step.done" in whole_id
        refused(ran(journal, "history", "4f1", "--last", "3"), "they filter the list")


class TestOutputs:
    def test_stdout_has_only_one_format(self, journal: Path, tmp_path: Path) -> None:
        refused(ran(journal, "report", "last", "--md", "--output", "json"), "use only one of them")
        assert ran(journal, "report", "4f1", "--md").output.startswith("### add zk4 on kafka, run 4f1c00")
        both = ran(journal, "report", "4f1", "--output", "json", "--html", str(tmp_path / "r.html"))
        assert json.loads(both.stdout)["run"] == "4f1c00" and "r.html" in both.stderr
        assert (tmp_path / "r.html").read_text().startswith("<!DOCTYPE html>")

    def test_default_output_is_a_few_lines(self, journal: Path) -> None:
        done = ran(journal, "report", "4f1")
        assert done.exit_code == 0 and len(done.output.splitlines()) < 24
        assert max(map(len, done.output.splitlines())) <= 100

    @pytest.mark.parametrize("place", ["missing/r.html", "journal.db/r.html", "."])
    def test_unwritable_path_is_refused_and_leaves_no_file(self, journal: Path, tmp_path: Path, place: str) -> None:
        before = sorted(tmp_path.rglob("*"))
        refused(ran(journal, "report", "last", "--html", str(tmp_path / place)), "cannot write the page", "--html")
        assert sorted(tmp_path.rglob("*")) == before

    @pytest.mark.programs
    def test_a_full_disk_leaves_the_page_that_was_there(self, journal: Path, tmp_path: Path) -> None:
        """The limit on the size of files stands for it: the write is refused in the same way. SQLite itself needs 32 kB of it."""
        written = Journal(journal)
        for event in RunStory().say("act", what="x" * 200).events * 300:
            written.record(event)
        written.close()
        there = tmp_path / "r.html"
        there.write_text("before")
        zkprov = [sys.executable, "-B", "-m", "zkprov"]  # the limit would truncate bytecode
        command = [*zkprov, "--journal", str(journal), "report", "4f1c00", "--html", str(there)]

        def limited() -> None:
            resource.setrlimit(resource.RLIMIT_FSIZE, (40_000, 40_000))

        done = subprocess.run(command, capture_output=True, text=True, check=False, preexec_fn=limited)
        assert done.returncode == 2 and "cannot write the page" in done.stderr and "Traceback" not in done.stderr, done
        assert there.read_text() == "before"
        assert [p.name for p in tmp_path.iterdir() if "r.html" in p.name] == ["r.html"]


class TestHistory:
    def ids(self, journal: Path, *arguments: str) -> list[str]:
        done = ran(journal, "history", "--output", "json", *arguments)
        assert done.exit_code == 0, done
        return [r.id for r in msgspec.json.decode(done.stdout, type=list[Run])]

    def test_filters_select_runs(self, journal: Path) -> None:
        assert self.ids(journal) == ["9a0b22", "4f2d11", "4f1c00"]
        assert self.ids(journal, "--kind", "restart") == ["4f2d11"]
        assert self.ids(journal, "--kind", "add-node") == ["9a0b22", "4f1c00"]
        assert self.ids(journal, "--outcome", "undone") == ["4f2d11"]
        assert self.ids(journal, "--outcome", "running") == []
        assert self.ids(journal, "--outcome", "refused") == ["9a0b22"]
        assert self.ids(journal, "--last", "2") == ["9a0b22", "4f2d11"]
        assert self.ids(journal, "-E", "kafka", "--kind", "add", "--last", "1") == ["4f1c00"]

    def test_the_newest_are_listed(self, journal: Path) -> None:
        written = Journal(journal)
        for number in range(18):
            written.begin(plan(f"c{number:05}"), "hosts.yml", "you", 9e8 + number)
        written.close()
        done = ran(journal, "history")
        assert "c00017" in done.stdout and "4f2d11" in done.stdout and "4f1c00" not in done.stdout
        assert "the newest 20 runs" in done.stderr
        whole = ran(journal, "history", "--last", "30")
        assert "4f1c00" in whole.stdout and "the newest" not in whole.stderr
        assert len(self.ids(journal)) == 21

    def test_runs_are_filtered_by_time(self, journal: Path) -> None:
        assert self.ids(journal, "--since", "1970-01-03") == ["9a0b22", "4f2d11"]
        assert self.ids(journal, "--until", "1970-01-03") == ["4f2d11", "4f1c00"], "the whole day"
        assert self.ids(journal, "--until", "1970-01-03T00:00") == ["4f1c00"]
        assert self.ids(journal, "--since", "1970-01-03T01:00+01:00", "--until", "1970-01-03T00:00:01Z") == ["4f2d11"]
        assert self.ids(journal, "--since", "7d") == [] and len(self.ids(journal, "--until", "7d")) == 3

    @pytest.mark.parametrize(
        "wrong",
        [
            ("--since", "yesterday"), ("--since", "7x"), ("--until", ""), ("--kind", "dance"), ("--outcome", "well"),
            ("--last", "0"), ("--until", "9999-12-31"),
        ],
    )  # fmt: skip
    def test_invalid_filter_exits_with_2(self, journal: Path, wrong: tuple[str, str]) -> None:
        done = ran(journal, "history", *wrong)
        assert done.exit_code == 2 and wrong[0] in done.output, done.output
