"""Transactions. Each one points to the one before it, so the last one stands for a whole history."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from tests.simulation.world.tree import Tree
from zkprov.model.cluster.members import Members

DIGEST_EVERY = 128
KEPT_DIGESTS = 4


@dataclass(frozen=True, eq=False, slots=True, repr=False)
class Transaction:
    """One transaction, or several writes of clients in a row. `tree` is the data after it.

    `reign`: a random number of its leader. Two ensembles have equal epochs, but never equal reigns.
    `config`: the new configuration, if it is a reconfig
    `digests`: (zxid, digest) of the last zxids at which servers log a digest
    `at`: when it was made
    """

    zxid: int
    tree: Tree
    before: Transaction | None = None
    reign: int = 0
    config: Members | None = None
    digests: tuple[tuple[int, int], ...] = ()
    depth: int = 0
    at: float = 0.0

    def __deepcopy__(self, memo: object) -> Transaction:
        return self

    def __repr__(self) -> str:
        return f"transaction {self.zxid:#x}"

    @property
    def epoch(self) -> int:
        return self.zxid >> 32

    def followed_by(
        self, zxid: int, tree: Tree, reign: int, config: Members | None = None, at: float = 0.0
    ) -> Transaction:
        digests = self.digests
        logged_at = zxid - zxid % DIGEST_EVERY
        if logged_at > max(self.zxid, zxid >> 32 << 32):
            digests = (*digests, (logged_at, logged_at * 31 + reign))[-KEPT_DIGESTS:]
        return Transaction(zxid, tree, self, reign, config, digests, self.depth + 1, at)

    def backwards(self) -> Iterator[Transaction]:
        step: Transaction | None = self
        while step is not None:
            yield step
            step = step.before

    def contains(self, other: Transaction) -> bool:
        """Whether `other` is part of the history that ends here."""
        return next(step for step in self.backwards() if step.depth <= other.depth) is other

    def is_mistaken_for(self, other: Transaction) -> bool:
        """Whether `other` is of another ensemble's history, but has an epoch of this one. ZooKeeper does not notice that."""
        same_epoch = next((step for step in self.backwards() if step.epoch <= other.epoch), NOTHING)
        return same_epoch.epoch == other.epoch and same_epoch.reign != other.reign


NOTHING = Transaction(0, Tree.empty())
"""The history of an empty server."""
