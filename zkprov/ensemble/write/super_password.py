"""Asks each member which password of the super user it has. During a rotation, they have different ones.

A server compares a password with its own digest, which it reads only at its start. So a session is the best proof. But
if SASL or a certificate makes zkprov the super user, a session proves nothing about the password, and zoo.cfg must tell.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from zkprov.checks.blocker import Blocker
from zkprov.checks.topology.topology import topology_of
from zkprov.checks.verdict import listed
from zkprov.connect.keyring import Keyring
from zkprov.ensemble import acls
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.lock import request_errors
from zkprov.ensemble.write.reconfig import Rejection, find_acl_blocker
from zkprov.inventory.super_user import acting_identity, former_credential, super_identity
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.errors import NotAllowed, ZkprovError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import FORMER_SUPER_PASSWORD, SUPER_PASSWORD
from zkprov.model.rules import Rule
from zkprov.model.security.ansible_mask import comes_from_mask
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import Survey
from zkprov.plan.plan import Plan
from zkprov.plan.step_kinds import StepKind
from zkprov.system.tasks import at_once

if TYPE_CHECKING:
    from kazoo.client import KazooClient

GIVE_BOTH = manual_step(
    f"give the new password as usual, such as in {SUPER_PASSWORD}, and the former one in {FORMER_SUPER_PASSWORD}"
)
REPEAT = manual_step("then repeat the command")


def ask_for_present_password(ensemble: Ensemble, survey: Survey, *, restarted: bool = False) -> dict[str, bool | None]:
    """Name → whether the member has the present password of the super user; None if that is unknown.

    `restarted`: whether the members have started since their digests were written
    """
    names = [facts.name for facts in topology_of(survey).members if facts.serving and not facts.accepts_no_clients]
    if (present := super_identity(ensemble.inventory)) and _needs_no_password(ensemble, survey, names):
        return {name: has_no_other_digest(survey.disk(name), present.id, restarted=restarted) for name in names}
    return _ask(ensemble, survey, names, _may_administer, ensemble.credentials.for_changes(with_former=False))


def _needs_no_password(ensemble: Ensemble, survey: Survey, names: Sequence[str]) -> bool:
    """Whether a login may give the rights of the super user. Of Kerberos, only the servers know that."""
    if not acting_identity(ensemble.inventory):
        return True
    if not ensemble.credentials.has_certificate_or_sasl:
        return False
    answers = _ask(ensemble, survey, names, _may_administer, ensemble.credentials.for_surveys())
    return any(answer is not False for answer in answers.values())


def _may_administer(client: KazooClient) -> bool:
    return acls.may_write(client, acls.CONFIG)


def has_no_other_digest(disk: Disk | None, digest: str, *, restarted: bool = False) -> bool | None:
    """Of the running server; None if its files do not show that. The value of a flag is hidden.

    In a reconfig, ZooKeeper copies lines of zoo.cfg that it has never loaded. So its own write counts only if `restarted`.
    """
    if disk is None:
        return None
    if SUPER_DIGEST in disk.settings:
        if disk.real_settings[SUPER_DIGEST].strip() != digest:
            return False
    elif disk.flags is None or disk.flags.unseen or SUPER_DIGEST in disk.flags.settings:
        return None
    return True if disk.written_since is False or (restarted and disk.written_by_server) else None


def with_other_password(survey: Survey, answers: dict[str, bool | None]) -> list[str]:
    """The members that have refused the present password, except those that are known to have none."""
    refusing = {name: survey.disk(name) for name, accepts in answers.items() if accepts is False}
    return [name for name, disk in refusing.items() if disk is None or SUPER_DIGEST in disk.effective]


def refuse_unknown_password(ensemble: Ensemble, survey: Survey, names: Sequence[str]) -> Blocker | None:
    """Refuses if a session on one of these members could not change the ensemble, although it has all credentials."""

    def is_refused(client: KazooClient) -> bool:
        blocker = find_acl_blocker(client)
        return blocker is not None and blocker.rejection is Rejection.NO_RIGHT

    answers = _ask(ensemble, survey, names, is_refused, ensemble.credentials.for_changes())
    refusing = listed(name for name in names if answers[name])
    return refuse_other_password(refusing) if refusing else None


def refuse_other_password(refusing: str) -> Blocker:
    """`refusing`: the names of the members."""
    if former_credential():
        what = f"both the new and the former password of the super user are rejected by {refusing}"
        advice = GIVE_BOTH
    else:
        what = f"the super user's password is rejected by {refusing}"
        advice = manual_step(f"correct it; or, to rotate it, give the former one in {FORMER_SUPER_PASSWORD}")
    return Blocker(Rule.NONE, what, next=(advice, REPEAT), code=ExitCode.NOT_HEALTHY)


def check_passwords(ensemble: Ensemble, survey: Survey, plan: Plan, head: int) -> None:
    """Raises `NotAllowed` if the plan cannot run from step `head` with the passwords of this command.

    A plan has no password, so `apply` and `resume` may be given other ones than it was made with.
    """
    check_password_is_current(ensemble, survey)
    last = plan.steps[-1]
    if last.kind is not StepKind.REVOKE:
        return
    answers = ask_for_present_password(ensemble, survey)
    if refusal := refuse_unknown_password(ensemble, survey, with_other_password(survey, answers)):
        raise NotAllowed(refusal.what, place=plan.ensemble, remedy=refusal.next)

    restarts = [step for step in plan.steps if step.kind is StepKind.RESTART]
    restarted = {step.host for step in restarts if step.number < head or step.begun}
    if unchanged := listed(name for name in last.hosts if name not in restarted and answers.get(name)):
        problem = f"the given password of the super user is the one that the plan replaces on {unchanged}"
        raise NotAllowed(problem, place=plan.ensemble, remedy=(GIVE_BOTH, REPEAT))


def check_password_is_current(ensemble: Ensemble, survey: Survey) -> None:
    """Raises `NotAllowed` if all members have another password. A login would let zkprov write it into files and ACLs."""
    if former_credential() or not ensemble.credentials.has_certificate_or_sasl:
        return
    disks = {facts.name: facts.disk.value for facts in topology_of(survey).members if facts.disk.value}
    digests = [disk.real_settings.get(SUPER_DIGEST, "").strip() for disk in disks.values()]
    if not disks or not all(digests) or any(map(comes_from_mask, digests)):
        return
    if (present := super_identity(ensemble.inventory)) and present.id not in digests:
        refusal = refuse_other_password(listed(disks))
        raise NotAllowed(refusal.what, place=ensemble.inventory.ensemble, remedy=refusal.next)


def _ask(
    ensemble: Ensemble,
    survey: Survey,
    names: Sequence[str],
    question: Callable[[KazooClient], bool],
    keyring: Keyring,
) -> dict[str, bool | None]:
    """Name → the answer over a session on that member; None if there is none."""
    failures: tuple[type[Exception], ...] = (ZkprovError, *request_errors())

    def ask(name: str) -> bool | None:
        facts = survey.by_name(name)
        if facts is None or facts.client is None:
            return None
        try:
            with ensemble.clients.session_at(facts.client, keyring) as client:
                return question(client)
        except failures:
            return None

    return dict(zip(names, at_once(ensemble.tasks, ask, names), strict=True))
