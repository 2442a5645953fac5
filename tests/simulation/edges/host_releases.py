"""The releases of a simulated machine, and the unit that starts one, as `remote/software/releases.py` and
`remote/server/layout.py` treat them.

A unit that does not name the link `current` starts `machine.release` from another place, until it gets zkprov's drop-in.
"""

from __future__ import annotations

from tests.simulation.edges.host_state import check_fence, check_stopped, open_ports
from tests.simulation.world.machine import Machine
from tests.simulation.world.unit import JAVA, JAVA_MAJOR, control_dir, unit_path, unit_text
from zkprov.hosts.systemd_unit import OURS
from zkprov.hosts.transport import FenceHolder
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.release.release import Release
from zkprov.remote.files.start_paths import drop_in_path
from zkprov.remote.problem import Command, Problem

_KEEPS_DROP_IN = "/var/lib/zkprov-start/of-2.0"
"""Stands for a record without `is_returnable`."""


def adopt_as_2_0(machine: Machine) -> None:
    """Gives the operator's unit the drop-in for the release that it runs, as each adoption by zkprov 2.0 did."""
    add_release(machine, machine.release)
    machine.files[drop_in_path(machine.host.unit)] = f"# {OURS}\n"
    machine.files[_record_path(machine)] = f"earlier {machine.release}"
    machine.files[_KEEPS_DROP_IN] = ""


def has_drop_in(machine: Machine) -> bool:
    return drop_in_path(machine.host.unit) in machine.files


def has_foreign_unit(machine: Machine) -> bool:
    """Whether its unit is the operator's, and zkprov has not adopted it."""
    return OURS not in machine.files.get(unit_path(machine.host), OURS) and not has_drop_in(machine)


def starts_current(machine: Machine) -> bool:
    unit = machine.files.get(unit_path(machine.host), "")
    return f"{machine.host.install_dir}/current" in unit or has_drop_in(machine)


def check_switchable(machine: Machine) -> None:
    if not starts_current(machine):
        unit = machine.host.unit
        folder = machine.host.install_dir
        text = f"{unit}.service does not start the release in {folder}/current, so zkprov cannot switch it"
        remedy = "correct zkprov_unit or zkprov_install_dir"
        raise Problem("fixed", text, remedy)


def linked_release(machine: Machine) -> str:
    """The release to which `current` leads; empty if there is none."""
    return machine.release if machine.release in machine.releases else ""


def current(machine: Machine) -> str:
    check_switchable(machine)
    return linked_release(machine)


def releases(machine: Machine) -> tuple[str, ...]:
    check_switchable(machine)
    return tuple(sorted(machine.releases, key=Release.parse))


def has_release(machine: Machine, holder: FenceHolder, release: str, any_unit: bool) -> bool:
    check_fence(machine, holder)
    if not any_unit:
        check_switchable(machine)
    return release in machine.releases


def add_release(machine: Machine, release: str) -> None:
    machine.releases = tuple(sorted({*machine.releases, release}))


def check_installable(machine: Machine, host: InventoryHost) -> None:
    """As if `zkprov_java` named the Java, so that none is installed."""
    if machine.compose is not None:
        return
    if not machine.has_java:
        raise Problem("unhealthy", f"no executable {JAVA}", "install Java 11 or later, or name it with zkprov_java")
    if host.release and host.release not in machine.releases and host.source_of(host.release) is None:
        raise Problem("unhealthy", f"ZooKeeper {host.release} is not in {host.install_dir}", "set zkprov_archive")


def prepare_install(machine: Machine, host: InventoryHost) -> None:
    check_installable(machine, host)
    if host.release and machine.compose is None:
        add_release(machine, host.release)


def install(machine: Machine, host: InventoryHost) -> None:
    """The playbook `install`. `host`: as zkprov has it now, with the release of the members."""
    if has_foreign_unit(machine):
        return
    if host.release:
        if host.release not in machine.releases and host.source_of(host.release) is None:
            raise Problem("unhealthy", f"no archive is set for {host.release}", "name it in zkprov_releases")
        add_release(machine, host.release)
        machine.release = host.release
    machine.files[unit_path(host)] = unit_text(host)


def switch(machine: Machine, holder: FenceHolder, release: str) -> None:
    check_fence(machine, holder)
    check_switchable(machine)
    check_stopped(machine)
    _check_installed(machine, release)
    machine.release = release


def layout(machine: Machine) -> Layout:
    run, former = _record(machine)
    adopted = has_drop_in(machine)
    return Layout(
        switches=starts_current(machine),
        moved=adopted,
        has_drop_in=adopted,
        whole=adopted,
        former=former if adopted else "",
        returns_to=former if adopted and _KEEPS_DROP_IN not in machine.files else "",
        releases=machine.releases,
        java=JAVA_MAJOR if machine.server else 0,
        ports=open_ports(machine),
        changed_by=run if adopted else "",
        problem="" if machine.server or starts_current(machine) else f"no server runs on {machine.host.zoo_cfg}",
    )


def note_layout(machine: Machine, holder: FenceHolder, former: str, is_new: bool = False) -> None:
    check_fence(machine, holder)
    if is_new:
        machine.files[_record_path(machine)] = f"{holder.run} {machine.release}"
        return
    is_noted = _record_path(machine) in machine.files
    if has_drop_in(machine) or (machine.server is None and is_noted):
        return
    if machine.server is None:
        raise Problem("unhealthy", f"no server runs on {machine.host.zoo_cfg}", "start the server with its unit")
    machine.files[_record_path(machine)] = f"{holder.run} {former}"


def take_layout(machine: Machine, holder: FenceHolder, release: str) -> None:
    check_fence(machine, holder)
    check_stopped(machine)
    if _record_path(machine) not in machine.files:
        raise Problem("unhealthy", "it is not recorded how the server was started", commands=[Command("abort")])
    _check_installed(machine, release)
    machine.files[drop_in_path(machine.host.unit)] = f"# {OURS}\n"
    machine.release = release


def confirm_layout(machine: Machine, holder: FenceHolder) -> None:
    check_fence(machine, holder)
    host = machine.host
    server = machine.server
    if server is None or server.release != linked_release(machine):
        remedy = f"see how it starts the server: systemctl cat {host.unit}"
        raise Problem("unhealthy", f"{host.unit}.service has not started {host.install_dir}/current", remedy)


def take_previous_layout(machine: Machine, holder: FenceHolder, release: str) -> None:
    """All drop-ins are equal here, so only the release returns."""
    check_fence(machine, holder)
    check_stopped(machine)
    if has_drop_in(machine) and release in machine.releases:
        machine.release = release


def leave_layout(machine: Machine, holder: FenceHolder) -> None:
    check_fence(machine, holder)
    check_stopped(machine)
    if machine.files.pop(drop_in_path(machine.host.unit), None) is not None:
        _, machine.release = _record(machine)


def forget_layout(machine: Machine) -> None:
    """Removes the drop-in and the record of an earlier server."""
    for path in (drop_in_path(machine.host.unit), _record_path(machine)):
        machine.files.pop(path, None)


def _check_installed(machine: Machine, release: str) -> None:
    if release not in machine.releases:
        text = f"ZooKeeper {release} is not in {machine.host.install_dir}"
        raise Problem("unhealthy", text, "install it first: release.yml")


def _record(machine: Machine) -> tuple[str, str]:
    """The run that has noted the layout, and the release that ran then."""
    run, _, former = machine.files.get(_record_path(machine), "").partition(" ")
    return run, former


def _record_path(machine: Machine) -> str:
    return f"{control_dir(machine.host)}/layout"
