"""Decides which release an adoption installs, and which units and config folders it changes, so that later upgrades work.

A release that is too old for changes of members is replaced by the nearest one that is new enough. Otherwise the present release is
installed again, next to the old files, and the unit starts that one.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

import msgspec

from zkprov.checks.cluster.releases import needs_setting, running_releases
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.next_start import why_next_start_fails
from zkprov.checks.health import Health
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.release.release import TABLE, Release, why_refused
from zkprov.model.release.upgrade_path import path_to_changes, upgrade_path
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.operations.adopt.layout_texts import missing_lines, notes_about
from zkprov.plan.names import names_in
from zkprov.plan.plan import Refusal
from zkprov.plan.step import CORRECTED, CURRENT

OWN_UNIT = 'docs/adopting.md, "supervisord, rc.local and cron"'
KEEP_UNIT = Suggestion("zkprov adopt --keep-unit", "or, to leave units and releases as they are")


class LayoutChange(msgspec.Struct, frozen=True):
    """What changes besides settings.

    `old`: the release that runs now; None if nothing changes
    `releases`: the releases that the members run one after another; only the present one if it is new enough
    `moves`: host → how its server is started now, for each host whose unit must start `current`
    `install`: release → the hosts that do not have it yet
    `postponed`: why units stay as they are although they should change. It is the answer if nothing else is missing.
    `moves_later`: the hosts whose zoo.cfg the adoption moves once the obstacles are removed
    """

    old: Release | None = None
    releases: tuple[Release, ...] = ()
    moves: Mapping[str, Layout] = {}
    install: Mapping[Release, tuple[str, ...]] = {}
    lines: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    postponed: Refusal | None = None
    moves_later: frozenset[str] = frozenset()

    @property
    def upgrades(self) -> bool:
        return self.old is not None and self.releases[-1:] not in ((), (self.old,))

    def layout_after(self, host: str) -> str:
        """`Step.layout` of the host's first restart."""
        if host not in self.moves:
            return ""
        return CORRECTED if self.moves[host].has_drop_in else CURRENT


def plan_layout(
    health: Health, inventory: Inventory, layouts: Mapping[str, Layout], *, keep_unit: bool
) -> tuple[LayoutChange, tuple[Refusal, ...]]:
    """The change, and the obstacles that only the operator can remove.

    `layouts`: host → how its server is started, for members whose release zkprov can switch
    """
    movable = frozenset(name for name, layout in layouts.items() if layout.folder and not layout.problem)
    blocked = LayoutChange(moves_later=frozenset() if keep_unit else movable)
    if shared := _refuse_shared_units(layouts):
        return blocked, (shared,)
    topology = health.topology
    hosts = [h for f in topology.members if (h := inventory.host(f.name)) is not None and h.name in layouts]
    if any(inventory.host(f.name) is None for f in topology.members):
        return blocked, ()
    if len(hosts) < len(topology.members):
        return LayoutChange(notes=_own_commands(health, inventory)), ()
    running = {names_in(topology)[i]: release for i, release in running_releases(topology).items()}
    unsuited = {h.name: layouts[h.name] for h in hosts if not layouts[h.name].suits}
    mixed = len(set(running.values())) > 1
    if not running or (mixed and (keep_unit or not repairs_mixed_releases(topology, layouts))):
        return LayoutChange(), ()
    old = next((running[name] for name in unsuited if name in running), min(running.values()))
    # while releases differ, each member keeps its own one, and `upgrade` can then bring them together
    unsuited = {name: layout for name, layout in unsuited.items() if running.get(name, old) == old}
    upgrades = not old.allows_membership_changes and not mixed
    if not upgrades and (keep_unit or not unsuited):
        return LayoutChange(), ()
    if upgrades and keep_unit and unsuited:
        return LayoutChange(), ()

    changed = hosts if upgrades else [h for h in hosts if h.name in unsuited]
    known = _available(changed, layouts)
    path = _path(old, known) if upgrades else (old,) if old in known else ()
    stuck = tuple(f"{name}: {layout.problem}" for name, layout in unsuited.items() if layout.problem)
    refused = tuple(_obstacles(health, inventory, old, path, stuck, changed, layouts, upgrades=upgrades))
    must_change = upgrades or mixed or any(layout.folder for layout in unsuited.values())
    if not must_change and (stuck or not path):
        return _postponed(refused), ()
    if refused:
        return blocked, refused

    lacking = {r: tuple(h.name for h in changed if str(r) not in layouts[h.name].releases) for r in path}
    install = {r: names for r, names in lacking.items() if names}
    lines = missing_lines(hosts, unsuited, old, path)
    notes = notes_about(hosts, unsuited, old, path)
    return LayoutChange(old, path, unsuited, install, lines, notes), ()


def repairs_mixed_releases(topology: Topology, layouts: Mapping[str, Layout]) -> bool:
    """Whether an adoption accepts different releases, because `upgrade` cannot end that before a unit is repaired."""
    is_dynamic = topology.live is not None and bool(topology.live.version)
    names = [facts.name for facts in topology.members]
    return is_dynamic and all(name in layouts for name in names) and any(not layouts[name].suits for name in names)


