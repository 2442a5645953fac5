"""The lines in which the result of a gate is shown."""

import msgspec

from tests.support.advice import suggested
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, Verdict, failed_gate, gate_result, unknown_gate
from zkprov.model.rules import Rule
from zkprov.model.suggestion import STATUS, manual_step, remedy_text
from zkprov.stored.advice import read_suggestion


def test_the_lines_of_a_gate_have_its_evidence_once() -> None:
    figures = [Evidence("zk1", "silent"), Evidence("zk2", "silent")]
    gate = gate_result(Gate.MEMBERS_ANSWER, figures, [], passed="all answer", sources=())
    assert gate.lines == ("zk1: silent", "zk2: silent")
    again = msgspec.structs.replace(gate, summary=f"{gate.summary}: not well for 20 s")
    assert again.lines == ("zk1: silent; zk2: silent: not well for 20 s", "zk1: silent", "zk2: silent")
    assert GateResult(Gate.RESTART, Verdict.FAIL, "zk1: it ended").lines == ("zk1: it ended",)


def test_the_name_of_a_result_begins_with_its_rule() -> None:
    assert failed_gate(Gate.NEWCOMERS, "too many", rule=Rule.NEWCOMERS).name == "R2 newcomers"
    assert unknown_gate(Gate.STOPPED, "no answer").name == "stopped"


def test_the_remedy_is_the_text_of_the_suggestions() -> None:
    repeat = suggested("zkprov check", "repeat it")
    result = failed_gate(Gate.FILES, "they differ", remedy=[repeat, manual_step("ask")])
    assert remedy_text(result.next) == "zkprov check    repeat it\nask"
    assert result.with_next(STATUS).next == (STATUS,)
    assert remedy_text(result.with_next(()).next) == ""


def test_a_stored_line_may_have_two_blanks() -> None:
    suggestion = read_suggestion("zkprov abort    ends the run")
    assert suggestion == suggested("zkprov abort", "ends the run")
    assert suggestion.line() == "zkprov abort    ends the run"
