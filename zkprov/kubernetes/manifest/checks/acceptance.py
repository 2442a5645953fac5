"""Whether the cluster gets the whole manifest. kubectl and Helm apply the other objects although one is rejected."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.verdict import listed
from zkprov.kubernetes.manifest.checks.blockers import danger, doubt, weakness
from zkprov.kubernetes.manifest.checks.rollout import Rollout
from zkprov.kubernetes.manifest.checks.servers import Outlook
from zkprov.kubernetes.model.statefulset import ON_DELETE, UpdateStrategy
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, manual_step
from zkprov.model.text.shell import shell_command

_RETAIN = {"spec": {"persistentVolumeClaimRetentionPolicy": {"whenDeleted": "Retain"}}}


def check_acceptance(outlook: Outlook) -> Iterator[Blocker]:
    rollout = outlook.rollout
    acceptance = rollout.acceptance
    if acceptance.immutable_fields and rollout.before.deletes_claims_with_itself:
        yield danger(
            Rule.NEWCOMERS,
            "the manifest needs a new StatefulSet, and deleting the present one would erase all data",
            ["its persistentVolumeClaimRetentionPolicy has whenDeleted: Delete"],
            Suggestion(rollout.name.patch(_RETAIN), "first: keeps the claims; then check again"),
        )
    if rejections := list(_rejections(rollout)):
        is_certain = acceptance.immutable_fields or acceptance.rejections or _has_both_strategies(rollout)
        what = f"Kubernetes {'would' if is_certain else 'may'} reject the StatefulSet, and apply only the other objects"
        reasons, remedies = zip(*rejections, strict=True)
        yield _applied_in_part(outlook, what, reasons, remedies).with_workaround(*_new_statefulset(rollout))
    if acceptance.immutable_objects:
        what = (
            f"Kubernetes would reject the {listed(map(str, acceptance.immutable_objects))}, and apply the other objects"
        )
        remedy = manual_step("give the changed object a new name")
        yield _applied_in_part(outlook, what, ["the present object is immutable"], [remedy])
    if acceptance.used_hooks:
        yield doubt(
            f"cannot determine whether the {listed(acceptance.used_hooks)} would be applied",
            ["Helm and Argo CD apply a hook only at its event, so the pods may keep the present object"],
            manual_step("remove the hook annotation from the StatefulSet and from each object that its pods use"),
        )


def _rejections(rollout: Rollout) -> Iterator[tuple[str, Suggestion]]:
    """Each reason, with its remedy. The API server's own words count if zkprov knows no better ones."""
    acceptance = rollout.acceptance
    is_on_delete = rollout.after.strategy is UpdateStrategy.ON_DELETE
    has_both = _has_both_strategies(rollout)
    if is_on_delete and acceptance.may_keep_rolling_update:
        reason = "OnDelete allows no field rollingUpdate; the present StatefulSet has it, and it might stay"
        yield reason, Suggestion(rollout.name.patch(ON_DELETE), "first: restarts no pod; then check again")
    elif has_both:
        reason = "updateStrategy has the type OnDelete, and also the field rollingUpdate"
        yield reason, manual_step("remove that field; with Helm: --set updateStrategy.rollingUpdate=null")

    if acceptance.immutable_fields:
        fields = listed(acceptance.immutable_fields)
        yield f"{fields} cannot be changed", manual_step(f"keep the present {fields}")
    if not has_both:
        for reason in acceptance.rejections:
            yield f"the API server says: {reason}", manual_step("correct the manifest")


def _has_both_strategies(rollout: Rollout) -> bool:
    return rollout.after.strategy is UpdateStrategy.ON_DELETE and rollout.after.states_rolling_update


def _new_statefulset(rollout: Rollout) -> Iterator[Suggestion]:
    """How to change an immutable field; nothing if Kubernetes would reject a new StatefulSet too."""
    acceptance = rollout.acceptance
    if acceptance.immutable_fields and not acceptance.rejections and not _has_both_strategies(rollout):
        delete = rollout.name.kubectl(shell_command("delete statefulset {} --cascade=orphan", rollout.name.name))
        yield Suggestion(delete, "or, for a new StatefulSet: leaves the pods running; then apply this manifest")


def _applied_in_part(outlook: Outlook, what: str, reasons: Sequence[str], remedies: Sequence[Suggestion]) -> Blocker:
    """It is a danger if the members change with the objects, because the pods and their list then no longer match."""
    for server in outlook.wanted:
        present, after_crash = server.present, server.after_crash
        if server.pod.gets_other_objects and present and after_crash and present.config.ids != after_crash.config.ids:
            return danger(Rule.SPARE_VOTER, what, [*reasons, "the members would not match the pods"], *remedies)
    return weakness(what, reasons, *remedies)
