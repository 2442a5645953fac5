"""Decides how to rebuild an ensemble that lost its quorum for good.

The former quorum must not come back, so the operator must confirm each voter without data by name. The
first server uses the disk that ZooKeeper would prefer: the highest epoch, then the highest zxid. If
another disk has a newer configuration, the rebuild is refused, because its members may have newer data.
All other disks are moved aside before the first server starts. Otherwise one with a higher
configuration could take it over.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import combinations, islice
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.electorate import configs_on_disk
from zkprov.checks.cluster.identities import host_of_member
from zkprov.checks.cluster.quorum_state import refusing_members
from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.copies.copy import newest_on
from zkprov.checks.gates.own_disk import is_blank
from zkprov.checks.health import Condition, Health
from zkprov.checks.verdict import Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import ABSENT, STATE, Inventory, InventoryHost
from zkprov.model.repair.backup import DataExtent
from zkprov.model.repair.recovery import LostVoter, Recovery, Survivor
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, manual_step
from zkprov.model.survey.facts import FactOutcome, ServerFacts, Survey
from zkprov.model.text.durations import utc
from zkprov.model.text.shell import plain_name, shell_command
from zkprov.operations.recover.confirmations import (
    REPLACE_WHY,
    Attested,
    WithoutData,
    confirming_options,
    match_confirmations,
)
from zkprov.plan.plan import Refusal
from zkprov.plan.rules.refusals import AGAIN, refuse_for_state
from zkprov.plan.rules.server_lines import lost_address_notes
from zkprov.proof import prove
from zkprov.proof.possible_configs import ObservedConfig, ServerUnderProof
from zkprov.proof.prove import ProofResult

STATUS = Suggestion("zkprov status", "shows all servers")
RECOVER = Suggestion("zkprov recover", AGAIN)
BACKUPS = Suggestion("zkprov backup restore --dry-run", "shows how the newest backup would be restored")
MOST_SETS_TRIED = 5000
"""How many sets of missing servers are tried, the smallest first, to find one that completes a quorum."""


class _Rank(NamedTuple):
    """The order in which ZooKeeper prefers disks."""

    epoch: int
    zxid: int
    id: int

    def is_behind(self, other: _Rank) -> bool:
        return (self.epoch, self.zxid) < (other.epoch, other.zxid)


def plan_recovery(
    health: Health, reached: Mapping[str, DataExtent | str], inventory: Inventory, attested: Attested
) -> Recovery | Refusal | None:
    """How to rebuild the ensemble; None if a quorum serves.

    `reached`: host → how far its data reaches, or why that is unknown

    Raises BadInput if the operator confirms an unknown server, or something that the survey disproves.
    """
    survey = health.topology.survey
    serving = [facts for facts in survey.servers if facts.serving]
    if serving and health.topology.live is not None:
        return _refuse_while_serving(health, serving)
    if refusing_members(health.topology) and (refusal := refuse_for_state(health, RECOVER.command)):
        return refusal

    base = _newest_configuration(survey, inventory)
    if base is None:
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "no disk has a readable configuration.",
            evidence=tuple(f"{facts.name}: {facts.disk}" for facts in survey.servers),
            next=(manual_step("make the files on these hosts readable"), RECOVER, BACKUPS),
            exit_code=ExitCode.NOT_HEALTHY,
        )
    return _RecoveryPlanner(base, survey, inventory).plan(reached, attested)


class _RecoveryPlanner:
    """Plans the recovery of an ensemble in which no server serves. `base`: its newest configuration."""

    def __init__(self, base: Members, survey: Survey, inventory: Inventory) -> None:
        self.base = base
        self.survey = survey
        self.inventory = inventory

    def plan(self, reached: Mapping[str, DataExtent | str], attested: Attested) -> Recovery | Refusal:
        survivors = self._find_survivors(reached)
        if isinstance(survivors, Refusal):
            return survivors
        damaged = [survivor for survivor in survivors if survivor.reached.damaged]
        survivors = [survivor for survivor in survivors if not survivor.reached.damaged]
        if self.base.quorums.contains_quorum(frozenset(survivor.id for survivor in survivors)):
            return _refuse_quorum_has_data(self.base, survivors)
        if damaged:
            return self._refuse_damaged(max(damaged, key=_sound_zxid), survivors)
        return self._plan_without_quorum(survivors, attested)

    def _plan_without_quorum(self, survivors: list[Survivor], attested: Attested) -> Recovery | Refusal:
        surviving_ids = {survivor.id for survivor in survivors}
        without_data = [server for server in self.base.servers if server.votes and server.id not in surviving_ids]
        if self.base.hierarchical:
            return self._refuse_groups(survivors, without_data)
        gone = self._confirm_lost(without_data, attested)
        if not survivors:
            return self._refuse_without_survivors(without_data, gone)
        if isinstance(gone, Refusal):
            return gone

        survivors.sort(key=self._rank, reverse=True)
        return self._refuse_older_configuration(survivors) or self._rebuild(survivors, gone)

    def _host_of(self, server: Server) -> InventoryHost | None:
        return host_of_member(server, self.inventory.hosts, self.survey)

    def _find_survivors(self, reached: Mapping[str, DataExtent | str]) -> list[Survivor] | Refusal:
        """The voters whose disks have data; refused if that of one cannot be read."""
        survivors = []
        for server in self.base.servers:
            host = self._host_of(server)
            if not server.votes or host is None:
                continue
            disk = self.survey.disk(host.name)
            if disk is None or is_blank(disk):
                continue
            if disk.my_id != server.id:
                return _refuse_half_disk(server, host, disk)

            extent = reached.get(host.name, "its data was not read")
            if isinstance(extent, str):
                return _refuse_unread(host, extent)
            survivors.append(Survivor(server.id, host.name, members=newest_on(disk) or self.base, reached=extent))
        return survivors

    def _refuse_damaged(self, damaged: Survivor, sound: list[Survivor]) -> Refusal:
        """A damaged disk cannot be ranked. The operator must give up the writes after the damage, or the whole disk."""
        host = next(host for host in self.inventory.hosts if host.name == damaged.host)
        part = damaged.reached.sound_part
        evidence = [damaged.reached.damaged]
        if part:
            evidence.append(f"{host.name}: readable up to {part.zxid:#x}; it may have had later writes")
        evidence += map(str, sound)

        steps = [manual_step(f"stop ZooKeeper on {host.name}")]
        # a disk keeps its epoch when it is cut, so it could win against one with more data
        if part and all(part.zxid > other.reached.zxid for other in sound):
            commands = " && ".join(_cut_command(path, size) for path, size in part.cuts)
            steps.append(Suggestion(commands, f"on {host.name}; gives up the damaged part, and keeps a copy"))
        else:
            steps.append(manual_step(f"to give up its data, move {_data_folders(host)} aside"))
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"cannot determine the last write on the disk of {host.name}.",
            evidence=tuple(evidence),
            next=(*steps, RECOVER) if sound else (*steps, RECOVER, BACKUPS),
            exit_code=ExitCode.NOT_HEALTHY,
        )

    def _rank(self, survivor: Survivor) -> _Rank:
        """A disk that was partly wiped can have kept a later epoch than its data, so the epoch of its last zxid counts."""
        disk = self.survey.disk(survivor.host)
        if disk is None or not disk.wiped:
            return _Rank(*survivor.rank)
        zxid = survivor.reached.zxid
        return _Rank(epoch=zxid >> 32, zxid=zxid, id=survivor.id)

    def _confirm_lost(self, without_data: list[Server], attested: Attested) -> list[LostVoter] | Refusal:
        """The voters without data, as the operator confirms them; refused if one is not confirmed.

        Each needs the option that fits: `--wiped` if its disk is empty, otherwise `--dead`.
        """
        servers = [self._describe_lost(server) for server in without_data]
        otherwise = f"is not a voter without data; the members are {self.base}"
        confirmed, missing = match_confirmations(servers, attested, otherwise)
        if not missing:
            return confirmed
        return Refusal(
            Rule.ONE_QUORUM,
            "confirm that the missing voters will not come back.",
            evidence=(*map(str, missing), "with their data, they could elect another leader"),
            next=(Suggestion("zkprov recover" + confirming_options(confirmed, missing), REPLACE_WHY),),
        )

    def _describe_lost(self, server: Server) -> WithoutData:
        host = self._host_of(server)
        name = host.name if host else plain_name(str(client_of(server) or server.address.host))
        with_its_id = next((facts for facts in self.survey.servers if facts.id == server.id), None)
        return WithoutData(server, name, facts=self.survey.by_name(name) or with_its_id)

    def _refuse_without_survivors(self, voters: list[Server], gone: list[LostVoter] | Refusal) -> Refusal:
        headline = "no voter has any data left."
        if not isinstance(gone, Refusal):
            return Refusal(Rule.ASK_EVERY_SERVER, headline, evidence=tuple(map(str, gone)), next=(BACKUPS,))

        hosts = [self._host_of(server) for server in voters]
        empty = [host.name for host in hosts if host and self.survey.disk(host.name) is not None]
        if len(empty) < len(voters):
            return gone
        # no confirmation could lead to a recovery
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            headline,
            evidence=tuple(f"{name}: its disk is empty" for name in empty),
            next=(manual_step("if a disk is only not mounted, mount it"), BACKUPS),
        )

    def _refuse_groups(self, survivors: list[Survivor], without_data: list[Server]) -> Refusal:
        """Refuse to rebuild an ensemble with quorum groups, and name the servers that would complete a quorum."""
        ranked = sorted(survivors, key=lambda survivor: survivor.rank, reverse=True)
        evidence = [f"has data: {survivor}" for survivor in ranked]
        evidence.append(f"these are not a quorum: {self.base.quorums.describe()}")

        suggestions = []
        if needed := self._fewest_for_quorum(survivors, without_data):
            names = ", ".join(map(self._name_of, needed))
            result = "that completes a quorum, and nothing is lost"
            suggestions.append(manual_step(f"if possible, bring {names} back with their disks: {result}"))
        suggestions.append(
            manual_step('or rebuild it manually, without groups: docs/repair/quorum-loss.md, "Quorum groups"')
        )
        headline = "zkprov cannot rebuild an ensemble with quorum groups."
        return Refusal(Rule.DYNAMIC_CONFIG, headline, evidence=tuple(evidence), next=tuple(suggestions))

    def _fewest_for_quorum(self, survivors: list[Survivor], without_data: list[Server]) -> tuple[Server, ...]:
        """The fewest servers that would complete a quorum if they came back; empty if none are found."""
        surviving_ids = frozenset(survivor.id for survivor in survivors)
        sizes = range(1, len(without_data) + 1)
        candidates = (servers for size in sizes for servers in combinations(without_data, size))
        for servers in islice(candidates, MOST_SETS_TRIED):
            if self.base.quorums.contains_quorum(surviving_ids | {server.id for server in servers}):
                return servers
        return ()

    def _name_of(self, server: Server) -> str:
        host = self._host_of(server)
        return host.name if host else f"server {server.id}"

    def _refuse_older_configuration(self, ranked: list[Survivor]) -> Refusal | None:
        best = ranked[0]
        newer = next((other for other in ranked if other.members.version > best.members.version), None)
        if newer is None:
            return None
        choose = manual_step(
            'choose one of them, and move the disk of the other aside: docs/repair/quorum-loss.md, "No quorum"'
        )
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"{best.host} has the newest data, but an older configuration than {newer.host}.",
            evidence=(str(best), str(newer), f"the newest known configuration is {self.base.version_hex}"),
            next=(choose, RECOVER),
        )

    def _rebuild(self, ranked: list[Survivor], gone: list[LostVoter]) -> Recovery | Refusal:
        """The recovery from the first of the `ranked` survivors, if it is proved safe."""
        best = ranked[0]
        server = self.base.get(best.id)
        if server is None:
            raise AssertionError(best)
        founder = msgspec.structs.replace(server, role=Role.PARTICIPANT)
        proof = prove.prove(_state_after(founder, ranked, gone, self.survey))
        if not proof.safe:
            aside = manual_step("find out which configuration is right, and move the disk with the other one aside")
            return refuse_second_leader(proof, Suggestion("zkprov prove", "shows which"), aside, RECOVER)

        others = self._other_hosts(best, gone)
        # voters come first, because observers do not help to survive a failure
        names = [host.name for host in sorted(others, key=lambda host: host.role is Role.OBSERVER)]
        with_files = [name for name in names if self._disk_outcome(name) is FactOutcome.OK]
        notes = self._loss_notes(ranked, gone)
        for host in others:
            notes += lost_address_notes(host, self.base)
        absent = [host.name for host in others if host.is_absent]
        notes += absent_notes(absent)
        return Recovery(
            ensemble=self.inventory.ensemble,
            base=self.base,
            founder=founder,
            host=best.host,
            survivors=tuple(ranked),
            gone=tuple(gone),
            hosts=(best.host, *with_files),
            others=tuple(name for name in names if name not in absent),
            proof=proof_text(proof.servers, proof.lists),
            notes=tuple(notes),
        )

    def _other_hosts(self, first: Survivor, gone: list[LostVoter]) -> list[InventoryHost]:
        """The hosts of the other members that can be added again."""
        excluded = {first.host, *(lost.host for lost in gone if lost.fate == "destroyed")}
        members = [host for host in self.inventory.hosts if any(map(host.is_server, self.base.servers))]
        reachable = [host for host in members if self._disk_outcome(host.name) in (FactOutcome.OK, FactOutcome.ABSENT)]
        return [host for host in reachable if host.name not in excluded]

    def _disk_outcome(self, name: str) -> FactOutcome | None:
        facts = self.survey.by_name(name)
        return facts.disk.outcome if facts else None

    def _loss_notes(self, ranked: list[Survivor], gone: list[LostVoter]) -> list[str]:
        best = ranked[0]
        lost_hosts = ", ".join(lost.host for lost in gone)
        loss = f"writes after zxid {best.reached.zxid:#x} that only {lost_hosts} had are lost"
        if last_ms := max(survivor.reached.last_ms for survivor in ranked):
            loss += f"; the last remaining write is from {utc(last_ms)}"

        behind = [other for other in ranked[1:] if self._rank(other).is_behind(self._rank(best))]
        older = [
            f"{one.host} has older data (up to {one.reached.zxid:#x}); it is moved aside, not merged" for one in behind
        ]
        return [loss, *older]


def absent_notes(names: list[str]) -> list[str]:
    """A note for each former member that a rebuild leaves out."""
    return [f"{name} is not added again, because it has {STATE}: {ABSENT}" for name in names]


def _newest_configuration(survey: Survey, inventory: Inventory) -> Members | None:
    """The newest configuration on a disk of the inventory's hosts, committed or not, that names its own server."""
    candidates = []
    for host in inventory.hosts:
        disk = survey.disk(host.name)
        if disk is None or not disk.has_data:
            continue
        members = newest_on(disk)
        if members is not None and disk.my_id in members.ids:
            candidates.append(members)
    return max(candidates, key=lambda members: (members.version, len(members.servers)), default=None)


