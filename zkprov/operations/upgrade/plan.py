"""Plans an upgrade of all members on the path that the table of releases has, or a downgrade.

A downgrade goes one step back, and only if the older release can read the present data.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.upgrade_path import may_downgrade, may_upgrade, upgrade_path
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.checks.topology.releases import needs_setting, unreadable_features
from zkprov.model.exit_codes import ExitCode
from zkprov.model.release.release import TABLE, Release, why_refused
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Verb, manual_step
from zkprov.operations.upgrade.release_switch import (
    ReleasePath,
    SwitchRequest,
    refuse_mixed,
    release_lines,
    steps_to_one_release,
)
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import target_release
from zkprov.plan.rules.refusals import AGAIN
from zkprov.plan.traits import Permit, Traits


class UpgradeRequest(SwitchRequest, frozen=True, kw_only=True):
    kind: ClassVar[PlanKind] = PlanKind.UPGRADE

    @property
    def command(self) -> Command:
        return Verb.UPGRADE.command(to=str(self.target), accept=self.accepts)

    def notes(self, old: Release) -> Iterator[str]:
        path = upgrade_path(old, self.target, self.known)
        if len(path) > 1:
            releases = " -> ".join(map(str, (old, *path)))
            yield f"upgrade path: {releases}; all members run one release before the next"
        for before, release in itertools.pairwise((old, *path)):
            yield from (f"{before} to {release}: {note}" for note in may_upgrade(before, release).notes)

    def path(self, health: Health, running: Mapping[int, Release], others: Sequence[Release]) -> ReleasePath:
        """Like `_direct_path`, but also refused if a release needs a line in zoo.cfg that is missing.

        The operator may accept to upgrade without it.
        """
        path = self._direct_path(health, running, others)
        if isinstance(path, Blocker):
            return path
        for release in path:
            found = needs_setting(
                health.topology, release, with_kerberos=self.with_kerberos, edited=self.without_admin_line
            )
            if found is None:
                continue
            concern, members = found
            if concern.accept in self.options.accepted:
                continue
            line = f"add {concern.unless} to zoo.cfg of each member; the upgrade restarts it with that line"
            suggestions = [manual_step(line), Suggestion(self.command, AGAIN)]
            if concern.accept:
                suggestions.append(
                    Suggestion(self.command.with_options(accept=concern.accept), "if this affects none of your clients")
                )
            return Blocker(
                Rule.NONE,
                f"{release} needs a line in zoo.cfg first",
                evidence=(str(concern), *members),
                next=tuple(suggestions),
            )
        return path

    def _direct_path(self, health: Health, running: Mapping[int, Release], others: Sequence[Release]) -> ReleasePath:
        evidence = release_lines(health, running)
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
            return refuse_mixed(health, running)
        return self._path_from(others[0], health, running)

    def _path_from(self, old: Release, health: Health, running: Mapping[int, Release]) -> ReleasePath:
        """`old`: the only release that runs besides the target."""
        target = self.target
        evidence = release_lines(health, running)
        direct = may_upgrade(old, target)
        path = upgrade_path(old, target, self.known)
        if not path:
            instead = manual_step("choose a release that this zkprov knows, or install a newer zkprov")
            if direct.via:
                instead = Verb.UPGRADE.suggest(
                    to=str(direct.via[0]), purpose="the next step; add it to zkprov_releases"
                )
            return Blocker(Rule.NONE, f"{direct.reason}", evidence=evidence, next=(instead,))

        if target not in running.values():
            return path
        if direct.allowed:
            return (target,)
        what = f"some members already run {target}, and {direct.reason}"
        return Blocker(
            Rule.ASK_EVERY_SERVER,
            what,
            evidence=evidence,
            next=steps_to_one_release(health, running),
            code=ExitCode.UNSAFE,
        )


class DowngradeRequest(SwitchRequest, frozen=True, kw_only=True):
    kind: ClassVar[PlanKind] = PlanKind.DOWNGRADE

    @property
    def command(self) -> Command:
        return Verb.DOWNGRADE.command(to=str(self.target), accept=self.accepts, reason=...)

    def notes(self, old: Release) -> Iterator[str]:
        major, minor = old.line
        line = f"{major}.{minor}"
        if self.target.line == old.line:
            yield f"{line} has one data format, but zkprov has not tested whether {self.target} reads data of {old}"
        else:
            yield f"{self.target} reads data of {old} (tested); clients that need features of {line} will fail"

    def path(self, health: Health, running: Mapping[int, Release], others: Sequence[Release]) -> ReleasePath:
        evidence = release_lines(health, running)
        target = self.target
        if others[0] < target:
            suggestions = (Verb.UPGRADE.suggest(to=str(target), purpose="upgrades to it"),)
            return Blocker(
                Rule.NONE, f"{target} is newer than the running release", evidence=evidence, next=suggestions
            )
        if len(others) > 1:
            return refuse_mixed(health, running)
        step = may_downgrade(others[0], target)
        if why_refused(target) is not None:
            return Blocker(
                Rule.NONE,
                f"{step.reason}",
                evidence=evidence,
                next=(manual_step("choose a release without that problem"),),
            )
        if not step.allowed:
            restore = Verb.BACKUP_LIST.suggest(purpose="shows backups of the older release, which can read them")
            nearer = [
                Verb.DOWNGRADE.suggest(to=str(release), reason=..., purpose="one step back") for release in step.via[:1]
            ]
            return Blocker(Rule.NONE, f"{step.reason}", evidence=evidence, next=(*nearer, restore))
        if unread := dict(unreadable_features(health.topology, target)):
            fixes = (*dict.fromkeys(manual_step(fix) for fix in unread.values()), Suggestion(self.command, AGAIN))
            return Blocker(
                Rule.NONE,
                f"{target} cannot read the data or configuration of the members",
                evidence=tuple(unread),
                next=fixes,
            )
        return (target,)


def _switch_release(plan: Plan) -> Command:
    return Verb(plan.kind).command(to=target_release(plan))


UPGRADE = Traits(
    plain_command=_switch_release,
    permits=Permit.SWITCH_RELEASE,
    rolls=True,
    fits_later_versions=True,
    # the gate `release` is always needed: an upgrade tells it which releases to allow
    needs_only_to_reconfigure=frozenset({Gate.DYNAMIC}),
)
DOWNGRADE = UPGRADE
