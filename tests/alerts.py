"""Evaluates the shipped Prometheus alerts on a metrics file. It supports only the PromQL that the rules use."""

from __future__ import annotations

import operator
import re
import time

import yaml
from prometheus_client.parser import text_string_to_metric_families

from zkprov.resources import resource_folder

SELECTOR = r'(?P<metric>\w+)(\{(?P<label>\w+)="(?P<value>\w+)"\})?'
COMPARED = re.compile(rf"(?P<age>time\(\) - )?{SELECTOR} (?P<sign>==|!=|>) (?P<limit>\d+)")
SIGNS = {"==": operator.eq, "!=": operator.ne, ">": operator.gt}
RULES = yaml.safe_load((resource_folder("reports/prometheus") / "zkprov.rules.yml").read_text())["groups"][0]["rules"]


def firing(metrics, now=None):
    """Alert → its severity, as if the metrics had been unchanged for as long as each rule requires."""
    samples = [s for family in text_string_to_metric_families(metrics) for s in family.samples]
    at = time.time() if now is None else now
    return {rule["alert"]: rule["labels"]["severity"] for rule in RULES if _holds(rule["expr"], samples, at)}


def _holds(expression, samples, now):
    # surveys follow each other, and all show the same: no value falls, and none comes from a single survey
    if expression.startswith("resets("):
        return False
    expression = expression.partition(" unless (zkprov_look_age_seconds and changes(")[0]
    if absent := re.fullmatch(r"absent\((\w+)\)", expression):
        return not any(s.name == absent[1] for s in samples)
    ensembles = [_ensembles(part, samples, now) for part in expression.split(" and ")]
    return bool(set.intersection(*ensembles))


def _ensembles(comparison, samples, now):
    """The names of the ensembles for which the comparison is true."""
    parsed = COMPARED.fullmatch(comparison)
    assert parsed, f"a rule that this evaluator cannot read: {comparison}"
    known = [s for s in samples if s.name == parsed["metric"]]
    is_of_prometheus = parsed["metric"] == "up"
    assert known or is_of_prometheus or not samples, f"no metric {parsed['metric']}"
    chosen = [s for s in known if not parsed["label"] or s.labels[parsed["label"]] == parsed["value"]]
    limit = float(parsed["limit"])
    values = [(s.labels["ensemble"], now - s.value if parsed["age"] else s.value) for s in chosen]
    return {name for name, value in values if SIGNS[parsed["sign"]](value, limit)}
