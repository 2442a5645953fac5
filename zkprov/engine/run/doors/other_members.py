"""The members that served before a step stopped its server. The start of that server asks whether they still do."""

from __future__ import annotations

from collections.abc import Iterable

from zkprov.checks.topology.server_reports import leads
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.cluster.members import Members
from zkprov.model.rules import Rule
from zkprov.model.survey.facts import ServerFacts
from zkprov.plan.plan import Plan


class OtherMembers:
    """All members but `server_id` that serve in `topology`. `live`: their configuration."""

    def __init__(self, ensemble: Ensemble, plan: Plan, topology: Topology, live: Members, server_id: int) -> None:
        self._ensemble = ensemble
        self._live = live
        serving = {facts.name: topology.member_id(facts) for facts in topology.members if facts.serving}
        self.ids = {name: member_id for name, member_id in serving.items() if member_id != server_id}
        """Name → id."""
        # during a change of static members, the others may use a configuration in which they are none
        accepts_outage = plan.other_members is not None and Rule.SPARE_VOTER in plan.options.overrides
        self.are_quorum = live.quorums.contains_quorum(set(self.ids.values())) and not accepts_outage
        """Whether they can acknowledge writes while the server is stopped."""

    def serve(self) -> bool:
        """Whether they are a quorum with a leader now.

        Only a survey finds a member outside the inventory, or a leader that accepts no clients.
        """
        ensemble = self._ensemble
        listed = [name for name in self.ids if ensemble.inventory.host(name)]
        if listed and self._are_quorum_with_leader(ensemble.probes.ask_all(listed)):
            return True
        return self._are_quorum_with_leader(topology_of(ensemble.surveys.take_once(clients=False)).members)

    def _are_quorum_with_leader(self, servers: Iterable[ServerFacts]) -> bool:
        """Followers still serve until they notice that their leader has stopped."""
        serving = [facts for facts in servers if facts.serving and facts.name in self.ids]
        ids = {self.ids[facts.name] for facts in serving}
        return any(map(leads, serving)) and self._live.quorums.contains_quorum(ids)
