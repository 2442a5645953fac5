"""Decides what a bootstrap has to do: begin on empty hosts, or continue an earlier attempt.

Only empty hosts are used. A first server that has data is started or refused, but never installed
again.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.former_data import former_data, unsearched_hosts, ways_to_former_data
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.health import Health
from zkprov.checks.start.commands import OLDER_DATA
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.cluster.server_ids import USUAL_IDS
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import ABSENT, STATE, Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Verb, manual_step, only_if, step_then
from zkprov.model.survey.facts import FactOutcome, Survey
from zkprov.operations.bootstrap import advice
from zkprov.plan.rules.admission import empty_host_blocker, folders_text
from zkprov.plan.rules.refusals import DECOMMISSION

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


def check_has_voter(inventory: Inventory) -> None:
    """Raises `BadInput` if no host should be a voter."""
    if not inventory.present_hosts:
        keep = manual_step(f"otherwise remove {STATE}: {ABSENT} from the hosts that should be members")
        raise BadInput("all hosts of the group are absent", place=inventory.path, remedy=(DECOMMISSION, keep))
    if not any(host.role is Role.PARTICIPANT for host in inventory.present_hosts):
        remedy = "give at least one present host zkprov_role: participant"
        raise BadInput("no host of the group is a voter", place=inventory.path, remedy=remedy)


def founder_of(inventory: Inventory) -> InventoryHost:
    """The first present host that is a voter.

    Raises BadInput if there is none, if it has no release to install, or if there are quorum groups.
    """
    check_has_voter(inventory)
    for host in inventory.present_hosts:
        if host.quorum_group is not None or host.quorum_weight not in (None, 1):
            remedy = "remove zkprov_quorum_group and zkprov_quorum_weight, or create the ensemble manually and adopt it"
            place = f"{inventory.path}: {host.name}"
            raise BadInput("bootstrap cannot create quorum groups", place=place, remedy=remedy)

    founder = next(host for host in inventory.present_hosts if host.role is Role.PARTICIPANT)
    if not founder.release:
        place = f"{inventory.path}: {founder.name}"
        raise BadInput("no zkprov_release", place=place, remedy="set it to the release to install, such as 3.9.7")
    return founder


def plan_bootstrap(health: Health, inventory: Inventory, holder: str | None) -> BootstrapPlan | Blocker | None:
    """What a bootstrap has to do; None if every host is a member already.

    Refused if a host of the group has a server or data that is not from an earlier attempt.

    `holder`: the fence on the host of the first server

    Raises BadInput.
    """
    founder = founder_of(inventory)
    plan = _plan_for_empty_hosts(founder, inventory)
    has_our_fence = holder == plan.run
    planned = _adapt_to_servers(plan, health, inventory, has_our_fence=has_our_fence)
    if isinstance(planned, Blocker) and holder is not None and holder.startswith(FENCE) and not has_our_fence:
        return advice.explain_other_bootstrap(holder.removeprefix(FENCE), founder.name, planned)
    return planned


def _plan_for_empty_hosts(founder: InventoryHost, inventory: Inventory) -> BootstrapPlan:
    server_id = founder.id
    if server_id is None:
        taken = {host.id for host in inventory.hosts}
        server_id = next(usual for usual in USUAL_IDS if usual not in taken)
    others = [host for host in inventory.present_hosts if host is not founder]
    others.sort(key=lambda host: host.role is Role.OBSERVER)
    return BootstrapPlan(
        ensemble=inventory.ensemble,
        founder=Server(server_id, founder.server_addresses, client=founder.client_part),
        host=founder.name,
        others=tuple(host.name for host in others),
    )


def _adapt_to_servers(
    plan: BootstrapPlan, health: Health, inventory: Inventory, *, has_our_fence: bool
) -> BootstrapPlan | Blocker | None:
    """The plan at the stage that the serving members show. If there are none on these hosts, the disks decide."""
    live = health.topology.live
    if live is not None and any(facts.serving for facts in health.topology.members):
        ledger = ledger_in(health.topology)
        with_member = [host for host in inventory.hosts if any(map(host.is_server, live.servers))]
        missing = [host for host in inventory.present_hosts if host not in with_member]
        if ledger is not None and ledger.founding:
            missing_names = {host.name for host in missing}
            others = tuple(name for name in plan.others if name in missing_names)
            return msgspec.structs.replace(plan, others=others, stage=Stage.FOUNDED)
        if ledger is None and has_our_fence and live.same_list(Members.of(plan.founder)):
            return msgspec.structs.replace(plan, stage=Stage.LEADS)
        if ledger is not None and not missing:
            return None
        if with_member:
            return advice.explain_existing(live, missing)
    return _adapt_to_disks(plan, health, inventory, has_our_fence=has_our_fence)


def _adapt_to_disks(
    plan: BootstrapPlan, health: Health, inventory: Inventory, *, has_our_fence: bool
) -> BootstrapPlan | Blocker:
    """All hosts must be empty, except that of the first server if it has our fence.

    If an absent host has a server or data, an ensemble of this group exists already.
    """
    if not has_our_fence and (members := starting_members(health, inventory)):
        return advice.explain_starting(members)
    if refusal := _refuse_unread_absent_hosts(health, inventory):
        return refusal
    for host in inventory.hosts:
        if has_our_fence and host.name == plan.host:
            continue
        if host.is_absent and not has_server_or_data(host, health):
            continue
        if refusal := empty_host_blocker(host, health.topology):
            return refusal
    return _after_earlier_attempt(founder_of(inventory), plan, health) if has_our_fence else plan


def refuse_former_data(survey: Survey) -> Blocker | None:
    """Refuse to give clients an empty tree at the addresses of an ensemble whose data still exists."""
    found = former_data(survey)
    unsearched = unsearched_hosts(survey)
    if not found and not unsearched:
        return None
    ways = ways_to_former_data(survey) if found else step_then("make these folders readable", Verb.BOOTSTRAP.command())
    accept = only_if("you want a new, empty ensemble on these hosts", Verb.BOOTSTRAP.command(accept=OLDER_DATA))
    return Blocker(
        Rule.NO_OTHER_ENSEMBLE,
        f"these hosts {'have' if found else 'may have'} data of {survey.ensemble}",
        evidence=(*found, *unsearched),
        next=(*ways, *accept),
        code=ExitCode.NOT_HEALTHY,
    )


def has_server_or_data(host: InventoryHost, health: Health) -> bool:
    facts = health.topology.survey.by_name(host.name)
    if facts is None:
        return False
    disk = facts.disk.value
    return facts.up or (disk is not None and (disk.has_data or bool(disk.active)))


def starting_members(health: Health, inventory: Inventory) -> Members | None:
    """The configuration of servers of the group that run, but do not serve yet; None if there are none."""

    def is_in_group(server: Server) -> bool:
        return any(host.is_server(server) for host in inventory.hosts)

    for host in inventory.hosts:
        facts = health.topology.survey.by_name(host.name)
        disk = facts.disk.value if facts is not None and not facts.serving else None
        if disk is None or not disk.active or disk.start_config is None:
            continue
        members = disk.start_config.members
        own = members.get(disk.my_id) if disk.my_id is not None else None
        if own is not None and host.is_server(own) and all(map(is_in_group, members.servers)):
            return members
    return None


def _after_earlier_attempt(host: InventoryHost, plan: BootstrapPlan, health: Health) -> BootstrapPlan | Blocker:
    """How far an earlier attempt got, by the files on the host of the first server."""
    facts = health.topology.survey.by_name(host.name)
    if facts is None:
        return _refuse_unread(host, "the survey does not contain it")
    disk = facts.disk.value
    if disk is None and facts.disk.outcome is not FactOutcome.ABSENT:
        return _refuse_unread(host, str(facts.disk))

    if not has_server_or_data(host, health):
        return msgspec.structs.replace(plan, stage=Stage.BEGUN)
    members = disk.start_config.members if disk is not None and disk.start_config is not None else None
    if members is not None and members.same_list(Members.of(plan.founder)):
        return msgspec.structs.replace(plan, stage=Stage.LAID)
    return _refuse_other_data(host, members)


def _refuse_unread_absent_hosts(health: Health, inventory: Inventory) -> Blocker | None:
    """Refuse a new ensemble while the old one may run on absent hosts that do not answer."""
    unread = []
    for host in inventory.hosts:
        facts = health.topology.survey.by_name(host.name)
        if host.is_absent and facts is not None and facts.disk.outcome not in (FactOutcome.OK, FactOutcome.ABSENT):
            unread.append(f"{host.name}: {facts.disk}")
    if not unread:
        return None
    return Blocker(
        rule=Rule.NO_OTHER_ENSEMBLE,
        what="the present hosts are empty, and an ensemble may run on the absent ones",
        evidence=tuple(unread),
        next=(
            manual_step("if the ensemble is there, make these hosts reachable"),
            manual_step(f"to create a new, empty ensemble, delete the hosts with {STATE}: {ABSENT} from the inventory"),
        ),
        code=ExitCode.NOT_HEALTHY,
    )


def _refuse_other_data(host: InventoryHost, members: Members | None) -> Blocker:
    stop = manual_step(f"if it is not needed, stop ZooKeeper, and move {folders_text(host)} aside on {host.name}")
    return Blocker(
        Rule.EMPTY_JOINER,
        f"{host.name} has data that no bootstrap has created",
        evidence=("it has no configuration" if members is None else f"its members are {members}",),
        next=(Verb.STATUS.suggest(purpose="shows all servers"), stop),
    )


def _refuse_unread(host: InventoryHost, why: str) -> Blocker:
    return Blocker(
        Rule.EMPTY_JOINER,
        f"cannot determine whether {host.name} is empty",
        evidence=(why,),
        next=step_then(f"make {folders_text(host)} on {host.name} readable", Verb.BOOTSTRAP.command()),
        code=ExitCode.NOT_HEALTHY,
    )
