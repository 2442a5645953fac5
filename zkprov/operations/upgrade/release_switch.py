"""Makes the plans of upgrades and downgrades.

Each release on the upgrade path is installed on all hosts before the first stop. Then one server, an
observer or a follower, runs it alone for a while. The others follow as in a rolling restart, the
leader last.

`upgrade`, `downgrade` and the rollback of `abort` use the same steps. The plan says which release each
member may run at each step, which replaces the gate `release` meanwhile.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence, Set
from typing import ClassVar

import msgspec

from zkprov.checks.changes.stop_or_remove import Leaver, configuration_unknown, member_named, voters_in_sync
from zkprov.checks.cluster.releases import TRUST_EMPTY, lacks_snapshot, running_releases, why_not_installable
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.next_start import why_next_start_fails
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.release.release import Release, concerns
from zkprov.model.release.upgrade_path import may_downgrade, may_upgrade, upgrade_path
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.operations.proved_steps import make_step, with_wait
from zkprov.operations.restart.plan import (
    RestartRequest,
    in_restart_order,
    notes_of,
    restart_step,
    why_no_handover,
    why_no_quorum_left,
)
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import listed, names_in
from zkprov.plan.plan import Plan, Refusal, Restarted
from zkprov.plan.provenance import plan_of, with_backup
from zkprov.plan.refusals import AGAIN, refusal_for, why_state_forbids
from zkprov.plan.step import Step, StepKind

ReleasePath = tuple[Release, ...] | Refusal
"""The releases that members run one after another, with the target last."""


class SwitchRequest(RestartRequest, frozen=True, kw_only=True):
    """A request to run another release on all members. `names`: all of them, also those that run it already.

    `target`: the release that all are to run
    `laid`: host → the releases that are installed there completely
    `fixed`: host → why it cannot be switched, if it reports that itself
    `known`: the releases that all hosts can have
    """

    kind: ClassVar[PlanKind]
    target: Release
    laid: Mapping[str, tuple[str, ...]]
    fixed: Mapping[str, str] = {}
    known: frozenset[Release] = frozenset()

    @property
    def accepts(self) -> str:
        """The `--accept` options of this request, each with a blank before it."""
        return "".join(f" --accept {risk}" for risk in self.options.accepted)

    def path(self, health: Health, running: Mapping[int, Release], rest: Sequence[Release]) -> ReleasePath:
        """The upgrade path. `rest`: the releases that run, without the target."""
        raise NotImplementedError

    def notes(self, old: Release) -> Iterable[str]:
        """What the plan says about the change from the release `old`."""
        raise NotImplementedError


def plan_release_change(health: Health, inventory: Inventory, request: SwitchRequest) -> Plan | Refusal | None:
    """Plan another release for all members. None if all run it already.

    `health` must be checked for a change, with the present releases accepted.
    """
    live = health.topology.live
    if live is None:
        return refusal_for(configuration_unknown(health), request.command)
    # only a handover of leadership needs a dynamic configuration, which is checked below
    if stop := why_state_forbids(health, request.command, unneeded=frozenset({Gate.DYNAMIC})):
        return stop
    running = running_releases(health.topology)
    rest = sorted({r for r in running.values() if r != request.target})
    if not rest:
        return None
    hops = refuse_mixed(health, running) if rest[0] < request.target < rest[-1] else request.path(health, running, rest)
    if isinstance(hops, Refusal):
        return hops
    members = [member_named(health.topology, name) for name in request.names]
    asked = in_restart_order([x for x in members if x.id is not None and running.get(x.id) != request.target])
    if no_way := _no_way(health, asked, running, hops, inventory, request):
        return no_way
    here = voters_in_sync(health)
    if short := why_no_quorum_left(health, live, asked, request):
        return short
    leader = next((x for x in asked if x.part == "leader"), None)
    old = next(r for r in running.values() if r != request.target)
    why_not = why_no_handover(health, leader, here, request) if leader is not None else "the leader is not restarted"
    restarted = tuple(Restarted(x.name, s, x.up) for x in asked if x.id is not None and (s := live.get(x.id)))
    steps = _steps(health, live, restarted, old, hops, here, request, hands_over=not why_not)
    plan = plan_of(health, live, inventory, request, kind=request.kind, steps=steps)
    done = [i for i, r in running.items() if r == request.target]
    own = (
        *notes_of(health, live, restarted, here, why_not if leader is not None else "", request),
        *([f"{request.target} already runs on {listed(done, names_in(health.topology))}"] if done else []),
        *first_start_notes(steps),
        *request.notes(old),
        # servers also run the releases in between, and restart under load with them
        *(f"{release}: {concern}" for release in hops for concern in concerns(release)),
        *([] if request.target.allows_membership_changes else [f"{request.target}: {request.target.least_advice}"]),
        "members cannot be added or removed until all run the same release",
    )
    plan = msgspec.structs.replace(
        plan, restarted=restarted, notes=own, releases={i: str(r) for i, r in sorted(running.items())}
    )
    return with_backup(plan, health, inventory)


def settings_of_first_start(health: Health, host: str, before: Release, release: Release) -> tuple[str, ...]:
    """What a server needs in zoo.cfg to start once with a release that requires a snapshot, if it has none yet."""
    lacks = release.needs_snapshot and not before.needs_snapshot and lacks_snapshot(health.topology, host)
    return (TRUST_EMPTY,) if lacks else ()


def first_start_notes(steps: Iterable[Step]) -> tuple[str, ...]:
    hosts = ", ".join(s.host for s in steps if s.kind is StepKind.RESTART and s.settings)
    return (f"no snapshot yet on {hosts}: each starts once with {TRUST_EMPTY}, and then has one",) if hosts else ()


def who_runs(health: Health, running: Mapping[int, Release]) -> tuple[str, ...]:
    """One line for each release, with the members that run it."""
    by_release = {r: [i for i in running if running[i] == r] for r in sorted(set(running.values()))}
    return tuple(f"{release} runs on {listed(ids, names_in(health.topology))}" for release, ids in by_release.items())


def refuse_mixed(health: Health, running: Mapping[int, Release]) -> Refusal:
    """Refuse because the members run different releases, and the target is none to which all of them can change."""
    ways = ways_to_one_release(health, running)
    return Refusal(Rule.ASK_EVERY_SERVER, "the members run different releases.", who_runs(health, running), ways)


def ways_to_one_release(health: Health, running: Mapping[int, Release]) -> tuple[tuple[str, str], ...]:
    """Commands after which all members run one release, each with its purpose."""
    if ways := commands_to_one_release(running.values()):
        return ways
    first, second, *_ = sorted(set(running.values()))
    oldest = [i for i in sorted(running) if running[i] == first]
    names = names_in(health.topology)
    path = ", then ".join(map(str, upgrade_path(first, second))) or "a release that others run"
    return (
        ("", f"change {listed(oldest, names)} manually to {path}, one server at a time; before each stop:"),
        Suggestion(f"zkprov ok-to-stop {listed(oldest[:1], names)}", ""),
    )


def commands_to_one_release(running: Iterable[Release]) -> tuple[tuple[str, str], ...]:
    """The upgrade and the downgrade that are allowed between two releases. No single command brings three together."""
    releases = sorted(set(running))
    if len(releases) != 2:
        return ()
    old, new = releases
    up = Suggestion(f"zkprov upgrade --to {new}", "completes the interrupted upgrade")
    back = Suggestion(f"zkprov downgrade --to {old} --reason …", "returns to the older release")
    return (up,) * may_upgrade(old, new).allowed + (back,) * may_downgrade(new, old).allowed


def _no_way(
    health: Health,
    asked: Sequence[Leaver],
    running: Mapping[int, Release],
    hops: Sequence[Release],
    inventory: Inventory,
    request: SwitchRequest,
) -> Refusal | None:
    """Refuse if a host cannot change its release, a release on the path is not available, or a rollback is impossible."""
    again = Suggestion(request.command, AGAIN)
    name_it = ("", f"add it to zkprov_releases ({inventory.path})")
    hosts = {x.name: inventory.host(x.name) for x in asked}
    strange = tuple(f"{n} is not in the group {inventory.ensemble}" for n, host in hosts.items() if host is None)
    if strange:
        way_out = ("", f"add it to {inventory.path}, so that zkprov can stop and start it")
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "zkprov cannot upgrade every member.",
            strange,
            (way_out, again),
            exit_code=ExitCode.NOT_HEALTHY,
        )
    known = [(x, host) for x in asked if (host := hosts[x.name]) is not None]
    if fixed := tuple(
        f"{host.name}: {why}" for _, host in known if (why := host.why_no_switch or request.fixed.get(host.name))
    ):
        ways = (
            [Suggestion("zkprov adopt", "lets the units start releases that zkprov can switch")]
            if request.fixed
            else []
        )
        ways.append(
            Suggestion(f"zkprov ok-to-stop {asked[0].name}", "before you change it manually; the same for each member")
        )
        return Refusal(Rule.NONE, "zkprov cannot change the release of every member.", fixed, tuple(ways))
    unfit = [
        f"{x.name}: {r}: {why}"
        for x, _ in known
        for r in hops
        for why in why_next_start_fails(health.topology, x.name, r)
    ]
    if unfit:
        correct = ("", "correct these lines; that needs no restart")
        headline = "a member would not start with the new release."
        return Refusal(Rule.ASK_EVERY_SERVER, headline, tuple(unfit), (correct, again), exit_code=ExitCode.NOT_HEALTHY)
    unnamed = [
        r
        for r in map(str, hops)
        if all(h.source_of(r) is None and r not in request.laid.get(h.name, ()) for _, h in known)
    ]
    if unnamed:
        others = tuple(f"the upgrade path also needs {r}" for r in unnamed[1:])
        listed = dict.fromkeys(release for _, host in known for release in host.releases)
        evidence = (f"zkprov_releases has {', '.join(listed) or 'no release'}", *others)
        return Refusal(
            Rule.NONE,
            f"{unnamed[0]} is not in zkprov_releases.",
            evidence,
            (name_it, again),
            exit_code=ExitCode.WRONG_USAGE,
        )
    lacking = [
        f"{host.name}: {why}"
        for _, host in known
        for release in map(str, hops)
        if release not in request.laid.get(host.name, ()) and (why := why_not_installable(host, release))
    ]
    if lacking:
        return Refusal(
            Rule.NONE,
            "a release on the upgrade path is not available.",
            tuple(lacking),
            (name_it, again),
            exit_code=ExitCode.WRONG_USAGE,
        )
    stuck = [
        (host, running[x.id])
        for x, host in known
        if x.id is not None and str(running[x.id]) not in request.laid.get(host.name, ())
    ]
    if stuck:
        evidence = tuple(f"{host.name} runs {r}, but has no separate installation of it" for host, r in stuck)
        # only a local installation is found by the inventory
        install = [
            name_it
            if host.connection == "local"
            else ("", f"install it as {host.install_dir}/apache-zookeeper-{r}-bin")
            for host, r in stuck
        ]
        return Refusal(
            Rule.UNDO_WHAT_IS_SURE, "a rollback would be impossible.", evidence, (*dict.fromkeys(install), again)
        )
    return None


def _steps(
    health: Health,
    live: Members,
    restarted: Sequence[Restarted],
    old: Release,
    hops: Sequence[Release],
    here: Set[int],
    request: SwitchRequest,
    *,
    hands_over: bool,
) -> list[Step]:
    hosts = tuple(x.host for x in restarted)
    install = make_step(health, StepKind.LAY_OUT, restarted[0].server.id, "", live, live, here)
    steps = [msgspec.structs.replace(install, number=n, release=str(r), hosts=hosts) for n, r in enumerate(hops, 1)]
    continued = len(restarted) < len(live.servers)
    settle_s = request.options.settle_s
    for before, release in zip((old, *hops), hops, strict=False):
        # the leader comes last, and hands over leadership if both releases allow it
        may = hands_over and before.allows_membership_changes and release.allows_membership_changes
        for member in restarted:
            over = may and member is restarted[-1]
            once = settings_of_first_start(health, member.host, before, release)
            undo = f"start it with {before} again"
            given = {"release": str(release), "settings": once, "undo": undo}
            step = restart_step(health, live, member, here, len(steps) + 1, hands_over=over, **given)
            first = member is restarted[0] and not continued
            steps += with_wait(step, max(request.options.soak_s, settle_s) if first else settle_s)
    return steps
