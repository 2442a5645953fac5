"""Recognizes the incidents of an ensemble that has only one leader: lost or different data, and a leader that cannot lead."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.disk_space import stop_command
from zkprov.checks.gates.leaders import Leader
from zkprov.checks.incidents.incident import (
    HEAL,
    MOST_EVIDENCE,
    NAME_DIFFERENCES,
    Dangers,
    Incident,
    Observations,
    Shape,
    make_incident,
)
from zkprov.checks.incidents.lost_history import (
    captured_by,
    history_started_over,
    lost_reconfigs,
    lost_transactions,
    wiped_history,
)
from zkprov.checks.incidents.sides import SplitSide, by_data, by_groups, unknown_data, with_left_over
from zkprov.checks.incidents.stuck_leader import stuck_leader_evidence
from zkprov.checks.incidents.uncommitted_reconfig import pending_reconfig, suggest_ending_wait
from zkprov.checks.incidents.unjoinable import members_that_cannot_join, origin, voters_left_alone
from zkprov.checks.topology.server_reports import our_ids_in
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Evidence, Undecided, listed, names_in
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step, only_if
from zkprov.model.survey.znode_stats import Compared
from zkprov.model.text.shell import ShellCommand, shell_command


class UnderOneLeader:
    """Looks for what may be wrong under one established leader.

    `suspected`: the signs that the next survey may confirm; complete only if there is no incident
    """

    def __init__(
        self, topology: Topology, leader: Leader, sides: Sequence[SplitSide], observations: Observations
    ) -> None:
        self._topology = topology
        self._leader = leader
        self._sides = sides
        self._observations = observations
        self.suspected: list[Evidence] = []

    def first_incident(self) -> Incident | None:
        return (
            self._epoch_loop()
            or self._takeover()
            or self._left_alone()
            or self._lost_data()
            or self._stopped_ensemble()
            or self._lost_reconfig()
            or self._stuck_leader()
        )

    def _proved(self, signs: Iterable[Evidence]) -> tuple[Evidence, ...]:
        """What the signs prove. Those that are `Undecided` until the next survey are kept as suspected."""
        found = list(signs)
        self.suspected += [sign for sign in found if isinstance(sign, Undecided)]
        return tuple(sign for sign in found if not isinstance(sign, Undecided))

    def _epoch_loop(self) -> Incident | None:
        evidence = self._proved(members_that_cannot_join(self._topology, self._leader, self._observations.earlier))
        if not evidence:
            return None
        name = self._leader.name
        what = (
            f"{names_in(evidence)} cannot join leader {name}: the epoch in acceptedEpoch is later than that of {name}"
        )
        return make_incident(Shape.EPOCH_LOOP, what, self._sides, evidence)

    def _takeover(self) -> Incident | None:
        evidence = captured_by(self._topology, self._leader, self._observations.confirmed)
        if not evidence:
            return None
        taken = names_in(evidence)
        what = f"leader {self._leader.name} has taken over {taken}, and serves other data than this ensemble had"
        return make_incident(Shape.CAPTURED, what, self._sides, evidence)

    def _left_alone(self) -> Incident | None:
        evidence = self._proved(voters_left_alone(self._topology, self._leader, self._observations.earlier))
        if not evidence:
            return None
        alone = names_in(evidence)
        name = self._leader.name
        what = (
            f"{alone} has lost its quorum: other voters in its configuration follow leader {name}, which is not in it"
        )
        steps = [HEAL]
        leaders_origin = origin(self._topology, self._leader, evidence)
        if not leaders_origin.own:
            what += f"; either they were taken over, or a manual change of the configuration stopped before {alone}"
            steps += _tell_change_from_takeover(evidence, name)
        return make_incident(Shape.CAPTURED, what, self._sides, (*evidence, leaders_origin.evidence), steps)

    def _lost_data(self) -> Incident | None:
        topology = self._topology
        leader = self._leader
        signs = lost_transactions(topology, leader, self._observations.earlier, self._observations.confirmed)
        evidence = self._proved(signs) or wiped_history(topology, leader) or history_started_over(topology, leader)
        return self._incident_of_lost_data(evidence)

    def _lost_reconfig(self) -> Incident | None:
        signs = lost_reconfigs(self._topology, self._leader, self._observations.earlier)
        return self._incident_of_lost_data(self._proved(signs))

    def _incident_of_lost_data(self, evidence: Sequence[Evidence]) -> Incident | None:
        if not evidence:
            return None

        what = f"data was lost: leader {self._leader.name} does not have all that the ensemble had"
        sides = tuple(self._sides)
        named = {sign.server for sign in evidence}
        keepers = [facts for facts in self._topology.survey.servers if not facts.serving and facts.name in named]
        if keepers:
            what += f"; {listed(facts.name for facts in keepers)} may still have it"
            if not any(facts.name in side.servers for facts in keepers for side in sides):
                sides = with_left_over(sides, keepers)
        return make_incident(Shape.WIPED, what, sides, evidence)

    def _stopped_ensemble(self) -> Incident | None:
        """Stopped members that are a quorum of their own, while the leader has a static or an older configuration."""
        live = self._topology.live
        for side in self._sides:
            own = side.members
            if live is None or own is None or side.leader or len(own.voters) < 2 or not side.is_quorum:
                continue
            has_new_servers = not live.version and own.ids.isdisjoint(self._leader.followers)
            has_old_disks = 0 < live.version < own.version and own.voters != live.voters
            if our_ids_in(own, live) and (has_new_servers or has_old_disks):
                shape = Shape.RESTORED_FOUNDERS if has_old_disks else Shape.SECOND_LEADER
                what = f"{listed(side.servers)} do not serve, and would elect another leader than {self._leader.name}"
                evidence = [Evidence(name, f"its disk has data, and {own.config_text}") for name in side.servers]
                return make_incident(shape, what, self._sides, evidence)
        return None

    def _stuck_leader(self) -> Incident | None:
        topology = self._topology
        leader = self._leader
        known = self._observations
        evidence = self._proved(stuck_leader_evidence(topology, leader, known.earlier, known.commits, known.shut_s))
        if not evidence:
            return None

        pending = pending_reconfig(topology, leader.name)
        if pending is None:
            what = f"leader {leader.name} has a quorum, but commits nothing: it opens no session, and no write succeeds"
            return make_incident(Shape.CANNOT_COMMIT, what, self._sides, evidence, _replace_leader(topology, leader))
        about_leader, *about_followers = evidence
        evidence = (about_leader, *pending.evidence, *about_followers)
        what = f"leader {leader.name} cannot commit anything: {pending}"
        return make_incident(Shape.CANNOT_COMMIT, what, self._sides, evidence, suggest_ending_wait(topology, pending))


def different_data(
    topology: Topology, leaders: Sequence[Leader], dangers: Dangers, observations: Observations
) -> Incident | None:
    """Servers of one ensemble whose data differs: by a comparison of their trees, or by their digests or histories."""
    trees = observations.trees
    if trees is not None and trees.differences:
        sides = by_groups(topology, trees.alike)
        what = f"{_versions_text(sides)} at {len(trees.differences)} of {trees.znodes} znodes"
        return make_incident(Shape.MERGED, what, sides, _differing_znodes(trees))

    danger = dangers.get(Gate.DIGESTS) or dangers.get(Gate.SAME_HISTORY)
    if danger is None:
        return None
    sides = by_data(topology, observations.earlier)
    led_by = f"one leader ({leaders[0].name})" if len(leaders) == 1 else "one ensemble"
    what = f"{led_by}, but {_versions_text(sides)}"
    unknown = unknown_data(topology, sides) if len(sides) > 1 else {}
    evidence = [*danger.evidence, *(Evidence(name, f"its side is unknown: {why}") for name, why in unknown.items())]
    return make_incident(Shape.MERGED, what, sides, evidence, steps=(NAME_DIFFERENCES, HEAL))


def _versions_text(sides: Iterable[SplitSide]) -> str:
    """Which servers have equal data: `2 versions of the data (zk1, zk3 | zk2)`."""
    groups = [", ".join(side.servers) for side in sides]
    if len(groups) < 2:
        return "different data on its servers"
    return f"{len(groups)} versions of the data ({' | '.join(groups)})"


def _differing_znodes(trees: Compared) -> Iterable[Evidence]:
    for difference in trees.differences[:MOST_EVIDENCE]:
        by_value: dict[str, list[str]] = {}
        for name, znode in difference.on.items():
            by_value.setdefault("none" if znode is None else str(znode), []).append(name)
        yield Evidence(difference.path, "; ".join(f"{', '.join(names)}: {value}" for value, names in by_value.items()))


def _tell_change_from_takeover(left_alone: Sequence[Evidence], leader: str) -> Suggestions:
    """What an operator must check if the leader's files do not show where its data comes from."""
    alone = names_in(left_alone)
    servers = dict.fromkeys(sign.server for sign in left_alone if sign.server)
    return (
        manual_step(
            f"it was a manual change if both sides have the same identity, and if {alone} has nothing beyond "
            f"the newest snapshot of its epoch in version-2 of {leader} and its followers"
        ),
        manual_step(
            f"after a manual change: write the server lines of {leader} into the zoo.cfg of {alone}, "
            f"and restart {alone} manually"
        ),
        *only_if("it was a takeover", Verb.HEAL.command(keep=",".join(servers))),
    )


def _replace_leader(topology: Topology, leader: Leader) -> Suggestions:
    """How to replace a leader that commits nothing.

    It may be unable to resolve its own name (ZOOKEEPER-4708), or to write to its disk.
    zkprov's own restart writes to the ledger first, which is impossible now.
    """
    line = topology.live_server(leader.id)
    diagnose = (
        shell_command("getent hosts {}; df -h", line.address.host) if line else ShellCommand("getent hosts …; df -h")
    )
    stop = stop_command(topology.survey.disk(leader.name))
    return (
        Suggestion(diagnose, f"on {leader.name}: its own name must resolve, and its disk must have space"),
        Suggestion(stop, f"on {leader.name}; the others then elect a new leader"),
        Verb.RESTART.suggest(only=leader.name, purpose="start it again"),
        Verb.CHECK.suggest(),
    )
