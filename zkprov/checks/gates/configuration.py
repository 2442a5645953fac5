"""The gates `same config` and `dynamic`: the configuration of each member, in memory and on its disk."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence, Set

import msgspec

from zkprov.checks.cluster.overwritten import as_overwritten, has_static_file, overwritten, second_side
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.disk_space import suggest_freeing_disks, why_no_new_config
from zkprov.checks.gates.embedded import refuse_embedded
from zkprov.checks.gates.members_to_check import (
    NO_RESTARTS,
    CheckedMember,
    Objections,
    Restarts,
    members_to_check,
    not_asked,
    why_disk_unknown,
    why_unknown,
)
from zkprov.checks.gates.own_disk import has_only_wrong_id, how_to_find_server, suggest_correcting_id, why_not_its_disk
from zkprov.checks.silence.unread_hosts import suggest_access
from zkprov.checks.topology.change_by_one import ChangeByOne
from zkprov.checks.topology.server_reports import (
    config_in_force,
    config_on_disk,
    is_standalone,
    leads_with_empty_znode,
    predates_reconfig,
    reported_release,
)
from zkprov.checks.topology.static_lists import same_members
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import (
    WHY_NO_ANSWER,
    Evidence,
    GateResult,
    OutOfReach,
    Purpose,
    Undecided,
    failed_gate,
    gate_result,
    listed,
)
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.config.zoo_cfg import POINTER
from zkprov.model.host.disk_facts import Disk, is_blank
from zkprov.model.suggestion import (
    Remedy,
    Suggestion,
    Suggestions,
    Verb,
    inventory_edit,
    manual_step,
    step_then,
)
from zkprov.model.survey.facts import FactOutcome, ServerFacts

READ_DISKS = manual_step("make configuration and data of every member readable for zkprov (ansible_become)")
READ_PODS = manual_step("let zkprov read the files of every member: it runs sh in each container")
CANNOT_WRITE = "the server's user cannot write into the folder of zoo.cfg"
DISCOVER = Verb.DISCOVER.suggest(purpose="shows the variables that describe the servers and their containers")
GIVE_CREDENTIALS = manual_step(
    "give zkprov credentials that the servers accept: "
    "zkprov_auth_file, zkprov_client_sasl, zkprov_cert_file, or zkprov_kerberos_service for your Kerberos ticket"
)


def same_config(
    topology: Topology,
    purpose: Purpose,
    excused: Set[int] = frozenset(),
    *,
    may_change: bool = False,
    restarts: Restarts = NO_RESTARTS,
) -> GateResult:
    """Whether every member has the live configuration in memory and on disk, and no `.next` is waiting.

    A status can do without disks that are out of reach. A change needs memory and disk of every member.

    A change by one server that is half done fails the gate, unless the caller `may_change`, as a restart may.
    """
    live = topology.live
    members = members_to_check(topology, excused)
    change = topology.change
    objections = Objections(topology)
    if purpose is Purpose.LOOK:
        objections.add(_check_still_dynamic(topology))
    for server, facts in members:
        if facts is None or live is None:
            objections.unknown.append(not_asked(topology, server))
            continue
        in_memory = config_in_force(facts)
        gets_newer = server.id == restarts.stopping and in_memory is not None and 0 < in_memory.version < live.version
        is_unread = in_memory is None and server.id in restarts.without_sessions(topology)
        objections.add(_check_memory(facts, _expected(in_memory, live, change)), is_cured=gets_newer or is_unread)

        disk = facts.disk.value
        if disk is None:
            objections.unknown.append(why_disk_unknown(topology, server, facts))
            continue
        if facts.has_empty_disk and disk.my_id is None:
            continue  # its memory is unknown already, and `members answer` names the cause
        is_cured = (
            server.id in restarts.pending
            and _has_missed_write(server, disk, live)
            and disk.config_writable is not False
        )
        for objection in _check_disk(facts.name, server.id, disk, _expected(config_on_disk(facts), live, change)):
            objections.add(objection, is_cured=is_cured)

    if change is not None and not may_change and not objections.failed:
        return _change_in_progress(topology, change, purpose)
    asked = [facts for _, facts in members if facts is not None]
    how_to_read = suggest_access(facts for facts in asked if facts.is_disk_unanswered) or _how_to_read(asked)
    result = gate_result(
        Gate.SAME_CONFIG,
        objections.failed,
        objections.unknown,
        passed=_agreement_text(topology, members) if change is None else str(change),
        sources=(
            "/zookeeper/config",
            "before 3.5: zoo.cfg, if it was not written since the start",
            "dynamicConfigFile on disk",
            ".next on disk",
            "myid on disk",
        ),
        required=purpose is Purpose.CHANGE,
        if_failed=_how_to_repair(topology, members),
        if_unknown=how_to_read,
        if_unanswered=how_to_read,
    ).with_warnings(objections.cured)
    return as_overwritten(result) if objections.failed and _needs_repair(topology, members) else result


def _has_missed_write(server: Server, disk: Disk, live: Members) -> bool:
    """Whether the only fault of a member's disk is an older dynamic configuration.

    ZooKeeper does not repeat a write that has failed. But after a start, it gets the live configuration from the others.
    """
    if disk.start_config is None or POINTER not in disk.settings or disk.problems or why_not_its_disk(disk, server):
        return False
    is_uncommitted = disk.next is not None and disk.next.members.version > live.version
    return disk.start_config.members.version < live.version and not is_uncommitted


def _expected(found: Members | None, live: Members, change: ChangeByOne | None) -> Members:
    """The configuration that a member must have. During a change by one server, it may have either one."""
    if change is None or found is None:
        return live
    is_part_of_change = same_members(found, change.smaller) or same_members(found, change.larger)
    return found if is_part_of_change else live


def _change_in_progress(topology: Topology, change: ChangeByOne, purpose: Purpose) -> GateResult:
    evidence = []
    for members in (change.smaller, change.larger):
        if ids := change.using(members):
            verb = "runs" if len(ids) == 1 else "run"
            evidence.append(Evidence(change.names_of(ids), f"{verb} with {members.config_text}"))
    if change.is_extra_unlisted:
        evidence.append(Evidence(change.name_of(change.extra), "is not in the inventory"))
    elif change.grows and change.extra not in change.running:
        evidence.append(Evidence(change.name_of(change.extra), "does not run yet"))
    if change.locked_out:
        evidence.append(Evidence(change.names_of(change.locked_out), "cannot join this leader with these members"))

    result = failed_gate(Gate.SAME_CONFIG, str(change), evidence=evidence, remedy=_how_to_continue(topology, change))
    return msgspec.structs.replace(result, required=purpose is Purpose.CHANGE)


def _how_to_continue(topology: Topology, change: ChangeByOne) -> Suggestions:
    extra = change.name_of(change.extra)
    if change.is_only_extra_left:
        return (manual_step(f"stop {extra} for good; or, to add it, give all servers the members {change.larger}"),)
    if change.is_extra_unlisted:
        return step_then(f"add {extra} to the inventory", Verb.RESTART.command())
    if change.target is None:
        return step_then("give all servers the same members", Verb.RESTART.command())
    facts = topology.survey.by_name(extra)
    has_container = facts is not None and facts.has_container and not facts.is_recreated
    if has_container and change.grows and change.extra not in change.running and not topology.live_server(change.extra):
        if (disk := topology.survey.disk(extra)) and not is_blank(disk):
            return step_then(f"start {extra} if it has this ensemble's data, or else empty it", Verb.RESTART.command())
        return (Verb.ADD_NODE.suggest(extra, purpose="creates its container, and restarts the members"),)
    return (Verb.RESTART.suggest(purpose="finishes the change, the leader last"),)


def _check_still_dynamic(topology: Topology) -> Evidence | None:
    """Objects if the whole ensemble uses a static configuration, although it had a dynamic one."""
    live = topology.live
    if live is None or live.version:
        return None
    names = overwritten(topology)
    if not names:
        return None
    what = f"zoo.cfg has lost its {POINTER} (R10): the ensemble was dynamic, and has {live.config_text} now"
    return Evidence(", ".join(names), what)


def _check_memory(facts: ServerFacts, live: Members) -> Evidence | None:
    in_memory = config_in_force(facts)
    if in_memory is not None:
        if in_memory.same_config(live):
            return None
        return Evidence(facts.name, f"has {in_memory.config_text} in memory; the ensemble has {live.config_text}")
    if is_standalone(facts):
        return Evidence(facts.name, "has no configuration: it runs standalone")
    if _has_unknown_static_config(facts):
        release = reported_release(facts)
        what = f"zoo.cfg was written after the server started, and {release} reports its members nowhere else"
        return Undecided(facts.name, what)
    return why_unknown(facts, facts.config)


def _has_unknown_static_config(facts: ServerFacts) -> bool:
    """Whether a server that does not report its members runs with a zoo.cfg that has been written since its start."""
    disk = facts.disk.value
    return disk is not None and bool(disk.written_since) and (predates_reconfig(facts) or leads_with_empty_znode(facts))


def _check_disk(name: str, server_id: int, disk: Disk, live: Members) -> Iterator[Evidence]:
    if disk.server_elsewhere:
        # the server does not run on the files that the inventory names
        yield OutOfReach(name, disk.server_elsewhere)
        return
    if disk.recreation is not None and disk.start_config is None and not disk.active:
        # the files of a container may be readable only while it runs
        yield OutOfReach(name, disk.problems[0] if disk.problems else "its container does not run")
        return
    for difference in _differences_on_disk(server_id, disk, live):
        yield Evidence(name, difference)
    if disk.problems:
        yield OutOfReach(name, disk.problems[0])


def _differences_on_disk(server_id: int, disk: Disk, live: Members) -> Iterator[str]:
    if disk.my_id != server_id:
        my_id = "missing" if disk.my_id is None else disk.my_id
        yield f"its myid is {my_id}; its id in the configuration is {server_id}"

    if disk.start_config is None:
        yield ": ".join(("no configuration on its disk", *disk.problems[:1]))
    elif reverted(disk, live):
        own = disk.start_config.members
        after_restart = f"{own.config_text} ({disk.start_config.source})" if own.servers else "no configuration"
        consequence = f"after a restart it would use {after_restart}; the ensemble has {live.config_text}"
        yield f"its zoo.cfg has lost its {POINTER} (R10): {consequence}"
    elif not disk.start_config.members.same_config(live):
        yield f"{disk.start_config.source} has {disk.start_config.members.config_text}; the ensemble has {live.config_text}"
        if disk.start_config.members.config_text == live.config_text:
            yield from (
                f"only that file has {line}" for line in disk.start_config.members.lines if line not in live.lines
            )
        if disk.config_writable is False:
            yield CANNOT_WRITE

    if disk.next is not None and disk.next.members.version > live.version:
        yield f"{disk.next.source}: {disk.next.members.config_text} is not committed"


def _agreement_text(topology: Topology, members: Sequence[CheckedMember]) -> str:
    subject = f"{len(members)} members agree on" if len(members) > 1 else "the only member has"
    return f"{subject} config {_live_version(topology)}, in memory and on disk"


def _live_version(topology: Topology) -> str:
    return topology.live.version_hex if topology.live else "?"


def _how_to_read(members: Sequence[ServerFacts]) -> Suggestion:
    if any(facts.config.outcome is FactOutcome.DENIED for facts in members):
        return GIVE_CREDENTIALS

    disks = [facts.disk.value for facts in members if facts.disk.value]
    has_unknown_server = any(facts.disk.outcome is FactOutcome.ANOTHERS for facts in members)
    has_unknown_server |= any(facts.application and facts.disk.value is None for facts in members)
    if has_unknown_server or any(disk.needs_discovery for disk in disks):
        return DISCOVER

    elsewhere = [disk for disk in disks if disk.server_elsewhere or disk.data_elsewhere]
    if elsewhere:
        with_known_file = next((disk for disk in elsewhere if disk.server_file), None)
        correct = "correct zkprov_config_dir, zkprov_data_dir and zkprov_data_log_dir in the inventory"
        return inventory_edit(how_to_find_server(with_known_file, correct))

    if any(map(_has_unknown_static_config, members)):
        return manual_step(
            "check the server lines in every zoo.cfg; then restart these servers manually, one at a time, the leader last"
        )

    unread = [facts for facts in members if facts.disk.value is None]
    if unread and all(facts.serving and facts.disk.is_worth_repeating for facts in unread):
        return WHY_NO_ANSWER
    return READ_PODS if any(facts.is_recreated for facts in members) else READ_DISKS


def reverted(disk: Disk, live: Members) -> bool:
    """Whether zoo.cfg names no dynamic configuration although the ensemble has one.

    Another program has overwritten the file, or the server was not restarted since.
    """
    return bool(live.version) and has_static_file(disk)


def _needs_repair(topology: Topology, members: Sequence[CheckedMember]) -> bool:
    """Whether a zoo.cfg was overwritten, and neither a wrong `myid` nor a second side is more urgent."""
    disks = [(server, facts.disk.value) for server, facts in members if facts and facts.disk.value]
    if any(has_only_wrong_id(disk, server) for server, disk in disks):
        return False
    live = topology.live
    has_reverted_file = live is not None and any(reverted(disk, live) for _, disk in disks)
    return bool(has_reverted_file or overwritten(topology)) and not second_side(topology)


def _how_to_repair(topology: Topology, members: Sequence[CheckedMember]) -> Remedy:
    for server, facts in members:
        if facts is not None and (correct_id := suggest_correcting_id(facts.name, facts.disk.value, server)):
            return correct_id
    live = topology.live
    if live is not None and not live.version and any(_has_other_servers_on_disk(facts, live) for _, facts in members):
        return manual_step("write the correct server lines into every zoo.cfg before any server is restarted")

    if edited := [facts.name for _, facts in members if live and facts and _has_edited_dynamic_file(facts, live)]:
        return manual_step(f"replace the dynamic file on {listed(edited)} by that of another member; restart nothing")

    repeat = Verb.CHECK.suggest(purpose="repeat it when no change or election is in progress")
    outdated = {
        facts.name: facts.disk.value
        for server, facts in members
        if live and facts and facts.disk.value and _check_memory(facts, live) is None
        if _has_missed_write(server, facts.disk.value, live)
    }
    if not outdated:
        # a member gets the live configuration when it joins, and `members answer` says how it does
        return repeat if all(facts and facts.serving for _, facts in members) else ()
    restart = Verb.RESTART.suggest(only=",".join(outdated), purpose="lets it write the live configuration")
    closed = [name for name, disk in outdated.items() if disk.config_writable is False]
    return (open_config_folder(closed), restart) if closed else (repeat, restart)


def _has_edited_dynamic_file(facts: ServerFacts, live: Members) -> bool:
    """ZooKeeper never writes other members under the same version, and so does not correct such a file either."""
    on_disk = config_on_disk(facts)
    has_version = on_disk is not None and on_disk.version == live.version
    return has_version and _has_other_servers_on_disk(facts, live) and _check_memory(facts, live) is None


def members_that_cannot_write_config(topology: Topology, excused: Set[int] = frozenset()) -> list[str]:
    """The members that could not write a new configuration to disk. ZooKeeper only logs that."""
    members = (facts for _, facts in members_to_check(topology, excused) if facts is not None)
    return [facts.name for facts in members if facts.disk.value and facts.disk.value.config_writable is False]


def open_config_folder(names: Iterable[str]) -> Suggestion:
    return manual_step(f"let the server's user write into the folder of zoo.cfg on {listed(names)}")


def _has_other_servers_on_disk(facts: ServerFacts | None, live: Members) -> bool:
    disk = facts.disk.value if facts else None
    if disk is None or disk.server_elsewhere or disk.start_config is None:
        return False
    return not disk.start_config.members.same_list(live)


def unchangeable_config(topology: Topology) -> Members | None:
    """The live configuration if it is static. Then any member may lack it in `/zookeeper/config`, now or once it leads."""
    is_static = topology.live is not None and not topology.live.version
    return topology.live if is_static else None


def dynamic(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """Whether the configuration is dynamic. For a change, each member must also be able to write a new one."""
    objections = Objections(topology)
    full = []
    if topology.live and topology.live.version == 0:
        objections.add(Evidence("", "the configuration is static, and zkprov changes only dynamic ones (R12)"))
    for server, facts in members_to_check(topology, excused):
        if facts is None or facts.disk.value is None:
            objections.unknown.append(why_disk_unknown(topology, server, facts))
        elif elsewhere := facts.disk.value.server_elsewhere:
            objections.unknown.append(OutOfReach(facts.name, elsewhere))
        elif not facts.disk.value.reconfig_enabled:
            objections.add(Evidence(facts.name, "reconfigEnabled is not true in its zoo.cfg"))
        elif why := why_no_new_config(facts.disk.value):
            full.append(Evidence(facts.name, why))

    remedy = Verb.ADOPT.suggest(purpose="make the configuration dynamic")
    if objections.failed and (embedded := refuse_embedded(topology.members)):
        objections.extend(Evidence("", line) for line in embedded.evidence)
        (remedy,) = embedded.next  # `adopt` would refuse
    closed = members_that_cannot_write_config(topology, excused)
    if closed and purpose is Purpose.CHANGE and not objections.failed:
        objections.extend(Evidence(name, CANNOT_WRITE) for name in closed)
        remedy = open_config_folder(closed)
    if full and purpose is Purpose.CHANGE and not objections.failed:
        objections.extend(full)
        remedy = suggest_freeing_disks(full)
    return gate_result(
        Gate.DYNAMIC,
        objections.failed,
        objections.unknown,
        passed=f"config {_live_version(topology)} is dynamic",
        sources=("/zookeeper/config version", "reconfigEnabled on disk"),
        if_failed=remedy,
        if_unknown=_how_to_read(topology.members),
    )
