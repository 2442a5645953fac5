"""Decides whether a new server may join.

It must be empty, with an id that no other disk has voted with (R5), and belong to no other ensemble
(R6).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence, Set

import msgspec

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import leads
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.cluster.server_ids import USUAL_IDS, session_byte
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Fact, Outcome, ServerFacts
from zkprov.model.survey.ledger_entries import GONE, LedgerEntries, Retired
from zkprov.model.survey.used_folders import is_used
from zkprov.plan.plan import Joiner, Refusal
from zkprov.plan.refusals import start_members
from zkprov.plan.server_lines import refuse_line


def joiner_of(
    host: InventoryHost, health: Health, inventory: Inventory, before: Sequence[Joiner], role: Role
) -> Joiner | Refusal:
    """The host as a joiner with its final server line, or the reason for a refusal.

    `before`: the joiners that the same plan adds earlier.
    """
    live = health.topology.live or Members(())
    ledger = ledger_in(health.topology)
    member = health.topology.member_on(host)
    if member is not None:
        headline = f"{host.name} is already a member (server {member.id})."
        ways = [Suggestion("zkprov status", "shows the members"), *start_members(health, {member.id})]
        if member.role is not role:
            ways.append(Suggestion(f"zkprov set-role {host.name} {role}", "changes its role"))
        return Refusal(Rule.NONE, headline, (member.line,), tuple(ways), exit_code=ExitCode.WRONG_USAGE)
    taken = {j.server.id for j in before}
    try:
        seen = ids_seen(health.topology, host)
        server_id = host.id if host.id is not None else _id_before_recovery(host, live, ledger, inventory, taken)
        if server_id is None:
            server_id = free_id(live, ledger, inventory, taken, seen.keys())
    except BadInput as none_free:
        why = f"ids in {none_free.place}, of members and removed servers, and on disks are taken"
        return Refusal(Rule.EMPTY_JOINER, f"{none_free.problem}.", (why,), (("", none_free.remedy),))
    refusal = (
        _why_id_taken(host, server_id, live, ledger, taken, inventory)
        or why_not_empty(host, health.topology.survey.by_name(host.name), health)
        or why_other_release(host, health)
    )
    if refusal:
        return refusal
    server = Server(server_id, host.server_addresses, role, host.client_part)
    return refuse_line(host, server, health.topology) or Joiner(host.name, server)


def _id_before_recovery(
    host: InventoryHost, live: Members, ledger: LedgerEntries | None, inventory: Inventory, taken: set[int]
) -> int | None:
    """The id that the host had until a recovery or a restore moved its data aside, if no other server wants it."""
    wanted = set(live.ids) | taken | {other.id for other in inventory.hosts}
    for retired in ledger.retired if ledger else ():
        is_cleared = retired.fate in GONE and retired.label.startswith("recovered-")
        if retired.host == host.name and is_cleared and retired.id not in wanted:
            return retired.id
    return None


def free_id(
    live: Members, ledger: LedgerEntries | None, inventory: Inventory, taken: set[int], seen: Set[int] = frozenset()
) -> int:
    """The lowest id that no server has, had or will get, and that is not in `seen` (see `ids_seen`).

    Raises BadInput if no id is left.
    """
    used = set(live.ids) | taken | seen | {h.id for h in inventory.hosts if h.id is not None}
    if ledger:
        used |= {r.id for r in ledger.retired} | set(ledger.members)
    # servers whose ids differ by 256 could give two clients the same session id
    used |= {session_byte(i) for i in live.ids}
    found = next((i for i in USUAL_IDS if i not in used), None)
    if found is None:
        remedy = "confirm that the disk of a removed server is wiped, and reuse its id: zkprov retired list"
        raise BadInput(f"no id from 1 to {USUAL_IDS[-1]} is free", place=inventory.path, remedy=remedy)
    return found


def with_members_release(host: InventoryHost, topology: Topology) -> InventoryHost:
    """The host with the release that all members run, if zkprov chooses its release; otherwise unchanged."""
    running = _running_releases(topology)
    if len(running) != 1 or host.release == running[0] or host.why_no_switch:
        return host
    # the jars on this machine, and an archive without a release, can be of any release
    if running[0] not in host.releases and (host.connection == "local" or (host.archive and not host.release)):
        return host
    return msgspec.structs.replace(host, release=running[0], archive="", archive_sha512="")


def _running_releases(topology: Topology) -> list[str]:
    return sorted({f.srvr.value.release for f in topology.members if f.srvr.value})


def why_other_release(host: InventoryHost, health: Health) -> Refusal | None:
    """Refuse a host that would run another release than the members, before anything is installed on it.

    The gate `release` would notice this only when the server runs.
    """
    running = _running_releases(health.topology)
    host = with_members_release(host, health.topology)
    if not host.release or not running or host.release in running:
        return None
    headline = f"{host.name} would run {host.release}, but the members run {' and '.join(running)}."
    later = "; later, zkprov upgrade changes all members" if len(running) > 1 else ""
    remedy = ("", f"set zkprov_release of {host.name} to {running[-1]}{later}")
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        headline,
        ("by zkprov_release in the inventory, and by `srvr` of the members",),
        (remedy,),
    )


def _why_id_taken(
    host: InventoryHost,
    server_id: int,
    live: Members,
    ledger: LedgerEntries | None,
    taken: set[int],
    inventory: Inventory,
) -> Refusal | None:
    another = ("", f"give {host.name} a zkprov_id that was never used, or remove the variable")
    if server_id in live.ids or server_id in taken:
        other = live.get(server_id)
        what = f"server {server_id} is {other.address}" if other else "two hosts of this command have it"
        return Refusal(Rule.EMPTY_JOINER, f"id {server_id} of {host.name} is already used.", (what,), (another,))
    retired = next((r for r in ledger.retired if r.id == server_id), None) if ledger else None
    attested = retired is not None and retired.fate in GONE
    if attested or not ledger or (retired is None and server_id not in ledger.members):
        return None
    why = _retired(retired) if retired else f"/zkprov/members/{server_id} has it as a voter, but it is no member now"
    left = "when its disk is wiped"
    if retired and retired.where and not is_used(retired.where, inventory.host(retired.host), inventory.hosts):
        left = f"after {retired.where} on {retired.host} is deleted"
    attest = Suggestion(f"zkprov retired attest {server_id} --wiped --reason …", left)
    headline = f"a removed server had id {server_id}, and its disk could still vote."
    return Refusal(Rule.EMPTY_JOINER, headline, (why,), (attest, another) if retired else (another,))


class Sighting(msgspec.Struct, frozen=True):
    """Where an id was seen.

    `own`: whether the server on `host` has this id itself; otherwise a configuration there names it
    as a voter.
    """

    host: str
    what: str
    own: bool

    def __str__(self) -> str:
        return f"{self.host}: {self.what}"


def ids_seen(topology: Topology, joiner: InventoryHost) -> dict[int, list[Sighting]]:
    """Id → where it was seen on other hosts than the joiner's. The disks there may still vote.

    An id counts if a server has it, or if a configuration there names it as a voter. A server of
    another ensemble does not count while it serves and shows that it belongs to that ensemble.
    """
    found: dict[int, list[Sighting]] = defaultdict(list)
    for facts in topology.survey.servers:
        here = facts.name == joiner.name or facts.client == joiner.client
        if here or topology.standing[facts.name] is ServerStanding.STRANGER:
            continue
        on_disk = facts.disk.value.my_id if facts.disk.value else None
        said = msgspec.structs.replace(facts, expected_id=None, disk=Fact("disk")).id
        if on_disk is not None:
            found[on_disk].append(Sighting(facts.name, f"its myid is {on_disk}", own=True))
        if said is not None and said != on_disk:
            found[said].append(Sighting(facts.name, f"reports id {said}", own=True))
        for source, members in _lists(facts):
            for voter in sorted(members.voters):
                found[voter].append(Sighting(facts.name, f"{source} has {voter} as a voter: {members}", own=False))
    return dict(found)


def _lists(facts: ServerFacts) -> Iterator[tuple[str, Members]]:
    disk = facts.disk.value
    yield from ((x.source, x.members) for x in (disk.acting, disk.next) if x is not None) if disk else ()
    if facts.config.value is not None:
        yield "its configuration in memory", facts.config.value
    elif facts.conf.value is not None and facts.conf.value.members is not None:
        yield "its configuration by `conf`", facts.conf.value.members


def why_id_not_new(joiner: Joiner, health: Health, inventory: Inventory, command: str) -> Refusal | None:
    """Refuse an id from the inventory that was seen on another disk or in another configuration (R5).

    `free_id` avoids such ids itself. Once an operator has confirmed that a retired server's disk is
    wiped or destroyed, configurations no longer block its id. A disk with that id still does.

    `command`: what to type again when the id is free
    """
    host = inventory.host(joiner.host)
    server_id = joiner.server.id
    ledger = ledger_in(health.topology)
    attested = ledger is not None and any(r.id == server_id and r.fate in GONE for r in ledger.retired)
    seen = ids_seen(health.topology, host).get(server_id, []) if host else []
    seen = [s for s in seen if s.own or not attested]
    if not seen:
        return None
    headline = f"another disk has or had id {server_id} of {joiner.host}, and could still vote."
    evidence = [*map(str, seen[:3]), *([f"and {len(seen) - 3} more"] if len(seen) > 3 else [])]
    another = ("", f"give {joiner.host} a zkprov_id that was never used, or remove the variable")
    return Refusal(
        Rule.EMPTY_JOINER, headline, tuple(evidence), (another, *_aside(seen, command, health.topology, inventory))
    )


def _aside(
    seen: Sequence[Sighting], command: str, topology: Topology, inventory: Inventory
) -> Iterator[tuple[str, str]]:
    """How to free the id.

    If a running server or a member shows it, there is only `zkprov status`.
    """
    names = sorted({s.host for s in seen})
    if any(topology.standing[name] is not ServerStanding.DOWN for name in names):
        yield Suggestion("zkprov status", "shows these servers")
        return
    hosts = [(name, inventory.host(name)) for name in names]
    places = [f"{folders_text(h)} on {name}" if h else f"its files on {name}" for name, h in hosts]
    yield command, f"again, when these are moved aside: {', '.join(places)}"


def _retired(retired: Retired) -> str:
    return f"server {retired.id} was removed from {retired.host}, {retired.fate}" + (
        f": {retired.where}" if retired.where else ""
    )


def folders_text(host: InventoryHost) -> str:
    *others, last = dict.fromkeys(filter(None, (host.data_dir, host.data_log_dir, host.config_dir, host.config_file)))
    return f"{', '.join(others)} and {last}" if others else last


def _move_aside(host: InventoryHost, condition: str) -> tuple[str, str]:
    return "", f"{condition}, stop ZooKeeper, and move {folders_text(host)} aside on {host.name}; then try again"


def why_not_empty(host: InventoryHost, facts: ServerFacts | None, health: Health) -> Refusal | None:
    aside = _move_aside(host, "if its data is not needed")
    if facts is None:
        look = Suggestion("zkprov status", "shows which servers are checked")
        return Refusal(
            Rule.EMPTY_JOINER,
            f"{host.name} was not checked.",
            ("the survey does not contain it",),
            (look,),
            exit_code=ExitCode.NOT_HEALTHY,
        )
    if facts.up:
        return _refuse_running(host, facts, health)
    if facts.srvr.outcome is not Outcome.REFUSED:
        headline = f"cannot determine what uses the client port of {host.name}."
        remedy = ("", f"free port {host.client_port} of {host.address}, or give {host.name} another zkprov_client_port")
        return Refusal(
            Rule.EMPTY_JOINER, headline, (f"{facts.client}: {facts.srvr}",), (remedy,), exit_code=ExitCode.NOT_HEALTHY
        )
    disk = facts.disk.value
    if disk is not None:
        found = _leftovers(disk, host)
        unclear = [p for p in disk.problems if not p.endswith(": missing")]
        unclear += ["cannot determine whether a server uses its files"] if disk.active is None else []
        if found:
            return Refusal(Rule.EMPTY_JOINER, f"{host.name} is not empty.", tuple(found), (aside,))
        if unclear:
            headline = f"cannot determine whether {host.name} is empty."
            read = ("", "let zkprov read these files (ansible_become: true)")
            return Refusal(Rule.EMPTY_JOINER, headline, tuple(unclear), (read, aside), exit_code=ExitCode.NOT_HEALTHY)
    elif facts.disk.outcome is Outcome.ANOTHERS:
        headline = f"another ZooKeeper server uses {host.name}."
        ours = ("", "if it is the one to add: correct zkprov_config_dir, zkprov_data_dir and the ports")
        others = ("", "if it belongs to another ensemble: add its zoo.cfg to the list zkprov_other_servers")
        return Refusal(Rule.EMPTY_JOINER, headline, (str(facts.disk),), (ours, others))
    elif facts.disk.outcome is not Outcome.ABSENT:
        remedy = ("", f"make {folders_text(host)} readable, then try again")
        headline = f"the disk of {host.name} cannot be read."
        return Refusal(Rule.EMPTY_JOINER, headline, (str(facts.disk),), (remedy,), exit_code=ExitCode.NOT_HEALTHY)
    return None


def _refuse_running(host: InventoryHost, facts: ServerFacts, health: Health) -> Refusal:
    """Refuse a host on which a server runs: one of another ensemble (R6), or one that no plan started (R5)."""
    topology = health.topology
    own = facts.config.value
    mode = facts.srvr.value.mode if facts.srvr.value else facts.srvr.outcome
    answers = f"{facts.client} answers: {mode}"
    aside = _move_aside(host, "if no other ensemble needs it")
    why = (f"{host.name} {topology.why[facts.name]}",) if topology.why.get(facts.name) else ()
    if leads(facts):
        under = (
            f"leads with configuration {own.version_hex} {own}"
            if own
            else "runs alone or leads, and reports no configuration"
        )
        evidence = (answers, f"{host.name} {under}", *why)
        return Refusal(Rule.NO_OTHER_ENSEMBLE, f"{host.name} already leads another ensemble.", evidence, (aside,))
    if facts.serving and topology.standing[facts.name] is not ServerStanding.JOINER:
        leader = f"its leader is server {facts.leader.value.leader_id}" if facts.leader.value else ""
        evidence = tuple(filter(None, (answers, leader, *why)))
        return Refusal(Rule.NO_OTHER_ENSEMBLE, f"{host.name} follows another leader.", evidence, (aside,))
    # a server that an interrupted run has started, or one that was removed and not stopped
    look = Suggestion("zkprov status", "shows whether a run is unfinished, and what it needs")
    ways = (look, _move_aside(host, "otherwise"))
    return Refusal(Rule.EMPTY_JOINER, f"a server already runs on {host.name}.", (answers, *why), ways)


def _leftovers(disk: Disk, host: InventoryHost) -> list[str]:
    """What a joiner must not have."""
    lists = [x for x in (disk.acting, disk.next) if x is not None and x.members.servers]
    texts = [
        "a server uses its files" if disk.active else "",
        f"{host.data_dir}/version-2 contains data" if disk.has_data else "",
        "an `initialize` file would let it vote while empty" if disk.initialize else "",
        *(f"{x.source} has the configuration {x.members}" for x in lists),
    ]
    return [t for t in texts if t]
