"""A write to ZooKeeper that is safe to repeat. See docs/change/dependents.md, "Your own application"."""

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss, NodeExistsError
from kazoo.retry import KazooRetry


def save(client: KazooClient, order_id: int, data: bytes) -> None:
    """Stores the order under a fixed name. Raises `RetryFailedError` after a minute without success."""

    def attempt() -> None:
        if not client.connected:
            raise ConnectionLoss  # otherwise kazoo waits for a connection, whatever the deadline is
        client.create(f"/orders/{order_id}", data)

    retry = KazooRetry(max_tries=-1, delay=0.1, backoff=2, max_delay=5, deadline=60)  # threads must not share it
    try:
        retry(attempt)
    except NodeExistsError:
        return  # an earlier attempt succeeded, but its answer was lost
