"""Whether a server starts with its configuration files, and if not, why.

Source: `QuorumPeerConfig` of each release line from 3.5 to 3.10, and `QuorumPeer.start`. Not known here: whether names resolve, whether
ports are free, and which classes of other vendors are installed.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import format_ids
from zkprov.model.cluster.server import WILDCARDS, ClientAddress, printed
from zkprov.model.config.zoo_cfg import BOOLEANS, INTEGERS, LONGS, POINTER, ZooCfg
from zkprov.model.disclosure import public_value
from zkprov.model.release.release import Release
from zkprov.model.security.sasl import ENABLED, LEARNER, SERVER

OLDEST = Release(3, 5, 0)
R36, R37, R39, R310 = (Release(3, minor, 0) for minor in (6, 7, 9, 10))
MISSING = " is missing"
LIST = ""
"""Place of a problem that is about the members. All other problems name a setting."""
CHECKED_BEFORE_37 = frozenset({"standaloneEnabled", "reconfigEnabled"})
"""Before 3.7, ZooKeeper checks only these booleans.

Any other one is false unless it says `true`.
"""
SINCE_36 = frozenset(
    {
        "observerMasterPort",
        "clientPortListenBacklog",
        "connectToLearnerMasterLimit",
        "multiAddress.reachabilityCheckTimeoutMs",
    }
)
PURGE = "autopurge.purgeInterval"
METRICS = "metricsProvider.className"
OWN_METRICS = frozenset(
    f"org.apache.zookeeper.metrics.{x}"
    for x in ("impl.DefaultMetricsProvider", "impl.NullMetricsProvider", "prometheus.PrometheusMetricsProvider")
)


class StartProblem(msgspec.Struct, frozen=True):
    """Why a server does not start.

    `place`: file:line
    `since`: the first release that refuses it
    `before`: the first later release that accepts it
    """

    place: str
    reason: str
    since: Release = OLDEST
    before: Release | None = None

    def stops(self, release: Release | None) -> bool:
        """Whether a server with `release` does not start.

        If the release is unknown (None), only what every release refuses counts.
        """
        if release is None:
            return self.since == OLDEST and self.before is None
        return self.since <= max(release, OLDEST) and (self.before is None or release < self.before)

    def __str__(self) -> str:
        first = f" ({self.since.major}.{self.since.minor} and newer)" if self.since > OLDEST else ""
        last = f" (before {self.before.major}.{self.before.minor})" if self.before else ""
        return f"{self.place}: {self.reason}{first}{last}"


def start_problems(
    cfg: ZooCfg,
    members: Members | None,
    my_id: int | None,
    flags: Mapping[str, str] | None = None,
    *,
    partial: bool = False,
) -> tuple[StartProblem, ...]:
    """All reasons why a server with these files does not start; empty if it starts.

    `members`: the configuration in zoo.cfg or in its dynamic file; None if it could not be read,
        and is not checked
    `my_id`: None without a myid file
    `flags`: settings that the server gets as `-Dzookeeper.…`
    `partial`: whether only some files or lines were copied; what is missing is then no problem
    """
    settings = cfg.settings
    found = [*_values(settings), *_combinations(settings, {**(flags or {}), **settings})]
    if members is not None:
        found += _with_list(settings, members, my_id)
    list_line = cfg.list_line or cfg.line_of(POINTER)
    return tuple(
        msgspec.structs.replace(x, place=f"{cfg.place}:{(cfg.line_of(x.place) if x.place else list_line) or 1}")
        for x in found
        if not (partial and x.reason.endswith(MISSING))
    )


def integer(text: str, bits: int = 32) -> int | None:
    """A number as `Integer.parseInt` reads it, or `Long.parseLong` for 64 `bits`; None for what these refuse."""
    if not re.fullmatch(r"[+-]?\d{1,40}", text):
        return None
    number = int(text)
    return number if -(2 ** (bits - 1)) <= number < 2 ** (bits - 1) else None


def _wrapped(number: int) -> int:
    """A sum or product as Java's `int` has it after an overflow."""
    return (number + 2**31) % 2**32 - 2**31


def _values(settings: Mapping[str, str]) -> Iterator[StartProblem]:
    """Settings with a value that ZooKeeper cannot read.

    In these functions, `place` is the setting. `start_problems` replaces it by file and line.
    """
    if (kind := settings.get("peerType", "participant")).lower() not in ("observer", "participant"):
        yield StartProblem("peerType", f"peerType must be participant or observer, not {_value_text('peerType', kind)}")
    metrics = settings.get(METRICS, "of another vendor")
    if metrics not in OWN_METRICS and (not metrics or metrics.startswith("org.apache.zookeeper.")):
        yield StartProblem(METRICS, f"ZooKeeper has no metrics class {_value_text(METRICS, metrics)}", R36)
    for key, value in settings.items():
        if key in BOOLEANS and value.lower() not in ("true", "false"):
            since = OLDEST if key in CHECKED_BEFORE_37 else R37
            yield StartProblem(key, f"{key} must be true or false, not {_value_text(key, value)}", since)
        elif key not in INTEGERS:
            continue
        elif (number := integer(value, 64 if key in LONGS else 32)) is None:
            before = R310 if key == PURGE and re.fullmatch(r"[+-]?\d+(ms|MS|[smhdSMHD])", value) else None
            comment = "; a comment needs its own line" if re.search("#|//", value) else ""
            what = "a smaller number" if re.fullmatch(r"[+-]?\d+", value) else "a number"
            since = R36 if key in SINCE_36 else OLDEST
            yield StartProblem(key, f"{key} must be {what}, not {_value_text(key, value)}{comment}", since, before)
        elif key in ("clientPort", "secureClientPort") and not 0 <= number < 65536:
            yield StartProblem(key, f"{key} is not a port: {value}")
        elif key == "electionAlg" and number != 3:
            yield StartProblem(key, "electionAlg must be 3", R36)


