"""Finds the hosts that zkprov cannot reach, and gives the advice for them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping

from zkprov.checks.topology.server_reports import config_on_disk, member_at
from zkprov.checks.topology.topology import ServerStanding, Topology
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.errors import NotHealthyError, SshObstacle
from zkprov.model.suggestion import Suggestions, inventory_edit, manual_step
from zkprov.model.survey.facts import FactOutcome, NoAccess, ServerFacts, Survey

LEFT_NEWER_DATA = "not read, but the last run on this machine left newer data there"


def suggest_reaching(names: Collection[str]) -> Suggestions:
    """One manual step; none if there are no names."""
    if not names:
        return ()
    return (manual_step(f"make {', '.join(names)} reachable for zkprov"),)


def describe_no_access(name: str, no_access: NoAccess) -> str:
    """Such as `cannot log in to zk4`."""
    match no_access.obstacle:
        case SshObstacle.SUDO:
            return f"cannot become root on {name}"
        case SshObstacle.PYTHON:
            return f"cannot start Python on {name}"
        case SshObstacle.OTHER:
            return f"cannot examine {name}"
    return f"cannot log in to {name}"


def suggest_access(servers: Iterable[ServerFacts]) -> Suggestions:
    """What cures each failure of the login, sudo or Python on their hosts."""
    try_ssh = (manual_step("find out with `ssh -v` why the login fails"),)
    return for_hosts({facts.name: facts.disk.no_access.next or try_ssh for facts in servers if facts.disk.no_access})


def for_hosts(steps: Mapping[str, Suggestions]) -> Suggestions:
    """The steps of each host, with its name. Hosts with the same steps share them."""
    names: dict[Suggestions, list[str]] = {}
    for name, own in steps.items():
        names.setdefault(own, []).append(name)
    return tuple(step.with_purpose(f"{', '.join(names[own])}: {step.purpose}") for own in names for step in own)


def unread_hosts(survey: Survey, names: Collection[str]) -> list[str]:
    """Those of the hosts whose files the survey could not read."""
    read = (FactOutcome.OK, FactOutcome.ABSENT, FactOutcome.NOT_ASKED)
    return [facts.name for facts in survey.servers if facts.name in names and facts.disk.outcome not in read]


def silent_outsiders(topology: Topology) -> list[str]:
    """The hosts of the inventory that are no members, are not marked absent, and give no answer. A server may run there."""
    listed = [facts for facts in topology.with_standing(ServerStanding.DOWN) if "inventory" in facts.known_as]
    return [facts.name for facts in listed if facts.shows_no_life and not facts.is_marked_absent]


def journal_agrees(config: Members, survey: Survey) -> bool:
    """Whether the journal and a member's disk with data both have `config`, so that no other host is a member.

    A journal can miss a change, and a disk can be old. A static configuration is changed without any journal.
    Neither counts if the inventory no longer wants one of the members.
    """
    wanted = [facts for facts in survey.servers if "inventory" in facts.known_as and not facts.is_marked_absent]
    if not config.ids <= {line.id for facts in wanted if (line := member_at(config, facts))}:
        return False
    recorded = [survey.last_members, next(iter(survey.served_members), None)]
    if not all(members and members.same_servers(config) for members in recorded):
        return False
    on_disks = [config_on_disk(facts) for facts in survey.servers if facts.has_data and member_at(config, facts)]
    return any(members and members.version and members.same_servers(config) for members in on_disks)


def unread_later_members(topology: Topology) -> dict[str, Server]:
    """The unread hosts with newer data than the serving disks. While no member serves, `silent_quorum` decides instead."""
    if topology.live is None or not any(facts.serving for facts in topology.members):
        return {}
    return unread_members_after(topology.live, topology.survey)


def unread_members_after(config: Members, survey: Survey) -> dict[str, Server]:
    """Name → server line, for the unread hosts that the journal has as members of a later configuration than `config`.

    A host that is marked absent has been given up.
    """
    last = survey.last_members
    # static configurations have no order
    if last is None or not last.version or last.version < config.version:
        return {}
    unread = [facts for facts in survey.servers if facts.may_hide_data and not facts.is_marked_absent]
    lines = {facts.name: line for facts in unread if (line := member_at(last, facts))}
    # servers with an overwritten zoo.cfg have no version; their data is not old, unless a quorum may be without them
    may_be_old = bool(config.version) or last.quorums.contains_quorum({line.id for line in lines.values()})
    if may_be_old and config.voters != last.voters:
        return lines
    return {facts.name: lines[facts.name] for facts in unread if facts.name in lines and not member_at(config, facts)}


def ways_past_later_members(names: Collection[str]) -> Suggestions:
    """Says what to do about later members that were not read. Empty if there are no names."""
    if not names:
        return ()
    return (
        manual_step("keep clients away: the servers may have started from old disks"),
        *suggest_reaching(names),
        inventory_edit(f"only if their data is lost for good: set zkprov_state: absent for {', '.join(names)}"),
    )


def check_later_members_read(topology: Topology) -> None:
    """Raises `NotHealthyError` if old disks serve, and a later member was not read."""
    if later := unread_later_members(topology):
        raise NotHealthyError(LEFT_NEWER_DATA, place=", ".join(later), remedy=ways_past_later_members(later))
