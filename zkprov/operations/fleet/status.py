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
from zkprov.ensemble.surveys.watch import AGAIN_S, Watcher
from zkprov.inventory.fleet import FleetEnsemble
from zkprov.model.errors import BadInput, ZkprovError
from zkprov.observe.sessions import Loop
from zkprov.observe.survey import SurveyRequest, take_surveys

SOCKETS_EACH = 4
"""Sockets for one server: a session, a connection to its AdminServer, and two questions."""


class JudgedEnsemble(msgspec.Struct, frozen=True):
    """One ensemble with its health, or the error that prevented a survey."""

    name: str
    health: Health | None = None
    wrong: ZkprovError | None = None


class _WatchedEnsemble:
    def __init__(self, name: str, ensemble: Ensemble) -> None:
        self.name = name
        self.ensemble = ensemble
        self.watcher = Watcher(ensemble, clients=False)
        self.health: Health | None = None
        self.until = 0.0
        """Until this monotonic time, a second leader may not have noticed yet that it was deposed."""

    def settled(self) -> bool:
        """Whether another survey would show nothing new."""
        assert self.health is not None  # noqa: S101 — it was judged just now
        if not self.until:
            self.until = time.monotonic() + deposed_limit_s(self.health.topology.survey) + 2 * AGAIN_S
        return not self.watcher.doubts(self.health) or time.monotonic() > self.until


def look_at(ensembles: Sequence[FleetEnsemble], timeout_s: float = 3.0) -> tuple[JudgedEnsemble, ...]:
    """Survey all ensembles: at once, or in groups if this machine's limit on open files requires that."""
    seen: list[JudgedEnsemble] = []
    for wave in waves(ensembles, sockets_at_once(MAX_SOCKETS + SOCKETS_EACH * _servers(ensembles))):
        seen += _look_at(wave, timeout_s)
    return tuple(seen)


def waves(ensembles: Sequence[FleetEnsemble], sockets: int) -> list[list[FleetEnsemble]]:
    """The ensembles in groups that are surveyed together, in the given order. Each group has at least one."""
    found: list[list[FleetEnsemble]] = [[]]
    for ensemble in ensembles:
        if found[-1] and SOCKETS_EACH * (_servers(found[-1]) + _servers([ensemble])) > sockets:
            found.append([])
        found[-1].append(ensemble)
    return found


def _servers(ensembles: Sequence[FleetEnsemble]) -> int:
    return sum(len(e.inventory.hosts) for e in ensembles if e.inventory)


def _look_at(ensembles: Sequence[FleetEnsemble], timeout_s: float) -> tuple[JudgedEnsemble, ...]:
    """Survey and judge the ensembles. A survey is repeated as long as it is unclear whether there is a second leader.

    An ensemble that cannot be surveyed, for example because of its certificates, has its error in the result.
    """
    servers = _servers(ensembles)
    loop = Loop(servers + 1)
    looks: dict[str, _WatchedEnsemble] = {}
    wrong: dict[str, ZkprovError] = {e.name: e.wrong for e in ensembles if e.wrong is not None}
    gc.disable()  # with 10,000 open requests, garbage collection would take half of the time
    try:
        for ensemble in ensembles:
            if ensemble.inventory is not None:
                try:
                    looks[ensemble.name] = _WatchedEnsemble(
                        ensemble.name, Ensemble(ensemble.inventory, timeout_s=timeout_s, loop=loop)
                    )
                except BadInput as bad:
                    wrong[ensemble.name] = bad
        pending = list(looks.values())
        while pending:
            pending = _round(pending, loop, timeout_s, wrong)
    finally:
        gc.enable()
        loop.close(_end(list(looks.values())))
        for look in looks.values():
            look.ensemble.close()
    seen = {name: look.health for name, look in looks.items()}
    return tuple(JudgedEnsemble(e.name, seen.get(e.name), wrong.get(e.name)) for e in ensembles)


def _round(
    pending: Sequence[_WatchedEnsemble], loop: Loop, timeout_s: float, wrong: dict[str, ZkprovError]
) -> list[_WatchedEnsemble]:
    """Survey each ensemble once. Returns those that need another survey.

    Judging begins after all have answered, because it would delay the answers.
    """
    surveys = take_surveys([_request(look.ensemble) for look in pending], loop, timeout_s=timeout_s)
    at_once: list[_WatchedEnsemble] = []
    later: list[_WatchedEnsemble] = []
    for look, survey in zip(pending, surveys, strict=True):
        if not look.ensemble.surveys.accept(survey):
            at_once.append(look)
            continue
        try:
            look.health = look.watcher.judge(survey)
        except Exception as failed:  # an internal error about one ensemble must not hide the others
            wrong[look.name] = ZkprovError(f"internal error of zkprov: {type(failed).__name__}: {failed}")
            continue
        if not look.settled():
            later.append(look)
    if later and not at_once:
        time.sleep(AGAIN_S)
    return at_once + later


async def _end(looks: Sequence[_WatchedEnsemble]) -> None:
    await asyncio.gather(*(look.ensemble.sessions.end_all() for look in looks))


def _request(ensemble: Ensemble) -> SurveyRequest:
    return SurveyRequest(sessions=ensemble.sessions, **ensemble.surveys.questions(clients=False)._asdict())
