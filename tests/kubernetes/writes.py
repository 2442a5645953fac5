"""A client that writes all the time, and follows the pods when they are replaced."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

from kazoo.client import KazooClient

from tests.kubernetes.namespace import CLIENT_PORT, Namespace
from tests.real.driver import Load
from tests.support.pace import patient

_WRITES_PER_S = 10
_LOOK_EVERY_S = 2.0


@contextmanager
def no_write_is_lost(namespace: Namespace) -> Iterator[None]:
    """Writes during `with`. Afterwards writing must still work, and every pod must have every acknowledged write."""
    session = KazooClient(_hosts(namespace), timeout=patient(10), connection_retry={"max_tries": -1, "max_delay": 1})
    load = Load((), _WRITES_PER_S, session)
    with ExitStack() as ending:
        ending.enter_context(_following_pods(namespace, session))
        with namespace.cluster.pod_network():
            ending.enter_context(load)
        namespace.wait_for(lambda: load.acknowledged, "a write before the change")
        yield
        count = len(load.acknowledged)
        namespace.wait_for(lambda: len(load.acknowledged) > count, "a write after the change")
    for pod in namespace.pods():
        with namespace.session(pod) as reader:
            assert not load.missing_in(reader), f"{pod} has lost acknowledged writes"


@contextmanager
def _following_pods(namespace: Namespace, session: KazooClient) -> Iterator[None]:
    """Keeps the session's addresses current, as the cluster's DNS does for a client in a pod."""
    stop = threading.Event()

    def follow() -> None:
        while not stop.wait(_LOOK_EVERY_S):
            if hosts := _hosts(namespace):
                session.set_hosts(hosts)

    thread = threading.Thread(target=follow, name="following pods")
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def _hosts(namespace: Namespace) -> str:
    return ",".join(f"{address}:{CLIENT_PORT}" for address in namespace.addresses().values())
