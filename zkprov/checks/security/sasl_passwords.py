"""The gate `sasl passwords`: whether servers know each other's passwords.

It compares the sealed files of joiner and members. No server accepts one with another password, and
only that server's own log says so.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, gate_result, listed
from zkprov.model.config.jaas import NAME, QUORUM_LEARNER, QUORUM_SERVER, SERVER, USER, sections_of
from zkprov.model.errors import BadInput
from zkprov.model.host.installed import Installed
from zkprov.model.survey.facts import Fact

GATE = Gate.SASL_PASSWORDS
Options = Mapping[str, Mapping[str, str]]
"""Section → its options, with sealed values."""


def sasl_passwords(joiner: str, to_come: str, there: Mapping[str, Fact[Installed]]) -> GateResult:
    """Compare the joiner's file, `to_come`, with those on each member's host, `there`.

    All have the same seal. A member whose file was not written by zkprov, or cannot be read, only
    causes a warning: it may have its own way to use SASL.
    """
    ours = _options(to_come) or {}
    odd: dict[str, list[str]] = defaultdict(list)
    warned = []
    alike = 0
    for host, fact in there.items():
        text = fact.value.files.get(NAME) if fact.value else None
        theirs = _options(text) if text is not None else None
        if theirs is None or QUORUM_SERVER not in theirs:
            warned.append(Evidence(host, f"unknown whether it has the same passwords: {_why_unread(fact)}"))
        elif found := [*_strangers(ours, theirs)]:
            for what in found:
                odd[what].append(host)
        else:
            alike += 1
            warned += _clients(host, ours, theirs)
    result = gate_result(
        GATE,
        [Evidence(joiner, f"{what} {', '.join(hosts)}") for what, hosts in odd.items()],
        [],
        f"{joiner} and {alike} members accept each other's passwords",
        (f"{NAME} on each host",),
        remedy="set zkprov_quorum_sasl_user and its password (zkprov_quorum_sasl_password, its file or variable) as the members have them",
    )
    return msgspec.structs.replace(result, warnings=tuple(warned))


def _options(text: str) -> Options | None:
    try:
        sections = sections_of(text)
    except BadInput:
        return None
    return {name: {k: v for e in entries for k, v in e.options.items()} for name, entries in sections.items()}


def _why_unread(fact: Fact[Installed]) -> str:
    if fact.value is None:
        return str(fact)
    return fact.value.unread.get(NAME) or f"there is no {NAME} of zkprov next to its zoo.cfg"


def _strangers(ours: Options, theirs: Options) -> Iterator[str]:
    """The differences between two servers. Each shows its name and password to the other, whichever connects.

    Each text ends where the names of the other servers follow.
    """
    user, password = _learner_login(ours)
    known = theirs[QUORUM_SERVER].get(USER + user)
    if known is None:
        yield f"its user for other servers ({user or 'none'}) is unknown to"
    elif known != password:
        yield f"its password for other servers (user {user}) differs from the one on"
    other, password = _learner_login(theirs)
    known = ours.get(QUORUM_SERVER, {}).get(USER + other)
    if known is None:
        yield f"does not know the user {other or 'without a name'}, which is used by"
    elif known != password and other != user:
        yield f"has another password for the user {other} than"


def _learner_login(options: Options) -> tuple[str, str]:
    learner = options.get(QUORUM_LEARNER, {})
    return learner.get("username", ""), learner.get("password", "")


def _clients(host: str, ours: Options, theirs: Options) -> Iterator[Evidence]:
    mine = ours.get(SERVER, {})
    its = theirs.get(SERVER, {})
    differ = sorted(k.removeprefix(USER) for k in mine.keys() | its.keys() if mine.get(k) != its.get(k))
    if differ:
        what = f"has other SASL users or passwords for clients: {listed(differ)}"
        yield Evidence(host, f"{what}; to compare: zkprov plan configure")
