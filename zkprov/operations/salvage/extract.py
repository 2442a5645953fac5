"""Finds the stranded writes: compares the disks of the losing side with the kept side.

The logs are read several times, because they need not fit into memory: to find where the histories diverge, to build the
trees, and to find the writes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.repair.dead_letter import CutOff, DeadLetter, KeptZnode, Kind, Why
from zkprov.observe.four_letter_words import membership_of
from zkprov.observe.host import data_dir
from zkprov.observe.host.data_dir import Cover, DataFiles, goes_on
from zkprov.observe.host.server_logs import CutByLeader
from zkprov.operations.salvage.divergence import Ephemerals, ZnodeBefore, took_effect, why_not_kept
from zkprov.operations.salvage.switched_history import (
    Flaws,
    FoundTransaction,
    Sources,
    SwitchedHistory,
    cover_of,
    deleted_in,
    find_cuts,
    mzxid_of,
    nodes_missing_from_logs,
    parting_of,
    present,
    switched_histories,
    writes_missing_from_tree,
)
from zkprov.storage.data_tree import STAT, Tree, Znode, sum_of
from zkprov.storage.snapshot import Node
from zkprov.storage.transactions import CLOSE_SESSION, OPEN, Transaction, is_ephemeral
from zkprov.storage.tree_diff import is_own_path, text_of


class KeptSide(msgspec.Struct, frozen=True):
    """The kept side, from a folder or a running ensemble.

    `files`: None for a running ensemble
    `unread`: paths that zkprov may not read
    """

    name: str
    tree: Tree
    files: DataFiles | None = None
    unread: tuple[str, ...] = ()
    flaws: tuple[str, ...] = ()


class Counts(msgspec.Struct):
    transactions: int = 0
    letters: int = 0
    conflicts: int = 0
    ephemeral: int = 0
    same: int = 0
    left_out: int = 0
    first: int = 0
    last: int = 0


class Extraction:
    """Finds the writes of the losing side `side` that the kept side lacks. Changes neither.

    Raises `BadInput` for disks without usable data.

    `say`: prints what is being done
    `beside`: disks of the kept side, whose histories from before the merge are read too
    `cuts`: truncated logs, as leaders reported them in their own logs
    """

    def __init__(
        self,
        side: Sequence[DataFiles],
        kept: KeptSide,
        say: Callable[[str], None],
        beside: Sequence[DataFiles] = (),
        cuts: Sequence[CutByLeader] = (),
    ) -> None:
        self.side = tuple(side)
        self.beside = tuple(beside)
        self.kept = kept
        self._say = say
        self._kept_disks = (*self.beside, *((kept.files,) if kept.files else ()))
        self.flaws = Flaws()
        self.counts = Counts()
        self.notes: list[str] = []
        say("reading the last zxid of each disk, and which disks switched to another history")
        covers = {files.name: cover_of(files, self.flaws) for files in self.side}
        self.main = max(self.side, key=lambda one: covers[one.name].last or max([0, *(z for z, _ in one.snapshots)]))
        self.covered = covers[self.main.name]
        quiet = Flaws()  # the command that reads the kept side reports its flaws
        switched = [(files, switched_histories(files, cover_of(files, quiet), quiet)) for files in self._kept_disks]
        self._kept_now = tuple(present(files, formers) for files, formers in switched)
        own = switched_histories(self.main, self.covered, self.flaws)
        say("comparing the histories")
        self.parting = parting_of(self.main, self.covered, kept.tree, self._kept_now, own, self.flaws)
        self._formers = tuple(f for _, formers in switched for f in formers if f.snapshot > self.parting.zxid)
        self.cut_off = self._cut_off(cuts)
        self.reaches = max([self.covered.last, *(zxid for zxid, _ in self.main.snapshots)])
        self._read_losing_side()

    def _cut_off(self, cuts: Sequence[CutByLeader]) -> tuple[CutOff, ...]:
        """The logs that were truncated since the histories diverged. Another disk may still have the end."""
        found = [c for files in self.side for c in find_cuts(files, self.flaws, kept=False)]
        found += [c for files in self._kept_disks for c in find_cuts(files, self.flaws, kept=True)]
        ids = {files.name: files.myid for files in (*self.side, *self._kept_disks)}
        reached = {(t.sid, t.after): t.last for t in cuts}
        return tuple(
            msgspec.structs.replace(c, last=reached.get((ids[c.disk] or 0, c.after), 0))
            for c in found
            if c.after >= self.parting.zxid
        )

    # -- the losing side's tree, and its znodes when the histories diverged

    def _read_losing_side(self) -> None:
        """Build the final tree of the losing side, and find the versions of its znodes when the histories diverged."""
        self._say("reading the losing side")
        files = self.main
        parted = self.parting.zxid
        flaws = self.flaws
        if not files.logs:
            remedy = "if its dataLogDir is another folder, name both: DATADIR:LOGDIR"
            self.notes.append(
                f"{files.name} has no transaction log, so only the content of its snapshots is known ({remedy})"
            )
        covered = self.covered
        end = self.reaches
        self._joined: set[int] = set()
        self._kept_deleted = deleted_in(self._kept_now, self.parting.zxid)
        self._extracted: set[tuple[int, bytes]] = set()
        self._logged_elsewhere: set[int] = set()
        self._unheld: set[bytes] = set()
        self._before: dict[bytes, ZnodeBefore] = {}
        self._parted: Tree | None = None
        found = data_dir.starting_tree(files, flaws, lambda z: z <= parted and goes_on(files, covered, z, end))
        self.known = found is not None
        if found is None:
            self._parted = self._tree_at(covered)
            self.known = self._parted is not None
            found = (
                data_dir.starting_tree(
                    files, flaws, lambda z: z > parted and goes_on(files, covered, z, end), oldest=True
                )
                or data_dir.starting_tree(files, flaws, lambda z: z > parted)
                or data_dir.starting_tree(files, flaws, lambda _: True)
            )
        if found is None:
            raise data_dir.no_whole_snapshot(files)
        if not self.known:
            self.notes.append(
                f"no snapshot or log of {files.name} has the znodes as they were at the split, so what changed since then "
                "is unknown"
            )
        self.tree = found.tree
        self.based = found
        self._deleted = self._deleted_below(found.zxid)
        at_first: tuple[tuple[bytes, int], ...] | None = None
        for txn in data_dir.transactions(files, flaws, found.zxid):
            if txn.zxid > parted:
                if at_first is None:
                    at_first = tuple(self.tree.ephemeral_paths())
                if self._parted is None:
                    self._note_before(txn)
            self.tree.apply(txn)
            self._unheld.update(writes_missing_from_tree(txn, self.tree))
        self.ephemerals = Ephemerals(tuple(self.tree.ephemeral_paths()) if at_first is None else at_first)
        self.members = _members(self.tree)

    def _deleted_below(self, zxid: int) -> frozenset[bytes]:
        """The znodes that were deleted after the histories diverged, up to the newer snapshot `zxid`."""
        if zxid <= self.parting.zxid:
            return frozenset()
        deleted: set[bytes] = set()
        for txn in data_dir.transactions(self.main, self.flaws, self.parting.zxid):
            if txn.zxid > zxid:
                break
            deleted.update(change.path for change in txn.changes if change.kind == "delete")
        return frozenset(deleted)

    def _thrown_away(self, kind: Kind, path: bytes, zxid: int, final: Znode | None) -> bool:
        """Whether a later snapshot of the same disk lacks this change, although no log undoes it.

        Then the snapshot is from another history: the server joined a leader that sent its own data.
        """
        if kind in (Kind.CREATE, Kind.SET) and final is None and path in self._unheld:
            return True
        if zxid > self.based.zxid or kind not in (Kind.CREATE, Kind.SET) or path in self._deleted:
            return False
        return final is None or final.mzxid < zxid

    def _tree_at(self, covered: Cover) -> Tree | None:
        files = self.main
        parted = self.parting.zxid
        found = data_dir.starting_tree(files, self.flaws, lambda z: z <= parted and goes_on(files, covered, z, parted))
        if found is None:
            return None
        for txn in data_dir.transactions(files, self.flaws, found.zxid):
            if txn.zxid > parted:
                break
            found.tree.apply(txn)
        return found.tree

    def _before_of(self, path: bytes) -> ZnodeBefore | None:
        if self._parted is None:
            return self._before.get(path)
        node = self._parted.get(path)
        parted = self.parting.zxid
        if node is None or node.czxid > parted:
            return None
        return ZnodeBefore(node.czxid, node.mzxid if node.mzxid <= parted else -1, node.aversion)

    def _note_before(self, txn: Transaction) -> None:
        paths: Iterable[bytes] = (c.path if c.path != b"/" else b"" for c in txn.changes)
        if txn.type == CLOSE_SESSION:
            paths = {*txn.closed, *self.tree.ephemerals(txn.session)}
        parted = self.parting.zxid
        for path in paths:
            if path not in self._before and (node := self.tree.get(path)) is not None and node.czxid <= parted:
                # the snapshot may contain a later change, because it was written meanwhile
                mzxid = node.mzxid if node.mzxid <= parted else -1
                self._before[path] = ZnodeBefore(node.czxid, mzxid, node.aversion)

    # -- the stranded writes

    def letters(self) -> Iterator[DeadLetter]:
        """All stranded writes in order. `counts` and `flaws` are complete only after the last one."""
        self._say("writing what the kept side does not have")
        for number, letter in enumerate(self._found(), 1):
            yield msgspec.structs.replace(letter, number=number)

    def _found(self) -> Iterator[DeadLetter]:
        stood = self.based.zxid > self.parting.zxid
        for letter in self._logged():
            if stood and letter.zxid > self.based.zxid:
                stood = False
                yield from self._stood()
            yield letter
        if stood:
            yield from self._stood()
        yield from self._remaining()

    def _stood(self) -> Iterator[DeadLetter]:
        """The znodes in a snapshot from after the split whose creation no log has, parents first."""
        for node, acls in data_dir.nodes_of(self.based.path):
            mzxid = mzxid_of(node)
            if not node.path or mzxid <= self.parting.zxid or self.covered.has(mzxid) or is_own_path(node.path):
                continue
            if mzxid not in self._logged_elsewhere:
                for letter in self._letter_of_node(node, acls.get(node.acl, OPEN)):
                    if self.cut_off:
                        self._extracted.add((mzxid, node.path))
                    yield letter

    def _remaining(self) -> Iterator[DeadLetter]:
        """The writes whose log was truncated, as far as snapshots of these disks have them."""
        read = (*self.side, *self._kept_now, *(f.files for f in self._formers))
        disks = (*self.side, *self.beside)
        for disk, node, acl in nodes_missing_from_logs(self.cut_off, disks, read, self.kept.tree, self.flaws):
            if (mzxid_of(node), node.path) not in self._extracted:
                doubt = f"only in a snapshot of {disk}, whose log was truncated before it"
                yield from self._letter_of_node(node, acl or OPEN, doubt)

    def _letter_of_node(self, node: Node, acl: bytes, doubt: str = "") -> Iterator[DeadLetter]:
        _, mzxid, _, mtime, version, _, _, owner, _ = STAT.unpack(node.stat)
        yield from self._letter(
            (0, 0, mzxid, mtime, 0), 0, Kind.STOOD, node.path, node.data, version, acl, owner, is_ephemeral(owner), 1,
            doubt, main=not doubt,
        )  # fmt: skip

    def _logged(self) -> Iterator[DeadLetter]:
        parted = self.parting.zxid
        ephemerals = self.ephemerals
        counts = self.counts
        for found in Sources(self.side, self._formers, self._kept_now)(parted, self.flaws):
            zxid = found.zxid
            main = self.main.name in found.side
            source = self.main if main or not found.side else next(f for f in self.side if f.name in found.side)
            txn = data_dir.parse_transaction(found.body, zxid, source, self.flaws)
            if txn is None or zxid <= parted:
                continue
            if found.side and not main and self._in_snapshot(txn):
                # the main disk has it too, although its log begins later
                main = True
                found.side = found.side | {self.main.name}
                self._logged_elsewhere.add(zxid)
            if not found.kept:
                self._joined.update(found.former if found.side else ())
                counts.transactions += 1
                counts.first = counts.first or zxid
                counts.last = zxid
            doubt = self._doubt(found, main=main)
            former = None if found.side else max((self._formers[n] for n in found.former), key=lambda f: f.files.upto)
            disks = len(found.side) + len(found.former)
            head = txn.head
            part = 0
            for change in txn.changes:
                kind = change.kind
                path = change.path if change.path != b"/" else b""
                if kind == "create" and change.owner and change.ephemeral:
                    ephemerals.born(path, change.owner)
                yield from self._letter(
                    head, part, Kind(kind), path, change.data, 0 if kind == "create" else change.version,
                    change.acl, change.owner, path in ephemerals, disks, doubt, main=main, former=former, common=found.kept,
                )  # fmt: skip
                if kind == "delete":
                    ephemerals.gone(path)
                part += 1
            for path in ephemerals.ended(txn) if txn.type == CLOSE_SESSION else ():
                yield from self._letter(
                    head, part, Kind.DELETE, path, None, 0, b"", 0, True, disks, doubt, main=main, former=former, common=found.kept,
                )  # fmt: skip
                part += 1

    def _in_snapshot(self, txn: Transaction) -> bool:
        """Whether the snapshot that the tree is based on has a znode as this transaction created or wrote it."""
        if txn.zxid > self.based.zxid:
            return False
        found = (self.tree.get(change.path) for change in txn.changes)
        return any(node is not None and txn.zxid in (node.czxid, node.mzxid) for node in found)

    def _letter(
        self, head: tuple[int, int, int, int, int], part: int, kind: Kind, path: bytes, data: bytes | None,
        version: int, acl: bytes, owner: int, ephemeral: bool, disks: int, doubt: str, *, main: bool = True,
        former: SwitchedHistory | None = None, common: bool = False,
    ) -> Iterator[DeadLetter]:  # fmt: skip
        """The change as a stranded write; nothing if the kept side has it, or if it is about znodes of ZooKeeper or zkprov.

        `head`: the header of its transaction
        `main`: whether the main disk has the transaction
        `former`: the separate history that has it, if no disk of the losing side does
        `common`: whether the kept history has the transaction too
        """
        counts, (session, _, zxid, time, _) = self.counts, head
        if is_own_path(path):
            counts.left_out += 1
            return
        final = (former.tree if former else self.tree).get(path)
        kept = self.kept.tree.get(path)
        if common and took_effect(kind, zxid, kept, self._kept_deleted.get(path, 0)):
            counts.same += 1
            return
        if former is None and (not main or self._thrown_away(kind, path, zxid, final)):
            last, reason = _outside_history(kind, data, kept)
        else:
            before, known = (None, False) if former else (self._before_of(path), self.known)
            last = final.sum if final else None
            reason = why_not_kept(final, kept, before, known=known)
        if reason is None:
            counts.same += 1
            return
        counts.letters += 1
        counts.ephemeral += ephemeral
        counts.conflicts += reason.conflict and not ephemeral
        yield DeadLetter(
            0, zxid, part, time, session, kind, text_of(path), data, version, acl, owner, ephemeral, reason, disks, doubt,
            KeptZnode(kept.mzxid, kept.version, kept.aversion) if kept else None, last,
        )  # fmt: skip

    def _doubt(self, found: FoundTransaction, *, main: bool) -> str:
        """Why the transaction may never have been acknowledged, or is from a separate history; empty if there is no sign of that.

        If the main disk has a later epoch, a leader had the transaction, so it counts.
        """
        if not main and found.side:
            return f"only on {', '.join(sorted(found.side))}; the disk with the highest zxid does not have it"
        if not found.side and (found.other or not self._joined & set(found.former)):
            names = ", ".join(sorted(self._formers[n].files.name for n in found.former))
            return f"from a separate history, which only {names} of the kept side had"
        if (main and found.zxid >> 32 < self.reaches >> 32) or self.members is None:
            return ""
        ids = {f.name: f.myid for f in self.side} | {f.files.name: f.files.myid for f in self._formers}
        if None in ids.values():
            return ""
        given = {i for i in ids.values() if i is not None}
        has = {*found.side, *(self._formers[n].files.name for n in found.former)}
        may = {i for name, i in ids.items() if name in has and i is not None} | (self.members.voters - given)
        if self.members.quorums.contains_quorum(may):
            return ""
        return f"on {len(has)} of {len(ids)} disks: no quorum of that side can have logged it"


def _outside_history(kind: Kind, data: bytes | None, kept: Znode | None) -> tuple[bytes | None, Why | None]:
    """For a change outside the main disk's history: the hash of what it wrote, and why the kept side lacks it."""
    last = None if kind in (Kind.DELETE, Kind.ACL) else sum_of(data)
    if kept is None:
        return last, None if kind is Kind.DELETE else Why.NOT_KEPT
    return last, None if last == kept.sum else Why.DIFFERS


def kept_of(files: DataFiles) -> KeptSide:
    """The kept side, from the data of one of its members. Raises `BadInput`."""
    flaws = Flaws()
    tree = data_dir.load(files, flaws)
    return KeptSide(files.name, tree, files, (), flaws.lines())


def _members(tree: Tree) -> Members | None:
    """The configuration of the losing side by its data; None if it has none."""
    try:
        found = membership_of(tree.config.decode(errors="replace").strip() + "\n", "/zookeeper/config")
    except ValueError:
        return None
    return found if found.voters else None
