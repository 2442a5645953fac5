"""Which memberships may follow from the commands of one action, and how each of them ended. Pure."""

from __future__ import annotations

import re
from itertools import permutations
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from tests.soak.operator import Ended

Members = frozenset[tuple[int, str]]
"""(id, `participant` or `observer`)"""
UNTOUCHED = (2, 5, 6)
"""Exit codes after which the former members are all there is, see docs/reference/scripting.md."""
REFUSED = 3
STOPPED = "Stopped at step"
"""A command ends with this code if it is refused; and if danger appears during the run, which then has these words."""


def possible(before: Members, together: list[Ended], later: list[Ended]) -> set[Members]:
    """All memberships that agree with the exit codes.

    `together`: commands that ran at the same time, so in any order; `later`: those that followed, one by one
    """
    found: set[Members] = set()
    for order in permutations(together):
        reached = {before}
        for one in (*order, *later):
            ways = [_memberships(one.command, members) for members in reached]
            reached = {members for way in ways for members in _agreeing(way, one)}
        found |= reached
    return found


def _agreeing(way: list[Members], ended: Ended) -> list[Members]:
    if ended.code == 0:
        return way[-1:]
    refused = ended.code == REFUSED and STOPPED not in ended.text
    return way[:1] if refused or ended.code in UNTOUCHED else way


def _memberships(command: tuple[str, ...], members: Members) -> list[Members]:
    """The memberships that a command goes through, from `members` on."""
    way = [members]
    for server, role in _seats(command, dict(members)):
        others = [seat for seat in way[-1] if seat[0] != server]
        way.append(frozenset([*others, *([(server, role)] if role else [])]))
    return way


def _seats(command: tuple[str, ...], roles: dict[int, str]) -> list[tuple[int, str]]:
    """The seats that a command gives, or takes (without a role), one after the other. `roles`: by id, before it."""
    kind, *rest = command
    hosts = [int(number) for word in rest for number in re.findall(r"\bzk(\d+)", word)]
    if kind == "add-node":
        role = rest[rest.index("--role") + 1] if "--role" in rest else "participant"
        return [(new, role) for new in hosts]
    if kind == "remove-node":
        return [(old, "") for old in hosts]
    if kind == "replace-node" and len(hosts) == 2:
        old, new = hosts
        return [(new, roles.get(old, "participant")), (old, "")]
    if kind == "set-role":
        return [(hosts[0], rest[1])]
    return []
