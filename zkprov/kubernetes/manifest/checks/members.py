"""The rules for a change of members: R1, R2 and R3."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import newcomers_rule, newcomers_to_await
from zkprov.checks.verdict import listed
from zkprov.kubernetes.manifest.checks.blockers import (
    danger,
    danger_by_members,
    doubt,
    weakness,
)
from zkprov.kubernetes.manifest.checks.servers import Outlook, under_proof
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import format_ids
from zkprov.model.rules import Rule
from zkprov.model.suggestion import manual_step
from zkprov.proof.possible_configs import ServerUnderProof
from zkprov.proof.prove import ProofResult, Verdict, prove
from zkprov.proof.witness import Side


def prove_rollout(outlook: Outlook) -> ProofResult:
    """R1 for every mixture of old and new pods.

    A pod may crash or be evicted at any moment, whatever the update strategy is. A pod that the manifest removes
    runs until Kubernetes has stopped it. A new pod may vote, even with `db.autocreate=false`, once it has joined.
    """
    # This counterexample needs no restart, so it is the one to show.
    at_once = prove(_servers_under_proof(outlook, with_restarts=False))
    return at_once if at_once.verdict is Verdict.UNSAFE else prove(_servers_under_proof(outlook, with_restarts=True))


def _servers_under_proof(outlook: Outlook, *, with_restarts: bool) -> list[ServerUnderProof]:
    servers = [under_proof([run]) for run in outlook.outside]
    for server in outlook.servers:
        possible = [server.present if server.pod.exists else server.following]
        if with_restarts:
            possible += [server.following, server.after_crash]
        runs = [run for run in possible if run is not None and run.can_start]
        # With two ids, a pod would count as two servers. `_changed_ids` refuses that anyway.
        if runs:
            servers.append(under_proof(run for run in runs if run.id == runs[0].id))
    return servers


def check_members(outlook: Outlook, proof: ProofResult) -> Iterator[Blocker]:
    if finding := _added_pods_as_quorum(outlook):
        yield finding
    else:
        yield from _second_quorum(proof)
    yield from _changed_ids(outlook)
    live, target = outlook.live, outlook.target
    if live is None or target is None:
        return
    if any(outlook.adopts_live(run) for run in outlook.following):
        yield from _ignored_members(live, target)
        return
    yield from _new_majority(outlook, live, target)
    yield from _conversion(outlook)


def _added_pods_as_quorum(outlook: Outlook) -> Blocker | None:
    """R1 by the counts alone, for pods whose start zkprov cannot follow."""
    added = [server.pod for server in outlook.wanted if server.pod.is_added]
    unknown = [pod.following.start for pod in added if pod.following and pod.following.start.is_not_followed]
    voters = len(outlook.live.voters) if outlook.live else outlook.rollout.before.replicas
    if not unknown or not 0 < voters < len(added):
        return None
    evidence = (
        f"{listed(pod.name for pod in added)} would be {len(added)} of {len(added) + voters} servers, "
        "so they could elect a leader without the members, and without any data",
        f"zkprov cannot follow their start: {unknown[0].why_unknown}",
    )
    return danger_by_members(Rule.ONE_QUORUM, "the manifest could create a second ensemble", evidence)


def _second_quorum(proof: ProofResult) -> Iterator[Blocker]:
    if proof.verdict is Verdict.UNSAFE and proof.witness is not None:
        evidence = map(_describe_side, proof.witness.sides)
        yield danger_by_members(Rule.ONE_QUORUM, "the manifest could create a second ensemble", evidence)
    elif not proof.safe:
        yield doubt("cannot prove that only one quorum is possible", [proof.reason])


def _describe_side(side: Side) -> str:
    names_by_source = defaultdict(list)
    for standing in side.servers:
        names_by_source[standing.source].append(standing.server)
    groups = "; ".join(f"{listed(names)} ({source})" for source, names in names_by_source.items())
    return f"{groups} can elect {side.leader_server} with config {side.under}"


def _changed_ids(outlook: Outlook) -> Iterator[Blocker]:
    changes = []
    names_by_id = defaultdict(list)
    for server in outlook.wanted:
        new_runs = [run for run in (server.following, server.after_crash) if run and not run.is_standalone]
        present = server.present
        if present is not None and not present.is_standalone:
            changes += [f"{run.name}: id {present.id} → {run.id}" for run in new_runs if run.id != present.id]
        if server.following in new_runs:
            names_by_id[server.id].append(server.name)
    if changes:
        what = "the manifest gives servers other ids, so two servers could vote under one id"
        yield danger(Rule.ONE_QUORUM, what, changes, manual_step("keep the id of each pod"))
    elif shared := [f"{listed(names)}: id {number}" for number, names in names_by_id.items() if len(names) > 1]:
        what = "several pods would have the same id"
        yield danger(Rule.ONE_QUORUM, what, shared, manual_step("derive the id from the pod's ordinal"))


def _ignored_members(live: Members, target: Members) -> Iterator[Blocker]:
    if (live.voters, live.observers) != (target.voters, target.observers):
        yield weakness(
            f"the members {target} of the manifest would not take effect",
            [f"with reconfigEnabled, each new pod adopts {live.config_text} from the others"],
            manual_step("first restart all pods with reconfigEnabled=false, or change the members with reconfig"),
        )


def _new_majority(outlook: Outlook, live: Members, target: Members) -> Iterator[Blocker]:
    if target.voters == live.voters or outlook.following[-1].is_standalone:
        return
    joiners = target.voters - live.voters
    newcomers = outlook.health.newcomers
    majority = newcomers_rule(target, joiners | {newcomer.id for newcomer in newcomers})
    if majority is None:
        return

    what = "the newest voters could elect a leader on their own"
    if newcomers_rule(target, joiners) is not None:
        evidence = f"{format_ids(joiners)} would be new and have no data; {target.quorums.describe()}"
        yield danger_by_members(Rule.NEWCOMERS, what, [evidence])
    elif len(target.voters ^ live.voters) > 1:
        yield danger_by_members(Rule.NEWCOMERS, what, [str(majority)])
    else:
        (changed_id,) = target.voters ^ live.voters
        last = newcomers_to_await(target, newcomers, changed_id)[-1]
        name = outlook.topology.name_of(last.id)
        wait = manual_step(f"check again in {math.ceil(last.left_s / 60)} min, when {name} is no newcomer any more")
        yield danger(Rule.NEWCOMERS, what, [str(majority)], wait)


def check_votes(outlook: Outlook) -> Iterator[Blocker]:
    """R3. The gates understand only a change by one, so `zkprov restart` could not finish a larger one."""
    running, target = outlook.running_configs, outlook.target
    if target is None or any(outlook.adopts_live(run) for run in outlook.following):
        return
    if any(config.voters == target.voters for config in running):
        return
    evidence = [f"pods run with {config}, and the manifest has {target}" for config in running]
    if len(running) > 1:
        yield danger_by_members(Rule.ONE_VOTE_A_STEP, "the last change of members is not finished", evidence)
    elif running and (votes := len(running[0].voters ^ target.voters)) > 1:
        yield danger_by_members(Rule.ONE_VOTE_A_STEP, f"the manifest changes {votes} votes at once", evidence)


def _conversion(outlook: Outlook) -> Iterator[Blocker]:
    for server in outlook.wanted:
        if server.present and server.present.is_standalone and server.following and not server.following.is_standalone:
            yield doubt(
                f"cannot determine whether the data of {server.name} would survive",
                [f"{server.name} runs standalone, and would become a member of {server.following.members}"],
                manual_step("copy its data folder first; zkprov does not convert a standalone pod"),
            )
