"""The survey that `zkprov restart` would take once a manifest is applied, before any added pod has started."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from zkprov.checks.topology.server_reports import leads
from zkprov.kubernetes.manifest.checks.servers import Outlook, PodServer
from zkprov.model.host.disk_facts import ConfigOnDisk, Recreation
from zkprov.model.survey.facts import MARKED_ABSENT, Fact, FactOutcome, Mode, ServerFacts, Survey


def survey_after(outlook: Outlook) -> Survey:
    """Each pod that stays has the manifest as its definition, and each one that is removed has ended."""
    survey = outlook.topology.survey
    pods = {server.name: server for server in outlook.servers}
    source = f"statefulset/{outlook.rollout.name.name}"
    servers = [
        _after_apply(facts, pods[facts.name], source) if facts.name in pods else facts for facts in survey.servers
    ]
    if any(server.pod.is_removed for server in outlook.servers):
        servers = _with_leader([_without_reports_on_others(facts) for facts in servers])
    return replace(survey, servers=tuple(servers))


def _after_apply(facts: ServerFacts, server: PodServer, source: str) -> ServerFacts:
    if server.pod.is_removed:
        return _ended(facts)
    disk = facts.disk.value
    if disk is None:
        return facts
    disk = replace(disk, recreation=_recreation(server, source), why_ending="")
    return replace(facts, disk=replace(facts.disk, value=disk), is_recreated=True)


def _recreation(server: PodServer, source: str) -> Recreation:
    pod, run = server.pod, server.following
    if pod.following is None or run is None:
        return Recreation(source, is_on_restart=True)
    return replace(
        pod.following.start.as_recreation(source, run.id),
        config=ConfigOnDisk(run.members, "the manifest"),
        my_id=run.id,
        settings=dict(run.settings),
        keeps_data=True,  # `check_data` judges that, also for a rolling update
        image=pod.following.spec.image,
        running_image=pod.present.spec.image if pod.present else "",
        is_outdated=pod.needs_restart or pod.is_rolled,
        is_on_restart=True,
    )


def _ended(facts: ServerFacts) -> ServerFacts:
    return ServerFacts(
        facts.name,
        facts.client,
        known_as=(MARKED_ABSENT,),
        expected_id=facts.id,
        address=facts.address,
        srvr=Fact("srvr", FactOutcome.REFUSED),
        disk=Fact("disk", FactOutcome.ABSENT),
        has_container=True,
    )


def _without_reports_on_others(facts: ServerFacts) -> ServerFacts:
    """These answers still count the removed servers, or name one as the leader."""
    return replace(facts, mntr=Fact("mntr"), leader=Fact("leader"))


def _with_leader(servers: Sequence[ServerFacts]) -> list[ServerFacts]:
    """If the leader has ended, the follower with the highest id is elected."""
    followers = [facts for facts in servers if facts.srvr.value and facts.srvr.value.mode is Mode.FOLLOWER]
    elected = max(followers, key=lambda facts: facts.id or 0, default=None)
    if elected is None or elected.srvr.value is None or any(map(leads, servers)):
        return list(servers)
    as_leader = replace(elected.srvr, value=replace(elected.srvr.value, mode=Mode.LEADER))
    return [replace(facts, srvr=as_leader) if facts is elected else facts for facts in servers]
