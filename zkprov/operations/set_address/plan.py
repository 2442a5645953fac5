"""Plans to change the ports or the host name of a member. Its process, disk and vote stay the same.

One `reconfig` is enough, without a restart: the member listens on the new ports, and the others
connect to them (measured with 3.9.5). A leader whose quorum or election port changes would lose its
followers and cause an election, so it must hand over leadership first.

A member that is down, for example because its host came back with a new address, is started after
the `reconfig`. Its files need the new address first, or it would try to listen at the old one.
"""

from __future__ import annotations

import posixpath

import msgspec

from zkprov.checks.changes.leader_handover import leader_in
from zkprov.checks.changes.stop_or_remove import (
    Leaver,
    Reason,
    configuration_unknown,
    member_named,
    voters_in_sync,
    why_may_be_up,
)
from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.gates.one_quorum import prove_move
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, Server, ServerAddress, printed
from zkprov.model.config.zoo_cfg import POINTER
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.operations.proved_steps import make_step, refuse_two_quorums, with_wait
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import listed, names_in, quorum_size
from zkprov.plan.plan import Moved, Options, Plan, Refusal
from zkprov.plan.provenance import Request, plan_of
from zkprov.plan.refusals import AGAIN, bring_back, refusal_for, why_state_forbids
from zkprov.plan.server_lines import refuse_several_addresses
from zkprov.plan.step import StepKind


class SetAddressRequest(Request, frozen=True):
    """A request to move the member on `host` to the address of `to`, which has the same id and role."""

    host: str
    to: Server

    @property
    def command(self) -> str:
        return f"zkprov set-address {self.host}"


def wanted_line(server: Server, host: InventoryHost, disk: Disk | None) -> Server:
    """The member's line with the address in the inventory. A client port that is in zoo.cfg stays there."""
    stays = _static_client_port(server, disk) == str(host.client_port)
    return Server(server.id, _wanted_addresses(server, host), server.role, None if stays else host.client_part)


def _wanted_addresses(server: Server, host: InventoryHost) -> tuple[ServerAddress, ...]:
    """Without `zkprov_further_addresses`, the member keeps its addresses at other hosts than `zkprov_address`."""
    if host.further_addresses is not None:
        return host.server_addresses
    if host.server_address in server.addresses:
        return tuple(dict.fromkeys((host.server_address, *server.addresses)))
    replaced = server.address_at(host.address)
    return (host.server_address, *(a for a in server.addresses if a != replaced))


def _static_client_port(server: Server, disk: Disk | None) -> str:
    """`clientPort` of zoo.cfg if the server line has no client port, as in most adopted ensembles; otherwise empty."""
    return disk.settings.get("clientPort", "") if disk is not None and server.client is None else ""


def plan_address(health: Health, inventory: Inventory, request: SetAddressRequest) -> Plan | Refusal:
    """Plan to change one server line. The plan has no steps if the configuration has this line already."""
    live = health.topology.live
    to = request.to
    server = live.get(to.id) if live is not None else None
    if live is None or server is None:
        return refusal_for(configuration_unknown(health), request.command)
    member = member_named(health.topology, request.host)
    if server.canonical == to.canonical and member.up:
        return plan_of(health, live, inventory, request, kind=PlanKind.SET_ADDRESS, steps=())
    stop = why_state_forbids(health, request.command) or _cannot(health, live, server, inventory, request)
    if stop is None and not member.up:
        stop = _why_not_start(health, member, inventory, request, moved=server.canonical != to.canonical)
    if stop:
        return stop
    proofs = prove_move(health.topology, live, to)
    after = live.with_server(to)
    undo = f"{request.host} gets its former address back" if member.up else ""
    here = voters_in_sync(health)
    step = make_step(health, StepKind.MOVE, to.id, request.host, live, after, here, proofs, undo)
    if refusal := refuse_two_quorums(step):
        return refusal
    steps = with_wait(step, request.options.settle_s)
    plan = plan_of(health, live, inventory, request, kind=PlanKind.SET_ADDRESS, steps=steps)
    notes = [f"override {rule}: {reason}" for rule, reason in sorted(request.options.overrides.items())]
    if len(to.addresses) < len(server.addresses):
        notes.insert(0, f"{request.host} keeps {len(to.addresses)} of its {len(server.addresses)} addresses")
    if (there := client_of(to)) is not None and there not in server.client_endpoints:
        notes.insert(0, f"add {there} to the connection strings of clients: {request.host} moves there")
    if not member.up:
        notes.append(f"{request.host} is down: it gets its new address in its files, and is started")
    return msgspec.structs.replace(plan, moved=(Moved(request.host, server, to, member.up),), notes=tuple(notes))