def _refuse_while_serving(health: Health, serving: list[ServerFacts]) -> Refusal | None:
    """Refuse to rebuild an ensemble that serves, unless it is healthy: then there is nothing to do."""
    if health.condition is Condition.UNSAFE:
        return _refuse_unsafe(health)
    if health.spare >= 0:
        return None
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        "a server still serves, so the quorum is not lost for good.",
        evidence=tuple(map(_describe_serving, serving[:5])),
        next=(STATUS, Suggestion("zkprov heal --plan", "repairs a split")),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _describe_serving(facts: ServerFacts) -> str:
    srvr = facts.srvr.value
    return f"{facts.name} serves as {srvr.mode}" if srvr else f"{facts.name} serves"


def _refuse_unsafe(health: Health) -> Refusal:
    if health.incidents:
        danger = str(health.incidents[0])
        evidence = health.incidents[0].evidence
    else:
        gate = next(gate for gate in health.gates if gate.unsafe and gate.verdict is Verdict.FAIL)
        danger = f"{gate.gate}: {gate.summary}"
        evidence = gate.evidence
    return Refusal(
        Rule.ONE_QUORUM,
        f"the ensemble has a quorum, but is unsafe: {danger}.",
        evidence=tuple(map(str, evidence[:5])),
        next=(Suggestion("zkprov heal --plan", "compares the sides and shows the repair"), STATUS),
    )


