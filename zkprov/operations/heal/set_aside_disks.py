"""Finds the disks that repairs have moved aside, and the `salvage` commands that read them.

Aborted repairs count too. The servers that they fenced are on no side any more, so only their disks have the writes
that they acknowledged.

The journal knows the repairs of this machine. The ensemble itself has the plan of its last run, also of one from another
machine.
"""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Iterable, Sequence
from itertools import takewhile
from pathlib import Path

import msgspec

from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Journal, Run
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.write.write_session import acting_session
from zkprov.hosts import backups, data_copy
from zkprov.hosts.paths import checked_label, folders_of, place_aside
from zkprov.model.errors import BadInput, BusyError, NotHealthyError, UnreachableError, ZkprovError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.repair.backup import name_of
from zkprov.model.text.shell import shell_command
from zkprov.operations.heal.plan import split_of
from zkprov.operations.heal.proposal import histories_differ
from zkprov.plan.bounds import unsafe_name_in
from zkprov.plan.brokers import CLIENT_NOTE
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import OPEN_STATES, State
from zkprov.plan.step import StepKind

SALVAGED = "salvaged"
"""The kind of document in the journal for a disk whose stranded writes were saved. Its key is `SetAsideDisk.source`."""


class SetAsideDisk(msgspec.Struct, frozen=True):
    """A disk of `side` that was moved aside.

    `log`: the folder of its logs; empty if they are in `data`
    `local`: whether it is on this machine
    `id`: of its server
    `run`: the aborted repair that moved it; empty for the present one
    """

    side: str
    host: str
    data: str
    log: str
    local: bool
    id: int | None = None
    run: str = ""

    def __str__(self) -> str:
        by = f" (by heal {self.run}, which was aborted)" * bool(self.run)
        return f"{self.host}:{self.data}" + f" (log: {self.log})" * bool(self.log) + by

    @property
    def source(self) -> str:
        """The disk as an argument of `salvage`."""
        return ":".join(filter(None, ("" if self.local else self.host, self.data, self.log)))


class LostSide(msgspec.Struct, frozen=True):
    """The disks of one side that was not kept.

    `run`, `side`: the repair that fenced it, and its letter there
    `alone`: whether that repair moved aside disks of no other side
    `left`: the servers of the side that the repair has not fenced
    `identity`: see `SideSeen`
    """

    run: str
    side: str
    disks: tuple[SetAsideDisk, ...]
    alone: bool = True
    left: frozenset[str] = frozenset()
    identity: str = ""

    @property
    def file(self) -> str:
        """The usual name of the file with its stranded writes."""
        return f"stranded-{self.run}{'' if self.alone else f'-{self.side}'}"

    @property
    def salvage(self) -> str:
        if self.alone:
            return shell_command("zkprov salvage from {}", self.run)
        return shell_command("zkprov salvage from {} --side {}", self.run, self.side)


# -- the disks of one repair


def fenced_disks(plan: Plan, ensemble: Ensemble, journal: Journal, head: int | None = None) -> tuple[SetAsideDisk, ...]:
    """The disks that the run has moved aside, by the journal, otherwise at their usual place.

    `head`: the last step that the run began; None for a finished run
    """
    moves = [e.evidence for e in journal.events(plan.id) if e.kind == "act" and "where" in e.evidence]
    recorded = {str(e["host"]): str(e["where"]) for e in moves}
    begun = {s.host for s in plan.steps if s.kind is StepKind.FENCE and (head is None or s.number <= head)}
    found = []
    split = split_of(plan)
    for side, server in ((s, x) for s in split.lost for x in s.servers if x.host in begun):
        name = server.host
        host = ensemble.inventory.host(server.host)
        if host is None:
            # it was no member, and may have left the inventory since
            if data := recorded.get(name, ""):
                is_here = ensemble.machines.has_folder_here(data)
                found.append(SetAsideDisk(side.name, name, data, "", is_here, server.id))
            continue
        usual = place_aside(host, split.label)
        data = recorded.get(name, usual)
        log = place_aside(host, split.label, folder=host.data_log_dir) if data == usual else data
        local = host.connection == "local"
        found.append(SetAsideDisk(side.name, name, data, log if log != data else "", local, server.id))
    return tuple(found)


