"""Plans to prepare an existing ensemble for changes by zkprov, with one rolling restart.

ZooKeeper itself makes a static configuration dynamic (R12). First, `reconfigEnabled` is written to
zoo.cfg of every member. Then the followers restart, the leader last, and the newly elected leader
gives the configuration its version. The members and the quorums stay the same. A member without
`reconfigEnabled` could not rejoin after that election. So the setting is written everywhere before the
first stop, and is never taken back after it.

Only the missing lines of `zoo.cfg` are changed. The leader of a static configuration cannot hand over
leadership, because `reconfig` does not work yet. It is stopped last, and the others elect once.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence, Set

import msgspec

from zkprov.checks.changes.stop_or_remove import configuration_unknown
from zkprov.checks.cluster.electorate import servers_of
from zkprov.checks.cluster.releases import running_releases
from zkprov.checks.cluster.zoo_cfg_digests import digests
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.gates.one_quorum import state_within_step
from zkprov.checks.gates.own_disk import how_to_find_server
from zkprov.checks.health import Health
from zkprov.checks.verdict import Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.config.dynamic_config import is_list_key
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.disclosure import names_password
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import STOPPED, SUPER_PASSWORD, Inventory
from zkprov.model.release.release import TABLE, Release
from zkprov.model.release.upgrade_path import may_upgrade
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.text.shell import shell_command
from zkprov.operations.adopt.findings import AdoptionGaps
from zkprov.operations.adopt.layout_plan import LayoutChange, plan_layout
from zkprov.operations.proved_steps import as_proofs, make_step, unproved, with_wait
from zkprov.operations.restart.plan import RestartRequest, plan_restart
from zkprov.operations.upgrade.release_switch import first_start_notes, settings_of_first_start
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import REPAIRING_FORMAT, STARTING_FORMAT, Options, Plan, Refusal
from zkprov.plan.provenance import plan_of, with_backup
from zkprov.plan.refusals import AGAIN, as_command, refusal_for, why_state_forbids
from zkprov.plan.step import Step, StepKind
from zkprov.proof import prove

ZOO_CFG = "zoo.cfg"
COMMAND = "zkprov adopt"
ONCE_FIXED = Suggestion(COMMAND, AGAIN)
CLOSED_FOLDER = 'docs/adopting.md, "If ZooKeeper cannot write next to zoo.cfg"'


class AdoptRequest(RestartRequest, frozen=True):
    """A request to add all that is `missing`. `names`: the members that are restarted for it.

    `layouts`: host → how its server is started, for members whose release zkprov can switch
    `keep_unit`: whether units and releases must stay as they are
    """

    missing: AdoptionGaps = AdoptionGaps()
    layouts: Mapping[str, Layout] = {}
    keep_unit: bool = False

    @property
    def command(self) -> str:
        return COMMAND


def plan_adopt(health: Health, inventory: Inventory, request: AdoptRequest) -> Plan | Refusal | None:
    """Plan the adoption. None if nothing is missing.

    `health` must be checked for a change, with `findings.members_behind` excused.
    """
    live = health.topology.live
    lacks = request.missing
    if live is None:
        return refusal_for(configuration_unknown(health), COMMAND)
    change, obstacles = plan_layout(health, inventory, request.layouts, keep_unit=request.keep_unit)
    old = _too_old(health) if change.old is None and not obstacles else None
    if refused := refuse_obstacles(health, live, inventory, lacks, change, [old] if old else obstacles):
        return refused
    if not lacks.restarts and change.old is None:
        if (stop := why_state_forbids(health, COMMAND)) or not lacks.ledger:
            return stop or change.postponed
        plan = plan_of(health, live, inventory, request, kind=PlanKind.ADOPT, steps=(_last(health, live),))
        return msgspec.structs.replace(plan, missing=lacks.lines, notes=(*lacks.notes, *change.notes))
    mixed = health.gate(Gate.RELEASE)
    if mixed.stops:
        evidence = tuple(str(e) for e in mixed.evidence) or (mixed.summary,)
        ways = (as_command(mixed.remedy), ONCE_FIXED)
        return Refusal(
            Rule.ASK_EVERY_SERVER, "the members run different releases.", evidence, ways, exit_code=ExitCode.NOT_HEALTHY
        )
    # the leader decides whether `reconfig` is possible
    off = {m.id for m in lacks.members if "reconfigEnabled" in m.settings}
    leads = {x.id for x in health.leaders if not x.stranger}
    why_not = "a static configuration cannot be changed" if lacks.static else ""
    why_not = why_not or ("the leader runs without reconfigEnabled" if leads & off else "")
    why_not = why_not or (f"{change.old} is too old for that" if change.upgrades else "")
    names = tuple(m.host for m in lacks.members if m.restart or change.upgrades or m.host in change.moves)
    request = msgspec.structs.replace(request, names=names, no_right=why_not or request.no_right)
    roll = plan_restart(health, inventory, request)
    if isinstance(roll, Refusal):
        if health.gate(Gate.DYNAMIC).verdict is not Verdict.FAIL:
            return roll
        # another voter cannot be added before the adoption
        return msgspec.structs.replace(roll, next=tuple(w for w in roll.next if not w[0].startswith("zkprov add-node")))
    plan = _adopting(roll, health, live, lacks, change)
    if bad := unproved(p for s in plan.steps for p in s.proofs):
        ways = (Suggestion("zkprov prove", "shows them"), ONCE_FIXED)
        return Refusal(Rule.ONE_QUORUM, "two quorums could exist during the adoption.", bad[:8], ways)
    return with_backup(plan, health, inventory)


def refuse_obstacles(
    health: Health,
    live: Members,
    inventory: Inventory,
    lacks: AdoptionGaps,
    change: LayoutChange,
    more: Sequence[Refusal],
) -> Refusal | None:
    """One refusal for `more` and for what stops every adoption; None if there is no obstacle."""
    stops = [*more, *_obstacles(health, live, inventory, lacks, change)]
    return _all_obstacles(stops) if stops else None


def _all_obstacles(stops: Sequence[Refusal]) -> Refusal:
    """One refusal for everything that only the operator can solve."""
    if len(stops) == 1:
        again = () if any(command == COMMAND for command, _ in stops[0].next) else (ONCE_FIXED,)
        return msgspec.structs.replace(stops[0], next=(*stops[0].next, *again))
    evidence = list[str]()
    ways = dict[tuple[str, str], None]()
    for number, stop in enumerate(stops, 1):
        evidence += [f"{number}. {stop}", *(f"   {line}" for line in stop.evidence)]
        own = [(way, what.removesuffix(", then:")) for way, what in stop.next if way != COMMAND]
        ways |= {(way, f"for {number}: {what}"): None for way, what in own[:1]}
        ways |= dict.fromkeys(own[1:])
    what = f"{len(stops)} obstacles must be removed before the adoption."
    return Refusal(Rule.NONE, what, tuple(evidence), (*ways, ONCE_FIXED), exit_code=max(s.exit_code for s in stops))


def _adopting(roll: Plan, health: Health, live: Members, lacks: AdoptionGaps, change: LayoutChange) -> Plan:
    """The rolling restart, with the missing settings written before it and a check after it."""
    settings = {m.id: m.settings for m in lacks.members if m.settings}
    proofs = as_proofs(_proofs(health, live)) if lacks.static else ()
    installs = [
        msgspec.structs.replace(_last(health, live), kind=StepKind.LAY_OUT, release=str(release), hosts=hosts)
        for release, hosts in change.install.items()
    ]
    steps: list[Step] = []
    # with `reconfigEnabled`, a server that cannot write next to a static zoo.cfg does not start; it gets the lines when the file moves
    early = [m for m in lacks.members if m.settings and not ((moved := change.moves.get(m.host)) and moved.folder)]
    if lacks.static and early:
        hosts = tuple(m.host for m in early)
        keys = tuple(dict.fromkeys("server.N" if is_list_key(k) else k for m in early for k in m.settings))
        undo = "restore zoo.cfg on all members"
        flag = msgspec.structs.replace(_last(health, live), kind=StepKind.FLAG, settings=keys, hosts=hosts)
        steps.append(msgspec.structs.replace(flag, proofs=proofs, undo=undo))
    turns = []
    for step in roll.steps:
        if step.kind is StepKind.RESTART:
            files = (ZOO_CFG,) if step.server in settings else ()
            undo = "" if lacks.static else step.undo
            step = msgspec.structs.replace(step, files=files, proofs=step.proofs or proofs, undo=undo)  # noqa: PLW2901
        turns.append(step)
    before, last = _with_releases(turns, health, change, roll.options)
    every = (*installs, *before, *steps, *last, _last(health, live))
    numbered = tuple(msgspec.structs.replace(s, number=n) for n, s in enumerate(every, 1))
    # members that are behind restart first, and need not pass the gates until then
    restarted = tuple(msgspec.structs.replace(r, up=r.up and r.server.id not in lacks.behind) for r in roll.restarted)
    private = files_made_private(health, lacks)
    notes = (*roll.notes, *lacks.notes, *private, *change.notes, *first_start_notes(before))
    if change.old is not None:
        releases = {i: str(r) for i, r in sorted(running_releases(health.topology).items())}
        corrects = any(layout.has_drop_in for layout in change.moves.values())
        known = max(roll.format, REPAIRING_FORMAT if corrects else STARTING_FORMAT)
        roll = msgspec.structs.replace(roll, releases=releases, format=known)
    return msgspec.structs.replace(
        roll,
        kind=PlanKind.ADOPT,
        steps=numbered,
        restarted=restarted,
        missing=(*change.lines, *lacks.lines),
        lacks=settings,
        zoo_cfgs=digests(health.topology),
        notes=notes,
    )


def _with_releases(
    turns: Sequence[Step], health: Health, change: LayoutChange, options: Options
) -> tuple[list[Step], list[Step]]:
    """The restarts for earlier releases on the upgrade path, and the last ones, which also use the new settings.

    A release without dynamic configurations must be gone everywhere before the settings are written.
    """
    if change.old is None:
        return [], list(turns)
    rolls: list[list[Step]] = []
    restarts = [s for s in turns if s.kind is StepKind.RESTART]
    for before, release in zip((change.old, *change.releases), change.releases, strict=False):
        roll: list[Step] = []
        for turn in restarts:
            layout = "" if rolls else change.layout_after(turn.host)
            step = msgspec.structs.replace(
                turn,
                release=str(release) if layout or release != before else "",
                layout=layout,
                files=(),
                settings=settings_of_first_start(health, turn.host, before, release),
                undo=f"start it as before, with {before}",
            )
            soak_s = options.soak_s if not roll and release != before else 0.0
            roll += with_wait(step, max(options.settle_s, soak_s))
        rolls.append(roll)
    if not change.old.has_reconfig:
        return [s for roll in rolls for s in roll], list(turns)
    files = {turn.server: turn.files for turn in restarts}
    last = [msgspec.structs.replace(s, files=files[s.server]) if s.kind is StepKind.RESTART else s for s in rolls[-1]]
    return [s for roll in rolls[:-1] for s in roll], last


def files_made_private(health: Health, lacks: AdoptionGaps) -> Iterator[str]:
    """A note about each zoo.cfg that other users can no longer read, because it is rewritten and contains a secret."""
    hosts = []
    for member in lacks.restarts:
        facts = health.topology.member(member.id)
        there = facts.disk.value.settings if facts is not None and facts.disk.value is not None else {}
        if any(map(names_password, (*there, *member.settings))):
            hosts.append(member.host)
    if hosts:
        what = "other users can no longer read zoo.cfg, which contains a secret"
        yield f"{', '.join(hosts)}: {what}, nor its folder if the server writes there"


def stuck_first(plan: Plan, number: int, stuck: Set[int]) -> Plan:
    """The plan with the restarts of `stuck` first, from step `number` on. Until then these members need not pass the gates."""
    at = [n for n, s in enumerate(plan.steps) if n >= number - 1 and s.kind in (StepKind.RESTART, StepKind.SETTLE)]
    turns = sorted((plan.steps[n] for n in at), key=lambda s: s.server not in stuck)
    steps = list(plan.steps)
    for n, step in zip(at, turns, strict=True):
        steps[n] = msgspec.structs.replace(step, number=n + 1)
    restarted = tuple(msgspec.structs.replace(r, up=r.up and r.server.id not in stuck) for r in plan.restarted)
    return msgspec.structs.replace(plan, steps=tuple(steps), restarted=restarted)


def _proofs(health: Health, live: Members) -> Iterator[tuple[str, prove.Proof]]:
    """Proofs of one quorum while some members have the static configuration, and some the dynamic one."""
    servers = tuple(msgspec.structs.replace(s, reconfig_enabled=True) for s in servers_of(health.topology))
    half_way = prove.prove(state_within_step(servers, live, live.at_version(live.version + 1)))
    yield "before", half_way if half_way.safe else prove.prove(servers)
    yield "some with a version, some without", half_way


def _last(health: Health, live: Members) -> Step:
    """The final check of all members."""
    leader = next((x.id for x in health.leaders if x.id is not None and not x.stranger), min(live.ids))
    return make_step(health, StepKind.ADOPT, leader, "", live, live, serving_voters(health.topology))


def _too_old(health: Health) -> Refusal | None:
    """R12: a release that cannot change its configuration safely must be upgraded first."""
    running = {f.name: Release.read(f.srvr.value.release) for f in health.topology.members if f.srvr.value}
    old = {name: r for name, r in running.items() if r is not None and not r.allows_membership_changes}
    if not old:
        return None
    evidence = tuple(f"{name} runs {release}; {release.least_advice}" for name, release in old.items())
    paths = [" -> ".join(map(str, (r, *may_upgrade(r, TABLE.best).via, TABLE.best))) for r in old.values()]
    upgrade = Suggestion(
        f"zkprov upgrade --to {TABLE.best}", f"first, one step at a time: {'; '.join(dict.fromkeys(paths))}"
    )
    ways = (upgrade, (COMMAND, "after that"))
    return Refusal(Rule.DYNAMIC_CONFIG, "the release of a member is too old for changes.", evidence, ways)


def _obstacles(
    health: Health, live: Members, inventory: Inventory, lacks: AdoptionGaps, change: LayoutChange
) -> Iterator[Refusal]:
    """What only the operator can solve, besides the obstacles of `plan_layout`."""
    members = [(f, f.disk.value, inventory.host(f.name)) for f in health.topology.members]
    strangers = tuple(
        f"{facts.name if facts else server.address} is not in the group {inventory.ensemble}"
        for server in live.servers
        if (facts := health.topology.member(server.id)) is None or inventory.host(facts.name) is None
    )
    ways: tuple[tuple[str, str], ...]
    if strangers:  # settings are written on all members
        ways = (("", f"add every member to {inventory.path}, with its folders and its address"), ONCE_FIXED)
        yield Refusal(
            Rule.DYNAMIC_CONFIG, "a member is not in the inventory.", strangers, ways, exit_code=ExitCode.NOT_HEALTHY
        )
    if unread := tuple(f"{facts.name}: {facts.disk}" for facts, disk, _ in members if disk is None):
        ways = (("", "make it readable: check zkprov_config_dir and the access to the host"), ONCE_FIXED)
        yield Refusal(
            Rule.ASK_EVERY_SERVER,
            "the zoo.cfg of a member cannot be read.",
            unread,
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    # changes of another zoo.cfg than the one that the server uses would have no effect
    if elsewhere := [(f.name, disk) for f, disk, _ in members if disk is not None and disk.server_elsewhere]:
        evidence = tuple(f"{name}: {disk.server_elsewhere}" for name, disk in elsewhere)
        ways = (("", how_to_find_server(elsewhere[0][1], "correct zkprov_config_dir")), ONCE_FIXED)
        headline = "a member uses another zoo.cfg than the inventory names."
        yield Refusal(Rule.ASK_EVERY_SERVER, headline, evidence, ways, exit_code=ExitCode.NOT_HEALTHY)
    if lacks.right:
        password = f"choose a password, and export it as {SUPER_PASSWORD}; adopt then writes its digest"
        if any(disk is not None and SUPER_DIGEST in disk.settings for _, disk, _ in members):
            password = f"export the super user's password as {SUPER_PASSWORD}"
        if lacks.other_password:
            lost = f"if it is lost, remove {SUPER_DIGEST} from every zoo.cfg: adopt then writes a new one"
            password = f"give the password of that digest in {SUPER_PASSWORD}; {lost}"
        grant = Suggestion("zkprov grant", "or, if the ensemble has a super user, let it grant the right to zkprov")
        ways = (("", password), grant, ONCE_FIXED)
        yield Refusal(Rule.DYNAMIC_CONFIG, "zkprov would have no right to change the members.", (lacks.right,), ways)
    # ZooKeeper writes its dynamic configuration next to zoo.cfg. If it cannot, it only logs that, and has lost the
    # configuration at its next start
    closed = [h for _, disk, h in members if disk is not None and disk.config_writable is False and h is not None]
    if closed := [h for h in closed if h.name not in {*change.moves, *change.moves_later}]:
        evidence = tuple(f"{h.name}: the server's user cannot create files in {h.zoo_cfg_dir}" for h in closed)
        own = f"let the server use a zoo.cfg in a folder of its own: see {CLOSED_FOLDER}"
        chown = shell_command("chown {} {}", closed[0].user, closed[0].zoo_cfg_dir)
        give = (chown, f"on {', '.join(h.name for h in closed)}")
        ways = (("", own), ("", "or, only if root runs no program from that folder:"), give, ONCE_FIXED)
        yield Refusal(Rule.DYNAMIC_CONFIG, "ZooKeeper cannot write its configuration next to zoo.cfg.", evidence, ways)
    names = {m.host for m in lacks.members if m.restart or m.host in change.moves}
    if managed := refuse_other_manager(inventory, names, (*change.lines, *lacks.lines)):
        yield managed


def refuse_other_manager(inventory: Inventory, names: Set[str], missing: Sequence[str]) -> Refusal | None:
    """R10: another program that writes zoo.cfg on these hosts would remove the line that names the dynamic configuration."""
    managed = [h.name for h in inventory.hosts if h.name in names and h.foreign_config_manager != STOPPED]
    if not managed:
        return None
    evidence = (
        f"{', '.join(managed)}: Puppet, Chef, Ansible or Salt could write zoo.cfg there",
        "after the adoption, that would bring back an old configuration",
        *(f"missing  {line}" for line in missing),
    )
    stopped = f"for the whole group, set zkprov_foreign_config_manager: {STOPPED} in {inventory.path}, then:"
    ways = (("", "make sure that no such program writes zoo.cfg on these hosts"), ("", stopped), (COMMAND, ""))
    return Refusal(Rule.LIVE_CONFIG, "another configuration manager may overwrite zoo.cfg.", evidence, ways)
