"""What a survey finds in a simulated world. Outcomes are those that `zkprov.observe` reports of real servers."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Any

from msgspec.structs import asdict, replace

from tests.simulation.edges.client_ports import ClientPorts
from tests.simulation.edges.withheld import in_survey
from tests.simulation.edges.znodes import identity_of, ledger_of
from tests.simulation.support.process import Process
from tests.simulation.world.history import DIGEST_EVERY
from tests.simulation.world.machine import Phase, ReplyState, Server
from tests.simulation.world.tree import Stamp, Tree
from tests.simulation.world.withholding import IN_SURVEY, LATE_S
from tests.simulation.world.world import World
from zkprov.checks.readiness.pace import LOGGED, LOGGED_MS, QUEUED
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import (
    Conf,
    Digests,
    Fact,
    FactOutcome,
    LeaderView,
    Mode,
    ServerFacts,
    Srvr,
    Survey,
    ZabState,
)
from zkprov.observe.absent_hosts import PATIENCE_S
from zkprov.observe.aliases import merge_aliases
from zkprov.observe.answers import server_of
from zkprov.observe.four_letter_words import NOT_SERVING
from zkprov.observe.questions import WORDS, with_way
from zkprov.observe.target import Target, client_of, merge

ANSWER_S = 0.02
"""How long a survey takes in which every server answers."""
USUAL_LOGGING_S = 0.002
BY_SESSION = {"config": "/zookeeper/config", "identity": "identity", "ledger": "/zkprov", "session": "session"}
BY_ADMIN_SERVER = ("zabstate", "leader", "voting_view", "hash")
PHASES = {Phase.LOOKING: "ELECTION", Phase.SYNCING: "SYNCHRONIZATION", Phase.SERVING: "BROADCAST"}


class Surveyor:
    """Takes the surveys of one process. Like the real one, it keeps a session with each server between them."""

    def __init__(self, process: Process, ports: ClientPorts) -> None:
        self._process = process
        self._ports = ports
        self._world = process.world
        self._sessions: dict[HostPort, tuple[Server, int]] = {}

    def survey(
        self,
        targets: Sequence[Target],
        ensemble: str,
        timeout_s: float,
        *,
        want_sessions: bool = True,
        words: Collection[str] = WORDS,
        discover: bool = True,
    ) -> Survey:
        """All servers answer at the same moment. If one is silent, the survey then waits for its deadline."""
        self._process.check_alive()
        began = self._world.now
        asked = merge(targets)
        if self._world.statefulset:
            asked = [replace(target, has_container=True) for target in asked]
        if discover:
            asked += self._named_members(asked)
        in_session = {t.client for t in asked if want_sessions and t.client and self.opens_session(t.client, keep=True)}
        disks = {target.name: target.disk() for target in asked if target.disk}
        self._world.surveys += bool(disks)
        servers = tuple(
            self._facts(
                target,
                disks.get(target.name),
                words,
                want_sessions and target.gets_session,
                target.client in in_session,
            )
            for target in asked
        )
        servers = tuple(with_way(facts, self._ports.tunnels) for facts in servers)
        took_s = _duration_s(servers, timeout_s, {target.name for target in asked if target.is_dead})
        if self._world.answers.withheld:
            took_s = max(took_s, _time_for_withheld_s(servers, timeout_s))
            servers = tuple(_until(facts, timeout_s) for facts in servers)
        self._process.spend(max(0.0, began + took_s - self._world.now))
        if slow_s := self._world.slow_answers_s:
            servers = tuple(replace(facts, srvr=replace(facts.srvr, at=slow_s)) for facts in servers)
            self._process.spend(max(0.0, began + slow_s - self._world.now))
        return Survey(
            ensemble, began, round(self._world.now - began, 3), merge_aliases(servers, self._session_ids(servers))
        )

    def _session_ids(self, servers: Sequence[ServerFacts]) -> dict[str, int]:
        """They are equal for two addresses of one machine."""
        kept = {facts.name: self._sessions[facts.client][0] for facts in servers if facts.config.value}
        machines = list(self._world.machines)
        return {name: machines.index(server.name) << 56 for name, server in kept.items()}

    def opens_session(self, at: HostPort, *, keep: bool = False) -> bool:
        """Opening a session is a write, so it needs a leader that can commit."""
        server = self._answering(at)
        if server is None or not server.serves:
            return False
        if keep and self._sessions.get(at) == (server, server.term):
            return True
        if self._world.submit(server, _change_nothing, 1 if keep else 2).state is not ReplyState.DONE:
            return False
        if keep:
            self._sessions[at] = server, server.term
        return True

    def _answering(self, at: HostPort) -> Server | None:
        return None if self._ports.failure(at) else self._running(at)

    def _running(self, at: HostPort) -> Server | None:
        server = self._world.server_at(at)
        return server if server is not None and server.machine.answers and not server.frozen else None

    def _named_members(self, asked: Sequence[Target]) -> list[Target]:
        """The members that a serving target names, and that are no targets themselves."""
        clients = {target.client for target in asked if target.client}
        named: dict[str, Target] = {}
        servers = (self._answering(target.client) for target in asked if target.client)
        configs = {server.config: server.id for server in servers if server is not None and server.serves}
        for config, by in configs.items():
            for line in config.servers:
                at, why = client_of(line)
                guess = HostPort(line.address.host, 2181)
                if at is None and guess not in clients and self._answering(guess):
                    at, why = guess, ""
                name = str(at or f"{line.address.host}:{line.address.quorum_port}")
                if at not in clients and not any(target.address in line.addresses for target in asked):
                    target = Target(name, at, expected_id=line.id, known_as=(f"named by {by}",), unasked=why)
                    named.setdefault(name, target)
        return list(named.values())

    def _facts(
        self, target: Target, disk: Fact[Any] | None, words: Collection[str], want_sessions: bool, in_session: bool
    ) -> ServerFacts:
        facts: dict[str, Any] = {}
        if disk is not None:
            facts["disk"] = disk
        at = target.client
        if at is None:
            return server_of(target, facts, target.expected_id)

        server = self._answering(at)
        sources = {word: f"{word}@{at}" for word in ("srvr", *words)}
        by_session = {name: f"{source}@{at}" for name, source in BY_SESSION.items() if want_sessions}
        by_admin = {name: f"{name}@{target.admin}" for name in BY_ADMIN_SERVER if target.admin}
        if server is None:
            why = self._ports.failure(at) or _why_silent(self._world, at)
            facts |= _without_values(sources | by_session, why) | _without_values(
                by_admin, _why_silent(self._world, at)
            )
            if behind_firewall := self._running(at):
                facts |= _facts_of(by_admin, _admin_answers(behind_firewall))
            return server_of(target, facts, self._expected_id(target))

        if not server.serves:
            facts |= _without_values(sources | by_session, FactOutcome.NOT_SERVING, NOT_SERVING)
        else:
            facts |= _facts_of(sources, _word_answers(self._world, server, sources))
            if in_session:
                facts |= _facts_of(by_session, _session_answers(server))
            else:
                facts |= _without_values(by_session, FactOutcome.TIMEOUT, "no session: no answer in time")
            if in_session and "mntr" in words and _mismatches(server):
                facts["new_mismatches"] = Fact(f"mismatches@{at}", FactOutcome.OK, 1)
        if by_admin:
            facts |= _facts_of(by_admin, _admin_answers(server))
        if server.release.startswith("3.4."):
            facts |= _before_reconfig(facts) | _without_values(by_admin, FactOutcome.REFUSED)
        facts |= self._withheld(
            facts, server.name, is_for_pace=not want_sessions and target.gets_session and "mntr" in words
        )
        return server_of(target, facts, self._expected_id(target))

    def _withheld(self, facts: dict[str, Any], name: str, *, is_for_pace: bool) -> dict[str, Any]:
        """The facts that take the place of withheld ones. `session` comes with `config`, and `new_mismatches` needs `mntr`."""
        ask = self._world.answers.ask
        if is_for_pace:
            ways = {"mntr": ask("pace", name)}
        else:
            ways = {question: ask(question, name) for question in IN_SURVEY if question in facts}
        ways |= {"session": ways.get("config"), "new_mismatches": ways.get("mntr")}
        return {fact: in_survey(facts[fact], way) for fact, way in ways.items() if way and fact in facts}

    def _expected_id(self, target: Target) -> int | None:
        """The id that the serving servers give to the target's address, if they agree."""
        if target.expected_id is not None or target.client is None:
            return target.expected_id
        configs = {s.config for s in self._world.servers if s.serves and s.machine.answers and not s.frozen}
        ids = {line.id for config in configs for line in config.servers if target.client in line.client_endpoints}
        return next(iter(ids)) if len(ids) == 1 else None


