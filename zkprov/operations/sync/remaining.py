"""What a sync cannot correct, or cannot compare. It says so in each plan, and also when nothing else differs."""

from __future__ import annotations

from collections.abc import Iterator

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.removed_servers import suggest_switching_off
from zkprov.checks.silence.broken_members import is_out_of_reach
from zkprov.checks.topology.topology import ServerStanding, Topology
from zkprov.checks.verdict import Evidence, merged
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, manual_step
from zkprov.model.survey.facts import ServerFacts
from zkprov.operations.configure.plan import Drift
from zkprov.operations.sync.comparison import Comparison, keeps_plain_port
from zkprov.operations.sync.traits import COMMAND
from zkprov.plan.rules.admission import folders_text
from zkprov.plan.rules.refusals import AFTER_THAT


def remaining_notes(topology: Topology, inventory: Inventory, comparison: Comparison, drift: Drift) -> Iterator[str]:
    """A note for each such thing, with the hosts that it is about."""
    notes = (*_of_members(comparison, drift), *_of_former_members(topology, inventory, comparison))
    return map(str, merged(Evidence(name, note) for name, note in notes))


def remaining_warnings(comparison: Comparison, drift: Drift) -> list[str]:
    """The warnings about the settings of the members that stay, each once."""
    staying = {member.host.name for member in comparison.staying}
    return list(dict.fromkeys(warning for host in drift.hosts if host.host in staying for warning in host.warnings))


def _of_members(comparison: Comparison, drift: Drift) -> Iterator[tuple[str, str]]:
    """Pairs of a host and a note."""
    drifts = {host.host: host for host in drift.hosts}
    for member in comparison.staying:
        host = member.host
        for note in drifts[host.name].notes:
            yield host.name, note
        if keeps_plain_port(member):
            yield host.name, "the plain client port remains open to other hosts; close it with a firewall"


def _of_former_members(topology: Topology, inventory: Inventory, comparison: Comparison) -> Iterator[tuple[str, str]]:
    for host, facts in _absent_without_member(topology, inventory, comparison):
        if facts.disk.value is not None and facts.disk.value.has_data:
            yield (
                host.name,
                "it is absent and no member, but still has data; move that aside before you delete its line",
            )


def refuse_running_absent_host(topology: Topology, inventory: Inventory, comparison: Comparison) -> Blocker | None:
    """Refuse a sync while an absent host runs a server that zkprov cannot reach, or whose disk the ledger does not know."""
    for host, facts in _absent_without_member(topology, inventory, comparison):
        is_running = facts.up or (facts.disk.value is not None and facts.disk.value.active)
        if not is_running:
            continue
        stop = manual_step(f"stop and disable ZooKeeper on {host.name}, and move {folders_text(host)} aside")
        cause = "zkprov did not remove it, so it does not stop it"
        if is_out_of_reach(facts):
            stop = suggest_switching_off(host.name)
            cause = "its host gives no answer, so zkprov cannot stop it"
        return Blocker(
            rule=Rule.COMPLETE_REMOVAL,
            what=f"{host.name} is absent and no member, but still runs a server",
            evidence=(cause,),
            next=(stop, Suggestion(COMMAND, AFTER_THAT)),
            code=ExitCode.NOT_HEALTHY,
        )
    return None


def _absent_without_member(
    topology: Topology, inventory: Inventory, comparison: Comparison
) -> Iterator[tuple[InventoryHost, ServerFacts]]:
    """The absent hosts on which the sync stops no server. One that serves an unrelated ensemble now is left out."""
    handled = {*(member.host.name for member in comparison.members), *comparison.never_stopped}
    for host in inventory.hosts:
        facts = topology.survey.by_name(host.name)
        if not host.is_absent or host.name in handled or facts is None:
            continue
        if topology.standing[host.name] is not ServerStanding.STRANGER:
            yield host, facts
