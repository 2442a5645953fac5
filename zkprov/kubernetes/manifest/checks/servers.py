"""The server in each pod: as it runs now, and as it may start once the manifest is applied."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

import msgspec

from zkprov.checks.changes.stop_or_remove import voters_in_sync
from zkprov.checks.cluster.electorate import standalone_config
from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.health import Health
from zkprov.checks.topology.server_reports import is_standalone, own_config, reported_release
from zkprov.checks.topology.static_lists import same_members
from zkprov.checks.topology.topology import Topology
from zkprov.containers.images import release_of_image
from zkprov.kubernetes.manifest.checks.rollout import Basis, PlannedPod, PodStart, Rollout
from zkprov.model.cluster.members import Members
from zkprov.model.host.disk_facts import StartEvidence
from zkprov.model.release.release import Release
from zkprov.model.security.sasl import is_true
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.survey.ledger_entries import OpenRun
from zkprov.proof.possible_configs import ObservedConfig, ServerUnderProof

NO_MEMBERS = Members(())


class Incarnation(msgspec.Struct, frozen=True):
    """One run of a server. `members`: without servers if it runs standalone. `source`: where they come from."""

    name: str
    id: int
    members: Members
    source: str
    settings: Mapping[str, str]

    @property
    def is_standalone(self) -> bool:
        return not self.members.servers

    @property
    def can_start(self) -> bool:
        """ZooKeeper ends with an error if its configuration does not have its own id."""
        return self.is_standalone or self.id in self.members.ids

    @property
    def config(self) -> Members:
        return standalone_config(self.id) if self.is_standalone else self.members

    @property
    def reconfig_enabled(self) -> bool:
        return is_true(self.settings, "reconfigEnabled")


class PodServer(msgspec.Struct, frozen=True):
    """A pod, and the runs of its server. Each of them is None if there is none, or if it is unknown.

    `is_down`: whether it is known not to serve now, or is behind
    `is_unseen`: whether it may serve, but has not said with which members
    `is_id_assumed`: whether the pod is new, and only its server line says which id it should get
    `is_from_survey`: whether `following` comes from the running pod, because its definition does not tell
    `is_assumed`: whether `following` comes from the present members and the size in the manifest, for the same reason
    """

    pod: PlannedPod
    present: Incarnation | None
    after_crash: Incarnation | None
    following: Incarnation | None
    is_down: bool
    is_unseen: bool
    is_id_assumed: bool
    is_from_survey: bool
    is_assumed: bool

    @property
    def name(self) -> str:
        return self.pod.name

    @property
    def id(self) -> int | None:
        known = self.following or self.present
        return known.id if known else None


class Outlook(msgspec.Struct, frozen=True):
    """A rollout, with what a survey says about its servers.

    `outside`: the members that are no pods of the StatefulSet
    `gets_ids_from_init`: whether an init container seems to write `myid`
    `is_misread`: whether the running pods show that zkprov does not understand their definition
    """

    rollout: Rollout
    health: Health
    servers: tuple[PodServer, ...]
    outside: tuple[Incarnation, ...]
    gets_ids_from_init: bool
    is_misread: bool

    @property
    def topology(self) -> Topology:
        return self.health.topology

    @property
    def open_run(self) -> OpenRun | None:
        ledger = ledger_of(self.topology.survey)
        return ledger.open_run if ledger else None

    @property
    def basis(self) -> tuple[Basis, ...]:
        of_statefulset = Basis.DRY_RUN if self.rollout.has_dry_run else Basis.COMPARISON
        is_from_survey = any(server.is_from_survey for server in self.servers)
        of_members = Basis.RUNNING_PODS if is_from_survey else Basis.DEFINITION
        if self.why_assumed:
            of_members = Basis.ASSUMED
        return (of_statefulset, of_members) if self.rollout.has_statefulset else (of_members,)

    @property
    def why_assumed(self) -> str:
        """Why the members of new pods are only assumed; empty if they are not."""
        starts = (server.pod.following for server in self.servers if server.is_assumed)
        return next((each.start.why_unknown for each in starts if each), "")

    @property
    def live(self) -> Members | None:
        """The live configuration; without a survey that shows it, that of the first pod."""
        present = (server.present.config for server in self.servers if server.present)
        return self.topology.live or next(present, None)

    @property
    def wanted(self) -> tuple[PodServer, ...]:
        """The pods that the StatefulSet has after the manifest is applied."""
        return tuple(server for server in self.servers if not server.pod.is_removed)

    @property
    def following(self) -> tuple[Incarnation, ...]:
        return tuple(server.following for server in self.servers if server.following)

    @property
    def target(self) -> Members | None:
        """The configuration that the manifest asks for: that of its last pod, which no partition holds back."""
        return self.following[-1].config if self.following else None

    @property
    def running_configs(self) -> tuple[Members, ...]:
        """One configuration for each set of voters that the pods which stay have now."""
        present = [server.present.config for server in self.wanted if server.present and server.pod.exists]
        return tuple({config.voters: config for config in present}.values())

    def release_of(self, start: PodStart | None) -> Release | None:
        """See `release_of_image`."""
        reported = {}
        for pod in self.rollout.pods:
            facts = self.topology.survey.by_name(pod.name)
            if pod.present and facts and (release := reported_release(facts)):
                reported[pod.present.spec.image] = release
        return release_of_image(start.spec.image, reported) if start else None

    def adopts_live(self, incarnation: Incarnation) -> bool:
        """Whether the server replaces the members that it starts with, as soon as it reaches another one."""
        live = self.live
        is_older = live is not None and live.version > incarnation.members.version
        return is_older and incarnation.reconfig_enabled and not incarnation.is_standalone


def outlook_of(rollout: Rollout, health: Health) -> Outlook:
    topology = health.topology
    pod_names = {pod.name for pod in rollout.pods}
    outside = [
        Incarnation(facts.name, topology.member_id(facts), members, "present members", {})
        for facts in topology.members
        if facts.name not in pod_names and facts.serving and (members := own_config(facts))
    ]
    reader = _PodReader(rollout, health)
    servers = tuple(reader.server_in(pod) for pod in rollout.pods)
    return Outlook(rollout, health, servers, tuple(outside), reader.gets_ids_from_init, reader.is_misread)


class _PodReader:
    def __init__(self, rollout: Rollout, health: Health) -> None:
        self._topology = health.topology
        self._in_sync = voters_in_sync(health)
        self._present = {pod.name: self._present_run(pod) for pod in rollout.pods}
        self.is_misread = any(self._has_unexpected_members(pod) for pod in rollout.pods)
        self.gets_ids_from_init = any(self._has_id_from_init(pod) for pod in rollout.pods)
        self._rollout = rollout

    def server_in(self, pod: PlannedPod) -> PodServer:
        facts = self._facts_of(pod)
        disk = facts.disk.value
        present = self._present[pod.name]
        is_stopped = not pod.exists or facts.is_port_closed or (disk is not None and disk.active is False)
        is_behind = facts in self._topology.members and facts.id in self._topology.live_voters - self._in_sync

        present_id = self._present_id(pod)
        assumed_id = self._id_by_line(pod) if pod.is_added else None
        after_crash = _started(pod.name, pod.after_crash, present_id, "after a crash")
        following = _started(pod.name, pod.following, present_id if assumed_id is None else assumed_id, "new pod")
        if self.is_misread:
            after_crash = following = None
        surveyed = _next_run_in_survey(facts) if following is None and pod.keeps_start else None
        assumed = self._assumed_run(pod)
        if assumed is not None and after_crash is None and pod.gets_other_objects:
            after_crash = msgspec.structs.replace(assumed, source="after a crash")
        return PodServer(
            pod=pod,
            present=present,
            after_crash=after_crash,
            following=following or surveyed or assumed,
            is_down=is_behind if facts.serving else is_stopped or facts.up,
            is_unseen=not is_stopped and (_seen_members(facts) is None or present is None),
            is_id_assumed=assumed_id is not None,
            is_from_survey=surveyed is not None,
            is_assumed=assumed is not None or (surveyed is not None and _is_assumed_in_survey(facts)),
        )

    def _assumed_run(self, pod: PlannedPod) -> Incarnation | None:
        """Assumes the result of a start that zkprov cannot follow. All pods that stay must lead to the same members."""
        staying = [each for each in self._rollout.pods if not each.is_added and not each.is_removed]
        if pod.following is None or not pod.following.start.is_not_followed or not staying:
            return None
        members = pod.resized or staying[0].resized
        model = self._present[pod.name] or next(filter(None, self._present.values()), None)
        if members is None or model is None:
            return None
        if not all(each.resized and same_members(each.resized, members) for each in staying):
            return None
        position = (self._rollout.after.ordinal_of(pod.name) or 0) - self._rollout.after.first_ordinal
        return Incarnation(pod.name, members.servers[0].id + position, members, "new pod", model.settings)

    def _facts_of(self, pod: PlannedPod) -> ServerFacts:
        return self._topology.survey.by_name(pod.name) or ServerFacts(pod.name, None)

    def _present_id(self, pod: PlannedPod) -> int | None:
        if pod.present is None:
            return None
        seen = self._facts_of(pod).id
        return pod.present.start.my_id if seen is None else seen

    def _present_run(self, pod: PlannedPod) -> Incarnation | None:
        """As the survey shows it, otherwise by the definition of the pod."""
        facts = self._facts_of(pod)
        members = _seen_members(facts)
        server_id = self._present_id(pod)
        if pod.present is None:
            return None
        if members is None or server_id is None:
            return _started(pod.name, pod.present, server_id, "old pod")
        disk = facts.disk.value
        settings = disk.settings if disk and disk.start_config else pod.present.start.settings
        return Incarnation(pod.name, server_id, members, "old pod", settings)

    def _has_unexpected_members(self, pod: PlannedPod) -> bool:
        """Whether the pod runs with other members than its variables say, so that its image has a zoo.cfg of its own."""
        present = self._present[pod.name]
        if present is None or pod.present is None or not pod.exists or pod.present.uses_objects:
            return False
        expected = pod.present.start.members
        is_static = not present.members.version and not present.is_standalone
        return expected is not None and is_static and expected.ids != present.members.ids

    def _has_id_from_init(self, pod: PlannedPod) -> bool:
        """Whether the pod has init containers, and another id than its ZooKeeper container would write."""
        if pod.present is None or not pod.present.init_commands:
            return False
        return pod.present.start.my_id is None or pod.present.start.my_id != self._present_id(pod)

    def _id_by_line(self, pod: PlannedPod) -> int | None:
        """The id in the pod's own server line, if zkprov cannot see what writes its `myid`."""
        start = pod.following.start if pod.following else None
        if start is None or start.members is None or (start.my_id is not None and not self.gets_ids_from_init):
            return None
        own_lines = (line for line in start.members.servers if line.address.host.partition(".")[0] == pod.name)
        return next((line.id for line in own_lines), None)


