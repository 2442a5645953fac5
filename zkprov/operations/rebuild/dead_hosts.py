"""Decides how a recovery or a restore continues if a host has died since it began."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import msgspec

from zkprov.checks.copies.copy import has_empty_disk, may_be_running, was_read
from zkprov.model.cluster.server import Server
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.repair.recovery import Recovery, Survivor
from zkprov.model.suggestion import Suggestions, only_if
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.model.text.shell import shell_command
from zkprov.operations.rebuild.progress import hosts_moved_aside
from zkprov.operations.rebuild.unfinished import UnfinishedRecovery
from zkprov.operations.recover.confirmations import Attested, WithoutData, confirming_options, match_confirmations


def without_dead_hosts(
    begun: UnfinishedRecovery, inventory: Inventory, survey: Survey, attested: Attested
) -> UnfinishedRecovery:
    """The recovery without the hosts that `--dead` names now. Raises BadInput.

    If the first server is among them, the next best survivor takes its place. That survivor has its data in place or in
    a backup, because no disk is moved until all backups exist. The proof still holds, because fewer disks are left.
    """
    former = begun.recovery
    check_listed(former, former.hosts, inventory)
    recovery = with_newly_dead(former, _servers_by_host(former, inventory).items(), survey, attested)
    if recovery.survivors == former.survivors or not recovery.survivors:
        return msgspec.structs.replace(begun, recovery=recovery)

    best = recovery.survivors[0]
    notes = [
        f"{one.host} has died since the notes above were made"
        for one in former.survivors
        if one not in recovery.survivors
    ]
    if best.host != former.host:
        notes.append(f"{best.host} now starts first; writes after zxid {best.reached.zxid:#x} are lost")
        if begun.restored:
            notes.append(f"{former.host} must stay off: it would lead alone, as a second leader")
        recovery = _with_first(recovery, best)
        begun = begun.without_copy()
    recovery = msgspec.structs.replace(recovery, notes=(*recovery.notes, *notes))
    return msgspec.structs.replace(begun, recovery=recovery)


def check_listed(recovery: Recovery, names: Iterable[str], inventory: Inventory) -> None:
    """Raises BadInput for a host that has left the inventory. No survey asks its server, which may still lead."""
    if unlisted := [name for name in names if inventory.host(name) is None]:
        problem = f"the {recovery.noun} needs this host in the inventory"
        remedy = f"list it again until the {recovery.noun} has ended, even if it has died"
        raise BadInput(problem, place=", ".join(unlisted), remedy=remedy)


def _with_first(recovery: Recovery, first: Survivor) -> Recovery:
    """It keeps the release and the settings that were chosen for the data."""
    server = next(server for server in recovery.base.servers if server.id == first.id)
    return msgspec.structs.replace(
        recovery,
        founder=server,
        host=first.host,
        hosts=tuple(dict.fromkeys((first.host, *recovery.hosts))),
        others=tuple(name for name in recovery.others if name != first.host),
        fence=recovery.run,
    )


def _servers_by_host(recovery: Recovery, inventory: Inventory) -> dict[str, Server]:
    """Host → its server, for the former members."""
    members = {server.id: server for server in recovery.base.servers}
    servers = {host.name: server for host in inventory.hosts for server in members.values() if host.is_server(server)}
    servers |= {survivor.host: members[survivor.id] for survivor in recovery.survivors}
    return servers | {gone.host: gone.server for gone in recovery.gone}


def with_newly_dead(
    recovery: Recovery, servers: Iterable[tuple[str, Server]], survey: Survey, attested: Attested
) -> Recovery:
    """The recovery without the hosts that `--dead` names now. Earlier confirmations may be repeated.

    `servers`: those that may have died, each with its host

    Raises BadInput for a host whose disk can be read, or whose server runs.
    """
    candidates = [WithoutData(server, name, survey.by_name(name)) for name, server in servers]
    silent = [one for one in candidates if _is_silent(one.facts)]
    newly_dead = Attested(dead=new_confirmations(recovery, attested.dead, "destroyed"))
    dead = match_confirmations(silent, newly_dead, "answers, or is no member").confirmed

    names = {gone.host for gone in dead}
    earlier = [gone for gone in recovery.gone if gone.host not in names]
    return msgspec.structs.replace(
        recovery,
        survivors=tuple(survivor for survivor in recovery.survivors if survivor.host not in names),
        gone=(*earlier, *dead),
        hosts=tuple(name for name in recovery.hosts if name not in names),
        others=tuple(name for name in recovery.others if name not in names),
    )


def new_confirmations(recovery: Recovery, reasons: Mapping[str, str], fate: str) -> dict[str, str]:
    """Those of the `reasons`, by host or id, that the recovery does not have yet."""
    known = set()
    for gone in recovery.gone:
        if gone.fate == fate:
            known |= {gone.host, str(gone.server.id)}
    return {key: why for key, why in reasons.items() if key not in known}


def _is_silent(facts: ServerFacts | None) -> bool:
    """Whether its disk cannot be read, and its server does not answer."""
    return facts is None or not (was_read(facts) or may_be_running(facts))


def returned_hosts(recovery: Recovery, survey: Survey) -> list[str]:
    """The hosts that were confirmed as lost, but have data now, or a server that may have some."""

    def is_back(facts: ServerFacts | None) -> bool:
        return not _is_silent(facts) and not has_empty_disk(facts)

    return [gone.host for gone in recovery.gone if is_back(survey.by_name(gone.host))]


def former_quorum_serves(recovery: Recovery, survey: Survey) -> bool:
    serving = {facts.name for facts in survey.servers if facts.serving}
    ids = frozenset(gone.server.id for gone in recovery.gone if gone.host in serving)
    ids |= {survivor.id for survivor in recovery.survivors if survivor.host in serving}
    return recovery.base.quorums.contains_quorum(ids)


def are_hosts_cleared(recovery: Recovery, survey: Survey) -> bool:
    """Whether no host that the recovery changes serves, or has former data in place."""
    in_use = {one.host for one in recovery.survivors if not has_empty_disk(survey.by_name(one.host))}
    in_use -= set(hosts_moved_aside(recovery, survey))
    in_use |= {facts.name for facts in survey.servers if facts.serving}
    in_use |= set(returned_hosts(recovery, survey))
    return in_use.isdisjoint(recovery.hosts)


def suggest_giving_up(recovery: Recovery, name: str) -> Suggestions:
    """The command that confirms this host as dead. It repeats the other confirmations, which may not be recorded yet."""
    others = [gone for gone in recovery.gone if gone.host != name]
    command = recovery.command + confirming_options(others, ()) + shell_command(" --dead {}=WHY", name)
    return only_if(f"you give up {name} and its data, switch it off for good, then", command)
