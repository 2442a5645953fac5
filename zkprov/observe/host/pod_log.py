"""Finds in the output of a pod's container why its server fails."""

from __future__ import annotations

from zkprov.connect.kubernetes.api import KubernetesApi
from zkprov.connect.kubernetes.errors import ApiError
from zkprov.model.host.server_failure import FailureKind, ServerFailure
from zkprov.remote.read.server_error import cause_in, public_line

LINES = 2000
ANY_AGE_S = 1e10
"""The times in a log are those of the container's time zone. Each log begins with its container, so all of it counts."""


def first_cause(api: KubernetesApi, pod: str, container: str, *, has_restarted: bool) -> ServerFailure | None:
    """The first cause in the log, or else in that of the container before it; None if there is none, or no permission."""
    for previous in (False, True) if has_restarted else (False,):
        try:
            cause = cause_in(api.log(pod, container, previous=previous, lines=LINES), ANY_AGE_S)
        except ApiError:
            continue
        if cause is not None:
            kind = FailureKind(cause.kind) if cause.kind in set(FailureKind) else FailureKind.LOG
            said = public_line(cause.message)
            return ServerFailure(said, kind, times=cause.times, is_recent=True, while_loading=cause.while_loading)
    return None
