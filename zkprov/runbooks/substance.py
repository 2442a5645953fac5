"""Decides whether two plans are the same change for an approver, although they were made at different times."""

from __future__ import annotations

import hashlib

import msgspec

from zkprov.plan.plan import Plan
from zkprov.plan.step import Step, StepKind

_OF_THE_MOMENT = (StepKind.SETTLE, StepKind.SEASON, StepKind.HAND_OVER)
"""Steps that depend on the time, or on which server leads."""


def substance_of(plan: Plan) -> str:
    """A digest of what the plan does to which servers, of its inventory, hooks and templates, and of its weakest moment.

    It stays the same if another server leads, so that the order of the steps differs, and if a wait has become shorter.
    """
    actions = [_action_of(step) for step in plan.steps if step.kind not in _OF_THE_MOMENT]
    substance = {
        "kind": plan.kind,
        "members before": plan.base.lines,
        "members after": plan.final.lines,
        "actions": sorted(actions),
        "differences": sorted(msgspec.json.encode(difference) for difference in plan.differences),
        # the differences lack hidden values, the settings of joiners, and where a release comes from
        "inventory": plan.inventory_digest,
        "tolerates": plan.forecast.tolerates if plan.forecast else None,
        "hooks and templates": plan.templates_digest,
        "kept side": sorted(server.name for server in plan.split.kept.servers) if plan.split else None,
    }
    return hashlib.sha256(msgspec.json.encode(substance)).hexdigest()


def _action_of(step: Step) -> bytes:
    if step.kind is StepKind.BACKUP:
        # the leader decides whose data is copied
        return msgspec.json.encode([step.kind])
    where = [step.server, step.host, sorted(step.hosts)]
    what = [step.kind, step.release, step.files, step.settings, step.reboots, step.layout]
    return msgspec.json.encode([*what, *where])
