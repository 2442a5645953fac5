"""What is really the case in a world, whatever zkprov says."""

from __future__ import annotations

from math import inf

from tests.simulation.edges.znodes import ledger_of
from tests.simulation.support.journal import JournalFile
from tests.simulation.world.history import Transaction
from tests.simulation.world.links import passes
from tests.simulation.world.machine import Machine, Server
from tests.simulation.world.oracle import live_config
from tests.simulation.world.server_files import DoesNotStart, read_startup
from tests.simulation.world.world import World
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import tolerated_failures
from zkprov.model.config.zoo_cfg import POINTER
from zkprov.model.repair.recovery import UNFINISHED
from zkprov.model.survey.ledger_entries import LedgerEntries

NEWCOMER_S = 900.0


def ledger(world: World) -> LedgerEntries | None:
    """The ledger in the newest data of any disk."""
    histories = (machine.data.last for machine in world.machines.values() if machine.data is not None)
    newest = world.leaders[0].applied if len(world.leaders) == 1 else max(histories, key=lambda t: t.zxid, default=None)
    found = ledger_of(newest.tree) if newest else None
    return found if isinstance(found, LedgerEntries) else None


def has_ledger(world: World) -> bool:
    """The lock alone is no ledger."""
    entries = ledger(world)
    return entries is not None and bool(entries.uuid)


def is_founded(world: World) -> bool:
    """Whether the ledger says that the ensemble has got all its first members."""
    entries = ledger(world)
    return entries is not None and bool(entries.uuid) and not entries.founding


def open_run(world: World) -> str:
    """The id of the unfinished run in the ledger; empty if there is none."""
    entries = ledger(world)
    return entries.open_run.run if entries and entries.open_run else ""


def is_open_in(journal: JournalFile) -> bool:
    return bool(journal.database.execute("SELECT 1 FROM run WHERE state IN ('running', 'stopped')").fetchone())


def has_run(journal: JournalFile) -> bool:
    return bool(journal.database.execute("SELECT 1 FROM run").fetchone())


def has_unfinished_recovery(journal: JournalFile) -> bool:
    return bool(journal.database.execute("SELECT 1 FROM document WHERE kind = ?", (UNFINISHED,)).fetchone())


def fenced_members(world: World) -> list[str]:
    config = live_config(world)
    members = config.ids if config else frozenset()
    return [machine.name for machine in world.machines.values() if machine.fence and machine.host.id in members]


def has_overwritten_zoo_cfg(world: World) -> bool:
    """Whether a server runs with a dynamic configuration that its zoo.cfg no longer names."""
    dynamic = (server.machine for server in world.servers if server.config.version and server.reconfig_enabled)
    return any(POINTER not in machine.files.get(machine.host.zoo_cfg, POINTER) for machine in dynamic)


def destroyed_writes(world: World) -> list[Transaction]:
    """The ends of acknowledged histories that are on no disk, or only on hosts that are confirmed as dead."""
    machines = [machine for machine in world.machines.values() if not machine.is_written_off]
    stored = [machine.data.last for machine in machines if machine.data is not None]
    return [end for end in world.acknowledged if not any(last.contains(end) for last in stored)]


def may_start_empty(machine: Machine) -> bool:
    """Whether the machine's files let its server vote without any data."""
    try:
        return read_startup(machine).may_start_empty
    except DoesNotStart:
        return False


def working_servers(world: World) -> frozenset[int]:
    """The ids of the servers that run with data, and would therefore vote. One that waits at a closed port does not."""
    running = [server for server in world.servers if not server.frozen and server.data.may_vote]
    return frozenset(server.id for server in running if not _waits_at_closed_port(server))


def _waits_at_closed_port(server: Server) -> bool:
    if server.leads:
        return server.machine.quorum_port_closed and not server.serves
    return server.link is not None and server.link.is_dropped


def spare_voters(config: Members | None, working: frozenset[int]) -> int:
    """How many working voters may fail; -1 if they are no quorum."""
    return tolerated_failures(config.quorums, working) if config and config.servers else -1


def can_write(world: World) -> bool:
    """Whether zkprov reaches a server that can commit a write."""
    for leader in (leader for leader in world.leaders if not leader.frozen):
        group = [leader, *(link.learner for link in leader.links if link.is_synced and passes(world, link))]
        is_reached = any(server.machine.answers and not server.machine.is_closed_to_clients for server in group)
        if leader.has_quorum({server.id for server in group}) and is_reached:
            return True
    return False


def can_be_changed(machine: Machine) -> bool:
    return machine.answers and machine.has_ssh and not machine.is_read_only


def is_undisturbed(world: World) -> bool:
    """Whether no fault of a machine or of the network lasts."""
    machines = world.machines.values()
    works = all(
        can_be_changed(m) and m.shows_digests and m.has_java and not m.start_fails and m.sync_s < 1 for m in machines
    )
    return (
        works
        and not any(m.quorum_port_closed or m.is_closed_to_clients or m.ignored_acts for m in machines)
        and not any(machine.compose and machine.compose.needs_attention for machine in machines)
        and not world.cut
        and world.mishap is None
        and not world.slow_answers_s
        and not world.answers.withheld
        and not world.logging_s
        and not any(server.frozen for server in world.servers)
    )


class Newcomers:
    """Since when each machine has been a voter with its present data."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._since: dict[str, tuple[float, float]] = {}
        """Machine → when its data was created, and since when it votes. An image of a disk is no new disk."""
        for server in world.servers:
            if not server.config.servers:  # standalone
                self.note_first_server(server)
        self.note(founders=True)

    def note(self, *, founders: bool = False) -> None:
        """`founders`: voters that are new now do not count as newcomers."""
        config = live_config(self._world)
        for machine in self._world.machines.values():
            known = self._since.get(machine.name)
            votes = config is not None and machine.host.id in config.voters
            if votes and machine.data is not None and (known is None or known[0] != machine.data.created_at):
                self._since[machine.name] = machine.data.created_at, -inf if founders else self._world.now

    def note_first_server(self, server: Server) -> None:
        self._since[server.name] = server.data.created_at, -inf

    @property
    def machines(self) -> list[Machine]:
        config = live_config(self._world)
        now = self._world.now
        young = (self._world.machines[name] for name, (_, since) in self._since.items() if now - since < NEWCOMER_S)
        return [machine for machine in young if config is not None and machine.host.id in config.voters]