def _seen_members(facts: ServerFacts) -> Members | None:
    return NO_MEMBERS if is_standalone(facts) else own_config(facts)


def _next_run_in_survey(facts: ServerFacts) -> Incarnation | None:
    """What the present template gives a new pod. The survey takes it from the running one, if that is sound."""
    recreation = facts.disk.value.recreation if facts.disk.value else None
    if recreation is None or recreation.config is None or recreation.my_id is None:
        return None
    if recreation.evidence is StartEvidence.OTHER_POD and not recreation.keeps_data:
        return None  # that pod has shown other data folders than the running one has
    return Incarnation(facts.name, recreation.my_id, recreation.config.members, "new pod", recreation.settings)


def _is_assumed_in_survey(facts: ServerFacts) -> bool:
    recreation = facts.disk.value.recreation if facts.disk.value else None
    return recreation is not None and recreation.evidence is StartEvidence.ASSUMED


def _started(name: str, pod_start: PodStart | None, present_id: int | None, source: str) -> Incarnation | None:
    if pod_start is None or pod_start.start.members is None or pod_start.start.is_keeper:
        return None
    start = pod_start.start
    members = pod_start.start.members
    if len(members.servers) == 1 and start.settings.get("standaloneEnabled", "true").lower() != "false":
        members = NO_MEMBERS
    server_id = start.as_recreation(source, present_id).my_id
    if server_id is None and not members.servers:
        server_id = present_id or 0  # A standalone server needs no id.
    return None if server_id is None else Incarnation(name, server_id, members, source, start.settings)


def under_proof(incarnations: Iterable[Incarnation]) -> ServerUnderProof:
    """One server that may use the configuration of each of these runs. They have the same id."""
    runs = list(incarnations)
    configs: dict[Members, ObservedConfig] = {}
    for run in runs:
        source = f"{run.source}, standalone" if run.is_standalone else run.source
        configs.setdefault(run.config, ObservedConfig(run.config, source))
    return ServerUnderProof(
        runs[0].name,
        runs[0].id,
        tuple(configs.values()),
        reconfig_enabled=any(run.reconfig_enabled for run in runs),
        oracle=any(run.settings.get("oraclePath") for run in runs),
    )
