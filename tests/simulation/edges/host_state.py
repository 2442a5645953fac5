"""The fence, the server and the boot of a simulated machine, as `remote/process/host_state.py` and its neighbours treat them."""

from __future__ import annotations

from functools import partial

from tests.simulation.world.machine import Machine, Phase
from tests.simulation.world.unit import control_dir, unit_path
from tests.simulation.world.world import World
from zkprov.hosts.transport import FenceHolder
from zkprov.model.host.boot import Boot
from zkprov.remote.problem import Problem
from zkprov.remote.process.fence import fence_lost, unfinished
from zkprov.remote.server import disabled_marker
from zkprov.remote.server.boot import DELAY_S


def check_free(machine: Machine, run: str) -> None:
    if machine.fence is not None and machine.fence[0] != run:
        raise unfinished(machine.fence[0])


def check_fence(machine: Machine, holder: FenceHolder) -> None:
    """Raises `Problem` unless this attempt has the fence. Without a run: unless no run has it."""
    check_free(machine, holder.run)
    if holder.run and machine.fence != holder:
        raise fence_lost(holder.run)


def fence(machine: Machine, holder: FenceHolder) -> bool:
    check_free(machine, holder.run)
    before = machine.fence
    if before is not None and before[1] > holder.attempt:
        raise fence_lost(holder.run)
    machine.fence = holder
    return before is not None


def borrow_fence(machine: Machine, run: str) -> int | None:
    if machine.disabled:
        return None
    if machine.borrowed_fence != machine.fence:
        machine.borrowed_fence = FenceHolder(run, machine.fence[1] + 1)
    fence(machine, machine.borrowed_fence)
    return machine.fence[1]


def unfence(machine: Machine, holder: FenceHolder) -> None:
    check_free(machine, holder.run)
    if machine.fence is not None and machine.fence[1] <= holder.attempt:
        machine.fence = None
        machine.files.pop(_order_path(machine), None)


def fenced_by(machine: Machine) -> str | None:
    return machine.fence[0] if machine.fence else None


def check_stopped(machine: Machine, remedy: str = "stop it first") -> None:
    if machine.server is not None:
        raise Problem("unhealthy", "a server is running here", remedy)


def check_enabled(machine: Machine, holder: FenceHolder) -> None:
    """A run that has the fence enables a server that a repair has disabled."""
    if holder.run and machine.disabled_by_repair:
        enable(machine)
    if machine.disabled_by_repair:
        raise disabled_marker.disabled_by_repair()
    if machine.disabled:
        raise disabled_marker.disabled_by_removal()


def disable(machine: Machine, for_repair: bool) -> None:
    was_removed = machine.disabled and not machine.disabled_by_repair
    machine.disabled = True
    machine.disabled_by_repair = for_repair and not was_removed


def enable(machine: Machine) -> None:
    machine.disabled = False
    machine.disabled_by_repair = False


def enable_after_repair(machine: Machine, holder: FenceHolder) -> None:
    check_fence(machine, holder)
    enable(machine)


def start(machine: Machine, world: World, holder: FenceHolder) -> None:
    """As with systemd, the start succeeds even if the server ends a moment later."""
    if holder.run:
        check_fence(machine, holder)
    check_enabled(machine, holder)
    host = machine.host
    if unit_path(host) not in machine.files:
        raise Problem("unhealthy", f"no unit {host.unit}.service", "install first, or correct zkprov_unit")
    if machine.server is None and host.zoo_cfg not in machine.files:
        raise Problem("unhealthy", f"no {host.zoo_cfg}", "configure the host first")
    world.start(machine)


def stop(machine: Machine, world: World, holder: FenceHolder) -> None:
    check_fence(machine, holder)
    world.stop(machine)


def restart(machine: Machine, world: World, holder: FenceHolder) -> None:
    """One program, so that the server starts again even if zkprov is killed."""
    check_fence(machine, holder)
    check_enabled(machine, holder)
    world.stop(machine)
    start(machine, world, holder)


def open_ports(machine: Machine) -> tuple[int, ...]:
    """The ports at which its server listens. Only a leader listens at its quorum port."""
    server = machine.server
    if server is None or server.phase is Phase.STARTING:
        return ()
    ports = [server.client_port, machine.host.admin_port]
    if server.address is not None:
        ports.append(server.address.election_port)
        if server.leads:
            ports.append(server.address.quorum_port)
    return tuple(port for port in ports if port)


def boot(machine: Machine) -> Boot:
    order = machine.files.get(_order_path(machine))
    if order is None:
        return Boot(_boot_id(machine), "running")
    run, server, boot_then = order.split()
    return Boot(_boot_id(machine), "running", ordered=(run, int(server), boot_then))


def note_reboot(machine: Machine, holder: FenceHolder, server: int) -> bool:
    check_fence(machine, holder)
    now = boot(machine)
    if now.ordered is not None and now.ordered[:2] == (holder.run, server):
        return now.ordered[2] == now.boot
    machine.files[_order_path(machine)] = f"{holder.run} {server} {now.boot}"
    return True


def order_reboot(machine: Machine, world: World, holder: FenceHolder, only_in: str) -> None:
    check_fence(machine, holder)
    if _boot_id(machine) == only_in:
        world.after(DELAY_S, partial(_go_down, machine, world, only_in))


def _go_down(machine: Machine, world: World, only_in: str) -> None:
    """An order ends with the boot in which it was given."""
    if machine.powered and _boot_id(machine) == only_in:
        world.reboot(machine)


def _boot_id(machine: Machine) -> str:
    return f"{machine.name}-boot-{machine.boots}"


def _order_path(machine: Machine) -> str:
    return f"{control_dir(machine.host)}/reboot"
