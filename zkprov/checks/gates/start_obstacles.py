"""Judges what would start on a host: Java, the release, the ports, and what the host itself has reported."""

from __future__ import annotations

import ipaddress
from collections.abc import Collection, Iterator, Sequence

import msgspec

from zkprov.checks.cluster.server_reports import reported_release
from zkprov.checks.cluster.topology import Topology
from zkprov.model.cluster.server import WILDCARDS
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.start_facts import Listener, Obstacle, StartFacts, StartPart
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import Fact

OLDEST_JAVA = 8
"""A Java without a file `release` is assumed to be at least this one."""
REMEDIES = {
    StartPart.STARTER: "zkprov discover  writes the commands that start and stop only the server",
    StartPart.MASKED: "unmask the unit with systemctl unmask",
    StartPart.FILES: "restore what is missing, or correct the server's unit or start command",
    StartPart.JAVA: "install a suitable Java, or correct its path (unit, JAVA_HOME, zkprov_java)",
    StartPart.JARS: "install the jars again, or correct the classpath or the link `current`",
    StartPart.RELEASE: "undo the change of the unit, the classpath or the link `current`",
    StartPart.PORT: "stop that program; on the host, ss -ltnp shows its name",
    StartPart.DATA: "correct the owner and the mode of these files",
}
REPAIRED_BY_ADOPT = frozenset({StartPart.JAVA, StartPart.FILES, StartPart.JARS, StartPart.RELEASE})
ADOPT = "zkprov adopt  writes its drop-in for the unit again"


class StartVerdict(msgspec.Struct, frozen=True):
    """Whether a server would start as expected.

    `unknown`: what could not be determined, each with its reason
    `starting`, `expected`: the releases that may start, and those that should; empty if unknown
    """

    obstacles: tuple[Obstacle, ...] = ()
    unknown: tuple[str, ...] = ()
    outdated_drop_in: bool = False
    starting: frozenset[Release] = frozenset()
    expected: frozenset[Release] = frozenset()

    def without(self, *parts: StartPart) -> StartVerdict:
        return msgspec.structs.replace(self, obstacles=tuple(x for x in self.obstacles if x.part not in parts))

    @property
    def lines(self) -> tuple[str, ...]:
        """A sentence for each obstacle, to follow the server's name."""
        return tuple(map(sentence_of, self.obstacles))

    @property
    def remedies(self) -> tuple[str, ...]:
        parts = dict.fromkeys(x.part for x in self.obstacles)
        adopt = (ADOPT,) if self.outdated_drop_in and not REPAIRED_BY_ADOPT.isdisjoint(parts) else ()
        return (*adopt, *(REMEDIES[part] for part in parts))


def sentence_of(obstacle: Obstacle) -> str:
    match obstacle.part:
        case StartPart.RELEASE:
            return f"would start another release: {obstacle.text}"
        case StartPart.STARTER:
            return f"cannot be restarted by zkprov: {obstacle.text}"
        case _:
            return f"would not start again: {obstacle.text}"


def judge_start(
    topology: Topology,
    name: str,
    start: Fact[StartFacts],
    release: Release | None = None,
    former: Release | None = None,
) -> StartVerdict:
    """Judge the next start of the server `name`.

    It must start with `release`, or else with the release that it runs. If it is down, that is `former`, or else the
    release of any member.
    """
    found = start.value
    if found is None:
        return StartVerdict(unknown=(start.detail or str(start),))
    facts = topology.survey.by_name(name)
    running = reported_release(facts) if facts else None
    of_members = {r for member in topology.members if (r := reported_release(member))}
    expected = {own} if (own := release or running or former) else of_members
    starting = _starting_releases(found, running)
    obstacles = [*found.obstacles, *_other_release(found, starting, expected)]
    unknown = list(found.unknown)
    if found.jars and not starting:
        unknown.append(f"the name of {found.jars[0].path} has no release")

    newest = max([release] if release else starting or expected, default=None)
    if found.java and newest is not None:
        if 0 < found.java_major < newest.java:
            text = f"{found.java} is Java {found.java_major}, and ZooKeeper {newest} needs Java {newest.java}"
            obstacles.append(Obstacle(StartPart.JAVA, text))
        elif not found.java_major and newest.java > OLDEST_JAVA:
            unknown.append(f"the version of {found.java} is not in a file `release`")

    disk = facts.disk.value if facts else None
    if disk is not None and any(listener.own for listener in found.listeners):
        obstacles += _taken_ports(disk, found.listeners)
    elif facts is not None and facts.serving:
        unknown.append("the sockets of the server's process cannot be seen")
    return StartVerdict(
        tuple(obstacles), tuple(unknown), found.outdated_drop_in, frozenset(starting), frozenset(expected)
    )


def _starting_releases(found: StartFacts, running: Release | None) -> set[Release]:
    """The releases that may start. What a server reports about its own jar counts more than the jar's name."""
    if found.same_jar and running is not None:
        return {running}
    return {release for jar in found.jars if (release := Release.read(jar.release))}


def _other_release(found: StartFacts, starting: Collection[Release], expected: Collection[Release]) -> list[Obstacle]:
    others = [jar for jar in found.jars if (r := Release.read(jar.release)) in starting and r not in expected]
    if not others or not expected:
        return []
    wanted = " or ".join(map(str, sorted(expected)))
    return [Obstacle(StartPart.RELEASE, f"{others[0].release} instead of {wanted} ({others[0].path})")]


def _taken_ports(disk: Disk, listeners: Sequence[Listener]) -> Iterator[Obstacle]:
    own = [listener for listener in listeners if listener.own]
    for purpose, host, port in dict.fromkeys(_places(disk)):
        if any(listener.port == port for listener in own):
            continue
        # the server's other sockets show to which addresses a name leads
        addresses = {host} if _is_address(host) else {listener.address for listener in own} - WILDCARDS
        for other in (listener for listener in listeners if listener.port == port):
            if host in WILDCARDS or other.address in WILDCARDS or other.address in addresses:
                yield Obstacle(StartPart.PORT, f"another program listens at its {purpose} port {port}")
                break


def _places(disk: Disk) -> Iterator[tuple[str, str, int]]:
    """The purpose, the host and the port of each socket that the server opens, by its files."""
    settings = disk.effective
    everywhere = "::"
    line = disk.acting.members.get(disk.my_id) if disk.acting and disk.my_id is not None else None
    if line is not None:
        on_all = settings.get("quorumListenOnAllIPs", "").lower() == "true"
        for address in line.addresses:
            yield "quorum", everywhere if on_all else address.host, address.quorum_port
            yield "election", everywhere if on_all else address.host, address.election_port
        for client in filter(None, (line.client, line.secure)):
            yield "client", client.host or everywhere, client.port
    for key in ("clientPort", "secureClientPort"):
        if settings.get(key, "").isdecimal():
            yield "client", settings.get(f"{key}Address") or everywhere, int(settings[key])


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