def _refuse_shared_units(layouts: Mapping[str, Layout]) -> Refusal | None:
    """A restart of such a unit would also end the other programs."""
    evidence = tuple(f"{name}: {layout.shared}" for name, layout in layouts.items() if layout.shared)
    if not evidence:
        return None
    ways = (
        ("", f"give ZooKeeper a unit of its own, and remove its old entry: see {OWN_UNIT}"),
        Suggestion("zkprov discover", "or, to see commands that start only ZooKeeper"),
    )
    return Refusal(
        Rule.NONE, "the unit of a member runs other programs too.", evidence, ways, exit_code=ExitCode.NOT_HEALTHY
    )


def _own_commands(health: Health, inventory: Inventory) -> tuple[str, ...]:
    """A note about members on other hosts that the operator's commands start."""
    hosts = [h for f in health.topology.members if (h := inventory.host(f.name)) is not None]
    names = ", ".join(h.name for h in hosts if h.start_command and h.connection != "local")
    if not names:
        return ()
    return (f"{names}: no unit is changed; zkprov upgrade needs ZooKeeper in a unit of its own: see {OWN_UNIT}",)


def _postponed(obstacles: tuple[Refusal, ...]) -> LayoutChange:
    """No change of units, because of obstacles that do not hinder the rest of the adoption."""
    evidence = tuple(line for obstacle in obstacles for line in obstacle.evidence)
    ways = tuple(way for obstacle in obstacles for way in obstacle.next)
    why = " and ".join(obstacle.headline.removesuffix(".") for obstacle in obstacles)
    notes = (f"the units stay as they are, because {why}", *evidence, "when that is fixed, run zkprov adopt again")
    again = Suggestion("zkprov adopt", "after that")
    refusal = msgspec.structs.replace(obstacles[0], evidence=evidence, next=(*ways, again, KEEP_UNIT))
    return LayoutChange(notes=notes, postponed=refusal)


def _available(hosts: list[InventoryHost], layouts: Mapping[str, Layout]) -> frozenset[Release]:
    """The releases that every host has, or can get from the archives in the inventory."""
    each = []
    for host in hosts:
        named = {r for r in (*host.releases, host.release) if r and (s := host.source_of(r)) is not None and s.archive}
        each.append(named | set(layouts[host.name].releases))
    return frozenset(r for text in set.intersection(*each) if (r := Release.read(text)))


def _path(old: Release, known: frozenset[Release]) -> tuple[Release, ...]:
    """The shortest upgrade path to a release that allows changes of members; empty if releases on it are not available."""
    for release in sorted(known):
        if old < release and release.allows_membership_changes and why_refused(release) is None:
            path = upgrade_path(old, release, known)
            if path and known.issuperset(path):
                return path
    return ()


def _obstacles(
    health: Health,
    inventory: Inventory,
    old: Release,
    path: tuple[Release, ...],
    stuck: tuple[str, ...],
    hosts: list[InventoryHost],
    layouts: Mapping[str, Layout],
    *,
    upgrades: bool,
) -> Iterator[Refusal]:
    """What zkprov cannot solve itself."""
    names = ", ".join(h.name for h in hosts)
    if not path and not upgrades:
        name_it = ("", f"set archive and sha512 of {old} in zkprov_releases in {inventory.path}")
        evidence = (f"{names}: {old} runs, and zkprov must install it next to the old files",)
        yield Refusal(Rule.NONE, f"no archive of {old} is known.", evidence, (name_it,), exit_code=ExitCode.WRONG_USAGE)
    elif not path:
        wanted = path_to_changes(old) or (TABLE.best,)
        name_them = (
            "",
            f"set archive and sha512 of {', '.join(map(str, wanted))} in zkprov_releases in {inventory.path}",
        )
        evidence = (f"{names}: {old} runs; {old.least_advice}",)
        yield Refusal(Rule.DYNAMIC_CONFIG, "the release of a member is too old for changes.", evidence, (name_them,))
    if stuck:
        ways = (("", "correct this on each host, or switch its release manually"),)
        yield Refusal(
            Rule.NONE, "zkprov cannot change how a member is started.", stuck, ways, exit_code=ExitCode.NOT_HEALTHY
        )
    java = tuple(
        f"{h.name}: Java {layouts[h.name].java} runs it, and ZooKeeper {r} needs Java {r.java}"
        for h in hosts
        for r in path[-1:]
        if 0 < layouts[h.name].java < r.java
    )
    if java:
        yield Refusal(
            Rule.NONE,
            "the Java of a member is too old.",
            java,
            (("", "make the server use a newer Java"),),
            exit_code=ExitCode.NOT_HEALTHY,
        )
    if not upgrades:
        return
    unfit = tuple(
        f"{h.name}: {r}: {why}" for h in hosts for r in path for why in why_next_start_fails(health.topology, h.name, r)
    )
    if unfit:
        correct = (("", "correct these lines; that needs no restart"),)
        yield Refusal(
            Rule.ASK_EVERY_SERVER,
            "a member would not start with the new release.",
            unfit,
            correct,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    for release in path:
        if (found := needs_setting(health.topology, release)) is not None:
            concern, members = found
            line = ("", f"add {concern.unless} to zoo.cfg of each member; the adoption restarts it with that line")
            yield Refusal(Rule.NONE, f"{release} needs a line in zoo.cfg first.", (str(concern), *members), (line,))
