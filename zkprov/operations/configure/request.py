"""Reads the files on the hosts, and compares them with the templates and variables. Writes nothing."""

from __future__ import annotations

import secrets
from collections.abc import Sequence

import msgspec

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.cluster.topology import release_of
from zkprov.checks.gates.own_disk import how_to_find_server
from zkprov.checks.gates.rendered_config import Violation, joiner_list
from zkprov.checks.health import Health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.hosts.host_files import read_installed
from zkprov.ensemble.hosts.server_files import render_checked
from zkprov.ensemble.surveys.watch import Watcher
from zkprov.hosts.systemd_unit import OURS, render_unit
from zkprov.model.cluster.server import Server
from zkprov.model.config.secrets import Seal
from zkprov.model.errors import BadInput
from zkprov.model.host.disk_facts import CONTROL
from zkprov.model.host.installed import Installed
from zkprov.model.inventory.adopted_settings import WHITELIST, adopted_whitelist, words_in
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import Fact, Outcome, ServerFacts
from zkprov.operations.configure.assumed import listed_release
from zkprov.operations.configure.diff import OF_START, UNIT, WantedFiles
from zkprov.operations.configure.plan import ComparedHost, Drift, configure_plan, member_on
from zkprov.operations.remove_node.request import live_members
from zkprov.plan.admission import free_id, ids_seen


def find_drift(ensemble: Ensemble, limit: Sequence[str] = ()) -> Drift:
    """The differences on the hosts in `limit`, or on all. A host that cannot be read is part of the result.

    Raises `BadInput` for an unknown host or a broken template, `NotHealthyError` if the configuration is unknown.
    """
    hosts = tuple(host_of(ensemble.inventory, name) for name in dict.fromkeys(limit)) or ensemble.inventory.hosts
    health = Watcher(ensemble).watch_until_clear()
    live_members(health.topology)  # raises before any host is read
    seal = Seal(secrets.token_bytes(32))
    there = read_installed(ensemble, hosts, seal)
    seen = [_compare_host(ensemble, health, host, there[host.name], seal) for host in hosts]
    return configure_plan(health, seen, hosts=ensemble.inventory.hosts)


def _compare_host(
    ensemble: Ensemble, health: Health, host: InventoryHost, fact: Fact[Installed], seal: Seal
) -> ComparedHost:
    made = render_files(ensemble, health, host)
    facts = health.topology.survey.by_name(host.name)
    seen = ComparedHost(host, made.member, facts, fact, None, notes=_kept_whitelist(host, facts))
    if elsewhere := _elsewhere(seen):
        return elsewhere
    if made.violations:
        return msgspec.structs.replace(seen, refused=tuple(str(v) for v in made.violations))
    files = {name: seal.text(name, text) for name, text in made.files.items()}
    if made.member is None and host.id is None:
        # it gets its id when it is added
        files.pop("myid", None)
    # zkprov starts a server on this machine with its own logging and the inventory's flags
    stands_in = OF_START if host.connection == "local" and not host.start_command else frozenset[str]()
    wanted = WantedFiles(files, release=_release(host, release_of(health.topology)), stands_in=stands_in)
    if fact.value is None:
        return msgspec.structs.replace(seen, wanted=wanted)
    return _with_software(ensemble, msgspec.structs.replace(seen, wanted=wanted), wanted, fact.value, seal)


def _kept_whitelist(host: InventoryHost, facts: ServerFacts | None) -> tuple[str, ...]:
    """A note if the member keeps more four-letter words than the inventory allows."""
    disk = facts.disk.value if facts else None
    kept = adopted_whitelist(host, disk.settings).get(WHITELIST, "") if disk else ""
    more = [word for word in words_in(kept) if word not in words_in(host.settings[WHITELIST])]
    return (f"{WHITELIST} keeps {', '.join(more)}, which zkprov needs (R8)",) if more else ()


def _elsewhere(seen: ComparedHost) -> ComparedHost | None:
    """A member whose files or data are not where the inventory says. Its files are not compared, and none may be written."""
    disk = seen.facts.disk if seen.facts and seen.member else None
    if disk is None:
        return None
    missing = disk.value.server_elsewhere if disk.value else ""
    if disk.outcome is Outcome.ANOTHERS or missing:
        detail = f"{missing or disk.detail}: {how_to_find_server(disk.value, 'correct zkprov_config_dir')}"
        return msgspec.structs.replace(seen, there=Fact(seen.there.source, Outcome.ANOTHERS, detail=detail))
    data = disk.value.data_elsewhere if disk.value else ""
    refused = f"R5: {data}: correct zkprov_data_dir and zkprov_data_log_dir; zkprov does not move the data of a member"
    return msgspec.structs.replace(seen, refused=(refused,)) if data else None


