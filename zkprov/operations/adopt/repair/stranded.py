"""Refuses a repair of zoo.cfg while members have writes that the others lack.

`stranded` maps each such host to the zxid of its last transaction.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.incidents.incident import HEAL
from zkprov.checks.silence.unread_hosts import suggest_reaching, unread_hosts
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, Verb, manual_step
from zkprov.model.text.shell import shell_command
from zkprov.operations.adopt.obstacles import COMMAND
from zkprov.operations.adopt.repair.findings import Damage

STRANDED = "stranded"
"""The folder, in a data folder, to which the operator moves a history that the ensemble does not have."""


def refuse_two_histories(
    topology: Topology, config: Members, members: Sequence[Damage], stranded: Mapping[str, int]
) -> Blocker | None:
    """If the other members are no quorum, their higher epoch may be that of a second ensemble. The operator must choose."""
    others = {member.id for member in members if member.has_data and member.host not in stranded}
    others |= {topology.member_id(facts) for facts in topology.members if facts.serving}
    if not stranded or config.quorums.contains_quorum(others):
        return None

    unread = unread_hosts(topology.survey, [facts.name for facts in topology.members])
    suggestions = list(suggest_reaching(unread))
    if any(facts.serving for facts in topology.members):
        suggestions.append(HEAL)
    else:
        furthest = max(stranded, key=lambda name: stranded[name])
        rebuild = Verb.RECOVER.command(data_of=furthest, dry_run=True)
        suggestions.append(Suggestion(rebuild, "compares all copies, and lets you choose the data to keep"))
    return Blocker(
        Rule.ONE_QUORUM,
        "the members have two histories",
        evidence=(*_evidence(stranded), f"the others are no quorum: {topology.names_of(others)}"),
        next=tuple(suggestions),
    )


def refuse_stranded(inventory: Inventory, stranded: Mapping[str, int]) -> Blocker | None:
    """A server that joins would delete these writes, or keep them and differ from the others."""
    if not stranded:
        return None
    suggestions = [manual_step(f"stop ZooKeeper on {', '.join(stranded)}, and move the data aside:")]
    sources = []
    for host in (host for host in inventory.hosts if host.name in stranded):
        folders = dict.fromkeys((host.data_dir, host.data_log_dir or host.data_dir))
        for folder in folders:
            aside = f"{folder}/{STRANDED}"
            move = shell_command("mkdir {} && mv {}/version-2 {}", aside, folder, aside)
            suggestions.append(Suggestion(move, f"on {host.name}"))
        sources.append(":".join([host.name, *(f"{folder}/{STRANDED}" for folder in folders)]))
    suggestions.append(Suggestion(COMMAND, "then gives them the data of the others"))
    salvage = Verb.SALVAGE_FROM.command(sources, out=STRANDED)
    suggestions.append(Suggestion(salvage, "afterwards finds these writes"))
    return Blocker(
        Rule.ONE_QUORUM,
        "a member has writes that the others lack",
        evidence=_evidence(stranded),
        next=tuple(suggestions),
    )


def _evidence(stranded: Mapping[str, int]) -> tuple[str, ...]:
    return tuple(f"{name}: its last transaction, {zxid:#x}, is not on the others" for name, zxid in stranded.items())