def _duration_s(servers: Sequence[ServerFacts], timeout_s: float, dead: Collection[str]) -> float:
    """As in `observe/absent_hosts.py`, a dead host gets less time, and so does a silent absent one if all members have answered."""
    late = [s for s in servers if FactOutcome.TIMEOUT in (s.srvr.outcome, s.config.outcome, s.disk.outcome)]
    if not late:
        return ANSWER_S
    if all(s.name in dead and s.shows_no_life for s in late):
        return max(ANSWER_S, PATIENCE_S)
    members = {member for s in servers if s.config.value for member in s.config.value.ids}
    have_members_answered = bool(members) and members <= {s.id for s in servers if s.serving}
    are_silent = all(s.is_marked_absent and s.disk.outcome is FactOutcome.TIMEOUT for s in late)
    return ANSWER_S + PATIENCE_S if have_members_answered and are_silent else timeout_s


def _before_reconfig(facts: dict[str, Any]) -> dict[str, Any]:
    """The answers that differ in 3.4, which reports its members nowhere, and counts all followers as one number."""
    answered = {name: fact for name, fact in facts.items() if fact.value is not None}
    differing = {}
    if config := answered.get("config"):
        differing["config"] = Fact(config.source, FactOutcome.ABSENT)
    if conf := answered.get("conf"):
        differing["conf"] = replace(conf, value=replace(conf.value, members=None))
    if mntr := answered.get("mntr"):
        known = ("zk_version", "zk_server_state", "zk_approximate_data_size", "zk_synced_followers")
        differing["mntr"] = replace(mntr, value={key: mntr.value[key] for key in known if key in mntr.value})
    return differing


