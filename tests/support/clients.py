"""Fake readings of the clients."""

from __future__ import annotations

from zkprov.model.inventory.dependents import PRESETS, Dependent, DependentState, Watch
from zkprov.model.survey.client_look import ClientSurvey, Connected
from zkprov.observe.dependents import addresses_in


def system(preset: str, watch: Watch = Watch.DETECTED, **more) -> Dependent:
    return Dependent(preset, PRESETS[preset], watch=watch, **more)


def state(members=None, single=None, *, folders=(), vacant=(), **more) -> DependentState:
    """`members`, `single`: path → session."""
    members = members or {}
    return DependentState(
        members={path: addresses_in(path, b"") for path in members},
        registered={path: (session, 1, 1) for path, session in members.items()},
        single=single or {},
        folders=frozenset(folders),
        vacant=frozenset(vacant),
        **more,
    )


def look(servers: dict[int, str], *systems, expired: int | None = 0, hosts=None, **more) -> ClientSurvey:
    """`servers`: session → its server. Each session comes from its own host, unless `hosts` names one. zk1 leads."""
    sessions = {s: Connected(server, (hosts or {}).get(s, f"10.0.0.{s}"), 18.0) for s, server in servers.items()}
    counters = {} if expired is None else {"zk1": expired}
    return ClientSurvey(sessions, systems=systems, expired=counters, leader="zk1", **more)
