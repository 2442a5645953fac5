"""Decides how to rebuild an ensemble that lost its quorum for good.

The former quorum must not come back, so the operator must confirm each voter without data by name. The
first server uses the disk that ZooKeeper would prefer: the highest epoch, then the highest zxid. If
another disk has a newer configuration, the rebuild is refused, because its members may have newer data.
All other disks are moved aside before the first server starts. Otherwise one with a higher
configuration could take it over.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import combinations, islice
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.electorate import lists_on_disk
from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.gates.own_disk import is_blank
from zkprov.checks.health import Condition, Health
from zkprov.checks.verdict import Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.repair.backup import DataExtent
from zkprov.model.repair.recovery import LostVoter, Recovery, Survivor
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Outcome, ServerFacts, Survey
from zkprov.model.text.durations import utc
from zkprov.model.text.shell import plain_name
from zkprov.operations.recover.confirmations import (
    REPLACE_WHY,
    Attested,
    WithoutData,
    confirming_options,
    match_confirmations,
)
from zkprov.plan.plan import Refusal
from zkprov.plan.refusals import AGAIN
from zkprov.plan.server_lines import lost_address_notes
from zkprov.proof import prove
from zkprov.proof.possible_configs import ObservedConfig, ServerUnderProof

STATUS = Suggestion("zkprov status", "shows all servers")
RECOVER = Suggestion("zkprov recover", AGAIN)
BACKUPS = Suggestion("zkprov backup restore --dry-run", "shows how the newest backup would be restored")
TRIED = 5000
"""How many sets of missing servers are tried, the smallest first, to find one that completes a quorum."""


def plan_recovery(
    health: Health, reached: Mapping[str, DataExtent | str], inventory: Inventory, attested: Attested
) -> Recovery | Refusal | None:
    """How to rebuild the ensemble; None if a quorum serves.

    `reached`: host → how far its data reaches, or why that is unknown

    Raises BadInput if the operator confirms an unknown server, or something that the survey disproves.
    """
    survey = health.topology.survey
    if (serving := [f for f in survey.servers if f.serving]) and health.topology.live is not None:
        return _still_serves(health, serving)
    base = newest_list(survey, inventory)
    if base is None:
        evidence = tuple(f"{f.name}: {f.disk}" for f in survey.servers)
        ways = (("", "make the files on these hosts readable"), RECOVER, BACKUPS)
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "no disk has a readable configuration.",
            evidence,
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    voters = [s for s in base.servers if s.votes]
    hosts = {s.id: next((h for h in inventory.hosts if h.is_server(s)), None) for s in base.servers}
    survivors = []
    without = []
    for server in voters:
        host = hosts[server.id]
        disk = survey.disk(host.name) if host else None
        if host is None or disk is None or is_blank(disk):
            without.append(server)
            continue
        if disk.my_id != server.id:
            return _refuse_half_disk(server, host, disk)
        far = reached.get(host.name, "its data was not read")
        if isinstance(far, str) or far.damaged:
            return _refuse_unread(host, far if isinstance(far, str) else far.damaged)
        survivors.append(Survivor(server.id, host.name, newest_on(disk) or base, far))
    if base.quorums.contains_quorum(frozenset(s.id for s in survivors)):
        return _not_lost(base, survivors)
    if base.hierarchical:
        return _groups(base, survivors, without, hosts)
    gone = _lost_voters(base, without, hosts, survey, attested)
    empty = [host.name for s in without if (host := hosts[s.id]) and survey.disk(host.name) is not None]
    if isinstance(gone, Refusal) and len(empty) == len(voters):
        # no confirmation could lead to a recovery
        seen = tuple(f"{name}: its disk is empty" for name in empty)
        mount = ("", "if a disk is only not mounted, mount it")
        return Refusal(Rule.ASK_EVERY_SERVER, "no voter has any data left.", seen, (mount, BACKUPS))
    if isinstance(gone, Refusal):
        return gone
    if not survivors:
        return Refusal(Rule.ASK_EVERY_SERVER, "no voter has any data left.", tuple(map(str, gone)), (BACKUPS,))
    survivors.sort(key=lambda s: _rank(s, survey), reverse=True)
    best = survivors[0]
    if (newer := next((s for s in survivors if s.members.version > best.members.version), None)) is not None:
        evidence = (str(best), str(newer), f"the newest known configuration is {base.version_hex}")
        headline = f"{best.host} has the newest data, but an older configuration than {newer.host}."
        choose = ("", 'choose one of them, and move the disk of the other aside: docs/incidents.md, "No quorum"')
        return Refusal(Rule.ASK_EVERY_SERVER, headline, evidence, (choose, RECOVER))
    return _plan(base, survivors, gone, hosts, inventory, survey)


def _rank(survivor: Survivor, survey: Survey) -> tuple[int, int, int]:
    """A disk that was partly wiped can have kept a later epoch than its data, so the epoch of its last zxid counts."""
    disk = survey.disk(survivor.host)
    zxid = survivor.reached.zxid
    return (zxid >> 32, zxid, survivor.id) if disk is not None and disk.wiped else survivor.rank


def newest_list(survey: Survey, inventory: Inventory) -> Members | None:
    """The newest configuration on a disk of the inventory's hosts, committed or not, that names its own server."""
    found = []
    for host in inventory.hosts:
        disk = survey.disk(host.name)
        members = newest_on(disk) if disk else None
        if disk is not None and members is not None and disk.has_data and disk.my_id in members.ids:
            found.append(members)
    return max(found, key=lambda m: (m.version, len(m.servers)), default=None)


