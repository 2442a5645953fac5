"""Servers and their configurations as bit masks, the form in which both searches take them."""

from __future__ import annotations

from typing import NamedTuple


class ElectionChoice(NamedTuple):
    """One configuration that a server may use, as bit masks.

    `needs`: configurations that must each have a quorum
    `knows`: ids that the server accepts as voters
    `leads`: ids that may lead under this configuration
    """

    needs: int
    knows: int
    leads: int

    def beats(self, other: ElectionChoice) -> bool:
        """Whether this choice allows everything that `other` allows."""
        needs_more = self.needs & ~other.needs
        knows_fewer = other.knows & ~self.knows
        has_fewer_leaders = other.leads & ~self.leads
        return not (needs_more or knows_fewer or has_fewer_leaders)


class Voter(NamedTuple):
    """A physical server: the bit of its id, and its choices."""

    id_bit: int
    choices: tuple[ElectionChoice, ...]