def kept_copies(plan: Plan, ensemble: Ensemble) -> tuple[SetAsideDisk, ...]:
    """The backups of the kept side's disks. Their logs may contain an earlier history."""
    name = name_of(plan.made_at, plan.id)
    found = list[SetAsideDisk]()
    split = split_of(plan)
    for server in split.kept.servers:
        host = ensemble.inventory.host(server.host) if server.host and not server.gone else None
        if host is not None:
            place = f"{host.backups}/{name}"
            found.append(SetAsideDisk(split.keep, host.name, place, "", host.connection == "local", server.id))
    return tuple(found)


# -- the disks of earlier repairs


def still_lost(
    ensemble: Ensemble, journal: Journal, plan: Plan | None = None, *, salvaged: bool = False
) -> tuple[LostSide, ...]:
    """The disks of repairs that were aborted since the last successful one, unless they are gone.

    `plan`: a repair; then those that were aborted between the last successful one and this one
    `salvaged`: include disks whose stranded writes are saved
    """
    found: tuple[LostSide, ...] = ()
    for run in reversed(_aborted_heals(ensemble, journal, plan)):
        there = [msgspec.structs.replace(d, run=run.id) for d in set_aside_by(run, ensemble, journal)]
        there = [d for d in there if salvaged or not journal.documents(SALVAGED, d.source)]
        found = lost_sides(run.plan, there, found)
    return found


def set_aside_by(run: Run, ensemble: Ensemble, journal: Journal) -> list[SetAsideDisk]:
    """The disks that an ended repair has moved aside and that still have data."""
    label = split_of(run.plan).label
    found = [_find_disk(ensemble, d, label) for d in fenced_disks(run.plan, ensemble, journal, run.head)]
    return [d for d in found if d is not None]


def _aborted_heals(ensemble: Ensemble, journal: Journal, plan: Plan | None = None) -> list[Run]:
    """The repairs that were aborted since the last successful one, newest first. `plan`: only those before this one."""
    runs = journal.runs(ensemble.inventory.ensemble, kinds=(PlanKind.HEAL,))
    own = next((n for n, r in enumerate(runs, 1) if plan is not None and r.id == plan.id), 0)
    return [r for r in takewhile(lambda r: r.state is not State.DONE, runs[own:]) if r.state not in OPEN_STATES]


def _find_disk(ensemble: Ensemble, disk: SetAsideDisk, label: str) -> SetAsideDisk | None:
    """The disk with its real place; None if there is no data. If its host cannot be reached, its data may be there."""
    host = ensemble.inventory.host(disk.host)
    if host is None:
        return disk
    # the run may have been killed before it recorded a place within a mount point
    within = msgspec.structs.replace(disk, data=place_aside(host, label, folders_of(host)), log="")
    for place in (disk, within):
        try:
            data_copy.files_on(ensemble.host(disk.host), place.data, place.log)
        except UnreachableError:
            return disk
        except NotHealthyError:
            continue
        return place
    return None


def lost_sides(plan: Plan, aside: Sequence[SetAsideDisk], before: Sequence[LostSide]) -> tuple[LostSide, ...]:
    """The sides that were not kept, merged with those of earlier repairs.

    A side is the same as an earlier one if it has servers that the earlier repair did not fence, unless their histories
    differ. Two disks of one server are never on one side. Other earlier sides stay as they are.

    `aside`: the disks that the repair `plan` has moved aside
    `before`: the sides of earlier repairs
    """
    split = split_of(plan)
    alone = len({d.side for d in aside}) == 1
    rest = list(before)
    found = list[LostSide]()
    for side in split.lost:
        names = frozenset(x.name for x in side.servers)
        own = tuple(d for d in aside if d.side == side.name)
        left = names - {d.host for d in own}
        for one in tuple(rest) if own else ():
            if not one.left & names or histories_differ(one.identity, side.identity):
                continue
            taken = {d.host for d in own}, {d.id for d in own} - {None}
            apart = tuple(d for d in one.disks if d.host in taken[0] or d.id in taken[1])
            own += tuple(d for d in one.disks if d not in apart)
            rest.remove(one)
            rest += [msgspec.structs.replace(one, disks=apart)] if apart else []
        found += [LostSide(plan.id, side.name, own, alone, left, side.identity)] if own else []
    return (*found, *rest)


def note_salvaged(path: Path, sources: Iterable[Path], out: Path) -> None:
    """Record in the journal at `path` that `out` has the stranded writes of these disks. Raises what `Journal` raises."""
    with contextlib.closing(Journal(path, create=False)) as journal:
        for source in sources:
            journal.keep(SALVAGED, _full_path(source), msgspec.json.encode({"file": str(out.absolute())}))