def newest_on(disk: Disk) -> Members | None:
    """The newest configuration on the disk, committed or not."""
    lists = [x.members for x in (disk.acting, disk.next if disk.reconfig_enabled else None) if x is not None]
    return max((m for m in lists if m.servers), key=lambda m: m.version, default=None)


def _still_serves(health: Health, serving: list[ServerFacts]) -> Refusal | None:
    """Refuse to rebuild an ensemble that serves, unless it is healthy: then there is nothing to do."""
    if health.condition is Condition.UNSAFE:
        incident = next(iter(health.incidents), None)
        bad = next(g for g in health.gates if g.unsafe and g.verdict is Verdict.FAIL)
        evidence = tuple(str(e) for e in (incident.evidence if incident else bad.evidence)[:5])
        headline = f"the ensemble has a quorum, but is unsafe: {incident or f'{bad.gate}: {bad.summary}'}."
        ways = (Suggestion("zkprov heal --plan", "compares the sides and shows the repair"), STATUS)
        return Refusal(Rule.ONE_QUORUM, headline, evidence, ways)
    if health.spare >= 0:
        return None
    evidence = tuple(f"{f.name} serves" + (f" as {f.srvr.value.mode}" if f.srvr.value else "") for f in serving[:5])
    headline = "a server still serves, so the quorum is not lost for good."
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        headline,
        evidence,
        (STATUS, Suggestion("zkprov heal --plan", "repairs a split")),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _groups(
    base: Members, survivors: list[Survivor], without: list[Server], hosts: Mapping[int, InventoryHost | None]
) -> Refusal:
    """Refuse to rebuild an ensemble with quorum groups.

    Names the fewest servers that would complete a quorum if they came back.
    """
    left = frozenset(s.id for s in survivors)
    evidence = [f"has data: {s}" for s in sorted(survivors, key=lambda s: s.rank, reverse=True)]
    evidence.append(f"these are not a quorum: {base.quorums.describe()}")
    sizes = range(1, len(without) + 1)
    some = (frozenset(s.id for s in back) for n in sizes for back in combinations(without, n))
    fewest = next((ids for ids in islice(some, TRIED) if base.quorums.contains_quorum(left | ids)), None)
    ways = [("", 'or rebuild it manually, without groups: docs/recover.md, "A list with groups"')]
    if fewest:
        names = ", ".join(h.name if (h := hosts[s.id]) else f"server {s.id}" for s in without if s.id in fewest)
        result = "that completes a quorum, and nothing is lost"
        ways.insert(0, ("", f"if possible, bring {names} back with their disks: {result}"))
    return Refusal(
        Rule.DYNAMIC_CONFIG, "zkprov cannot rebuild an ensemble with quorum groups.", tuple(evidence), tuple(ways)
    )


def _not_lost(base: Members, survivors: list[Survivor]) -> Refusal:
    names = ", ".join(s.host for s in survivors)
    headline = f"a quorum still has its data: {names}."
    command = f"zkprov restart --only {','.join(s.host for s in survivors)}"
    start = (command, f"starts those that are down; they are a quorum of {base}")
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        headline,
        tuple(str(s) for s in survivors),
        (start, STATUS),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _refuse_half_disk(server: Server, host: InventoryHost, disk: Disk) -> Refusal:
    headline = f"{host.name} has data of another server, or only part of its own."
    evidence = (f"its myid is {'missing' if disk.my_id is None else disk.my_id}, not {server.id}", *disk.problems)
    aside = ("", f"find out which: restore its files, or move {_folders(host)} aside")
    return Refusal(Rule.ASK_EVERY_SERVER, headline, evidence, (aside, RECOVER), exit_code=ExitCode.NOT_HEALTHY)


def _folders(host: InventoryHost) -> str:
    return " and ".join(dict.fromkeys((host.data_dir, host.data_log_dir)))


def _refuse_unread(host: InventoryHost, why: str) -> Refusal:
    headline = f"cannot determine the last write on the disk of {host.name}."
    look = ("", f"make {host.data_dir} on {host.name} readable; if it is damaged, look at it first")
    aside = ("", f"if its data is lost, move {_folders(host)} aside")
    return Refusal(Rule.ASK_EVERY_SERVER, headline, (why,), (look, aside, RECOVER), exit_code=ExitCode.NOT_HEALTHY)


