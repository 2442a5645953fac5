"""Starts a server, if the rule for the reason of that start allows it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Set
from enum import Enum, auto
from typing import NamedTuple, assert_never

from zkprov.checks.blocker import Blocker
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.health import Health
from zkprov.checks.incidents.kept_side import seed_blocker
from zkprov.checks.start.rule import Start, members_blocker, not_started, start_blocker
from zkprov.checks.stop.repair import lost_config_blocker
from zkprov.checks.topology.server_reports import leads
from zkprov.checks.topology.topology import Topology
from zkprov.checks.vote.leader_handover import leader_in
from zkprov.engine.run.doors.common import (
    AllRepaired,
    Blocked,
    OneCall,
    OnlyServer,
    Recreate,
    blocker_of_gate,
    proof_blocker,
)
from zkprov.engine.run.doors.other_members import OtherMembers
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.checked_data import with_checked_data
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.hosts.transport import FenceHolder
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.errors import NotHealthyError
from zkprov.model.host.disk_facts import is_blank
from zkprov.model.repair.split_brain import Split
from zkprov.model.rules import Rule
from zkprov.model.suggestion import ABORT
from zkprov.model.survey.facts import Survey
from zkprov.system.waiting import Deadline

# Why a server is started. For the first five, the operator's hook runs before the rule has its last word.


class MemberDown(NamedTuple):
    """A member is down, and `start_blocker` decides.

    `survey`: a fresh one. The rule judges it first, so that no hook runs for a server that must stay down
    `is_checked`: whether that survey comes from `with_checked_data`
    """

    start: Start
    survey: Survey | None = None
    is_checked: bool = False


class AfterOwnStop(NamedTuple):
    """The step has just stopped the member. While the survey before that stop holds, the start waits for no other.

    `short_stop`: until then, no other voter can have left the quorum and returned with an old disk
    `has_waited`: whether hooks or a reboot have waited for the others
    """

    start: Start
    others: OtherMembers
    short_stop: Deadline
    has_waited: bool

    def survey_holds(self) -> bool:
        """Whether the stop was short, the others could not write without the member, or they serve."""
        is_short = not self.has_waited and not self.short_stop.is_over
        return is_short or not self.others.are_quorum or self.others.serve()


class Recreated(NamedTuple):
    """Like `AfterOwnStop`, for a member that gets a new container. Its former files do not show the voters of that one."""

    stopped: AfterOwnStop


class SecondVoter(NamedTuple):
    """The first voter waits for this one. A quorum of two voters has the writes of both."""

    start: Start


class KeptSide(NamedTuple):
    """`heal` starts a server of the side whose data the operator has chosen to keep."""

    start: Start
    split: Split


class FormerLeader(NamedTuple):
    """The server has led until the step stopped it, so it has all writes. `health`: from before that stop.

    Clients wait meanwhile, so the rule takes no survey. The start is a `OneCall`, in which the host checks the voters.
    """

    health: Health
    server_id: int


class AfterRepair(NamedTuple):
    """A repair of zoo.cfg starts a member. `survey`: from `with_checked_data`, after the hooks of all that start with it."""

    start: Start
    survey: Survey


class EmptyServer(NamedTuple):
    """A joiner, or a member on a new disk, starts with the configuration `live`. That must allow no second quorum."""

    topology: Topology
    live: Members
    server: Server


class Seed(NamedTuple):
    """`heal` starts an empty server that may vote. `seeds`: all such servers. `voting`: those that run after this start."""

    empty: EmptyServer
    split: Split
    seeds: Set[int]
    voting: Set[int]


class NewStaticMember(NamedTuple):
    """A new member of a static ensemble may vote at once, so it must bring no data of its own."""

    survey: Survey


class FirstServer(NamedTuple):
    """The server begins a new or rebuilt ensemble, so no other host of the inventory may have a leader."""

    survey: Survey


StartReason = (
    MemberDown
    | AfterOwnStop
    | Recreated
    | SecondVoter
    | KeptSide
    | FormerLeader
    | AfterRepair
    | AllRepaired
    | EmptyServer
    | Seed
    | NewStaticMember
    | FirstServer
    | OnlyServer
)

# How it is started


class StartWay(Enum):
    USUAL = auto()
    AS_BEFORE = auto()
    """See `Service.start_as_before`."""


class WithFiles(NamedTuple):
    """See `NewServer.configure_and_start`."""

    files: Mapping[str, str]
    holder: FenceHolder


class StartBlocked(Blocked):
    """The server on the host `name` was not started."""

    def __init__(self, name: str, blocker: Blocker) -> None:
        super().__init__(not_started(name, blocker), blocker)


def start_server(
    ensemble: Ensemble,
    host: Host,
    *,
    because: StartReason,
    how: StartWay | WithFiles | Recreate | OneCall = StartWay.USUAL,
    prepare: Callable[[], object] = lambda: None,
) -> None:
    """Asks the rule, and starts the server. Raises `StartBlocked` if it must stay down, and the errors of `Service`."""
    check_may_start(ensemble, host, because=because)
    prepare()
    match how:
        case StartWay.USUAL:
            host.service.start()
        case StartWay.AS_BEFORE:
            host.service.start_as_before()
        case WithFiles(files, holder):
            host.new_server.configure_and_start(dict(files), holder)
        case Recreate(instance):
            host.service.recreate(instance, STOP_S)
        case OneCall():
            host.service.start_with(how.acts, stop_s=None)


def start_at_once(ensemble: Ensemble, host: Host, start: Start) -> None:
    """Starts a member in an outage. Hooks that are held run only if the server does not start without them."""
    try:
        start_server(ensemble, host, because=MemberDown(start))
    except NotHealthyError:
        if not host.service.release_hooks():
            raise
        start_server(ensemble, host, because=MemberDown(start))


def check_may_start(ensemble: Ensemble, host: Host, *, because: StartReason) -> None:
    """Raises `StartBlocked` if the rule for this reason forbids the start."""
    if blocker := _ask_rule(ensemble, host, because):
        raise StartBlocked(host.name, blocker)


def _ask_rule(ensemble: Ensemble, host: Host, reason: StartReason) -> Blocker | None:  # noqa: C901, PLR0911, PLR0912 - a case for each reason
    match reason:
        case MemberDown():
            return _member_blocker(ensemble, host, reason)
        case AfterOwnStop(start):
            host.service.run_hook_before_start()
            if reason.survey_holds():
                return _other_voters_blocker(ensemble, host, start)
            return _blocker_by_new_survey(ensemble, start)
        case Recreated(stopped):
            host.service.run_hook_before_start()
            return None if stopped.survey_holds() else _blocker_by_new_survey(ensemble, stopped.start)
        case SecondVoter(start):
            if start.planned.quorums.contains_quorum(start.planned.voters - {start.server.id}):
                return Blocker(Rule.EMPTY_JOINER, "the others are a quorum without it, and may have newer data")
            host.service.run_hook_before_start()
            return _other_voters_blocker(ensemble, host, start)
        case KeptSide(start, split):
            if all(server.name != host.name for server in split.kept.servers):
                return Blocker(Rule.ONE_QUORUM, f"it is not on side {split.keep}, which is kept")
            host.service.run_hook_before_start()
            return _other_voters_blocker(ensemble, host, start)
        case FormerLeader(health, server_id):
            return None if leader_in(health) == server_id else Blocker(Rule.EMPTY_JOINER, "it did not lead")
        case AfterRepair(start, survey):
            blocker = start_blocker(survey, start)
            # no other command may start a server while a repair is unfinished
            return blocker and blocker._replace(next=(ABORT, *blocker.next))
        case AllRepaired(plan, survey):
            return lost_config_blocker(survey, plan.base, plan.hosts)
        case EmptyServer(topology, live, server):
            return proof_blocker(prove_step(topology, live, live, server))
        case Seed(empty, split, seeds, voting):
            of_kept_side = blocker_of_gate(seed_blocker(split, empty.topology, seeds, voting))
            return of_kept_side or _ask_rule(ensemble, host, empty)
        case NewStaticMember(survey):
            disk = survey.disk(host.name)
            return Blocker(Rule.EMPTY_JOINER, "it is not empty") if disk is not None and not is_blank(disk) else None
        case FirstServer(survey):
            leaders = [facts.name for facts in survey.servers if facts.serving and leads(facts)]
            rivals = [name for name in leaders if name != host.name and ensemble.inventory.host(name)]
            return Blocker(Rule.ONE_QUORUM, f"{rivals[0]} leads already") if rivals else None
        case OnlyServer():
            return reason.blocker()
        case _:
            assert_never(reason)


def _member_blocker(ensemble: Ensemble, host: Host, down: MemberDown) -> Blocker | None:
    if down.survey is not None:
        survey = down.survey if down.is_checked else with_checked_data(ensemble, down.survey)
        if blocker := start_blocker(survey, down.start):
            return blocker
    has_hook = host.service.run_hook_before_start()
    return _blocker_by_new_survey(ensemble, down.start) if down.survey is None or has_hook else None


def _blocker_by_new_survey(ensemble: Ensemble, start: Start) -> Blocker | None:
    """Takes a survey, and asks `start_blocker`."""
    return start_blocker(with_checked_data(ensemble, ensemble.survey(clients=False)), start)


def _other_voters_blocker(ensemble: Ensemble, host: Host, start: Start) -> Blocker | None:
    """The rule for a start that can lose no write. It takes a survey only if the server's files may have other voters."""
    if not host.files.may_have_other_voters(start.planned, start.server.id):
        return None
    return members_blocker(ensemble.survey(clients=False), start)
