"""The gate `sasl passwords`: whether servers know each other's passwords.

It compares the sealed files of joiner and members. No server accepts one with another password, and
only that server's own log says so.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping

from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, Unanswered, gate_result, listed
from zkprov.model.config.jaas import NAME, QUORUM_LEARNER, QUORUM_SERVER, SERVER, USER, sections_of
from zkprov.model.errors import BadInput
from zkprov.model.host.installed import Installed
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import Fact

Options = Mapping[str, Mapping[str, str]]
"""Section → its options, with sealed values."""


def sasl_passwords(joiner: str, to_come: str, there: Mapping[str, Fact[Installed]]) -> GateResult:
    """Compare the joiner's file, `to_come`, with those on each member's host, `there`.

    All have the same seal. A member whose file was not written by zkprov only
    causes a warning: it may have its own way to use SASL.
    """
    ours = _options(to_come) or {}
    hosts_by_difference: dict[str, list[str]] = defaultdict(list)
    warnings = []
    unanswered = []
    alike = 0
    for host, fact in there.items():
        text = fact.value.files.get(NAME) if fact.value else None
        theirs = _options(text) if text is not None else None
        if fact.is_unanswered:
            unanswered.append(Unanswered(host, str(fact)))
        elif theirs is None or QUORUM_SERVER not in theirs:
            warnings.append(Evidence(host, f"unknown whether it has the same passwords: {_why_unread(fact)}"))
        elif differences := list(_login_differences(ours, theirs)):
            for what in differences:
                hosts_by_difference[what].append(host)
        else:
            alike += 1
            warnings += _client_differences(host, ours, theirs)
    result = gate_result(
        Gate.SASL_PASSWORDS,
        failed=[Evidence(joiner, f"{what} {', '.join(hosts)}") for what, hosts in hosts_by_difference.items()],
        unknown=unanswered,
        passed=f"{joiner} and {alike} members accept each other's passwords",
        sources=(f"{NAME} on each host",),
        if_failed=manual_step(
            "set zkprov_quorum_sasl_user and its password (zkprov_quorum_sasl_password, its file or variable) as the members have them"
        ),
    )
    return result.with_warnings(warnings)


def _options(text: str) -> Options | None:
    try:
        sections = sections_of(text)
    except BadInput:
        return None
    return {
        name: {key: value for entry in entries for key, value in entry.options.items()}
        for name, entries in sections.items()
    }


def _why_unread(fact: Fact[Installed]) -> str:
    if fact.value is None:
        return str(fact)
    return fact.value.unread.get(NAME) or f"there is no {NAME} of zkprov next to its zoo.cfg"


def _login_differences(ours: Options, theirs: Options) -> Iterator[str]:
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


def _client_differences(host: str, ours: Options, theirs: Options) -> Iterator[Evidence]:
    our_users = ours.get(SERVER, {})
    their_users = theirs.get(SERVER, {})
    differ = sorted(
        key.removeprefix(USER)
        for key in our_users.keys() | their_users.keys()
        if our_users.get(key) != their_users.get(key)
    )
    if differ:
        what = f"has other SASL users or passwords for clients: {listed(differ)}"
        yield Evidence(host, f"{what}; `plan configure` compares them")
