"""How a change has ended, and how two such ends differ. A disturbed run that exits with 0 must end like an undisturbed one.

An `End` is read from the servers, the hosts and the receivers, and never from zkprov's own records. This module does no
I/O, so that the simulation and the tests on hosts share it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple


@dataclass(frozen=True)
class Started:
    """What a running server was started with.

    `settings`: those of its zoo.cfg. `files`: name → text or digest, of its other files.
    `passwords`: those that it accepts for the super user, or their digests
    """

    release: str
    settings: Mapping[str, str] = field(default_factory=dict)
    files: Mapping[str, str] = field(default_factory=dict)
    flags: tuple[str, ...] = ()
    passwords: frozenset[str] = frozenset()


class Backup(NamedTuple):
    """A complete one."""

    host: str
    has_data: bool


class HookRun(NamedTuple):
    """A hook that has succeeded. `server_runs`: on its host, at that time."""

    hook: str
    host: str
    server_runs: bool


@dataclass(frozen=True)
class End:
    """`members`: host → its line in the running configuration, or only its role. `servers`: those that run, by host.

    `notifications`: what a receiver has got, each without ids and times
    """

    members: Mapping[str, str] = field(default_factory=dict)
    leader: str = ""
    servers: Mapping[str, Started] = field(default_factory=dict)
    backups: tuple[Backup, ...] = ()
    hooks: frozenset[HookRun] = frozenset()
    notifications: tuple[str, ...] = ()


class Aspect(StrEnum):
    MEMBER = "member"
    LEADER = "leader"
    SERVER = "server"
    RELEASE = "release"
    SETTING = "setting"
    FILE = "file"
    FLAGS = "flags"
    PASSWORD = "password"
    BACKUP = "backup"
    HOOK = "hook"
    NOTIFICATION = "notification"


class Difference(NamedTuple):
    """`wanted`: the value of the undisturbed end. `found`: that of the disturbed one. None if an end lacks it."""

    aspect: Aspect
    host: str
    name: str
    wanted: str | None
    found: str | None

    def __str__(self) -> str:
        subject = " ".join(filter(None, (self.aspect, self.name, self.host and f"of {self.host}")))
        if self.found is None:
            return f"{subject} is missing"
        if self.wanted is None:
            return f"{subject} is surplus"
        if "\n" in self.wanted + self.found:
            return f"{subject} has another text"
        return f"{subject} is {self.found}, not {self.wanted}"


Allowed = Mapping[str, Callable[[Difference], bool]]
"""The name of an allowed difference → whether a difference is that one."""


def _is_surplus(aspect: Aspect) -> Callable[[Difference], bool]:
    return lambda difference: difference.aspect is aspect and difference.wanted is None


def _is_written_by_zookeeper(difference: Difference) -> bool:
    """With each configuration, a server writes its dynamic file, and moves these settings into its server line."""
    if difference.aspect is Aspect.SETTING:
        return difference.name in ("dynamicConfigFile", "clientPort", "clientPortAddress", "peerType")
    return difference.aspect is Aspect.FILE and ".dynamic" in difference.name


ALLOWED: Allowed = {
    "the leader": lambda difference: difference.aspect is Aspect.LEADER,
    "the hooks of a hand-over, which only a leader needs": lambda difference: (
        difference.aspect is Aspect.HOOK and "-hand-over" in difference.name
    ),
    "what ZooKeeper writes itself, because the running configuration is compared": _is_written_by_zookeeper,
    "further hooks, as those of an undo": _is_surplus(Aspect.HOOK),
    "further backups": _is_surplus(Aspect.BACKUP),
    "further notifications, as that of a failure": _is_surplus(Aspect.NOTIFICATION),
}

SERVER_RUNS_IN = {
    "before-stop": True,
    "after-stop": False,
    "before-reboot": False,
    "before-start": False,
    "after-start": True,
}
"""The hooks that are meant for one state of their server."""


def differences(undisturbed: End, disturbed: End, allowed: Allowed = ALLOWED) -> list[Difference]:
    """Those that are not allowed. A server that runs in only one of the ends is one difference."""
    both = undisturbed.servers.keys() & disturbed.servers.keys()
    wanted, found = (dict(_facts(end, both)) for end in (undisturbed, disturbed))
    each = (Difference(*key, wanted.get(key), found.get(key)) for key in wanted | found)
    return [one for one in each if one.wanted != one.found and not any(allows(one) for allows in allowed.values())]


def misplaced_hooks(end: End) -> list[HookRun]:
    """The hooks that have succeeded on a host only in the state that they are not meant for."""
    meant = (run._replace(server_runs=SERVER_RUNS_IN.get(run.hook, run.server_runs)) for run in sorted(end.hooks))
    return [run._replace(server_runs=not run.server_runs) for run in meant if run not in end.hooks]


_Fact = tuple[tuple[Aspect, str, str], str]


def _facts(end: End, in_detail: set[str]) -> Iterator[_Fact]:
    """`in_detail`: the hosts whose servers are described."""
    yield (Aspect.LEADER, "", ""), end.leader
    for host, line in end.members.items():
        yield (Aspect.MEMBER, host, ""), line
    for host, started in end.servers.items():
        yield (Aspect.SERVER, host, ""), ""
        if host in in_detail:
            yield from _facts_of_server(host, started)
    # a run takes the data from any member that is in sync
    of_data = (("", "with data") for backup in end.backups if backup.has_data)
    for (host, name), count in Counter([*((backup.host, "") for backup in end.backups), *of_data]).items():
        for number in range(1, count + 1):
            yield (Aspect.BACKUP, host, f"#{number} {name}".strip()), ""
    for hook, host, server_runs in sorted(end.hooks):
        yield (Aspect.HOOK, host, f"{hook} beside the {'running' if server_runs else 'stopped'} server"), ""
    for text in end.notifications:
        yield (Aspect.NOTIFICATION, "", text), ""


def _facts_of_server(host: str, started: Started) -> Iterator[_Fact]:
    yield (Aspect.RELEASE, host, ""), started.release
    yield (Aspect.FLAGS, host, ""), " ".join(started.flags)
    for key, value in started.settings.items():
        yield (Aspect.SETTING, host, key), value
    for name, text in started.files.items():
        yield (Aspect.FILE, host, name), text
    for password in sorted(started.passwords):
        yield (Aspect.PASSWORD, host, password), ""
