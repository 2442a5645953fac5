"""Decides which servers are fenced when one side of a split is kept, which come back, and whether this is safe.

An empty server may vote in one case only: if the kept side is not a quorum of its configuration, which
cannot change without a quorum. Then the empty server is in no quorum without the kept side. It has
older data than that side, so it cannot lead.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set
from itertools import chain

import msgspec

from zkprov.checks.cluster.electorate import servers_of
from zkprov.checks.cluster.newcomers import newcomers_rule
from zkprov.checks.cluster.releases import running_releases
from zkprov.checks.cluster.server_reports import member_at
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.checks.gates.one_quorum import one_quorum, state_within_step
from zkprov.checks.health import Health
from zkprov.checks.incidents.sides import Side
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.repair.split_brain import SideSeen, SideServer
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Fact, Outcome, ServerFacts
from zkprov.model.text.shell import shell_command
from zkprov.operations.heal.proposal import identity_text, in_words
from zkprov.plan.names import listed, names_in, quorum_size
from zkprov.plan.plan import Refusal, Restarted
from zkprov.plan.provenance import Request
from zkprov.plan.refusals import AGAIN
from zkprov.proof.prove import Proof, prove

ABSENT: Fact[Disk] = Fact("disk", Outcome.ABSENT, detail="fenced")


class HealRequest(Request, frozen=True):
    """A request to repair a split.

    `keep`: the letter of the side to keep, or a server on it; empty for the side that the evidence supports
    `attested`: server → why it stays off, as a person confirmed
    """

    keep: str
    attested: dict[str, str]
    told_by: str = "leaders"

    @property
    def command(self) -> str:
        return f"zkprov heal --keep {self.keep or 'SIDE'}"


class Fencing:
    """The fenced and returning servers of one split.

    `refusal`: why the repair is not safe; None if it is
    """

    def __init__(
        self,
        health: Health,
        sides: Sequence[Side],
        kept: Side,
        members: Members,
        inventory: Inventory,
        request: HealRequest,
    ) -> None:
        self.health = health
        self.kept = kept
        self.members = members
        self.inventory = inventory
        self.request = request
        self.survey = health.topology.survey
        self.on_sides = frozenset(name for s in sides for name in s.servers)
        self.unled: set[str] = set()  # servers with the configuration of a side that do not report its leader
        self.sides = tuple(self._seen(side) for side in sides)
        self.losers = tuple(x for s in self.sides if s.name != kept.name for x in s.servers)
        self.back = self._coming_back()
        self.seeds = self._seeds()
        self.alone = one_quorum(self.without_losers(), Purpose.CHANGE)
        self.refusal = next(chain(self._fencing_obstacles(), self._quorum_obstacles()), None)

    # -- who is who

    def _seen(self, side: Side) -> SideSeen:
        names = list(side.servers)
        servers = [self._server(side, f) for f in self.survey.servers if f.name in names]
        if side.name != self.kept.name and side.members is not None:
            servers += self._others_of(side, side.members)
        znode = in_words(side.identity, unread=side.identity is None and not side.leader)
        identity = identity_text(side.identity)
        return SideSeen(side.name, tuple(servers), side.leader, side.epoch, side.zxid, side.members, znode, identity)

    def _server(self, side: Side, facts: ServerFacts) -> SideServer:
        name = facts.name
        state = facts.srvr.value or facts.zabstate.value
        host = name if self.inventory.host(name) is not None else ""
        clients = tuple(f"{address} {session}" for on, address, session in side.clients if on == name and session)
        gone = self.request.attested.get(name, "")
        return SideServer(name, host, facts.id, facts.up, state.zxid if state else 0, clients, gone)

    def _others_of(self, side: Side, members: Members) -> list[SideServer]:
        """Servers with that side's configuration that do not serve now, or were not checked."""
        found = []
        for server in members.servers:
            host = next((h for h in self.inventory.hosts if h.is_server(server)), None)
            facts = self.survey.by_name(host.name) if host else self._facts_of(server)
            theirs = facts is not None and _on_disk(facts, members) and not members.same_servers(self.members)
            if _same_place(self.members.get(server.id), server) and not theirs:
                continue  # a member of the kept side that is down, because its files do not show this side
            if facts is not None and facts.name in self.on_sides:
                continue
            if facts is None:
                name = f"{server.address.host}:{server.address.quorum_port}"
                if name not in self.on_sides | self.unled:
                    self.unled.add(name)
                    found.append(SideServer(name, "", server.id, False, gone=self.request.attested.get(name, "")))
            elif not _bare(facts) and facts.name not in self.unled:
                self.unled.add(facts.name)
                found.append(self._server(side, facts))
        return found

    def _facts_of(self, server: Server) -> ServerFacts | None:
        return next((f for f in self.survey.servers if member_at(Members.of(server), f)), None)

    def _coming_back(self) -> tuple[Restarted, ...]:
        """The fenced members of the kept configuration, observers last."""
        found = []
        for loser in self.losers:
            facts = self.survey.by_name(loser.name)
            host = self.inventory.host(loser.host) if loser.host else None
            server = next((s for s in self.members.servers if host is not None and host.is_server(s)), None)
            server = server or (member_at(self.members, facts) if facts is not None else None)
            if server is not None and loser.host and not loser.gone:
                found.append(Restarted(loser.host, server, up=False))
        # and members that an earlier repair has fenced, whose hosts are empty now
        taken = {x.host for x in found} | {x.name for x in self.losers} | set(self.kept.servers)
        for server in self.members.servers:
            host = next((h for h in self.inventory.hosts if h.is_server(server) and h.name not in taken), None)
            facts = self.survey.by_name(host.name) if host is not None else None
            if host is not None and facts is not None and _bare(facts):
                found.append(Restarted(host.name, server, up=False))
        return tuple(sorted(found, key=lambda x: (not x.server.votes, x.server.id)))

    @property
    def here(self) -> frozenset[int]:
        """The voters of the kept configuration that are on the kept side."""
        kept = [f for f in self.survey.servers if f.name in self.kept.servers]
        ids = {f.id for f in kept if f.id is not None}
        return frozenset(ids) & self.members.voters

    def _seeds(self) -> tuple[Restarted, ...]:
        """The empty servers that may vote: as few as the kept side needs for a quorum."""
        seeds: list[Restarted] = []
        for one in self.back:
            if self.members.quorums.contains_quorum(self.here | {x.server.id for x in seeds}):
                break
            if one.server.votes:
                seeds.append(one)
        return tuple(seeds)

    # -- whether it may be

    def _fencing_obstacles(self) -> Iterator[Refusal]:
        """zkprov must be able to stop every server of the other sides, or the operator must confirm that it is off."""
        names = {x.name for x in self.losers}
        if stranger := next((n for n in self.request.attested if n not in names), None):
            to_fence = f"servers to fence: {', '.join(sorted(names))}"
            rest = (self._command(without=stranger), f"leaves {stranger} out")
            yield Refusal(
                Rule.NONE, f"{stranger} is not a server to fence.", (to_fence,), (rest,), exit_code=ExitCode.WRONG_USAGE
            )
        if up := next((x for x in self.losers if x.gone and x.up), None):
            answers = "it answers, although --fenced confirms that it is off"
            ways = [("", f"stop {up.name} first, then:"), (self._command(), "")]
            if up.host:
                ways.append((self._command(without=up.name), f"or let zkprov stop {up.name}"))
            yield Refusal(Rule.ONE_QUORUM, f"{up.name} is still running.", (answers,), tuple(ways))
        if lacking := [(x, why) for x in self.losers if not x.gone and (why := self._why_not_fenced(x))]:
            evidence = tuple(f"{x.name}: {why}" for x, why in lacking)
            reach = ("", "add these servers to the inventory and make them reachable; or, if all of them are off:")
            confirm = (self._command(*(x.name for x, _ in lacking)), "confirms that; the plan shows your reason")
            headline = "zkprov cannot fence a server of the other side."
            yield Refusal(Rule.ONE_QUORUM, headline, evidence, (reach, confirm), exit_code=ExitCode.NOT_HEALTHY)
        kept = [f for f in self.survey.servers if f.name in self.kept.servers]
        if unread := [f for f in kept if self.inventory.host(f.name) is not None and f.disk.value is None]:
            evidence = tuple(f"{f.name}: {f.disk}" for f in unread)
            read = ("", "make them readable: every disk is copied before a server is stopped")
            headline = "a disk of the side to keep cannot be copied."
            yield Refusal(
                Rule.ASK_EVERY_SERVER,
                headline,
                evidence,
                (read, Suggestion(self._command(), AGAIN)),
                exit_code=ExitCode.NOT_HEALTHY,
            )

    def _why_not_fenced(self, server: SideServer) -> str:
        if not server.host:
            return f"it is not in the group {self.inventory.ensemble} in {self.inventory.path}"
        facts = self.survey.by_name(server.name)
        return "" if facts is None or facts.disk.value is not None else f"its disk cannot be read ({facts.disk})"

    def _quorum_obstacles(self) -> Iterator[Refusal]:
        """The kept side must be the only quorum, with the servers that come back."""
        seeds = {x.server.id for x in self.seeds}
        names = names_in(self.health.topology)
        again = Suggestion(self._command(), AGAIN)
        prove_it = Suggestion("zkprov prove", "shows which servers could elect a leader")
        evidence: tuple[str, ...]
        if not self.members.quorums.contains_quorum(self.here | seeds):
            present = f"{quorum_size(self.members)}; on side {self.kept.name}: {listed(self.here, names)}"
            gone = f"zkprov cannot bring back {listed(self.members.voters - self.here - seeds, names)}"
            headline = f"side {self.kept.name} is not a quorum of its configuration."
            back = ("", "bring one of them back with its old disk, or keep another side")
            yield Refusal(Rule.SPARE_VOTER, headline, (present, gone), (back, again))
        if seeds and (violated := newcomers_rule(self.members, seeds)):
            back = ("", "bring one of them back with its old disk")
            yield Refusal(Rule.NEWCOMERS, "servers without data would be a quorum.", (str(violated),), (back, again))
        if self.alone.verdict is not Verdict.PASS:
            unsafe = self.alone.verdict is Verdict.FAIL
            evidence = (self.alone.summary, *(str(e) for e in self.alone.evidence))
            missing = () if unsafe or not self.alone.remedy else (("", self.alone.remedy),)
            headline = "a second quorum could exist even after the repair."
            yield Refusal(
                Rule.ONE_QUORUM,
                headline,
                evidence,
                (*missing, prove_it, again),
                ExitCode.UNSAFE if unsafe else ExitCode.NOT_HEALTHY,
            )
        # the run can correct a static configuration, but only ZooKeeper may change a dynamic one (R10)
        if committed := {name: m for name, m in self.other_list.items() if m.version}:
            evidence = tuple(f"{name}: {m.version_hex} {m}" for name, m in committed.items())
            headline = "a server of the side to keep has another dynamic configuration."
            yield Refusal(
                Rule.LIVE_CONFIG, headline, evidence, (Suggestion("zkprov prove", "shows where it comes from"), again)
            )
        for before in list(self.other_list.values())[:1]:
            proved = prove_new_lists(self.without_losers(), before, self.members, {x.id for x in self.losers})
            if not proved.safe:
                evidence = tuple(proved.witness.lines()) if proved.witness else (proved.reason,)
                headline = f"two quorums could exist while side {self.kept.name} gets one configuration."
                stop = ("", "stop the server that is on no side, and move its zoo.cfg aside")
                yield Refusal(Rule.ONE_QUORUM, headline, evidence, (prove_it, stop, again))
        # servers that come back empty must not vote (R5)
        releases = running_releases(topology_of(self.survey, self.members))
        if self.back and (old := sorted(i for i, r in releases.items() if not r.has_autocreate)):
            running = (f"{listed([i], names)} runs {releases[i]}" for i in old)
            evidence = (*running, "only 3.6 and newer keep an empty server from voting (db.autocreate=false)")
            way = ("", "bring these servers back manually, one at a time, while the others are a quorum in sync")
            yield Refusal(Rule.EMPTY_JOINER, "a server that comes back could vote without data.", evidence, (way,))

    @property
    def other_list(self) -> dict[str, Members]:
        """Host → its configuration on disk, if the kept side has no leader and this one differs from the kept one (`epoch-loop`)."""
        found = {}
        for facts in self.survey.servers if not self.kept.leader else ():
            acting = facts.disk.value.acting if facts.name in self.kept.servers and facts.disk.value else None
            if acting is not None and not acting.members.same_servers(self.members):
                found[facts.name] = acting.members
        return found

    def without_losers(self) -> Topology:
        """The topology after the fencing: the hosts of fenced servers are empty."""
        names = {x.name for x in self.losers}
        fenced = [f for f in self.survey.servers if f.name in names]
        rest = [f for f in self.survey.servers if f.name not in names]
        empty = [
            ServerFacts(f.name, f.client, f.known_as, f.expected_id, f.admin, f.address, disk=ABSENT) for f in fenced
        ]
        return topology_of(msgspec.structs.replace(self.survey, servers=(*rest, *empty)), self.members)

    def _command(self, *off: str, without: str = "") -> str:
        """The same request. `off`: other servers that the operator may confirm as off; `without`: one not to confirm."""
        fenced = [name for name in dict.fromkeys((*self.request.attested, *off)) if name != without]
        return shell_command(
            "zkprov heal --keep {}" + " --fenced {}" * len(fenced) + " --reason …" * bool(fenced),
            self.kept.name,
            *fenced,
        )


def _same_place(one: Server | None, other: Server) -> bool:
    return one is not None and bool(set(one.addresses) & set(other.addresses))


def _on_disk(facts: ServerFacts, members: Members) -> bool:
    disk = facts.disk.value
    return disk is not None and disk.acting is not None and disk.acting.members.same_servers(members)


def _bare(facts: ServerFacts) -> bool:
    """Whether no server runs there, and there is no configuration or data."""
    disk = facts.disk.value
    nothing = facts.disk.outcome is Outcome.ABSENT or (disk is not None and not disk.has_data and disk.acting is None)
    return nothing and not facts.up


def prove_new_lists(topology: Topology, before: Members, after: Members, gone: Set[int | None]) -> Proof:
    """R1 while the servers of the kept side get the configuration `after` instead of `before`, one after the other.

    `gone`: the ids of fenced servers
    """
    servers = tuple(s for s in servers_of(topology) if s.seen or s.id not in gone)
    return prove(state_within_step(servers, before, after))
