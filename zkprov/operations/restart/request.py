"""Makes a plan to restart members, from a fresh survey."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.changes.lost_quorum import lacks_quorum
from zkprov.checks.changes.stop_or_remove import member_named
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.steady_health import steady_health
from zkprov.ensemble.write.reconfig import REFUSALS, why_no_reconfig, why_no_right
from zkprov.ensemble.write.write_session import acting_session
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.operations.configure.plan import files_to_write, remaining_differences
from zkprov.operations.remove_node.request import live_members, present_members
from zkprov.operations.restart.plan import BEFORE, RestartRequest, excused_in_restart, plan_restart
from zkprov.operations.restart.reboot import check_not_this_machine, hosts_of, read_boots
from zkprov.operations.restart.start_request import request_start
from zkprov.operations.restart.tls_rounds import Round, rounds_of
from zkprov.plan.plan import Options, Plan, Refusal


def request_restart(
    ensemble: Ensemble, servers: Sequence[str], options: Options, made_by: str | None = None
) -> Plan | Refusal | None:
    """Plan to restart `servers` (names or ids), or all members. None if only changed files were asked for, and there are none.

    Without a quorum, the plan only starts those of `servers` that are down.

    Raises `BadInput` for a server that is not a member, and for a reboot of this machine.
    """
    topology = topology_of(ensemble.surveys.take_patiently())
    names = present_members(ensemble, servers or [str(s.id) for s in live_members(topology).servers])
    provenance = new_provenance(ensemble, made_by)
    if lacks_quorum(topology) and (start := request_start(ensemble, names, options, provenance, every=not servers)):
        return start
    files: dict[str, tuple[str, ...]] = {}
    rounds: tuple[Round, ...] = ()
    remaining: tuple[str, ...] = ()
    if options.configure:
        from zkprov.operations.configure.request import find_drift

        known = [n for n in names if ensemble.inventory.host(n)]
        drift = find_drift(ensemble, known)
        found = files_to_write(drift)
        remaining = remaining_differences(drift)
        if isinstance(found, Refusal):
            return found
        if not found:
            return None
        files = found
        names = tuple(n for n in names if n in found or n not in known)
        rounds = rounds_of(drift, files)
        if len(rounds) > 1 and (servers or options.reboot):
            evidence = ("zkprov_posture differs from the zoo.cfg of the members",)
            way = Suggestion("zkprov restart --config", "changes all members, one at a time")
            return Refusal(
                Rule.ASK_EVERY_SERVER, "servers with and without TLS cannot connect to each other.", evidence, (way,)
            )
    boots = {}
    patched = False
    if options.reboot:
        hosts = dict.fromkeys((*hosts_of(ensemble, topology), *(n for n in names if ensemble.inventory.host(n))))
        check_not_this_machine(ensemble, {}, names)
        boots = read_boots(ensemble, tuple(hosts))
        check_not_this_machine(ensemble, boots, names)
        patched = ensemble.hosts.has_hook(BEFORE)
    asked = [member_named(topology, n) for n in names]
    no_right, unrecorded = missing_rights(
        ensemble, topology, options.handover and any(x.part == "leader" for x in asked)
    )
    health = steady_health(ensemble, excused_in_restart(topology, asked, options))
    # a leader serves for a moment after it has lost its quorum
    if lacks_quorum(health.topology) and (
        start := request_start(ensemble, names, options, provenance, every=not servers)
    ):
        return start
    request = RestartRequest(
        provenance,
        options,
        names,
        files,
        no_right,
        boots,
        patched,
        unrecorded,
        every=not servers,
        rounds=rounds,
        remaining=remaining,
    )
    return plan_restart(health, ensemble.inventory, request)


def missing_rights(ensemble: Ensemble, topology: Topology, over: bool) -> tuple[str, str]:
    """Why zkprov may not change the configuration, which a handover (`over`) needs, and why it may not write an existing ledger."""
    live = topology.live
    recorded = ledger_in(topology) is not None
    over = over and live is not None and bool(live.version)
    if live is None or not (over or recorded):
        return "", ""
    with acting_session(ensemble) as client:
        unrecorded = why_no_right(client) if recorded else ""
        no_right = why_no_reconfig(client, live.servers[0], ensemble.clock) if over else ""
    return no_right, unrecorded if unrecorded == REFUSALS["NoAuthError"] else ""
