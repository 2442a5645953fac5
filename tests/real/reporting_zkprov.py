"""zkprov in its real surroundings, but it reports to its parent: `python -m tests.real.reporting_zkprov SOCKET WORDS…`.

It sends each event and each value that it shows through the inherited socket, and waits for an answer. So the parent
can cause a fault at an exact event, while the sessions of this process stay alive.
"""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from multiprocessing.connection import Connection

from zkprov.cli import main
from zkprov.cli.common.surroundings import Surroundings
from zkprov.engine.journal.events import Event
from zkprov.model.errors import ZkprovError


class Reporting(Surroundings):
    reads_config_file = False

    def __init__(self, parent: Connection) -> None:
        self._parent = parent
        self._sending = threading.Lock()

    @contextmanager
    def progress(self) -> Iterator[Callable[[Event], None]]:
        with super().progress() as display:

            def read(event: Event) -> None:
                display(event)
                self._report(event)

            yield read

    def show(self, value: object, print_it: Callable[[], object]) -> None:
        print_it()
        if isinstance(value, BaseException):
            # not every exception can be pickled
            value = ZkprovError(str(value), remedy=getattr(value, "remedy", ""))
        self._report(value)

    def _report(self, value: object) -> None:
        with self._sending:
            self._parent.send(value)
            self._parent.recv()


if __name__ == "__main__":
    main(Reporting(Connection(int(sys.argv.pop(1)))))
