"""The reboots of hosts in a run, from its events. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from zkprov.engine.journal.events import Event, rfc3339
from zkprov.model.text.durations import short_duration
from zkprov.reports.run.document import Reboot


def reboots_of(events: Iterable[Event]) -> list[Reboot]:
    """The reboots in order. A host that is not back yet comes last."""
    found: list[Reboot] = []
    requested: dict[str, Event] = {}
    for event in events:
        said = event.evidence
        if event.kind == "act" and "boot" in said:
            requested[str(said.get("what", "")).partition(":")[0]] = event
        elif event.kind == "rebooted":
            host = str(said.get("host", ""))
            took = said.get("took_s")
            took_s = float(took) if isinstance(took, int | float) and 0 <= took < 1e6 else 0.0
            request = requested.pop(host, None)
            began = request.time if request else _earlier(event.time, took_s)
            found.append(Reboot(host, event.step, began, event.time, took_s))
        elif event.kind == "step.done":
            # the attempt that requested the reboot was killed, and the next one found the host rebooted
            hosts = [host for host, request in requested.items() if request.step == event.step]
            found += [Reboot(host, event.step, requested.pop(host).time, event.time) for host in hosts]
    return found + [Reboot(host, request.step, request.time) for host, request in requested.items()]


def _earlier(time: str, seconds: float) -> str:
    try:
        return rfc3339((datetime.fromisoformat(time) - timedelta(seconds=seconds)).timestamp())
    except (ValueError, OverflowError):
        return time


def reboots_text(reboots: Sequence[Reboot]) -> str:
    """`zk1 in 42 s, zk2 in 38 s; zk3 is not back yet`."""
    back = ", ".join(f"{r.host} in {short_duration(r.took_s)}" if r.took_s else r.host for r in reboots if r.ended)
    absent = ", ".join(r.host for r in reboots if not r.ended)
    return "; ".join(filter(None, (back, f"{absent} not back yet" if absent else "")))