def _refuse_quorum_has_data(base: Members, survivors: list[Survivor]) -> Refusal:
    names = [survivor.host for survivor in survivors]
    start = Suggestion(
        f"zkprov restart --only {','.join(names)}", f"starts those that are down; they are a quorum of {base}"
    )
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        f"a quorum still has its data: {', '.join(names)}.",
        evidence=tuple(map(str, survivors)),
        next=(start, STATUS),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _refuse_half_disk(server: Server, host: InventoryHost, disk: Disk) -> Refusal:
    my_id = "missing" if disk.my_id is None else disk.my_id
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        f"{host.name} has data of another server, or only part of its own.",
        evidence=(f"its myid is {my_id}, not {server.id}", *disk.problems),
        next=(manual_step(f"find out which: restore its files, or move {_data_folders(host)} aside"), RECOVER),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _refuse_unread(host: InventoryHost, why: str) -> Refusal:
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        f"cannot determine the last write on the disk of {host.name}.",
        evidence=(why,),
        next=(
            manual_step(f"make {host.data_dir} on {host.name} readable"),
            manual_step(f"if its data is lost, move {_data_folders(host)} aside"),
            RECOVER,
        ),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _sound_zxid(damaged: Survivor) -> int:
    part = damaged.reached.sound_part
    return part.zxid if part else 0


