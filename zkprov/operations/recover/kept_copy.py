"""Chooses the disk from which `recover` rebuilds the ensemble, and refuses to give up a newer copy without being told."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.copies.all_copies import Copies, newest_first
from zkprov.checks.copies.copy import Copy, newest_on
from zkprov.checks.copies.table import describe_surplus
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, Verb
from zkprov.model.text.durations import utc
from zkprov.operations.rebuild.unfit_hosts import can_start, refuse_unfit
from zkprov.operations.recover.arguments import RecoverRequest


def choose_copy(copies: Copies, usable: Sequence[Copy], request: RecoverRequest) -> Copy | Blocker:
    """The one that the operator names, otherwise the newest disk of a member. Its host must be able to start a server.

    Raises BadInput if the operator names another host.

    `usable`: the disks with which a server can start; at least one
    """
    ranked = newest_first(usable)
    newest = next((copy for copy in ranked if copy.is_member), ranked[0])
    kept = _named(ranked, request.data_of) if request.data_of else newest
    if not can_start(kept.name, request.unfit):
        fit = [copy for copy in ranked if copy.is_member and can_start(copy.name, request.unfit)]
        equal = [copy for copy in fit if not kept.is_ahead_of(copy) and _version(copy) >= _version(kept)]
        if request.data_of or not equal:
            instead = [_suggest_keeping(copies, copy, request) for copy in fit[:1]]
            return refuse_unfit([kept.name], request.unfit, request.again, *instead)
        kept = equal[0]

    if not request.older_data and copies.ahead_of(kept):
        return _refuse_loss(copies, kept, usable, request)
    if request.data_of:
        return kept
    if not kept.is_member:
        return Blocker(
            Rule.ASK_EVERY_SERVER,
            f"no member has any data left, but {kept.name} has",
            evidence=(f"{kept.name} is no member today; {_last_write(kept)}",),
            next=(_suggest_keeping(copies, kept, request),),
            code=ExitCode.UNSAFE,
        )
    newer = next((copy for copy in ranked if copy.is_member and _version(copy) > _version(kept)), None)
    if newer is None:
        return kept
    return Blocker(
        Rule.ASK_EVERY_SERVER,
        f"{kept.name} has the newest data, but an older configuration than {newer.name}",
        evidence=tuple(f"{copy.name}: config {_version(copy):x}; {_last_write(copy)}" for copy in (kept, newer)),
        next=tuple(_suggest_keeping(copies, copy, request) for copy in (kept, newer)),
        code=ExitCode.UNSAFE,
    )


def _named(usable: Sequence[Copy], name: str) -> Copy:
    for copy in usable:
        if copy.name == name:
            return copy
    choices = ", ".join(f"{copy.name} (zxid {copy.zxid:#x})" for copy in usable)
    raise BadInput(f"{name!r} has no usable data", place="--data-of", remedy=f"choose one of these: {choices}")


def _version(copy: Copy) -> int:
    members = newest_on(copy.disk) if copy.disk else None
    return members.version if members else 0


def _refuse_loss(copies: Copies, kept: Copy, usable: Sequence[Copy], request: RecoverRequest) -> Blocker:
    ahead = copies.ahead_of(kept)
    backups = [copy for copy in ahead if copy.backup]
    shown = [copy for copy in ahead if copy not in backups[1:]]
    evidence = [describe_surplus(copy, kept) for copy in shown]
    evidence += [f"{copy.name}: {_last_write(copy)}" for copy in (*shown, kept) if not copy.backup]
    others = [copy for copy in shown if copy.backup or copy in usable]
    # a choice that loses nothing comes first, and then those of members
    choices = sorted([*others, kept], key=lambda copy: (bool(_lost_with(copies, copy)), not copy.is_member))
    return Blocker(
        Rule.ASK_EVERY_SERVER,
        f"{kept.name} lacks writes that another copy has",
        evidence=tuple(evidence),
        next=tuple(_suggest_keeping(copies, copy, request) for copy in choices),
        code=ExitCode.UNSAFE,
    )


def _last_write(copy: Copy) -> str:
    time = f", from {utc(copy.writes.last_ms)}" if copy.writes and copy.writes.last_ms else ""
    return f"its last write is {copy.zxid:#x}{time}"


def _suggest_keeping(copies: Copies, kept: Copy, request: RecoverRequest) -> Suggestion:
    ahead = _lost_with(copies, kept)
    names = dict.fromkeys("a backup" if copy.backup else copy.name for copy in ahead)
    purpose = f"gives up writes of {', '.join(names)}" if names else "keeps the newest data"
    if kept.backup:
        command = Verb.BACKUP_RESTORE.command(kept.backup.name, data_of=kept.name)
        return Suggestion(request.attested.confirmed_in(command), purpose)
    return Suggestion(RecoverRequest(request.attested, kept.name, older_data=bool(ahead)).command, purpose)


def _lost_with(copies: Copies, kept: Copy) -> list[Copy]:
    return [copy for copy in copies.entries if copy.is_ahead_of(kept) or _was_written_after_backup(copy, kept)]


def _was_written_after_backup(copy: Copy, saved: Copy) -> bool:
    """The backup of a former ensemble, or of the losing side of a split, may have a higher zxid than today's data."""
    return saved.backup is not None and copy.writes is not None and copy.writes.last_ms > saved.backup.made_at * 1000
