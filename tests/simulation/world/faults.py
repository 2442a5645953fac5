"""What can happen to servers, disks and the network, and how an operator repairs it."""

from __future__ import annotations

from collections.abc import Sequence
from copy import copy
from dataclasses import dataclass
from math import inf

from kazoo.security import make_digest_acl_credential
from msgspec.structs import replace

from tests.simulation.edges.host_data import set_aside
from tests.simulation.world.build import as_written_manually, config_of, install
from tests.simulation.world.links import look_for_leader
from tests.simulation.world.machine import SYNC_S, Data, Machine, Phase
from tests.simulation.world.oracle import live_config
from tests.simulation.world.reconfig import ANY_CONFIG
from tests.simulation.world.unit import unit_path
from tests.simulation.world.world import WRITES_PER_S, Mishap, World
from zkprov.hosts.paths import paths_to_move_aside
from zkprov.model.cluster.server import HostPort, Role
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.host import disk_mark
from zkprov.model.survey.facts import ClientSession


def crash(world: World, machine: Machine) -> None:
    """The server ends, and stays down."""
    world.stop(machine)


def start(world: World, machine: Machine) -> None:
    """Switches the machine on, or starts its server, as `systemctl start` does."""
    world.power_on(machine)
    if not machine.disabled:
        world.start(machine)


def bounce(world: World, machine: Machine) -> None:
    """The server ends, and systemd starts it again."""
    if machine.server is not None:
        crash(world, machine)
        start(world, machine)


def power_off(world: World, machine: Machine) -> None:
    """The machine answers nothing, and the other servers notice that only after `syncLimit`."""
    world.reboot(machine, inf)


def freeze(world: World, machine: Machine) -> None:
    """The process is suspended, as by SIGSTOP or a long garbage collection."""
    _set_frozen(world, machine, True)


def thaw(world: World, machine: Machine) -> None:
    _set_frozen(world, machine, False)


def _set_frozen(world: World, machine: Machine, frozen: bool) -> None:
    if machine.server is not None:
        machine.server.frozen = frozen
        world.react()


def wipe(world: World, machine: Machine) -> None:
    """The server gets an empty data disk with its `myid`. A server that was running is started again."""
    was_running = machine.server is not None
    world.stop(machine)
    host = machine.host
    machine.data = None
    machine.has_vote_barrier = False
    for folder in (host.data_dir, host.data_log_dir):
        for name in (disk_mark.DISK, disk_mark.NOTE, f"version-2/{disk_mark.COPY}"):
            machine.files.pop(f"{folder}/{name}", None)
    if was_running:
        start(world, machine)


@dataclass(frozen=True)
class DiskImage:
    files: dict[str, str]
    data: Data | None
    disabled: bool
    disabled_by_repair: bool


def back_up(machine: Machine) -> DiskImage:
    return DiskImage(dict(machine.files), copy(machine.data), machine.disabled, machine.disabled_by_repair)


def restore(world: World, machine: Machine, image: DiskImage) -> None:
    """The whole machine is restored from a backup, and starts."""
    world.stop(machine)
    machine.files = dict(image.files)
    machine.data = copy(image.data)
    machine.disabled = image.disabled
    machine.disabled_by_repair = image.disabled_by_repair
    if machine.host.zoo_cfg in machine.files:
        start(world, machine)


def partition(world: World, machines: Sequence[Machine]) -> None:
    """These machines reach only each other. zkprov still reaches all."""
    inside = {machine.name for machine in machines}
    world.cut |= {frozenset((one, other)) for one in inside for other in world.machines if other not in inside}
    world.react()


def close_quorum_port(world: World, machine: Machine) -> None:
    """A firewall drops new connections to its quorum port. Its server can follow and be elected, but cannot begin to lead."""
    machine.quorum_port_closed = True
    world.react()


def reject_quorum_port(world: World, machine: Machine) -> None:
    """Like `close_quorum_port`, but a connection is refused, as if nothing listened there."""
    machine.firewall_rejects = True
    close_quorum_port(world, machine)


def open_quorum_port(world: World, machine: Machine) -> None:
    """The servers that were waiting for the port begin again with an election."""
    for server in world.servers if machine.quorum_port_closed else ():
        if server.phase is Phase.SYNCING and server.leader is not None and server.leader.machine is machine:
            look_for_leader(world, server)
    machine.quorum_port_closed = False
    machine.firewall_rejects = False
    world.react()