def _cut_command(path: str, size: int) -> str:
    """The command that leaves `size` bytes of a snapshot or a log, and the original under another name."""
    folder, _, name = path.rpartition("/")
    # ZooKeeper would still read the file with a suffix
    original = f"{folder}/damaged-{name}"
    if not size:
        return shell_command("mv --backup=numbered {} {}", path, original)
    return shell_command("cp -p --backup=numbered {} {} && truncate -s {} {}", path, original, size, path)


def _data_folders(host: InventoryHost) -> str:
    return " and ".join(dict.fromkeys((host.data_dir, host.data_log_dir)))


def refuse_second_leader(proof: ProofResult, *suggestions: Suggestion) -> Refusal:
    """Refuse to start the first server, because the `proof` of one quorum has failed."""
    evidence = tuple(proof.witness.lines()) if proof.witness else (proof.reason,)
    return Refusal(Rule.ONE_QUORUM, "other servers could elect a second leader.", evidence=evidence, next=suggestions)


def proof_text(servers: int, configurations: int) -> str:
    """The line of the plan about a proof that has covered so many servers and configurations."""
    of_servers = "1 server" if servers == 1 else f"{servers} servers"
    of_configurations = "1 configuration" if configurations == 1 else f"{configurations} configurations"
    return f"only one quorum can exist (proved for {of_servers} and {of_configurations})"


