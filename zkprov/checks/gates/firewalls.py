"""Finds the ports that are closed between new servers and the members, and the commands that open them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set
from typing import NamedTuple

from zkprov.checks.silence.unread_hosts import for_hosts
from zkprov.checks.verdict import Evidence, merged
from zkprov.model.cluster.server import loopback
from zkprov.model.suggestion import Suggestion, Suggestions, manual_step
from zkprov.model.survey.facts import Reach
from zkprov.model.text.shell import ShellCommand, shell_command

REACHED = ("open", "refused")
"""The outcomes of a connection that show a network path. Before a server runs, its ports refuse."""
UNRESOLVED = "the name does not resolve"
"""The outcome of a connection that was not tried."""


class Closed(NamedTuple):
    """`source` does not reach the port `at` of `target`."""

    source: Reach
    target: Reach
    at: tuple[str, int]
    outcome: str

    @property
    def is_for_clients(self) -> bool:
        return self.at == self.target.client_port


def closed_ports(seen: Sequence[Reach]) -> list[Closed]:
    """The members' client ports do not count. That of a new server counts alone only if theirs are open to other hosts."""
    owners = {at: reach for reach in seen for at in (*reach.peer_ports, reach.client_port)}
    closed = [
        Closed(reach, owners.get(at) or Reach(at[0]), at, outcome)
        for reach in seen
        for at, outcome in reach.ports.items()
        if outcome not in (*REACHED, UNRESOLVED)
    ]
    closed = [one for one in closed if one.target.is_new or not one.is_for_clients]
    is_as_on_members = all(one.is_for_clients for one in closed) and not _do_members_admit_all(seen)
    return [] if is_as_on_members else closed


def _do_members_admit_all(seen: Sequence[Reach]) -> bool:
    """Whether a new host reaches the client port of a member."""
    of_members = [reach.client_port for reach in seen if reach.client_port and not reach.is_new]
    return any(reach.ports.get(at) in REACHED for reach in seen for at in of_members)


def describe_closed(closed: Sequence[Closed]) -> list[Evidence]:
    """Such as `zk1, zk2: does not reach zk4:2181, 2888, 3888 (no answer)`."""
    ports: dict[tuple[str, str, str], list[int]] = {}
    for one in closed:
        ports.setdefault((one.source.host, one.at[0], one.outcome), []).append(one.at[1])
    return merged(
        Evidence(source, f"does not reach {address}:{_joined(sorted(numbers))} ({outcome})")
        for (source, address, outcome), numbers in ports.items()
    )


def suggest_opening(closed: Sequence[Closed], seen: Sequence[Reach]) -> Suggestions:
    steps = {}
    for name in dict.fromkeys(one.target.host for one in closed):
        own = [one for one in closed if one.target.host == name]
        target = own[0].target
        of_peers = [one for one in own if not one.is_for_clients]
        steps[name] = _open_for_peers(target, of_peers, seen) if of_peers else ()
        if len(of_peers) < len(own) and target.client_port:
            steps[name] += (_open_for_clients(target, target.client_port[1], seen),)
    return for_hosts(steps)


def suggest_opening_untried(seen: Sequence[Reach]) -> Iterator[Suggestion]:
    """For the new hosts that have a firewall, and whose names the others cannot resolve."""
    unresolved = {name for reach in seen for name in reach.unresolved}
    for new in (reach for reach in seen if reach.is_new and reach.firewall):
        if ports := [port for name, port in (*new.peer_ports, *filter(None, [new.client_port])) if name in unresolved]:
            yield manual_step(f"{new.host}: {new.firewall} is active, and must admit TCP {_joined(sorted(ports))}")


def _open_for_peers(target: Reach, closed: Sequence[Closed], seen: Sequence[Reach]) -> Suggestions:
    """These ports need no login, so they are opened only for servers: those that have failed, or could not try."""
    untried = [reach for reach in seen if reach.problem and reach is not target and (reach.is_new or target.is_new)]
    names = {name for reach in (*(one.source for one in closed), *untried) for name, _ in reach.peer_ports}
    addresses = _addresses_of(names, seen)
    ports = sorted({one.at[1] for one in closed})

    if not target.firewall or not addresses:
        where = "in its firewall or security group"
        return (manual_step(f"open TCP {_joined(ports)} for {_joined(addresses or sorted(names))} {where}"),)
    purpose = "run it there; a security group must admit them too"
    if target.firewall == "ufw":
        numbers = ",".join(map(str, ports))
        rules = shell_command(
            "for a in {}; do sudo ufw allow proto tcp from $a to any port {}; done", addresses, numbers
        )
        return (Suggestion(rules, purpose),)
    by_family = {"ipv4": [one for one in addresses if ":" not in one], "ipv6": [one for one in addresses if ":" in one]}
    return tuple(Suggestion(_rich_rules(family, own, ports), purpose) for family, own in by_family.items() if own)


def _addresses_of(names: Set[str], seen: Sequence[Reach]) -> list[str]:
    found = {address for reach in seen for name in names for address in reach.names.get(name, ())}
    return sorted(address for address in found if not loopback(address))


def _rich_rules(family: str, addresses: Sequence[str], ports: Sequence[int]) -> ShellCommand:
    """For the zone of the interface that leads to each address, because the default zone may be a public one.

    A reload would drop the rules that are not permanent, which may admit a member's clients.
    """
    return shell_command(
        r"for a in {}; do i=$(ip route get $a | grep -Po ' dev \K\S+') && "
        "z=$(sudo firewall-cmd --get-zone-of-interface $i || sudo firewall-cmd --get-default-zone) && "
        "for p in {}; do for o in '' --permanent; do sudo firewall-cmd $o --zone $z --add-rich-rule "
        '"rule family={} source address=$a port port=$p protocol=tcp accept"; done; done; done',
        addresses,
        list(map(str, ports)),
        family,
    )


def _open_for_clients(target: Reach, port: int, seen: Sequence[Reach]) -> Suggestion:
    of_members = _addresses_of({name for reach in seen if not reach.is_new for name, _ in reach.peer_ports}, seen)
    if not _do_members_admit_all(seen) or not target.firewall or not of_members:
        return manual_step(f"open TCP {port} for your clients, as on the members")
    purpose = "run it there; it admits clients from any address"
    if target.firewall == "ufw":
        return Suggestion(shell_command("sudo ufw allow {}/tcp", port), purpose)
    command = shell_command(
        r"i=$(ip route get {} | grep -Po ' dev \K\S+') && "
        "z=$(sudo firewall-cmd --get-zone-of-interface $i || sudo firewall-cmd --get-default-zone) && "
        "for o in '' --permanent; do sudo firewall-cmd $o --zone $z --add-port {}/tcp; done",
        of_members[0],
        port,
    )
    return Suggestion(command, f"{purpose}, in the zone that leads to the members")


def _joined(values: Sequence[object]) -> str:
    return ", ".join(map(str, values))
