"""Reports the results of surveys to other systems: output for Nagios, and Prometheus metrics."""

from __future__ import annotations

import math
import time
from functools import partial
from typing import TYPE_CHECKING

from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.checks.incidents.incident import Shape
from zkprov.checks.incidents.tree_comparison import equal_trees
from zkprov.checks.overall import Condition, Overall
from zkprov.checks.verdict import HazardKind
from zkprov.model.text.printable import printable
from zkprov.reports.status.document import StatusDocument

if TYPE_CHECKING:
    from prometheus_client import Gauge

    from zkprov.reports.status.watch_update import WatchUpdate

QUORUM_VALUES = {QuorumState.HELD: 1, QuorumState.LOST: 0, QuorumState.UNREACHABLE: 0, QuorumState.UNKNOWN: math.nan}
MOST_LINES = 20
HAZARDS_OF_START = (HazardKind.HEAP, HazardKind.NEXT_START, HazardKind.NO_START_AT_BOOT, HazardKind.VOLATILE_FOLDER)
"""A watch of many ensembles does not look for these, so it must not report 0 for them."""


def nagios(document: StatusDocument) -> tuple[str, int]:
    """The output and the exit code of the plugin. The output is one line with figures, then the details."""
    head = document.ensemble
    severity = head.overall.severity
    figures = {
        "leaders": len(head.leaders),
        "voters": len(head.voters),
        "may_fail": head.spare,
        "answering": f"{head.answered};;;0;{head.asked}",
        "beside": len(head.rogues),
        "incidents": len(document.incidents),
        "took": f"{head.took_s:.3f}s",
    }
    summary = f"ZOOKEEPER {severity.upper()} - {_plain(head.name)}: {head.overall.word}, {_plain(head.headline)}"
    performance_data = " ".join(f"{name}={value}" for name, value in figures.items())
    lines = [f"{summary}|{performance_data}"]
    if document.trees is not None:
        lines.append(_plain(f"data: {equal_trees(document.trees).summary}"))
    lines += [_plain(line) for incident in document.incidents for line in incident.evidence]
    lines += [_plain(f"cause: {line}") for line in document.cause_lines]
    lines += [_plain(f"next: {step}") for step in document.next]
    return "\n".join(lines[: MOST_LINES + 1]), severity.plugin_code


def nagios_failed(text: str) -> tuple[str, int]:
    """Like `nagios`, if there was no survey."""
    return f"ZOOKEEPER UNKNOWN - {_plain(text)}", 3


def _plain(text: str) -> str:
    """One line without `|`, which would begin the figures."""
    return printable(text).replace("|", "/")


class _Gauges:
    """Collects the samples of any number of ensembles. The format allows each metric only once, with all its samples."""

    def __init__(self) -> None:
        from prometheus_client import CollectorRegistry

        self.registry = CollectorRegistry()
        self._gauges: dict[str, Gauge] = {}

    def set(self, ensemble: str, name: str, what: str, value: float, /, **labels: str) -> None:
        from prometheus_client import Gauge

        if name not in self._gauges:
            self._gauges[name] = Gauge(f"zkprov_{name}", what, ["ensemble", *labels], registry=self.registry)
        self._gauges[name].labels(ensemble=ensemble, **labels).set(value)

    def as_text(self) -> bytes:
        from prometheus_client import generate_latest

        text: bytes = generate_latest(self.registry)
        return text


def metrics(document: StatusDocument, time_s: float, *, with_age: bool = True, selection: str = "") -> bytes:
    """The metrics in Prometheus' text format.

    `time_s`: when the survey began, in seconds since 1970.
    `with_age`: false for a file, in which the age would never grow.
    `selection`: the options that select the ensemble.
    """
    gauges = _Gauges()
    _add_survey(gauges, document, time_s, with_age=with_age)
    _add_hazards(gauges, document, are_starts_read=True)
    if selection:
        _add_selection(gauges, document.ensemble.name, selection)
    return gauges.as_text()


