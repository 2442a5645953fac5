"""Uses the leader's count of its learners to tell whether a member that gave zkprov no answer still serves."""

from __future__ import annotations

from zkprov.checks.topology.server_reports import leads, number_in
from zkprov.checks.topology.topology import Topology
from zkprov.model.survey.facts import ServerFacts


def synced_voters_in(mntr: dict[str, str]) -> int | None:
    """How many other voters a leader counts as in sync; None if it does not report that."""
    followers = number_in(mntr, "zk_synced_followers")
    if followers is None:
        return None
    return followers - (number_in(mntr, "zk_synced_non_voting_followers") or 0)


def is_certainly_out(topology: Topology, server_id: int) -> bool:
    """Whether the member serves neither zkprov nor, by the leader's count, anyone else."""
    is_observer = server_id not in topology.live_voters
    return server_id not in topology.serving_ids and not why_may_follow(topology, is_observer=is_observer)


def why_may_follow(topology: Topology, *, is_observer: bool) -> str:
    """Why a silent member with this role may be in sync, in words; empty if all that are in sync have answered."""
    leader = next(filter(leads, topology.members), None)
    others = [member for member in topology.members if member is not leader]
    if is_observer:
        by_leader = number_in(_mntr_of(leader), "zk_synced_observers")
        # with observerMasterPort, each follower counts the observers that it serves
        by_followers = sum(number_in(_mntr_of(other), "zk_synced_observers") or 0 for other in others)
        ids_of_role = topology.live.observers if topology.live else frozenset()
    else:
        by_leader = synced_voters_in(_mntr_of(leader))
        by_followers = 0
        ids_of_role = topology.live_voters
    if by_leader is None:
        return "the leader does not report how many servers follow it"

    counted = by_leader + by_followers
    answered = sum(other.serving and topology.member_id(other) in ids_of_role for other in others)
    if counted <= answered:
        return ""
    they_count = "the leader and its followers count" if by_followers else "the leader counts"
    return f"{they_count} {counted} servers in sync, of which only {answered} answered"


def _mntr_of(facts: ServerFacts | None) -> dict[str, str]:
    if facts is None:
        return {}
    return facts.mntr.value or {}
