"""Matches `--dead` and `--wiped` with the servers whose data zkprov cannot see."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import msgspec

from zkprov.checks.gates.own_disk import is_blank
from zkprov.model.cluster.server import Server
from zkprov.model.errors import BadInput
from zkprov.model.repair.recovery import LostVoter
from zkprov.model.survey.facts import Outcome, ServerFacts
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
        return LostVoter(self.server, self.name, "wiped" if self.option == WIPED else "destroyed", why)

    def __str__(self) -> str:
        if self.option == WIPED:
            return f"{self.name}: its host answers, but its disk is empty: wiped, or not mounted"
        if self.facts is None:
            return f"{self.name}: not in the inventory, and not seen"
        return f"{self.name}: its disk was not read ({self.facts.disk})"


def has_empty_disk(facts: ServerFacts | None) -> bool:
    """Whether the disk was read, and has no transaction."""
    if facts is None:
        return False
    return facts.disk.outcome is Outcome.ABSENT or (facts.disk.value is not None and is_blank(facts.disk.value))


def match_confirmations(
    servers: Sequence[WithoutData], attested: Attested, otherwise: str
) -> tuple[list[LostVoter], list[WithoutData]]:
    """The servers that the operator has confirmed, and the others.

    Raises BadInput for the wrong option, and for another server. `otherwise` follows its name in that message.
    """
    reasons = {DEAD: attested.dead, WIPED: attested.wiped}
    used: set[str] = set()
    found = []
    missing = []
    for one in servers:
        keys = (one.name, str(one.server.id))
        said = {option: next((k for k in keys if k in given), None) for option, given in reasons.items()}
        used |= {key for key in said.values() if key is not None}
        right, wrong = (WIPED, DEAD) if one.option == WIPED else (DEAD, WIPED)
        if said[wrong] is not None:
            remedy = f"{right} {one.name}=WHY, if that is so"
            raise BadInput(_why_wrong_option(one), place=f"{wrong} {said[wrong]}", remedy=remedy)
        if (key := said[right]) is None:
            missing.append(one)
        elif why := reasons[right][key].strip():
            found.append(one.confirmed(why))
        else:
            raise BadInput("no reason", place=f"{right} {key}", remedy=f"{right} {key}=WHY: how it is known")
    if unknown := sorted({*attested.dead, *attested.wiped} - used):
        raise BadInput(f"{unknown[0]} {otherwise}", place=f"{DEAD}, {WIPED}", remedy="zkprov status  shows all servers")
    return found, missing


def _why_wrong_option(one: WithoutData) -> str:
    if one.option == WIPED:
        return "its host answers, and its disk is empty"
    return "its disk was not seen to be empty" + (f" ({one.facts.disk})" if one.facts else "")


def confirming_options(found: Iterable[LostVoter], missing: Iterable[WithoutData]) -> str:
    """The end of a command that confirms all these servers, with the placeholder WHY for the missing ones."""
    lost = (*found, *(one.confirmed("WHY") for one in missing))
    return "".join(
        shell_command(" {:text} {}={:text}", WIPED if one.fate == "wiped" else DEAD, one.host, one.why) for one in lost
    )
