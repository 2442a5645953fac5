"""Makes the page about alerts, from the rules that `zkprov check --alert-rules` prints."""

from __future__ import annotations

import re
from pathlib import Path

import yaml

RULES = Path(__file__).resolve().parents[2] / "zkprov/reports/prometheus/zkprov.rules.yml"
INTRODUCTION = """\
# Alerts

`zkprov check --alert-rules` prints these rules for [Prometheus](../watch/monitoring.md#prometheus). A critical alert means that
clients cannot write, or that data is in danger. A warning can wait for working hours. An alert fires when its condition has lasted
for the time under "after", or later [during a change](../watch/monitoring.md#alerts-during-a-change).

`ZooKeeperQuorumFlapping` fires at the fourth loss of the quorum.

`ZooKeeperHazard` fires for these warnings of `zkprov check`, which need access to the hosts. To accept a risk, silence its `kind`.

| `kind` in `zkprov_hazard` | warning |
|---|---|
| `certificate` | A certificate expires within 30 days, or a server has not loaded its new one. |
| `disk-space` | A disk is nearly full. |
| `unequal-voters` | The voters differ in `jute.maxbuffer` or `extendedTypesEnabled`. |
| `unsynced-log` | A server has `forceSync=no`. |
| `heap` | A heap may grow beyond the memory of its host. |
| `next-start` | A server would start with another release, or without a setting that its data needs. |
| `no-start-at-boot` | A server stays down after a boot. |
| `volatile-folder` | A boot or a cleaner empties a folder of a server. |

A watch with `--all` leaves out the last four kinds. To get them, run `check -E NAME --metrics-file FILE` from a timer.

`curl http://127.0.0.1:9141/metrics` explains each metric. A scrape returns what the watch saw last, so it puts no load on ZooKeeper.

| alert | severity | what has happened | after |
|---|---|---|---|"""


def page() -> str:
    (group,) = yaml.safe_load(RULES.read_text(encoding="utf-8"))["groups"]
    rows = []
    for rule in group["rules"]:
        if "alert" in rule:
            summary = _without_templates(rule["annotations"]["summary"])
            delay = rule.get("for", "0m")
            rows.append(f"| `{rule['alert']}` | {rule['labels']['severity']} | {summary} | {delay} |")
    return "\n".join([INTRODUCTION, *rows])


def _without_templates(summary: str) -> str:
    """The summary without its ensemble and a list at its end, and with `…` for each other value."""
    summary = summary.removeprefix("{{ $labels.ensemble }}: ").partition("{{- range")[0]
    return re.sub(r"\{\{.*?\}\}", "…", summary).strip()
