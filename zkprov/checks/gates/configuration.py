"""The gates `same config` and `dynamic`: the configuration of each member, in memory and on its disk."""

from __future__ import annotations

from collections.abc import Set

from zkprov.checks.cluster.overwritten import REPAIR, has_static_file, overwritten, second_side
from zkprov.checks.cluster.server_reports import is_standalone, list_in_force, predates_reconfig, reported_release
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.membership import (
    NO_LIST,
    READ_DISKS,
    members_to_check,
    why_unknown,
)
from zkprov.checks.gates.own_disk import how_to_correct_id, how_to_find_server
from zkprov.checks.verdict import Evidence, GateResult, Purpose, gate_result
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.config.zoo_cfg import POINTER
from zkprov.model.host.disk_facts import Disk
from zkprov.model.survey.facts import Outcome, ServerFacts

GIVE_CREDENTIALS = (
    "give zkprov credentials that the servers accept: zkprov_auth_file, zkprov_client_sasl or zkprov_cert_file"
)


def same_config(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """Whether every member has the live configuration in memory and on disk, and no `.next` is waiting.

    For a status, disks are checked if they could be read. For a change, memory and disk of every
    member are required.
    """
    live = topology.live
    asked = members_to_check(topology, excused)
    failed: list[Evidence] = []
    unknown: list[Evidence] = [] if live else [NO_LIST]
    for server, facts in asked:
        if facts is None or live is None:
            unknown.append(why_unknown(server, facts))
            continue
        memory = list_in_force(facts)
        disk = facts.disk.value
        if memory is None and is_standalone(facts):
            failed.append(Evidence(facts.name, "has no configuration: it runs standalone"))
        elif memory is None and disk is not None and disk.written_since and predates_reconfig(facts):
            what = f"zoo.cfg was written after the server started, and {reported_release(facts)} reports its members nowhere else"
            unknown.append(Evidence(facts.name, what))
        elif memory is None:
            unknown.append(why_unknown(server, facts, facts.config))
        elif not memory.same_config(live):
            failed.append(
                Evidence(facts.name, f"has {memory.config_text} in memory; the ensemble has {live.config_text}")
            )
        if disk is not None and disk.server_elsewhere:
            # the server does not run on the files that the inventory names
            unknown.append(Evidence(facts.name, disk.server_elsewhere))
        elif disk is not None:
            failed.extend(Evidence(facts.name, what) for what in _wrong_on_disk(server.id, disk, live))
            unknown.extend(Evidence(facts.name, problem) for problem in disk.problems[:1])
        elif purpose is Purpose.CHANGE:
            unknown.append(why_unknown(server, facts, facts.disk))
    if purpose is Purpose.LOOK and live is not None and not live.version and (lost := overwritten(topology)):
        what = f"zoo.cfg has lost its {POINTER} (R10): the ensemble was dynamic, and has {live.config_text} now"
        failed.insert(0, Evidence(", ".join(lost), what))
    unread = sum(facts is None or facts.disk.value is None for _, facts in asked)
    seen = "memory and on disk" if not unread else f"memory; {unread} of {len(asked)} disks were not read"
    agree = f"{len(asked)} members agree on" if len(asked) > 1 else "the only member has"
    return gate_result(
        Gate.SAME_CONFIG,
        failed,
        unknown,
        f"{agree} config {live.version_hex if live else '?'}, in {seen}",
        (
            "/zookeeper/config",
            "before 3.5: zoo.cfg, if it was not written since the start",
            "dynamicConfigFile on disk",
            ".next on disk",
            "myid on disk",
        ),
        required=purpose is Purpose.CHANGE,
        remedy=_repair_advice(topology, asked),
        to_know=_how_to_read_disks([f for _, f in asked if f is not None]),
    )


def _how_to_read_disks(asked: list[ServerFacts]) -> str:
    if any(f.config.outcome is Outcome.DENIED for f in asked):
        return GIVE_CREDENTIALS
    elsewhere = [d for f in asked if (d := f.disk.value) and (d.server_elsewhere or d.data_elsewhere)]
    if elsewhere:
        correct = "correct zkprov_config_dir, zkprov_data_dir and zkprov_data_log_dir in the inventory"
        return how_to_find_server(next((d for d in elsewhere if d.server_file), None), correct)
    if any(predates_reconfig(f) and (d := f.disk.value) and d.written_since for f in asked):
        return "check the server lines in every zoo.cfg; then restart these servers manually, one at a time, the leader last"
    return READ_DISKS


def reverted(disk: Disk, live: Members) -> bool:
    """Whether zoo.cfg names no dynamic configuration although the ensemble has one.

    Another program has overwritten the file, or the server was not restarted since.
    """
    return bool(live.version) and has_static_file(disk)


def _repair_advice(topology: Topology, asked: list[tuple[Server, ServerFacts | None]]) -> str:
    ids = (how_to_correct_id(f.name, f.disk.value, server) for server, f in asked if f is not None)
    if corrected := next(filter(None, ids), None):
        return "    ".join(corrected)
    if overwritten(topology) and not second_side(topology):
        return REPAIR
    live = topology.live
    disks = [d for _, f in asked if f and (d := f.disk.value) and not d.server_elsewhere]
    if live is not None and not live.version and any(d.acting and not d.acting.members.same_list(live) for d in disks):
        return "write the correct server lines into every zoo.cfg before any server is restarted"
    return "zkprov check    repeat it when no change or election is in progress"


def _wrong_on_disk(server_id: int, disk: Disk, live: Members) -> list[str]:
    wrong = []
    if disk.my_id != server_id:
        wrong.append(
            f"its myid is {'missing' if disk.my_id is None else disk.my_id}; its id in the configuration is {server_id}"
        )
    if disk.acting is not None and reverted(disk, live):
        own = disk.acting.members
        held = f"{own.config_text} ({disk.acting.source})" if own.servers else "no configuration"
        what = f"after a restart it would use {held}; the ensemble has {live.config_text}"
        wrong.append(f"its zoo.cfg has lost its {POINTER} (R10): {what}")
    elif disk.acting is None:
        wrong.append(": ".join(("no configuration on its disk", *disk.problems[:1])))
    elif not disk.acting.members.same_config(live):
        wrong.append(f"{disk.acting.source} has {disk.acting.members.config_text}; the ensemble has {live.config_text}")
    if disk.next is not None and disk.next.members.version > live.version:
        wrong.append(f"{disk.next.source}: {disk.next.members.config_text} is not committed yet")
    return wrong


def unchangeable_list(topology: Topology) -> Members | None:
    """The live configuration if it cannot be changed, because a member with a release before 3.5 serves."""
    static = topology.live is not None and not topology.live.version
    return topology.live if static and any(predates_reconfig(f) for f in topology.members) else None


def dynamic(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """Whether the configuration is dynamic."""
    failed: list[Evidence] = []
    unknown: list[Evidence] = [] if topology.live else [NO_LIST]
    remedy = "zkprov adopt    make the configuration dynamic"
    if topology.live and topology.live.version == 0:
        failed.append(Evidence("", "the configuration is static, and zkprov changes only dynamic ones (R12)"))
    for server, facts in members_to_check(topology, excused):
        if facts is None or facts.disk.value is None:
            unknown.append(why_unknown(server, facts, *((facts.disk,) if facts else ())))
        elif elsewhere := facts.disk.value.server_elsewhere:
            unknown.append(Evidence(facts.name, elsewhere))
        elif not facts.disk.value.reconfig_enabled:
            failed.append(Evidence(facts.name, "reconfigEnabled is not true in its zoo.cfg"))
    return gate_result(
        Gate.DYNAMIC,
        failed,
        unknown,
        f"config {topology.live.version_hex if topology.live else '?'} is dynamic",
        ("/zookeeper/config version", "reconfigEnabled on disk"),
        remedy=remedy,
        to_know=READ_DISKS,
    )
