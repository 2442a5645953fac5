"""Plans the repair of an adopted ensemble after another program has written zoo.cfg.

The way depends on the leader:

- **It has the dynamic configuration.** Each zoo.cfg names that one again. Members that were started with the other file restart
  one at a time.
- **It is static, and all members follow it.** The server lines stay, and a rolling restart gives them a new version (R12).
- **It is static and lacks members, or there is none.** A server with a version cannot join a leader without one, and could elect
  a second leader with the members that were left out. So those are stopped and disabled first. Then all others stop, and all
  start with the dynamic configuration.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

import msgspec

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.overwritten import (
    confirmed_version,
    has_static_file,
    has_static_leader,
    other_danger,
    overwritten,
    second_side,
)
from zkprov.checks.cluster.server_reports import list_on_disk, member_at, own_list
from zkprov.checks.cluster.topology import ServerStanding, Topology, topology_of
from zkprov.checks.cluster.zoo_cfg_digests import digests
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.config.zoo_cfg import POINTER
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.text.shell import shell_command
from zkprov.operations.adopt.plan import COMMAND, ONCE_FIXED, refuse_other_manager
from zkprov.operations.adopt.repair_findings import (
    Damage,
    Rights,
    find_damage,
    has_dynamic_leader,
    is_unconfirmed,
    quorums_meet,
    right_config,
    static_configs,
    to_stop_first,
    with_outdated,
)
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import REPAIRING_FORMAT, Plan, Refusal, Restarted
from zkprov.plan.provenance import Request, plan_of
from zkprov.plan.refusals import why_state_forbids
from zkprov.plan.step import Step, StepKind

STARTS = (StepKind.RESTART, StepKind.REUNITE)
STRANDED = "stranded"
"""The folder, in a data folder, to which the operator moves a history that the ensemble does not have."""


class RepairRequest(Request, frozen=True):
    """What the hosts showed, besides the survey.

    `left_on_disks`: host → its newest dynamic file
    `stranded`: host → the zxid of its last transaction, if the servers whose data remains do not have that one
    """

    rights: Rights = Rights()
    left_on_disks: Mapping[str, Members] = {}
    stranded: Mapping[str, int] = {}


def plan_repair(health: Health, inventory: Inventory, request: RepairRequest) -> Plan | Refusal | None:
    """None if no member has lost its dynamic configuration or the super user's digest."""
    seen = health.topology
    lost = overwritten(seen)
    if not lost and not (ledger_in(seen) and has_dynamic_leader(seen)):
        return None
    if other_danger(health.gates):
        return why_state_forbids(health, COMMAND) if lost else None
    if evidence := second_side(seen):
        ways = (Suggestion("zkprov heal --plan", "shows the sides and their repair"), ONCE_FIXED)
        return Refusal(Rule.ONE_QUORUM, "the members may serve as two ensembles.", evidence, ways)

    last = right_config(seen, request.left_on_disks)
    if last is not None and is_unconfirmed(seen, last):
        return _refuse_unconfirmed(seen, last, request.left_on_disks)
    config = _static_to_keep(seen, inventory, last) or last
    if config is None or 0 < config.version < confirmed_version(seen):
        return _refuse_unknown_config(seen)
    topology = topology_of(seen.survey, config)
    members = find_damage(topology, inventory, request.rights, stays_static=not config.version)
    if not any(m.write or m.restart for m in members):
        return None

    together = bool(config.version) and not has_dynamic_leader(seen)
    if together or any(m.restart for m in members):
        members = with_outdated(topology, config, members)
    obstacles = _obstacles(topology, config, inventory, members, request, together=together)
    if refusal := next(obstacles, None):
        return refusal
    missing = tuple(_missing(members, config))
    if refusal := refuse_other_manager(inventory, {m.host for m in members if m.write}, missing):
        return refusal

    steps = _restart_together(topology, config, members) if together else _restart_in_turn(config, members)
    plan = plan_of(health, config, inventory, request, kind=PlanKind.REPAIR, steps=_numbered(steps))
    return msgspec.structs.replace(
        plan,
        format=REPAIRING_FORMAT,
        restarted=tuple(Restarted(m.host, s, m.serves) for m in members if (s := config.get(m.id)) is not None),
        lacks={m.id: m.settings for m in members if m.write},
        zoo_cfgs=digests(topology),
        missing=missing,
        notes=tuple(_notes(topology, config, members, steps)),
    )


