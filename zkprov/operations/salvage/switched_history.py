"""Finds disks that switched to another server's history, what their logs have from before, and where these were truncated.

A server that joins a leader with another history gets the leader's snapshot (SNAP: its own log stays), or truncates its
log after the last common transaction (TRUNC: that disk has lost the rest for good).

The files show both. After SNAP, a snapshot is newer than the end of the log, and lacks what the log has. After TRUNC, a
log has no zeros at its end, which ZooKeeper writes in advance (measured with 3.9.5).

`Sources` then reads the transactions of all histories in the order of their zxids.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable, Iterator, Sequence
from itertools import repeat
from pathlib import Path

import msgspec

from zkprov.model.errors import BadInput
from zkprov.model.repair.dead_letter import CutOff
from zkprov.observe.host import data_dir
from zkprov.observe.host.data_dir import Cover, CoverRecorder, DataFiles, Flawed
from zkprov.operations.salvage.divergence import Divergence, by_logs, by_trees, contradicts, same_transaction
from zkprov.storage.damage import Flaw
from zkprov.storage.data_tree import Tree
from zkprov.storage.snapshot import Node
from zkprov.storage.transactions import Transaction
from zkprov.storage.tree_diff import is_own_path

END = 0x42
"""The last byte of each transaction in a log. After the last transaction, ZooKeeper has written at least 4 kB of zeros."""


class SwitchedHistory(msgspec.Struct, frozen=True):
    """The history that a disk had before its server switched to another one.

    `files`: only the files of that history
    `parted`: the last transaction that both histories have
    `tree`: the tree at its end
    `snapshot`: the zxid of the snapshot that replaced it
    """

    files: DataFiles
    parted: int
    tree: Tree
    snapshot: int


def cover_of(files: DataFiles, flawed: Flawed) -> Cover:
    log = CoverRecorder(data_dir.bodies(files, flawed))
    for _ in log:
        pass
    return log.cover()


def switched_histories(files: DataFiles, cover: Cover, flawed: Flawed) -> tuple[SwitchedHistory, ...]:
    """The histories that a disk had before its present one, oldest first.

    A snapshot at the end of the log is the server's own. A newer one was sent by a leader. If it cannot have developed from
    the log, it is from another history.
    """
    found: list[SwitchedHistory] = []
    for zxid, path in files.snapshots:
        last = max((min(end, zxid) for first, end in cover.stretches if first <= zxid), default=0)
        if not last or last == zxid or (found and last <= found[-1].files.upto):
            continue
        theirs = data_dir.tree_of(path, zxid, flawed)
        if theirs is None:
            continue
        before = tuple((z, p) for z, p in files.snapshots if z <= last)
        own_log = msgspec.structs.replace(files, snapshots=before, upto=last, since=found[-1].snapshot if found else -1)
        first = _first(own_log)
        base = data_dir.starting_tree(own_log, flawed, first.__gt__) or data_dir.starting_tree(
            own_log, flawed, lambda _: True, oldest=True
        )
        tree = base.tree if base else Tree.founded()
        parted = by_trees(data_dir.bodies(own_log, flawed), base.tree if base else None, theirs).zxid
        for txn in data_dir.transactions(own_log, flawed, base.zxid if base else -1):
            tree.apply(txn)
        if contradicts(tree, theirs, parted, last):
            found.append(SwitchedHistory(own_log, parted, tree, zxid))
    return tuple(found)


def present(files: DataFiles, former: tuple[SwitchedHistory, ...]) -> DataFiles:
    """Only the files that belong to the disk's present history."""
    if not former:
        return files
    since = former[-1].snapshot
    return msgspec.structs.replace(files, since=since, snapshots=tuple(s for s in files.snapshots if s[0] >= since))


def find_cuts(files: DataFiles, flawed: Flawed, *, kept: bool) -> tuple[CutOff, ...]:
    """Where the logs of a disk were truncated.

    ZooKeeper writes zeros in advance, and only TRUNC removes them. If no log of a disk has zeros, they may have been lost
    when the disk was copied.
    """
    bare = [(zxid, path) for zxid, path in files.logs if _ends_bare(path)]
    found = []
    for named, path in bare:
        one = msgspec.structs.replace(files, logs=((named, path),), since=-1, upto=-1)
        if last := max((zxid for zxid, _ in data_dir.bodies(one, flawed)), default=0):
            found.append(CutOff(files.name, last, len(bare) < len(files.logs), kept))
    return tuple(found)


