"""Asks each member which password of the super user it has. During a rotation, they have different ones.

A server compares a password with its own digest, which it reads only at its start. So a session is the best proof. But
if a login or `skipACL` gives the same rights with a wrong password, a session proves nothing, and zoo.cfg must tell.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Condition, Health
from zkprov.checks.topology.topology import topology_of
from zkprov.checks.verdict import Evidence, GateResult, OutOfReach, gate_result, listed
from zkprov.connect.keyring import Keyring
from zkprov.ensemble import acls
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.lock import request_errors
from zkprov.ensemble.write.reconfig import Rejection, find_acl_blocker
from zkprov.inventory.super_user import USER, algorithm_of, credential_of, former_credential, hashed, super_identity
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.errors import BadInput, NotAllowed, ZkprovError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import FORMER_SUPER_PASSWORD, SUPER_PASSWORD
from zkprov.model.rules import Rule
from zkprov.model.security.ansible_mask import comes_from_mask
from zkprov.model.suggestion import Command, Suggestion, Verb, manual_step, only_if
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.plan.plan import Plan
from zkprov.plan.rules.refusals import AFTER_THAT
from zkprov.plan.step_kinds import StepKind
from zkprov.system.tasks import at_once

if TYPE_CHECKING:
    from kazoo.client import KazooClient

GIVE_BOTH = manual_step(
    f"give the new password as usual, such as in {SUPER_PASSWORD}, and the former one in {FORMER_SUPER_PASSWORD}"
)
CORRECT_IT = manual_step(f"correct the password; or, to rotate it, give the former one in {FORMER_SUPER_PASSWORD}")
REPEAT = manual_step("then repeat the command")
REPLACE_DIGEST = (
    Verb.RESTART.suggest(config=True, purpose="if the password is right: writes its digest"),
    *only_if("another tool writes the digest, as in containers, correct it there", Verb.RESTART.command()),
)
GIVE_DIGEST = manual_step(
    f"remove {SUPER_DIGEST} from zkprov_settings, and give the new password without zkprov_auth_file; "
    "if zkprov does not write zoo.cfg, as in many containers, put the new digest where the servers get it"
)
TEST_MANUALLY = manual_step(
    f"if a login or skipACL hides the password, unset {FORMER_SUPER_PASSWORD}, and compare the digests manually"
)
WRONG_PASSWORD = ("digest", f"{USER}:zkprov tests a wrong password")


def accepts(ensemble: Ensemble, facts: ServerFacts, auth: tuple[str, str], *, restarted: bool = False) -> bool | None:
    """Whether this password makes a client the super user of the running server; None if that is unknown.

    `restarted`: whether the server has started since its digest was written
    """
    keyrings = ensemble.credentials.for_password_test
    for given, wrong in zip(keyrings(auth), keyrings(WRONG_PASSWORD), strict=True):
        answer = _ask(ensemble, facts, acls.overrides_acls, given)
        if answer is False or (answer and _ask(ensemble, facts, acls.overrides_acls, wrong) is False):
            return answer
    digest = hashed(auth[1], algorithm_of(ensemble.inventory))
    return has_no_other_digest(facts.disk.value, digest, restarted=restarted)


def ask_for_present_password(
    ensemble: Ensemble, servers: Iterable[ServerFacts], *, restarted: bool = False
) -> dict[str, bool | None]:
    """Name → `accepts`, for each server that serves clients. Empty if zkprov has no password of the super user."""
    auth = credential_of(ensemble.inventory)
    if auth is None or not super_identity(ensemble.inventory):
        return {}
    asked = [facts for facts in servers if facts.serving and not facts.accepts_no_clients]
    answers = at_once(ensemble.tasks, lambda facts: accepts(ensemble, facts, auth, restarted=restarted), asked)
    return {facts.name: answer for facts, answer in zip(asked, answers, strict=True)}


def password_gate(
    ensemble: Ensemble, servers: Sequence[ServerFacts], members: Sequence[ServerFacts], *, restarted: bool = False
) -> GateResult:
    """Whether the servers accept the present password. Only in a rotation must each give a proof.

    A server may lack a digest, unless this is a rotation, or most `members` accept the password.
    """
    answers = ask_for_present_password(ensemble, servers, restarted=restarted)
    rotates = former_credential() is not None
    refusing = [name for name, answer in answers.items() if answer is False]
    failed = refusing if rotates else with_other_password(servers, answers)
    if failed != refusing and 2 * sum(map(bool, ask_for_present_password(ensemble, members).values())) > len(members):
        failed = refusing
    reasons = {
        "has no super user's password that zkprov can see": refusing,
        "cannot determine the super user's password": [name for name, answer in answers.items() if answer is None],
    }
    return gate_result(
        Gate.PASSWORDS,
        [Evidence("", f"the super user's password is rejected by {listed(failed)}")] if failed else [],
        [OutOfReach(listed(names), reason) for reason, names in reasons.items() if names],
        passed="no member has another password of the super user",
        sources=("a session on each server",),
        required=rotates,
        if_failed=REPLACE_DIGEST if rotates or any(answers.values()) else CORRECT_IT,
        if_unknown=TEST_MANUALLY if rotates else (),
    )


def members_password_gate(ensemble: Ensemble, health: Health) -> GateResult | None:
    """For `check`. None if zkprov has no password, or if the ensemble is not fit for the requests of the proof."""
    if health.condition not in (Condition.SAFE, Condition.DEGRADED):
        return None
    try:
        members = health.topology.members
        return password_gate(ensemble, members, members) if super_identity(ensemble.inventory) else None
    except BadInput as error:
        unread = OutOfReach("", f"the super user's password cannot be read: {error.problem}")
        return gate_result(Gate.PASSWORDS, [], [unread], passed="", sources=(), required=False)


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


def with_other_password(servers: Iterable[ServerFacts], answers: dict[str, bool | None]) -> list[str]:
    """The servers that have refused the present password, except those that are known to have none."""
    refusing = {facts.name: facts.disk.value for facts in servers if answers.get(facts.name) is False}
    return [name for name, disk in refusing.items() if disk is None or SUPER_DIGEST in disk.effective]


def refuse_unknown_password(ensemble: Ensemble, survey: Survey, names: Sequence[str]) -> Blocker | None:
    """Refuses if a session on one of these members could not change the ensemble, although it has all credentials."""

    def is_refused(client: KazooClient) -> bool:
        blocker = find_acl_blocker(client)
        return blocker is not None and blocker.rejection is Rejection.NO_RIGHT

    asked = [facts for facts in survey.servers if facts.name in names]
    keyring = ensemble.credentials.for_changes()
    answers = at_once(ensemble.tasks, lambda facts: _ask(ensemble, facts, is_refused, keyring), asked)
    refusing = [facts.name for facts, answer in zip(asked, answers, strict=True) if answer]
    return refuse_other_password(survey, refusing) if refusing else None


def refuse_other_password(survey: Survey, names: Sequence[str]) -> Blocker:
    """The given password may be wrong, or the digest of these members. Only a restart can correct that."""
    ledger = ledger_of(survey)
    end_run = (Verb.ABORT.suggest(purpose="otherwise, before the next command"),) if ledger and ledger.open_run else ()
    if former_credential():
        what = f"both the new and the former password of the super user are rejected by {listed(names)}"
        advice = (GIVE_BOTH, *end_run, *REPLACE_DIGEST)
    else:
        what = f"the super user's password is rejected by {listed(names)}"
        fits_others = len(names) < len(topology_of(survey).members)
        advice = (CORRECT_IT, *end_run, *REPLACE_DIGEST) if fits_others else (CORRECT_IT, REPEAT)
    return Blocker(Rule.NONE, what, next=advice, code=ExitCode.NOT_HEALTHY)


def refuse_kept_password(names: Sequence[str], command: Command) -> Blocker:
    """For a rotation by `command` that would not give these members the new password."""
    restart = Verb.RESTART.suggest(only=",".join(names), purpose="if the new digest is in place, but not in force")
    return Blocker(
        Rule.NONE,
        f"{listed(names)} may keep the former password of the super user",
        evidence=("the new password is not confirmed there, and zkprov has no other digest to write",),
        next=(GIVE_DIGEST, restart, Suggestion(command, AFTER_THAT)),
        code=ExitCode.NOT_HEALTHY,
    )


def check_passwords(ensemble: Ensemble, survey: Survey, plan: Plan, head: int) -> None:
    """Raises `NotAllowed` if the plan cannot run from step `head` with the passwords of this command.

    A plan has no password, so `apply` and `resume` may be given other ones than it was made with.
    """
    check_password_is_current(ensemble, survey)
    last = plan.steps[-1]
    ledger = ledger_of(survey)
    if last.kind is not StepKind.REVOKE or (ledger and ledger.has_done(plan.id)):
        return
    members = topology_of(survey).members
    answers = ask_for_present_password(ensemble, members)
    if refusal := refuse_unknown_password(ensemble, survey, with_other_password(members, answers)):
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
        refusal = refuse_other_password(survey, list(disks))
        raise NotAllowed(refusal.what, place=ensemble.inventory.ensemble, remedy=refusal.next)


def _ask(
    ensemble: Ensemble, facts: ServerFacts, question: Callable[[KazooClient], bool], keyring: Keyring
) -> bool | None:
    """The answer over a session on that server; None if there is none."""
    failures: tuple[type[Exception], ...] = (ZkprovError, *request_errors())
    if facts.client is None:
        return None
    try:
        with ensemble.clients.session_at(facts.client, keyring) as client:
            return question(client)
    except failures:
        return None
