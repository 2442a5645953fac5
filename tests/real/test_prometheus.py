"""A real Prometheus scrapes a real watch, with the shipped alert rules and the files of `examples/monitoring/`."""

from __future__ import annotations

import json
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
import requests
import yaml

from tests.real.conftest import MakeLab
from tests.real.driver import Running, Zkprov, events_in, wait_for
from tests.support.alerts import RULES, prometheus_programs
from tests.support.pace import patient
from zkprov.lab.outage import kill, make_outage

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

EXAMPLES = Path(__file__).resolve().parents[2] / "examples" / "monitoring"
PANELS = {panel["title"]: panel for panel in json.loads((EXAMPLES / "grafana.json").read_text())["panels"]}
EXPRESSIONS = {rule["alert"]: rule["expr"] for rule in RULES}
STALE_S = 960


class Monitored:
    """A lab, its watch and a Prometheus. The alert rules fire without their delays."""

    def __init__(self, zkprov: Zkprov, programs: Path, ending: ExitStack) -> None:
        self.zkprov = zkprov
        self._programs = programs
        self._http = ending.enter_context(requests.Session())
        self._http.trust_env = False
        unused = zkprov.lab.host(9)  # no survey asks at these two ports
        self._watch_address = f"127.0.0.1:{unused.quorum_port}"
        self._address = f"127.0.0.1:{unused.election_port}"
        options = ("--interval", "1", "--timeout", "3", "--listen", self._watch_address)
        self.watch: Running = zkprov.start("status", "--watch", *options)
        ending.callback(_end, self.watch.process)
        ending.callback(_end, self._start_prometheus(zkprov.folder))

    def _start_prometheus(self, folder: Path) -> subprocess.Popen[bytes]:
        config = yaml.safe_load((EXAMPLES / "prometheus.yml").read_text())
        config["global"] = {"evaluation_interval": "1s"}
        config["scrape_configs"][0] |= {"scrape_interval": "2s", "static_configs": [{"targets": [self._watch_address]}]}
        config_file = folder / "prometheus.yml"
        config_file.write_text(yaml.safe_dump(config))

        rules = self.zkprov("check", "--alert-rules").expect(0).out
        rules_file = folder / config["rule_files"][0]
        rules_file.write_text(rules)
        self.promtool("check", "config", "--lint-fatal", str(config_file))
        rules_file.write_text(re.sub(r"for: \w+", "for: 0s", rules).replace("[2m]", "[10s]"))

        command = [
            self._programs / "prometheus",
            f"--config.file={config_file}",
            f"--storage.tsdb.path={folder / 'samples'}",
            f"--web.listen-address={self._address}",
            "--query.lookback-delta=1h",  # a query about the future sees the last survey, as if the watch hung
        ]
        with (folder / "prometheus.log").open("wb") as log:
            return subprocess.Popen(command, stdout=log, stderr=log)

    def promtool(self, *arguments: str, text: str = "") -> None:
        command = [self._programs / "promtool", *arguments]
        done = subprocess.run(command, input=text, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr

    def check_metrics(self) -> None:
        answer = self._http.get(f"http://{self._watch_address}/metrics", timeout=patient(30))
        answer.raise_for_status()
        self.promtool("check", "metrics", text=answer.text)

    def query(self, expression: str, later_s: float = 0) -> list[dict[str, Any]]:
        """The series of the expression; none while Prometheus starts."""
        asked = {"query": expression.replace("$ensemble", self.zkprov.lab.name), "time": str(time.time() + later_s)}
        try:
            answer = self._http.get(f"http://{self._address}/api/v1/query", params=asked, timeout=patient(30))
        except requests.ConnectionError:
            return []
        if answer.status_code == 503:
            return []
        assert answer.ok, answer.text
        return answer.json()["data"]["result"]

    def series(self, title: str, later_s: float = 0) -> list[dict[str, Any]]:
        return self.query(PANELS[title]["targets"][0]["expr"], later_s)

    def shown(self, title: str, later_s: float = 0) -> list[str]:
        """The values of a panel, in its own words."""
        mappings = PANELS[title]["fieldConfig"]["defaults"]["mappings"]
        words = {value: option["text"] for mapping in mappings for value, option in mapping["options"].items()}
        values = [series["value"][1] for series in self.series(title, later_s)]
        return sorted(words.get(value, value) for value in values)

    def expect(self, alerts: set[str], panels: dict[str, list[str]]) -> None:
        """Waits until exactly these alerts fire, and the panels show these values."""
        deadline = time.monotonic() + patient(90)
        while True:
            firing = {series["metric"]["alertname"] for series in self.query('ALERTS{alertstate="firing"}')}
            seen = firing, {title: self.shown(title) for title in panels}
            if seen == (alerts, panels):
                return
            assert self.watch.process.poll() in (None, -signal.SIGKILL), self.watch.err
            assert time.monotonic() < deadline, f"{seen}\n{self.watch.err}"
            time.sleep(0.5)


def _end(process: subprocess.Popen[bytes]) -> None:
    process.kill()
    process.wait()


@pytest.fixture
def monitored(make_lab: MakeLab, tmp_path: Path) -> Iterator[Monitored]:
    """It begins with a safe ensemble, for which no alert fires."""
    programs = prometheus_programs()
    with ExitStack() as ending:
        made = Monitored(Zkprov(make_lab(3), tmp_path / "runs"), programs, ending)
        made.expect(set(), {"Verdict": ["SAFE"], "Quorum": ["held"], "Tolerated failures": ["1"], "Run": ["none"]})
        yield made


def test_failing_servers_and_a_failing_watch_raise_their_alerts(monitored: Monitored) -> None:
    monitored.check_metrics()
    wait_for(lambda: monitored.query("changes(zkprov_look_age_seconds[1m]) > 0"), what="the age of the survey")
    wait_for(lambda: monitored.query(EXPRESSIONS["ZkprovCheckMissing"], later_s=STALE_S), what="a stale survey")
    wait_for(lambda: monitored.shown("Verdict", later_s=STALE_S) == ["STALE"], what="a stale verdict")
    assert monitored.query(EXPRESSIONS["ZooKeeperQuorumUnknown"].replace("zkprov_quorum", "vector(NaN)"))

    kill(monitored.zkprov.lab, 1)
    modes = ["follower", "leader", "not serving"]
    alerts = {"ZooKeeperDegraded", "ZooKeeperToleratesNoFailure"}
    monitored.expect(alerts, {"Verdict": ["DEGRADED"], "Modes of the servers": modes})
    failed = {"gate": "members answer", "verdict": "fail"}
    wait_for(lambda: failed in [row["metric"] for row in monitored.series("Gates that do not pass")], what="the gate")

    kill(monitored.zkprov.lab, 2)
    lost = {"Verdict": ["UNKNOWN"], "Quorum": ["NO WRITES"], "Leaders": ["0"], "Tolerated failures": ["no quorum"]}
    monitored.expect({"ZooKeeperQuorumLost"}, lost)

    monitored.watch.process.kill()
    monitored.expect({"ZkprovWatchDown", "ZkprovMetricsMissing"}, {"Verdict": [], "Quorum": []})


def test_a_split_raises_its_alert_and_fills_every_panel(monitored: Monitored) -> None:
    make_outage(monitored.zkprov.lab)
    monitored.expect({"ZooKeeperUnsafe"}, {"Verdict": ["UNSAFE"], "Leaders": ["2"]})
    monitored.check_metrics()
    queries = [target["expr"] for panel in PANELS.values() for target in panel["targets"]]
    for query in queries:
        wait_for(lambda query=query: monitored.query(query), what=f"data for {query}")


def test_only_an_interrupted_run_raises_an_alert(monitored: Monitored, tmp_path: Path) -> None:
    events = tmp_path / "events.jsonl"
    running = monitored.zkprov.start("add-node", "zk4", "--yes", "--settle", "30m", "--events", str(events))
    try:
        wait_for(lambda: any(event["kind"] == "settling" for event in events_in(events)), 180, "the last step")
        monitored.expect(set(), {"Run": ["running"]})
    finally:
        running.signal()
    running.wait().expect(7)
    monitored.expect({"ZkprovRunUnfinished"}, {"Run": ["INTERRUPTED"]})
