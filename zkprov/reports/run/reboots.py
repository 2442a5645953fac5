"""The reboots of hosts in a run, from its events. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from datetime import datetime, timedelta

from zkprov.engine.journal.event_kinds import Acting, HostRebooted, StepDone
from zkprov.engine.journal.events import Event, rfc3339
from zkprov.model.text.durations import duration_text
from zkprov.reports.run.document import Reboot

LONGEST_S = 1e6
"""A longer reboot can only come from a damaged journal."""


def reboots_of(events: Iterable[Event]) -> list[Reboot]:
    """The reboots in order. A host that is not back yet comes last."""
    reboots: list[Reboot] = []
    requests: dict[str, Event] = {}
    for event in events:
        match event.body:
            case Acting(what=what, boot=str()):
                # the stored event names the host only in its text
                requests[what.partition(":")[0]] = event
            case HostRebooted() as rebooted:
                took_s = rebooted.took_s if rebooted.took_s < LONGEST_S else 0.0
                request = requests.pop(rebooted.host, None)
                began = request.time if request else _earlier(event.time, took_s)
                reboots.append(Reboot(rebooted.host, event.step, began=began, ended=event.time, took_s=took_s))
            case StepDone():
                # the attempt that requested the reboot was killed, and the next one found the host rebooted
                hosts = [host for host, request in requests.items() if request.step == event.step]
                for host in hosts:
                    began = requests.pop(host).time
                    reboots.append(Reboot(host, event.step, began=began, ended=event.time))
    not_back = [Reboot(host, request.step, began=request.time) for host, request in requests.items()]
    return reboots + not_back


def _earlier(time: str, seconds: float) -> str:
    try:
        return rfc3339((datetime.fromisoformat(time) - timedelta(seconds=seconds)).timestamp())
    except (ValueError, OverflowError):
        return time


def reboots_text(reboots: Sequence[Reboot]) -> str:
    """`zk1 in 42 s, zk2 in 38 s; zk3 is not back yet`."""
    back = ", ".join(_host_and_time(reboot) for reboot in reboots if reboot.ended)
    absent = ", ".join(reboot.host for reboot in reboots if not reboot.ended)
    parts = [back] if back else []
    if absent:
        parts.append(f"{absent} not back yet")
    return "; ".join(parts)


def _host_and_time(reboot: Reboot) -> str:
    return f"{reboot.host} in {duration_text(reboot.took_s)}" if reboot.took_s else reboot.host