def _named_facts(facts: ServerFacts) -> dict[str, Fact[Any]]:
    return {name: fact for name, fact in asdict(facts).items() if isinstance(fact, Fact)}


def _time_for_withheld_s(servers: Sequence[ServerFacts], timeout_s: float) -> float:
    answers = [fact for facts in servers if not facts.is_marked_absent for fact in _named_facts(facts).values()]
    if any(fact.outcome is FactOutcome.TIMEOUT for fact in answers):
        return timeout_s
    return min(timeout_s, LATE_S) if any(fact.at for fact in answers) else 0.0


def _until(facts: ServerFacts, timeout_s: float) -> ServerFacts:
    """The facts without the answers that arrive after the deadline."""
    late = {name: fact for name, fact in _named_facts(facts).items() if fact.at > timeout_s}
    return replace(facts, **{name: Fact(fact.source, FactOutcome.TIMEOUT) for name, fact in late.items()})


def _change_nothing(tree: Tree, _: Stamp) -> tuple[Tree, None]:
    return tree, None


def _why_silent(world: World, at: HostPort) -> FactOutcome:
    machine = world.machine_at(at.host)
    refuses = machine is not None and machine.answers and world.server_at(at) is None
    return FactOutcome.REFUSED if refuses else FactOutcome.TIMEOUT


def _without_values(sources: dict[str, str], outcome: FactOutcome, detail: str = "") -> dict[str, Fact[Any]]:
    return {name: Fact(source, outcome, detail=detail) for name, source in sources.items()}


def _facts_of(sources: dict[str, str], answers: dict[str, Any]) -> dict[str, Fact[Any]]:
    """An answer is a value, or the `FactOutcome` that says why there is none."""
    return {
        name: Fact(sources[name], answer)
        if isinstance(answer, FactOutcome)
        else Fact(sources[name], FactOutcome.OK, answer)
        for name, answer in answers.items()
        if name in sources
    }