def _static_to_keep(topology: Topology, inventory: Inventory, last: Members | None) -> Members | None:
    """The static configuration, if a rolling restart can make it dynamic, and it has every member of the `last` dynamic one."""
    leader = next((f for f in topology.members if f.serving), None) if has_static_leader(topology) else None
    static = list_on_disk(leader) if leader is not None else None
    if static is None or static.version or any(not m.same_servers(static) for m in static_configs(topology)):
        return None
    members = topology_of(topology.survey, static).members
    disks = [f.disk.value for f in members if f.serving and inventory.host(f.name) is not None]
    # with `reconfigEnabled`, a server that cannot write next to a static zoo.cfg does not start
    ready = [d for d in disks if d is not None and has_static_file(d) and d.config_writable is not False]
    if len(ready) < len(static.servers):
        return None

    ledger = ledger_in(topology)
    retired = {r.id for r in ledger.retired} if ledger else set()
    if last is None or last.version < confirmed_version(topology):
        voters = set(ledger.members) - retired if ledger else set()
        return static if voters <= static.voters and not retired & (static.ids - voters) else None
    shared = static
    for added in static.ids - last.ids:
        shared = shared.without(added)
    return static if shared.same_servers(last) and not retired & (static.ids - last.ids) else None


def _refuse_unknown_config(topology: Topology) -> Refusal:
    evidence = [f"{', '.join(overwritten(topology))}: no disk that was read has the last dynamic configuration"]
    if version := confirmed_version(topology):
        evidence.append(f"the ledger knows config {version:x}")
    ways = (
        ("", "add every member to the inventory, and make its host reachable"),
        ("", "or copy the newest zoo.cfg.dynamic.* of a backup next to a zoo.cfg"),
        ONCE_FIXED,
    )
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        "the last configuration of the ensemble is unknown.",
        tuple(evidence),
        ways,
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _refuse_unconfirmed(topology: Topology, config: Members, left_on_disks: Mapping[str, Members]) -> Refusal:
    names = ", ".join(name for name, left in left_on_disks.items() if left.same_config(config))
    evidence = [f"{names}: a dynamic file has {config.config_text}", "no server and no zoo.cfg names it"]
    if ledger := ledger_in(topology):
        evidence.append(f"the ledger has the voters {topology.names_of(set(ledger.members))}")
    ways = (
        ("", f"if it is not this ensemble's, move *.dynamic.{config.version_hex} away on {names}"),
        ("", f"if it is, replace the server lines of one zoo.cfg by {POINTER}=THAT_FILE"),
        ONCE_FIXED,
    )
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        "the newest dynamic file has unexpected members.",
        tuple(evidence),
        ways,
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _obstacles(
    topology: Topology,
    config: Members,
    inventory: Inventory,
    members: Sequence[Damage],
    request: RepairRequest,
    *,
    together: bool,
) -> Iterator[Refusal]:
    """What makes the repair unsafe. `together`: whether all members must stop."""
    yield from _wrong_ids(topology, config)
    if request.stranded:
        yield _refuse_stranded(inventory, request.stranded)
    if together:
        yield from _why_not_together(topology, config, inventory, members)
    elif Rule.SPARE_VOTER not in request.options.overrides:
        yield from _why_no_quorum_left(topology, config, members)


