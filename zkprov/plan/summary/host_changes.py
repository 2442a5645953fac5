"""What a plan changes on hosts that zkprov reaches over SSH: each unit, and each file or folder outside the server's data and log."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Set

import msgspec

from zkprov.checks.cluster.refill import NO_EMPTY_VOTE
from zkprov.model.config.zoo_cfg import POINTER
from zkprov.model.host.installed import JAVA_DROP_IN
from zkprov.model.inventory.adopted_settings import may_be_adopted
from zkprov.model.inventory.connection_kinds import ConnectionKind, connection_kind
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import ASIDE
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import HostChange, Plan
from zkprov.plan.step import FORMER, Step
from zkprov.plan.step_kinds import INSTALLING, RETIRING, StepKind

UNITS = "/etc/systemd/system"
_OF_ALL_MEMBERS = frozenset({StepKind.BACKUP, StepKind.FREEZE})

_Change = tuple[str, str]
"""A path or a unit, and what happens to it."""


def with_host_changes(
    plan: Plan, inventory: Inventory, survey: Survey | None, without_unit: Set[str] = frozenset()
) -> Plan:
    """The plan with `on_hosts`.

    `survey`: tells where the members have their dynamic configurations
    `without_unit`: the new hosts that are known to have no unit of the operator
    """
    if plan.kind == PlanKind.LEAVE:
        return plan  # its planner has read the hosts, and knows each file
    members = [plan.name_of(server.id) for server in plan.base.servers]
    hosts_of = defaultdict[_Change, list[str]](list)
    for name in dict.fromkeys((*members, *plan.hosts)):
        host = inventory.host(name)
        if host is None or connection_kind(host.connection) is not ConnectionKind.SSH:
            continue
        for change in dict.fromkeys(_changes_on(host, plan, survey, without_unit=name in without_unit)):
            hosts_of[change].append(name)
    changes = tuple(HostChange(place, what, tuple(names)) for (place, what), names in hosts_of.items())
    return msgspec.structs.replace(plan, on_hosts=changes)


def makes_backup(plan: Plan) -> bool:
    return any(step.kind in _OF_ALL_MEMBERS for step in plan.steps)


def _changes_on(host: InventoryHost, plan: Plan, survey: Survey | None, *, without_unit: bool) -> Iterator[_Change]:
    for step in plan.steps:
        if step.kind in _OF_ALL_MEMBERS:
            yield host.backups, "gets a backup"
        if step.kind is StepKind.LAY_OUT and host.name in step.hosts:
            yield _installation(host, step.release)
        elif step.kind is StepKind.REWRITE and host.name in step.hosts:
            yield host.zoo_cfg + "*", "is written"
            # the overwritten file no longer tells where its dynamic configurations were
            yield f"{host.own_config_dir}/zoo.cfg*", "is written, if zoo.cfg is a link to it"
        elif step.kind in (StepKind.ALONE, StepKind.ELECT) and step.files and host.name in step.hosts:
            yield host.zoo_cfg + "*", "is written"
        elif step.host == host.name or (step.kind is StepKind.REUNITE and host.name in step.hosts):
            yield from _changes_by_own_step(host, step, without_unit=without_unit)
    if any(moved.host == host.name and not moved.up for moved in plan.moved):
        yield _starter(host), "is started"
    if _zookeeper_writes_configuration(plan):
        for path in _configuration_files(host, survey):
            yield path + "*", "is updated by ZooKeeper itself"
    yield "/var/lib/zkprov", "has the records of zkprov"
    # a volume may have no folder yet
    yield f"{'dataDir' if host.container else host.data_dir}/.zkprov-*", "marks the disk"


def _zookeeper_writes_configuration(plan: Plan) -> bool:
    """ZooKeeper writes its configuration after a `reconfig`, and when a static one becomes dynamic."""
    is_static = not plan.base.version
    is_adoption = plan.kind in (PlanKind.ADOPT, PlanKind.CONVERT)
    repairs_static = plan.kind == PlanKind.REPAIR and is_static
    return plan.reconfigures or is_adoption or repairs_static


def _changes_by_own_step(host: InventoryHost, step: Step, *, without_unit: bool) -> Iterator[_Change]:
    if step.kind in (StepKind.RESTART, StepKind.REUNITE):
        yield from _changes_by_restart(host, step)
    elif step.kind in (StepKind.REVIVE, StepKind.CREATE):
        yield _starter(host), "is started"
    elif step.kind is StepKind.REFILL:
        yield from _changes_by_refill(host)
    elif step.kind in INSTALLING:
        if step.kind not in (StepKind.START, StepKind.FOUND):
            yield from _moved_aside(host)
            yield from _files_of_drop_in(host, "is removed if the host was adopted")
        yield from _changes_for_new_server(host, without_unit=without_unit)
    elif step.kind in RETIRING:
        yield _starter(host), "is stopped and disabled"
        yield from _moved_aside(host)
        if host.compose_files:
            yield host.compose_files[0], "stays as it is: if the server does not come back, delete its service there"
        else:
            yield f"{UNITS}/{host.unit}.service.d/zkprov-retired.conf", "keeps your own unit from starting"


def _changes_by_refill(host: InventoryHost) -> Iterator[_Change]:
    yield _starter(host), "is started, and enabled" if host.has_unit else "is started"
    yield host.zoo_cfg, f"has {NO_EMPTY_VOTE} until the server is in sync"
    yield f"{host.data_dir}/version-2/snapshot.0*", "keeps a voter from voting until then"
    yield f"{host.data_dir}/myid", "is written if it is missing"
    for folder in dict.fromkeys((host.data_dir, host.data_log_dir)):
        yield f"{folder}/{ASIDE}*", "gets version-2, unless that is empty"


def _installation(host: InventoryHost, release: str) -> _Change:
    if host.has_image:
        return "the image", "is pulled if it is missing"
    return f"{host.install_dir}/apache-zookeeper-{release}-bin", "is installed"


def _own_link(host: InventoryHost) -> Iterator[_Change]:
    if host.other_servers:
        yield f"{host.install_dir}/current-{host.unit}", "replaces `current` in the unit, if another server uses that"


def _changes_by_restart(host: InventoryHost, step: Step) -> Iterator[_Change]:
    yield _starter(host), "is restarted, and enabled" if host.has_unit else "is restarted"
    if step.reboots:
        yield "the host", "is rebooted"
    if step.release and step.layout != FORMER and not host.has_image:
        yield f"{host.install_dir}/current", "leads to the release"
        yield from _own_link(host)
    if step.layout:
        yield from _files_of_drop_in(host, "is removed" if step.layout == FORMER else "is written")
    if step.writes_drop_in and not host.config_file:
        yield f"{host.zoo_cfg_dir}/zookeeper-env.sh", "or java.env may be added, for zkServer.sh status"
    if step.layout == FORMER:
        yield f"{host.zoo_cfg_dir}/zoo.cfg.dynamic.*", "is written"
    if step.settings or step.layout or "zoo.cfg" in step.files:
        yield host.zoo_cfg + "*", "is written"
    yield from _written_files(host, step)


def _written_files(host: InventoryHost, step: Step) -> Iterator[_Change]:
    """The files of a restart besides zoo.cfg."""
    for name in step.files:
        if name == "unit":
            yield f"{UNITS}/{host.unit}.service", "is written"
        elif name == JAVA_DROP_IN:
            yield f"{UNITS}/{host.unit}.service.d/{name}", "is written"
        elif name == "myid":
            yield f"{host.data_dir}/myid*", "is written"
        elif name != "zoo.cfg":
            yield f"{host.config_dir}/{name}", "is written"


def _moved_aside(host: InventoryHost) -> Iterator[_Change]:
    for path in dict.fromkeys((host.zoo_cfg, host.config_dir, host.data_dir, host.data_log_dir)):
        yield path + "*", "is moved aside"


def _files_of_drop_in(host: InventoryHost, what: str) -> Iterator[_Change]:
    if not host.start_command and not host.has_image:
        yield f"{UNITS}/{host.unit}.service.d/zkprov-release.conf", what
        plain_unit = host.unit.replace("@", "-")
        yield f"{UNITS}/zkprov-jars-{plain_unit}.service", what
        yield f"/var/lib/zkprov-start/{host.unit}", what


def _changes_for_new_server(host: InventoryHost, *, without_unit: bool) -> Iterator[_Change]:
    folders = [host.config_dir, host.data_dir, host.data_log_dir]
    if host.has_image:
        yield _installation(host, release="")
    else:
        folders.append(host.log_dir)
    if not host.start_command and not host.has_image:
        yield "Java", "is installed if it is missing"
        yield f"the user {host.user}", "is added if it is missing"
        unless = "" if without_unit else ", unless your own, unchanged unit can start a new server"
        yield f"{UNITS}/{host.unit}.service*", f"is written{unless}"
        yield f"/etc/needrestart/conf.d/{host.unit}.service.conf", "is written with the unit, if that folder exists"
        yield host.install_dir, "gets the release"
        yield from _own_link(host)
        if may_be_adopted(host) and not without_unit:
            yield from _files_of_drop_in(host, "is written if your own unit stays")
    for folder in dict.fromkeys(folders):
        yield folder, "is set up"
    yield _starter(host), "is started, and enabled" if host.has_unit else "is started"


def _starter(host: InventoryHost) -> str:
    """What is started and stopped on the host."""
    if host.compose_files:
        return f"the container {host.container_name}"
    return "the server" if host.start_command else f"{host.unit}.service"


def _configuration_files(host: InventoryHost, survey: Survey | None) -> tuple[str, ...]:
    """zoo.cfg, also by the path next to which the server writes its dynamic configurations."""
    disk = survey.disk(host.name) if survey is not None else None
    pointer = disk.settings.get(POINTER, "") if disk is not None else ""
    config_path, suffix, _ = pointer.rpartition(".dynamic")
    if suffix and config_path.startswith("/"):
        return (host.zoo_cfg, config_path)
    return (host.zoo_cfg,)
