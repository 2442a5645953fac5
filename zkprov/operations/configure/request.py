"""Reads the files on the hosts, and compares them with the templates and variables. Writes nothing."""

from __future__ import annotations

import re
import secrets
from collections.abc import Sequence

import msgspec

from zkprov.checks.cluster.client_ports import client_part_of_joiner
from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.gates.own_disk import how_to_find_server
from zkprov.checks.gates.rendered_config import Violation, joiner_config
from zkprov.checks.health import Health
from zkprov.checks.topology.topology import Topology, release_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.server_files import render_checked
from zkprov.ensemble.surveys.host_answers import ask_hosts
from zkprov.ensemble.surveys.host_files import read_installed
from zkprov.hosts.systemd_unit import OURS, render_unit
from zkprov.inventory.super_user import former_credential
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.config.jvm_flags import Flags, flags_for_any_start
from zkprov.model.config.secrets import Seal
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.host.disk_facts import CONTROL
from zkprov.model.host.installed import JAVA_DROP_IN, Installed
from zkprov.model.inventory.adopted_settings import WHITELIST, adopted_whitelist, may_be_adopted, words_in
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.suggestion import Verb
from zkprov.model.survey.facts import Fact, FactOutcome, ServerFacts
from zkprov.operations.configure.assumed import listed_release
from zkprov.operations.configure.diff import FLAGS, JAAS, OF_START, UNIT, ZOO_CFG, WantedFiles
from zkprov.operations.configure.plan import ComparedHost, Drift, configure_plan
from zkprov.operations.member_arguments import live_members
from zkprov.plan.rules.admission import free_id, ids_seen
from zkprov.plan.rules.own_ids import own_id


def find_drift(ensemble: Ensemble, health: Health, limit: Sequence[InventoryHost] = ()) -> Drift:
    """The differences on the hosts in `limit`, or on all. A host that cannot be read is part of the result.

    An absent host without a server is left out, unless it is in `limit`.
    Raises `BadInput` for a broken template, `NotHealthyError` if the configuration is unknown.
    """
    hosts = limit or [host for host in ensemble.inventory.hosts if not health.topology.is_gone(host)]
    return compare_hosts(ensemble, health, hosts)


def compare_hosts(ensemble: Ensemble, health: Health, hosts: Sequence[InventoryHost], release: str = "") -> Drift:
    """Like `find_drift`, for exactly these hosts. `release`: the one that the files are for; by default the one that runs."""
    live_members(health.topology)  # raises before any host is read
    seal = Seal(secrets.token_bytes(32))
    there = ask_hosts(health.topology.survey, hosts, lambda asked: read_installed(ensemble, asked, seal))
    seen = []
    for host in hosts:
        rendered = render_files(ensemble, health, host, release)
        seen.append(_compare_host(ensemble, health, host, rendered=rendered, fact=there[host.name], seal=seal))
    return configure_plan(health, seen, hosts=ensemble.inventory.hosts)


def _compare_host(  # noqa: PLR0913 - both sides of the comparison, and the seal of their secrets
    ensemble: Ensemble, health: Health, host: InventoryHost, *, rendered: HostFiles, fact: Fact[Installed], seal: Seal
) -> ComparedHost:
    facts = health.topology.survey.by_name(host.name)
    notes = _whitelist_notes(host, facts)
    seen = ComparedHost(host=host, member=rendered.member, facts=facts, there=fact, wanted=None, notes=notes)
    if misplaced := _if_misplaced(seen):
        return misplaced
    if rendered.violations:
        return msgspec.structs.replace(seen, refused=tuple(map(str, rendered.violations)))

    files = {name: seal.text(name, text) for name, text in rendered.files.items()}
    if rendered.member is None and host.id is None:
        # it gets its id when it is added
        files.pop("myid", None)
    # zkprov starts a server on this machine with its own logging and the inventory's flags
    stands_in = OF_START if host.is_child_process else frozenset[str]()
    wanted = WantedFiles(files, release=wanted_release(host, release_of(health.topology)), optional=stands_in)
    if fact.value is None:
        return msgspec.structs.replace(seen, wanted=wanted)
    return _with_unit_and_release(ensemble, seen, wanted, fact.value, seal)


def _whitelist_notes(host: InventoryHost, facts: ServerFacts | None) -> tuple[str, ...]:
    """A note if the member keeps more four-letter words than the inventory allows."""
    disk = facts.disk.value if facts else None
    kept = adopted_whitelist(host, disk.settings).get(WHITELIST, "") if disk else ""
    additional = [word for word in words_in(kept) if word not in words_in(host.settings[WHITELIST])]
    if not additional:
        return ()
    return (f"{WHITELIST} keeps {', '.join(additional)}, which zkprov needs (R8)",)


