"""Surveys many ensembles at once on one event loop, and then judges each."""

from __future__ import annotations

import asyncio
import gc
import time
from collections.abc import Sequence

import msgspec

from zkprov.checks.gates.leaders import deposed_limit_s
from zkprov.checks.health import Health
from zkprov.connect.dial import MAX_SOCKETS, sockets_at_once
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveyor import MembersReader, should_ask_again
from zkprov.ensemble.surveys.watch import AGAIN_S, Watcher
from zkprov.inventory.fleet import FleetEnsemble
from zkprov.model.errors import BadInput, ZkprovError
from zkprov.model.host.start_facts import UNCHANGED
from zkprov.model.survey.facts import Survey
from zkprov.observe.sessions import Loop
from zkprov.observe.survey import SurveyRequest, take_surveys
from zkprov.system.tasks import THREADS, at_once
from zkprov.system.waiting import Deadline

SOCKETS_EACH = 4
"""Sockets for one server: a session, a connection to its AdminServer, and two questions."""
MEASURED_AT_ONCE = 8
"""Ensembles whose latent faults are measured at the same time. Each needs several threads for each server."""


class JudgedEnsemble(msgspec.Struct, frozen=True):
    """One ensemble with its health, or the error that prevented a survey."""

    name: str
    health: Health | None = None
    error: ZkprovError | None = None


class _WatchedEnsemble:
    def __init__(self, name: str, ensemble: Ensemble) -> None:
        self.name = name
        self.ensemble = ensemble
        self.watcher = Watcher(ensemble, clients=False)
        self.health: Health | None = None
        self.surveys_taken: list[Survey] = []
        self._deadline: Deadline | None = None
        """Until then, a second leader may not have noticed yet that it was deposed."""

    def add_readiness(self) -> None:
        if self.health is not None:
            changes = {facts.name: UNCHANGED for facts in self.health.topology.members}
            self.health = self.watcher.with_readiness(self.health, changes)
            self.health = self.watcher.with_passwords(self.health)

    def is_settled(self, health: Health) -> bool:
        """Whether another survey would show nothing new."""
        if self._deadline is None:
            self._deadline = Deadline(deposed_limit_s(health.topology.survey) + 2 * AGAIN_S)
        return not self.watcher.doubts(health) or self._deadline.is_over


def survey_fleet(
    ensembles: Sequence[FleetEnsemble],
    timeout_s: float = 3.0,
    *,
    readiness: bool = False,
    read_last_members: MembersReader | None = None,
) -> tuple[JudgedEnsemble, ...]:
    """Survey all ensembles: at once, or in groups if this machine's limit on open files requires that.

    `readiness`: whether to measure the latent faults too
    """
    sockets = sockets_at_once(MAX_SOCKETS + SOCKETS_EACH * _count_servers(ensembles))
    judged: list[JudgedEnsemble] = []
    for wave in waves(ensembles, sockets):
        judged += _survey_together(wave, timeout_s, read_last_members, readiness=readiness)
    return tuple(judged)


def waves(ensembles: Sequence[FleetEnsemble], sockets: int) -> list[list[FleetEnsemble]]:
    """The ensembles in groups that are surveyed together, in the given order. Each group has at least one."""
    groups: list[list[FleetEnsemble]] = [[]]
    for ensemble in ensembles:
        needed = SOCKETS_EACH * _count_servers([*groups[-1], ensemble])
        if groups[-1] and needed > sockets:
            groups.append([])
        groups[-1].append(ensemble)
    return groups


def _count_servers(ensembles: Sequence[FleetEnsemble]) -> int:
    return sum(len(ensemble.inventory.hosts) for ensemble in ensembles if ensemble.inventory)


def _survey_together(
    ensembles: Sequence[FleetEnsemble], timeout_s: float, read_last_members: MembersReader | None, *, readiness: bool
) -> tuple[JudgedEnsemble, ...]:
    """Survey and judge the ensembles. A survey is repeated as long as it is unclear whether there is a second leader.

    An ensemble that cannot be surveyed, for example because of its certificates, has its error in the result.
    """
    servers = _count_servers(ensembles)
    loop = Loop(servers + 1)
    by_name: dict[str, _WatchedEnsemble] = {}
    errors: dict[str, ZkprovError] = {
        ensemble.name: ensemble.error for ensemble in ensembles if ensemble.error is not None
    }
    gc.disable()  # with 10,000 open requests, garbage collection would take half of the time
    try:
        for ensemble in ensembles:
            if ensemble.inventory is None:
                continue
            try:
                opened = Ensemble(ensemble.inventory, timeout_s=timeout_s, loop=loop)
                opened.surveys.read_last_members = read_last_members
                by_name[ensemble.name] = _WatchedEnsemble(ensemble.name, opened)
            except BadInput as error:
                errors[ensemble.name] = error
        pending = list(by_name.values())
        while pending:
            pending = _survey_once(pending, loop, timeout_s, errors)
        if readiness:
            at_once(THREADS, _WatchedEnsemble.add_readiness, list(by_name.values()), most=MEASURED_AT_ONCE)
    finally:
        gc.enable()
        loop.close(_end_sessions(list(by_name.values())))
        for watched in by_name.values():
            watched.ensemble.close()

    healths = {name: watched.health for name, watched in by_name.items()}
    names = [ensemble.name for ensemble in ensembles]
    return tuple(JudgedEnsemble(name, healths.get(name), errors.get(name)) for name in names)


def _survey_once(
    pending: Sequence[_WatchedEnsemble], loop: Loop, timeout_s: float, errors: dict[str, ZkprovError]
) -> list[_WatchedEnsemble]:
    """Survey each ensemble once. Returns those that need another survey.

    Judging begins after all have answered, because it would delay the answers.
    """
    surveys = take_surveys([_request(watched.ensemble) for watched in pending], loop, timeout_s=timeout_s)
    now: list[_WatchedEnsemble] = []
    later: list[_WatchedEnsemble] = []
    for watched, answers in zip(pending, surveys, strict=True):
        survey = watched.ensemble.surveys.targets.identify(answers)
        watched.surveys_taken.append(survey)
        if not watched.ensemble.surveys.accept(survey) or should_ask_again(watched.surveys_taken):
            now.append(watched)
            continue
        try:
            watched.health = watched.watcher.judge(watched.ensemble.surveys.with_last_members(survey))
        except Exception as error:  # an internal error about one ensemble must not hide the others
            errors[watched.name] = ZkprovError(f"internal error of zkprov: {type(error).__name__}: {error}")
            continue
        if not watched.is_settled(watched.health):
            later.append(watched)
    if later and not now:
        time.sleep(AGAIN_S)
    return now + later


async def _end_sessions(ensembles: Sequence[_WatchedEnsemble]) -> None:
    await asyncio.gather(*(watched.ensemble.sessions.end_all() for watched in ensembles))


def _request(ensemble: Ensemble) -> SurveyRequest:
    return SurveyRequest(ensemble.surveys.questions(clients=False), ensemble.sessions)
