"""The part of a sync that rotates the super user's password.

The restarts are those for any new zoo.cfg. Meanwhile, each session of zkprov sends both passwords, so it works on every
member. A restart also ends the rights of the connections that were made with the former password. The last step proves
that every member has the new one, and only then replaces the former one in the ACLs: before, it could get back in.
"""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.gate_names import Gate
from zkprov.checks.topology.topology import topology_of
from zkprov.checks.verdict import GateResult, failed_gate, listed, unknown_gate
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.step_helpers.effects import prove
from zkprov.engine.step_helpers.passwords import CORRECT_DIGEST
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.write.super_password import (
    GIVE_BOTH,
    ask_for_present_password,
    refuse_kept_password,
    refuse_other_password,
    refuse_unknown_password,
    with_other_password,
)
from zkprov.ensemble.write.write_session import acting_session
from zkprov.inventory.super_user import credential_of, former_credential, super_identity
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import FORMER_SUPER_PASSWORD
from zkprov.model.suggestion import STATUS
from zkprov.model.survey.facts import Survey
from zkprov.operations.configure.plan import Drift
from zkprov.operations.sync.comparison import Comparison
from zkprov.operations.sync.rotation_plan import Rotation
from zkprov.operations.sync.traits import COMMAND
from zkprov.plan.step import Step


def find_rotation(ensemble: Ensemble, survey: Survey, comparison: Comparison, drift: Drift) -> Rotation | Blocker:
    """Raises `BadInput` for a former password without another one."""
    present = super_identity(ensemble.inventory)
    former = former_credential()
    if former and (present is None or former == credential_of(ensemble.inventory)):
        raise BadInput("the super user has no new password", place=f"${FORMER_SUPER_PASSWORD}", remedy=GIVE_BOTH)
    if present is None:
        return Rotation()

    members = topology_of(survey).members
    answers = ask_for_present_password(ensemble, members)
    others = with_other_password(members, answers)
    if refusal := refuse_unknown_password(ensemble, survey, others):
        return refusal
    unknown = [name for name, accepts in answers.items() if former and accepts is None]
    hosts = [member.host.name for member in comparison.staying if member.host.name in (*others, *unknown)]
    getting_digest = _hosts_with_new_digest(drift)
    if not former and (replaced := [name for name in hosts if name in getting_digest]):
        # a login may give zkprov its rights, and an outdated password must not undo a rotation then
        return refuse_other_password(survey, replaced)
    if former and (keeping := [name for name in hosts if name not in getting_digest]):
        return refuse_kept_password(keeping, COMMAND)

    with acting_session(ensemble, survey, for_plan=True) as client:
        znodes = Ledger.of(ensemble, client).find_former_passwords(present)
    rotation = Rotation(tuple(name for name in hosts if name in getting_digest), znodes)
    if former and not rotation.is_due and not getting_digest:
        return rotation._replace(notes=(f"no password is left to replace; unset {FORMER_SUPER_PASSWORD}",))
    return rotation._replace(notes=_notes_on_flags(survey, rotation.hosts))


def _hosts_with_new_digest(drift: Drift) -> set[str]:
    settings = ((host.host, setting) for host in drift.hosts for file in host.files for setting in file.settings)
    return {name for name, setting in settings if setting.key == SUPER_DIGEST}


def _notes_on_flags(survey: Survey, names: tuple[str, ...]) -> tuple[str, ...]:
    flags = {name: disk.flags for name in names if (disk := survey.disk(name))}
    with_flag = listed(name for name, seen in flags.items() if seen and SUPER_DIGEST in seen.settings)
    if not with_flag:
        return ()
    return (f"{with_flag}: zoo.cfg overrides the flag -Dzookeeper.{SUPER_DIGEST}; remove that flag afterwards",)


def revoke(run: ActiveRun, step: Step) -> str:
    """A server has only one digest, so a member that accepts the new password rejects the former one."""
    ensemble = run.ensemble
    present = super_identity(ensemble.inventory)
    if present is None:
        raise BadInput("the super user's password is not given", remedy=GIVE_BOTH)
    run.gates.wait_until_passed(expect=step.after)

    def why_not() -> GateResult | None:
        members = topology_of(run.gates.take_survey()).members
        answers = ask_for_present_password(ensemble, members, restarted=True)
        if keeping := listed(with_other_password(members, answers)):
            return failed_gate(Gate.PASSWORDS, f"the new password is rejected by {keeping}", remedy=CORRECT_DIGEST)
        if unknown := listed(name for name in (*step.hosts, *answers) if not answers.get(name)):
            return unknown_gate(Gate.PASSWORDS, f"the new password is not confirmed by {unknown}", remedy=STATUS)
        return None

    prove(run, why_not)
    run.confirm_ownership(step)
    run.ledger.replace_former_passwords(present, ensemble.credentials.identities)
    return "the former password has no rights any more"
