"""The one way in which programs on hosts wait for a condition."""

import time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Callable


def wait_until(condition: "Callable[[], bool]", timeout_s: float, interval_s: float) -> bool:
    """Whether `condition` became true in time. It is checked at least once, and again after the last pause."""
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(interval_s)
    return True