def close_client_port(world: World, machine: Machine) -> None:
    """A firewall drops new connections to its client port. SSH and its AdminServer still work."""
    machine.client_port_closed = True
    world.react()


def reject_client_port(world: World, machine: Machine) -> None:
    """Like `close_client_port`, but a connection is refused, as if nothing listened there."""
    machine.rejects_clients = True
    close_client_port(world, machine)


def open_client_port(world: World, machine: Machine) -> None:
    machine.client_port_closed = False
    machine.rejects_clients = False
    world.react()


def super_user(world: World, password: str) -> None:
    """No fault: all servers were started with the digest of this password, and check ACLs from now on."""
    for machine in world.machines.values():
        machine.checks_acls = True
        _put_digest(machine, password)
        if machine.server is not None:
            machine.server.settings = {**machine.server.settings, SUPER_DIGEST: digest_of(password)}
    world.react()


def write_digest(world: World, machine: Machine, password: str) -> None:
    """Another tool writes the digest of this password into zoo.cfg, or with none removes it. A running server keeps its own."""
    _put_digest(machine, password)
    machine.written_at = world.now
    world.react()


def digest_of(password: str) -> str:
    """By kazoo, which shares no code with zkprov."""
    return make_digest_acl_credential("super", password)


def _put_digest(machine: Machine, password: str) -> None:
    path = machine.host.zoo_cfg
    if path in machine.files:
        others = [line for line in machine.files[path].splitlines(keepends=True) if not line.startswith(SUPER_DIGEST)]
        machine.files[path] = "".join(others) + (f"{SUPER_DIGEST}={digest_of(password)}\n" if password else "")


def cut_off(world: World, machine: Machine) -> None:
    """zkprov cannot reach the machine. The other servers still can."""
    machine.reachable = False
    world.react()


def mend(world: World) -> None:
    """The network works again, and no answer is withheld."""
    world.answers.withheld.clear()
    world.cut.clear()
    for machine in world.machines.values():
        machine.reachable = True
    world.react()


def clients_write(world: World) -> None:
    """No fault: clients begin to write, which they do not on hosts that were empty."""
    world.writes_per_s = WRITES_PER_S
    world.react()


def slow_sync(world: World, machine: Machine, seconds: float) -> None:
    """Its next snapshots take that long. Above `initLimit`, the server never gets one."""
    machine.sync_s = seconds
    world.react()


def long_log(world: World, machine: Machine) -> None:
    """zkprov sees a log with which a handover could stall. The simulated handover does not."""
    machine.log_bytes = 160_000_000
    world.react()


def slow_disk(world: World, machine: Machine, seconds: float) -> None:
    """Its metrics say that it takes so long to log a write. The writes of clients are not delayed."""
    world.logging_s[machine.name] = seconds
    world.react()


def slow_answers(world: World, seconds: float) -> None:
    """From now on, each survey takes that long, as over a slow link. Give zkprov a longer `--timeout`."""
    world.slow_answers_s = seconds
    world.react()


def clock_ahead(world: World, machine: Machine, seconds: float) -> None:
    """The machine's clock is that far ahead from now on. A leader's clock gives the times of znodes."""
    world.clocks_ahead_s[machine.name] = seconds
    world.react()


def no_digests(world: World, machine: Machine) -> None:
    """zkprov gets no digests of its data any more, as if its AdminServer denied that command."""
    machine.shows_digests = False
    world.react()


def foreign_fence(world: World, machine: Machine) -> None:
    """The host has the fence of a run that neither the ledger nor a journal knows."""
    machine.fence = "f0f0f0", 0
    world.react()


def unfence(world: World, machine: Machine) -> None:
    """No fault: the operator removes the host's fence."""
    machine.fence = None
    world.react()


def move_aside(world: World, machine: Machine) -> None:
    """No fault: the operator stops the server, and moves its configuration and its data aside."""
    world.stop(machine)
    set_aside(machine, "manually")


