"""Whether the ZooKeeper container of a pod runs, and why it does not."""

from __future__ import annotations

from datetime import datetime
from enum import Enum, auto

import msgspec
from msgspec.structs import replace

from zkprov.kubernetes.model.documents import Document, Metadata, ObjectPart, convert
from zkprov.model.disclosure import public_text
from zkprov.model.text.printable import printable

MOST_CHARACTERS = 240
_BY_SIGNAL = (137, 143)
"""The exit codes after SIGKILL and SIGTERM, with which the kubelet ends a container whose liveness probe fails."""


class PodPhase(Enum):
    MISSING = auto()
    PENDING = auto()
    """Its container has never been started."""
    RUNNING = auto()
    ENDED = auto()
    """Its container has run, and does not run now."""


class PodObstacle(Enum):
    """Why zkprov cannot ask the server or read the files in a running container, now or later."""

    NO_FORWARD = auto()
    NO_PERMISSION = auto()
    NO_SHELL = auto()


class PodState(msgspec.Struct, frozen=True):
    """`why`: for a container that does not run, the reason in words. `is_deleted`: whether the pod has begun to end.

    `last_end`, `ended_at`: how its container has ended the last time, in words, and when; empty and 0 if it never has
    `blames_probe`: whether a liveness probe may have caused that
    """

    phase: PodPhase
    why: str = ""
    restarts: int = 0
    is_deleted: bool = False
    last_end: str = ""
    ended_at: float = 0.0
    blames_probe: bool = False

    @property
    def is_running(self) -> bool:
        return self.phase is PodPhase.RUNNING

    def restart_since(self, moment: float) -> str:
        """In words, if the container runs again after it has ended since then; otherwise empty."""
        return f"its container was restarted ({self.last_end})" if self.is_running and self.ended_at > moment else ""


NO_POD = PodState(PodPhase.MISSING, "the pod does not exist")


class _Reason(ObjectPart, frozen=True):
    reason: str = ""
    message: str = ""
    exit_code: int = 0
    finished_at: datetime | None = None

    @property
    def text(self) -> str:
        """A failed pull names its image several times, and has its reason at the end."""
        text = public_text(printable(": ".join(filter(None, (self.reason, self.message)))))
        half = MOST_CHARACTERS // 2
        return text if len(text) <= MOST_CHARACTERS else f"{text[: half - 1]}…{text[-half:]}"


class _State(ObjectPart, frozen=True):
    running: _Reason | None = None
    waiting: _Reason | None = None
    terminated: _Reason | None = None


class _Container(ObjectPart, frozen=True):
    name: str = ""
    restart_count: int = 0
    state: _State = _State()
    last_state: _State = _State()
    liveness_probe: Document | None = None

    @property
    def last_end(self) -> _Reason | None:
        return self.state.terminated or self.last_state.terminated


class _Condition(_Reason, frozen=True):
    type: str = ""
    status: str = ""


class _Status(_Reason, frozen=True):
    phase: str = ""
    conditions: tuple[_Condition, ...] = ()
    container_statuses: tuple[_Container, ...] = ()
    init_container_statuses: tuple[_Container, ...] = ()


class _Spec(ObjectPart, frozen=True):
    containers: tuple[_Container, ...] = ()


class _Pod(ObjectPart, frozen=True):
    spec: _Spec = _Spec()
    metadata: Metadata = Metadata()
    status: _Status = _Status()


def pod_state(document: Document, container: str) -> PodState:
    """The state of the container with this name, as the kubelet has reported it last. Raises `MalformedObject`."""
    pod = convert(document, _Pod)
    status = pod.status
    own = next((found for found in status.container_statuses if found.name == container), _Container())
    if status.phase in ("Failed", "Succeeded") and not pod.metadata.deletion_timestamp:
        return PodState(PodPhase.ENDED, f"the pod has ended: {status.text or status.phase}", own.restart_count)
    ended = _as_ended(own, pod.spec)
    if own.state.running is not None:
        return replace(ended, phase=PodPhase.RUNNING, why="", is_deleted=bool(pod.metadata.deletion_timestamp))
    if pod.metadata.deletion_timestamp:
        return PodState(PodPhase.ENDED, "the pod is being deleted", own.restart_count)
    if own.last_end is not None:
        return ended
    return PodState(PodPhase.PENDING, f"the pod is pending: {_why_pending(status, own)}")


def _as_ended(container: _Container, spec: _Spec) -> PodState:
    end, restarts = container.last_end, container.restart_count
    if end is None:
        return PodState(PodPhase.ENDED, restarts=restarts)
    has_probe = any(each.liveness_probe for each in spec.containers if each.name == container.name)
    blames_probe = has_probe and end.exit_code in _BY_SIGNAL and end.reason != "OOMKilled"
    how = {"OOMKilled": "out of memory", "StartError": end.text}.get(end.reason, f"exit code {end.exit_code}")
    if blames_probe:
        how += ", perhaps by its liveness probe"
    if restarts:
        how += f"; restarts: {restarts}"
    why = f"its container {'keeps crashing' if restarts else 'has ended'} ({how})"
    ended_at = end.finished_at.timestamp() if end.finished_at else 0.0
    return PodState(PodPhase.ENDED, why, restarts, last_end=how, ended_at=ended_at, blames_probe=blames_probe)


def _why_pending(status: _Status, own: _Container) -> str:
    for condition in status.conditions:
        if condition.type == "PodScheduled" and condition.status != "True":
            # the further sentences are about what the scheduler has tried
            return condition.text.partition(". ")[0] or "it has no node yet"
    for init in status.init_container_statuses:
        end = init.last_end
        if end is not None and end.exit_code:
            return f"its init container {init.name} fails with exit code {end.exit_code}"
        if init.state.waiting is not None and init.state.waiting.message:
            return f"its init container {init.name} waits: {init.state.waiting.text}"
    if own.state.waiting is not None:
        return own.state.waiting.text or "its container is being created"
    return "its container is not created yet"
