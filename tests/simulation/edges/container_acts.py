"""The container of a simulated machine, as `remote/container/actions.py` treats one of Docker Compose.

Every image can be pulled. The runtime has no restart policies: a disabled server does not start with its machine, and others do.
"""

from __future__ import annotations

from tests.simulation.edges.host_state import check_enabled, check_fence, check_stopped
from tests.simulation.world.compose import BROKEN, COMPOSE_FILE, ComposeService
from tests.simulation.world.machine import Machine
from tests.simulation.world.world import World
from zkprov.hosts.transport import FenceHolder
from zkprov.remote.problem import Command, Problem

# -- images: see `remote/container/image_choice.py`


def release_in(machine: Machine, tag: str) -> str:
    """Empty if the machine does not have the image."""
    return ComposeService(tag).release if tag in machine.compose.pulled else ""


def releases(machine: Machine, tag: str) -> list[str]:
    return sorted({release_in(machine, tag), release_in(machine, machine.compose.former_tag)} - {""})


def current(machine: Machine, tag: str) -> str:
    return release_in(machine, _rollback_tag(machine) or tag)


def pull(machine: Machine, holder: FenceHolder, tag: str) -> None:
    check_fence(machine, holder)
    machine.compose.pulled.add(tag)


def prepare(machine: Machine, holder: FenceHolder, tag: str, release: str) -> None:
    pull(machine, holder, tag)
    present = machine.compose.present
    is_other_image = present is not None and present.tag != tag
    wanted = ComposeService(tag)
    if release:
        _check_release(machine, tag, release)
    elif is_other_image and present.release != wanted.release:
        text = f"{wanted.image} in {COMPOSE_FILE} has ZooKeeper {wanted.release}, but the server has {present.release}"
        raise Problem("unhealthy", text, commands=[Command("upgrade", to=str(wanted.release))])
    if is_other_image:
        machine.compose.former_tag = present.tag


def switch(machine: Machine, holder: FenceHolder, tag: str, release: str) -> None:
    check_fence(machine, holder)
    check_stopped(machine)
    compose = machine.compose
    compose.recreating_run = holder.run
    needs_former = release_in(machine, compose.former_tag) == release and release_in(machine, tag) != release
    if not needs_former:
        _check_release(machine, tag, release)
    compose.rollback_run = holder.run if needs_former else ""


def _check_release(machine: Machine, tag: str, wanted: str) -> None:
    found = release_in(machine, tag)
    if found != wanted:
        has = f"has ZooKeeper {found}, not {wanted}" if found else "is missing"
        raise Problem("unhealthy", f"{ComposeService(tag).image} {has}", f"name an image of {wanted} in {COMPOSE_FILE}")


def _rollback_tag(machine: Machine) -> str:
    compose = machine.compose
    is_rolled_back = machine.fence is not None and machine.fence[0] == compose.rollback_run
    return compose.former_tag if is_rolled_back else ""


# -- the container


def start(machine: Machine, world: World, holder: FenceHolder, recreates: bool) -> None:
    """Compose reads its file itself, so it starts what that says now."""
    check_fence(machine, holder)
    check_enabled(machine, holder)
    compose = machine.compose
    may_replace = recreates or (holder.run != "" and compose.recreating_run == holder.run)
    if machine.server is None and (compose.present is None or may_replace):
        _create(machine, ComposeService(_rollback_tag(machine) or compose.defined.tag, compose.defined.variables))
    compose.recreating_run = ""
    world.start(machine)


def restart(machine: Machine, world: World, holder: FenceHolder, recreates: bool) -> None:
    check_fence(machine, holder)
    check_enabled(machine, holder)
    world.stop(machine)
    start(machine, world, holder, recreates)


def _create(machine: Machine, service: ComposeService) -> None:
    if service.tag not in machine.compose.pulled:
        raise Problem("unhealthy", f"docker compose: No such image: {service.image}")
    if not machine.compose.keeps_data:
        machine.data = None
    machine.compose.present = service
    machine.release = service.release
    machine.start_fails = service.tag.endswith(BROKEN)
