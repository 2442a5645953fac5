"""The output of `zkprov salvage`: documents for programs, and tables for people."""

from __future__ import annotations

import base64
from collections import Counter
from collections.abc import Iterable, Sequence

import msgspec

from zkprov.engine.journal.events import rfc3339
from zkprov.model.repair.dead_letter import DeadLetter, Fate, Origin, Outcome, Why
from zkprov.model.text.shell import shell_command
from zkprov.reports.text import console, labelled, lines, paragraph, print_lines, table_of_names
from zkprov.reports.words import counted
from zkprov.storage.acls import acl_of
from zkprov.storage.data_tree import Znode
from zkprov.storage.transactions import CONTAINER, is_ttl, ttl_ms
from zkprov.storage.tree_diff import Difference, Side


class LetterRow(msgspec.Struct, frozen=True):
    """One dead letter. `zxid` and `session` in hex; `part`: which change of its transaction. `size` of the data in bytes, null for none.

    `data` in base64, with --data only. `sort`: permanent, ephemeral, container, or a time to live. `acl`: without hashes.
    `disks`: how many of the losing side's disks have it; `doubt`: why it may never have been acknowledged. `said`: of the fate.
    """

    number: int
    zxid: str
    part: int
    time: str
    session: str
    kind: str
    path: str
    size: int | None
    version: int
    sort: str
    acl: list[str]
    why: Why
    disks: int
    doubt: str
    fate: Fate
    said: str
    data: str | None = None


class SalvageDocument(msgspec.Struct, frozen=True):
    """`zkprov salvage`. `act`: from, show or apply. `file`: the dead letters. `letters`: those asked for; `more`: how many are not shown.

    `fates`: how many of those asked for have which fate. `stopped`: why `apply` did not come to its end.
    """

    act: str
    file: str
    origin: Origin
    letters: list[LetterRow] = []
    more: int = 0
    fates: dict[str, int] = {}
    dry_run: bool = False
    stopped: str = ""
    format: int = 1


class DifferenceRow(msgspec.Struct, frozen=True):
    """A znode that two trees do not have alike. `what` differs. zxids in hex, times as RFC 3339; null where a side has none."""

    path: str
    side: Side
    what: list[str]
    here_mzxid: str | None
    here_mtime: str | None
    there_mzxid: str | None
    there_mtime: str | None


class DifferencesDocument(msgspec.Struct, frozen=True):
    """`zkprov salvage compare`. `counts`: of each side of `differences`, `more` of which are not shown. `same` goes with exit 0, else 4."""

    here: str
    there: str
    here_znodes: int
    there_znodes: int
    here_zxid: str
    there_zxid: str
    same: bool
    counts: dict[str, int]
    differences: list[DifferenceRow]
    more: int
    flaws: list[str]
    format: int = 1


def row(letter: DeadLetter, outcome: Outcome, *, data: bool = False) -> LetterRow:
    try:
        acl = [str(right) for right in acl_of(letter.acl)] if letter.acl else []
    except ValueError:
        acl = ["?"]
    return LetterRow(
        number=letter.number,
        zxid=f"{letter.zxid:#x}",
        part=letter.part,
        time=rfc3339(letter.time / 1000),
        session=f"{letter.session & (1 << 64) - 1:#x}",
        kind=letter.kind.value,
        path=letter.path,
        size=None if letter.data is None else len(letter.data),
        version=letter.version,
        sort=_lifetime(letter),
        acl=acl,
        why=letter.why,
        disks=letter.disks,
        doubt=letter.doubt,
        fate=outcome.fate,
        said=outcome.said,
        data=base64.b64encode(letter.data).decode() if data and letter.data is not None else None,
    )


def _lifetime(letter: DeadLetter) -> str:
    if letter.ephemeral:
        return "ephemeral"
    if letter.owner == CONTAINER:
        return "container"
    return f"lives {ttl_ms(letter.owner)} ms" if is_ttl(letter.owner) else "permanent"


def differences_document(
    names: tuple[str, str], sizes: tuple[int, int], zxids: tuple[int, int], found: Iterable[Difference], limit: int,
    flaws: Sequence[str],
) -> DifferencesDocument:  # fmt: skip
    counts: Counter[str] = Counter()
    rows: list[DifferenceRow] = []
    for one in found:
        counts[one.side.value] += 1
        if not limit or len(rows) < limit:
            path = one.path.decode(errors="backslashreplace")
            stats = (*_stat(one.here), *_stat(one.there))
            rows.append(DifferenceRow(path, one.side, list(one.what), *stats))
    total, (here, there) = counts.total(), (f"{zxid:#x}" for zxid in zxids)
    more = total - len(rows)
    return DifferencesDocument(*names, *sizes, here, there, not total, dict(counts), rows, more, list(flaws))


def _stat(node: Znode | None) -> tuple[str | None, str | None]:
    return (None, None) if node is None else (f"{node.mzxid:#x}", rfc3339(max(node.mtime, 0) / 1000))


# -- as text


def _time(rfc3339: str | None) -> str:
    """`2026-11-24 22:00:00`; `--output json` has the fraction too."""
    return (rfc3339 or "")[:19].replace("T", " ")


