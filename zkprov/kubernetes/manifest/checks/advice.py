"""What to do next: how to finish a manifest that is safe, and the safe sequence in place of one that is not."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.manifest_sequence import SMALLEST_ENSEMBLE, SequenceStep, steps_between
from zkprov.checks.cluster.newcomers import SEASON_S
from zkprov.checks.gates.new_container import KEEP_GROUPS
from zkprov.checks.overall import Condition
from zkprov.kubernetes.manifest.checks.blockers import condition_of, is_about_members
from zkprov.kubernetes.manifest.checks.servers import Outlook, PodServer
from zkprov.kubernetes.manifest.checks.starts import USE_ON_DELETE
from zkprov.kubernetes.model.statefulset import UpdateStrategy
from zkprov.model.suggestion import Command, Suggestion, Verb, manual_step
from zkprov.model.text.shell import shell_command


def safe_sequence(outlook: Outlook) -> tuple[SequenceStep, ...]:
    """The manifests that lead to the wanted size, one server at a time; empty if there are none."""
    if _has_groups(outlook):
        return ()
    return steps_between(_present_size(outlook), _wanted_size(outlook))


def _has_groups(outlook: Outlook) -> bool:
    return any(members and members.hierarchical for members in (outlook.live, outlook.target))


def _is_half_done(outlook: Outlook) -> bool:
    return len(outlook.running_configs) > 1


def _present_size(outlook: Outlook) -> int:
    if _is_half_done(outlook) or outlook.live is None:
        return outlook.rollout.before.replicas
    return len(outlook.live.servers)


def _wanted_size(outlook: Outlook) -> int:
    """The number of servers in the manifest's list; its replicas, if it changes only them."""
    live, target = outlook.live, outlook.target
    if target is None or (live is not None and target.ids == live.ids):
        return outlook.rollout.after.replicas
    return len(target.servers)


def advice_on_findings(outlook: Outlook, findings: Sequence[Blocker]) -> Iterator[Suggestion]:
    """What to do about a manifest that is not safe."""
    about_members = [finding for finding in findings if is_about_members(finding)]
    others = [finding for finding in findings if not is_about_members(finding)]
    yield from _advice_on_failed_joiner(outlook)
    for finding in about_members:
        yield from finding.next
    if about_members:
        yield from _advice_on_members(outlook, may_override=not others)
    for finding in others:
        yield from finding.next
    if _allows_workarounds(findings):
        # the finding about a new StatefulSet follows those about the data, but its step comes first
        for finding in reversed(others):
            yield from finding.workaround


def _allows_workarounds(findings: Sequence[Blocker]) -> bool:
    """Whether no workaround would also lead around another finding.

    Several are allowed only for weaknesses that each have one. Moving the data onto a new claim needs two.
    """
    return len(findings) == 1 or all(each.workaround and condition_of(each) is Condition.DEGRADED for each in findings)


def _advice_on_members(outlook: Outlook, *, may_override: bool) -> Iterator[Suggestion]:
    """What to do in place of a change of members that is refused."""
    if _is_half_done(outlook):
        yield Verb.RESTART.suggest(purpose="first finishes the change that is half done")
    present, wanted = _present_size(outlook), _wanted_size(outlook)
    live, target = outlook.live, outlook.target
    if sequence := safe_sequence(outlook):
        yield from _advice_on_sequence(outlook, sequence, may_override=may_override)
    elif _has_groups(outlook):
        yield manual_step(KEEP_GROUPS)
    elif wanted < min(present, SMALLEST_ENSEMBLE):
        yield manual_step(f"keep at least {min(present, SMALLEST_ENSEMBLE)} replicas, and name each in the member list")
    elif wanted > present:
        yield manual_step("add one server at a time, with OnDelete; writes pause at each restart until there are 3")
    elif live is not None and target is not None and live.voters != target.voters:
        yield manual_step("change the vote of one server with each manifest: add a voter before you remove one")


def _advice_on_sequence(
    outlook: Outlook, sequence: tuple[SequenceStep, ...], *, may_override: bool
) -> Iterator[Suggestion]:
    present, wanted = _present_size(outlook), sequence[-1].servers
    if outlook.rollout.after.strategy is not UpdateStrategy.ON_DELETE:
        yield USE_ON_DELETE
    yield manual_step("check and apply these manifests, one after the other:")
    for number, step in enumerate(sequence, start=1):
        yield manual_step(f"{number}. {step}")
    yield Verb.RESTART.suggest(purpose="after each new member list: gives it to the pods")
    for step in sequence:
        if step.replicas != step.servers:
            yield from _advice_for_one_value(step, may_override=may_override)
    if 2 * (wanted - present) > wanted:
        minutes = round(SEASON_S / 60)
        yield manual_step(f"before the new servers become a majority, the check makes you wait up to {minutes} min")


def _advice_for_one_value(step: SequenceStep, *, may_override: bool) -> Iterator[Suggestion]:
    """Most charts make the member list from `replicas`."""
    yield manual_step(
        f"if one value sets both, render the chart for {step.servers}, then write replicas: {step.replicas} into it"
    )
    if may_override:
        yield Verb.RESTART.suggest(
            override="R4",
            reason=...,
            purpose=f"or this, directly after replicas {step.servers}: writes stop while two pods restart",
        )


def advice_before_apply(outlook: Outlook) -> Iterator[Suggestion]:
    """What lets `restart` finish the change, and is possible only until the manifest is applied."""
    leaders = {leader.name for leader in outlook.health.leaders}
    for server in outlook.wanted:
        if server.name in leaders and server.following and not server.following.can_start:
            yield Verb.RESTART.suggest(server.name, purpose="first, so that another server leads")
    yield from _advice_on_failed_joiner(outlook)


def _outdated_joiners(outlook: Outlook) -> list[PodServer]:
    """`restart` replaces only the pods of members."""
    members = {facts.name for facts in outlook.topology.members}
    outdated = [
        server for server in outlook.wanted if members and server.name not in members and server.pod.needs_restart
    ]
    return [server for server in outdated if server.following is None or server.following.can_start]


def _advice_on_failed_joiner(outlook: Outlook) -> Iterator[Suggestion]:
    for server in _outdated_joiners(outlook):
        if server.is_down:
            yield manual_step(f"first apply the former manifest, which removes {server.name}; then add that pod again")


def advice_on_safe(outlook: Outlook, restart: Command) -> Iterator[Suggestion]:
    """How to finish the change. `restart`: the command that replaces the pods."""
    rollout = outlook.rollout
    pods = rollout.pods
    if any(pod.needs_restart for pod in pods):
        if rollout.after.strategy is not UpdateStrategy.ON_DELETE:
            yield USE_ON_DELETE
        if run := outlook.open_run:
            yield Verb.ABORT.suggest(run.run, purpose="after you apply: ends the unfinished run")
        yield Suggestion(restart, "after you apply: replaces the pods, the leader last")
        for server in _outdated_joiners(outlook):
            yield Suggestion(restart, f"again: replaces {server.name}, which is a member only then")
    elif any(pod.is_added or pod.is_removed or pod.is_rolled for pod in pods):
        for server in outlook.wanted:
            if server.pod.is_rolled and server.is_down:
                delete = rollout.name.kubectl(shell_command("delete pod {}", server.name))
                yield Suggestion(delete, "after you apply, if Kubernetes waits for this pod instead of replacing it")
        yield Verb.CHECK.suggest(purpose="after you apply, when the pods are Ready")
