"""What a host knows about its server that does not serve."""

from __future__ import annotations

import msgspec

from zkprov.model.host.server_failure import ServerFailure
from zkprov.model.host.start_facts import DataFacts, Listener


class ProcessState(msgspec.Struct, frozen=True):
    """`is_suspended`: by a signal or a debugger. `waits_for_disk`: whether a thread stays in an uninterruptible sleep.

    `is_reading`: whether it reads as much as a server that loads or receives its data
    `answers`: whether it answers `srvr` on its own host
    `serves_at`: the address and port at which it serves a client on its own host; empty if it does not
    """

    pid: int
    age_s: float
    is_suspended: bool = False
    waits_for_disk: bool = False
    is_reading: bool = False
    answers: bool = False
    serves_at: str = ""


class ServiceState(msgspec.Struct, frozen=True):
    """The server's unit or container.

    `failure`: how it has ended, to follow `its unit`; empty if it runs, or was stopped in order
    `is_killed`: whether that failure is a signal
    `ended_s`: how long ago; None if unknown
    `is_restarting`: whether it has just been started again after a failure, or is about to be
    """

    is_stopped: bool = False
    is_paused: bool = False
    is_restarting: bool = False
    is_disabled: bool = False
    is_out_of_memory: bool = False
    failure: str = ""
    is_killed: bool = False
    ended_s: float | None = None


class ServerState(msgspec.Struct, frozen=True):
    """`process`: None if no server runs. `logged`: the first cause in its log since it has last started or served.

    `listeners`: those in the server's network; none for a container
    `data`: only for a container, whose `StartFacts` have none
    """

    process: ProcessState | None = None
    service: ServiceState = ServiceState()
    listeners: tuple[Listener, ...] = ()
    logged: ServerFailure | None = None
    data: DataFacts | None = None
