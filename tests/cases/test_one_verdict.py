"""Text, JSON, exit codes, Nagios, metrics, notifications and the table of a fleet agree in every judged case.

Each output is read as its user would read it, from the real commands. `tests/real/test_alert_rules.py` adds the alerts.
"""

from __future__ import annotations

import json
import math
from pathlib import Path

import pytest
from click.testing import CliRunner
from prometheus_client.parser import text_string_to_metric_families

from tests.cases.cases import read
from tests.cases.test_judge_cases import FILES, health_of
from tests.support.surveys import healthy, inventory
from zkprov.checks.health import Health
from zkprov.cli import zkprov
from zkprov.cli.inspect import status
from zkprov.reports.status.changes import SHAKY_S, Changes
from zkprov.reports.status.document import status_document
from zkprov.reports.status.fleet import seen_row
from zkprov.reports.status.monitoring import nagios

CASES = {f"{file.name}:{case.line}": case.command for file in FILES for case in read(file.read_text()) if case.command}

OUTCOMES = {
    # verdict, whether clients are known to be unable to write: exit of status, of check, Nagios
    ("safe", False): (0, 0, "OK"),
    ("degraded", False): (0, 4, "WARNING"),
    ("unknown", False): (4, 4, "UNKNOWN"),
    ("unknown", True): (4, 4, "CRITICAL"),
    ("unsafe", False): (3, 3, "CRITICAL"),
    ("unsafe", True): (3, 3, "CRITICAL"),
}
NAGIOS = ["OK", "WARNING", "CRITICAL", "UNKNOWN"]


class FixedWatcher:
    """Stands for the surveys of a command."""

    inventory = inventory(3)

    def __init__(self, health: Health) -> None:
        self._health = health

    def __enter__(self) -> FixedWatcher:
        return self

    def __exit__(self, *_: object) -> None:
        pass

    def watch_until_clear(self) -> Health:
        return self._health

    def with_passwords(self, health: Health) -> Health:
        return health

    def with_brokers(self, health: Health) -> Health:
        return health


@pytest.mark.parametrize("case", CASES)
def test_all_outputs_agree(case: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    *survey, purpose = CASES[case]
    health = health_of((*survey, purpose.replace("change", "look")))
    monkeypatch.setattr(status, "_watcher", lambda *_: FixedWatcher(health))
    file = tmp_path / "zk.prom"
    run = CliRunner().invoke
    text = run(zkprov, ["status"])
    as_json = run(zkprov, ["check", "--output", "json"])
    plugin = run(zkprov, ["check", "--output", "nagios", "--metrics-file", str(file)])

    head = json.loads(as_json.stdout)["ensemble"]
    verdict = head["verdict"]
    quorum = head["quorum"]
    no_writes = quorum in ("lost", "unreachable")
    status_code, check_code, word = OUTCOMES[verdict, no_writes]
    if word == "OK" and len(head["voters"]) > 1 and head["spare"] == 0:
        word = "WARNING"
    assert head["severity"] == word.lower()
    assert (text.exit_code, as_json.exit_code, plugin.exit_code) == (status_code, check_code, NAGIOS.index(word))

    for_people = "down" if (verdict, quorum) == ("unknown", "lost") else verdict
    shown = " ".join(text.stdout.split())
    assert shown.startswith(f"kafka-zk {for_people.upper()} ")
    detailed = " ".join(run(zkprov, ["status", "--details"]).stdout.split())
    assert detailed.startswith(f"kafka-zk {for_people.upper()} {' '.join(head['headline'].split())}")
    assert ("quorum lost" in shown) == ("quorum lost" in as_json.stdout) == (quorum == "lost")
    assert plugin.stdout.startswith(f"ZOOKEEPER {word} - kafka-zk: {for_people}, ")

    samples = [s for family in text_string_to_metric_families(file.read_text()) for s in family.samples]
    values = {s.name: s.value for s in samples}
    assert [s.labels["verdict"] for s in samples if s.name == "zkprov_verdict" and s.value] == [verdict]
    assert values["zkprov_severity"] == plugin.exit_code
    assert math.isnan(values["zkprov_quorum"]) if quorum == "unknown" else values["zkprov_quorum"] == (not no_writes)

    document = status_document(health)
    changes = Changes()
    sent = changes.seen(document, 0.0) or changes.seen(document, SHAKY_S)
    assert (sent is None) == (word == "OK")
    assert sent is None or (sent.verdict, sent.quorum, sent.severity) == (verdict, quorum, word.lower())

    row = seen_row(document, strict=True)
    assert (row.verdict, row.quorum, row.severity, row.exit_code) == (verdict, quorum, word.lower(), check_code)


@pytest.mark.parametrize(
    ("survey", "quorum"),
    [
        ("healthy 3", "held"),
        ("healthy 3; read-only 1", "held"),
        ("healthy 3; paused 1 2", "held"),
        ("healthy 3; down 2 3 disk; read-only 1", "lost"),
        ("healthy 3; read-only 1 2 3", "lost"),
        ("healthy 3; down 1 2 3 disk", "lost"),
        ("healthy 3 observers 4; down 1 2 disk; read-only 3 4", "lost"),
        ("healthy 3; paused 2 3; read-only 1", "unreachable"),
        ("healthy 3; only srvr mntr; down 2 3; read-only 1", "unreachable"),
        ("healthy 3; down 1 2", "unknown"),
        ("healthy 3; down 1 2 3", "unreachable"),
        ("healthy 3; looking 1 2 3; port 1 denied; port 2 denied; port 3 denied; unread zabstate", "unknown"),
    ],
)
def test_the_state_of_the_quorum_matches_the_survey(survey: str, quorum: str) -> None:
    assert health_of((*survey.split("; "), "look")).overall.quorum == quorum


@pytest.mark.parametrize(
    ("survey", "word"),
    [("healthy 1", "OK"), ("healthy 2", "WARNING"), ("healthy 2 observers 3", "WARNING"), ("healthy 3", "OK")],
)
def test_several_voters_that_tolerate_no_failure_are_a_warning(survey: str, word: str) -> None:
    health = health_of((survey, "look"))
    text, code = nagios(status_document(health))
    assert text.startswith(f"ZOOKEEPER {word} - kafka-zk: safe, ")
    assert code == health.overall.severity.plugin_code == NAGIOS.index(word)
    assert ("tolerates no failure|" in text) == ("add-node NEW" in text) == (word == "WARNING")
    assert health.overall.exit_code(strict=True) == 0


def test_a_watch_reports_when_an_unknown_ensemble_loses_its_quorum() -> None:
    changes = Changes()
    unknown = status_document(healthy(3).down(1, 2).health())
    lost = status_document(healthy(3).down(1, 2, disk=True).read_only(3).health())
    assert (changes.seen(unknown, 0.0) or changes.seen(unknown, SHAKY_S)) is not None
    sent = changes.seen(lost, 100.0) or changes.seen(lost, 100.0 + SHAKY_S)
    assert sent is not None
    assert (sent.was, sent.verdict, sent.severity) == ("unknown", "unknown", "critical")
