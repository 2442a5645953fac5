"""The kinds of events. Scripts and journals depend on their tags, and on the names and the order of their fields."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Self

import msgspec
from msgspec import UNSET, UnsetType

from zkprov.engine.journal.event_body import EventBody, Value
from zkprov.ensemble.canary.numbers import Account

# Runs


class RunBegun(EventBody, frozen=True, kw_only=True, tag="run.begun"):
    """A run begins. A resumed run has this event too, after `RunResumed`.

    `plan`: its id. `kind_of`: its kind. `base`: the config version (hex) that it was made for. `titles`: those of its steps.
    `playbooks`, `templates`: the operator's folders on this machine; empty if there is none.
    """

    plan: str
    kind_of: str
    who: str
    ensemble: str
    base: str
    steps: int
    titles: list[str]
    playbooks: str = ""
    templates: str = ""


class RecoveryBegun(EventBody, frozen=True, kw_only=True, tag="run.begun"):
    """`RunBegun` with the order of fields that `recover` stores. It is read as `RunBegun`."""

    plan: str
    kind_of: str
    steps: int
    titles: list[str]
    who: str
    ensemble: str
    base: str


class RunResumed(EventBody, frozen=True, kw_only=True, tag="run.resumed"):
    """A run continues at step `head`. `first_by`: the operator who began it."""

    head: int
    attempt: int
    first_by: str


class RunAborting(EventBody, frozen=True, kw_only=True, tag="run.aborting"):
    """The operator `by` aborts a run that is at step `head`."""

    head: int
    by: str


class RunStopped(EventBody, frozen=True, kw_only=True, tag="run.stopped"):
    """A run was interrupted, and can be resumed."""

    why: str


class RunEnded(EventBody, frozen=True, kw_only=True, tag="run.ended"):
    """The last event of an attempt, with its result. `exit_code`: None only in a damaged journal."""

    state: str
    exit_code: int | None
    headline: str
    evidence: list[str] | UnsetType = UNSET
    undone: str | UnsetType = UNSET
    stands: str | UnsetType = UNSET
    next: list[str]
    warnings: list[str] | UnsetType = UNSET
    unchecked: list[str] | UnsetType = UNSET
    longest_pause_s: float | UnsetType = UNSET


# Steps


class StepBegun(EventBody, frozen=True, kw_only=True, tag="step.begun"):
    """A step begins. `step`: its name, such as `promote 4`."""

    step: str
    title: str
    host: str


class StepDone(EventBody, frozen=True, kw_only=True, tag="step.done"):
    """A step has succeeded.

    `said`: its result. `took_s`: None only in a damaged journal. `longest_pause_s`: 0 if the run has no canary.
    """

    step: str
    said: str
    took_s: float | None
    longest_pause_s: float


class StepFailed(EventBody, frozen=True, kw_only=True, tag="step.failed"):
    """A step has failed, perhaps before its `StepBegun`. `gate`: the gate that stopped it, or empty."""

    step: str
    host: str | UnsetType = UNSET
    why: str
    gate: str


class StepsReordered(EventBody, frozen=True, kw_only=True, tag="turned"):
    """The remaining steps have a new order. `steps`: their titles.

    `leader`: the new leader, if that is the reason. `stuck`: a sentence for each member that comes first because it is not in sync.
    """

    leader: int | None
    stuck: list[str] | UnsetType = UNSET
    steps: list[str]


# Changes


class Acting(EventBody, frozen=True, kw_only=True, tag="act"):
    """The run changes the ensemble or a host.

    `from_config`: the config version (hex) that a reconfig starts from
    `host`, `where`: the data of this host was moved to this path
    `boot`: the host is told to reboot, and has this boot id until then
    """

    what: str
    from_config: str | UnsetType = UNSET
    host: str | UnsetType = UNSET
    where: str | UnsetType = UNSET
    boot: str | UnsetType = UNSET


class Answered(EventBody, frozen=True, kw_only=True, tag="answer"):
    """The reply to the last `Acting` or `Undoing`, such as `applied` or `unknown`."""

    answer: str
    why: str


class Undoing(EventBody, frozen=True, kw_only=True, tag="undo"):
    """The run undoes a change, or says why it does not. `from_config`: as in `Acting`."""

    what: str
    from_config: str | UnsetType = UNSET


class Fixing(EventBody, frozen=True, kw_only=True, tag="mend"):
    """The run fixes or notes something that its plan did not foresee. `hosts`: those whose servers it stops or starts to get a leader.

    `is_in_error`: whether the command ends with an error that says the same
    """

    what: str
    hosts: list[str] | UnsetType = UNSET
    is_in_error: bool | UnsetType = UNSET


class HookBegun(EventBody, frozen=True, kw_only=True, tag="hook.begun"):
    """A hook of the operator begins, such as `before-stop`."""

    hook: str
    host: str


class HookDone(EventBody, frozen=True, kw_only=True, tag="hook"):
    """A hook of the operator has run, such as `before-stop`."""

    hook: str
    host: str


class PlayTaskEnded(EventBody, frozen=True, kw_only=True, tag="play"):
    """A task of a playbook has ended. `outcome`: `ok`, `failed` or `unreachable`, for example."""

    host: str
    play: str
    task: str
    outcome: str
    changed: bool

    @property
    def has_failed(self) -> bool:
        return self.outcome in ("failed", "unreachable")


class BackupCompleted(EventBody, frozen=True, kw_only=True, tag="backup"):
    """A backup is complete. `hosts`: host → what was saved. `size`: in bytes. `zxid`: hex, or empty."""

    name: str
    hosts: dict[str, str]
    size: int
    zxid: str


class HostRebooted(EventBody, frozen=True, kw_only=True, tag="rebooted"):
    """A host is back. `was`, `boot`: its boot ids before and after the reboot."""

    host: str
    was: str
    boot: str
    took_s: float


# Gates


class PreflightPassed(EventBody, frozen=True, kw_only=True, tag="preflight"):
    """A check before a host is changed has passed. `not_told`: its warnings, and what it could not determine."""

    summary: str
    not_told: list[str]


class GateBlocking(EventBody, frozen=True, kw_only=True, tag="gate"):
    """A gate does not pass. `elapsed_s`, `limit_s`: of the wait for it. For the last three fields, see `GatesPassed`."""

    gate: str
    verdict: str
    summary: str
    evidence: list[str] | UnsetType = UNSET
    elapsed_s: float | UnsetType = UNSET
    limit_s: float | UnsetType = UNSET
    leader: int | UnsetType | None = UNSET
    epoch: int | UnsetType | None = UNSET
    config: str | UnsetType | None = UNSET


class HealthyCheck(EventBody, frozen=True, kw_only=True, tag="sample"):
    """All gates have passed `good` times in a row, and `of` times are needed. For the last three fields, see `GatesPassed`."""

    good: int
    of: int
    took_s: float
    evidence: list[str]
    leader: int | UnsetType | None = UNSET
    epoch: int | UnsetType | None = UNSET
    config: str | UnsetType | None = UNSET


class GatesPassed(EventBody, frozen=True, kw_only=True, tag="gates"):
    """The gates let the run continue. `said`: gate → its summary, if that has changed.

    `leader`, `epoch`, `config`: the leader's id, its epoch and the config version (hex) in the survey; None if unknown.
    """

    passed: list[str]
    said: dict[str, str]
    leader: int | UnsetType | None = UNSET
    epoch: int | UnsetType | None = UNSET
    config: str | UnsetType | None = UNSET


# Waits. These events are repeated. `left_s` seconds remain of `of_s`.


class WaitingForLock(EventBody, frozen=True, kw_only=True, tag="waiting"):
    """Another run holds the ensemble's lock."""

    holder: str
    left_s: float
    of_s: float | UnsetType = UNSET