def _full_path(source: Path) -> str:
    """`source` as in `SetAsideDisk.source`, with absolute paths for folders on this machine."""
    parts = [str(source)] if source.is_dir() else str(source).split(":")
    return ":".join(os.path.abspath(part) if Path(part).is_dir() else part for part in parts)  # noqa: PTH100 — no link is followed


# -- results


def with_disk_notes(
    plan: Plan, result: Result, aside: Sequence[SetAsideDisk], before: Sequence[LostSide] = ()
) -> Result:
    """Add the disks that were moved aside, the clients to restart and `salvage` commands to the result of a repair.

    `before`: the sides of earlier repairs
    """
    if result.state is not State.DONE:
        return result
    split = split_of(plan)
    clients = [n for n in plan.notes if n.startswith(CLIENT_NOTE)]
    earlier = [d for one in before for d in one.disks]
    evidence = (f"kept: side {split.keep}", *(f"data moved to {d}" for d in (*aside, *earlier)), *clients)
    lost = lost_sides(plan, aside, before)
    following = [f"{one.salvage}  saves what only side {one.side} has, in {one.file}" for one in lost]
    return msgspec.structs.replace(result, evidence=(*result.evidence, *evidence), next=(*result.next, *following))


def with_disk_notes_at_end(plan: Plan, result: Result, ensemble: Ensemble, journal: Journal) -> Result:
    """Like `with_disk_notes`, with all disks by the journal. Raises nothing, because the repair is done."""
    if result.state is not State.DONE:
        return result
    aside = fenced_disks(plan, ensemble, journal)
    try:
        return with_disk_notes(plan, result, aside, still_lost(ensemble, journal, plan))
    except ZkprovError as error:
        noted = with_disk_notes(plan, result, aside)
        unknown = f"data moved by aborted heals: unknown: {error}"
        return msgspec.structs.replace(noted, evidence=(*noted.evidence, unknown))


def nothing_to_heal(headline: str, ensemble: Ensemble, journal: Journal, run: str = "") -> Result:
    """The result if there is only one side. It names the disks of aborted repairs. Raises what `Journal` raises."""
    lost = still_lost(ensemble, journal)
    evidence = tuple(f"data moved to {d}" for one in lost for d in one.disks)
    return Result(run, State.DONE, ExitCode.DONE, headline, evidence, next=tuple(one.salvage for one in lost))


def whole_copies(copies: Iterable[SetAsideDisk], ensemble: Ensemble) -> tuple[SetAsideDisk, ...]:
    """The copies that are still there and complete. New backups replace the oldest ones."""
    found = []
    for copy in copies:
        with contextlib.suppress(ZkprovError):
            there = backups.list_backups(ensemble.host(copy.host))
            found += [copy for b in there if b.state == "whole" and b.name == Path(copy.data).name]
    return tuple(found)


LAST = "last"
_RUN = re.compile(rf"[0-9a-f]{{1,40}}|{LAST}")


class MovedData(msgspec.Struct, frozen=True):
    """What `salvage` reads of one side.

    `kept`: copies of the kept side's disks, from before the repair
    `notes`: disks that are missing, in words
    """

    side: LostSide
    kept: tuple[SetAsideDisk, ...]
    notes: tuple[str, ...] = ()


def run_named(sources: Sequence[Path]) -> str:
    """The repair that the arguments of `salvage` name; empty if they name folders."""
    text = str(sources[0]) if len(sources) == 1 else ""
    return text if _RUN.fullmatch(text) and not Path(text).exists() else ""


def find_moved_data(named: str, letter: str, ensemble: Ensemble, journal: Journal) -> MovedData:
    """The disks of the side `letter`, which may be empty if there is only one.

    `named`: the id of a repair, the beginning of one, or `last` for the last one that moved data aside

    Raises `BadInput` if there is no such data, `BusyError` if the repair is unfinished.
    """
    runs = _heals(named, ensemble, journal)
    for run in runs:
        if run.state in OPEN_STATES:
            raise BusyError(f"heal {run.id} is unfinished", place=run.ensemble, remedy="zkprov resume")
        own = set_aside_by(run, ensemble, journal)
        before = still_lost(ensemble, journal, run.plan, salvaged=True) if own else ()
        sides = [one for one in lost_sides(run.plan, own, before) if one.run == run.id]
        if sides:
            side = _side(sides, letter)
            return _with_copies(run, side, ensemble, journal)
    places = [f"{d.host}:{d.data}" for d in fenced_disks(runs[0].plan, ensemble, journal, runs[0].head)]
    what = f"heal {runs[0].id} moved no data aside"
    if places:
        what = f"there is no data that heal {runs[0].id} moved aside; it would be at {', '.join(places)}"
    raise BadInput(what, remedy="zkprov history --kind heal")


