"""The answers of `ok-to-stop` and `ok-to-remove`: a document for programs, and a few lines for people."""

from __future__ import annotations

import msgspec

from zkprov.checks.changes.stop_or_remove import Leave, Leaver, Reason
from zkprov.reports.words import commented, tolerated


class LeaveDocument(msgspec.Struct, frozen=True):
    """`act`: stop or remove. `ok` goes with exit 0, else 3. The rest as in `Leave`."""

    ensemble: str
    act: str
    ok: bool
    servers: list[Leaver]
    staying: list[int]
    list_after: str
    spare_before: int
    spare_after: int
    reasons: list[Reason]
    notes: list[str]
    format: int = 1


def leave_document(ensemble: str, act: str, found: Leave) -> LeaveDocument:
    return LeaveDocument(
        ensemble, act, found.ok, list(found.leavers), list(found.staying), found.list_after,
        found.spare_before, found.spare_after, list(found.reasons), list(found.notes),
    )  # fmt: skip


def leave_lines(ensemble: str, act: str, found: Leave) -> list[str]:
    """The answer as text, with the result in the first line."""
    names = ", ".join(x.name for x in found.leavers)
    if found.ok:
        staying = "{" + ",".join(map(str, found.staying)) + "}"
        stays = f"{staying} of {found.list_after} stay in sync"
        if found.spare_after > 0:
            stays += f", and tolerate {tolerated(found.spare_after)}"
        return [f"{ensemble}  OK to {act} {names}: {stays}", *(f"note  {note}" for note in found.notes)]
    first, *rest = found.reasons
    lines = [f"{ensemble}  NOT OK to {act} {names}: {first}", *(f"  {line}" for line in first.evidence)]
    for reason in rest:
        lines += [f"and {reason}", *(f"  {line}" for line in reason.evidence)]
    return [*lines, *(f"note  {note}" for note in found.notes), f"next  {commented(_next(act, found))}"]


def _next(act: str, found: Leave) -> str:
    reason = found.reasons[0]
    if reason.rule == "R2":
        return "zkprov status  shows how long each server remains a newcomer"
    if reason.rule == "R1" and not reason.is_danger:
        return "zkprov prove  shows which servers could elect a second leader"
    if reason.rule == "R13":
        return f"zkprov plan remove-node {' '.join(x.name for x in found.leavers)}  shows which brokers to restart"
    if reason.rule == "R12":
        return "zkprov adopt  makes the configuration dynamic"
    if reason.rule == "R4" and act == "remove":
        return "zkprov add-node HOST  adds another voter first"
    if reason.rule == "R4" and len(found.leavers) > 1:
        return f"zkprov ok-to-stop {found.leavers[0].name}  checks this server alone"
    return "zkprov status  shows all servers, and what to do"