def why_not_now(health: Health, live: Members, server: Server, to: Server, options: Options) -> Reason | None:
    """Why a member cannot move now: it leads, or the others are no quorum without it, unless R4 is overridden."""
    names = names_in(health.topology)
    name = listed([server.id], names)
    if leader_in(health) == server.id and _between_servers(server) != _between_servers(to):
        what = f"{name} is the leader, and would lose its followers"
        return Reason(
            Rule.ASK_EVERY_SERVER,
            what,
            ("the others would need an election (measured: 0.3 to 0.6 s without a leader)",),
        )
    rest = voters_in_sync(health) - {server.id}
    if server.votes and Rule.SPARE_VOTER not in options.overrides and not live.quorums.contains_quorum(rest):
        state = f"{quorum_size(live)}; in sync without {name}: {listed(rest, names)}"
        return Reason(Rule.SPARE_VOTER, f"if {name} cannot be reached at its new address, there is no quorum", (state,))
    return None


def former_variables(former: Server, to: Server) -> str:
    """The inventory variables that `to` has changed, with their former values."""
    before = _variables(former, to.address.host)
    after = _variables(to, to.address.host)
    return ", ".join(f"{name}: {value}" for name, value in before.items() if after.get(name) != value)


def _variables(server: Server, host: str) -> dict[str, str | int | None]:
    """`host`: of several addresses, the one for `zkprov_address`, if the server has it."""
    line = server.canonical
    at = line.address_at(printed(host))
    client = line.client
    found: dict[str, str | int | None] = {
        "zkprov_address": at.host,
        "zkprov_quorum_port": at.quorum_port,
        "zkprov_election_port": at.election_port,
        "zkprov_further_addresses": f"[{', '.join(repr(str(a)) for a in line.addresses if a != at)}]",
    }
    return found | ({"zkprov_client_port": client.port, "zkprov_client_host": client.host} if client else {})


def _between_servers(server: Server) -> frozenset[object]:
    return frozenset(server.canonical.addresses)


def _has_host(server: Server, host: str) -> bool:
    return any(address.host == host for address in server.addresses)


def _cannot(
    health: Health, live: Members, server: Server, inventory: Inventory, request: SetAddressRequest
) -> Refusal | None:
    to = request.to
    host = inventory.host(request.host)
    is_known = host is not None and (host.further_addresses is not None or _has_host(server, host.address))
    if len(server.addresses) > 1 and not is_known:
        evidence = (server.line, f"in the inventory: only {to.address}")
        name_all = ("", f"name its other addresses in zkprov_further_addresses of {request.host}; [] drops them")
        what = f"cannot determine which address of {request.host} changes."
        return Refusal(
            Rule.ASK_EVERY_SERVER, what, evidence, (name_all, Suggestion(request.command, AGAIN)), ExitCode.NOT_HEALTHY
        )
    if refusal := refuse_several_addresses(request.host, to, health.topology):
        return refusal
    if to.client is not None and (port := _static_client_port(server, health.topology.survey.disk(request.host))):
        evidence = (f"in zoo.cfg: clientPort={port}", f"in the inventory: {to.client.port}")
        edit = ("", f"then change clientPort in zoo.cfg on {request.host}, and restart that server manually")
        keep = ("", f"for now, set zkprov_client_port of {request.host} back to {port}")
        what = f"the client port of {request.host} is in its zoo.cfg, and changes only at a restart."
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            what,
            evidence,
            (keep, Suggestion(f"zkprov ok-to-stop {request.host}", ""), edit),
            ExitCode.NOT_HEALTHY,
        )
    if (server.client is None) is not (to.client is None):
        evidence = (f"now: {server.line}", f"in the inventory: {to.line}")
        leave = (("", "set zkprov_posture back: this command does not change whether clients use TLS"),)
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"{request.host} would start or stop serving clients without TLS.",
            evidence,
            leave,
            ExitCode.NOT_HEALTHY,
        )
    up = member_named(health.topology, request.host).up
    if up and _is_open_already(server, to):
        evidence = (f"now: {server.line}", f"in the inventory: {to.line}")
        way = ("", f"give {request.host} another zkprov_client_port as well")
        what = f"ZooKeeper cannot change the client address of {request.host} and keep its port."
        return Refusal(
            Rule.ASK_EVERY_SERVER, what, evidence, (way, Suggestion(request.command, AGAIN)), ExitCode.NOT_HEALTHY
        )
    if up and host is not None and (why := _known_by_place(host.at(server), host.at(to))):
        evidence = (f"clients reach it at {host.at(server).client} now, and then at {host.at(to).client}", why)
        ways = (
            ("", f"keep the host name and the client port of {request.host}"),
            Suggestion(f"zkprov replace-node {request.host} NEW", "puts a new server in its place"),
        )
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"zkprov could not reach {request.host} during the change.",
            evidence,
            ways,
            ExitCode.NOT_HEALTHY,
        )
    if taken := _lines_in_the_way(live, to):
        way = ("", f"give {request.host} its own ports or host name in the inventory")
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"another member already uses the new address of {request.host}.",
            taken,
            (way,),
            ExitCode.NOT_HEALTHY,
        )
    if (reason := why_not_now(health, live, server, to, request.options)) is None:
        return None
    if reason.rule == Rule.ASK_EVERY_SERVER:
        over = Suggestion(f"zkprov restart --only {request.host}", "hands over leadership first")
        if client_of(to) is None or client_of(to) in server.client_endpoints:
            return Refusal(
                Rule.ASK_EVERY_SERVER,
                f"{reason.what}.",
                reason.evidence,
                (over, (request.command, "again, after that")),
                ExitCode.NOT_HEALTHY,
            )
        # `restart` looks for the server only where the inventory has it
        back = f"for now, write its former address into the inventory again: {former_variables(server, to)}"
        again = (("", "write its new address into the inventory, then:"), (request.command, ""))
        return Refusal(
            Rule.ASK_EVERY_SERVER, f"{reason.what}.", reason.evidence, (("", back), over, *again), ExitCode.NOT_HEALTHY
        )
    missing = live.voters - voters_in_sync(health)
    forced = (f"{request.command} --override R4 --reason …", "if it cannot be reached there, writes stop")
    following = (*bring_back(missing, names_in(health.topology), request.command), forced)
    return Refusal(Rule.SPARE_VOTER, f"{reason.what}.", reason.evidence, following)