def show_differences(document: DifferencesDocument) -> None:
    out = console()
    head = f"{document.here} ({document.here_znodes} znodes) and {document.there} ({document.there_znodes})"
    counts = ", ".join(f"{n} {side}" for side, n in document.counts.items()) or "the same"
    lines([f"{head}: {counts}"])
    rows = [
        [d.side.value, _time(d.here_mtime or d.there_mtime), ", ".join(d.what), d.path] for d in document.differences
    ]
    if rows:
        table_of_names(out, ["side", "written (UTC)", "differs in", "znode"], rows, right=())
    _rest(document.more, document.flaws)


def show_made(document: SalvageDocument, target: str = "") -> None:
    """`target`: the options that select the ensemble, for suggested commands."""
    o = document.origin
    parted = f"equal up to {o.parted:#x}" if o.parted else "no common history"
    lines([f"{counted(o.letters, 'stranded write')} in {document.file}"])
    out = console()
    since = f"; then {counted(o.transactions, 'transaction')}, {o.first:#x} to {o.last:#x}" if o.transactions else ""
    print_lines(out, (f"  from {source}" for source in o.sources))
    for line in (
        f"compared with {o.kept}: {parted} ({o.how}){since}",
        f"{o.conflicts} conflict with the kept side, {o.ephemeral} concern ephemeral znodes",
        f"left out: {o.same} that the kept side has too, {o.left_out} below /zookeeper and /zkprov",
    ):
        paragraph(console(), line, "  ")
    _print_missing(o)
    for note in o.notes:
        paragraph(console(), note, "note    ")
    _rest(0, o.flaws)
    if o.letters:
        show = shell_command("zkprov salvage show {}", document.file)
        replay = shell_command("zkprov salvage apply {} --only / --dry-run", document.file)
        out.print(f"next    {show}", soft_wrap=True)
        out.print(f"        {replay}{target}", soft_wrap=True)


def _print_missing(origin: Origin) -> None:
    """Print what cannot be salvaged, because it was truncated from a disk's log."""
    for cut in origin.cut_off:
        whose = " (of the kept side)" * cut.kept
        how = "was cut off" if cut.sure else "was cut off, or copied without its end,"
        beyond = f"{cut.after + 1:#x}"
        much = f"The disk no longer has what followed from {beyond} on. How much that was is unknown."
        if cut.last:
            most = f": at most {counted(cut.most, 'transaction')}" * bool(cut.most)
            much = f"The disk no longer has {beyond} to {cut.last:#x}{most}."
        why = "That happens when a server joins a leader with another history."
        paragraph(console(), f"{cut.disk}{whose}: its log {how} after {cut.after:#x}. {much} {why}", "gone    ")


def show_letters(document: SalvageDocument) -> None:
    out = console()
    rows = [[r.number, _time(r.time), r.kind, r.size, _state(r), r.path] for r in document.letters]
    if rows:
        table_of_names(out, ["#", "time (UTC)", "kind", "bytes", "state", "znode"], rows, right=(0, 3))
    else:
        out.print("no such writes")
    if document.act == "show":
        _print_missing(document.origin)
    _rest(document.more, document.origin.flaws if document.act == "show" else ())


def _state(row: LetterRow) -> str:
    """What became of a stranded write; before it is replayed, why the kept side lacks it."""
    match row.fate:
        case Fate.OPEN:
            return "; ".join(filter(None, (row.why.value, row.doubt)))
        case Fate.CONFLICT:
            return f"conflict: {row.said or row.why.value}"
        case Fate.NEVER:
            return "ephemeral"
        case _:
            return row.fate.value


def show_applied(document: SalvageDocument, only: Sequence[str] = (), target: str = "") -> None:
    """Print the stranded writes that are left to the operator, and how many had which outcome.

    `only`: the paths that were asked for; `target`: the options that select the ensemble; both for suggested commands
    """
    out = console()
    aside = [r for r in document.letters if r.fate is Fate.CONFLICT]
    if aside:
        rows = [[r.number, _time(r.time), r.kind, r.said, r.path] for r in aside]
        table_of_names(out, ["#", "time (UTC)", "kind", "conflict, not replayed", "znode"], rows)
    would = "would be " if document.dry_run else ""
    said = {Fate.REPLAYED: f"{would}replayed", Fate.THERE: "there already", Fate.CONFLICT: "in conflict, not replayed"}
    said |= {Fate.NEVER: "ephemeral, not replayed"}
    counts = ", ".join(f"{document.fates[f.value]} {t}" for f, t in said.items() if document.fates.get(f.value))
    earlier = document.fates.get("earlier", 0)
    parts = [counts or "nothing to replay", *([f"{earlier} done earlier"] if earlier else [])]
    lines([f"{document.origin.ensemble}: {'; '.join(parts)}"])
    if document.stopped:
        paragraph(console(), document.stopped, "stopped  ")
    file = document.file
    following = list[str]()
    if document.dry_run and document.fates.get(Fate.REPLAYED.value):
        replay = shell_command("zkprov salvage apply {}" + " --only {}" * len(only), file, *only)
        following.append(f"{replay}{target}  replays them")
    if aside:
        command = shell_command("zkprov salvage show {} --only {} --data --output json", file, aside[-1].path)
        following.append(f"{command}  has the data of a conflict, in base64")
    labelled(out, [("next", text) for text in following])


def _rest(more: int, flaws: Sequence[str]) -> None:
    out = console()
    if more:
        out.print(f"… and {more} more (--max-entries)")
    for flaw in flaws:
        paragraph(console(), flaw, "damage  ")
