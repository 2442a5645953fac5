"""The output of `zkprov status` and `check`: the verdict, the servers, and what is wrong or unknown."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING

from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.checks.incidents.tree_comparison import equal_trees
from zkprov.checks.verdict import Verdict
from zkprov.model.repair.recovery import RECOVERED
from zkprov.model.survey.facts import Outcome
from zkprov.model.survey.ledger_entries import GONE
from zkprov.model.text.printable import printable
from zkprov.reports.dependent_rows import dependent_text
from zkprov.reports.documents import GateRow, IncidentRow, RetiredRow, SideRow, StatusDocument
from zkprov.reports.server_rows import ServerRow
from zkprov.reports.text import COLOURS, console, labelled, paragraph, print_lines, table
from zkprov.reports.words import counted, tolerated, wrapped

if TYPE_CHECKING:
    from rich.console import Console

WIDE = 110
"""Columns of a terminal that shows all facts about each server."""
MEMBERS = ("voter", "newcomer", "observer")
"""Roles of servers in the configuration."""
ADMIN_SERVER = ("zabstate", "leader", "hash")
"""The questions to an AdminServer."""
TENTHS = re.compile(r"(\d)\.\d s\b")
NOT_READ = {"disk: not read": "needs SSH: zkprov discover --help"}
"""Reasons that a command can remove."""
PLACE = re.compile(r"^(\S+) at \S+: ")
"""Where a question was asked: `identity at 10.0.0.1:2181: …`."""


def show_status(document: StatusDocument, *, gates: bool = False, out: Console | None = None) -> None:
    """Print the verdict, the servers, and what is wrong or unknown. `gates`: with the result of every gate."""
    from rich.text import Text

    out = out or console()
    head = document.ensemble
    name = printable(head.name)
    verdict = str(head.verdict)
    first, *more = wrapped(head.headline, out.width, f"{name}  {verdict.upper()}  ", "  ")
    line = Text(first)
    line.stylize("bold", 0, len(name))
    line.stylize(COLOURS.get(verdict, ""), len(name) + 2, len(name) + 2 + len(verdict))
    out.print(line, soft_wrap=True)
    print_lines(out, more)
    for fact in dict.fromkeys(_facts(document)):  # incidents may share a side
        paragraph(out, fact, "  ", "    ")
    if document.servers:
        out.print()
        _servers(out, document)
    for retired in document.retired:
        paragraph(out, _retired_text(retired, document), "retired  ")
    labelled(out, [("clients", dependent_text(row)) for row in document.dependents])
    unknown = [g for g in document.gates if g.verdict is Verdict.UNKNOWN and not g.required]
    shown = [
        g
        for g in document.gates
        if gates or not (g.verdict is Verdict.PASS or g in unknown or _already_shown(g, document))
    ]
    if shown:
        out.print()
        table(out, ["gate", "verdict", "evidence"], [[g.gate, _verdict_of(g), g.summary] for g in shown], right=())
    reasons = unknown_facts(document, () if gates else unknown)
    if reasons or document.next:
        out.print()
    labelled(out, [*(("unknown", reason) for reason in reasons), *(("next", step) for step in document.next)])


def _retired_text(retired: RetiredRow, document: StatusDocument) -> str:
    """After a recovery or a restore, the entry is about a former disk: its server may be a member again."""
    server = f"{retired.host} (id {retired.id})"
    if retired.fate == "wiped" and RECOVERED in retired.where:
        return f"the former data of {server}, moved to {retired.where}"
    is_member = any(row.id == retired.id and row.role in ("voter", "newcomer", "observer") for row in document.servers)
    if is_member and retired.fate in GONE:
        server = f"the former disk of {server}"
    return ", ".join(filter(None, (server, retired.fate, retired.where)))


def _verdict_of(gate: GateRow) -> str:
    return "warning" if gate.verdict is Verdict.PASS and gate.warnings else str(gate.verdict)


def _already_shown(gate: GateRow, document: StatusDocument) -> bool:
    """Whether the lines above the gates already show what this gate says."""
    evidence = {what for found in document.incidents for what in found.evidence}
    if document.incidents and (gate.gate == "no incident" or (gate.evidence and evidence.issuperset(gate.evidence))):
        return True
    split = any(_sides(i) and not i.weak and not i.foreign for i in document.incidents)
    # in an incident, a server with another configuration must not be "corrected" before the repair
    hidden = {"spare", "same config"} if any(not i.weak and not i.foreign for i in document.incidents) else {"spare"}
    return gate.gate in hidden or gate.summary in document.ensemble.headline or (split and gate.unsafe)


def _sides(found: IncidentRow) -> list[SideRow]:
    """The sides of a split, each with a leader; none if the incident is not a split."""
    led = [side for side in found.sides if side.leader]
    return led if len(led) > 1 else []


def _facts(document: StatusDocument) -> Iterator[str]:
    """What is below the verdict, line by line."""
    head = document.ensemble
    voters = counted(len(head.voters), "voter") if head.members else "members unknown"
    voters += f" and {counted(len(head.observers), 'observer')}" if head.observers else ""
    quorum = f"tolerates {tolerated(head.spare)}" if head.spare >= 0 else missing_quorum(head.quorum)
    state = [f"epoch {head.epoch}"] if head.epoch is not None else []
    state += [f"config {head.config_version}"] if head.config_version is not None else []
    yield f"{voters}, {quorum}" + (f"; {', '.join(state)}" if state else "")
    yield _answers(document)
    if head.groups:
        yield "a quorum needs most of these groups: " + ", ".join(f"{g} {x}" for g, x in head.groups.items())
    apart = any(map(_sides, document.incidents))
    known = {f"{name}: {s.note}" for s in document.servers for name in (s.name, f"{s.id} ({s.name})")}
    for found in document.incidents:
        sides = _sides(found)
        yield from _side_lines(sides)
        leaders = {side.leader for side in sides}
        for what in found.evidence:
            server = what.partition(": ")[0]
            if server in leaders:
                leaders.remove(server)  # its first evidence is what the line of its side says
            elif what not in known:
                yield what
    if len(head.histories) > 1 and not document.incidents:
        for history, holders in head.histories.items():
            yield f"data {history}, on {', '.join(holders)}"
    if head.clients_beside and not apart:
        yield f"{counted(head.clients_beside, 'client session')} on servers outside the ensemble"
    if document.trees is not None:
        yield f"data: {equal_trees(document.trees).summary}"
    if head.paused is not None:
        yield f"paused: {head.paused}"


def missing_quorum(quorum: QuorumState) -> str:
    """What stands in place of the tolerated failures if too few voters were seen."""
    return "quorum lost" if quorum is QuorumState.LOST else "no quorum seen"


def _answers(document: StatusDocument) -> str:
    """How many servers answer: members first, because other known hosts may be empty."""
    head = document.ensemble
    members = [s for s in document.servers if s.id in head.members and s.role in MEMBERS]
    up = sum(map(answered, members))
    others = sum(answered(s) for s in document.servers if s not in members)
    silent = head.asked - head.answered - sum(s.client is not None and not answered(s) for s in members)
    if not members or up + others != head.answered or silent < 0:
        return f"{head.answered} of {counted(head.asked, 'known server')} answer{'s' * (head.asked == 1)}"
    # with a wrong port in the inventory, a member has two rows
    answering = {s.id for s in members if answered(s)}
    all_members = {s.id for s in members}
    answers = [f"{len(answering)} of {counted(len(all_members), 'member')} answer"]
    if others:
        answers.append(f"{counted(others, 'other server')} answer{'s' * (others == 1)}")
    if silent:
        are = "is not a member" if silent == 1 else "are not members"
        answers.append(f"{counted(silent, 'host')} of the inventory {are}")
    return "; ".join(answers)


def answered(server: ServerRow) -> bool:
    return any(x is not None for x in (server.mode, server.epoch, server.zxid, server.config_version, server.history))


def _side_lines(sides: Sequence[SideRow]) -> Iterator[str]:
    """A line for each side of a split: its leader, who follows it, and its configuration."""
    rows = []
    for side in sides:
        followers = [name for name in side.servers if name != side.leader]
        epoch = f"epoch {side.epoch}, " if side.epoch is not None else ""
        by = f"followed by {', '.join(followers)}" if followers else "without followers"
        version = "static config" if side.config_version in (None, "0") else f"config {side.config_version}"
        config = f"{version} {{{','.join(map(str, side.members))}}}" if side.members else "config unknown"
        rows.append((side.leader or "", f"{epoch}{by}", config))
    leader, by_width = (max((len(row[n]) for row in rows), default=0) for n in (0, 1))
    yield from (f"{row[0]:<{leader}}  {row[1]:<{by_width}}  {row[2]}" for row in rows)


def _servers(out: Console, document: StatusDocument) -> None:
    """Print the table of servers. Clients stand in the last column if there are no notes."""
    sides = [name for i in document.incidents for side in _sides(i) for name in side.servers]
    notes = {s.name: "" if s.name in sides and s.mode else s.note.removeprefix(f"{s.role} ") for s in document.servers}
    clients = bool(document.incidents) and not any(notes.values())
    head = [
        "id",
        "server",
        "role",
        "mode",
        "led by",
        "epoch",
        "zxid",
        "version",
        "voting",
        "release",
        "history",
        "age s",
    ]
    rows = []
    for s in document.servers:
        voting = None if s.voting is None else ("yes" if s.voting else "no")
        note: object = notes[s.name] or (counted(s.clients, "client") if s.clients else "")
        state = (s.leader, s.epoch, s.zxid, s.config_version, voting, s.release, s.history, f"{s.age_s:.1f}")
        rows.append([s.id, s.name, s.role, s.mode or "-", *state, s.clients if clients else note])
    head.append("clients" if clients else "note")
    keep = [0, 1, 2, 3, 6, 8, 9, 10, 12] if out.width < WIDE else list(range(len(head)))
    if out.width < WIDE and len(document.ensemble.histories) < 2:
        keep.remove(10)  # one history says nothing
    table(out, [head[i] for i in keep], [[row[i] for i in keep] for row in rows])


def unknown_facts(document: StatusDocument, gates: Iterable[GateRow]) -> list[str]:
    """Why facts are unknown: one line for each reason, with all gates or questions and all servers that it concerns.

    What this command did not ask for is left out, and so are servers that do not answer: the table shows them.
    In a safe ensemble, what will be known later by itself has the words `nothing to do`.
    """
    gates = list(gates)
    lacks_digests = any(gate.gate == "digests" and gate.remedy for gate in (*gates, *document.gates))
    idle = "; nothing to do" if document.ensemble.verdict == "safe" and not lacks_digests else ""
    servers = {label: s for s in document.servers for label in (s.name, f"{s.id} ({s.name})")}
    up = {s.name for s in document.servers if s.mode or s.config_version}
    found: dict[str, tuple[dict[str, None], dict[str, None]]] = {}  # reason → (what is unknown, servers)
    silent: dict[str, tuple[dict[str, None], dict[str, None]]] = {}  # the same for AdminServers

    def take(what: str, name: str, reason: str) -> None:
        if not reason.rstrip(")").endswith(str(Outcome.NOT_ASKED)):
            reason = NOT_READ.get(reason, reason)
            about, where = found.setdefault(reason, ({}, {}))
            about[what] = None
            if name:
                where[name] = None

    for gate in gates:
        for text in gate.evidence or [gate.summary]:
            label, _, reason = text.partition(": ")
            server = servers.get(label)
            if server is None:
                take(gate.gate, "", text + idle * (gate.gate == "digests"))
            elif server.name in up:
                take(gate.gate, server.name, _without_place(reason))
    for one in document.servers:
        for text in one.unseen if one.name in up else ():
            what, _, reason = text.partition(": ")
            if what in ADMIN_SERVER and not reason.endswith(str(Outcome.NOT_ASKED)):
                reason = TENTHS.sub(r"\1 s", reason)  # its questions end at slightly different times
                questions, names = silent.setdefault(reason, ({}, {}))
                questions[what] = names[one.name] = None
                continue
            take(what, one.name, reason.removeprefix(f"{what} ").removeprefix("is "))
    lines = []
    for reason, (about, where) in found.items():
        on = "" if not where or set(where) == up else f" ({', '.join(where)})"
        lines.append(f"{', '.join(about)}: {reason}{on}")
    for reason, (questions, names) in silent.items():
        lines.append(f"AdminServer of {', '.join(names)} ({', '.join(questions)}): {reason}{idle}")
    return lines


def _without_place(reason: str) -> str:
    """The reason without the address. Without a session, the question does not matter either."""
    _, missing, why = reason.partition("no session: ")
    return missing + why if missing else PLACE.sub(r"\1: ", reason)
