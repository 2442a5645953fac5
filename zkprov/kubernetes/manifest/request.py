"""Reads what the check of a manifest needs from the API server."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.kubernetes.connect.resources import Resource
from zkprov.kubernetes.connect.statefulset import StatefulSetAccess
from zkprov.kubernetes.containers.applied import applied, last_applied_spec
from zkprov.kubernetes.containers.manifest import Manifest
from zkprov.kubernetes.containers.volumes import mount_of, volume_of
from zkprov.kubernetes.ensemble.pods import Pods
from zkprov.kubernetes.ensemble.start_evidence import LastReading, why_not_static, why_objects_differ
from zkprov.kubernetes.manifest.rollout import LiveObjects, SurveyedPod, statefulset_after
from zkprov.kubernetes.model.budget import DisruptionBudget, Labels
from zkprov.kubernetes.model.documents import Document, convert
from zkprov.kubernetes.model.objects import Objects, Reference, objects_of_pod
from zkprov.kubernetes.model.pod import Pod, PodSpec, PodTemplate, read_pod, zookeeper_container
from zkprov.kubernetes.model.statefulset import DryRun, StatefulSet, read_statefulset


def read_cluster(surveyed: Pods, manifest: Manifest) -> LiveObjects:
    """Call it after a survey, which reads the files of the pods.

    Raises `ApiError`, except for a ConfigMap, a Secret, a claim, a revision or a budget that zkprov may not read.
    """
    access = surveyed.access
    document = access.definition()
    before = read_statefulset(document)
    dry_run = _dry_run(access, manifest, document)
    after = statefulset_after(manifest, document, dry_run)
    pods = {pod_name: read_pod(pod) for pod_name, pod in access.pods(document).items()}
    current_template = _read_current_template(access, before) if after.partition else None

    specs = [before.template.spec, after.template.spec, *(pod.spec for pod in pods.values())]
    others = tuple(other.definition() for other in surveyed.others)
    specs += [read_statefulset(other).template.spec for other in others]
    if current_template is not None:
        specs.append(current_template.spec)
    new_pods = [after.pod_name(ordinal) for ordinal in after.ordinals if ordinal not in before.ordinals]
    claims = [f"{claim}-{pod}" for pod in new_pods if pod not in pods for claim in after.claim_names]
    objects = _read_objects(access, specs)
    former_revisions = {pod.revision for pod in pods.values()} - {before.update_revision}
    budgets = _read_budgets(access)
    return LiveObjects(
        name=access.name,
        statefulset=document,
        pods=pods,
        objects=objects,
        claims=_existing_claims(access, claims),
        current_template=current_template,
        cluster_domain=surveyed.cluster_domain,
        surveyed={pod_name: _surveyed_pod(last, objects) for pod_name, last in _readings(surveyed, pods).items()},
        dry_run=dry_run,
        others=others,
        revisions={name: stored for name in former_revisions if (stored := _read_revision(access, name))},
        budgets=budgets,
        other_pods=_read_other_pods(access, (*(budgets or ()), *manifest.budgets), pods),
    )


def _read_budgets(access: StatefulSetAccess) -> tuple[DisruptionBudget, ...] | None:
    try:
        return tuple(convert(budget, DisruptionBudget) for budget in access.api.list(Resource.BUDGET))
    except ApiError as error:
        _raise_unless_forbidden(error)
        return None


def _read_other_pods(
    access: StatefulSetAccess, budgets: Iterable[DisruptionBudget], own: Mapping[str, Pod]
) -> tuple[Labels, ...]:
    """The labels of the pods that may share one of these budgets with the `own` pods."""
    shared = [budget for budget in budgets if any(budget.covers(pod.metadata.labels) for pod in own.values())]
    found = {
        pod["metadata"]["name"]: pod["metadata"].get("labels", {})
        for selector in {budget.label_query for budget in shared}
        for pod in access.api.list(Resource.POD, selector)
    }
    return tuple(labels for name, labels in found.items() if name not in own)


def _readings(surveyed: Pods, pods: Mapping[str, Pod]) -> dict[str, LastReading]:
    """A pod whose server does not run gets the reading of another one."""
    own = surveyed.last_readings
    lent = {name: surveyed.state().lent_reading(pod, own) for name, pod in pods.items() if name not in own}
    return own | {name: reading for name, reading in lent.items() if reading}


def _dry_run(access: StatefulSetAccess, manifest: Manifest, live: Document) -> DryRun | None:
    if manifest.statefulset is None:
        return None
    spec = applied(manifest.statefulset, live)["spec"]
    # kubectl fails on an unknown field, whereas Helm 3 only warns.
    is_from_kubectl = bool(last_applied_spec(live))
    return access.api.try_spec(Resource.STATEFULSET, access.name.name, spec, strict=is_from_kubectl)


def _surveyed_pod(last: LastReading, objects: Objects) -> SurveyedPod:
    zoo_cfg, data_dir, data_log_dir = last.reading.folders
    folders = (data_dir, data_log_dir or data_dir)
    is_known = all(folder.startswith("/") for folder in folders)
    why_not_own = why_not_static(last, last.pod, objects) or why_objects_differ(last, last.pod, objects)
    members = None if why_not_own or _is_updated_by_kubelet(last.pod, zoo_cfg) else last.members
    return SurveyedPod(
        last.pod, last.reading.kept_files, folders if is_known else (), members, last.reading.has_old_objects
    )


def _is_updated_by_kubelet(pod: Pod, path: str) -> bool:
    """Once its object changes, such a file no longer tells what the server has started with."""
    mount = mount_of(zookeeper_container(pod.spec), path)
    volume = volume_of(pod, mount) if mount and not mount.sub_path else None
    return volume is not None and volume.has_objects


def _read_objects(access: StatefulSetAccess, specs: Iterable[PodSpec]) -> dict[Reference, Document | None]:
    references = {reference for spec in specs for reference in objects_of_pod(spec)}
    objects: dict[Reference, Document | None] = {}
    for reference in sorted(references):
        try:
            objects[reference] = access.used_object(reference) if reference.name else None
        except ApiError as error:
            _raise_unless_forbidden(error)
    return objects


def _existing_claims(access: StatefulSetAccess, names: Iterable[str]) -> frozenset[str] | None:
    try:
        return frozenset(name for name in names if access.api.get(Resource.CLAIM, name) is not None)
    except ApiError as error:
        _raise_unless_forbidden(error)
        return None


def _read_current_template(access: StatefulSetAccess, statefulset: StatefulSet) -> PodTemplate | None:
    if statefulset.is_observed and statefulset.current_revision == statefulset.update_revision:
        return statefulset.template
    stored = _read_revision(access, statefulset.current_revision)
    return convert(stored["spec"]["template"], PodTemplate) if stored else None


def _read_revision(access: StatefulSetAccess, name: str) -> Document | None:
    """A StatefulSet with only the template of that revision; None if it cannot be read."""
    try:
        revision = access.api.get(Resource.REVISION, name) if name else None
    except ApiError as error:
        _raise_unless_forbidden(error)
        return None
    if revision is None:
        return None
    template = revision["data"]["spec"]["template"]
    return {"spec": {"template": {key: value for key, value in template.items() if key != "$patch"}}}


def _raise_unless_forbidden(error: ApiError) -> None:
    if error.kind is not Failure.FORBIDDEN:
        raise error