def _why_not_start(
    health: Health, member: Leaver, inventory: Inventory, request: SetAddressRequest, *, moved: bool
) -> Refusal | None:
    """Refuse a member that may still run elsewhere, or that cannot be started with its files.

    `moved`: whether it gets another address
    """
    name = request.host
    again = Suggestion(request.command, AGAIN)
    disk = health.topology.survey.disk(name)
    host = inventory.host(name)
    runs = "a server runs on its files" if disk is not None and disk.active else ""
    if why := why_may_be_up(health.topology, member) or runs:
        ways = (("", f"make sure that {name} is stopped, or that it answers"), again)
        return Refusal(
            Rule.ASK_EVERY_SERVER, f"cannot determine whether {name} is down.", (why,), ways, ExitCode.NOT_HEALTHY
        )
    own = disk.acting.members.get(request.to.id) if disk is not None and disk.acting is not None else None
    if disk is not None and not disk.has_data:
        back = [Suggestion(f"zkprov replace-node {name} --same-host", "starts it on its new, empty disk")]
        if moved:
            # that command keeps the address in the configuration
            role = f" --role {request.to.role}" if host is not None and host.role is not request.to.role else ""
            add = Suggestion(f"zkprov add-node {name}{role}", "then adds it at its new address")
            back = [Suggestion(f"zkprov remove-node {name}", "first"), add]
        return Refusal(Rule.EMPTY_JOINER, f"{name} is down and has no data.", ("its data is gone",), tuple(back))
    why = why_not_start(disk, own or request.to)
    file = disk.settings.get(POINTER, "") if disk is not None else ""
    if not why and (host is None or posixpath.dirname(file) not in host.dynamic_file_dirs):
        why = f"its configuration is in {file or 'zoo.cfg'}, not in a dynamic file beside zoo.cfg"
    if not why:
        return None
    new = Suggestion(f"zkprov remove-node {name}", "removes it; add-node then adds it as a new server")
    return Refusal(
        Rule.EMPTY_JOINER, f"{name} is down and cannot be started safely.", (f"{name}: {why}",), (again, new)
    )


def _is_open_already(server: Server, to: Server) -> bool:
    """Whether the new client address overlaps the present one.

    ZooKeeper opens the new one before it closes the other, fails, and then serves no clients (measured with 3.9.5).
    """
    here = server.client
    there = to.client
    if here is None or there is None or here.port != there.port:
        return False
    return (here.host is None or here.host in WILDCARDS) is not (there.host is None or there.host in WILDCARDS)


def _known_by_place(here: InventoryHost, there: InventoryHost) -> str:
    """Why zkprov can reach a server at only one of two addresses; empty if it can at both."""
    where = "only to the address in the inventory"
    if here.posture.clients and here.client != there.client:
        return f"zkprov connects with TLS {where}"
    if here.client_sasl and here.client != there.client:
        return f"zkprov sends SASL credentials {where}"
    return f"an SSH tunnel leads {where}" if set(here.tunnels) != set(there.tunnels) else ""


def _lines_in_the_way(live: Members, to: Server) -> tuple[str, ...]:
    """The lines of other members with the same address. ZooKeeper accepts that on loopback (measured with 3.9.5)."""
    ours = to.canonical.listens_at
    return tuple(s.line for s in live.servers if s.id != to.id and s.canonical.listens_at & ours)
