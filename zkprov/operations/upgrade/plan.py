"""Plans an upgrade of all members on the path that the table of releases has, or a downgrade.

A downgrade goes one step back, and only if the older release can read the present data.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import ClassVar

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.upgrade_path import may_downgrade, may_upgrade, upgrade_path
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.checks.topology.releases import kerberos_servers, needs_setting, running_releases, unreadable_features
from zkprov.model.release.release import TABLE, Release, why_refused
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Verb, manual_step
from zkprov.operations.draft import Draft
from zkprov.operations.restart.advice import refuse_missing_setting, refuse_unreadable
from zkprov.operations.upgrade.advice import refuse_mixed, release_lines
from zkprov.operations.upgrade.release_switch import ReleasePath, SwitchRequest, without_admin_line
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import target_release
from zkprov.plan.traits import Permit, Traits


class UpgradeRequest(SwitchRequest, frozen=True, kw_only=True):
    kind: ClassVar[PlanKind] = PlanKind.UPGRADE

    @property
    def command(self) -> Command:
        return Verb.UPGRADE.command(to=str(self.target), accept=list(self.options.accepted))

    def notes(self, old: Release) -> Iterator[str]:
        path = upgrade_path(old, self.target, self.known)
        if len(path) > 1:
            releases = " -> ".join(map(str, (old, *path)))
            yield f"upgrade path: {releases}; all members run one release before the next"
        for before, release in itertools.pairwise((old, *path)):
            yield from (f"{before} to {release}: {note}" for note in may_upgrade(before, release).notes)

    def path(self, draft: Draft, others: Sequence[Release]) -> ReleasePath:
        """Like `_direct_path`, but also refused if a release needs a line in zoo.cfg that is missing.

        The operator may accept to upgrade without it.
        """
        path = self._direct_path(draft.health, others)
        if isinstance(path, Blocker):
            return path
        with_kerberos = kerberos_servers(draft.inventory)
        edited = without_admin_line(draft)
        for release in path:
            missing = needs_setting(draft.health.topology, release, with_kerberos=with_kerberos, edited=edited)
            if missing and missing.concern.accept not in self.options.accepted:
                add_line = (
                    f"add {missing.concern.unless} to zoo.cfg of each member; the upgrade restarts it with that line"
                )
                return refuse_missing_setting(release, missing, add_line, self.command)
        return path

    def _direct_path(self, health: Health, others: Sequence[Release]) -> ReleasePath:
        evidence = release_lines(health)
        target = self.target
        if others[-1] > target:
            reasons = (*evidence, "an older release may not read what a newer one has written")
            suggestions = (
                Verb.PLAN.suggest(Verb.DOWNGRADE, to=str(target), reason=..., purpose="shows whether that is possible"),
            )
            return Blocker(Rule.NONE, f"{target} is older than the running release", evidence=reasons, next=suggestions)
        if (bad := why_refused(target)) is not None:
            better = Verb.UPGRADE.suggest(to=str(TABLE.best), purpose="a release without that problem")
            return Blocker(
                Rule.NONE, f"zkprov does not upgrade to {target}", evidence=(str(bad), *evidence), next=(better,)
            )
        if len(others) > 1:
            return refuse_mixed(health)
        return self._path_from(others[0], health)

    def _path_from(self, old: Release, health: Health) -> ReleasePath:
        """`old`: the only release that runs besides the target."""
        target = self.target
        direct = may_upgrade(old, target)
        path = upgrade_path(old, target, self.known)
        if not path:
            instead = manual_step("choose a release that this zkprov knows, or install a newer zkprov")
            if direct.via:
                instead = Verb.UPGRADE.suggest(
                    to=str(direct.via[0]), purpose="the next step; add it to zkprov_releases"
                )
            return Blocker(Rule.NONE, direct.reason, evidence=release_lines(health), next=(instead,))

        if target not in running_releases(health.topology).values():
            return path
        if direct.allowed:
            return (target,)
        return refuse_mixed(health, f"some members already run {target}, and {direct.reason}")


class DowngradeRequest(SwitchRequest, frozen=True, kw_only=True):
    kind: ClassVar[PlanKind] = PlanKind.DOWNGRADE

    @property
    def command(self) -> Command:
        return Verb.DOWNGRADE.command(to=str(self.target), accept=list(self.options.accepted), reason=...)

    def notes(self, old: Release) -> Iterator[str]:
        major, minor = old.line
        line = f"{major}.{minor}"
        if self.target.line == old.line:
            yield f"{line} has one data format, but zkprov has not tested whether {self.target} reads data of {old}"
        else:
            yield f"{self.target} reads data of {old} (tested); clients that need features of {line} will fail"

    def path(self, draft: Draft, others: Sequence[Release]) -> ReleasePath:
        health = draft.health
        evidence = release_lines(health)
        target = self.target
        if others[0] < target:
            suggestions = (Verb.UPGRADE.suggest(to=str(target), purpose="upgrades to it"),)
            return Blocker(
                Rule.NONE, f"{target} is newer than the running release", evidence=evidence, next=suggestions
            )
        if len(others) > 1:
            return refuse_mixed(health)
        step = may_downgrade(others[0], target)
        if why_refused(target) is not None:
            return Blocker(Rule.NONE, step.reason, evidence, (manual_step("choose a release without that problem"),))
        if not step.allowed:
            restore = Verb.BACKUP_LIST.suggest(purpose="shows backups of the older release, which can read them")
            nearer = [
                Verb.DOWNGRADE.suggest(to=str(release), reason=..., purpose="one step back") for release in step.via[:1]
            ]
            return Blocker(Rule.NONE, step.reason, evidence=evidence, next=(*nearer, restore))
        if unread := dict(unreadable_features(health.topology, target)):
            return refuse_unreadable(target, unread, self.command)
        return (target,)


def _switch_release(plan: Plan) -> Command:
    return Verb(plan.kind).command(to=target_release(plan))


UPGRADE = Traits(
    plain_command=_switch_release,
    permits=Permit.SWITCH_RELEASE | Permit.WRITE_DROP_IN | Permit.REMOVE_DROP_IN,
    rolls=True,
    fits_later_versions=True,
    # the gate `release` is always needed: an upgrade tells it which releases to allow
    needs_only_to_reconfigure=frozenset({Gate.DYNAMIC}),
)
DOWNGRADE = UPGRADE
