"""Whether an act on a server has taken effect. Each function returns None if that is proved.

A command or a playbook of the operator may succeed and do nothing, for example with a stale pid file.
"""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.gate_names import Gate
from zkprov.checks.topology.server_reports import uptime_s
from zkprov.checks.verdict import GateResult, failed_gate, unknown_gate
from zkprov.model.host.capacity import HostCapacity, heap_by
from zkprov.model.suggestion import STATUS
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.survey.server_settings import settings_not_in_force
from zkprov.model.text.sizes import short_size

UPTIME_TOLERANCE_S = 1.0


def why_not_stopped(facts: ServerFacts) -> GateResult | None:
    """A server is stopped if nothing shows it, and its client port is closed or its host says so."""
    name = facts.name
    disk = facts.disk.value
    remedy = f"find out which server runs on {name}"
    if facts.up:
        return failed_gate(Gate.STOPPED, f"{name} still answers after its stop: {facts.srvr}", remedy=remedy)
    if disk is not None and (disk.active or disk.process is not None):
        return failed_gate(Gate.STOPPED, f"{name} still runs a server after its stop", remedy=remedy)
    if disk is None and not facts.has_no_listener:
        return unknown_gate(Gate.STOPPED, f"cannot determine whether {name} has stopped: {facts.disk}", remedy=STATUS)
    return None


def why_not_restarted(facts: ServerFacts, former_process: str, within_s: float) -> GateResult | None:
    """Another process must run than `former_process`. If one of them is hidden, it must have begun to serve `within_s`.

    Also None if the set-up shows neither: see `can_prove_restart`.
    """
    name = facts.name
    disk = facts.disk.value
    served_s = uptime_s(facts)
    if former_process and disk is not None and disk.process is not None:
        is_same = disk.process.id == former_process
    elif disk is None:
        summary = f"cannot determine whether {name} was restarted: {facts.disk}"
        return unknown_gate(Gate.EFFECT, summary, remedy=STATUS)
    else:
        is_same = served_s is not None and served_s > within_s + UPTIME_TOLERANCE_S
    if not is_same:
        return None
    remedy = f"correct what stops the server on {name}: its unit, zkprov_stop_command, or your playbook stop.yml"
    return failed_gate(Gate.EFFECT, f"{name} was not restarted: the same process still runs", remedy=remedy)


def can_prove_restart(facts: ServerFacts, former_process: str) -> bool:
    """False if zkprov may not see the process, and the server reports no uptime, as before ZooKeeper 3.6."""
    disk = facts.disk.value
    return bool(former_process and disk and disk.process) or uptime_s(facts) is not None


def why_not_written(facts: ServerFacts, lines: Sequence[str]) -> GateResult | None:
    """The server's zoo.cfg must have these lines, each of the form `key=value`."""
    disk = facts.disk.value
    if disk is None:
        return unknown_gate(Gate.FILES, f"the zoo.cfg of {facts.name} cannot be read: {facts.disk}", remedy=STATUS)
    present = {f"{key}={value}" for key, value in (disk.settings | disk.withheld.revealed()).items()}
    if lacking := [line for line in lines if line not in present]:
        return files_replaced(facts.name, f"zoo.cfg lacks {', '.join(lacking)}")
    return None


def why_not_in_force(facts: ServerFacts) -> GateResult | None:
    """The running server must report the values of its zoo.cfg, as far as `conf` shows them."""
    for key, running, written in settings_not_in_force(facts):
        return _without_effect(facts.name, f"{key}={running}", written)
    return None


def why_other_heap(name: str, seen: HostCapacity) -> GateResult | None:
    """The running server must have the heap that zkprov's unit and `jvm_flags` name."""
    if seen.in_unit is None or seen.running is None:
        return None
    written = heap_by(seen.in_unit, seen.memory_kb)
    running = heap_by(seen.running, seen.memory_kb)
    if written is None or running in (None, written):
        return None
    return _without_effect(name, f"a heap of {short_size(running or 0)}", short_size(written))


def _without_effect(name: str, running: str, written: str) -> GateResult:
    summary = f"{name} runs with {running}, although its new files have {written}"
    return failed_gate(
        Gate.FILES, summary, remedy=f"find out what overrides it on {name}, such as a drop-in of its unit"
    )


def files_replaced(name: str, difference: str) -> GateResult:
    """The failure for files that are not as zkprov wrote them."""
    remedy = f"find out what else writes these files on {name} (R10)"
    return failed_gate(Gate.FILES, f"{name}: {difference}, although zkprov wrote it", remedy=remedy)
