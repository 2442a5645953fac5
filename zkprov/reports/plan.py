"""A plan as text: what it changes, its steps, and what was proved."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from itertools import groupby, pairwise

from zkprov.checks.changes.data_size import DataSize, sync_s, write_s
from zkprov.checks.dependents.kafka import grouped
from zkprov.model.repair.split_brain import SideSeen
from zkprov.model.text.durations import short_duration
from zkprov.plan.plan import CONVERSION, RENEWAL, REPAIR, SET_ADDRESS, SET_ROLE, Plan
from zkprov.plan.step import Step, StepKind
from zkprov.reports.heal import show_split
from zkprov.reports.text import console, labelled, paragraph, print_lines, table
from zkprov.reports.words import counted, tolerated, wrapped

CHANGES = {RENEWAL: "new disk for", SET_ROLE: "change the role of", SET_ADDRESS: "change the address of"}
"""What a plan does, if the name of its kind is not enough."""
NOTICEABLE_S = 0.5


def show_plan(made: Plan) -> None:
    """Print what a plan is about, its steps, and what was proved."""
    out = console()
    # a split has several leaders, and each side is named with its own
    base = "" if made.split is not None else f" ({leader_text(made)}, config {made.base.version_hex})"
    if made.kind == CONVERSION:
        base = " from a standalone server into an ensemble of one"
    paragraph(out, f"Plan {made.id} on {made.ensemble}: {_change(made)}{base}", "", "  ")
    if made.split is not None:
        out.print()
        show_split(out, made.split)
        out.print()
        table(out, ["#", "step"], _grouped(made), right=())
    else:
        # restarts change no membership, so nothing is proved for them
        columns: list[tuple[str, Callable[[Step], str]]] = [
            ("#", lambda s: str(s.number)), ("step", made.title_of), ("members after", lambda s: str(s.after)),
            *([("proof", lambda s: s.proof)] if any(s.proof for s in made.steps) else []),
            *([("tolerates", lambda s: tolerated(s.spare_after))] if has_tolerance(made) else []),
        ]  # fmt: skip
        table(out, [head for head, _ in columns], ([cell(s) for _, cell in columns] for s in made.steps))
    print_lines(out, (line for text in _proved(made) for line in wrapped(text, out.width, "", "  ")))
    brokers = [("brokers", text) for text in brokers_know(made)]
    missing = [("missing", lacking) for lacking in made.missing]
    data = [("data", data_text(made.data))] if made.data is not None else []
    changes = [("changes", text) for text in host_changes_text(made)]
    notes = [("note", note) for note in made.notes]
    labelled(out, [*data, *brokers, *missing, *changes, *watching_lines(made), *notes])


def watching_lines(made: Plan) -> list[tuple[str, str]]:
    """(label, text) for the systems that the run watches, its waits, and what it cannot check."""
    return [
        *(("watches", text) for text in made.watched),
        *(("waits", str(wait)) for wait in made.waits),
        *(("unknown", text) for text in made.unchecked),
    ]


def host_changes_text(made: Plan) -> Iterator[str]:
    """A line that names some hosts, then a line for each change on them."""
    on_same_hosts = defaultdict[tuple[str, ...], list[str]](list)
    for change in made.on_hosts:
        on_same_hosts[change.hosts].append(f"- {change.place} {change.what}")
    for hosts, lines in on_same_hosts.items():
        yield f"on {', '.join(hosts)}:"
        yield from lines


def data_text(size: DataSize) -> str:
    """The size of the data, and the estimated times if they matter."""
    if sync_s(size) < NOTICEABLE_S:
        return str(size)
    write = short_duration(write_s(size))
    sync = short_duration(sync_s(size))
    return f"{size}; a snapshot takes about {write} to write, and {sync} to copy to another server"


def leader_text(made: Plan) -> str:
    """Who led when the plan was made. A plan of `heal` may begin without a leader."""
    return f"leader {made.name_of(made.leader)}" if made.leader >= 0 else "no leader"


def has_tolerance(made: Plan) -> bool:
    """Whether the table of steps has how many failures are tolerated after each.

    If voters restart, fewer are tolerated during the steps, and a note of the plan says how many.
    """
    return made.kind != REPAIR and not (made.rolls and any(x.server.votes and x.up for x in made.restarted))


def _side(side: SideSeen) -> str:
    return f"side {side.name} ({f'leader {side.leader}' if side.leader else 'no leader'})"


def _change(made: Plan) -> str:
    """What a plan does, and to which servers: `add zk4, zk5`."""
    if made.split is not None:
        return f"keep {_side(made.split.kept)}, fence {', '.join(map(_side, made.split.lost))}"
    new = ", ".join(x.host or str(x.server.id) for x in made.joiners)
    old = ", ".join(x.host or str(x.server.id) for x in made.leavers)
    if new and old and made.kind != SET_ROLE:
        return f"{made.kind} {old} by {new}"
    others = [x.host or str(x.server.id) for x in made.restarted] + [x.host or str(x.server.id) for x in made.moved]
    names = ", ".join(filter(None, (new, old, *others)))
    return f"{CHANGES.get(made.kind, made.kind)} {names}".strip()


def _grouped(made: Plan) -> list[tuple[str, str]]:
    """(numbers, title) of the steps. Servers that are fenced one after the other share a row."""
    rows: list[tuple[str, str]] = []
    for _, group in groupby(
        made.steps, key=lambda s: s.title.replace(s.host, "") if s.kind is StepKind.FENCE else s.number
    ):
        alike = list(group)
        first = alike[0]
        last = alike[-1]
        numbers = str(first.number) if first is last else f"{first.number}-{last.number}"
        hosts = ", ".join(s.host for s in alike)
        rows.append((numbers, made.title_of(first) if first is last else first.title.replace(first.host, hosts, 1)))
    return rows


def _proved(made: Plan) -> Iterator[str]:
    joiners = {j.server.id: j.host for j in made.joiners if j.server.votes}
    if joiners:
        new = sorted(joiners.keys() | set(made.unseasoned))
        names = ", ".join(made.name_of(i) for i in new)
        if any(s.kind is StepKind.SEASON for s in made.steps):
            yield f"The plan waits between steps, so that newcomers ({names}) are never a quorum."
        else:
            own = "its own" if len(new) == 1 else "their own"
            yield f"{names} cannot elect a leader on {own}: {made.final.quorums.describe()}."
    if made.split is not None:
        yield "Nothing is deleted: every disk is copied first."
        yield "Afterwards, zkprov salvage finds the writes that only another side accepted."
    elif made.kind == CONVERSION:
        yield f"There is one short outage: no client is served while {made.hosts[0]} restarts."
        yield "All data remains, and so do sessions whose timeout is longer than the outage."
    elif made.states_proved:
        yield f"If a step is interrupted, there is still only one quorum ({counted(made.states_proved, 'state')} checked)."
    else:
        yield "The members stay the same, so there is still only one quorum."


def brokers_know(plan: Plan) -> Iterator[str]:
    """One text for all brokers with the same numbers: `k1:9092, k2:9092 know 3 members; 2 after step 4`."""
    for counts, names in grouped(plan.brokers, plan.brokers):
        now = counts[0]
        changes = [
            f"{count} after step {step.number}"
            for step, (before, count) in zip(plan.steps, pairwise(counts), strict=True)
            if count != before
        ]
        verb = "knows" if len(names) == 1 else "know"
        members = "member" if now == 1 else "members"
        yield f"{', '.join(names)} {verb} {now} {members}; " + (", ".join(changes) or "no step changes that")