def metrics_of_watch(update: WatchUpdate) -> bytes:
    """Like `metrics`, for all ensembles. One that could not be surveyed has only the verdict unknown."""
    gauges = _Gauges()
    for health, status in update.ensembles:
        _add_survey(gauges, status, health.topology.survey.began, with_age=True)
        _add_hazards(gauges, status, are_starts_read=health.readiness is not None)
    for name in update.unsurveyed:
        _add_verdict(gauges, name, Overall(Condition.UNKNOWN, QuorumState.UNKNOWN))
    for name, selection in update.selections.items():
        _add_selection(gauges, name, selection)
    return gauges.as_text()


def _add_selection(gauges: _Gauges, ensemble: str, options: str) -> None:
    gauges.set(
        ensemble, "selection_info", "1, with the options that select this ensemble in a command.", 1, options=options
    )


def _add_verdict(gauges: _Gauges, ensemble: str, overall: Overall) -> None:
    gauge = partial(gauges.set, ensemble)
    for condition in Condition:
        present = overall.condition == condition
        gauge("verdict", "1 for the present verdict, 0 for the others.", present, verdict=str(condition))
    quorum = "1 if a member serves writes, 0 if no client can write, NaN if that is unknown."
    gauge("quorum", quorum, QUORUM_VALUES[overall.quorum])
    gauge("severity", "As for Nagios: 0 ok, 1 warning, 2 critical, 3 unknown.", overall.severity.plugin_code)


def _add_survey(gauges: _Gauges, document: StatusDocument, time_s: float, *, with_age: bool) -> None:
    head = document.ensemble
    gauge = partial(gauges.set, head.name)
    _add_verdict(gauges, head.name, head.overall)
    seen = [str(i.shape) for i in document.incidents]
    for shape in Shape:
        gauge("incident", "Number of incidents of this kind.", seen.count(str(shape)), shape=str(shape))
    gauge("leaders", "Servers that claim to lead this ensemble.", len(head.leaders))
    sides = max([int(bool(head.leaders)), *(len(i.sides) for i in document.incidents)])
    gauge("sides", "Ensembles that answer here; more than 1 is a split.", sides)
    gauge("voters", "Voters in the configuration.", len(head.voters))
    gauge("voters_spare", "Voters that may fail before the quorum is lost; -1 without a quorum.", head.spare)
    if head.zones is not None:
        what = "1 if the voters that serve keep a quorum after the loss of any zone, 0 if not, NaN if that is unknown."
        gauge("survives_zone_loss", what, math.nan if head.zones.survives_loss is None else head.zones.survives_loss)
    unfinished = head.unfinished is not None
    gauge("unfinished_run", "1 if a run was interrupted and has not been resumed or aborted.", unfinished)
    step = document.open_run.step if document.open_run else 0
    gauge("run_step", "The step of a run that is running or was interrupted; 0 without such a run.", step)
    gauge("servers_asked", "Known servers.", head.asked)
    gauge("servers_answering", "Known servers that answer.", head.answered)
    gauge("servers_beside", "Servers outside the ensemble that claim to be part of it.", len(head.rogues))
    for gate in document.gates:
        gauge("gate", "1, with the result of a gate: pass, fail or unknown.", 1, gate=gate.gate, verdict=gate.verdict)
    for server in document.servers:
        labels = {"server": server.name, "id": "" if server.id is None else str(server.id)}
        what = "1, with the role and the mode of a server; the mode is none if the server does not serve."
        gauge("server_info", what, 1, role=server.role, mode=server.mode or "none", **labels)
        if server.zxid is not None:
            what = "The last transaction of a server; the epoch is its upper half."
            gauge("server_zxid", what, int(server.zxid, 16), **labels)
    gauge("look_timestamp_seconds", "When the survey began, in seconds since 1970.", time_s)
    if with_age:
        gauge("look_age_seconds", "Time from the start of the survey until this scrape.", time.time() - time_s)
    gauge("look_took_seconds", "Duration of the survey.", head.took_s)


def _add_hazards(gauges: _Gauges, document: StatusDocument, *, are_starts_read: bool) -> None:
    seen = {kind for gate in document.gates for kind in gate.hazards}
    what = "1 if zkprov has seen a warning of this kind, which will become an outage or lose data."
    for kind in HazardKind:
        if are_starts_read or kind not in HAZARDS_OF_START:
            gauges.set(document.ensemble.name, "hazard", what, kind in seen, kind=kind.value)
