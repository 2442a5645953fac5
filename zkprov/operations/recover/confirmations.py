"""Matches `--dead` and `--wiped` with the servers whose data zkprov cannot see."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import msgspec

from zkprov.checks.copies.copy import has_empty_disk
from zkprov.model.cluster.server import Server
from zkprov.model.errors import BadInput
from zkprov.model.repair.recovery import LostVoter
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.text.shell import shell_command

DEAD = "--dead"
WIPED = "--wiped"
REPLACE_WHY = "replace each WHY by how you know that the data will not come back"


class Attested(msgspec.Struct, frozen=True):
    """What the operator confirms: host or id → how it is known that the server will not come back, or is wiped."""

    dead: Mapping[str, str] = {}
    wiped: Mapping[str, str] = {}


class WithoutData(NamedTuple):
    """A server whose disk is empty, or was not read. `name`: its host in the inventory, otherwise its address."""

    server: Server
    name: str
    facts: ServerFacts | None

    @property
    def option(self) -> str:
        """The option that confirms it."""
        return WIPED if has_empty_disk(self.facts) else DEAD

    def confirmed(self, why: str) -> LostVoter:
        fate = "wiped" if self.option == WIPED else "destroyed"
        return LostVoter(server=self.server, host=self.name, fate=fate, why=why)

    def __str__(self) -> str:
        if self.option == WIPED:
            return f"{self.name}: its host answers, but its disk is empty: wiped, or not mounted"
        if self.facts is None:
            return f"{self.name}: not in the inventory, and not seen"
        return f"{self.name}: its disk was not read ({self.facts.disk})"


class Confirmations(NamedTuple):
    """The servers without data that the operator has confirmed, and those that still lack a confirmation."""

    confirmed: list[LostVoter]
    missing: list[WithoutData]


def match_confirmations(servers: Sequence[WithoutData], attested: Attested, otherwise: str) -> Confirmations:
    """Raises BadInput for the wrong option, and for another server. `otherwise` follows its name in that message."""
    reasons = {DEAD: attested.dead, WIPED: attested.wiped}
    used_keys = set()
    confirmed = []
    missing = []
    for one in servers:
        other_option = DEAD if one.option == WIPED else WIPED
        if (wrong_key := _key_for(one, reasons[other_option])) is not None:
            remedy = f"{one.option} {one.name}=WHY, if that is so"
            raise BadInput(_why_wrong_option(one), place=f"{other_option} {wrong_key}", remedy=remedy)

        key = _key_for(one, reasons[one.option])
        if key is None:
            missing.append(one)
            continue
        why = reasons[one.option][key].strip()
        if not why:
            raise BadInput("no reason", place=f"{one.option} {key}", remedy=f"{one.option} {key}=WHY: how it is known")
        used_keys.add(key)
        confirmed.append(one.confirmed(why))

    if unknown := sorted({*attested.dead, *attested.wiped} - used_keys):
        status = Suggestion("zkprov status", "shows all servers")
        raise BadInput(f"{unknown[0]} {otherwise}", place=f"{DEAD}, {WIPED}", remedy=status)
    return Confirmations(confirmed, missing)


def _key_for(one: WithoutData, reasons: Mapping[str, str]) -> str | None:
    """The name or the id by which the operator has named the server; None if by neither."""
    return next((key for key in (one.name, str(one.server.id)) if key in reasons), None)


def _why_wrong_option(one: WithoutData) -> str:
    if one.option == WIPED:
        return "its host answers, and its disk is empty"
    if one.facts is None:
        return "its disk was not seen to be empty"
    return f"its disk was not seen to be empty ({one.facts.disk})"


def confirming_options(confirmed: Iterable[LostVoter], missing: Iterable[WithoutData]) -> str:
    """The end of a command that confirms all these servers, with the placeholder WHY for the missing ones."""
    options = ""
    for lost in (*confirmed, *(one.confirmed("WHY") for one in missing)):
        option = WIPED if lost.fate == "wiped" else DEAD
        options += shell_command(" {:text} {}={:text}", option, lost.host, lost.why)
    return options
