"""The ZooKeeper container of a pod: of one that runs, or of one that a StatefulSet would create."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from zkprov.kubernetes.containers.environment import Environment
from zkprov.kubernetes.containers.volumes import MountedFiles
from zkprov.kubernetes.model.objects import Objects
from zkprov.kubernetes.model.pod import POD_NAME_LABEL, Claim, Container, Pod, Volume
from zkprov.kubernetes.model.statefulset import CLUSTER_DOMAIN, StatefulSet, pod_domain
from zkprov.model.container.spec import ContainerSpec

_INDEX_LABEL = "apps.kubernetes.io/pod-index"


def pod_of(statefulset: StatefulSet, ordinal: int) -> Pod:
    """The pod that the controller of `statefulset` creates for `ordinal`."""
    name = statefulset.pod_name(ordinal)
    template = statefulset.template
    labels = {
        **template.metadata.labels,
        POD_NAME_LABEL: name,
        _INDEX_LABEL: str(ordinal),
    }
    claims = [Volume(claim, persistent_volume_claim=Claim(f"{claim}-{name}")) for claim in statefulset.claim_names]
    other_volumes = [volume for volume in template.spec.volumes if volume.name not in statefulset.claim_names]
    return Pod(
        metadata=replace(template.metadata, name=name, namespace=statefulset.namespace or "default", labels=labels),
        spec=replace(
            template.spec, hostname=name, subdomain=statefulset.service_name, volumes=(*claims, *other_volumes)
        ),
    )


def renamed(pod: Pod, name: str) -> Pod:
    """The pod `name` of the same template, which has claims of its own."""

    def own(volume: Volume) -> Volume:
        if volume.persistent_volume_claim != Claim(f"{volume.name}-{pod.metadata.name}"):
            return volume
        return replace(volume, persistent_volume_claim=Claim(f"{volume.name}-{name}"))

    labels = pod.metadata.labels | {POD_NAME_LABEL: name, _INDEX_LABEL: name.rpartition("-")[2]}
    return replace(
        pod,
        metadata=replace(pod.metadata, name=name, uid="", labels=labels),
        spec=replace(pod.spec, hostname=name, volumes=tuple(map(own, pod.spec.volumes))),
    )


def why_not_created(statefulset: StatefulSet, name: str, pods: Iterable[Pod]) -> str:
    """Why the controller would not create the pod `name` beside these pods; empty if it would."""
    if statefulset.is_parallel:
        return ""
    ready = {pod.metadata.name for pod in pods if pod.is_ready and not pod.metadata.deletion_timestamp}
    lower = map(statefulset.pod_name, range(statefulset.first_ordinal, statefulset.ordinal_of(name) or 0))
    awaited = next((other for other in lower if other not in ready), None)
    if awaited is None:
        return ""
    return f"{awaited} is not Ready, so Kubernetes would not create {name} again (podManagementPolicy: OrderedReady)"


def spec_in_pod(
    pod: Pod, container: Container, objects: Objects, cluster_domain: str = CLUSTER_DOMAIN
) -> ContainerSpec:
    """What the kubelet makes `container` of `pod` from. Raises `MalformedObject`."""
    environment = Environment(pod, container, objects)
    mounted = MountedFiles(pod.spec, container, environment, objects)
    entry_point = tuple(environment.expand_argument(word) for word in container.command)
    arguments = tuple(environment.expand_argument(word) for word in container.args)

    hostname = pod.spec.hostname or pod.metadata.name
    domain = pod_domain(pod.spec.subdomain, pod.metadata.namespace, cluster_domain)
    if pod.spec.host_network:
        hostname = domain = ""  # They are those of the node.
    # The runtime sets this variable, so `$(HOSTNAME)` above does not find it.
    if "HOSTNAME" not in environment.values and "HOSTNAME" not in environment.unknown:
        is_full = pod.spec.has_full_hostname and bool(domain)
        environment.assign("HOSTNAME", f"{hostname}.{domain}" if is_full else hostname or None)

    return ContainerSpec(
        image=container.image,
        entry_point=entry_point,
        arguments=arguments,
        environment=environment.values,
        unknown_variables=frozenset(environment.unknown),
        has_unknown_names=environment.has_unknown_names,
        hostname=hostname,
        domain=domain,
        mounts=tuple(mounted.mounts),
        files=mounted.files,
        unknown_files=frozenset(mounted.unknown),
    )


def public_reason(why_unknown: str, why_without_secrets: str) -> str:
    """Why a start is unknown. A reason may quote a file or a variable, so it is shown only if no Secret has a part in it."""
    if why_unknown == why_without_secrets:
        return why_unknown
    return "a value from a Secret is invalid, or zkprov does not understand it"
