"""Advice about hosts that are no members and do not serve, but whose files let them vote."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.cluster.server_reports import config_on_disk
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.copies.copy import has_empty_disk
from zkprov.model.suggestion import Suggestion, Suggestions, manual_step
from zkprov.model.survey.facts import ServerFacts
from zkprov.proof import prove

FENCE = Suggestion("zkprov heal --plan", "shows how to fence the servers outside the ensemble")
CHOOSE = manual_step("find out which of the two sets has your data; the next step keeps the members")


def suggest_ending_rivals(topology: Topology, proof: prove.ProofResult) -> Suggestions:
    """What to do if such hosts could elect a second leader. Empty if that needs a member, whose files are then wrong."""
    members = {facts.name for facts in topology.members}
    sides = [{one.server for one in side.servers} for side in proof.witness.sides] if proof.witness else []
    names = {name for side in sides if side.isdisjoint(members) for name in side}
    rivals = [facts for facts in _outsiders(topology) if facts.name in names]
    has_data = not all(map(has_empty_disk, rivals))
    if former := suggest_clearing_former(topology):
        return former
    if not has_data:
        return _suggest_clearing(rivals)
    if _has_quorum(topology) and proof.verdict is prove.Verdict.UNSAFE:
        return (FENCE,)
    return CHOOSE, *_suggest_clearing(rivals)


def suggest_clearing_former(topology: Topology) -> Suggestions:
    """For those with an older configuration. Only without a quorum, which `remove-node` and `heal` need."""
    live = topology.live
    if live is None or _has_quorum(topology):
        return ()
    configs = [(facts, config_on_disk(facts)) for facts in _outsiders(topology)]
    return _suggest_clearing([facts for facts, own in configs if own is not None and own.version < live.version])


def _suggest_clearing(hosts: Sequence[ServerFacts]) -> Suggestions:
    if not hosts:
        return ()
    names = ", ".join(facts.name for facts in hosts)
    return (manual_step(f"stop ZooKeeper on {names}, and move zoo.cfg and the data aside: only members may vote"),)


def _outsiders(topology: Topology) -> list[ServerFacts]:
    """Without containers, which get their files again."""
    idle = topology.with_standing(ServerStanding.DOWN)
    return [facts for facts in idle if facts.disk.value and not facts.is_recreated]


def _has_quorum(topology: Topology) -> bool:
    return any(facts.serving for facts in topology.with_standing(ServerStanding.MEMBER, ServerStanding.JOINER))