def _refuse_stranded(inventory: Inventory, stranded: Mapping[str, int]) -> Refusal:
    """A server that joins would delete these writes, or keep them and differ from the others."""
    evidence = tuple(
        f"{name}: its last transaction, {zxid:#x}, is not on the others" for name, zxid in stranded.items()
    )
    ways = [("", f"stop ZooKeeper on {', '.join(stranded)}, and move the data aside:")]
    sources = []
    for host in (h for h in inventory.hosts if h.name in stranded):
        folders = dict.fromkeys((host.data_dir, host.data_log_dir or host.data_dir))
        for folder in folders:
            aside = f"{folder}/{STRANDED}"
            ways.append((shell_command("mkdir {} && mv {}/version-2 {}", aside, folder, aside), f"on {host.name}"))
        sources.append(":".join([host.name, *(f"{folder}/{STRANDED}" for folder in folders)]))
    ways.append((COMMAND, "then gives them the data of the others"))
    ways.append((shell_command("zkprov salvage from {} --out {}", sources, STRANDED), "afterwards finds these writes"))
    return Refusal(Rule.ONE_QUORUM, "a member has writes that the others lack.", evidence, tuple(ways))


def _wrong_ids(topology: Topology, config: Members) -> Iterator[Refusal]:
    """Such programs also write `myid`, often by the position in a list."""
    evidence = []
    ways = []
    for facts in topology.survey.servers:
        disk = facts.disk.value
        server = member_at(config, facts)
        if disk is not None and server is not None and disk.has_data and disk.my_id != server.id:
            found = "no id" if disk.my_id is None else f"the id {disk.my_id}"
            evidence.append(f"{facts.name}: myid has {found}; its id in the configuration is {server.id}")
            correct = shell_command("echo {} > {}/myid", server.id, disk.settings.get("dataDir", "DATA_DIR"))
            ways.append((correct, f"on {facts.name}"))
    if evidence:
        yield Refusal(Rule.EMPTY_JOINER, "a member has a wrong id.", tuple(evidence), (*ways, ONCE_FIXED))


def _why_not_together(
    topology: Topology, config: Members, inventory: Inventory, members: Sequence[Damage]
) -> Iterator[Refusal]:
    static = list(static_configs(topology))
    outside = [
        f.name
        for f in topology.with_standing(ServerStanding.JOINER, ServerStanding.ROGUE, ServerStanding.DOWN)
        if f.up and any(member_at(m, f) for m in static) and own_list(f) is not None
    ]
    if outside:
        evidence = tuple(f"{name} runs, but is not in {config.config_text}" for name in outside)
        ways = (("", f"stop ZooKeeper on {', '.join(outside)}, and keep it from starting"), ONCE_FIXED)
        yield Refusal(Rule.ONE_QUORUM, "the static configuration has a server that is no member.", evidence, ways)

    absent = sorted(config.ids - {m.id for m in members})
    may_vote = any((f := topology.member(i)) is not None and f.serving for i in absent)
    may_vote |= not all(quorums_meet(m, config) for m in static)
    no_quorum = not config.quorums.contains_quorum({m.id for m in members if m.has_data})
    if no_quorum or (absent and may_vote):
        evidence = (
            *(f"{topology.name_of(i)}: not in the inventory, or its disk was not read" for i in absent),
            *(f"{m.host}: it has no data" for m in members if not m.has_data),
            f"all members of {config.config_text} must restart together",
        )
        ways = (("", f"add every member to {inventory.path}, and make its host reachable"), ONCE_FIXED)
        yield Refusal(
            Rule.ASK_EVERY_SERVER,
            "the repair needs a member that zkprov cannot restart.",
            evidence,
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )


def _why_no_quorum_left(topology: Topology, config: Members, members: Sequence[Damage]) -> Iterator[Refusal]:
    serving = {topology.member_id(f) for f in topology.members if f.serving}
    serving |= {m.id for m in members if m.restart and m.startable}
    for member in members:
        if member.restart and member.serves and not config.quorums.contains_quorum(serving - {member.id}):
            evidence = (f"{member.host} must restart; {config.quorums.describe()}",)
            forced = (f"{COMMAND} --override R4 --reason …", "stops all writes meanwhile")
            yield Refusal(Rule.SPARE_VOTER, f"without {member.host} there would be no quorum.", evidence, (forced,))


