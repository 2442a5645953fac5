"""Decides whether a repair of zoo.cfg may stop and start members. It asks no gate, because it may have no quorum."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from zkprov.checks.blocker import Blocker, BlockerKind
from zkprov.checks.changes.stop_or_remove import voters_in_sync
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import check_health
from zkprov.checks.stop.rule import quorum_blockers
from zkprov.model.cluster.members import Members
from zkprov.model.host.disk_facts import Disk
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Verb, step_then
from zkprov.model.survey.facts import Survey


def repair_stop_blocker(
    survey: Survey, config: Members, name: str, server_id: int, overrides: Collection[str]
) -> Blocker | None:
    """Finds that the member on the host `name` serves, and that the others are no quorum of `config` (R4)."""
    facts = survey.by_name(name)
    if facts is None or not facts.serving or Rule.SPARE_VOTER in overrides:
        return None
    health = check_health(survey)
    return next(iter(quorum_blockers(health.topology, config, voters_in_sync(health), {server_id})), None)


def lost_config_blocker(survey: Survey, config: Members, hosts: Sequence[str]) -> Blocker | None:
    """Finds a host that may have neither the dynamic configuration `config` on its disk, nor a newer one (R10).

    The other program may have run again since zoo.cfg was written. Its server lines could form a second quorum.
    """
    if not config.version:
        return None
    disks = {facts.name: facts.disk.value for facts in survey.servers if facts.disk.value is not None}
    if lost := [name for name in hosts if name in disks and lacks_config(disks[name], config)]:
        what = f"the zoo.cfg of {', '.join(lost)} has lost config {config.version_hex} again"
        remedy = (*step_then("stop the program that writes zoo.cfg", Verb.ABORT.command()), Verb.ADOPT.suggest())
        return Blocker(Rule.LIVE_CONFIG, what, next=remedy, gate=Gate.ZOO_CFG)
    if unread := [name for name in hosts if name not in disks]:
        what = f"the zoo.cfg of {', '.join(unread)} cannot be read"
        return Blocker(Rule.LIVE_CONFIG, what, gate=Gate.ZOO_CFG, kind=BlockerKind.UNANSWERED)
    return None


def lacks_config(disk: Disk, config: Members) -> bool:
    """Whether the server would start with neither this dynamic configuration nor a newer one."""
    return disk.start_config is None or disk.start_config.members.version < config.version