def _if_misplaced(seen: ComparedHost) -> ComparedHost | None:
    """The host with its problem, if the member's files or data are not where the inventory says.

    Then its files are not compared, and none may be written.
    """
    if seen.facts is None or seen.member is None:
        return None
    disk = seen.facts.disk
    server_elsewhere = disk.value.server_elsewhere if disk.value else ""
    if disk.outcome is FactOutcome.ANOTHERS or server_elsewhere:
        remedy = how_to_find_server(disk.value, "correct zkprov_config_dir")
        detail = f"{server_elsewhere or disk.detail}: {remedy}"
        return msgspec.structs.replace(seen, there=Fact(seen.there.source, FactOutcome.ANOTHERS, detail=detail))
    if disk.value and disk.value.data_elsewhere:
        remedy = "correct zkprov_data_dir and zkprov_data_log_dir; zkprov does not move the data of a member"
        return msgspec.structs.replace(seen, refused=(f"R5: {disk.value.data_elsewhere}: {remedy}",))
    return None


def _with_unit_and_release(
    ensemble: Ensemble, seen: ComparedHost, wanted: WantedFiles, there: Installed, seal: Seal
) -> ComparedHost:
    """The host with its wanted files. The unit and the release are compared only if zkprov may write them."""
    host = seen.host
    unit = there.unit
    notes = list(seen.notes)
    if host.has_image:
        return _without_start(seen, wanted, there)
    wanted = _for_adopted_start(seen, wanted, there)
    running_unit = seen.facts.disk.value.unit if seen.facts and seen.facts.disk.value else ""
    has_other_unit = not host.start_command and running_unit not in ("", f"{host.unit}.service")
    chooses_release = not host.classpath and not host.start_command

    if unit is not None and has_other_unit:
        chooses_release = False
        problem = f"the server is run by {running_unit}: correct zkprov_unit"
        there = msgspec.structs.replace(there, unread={**there.unread, UNIT: problem})
        wanted = _without_files(wanted, OF_START)
    elif unit is not None and unit.path and unit.text and OURS not in unit.text:
        chooses_release = False
        # such a unit is usual in an adopted ensemble, and `unapplied.py` names the variables that it does not follow
        if not may_be_adopted(host):
            consequence = "so neither the unit nor the files that it does not use are changed"
            notes.append(f"the unit {unit.path} is not zkprov's, {consequence}")
        wanted = _without_files(wanted, frozenset(name for name in OF_START if not unit.names(name)))
        old, new = (seal.text(FLAGS, "\n".join(flags)) for flags in (there.unit_flags.old, there.unit_flags.new))
        wanted = msgspec.structs.replace(wanted, unit_flags=(old, new))
    elif unit is not None and not host.start_command:
        try:
            wanted = msgspec.structs.replace(wanted, unit=seal.text(UNIT, unit_for(ensemble, host, there)))
        except BadInput as error:
            notes.append(f"the unit is not compared: {error} ({error.remedy})")

    if not chooses_release:
        there = msgspec.structs.replace(there, current="", releases=())
    fact = msgspec.structs.replace(seen.there, value=there)
    return msgspec.structs.replace(seen, wanted=wanted, there=fact, notes=tuple(notes))


def _for_adopted_start(seen: ComparedHost, wanted: WantedFiles, there: Installed) -> WantedFiles:
    """The files for a member that the operator's own unit or command has started since before its adoption."""
    host = seen.host
    disk = seen.facts.disk.value if seen.facts else None
    if not may_be_adopted(host) or disk is None:
        return wanted
    if FLAGS in there.files:
        return msgspec.structs.replace(wanted, given={})  # its flags are zkprov's, and may be about to change
    flags = disk.flags or Flags()
    if host.start_command and not any(OURS in there.files.get(name, "") for name in OF_START):
        wanted = _without_files(wanted, OF_START)
    reads_other_jaas = flags.logins and there.running is not None and host.jaas_flag in there.running.flags
    if reads_other_jaas and not (there.unit and there.unit.names(host.jaas_flag)):
        wanted = msgspec.structs.replace(wanted, optional=wanted.optional | {JAAS})
    given = dict(flags.settings)
    if SUPER_DIGEST in host.settings or former_credential():
        given.pop(SUPER_DIGEST, None)  # the flag's value is hidden, and may be the one that the inventory replaces
    return msgspec.structs.replace(wanted, given=given)