def _with_software(
    ensemble: Ensemble, seen: ComparedHost, wanted: WantedFiles, there: Installed, seal: Seal
) -> ComparedHost:
    """Add unit and release, if zkprov may write them."""
    host = seen.host
    unit = there.unit
    notes: tuple[str, ...] = ()
    runs = seen.facts.disk.value.unit if seen.facts and seen.facts.disk.value else ""
    if unit is not None and not host.start_command and runs not in ("", f"{host.unit}.service"):
        problem = f"the server is run by {runs}: correct zkprov_unit"
        files = {n: t for n, t in wanted.files.items() if n not in OF_START}
        there = msgspec.structs.replace(there, unread={**there.unread, UNIT: problem}, current="", releases=())
        wanted = msgspec.structs.replace(wanted, files=files)
        return msgspec.structs.replace(seen, wanted=wanted, there=msgspec.structs.replace(seen.there, value=there))
    foreign = unit is not None and bool(unit.path) and OURS not in (unit.text or OURS)
    if foreign and unit is not None:
        what = "so neither the unit nor the files that it does not use are changed"
        notes = (f"the unit {unit.path} is not zkprov's, {what}",)
        files = {n: t for n, t in wanted.files.items() if n not in OF_START or unit.names(n)}
        wanted = msgspec.structs.replace(wanted, files=files)
    elif unit is not None and not host.start_command:
        try:
            wanted = msgspec.structs.replace(wanted, unit=seal.text(UNIT, unit_for(ensemble, host, there)))
        except BadInput as bad:
            notes = (f"the unit is not compared: {bad} ({bad.remedy})",)
    if foreign or host.classpath or host.start_command:
        there = msgspec.structs.replace(there, current="", releases=())
    fact = msgspec.structs.replace(seen.there, value=there)
    return msgspec.structs.replace(seen, wanted=wanted, there=fact, notes=(*seen.notes, *notes))


def _release(host: InventoryHost, running: str) -> str:
    """The release in the inventory, otherwise the one in the archive's name, as in the playbooks.

    If it is too old for changes and the members run a newer one, an adoption has replaced it, and theirs counts.
    """
    listed = listed_release(host)
    old = Release.read(listed)
    new = Release.read(running)
    replaced = old and new and not old.allows_membership_changes and new.allows_membership_changes
    return running if replaced else listed


class HostFiles(msgspec.Struct, frozen=True):
    """The files for a host, with their secrets, so they are never printed. `member`: its line in the configuration."""

    files: dict[str, str]
    member: Server | None
    violations: tuple[Violation, ...]


def host_of(inventory: Inventory, name: str) -> InventoryHost:
    """Raises `BadInput` for a host that the inventory does not have."""
    host = inventory.host(name)
    if host is None:
        known = ", ".join(h.name for h in inventory.hosts[:20])
        raise BadInput(f"no host {name!r}", place=inventory.path, remedy=f"the inventory has: {known}")
    return host


def render_files(ensemble: Ensemble, health: Health, host: InventoryHost) -> HostFiles:
    """The files by templates and variables. A member keeps its configuration (R10).

    Raises `BadInput` for a broken template, `NotHealthyError` if the configuration is unknown.
    """
    topology = health.topology
    live = live_members(health.topology)
    known_release = Release.parse(
        release_of(topology) or host.release or "", place=f"{ensemble.inventory.path}: zkprov_release"
    )
    member = member_on(topology, host)
    disk = topology.survey.disk(host.name) if member else None
    if member is None:
        server_id = host.id
        if server_id is None:
            seen = ids_seen(topology, host).keys()
            server_id = free_id(live, ledger_of(topology.survey), ensemble.inventory, set(), seen)
        server = Server(server_id, host.server_addresses, client=host.client_part)
        wish = joiner_list(live, server)
    else:
        server = member
        wish = live
    files, violations = render_checked(ensemble, host, server.id, wish, known_release, live=disk, joiner=member is None)
    return HostFiles(files, member, violations)


def unit_for(ensemble: Ensemble, host: InventoryHost, there: Installed) -> str:
    """The unit as the playbook `install` would write it. Raises `BadInput` for a template that only Ansible can render."""
    return render_unit(
        host,
        control=f"{CONTROL}/{host.name}",
        java=there.java,
        memory_kb=there.memory_kb,
        systemd_version=there.systemd_version,
        playbooks=ensemble.playbooks,
    )