def move_back(world: World, machine: Machine) -> None:
    """No fault: the operator stops the server, and puts back the folders that were moved aside last."""
    world.stop(machine)
    if not machine.data_aside:
        return
    folder, machine.data = machine.data_aside.popitem()
    ending = folder.removeprefix(machine.host.data_dir)
    replaced = tuple(f"{path}/" for path in paths_to_move_aside(machine.host))
    kept = {path: text for path, text in machine.files.items() if not f"{path}/".startswith(replaced)}
    machine.files = {path.replace(ending, ""): text for path, text in kept.items()}
    world.react()


def clients_on(world: World, machine: Machine) -> None:
    """No fault: its server lists one more client."""
    number = len(machine.sessions) + 1
    machine.sessions += (ClientSession(HostPort("192.0.2.100", 40000 + number), hex(number), 10_000),)
    world.react()


def break_start(world: World, machine: Machine) -> None:
    """Its server ends at each later start."""
    machine.start_fails = True
    world.react()


def damage_log(world: World, machine: Machine) -> None:
    """Some bytes of its transaction log are overwritten. The server keeps running."""
    if machine.data is not None:
        machine.data.is_damaged = True
    world.react()


def lose_myid(world: World, machine: Machine) -> None:
    """The file `myid` is deleted. The server keeps running."""
    machine.files.pop(f"{machine.host.data_dir}/myid", None)
    world.react()


def lose_java(world: World, machine: Machine) -> None:
    """Java is removed from the host. The server keeps running."""
    machine.has_java = False
    world.react()


def no_ssh(world: World, machine: Machine) -> None:
    """Its sshd dies. The server keeps running."""
    machine.has_ssh = False
    world.react()


def hang(world: World, machine: Machine) -> None:
    """Neither its server nor its sshd answers."""
    no_ssh(world, machine)
    freeze(world, machine)


def read_only(world: World, machine: Machine) -> None:
    """Its disks become read-only. The server exits, as at its next write."""
    machine.is_read_only = True
    crash(world, machine)


def outdate_config(world: World, machine: Machine) -> None:
    """The configuration on its disk lacks one other member, as before that one joined. The server keeps running."""
    others = [other for other in world.machines.values() if other is not machine and other.data is not None]
    line = f"server.{others[-1].host.id}="
    for path, text in machine.files.items():
        if path.startswith(machine.host.zoo_cfg):
            machine.files[path] = "".join(x for x in text.splitlines(keepends=True) if not x.startswith(line))
    machine.written_at = world.now
    world.react()


IGNORED_ACTS = {
    "ignore stop": ("stop", "restart"),
    "ignore start": ("start",),
    "ignore switch": ("switch",),
    "ignore reboot": ("reboot",),
    "ignore files": ("replace-files", "edit-zoo-cfg"),
    "ignore set-aside": ("set-aside",),
    "ignore detach": ("detach",),
    "ignore erase": ("erase",),
}
"""Fault → the acts that it makes useless."""


def ignore(world: World, machine: Machine, acts: Sequence[str]) -> None:
    """These acts succeed from now on, but do nothing, as a stop by an init script with a stale pid file."""
    machine.ignored_acts |= frozenset(acts)
    world.react()


def lose_answer(world: World) -> None:
    """The next reconfig is carried out, but its client loses the connection."""
    world.mishap = Mishap.ANSWER_LOST


def lose_request(world: World) -> None:
    """The next reconfig never arrives, and its client loses the connection."""
    world.mishap = Mishap.REQUEST_LOST


def diverge(world: World, machine: Machine) -> None:
    """The server's data differs from that of the others from now on."""
    if machine.data is not None:
        machine.data.divergence = world.random.getrandbits(32) + 1
        world.react()


def outage(world: World, spares: Sequence[Machine]) -> None:
    """The spares get a static configuration in which they are a quorum, and elect a second leader."""
    old = [server.machine for server in world.servers]
    config = config_of([*old[: len(spares) - 1], *spares])
    for machine in spares:
        install(machine, config, static=True)
        world.start(machine)
    world.advance(5)


def old_list(world: World, machines: Sequence[Machine]) -> None:
    """A configuration manager writes a static zoo.cfg that lists only these machines. Running servers do not notice it."""
    config = config_of(machines)
    for machine in machines:
        install(machine, config, static=True)
        machine.written_at = world.now
    world.react()


