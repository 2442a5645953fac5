"""Decides what a bootstrap has to do: begin on empty hosts, or continue an earlier attempt.

Only empty hosts are used. A first server that has data is started or refused, but never installed
again.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum

import msgspec

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.cluster.server_ids import USUAL_IDS
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Outcome
from zkprov.plan.admission import folders_text, why_not_empty
from zkprov.plan.plan import Refusal

FENCE = "bootstrap-"
"""Begins the fences of a bootstrap. The host of the first server follows."""


class Stage(StrEnum):
    """How far an earlier attempt got."""

    BARE = "bare"  # all hosts are empty
    BEGUN = "begun"  # the first host has our fence and no data, so its files may be moved aside
    LAID = "laid"  # the first server has run: it is started, but never installed again
    LEADS = "leads"  # the first server leads, and there is no ledger yet
    FOUNDED = "founded"  # by the ledger, other servers are still being added


class BootstrapPlan(msgspec.Struct, frozen=True):
    """The first server, and the other hosts in order.

    Voters come first, because observers do not help to survive a failure.
    """

    ensemble: str
    founder: Server
    host: str
    others: tuple[str, ...]
    stage: Stage = Stage.BARE

    @property
    def run(self) -> str:
        """The name in each host's fence.

        If two operators choose different first servers, their attempts block each other instead of
        running side by side.
        """
        return f"{FENCE}{self.host}"


def founder_of(inventory: Inventory) -> InventoryHost:
    """The first host that is a voter.

    Raises BadInput if there is none, if it has no release to install, or if there are quorum groups.
    """
    seated = next((h for h in inventory.hosts if h.quorum_group is not None or h.quorum_weight not in (None, 1)), None)
    if seated is not None:
        remedy = "remove zkprov_quorum_group and zkprov_quorum_weight, or create the ensemble manually and adopt it"
        place = f"{inventory.path}: {seated.name}"
        raise BadInput("bootstrap cannot create quorum groups", place=place, remedy=remedy)
    founder = next((h for h in inventory.hosts if h.role is Role.PARTICIPANT), None)
    if founder is None:
        remedy = "give at least one host zkprov_role: participant"
        raise BadInput("no host of the group is a voter", place=inventory.path, remedy=remedy)
    if not founder.release:
        place = f"{inventory.path}: {founder.name}"
        raise BadInput("no zkprov_release", place=place, remedy="set it to the release to install, such as 3.9.5")
    return founder


def plan_founding(health: Health, inventory: Inventory, holder: str | None) -> BootstrapPlan | Refusal | None:
    """What a bootstrap has to do; None if every host is a member already.

    Refused if a host of the group has a server or data that is not from an earlier attempt.

    `holder`: the fence on the host of the first server

    Raises BadInput.
    """
    found = _plan(health, inventory, holder)
    here = founder_of(inventory).name
    ours = f"{FENCE}{here}"
    if not isinstance(found, Refusal) or holder is None or holder == ours or not holder.startswith(FENCE):
        return found
    other = holder.removeprefix(FENCE)
    fence = f"its first server is {other}, and it has a fence on {here}"
    again = Suggestion("zkprov bootstrap", f"again, when it has ended; to continue it, list {other} as the first voter")
    evidence = (fence, f"found: {found.headline}", *found.evidence)
    ways = (Suggestion("zkprov status", "shows its progress"), again)
    return Refusal(
        Rule.ASK_EVERY_SERVER, "another bootstrap is running on these hosts.", evidence, ways, exit_code=ExitCode.BUSY
    )


def _plan(health: Health, inventory: Inventory, holder: str | None) -> BootstrapPlan | Refusal | None:
    founder = founder_of(inventory)
    taken = {h.id for h in inventory.hosts}
    server_id = founder.id if founder.id is not None else next(i for i in USUAL_IDS if i not in taken)
    server = Server(server_id, founder.server_addresses, client=founder.client_part)
    rest = sorted((h for h in inventory.hosts if h is not founder), key=lambda h: h.role is Role.OBSERVER)
    made = BootstrapPlan(inventory.ensemble, server, founder.name, tuple(h.name for h in rest))
    live = health.topology.live
    ledger = ledger_in(health.topology)
    mine = holder == made.run
    # if no server runs, the configuration is only on disks, which are checked below
    if live is not None and any(f.serving for f in health.topology.members):
        missing = [h for h in inventory.hosts if not any(h.is_server(s) for s in live.servers)]
        if ledger is not None and ledger.founding:
            left = tuple(h.name for h in rest if h in missing)
            return msgspec.structs.replace(made, others=left, stage=Stage.FOUNDED)
        if ledger is None and mine and live.same_list(Members.of(server)):
            return msgspec.structs.replace(made, stage=Stage.LEADS)
        if ledger is not None and not missing:
            return None
        if len(missing) < len(inventory.hosts):
            return _refuse_existing(live, missing)
    if not mine and (members := starting(health, inventory)):
        evidence = (f"their members are {members}; after a start or an election this takes a moment",)
        again = Suggestion("zkprov bootstrap", "again, when they serve; it then continues")
        ways = (Suggestion("zkprov status", "shows these servers"), again)
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "servers run on these hosts, but none serves yet.",
            evidence,
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    to_check = [h for h in inventory.hosts if not (mine and h is founder)]
    refusal = next((r for h in to_check if (r := _why_not_bare(h, health))), None)
    return refusal or (_after_earlier_attempt(founder, made, health) if mine else made)


def starting(health: Health, inventory: Inventory) -> Members | None:
    """The configuration of servers of the group that run, but do not serve yet; None if there are none."""
    for host in inventory.hosts:
        facts = health.topology.survey.by_name(host.name)
        disk = facts.disk.value if facts is not None and not facts.serving else None
        if disk is None or not disk.active or disk.acting is None:
            continue
        members = disk.acting.members
        own = members.get(disk.my_id) if disk.my_id is not None else None
        ours = all(any(h.is_server(s) for h in inventory.hosts) for s in members.servers)
        if own is not None and host.is_server(own) and ours:
            return members
    return None


def _after_earlier_attempt(host: InventoryHost, made: BootstrapPlan, health: Health) -> BootstrapPlan | Refusal:
    """How far an earlier attempt got, by the files on the host of the first server."""
    facts = health.topology.survey.by_name(host.name)
    disk = facts.disk.value if facts else None
    if facts is None or (disk is None and facts.disk.outcome is not Outcome.ABSENT):
        return _refuse_unread(host, str(facts.disk) if facts else "the survey does not contain it")
    if not facts.up and (disk is None or not (disk.has_data or disk.active)):
        return msgspec.structs.replace(made, stage=Stage.BEGUN)
    acting = disk.acting.members if disk is not None and disk.acting is not None else None
    if acting is not None and acting.same_list(Members.of(made.founder)):
        return msgspec.structs.replace(made, stage=Stage.LAID)
    headline = f"{host.name} has data that no bootstrap has created."
    evidence = f"its members are {acting}" if acting is not None else "it has no configuration"
    stop = f"if it is not needed, stop ZooKeeper, and move {folders_text(host)} aside on {host.name}"
    return Refusal(
        Rule.EMPTY_JOINER, headline, (evidence,), (Suggestion("zkprov status", "shows all servers"), ("", stop))
    )


def _refuse_existing(live: Members, missing: Sequence[InventoryHost]) -> Refusal:
    names = [h.name for h in missing]
    if not names:
        adopt = Suggestion("zkprov adopt", "prepares it for changes by zkprov")
        headline = "these hosts are already an ensemble, which zkprov did not create."
        return Refusal(Rule.LIVE_CONFIG, headline, (f"its members are {live}; there is no zkprov ledger",), (adopt,))
    # one `add-node` adds servers of one role only
    roles = [[h.name for h in missing if h.role is role] for role in (Role.PARTICIPANT, Role.OBSERVER)]
    add = tuple(
        Suggestion(f"zkprov add-node {' '.join(of_role)}", "adds missing hosts") for of_role in roles if of_role
    )
    evidence = f"its members are {live}; not a member: {', '.join(names)}"
    return Refusal(Rule.LIVE_CONFIG, "the ensemble already exists.", (evidence,), add)


def _why_not_bare(host: InventoryHost, health: Health) -> Refusal | None:
    seen = health.topology.survey.by_name(host.name)
    refusal = why_not_empty(host, seen, health)
    if refusal is None and seen is not None and seen.disk.outcome not in (Outcome.OK, Outcome.ABSENT):
        return _refuse_unread(host, str(seen.disk))
    return refusal


def _refuse_unread(host: InventoryHost, why: str) -> Refusal:
    ways = (("", f"make {folders_text(host)} on {host.name} readable, then:"), Suggestion("zkprov bootstrap", ""))
    return Refusal(
        Rule.EMPTY_JOINER,
        f"cannot determine whether {host.name} is empty.",
        (why,),
        ways,
        exit_code=ExitCode.NOT_HEALTHY,
    )