def _ends_bare(path: str) -> bool:
    try:
        with Path(path).open("rb") as stream:
            size = stream.seek(0, 2)
            if size <= 16:
                return False
            stream.seek(size - 1)
            return stream.read(1) == bytes([END])
    except OSError:
        return False  # reading the log reports this error


def parting_of(
    main: DataFiles,
    cover: Cover,
    kept: Tree,
    kept_logs: Sequence[DataFiles],
    went_over: Sequence[SwitchedHistory],
    flawed: Flawed,
) -> Divergence:
    """Where the history of a losing disk diverges from the kept one: by the longest kept log, otherwise by the kept tree.

    After a merge, both have common transactions again. These do not show that the histories were equal before.
    """
    begin = cover.stretches[0][0] if cover.stretches else 0
    found = Divergence(0, False, "")
    for first, files in sorted(((_first(files), files) for files in kept_logs), key=lambda x: x[0]):
        found = by_logs(data_dir.bodies(main, flawed), data_dir.bodies(files, ignore_flaw))
        if found.sure and first <= begin and data_dir.logs_begin_with_ensemble(main):
            return found
        if found.sure:
            break
    # first the snapshot that the log continues; a server that got its first one from a leader also has an empty one
    ordered = [s for s in reversed(main.snapshots) if s[0] < begin] + [s for s in main.snapshots if s[0] >= begin]
    beginning = next((t for z, p in ordered if (t := data_dir.tree_of(p, z, flawed))), None)
    trees = by_trees(data_dir.bodies(main, flawed), beginning, kept)
    if not trees.zxid and data_dir.logs_begin_with_ensemble(main):
        trees = msgspec.structs.replace(trees, how=f"{trees.how}: treated as without a common history")
    if not found.sure or (trees.merged and trees.zxid < found.zxid):
        found = trees
    for former in went_over:
        if former.parted < found.zxid:
            how = f"{main.name} switched to another history at {former.snapshot:#x}, and its own log differs from that"
            found = Divergence(former.parted, False, how, True)
    return found


def _first(files: DataFiles) -> int:
    return next((zxid for zxid, _ in data_dir.bodies(files, ignore_flaw)), 1 << 63)


def ignore_flaw(_: Flaw) -> None:
    """For a disk whose flaws are reported when it is read on its own."""


def nodes_missing_from_logs(
    cut_off: Sequence[CutOff], disks: Sequence[DataFiles], logs: Sequence[DataFiles], kept: Tree, flawed: Flawed
) -> Iterator[tuple[str, Node, bytes]]:
    """(disk, znode, ACL) of each znode that a transaction after the end of a truncated log wrote, by zxid.

    Left out are those that another log or the kept tree has.
    """
    found: dict[tuple[int, bytes], tuple[str, Node, bytes]] = {}
    for files in disks:
        after = min((c.after for c in cut_off if c.disk == files.name), default=None)
        if after is None:
            continue
        for zxid, path in files.snapshots:
            if data_dir.tree_of(path, zxid, flawed) is None:
                continue
            for node, acls in data_dir.nodes_of(path):
                mzxid = mzxid_of(node)
                living = kept.get(node.path)
                if mzxid <= after or is_own_path(node.path) or (living is not None and living.mzxid == mzxid):
                    continue
                found.setdefault((mzxid, node.path), (files.name, node, acls.get(node.acl, b"")))
    first = min((zxid for zxid, _ in found), default=0)
    for files in logs if found else ():
        for txn in data_dir.transactions(files, flawed, first - 1):
            for change in txn.changes:
                found.pop((txn.zxid, change.path), None)
    for key in sorted(found):
        yield found[key]


def mzxid_of(node: Node) -> int:
    """The transaction that last wrote the znode."""
    return int.from_bytes(node.stat[8:16], "big", signed=True)


def writes_missing_from_tree(txn: Transaction, tree: Tree) -> list[bytes]:
    """The paths that a transaction wrote, but that the tree lacks afterwards. The transaction is then from another history."""
    written = [(c.path if c.path != b"/" else b"", c.kind) for c in txn.changes]
    deleted = {path for path, kind in written if kind == "delete"}
    return [path for path, kind in written if kind in ("create", "set") and path not in tree and path not in deleted]