def clone(world: World, machines: Sequence[Machine]) -> None:
    """The second machine gets a copy of the first one's disk, as from a snapshot of a virtual machine. It is not started."""
    original, other = machines
    world.stop(other)
    other.files = dict(original.files)
    other.data = copy(original.data)
    world.react()


def manually_add(world: World, machine: Machine) -> None:
    """Another client makes the machine a voter, whether a server runs there or not."""
    (line,) = config_of([machine]).servers
    _reconfig(world, line.with_role(Role.PARTICIPANT).line, None)


def manually_remove(world: World, machine: Machine) -> None:
    """Another client removes the server from the configuration, and leaves it running."""
    _reconfig(world, None, str(machine.host.id))


def _reconfig(world: World, joining: str | None, leaving: str | None) -> None:
    for leader in world.leaders[:1]:
        world.reconfig(leader, joining, leaving, None, ANY_CONFIG)


def quorum_groups(world: World) -> None:
    """No fault: the operator deals all hosts to three quorum groups, in the inventory and in the configuration."""
    (leader,) = world.leaders
    groups: dict[int, list[str]] = {}
    for number, machine in enumerate(world.machines.values()):
        group = number % 3 + 1
        machine.host = replace(machine.host, quorum_group=group)
        if machine.host.id in leader.config.voters:
            groups.setdefault(group, []).append(str(machine.host.id))
    lines = (*leader.config.lines, *(f"group.{group}={':'.join(ids)}" for group, ids in groups.items()))
    world.reconfig(leader, None, None, ",".join(lines), ANY_CONFIG)


def new_port(world: World, machine: Machine) -> None:
    """No fault: the operator gives the host another quorum port in the inventory."""
    machine.host = replace(machine.host, quorum_port=machine.host.quorum_port + 1)


def new_address(world: World, machine: Machine) -> None:
    """No fault: the machine gets a second address, and the operator writes it into the inventory."""
    machine.addresses = (*machine.addresses, machine.host.address)
    machine.host = replace(machine.host, address=f"198.51.100.{machine.host.id}")


def renumber(world: World, machine: Machine) -> None:
    """The machine comes back with another address, which the operator writes into the inventory. Its server stays down."""
    world.stop(machine)
    machine.host = replace(machine.host, address=f"198.51.100.{machine.host.id}")


def unlist(world: World, machine: Machine) -> None:
    """No fault: the operator takes the host out of the inventory."""
    world.unlisted.add(machine.name)
    world.react()


def new_setting(world: World) -> None:
    """No fault: the operator adds a setting for all hosts to the inventory."""
    for machine in world.machines.values():
        machine.host = replace(machine.host, settings={**machine.host.settings, "maxClientCnxns": "500"})


def overwrite(world: World, machine: Machine) -> None:
    """Another program writes a static zoo.cfg with the present members. The server keeps running."""
    config = live_config(world)
    host = machine.host
    if config is not None and host.zoo_cfg in machine.files:
        files = as_written_manually({"zoo.cfg": machine.files[host.zoo_cfg]}, config.at_version(0), host)
        machine.files[host.zoo_cfg] = files["zoo.cfg"]
        world.react()


def own_unit(world: World, machine: Machine) -> None:
    """No fault: the server has a unit of the operator, which starts a fixed release."""
    start = f"/opt/zookeeper-{machine.release}/bin/zkServer.sh start-foreground {machine.host.zoo_cfg}"
    machine.files[unit_path(machine.host)] = (
        f"[Service]\nEnvironment=JVMFLAGS=-Xmx{machine.host.heap}\nExecStart={start}\n"
    )
    world.react()


def repair(world: World) -> None:
    """An operator repairs machines and the network, and starts the members that are down."""
    world.mishap = None
    mend(world)
    for machine in world.machines.values():
        machine.start_fails = False
        machine.has_java = True
        machine.has_ssh = True
        machine.is_read_only = False
        machine.sync_s = SYNC_S
        open_quorum_port(world, machine)
        if machine.client_port_closed:
            open_client_port(world, machine)
        world.power_on(machine)
        thaw(world, machine)
    config = live_config(world)
    for machine in world.machines.values():
        is_standalone = len(world.machines) == 1
        if is_standalone or (config is not None and machine.host.id in config.ids):
            start(world, machine)