def first_server_under_proof(founder: Server, known_versions: Iterable[int]) -> ServerUnderProof:
    """The first server, with only itself as a member."""
    # higher than all known versions: ZooKeeper gives a static configuration the zxid of the new epoch (ZOOKEEPER-1783)
    version = max(known_versions, default=0) + 1
    alone = ObservedConfig(Members.of(founder).at_version(version), "its new configuration")
    return ServerUnderProof(f"{founder.id}, the first server", founder.id, (alone,), reconfig_enabled=True)


def _state_after(
    founder: Server, survivors: list[Survivor], gone: list[LostVoter], survey: Survey
) -> tuple[ServerUnderProof, ...]:
    """Each server with the configurations that it may use when the first server starts.

    A disk that was moved aside could be put back.
    """
    servers = [first_server_under_proof(founder, [survivor.members.version for survivor in survivors])]
    for survivor in survivors:
        if survivor.id == founder.id:
            continue
        disk = survey.disk(survivor.host)
        on_disk = tuple(configs_on_disk(survivor.id, disk)) if disk else ()
        configs = on_disk or (ObservedConfig(survivor.members, survivor.host),)
        servers.append(ServerUnderProof(f"{survivor.host} (moved aside)", survivor.id, configs, reconfig_enabled=True))
    servers += [ServerUnderProof(f"{lost.host} ({lost.fate})", lost.server.id, gone=True) for lost in gone]
    return tuple(servers)


class Joins(NamedTuple):
    """The servers that join the first one. `later`: the voters that the operator must add afterwards."""

    voters: tuple[str, ...]
    observers: tuple[str, ...]
    later: tuple[str, ...]


def joins_of(recovery: Recovery, inventory: Inventory, *, wait: bool) -> Joins:
    """Which servers `recover` adds. Two newcomers would be a quorum of three voters, so the second must `wait` (R2)."""
    roles = {host.name: host.role for host in inventory.hosts}
    if recovery.restore:
        roles |= {name: server.role for name, server in recovery.restore.cleared}
    observers = tuple(name for name in recovery.others if roles.get(name) is Role.OBSERVER)
    voters = tuple(name for name in recovery.others if name not in observers)
    if wait:
        return Joins(voters, observers, later=())
    return Joins(voters[:1], observers, later=voters[1:])