def _with_copies(run: Run, side: LostSide, ensemble: Ensemble, journal: Journal) -> MovedData:
    # `salvage` tells the sides apart by id, so no server may be on both
    ids = {d.id for d in side.disks} - {None}
    hosts = {d.host for d in side.disks}
    copies = [d for d in kept_copies(run.plan, ensemble) if d.id not in ids]
    kept = whole_copies(copies, ensemble)
    gone = [d for d in fenced_disks(run.plan, ensemble, journal, run.head) if d.side == side.side]
    # an aborted repair may not have moved the last one
    gone = [d for d in gone if d.host not in hosts] if run.state is State.DONE else []
    notes = [f"{d.host}: its data is no longer at {d.data}; writes that only it had are lost" for d in gone]
    notes += [
        f"{d.host}: its backup {d.data} is gone; writes that it lost in the split are not found"
        for d in copies
        if d not in kept
    ]
    return MovedData(side, kept, tuple(notes))


def _side(sides: Sequence[LostSide], letter: str) -> LostSide:
    found = [one for one in sides if letter.upper() in ("", one.side)]
    if len(found) == 1:
        return found[0]
    each = "; ".join(f"{one.side}: {', '.join(d.host for d in one.disks)}" for one in sides)
    what = f"the repair fenced no side {letter}" if letter else f"the repair fenced {len(sides)} sides"
    raise BadInput(f"{what} ({each})", place="--side", remedy="\n".join(one.salvage for one in sides))


def _heals(named: str, ensemble: Ensemble, journal: Journal) -> Sequence[Run]:
    """The repairs that are meant, newest first; one if its id is given. Raises `BadInput` if there is none."""
    known = list(journal.runs(ensemble.inventory.ensemble, kinds=(PlanKind.HEAL,)))
    if named == LAST or not any(run.id.startswith(named) for run in known):
        # it may have run on another machine
        known += [run for run in _in_ledger(ensemble) if run.id not in {r.id for r in known}]
    if named == LAST and known:
        return sorted(known, key=lambda run: run.began, reverse=True)
    matching = [run for run in known if run.id.startswith(named)]
    found = [run for run in matching if run.id == named] or matching
    if not found:
        what = f"this machine and {ensemble.inventory.ensemble} have no record of "
        what += "a heal" if named == LAST else f"heal {named}, and there is no folder {named}"
        remedy = "name the folders: zkprov salvage from HOST:DATADIR … -o FILE"
        first = (
            "zkprov heal --plan  # shows whether there is a split" if named == LAST else "zkprov history --kind heal"
        )
        raise BadInput(what, remedy=f"{first}\n{remedy}")
    if len(found) > 1:
        what = f"{len(found)} heals begin with {named!r}: {', '.join(run.id for run in found[:5])}"
        raise BadInput(what, remedy="give more characters of the id")
    return found


def _in_ledger(ensemble: Ensemble) -> tuple[Run, ...]:
    """The last run of the ensemble, if it was a repair. Empty also if no member serves."""
    try:
        with acting_session(ensemble) as client:
            found = Ledger.of(ensemble, client).read_run()
    except NotHealthyError:
        return ()
    except ZkprovError as error:
        raise BadInput(f"the last run in the ensemble cannot be read: {error}", remedy=error.remedy) from None
    if found is None or found.plan.kind != PlanKind.HEAL or found.plan.split is None:
        return ()
    plan = found.plan
    if unsafe_name_in(plan):  # any client may have written it, and its names become parts of paths
        return ()
    checked_label(split_of(plan).label)
    name = ensemble.inventory.ensemble
    path = ensemble.inventory.path
    return (
        Run(
            plan.id,
            name,
            PlanKind.HEAL,
            path,
            plan,
            found.who,
            plan.made_at,
            None,
            found.state,
            found.head,
            found.attempt,
        ),
    )