class Settling(EventBody, frozen=True, kw_only=True, tag="settling"):
    """The run waits until the ensemble is stable. `good`: healthy checks in a row."""

    left_s: float
    of_s: float
    good: int


class Seasoning(EventBody, frozen=True, kw_only=True, tag="seasoning"):
    """The run waits for the end of the newcomer period. `newcomers`: their ids."""

    left_s: float
    of_s: float
    newcomers: list[str]


class Draining(EventBody, frozen=True, kw_only=True, tag="draining"):
    """The run waits for clients to leave a server."""

    clients: int
    left_s: float
    of_s: float


class SessionsExpiring(EventBody, frozen=True, kw_only=True, tag="expiring"):
    """The run waits for sessions to expire, to see whether `systems` lost a client."""

    systems: str
    left_s: float


class HostRebooting(EventBody, frozen=True, kw_only=True, tag="rebooting"):
    """The run waits for a host to reboot. `why`: what shows that it is not back yet."""

    host: str
    left_s: float
    of_s: float
    why: str


class ProgressMade(EventBody, frozen=True, kw_only=True, tag="progress"):
    """How far a long wait or act has come. `host`: empty if it concerns all. `done`, `total`: in `unit`."""

    phase: str
    host: str
    elapsed_s: float
    limit_s: float | None
    done: int | None
    total: int | None
    unit: str


# Clients


class WatchingClients(EventBody, frozen=True, kw_only=True, tag="watching"):
    """The run watches that `systems` keep all their clients."""

    systems: str


class ClientWarning(EventBody, frozen=True, kw_only=True, tag="warning"):
    """The run continues, but a client may be lost, or the hooks differ from those of the plan."""

    what: str


class WritesPaused(EventBody, frozen=True, kw_only=True, tag="pause"):
    """The canary could not write for a while. `began`: RFC 3339. `lasted_s`: None only in a damaged journal."""

    began: str
    lasted_s: float | None


class WritesCounted(EventBody, frozen=True, kw_only=True, tag="writes"):
    """What became of the canary's writes. The evidence has the fields of `account`, which is None if they cannot be read."""

    account: Account | None

    def to_evidence(self) -> dict[str, Value]:
        return dict(msgspec.to_builtins(self.account))

    @classmethod
    def from_evidence(cls, evidence: Mapping[str, Value]) -> Self:
        try:
            return cls(account=msgspec.convert(evidence, Account))
        except msgspec.ValidationError:
            return cls(account=None)


# Failures to record


class LedgerMissed(EventBody, frozen=True, kw_only=True, tag="ledger.missed"):
    """The ledger could not be updated."""

    why: str


class ReaderLost(EventBody, frozen=True, kw_only=True, tag="reader.lost"):
    """A reader of the events has failed, and gets no more of them."""

    why: str


BODY_OF_KIND = {body.kind(): body for body in EventBody.__subclasses__() if body is not RecoveryBegun}
"""Kind → the struct that its events are read as."""