def mode_of(server: Server) -> Mode:
    if server.is_standalone:
        return Mode.STANDALONE
    if server.leads:
        return Mode.LEADER
    return Mode.OBSERVER if server.link and server.link.as_observer else Mode.FOLLOWER


def _zxid(server: Server) -> int:
    """A leader shows its epoch at once; a follower only with the first transaction in it."""
    return max(server.applied.zxid, server.data.current_epoch << 32 if server.leads else 0)


def _mismatches(server: Server) -> int:
    leader = server.leader
    differs = leader is not None and leader.is_running and leader.data.divergence != server.data.divergence
    return DIGEST_EVERY if differs else 0


def _word_answers(world: World, server: Server, words: Collection[str]) -> dict[str, Any]:
    mode = mode_of(server)
    clients = world.clients.listed_by(server)
    answers: dict[str, Any] = {
        "srvr": Srvr(mode, _zxid(server), server.release, 1 + len(clients), len(server.applied.tree)),
        "cons": (*server.machine.sessions, *clients),
    }
    if "conf" in words:
        shown = {key: server.settings[key] for key in ("tickTime", "initLimit", "syncLimit") if key in server.settings}
        config = None if server.is_standalone else server.config
        server_id = 0 if server.is_standalone else server.id
        answers["conf"] = Conf({"serverId": str(server_id), "clientPort": str(server.client_port), **shown}, config)
    if "mntr" in words:
        answers["mntr"] = {
            "zk_version": server.release,
            "zk_server_state": str(mode),
            "zk_approximate_data_size": "1000",
            "zk_digest_mismatches_count": str(_mismatches(server)),
            **(_counts_of_learners(server) if mode is Mode.LEADER else {}),
            **(_log_counters(world, server) if world.logging_s else {}),
        }
        if not server.release.startswith("3.5."):
            answers["mntr"]["zk_uptime"] = str(int((world.now - server.role_since) * 1000))
    return answers


def _log_counters(world: World, server: Server) -> dict[str, str]:
    logged = server.applied.zxid
    each_ms = round(1000 * world.logging_s.get(server.name, USUAL_LOGGING_S))
    return {QUEUED: str(logged), LOGGED: str(logged), LOGGED_MS: str(logged * each_ms)}


def _counts_of_learners(leader: Server) -> dict[str, str]:
    """`zk_synced_followers` includes the followers without a vote."""
    synced = [link for link in leader.links if link.is_synced]
    followers = [link.learner.id for link in synced if not link.as_observer]
    return {
        "zk_synced_followers": str(len(followers)),
        "zk_synced_non_voting_followers": str(sum(number not in leader.config.voters for number in followers)),
        "zk_synced_observers": str(len(synced) - len(followers)),
    }


def _session_answers(server: Server) -> dict[str, Any]:
    tree = server.applied.tree
    return {
        "config": FactOutcome.ABSENT if server.is_standalone else server.config,
        "identity": identity_of(tree),
        "ledger": ledger_of(tree),
        "session": FactOutcome.ABSENT if server.is_standalone else server.id,
    }


def _admin_answers(server: Server) -> dict[str, Any]:
    """Without a quorum, the AdminServer answers none of these commands."""
    if not server.serves:
        return dict.fromkeys(BY_ADMIN_SERVER, FactOutcome.NOT_SERVING)
    logged = [(zxid, digest) for zxid, digest in server.applied.digests if zxid > server.digests_after]
    digests = Digests({zxid: digest + server.data.divergence for zxid, digest in logged})
    if server.is_standalone:
        return {"zabstate": FactOutcome.NOT_SERVING, "leader": FactOutcome.ABSENT, "hash": digests}
    leader = server.leader
    zxid = _zxid(server)
    assert leader is not None
    is_voting = server.id in server.config.voters
    return {
        "zabstate": ZabState(server.id, is_voting, zxid >> 32, zxid, PHASES[server.phase], server.client_port),
        "leader": LeaderView(server.leads, leader.id, leader.client.host),
        "hash": digests if server.machine.shows_digests else FactOutcome.DENIED,
    }
