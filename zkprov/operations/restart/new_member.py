"""Plans the first start of the server that a change by one adds. Its container has its members from its own definition."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.gates.own_disk import why_unread
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.server import Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import is_blank
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, manual_step
from zkprov.operations.draft import Draft
from zkprov.operations.restart.advice import ways_to_empty
from zkprov.operations.restart.images import release_in
from zkprov.plan.plan import Joiner
from zkprov.plan.rules.new_service import NewContainer, lines_of_members, misfits_of_static
from zkprov.plan.rules.refusals import AFTER_THAT
from zkprov.plan.step_kinds import StepKind


def host_to_create(topology: Topology, inventory: Inventory) -> InventoryHost | None:
    """The host of the server that a change by one adds, if that has a definition, but no container that runs.

    None once the leader counts that server. It is then a member, which may only start with its own data (R5).
    """
    change = topology.change
    if change is None or not change.grows or change.extra in change.running or topology.live_server(change.extra):
        return None
    host = inventory.host(change.names.get(change.extra, ""))
    facts = topology.survey.by_name(host.name) if host else None
    if host is None or host.container is None or facts is None or facts.up:
        return None
    return None if facts.disk.value is not None and facts.disk.value.active else host


def append_creation(draft: Draft, new: NewContainer) -> Blocker | None:
    """Appends the step that starts the new server, or returns why it must not start."""
    topology = draft.health.topology
    server = topology.change.extra_server if topology.change else None
    if server is None:
        return None
    if blocker := creation_blocker(topology, new, server, draft.command):
        return blocker
    name = new.host.name
    draft.joiners.append(Joiner(name, server))
    draft.append(draft.next_step(StepKind.CREATE, server.id, name, draft.members), undo=f"stop {name}")
    return None


def creation_blocker(topology: Topology, new: NewContainer, server: Server, command: Command) -> Blocker | None:
    """Why the new server must not start. An empty server may vote at once, so it needs exactly the members of the others."""
    name = new.host.name
    release = release_in(new.recreation.image, topology)
    missing = (
        *lines_of_members(topology, server, name, new.recreation),
        *misfits_of_static(topology, new, server, str(release or "")),
    )
    again = Suggestion(command, AFTER_THAT)
    facts = topology.survey.by_name(name)
    disk = facts.disk.value if facts else None
    if disk is not None and not is_blank(disk):
        evidence = (f"{new.host.data_dir} contains data", *missing)
        return Blocker(Rule.EMPTY_JOINER, f"{name} is not empty", evidence, (*ways_to_empty(new), again))
    if missing:
        return unready_definitions(name, new.recreation.source, missing, command)
    if why := why_unread(facts):
        what = f"cannot determine whether {name} is empty"
        return Blocker(Rule.EMPTY_JOINER, what, (why,), (again,), code=ExitCode.NOT_HEALTHY)
    return None


def unready_definitions(name: str, source: str, missing: tuple[str, ...], command: Command) -> Blocker:
    edit = manual_step(f"edit {source}; start no container yourself")
    what = f"the definitions of the containers are not ready for {name}"
    return Blocker(Rule.LIVE_CONFIG, what, missing, (edit, Suggestion(command, AFTER_THAT)))