def _lost_voters(
    base: Members,
    without: list[Server],
    hosts: Mapping[int, InventoryHost | None],
    survey: Survey,
    attested: Attested,
) -> list[LostVoter] | Refusal:
    """The voters without data, as the operator confirms them; refused if one is not confirmed.

    Each needs the option that fits: `--wiped` if its disk is empty, otherwise `--dead`.
    """
    servers = []
    for server in without:
        host = hosts[server.id]
        name = host.name if host else plain_name(str(client_of(server) or server.address.host))
        facts = survey.by_name(name) or next((f for f in survey.servers if f.id == server.id), None)
        servers.append(WithoutData(server, name, facts))
    found, missing = match_confirmations(servers, attested, f"is not a voter without data; the members are {base}")
    if not missing:
        return found
    evidence = (*map(str, missing), "with their data, they could elect another leader")
    again = ("zkprov recover" + confirming_options(found, missing), REPLACE_WHY)
    return Refusal(Rule.ONE_QUORUM, "confirm that the missing voters will not come back.", evidence, (again,))


def _plan(
    base: Members,
    survivors: list[Survivor],
    gone: list[LostVoter],
    hosts: Mapping[int, InventoryHost | None],
    inventory: Inventory,
    survey: Survey,
) -> Recovery | Refusal:
    best = survivors[0]
    line = base.get(best.id)
    host = hosts[best.id]
    if line is None or host is None:
        raise AssertionError(best)
    founder = msgspec.structs.replace(line, role=Role.PARTICIPANT)
    proved = prove.prove(state_after(founder, survivors, gone, survey))
    if not proved.safe:
        evidence = tuple(proved.witness.lines()) if proved.witness else (proved.reason,)
        aside = ("", "find out which configuration is right, and move the disk with the other one aside")
        ways = (Suggestion("zkprov prove", "shows which"), aside, RECOVER)
        return Refusal(Rule.ONE_QUORUM, "other servers could elect a second leader.", evidence, ways)
    # voters come first, because observers do not help to survive a failure
    here = [h for h in inventory.hosts if any(h.is_server(s) for s in base.servers) and h.name != best.host]
    present = {h.name for h in here if (f := survey.by_name(h.name)) and f.disk.outcome in (Outcome.OK, Outcome.ABSENT)}
    dead = {g.host for g in gone if g.fate == "destroyed"}
    others = [h.name for h in sorted(here, key=lambda h: h.role is Role.OBSERVER) if h.name in present - dead]
    held = [n for n in others if (f := survey.by_name(n)) and f.disk.outcome is Outcome.OK]
    last = max((s.reached.last_ms for s in survivors), default=0)
    behind = [s for s in survivors[1:] if _rank(s, survey)[:2] < _rank(best, survey)[:2]]
    notes = [
        f"writes after zxid {best.reached.zxid:#x} that only {', '.join(g.host for g in gone)} had are lost"
        + (f"; the last remaining write is from {utc(last)}" if last else ""),
        *(f"{s.host} has older data (up to {s.reached.zxid:#x}); it is moved aside, not merged" for s in behind),
        *(note for host in here if host.name in others for note in lost_address_notes(host, base)),
    ]
    return Recovery(
        ensemble=inventory.ensemble,
        base=base,
        founder=founder,
        host=best.host,
        survivors=tuple(survivors),
        gone=tuple(gone),
        hosts=(best.host, *held),
        others=tuple(others),
        proof=proof_text(proved.servers, proved.lists),
        notes=tuple(notes),
    )


def proof_text(servers: int, configurations: int) -> str:
    """The line of the plan about a proof that has covered so many servers and configurations."""
    of_servers = f"{servers} server{'s' * (servers != 1)}"
    of_configurations = f"{configurations} configuration{'s' * (configurations != 1)}"
    return f"only one quorum can exist (proved for {of_servers} and {of_configurations})"


def state_after(
    founder: Server, survivors: list[Survivor], gone: list[LostVoter], survey: Survey
) -> tuple[ServerUnderProof, ...]:
    """Each server with the configurations that it may use when the first server starts.

    The first server has only itself as a member. A disk that was moved aside could be put back.
    """
    # higher than all known versions: ZooKeeper gives a static configuration the zxid of the new epoch (ZOOKEEPER-1783)
    highest = max((s.members.version for s in survivors), default=0) + 1
    alone = Members.of(founder).at_version(highest)
    servers = [
        ServerUnderProof(
            f"{founder.id}, the first server",
            founder.id,
            (ObservedConfig(alone, "its new configuration"),),
            reconfig_enabled=True,
        )
    ]
    for survivor in survivors:
        if survivor.id == founder.id:
            continue
        disk = survey.disk(survivor.host)
        lists = tuple(lists_on_disk(survivor.id, disk)) if disk else ()
        own = lists or (ObservedConfig(survivor.members, survivor.host),)
        servers.append(ServerUnderProof(f"{survivor.host} (moved aside)", survivor.id, own, reconfig_enabled=True))
    servers += [ServerUnderProof(f"{g.host} ({g.fate})", g.server.id, gone=True) for g in gone]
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
    return Joins(voters, observers, ()) if wait else Joins(voters[:1], observers, voters[1:])
