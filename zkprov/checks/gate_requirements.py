"""What an act needs from the gates. `plan/gate_requirements.py` derives it from the plan and the step."""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from typing import NamedTuple

from msgspec.structs import replace

from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.members_to_check import NO_RESTARTS, Restarts
from zkprov.checks.health import Health, check_health
from zkprov.checks.verdict import GateResult, Purpose, first_stop
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import Survey

UNNEEDED_FOR_START = frozenset(Gate) - {Gate.ONE_LEADER, Gate.LEDGER}
"""A start takes nothing from the others, so their health does not count. `start_blocker` guards it instead."""


class Needs(NamedTuple):
    """By default, each member must pass each gate."""

    excused: frozenset[int] = frozenset()
    """The members that need not answer."""
    leaving: frozenset[int] = frozenset()
    """The members that the plan removes. Their servers count until then, but their hosts may be broken."""
    unneeded: frozenset[Gate] = frozenset()
    """The gates that stop the act only if they show a danger."""
    restarts: Restarts = NO_RESTARTS
    releases: Mapping[int, Set[str]] | None = None
    """The releases that each member may run; None if all must run the same."""
    changing_between: tuple[Members, ...] = ()
    """Both configurations of the change by one server that the run finishes; empty if it finishes none."""
    allows_old_disks: bool = False
    """Whether the act may go on while later members are not read."""

    def excusing(self, *server_ids: int) -> Needs:
        return self._replace(excused=self.excused.union(server_ids))

    def judge(self, survey: Survey, earlier: Survey | None, doubted_s: float = 0.0) -> Health:
        """See `check_health`."""
        if self.allows_old_disks:
            survey = replace(survey, last_members=None)
        return check_health(
            survey,
            Purpose.CHANGE,
            earlier=earlier,
            doubted_s=doubted_s,
            excused=self.excused,
            leaving=self.leaving,
            releases=self.releases,
            restarts=self.restarts,
            may_change=bool(self.changing_between),
        )

    def first_stop(self, gates: Sequence[GateResult]) -> GateResult | None:
        return first_stop([result for result in gates if result.is_danger or result.gate not in self.unneeded])
