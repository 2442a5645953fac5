"""The result of a survey of many ensembles, as a document and as one table."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.checks.overall import Condition, Overall, Severity
from zkprov.model.errors import ZkprovError
from zkprov.model.inventory.sources import selecting
from zkprov.model.suggestion import Suggestions, Verb, manual_step, suggestion_lines
from zkprov.model.text.printable import printable
from zkprov.operations.fleet.plan import worst_exit_code
from zkprov.reports.status.document import GateRow, StatusDocument
from zkprov.reports.status.text import answered, missing_quorum
from zkprov.reports.text import COLOURS, console, paragraph, print_lines, table
from zkprov.reports.words import command_lines, counted, tolerated

if TYPE_CHECKING:
    from rich.console import Console
    from rich.text import Text

ERROR = "error"
MOST_NEXT = 8


class SeenRow(msgspec.Struct, frozen=True):
    """One ensemble. `verdict`: safe, degraded, unsafe or unknown; `error` where it could not be looked at, and `headline` says why.

    `spare`: voters that may fail, −1 without quorum. `config_version` in hex. `gates`: those that do not pass.
    """

    ensemble: str
    verdict: str
    exit_code: int
    headline: str
    leaders: list[int] = []
    voters: int = 0
    observers: int = 0
    asked: int = 0
    answered: int = 0
    spare: int = -1
    releases: list[str] = []
    config_version: str | None = None
    newcomers: int = 0
    members_answered: int = 0
    gates: list[GateRow] = []
    next: Suggestions = ()
    quorum: QuorumState = QuorumState.UNKNOWN
    severity: Severity = Severity.UNKNOWN

    @property
    def word(self) -> str:
        """The verdict for people."""
        return ERROR if self.verdict == ERROR else Overall(Condition(self.verdict), self.quorum).word


class FleetDocument(msgspec.Struct, frozen=True):
    """`zkprov status` and `check` of many ensembles. `left_out`: hosts with variables of zkprov's that are of none of the inventory's."""

    inventory: str
    exit_code: int
    took_s: float
    ensembles: list[SeenRow]
    left_out: list[str] = []
    format: int = 1


def seen_row(status: StatusDocument, *, strict: bool) -> SeenRow:
    """The row of one ensemble. `strict`: whether the command is `check`, and not `status`."""
    head = status.ensemble
    return SeenRow(
        ensemble=head.name,
        verdict=str(head.verdict),
        exit_code=head.overall.exit_code(strict=strict),
        headline=head.headline,
        leaders=head.leaders,
        voters=len(head.voters),
        observers=len(head.observers),
        asked=head.asked,
        answered=head.answered,
        spare=head.spare,
        releases=sorted({s.release for s in status.servers if s.release and s.id in head.members}),
        config_version=head.config_version,
        newcomers=len(head.newcomers),
        members_answered=sum(s.id in head.members and answered(s) for s in status.servers),
        gates=[gate for gate in status.gates if gate.is_problem],
        next=status.next,
        quorum=head.quorum,
        severity=head.severity,
    )


def error_row(name: str, error: ZkprovError) -> SeenRow:
    """The row of an ensemble that could not be surveyed."""
    following = (manual_step("; ".join(suggestion_lines(error.next))),) if error.next else ()
    return SeenRow(name, ERROR, error.exit_code, str(error), next=following)


def fleet_document(inventory: str, rows: Sequence[SeenRow], left_out: Sequence[str], took_s: float) -> FleetDocument:
    code = worst_exit_code([row.exit_code for row in rows])
    return FleetDocument(inventory, code, round(took_s, 3), list(rows), list(left_out))


def show_seen(document: FleetDocument, *, own_labs: bool = False, out: Console | None = None) -> None:
    """Print one line for each ensemble, then what to do about those that are not healthy.

    `own_labs`: whether the ensembles are the user's labs, which commands find without an inventory.
    """
    out = out or console()
    inventory = "" if own_labs else document.inventory
    out.print(_headline(document, inventory))
    out.print()
    head = ["ensemble", "verdict", "leader", "members", "tolerates", "release", "config"]
    table(out, head, [_cells(row) for row in document.ensembles], right=())
    notes = [(row.ensemble, note) for row in document.ensembles if (note := _note(row))]
    if notes:
        out.print()
    for name, note in notes:
        paragraph(out, note, f"{printable(name)}: ", "  ")
    if document.left_out:
        out.print()
        names = ", ".join(document.left_out[:MOST_NEXT])
        if len(document.left_out) > MOST_NEXT:
            names += " …"
        out.print(f"note  hosts in no ensemble, not checked: {names}")
    ill = [row for row in document.ensembles if row.verdict != "safe"]
    if ill:
        out.print()
    for number, row in enumerate(ill[:MOST_NEXT]):
        first = "next  " if number == 0 else "      "
        step = row.next[0].line() if row.next else ""
        if row.verdict == ERROR:
            paragraph(out, step or "see the error", f"{first}{printable(row.ensemble)}: ", " " * 8)
            continue
        command = str(Verb.CHECK.command(**selecting(inventory, row.ensemble)))
        print_lines(out, command_lines(command, step, out.width, first))
    if len(ill) > MOST_NEXT:
        out.print(f"      and {len(ill) - MOST_NEXT} more")


def _headline(document: FleetDocument, inventory: str) -> Text:
    """How many ensembles have each verdict, in colour."""
    from rich.text import Text

    name = printable(inventory) or "labs"
    line = Text(f"{name}  ", style="bold")
    counts = Counter(row.word for row in document.ensembles)
    for number, (verdict, count) in enumerate(sorted(counts.items())):
        separator = ", " if number else ""
        line.append(f"{separator}{count} {verdict}", style=COLOURS.get(verdict, "red"))
    line.append(f"; {counted(len(document.ensembles), 'ensemble')}, {document.took_s:.2f} s", style="none")
    return line


def _cells(row: SeenRow) -> list[str]:
    if row.verdict == ERROR:
        return [row.ensemble, ERROR, *["-"] * 5]
    leaders = ", ".join(str(i) for i in row.leaders) or "-"
    spare = tolerated(row.spare) if row.spare >= 0 else missing_quorum(row.quorum)
    releases = ", ".join(row.releases) or "-"
    config = row.config_version or "-"
    known = row.voters + row.observers
    members = f"{row.members_answered} of {known}" if known else "unknown"
    return [row.ensemble, row.word, leaders, members, spare, releases, config]


def _note(row: SeenRow) -> str:
    """What is wrong with an ensemble, or how many newcomers it has."""
    if row.verdict != "safe":
        return row.headline
    return counted(row.newcomers, "newcomer") if row.newcomers else ""