def _value_text(key: str, value: str) -> str:
    """The value for a message, without secrets."""
    return repr(public_value(key, value))


def _combinations(settings: Mapping[str, str], properties: Mapping[str, str]) -> Iterator[StartProblem]:
    """Settings that are missing or contradict each other.

    `properties`: the settings, with those from the command line.
    """
    on = {key: settings.get(key, "").lower() == "true" for key in (ENABLED, SERVER, LEARNER)}
    for needed, by in ((ENABLED, SERVER), (ENABLED, LEARNER), (LEARNER, SERVER)):
        if on[by] and not on[needed]:
            yield StartProblem(by, f"{by} needs {needed}=true")
    if "dataDir" not in settings:
        yield StartProblem("dataDir", f"dataDir{MISSING}")
    for key in ("clientPort", "secureClientPort"):
        if f"{key}Address" in settings and key not in settings:
            yield StartProblem(f"{key}Address", f"{key}Address is set, but {key} is not")
        elif f"{key}Address" in settings and integer(settings[key]) == 0:
            yield StartProblem(f"{key}Address", f"{key}Address is set, but {key} is 0", before=R39)
    scheme = properties.get("ssl.authProvider", "x509")
    if "secureClientPort" in settings and scheme != "x509" and f"authProvider.{scheme}" not in properties:
        yield StartProblem("ssl.authProvider", f"ssl.authProvider is {scheme}, but authProvider.{scheme} is not set")
    tick = integer(settings.get("tickTime", "3000"))
    if tick == 0:
        yield StartProblem("tickTime", "tickTime must not be 0")
    least, most = (integer(settings.get(f"{x}SessionTimeout", "-1")) for x in ("min", "max"))
    if tick and least is not None and most is not None:
        least, most = (_wrapped(tick * ticks) if x == -1 else x for x, ticks in ((least, 2), (most, 20)))
        if least > most:
            key = next((k for k in ("minSessionTimeout", "maxSessionTimeout") if k in settings), "tickTime")
            yield StartProblem(key, f"the minimum session timeout ({least} ms) is longer than the maximum ({most} ms)")


def _with_list(settings: Mapping[str, str], members: Members, my_id: int | None) -> Iterator[StartProblem]:
    """Settings and myid that do not fit the configuration."""
    for server in members.servers:
        if server.secure is not None:
            yield StartProblem(LIST, f"server.{server.id} has a secure client port", before=R310)
        if len(server.addresses) > 1:
            yield StartProblem(LIST, f"server.{server.id} has several addresses", before=R36)
    alone = settings.get("standaloneEnabled", "true").lower() != "false"
    if not members.voters and not alone:
        yield StartProblem(
            "standaloneEnabled", "standaloneEnabled is false, but there is no server line of a participant"
        )
    if len(members.voters) == 1 and members.observers and alone:
        yield StartProblem(LIST, "one participant and observers need standaloneEnabled=false")
    own = members.get(my_id) if my_id is not None else None
    if own is not None and own.client is not None:
        yield from _port(settings, "clientPort", own.client, f"server.{own.id}")
    if own is not None and own.secure is not None:
        yield from _port(settings, "secureClientPort", own.secure, f"server.{own.id}")
    if len(members.voters) < 2 and alone:
        return
    for key in ("initLimit", "syncLimit"):
        if key not in settings:
            yield StartProblem(key, f"{key}{MISSING}")
        elif integer(settings[key]) == 0:
            yield StartProblem(key, f"{key} must not be 0")
    if my_id is None:
        yield StartProblem(LIST, f"the file myid{MISSING}")
    elif own is None:
        yield StartProblem(LIST, f"myid is {my_id}, but the server lines are for {format_ids(members.ids)}")


def _port(settings: Mapping[str, str], key: str, by_list: ClientAddress, line: str) -> Iterator[StartProblem]:
    """A client port in zoo.cfg (`key`) that differs from the one in the server's own line."""
    port, host = integer(settings.get(key, "")), settings.get(f"{key}Address", "0.0.0.0")  # noqa: S104 — compared
    since = R310 if key == "secureClientPort" else OLDEST
    if port is not None and port != by_list.port:
        # up to 3.8, port 0 means no port
        problem = f"{key} is {port}, but {line} has {by_list.port}"
        yield StartProblem(key, problem, since if port else max(since, R39))
    elif port and _differ(host, by_list.host or "0.0.0.0"):  # noqa: S104 — compared
        yield StartProblem(f"{key}Address", f"{key}Address is {host}, but {line} has {by_list}", since)


def _differ(host: str, by_list: str) -> bool:
    """Whether ZooKeeper certainly sees two different addresses.

    A wildcard in zoo.cfg matches any address. Names are not resolved.
    """
    if host in WILDCARDS or host == by_list:
        return False
    known = [_literal(x) for x in (host, by_list)]
    return by_list in WILDCARDS or (all(known) and known[0] != known[1])


def _literal(host: str) -> str:
    """The IP address that `host` is; empty for a name."""
    host = "127.0.0.1" if host in ("", "localhost") else host
    return printed(host) if ":" in host or re.fullmatch(r"[0-9.]+", host) else ""