def _without_start(seen: ComparedHost, wanted: WantedFiles, there: Installed) -> ComparedHost:
    """The host whose image and definition decide how Java starts. Its zoo.cfg is compared only if a new container finds it."""
    disk = seen.facts.disk.value if seen.facts else None
    recreation = disk.recreation if disk else None
    notes = seen.notes
    wanted = _without_files(wanted, OF_START)
    if recreation is not None and not recreation.keeps_config:
        wanted = _without_files(wanted, frozenset({ZOO_CFG}))
        notes += (f"zoo.cfg is not compared, because a new container gets it from {recreation.source}",)
    there = msgspec.structs.replace(there, current="", releases=())
    fact = msgspec.structs.replace(seen.there, value=there)
    return msgspec.structs.replace(seen, wanted=wanted, there=fact, notes=notes)


def _without_files(wanted: WantedFiles, names: frozenset[str]) -> WantedFiles:
    files = {name: text for name, text in wanted.files.items() if name not in names}
    return msgspec.structs.replace(wanted, files=files)


def wanted_release(host: InventoryHost, running: str) -> str:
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
        known = ", ".join(other.name for other in inventory.hosts[:20])
        raise BadInput(f"no host {name!r}", place=inventory.path, remedy=f"the inventory has: {known}")
    return host


def render_files(ensemble: Ensemble, health: Health, host: InventoryHost, for_release: str = "") -> HostFiles:
    """The files by templates and variables. A member keeps its configuration (R10).

    `for_release`: the release that will read them; by default the one that the members run

    Raises `BadInput` for a broken template, `NotHealthyError` if the configuration is unknown.
    """
    topology = health.topology
    live = live_members(health.topology)
    release_text = for_release or release_of(topology) or host.release or ""
    release = Release.parse(release_text, place=f"{ensemble.inventory.path}: zkprov_release")

    member = topology.member_on(host)
    if member is None:
        server = _line_of_joiner(ensemble.inventory, topology, live, host)
        configuration = joiner_config(live, server)
        disk = None
    else:
        server = member
        configuration = live
        disk = topology.survey.disk(host.name)
    files, violations = render_checked(
        ensemble, host, server.id, configuration, release, survey=topology.survey, live=disk, joiner=member is None
    )
    return HostFiles(files, member, violations)


def _line_of_joiner(inventory: Inventory, topology: Topology, live: Members, host: InventoryHost) -> Server:
    """The line that a host would get if it were added now."""
    own = own_id(host, inventory, topology)
    server_id = own.id if own else host.id
    if server_id is None:
        used_ids = ids_seen(topology, host).keys()
        server_id = free_id(live, ledger_of(topology.survey), inventory, set(), used_ids)
    return Server(server_id, host.server_addresses, client=client_part_of_joiner(host, topology))


def drop_in_for(host: InventoryHost) -> dict[str, str]:
    """`JAVA_DROP_IN` as a file of a step. The host leaves out the flags that its unit has already."""
    return {JAVA_DROP_IN: "\n".join(flags_for_any_start(host.heap, host.jvm_flags))}


def unit_for(ensemble: Ensemble, host: InventoryHost, there: Installed) -> str:
    """The unit as the playbook `install` would write it. Raises `BadInput` for a template that only Ansible can render.

    In an adopted ensemble, a server keeps the heap that it has taken from the members, unless the inventory names one.
    """
    present = re.search(r"^ExecStart=\S+ -Xmx(\w+)", there.unit.text or "", re.MULTILINE) if there.unit else None
    if present and not host.heap and may_be_adopted(host):
        host = msgspec.structs.replace(host, heap=present[1])
    return render_unit(
        host,
        control=f"{CONTROL}/{host.name}",
        java=there.java,
        memory_kb=there.memory_kb,
        systemd_version=there.systemd_version,
        playbooks=ensemble.playbooks,
    )


def unit_of(ensemble: Ensemble, host: InventoryHost) -> str:
    """The unit's text. Raises `NotHealthyError` if the host cannot be read, and as `unit_for`."""
    seal = Seal(secrets.token_bytes(32))
    installed = read_installed(ensemble, [host], seal)[host.name]
    if installed.is_worth_repeating:
        installed = read_installed(ensemble, [host], seal)[host.name]
    if installed.value is None:
        raise NotHealthyError(
            installed.detail or str(installed.outcome), place=host.name, remedy=Verb.PLAN.suggest("configure")
        )
    return unit_for(ensemble, host, installed.value)