def _step(kind: StepKind, config: Members, members: Sequence[Damage]) -> Step:
    """A step for these members, without its number."""
    plain = config.at_version(0)
    spare = tolerated_failures(config.quorums, config.voters)
    if kind is StepKind.RESTART:
        return Step(0, kind, members[0].id, members[0].host, plain, plain, spare)
    return Step(0, kind, members[0].id, "", plain, plain, spare, hosts=tuple(m.host for m in members))


def _numbered(steps: Sequence[Step]) -> list[Step]:
    return [msgspec.structs.replace(step, number=number) for number, step in enumerate(steps, 1)]


def _restart_in_turn(config: Members, members: Sequence[Damage]) -> list[Step]:
    """Members that do not serve restart first, the leader last."""
    written = [m for m in members if m.write]
    restarted = [m for m in members if m.startable and (m.restart or not config.version)]
    restarted.sort(key=lambda m: (m.serves, m.leads))
    steps = [_step(StepKind.REWRITE, config, written)] if written else []
    steps += [_step(StepKind.RESTART, config, [m]) for m in restarted]
    return [*steps, _step(StepKind.VERIFY, config, [m for m in members if m.serves or m in restarted])]


def _restart_together(topology: Topology, config: Members, members: Sequence[Damage]) -> list[Step]:
    """Members that were left out stop first: they could elect a leader with any member that has its repaired zoo.cfg."""
    started = [m for m in members if m.startable]
    parts = (
        (StepKind.STOP, to_stop_first(list(static_configs(topology)), config, members)),
        (StepKind.REWRITE, [m for m in members if m.write]),
        (StepKind.REUNITE, started),
        (StepKind.VERIFY, started),
    )
    return [_step(kind, config, concerned) for kind, concerned in parts if concerned]


def _missing(members: Sequence[Damage], config: Members) -> Iterator[str]:
    """What the members have lost, and on which hosts."""
    found: dict[str, list[str]] = defaultdict(list)
    for member in members:
        if member.static and config.version:
            found[f"{POINTER} in zoo.cfg, for {config.config_text}, in place of its server lines"].append(member.host)
        elif member.static:
            found["a dynamic configuration; the restarts create it from the server lines"].append(member.host)
        elif member.outdated:
            found[f"{POINTER} in zoo.cfg, for {config.config_text}, in place of an older one"].append(member.host)
        for key, value in member.settings.items():
            found[f"{key}={value} in zoo.cfg"].append(member.host)
        if member.restart and not member.write:
            found["a restart, because the server runs with a former zoo.cfg"].append(member.host)
    return (f"{what}: {', '.join(hosts)}" for what, hosts in found.items())


def _notes(topology: Topology, config: Members, members: Sequence[Damage], steps: Sequence[Step]) -> Iterator[str]:
    kinds = {step.kind for step in steps}
    if StepKind.REUNITE in kinds and any(m.leads for m in members):
        yield "no server can join the static leader, so all stop at once; writes pause until they have started again"
    elif any(m.leads and step.host == m.host for m in members for step in steps):
        yield "the leader restarts last without a handover, so the others elect; writes pause meanwhile"
    elif kinds == {StepKind.REWRITE, StepKind.VERIFY}:
        yield "no server restarts"
    if absent := config.ids - {m.id for m in members}:
        yield f"not checked, because the disk was not read: {topology.names_of(absent)}"
    for member in members:
        if not member.startable:
            yield f"{member.host} has no data; afterwards: zkprov replace-node {member.host} --same-host"
        elif not member.has_data and any(member.host in (s.host, *s.hosts) for s in steps if s.kind in STARTS):
            yield f"{member.host} has no data; it cannot vote until it has that of the leader"
    yield "other lines of zoo.cfg stay as the other program wrote them; zkprov plan configure compares them"
    yield "units and releases are checked after the repair, and get a plan of their own"
