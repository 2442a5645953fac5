"""Compares how servers run. The plan, the run and `check` all ask `weigh`.

Every trait matters unless a rule here says otherwise, so a setting that zkprov does not know is compared too.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import IntEnum

from zkprov.checks.cluster.profiles import Profile
from zkprov.model.config.jvm_flags import is_guarding
from zkprov.model.config.system_properties import may_differ, meaning
from zkprov.model.disclosure import HIDDEN
from zkprov.model.survey.listening import ADMIN, CLIENT, PORTS, SECURE
from zkprov.model.survey.traits import FURTHER_PORTS, HEAP, OPEN, RELEASE, SETTINGS, Reach, by_tick, public_text_of

DECIDE_ON_DATA = ("jute.maxbuffer", "zookeeper.extendedTypesEnabled")
"""A voter with another value fails at znodes that the leader accepts."""
EQUAL = ("tickTime", "initLimit", "syncLimit", "localSessionsEnabled")
"""The settings that should be the same on all servers, whatever the inventory says."""
LEAST_SHARE_OF_HEAP = 0.9
"""Hosts of one size differ a little in their memory, and so in a heap that is a part of it."""
HAS_ORDER = (HEAP, FURTHER_PORTS, *PORTS)
"""A server may differ in these from one member in a way that matters, and from another one not."""
_DECIDED_BY_LEADER = re.compile(
    r"zookeeper\.(emulate353TTLNodes|(digest|multiAddress)\.enabled|DigestAuthenticationProvider\..+"
    r"|snapshot\.compression\.method)"
)


class Weight(IntEnum):
    NONE = 0
    MINOR = 1
    """It changes only how fast the server is, or how it is watched."""
    MATTERS = 2
    """To clients, to safety or to security."""


def is_property(name: str) -> bool:
    return not (name.startswith("-") or name in (*SETTINGS, *HAS_ORDER, RELEASE))


def cannot_be_asked(name: str) -> bool:
    """Whether servers that differ in this do not keep the same data, or give the same rights."""
    return name in (*DECIDE_ON_DATA, RELEASE) or _DECIDED_BY_LEADER.fullmatch(name) is not None


def is_known(name: str, server: Profile) -> bool:
    """Whether the server has this trait, or is known to lack it."""
    may_lack = name.startswith("-") or is_property(name)
    return name in server.traits or (may_lack and not server.unseen)


def weigh(name: str, own: Profile, model: Profile) -> Weight:
    """How much `own` differs from `model` in one trait, which must be known of both."""
    if is_same(name, own, model):
        return Weight.NONE
    mine, theirs = own.traits.get(name, ""), model.traits.get(name, "")
    if name == HEAP:
        return Weight.MATTERS if int(mine) < int(theirs) else Weight.MINOR
    if name == FURTHER_PORTS:
        return Weight.MATTERS if len(mine.split()) > len(theirs.split()) else Weight.MINOR
    if name in PORTS:
        return _weigh_port(name, Reach(mine), Reach(theirs))
    if name.startswith("-"):
        return Weight.MATTERS if is_guarding(f"{name}=") else Weight.MINOR
    follows_tick = mine and (mine, theirs) == (by_tick(name, own.traits), by_tick(name, model.traits))
    return Weight.NONE if follows_tick or may_differ(name) else Weight.MATTERS


def _weigh_port(key: str, mine: Reach, theirs: Reach) -> Weight:
    """It matters if other hosts reach a port that they should not reach, or if clients do not reach theirs.

    So does a closed AdminServer: if another program has that port, ZooKeeper runs without it.
    """
    if mine is Reach.CLOSED and key == ADMIN:
        return Weight.MATTERS
    if mine.width > theirs.width:
        return Weight.NONE if mine is Reach.LOOPBACK else Weight.MATTERS
    if theirs is Reach.LOOPBACK:
        return Weight.NONE
    return Weight.MATTERS if key in (CLIENT, SECURE) and mine is not Reach.ONE else Weight.MINOR


def is_same(name: str, one: Profile, other: Profile) -> bool:
    """A hidden value is the same as every other that is set. Servers on one host need other numbers for their ports."""
    first, second = one.traits.get(name), other.traits.get(name)
    if name == HEAP and first and second:
        smaller, larger = sorted((int(first), int(second)))
        return smaller >= LEAST_SHARE_OF_HEAP * larger
    if name == FURTHER_PORTS:
        return len((first or "").split()) == len((second or "").split())
    meanings = {meaning(name, first, one.release), meaning(name, second, other.release)}
    return None not in (first, second) if HIDDEN in meanings else len(meanings) == 1


def is_asked(name: str, own: Profile, model: Profile, asked: Mapping[str, str]) -> bool:
    """Whether the inventory names what the server has. `asked`: see `asked_by`."""
    if name not in asked:
        return False
    if name == FURTHER_PORTS:
        return set(own.traits[name].split(", ")) <= {*asked[name].split(", "), *model.traits[name].split(", ")}
    if name in PORTS and asked[name] == OPEN:
        # the TLS mode decides on the plain port, and a plan that opens it needs --accept
        return model.traits[name] == Reach.CLOSED or (name == CLIENT and model.traits[name] == Reach.LOOPBACK)
    return is_same(name, own, Profile(asked, own.release))


def agreeing(name: str, servers: Mapping[str, Profile]) -> list[list[str]]:
    """The servers of which this trait is known, in groups that have it alike."""
    groups: list[list[str]] = []
    for server, profile in servers.items():
        if not is_known(name, profile):
            continue
        if group := next((group for group in groups if is_same(name, servers[group[0]], profile)), None):
            group.append(server)
        else:
            groups.append([server])
    return groups


def shared_by(voters: Mapping[str, Profile]) -> dict[str, str]:
    """The system properties in which the voters agree."""
    values = {name: value for voter in voters.values() for name, value in voter.traits.items() if is_property(name)}
    return {name: values[name] for name in sorted(values) if len(agreeing(name, voters)) == 1}


def shown(name: str, server: Profile) -> str:
    """The server's value, for a message. A heap is written as `zkprov_heap` takes it."""
    text = server.traits.get(name)
    if text is None:
        return "not set"
    return f"{int(text) >> 20}m" if name == HEAP else public_text_of(name, text) or "none"
