"""What a manifest changes, and what the operator should know whatever the verdict is."""

from __future__ import annotations

from collections.abc import Iterator

from zkprov.checks.changes.upgrade_path import may_upgrade, why_one_way
from zkprov.checks.security.weakening import weakening_warnings
from zkprov.checks.verdict import listed
from zkprov.kubernetes.manifest.checks.data import present_releases, protection_changes, release_changes
from zkprov.kubernetes.manifest.checks.rollout import Rollout
from zkprov.kubernetes.manifest.checks.servers import Outlook
from zkprov.model.release.release import concerns


def changes_of(outlook: Outlook) -> Iterator[str]:
    rollout = outlook.rollout
    before, after = rollout.before, rollout.after
    if before.replicas != after.replicas:
        yield f"replicas {before.replicas} → {after.replicas}"
    live, target = outlook.live, outlook.target
    if outlook.following and outlook.following[-1].is_standalone:
        if any(server.present and not server.present.is_standalone for server in outlook.servers):
            yield f"members {live} → none: each new pod runs standalone"
    elif live is not None and target is not None and str(live) != str(target):
        yield f"members {live} → {target}"
    if live is not None and target is not None and live.seats != target.seats:
        yield f"{live.seats or 'no groups'} → {target.seats or 'no groups'}"
    for old, new in _image_changes(rollout):
        yield f"image {old} → {new}"
    if before.strategy is not after.strategy:
        yield f"update strategy {before.strategy} → {after.strategy}"

    effects = {
        "Kubernetes creates": [pod.name for pod in rollout.pods if pod.is_added],
        "Kubernetes removes": [pod.name for pod in rollout.pods if pod.is_removed],
        "Kubernetes replaces": [pod.name for pod in reversed(rollout.pods) if pod.is_rolled],
        "outdated until restarted:": [pod.name for pod in rollout.pods if pod.needs_restart],
    }
    yield from (f"{effect} {listed(names)}" for effect, names in effects.items() if names)


def _image_changes(rollout: Rollout) -> list[tuple[str, str]]:
    images = [
        (pod.present.spec.image, pod.following.spec.image) for pod in rollout.pods if pod.present and pod.following
    ]
    return [(old, new) for old, new in dict.fromkeys(images) if old != new and old and new]


def notes_on(outlook: Outlook) -> Iterator[str]:
    rollout = outlook.rollout
    yield from (f"warning: {warning}" for warning in weakening_warnings(protection_changes(outlook)))
    if not rollout.has_statefulset:
        yield "the manifest has no StatefulSet, so zkprov assumes that the present one stays as it is"
    if rollout.acceptance.other_hooks:
        yield f"not checked: what these hooks do: {listed(rollout.acceptance.other_hooks)}"
    for server in outlook.wanted:
        if server.is_id_assumed and outlook.gets_ids_from_init:
            yield f"zkprov assumes that an init container gives {server.name} the id {server.id} of its server line"
    yield from _notes_on_claims(rollout)
    yield from _notes_on_releases(outlook)

    following = [pod.following for pod in rollout.pods if pod.following]
    if any(None in start.storage for start in following):
        yield "dataDir or dataLogDir is on no claim: a pod loses its data when it is replaced"
    if any(pod.has_data_on_node for pod in rollout.pods):
        yield "the data is on a hostPath: a pod that starts on another node does not find it"
    if rollout.network_policies:
        yield f"not checked: whether the NetworkPolicy {listed(rollout.network_policies)} lets the servers connect"
    if not rollout.are_budgets_read and any(pod.needs_restart for pod in rollout.pods):
        yield "no permission to list poddisruptionbudgets: make sure that they allow the eviction of one pod"
    if unread := sorted({reference for start in following for reference in start.unread}):
        yield f"not checked, for lack of permission: {listed(map(str, unread))}"


def _notes_on_claims(rollout: Rollout) -> Iterator[str]:
    if rollout.old_claims is None:
        yield "no permission to get persistentvolumeclaims: make sure that no new pod finds a claim with old data"
    removed = [pod.name for pod in rollout.pods if pod.is_removed]
    if removed and rollout.after.claim_names:
        if rollout.after.deletes_scaled_claims:
            yield f"Kubernetes also deletes the claims of {listed(removed)}"
        else:
            yield f"the claims of {listed(removed)} remain; delete them before you add these pods again"


def _notes_on_releases(outlook: Outlook) -> Iterator[str]:
    for old, new in release_changes(outlook):
        yield from may_upgrade(old, new).notes
        for concern in concerns(new):
            is_spared = all(concern.spares(run.settings) for run in outlook.following)
            if concern.unless and not concern.concerns(old) and not is_spared:
                yield f"with {new}, {concern.what}; {concern.unless} avoids that"
    new_images = {new for _, new in _image_changes(outlook.rollout)}
    starts = [pod.following for pod in outlook.rollout.pods if pod.following]
    for image in sorted({start.spec.image for start in starts if not outlook.release_of(start)} & new_images):
        yield f"the tag of {image} names no release of ZooKeeper, so the upgrade path is not checked"
    following = {outlook.release_of(start) for start in starts if start.spec.image in new_images}
    warnings = {why_one_way(old, new) for old in present_releases(outlook) for new in following}
    yield from (f"warning: {warning}" for warning in sorted(warnings) if warning)
