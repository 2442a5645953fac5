"""A run that has started members exits with 0 only if they accept the super user's password.

The run is done anyway, because no password may keep a member down. A rolling restart also asks after each start.
"""

from __future__ import annotations

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.checks.topology.topology import topology_of
from zkprov.checks.verdict import GateResult, Verdict, failed_gate, listed
from zkprov.engine.journal.result import Result
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.write.super_password import REPLACE_DIGEST, accepts, ask_for_present_password, password_gate
from zkprov.inventory.super_user import former_credential
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.survey.facts import Survey
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan

ROTATING = (PlanKind.RESTART, PlanKind.UPGRADE, PlanKind.DOWNGRADE)
"""With both passwords, these must leave the new one on all members. A sync has a step for that."""


def with_password_proof(result: Result, ensemble: Ensemble, plan: Plan, seen: Survey | None) -> Result:
    """`result`: that of a run without a failure. `seen`: a survey after its last start, if it has one."""
    has_started = bool(plan.restarted or plan.moved or plan.split) and plan.kind != PlanKind.REVERT
    if not has_started or not ensemble.credentials.are_configured:
        return result
    try:
        gate = _judge(ensemble, plan, seen or ensemble.survey(clients=False))
    except BadInput as error:
        return msgspec.structs.replace(result, unchecked=(*result.unchecked, f"passwords: {error.problem}"))
    if not gate.stops:
        unknown = (str(line) for line in gate.evidence if gate.verdict is Verdict.UNKNOWN)
        return msgspec.structs.replace(result, unchecked=tuple(dict.fromkeys((*result.unchecked, *unknown))))
    headline = f"{result.headline.removesuffix('.')}; but {gate.summary}."
    following = (*REPLACE_DIGEST, *result.next)
    return msgspec.structs.replace(result, exit_code=ExitCode.NOT_HEALTHY, headline=headline, next=following)


def _judge(ensemble: Ensemble, plan: Plan, survey: Survey) -> GateResult:
    members = [facts for facts in topology_of(survey).members if not facts.accepts_no_clients]
    former = former_credential()
    if former and plan.kind in ROTATING and not plan.only_starts:
        answers = ask_for_present_password(ensemble, members, restarted=True)
        if keeping := listed(facts.name for facts in members if not answers.get(facts.name)):
            return failed_gate(Gate.PASSWORDS, f"{keeping} may still have the former password of the super user")

    started = [facts for facts in members if facts.name in plan.hosts and facts.serving]
    asked = [facts for facts in started if not (former and accepts(ensemble, facts, former, restarted=True))]
    return password_gate(ensemble, asked, members, restarted=True)