MOST_FLAWS = 100


class Flaws:
    """Collects each damaged part once, although files are read several times, up to `MOST_FLAWS`."""

    def __init__(self) -> None:
        self.found: dict[str, None] = {}
        self.more = 0

    def __call__(self, flaw: Flaw) -> None:
        text = str(flaw)
        if text not in self.found:
            if len(self.found) < MOST_FLAWS:
                self.found[text] = None
            else:
                self.more += 1

    def lines(self) -> tuple[str, ...]:
        return (*self.found, *([f"and {self.more} more"] if self.more else []))


class FoundTransaction(msgspec.Struct, gc=False):
    """One transaction.

    `side`: the disks of the losing side that have it
    `former`: the numbers of the separate histories that have it
    `kept`: whether the kept history has it too
    `other`: whether another disk has a different transaction with this zxid
    """

    zxid: int
    body: bytes
    side: set[str]
    former: list[int]
    kept: bool = False
    other: bool = False


class Sources:
    """All disks of a salvage.

    `side`: the disks of the losing side
    `formers`: the separate histories that disks of the kept side had before the merge
    `kept`: the kept history on these disks
    """

    def __init__(
        self, side: Sequence[DataFiles], formers: Sequence[SwitchedHistory], kept: Sequence[DataFiles]
    ) -> None:
        self.side = tuple(side)
        self.formers = tuple(formers)
        self.kept = tuple(kept)

    def __call__(self, beyond: int, flawed: Callable[[Flaw], None]) -> Iterator[FoundTransaction]:
        """The transactions after zxid `beyond`, in order. Of several with one zxid, that of the losing side comes first.

        Raises `BadInput` if two disks of the losing side differ.
        """
        if len(self.side) == 1 and not self.formers and not self.kept:
            name = self.side[0].name
            for zxid, body in data_dir.bodies(self.side[0], flawed, beyond):
                yield FoundTransaction(zxid, body, {name}, [])
            return
        held: list[FoundTransaction] = []
        for n, (zxid, body) in heapq.merge(*self._streams(beyond, flawed), key=lambda found: (found[1][0], found[0])):
            if held and held[0].zxid != zxid:
                yield from self._one_history(held)
                held = []
            found = next((f for f in held if same_transaction(f.body, body)), None)
            if found is None:
                found = FoundTransaction(zxid, body, set(), [])
                held.append(found)
            self._note_source(found, n)
        yield from self._one_history(held)

    def _streams(self, beyond: int, flawed: Callable[[Flaw], None]) -> list[Iterator[tuple[int, tuple[int, bytes]]]]:
        read = [data_dir.bodies(files, flawed, beyond) for files in self.side]
        read += [data_dir.bodies(f.files, ignore_flaw, max(beyond, f.parted)) for f in self.formers]
        read += [data_dir.bodies(files, ignore_flaw, beyond) for files in self.kept]
        return [zip(repeat(n), bodies, strict=False) for n, bodies in enumerate(read)]

    def _note_source(self, found: FoundTransaction, number: int) -> None:
        former = number - len(self.side)
        if former < 0:
            found.side.add(self.side[number].name)
        elif former < len(self.formers):
            found.former.append(former)
        else:
            found.kept = True

    def _one_history(self, held: list[FoundTransaction]) -> Iterator[FoundTransaction]:
        lost = [f for f in held if f.side and not f.kept]
        if len(lost) > 1:
            first, second = (min(f.side) for f in lost[:2])
            raise BadInput(
                f"{second} and {first} have different histories: transaction {lost[0].zxid:#x} differs",
                place=second,
                remedy="salvage each side separately; zkprov status  shows the servers of each side",
            )
        for found in held:
            found.other = len(held) > 1
            if found.side or (found.former and not found.kept):
                yield found


def deleted_in(logs: Sequence[DataFiles], beyond: int) -> dict[bytes, int]:
    """Path → zxid of its last deletion in these logs."""
    found: dict[bytes, int] = {}
    for files in logs:
        for txn in data_dir.transactions(files, ignore_flaw, beyond):
            for path in (*(c.path for c in txn.changes if c.kind == "delete"), *txn.closed):
                found[path] = max(found.get(path, 0), txn.zxid)
    return found
