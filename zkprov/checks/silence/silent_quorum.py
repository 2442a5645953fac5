"""Decides whether the hosts that give no answer may be the real ensemble, although no member seems to serve.

Without a quorum, zkprov takes the members from the files that it can read. If those were overwritten or restored, a start
elects a second leader. The proof cannot see that, because it knows only the configurations that were read.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from zkprov.checks.silence.unread_hosts import journal_agrees, silent_outsiders, suggest_reaching, unread_members_after
from zkprov.checks.topology.server_reports import member_at
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.suggestion import Command, Suggestion, Suggestions, Verb, manual_step

SILENT_HOSTS = "silent-hosts"
"""The word for `--accept` with which a quorum is started although silent hosts may have one."""
REPAIR_DESPITE_SILENCE = Verb.ADOPT.command(accept=SILENT_HOSTS)


class SilentQuorum(NamedTuple):
    """Hosts that do not answer, and that forbid a start.

    `names`: the hosts that may have a leader, or newer data. `summary`: why, as a sentence.

    `signs_of_life`: name → why that server may be running; None if the election ports were not tried
    """

    names: list[str]
    summary: str
    signs_of_life: dict[str, str] | None

    @property
    def may_be_off(self) -> bool:
        """Whether the election ports were tried, and nothing shows that one of the servers runs."""
        return self.signs_of_life == {}

    def is_accepted(self, accepted: Collection[str]) -> bool:
        """Whether the operator has confirmed that the hosts are off.

        `accepted`: the words of `--accept`. Like `--dead`, the word does not count against the evidence.
        """
        return SILENT_HOSTS in accepted and self.may_be_off

    @property
    def evidence(self) -> tuple[str, ...]:
        signs = self.signs_of_life or {}
        return self.summary, *(f"{name}: {sign}" for name, sign in signs.items())

    @property
    def accepted_note(self) -> str:
        return f"accepted: {', '.join(self.names)} must stay off, or there can be two leaders; any newer data there is lost"


def silent_quorum(topology: Topology, live: Members) -> SilentQuorum | None:
    """Finds the silent hosts that forbid a start. None if the members `live`, which the files have, are not in doubt.

    The members in the journal may be outdated, so they end a doubt only after a test of the election ports.
    """
    recorded = topology.survey.last_members
    risk = "still have a leader"
    if recorded is not None and (silent := _silent_voters_of(recorded, topology, live)):
        names = list(silent.values())
        why = f"the last run on this machine left {recorded}"
        if not recorded.quorums.contains_quorum(silent.keys()):
            risk = "have newer data"
    elif names := _silent_majority(topology, live):
        why = "most hosts of the inventory give no answer; unused ones need zkprov_state: absent"
    elif names := _silent_beside_unknown_disks(topology, live):
        why = "those hosts may have other static members"
    else:
        return None

    summary = f"{', '.join(names)} may {risk}: the files that were read have {live}, but {why}"
    signs = topology.survey.signs_of_life
    if signs is not None:
        signs = {name: signs[name] for name in names if name in signs}
    return SilentQuorum(names, summary, signs)


def suggest_ending_doubt(silent: SilentQuorum, accepting: Command) -> Suggestions:
    """Says how to make sure that the silent hosts have no leader.

    `accepting`: the command that starts the members nevertheless. It is suggested only if it would be believed.
    """
    reaching = suggest_reaching(silent.names)
    if silent.signs_of_life:
        names = ", ".join(silent.signs_of_life)
        return *reaching, manual_step(f"start no other server while ZooKeeper may be running on {names}")
    if not silent.may_be_off:
        return reaching
    condition = "only if those servers are off, and the files have the right members"
    return *reaching, Suggestion(accepting, condition)


def _silent_voters_of(recorded: Members, topology: Topology, live: Members) -> dict[int, str]:
    """Id → name, for the recorded voters that give no answer, if the files contradict the record.

    If they are no quorum, only the unread members that are later than a dynamic configuration count.
    """
    if live.voters == recorded.voters or live.version > recorded.version:
        return {}
    silent = {
        line.id: facts.name
        for facts in topology.survey.servers
        if facts.shows_no_life and (line := member_at(recorded, facts))
    }
    if recorded.quorums.contains_quorum(silent.keys()):
        return silent
    later = unread_members_after(live, topology.survey) if live.version else {}
    return {line.id: name for name, line in later.items()}


def _silent_majority(topology: Topology, live: Members) -> list[str]:
    """The names of the hosts that give no answer, if the files lack some of them and they outnumber the other voters."""
    survey = topology.survey
    outsiders = silent_outsiders(topology)
    voters = [facts for facts in topology.members if topology.member_id(facts) in topology.live_voters]
    silent = [facts.name for facts in voters if facts.shows_no_life]
    answering = [facts for facts in voters if not facts.shows_no_life]
    are_off = survey.signs_of_life is not None and survey.signs_of_life.keys().isdisjoint(silent + outsiders)
    if are_off and journal_agrees(live, survey):
        # a silent voter may have continued with the spares, and a start has no --dead that would rule this out
        former = {facts.name for facts in survey.servers for old in survey.served_members if member_at(old, facts)}
        outsiders = [name for name in outsiders if name not in former] if silent else []
    return silent + outsiders if outsiders and len(silent + outsiders) > len(answering) else []


def _silent_beside_unknown_disks(topology: Topology, live: Members) -> list[str]:
    """The names of two or more silent voters of a static configuration, if all others may be new servers.

    A disk with zkprov's mark is not new: a run has seen it in the ensemble.
    """
    voters = [facts for facts in topology.members if topology.member_id(facts) in live.voters]
    silent = [facts.name for facts in voters if facts.shows_no_life]
    has_known_disk = any(facts.disk.value.disk_id for facts in voters if facts.disk.value)
    return silent if len(silent) > 1 and not live.version and not has_known_disk else []
