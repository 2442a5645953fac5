"""Requests to the ledger. After a lost connection, one is made again, so it may be carried out twice."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, TypeVar

from zkprov.ensemble import lock
from zkprov.ensemble.acls import CONFIG, LEDGER, acl_of, kazoo_acls
from zkprov.model.errors import NoAnswerError, NotAllowed, NotHealthyError, ZkprovError
from zkprov.model.security.acls import WRITE, writers
from zkprov.model.survey.server_settings import UPGRADING
from zkprov.model.text.printable import printable
from zkprov.system.clock import Clock, sleep

if TYPE_CHECKING:
    from kazoo.client import KazooClient

T = TypeVar("T")

PATIENCE_S = 15.0
"""Time limit for an answer, with lost connections and an election. Followers notice a dead leader late."""
STOPPING_S = 1.5
"""Time limit for everything that is still to be recorded after a signal."""
REMEDIES = {
    "EphemeralOnLocalSessionError": f"set {UPGRADING}=true on all voters: the lock is an ephemeral znode",
}
"""The name of kazoo's error → what to do, for errors that a setting of the servers causes."""


class LedgerRequests:
    """Raises `NotAllowed` without the right to write, and `NotHealthyError` if the ensemble does not answer in time."""

    def __init__(self, client: KazooClient, is_known: bool, stop: threading.Event | None, clock: Clock) -> None:
        from kazoo.security import CREATOR_ALL_ACL, OPEN_ACL_UNSAFE, READ_ACL_UNSAFE

        self._client = client
        self._clock = clock
        self._acl = [*READ_ACL_UNSAFE, *CREATOR_ALL_ACL] if is_known else OPEN_ACL_UNSAFE
        self._granted = not is_known
        self._stop = stop or threading.Event()
        self._stopping_since: float | None = None
        self._patience_s = PATIENCE_S

    @contextlib.contextmanager
    def patient_for(self, patience_s: float) -> Iterator[None]:
        """Wait this long for each answer within the block, in place of `PATIENCE_S`."""
        before = self._patience_s
        self._patience_s = patience_s
        try:
            yield
        finally:
            self._patience_s = before

    @property
    def acl(self) -> list[Any]:
        """The ACL of new znodes. Everyone can read them, and those who may reconfigure can write them."""
        from kazoo.exceptions import NoNodeError

        if not self._granted:
            # 3.4 has no such znode
            with contextlib.suppress(ZkprovError, NoNodeError), self._translating_errors(CONFIG):
                acls, _ = self._answer(lambda: self._client.get_acls_async(CONFIG))
                self._acl = [*self._acl, *kazoo_acls(writers(acl_of(acls)))]
            self._granted = True
        return self._acl

    def _get(self, path: str) -> tuple[bytes, Any] | None:
        from kazoo.exceptions import NoNodeError

        with self._translating_errors(path):
            try:
                data, stat = self._answer(lambda: self._client.get_async(path))
            except NoNodeError:
                return None
            return data or b"", stat

    def _put(self, path: str, data: bytes) -> Any:
        """Write the znode, or create it. Returns its stat if it existed, otherwise None."""
        from kazoo.exceptions import NodeExistsError, NoNodeError

        with self._translating_errors(path):
            try:
                return self._answer(lambda: self._client.set_async(path, data))
            except NoNodeError:
                with contextlib.suppress(NodeExistsError):
                    self._answer(lambda: self._client.create_async(path, data, self.acl, makepath=True))
                return None

    def _delete(self, path: str) -> None:
        from kazoo.exceptions import NoNodeError

        with self._translating_errors(path), contextlib.suppress(NoNodeError):
            self._answer(lambda: self._client.delete_async(path))

    def _commit(
        self,
        what: str,
        *,
        create: Sequence[tuple[str, bytes]] = (),
        change: Sequence[tuple[str, bytes]] = (),
        delete: str = "",
    ) -> None:
        """Run one transaction, completely or not at all.

        Nothing is done if a znode of `create` exists, because it was done before, or by another run, or if one of
        `change` is missing.
        """
        from kazoo.exceptions import NodeExistsError, NoNodeError, RolledBackError, RuntimeInconsistency

        def commit() -> Any:
            transaction = self._client.transaction()
            if delete:
                transaction.delete(delete)
            for path, data in create:
                transaction.create(path, data, self.acl)
            for path, data in change:
                transaction.set_data(path, data)
            return transaction.commit_async()

        with self._translating_errors(what):
            failed = [r for r in self._answer(commit) if isinstance(r, Exception)]
            causes = [r for r in failed if not isinstance(r, RolledBackError | RuntimeInconsistency)]
            if any(isinstance(r, NodeExistsError | NoNodeError) for r in causes):
                return
            if failed:
                raise (causes or failed)[0]

    def _answer(self, ask: Callable[[], Any], *, once: bool = False) -> Any:
        """ZooKeeper's answer. `once`: do not ask again if the connection is lost."""
        from kazoo.exceptions import OperationTimeoutError

        began = self._clock.monotonic()
        while True:
            try:
                reply = ask()
                while not reply.ready():
                    if self._is_too_late(began):
                        raise OperationTimeoutError("no answer in time")
                    reply.wait(0.02)
                return reply.get(block=False)
            except lock.lost_connection_errors():
                if once or self._is_too_late(began):
                    raise
                sleep(self._clock, 0.05)

    def _retry(self, work: Callable[[], T]) -> T:
        """The result of `work`, which begins again if a connection is lost, or if others change the same znodes."""
        from kazoo.exceptions import NodeExistsError, NoNodeError

        began = self._clock.monotonic()
        while True:
            try:
                return work()
            except (*lock.lost_connection_errors(), NodeExistsError, NoNodeError):
                if self._is_too_late(began):
                    raise
                sleep(self._clock, 0.05)

    def _is_too_late(self, began: float) -> bool:
        now = self._clock.monotonic()
        if self._stop.is_set():
            self._stopping_since = self._stopping_since or now
            return now - self._stopping_since > STOPPING_S
        return now - began > self._patience_s

    def _writers(self) -> str:
        """Which identities can write `/zkprov`, as the end of a sentence; empty if it does not exist."""
        from kazoo.exceptions import NoNodeError

        try:
            acls, _ = self._client.get_acls_async(LEDGER).get(timeout=1)
        except NoNodeError:
            return ""
        except Exception:  # only the refusal matters
            return f"; unknown who can write {LEDGER}"
        may = [printable(str(r.who))[:100] for r in acl_of(acls) if r.perms & WRITE]
        return f"; only {', '.join(may[:5]) or 'the super user'} can write {LEDGER}"

    @contextlib.contextmanager
    def _translating_errors(self, what: str, remedy: str = "zkprov status") -> Iterator[None]:
        """`remedy`: for an error that has none of its own."""
        from kazoo.exceptions import (
            BadVersionError,
            KazooException,
            NodeExistsError,
            NoNodeError,
            OperationTimeoutError,
        )
        from kazoo.handlers.threading import KazooTimeoutError

        try:
            yield
        except (BadVersionError, NodeExistsError, NoNodeError):
            raise
        except (KazooException, KazooTimeoutError, ValueError) as error:
            name = type(error).__name__
            if name == "NoAuthError":
                may_not = f"the ensemble refused a write: zkprov has no permission (NoAuthError){self._writers()}"
                permit = (
                    "set zkprov_auth_file in the inventory to the super user's credentials, or let the super user permit it: "
                    "zkprov grant"
                )
                raise NotAllowed(may_not, place=what, remedy=permit) from None
            if isinstance(error, (OperationTimeoutError, *lock.lost_connection_errors())):
                raise NoAnswerError("the ensemble did not answer in time", place=what, remedy=remedy) from None
            refused = f"the ensemble refused a write: {name} {error}".rstrip()
            raise NotHealthyError(refused, place=what, remedy=REMEDIES.get(name, remedy)) from None
