"""Nagios output and Prometheus metrics of a watch. If they fail, the watch continues."""

from __future__ import annotations

import json
import time
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner
from prometheus_client.parser import text_string_to_metric_families

from tests.support.alerts import RULES
from tests.support.surveys import FakeSurvey, healthy, outage
from zkprov.checks.incidents.incident import Shape
from zkprov.cli import run_command_line, zkprov
from zkprov.cli.common.surroundings import Surroundings
from zkprov.cli.runs.monitoring_options import Outlets
from zkprov.model.errors import BadInput
from zkprov.reports.status.document import StatusDocument, status_document
from zkprov.reports.status.monitoring import metrics, nagios


def document(made: FakeSurvey) -> StatusDocument:
    return status_document(made.health())


STOPPED_RUN = '{"run":"4f1c00","state":"stopped","head":2,"attempt":0,"who":"a'


class TestNagios:
    @pytest.mark.parametrize(
        ("made", "word", "code"),
        [
            (healthy(3), "OK", 0),
            (healthy(3).down(1), "WARNING", 1),
            (outage(), "CRITICAL", 2),
            (healthy(3).down(1, 2), "UNKNOWN", 3),
            (healthy(3).down(1, 2, 3), "CRITICAL", 2),
            (healthy(3).down(1, 2, disk=True).looking(3), "CRITICAL", 2),
            (healthy(3).ledger((1, 2, 3), run=STOPPED_RUN), "WARNING", 1),
            (healthy(3).ledger((1, 2, 3), run=STOPPED_RUN, lock_holder="ann"), "OK", 0),
        ],
    )
    def test_each_verdict_has_its_plugin_status(self, made: FakeSurvey, word: str, code: int) -> None:
        said, got = nagios(document(made))
        first = said.splitlines()[0]
        assert got == code and first.startswith(f"ZOOKEEPER {word} - kafka-zk: ")
        assert first.count("|") == 1
        figures = dict(f.split("=") for f in first.split("|")[1].split())
        assert set(figures) == {"leaders", "voters", "may_fail", "answering", "beside", "incidents", "took"}

    def test_incident_is_reported_with_its_details(self) -> None:
        said, _ = nagios(document(outage()))
        assert "second-leader: two leaders" in said.splitlines()[0]
        assert "zkprov heal --plan" in said and "zk7: epoch 1, followed by zk4, zk5, zk6" in said

    def test_text_from_a_server_cannot_become_performance_data(self) -> None:
        row = document(healthy(3))
        hostile = json.loads(json.dumps({"name": "a|b\nc"}))["name"]

        changed = msgspec.structs.replace(row, ensemble=msgspec.structs.replace(row.ensemble, name=hostile))
        first = nagios(changed)[0].splitlines()[0]
        assert first.count("|") == 1 and "a/b c" in first

    def test_error_is_reported_as_unknown(self, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        missing = str(tmp_path / "none.yml")
        assert run_command_line(["-i", missing, "check", "--output", "nagios"], Surroundings()) == 3
        assert capsys.readouterr().out.startswith("ZOOKEEPER UNKNOWN - ")


class TestMetrics:
    def figures(self, made: FakeSurvey) -> dict[tuple[str, ...], float]:
        text = metrics(document(made), 1000.0).decode()
        return {
            (s.name, *(v for k, v in sorted(s.labels.items()) if k != "ensemble")): s.value
            for family in text_string_to_metric_families(text)
            for s in family.samples
        }

    def test_the_alert_rules_are_printed(self):
        printed = CliRunner().invoke(zkprov, ["check", "--alert-rules"]).stdout
        assert all(f"alert: {rule['alert']}" in printed for rule in RULES)

    def test_metrics_describe_a_healthy_ensemble(self) -> None:
        found = self.figures(healthy(3))
        assert found[("zkprov_verdict", "safe")] == 1 and found[("zkprov_verdict", "unsafe")] == 0
        assert (found[("zkprov_leaders",)], found[("zkprov_sides",)], found[("zkprov_voters_spare",)]) == (1, 1, 1)
        assert found[("zkprov_server_zxid", "2", "zk2")] == 0x7000004A1
        assert all(found[("zkprov_incident", str(shape))] == 0 for shape in Shape)
        assert found[("zkprov_look_timestamp_seconds",)] == 1000

    def test_only_a_scrape_has_the_age_of_the_survey(self, tmp_path: Path) -> None:
        least = time.time() - 1000
        assert least <= self.figures(healthy(3))[("zkprov_look_age_seconds",)] <= time.time() - 1000
        Outlets(tmp_path / "zk.prom", None).publish(healthy(3).health(), document(healthy(3)))
        assert "zkprov_look_age_seconds" not in (tmp_path / "zk.prom").read_text()

    def test_metrics_show_a_second_leader(self) -> None:
        found = self.figures(outage())
        assert found[("zkprov_verdict", "unsafe")] == 1 and found[("zkprov_incident", "second-leader")] == 1
        assert (found[("zkprov_leaders",)], found[("zkprov_sides",)], found[("zkprov_servers_beside",)]) == (2, 2, 4)

    def test_metrics_name_the_failed_gate_and_the_server_that_is_down(self) -> None:
        found = self.figures(healthy(3).down(1))
        assert found[("zkprov_gate", "members answer", "fail")] == 1
        assert found[("zkprov_gate", "one leader", "pass")] == 1
        assert found[("zkprov_server_info", "1", "none", "voter", "zk1")] == 1

    @pytest.mark.parametrize(("state", "step"), [("running", 2), ("stopped", 2), ("done", 0)])
    def test_only_a_run_that_has_not_ended_has_a_step(self, state: str, step: int) -> None:
        found = self.figures(healthy(3).ledger((1, 2, 3), run=STOPPED_RUN.replace("stopped", state)))
        assert found[("zkprov_run_step",)] == step

    def test_unwritable_file_is_reported_once(self, tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
        out = Outlets(tmp_path / "gone" / "zk.prom", None)
        for _ in range(3):
            out.publish(healthy(3).health(), document(healthy(3)))
        assert capsys.readouterr().err.count("cannot write") == 1

    def test_metrics_file_is_complete_and_leaves_no_temporary_file(self, tmp_path: Path) -> None:
        out = Outlets(tmp_path / "zk.prom", None)
        out.publish(outage().health(), document(outage()))
        assert [p.name for p in tmp_path.iterdir()] == ["zk.prom"]
        assert b'zkprov_incident{ensemble="kafka-zk",shape="second-leader"} 1.0' in (tmp_path / "zk.prom").read_bytes()


class TestOptions:
    def run(self, *words: str) -> tuple[int, str]:
        done = CliRunner().invoke(zkprov, [*words])
        return done.exit_code, done.output if done.exit_code == 2 else f"{done.output}{done.exception}"

    def test_notify_needs_watch(self) -> None:
        code, said = self.run("status", "--connect", "127.0.0.1:1", "--notify", "true")
        assert code == 2 and "--watch" in said

    def test_unknown_notification_command_is_refused(self) -> None:
        done = CliRunner().invoke(
            zkprov, ["status", "--connect", "127.0.0.1:1", "--watch", "--notify", "no-such-program"]
        )
        assert isinstance(done.exception, BadInput)

    def test_unusable_metrics_file_is_refused(self, tmp_path: Path) -> None:
        words = ["check", "--connect", "127.0.0.1:1", "--metrics-file", str(tmp_path / "none" / "x.prom")]
        assert isinstance(CliRunner().invoke(zkprov, words).exception, BadInput)

    def test_nagios_output_refuses_several_ensembles(self, capsys: pytest.CaptureFixture[str]) -> None:
        assert run_command_line(["check", "--all", "--output", "nagios"], Surroundings()) == 3
        assert "one ensemble only" in capsys.readouterr().out
