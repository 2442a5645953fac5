"""The lines in which the result of a gate is shown."""

import msgspec

from zkprov.checks.verdict import Evidence, GateResult, Verdict, gate_result


def test_the_lines_of_a_gate_have_its_evidence_once() -> None:
    figures = [Evidence("zk1", "silent"), Evidence("zk2", "silent")]
    gate = gate_result("answers", figures, [], "all answer", ())
    assert gate.lines == ("zk1: silent", "zk2: silent")
    again = msgspec.structs.replace(gate, summary=f"{gate.summary}: not well for 20 s")
    assert again.lines == ("zk1: silent; zk2: silent: not well for 20 s", "zk1: silent", "zk2: silent")
    assert GateResult("restart", Verdict.FAIL, "zk1: it ended").lines == ("zk1: it ended",)
