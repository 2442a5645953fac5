"""Plans an upgrade of all members on the path that the table of releases has, or a downgrade.

A downgrade goes one step back, and only if the older release can read the present data.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

import msgspec

from zkprov.checks.cluster.releases import needs_setting
from zkprov.checks.health import Health
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.release.release import TABLE, Release, why_refused
from zkprov.model.release.upgrade_path import may_downgrade, may_upgrade, upgrade_path
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.operations.upgrade.release_switch import (
    ReleasePath,
    SwitchRequest,
    plan_release_change,
    refuse_mixed,
    ways_to_one_release,
    who_runs,
)
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import listed, names_in
from zkprov.plan.plan import Plan, Refusal
from zkprov.plan.refusals import AGAIN


class UpgradeRequest(SwitchRequest, frozen=True, kw_only=True):
    kind: ClassVar[PlanKind] = PlanKind.UPGRADE

    @property
    def command(self) -> str:
        return f"zkprov upgrade --to {self.target}{self.accepts}"

    def notes(self, old: Release) -> Iterator[str]:
        hops = upgrade_path(old, self.target, self.known)
        if len(hops) > 1:
            yield f"upgrade path: {' -> '.join(map(str, (old, *hops)))}; all members run one release before the next"
        for before, release in zip((old, *hops), hops, strict=False):
            yield from (f"{before} to {release}: {note}" for note in may_upgrade(before, release).notes)

    def path(self, health: Health, running: Mapping[int, Release], rest: Sequence[Release]) -> ReleasePath:
        """Like `_direct_path`, but also refused if a release needs a line in zoo.cfg that is missing.

        The operator may accept to upgrade without it.
        """
        hops = self._direct_path(health, running, rest)
        if isinstance(hops, Refusal):
            return hops
        for release in hops:
            found = needs_setting(health.topology, release)
            if found is None or found[0].accept in self.options.accepted:
                continue
            concern, members = found
            line = f"add {concern.unless} to zoo.cfg of each member; the upgrade restarts it with that line"
            ways = [("", line), Suggestion(self.command, AGAIN)]
            if concern.accept:
                ways.append((f"{self.command} --accept {concern.accept}", "if this affects none of your clients"))
            return Refusal(
                Rule.NONE, f"{release} needs a line in zoo.cfg first.", (str(concern), *members), tuple(ways)
            )
        return hops

    def _direct_path(self, health: Health, running: Mapping[int, Release], rest: Sequence[Release]) -> ReleasePath:
        who = who_runs(health, running)
        target = self.target
        if rest[-1] > target:
            told_why = (*who, "an older release may not read what a newer one has written")
            ways = (Suggestion(f"zkprov plan downgrade --to {target} --reason …", "shows whether that is possible"),)
            return Refusal(Rule.NONE, f"{target} is older than the running release.", told_why, ways)
        if (bad := why_refused(target)) is not None:
            better = Suggestion(f"zkprov upgrade --to {TABLE.best}", "a release without that problem")
            return Refusal(Rule.NONE, f"zkprov does not upgrade to {target}.", (str(bad), *who), (better,))
        if len(rest) > 1:
            return refuse_mixed(health, running)
        hops = upgrade_path(rest[0], target, self.known)
        if not hops:
            step = may_upgrade(rest[0], target)
            instead = ("", "choose a release that this zkprov knows, or install a newer zkprov")
            if step.via:
                instead = Suggestion(f"zkprov upgrade --to {step.via[0]}", "the next step; add it to zkprov_releases")
            return Refusal(Rule.NONE, f"{step.reason}.", who, (instead,))
        if len(set(running.values())) > 1:
            if may_upgrade(rest[0], target).allowed:
                return (target,)
            headline = f"some members already run {target}, and {may_upgrade(rest[0], target).reason}."
            return Refusal(Rule.ASK_EVERY_SERVER, headline, who, ways_to_one_release(health, running))
        return hops


def plan_upgrade(health: Health, inventory: Inventory, request: UpgradeRequest) -> Plan | Refusal | None:
    request = msgspec.structs.replace(request, known=_available_releases(inventory, request))
    return plan_release_change(health, inventory, request)


def _available_releases(inventory: Inventory, request: SwitchRequest) -> frozenset[Release]:
    each = []
    for name in request.names:
        host = inventory.host(name)
        each.append({*request.laid.get(name, ()), *(host.releases if host is not None else ())})
    return frozenset(Release.parse(r) for r in (set.intersection(*each) if each else ()))


COMPRESSION = "snapshot.compression.method"
UNCOMPRESSED = (
    f"remove {COMPRESSION} from zoo.cfg, restart, and wait until each member has a snapshot without .gz or .snappy"
)


class DowngradeRequest(SwitchRequest, frozen=True, kw_only=True):
    kind: ClassVar[PlanKind] = PlanKind.DOWNGRADE

    @property
    def command(self) -> str:
        return f"zkprov downgrade --to {self.target}{self.accepts} --reason …"

    def notes(self, old: Release) -> Iterator[str]:
        line = f"{old.line[0]}.{old.line[1]}"
        if self.target.line == old.line:
            yield f"{line} has one data format, but zkprov has not tested whether {self.target} reads data of {old}"
        else:
            yield f"{self.target} reads data of {old} (tested); clients that need features of {line} will fail"

    def path(self, health: Health, running: Mapping[int, Release], rest: Sequence[Release]) -> ReleasePath:
        who = who_runs(health, running)
        target = self.target
        if rest[0] < target:
            ways = (Suggestion(f"zkprov upgrade --to {target}", "upgrades to it"),)
            return Refusal(Rule.NONE, f"{target} is newer than the running release.", who, ways)
        if len(rest) > 1:
            return refuse_mixed(health, running)
        step = may_downgrade(rest[0], target)
        if why_refused(target) is not None:
            return Refusal(Rule.NONE, f"{step.reason}.", who, (("", "choose a release without that problem"),))
        if not step.allowed:
            restore = Suggestion("zkprov backup list", "shows backups of the older release, which can read them")
            nearer = [Suggestion(f"zkprov downgrade --to {r} --reason …", "one step back") for r in step.via[:1]]
            return Refusal(Rule.NONE, f"{step.reason}.", who, (*nearer, restore))
        if unread := dict(unreadable_features(health, target)):
            fixes = (*dict.fromkeys(("", fix) for fix in unread.values()), Suggestion(self.command, AGAIN))
            return Refusal(
                Rule.NONE, f"{target} cannot read the data or configuration of the members.", tuple(unread), fixes
            )
        return (target,)


def unreadable_features(health: Health, target: Release) -> Iterator[tuple[str, str]]:
    """Features of 3.6 that the members use and an older `target` does not know, each with a remedy."""
    if target.has_multi_address:
        return
    for facts in health.topology.members:
        method = facts.disk.value.settings.get(COMPRESSION, "") if facts.disk.value else ""
        if method.strip().lower() not in ("", "none"):
            what = f"{facts.name}: its snapshots are compressed ({COMPRESSION}={method}), which needs 3.6"
            yield what, UNCOMPRESSED
    for server in health.topology.live.servers if health.topology.live else ():
        if len(server.addresses) > 1:
            name = listed([server.id], names_in(health.topology))
            yield f"{name}: it has several addresses, which needs 3.6", f"give {name} a single address"
