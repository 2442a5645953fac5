"""Reports the results of surveys to other systems: notifications when the verdict changes, output
for Nagios, and Prometheus metrics.
"""

from __future__ import annotations

import msgspec

from zkprov.checks.health import Condition
from zkprov.checks.incidents import Shape
from zkprov.checks.tree_comparison import equal_trees
from zkprov.model.printable import printable
from zkprov.reports.documents import StatusDocument

NAGIOS = {Condition.SAFE: 0, Condition.DEGRADED: 1, Condition.UNSAFE: 2, Condition.UNKNOWN: 3}
"""Exit codes of a monitoring plugin, for `check --output nagios` only."""
WORDS = {0: "OK", 1: "WARNING", 2: "CRITICAL", 3: "UNKNOWN"}
MOST_LINES = 20
SHAKY_S = 12.0
"""A verdict other than unsafe must last this long before it is reported, because it may be an election."""


class Notification(msgspec.Struct, frozen=True):
    """What a command gets on its standard input, and a webhook by POST. `was`, `verdict`: before and now; `was` is empty at the first look.

    `incidents`: the names of those that are seen now.
    """

    why: str
    ensemble: str
    was: str
    verdict: str
    headline: str
    incidents: list[str]
    status: StatusDocument
    format: int = 1


class Changes:
    """Decides which surveys of a watch are reported.

    The verdict unsafe is reported at once. Any other one must last for `SHAKY_S`, because every
    change of leader leaves some seconds without a clear verdict. If a watch begins with a safe
    ensemble, that is not reported.
    """

    def __init__(self) -> None:
        self._last_sent: tuple[str, tuple[str, ...]] | None = None
        self._since: tuple[tuple[str, tuple[str, ...]], float] | None = None

    def seen(self, document: StatusDocument, now_s: float) -> Notification | None:
        """The notification for this survey, if one is due. `now_s`: by a monotonic clock."""
        state = str(document.ensemble.verdict), tuple(str(i.shape) for i in document.incidents)
        before = self._last_sent or ("", ())
        if state == (self._last_sent or (str(Condition.SAFE), ())):
            self._last_sent, self._since = state, None
            return None
        if self._since is None or self._since[0] != state:
            self._since = state, now_s
        if state[0] != Condition.UNSAFE and now_s - self._since[1] < SHAKY_S:
            return None
        self._last_sent, self._since = state, None
        head = document.ensemble
        return Notification("verdict", head.name, before[0], state[0], head.headline, list(state[1]), document)


def has_quorum(document: StatusDocument) -> bool:
    """Whether the ensemble can take writes, as far as is known.

    A member that serves has a quorum, even if the other members are not seen.
    """
    head = document.ensemble
    return head.spare >= 0 or not head.voters or any(s.mode for s in document.servers if s.id in head.members)


def _code(document: StatusDocument) -> int:
    """The exit code of the plugin.

    Without a quorum no client can write, so that is critical. An interrupted run is a warning.
    """
    code = NAGIOS[document.ensemble.verdict]
    if not has_quorum(document):
        return 2
    return 1 if code == 0 and document.ensemble.unfinished else code


def nagios(document: StatusDocument) -> tuple[str, int]:
    """The output and the exit code of the plugin. The output is one line with figures, then the details."""
    head = document.ensemble
    code = _code(document)
    figures = {
        "leaders": len(head.leaders),
        "voters": len(head.voters),
        "may_fail": head.spare,
        "answering": f"{head.answered};;;0;{head.asked}",
        "beside": len(head.rogues),
        "incidents": len(document.incidents),
        "took": f"{head.took_s:.3f}s",
    }
    summary = f"ZOOKEEPER {WORDS[code]} - {_plain(head.name)}: {head.verdict!s}, {_plain(head.headline)}"
    lines = [f"{summary}|{' '.join(f'{name}={value}' for name, value in figures.items())}"]
    if document.trees is not None:
        lines.append(_plain(f"data: {equal_trees(document.trees).summary}"))
    lines += [_plain(e) for i in document.incidents for e in i.evidence]
    lines += [_plain(f"next: {step}") for step in document.next]
    return "\n".join(lines[: MOST_LINES + 1]), code


def nagios_failed(text: str) -> tuple[str, int]:
    """Like `nagios`, if there was no survey."""
    return f"ZOOKEEPER UNKNOWN - {_plain(text)}", 3


def _plain(text: str) -> str:
    """One line without `|`, which would begin the figures."""
    return printable(text).replace("|", "/")


def metrics(document: StatusDocument, time_s: float) -> bytes:
    """The metrics in Prometheus' text format.

    `time_s`: when the survey began, in seconds since 1970. The age of the
    metrics is `time()` less that.
    """
    from prometheus_client import CollectorRegistry, Gauge, generate_latest

    head, registry = document.ensemble, CollectorRegistry()

    def gauge(name: str, what: str, value: float, **labels: str) -> None:
        known = gauges.get(name)
        if known is None:
            names = ["ensemble", *labels]
            known = gauges[name] = Gauge(f"zkprov_{name}", what, names, registry=registry)
        known.labels(ensemble=head.name, **labels).set(value)

    gauges: dict[str, Gauge] = {}
    for condition in Condition:
        present = head.verdict == condition
        gauge("verdict", "1 for the present verdict, 0 for the others.", present, verdict=str(condition))
    seen = [str(i.shape) for i in document.incidents]
    for shape in Shape:
        gauge("incident", "Number of incidents of this kind.", seen.count(str(shape)), shape=str(shape))
    gauge("leaders", "Servers that claim to lead this ensemble.", len(head.leaders))
    sides = max([int(bool(head.leaders)), *(len(i.sides) for i in document.incidents)])
    gauge("sides", "Ensembles that answer here; more than 1 is a split.", sides)
    gauge("voters", "Voters in the configuration.", len(head.voters))
    gauge("voters_spare", "Voters that may fail before the quorum is lost; -1 without a quorum.", head.spare)
    gauge("quorum", "0 if no member serves: no client can write.", has_quorum(document))
    unfinished = head.unfinished is not None
    gauge("unfinished_run", "1 if a run was interrupted and has not been resumed or aborted.", unfinished)
    gauge("servers_asked", "Known servers.", head.asked)
    gauge("servers_answering", "Known servers that answer.", head.answered)
    gauge("servers_beside", "Servers outside the ensemble that claim to be part of it.", len(head.rogues))
    for server in document.servers:
        if server.zxid is not None:
            what, server_id = "The last transaction of a server; the epoch is its upper half.", server.id
            labels = {"server": server.name, "id": "" if server_id is None else str(server_id)}
            gauge("server_zxid", what, int(server.zxid, 16), **labels)
    gauge("look_timestamp_seconds", "When the survey began, in seconds since 1970.", time_s)
    gauge("look_took_seconds", "Duration of the survey.", head.took_s)
    found: bytes = generate_latest(registry)
    return found
